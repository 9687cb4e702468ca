package lab

import (
	"os"
	"runtime/debug"
	"syscall"
)

// quietly calls f, and discards what it writes to standard error, except for a crash.
//
// A solution may have kept os.Stderr in a logger, so the descriptor itself is replaced. A new
// descriptor gets the lowest free number, which needs no Dup2: not every system has that.
func quietly(f func()) {
	kept, err := syscall.Dup(syscall.Stderr)
	if err != nil {
		f()
		return
	}
	original := os.NewFile(uintptr(kept), "standard error")
	defer original.Close()
	// If one of these calls fails, the worst result is a log that is too long or missing.
	_ = debug.SetCrashOutput(original, debug.CrashOptions{})
	_ = syscall.Close(syscall.Stderr)
	_, _ = syscall.Open(os.DevNull, syscall.O_WRONLY, 0)
	f()
	_ = syscall.Close(syscall.Stderr)
	_, _ = syscall.Dup(kept)
	_ = debug.SetCrashOutput(nil, debug.CrashOptions{})
}
