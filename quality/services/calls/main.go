//go:build wavetank

// Calls uses Linux through Go's libraries. It tests what lies between those and the kernel: waiting,
// forecasts, and the memory of the process. It prints "all calls work" at the end.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"time"
	_ "unsafe" // for go:linkname

	"golang.org/x/sys/unix"

	"wavetank/service"
)

func init() {
	service.Register(service.Service{
		Args:         func(service.Server) []string { return nil },
		Get:          func(context.Context, string) (string, error) { return "", service.ErrRefused },
		Put:          func(context.Context, string, string) error { return service.ErrRefused },
		Status:       status,
		ClusterSizes: []int{1},
	})
}

// status syncs, and sends more over loopback than a buffer holds. Neither may take any time.
func status(context.Context) (service.Status, error) {
	began := time.Now()
	must(value(os.Create("/status")).Sync())
	listener := value(net.Listen("tcp", "localhost:0"))
	defer listener.Close()
	sender := value(net.Dial("tcp", listener.Addr().String()))
	go func() {
		value(sender.Write(make([]byte, 300<<10)))
		must(sender.Close())
	}()
	equal(value(io.Copy(io.Discard, value(listener.Accept()))), 300<<10)
	equal(time.Now().Equal(began), true)
	return service.Status{}, nil
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func value[T any](result T, err error) T {
	must(err)
	return result
}

func equal[T comparable](actual, expected T) {
	if actual != expected {
		log.Panicf("got %v, expected %v", actual, expected)
	}
}

//go:linkname now time.now
func now() (seconds int64, nanoseconds int32, monotonic int64)

//go:linkname cputicks runtime.cputicks
func cputicks() int64

func nothingIsReal() {
	equal(unix.Getpid(), os.Getpid())
	before := cputicks()
	time.Sleep(time.Second)
	equal(time.Duration(cputicks()-before).Round(time.Millisecond), time.Second)
	equal(int64(value(unix.Time(nil))), time.Now().Unix())
	seconds, nanoseconds, _ := now()
	equal(time.Since(time.Unix(seconds, int64(nanoseconds))).Round(time.Millisecond), 0)
}

func main() {
	if _, err := os.Stat("/synced"); err == nil {
		reportSurvivors()
		select {}
	}
	must(os.Chdir(value(os.MkdirTemp("", "calls"))))
	for _, test := range []func(){nothingIsReal, streams, datagrams, interfaces, blockingCalls, maps, readOnlyMaps, largeFiles, leaveSurvivors} {
		test()
	}
	fmt.Println("all calls work")
	select {}
}
