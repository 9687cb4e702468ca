package main

// The numbers of the steps of a membership change that affect the voters.
const (
	addVoter   = 0
	remove     = 1
	addLearner = 3
)

// A stateMachine applies committed entries in step with wavetank's own, which serves the clients and
// is sometimes busy. Only membership changes have an effect here.
type stateMachine struct {
	batches   []batch  // not applied yet, oldest first
	handedOut uint64   // the last index that the library has asked to apply
	due       uint64   // the last index that wavetank has applied
	changes   []uint64 // the indexes of the membership changes in the log that are not applied
	compactTo uint64   // a compaction that waits until this index is applied
}

type batch struct {
	entries []entry
	then    func()
}

// appliedAtStart returns the index that the state machine has reached when the server starts.
func (s *server) appliedAtStart() uint64 {
	covered := s.storage.latest.Index
	if !s.options.keepsApplied {
		return covered
	}
	// The storage only knows the members of the snapshot, so later changes must be applied again.
	if s.hasCommittedChange() {
		return s.changes[0] - 1
	}
	return s.start.Commit
}

// apply queues committed entries, and calls then when the library may consider them applied.
func (s *server) apply(entries []entry, then func()) {
	s.checkDurable(entries)
	s.countHandedOut(entries)
	s.batches = append(s.batches, batch{entries, then})
}

func (s *server) isDue(b batch) bool {
	for _, e := range b.entries {
		// Like the etcd server, this calls Advance before commands are applied, as the library allows.
		waits := isChange(e) || s.options.asyncWrites && !s.holdsCommitBack()
		if waits && s.due < get(e.Index) {
			return false
		}
	}
	return true
}

func (s *server) applyBatch() {
	next := s.batches[0]
	s.batches = s.batches[1:]
	for _, e := range next.entries {
		if !isChange(e) {
			continue
		}
		s.changes = s.changes[1:]
		if s.keepsAVoter(logged(e).Change) {
			s.forgetRemoved()
			returned := convert[members](s.node.ApplyConfChange(changeIn(e)))
			s.noteMembers(returned)
			s.checkConfState(returned)
		}
	}
	s.countApplied(next.entries)
	next.then()
	s.compact()
}

// keepsAVoter is the one check of a change that the library leaves to the application. A forwarded
// change may reach the log long after it was requested.
func (s *server) keepsAVoter(c *change) bool {
	voters := map[uint64]bool{}
	for _, id := range s.members.Voters {
		voters[id] = true
	}
	for _, step := range c.Changes {
		switch step.Type {
		case addVoter:
			voters[step.NodeID] = true
		case remove, addLearner:
			delete(voters, step.NodeID)
		}
	}
	return len(voters) != 0
}

// noteChanges updates the list of unapplied membership changes for these new entries.
func (s *server) noteChanges(added newEntries) {
	for len(s.changes) != 0 && added.After < s.changes[len(s.changes)-1] {
		s.changes = s.changes[:len(s.changes)-1]
	}
	for i, e := range added.Entries {
		if e.Change != nil {
			s.changes = append(s.changes, added.After+uint64(i)+1)
		}
	}
}

// hasCommittedChange reports whether a membership change is committed, but not applied.
func (s *server) hasCommittedChange() bool {
	return len(s.changes) != 0 && s.changes[0] <= s.state.commit
}

// holdsCommitBack reports whether a leader has committed a change that the library has not handed
// out yet. wavetank must not apply that change, since the leader still counts by the old members.
func (s *server) holdsCommitBack() bool {
	return s.state.role == "leader" && s.hasCommittedChange() && s.handedOut < s.changes[0]
}

// compact waits until the library knows that the entries are applied, as MemoryStorage requires.
func (s *server) compact() {
	if s.compactTo == 0 || s.node.BasicStatus().Applied < s.compactTo {
		return
	}
	// A snapshot from the leader may have removed the entries already.
	if first, _ := s.storage.FirstIndex(); first <= s.compactTo {
		must(s.storage.Compact(s.compactTo))
	}
	s.compactTo = 0
}
