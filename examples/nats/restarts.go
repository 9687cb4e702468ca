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
	// IsSettled means that the stream is on disk, and that no change precedes the next checkpoint.
	IsSettled bool

	at time.Duration
}

func (s *session) recordCheckpoint(c contents, isSettled bool) {
	point := checkpoint{Stream: s.stream, IsSettled: isSettled}
	for _, p := range c {
		point.Sequences = append(point.Sequences, p.sequence)
	}
	service.Record(s.ctx, point)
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
	previous := map[string]checkpoint{}
	for _, point := range points {
		if last := previous[point.Stream]; last.IsSettled && !slices.Equal(last.Sequences, point.Sequences) {
			return fmt.Errorf("a stream changes by itself: %s has %v at %v, but %v at %v",
				point.Stream, last.Sequences, last.at, point.Sequences, point.at)
		}
		previous[point.Stream] = point
	}
	return nil
}
