// Package raft puts etcd's library behind the interface of the lab, to test package lab. It is no
// solution of the lab: the library makes all decisions. It has Debian's import path of the library.
package raft

import (
	"bytes"
	"encoding/binary"
	"io"
	"log"
	"math"
	"os"
	"sync"
	"time"

	etcd "go.etcd.io/etcd/raft"
	pb "go.etcd.io/etcd/raft/raftpb"

	"6.5840/labgob"
	"6.5840/labrpc"
	tester "6.5840/tester1"
)

const (
	tick           = 50 * time.Millisecond
	electionTicks  = 10
	heartbeatTicks = 2
)

// The variable VARIANT chooses a correct design that some solutions have.
var (
	// A leader saves new entries only when a message arrives.
	savesLate = os.Getenv("VARIANT") == "saves-late"
	// No-ops are hidden from applyCh, and a snapshot covers the committed ones after its command.
	hidesNoOps = os.Getenv("VARIANT") == "hides-no-ops"
)

// ApplyMsg is the lab's.
type ApplyMsg struct {
	CommandValid bool
	Command      any
	CommandIndex int

	SnapshotValid bool
	Snapshot      []byte
	SnapshotIndex int
}

type entry struct {
	Term    uint64
	Command any
}

// A Raft is one server. The library's ids are the lab's numbers plus one.
type Raft struct {
	mu        sync.Mutex
	peers     []*labrpc.ClientEnd
	persister *tester.Persister
	storage   *etcd.MemoryStorage
	node      *etcd.RawNode
	members   pb.ConfState
	applies   chan ApplyMsg
	hard      pb.HardState
	applied   int            // the last CommandIndex
	indexes   map[int]uint64 // those of the log, by CommandIndex
	isUnsaved bool

	// What package lab looks for.
	term uint64
	vote uint64
	log  []entry
	// knownCommitted has an unusual name, so that only the trial can find it.
	knownCommitted uint64
}

// founded tells the library its members without an entry for them.
type founded struct {
	*etcd.MemoryStorage
	members pb.ConfState
}

