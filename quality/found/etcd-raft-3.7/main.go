// Shows bugs of etcd's raft 3.7.0 with the library alone. With Go 1.26:
//
//	cd quality/found/etcd-raft-3.7; go run -mod=mod .
package main

import (
	"fmt"
	"io"
	"log"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

const electionTicks = 10

func main() {
	raft.SetLogger(&raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)})
	fmt.Println("a lone voter answers a stale read:", aLoneVoterAnswersAStaleRead())
	fmt.Println("an idle cluster stays joint:", anIdleClusterStaysJoint())
	fmt.Println("a size limit of zero panics:", aSizeLimitOfZeroPanics())
}

// A new commit index need not be synced, so a power loss can take it back. The only voter then
// becomes leader again, and answers reads with the old index until its first entry is durable.
func aLoneVoterAnswersAStaleRead() string {
	storage := newStorage(1)
	c := cluster{start(1, storage)}
	must(c[0].Campaign())
	c.settle()
	must(c[0].Propose([]byte("an acknowledged write")))
	c.settle()
	written := c[0].BasicStatus().GetCommit()

	c[0] = start(1, storage)
	must(c[0].Campaign())
	c[0].handleReady()
	c[0].ReadIndex([]byte("a read"))
	reads := c[0].Ready().ReadStates
	if len(reads) == 0 || written <= reads[0].Index {
		return "not seen"
	}
	return fmt.Sprintf("SEEN: the read index is %d, but entry %d was applied before", reads[0].Index, written)
}

// A leader proposes to leave a joint configuration when it applies an entry. During a leadership
// transfer it drops that proposal. If the transfer fails, it only tries again after another entry.
func anIdleClusterStaysJoint() string {
	c := cluster{start(1, newStorage(1, 2, 3)), start(2, newStorage(1, 2, 3))} // server 3 is down
	must(c[0].Campaign())
	c.settle()
	must(c[0].ProposeConfChange(&pb.ConfChangeV2{
		Transition: pb.ConfChangeTransitionJointImplicit.Enum(),
		Changes:    []*pb.ConfChangeSingle{{Type: pb.ConfChangeAddLearnerNode.Enum(), NodeId: new(uint64(4))}},
	}))
	c[0].TransferLeader(3)
	const timeouts = 100
	for range timeouts * electionTicks {
		c.settle()
		for _, m := range c {
			m.Tick()
		}
	}
	if status := c[0].Status(); status.RaftState != raft.StateLeader || len(status.Config.Voters[1]) == 0 {
		return "not seen"
	}
	return fmt.Sprintf("SEEN: the leader's configuration is still joint after %d election timeouts", timeouts)
}

// A MaxSizePerMsg of 0 is documented as one entry per message. It is also the default for
// MaxCommittedSizePerReady, where it leaves no room for any entry.
func aSizeLimitOfZeroPanics() (verdict string) {
	defer func() {
		if reason := recover(); reason != nil {
			verdict = fmt.Sprint("SEEN: ", reason)
		}
	}()
	c := cluster{start(1, newStorage(1), func(c *raft.Config) { c.MaxSizePerMsg = 0 })}
	must(c[0].Campaign())
	c.settle()
	return "not seen"
}

type member struct {
	*raft.RawNode
	storage *raft.MemoryStorage
}

func newStorage(voters ...uint64) *raft.MemoryStorage {
	storage := raft.NewMemoryStorage()
	founding := &pb.SnapshotMetadata{Index: new(uint64(1)), Term: new(uint64(1)), ConfState: &pb.ConfState{Voters: voters}}
	must(storage.ApplySnapshot(&pb.Snapshot{Metadata: founding}))
	return storage
}

func start(id uint64, storage *raft.MemoryStorage, options ...func(*raft.Config)) *member {
	config := &raft.Config{
		ID: id, Storage: storage, ElectionTick: electionTicks, HeartbeatTick: 1, MaxSizePerMsg: 1 << 20, MaxInflightMsgs: 64,
	}
	for _, set := range options {
		set(config)
	}
	node, err := raft.NewRawNode(config)
	must(err)
	return &member{node, storage}
}

// handleReady does what the documentation asks for, and returns the messages. The storage only gets
// what must be synced, so it holds what survives a power loss.
func (m *member) handleReady() []*pb.Message {
	ready := m.Ready()
	must(m.storage.Append(ready.Entries))
	if ready.MustSync {
		must(m.storage.SetHardState(m.BasicStatus().HardState))
	}
	for _, e := range ready.CommittedEntries {
		if e.GetType() == pb.EntryConfChangeV2 {
			change := new(pb.ConfChangeV2)
			must(proto.Unmarshal(e.Data, change))
			m.ApplyConfChange(change)
		}
	}
	m.Advance(ready)
	return ready.Messages
}

// A cluster has server i at position i-1. Messages to other servers are lost.
type cluster []*member

func (c cluster) settle() {
	for busy := true; busy; {
		busy = false
		for _, m := range c {
			busy = busy || m.HasReady()
			for _, message := range m.handleReady() {
				if to := int(message.GetTo()); to <= len(c) {
					must(c[to-1].Step(message))
				}
			}
		}
	}
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
