// Connects etcd's raft library to wavetank. See docs/any-language.md for the protocol, and the library's
// documentation for how to drive it. Election timeouts are tracked here because the library's
// random number generator cannot be seeded.
package main

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"log"
	"math"
	"math/rand"
	"os"

	"go.etcd.io/etcd/raft"
	pb "go.etcd.io/etcd/raft/raftpb"
)

type question struct {
	Server                        int
	Start                         *start
	Ticks                         int
	Receive                       *struct{ Message message }
	Propose                       *string
	Durable                       *uint64
	Campaign, Stop                bool
	Change                        *pb.ConfChangeV2
	Snapshot                      *pb.SnapshotMetadata
	Transfer, Compact, Sent, Lost uint64
	Read, Unreachable             uint64
}

type start struct {
	ID                 uint64
	Voters, Learners   []uint64
	Seed               int64
	ElectionTicks      int `json:"election_ticks"`
	HeartbeatTicks     int `json:"heartbeat_ticks"`
	Term, Vote, Commit uint64
	Snapshot           *pb.SnapshotMetadata
	Log                []entry
}

type entry struct {
	Term    uint64           `json:"term"`
	Command *string          `json:"command"`
	Change  *pb.ConfChangeV2 `json:"change,omitempty"`
}

type message struct {
	Type     string `json:"type"`
	Term     uint64 `json:"term"`
	VotesFor uint64 `json:"votes_for,omitempty"`
	Holds    uint64 `json:"holds,omitempty"`
	Snapshot uint64 `json:"snapshot,omitempty"`
	Index    uint64 `json:"index,omitempty"` // for whoever reads a trace
	Entries  int    `json:"entries,omitempty"`
	Data     []byte `json:"data"` // the message itself
}

type answer struct {
	Role          string               `json:"role"`
	Term          uint64               `json:"term"`
	Vote          uint64               `json:"vote,omitempty"`
	Leader        uint64               `json:"leader,omitempty"`
	Commit        uint64               `json:"commit"`
	Install       *pb.SnapshotMetadata `json:"install,omitempty"`
	Log           map[string]any       `json:"log,omitempty"`
	Send          []send               `json:"send,omitempty"`
	Ticks         int                  `json:"ticks"`
	Reads         []read               `json:"reads,omitempty"`
	Refuse        string               `json:"refuse,omitempty"`
	MembersChange bool                 `json:"members_change"`
	Supports      []string             `json:"supports"`
	Endures       []string             `json:"endures"`
	Semantics     map[string]bool      `json:"semantics"`
}

type read struct {
	Read  uint64 `json:"read"`
	Index uint64 `json:"index"`
}

type send struct {
	To      uint64  `json:"to"`
	Message message `json:"message"`
}

// server is also the library's storage: its own, which knows the members from snapshots only.
type server struct {
	*raft.MemoryStorage
	start   start
	node    *raft.RawNode
	random  *rand.Rand
	writing *raft.Ready // what the library wants made durable, while that is under way
	state   pb.HardState
	role    raft.SoftState
	members pb.ConfState
	applied uint64
	timeout int // after how many ticks it stands for election
	leads   int // for how many more ticks it may lead, if it was removed
}

func (s *server) InitialState() (pb.HardState, pb.ConfState, error) { return s.state, s.members, nil }

func newServer(start start) *server {
	s := &server{MemoryStorage: raft.NewMemoryStorage(), start: start, random: rand.New(rand.NewSource(start.Seed))}
	s.state = pb.HardState{Term: start.Term, Vote: start.Vote, Commit: start.Commit}
	s.members = pb.ConfState{Voters: start.Voters, Learners: start.Learners}
	if from := start.Snapshot; from != nil {
		s.members, s.applied = from.ConfState, from.Index
		must(s.ApplySnapshot(pb.Snapshot{Metadata: *from}))
	}
	for i, logged := range start.Log {
		e := pb.Entry{Term: logged.Term, Index: s.applied + uint64(i) + 1}
		if logged.Command != nil {
			e.Data = []byte(*logged.Command)
		} else if logged.Change != nil {
			e.Type = pb.EntryConfChangeV2
			e.Data, _ = logged.Change.Marshal()
		}
		must(s.Append([]pb.Entry{e}))
	}
	s.boot()
	return s
}

