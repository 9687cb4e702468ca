//go:build wavetank

package main

// A watch is ordered, unique, reliable, atomic, resumable and bookmarkable: see "etcd API guarantees".
// Each watch here covers all keys, so it has to deliver every revision in turn.

import (
	"context"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"wavetank/service"
)

// firstWrite is the revision of the first event.
const firstWrite = 2

// A delivery is the first record of a stream, a progress notification, or the events of one revision.
type delivery struct {
	// Local is the server's revision when the stream begins.
	From, Local, Watchers int64 `json:",omitempty"`

	Watcher, Progress, Revision int64  `json:",omitempty"`
	Events                      string `json:",omitempty"`
}

// watch starts at a revision near the server's own. A client that comes from another server may be ahead.
func watch(ctx context.Context, choice uint64) error {
	d := newDice(choice)
	now, err := localRevision(ctx)
	if err != nil {
		return err
	}
	first := delivery{From: max(firstWrite, now+1-d.distance()), Local: now, Watchers: 1}
	if d.oneIn(4) {
		first.From = now + 1 + 4*d.distance()
	}
	// A client puts all its watchers on one stream. They take time, so they end soon.
	if d.oneIn(8) {
		first.Watchers = 2 + d.Int64N(400)
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, 250*time.Millisecond)
		defer cancel()
	}
	service.Record(ctx, first)
	// The client library would hide what the server sends.
	stream, err := pb.NewWatchClient(client().ActiveConnection()).Watch(ctx)
	if err != nil {
		return err
	}
	go sendRequests(stream, first, d)
	for {
		response, err := stream.Recv()
		if ctx.Err() != nil {
			return nil
		} else if err != nil {
			return err
		}
		recordResponse(ctx, response)
		if response.Canceled && first.Watchers == 1 {
			return nil
		}
	}
}

// sendRequests leaves errors to the receiver of the stream.
func sendRequests(stream pb.Watch_WatchClient, first delivery, d dice) {
	all := &pb.WatchCreateRequest{Key: []byte{0}, RangeEnd: []byte{0}, StartRevision: first.From}
	for range first.Watchers {
		createWatcher(stream, all)
	}
	if first.Watchers == 1 && d.oneIn(6) {
		time.Sleep(d.pause())
		progress := &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}
		_ = stream.Send(&pb.WatchRequest{RequestUnion: progress})
	}
}

// createWatcher ignores an error from Send, since Recv returns it.
func createWatcher(stream pb.Watch_WatchClient, request *pb.WatchCreateRequest) {
	_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: request}})
}

func recordResponse(ctx context.Context, response *pb.WatchResponse) {
	events := response.Events
	if len(events) == 0 && !response.Created && !response.Canceled {
		service.Record(ctx, delivery{Progress: response.Header.Revision})
	}
	for len(events) > 0 {
		next := delivery{Watcher: response.WatchId, Revision: events[0].Kv.ModRevision}
		for ; len(events) > 0 && events[0].Kv.ModRevision == next.Revision; events = events[1:] {
			next.Events += describeEvent(string(events[0].Kv.Key), unpadded(events[0].Kv.Value))
		}
		service.Record(ctx, next)
	}
}

// describeEvent gives a deleted key no value.
func describeEvent(key, value string) string { return key + "=" + value + ";" }

func checkWatches(history []service.Call) error {
	events := map[int64]string{}
	for _, call := range history {
		if call.Name == "Put" && call.Err == nil {
			events[service.Values[int64](call)[0]] = describeEvent(call.Key, call.Value)
		}
	}
	for _, call := range history {
		if call.Name == "watch" && len(call.Records) > 0 {
			if err := checkStream(call, events); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkStream adds the events that it sees to those that are known for each revision.
func checkStream(call service.Call, events map[int64]string) error {
	deliveries := service.Values[delivery](call)
	from := deliveries[0].From
	next := map[int64]int64{}
	for _, got := range deliveries[1:] {
		expected := max(from, next[got.Watcher])
		if problem := got.problem(from, expected); problem != "" {
			return fmt.Errorf("%s: watcher %d of %v expects revision %d next, but is told of %d",
				problem, got.Watcher, call, expected, max(got.Revision, got.Progress))
		}
		if got.Progress != 0 {
			continue
		}
		if known, ok := events[got.Revision]; ok && known != got.Events {
			return fmt.Errorf("a revision has different events: %v gets %q for revision %d, and another client %q",
				call, got.Events, got.Revision, known)
		}
		events[got.Revision] = got.Events
		next[got.Watcher] = expected + 1
	}
	return nil
}

func (d delivery) problem(from, expected int64) string {
	switch {
	case d.Progress >= expected:
		return "a progress notification overtakes events"
	case d.Progress != 0 && d.Progress < expected-1:
		return "a progress notification goes back"
	case d.Progress != 0:
		return ""
	case d.Revision < from:
		return "a watch gets events from before its start"
	case d.Revision < expected:
		return "a watch repeats events"
	case d.Revision > expected:
		return "a watch skips events"
	}
	return ""
}
