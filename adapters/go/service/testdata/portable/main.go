//go:build wavetank

// Portable is a service whose runs must not depend on how it is built. Goroutines lock both in its own
// package, where they can be preempted, and in the standard library, where they cannot.
package main

import (
	"context"
	"net"
	"time"

	"portable/counter"
	"wavetank/service"
)

func init() {
	service.Register(service.Service{
		Args:         func(service.Server) []string { return nil },
		Get:          func(context.Context, string) (string, error) { return "", nil },
		Put:          func(context.Context, string, string) error { return service.ErrRefused },
		ClusterSizes: []int{1},
	})
}

func main() {
	counter.Start()
	for range time.Tick(100 * time.Millisecond) {
		// A lookup locks in goroutines that the standard library starts.
		_, _ = net.LookupIP("n1")
	}
}
