package bubble

// OnLockOrSend makes each goroutine of the caller's bubble call f before it takes a lock or sends
// on a channel, unless it holds a lock.
func OnLockOrSend(f func(goStatement uintptr)) { hooks.onLockOrSend(f) }

// Calls has the program counters of the innermost calls of a stack, and then zeros.
type Calls = [12]uintptr

// Creators returns the calls that have led to the go statement of the calling goroutine. It has
// none if a timer has started the goroutine.
func Creators() Calls { return hooks.creators() }

// Main returns the address of the program's function main.
func Main() uintptr { return hooks.main() }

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
