// Package library starts goroutines, locks and sends in all ways.
package library

import (
	"context"
	"reflect"
	"runtime"
	"sync"
	"time"

	"app/golang.org/x/sync/errgroup"
	"app/helper"
)

func Work() { new(sync.Mutex).Lock() }

// Run is a library's main loop.
func Run(events chan int) {
	for range events {
		Work()
	}
}

// StartInlined is small enough to be inlined, which names its closure after its caller.
func StartInlined() { time.AfterFunc(0, func() { new(sync.Mutex).Lock() }) }

// Starts are the ways to start Work.
var Starts = map[string]func(){
	"go":           func() { go Work() },
	"WaitGroup.Go": func() { new(sync.WaitGroup).Go(Work) },
	"errgroup":     func() { new(errgroup.Group).Go(Work) },
	"AfterFunc":    func() { time.AfterFunc(0, Work) },
	"worker pool":  func() { helper.NewPool() <- Work },
	"context.AfterFunc": func() {
		ctx, cancel := context.WithCancel(context.Background())
		context.AfterFunc(ctx, Work)
		cancel()
	},
}

func newChannel() chan int { return make(chan int, 1) }

func trySend(c chan int) {
	select {
	case c <- 1:
	default:
	}
}

// Operate does one thing in a goroutine.
func Operate(operation string) { go operate(operation) }

func operate(operation string) {
	var mu sync.Mutex
	var rw sync.RWMutex
	c, one := newChannel(), reflect.ValueOf(1)
	switch operation {
	case "RLock":
		rw.RLock()
	case "RLocker":
		rw.RLocker().Lock()
	case "wrapped mutex":
		new(helper.Mutex).Lock()
	case "Cond":
		mu.Lock()
		cond := sync.NewCond(&mu)
		go cond.Signal()
		cond.Wait()
	case "select":
		select {
		case c <- 1:
		case <-newChannel():
		}
	case "select with default":
		trySend(c)
		c = newChannel()
		c <- 1
	case "close":
		close(c)
	case "reflect.Send":
		reflect.ValueOf(c).Send(one)
	case "reflect.TrySend":
		reflect.ValueOf(c).TrySend(one)
	case "reflect.Select":
		reflect.Select([]reflect.SelectCase{{Dir: reflect.SelectSend, Chan: reflect.ValueOf(c), Send: one}})
	case "reflect.Close":
		reflect.ValueOf(c).Close()
	case "logger":
		helper.Log()
	case "lock within reflect":
		reflect.FuncOf(nil, nil, false)
	case "timer":
		<-time.After(0)

	case "TryLock alone":
		mu.TryLock()
		c <- 1

	// These send while they hold a lock.
	case "Once":
		newChannel() <- 1
		new(sync.Once).Do(func() { c <- 1 })
	case "TryLock":
		newChannel() <- 1
		mu.TryLock()
		c <- 1
	case "RWMutex.TryLock":
		newChannel() <- 1
		rw.TryLock()
		c <- 1
	case "TryRLock":
		newChannel() <- 1
		rw.TryRLock()
		c <- 1
	case "Unlock of an inner TryLock":
		mu.Lock()
		rw.TryLock()
		rw.Unlock()
		c <- 1
	case "failed TryLock":
		mu.Lock()
		mu.TryLock()
		mu.Unlock()
		c <- 1
	case "Unlock by another":
		mu.Lock()
		go mu.Unlock()
		runtime.Gosched()
		c <- 1
	}
}
