// Package preempt suspends goroutines between their critical sections.
//
// In a bubble, a goroutine runs until it blocks, so without preemption no message or timer could be
// handled between an Unlock and the next Lock. `go test -race` also misses such races, because every
// access holds the lock.
//
// At a lock or a send, a goroutine is only preempted while it holds no lock. Otherwise the whole server
// would stall as if paused, and would expose state that no other goroutine can observe.
package preempt

import (
	"strconv"

	"wavetank/internal/bubble"
)

// A Preempted describes a goroutine that was preempted.
type Preempted struct {
	Place  string `json:"place"`
	Before string `json:"before"`
}

// News holds the events that have not yet been reported to wavetank.
type News struct {
	Places    []string    `json:"places,omitempty"`
	Preempted []Preempted `json:"preempted,omitempty"`
}

// Goroutines tracks the goroutines of one server.
type Goroutines struct {
	// concurrent has the folders of the packages that lock or send in goroutines of their own. The
	// locks of others guard caches and loggers, which all servers of a process share, so whether they
	// are taken differs.
	concurrent map[string]bool
	// ordinals has a second name for each blocking site that was reached, such as Start#2, which saved
	// scenarios may use. These sites are numbered within their function, in the order of arrival.
	ordinals map[int]string
	numbered map[string]int
	places   map[string]*visited
	order    []*visited      // the same places, by their first visit
	storing  map[uint64]bool // the goroutines that have changed files

	wanted  map[string]bool // the places at which the next one is held
	lottery *lottery
	held    int
	resumed chan struct{}
	news    News
}

// Watch starts tracking the goroutines in the caller's bubble.
func Watch() *Goroutines {
	g := &Goroutines{
		concurrent: map[string]bool{},
		ordinals:   map[int]string{},
		numbered:   map[string]int{},
		places:     map[string]*visited{},
		storing:    map[uint64]bool{},
		wanted:     map[string]bool{},
		resumed:    make(chan struct{}),
	}
	bubble.OnLockOrSend(g.arrive)
	return g
}

// isService is true if package main is code under test, and not an adapter.
var isService bool

// WatchService is like [Watch], for a process that runs a whole service.
func WatchService() *Goroutines {
	isService = true
	g := Watch()
	// Its code often runs only in goroutines that a library or net/http has started.
	g.concurrent[mainFolder()] = true
	return g
}

// StopWatching ends the tracking in the caller's bubble. Goroutines that are held can still be resumed.
func StopWatching() { bubble.OnLockOrSend(nil) }

// HoldAt preempts the next goroutine that reaches the given place.
func (g *Goroutines) HoldAt(place string) { g.wanted[place] = true }

// Resume resumes all preempted goroutines and cancels pending preemptions.
func (g *Goroutines) Resume() {
	clear(g.wanted)
	g.lottery = nil
	close(g.resumed)
	g.resumed = make(chan struct{})
	g.held = 0
}

// IsAnyHeld reports whether any goroutine is currently preempted.
func (g *Goroutines) IsAnyHeld() bool { return g.held > 0 }

// TakeNews returns the events since the previous call.
func (g *Goroutines) TakeNews() News {
	news := g.news
	g.news = News{}
	return news
}

// arrive is called by a goroutine that is about to lock or send.
func (g *Goroutines) arrive(uintptr) {
	at := callerSite()
	if at == nil {
		return
	}
	if !g.concurrent[at.folder] && at.showsConcurrency() && ownsGoroutine(at.folder) {
		g.concurrent[at.folder] = true
	}
	if g.concurrent[at.folder] {
		g.reach(at)
	}
}

// reach holds the calling goroutine if its site is wanted.
func (g *Goroutines) reach(at *site) {
	if g.lottery.wins(g.note(at)) {
		g.lottery = nil
		g.wanted[at.place] = true
	}
	place := at.place
	if ordinal, ok := g.ordinals[at.number]; ok && g.wanted[ordinal] {
		place = ordinal
	}
	if !g.wanted[place] {
		return
	}
	delete(g.wanted, place)
	g.held++
	g.news.Preempted = append(g.news.Preempted, Preempted{Place: place, Before: at.words})
	resumed := g.resumed
	wait := func() { <-resumed }
	if hold, ok := holders[bubble.Goroutine()]; ok {
		hold(at.isLock, wait)
	} else {
		wait()
	}
}

// note records that a site was reached.
func (g *Goroutines) note(at *site) *visited {
	if _, ok := g.ordinals[at.number]; at.isBlocking && !ok {
		g.numbered[at.function]++
		g.ordinals[at.number] = at.function + "#" + strconv.Itoa(g.numbered[at.function])
	}
	// Two operations on one line share their place.
	place := g.places[at.place]
	if place == nil {
		place = &visited{name: at.place, folder: at.folder}
		g.places[at.place] = place
		g.order = append(g.order, place)
		g.news.Places = append(g.news.Places, at.place)
	}
	place.visits++
	place.isStorage = place.isStorage || g.storing[bubble.Goroutine()]
	return place
}

// holders has the first argument of each running call of [Around], by its goroutine.
var holders = map[uint64]func(isLock bool, wait func()){}

// Around calls f. If the calling goroutine is preempted during f, it calls hold, which must call wait.
// The isLock argument is true if the goroutine is about to lock, and false if it is about to send.
func Around(hold func(isLock bool, wait func()), f func()) {
	holders[bubble.Goroutine()] = hold
	defer delete(holders, bubble.Goroutine())
	f()
}
