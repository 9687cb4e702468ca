//go:build wavetank

package main

// The watchers of one stream are independent. Creating, refusing or cancelling one must not affect the others.

import (
	"context"
	"fmt"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

const streamSteps = 6

// A subscriber watches one key, and knows the revisions at which it must still get an event.
type subscriber struct {
	wantsDeletes bool
	due          []int64
}

// shareStream changes a key while watchers come and go. It ignores errors from Send, since Recv returns them.
func shareStream(ctx context.Context, choice uint64) error {
	d, key := newDice(choice), fmt.Sprint("shared", choice)
	// The client library would hide why a watch ends.
	stream, err := pb.NewWatchClient(client().ActiveConnection()).Watch(ctx)
	if err != nil {
		return err
	}
	create := func(request *pb.WatchCreateRequest) {
		request.Key = []byte(key)
		createWatcher(stream, request)
	}
	subscribers := map[int64]*subscriber{}
	for id := range int64(streamSteps) {
		written, err := client().Put(ctx, key, "set")
		if err != nil {
			return err
		}
		subscribers[id] = &subscriber{wantsDeletes: d.oneIn(2)}
		request := &pb.WatchCreateRequest{WatchId: id, StartRevision: written.Header.Revision}
		if !subscribers[id].wantsDeletes {
			request.Filters = append(request.Filters, pb.WatchCreateRequest_NODELETE)
		}
		create(request)
		deleted, err := client().Delete(ctx, key)
		if err != nil {
			return err
		}
		for _, s := range subscribers {
			s.due = append(s.due, written.Header.Revision)
			if s.wantsDeletes {
				s.due = append(s.due, deleted.Header.Revision)
			}
		}
		switch d.IntN(4) {
		case 0:
			cancel := &pb.WatchCancelRequest{WatchId: d.Int64N(id + 1)}
			_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CancelRequest{CancelRequest: cancel}})
			delete(subscribers, cancel.WatchId)
		case 1:
			// The server refuses an empty range.
			create(&pb.WatchCreateRequest{WatchId: streamSteps + id, RangeEnd: []byte(key)})
		case 2:
			// It cancels this watcher if it has compacted anything.
			create(&pb.WatchCreateRequest{WatchId: streamSteps + id, StartRevision: 1})
		}
	}
	return drain(ctx, stream, subscribers)
}

// drain reads until each subscriber has its events, or is cancelled because of a compaction.
func drain(ctx context.Context, stream pb.Watch_WatchClient, subscribers map[int64]*subscriber) error {
	for len(subscribers) > 0 {
		response, err := stream.Recv()
		if err != nil {
			return err
		}
		s, isLive := subscribers[response.WatchId]
		if !isLive {
			continue
		}
		var got []int64
		for _, event := range response.Events {
			got = append(got, event.Kv.ModRevision)
		}
		count := min(len(got), len(s.due))
		expect(ctx, slices.Equal(got, s.due[:count]), "a watcher of one key gets wrong events", "%v instead of %v", got, s.due)
		expect(ctx, !response.Canceled || response.CompactRevision != 0, "a valid watch is cancelled", "%q", response.CancelReason)
		if s.due = s.due[count:]; len(s.due) == 0 || response.Canceled {
			delete(subscribers, response.WatchId)
		}
	}
	return nil
}
