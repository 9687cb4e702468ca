//go:build wavetank && linux && amd64

package kernel

// The kernel and the simulator exchange binary records through standard input and output. The crate
// wavetank-service has the other side, and documents each kind in record.rs.

import (
	"encoding/binary"
	"runtime"
	"slices"
	"syscall"
	"unsafe"
)

// Version identifies the kinds and their contents.
const Version = 2

// A Kind is the first byte of a record.
type Kind byte

// The inputs of a service, and the answers to its file operations.
const (
	Start Kind = iota
	Frames
	Timer
	Request
	AddMember
	RemoveMember
	Hold
	Resume
	endPreemption
	succeeded
	failed
)

// What a service reports.
const (
	idle Kind = iota
	send
	Log
	Declaration
	Warning
	Unsupported
	exit
	Value
	Written
	Appended
	Refused
	Status
	MemberAdded
	MemberRemoved
	Preemption

	openPath
	listFolder
	createFolder
	removePath
	renamePath
	readFile
	writeFile
	resizeFile
	syncFile
)

// A Record has two numbers and some bytes, whose meaning depends on its kind.
type Record struct {
	Kind          Kind
	First, Second uint64
	// Data is valid until the next record is received.
	Data []byte
}

const (
	// headerBytes are those of the kind, the two numbers and the length of the data.
	headerBytes = 1 + 8 + 8 + 4
	// chunkBytes is what a pipe usually holds.
	chunkBytes = 64 << 10
)

// A pipe is the connection to the simulator.
type pipe struct {
	unsent   []byte
	received []byte
	consumed int // the length of the record that was returned last
}

// Tell sends a record. It may wait in a buffer until an answer is needed.
func (p *pipe) Tell(kind Kind, first, second uint64, data []byte) {
	p.unsent = append(p.unsent, byte(kind))
	p.unsent = binary.LittleEndian.AppendUint64(p.unsent, first)
	p.unsent = binary.LittleEndian.AppendUint64(p.unsent, second)
	p.unsent = AppendPart(p.unsent, data)
	if len(p.unsent) > chunkBytes {
		p.flush()
	}
}

// AppendPart appends the length of part, and then part itself.
func AppendPart[Part string | []byte](to []byte, part Part) []byte {
	return append(binary.LittleEndian.AppendUint32(to, uint32(len(part))), part...)
}

// cutPart returns the first part that [AppendPart] has written, and the bytes after it.
func cutPart(parts []byte) (part, rest []byte) {
	const lengthBytes = 4
	end := lengthBytes + int(binary.LittleEndian.Uint32(parts))
	return parts[lengthBytes:end], parts[end:]
}

func (p *pipe) flush() {
	writeReal(syscall.Stdout, p.unsent)
	p.unsent = p.unsent[:0]
}

// receive waits for the next record. No other goroutine runs meanwhile.
func (p *pipe) receive() Record {
	p.flush()
	p.received = slices.Delete(p.received, 0, p.consumed)
	p.fill(headerBytes)
	p.consumed = headerBytes + int(binary.LittleEndian.Uint32(p.received[headerBytes-4:]))
	p.fill(p.consumed)
	return Record{
		Kind:   Kind(p.received[0]),
		First:  binary.LittleEndian.Uint64(p.received[1:]),
		Second: binary.LittleEndian.Uint64(p.received[9:]),
		Data:   p.received[headerBytes:p.consumed],
	}
}

// fill reads until this many bytes have been received.
func (p *pipe) fill(length int) {
	for len(p.received) < length {
		p.received = slices.Grow(p.received, chunkBytes)
		count := transfer(syscall.SYS_READ, syscall.Stdin, p.received[len(p.received):cap(p.received)])
		p.received = p.received[:len(p.received)+count]
	}
}

// ask sends a file operation, and returns the simulator's answer.
func (p *pipe) ask(kind Kind, first, second uint64, data []byte) (Record, syscall.Errno) {
	p.Tell(kind, first, second, data)
	answer := p.receive()
	if answer.Kind == failed {
		return Record{}, syscall.Errno(answer.First)
	}
	return answer, 0
}

func writeReal(fd int, data []byte) {
	for len(data) > 0 {
		data = data[transfer(syscall.SYS_WRITE, fd, data):]
	}
}

// transfer reads from or writes to a real pipe. If the simulator has closed it, the process exits.
func transfer(number uintptr, fd int, buffer []byte) int {
	for {
		kernel := runtime.WavetankKernel
		runtime.WavetankKernel = nil
		count, _, errno := syscall.RawSyscall(number, uintptr(fd),
			uintptr(unsafe.Pointer(unsafe.SliceData(buffer))), uintptr(len(buffer)))
		runtime.WavetankKernel = kernel
		if errno == syscall.EINTR {
			continue
		}
		if errno != 0 || count == 0 {
			syscall.Exit(0)
		}
		return int(count)
	}
}

// callLinux makes a real system call. Its arguments must not point into Go's memory.
func callLinux(number uintptr, args [6]uintptr) (int, syscall.Errno) {
	kernel := runtime.WavetankKernel
	runtime.WavetankKernel = nil
	result, _, errno := syscall.RawSyscall6(number, args[0], args[1], args[2], args[3], args[4], args[5])
	runtime.WavetankKernel = kernel
	return int(result), errno
}
