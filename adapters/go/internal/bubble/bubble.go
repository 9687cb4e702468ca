// Package bubble runs goroutines deterministically. A bubble is the group of goroutines of
// testing/synctest, which has a clock of its own. Package overlay adds a seed to it, which decides
// everything that Go leaves to chance.
package bubble

import (
	"errors"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// hooks are the functions that the overlay adds to the runtime. Without the overlay they are nil,
// so that editors and go vet can still compile an adapter.
var hooks struct {
	run       func(func())
	seed      func(uint64)
	nextInput func(uint64)
	wait      func()
	nextTimer func() int64

	lateness       func() int64
	setExactTimers func(bool) bool

	onLockOrSend func(func(uintptr))
	countLocks   func(int32)
	goroutine    func() uint64
	creators     func() Calls
	main         func() uintptr
}

// Prepare sets up the process. It must be called before the other functions.
func Prepare() error {
	if hooks.run == nil {
		return errors.New("this program must be built with `wavetank go build`, not `go build`")
	}
	runtime.GOMAXPROCS(1)
	// A collection reorders the goroutines that are ready to run. See Collect.
	debug.SetGCPercent(-1)
	return nil
}

// Go runs f as the first goroutine of a new bubble. The function must never return: to stop the
// bubble, it blocks on a channel that was made outside.
func Go(seed uint64, f func()) {
	go hooks.run(func() {
		hooks.seed(seed)
		f()
	})
}

// NextInput begins a new order of goroutines and maps in the caller's bubble. It follows from the
// seed and this key, and not from what has happened before.
func NextInput(key uint64) { hooks.nextInput(key) }

// Wait blocks until all other goroutines of the caller's bubble are blocked. No time passes.
func Wait() { hooks.wait() }

// NextTimer returns the time until the next timer of the caller's bubble, if there is one.
func NextTimer() (time.Duration, bool) {
	wait := time.Duration(hooks.nextTimer())
	return wait, wait >= 0
}

// WithExactTimers calls f. The timers that f starts do not move the clock past their deadline. All
// others do, as real timers are slightly late, except those of the bubble's first goroutine.
func WithExactTimers(f func()) {
	defer hooks.setExactTimers(hooks.setExactTimers(true))
	f()
}

// ExactNow returns the time of the caller's bubble without what late timers have added.
func ExactNow() time.Time { return time.Now().Add(-time.Duration(hooks.lateness())) }

const (
	// collectBytes is the growth of the heap that leads to a collection.
	collectBytes = 16 << 20
	// callsPerLook spreads the cost of measuring the heap.
	callsPerLook = 256
)

var (
	calls     int
	collected uint64 // the bytes that had been allocated at the last collection
	allocated = []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
)

// Collect collects garbage if there may be much of it. All bubbles must be blocked.
func Collect() {
	calls++
	if calls%callsPerLook != 0 {
		return
	}
	metrics.Read(allocated)
	if now := allocated[0].Value.Uint64(); collected+collectBytes < now {
		runtime.GC()
		collected = now
	}
}
