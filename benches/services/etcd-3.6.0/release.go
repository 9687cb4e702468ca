//go:build wavetank

package main

// This file has the names that differ between releases of etcd.

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/storage/wal"
)

var segmentBytes = &wal.SegmentSizeBytes

// No run would reach the defaults of these settings.
const thresholds = `
snapshot-catchup-entries: %[4]d
compaction-batch-limit: %[4]d
`

const corruptionChecks = `
feature-gates: InitialCorruptCheck=true,CompactHashCheck=true
corrupt-check-time: 2000000000
compact-hash-check-time: 2000000000`

const alternatives = `
feature-gates: LeaseCheckpoint=true,TxnModeWriteWithSharedBuffer=false,StopGRPCServiceOnDefrag=true
backend-bbolt-freelist-type: array
compaction-sleep-interval: 500000000`

const frequentProgress = "watch-progress-notify-interval: 1000000000"

const downgradeTarget = "3.5"

// getStream is a plain read, because this release cannot stream a range.
func getStream(ctx context.Context, key string, options ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	return client().Get(ctx, key, options...)
}
