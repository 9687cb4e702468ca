package bubble

import "slices"

// OnLockOrSend makes each goroutine of the caller's bubble call f before it takes a lock or sends
// on a channel, unless it holds a lock.
func OnLockOrSend(f func(goStatement uintptr)) { hooks.onLockOrSend(f) }

// Calls holds the program counters of a stack's innermost frames, padded with zeros.
type Calls = [12]uintptr

// Creators returns the call stack of the go statement that started the calling goroutine. The result
// is empty if the goroutine was started by a timer.
func Creators() Calls { return hooks.creators() }

// LastWait returns the call stack in which the calling goroutine has last waited, except for a mutex.
func LastWait() Calls { return hooks.lastWait() }

// Returns holds the innermost return addresses of a stack, padded with zeros.
type Returns = [16]uintptr

// Stack identifies the innermost calls of the calling goroutine. It is much faster than runtime.Callers.
func Stack() Returns { return hooks.returns() }

// DeepReturns holds enough return addresses to determine the innermost 24 calls, even if the compiler
// has put wrappers between them, which runtime.Callers leaves out.
type DeepReturns = [40]uintptr

// DeepStack is like [Stack], for a system call, which is many calls away from the service's code.
func DeepStack() DeepReturns { return hooks.deepReturns() }

// Main returns the address of the program's main function.
func Main() uintptr { return hooks.main() }

// Shielded calls f, treating the calling goroutine as holding a lock until f returns.
func Shielded(f func()) {
	hooks.countLocks(1)
	defer hooks.countLocks(-1)
	f()
}

// IsStandard reports whether a package is in Go's standard library.
func IsStandard(importPath string) bool { return slices.Contains(hooks.standardPackages, importPath) }

// Goroutine returns a unique ID for the calling goroutine. IDs differ between processes.
func Goroutine() uint64 { return hooks.goroutine() }
