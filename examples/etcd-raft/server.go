package main

import (
	"encoding/binary"
	"errors"
	"math/rand"
	"reflect"
	"slices"
	"sort"
)

// A server is one instance of the library, from its start until it stops.
type server struct {
	start   start
	options options
	random  *rand.Rand // for election timeouts
	node    *rawNode
	storage *storage
	timers  timers

	state   state // as of the last Ready
	members members
	// awaitsAdvance is set while a Ready is handled. Until then, the next one must not be taken.
	awaitsAdvance bool
	disk
	stateMachine
	used usage

	out      answer // to the present input
	previous answer
}

type state struct {
	role   string
	leader uint64
	hardValues
}

// roles is indexed by the library's StateType.
var roles = []string{"follower", "candidate", "leader", "pre-candidate"}

// timers are private fields of the library. They are only read, to tell wavetank when the next tick
// matters. Otherwise every tick of every server would be an event.
type timers struct {
	electionElapsed, electionTimeout, heartbeatElapsed reflect.Value
}

func newServer(from start) *server {
	chosen := chooseOptions(from)
	recovered := hardValues{term: from.Term, vote: from.Vote, commit: from.Commit}
	s := &server{
		start:    from,
		options:  chosen,
		random:   rand.New(rand.NewSource(from.Seed)),
		storage:  newStorage(from, chosen),
		state:    state{role: "follower", hardValues: recovered},
		used:     usage{windows: map[uint64]*window{}, heartbeats: map[uint64]int{}},
		previous: answer{Term: from.Term, Vote: from.Vote},
	}
	s.noteChanges(newEntries{After: s.storage.latest.Index, Entries: from.Log})
	s.handedOut = s.appliedAtStart()
	s.written = recoveredLog(s.storage, s.handedOut)
	logger{}.Debugf("options: %+v", s.options)

	drawTimeoutsFrom(s.random)
	var err error
	s.node, err = newRawNode(s.config())
	must(err)
	s.noteMembers(s.storage.latest.Members)
	s.checkLocalMessage()
	private := reflect.ValueOf(s.node).Elem().FieldByName("raft").Elem()
	s.timers = timers{
		electionElapsed:  private.FieldByName("electionElapsed"),
		electionTimeout:  private.FieldByName("randomizedElectionTimeout"),
		heartbeatElapsed: private.FieldByName("heartbeatElapsed"),
	}
	return s
}

// answer handles an input. The next input overwrites the answer.
func (s *server) answer(in *input) *answer {
	drawTimeoutsFrom(s.random)
	s.out = answer{Send: s.out.Send[:0], Fail: s.out.Fail} // a check may have failed in newServer
	if refusal := s.handle(in); refusal != nil {
		s.out.Refuse = refusal.Error()
	}
	s.settle()
	s.beginWrite()

	s.out.Role = s.state.role
	s.out.Leader = s.state.leader
	leader := s.node.BasicStatus().Lead
	if s.state.role == "follower" && leader == 0 {
		// The library may have started an election, whose Ready has to wait for Advance.
		s.out.Leader = 0
	}
	s.out.Term = s.state.term
	s.out.Vote = s.state.vote
	s.out.Commit = s.state.commit
	s.out.Ticks = s.ticksUntilTimeout(leader)
	if s.holdsCommitBack() {
		s.out.Commit = s.previous.Commit
	}
	if !s.hasCommittedChange() {
		s.out.Members = &s.members
	}
	// While a Ready waits for Advance, the library may be in a later term than the answer says.
	if s.state.role == "leader" && !s.awaitsAdvance {
		s.out.Progress = slices.DeleteFunc(progressOf(s.node), func(p progress) bool { return p.To == s.start.ID })
	}
	s.previous = s.out
	return &s.out
}

