//go:build wavetank

package main

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	random "math/rand/v2"
	"net"
	"os"
	"syscall"
	"time"
)

// transfer sends pieces of all sizes, so that calls with and without a forecast alternate.
func transfer(writer io.WriteCloser, reader io.Reader) {
	anySize := func() int { return 1 + random.N(1<<random.N(18)) }
	sent := make([]byte, 3<<20)
	value(rand.Read(sent))
	go func() {
		for rest := sent; len(rest) > 0; {
			piece := rest[:min(anySize(), len(rest))]
			rest = rest[len(piece):]
			if random.N(4) == 0 {
				value((&net.Buffers{piece[:1], piece[1:]}).WriteTo(writer))
				time.Sleep(time.Microsecond)
			} else {
				value(writer.Write(piece))
			}
		}
		must(writer.Close())
	}()
	var received bytes.Buffer
	var err error
	for err == nil {
		_, err = io.CopyN(&received, reader, int64(anySize()))
	}
	equal(err, io.EOF)
	equal(bytes.Equal(received.Bytes(), sent), true)
}

func streams() {
	for _, place := range [][2]string{{"tcp", "localhost:7000"}, {"unix", "socket"}} {
		listener := value(net.Listen(place[0], place[1]))
		copied := value(net.FileListener(value(listener.(interface{ File() (*os.File, error) }).File())))
		transfer(value(net.Dial(place[0], place[1])), value(copied.Accept()))

		unread := value(net.Dial(place[0], place[1]))
		must(unread.SetWriteDeadline(time.Now().Add(time.Second)))
		_, err := unread.Write(make([]byte, 8<<20))
		equal(os.IsTimeout(err), true)
	}
	reader, writer, err := os.Pipe()
	must(err)
	transfer(writer, reader)
}

// atDepth calls f with more of the stack in use.
func atDepth(depth int, f func()) {
	if depth > 0 {
		atDepth(depth-1, f)
	} else {
		f()
	}
}

// datagrams passes structures that point into the stack. At some depths, that grows during the call.
func datagrams() {
	socket := value(net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)}))
	own := socket.LocalAddr().(*net.UDPAddr).AddrPort()
	inNewGoroutine := func(depth int, f func()) {
		done := make(chan bool)
		go atDepth(depth, func() {
			f()
			close(done)
		})
		<-done
	}
	for depth := range 300 {
		inNewGoroutine(depth, func() {
			_, _, err := socket.WriteMsgUDPAddrPort([]byte{1, byte(depth)}, nil, own)
			must(err)
		})
		inNewGoroutine(depth, func() {
			var buffer [2]byte
			_, _, _, sender, err := socket.ReadMsgUDPAddrPort(buffer[:], nil)
			must(err)
			equal(buffer, [2]byte{1, byte(depth)})
			equal(sender, own)
		})
	}
}

func interfaces() {
	equal(fmt.Sprint(value(net.InterfaceAddrs())), "[127.0.0.1/8 10.0.0.1/24]")
	equal(value(net.InterfaceByName("eth0")).MTU, 1500)

	// Libraries for netlink wait in Go's poller.
	route := value(syscall.Socket(syscall.AF_NETLINK, syscall.SOCK_RAW|syscall.SOCK_NONBLOCK, syscall.NETLINK_ROUTE))
	file := os.NewFile(uintptr(route), "netlink")
	must(file.SetReadDeadline(time.Now().Add(time.Millisecond)))
	_, err := file.Read(make([]byte, 4096))
	equal(os.IsTimeout(err), true)
}

// blockingCalls wait in the kernel, and not in Go's poller.
func blockingCalls() {
	began := time.Now()
	var ends [2]int
	must(syscall.Pipe(ends[:]))
	time.AfterFunc(time.Second, func() { value(syscall.Write(ends[1], []byte("late"))) })
	equal(value(syscall.Read(ends[0], make([]byte, 9))), len("late"))

	first, second := value(os.Create("lock")), value(os.Open("lock"))
	must(syscall.Flock(int(first.Fd()), syscall.LOCK_EX))
	time.AfterFunc(time.Second, func() { must(first.Close()) })
	must(syscall.Flock(int(second.Fd()), syscall.LOCK_EX))
	equal(time.Since(began).Round(time.Second), 2*time.Second)
}
