package main

import (
	cryptorand "crypto/rand"
	"math/rand"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"google.golang.org/protobuf/proto"
)

type (
	rawNode       = raft.RawNode
	config        = raft.Config
	ready         = raft.Ready
	memoryStorage = raft.MemoryStorage
	message       = *pb.Message
	entry         = *pb.Entry
	snapshot      = *pb.Snapshot
	hardState     = *pb.HardState
	confState     = *pb.ConfState
	confChange    = *pb.ConfChangeV2
	confChangeV1  = *pb.ConfChange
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
const hasNewerFeatures = true

func responses(m message) []message    { return m.Responses }
func voteIn(m message) uint64          { return m.GetVote() }
func forgetLeader(node *rawNode) error { return node.ForgetLeader() }

func setNewerOptions(c *config, o options) {
	c.AsyncStorageWrites = o.asyncWrites
	c.MaxInflightBytes = o.inflightBytes
	c.StepDownOnRemoval = !*removedLeaderStays
}

// drawTimeoutsFrom replaces the source of the library's random election timeouts.
func drawTimeoutsFrom(random *rand.Rand) { cryptorand.Reader = random }

func isResponse(m message) bool { return raft.IsResponseMsg(get(m.Type)) }
func encodedSize(e entry) int   { return proto.Size(e) }

// progressOf returns what the library knows about each member, in the order of their IDs.
func progressOf(node *rawNode) (all []progress) {
	node.WithProgress(func(id uint64, kind raft.ProgressType, p tracker.Progress) {
		all = append(all, progress{To: id, Match: p.Match, Next: p.Next, isLearner: kind == raft.ProgressTypeLearner})
	})
	return all
}

// get returns the value of a field of a protocol buffer.
func get[T any](field *T) (value T) {
	if field != nil {
		value = *field
	}
	return value
}

func encode(value proto.Message) []byte {
	data, err := proto.Marshal(value)
	must(err)
	return data
}

func decode[T proto.Message](data []byte) T {
	var none T
	value := none.ProtoReflect().New().Interface()
	// The value is new, so it need not be reset.
	must(proto.UnmarshalOptions{Merge: true}.Unmarshal(data, value))
	return value.(T)
}
