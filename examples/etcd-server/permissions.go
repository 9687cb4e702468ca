//go:build wavetank

package main

// A permission holds for every way to reach a key, on every member, and after every restart or snapshot.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// The tenant is a user whose permissions never change. It may use the key with its own name.
const tenant = "tenant"

// nested wraps an operation in this many transactions.
func nested(operation clientv3.Op, nesting int) clientv3.Op {
	for range nesting {
		operation = clientv3.OpTxn(nil, []clientv3.Op{operation}, nil)
	}
	return operation
}

// An access uses a key, which has this lease.
type access func(ctx context.Context, key string, lease clientv3.LeaseID) error

// accesses returns the ways to use a key. Some are plain requests, or are nested in transactions.
func accesses(nesting int) map[string]access {
	do := func(ctx context.Context, operation clientv3.Op) error {
		return errorOf(client().Do(ctx, nested(operation, nesting)))
	}
	return map[string]access{
		"get": func(ctx context.Context, key string, _ clientv3.LeaseID) error { return do(ctx, clientv3.OpGet(key)) },
		"put": func(ctx context.Context, key string, _ clientv3.LeaseID) error {
			return do(ctx, clientv3.OpPut(key, tenant, clientv3.WithPrevKV()))
		},
		"delete": func(ctx context.Context, key string, _ clientv3.LeaseID) error {
			return do(ctx, clientv3.OpDelete(key))
		},
		"compare": func(ctx context.Context, key string, _ clientv3.LeaseID) error {
			return do(ctx, clientv3.OpTxn([]clientv3.Cmp{clientv3.Compare(clientv3.Version(key), "=", 1)}, nil, nil))
		},
		"share-lease": func(ctx context.Context, _ string, lease clientv3.LeaseID) error {
			return do(ctx, clientv3.OpPut(tenant, tenant, clientv3.WithLease(lease)))
		},
		"list-lease": func(ctx context.Context, _ string, lease clientv3.LeaseID) error {
			left, err := client().TimeToLive(ctx, lease, clientv3.WithAttachedKeys())
			if err == nil && len(left.Keys) == 0 {
				return rpctypes.ErrLeaseNotFound
			}
			return err
		},
		"revoke-lease": func(ctx context.Context, _ string, lease clientv3.LeaseID) error {
			return errorOf(client().Revoke(ctx, lease))
		},
		"watch": startWatch,
	}
}

func startWatch(ctx context.Context, key string, _ clientv3.LeaseID) error {
	stream, err := pb.NewWatchClient(client().ActiveConnection()).Watch(ctx)
	if err != nil {
		return err
	}
	createWatcher(stream, &pb.WatchCreateRequest{Key: []byte(key)})
	response, err := stream.Recv()
	if err == nil && response.Canceled {
		return errors.New(response.CancelReason)
	}
	return err
}

// tryAccess uses the tenant's own key or a foreign one in a few ways.
func tryAccess(ctx context.Context, choice uint64) error {
	d := newDice(choice)
	key := fmt.Sprint("secret", choice)
	if d.oneIn(3) {
		key = tenant
	}
	lease, err := client().Grant(ctx, longLeaseSeconds)
	if err != nil {
		return err
	}
	if _, err := client().Put(ctx, key, "held", clientv3.WithLease(lease.ID)); err != nil {
		return err
	}
	asTenant, err := logIn(ctx, tenant)
	if err != nil {
		return err
	}
	for range 3 {
		nesting := d.IntN(3)
		all := accesses(nesting)
		way := slices.Sorted(maps.Keys(all))[d.IntN(len(all))]
		if err := all[way](asTenant, key, lease.ID); key == tenant {
			expect(ctx, !errors.Is(err, rpctypes.ErrPermissionDenied), "a permitted "+way+" is denied", "with the nesting set to %d", nesting)
		} else {
			expect(ctx, err != nil, way+" succeeds without permission", "with the nesting set to %d", nesting)
		}
	}
	return nil
}

// checkLogin is retried until this member accepts a token that it has issued.
func checkLogin(ctx context.Context) error {
	asTenant, err := logIn(ctx, tenant)
	if err != nil {
		return err
	}
	return errorOf(client().Get(asTenant, tenant, clientv3.WithSerializable()))
}
