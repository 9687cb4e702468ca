//go:build wavetank

package main

// A client that reads a range and then watches it has an exact copy at each revision. Kubernetes relies on this.

import (
	"context"
	"errors"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	mirrorCopies = 3
	mirrorTime   = 6 * time.Second
)

// mirror starts several copies amid edits. Their watchers share a stream, and the proxy merges them.
func mirror(ctx context.Context, choice uint64) error {
	d := newDice(choice)
	var copies sync.WaitGroup
	defer copies.Wait()
	for range mirrorCopies {
		rows, revision, err := readTable(ctx, d)
		if err != nil {
			return err
		}
		copies.Go(func() { follow(ctx, rows, revision) })
		// The proxy does not support progress requests.
		if workload() != "proxy" && d.oneIn(3) {
			err = client().RequestProgress(ctx)
		}
		if err := errors.Join(err, edit(ctx, d.Uint64())); err != nil {
			return err
		}
		time.Sleep(d.pause())
	}
	return nil
}

func follow(ctx context.Context, rows table, revision int64) {
	ctx, cancel := context.WithTimeout(ctx, mirrorTime)
	defer cancel()
	for response := range frontend().Watch(ctx, rowPrefix, clientv3.WithPrefix(), clientv3.WithRev(revision+1),
		clientv3.WithPrevKV(), clientv3.WithProgressNotify(), clientv3.WithFragment()) {
		if response.IsProgressNotify() && response.Header.Revision > revision {
			revision = response.Header.Revision
			rows.observe(ctx, revision)
		}
		for i, event := range response.Events {
			key, at := string(event.Kv.Key), event.Kv.ModRevision
			expect(ctx, at > revision, "a mirror gets an old event", "revision %d after %d", at, revision)
			// The previous value is missing if it has been compacted.
			if event.PrevKv != nil {
				previous := newRow(event.PrevKv)
				expect(ctx, previous == rows[key], "a mirror lacks the previous value", "%s was %v, not %v", key, previous, rows[key])
			}
			rows[key] = newRow(event.Kv)
			if event.Type == clientv3.EventTypeDelete {
				delete(rows, key)
			}
			if i+1 == len(response.Events) || response.Events[i+1].Kv.ModRevision != at {
				revision = at
				rows.observe(ctx, revision)
			}
		}
	}
}
