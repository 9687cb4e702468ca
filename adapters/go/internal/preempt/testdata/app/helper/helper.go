// Package helper has what a library may take from other packages.
package helper

import "sync"

// NewPool returns the queue of a worker.
func NewPool() chan func() {
	queue := make(chan func(), 1)
	go func() { (<-queue)() }()
	return queue
}

type Mutex struct{ inner sync.Mutex }

func (m *Mutex) Lock() { m.inner.Lock() }

// Log takes a lock, as a logger does.
func Log() { new(sync.Mutex).Lock() }
