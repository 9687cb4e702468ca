//go:build wavetank && linux && amd64

package kernel

// This file replaces Go's network poller, in which a goroutine waits until a descriptor is ready.

import (
	"runtime"
	"syscall"
	"time"
)

// The results that package internal/poll expects.
const (
	pollReady = iota
	pollClosing
	pollTimeout
)

// A waiter is the goroutine that reads from a descriptor, or the one that writes to it. Go allows only
// one of each at a time.
type waiter struct {
	deadline time.Time
	signal
}

// sleep returns after the next call of wake, or at the deadline.
func (w *waiter) sleep() {
	woken := w.channel()
	if w.deadline.IsZero() {
		<-woken
		return
	}
	timer := time.NewTimer(time.Until(w.deadline))
	defer timer.Stop()
	select {
	case <-woken:
	case <-timer.C:
		w.woken = nil
	}
}

func (w *waiter) setDeadline(after time.Duration) {
	w.deadline = time.Time{}
	if after != 0 {
		w.deadline = time.Now().Add(after)
	}
	w.wake()
}

func (d *descriptor) poll(c *call) int {
	// The mode is 'r', 'w' or their sum.
	mode := c.int(1)
	switch c.Number {
	case runtime.WavetankPollOpen:
		if !d.has(isPollable) {
			return int(syscall.EPERM)
		}
		// The number may have been used before.
		*d = descriptor{forecast: d.forecast}
	case runtime.WavetankPollEvict:
		d.isEvicted = true
		d.reader.wake()
		d.writer.wake()
	case runtime.WavetankPollDeadline:
		if mode != 'w' {
			d.reader.setDeadline(time.Duration(c.int(2)))
		}
		if mode != 'r' {
			d.writer.setDeadline(time.Duration(c.int(2)))
		}
	case runtime.WavetankPollPrepare:
		return d.obstacle(d.waiterFor(mode))
	case runtime.WavetankPollWait:
		w := d.waiterFor(mode)
		for d.obstacle(w) == pollReady && !d.isReadyFor(w) {
			w.sleep()
		}
		return d.obstacle(w)
	}
	return pollReady
}

func (d *descriptor) waiterFor(mode int) *waiter {
	if mode == 'w' {
		return &d.writer
	}
	return &d.reader
}

// obstacle returns the reason why an operation must not begin, or pollReady.
func (d *descriptor) obstacle(w *waiter) int {
	if d.isEvicted {
		return pollClosing
	}
	if !w.deadline.IsZero() && !time.Now().Before(w.deadline) {
		return pollTimeout
	}
	return pollReady
}

func (d *descriptor) isReadyFor(w *waiter) bool {
	if w == &d.writer {
		return d.has(isWritable)
	}
	return d.has(isReadable)
}
