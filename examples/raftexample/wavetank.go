//go:build wavetank

//go:debug asynctimerchan=0

// This is the only file that is added to etcd's raftexample.
package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"go.etcd.io/etcd/wal"

	"wavetank/service"
)

func init() {
	// A GET reads the server's own copy of the data, which may be behind.
	service.Register(service.Service{
		Args: args, Get: get, Put: put, StaleReads: true,
		SnapshotLogs: []string{"compacted log"},
		RestoreLogs:  []string{"loading snapshot"},
	})
}

func args(s service.Server) []string {
	defaultSnapshotCount = s.SnapshotEntries
	// It assumes that it keeps no more entries than lie between two snapshots.
	snapshotCatchUpEntriesN = min(s.KeptEntries, s.SnapshotEntries)
	// Each WAL file would otherwise take 64 MB.
	wal.SegmentSizeBytes = 16 << 10

	var peers []string
	for id := 1; id <= s.Founders; id++ {
		peers = append(peers, "http://"+service.Host(id)+":2380")
	}
	return []string{"-id", fmt.Sprint(s.ID), "-cluster", strings.Join(peers, ","), "-port", "2379"}
}

func get(ctx context.Context, key string) (string, error) {
	return send(ctx, http.MethodGet, key, "")
}

// raftexample answers a PUT before it is committed. Declaring EarlyWrites would turn off the check
// for lost writes, so this waits until the server shows the value.
func put(ctx context.Context, key, value string) error {
	if _, err := send(ctx, http.MethodPut, key, value); err != nil {
		return err
	}
	for wait := 20 * time.Millisecond; ; wait *= 2 {
		time.Sleep(wait)
		if stored, err := get(ctx, key); err != nil || stored == value {
			return err
		}
	}
}

// send returns the body of the response, or "" if the key has no value.
func send(ctx context.Context, method, key, value string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, method, "http://localhost:2379/"+key, strings.NewReader(value))
	if err != nil {
		return "", err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	switch {
	case err != nil || response.StatusCode == http.StatusNotFound:
		return "", err
	case response.StatusCode >= http.StatusBadRequest:
		return "", fmt.Errorf("%s: %s", response.Status, body)
	}
	return string(body), nil
}
