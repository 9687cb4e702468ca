//go:build wavetank && linux && amd64

package kernel

// This file finds the place in the service that has made a system call, for messages about that call.

import (
	"fmt"
	"path"
	"runtime"
	"slices"
	"strings"
)

// unknownCall ends the run. The call is named after the function that wraps it.
func (k *Kernel) unknownCall(c *call) {
	wrapper, _ := callers()
	k.unsupported(fmt.Sprintf("system call %d (%s)", c.Number, wrapper))
}

// unsupported ends the run, because the service uses something that is not simulated.
func (k *Kernel) unsupported(what string) {
	_, place := callers()
	k.End(Unsupported, fmt.Appendf(nil, "uses %s in %s, which is not simulated. "+
		"Turn off the feature that needs it, for example with a flag in Args", what, place))
}

// warn tells the user that an init function does this.
func (k *Kernel) warn(action string) {
	_, place := callers()
	k.Tell(Warning, 0, 0, []byte(place+" "+action))
}

// callers returns the function that has made the current system call, and the innermost place
// outside the packages that only pass such calls on.
func callers() (wrapper, place string) {
	var calls [64]uintptr
	frames := runtime.CallersFrames(calls[:runtime.Callers(0, calls[:])])
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		isOurs := hasAnyPrefix(frame.Function, "runtime.", "wavetank/", "syscall.Syscall", "syscall.RawSyscall")
		if isOurs {
			continue
		}
		if wrapper == "" {
			wrapper = frame.Function
		}
		place = fmt.Sprintf("%s (%s:%d)", frame.Function, path.Base(frame.File), frame.Line)
		if !hasAnyPrefix(frame.Function, "syscall.", "internal/", "os.", "os/", "io/", "net.", "net/", "sync.",
			"golang.org/x/sys/") {
			break
		}
	}
	return wrapper, place
}

func hasAnyPrefix(text string, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(text, prefix) })
}
