package main

import (
	"maps"
	"reflect"
	"slices"
)

// This file checks the documented results of the library's methods.

// step passes a message to the library, and checks the error.
func (s *server) step(m message) {
	from := get(m.From)
	isFromStorage := from == localAppendThread || from == localApplyThread
	var expected error
	if isResponse(m) && !isFromStorage && !s.tracks(from) {
		expected = errStepPeerNotFound
	}
	err := s.node.Step(m)
	isDroppedProposal := typeOf(m) == msgProp && err == errProposalDropped
	if err != expected && !isDroppedProposal {
		s.failf("Step refuses the responses of servers that are not members, and may drop a proposal",
			"Step returns %v instead of %v for %v", err, expected, get(m.Type))
	}
}

func (s *server) tracks(id uint64) bool {
	return slices.ContainsFunc(progressOf(s.node), func(p progress) bool { return p.To == id })
}

// checkLocalMessage sends the library a message that only its own methods may create.
func (s *server) checkLocalMessage() {
	m := convert[message](map[string]uint64{"type": msgBeat, "from": s.start.ID + 1})
	if err := s.node.Step(m); err != errStepLocalMsg {
		s.failf("Step refuses a local message from the network", "Step returns %v for MsgBeat", err)
	}
}

// propose passes a command to the library, and checks the error.
func (s *server) propose(command []byte) error {
	before := s.node.BasicStatus()
	err := s.node.Propose(command)
	if before.Lead == s.start.ID {
		if err == nil {
			s.countProposal(valuesOf(before.HardState).term, uint64(len(command)))
		}
		return err
	}
	var expected error
	if before.Lead == 0 || !s.options.forwardsProposals {
		expected = errProposalDropped
	}
	if err != expected {
		s.failf("a proposal is forwarded unless there is no leader or forwarding is disabled",
			"Propose returns %v instead of %v", err, expected)
	}
	return err
}

// forget calls ForgetLeader, and checks its effect.
func (s *server) forget() error {
	expected := s.node.BasicStatus().Lead
	// A lease relies on followers that refuse to vote while they know a leader.
	if expected != s.start.ID && !s.options.usesLeases() {
		expected = 0
	}
	err := forgetLeader(s.node)
	if leader := s.node.BasicStatus().Lead; leader != expected {
		s.failf("ForgetLeader makes a follower forget its leader, unless it uses leases",
			"the leader is %d instead of %d after ForgetLeader", leader, expected)
	}
	return err
}

// checkConfState compares the result of ApplyConfChange with the members in use. An application
// stores that result in its snapshots, whereas wavetank computes its own.
func (s *server) checkConfState(returned members) {
	for _, ids := range [][]uint64{returned.Voters, returned.VotersOutgoing, returned.Learners, returned.LearnersNext} {
		slices.Sort(ids)
	}
	// The conversion makes nil of each empty list.
	if !reflect.DeepEqual(returned, convert[members](s.members)) {
		s.failf("ApplyConfChange returns the members that are in use",
			"ApplyConfChange returns %+v, but the members are %+v", returned, s.members)
	}
}

// checkTracked compares the servers whose progress the library tracks with its lists of members.
func (s *server) checkTracked() {
	isLearner := map[uint64]bool{}
	for _, id := range slices.Concat(s.members.Voters, s.members.VotersOutgoing) {
		isLearner[id] = false
	}
	for _, id := range s.members.Learners {
		isLearner[id] = true
	}
	tracked := map[uint64]bool{}
	for _, p := range progressOf(s.node) {
		tracked[p.To] = p.isLearner
	}
	if !maps.Equal(tracked, isLearner) {
		s.failf("exactly the members have a Progress, which tells learners from voters",
			"the tracked servers differ from the members %+v", s.members)
	}
}
