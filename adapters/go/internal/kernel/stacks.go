//go:build wavetank && linux && amd64

package kernel

// This file tells the simulator where all goroutines wait.

import (
	"encoding/binary"
	"runtime"
	"strconv"
	"strings"
)

// Frames in these packages are skipped when looking for the service's own code.
var plumbing = []string{"runtime.", "sync.", "internal/", "syscall.", "os.", "net.", "net/", "io.", "bufio.",
	"time.", "context.", "crypto/", "wavetank/"}

func appendNumber(data []byte, number uint64) []byte {
	return binary.LittleEndian.AppendUint64(data, number)
}

func appendFlag(data []byte, flag bool) []byte {
	if flag {
		return appendNumber(data, 1)
	}
	return appendNumber(data, 0)
}

func encodeFrames(calls []uintptr) (data []byte) {
	for frames, more := runtime.CallersFrames(calls), len(calls) > 0; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		data = AppendPart(data, frame.Function[strings.LastIndex(frame.Function, "/")+1:])
		data = AppendPart(data, frame.File+":"+strconv.Itoa(frame.Line))
		data = appendFlag(data, !hasAnyPrefix(frame.Function, plumbing...))
	}
	return data
}

// sendGoroutines does not use JSON, because no package may have been initialised yet.
func (k *Kernel) sendGoroutines() {
	var data []byte
	for _, stack := range runtime.WavetankStacks() {
		data = appendNumber(data, stack.ID)
		data = AppendPart(data, strings.TrimSuffix(stack.State, " (durable)"))
		data = appendFlag(data, stack.WaitsForLock)
		data = appendNumber(data, uint64(stack.Since-epoch))
		data = AppendPart(data, encodeFrames(stack.Calls))
	}
	k.pipe.Tell(goroutines, 0, 0, data)
}

// sendLastRecords sends what the simulator cannot ask for once the process has ended.
func (k *Kernel) sendLastRecords() {
	if k.IsTraced {
		k.sendGoroutines()
	}
	k.sendCoverage()
	k.flush()
}
