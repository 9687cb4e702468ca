//go:build wavetank && linux && amd64

package kernel

// This file tells the simulator which code has run, and which code changes a file.

import (
	"encoding/binary"
	"hash/fnv"
	"path"
	"runtime"
	"runtime/coverage"
	"syscall"
)

// sendCoverage sends the blocks that have run, if the program counts them.
func (k *Kernel) sendCoverage() {
	if len(runtime.WavetankCounters()) == 0 {
		return
	}
	var data []byte
	for _, key := range coverage.WavetankReached() {
		data = appendNumber(data, key)
	}
	k.pipe.Tell(reachedBlocks, 0, 0, data)
}

// A stack has the innermost calls. About six of them belong to packages such as os.
type stack [20]uintptr

// hash uses lines, since addresses and the names of closures differ in a build with -cover.
func (s stack) hash() uint64 {
	hash := fnv.New64a()
	for frames, more := runtime.CallersFrames(s[:]), true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		hash.Write(binary.AppendVarint([]byte(path.Base(frame.File)), int64(frame.Line)))
	}
	return hash.Sum64()
}

func (k *Kernel) mayChangeFile(c *call) bool {
	switch c.Number {
	case syscall.SYS_WRITE, syscall.SYS_WRITEV:
		return !k.descriptor(c.int(0)).has(isPollable | isLog)
	case syscall.SYS_OPENAT:
		return c.int(2)&(syscall.O_CREAT|syscall.O_TRUNC) != 0
	case syscall.SYS_MKDIRAT, syscall.SYS_LINKAT, syscall.SYS_SYMLINKAT, syscall.SYS_TRUNCATE,
		syscall.SYS_FALLOCATE, syscall.SYS_PWRITEV, syscall.SYS_MSYNC:
		return true
	}
	return c.fileOperation() != ""
}

// sendStack identifies the caller of the system call that follows.
func (k *Kernel) sendStack() {
	// Those are Callers, this function, serve and trap.
	const ownCalls = 4
	// An init function may change a file before package bubble is initialised.
	key := runtime.WavetankDeepReturns()
	hash, ok := k.stackHashes[key]
	if !ok {
		var calls stack
		runtime.Callers(ownCalls, calls[:])
		hash = calls.hash()
		k.stackHashes[key] = hash
	}
	k.Tell(callStack, hash, 0, nil)
}