func (f founded) InitialState() (pb.HardState, pb.ConfState, error) {
	hard, _, err := f.MemoryStorage.InitialState()
	return hard, f.members, err
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

// Make starts a server.
func Make(peers []*labrpc.ClientEnd, me int, persister *tester.Persister, applyCh chan ApplyMsg) *Raft {
	r := &Raft{peers: peers, persister: persister, storage: etcd.NewMemoryStorage(), indexes: map[int]uint64{}}
	for i := range peers {
		r.members.Voters = append(r.members.Voters, uint64(i+1))
	}
	r.restore()
	var err error
	r.node, err = etcd.NewRawNode(&etcd.Config{
		ID:              uint64(me + 1),
		ElectionTick:    electionTicks,
		HeartbeatTick:   heartbeatTicks,
		Storage:         founded{r.storage, r.members},
		MaxSizePerMsg:   256,
		MaxInflightMsgs: 8,
		Logger:          &etcd.DefaultLogger{Logger: log.New(io.Discard, "", 0)},
	})
	must(err)

	// The service calls Snapshot, so nothing may send on applyCh while it holds the lock.
	r.applies = make(chan ApplyMsg, 1<<10)
	go func() {
		for message := range r.applies {
			applyCh <- message
		}
	}()
	go func() {
		for range time.Tick(tick) {
			r.do(r.node.Tick)
		}
	}()
	return r
}

func (r *Raft) restore() {
	if r.persister.RaftStateSize() == 0 {
		return
	}
	var snapshot pb.Snapshot
	var entries []pb.Entry
	decoder := labgob.NewDecoder(bytes.NewReader(r.persister.ReadRaftState()))
	must(decoder.Decode(&r.hard))
	must(decoder.Decode(&snapshot))
	must(decoder.Decode(&entries))
	if !etcd.IsEmptySnap(snapshot) {
		must(r.storage.ApplySnapshot(snapshot))
		r.applied = commandIndex(snapshot)
	}
	must(r.storage.SetHardState(r.hard))
	must(r.storage.Append(entries))
	r.show(entries)
}

// commandIndex reads the number with which Snapshot begins the data.
func commandIndex(s pb.Snapshot) int { return int(binary.BigEndian.Uint64(s.Data)) }

func (r *Raft) leads() bool { return r.node.BasicStatus().RaftState == etcd.StateLeader }

// persist saves the state, unless that may wait and the variant lets it.
func (r *Raft) persist(mayWait bool) {
	first, _ := r.storage.FirstIndex()
	last, _ := r.storage.LastIndex()
	// The only error says that there are no entries.
	entries, _ := r.storage.Entries(first, last+1, math.MaxUint64)
	snapshot, _ := r.storage.Snapshot()
	r.show(entries)
	if r.isUnsaved = savesLate && mayWait; r.isUnsaved {
		return
	}
	var state bytes.Buffer
	encoder := labgob.NewEncoder(&state)
	must(encoder.Encode(r.hard))
	must(encoder.Encode(snapshot))
	must(encoder.Encode(entries))
	r.persister.Save(state.Bytes(), snapshot.Data)
}

func (r *Raft) show(entries []pb.Entry) {
	r.term = r.hard.Term
	r.vote = r.hard.Vote
	r.knownCommitted = r.hard.Commit
	r.log = nil
	for _, e := range entries {
		r.log = append(r.log, entry{e.Term, string(e.Data)})
	}
}

// do calls the library, and carries out what it asks for. It returns the votes to send.
func (r *Raft) do(call func()) (votes []pb.Message) {
	r.mu.Lock()
	defer r.mu.Unlock()
	call()
	for r.node.HasReady() {
		ready := r.node.Ready()
		if s := ready.Snapshot; !etcd.IsEmptySnap(s) {
			must(r.storage.ApplySnapshot(s))
			r.applied = commandIndex(s)
			r.applies <- ApplyMsg{SnapshotValid: true, Snapshot: s.Data, SnapshotIndex: r.applied}
		}
		if !etcd.IsEmptyHardState(ready.HardState) {
			r.hard = ready.HardState
		}
		must(r.storage.Append(ready.Entries))
		r.persist(r.leads() && etcd.IsEmptyHardState(ready.HardState))
		for _, e := range ready.CommittedEntries {
			if !hidesNoOps || len(e.Data) > 0 {
				r.applied++
				r.indexes[r.applied] = e.Index
				r.applies <- ApplyMsg{CommandValid: true, Command: string(e.Data), CommandIndex: r.applied}
			}
		}
		for _, m := range ready.Messages {
			if m.Type == pb.MsgVoteResp {
				votes = append(votes, m)
			} else {
				go r.send(m)
			}
		}
		r.node.Advance(ready)
	}
	return votes
}

// Reply is the reply to each RPC. Only a request for a vote gets a message back.
type Reply struct {
	VoteGranted bool
	Messages    []pb.Message
}

func (r *Raft) send(m pb.Message) {
	method := "Raft.Step"
	if m.Type == pb.MsgVote {
		method = "Raft.RequestVote"
	}
	var reply Reply
	arrived := r.peers[m.To-1].Call(method, &m, &reply)
	for _, answer := range reply.Messages {
		r.Step(&answer, new(Reply))
	}
	if m.Type == pb.MsgSnap && !arrived {
		r.do(func() { r.node.ReportSnapshot(m.To, etcd.SnapshotFailure) })
	} else if m.Type == pb.MsgSnap {
		r.do(func() { r.node.ReportSnapshot(m.To, etcd.SnapshotFinish) })
	}
}

// Step handles a message of the library.
func (r *Raft) Step(m *pb.Message, reply *Reply) {
	reply.Messages = r.do(func() {
		if r.isUnsaved {
			r.persist(false)
		}
		must(r.node.Step(*m))
	})
}

// RequestVote is Step under the name by which package lab knows a vote.
func (r *Raft) RequestVote(m *pb.Message, reply *Reply) {
	r.Step(m, reply)
	reply.VoteGranted = len(reply.Messages) == 1 && !reply.Messages[0].Reject
}

// GetState is the lab's.
func (r *Raft) GetState() (int, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return int(r.term), r.leads()
}

// Start is the lab's.
func (r *Raft) Start(command any) (index, term int, isLeader bool) {
	r.do(func() {
		last, _ := r.storage.LastIndex()
		index, term, isLeader = int(last)+1, int(r.term), r.leads()
		if isLeader {
			must(r.node.Propose([]byte(command.(string))))
		}
	})
	return index, term, isLeader
}

// Snapshot is the lab's.
func (r *Raft) Snapshot(index int, data []byte) {
	r.do(func() {
		last := r.indexes[index]
		for hidesNoOps && last < r.hard.Commit && r.isNoOp(last+1) {
			last++
			log.Print("the snapshot covers a no-op")
		}
		data = append(binary.BigEndian.AppendUint64(nil, uint64(index)), data...)
		// The only error says that a newer snapshot has arrived.
		if _, err := r.storage.CreateSnapshot(last, &r.members, data); err == nil {
			must(r.storage.Compact(last))
			r.persist(false)
		}
	})
}

func (r *Raft) isNoOp(index uint64) bool {
	entries, err := r.storage.Entries(index, index+1, math.MaxUint64)
	return err == nil && len(entries[0].Data) == 0
}
