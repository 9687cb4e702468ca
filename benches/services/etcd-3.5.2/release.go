//go:build wavetank

package main

// This file has the names that differ between releases of etcd.

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/wal"
)

var segmentBytes = &wal.SegmentSizeBytes

// No run would reach the defaults of these settings.
const thresholds = `
SnapshotCatchUpEntries: %[4]d
experimental-compaction-batch-limit: %[4]d
`

const corruptionChecks = `
experimental-initial-corrupt-check: true
experimental-corrupt-check-time: 2000000000`

const alternatives = `
experimental-enable-lease-checkpoint: true
experimental-txn-mode-write-with-shared-buffer: false
backend-bbolt-freelist-type: array`

const frequentProgress = "experimental-watch-progress-notify-interval: 1000000000"

// This release does not support downgrades.
const downgradeTarget = ""

// getStream is a plain read, because this release cannot stream a range.
func getStream(ctx context.Context, key string, options ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	return client().Get(ctx, key, options...)
}
