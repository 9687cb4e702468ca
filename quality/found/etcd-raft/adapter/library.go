package main

// This file replaces examples/etcd-raft/library.go for version 3.4. See the script `build`.

import (
	"errors"
	"math/rand"
	"sync"
	"unsafe"

	"go.etcd.io/etcd/raft"
	pb "go.etcd.io/etcd/raft/raftpb"
)

type (
	rawNode       = raft.RawNode
	config        = raft.Config
	ready         = raft.Ready
	memoryStorage = raft.MemoryStorage
	message       = pb.Message
	entry         = pb.Entry
	snapshot      = pb.Snapshot
	hardState     = pb.HardState
	confState     = pb.ConfState
	confChange    = pb.ConfChangeV2
)

const (
	readOnlyLeaseBased = raft.ReadOnlyLeaseBased
	snapshotFinish     = raft.SnapshotFinish
	snapshotFailure    = raft.SnapshotFailure
)

var (
	newRawNode          = raft.NewRawNode
	newMemoryStorage    = raft.NewMemoryStorage
	isEmptySnap         = raft.IsEmptySnap
	isEmptyHardState    = raft.IsEmptyHardState
	errProposalDropped  = raft.ErrProposalDropped
	errStepPeerNotFound = raft.ErrStepPeerNotFound
)

// hasNewerFeatures tells whether there are asynchronous storage writes and ForgetLeader.
const hasNewerFeatures = false

func responses(message) []message      { return nil }
func forgetLeader(*rawNode) error      { return errors.New("version 3.4 has no ForgetLeader") }
func setNewerOptions(*config, options) {}

// lockedRand has the layout of the library's private type.
type lockedRand struct {
	mu   sync.Mutex
	rand *rand.Rand
}

//go:linkname globalRand go.etcd.io/etcd/raft.globalRand
var globalRand unsafe.Pointer

// drawTimeoutsFrom replaces the source of the library's random election timeouts.
func drawTimeoutsFrom(random *rand.Rand) { (*lockedRand)(globalRand).rand = random }

// get returns the value of a field of a protocol buffer.
func get[T any](field T) T { return field }

func encode[T any](value T) []byte {
	data, err := any(&value).(interface{ Marshal() ([]byte, error) }).Marshal()
	must(err)
	return data
}

func decode[T any](data []byte) (value T) {
	must(any(&value).(interface{ Unmarshal([]byte) error }).Unmarshal(data))
	return value
}
