// Package counter has no dot in its import path, like a package of the standard library.
package counter

import (
	"sync"
	"time"
)

// Start keeps taking a lock in a goroutine of this package.
func Start() {
	var lock sync.Mutex
	count := 0
	go func() {
		for range time.Tick(100 * time.Millisecond) {
			lock.Lock()
			count++
			lock.Unlock()
		}
	}()
}
