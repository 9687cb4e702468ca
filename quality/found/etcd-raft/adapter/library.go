package main

// This file replaces examples/etcd-raft/library.go for version 3.4. See the script `build`.

import (
	"errors"
	"math/rand"
	"sync"
	"unsafe"

	"go.etcd.io/etcd/raft"
	pb "go.etcd.io/etcd/raft/raftpb"
	"go.etcd.io/etcd/raft/tracker"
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
	confChangeV1  = pb.ConfChange
	anyConfChange = pb.ConfChangeI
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
	errStepLocalMsg     = raft.ErrStepLocalMsg
	errSnapshotNotReady = raft.ErrSnapshotTemporarilyUnavailable
)

// hasNewerFeatures tells whether there are asynchronous storage writes and ForgetLeader.
const hasNewerFeatures = false

func responses(message) []message      { return nil }
func voteIn(message) uint64            { return 0 }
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

func isResponse(m message) bool { return raft.IsResponseMsg(get(m.Type)) }
func encodedSize(e entry) int   { return e.Size() }

// progressOf returns what the library knows about each member, in the order of their IDs.
func progressOf(node *rawNode) (all []progress) {
	node.WithProgress(func(id uint64, kind raft.ProgressType, p tracker.Progress) {
		all = append(all, progress{To: id, Match: p.Match, Next: p.Next, isLearner: kind == raft.ProgressTypeLearner})
	})
	return all
}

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
