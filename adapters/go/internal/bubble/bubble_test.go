//go:build wavetank

package bubble

import (
	"context"
	cryptorand "crypto/rand"
	"fmt"
	"math/rand"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"testing"
	"time"
)

var sharedGenerator = rand.New(rand.NewSource(1))

// inBubble returns what f notes in a bubble with this seed.
func inBubble(seed uint64, f func(note func(any))) string {
	result := make(chan string)
	never := make(chan struct{})
	Go(seed, func() {
		notes := ""
		f(func(value any) { notes += fmt.Sprint(value, " ") })
		time.Sleep(time.Minute)
		result <- notes
		<-never
	})
	return <-result
}

// A patch that misses one of the places where keys are hashed makes maps lose their keys. Small maps
// hash nothing, and keys of four and of eight bytes each have their own code.
func TestMapsKeepTheirKeys(t *testing.T) {
	for _, count := range []int{5, 20, 800, 7168} {
		keepsKeys(t, count, func(i int) *int { return &i })
		keepsKeys(t, count, func(int) chan int { return make(chan int) })
		keepsKeys(t, count, func(i int) struct{ p *int } { return struct{ p *int }{&i} })
		keepsKeys(t, count, func(i int) any { return &i })
		keepsKeys(t, count, func(i int) int32 { return int32(i) })
		keepsKeys(t, count, func(i int) int64 { return int64(i) })
		keepsKeys(t, count, func(i int) string { return fmt.Sprint(i) })
	}
}

func keepsKeys[Key comparable](t *testing.T, count int, newKey func(int) Key) {
	m := map[Key]int{}
	var keys []Key
	for i := range count {
		keys = append(keys, newKey(i))
		m[keys[i]] = i + 1
	}
	for i, key := range keys {
		if value, ok := m[key]; !ok || value != i+1 || m[key] != i+1 {
			t.Fatalf("a %T of %d keys has lost key %d", m, count, i)
		}
		delete(m, key)
	}
	if len(m) != 0 {
		t.Errorf("a %T of %d keys keeps %d that were deleted", m, count, len(m))
	}
}

// The runtime's own goroutines become ready by the real clock, and share the run queues with a bubble.
func TestGoroutinesOutsideTheBubbleDoNotChangeItsOrder(t *testing.T) {
	if err := Prepare(); err != nil {
		t.Fatal(err)
	}
	order := func(count int, yields bool, outsiders []int) string {
		wake := make(chan struct{})
		for range outsiders {
			go func() {
				<-wake
				runtime.Gosched()
			}()
		}
		runtime.Gosched()
		return inBubble(1, func(note func(any)) {
			for i := range count {
				if slices.Contains(outsiders, i) {
					wake <- struct{}{}
				}
				go func() {
					if yields {
						runtime.Gosched()
					}
					note(i)
					go note(-i)
				}()
			}
		})
	}
	// The local queue holds 256 goroutines, and takes 128 at a time from the global one.
	for _, count := range []int{20, 200, 259, 1000} {
		for _, yields := range []bool{false, true} {
			alone := order(count, yields, nil)
			for _, outsiders := range [][]int{{0}, {1, 2, 3, count / 2}, {count - 3, count - 2, count - 1}} {
				if order(count, yields, outsiders) != alone {
					t.Errorf("%d goroutines (yielding: %t) run in another order with outsiders at %v",
						count, yields, outsiders)
				}
			}
		}
	}
}

func TestAMemoryLimitStartsNoCollection(t *testing.T) {
	debug.SetMemoryLimit(1 << 20)
	if err := Prepare(); err != nil {
		t.Fatal(err)
	}
	runtime.GC()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	var kept [][]byte
	for range 32 {
		kept = append(kept, make([]byte, 1<<20))
	}
	runtime.ReadMemStats(&after)
	if collections := after.NumGC - before.NumGC; collections != 0 {
		t.Errorf("%d MiB have started %d collections", len(kept), collections)
	}
}

func TestTheSeedDecides(t *testing.T) {
	if err := Prepare(); err != nil {
		t.Fatal(err)
	}
	const count = 20
	tests := map[string]func(note func(any)){
		"goroutines": func(note func(any)) {
			for i := range count {
				go note(i)
			}
		},
		"timers": func(note func(any)) {
			for i := range count {
				time.AfterFunc(time.Second, func() { note(i) })
			}
		},
		"select": func(note func(any)) {
			ready := make(chan int)
			close(ready)
			for range count {
				select {
				case <-ready:
					note(1)
				case <-ready:
					note(2)
				}
			}
		},
		"select with two timers": func(note func(any)) {
			for i := range count {
				go func() {
					select {
					case <-time.After(time.Second):
						note(i)
					case <-time.After(time.Hour):
					}
				}()
			}
		},
		"a mutex whose holder sleeps": func(note func(any)) {
			var mu sync.Mutex
			for i := range count {
				go func() {
					mu.Lock()
					defer mu.Unlock()
					time.Sleep(time.Second)
					note(i)
				}()
			}
		},
		"maps of pointers": func(note func(any)) {
			m := map[*int]bool{}
			for i := range count {
				m[&i] = true
			}
			for key := range m {
				note(*key)
			}
		},
		"the children of a context": func(note func(any)) {
			parent, cancel := context.WithCancel(context.Background())
			for i := range count {
				context.AfterFunc(parent, func() { note(i) })
			}
			cancel()
		},
		"math/rand":          func(note func(any)) { note(rand.Int()) },
		"a shared generator": func(note func(any)) { note(sharedGenerator.Int()) },
		"crypto/rand":        func(note func(any)) { note(cryptorand.Text()) },
	}
	for name, f := range tests {
		outcomes := map[string]bool{}
		for seed := range uint64(10) {
			first := inBubble(seed, f)
			if again := inBubble(seed, f); again != first {
				t.Errorf("%s, seed %d: first %s, then %s", name, seed, first, again)
			}
			outcomes[first] = true
		}
		if len(outcomes) == 1 {
			t.Errorf("%s: all seeds give %v", name, outcomes)
		}
	}
}
