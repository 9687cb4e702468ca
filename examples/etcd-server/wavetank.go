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
	"strings"
	"sync"

	clientv3 "go.etcd.io/etcd/client/v3"

	"wavetank/service"
)

// This flag follows the executable, as in `wavetank explore './etcd-server -members'`.
var (
	flags         = flag.NewFlagSet("etcd-server", flag.ExitOnError)
	membersChange = flags.Bool("members", false, "add and remove members")
)

func init() {
	_ = flags.Parse(os.Args[1:]) // It exits after an error.
	s := service.Service{
		Args: args, Get: get, Put: put, Delete: remove, Status: status,
		Operations:     map[string]service.Operation{"write-pair": writePair, "read-pair": readPair},
		LongOperations: map[string]service.Operation{"watch": watch, "lease": holdLease},
		Maintenance: map[string]service.Operation{
			"compact": compact, "defragment": defragment, "list-alarms": listAlarms, "move-leader": moveLeader,
		},
		Check:        check,
		SnapshotLogs: []string{"saved snapshot"},
		RestoreLogs:  []string{"applied snapshot"},
	}
	if *membersChange {
		s.AddMember, s.RemoveMember, s.RepeatedChanges = addMember, removeMember, true
		// A new server exits until it has been added.
		s.ExpectedExits = []string{"member count is unequal", "cannot fetch cluster info"}
	}
	service.Register(s)
}

func check(history []service.Call) error {
	return errors.Join(checkPairs(history), checkLeases(history), checkWatches(history))
}

// The small quota keeps etcd from growing its database by 16 MB.
const configuration = `
name: %[1]s
listen-peer-urls: http://0.0.0.0:2380
initial-advertise-peer-urls: http://%[1]s:2380
initial-cluster: %[2]s
initial-cluster-state: %[5]s
snapshot-count: %[3]d
quota-backend-bytes: 900000
` + thresholds

func args(s service.Server) []string {
	// Each WAL file would otherwise take 64 MB, and no run would fill one.
	*segmentBytes = 4 << 10

	var peers []string
	for _, id := range s.Members() {
		peers = append(peers, service.Host(id)+"="+peerURL(id))
	}
	state := "new"
	if s.ID > s.Founders {
		state = "existing"
	}
	// To etcd, 0 kept entries means its default of 5000.
	kept := max(1, s.KeptEntries)
	text := fmt.Sprintf(configuration, service.Host(s.ID), strings.Join(peers, ","), s.SnapshotEntries, kept, state)
	must(os.WriteFile("etcd.yml", []byte(text), 0o600))
	return []string{"--config-file", "etcd.yml"}
}

func peerURL(id int) string { return "http://" + service.Host(id) + ":2380" }

var client = sync.OnceValue(func() *clientv3.Client {
	c, err := clientv3.NewFromURL("localhost:2379")
	must(err)
	return c
})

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
		state[string(pair.Key)] = fmt.Sprintf("%s, version %d, revision %d", pair.Value, pair.Version, pair.ModRevision)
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

func must(err error) {
	if err != nil {
		panic(err)
	}
}
