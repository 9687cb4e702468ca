//go:build wavetank

package main

// Only an audit changes a private stream. So a stream on disk keeps its contents between two changes, even
// if its server restarts.

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"wavetank/service"
)

// A checkpoint has the sequence numbers in a private stream.
type checkpoint struct {
	Stream    string
	Sequences []uint64
	// Deleted has those that a request has just deleted or purged. By design, a message that only a limit has
	// removed may return after a crash.
	Deleted []uint64
	// IsSettled means that no change precedes the next checkpoint.
	IsSettled bool

	at time.Duration
}

func (c contents) sequences() (all []uint64) {
	for _, p := range c {
		all = append(all, p.sequence)
	}
	return all
}

func checkCheckpoints(history []service.Call) error {
	var points []checkpoint
	for _, call := range history {
		if call.Name != "audit" {
			continue
		}
		for i, point := range service.Values[checkpoint](call) {
			point.at = call.Records[i].Time
			points = append(points, point)
		}
	}
	slices.SortStableFunc(points, func(a, b checkpoint) int { return cmp.Compare(a.at, b.at) })
	previous, deleted := map[string]checkpoint{}, map[string][]uint64{}
	for _, point := range points {
		isPresent := func(sequence uint64) bool { return slices.Contains(point.Sequences, sequence) }
		last := previous[point.Stream]
		if lost := slices.DeleteFunc(last.Sequences, isPresent); last.IsSettled && len(lost) > 0 {
			return fmt.Errorf("an idle stream loses messages: %s has %v at %v, but not at %v", point.Stream, lost, last.at, point.at)
		}
		if i := slices.IndexFunc(deleted[point.Stream], isPresent); i >= 0 {
			return fmt.Errorf("a deleted message returns: %s has %d at %v", point.Stream, deleted[point.Stream][i], point.at)
		}
		previous[point.Stream] = point
		deleted[point.Stream] = append(deleted[point.Stream], point.Deleted...)
	}
	return nil
}
