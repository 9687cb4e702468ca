//go:build wavetank

// On-etcd is a correct key-value service on etcd's raft. It tests the hooks of `wavetank go build`
// with each way of using that library. See .ci/test_hooks.
//
// It builds against raft 3.7. The build tag raft35 selects 3.5, and raft36 suits a go.mod that requires 3.6.
// Each word on its command line changes it:
//
//	raw-node             use a RawNode instead of a Node
//	async                use asynchronous storage writes, which need 3.6 or later
//	two-groups           divide the keys between two groups
//	named                name the groups with facts.NameGroups
//	sends-before-saving  a planted bug: send messages before the state that they promise is durable
//	leader-never-syncs   a planted bug: a leader does not sync its own entries
//	founders-differ      a planted bug: the first server also lists a learner
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
	"log"
	"os"
	"slices"
	"sync/atomic"

	"wavetank/facts"
	"wavetank/service"
)

var (
	id              = flag.Uint64("id", 1, "this server's id")
	founders        = flag.Uint64("founders", 1, "the number of servers")
	snapshotEntries = flag.Uint64("snapshot-entries", 1000, "take a snapshot after this many entries")
	keptEntries     = flag.Uint64("kept-entries", 1000, "keep this many entries after a snapshot")

	// words is a copy, because wavetank replaces os.Args before main.
	words = slices.Clone(os.Args[1:])
	// running has this server's member of each group. It is nil until all have started.
	running atomic.Pointer[[]*member]
)

func has(word string) bool { return slices.Contains(words, word) }

func init() {
	if has("named") {
		facts.NameGroups(func(_, store any) string { return store.(*storage).file.Name() })
	}
	service.Register(service.Service{
		Args: func(s service.Server) []string {
			return []string{
				"-id", fmt.Sprint(s.ID),
				"-founders", fmt.Sprint(s.Founders),
				"-snapshot-entries", fmt.Sprint(s.SnapshotEntries),
				"-kept-entries", fmt.Sprint(s.KeptEntries),
			}
		},
		Get: func(ctx context.Context, key string) (string, error) { return execute(ctx, command{Key: key}) },
		Put: func(ctx context.Context, key, value string) error {
			_, err := execute(ctx, command{Key: key, Value: value})
			return err
		},
		Status:       status,
		ClusterSizes: []int{3, 5, 1},
		SnapshotLogs: []string{"took a snapshot"},
		RestoreLogs:  []string{"restored snapshot"},
	})
}

func main() {
	flag.Parse()
	members := []*member{startMember(0)}
	if has("two-groups") {
		members = append(members, startMember(1))
	}
	running.Store(&members)
	select {}
}

func execute(ctx context.Context, c command) (string, error) {
	members := running.Load()
	if members == nil {
		return "", service.ErrRefused
	}
	return (*members)[int(crc32.ChecksumIEEE([]byte(c.Key)))%len(*members)].execute(ctx, c)
}

// status describes only the first group.
func status(context.Context) (service.Status, error) {
	members := running.Load()
	if members == nil {
		return service.Status{}, errors.New("still starting")
	}
	first := (*members)[0]
	applied, values := first.machine.state()
	return service.Status{IsLeader: first.isLeader.Load(), Applied: applied, State: values}, nil
}

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
