//go:build wavetank

package main

// This file does what etcd's operations guide asks of an operator.

import (
	"context"
	"errors"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"wavetank/service"
)

func compact(ctx context.Context, choice uint64) error {
	now, err := localRevision(ctx)
	if err != nil {
		return err
	}
	revision := max(1, now-newDice(choice).distance())
	service.Record(ctx, revision)
	_, err = client().Compact(ctx, revision)
	return err
}

func defragment(ctx context.Context, _ uint64) error {
	_, err := maintainer().Defragment(ctx, &pb.DefragmentRequest{})
	return err
}

func listAlarms(ctx context.Context, _ uint64) error {
	_, err := client().AlarmList(ctx)
	return err
}

func moveLeader(ctx context.Context, choice uint64) error {
	list, err := client().MemberList(ctx)
	if err != nil || len(list.Members) == 0 {
		return err
	}
	_, err = client().MoveLeader(ctx, list.Members[choice%uint64(len(list.Members))].ID)
	if errors.Is(err, rpctypes.ErrNotLeader) {
		return service.ErrRefused
	}
	return err
}

// findMember returns nil if this server is no member.
func findMember(ctx context.Context, id int) (*pb.Member, error) {
	list, err := client().MemberList(ctx)
	if err != nil {
		return nil, err
	}
	for _, member := range list.Members {
		if slices.Contains(member.PeerURLs, peerURL(id)) {
			return member, nil
		}
	}
	return nil, nil
}

// addMember adds a voter, or a learner that it promotes once it has started and caught up.
func addMember(ctx context.Context, id int) error {
	for {
		member, err := findMember(ctx, id)
		switch {
		case err != nil:
		case member == nil && service.Setting("join") == "voter":
			_, err = client().MemberAdd(ctx, []string{peerURL(id)})
		case member == nil:
			_, err = client().MemberAddAsLearner(ctx, []string{peerURL(id)})
		case member.Name == "":
			if workload() == "operator" && downgradeTarget != "" {
				// A downgrade would keep the new server out.
				_ = cancelDowngrade(ctx)
			}
			time.Sleep(300 * time.Millisecond)
		case member.IsLearner:
			_, err = client().MemberPromote(ctx, member.ID)
		default:
			return nil
		}
		if err != nil {
			return err
		}
	}
}

func removeMember(ctx context.Context, id int) error {
	member, err := findMember(ctx, id)
	if member != nil {
		_, err = client().MemberRemove(ctx, member.ID)
	}
	return err
}
