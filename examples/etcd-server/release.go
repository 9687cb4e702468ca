//go:build wavetank

package main

// This file has the names that differ between releases of etcd.

import "go.etcd.io/etcd/server/v3/storage/wal"

var segmentBytes = &wal.SegmentSizeBytes

// No run would reach the defaults of these settings.
const thresholds = `
snapshot-catchup-entries: %[4]d
compaction-batch-limit: %[4]d
`
