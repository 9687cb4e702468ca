//go:build wavetank

package main

// This file has the names that differ between releases of etcd.

import "go.etcd.io/etcd/server/v3/wal"

var segmentBytes = &wal.SegmentSizeBytes

// No run would reach the defaults of these settings.
const thresholds = `
SnapshotCatchUpEntries: %[4]d
experimental-compaction-batch-limit: %[4]d
`
