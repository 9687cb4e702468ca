//go:build wavetank

package main

// A lease keeps its keys for its time to live after each renewal, and revoking it deletes them.

import (
	"context"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"wavetank/service"
)

const (
	leaseSeconds = 3
	// A server's clock may run 5 % fast.
	certainLife = leaseSeconds * time.Second * 9 / 10
)

// What the holder of a lease records.
const (
	renewing = "renewing"
	renewed  = "renewed"
	revoked  = "revoked"
	keyFound = "key found"
	keyGone  = "key gone"
)

// holdLease attaches a key to a new lease, and renews that for a while. It then revokes the lease, or
// lets it expire.
func holdLease(ctx context.Context, choice uint64) error {
	d := newDice(choice)
	service.Record(ctx, renewing)
	lease, err := client().Grant(ctx, leaseSeconds)
	if err != nil {
		return err
	}
	service.Record(ctx, renewed)
	key := fmt.Sprint("lease", choice)
	if _, err := client().Put(ctx, key, "held", clientv3.WithLease(lease.ID)); err != nil {
		return err
	}
	for range d.IntN(12) {
		time.Sleep(time.Second)
		renew(ctx, lease.ID)
		if isFound, err := lookUp(ctx, key); err == nil && !isFound {
			return nil
		}
	}
	if d.oneIn(2) {
		return nil
	}
	if _, err := client().Revoke(ctx, lease.ID); err != nil {
		return err
	}
	service.Record(ctx, revoked)
	_, err = lookUp(ctx, key)
	return err
}

func renew(ctx context.Context, lease clientv3.LeaseID) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	service.Record(ctx, renewing)
	if _, err := client().KeepAliveOnce(ctx, lease); err == nil {
		service.Record(ctx, renewed)
	}
}

func lookUp(ctx context.Context, key string) (isFound bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	value, err := get(ctx, key)
	switch {
	case err != nil:
	case value == "":
		service.Record(ctx, keyGone)
	default:
		service.Record(ctx, keyFound)
	}
	return value != "", err
}

func checkLeases(history []service.Call) error {
	for _, call := range history {
		if call.Name != "lease" {
			continue
		}
		var asked, lastRenewal time.Duration
		isRevoked := false
		for i, event := range service.Values[string](call) {
			now := call.Records[i].Time
			switch {
			case event == renewing:
				asked = now
			case event == renewed:
				lastRenewal = asked
			case event == revoked:
				isRevoked = true
			case event == keyFound && isRevoked:
				return fmt.Errorf("a key outlives its lease: %v has read it at %v", call, now)
			case event == keyGone && !isRevoked && now < lastRenewal+certainLife:
				return fmt.Errorf("a lease ends early: %v has renewed it for %d s at %v, but its key is gone at %v",
					call, leaseSeconds, lastRenewal, now)
			}
		}
	}
	return nil
}
