//go:build wavetank && linux && amd64

package kernel

// This file decides whether the service has announced its exit with one of its ExpectedExits.

import (
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"
)

// keptMessages is the number of log messages before an exit that may give its reason.
const keptMessages = 5

// How long an announcement excuses an exit. The less the exit looks like a failure, the longer.
const (
	// A fatal error must be a direct result, as when main logs that its listener has been closed.
	beforeFatalError = 100 * time.Millisecond
	beforeFailure    = 10 * time.Second
	beforeSuccess    = time.Minute
)

// A message is one write to the log. It may have several lines.
type message struct {
	text   string
	uptime time.Duration
}

// rememberMessage keeps what the service has printed.
func (k *Kernel) rememberMessage(data []byte) {
	if text := strings.TrimSpace(string(data)); text != "" {
		kept := k.lastMessages[max(0, len(k.lastMessages)+1-keptMessages):]
		k.lastMessages = append(kept, message{text, k.uptime})
	}
}

// beforeExit tells the simulator that the service exits. The runtime then prints the caller's stack.
func (k *Kernel) beforeExit(code int) {
	line, age := k.lastAnnouncement()
	var isExpected uint64
	if line != "" && age < timeToExit(code) {
		isExpected = 1
	}
	k.Tell(exit, uint64(code), isExpected, []byte(line))
	k.flush()
	// The report of a crash is read from the real standard error.
	if len(k.lastMessages) > 0 {
		first, _, _ := strings.Cut(k.lastMessages[len(k.lastMessages)-1].text, "\n")
		println(first)
	}
}

// lastAnnouncement returns the latest line that matches ExpectedExits, or "" if there is none.
func (k *Kernel) lastAnnouncement() (line string, age time.Duration) {
	for _, m := range slices.Backward(k.lastMessages) {
		for line := range strings.Lines(m.text) {
			if slices.ContainsFunc(k.ExpectedExits, func(part string) bool { return strings.Contains(line, part) }) {
				return line, k.uptime - m.uptime
			}
		}
	}
	return "", 0
}

// timeToExit returns how soon the caller's exit must follow its announcement.
func timeToExit(code int) time.Duration {
	switch {
	case code == 0:
		return beforeSuccess
	case isLoggingFatalError():
		return beforeFatalError
	}
	return beforeFailure
}

// isLoggingFatalError reports whether the caller is within a function such as log.Fatalf.
func isLoggingFatalError() bool {
	var calls [32]uintptr
	frames := runtime.CallersFrames(calls[:runtime.Callers(0, calls[:])])
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		if strings.Contains(strings.ToLower(frame.Function), ".fatal") {
			return true
		}
	}
	return false
}

// MainReturned ends the process after its main function.
func (k *Kernel) MainReturned() {
	k.beforeExit(0)
	println("main returned")
	syscall.Exit(0)
}
