//go:build wavetank && linux && amd64

package kernel

// The kernel and the simulator exchange binary records through standard input and output. The crate
// wavetank-service has the other side, and documents each kind in go/record.rs.

import (
	"encoding/binary"
	"runtime"
	"slices"
	"syscall"
	"unsafe"
)

// Version identifies the kinds and their contents.
const Version = "9"

// A Kind is the first byte of a record.
type Kind byte

// The inputs of a service, and the answers to its system calls.
const (
	Start Kind = iota
	Timer
	Request
	AddMember
	RemoveMember
	Hold
	Resume
	endPreemption
	synced

	newForecast
	retry
	resizeMap
	fillMap

	readMemory
	writeMemory
	use
	returned
	syncing
	blocked
	unsupportedFeature
	_ // an unknown call

	Terminate
	askCoverage
	askGoroutines
	askProcessID
	setupResult
)

// What a service reports.
const (
	idle Kind = iota
	Log
	Declaration
	Warning
	Unsupported
	exit
	Status
	MemberAdded
	MemberRemoved
	Preemption

	// The records for system calls.
	systemCall
	memory
	storedPage

	// The records for calls of the user's functions.
	Recorded
	Finished
	Verdict

	// The records that describe the process.
	callStack
	reachedBlocks
	goroutines
	processID

	// Finding is what a call has passed to service.Fail or service.Agree.
	Finding
	// raftFact is a fact of the service's Raft.
	raftFact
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
	consumed int // how many of these bytes belong to records that were returned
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

func (p *pipe) flush() {
	for rest := p.unsent; len(rest) > 0; {
		rest = rest[transfer(syscall.SYS_WRITE, syscall.Stdout, rest):]
	}
	p.unsent = p.unsent[:0]
}

// receive waits for the next record. No other goroutine runs meanwhile.
func (p *pipe) receive() Record {
	p.fill(headerBytes)
	length := headerBytes + int(binary.LittleEndian.Uint32(p.received[p.consumed+headerBytes-4:]))
	p.fill(length)
	record := p.received[p.consumed:][:length]
	p.consumed += length
	return Record{
		Kind:   Kind(record[0]),
		First:  binary.LittleEndian.Uint64(record[1:]),
		Second: binary.LittleEndian.Uint64(record[9:]),
		Data:   record[headerBytes:],
	}
}

// fill reads until this many bytes wait to be consumed.
func (p *pipe) fill(length int) {
	for len(p.received)-p.consumed < length {
		p.flush()
		p.received = slices.Delete(p.received, 0, p.consumed)
		p.consumed = 0
		p.received = slices.Grow(p.received, chunkBytes)
		count := transfer(syscall.SYS_READ, syscall.Stdin, p.received[len(p.received):cap(p.received)])
		p.received = p.received[:len(p.received)+count]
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
func callLinux(number uintptr, args [6]uintptr) int {
	kernel := runtime.WavetankKernel
	runtime.WavetankKernel = nil
	result, _, errno := syscall.RawSyscall6(number, args[0], args[1], args[2], args[3], args[4], args[5])
	runtime.WavetankKernel = kernel
	if errno != 0 {
		return failure(errno)
	}
	return int(result)
}