// handle passes an input to the library. An error is a refusal.
func (s *server) handle(in *input) error {
	switch {
	case in.Ticks != 0:
		// Like a time.Ticker, this drops the ticks that a paused process has missed.
		for i := min(in.Ticks, s.previous.Ticks); 0 < i; i-- {
			s.used.ticks++
			s.node.Tick()
		}
	case in.Receive.Message.Data != nil:
		s.receive(decode[message](in.Receive.Message.Data))
	case in.Propose != nil:
		return s.propose([]byte(*in.Propose))
	case in.Durable != nil:
		s.finishWrite()
	case in.Applied != 0:
		s.due = in.Applied
	case in.Read != 0:
		return s.read(in.Read)
	case in.Campaign:
		return s.node.Campaign()
	case in.Transfer != 0:
		return s.transfer(in.Transfer)
	case in.ForgetLeader:
		return s.forget()
	case in.Unreachable != 0:
		s.node.ReportUnreachable(in.Unreachable)
	case in.Change != nil:
		return s.proposeChange(in.Change)
	case in.Snapshot != nil:
		s.storage.latest = *in.Snapshot
	case in.Compact != 0:
		s.compactTo = in.Compact
		s.compact()
	case in.Sent != 0:
		s.node.ReportSnapshot(in.Sent, snapshotFinish)
	case in.Lost != 0:
		s.node.ReportSnapshot(in.Lost, snapshotFailure)
	}
	return nil
}

func (s *server) receive(m message) {
	// The library takes the members from a snapshot immediately. An older change must not be applied
	// on top of them, so the application has to finish first. The leader will send the snapshot again.
	if typeOf(m) == msgSnap && s.hasCommittedChange() {
		return
	}
	s.countReceived(m)
	s.step(m)
}

func (s *server) proposeChange(c *change) error {
	isSimple := len(c.Changes) == 1 && c.Transition == 0
	if isSimple && s.options.usesChangeV1 {
		return s.node.ProposeConfChange(convert[confChangeV1](c.Changes[0]))
	}
	return s.node.ProposeConfChange(convert[confChange](c))
}

// read uses the number of the read as its context. A client that repeats a read keeps the number, just
// as the etcd server repeats a context.
func (s *server) read(number uint64) error {
	leader := s.node.BasicStatus().Lead
	if leader != s.start.ID && !s.options.forwardsReads {
		return errors.New("not the leader")
	}
	s.used.reads++
	s.node.ReadIndex(binary.BigEndian.AppendUint64(nil, number))
	// The library has no way to refuse a read. It drops the read if there is no leader.
	if leader == 0 {
		return errors.New("there is no leader")
	}
	return nil
}

// transfer reports a refusal if the library, which returns no error, has ignored the request.
func (s *server) transfer(to uint64) error {
	s.node.TransferLeader(to)
	switch status := s.node.BasicStatus(); {
	case status.Lead == 0:
		return errors.New("there is no leader")
	case status.Lead == s.start.ID && status.LeadTransferee != to:
		return errors.New("the target is no other voter")
	}
	return nil
}

// noteMembers asks the library which members it uses, now that it should have these.
func (s *server) noteMembers(expected members) {
	c := s.node.Status().Config
	s.members = members{
		Voters:         sorted(c.Voters[0]),
		VotersOutgoing: sorted(c.Voters[1]),
		Learners:       sorted(c.Learners),
		LearnersNext:   sorted(c.LearnersNext),
		AutoLeave:      expected.AutoLeave, // Status leaves this out
	}
	s.checkTracked()
}

func sorted(set map[uint64]struct{}) []uint64 {
	ids := []uint64{}
	for id := range set {
		ids = append(ids, id)
	}
	sort.Slice(ids, func(i, j int) bool { return ids[i] < ids[j] })
	return ids
}

func (s *server) isVoter() bool {
	for _, voters := range [][]uint64{s.members.Voters, s.members.VotersOutgoing} {
		for _, id := range voters {
			if id == s.start.ID {
				return true
			}
		}
	}
	return false
}

func (s *server) ticksUntilTimeout(leader uint64) int {
	elapsed := int(s.timers.electionElapsed.Int())
	ticks := int(s.timers.electionTimeout.Int()) - elapsed
	if leader == s.start.ID {
		ticks = min(s.start.ElectionTicks-elapsed, s.start.HeartbeatTicks-int(s.timers.heartbeatElapsed.Int()))
	} else if ticks < 1 && !s.isVoter() {
		// Its timer is never reset, since it does not campaign.
		ticks = s.start.ElectionTicks
	}
	return max(1, ticks)
}
