//go:build wavetank

package main

// Locks and elections are queues of keys with leases. The oldest key owns the lock, or leads.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
)

const (
	lockName, electionName = "mutex", "election"
	// Such a lease outlasts any run.
	longLeaseSeconds = 3600
)

func lock(ctx context.Context, choice uint64) error {
	lease, err := client().Grant(ctx, leaseSeconds)
	if err != nil {
		return err
	}
	locks := v3lockpb.NewLockClient(client().ActiveConnection())
	held, err := locks.Lock(ctx, &v3lockpb.LockRequest{Name: []byte(lockName), Lease: int64(lease.ID)})
	if err != nil {
		return err
	}
	expectOwner(ctx, lockName, held.Key, held.Header.Revision)
	time.Sleep(newDice(choice).pause())
	return errorOf(locks.Unlock(ctx, &v3lockpb.UnlockRequest{Key: held.Key}))
}

func campaign(ctx context.Context, choice uint64) error {
	lease, err := client().Grant(ctx, leaseSeconds)
	if err != nil {
		return err
	}
	elections, name := v3electionpb.NewElectionClient(client().ActiveConnection()), []byte(electionName)
	won, err := elections.Campaign(ctx, &v3electionpb.CampaignRequest{Name: name, Lease: int64(lease.ID)})
	if err != nil {
		return err
	}
	leaders, err := elections.Observe(ctx, &v3electionpb.LeaderRequest{Name: name})
	if err != nil {
		return err
	}
	time.Sleep(newDice(choice).pause())
	proclaimed, err := elections.Proclaim(ctx, &v3electionpb.ProclaimRequest{Leader: won.Leader, Value: fmt.Append(nil, choice)})
	if err != nil {
		return err
	}
	expectOwner(ctx, electionName, won.Leader.Key, proclaimed.Header.Revision)
	if seen, err := leaders.Recv(); err == nil {
		expect(ctx, seen.Kv.CreateRevision >= won.Leader.Rev, "an observer sees a former leader", "%s", seen.Kv.Key)
	}
	return errorOf(elections.Resign(ctx, &v3electionpb.ResignRequest{Leader: won.Leader}))
}

// expectOwner reads the revision of a response, since the lease may have expired meanwhile.
func expectOwner(ctx context.Context, queue string, key []byte, revision int64) {
	first, err := client().Get(ctx, queue+"/", append(clientv3.WithFirstCreate(), clientv3.WithRev(revision))...)
	if err == nil {
		expect(ctx, len(first.Kvs) == 1 && string(first.Kvs[0].Key) == string(key),
			"the "+queue+" has another owner", "%v instead of %s at revision %d", newTable(first.Kvs), key, revision)
	}
}

// moveKey attaches a key to another lease, and revokes the first one.
func moveKey(ctx context.Context, choice uint64) error {
	c := frontend()
	first, firstErr := c.Grant(ctx, longLeaseSeconds)
	second, secondErr := c.Grant(ctx, longLeaseSeconds)
	if err := errors.Join(firstErr, secondErr); err != nil {
		return err
	}
	key := fmt.Sprintf("moved/%x", first.ID)
	if err := errors.Join(
		errorOf(c.Put(ctx, key, "held", clientv3.WithLease(first.ID))),
		errorOf(c.Put(ctx, key, "", clientv3.WithLease(second.ID), clientv3.WithIgnoreValue())),
		errorOf(c.Revoke(ctx, first.ID)),
	); err != nil {
		return err
	}
	_, err := c.KeepAliveOnce(ctx, first.ID)
	expect(ctx, err != nil, "a revoked lease is renewed", "%x", first.ID)
	if left, err := c.TimeToLive(ctx, second.ID, clientv3.WithAttachedKeys()); err == nil {
		expect(ctx, left.TTL > 0 && len(left.Keys) == 1,
			"a lease is described wrongly", "%x has %d s and the keys %s", second.ID, left.TTL, left.Keys)
	}
	_, err = c.KeepAliveOnce(ctx, second.ID)
	expect(ctx, !errors.Is(err, rpctypes.ErrLeaseNotFound), "a renewal does not find its lease", "%x", second.ID)
	value, err := get(ctx, key)
	expect(ctx, err != nil || value == "held", "a key ends with its former lease", "%s is %q", key, value)
	if newDice(choice).oneIn(4) {
		return err
	}
	return errorOf(c.Revoke(ctx, second.ID))
}
