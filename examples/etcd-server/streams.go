//go:build wavetank

package main

// The watchers of one stream are independent. Creating, refusing or cancelling one must not affect the others.

import (
	"context"
	"fmt"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const streamSteps = 6

// A subscriber watches one key, and knows the revisions at which it must get an event.
type subscriber struct {
	responses    clientv3.WatchChan
	cancel       context.CancelFunc
	wantsDeletes bool
	due          []int64
}

// shareStream changes a key while watchers come and go. The client library puts them on one stream.
func shareStream(ctx context.Context, choice uint64) error {
	d, key := newDice(choice), fmt.Sprint("shared", choice)
	var subscribers []*subscriber
	for range streamSteps {
		written, err := client().Put(ctx, key, "set")
		if err != nil {
			return err
		}
		subscribers = append(subscribers, subscribe(ctx, key, written.Header.Revision, d.oneIn(2)))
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
		switch i := d.IntN(len(subscribers)); d.IntN(4) {
		case 0:
			subscribers[i].cancel()
			subscribers = slices.Delete(subscribers, i, i+1)
		case 1:
			// The server refuses an empty range.
			client().Watch(ctx, key, clientv3.WithRange(key))
		case 2:
			// It cancels this watcher if it has compacted anything.
			client().Watch(ctx, key, clientv3.WithRev(1))
		}
	}
	for _, s := range subscribers {
		s.drain(ctx)
	}
	return nil
}

func subscribe(ctx context.Context, key string, revision int64, wantsDeletes bool) *subscriber {
	options := []clientv3.OpOption{clientv3.WithRev(revision)}
	if !wantsDeletes {
		options = append(options, clientv3.WithFilterDelete())
	}
	ctx, cancel := context.WithCancel(ctx)
	return &subscriber{responses: client().Watch(ctx, key, options...), cancel: cancel, wantsDeletes: wantsDeletes}
}

func (s *subscriber) drain(ctx context.Context) {
	defer s.cancel()
	var got []int64
	for len(got) < len(s.due) {
		response, isOpen := <-s.responses
		expect(ctx, isOpen || ctx.Err() != nil, "a watch ends without a reason: after %v of %v", got, s.due)
		if !isOpen || response.Err() != nil {
			break
		}
		for _, event := range response.Events {
			got = append(got, event.Kv.ModRevision)
		}
	}
	isPrefix := len(got) <= len(s.due) && slices.Equal(got, s.due[:len(got)])
	expect(ctx, isPrefix, "a watcher of one key gets wrong events: %v instead of %v", got, s.due)
}
