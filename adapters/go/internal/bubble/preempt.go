package bubble

// OnLockOrSend makes each goroutine of the caller's bubble call f before it takes a lock or sends
// on a channel, unless it holds a lock. The argument is where the goroutine was started.
func OnLockOrSend(f func(creator uintptr)) { hooks.onLockOrSend(f) }

// Shielded calls f, during which the calling goroutine counts as holding a lock.
func Shielded(f func()) {
	// More than f can unlock for other goroutines.
	const many = 1 << 20
	hooks.countLocks(many)
	defer hooks.countLocks(-many)
	f()
}

// Goroutine returns a number that only the calling goroutine has. It differs between processes.
func Goroutine() uint64 { return hooks.goroutine() }
