//go:build wavetank && linux && amd64

package kernel

// This file forwards system calls, with the memory that they refer to.

import (
	"encoding/binary"
	"runtime"
	"syscall"
	"time"
	"unsafe"
)

const (
	// neverPreempted is a number of locks that no goroutine releases.
	neverPreempted = 1 << 20
	// maxAttachedBytes limits the data sent with a call, since a large write may only succeed in part.
	maxAttachedBytes = 64 << 10
	intBytes         = 4
	vectorBytes      = int(unsafe.Sizeof(syscall.Iovec{}))
)

// The flags of a systemCall record.
const (
	isForecast = 1 << iota
	stopsProcess
	isCertainToSync
)

// A call is a system call. What its methods return may point into the caller's stack, and must be
// copied before it is kept. Its result is that of Linux: a negative number is an error.
type call struct{ runtime.WavetankCall }

func (c *call) int(i int) int { return int(c.Args[i]) }

func (c *call) memory(address uintptr, length int) []byte {
	return unsafe.Slice((*byte)(c.Pointer(address)), length)
}

// buffer returns the bytes of a read or write.
func (c *call) buffer() []byte { return c.memory(c.Args[1], c.int(2)) }

// textBytes returns the length of a string, with the zero at its end.
func (c *call) textBytes(address uintptr) int {
	length := 1
	for address != 0 && c.memory(address, length)[length-1] != 0 {
		length++
	}
	return length
}

func failure(errno syscall.Errno) int { return -int(errno) }

func (k *Kernel) trap(raw runtime.WavetankCall) (uintptr, uintptr) {
	runtime.WavetankCountLocks(neverPreempted)
	result := k.serve(&call{raw})
	runtime.WavetankCountLocks(-neverPreempted)
	if result < 0 {
		return ^uintptr(0), uintptr(-result)
	}
	return uintptr(result), 0
}

// fileOperation names a call before which a goroutine can be held. It is empty for the others.
func (c *call) fileOperation() string {
	switch c.Number {
	case syscall.SYS_OPENAT:
		if c.int(2)&syscall.O_CREAT != 0 {
			return "create"
		}
	case syscall.SYS_PWRITE64:
		return "write"
	case syscall.SYS_FTRUNCATE:
		return "truncate"
	case syscall.SYS_FSYNC, syscall.SYS_FDATASYNC:
		return "sync"
	case syscall.SYS_RENAMEAT:
		return "rename"
	case syscall.SYS_UNLINKAT:
		return "remove"
	}
	return ""
}

func (k *Kernel) serve(c *call) int {
	mayHold := k.BeforeFileOperation != nil && !k.IsPreemptionOver && !k.SyncsStopProcess
	if operation := c.fileOperation(); mayHold && operation != "" {
		k.BeforeFileOperation(operation)
	}
	if k.mayChangeFile(c) {
		k.sendStack()
	}
	switch c.Number {
	case syscall.SYS_READ:
		return k.read(c)
	case syscall.SYS_WRITE:
		return k.write(c)
	case syscall.SYS_PWRITE64:
		return k.writeAt(c)
	case syscall.SYS_FSYNC, syscall.SYS_FDATASYNC:
		return k.sync(c)
	case syscall.SYS_CLOSE:
		return k.close(c)
	case syscall.SYS_SETSOCKOPT:
		return k.setOption(c)
	case runtime.WavetankPollOpen, runtime.WavetankPollEvict, runtime.WavetankPollPrepare,
		runtime.WavetankPollWait, runtime.WavetankPollDeadline:
		return k.descriptor(c.int(0)).poll(c)
	case syscall.SYS_MMAP, syscall.SYS_MREMAP, syscall.SYS_MUNMAP, syscall.SYS_MPROTECT, syscall.SYS_MADVISE:
		return k.serveMemory(c)
	case syscall.SYS_KILL:
		return k.kill(c)
	case syscall.SYS_RT_SIGACTION:
		return k.setAction(c)
	case syscall.SYS_EXIT_GROUP:
		k.exit(c.int(0))
	}
	return k.forward(c)
}