// boot starts the library from what is durable.
func (s *server) boot() {
	node, err := raft.NewRawNode(&raft.Config{ID: s.start.ID, Storage: s, Applied: s.applied,
		ElectionTick: s.start.ElectionTicks, HeartbeatTick: s.start.HeartbeatTicks,
		MaxSizePerMsg: 1 << 20, MaxInflightMsgs: 64,
		PreVote: true, CheckQuorum: true, DisableProposalForwarding: true,
	})
	must(err)
	s.node, s.role, s.leads = node, raft.SoftState{}, math.MaxInt
	s.resetTimer()
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func (s *server) resetTimer() {
	s.timeout = s.start.ElectionTicks + s.random.Intn(s.start.ElectionTicks)
}

func (s *server) tick() {
	if s.node.BasicStatus().RaftState == raft.StateLeader {
		s.node.Tick()
		s.leads--
		return
	}
	s.node.TickQuiesced() // its clock goes on, and no election comes of that
	if s.timeout--; s.timeout == 0 {
		s.resetTimer()
		must(s.node.Campaign())
	}
}

// handle has the library handle what has happened after the start.
func (s *server) handle(q question) error {
	switch {
	case q.Receive != nil:
		var m pb.Message
		must(m.Unmarshal(q.Receive.Message.Data))
		if s.node.BasicStatus().Term <= m.Term && (m.Type == pb.MsgApp || m.Type == pb.MsgHeartbeat || m.Type == pb.MsgSnap) {
			s.resetTimer()
		}
		return s.node.Step(m)
	case q.Propose != nil:
		return s.node.Propose([]byte(*q.Propose))
	case q.Durable != nil:
		s.written()
	case q.Read != 0:
		if s.node.BasicStatus().RaftState != raft.StateLeader {
			return errors.New("not the leader") // the library would pass it on
		}
		if s.leads <= s.start.ElectionTicks {
			return errors.New("removed") // if one voter is left, the library would not ask it
		}
		s.node.ReadIndex(binary.BigEndian.AppendUint64(nil, q.Read))
	case q.Unreachable != 0:
		s.node.ReportUnreachable(q.Unreachable)
	case q.Campaign:
		return s.node.Campaign()
	case q.Transfer != 0:
		s.node.TransferLeader(q.Transfer)
	case q.Change != nil:
		if automatic, joint := q.Change.EnterJoint(); joint && automatic {
			// Its leader would propose the end again and again, and panic at the second.
			q.Change.Transition = pb.ConfChangeTransitionJointExplicit
		}
		return s.node.ProposeConfChange(*q.Change)
	case q.Snapshot != nil:
		_, err := s.CreateSnapshot(q.Snapshot.Index, &q.Snapshot.ConfState, nil)
		return err
	case q.Compact != 0:
		return s.Compact(q.Compact)
	case q.Sent != 0:
		s.node.ReportSnapshot(q.Sent, raft.SnapshotFinish)
	case q.Lost != 0:
		s.node.ReportSnapshot(q.Lost, raft.SnapshotFailure)
	}
	installs := s.writing != nil && !raft.IsEmptySnap(s.writing.Snapshot)
	for i := 0; i < q.Ticks && !installs; i++ { // an election would panic
		s.tick()
	}
	return nil
}

// written is told that the last Ready is durable.
func (s *server) written() {
	ready := s.writing
	s.writing = nil
	if snapshot := ready.Snapshot.Metadata; snapshot.Index != 0 {
		must(s.ApplySnapshot(ready.Snapshot))
		s.members, s.applied, s.leads = snapshot.ConfState, snapshot.Index, math.MaxInt
	}
	must(s.Append(ready.Entries))
	for _, e := range ready.CommittedEntries {
		s.applied = e.Index
		if e.Type == pb.EntryConfChangeV2 {
			var change pb.ConfChangeV2
			must(change.Unmarshal(e.Data))
			s.members = *s.node.ApplyConfChange(change)
			if _, votes := s.node.Status().Config.Voters.IDs()[s.start.ID]; votes {
				s.leads = math.MaxInt
			} else if s.leads > s.start.ElectionTicks {
				s.leads = s.start.ElectionTicks // as in etcd: the others are to hear that it was removed
			}
		}
	}
	s.node.Advance(*ready)
}

// answer takes from the library what it has to say, as long as nothing is being written.
func (s *server) answer(refusal error) answer {
	a := answer{MembersChange: true, Supports: []string{"read", "update", "unreachable"},
		Endures: []string{"slow_disk", "deaf", "mute", "bad_link", "pauses", "load"}}
	a.Semantics = map[string]bool{"confirms_answers": true}
	if refusal != nil {
		a.Refuse = refusal.Error()
	}
	if s.writing == nil && s.leads <= 0 {
		s.boot()
	}
	for s.writing == nil && s.node.HasReady() {
		ready, status := s.node.Ready(), s.node.BasicStatus()
		s.state, s.role = status.HardState, status.SoftState
		if ready.Snapshot.Metadata.Index != 0 {
			a.Install = &ready.Snapshot.Metadata
		}
		var entries []entry
		for _, e := range ready.Entries {
			logged := entry{Term: e.Term}
			if e.Type == pb.EntryConfChangeV2 {
				logged.Change = new(pb.ConfChangeV2)
				must(logged.Change.Unmarshal(e.Data))
			} else if command := string(e.Data); command != "" {
				logged.Command = &command
			}
			entries = append(entries, logged)
		}
		if len(entries) != 0 {
			a.Log = map[string]any{"after": ready.Entries[0].Index - 1, "entries": entries}
		}
		for _, r := range ready.ReadStates {
			a.Reads = append(a.Reads, read{binary.BigEndian.Uint64(r.RequestCtx), r.Index})
		}
		for _, m := range ready.Messages {
			a.Send = append(a.Send, s.wrap(m))
		}
		s.writing = &ready
		if !ready.MustSync && a.Install == nil {
			s.written()
		}
	}
	a.Role, a.Leader, a.Term, a.Vote, a.Commit = roles[s.role.RaftState], s.role.Lead, s.state.Term, s.state.Vote, s.state.Commit
	if a.Ticks = s.timeout; a.Role == "leader" {
		a.Ticks = 1
	}
	return a
}

var roles = []string{"follower", "candidate", "leader", "pre-candidate"}
var names = map[pb.MessageType]string{
	pb.MsgPreVote: "PreVote", pb.MsgPreVoteResp: "PreVoteReply", pb.MsgVote: "RequestVote", pb.MsgVoteResp: "RequestVoteReply",
	pb.MsgApp: "AppendEntries", pb.MsgAppResp: "AppendEntriesReply", pb.MsgHeartbeat: "Heartbeat",
	pb.MsgHeartbeatResp: "HeartbeatReply", pb.MsgTimeoutNow: "TimeoutNow", pb.MsgSnap: "InstallSnapshot",
}

// wrap puts beside a message what it promises.
func (s *server) wrap(m pb.Message) send {
	data, _ := m.Marshal()
	wrapped := message{Type: names[m.Type], Term: m.Term, Index: m.Index, Entries: len(m.Entries), Data: data}
	wrapped.Snapshot = m.Snapshot.Metadata.Index
	switch {
	case m.Type == pb.MsgVote:
		wrapped.VotesFor = m.From
	case m.Type == pb.MsgVoteResp && !m.Reject:
		wrapped.VotesFor = m.To
		s.resetTimer()
	case m.Type == pb.MsgAppResp && !m.Reject:
		wrapped.Holds = m.Index
	}
	return send{To: m.To, Message: wrapped}
}

func main() {
	raft.SetLogger(&raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)})
	servers := map[int]*server{}
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for q := (question{}); in.Decode(&q) == nil; q = (question{}) {
		if q.Stop {
			delete(servers, q.Server)
			continue
		}
		if q.Start != nil {
			servers[q.Server] = newServer(*q.Start)
		}
		s := servers[q.Server]
		must(out.Encode(s.answer(s.handle(q))))
	}
}
