// Package busy lets time advance in busy-wait loops, which are common in solutions. A server only
// responds once all of its goroutines are blocked, so such a loop would otherwise hang it.
package busy

import "time"

const (
	// maxRounds is more than the loops of a server need for one input, unless one of them waits.
	maxRounds = 1000
	pause     = 10 * time.Millisecond
)

var rounds int

// Round is called on each iteration of a copied solution's loops, except counting and range loops.
func Round() {
	rounds++
	if rounds > maxRounds {
		rounds = 0
		time.Sleep(pause)
	}
}

// Reset clears the iteration count. It is called after each input so that servers stay independent.
func Reset() { rounds = 0 }
