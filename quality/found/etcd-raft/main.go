// Shows six faults of etcd's raft 3.4.23 with the library alone:
//
//	cd quality/found/etcd-raft; GO111MODULE=off GOPATH=/usr/share/gocode go run main.go
//
// On Debian the library is in golang-etcd-server-dev. The etcd server changes one member at a time, so it has no joint configurations
// and does not meet the first two faults.
package main

import (
	"fmt"
	"io/ioutil"
	"log"

	"go.etcd.io/etcd/raft"
	pb "go.etcd.io/etcd/raft/raftpb"
)

// member is a server with its storage in memory.
type member struct {
	*raft.MemoryStorage
	*raft.RawNode
	founding pb.ConfState
}

func (m *member) InitialState() (pb.HardState, pb.ConfState, error) {
	return pb.HardState{}, m.founding, nil
}

func start(id uint64, founding pb.ConfState) *member {
	m := &member{MemoryStorage: raft.NewMemoryStorage(), founding: founding}
	m.RawNode, _ = raft.NewRawNode(&raft.Config{
		ID: id, Storage: m, ElectionTick: 10, HeartbeatTick: 1, MaxSizePerMsg: 1 << 20, MaxInflightMsgs: 64,
	})
	return m
}

// handleReady does what the documentation asks for, in its order, and returns the messages.
func (m *member) handleReady() []pb.Message {
	ready := m.Ready()
	m.Append(ready.Entries)
	for _, e := range ready.CommittedEntries {
		if e.Type == pb.EntryConfChangeV2 {
			var change pb.ConfChangeV2
			change.Unmarshal(e.Data)
			m.ApplyConfChange(change)
		}
	}
	m.Advance(ready)
	return ready.Messages
}

// exchange delivers what servers 1 and 2 have to send each other. Messages to others are lost.
func exchange(members [2]*member) {
	for _, m := range members {
		for _, message := range m.handleReady() {
			if message.To <= 2 {
				members[message.To-1].Step(message)
			}
		}
	}
}

// After a change of several members, the leader proposes to leave the joint configuration, and does so again at every Advance until that
// entry is applied. Each server that applies the second entry panics, and panics again at every restart.
func aJointConfigurationIsLeftTwice() string {
	founding := pb.ConfState{Voters: []uint64{1, 2}}
	members := [2]*member{start(1, founding), start(2, founding)}
	members[0].Campaign()
	for round := 0; round < 20; round++ {
		if round == 5 {
			members[0].ProposeConfChange(pb.ConfChangeV2{Changes: []pb.ConfChangeSingle{
				{Type: pb.ConfChangeAddLearnerNode, NodeID: 3}, {Type: pb.ConfChangeAddLearnerNode, NodeID: 4}}})
		}
		members[0].Propose([]byte("a command"))
		exchange(members)
	}
	return "no"
}

// Servers 3 and 4 exchange their places as voter and learner. A server accepts only snapshots that list it as a member. While the change is
// joint, server 3 is neither a new voter nor a learner, and the library does not look among the old voters. It still counts as one of them,
// so there may be no quorum without it.
func aVoterThatBecomesALearnerRefusesTheSnapshot() string {
	server := start(3, pb.ConfState{Voters: []uint64{1, 2, 3}, Learners: []uint64{4}})
	members := pb.ConfState{Voters: []uint64{1, 2, 4}, VotersOutgoing: []uint64{1, 2, 3}, LearnersNext: []uint64{3}}
	snapshot := pb.Snapshot{Metadata: pb.SnapshotMetadata{Index: 100, Term: 1, ConfState: members}}
	server.Step(pb.Message{Type: pb.MsgSnap, From: 1, To: 3, Term: 1, Snapshot: snapshot})
	return map[bool]string{true: "yes", false: "no"}[raft.IsEmptySnap(server.Ready().Snapshot)]
}

