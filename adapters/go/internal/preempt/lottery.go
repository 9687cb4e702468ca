package preempt

// This file chooses places for the simulator, which would learn of a rare place only after it was passed.
//
// A service has a thousand places, and most of them are in its transport. So the simulator names a class
// of places and a seed. The goroutine is always held at its first arrival, so a
// scenario that names the chosen place gives the same run.

import (
	"math/rand/v2"
	"slices"
)

const (
	// A place is rare until it has been reached more often than this.
	rareVisits = 3
	// One in this many rare places is chosen. With even odds, the end of a rare task would get no holds.
	rareStorageOdds = 12
	rareOdds        = 96
	// For the class "soon", often visited places such as heartbeats are less likely to be chosen.
	soonOdds         = 8
	soonOddsPerVisit = 2
)

// A Class is a set of places. PlaceClass in the crate wavetank-process describes each.
type Class uint8

const (
	Storage Class = 1 + iota
	Rare
	Any
	Soon
	RareStorage
)

// A visited is a place that some goroutine has reached.
type visited struct {
	name   string
	folder string
	visits int
	// isStorage is true once a goroutine that changes files has reached it.
	isStorage bool
}

// A lottery waits for a place.
type lottery struct {
	// odds returns 0 for a place that has no chance.
	odds   func(*visited) int
	random *rand.Rand
	drawn  map[string]bool
}

func oddsIfRare(place *visited) int {
	switch {
	case place.visits > rareVisits:
		return 0
	case place.isStorage:
		return rareStorageOdds
	}
	return rareOdds
}

func oddsIfRareStorage(place *visited) int {
	if !place.isStorage {
		return 0
	}
	return oddsIfRare(place)
}

func oddsByVisits(place *visited) int { return soonOdds + soonOddsPerVisit*place.visits }

// wins gives each place at most one chance.
func (l *lottery) wins(place *visited) bool {
	if l == nil || l.odds(place) == 0 || l.drawn[place.name] {
		return false
	}
	l.drawn[place.name] = true
	return l.random.IntN(l.odds(place)) == 0
}

// HoldIn preempts the next goroutine that reaches a place of this class, which the seed chooses.
func (g *Goroutines) HoldIn(class Class, seed uint64) {
	random := rand.New(rand.NewPCG(seed, 0))
	frequent := only(g.order, func(place *visited) bool { return place.visits > rareVisits })
	var candidates []*visited
	switch class {
	case Rare:
		g.lottery = &lottery{oddsIfRare, random, map[string]bool{}}
	case RareStorage:
		g.lottery = &lottery{oddsIfRareStorage, random, map[string]bool{}}
	case Soon:
		g.lottery = &lottery{oddsByVisits, random, map[string]bool{}}
	case Storage:
		candidates = only(frequent, func(place *visited) bool { return place.isStorage })
	case Any:
		candidates = inOnePackage(frequent, random)
	}
	if len(candidates) > 0 {
		// Pick the less visited of two places, since the busiest belong to timers and heartbeats.
		place := candidates[random.IntN(len(candidates))]
		if other := candidates[random.IntN(len(candidates))]; other.visits < place.visits {
			place = other
		}
		g.wanted[place.name] = true
	}
}

// inOnePackage gives a package with many places no more holds than one with a few.
func inOnePackage(places []*visited, random *rand.Rand) []*visited {
	var folders []string
	for _, place := range places {
		if !slices.Contains(folders, place.folder) {
			folders = append(folders, place.folder)
		}
	}
	if len(folders) == 0 {
		return nil
	}
	folder := folders[random.IntN(len(folders))]
	return only(places, func(place *visited) bool { return place.folder == folder })
}

func only(places []*visited, isKept func(*visited) bool) []*visited {
	return slices.DeleteFunc(slices.Clone(places), func(place *visited) bool { return !isKept(place) })
}
