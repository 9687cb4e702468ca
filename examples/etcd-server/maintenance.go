//go:build wavetank

package main

// This file has an operator's rarer tasks: backups, alarms, downgrades and health checks.

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"wavetank/service"
)

func maintainer() pb.MaintenanceClient { return pb.NewMaintenanceClient(client().ActiveConnection()) }

// compactFully waits until the old revisions are removed from the database.
func compactFully(ctx context.Context, _ uint64) error {
	now, err := localRevision(ctx)
	if err != nil {
		return err
	}
	service.Record(ctx, now)
	if _, err := client().Compact(ctx, now, clientv3.WithCompactPhysical()); err != nil || now < firstWrite {
		return err
	}
	_, err = client().Get(ctx, "any", clientv3.WithRev(now-1))
	expect(ctx, err != nil, "a compacted revision can be read", "%d", now-1)
	return nil
}

// backUp downloads the database, which ends with its checksum.
func backUp(ctx context.Context, choice uint64) error {
	marker := fmt.Sprint("backup", choice)
	if _, err := client().Put(ctx, marker, "begun"); err != nil {
		return err
	}
	download, err := client().Snapshot(ctx)
	if err != nil {
		return err
	}
	defer download.Close()
	time.Sleep(newDice(choice).pause())
	backup, err := io.ReadAll(download)
	if err != nil {
		return err
	}
	sum := sha256.Sum256(backup[:max(0, len(backup)-sha256.Size)])
	expect(ctx, bytes.HasSuffix(backup, sum[:]), "a backup has a wrong checksum", "it has %d bytes", len(backup))
	expect(ctx, bytes.Contains(backup, []byte(marker)), "a backup lacks an acknowledged write", "%s", marker)
	return nil
}

// raiseAlarm sends the same request as a member that exceeds its quota. The next Put disarms the alarm.
func raiseAlarm(ctx context.Context, _ uint64) error {
	own, err := maintainer().Status(ctx, &pb.StatusRequest{})
	if err != nil {
		return err
	}
	return errorOf(maintainer().Alarm(ctx, &pb.AlarmRequest{
		Action: pb.AlarmRequest_ACTIVATE, MemberID: own.Header.MemberId, Alarm: pb.AlarmType_NOSPACE,
	}))
}

// exceedQuota writes a value that cannot fit. The server refuses it, and raises the alarm by itself.
func exceedQuota(ctx context.Context, choice uint64) error {
	nesting := newDice(choice).IntN(3)
	_, err := client().Do(ctx, nested(clientv3.OpPut("large", strings.Repeat(" ", quotaBytes)), nesting))
	expect(ctx, err != nil, "a write above the quota succeeds", "inside %d transactions", nesting)
	return nil
}

// downgrade lets the members migrate their storage, or cancels that. No executable is replaced.
func downgrade(ctx context.Context, choice uint64) error {
	if downgradeTarget == "" {
		return nil
	}
	enable := &pb.DowngradeRequest{Action: pb.DowngradeRequest_ENABLE, Version: downgradeTarget}
	if errorOf(maintainer().Downgrade(ctx, enable)) == nil && newDice(choice).oneIn(2) {
		return nil
	}
	return cancelDowngrade(ctx)
}

func cancelDowngrade(ctx context.Context) error {
	return errorOf(maintainer().Downgrade(ctx, &pb.DowngradeRequest{Action: pb.DowngradeRequest_CANCEL}))
}

// updateMember sets the URLs that a member already has.
func updateMember(ctx context.Context, choice uint64) error {
	list, err := client().MemberList(ctx)
	if err != nil || len(list.Members) == 0 {
		return err
	}
	member := list.Members[newDice(choice).IntN(len(list.Members))]
	return errorOf(client().MemberUpdate(ctx, member.ID, member.PeerURLs))
}

// probe acts as a monitoring system. Any answer is allowed during faults, but the server must survive.
func probe(ctx context.Context, choice uint64) error {
	paths := []string{"/health", "/livez", "/readyz?verbose", "/version"}
	url := "http://" + serverAddress + paths[newDice(choice).IntN(len(paths))]
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	must(err)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	return errors.Join(response.Body.Close(), errorOf(maintainer().Hash(ctx, &pb.HashRequest{})))
}
