// This adapter does what its argument names when a server starts.
package main

import (
	"os"

	"app/golang.org/x/sync/errgroup"
	"app/library"
	"wavetank"
)

type node struct{}

func (node) Status() wavetank.Status                                { return wavetank.Status{} }
func (node) Propose(string) error                                   { return nil }
func (node) Serve(wavetank.ID, *wavetank.Message) *wavetank.Message { return nil }

// lateEvent returns a channel that its caller has to wait for.
func lateEvent() chan int {
	events := make(chan int)
	go func() { events <- 1 }()
	return events
}

func start(*wavetank.Server) (wavetank.Raft, error) {
	switch name := os.Args[1]; {
	case name == "inlined closure":
		library.StartInlined()
	case name == "go in the adapter":
		go library.Work()
	case name == "errgroup in the adapter":
		new(errgroup.Group).Go(library.Work)
	case name == "wrapped loop":
		go func() { library.Run(lateEvent()) }()
	case name == "loop of the adapter":
		go func() { <-lateEvent(); library.Work() }()
	case name == "no goroutine":
		library.Work()
	case name == "goroutine of the adapter":
		go func() { make(chan int, 1) <- 1; library.Work() }()
	case library.Starts[name] != nil:
		library.Starts[name]()
	default:
		library.Operate(name)
	}
	return node{}, nil
}

func main() { wavetank.Main(wavetank.Program{Start: start}) }