// Before an election, a server looks through the entries that it has not applied. While it writes a snapshot there are none, and it panics.
// It is enough that the leader's heartbeats stay away meanwhile. TiKV's raft has the same fault.
func anElectionTimeoutWhileASnapshotIsWritten() string {
	members := pb.ConfState{Voters: []uint64{1, 2, 3}}
	server := start(3, members)
	snapshot := pb.Snapshot{Metadata: pb.SnapshotMetadata{Index: 100, Term: 1, ConfState: members}}
	server.Step(pb.Message{Type: pb.MsgSnap, From: 1, To: 3, Term: 1, Snapshot: snapshot})
	server.Ready() // The snapshot is being written.
	for tick := 0; tick < 20; tick++ {
		server.Tick()
	}
	return "no"
}

// A leader that has removed itself goes on leading. If one voter is left, it takes itself for that voter, and confirms reads without
// asking. Meanwhile the voter can elect itself and commit.
func aRemovedLeaderAnswersAStaleRead() string {
	founding := pb.ConfState{Voters: []uint64{1, 2}}
	members := [2]*member{start(1, founding), start(2, founding)}
	members[0].Campaign()
	for round := 0; round < 20; round++ {
		if round == 5 {
			members[0].ProposeConfChange(pb.ConfChangeV2{Changes: []pb.ConfChangeSingle{{Type: pb.ConfChangeRemoveNode, NodeID: 1}}})
		}
		exchange(members)
	}
	// From here on, no message arrives.
	members[1].Campaign()
	members[1].Propose([]byte("a command"))
	members[1].handleReady()
	members[0].ReadIndex([]byte("a read"))
	reads := members[0].Ready().ReadStates
	return map[bool]string{true: "yes", false: "no"}[len(reads) == 1 && reads[0].Index < members[1].Status().Commit]
}

// The only voter commits an entry in the Ready that asks to write it. The documentation allows applying it in parallel with the write, so a
// client can be told of an entry that a power loss then removes.
func aLoneVoterCommitsAnUnwrittenEntry() string {
	server := start(1, pb.ConfState{Voters: []uint64{1}})
	server.Campaign()
	ready := server.Ready()
	written, _ := server.LastIndex()
	return map[bool]string{true: "yes", false: "no"}[len(ready.CommittedEntries) == 1 && written < ready.CommittedEntries[0].Index]
}

// Heartbeats carry the context of a read. If that read is repeated, a late reply from its first round confirms it, and with it all reads that
// are queued before it. These may have begun after the reply was sent, and after another leader was elected.
func anOldReplyConfirmsARead() string {
	founding := pb.ConfState{Voters: []uint64{1, 2}}
	members := [2]*member{start(1, founding), start(2, founding)}
	members[0].Campaign()
	for round := 0; round < 5; round++ {
		exchange(members)
	}
	members[0].ReadIndex([]byte("first"))
	members[1].Step(members[0].handleReady()[0])
	reply := members[1].handleReady()[0]
	members[0].Step(reply)
	members[0].handleReady()
	// From here on, only a duplicate of that reply arrives.
	members[0].ReadIndex([]byte("second"))
	members[0].ReadIndex([]byte("first"))
	members[0].Step(reply)
	reads := members[0].Ready().ReadStates
	return map[bool]string{true: "yes", false: "no"}[len(reads) != 0 && string(reads[0].RequestCtx) == "second"]
}

func show(fault string, provoke func() string) {
	defer func() {
		if reason := recover(); reason != nil {
			fmt.Printf("%s: panic: %v\n", fault, reason)
		}
	}()
	fmt.Printf("%s: %s\n", fault, provoke())
}

func main() {
	raft.SetLogger(&raft.DefaultLogger{Logger: log.New(ioutil.Discard, "", 0)})
	show("a joint configuration is left twice", aJointConfigurationIsLeftTwice)
	show("a voter that becomes a learner refuses the snapshot", aVoterThatBecomesALearnerRefusesTheSnapshot)
	show("an election timeout while a snapshot is written", anElectionTimeoutWhileASnapshotIsWritten)
	show("a removed leader answers a stale read", aRemovedLeaderAnswersAStaleRead)
	show("a lone voter commits an unwritten entry", aLoneVoterCommitsAnUnwrittenEntry)
	show("an old reply confirms a read", anOldReplyConfirmsARead)
}
