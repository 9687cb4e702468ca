//go:build wavetank && linux && amd64

package kernel

// This file tells the simulator how the service exits.

import (
	"runtime"
	"strings"
	"syscall"
)

// The manners of an exit.
const (
	plainExit = iota
	fatalError
)

// rememberMessage looks at one write to the log. It may have several lines.
func (k *Kernel) rememberMessage(data []byte) {
	if text := strings.TrimSpace(string(data)); text != "" {
		k.lastMessage = text
	}
}

// beforeExit tells the simulator that the service exits. The runtime then prints the caller's stack.
func (k *Kernel) beforeExit(code int) {
	k.Tell(exit, uint64(code), mannerOfExit(), nil)
	k.sendLastRecords()
	// The report of a crash is read from the real standard error.
	if k.lastMessage != "" {
		first, _, _ := strings.Cut(k.lastMessage, "\n")
		println(first)
	}
}

func (k *Kernel) exit(code int) {
	k.beforeExit(code)
	runtime.WavetankPrintExit()
	syscall.Exit(code)
}

// mannerOfExit returns fatalError if the caller is within a function such as log.Fatalf.
func mannerOfExit() uint64 {
	var calls [32]uintptr
	frames := runtime.CallersFrames(calls[:runtime.Callers(0, calls[:])])
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		if strings.Contains(strings.ToLower(frame.Function), ".fatal") {
			return fatalError
		}
	}
	return plainExit
}

// MainReturned ends the process after its main function.
func (k *Kernel) MainReturned() {
	k.beforeExit(0)
	println("main returned")
	syscall.Exit(0)
}