// forward makes a call in the simulator. If the call blocks, only the calling goroutine waits.
func (k *Kernel) forward(c *call) int {
	for {
		var flags uint64
		if k.SyncsStopProcess {
			flags = stopsProcess
		}
		k.send(c, flags)
		answer := k.receiveAnswer(c)
		k.wake()
		switch answer.Kind {
		case returned:
			k.noteResult(c, int(answer.First))
			return int(answer.First)
		case syncing:
			return k.awaitSync()
		case blocked:
			k.retry.wait()
		case unsupportedFeature:
			k.unsupported(string(answer.Data))
		default:
			k.unknownCall(c)
		}
	}
}

// receiveAnswer gives the simulator access to the memory of the process until it has answered a call.
func (k *Kernel) receiveAnswer(c *call) Record {
	for {
		record := k.receiveAfterNews()
		address, length := uintptr(record.First), int(record.Second)
		switch record.Kind {
		case readMemory:
			if length == 0 {
				length = c.textBytes(address)
			}
			k.scratch = c.attach(k.scratch[:0], address, length)
			k.pipe.Tell(memory, 0, 0, k.scratch)
		case writeMemory:
			copy(c.memory(address, len(record.Data)), record.Data)
		case use:
			k.warn(string(record.Data))
		default:
			return record
		}
	}
}

func (k *Kernel) send(c *call, flags uint64) {
	k.ticket++
	data := binary.LittleEndian.AppendUint64(k.scratch[:0], flags)
	data = binary.LittleEndian.AppendUint64(data, k.ticket)
	for _, argument := range c.Args {
		data = binary.LittleEndian.AppendUint64(data, uint64(argument))
	}
	k.scratch = c.attachInputs(data)
	k.Tell(systemCall, uint64(c.Number), uint64(time.Now().UnixNano()), k.scratch)
}

// attachInputs adds the memory that the frequent calls read. That only saves time: the simulator asks
// for whatever it lacks.
func (c *call) attachInputs(data []byte) []byte {
	switch c.Number {
	case syscall.SYS_WRITE, syscall.SYS_PWRITE64, syscall.SYS_BIND, syscall.SYS_CONNECT:
		return c.attach(data, c.Args[1], min(c.int(2), maxAttachedBytes))
	case syscall.SYS_SENDTO:
		return c.attach(c.attach(data, c.Args[1], min(c.int(2), maxAttachedBytes)), c.Args[4], c.int(5))
	case syscall.SYS_WRITEV:
		data = c.attach(data, c.Args[1], c.int(2)*vectorBytes)
		for _, piece := range unsafe.Slice((*syscall.Iovec)(c.Pointer(c.Args[1])), c.int(2)) {
			if len(data)+int(piece.Len) <= maxAttachedBytes {
				data = c.attach(data, uintptr(unsafe.Pointer(piece.Base)), int(piece.Len))
			}
		}
	case syscall.SYS_OPENAT, syscall.SYS_NEWFSTATAT, syscall.SYS_MKDIRAT, syscall.SYS_UNLINKAT:
		return c.attach(data, c.Args[1], c.textBytes(c.Args[1]))
	case syscall.SYS_SETSOCKOPT:
		return c.attach(data, c.Args[3], c.int(4))
	case syscall.SYS_GETSOCKOPT:
		return c.attach(data, c.Args[4], intBytes)
	case syscall.SYS_ACCEPT4, syscall.SYS_GETSOCKNAME, syscall.SYS_GETPEERNAME:
		return c.attach(data, c.Args[2], intBytes)
	case syscall.SYS_RECVFROM:
		return c.attach(data, c.Args[5], intBytes)
	}
	return data
}

// attach adds an address, and a part with the bytes there.
func (c *call) attach(data []byte, address uintptr, length int) []byte {
	if address == 0 || length <= 0 {
		return data
	}
	data = AppendPart(binary.LittleEndian.AppendUint64(data, uint64(address)), c.memory(address, length))
	// These bytes may contain pointers into the stack as it is now.
	c.NoteStack()
	return data
}
