// Package bubble runs goroutines deterministically. As in testing/synctest, a bubble is a group of
// goroutines with its own clock. Package overlay gives each bubble a seed, which determines every
// choice that Go would otherwise make at random.
package bubble

import (
	"errors"
	"math"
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
	lastWait     func() Calls
	returns      func() Returns
	deepReturns  func() DeepReturns
	main         func() uintptr
	goroutines   func() []GoroutineState

	standardPackages []string
}

// Prepare sets up the process. It must be called before the other functions.
func Prepare() error {
	if hooks.run == nil {
		return errors.New("this program must be built with `wavetank go build`, not `go build`")
	}
	runtime.GOMAXPROCS(1)
	// A collection reorders the goroutines that are ready to run. See Collect.
	debug.SetGCPercent(-1)
	// An inherited GOMEMLIMIT would still start collections.
	debug.SetMemoryLimit(math.MaxInt64)
	return nil
}

// Go runs f as the first goroutine of a new bubble. f must never return. To stop the bubble, it
// should block on a channel created outside the bubble.
func Go(seed uint64, f func()) {
	go hooks.run(func() {
		hooks.seed(seed)
		f()
	})
}

// NextInput reseeds goroutine scheduling and map iteration order in the caller's bubble. The new
// order depends only on the seed and key, not on earlier events.
func NextInput(key uint64) { hooks.nextInput(key) }

// Wait blocks until all other goroutines of the caller's bubble are blocked. No time passes.
func Wait() { hooks.wait() }

// NextTimer returns the time until the next timer of the caller's bubble, if there is one.
func NextTimer() (time.Duration, bool) {
	wait := time.Duration(hooks.nextTimer())
	return wait, wait >= 0
}

// A GoroutineState describes where a goroutine waits. It has the fields of the overlay's WavetankStack.
type GoroutineState struct {
	ID           uint64
	State        string
	WaitsForLock bool
	Since        int64
	Calls        []uintptr
}

// Goroutines describes the goroutines of the caller's bubble.
func Goroutines() []GoroutineState { return hooks.goroutines() }

// WithExactTimers calls f. Timers started by f do not advance the clock past their deadline. Other
// timers fire slightly late, like real ones, unless the bubble's first goroutine started them.
func WithExactTimers(f func()) {
	defer hooks.setExactTimers(hooks.setExactTimers(true))
	f()
}

// ExactNow returns the current time in the caller's bubble, excluding the delay added by late timers.
func ExactNow() time.Time { return time.Now().Add(-time.Duration(hooks.lateness())) }

// callsPerLook spreads the cost of measuring the heap.
const callsPerLook = 256

var (
	calls     int
	collected uint64 // the bytes that had been allocated at the last collection
	allocated = []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
)

// Collect runs the garbage collector if this many bytes have been allocated since the last collection.
// All bubbles must be blocked.
func Collect(afterBytes uint64) {
	calls++
	if calls%callsPerLook != 0 {
		return
	}
	metrics.Read(allocated)
	if now := allocated[0].Value.Uint64(); collected+afterBytes < now {
		runtime.GC()
		collected = now
	}
}
