//go:build wavetank

package main

// Status compares only the current keys. Members must also agree on old revisions, leases, members and alarms.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/api/v3/version"
	clientv3 "go.etcd.io/etcd/client/v3"

	"wavetank/service"
)

// etcd's own corruption checks log these lines.
var corruptionLogs = []string{
	"found different hash values from remote peer", "found hash mismatch", "Detected compaction hash mismatch",
	"same compact revision then hashes must match", "from follower must be less than or equal to leader's",
}

var final = resumable(ifAuth(checkLogin), compareReplicas)

func compareReplicas(ctx context.Context) error {
	if workload() == "basic" {
		return nil
	}
	err := errors.Join(inspect(ctx, 0), compareHashes(ctx, 0))
	if workload() == "auth" {
		// On a slow network, its four requests may never fit into the time limit.
		_ = listAccess(ctx, 0)
	}
	return err
}

func compareHashes(ctx context.Context, _ uint64) error {
	response, err := maintainer().HashKV(ctx, &pb.HashKVRequest{})
	if err == nil {
		at := fmt.Sprintf("revision %d, compacted to %d", response.Header.Revision, response.CompactRevision)
		// Releases may compute different hashes.
		service.Agree(ctx, "hashes", at+", in etcd "+version.Version, response.Hash)
	}
	return err
}

// revisit hashes recent revisions. One that can still be read afterwards was not compacted.
func revisit(ctx context.Context, choice uint64) error {
	now, err := localRevision(ctx)
	oldest := max(1, now-newDice(choice).distance())
	for revision := now; err == nil && revision >= oldest; revision-- {
		_, refusal := maintainer().HashKV(ctx, &pb.HashKVRequest{Revision: revision})
		_, err = client().Get(ctx, "any", clientv3.WithRev(revision), clientv3.WithSerializable())
		expect(ctx, err != nil || rpctypes.Error(refusal) != rpctypes.ErrCompacted, "a readable revision has no hash", "%d", revision)
	}
	return err
}

// inspect records the state that has no revision, unless this member applies an entry meanwhile.
func inspect(ctx context.Context, _ uint64) error {
	// After a linearizable read, a restarted member has replayed its log.
	if _, err := get(ctx, "any"); err != nil {
		return err
	}
	before, beforeErr := maintainer().Status(ctx, &pb.StatusRequest{})
	leaseList, leasesErr := client().Leases(ctx)
	memberList, membersErr := pb.NewClusterClient(client().ActiveConnection()).MemberList(ctx, &pb.MemberListRequest{})
	after, afterErr := maintainer().Status(ctx, &pb.StatusRequest{})
	err := errors.Join(beforeErr, leasesErr, membersErr, afterErr)
	if err != nil || before.RaftAppliedIndex != after.RaftIndex {
		return err
	}
	var leases, members []string
	for _, lease := range leaseList.Leases {
		leases = append(leases, fmt.Sprintf("%x", lease.ID))
	}
	slices.Sort(leases)
	for _, member := range memberList.Members {
		members = append(members, fmt.Sprintf("(%q at %s, learner %t)", member.Name, member.PeerURLs, member.IsLearner))
	}
	at := fmt.Sprint("index ", after.RaftIndex)
	service.Agree(ctx, "leases", at, leases)
	service.Agree(ctx, "members", at, members)
	service.Agree(ctx, "alarms", at, strings.Count(fmt.Sprint(before.Errors), "NOSPACE"))
	return nil
}
