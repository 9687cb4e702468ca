//go:build wavetank

// This file connects the etcd server to wavetank.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"expvar"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"wavetank/service"
)

// These flags follow the executable, as in `wavetank explore './etcd-server -narrow'`.
var (
	flags         = flag.NewFlagSet("etcd-server", flag.ExitOnError)
	membersChange = flags.Bool("members", false, "add and remove members, even with -narrow")
	isNarrow      = flags.Bool("narrow", false, "use only the basic workload and the first value of each setting")
)

func init() {
	_ = flags.Parse(os.Args[1:]) // It exits after an error.
	s := service.Service{
		Args: args, Get: get, Put: put, Delete: remove, Status: status,
		Settings:       settings,
		Operations:     operationsOf(request),
		LongOperations: operationsOf(long),
		Maintenance:    operationsOf(maintenance),
		Check:          check,
		SnapshotLogs:   []string{"saved snapshot"},
		RestoreLogs:    []string{"applied snapshot"},
	}
	if *isNarrow {
		for name, values := range settings {
			settings[name] = values[:1]
		}
	} else {
		s.Setup, s.Final, s.ForbiddenLogs = setUpAuth, final, corruptionLogs
		s.FailingSyncs, s.FullDisks = true, true
	}
	if *membersChange || !*isNarrow {
		s.AddMember, s.RemoveMember, s.RepeatedChanges = addMember, removeMember, true
		// A new server exits until the member that it asks knows the latest changes, and during a downgrade.
		s.ExpectedExits = []string{"error validating peerURLs", "cannot fetch cluster info", "incompatible with current running cluster"}
	}
	service.Register(s)
}

func check(history []service.Call) error {
	nameSlots(history)
	return errors.Join(checkPairs(history), checkLeases(history), checkWatches(history))
}

func get(ctx context.Context, key string) (string, error) {
	response, err := client().Get(ctx, key)
	if err != nil || len(response.Kvs) == 0 {
		return "", err
	}
	return string(response.Kvs[0].Value), nil
}

func put(ctx context.Context, key, value string) error {
	response, err := client().Put(ctx, key, value)
	if err == nil {
		service.Record(ctx, response.Header.Revision)
	} else if errors.Is(err, rpctypes.ErrNoSpace) {
		// If this fails, the next Put tries again.
		_, _ = client().AlarmDisarm(ctx, &clientv3.AlarmMember{})
	}
	return err
}

func remove(ctx context.Context, key string) error {
	_, err := client().Delete(ctx, key)
	return err
}

func status(ctx context.Context) (service.Status, error) {
	// A serializable read asks no other server. Its revision identifies the state.
	all, err := client().Get(ctx, "", clientv3.WithPrefix(), clientv3.WithSerializable())
	if err != nil {
		return service.Status{}, err
	}
	state := map[string]string{}
	for _, pair := range all.Kvs {
		state[string(pair.Key)] = fmt.Sprintf("%s, version %d, revision %d", unpadded(pair.Value), pair.Version, pair.ModRevision)
		if pair.Lease != 0 && workload() != "basic" {
			state[string(pair.Key)] += fmt.Sprintf(", lease %x", pair.Lease)
		}
	}
	// This is much cheaper than the Status call of etcd's API. It is set once the server answers.
	var node struct{ RaftState string }
	err = json.Unmarshal([]byte(expvar.Get("raft.status").String()), &node)
	isLeader := node.RaftState == "StateLeader"
	return service.Status{IsLeader: isLeader, Applied: uint64(all.Header.Revision), State: state}, err
}

// localRevision asks no other server.
func localRevision(ctx context.Context) (int64, error) {
	response, err := client().Get(ctx, "any", clientv3.WithSerializable())
	if err != nil {
		return 0, err
	}
	return response.Header.Revision, nil
}

// dice turn the choice of an operation into many random numbers.
type dice struct{ *rand.Rand }

func newDice(choice uint64) dice { return dice{rand.New(rand.NewPCG(choice, 0))} }

func (d dice) oneIn(odds int) bool { return d.IntN(odds) == 0 }

// distance returns a number of revisions, and prefers the small ones.
func (d dice) distance() int64 { return d.Int64N(1 << d.IntN(5)) }

// pause returns up to two seconds, and prefers short times.
func (d dice) pause() time.Duration { return time.Millisecond << d.IntN(12) }

func errorOf[T any](_ T, err error) error { return err }

func must(err error) {
	if err != nil {
		panic(err)
	}
}
