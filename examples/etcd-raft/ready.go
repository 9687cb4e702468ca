package main

import "encoding/binary"

// A disk tracks what has to happen when writes become durable. Each answer is at most one write.
type disk struct {
	afterWrite  []func()   // for the write of the present answer
	pending     [][]func() // for each earlier write that is not durable, oldest first
	lastWritten entryID    // the last entry that the library has asked to write
	written     writtenLog
}

// settle does all work that waits neither for the disk nor for the state machine.
func (s *server) settle() {
	// After a failed check, the library may never run out of work.
	for s.out.Fail == nil {
		switch {
		case len(s.batches) != 0 && s.isDue(s.batches[0]):
			s.applyBatch()
		case len(s.afterWrite) != 0 && !s.isWriting():
			next := s.afterWrite[0]
			s.afterWrite = s.afterWrite[1:]
			next()
		case s.awaitsAdvance:
			return
		case s.node.HasReady():
			s.handleReady(s.node.Ready())
		default:
			s.checkIdle()
			return
		}
	}
}

func (s *server) handleReady(rd ready) {
	if s.options.asyncWrites {
		s.checkStorageMessages(rd)
	}
	before := s.state
	if rd.SoftState != nil {
		s.state.role = roles[rd.RaftState]
		s.state.leader = rd.Lead
	}
	w := s.workIn(rd)
	if w.hard != (hardValues{}) {
		// wavetank writes the values that the answer reports.
		s.state.hardValues = w.hard
	}
	hasNewVote := s.state.term != before.term || s.state.vote != before.vote
	s.checkMustSync(rd.MustSync, w, hasNewVote)
	s.checkNewEntries(w.entries)
	s.checkApplyOrder(w)
	s.checkCommitted(w)
	if s.state.role == "leader" && before.commit < s.state.commit && s.hasCommittedChange() {
		// Only a commit index that is written tells wavetank that it was reached before the change
		// was applied, and so by the old members.
		s.out.Store = map[string]uint64{"commit": s.state.commit}
	}
	for _, read := range rd.ReadStates {
		s.out.Reads = append(s.out.Reads, readResult{binary.BigEndian.Uint64(read.RequestCtx), read.Index})
	}
	if s.options.asyncWrites {
		s.handleAsynchronously(rd)
	} else {
		s.handleAndAdvance(rd, hasNewVote)
	}
}

// handleAsynchronously follows the documentation of Config.AsyncStorageWrites.
func (s *server) handleAsynchronously(rd ready) {
	for _, m := range rd.Messages {
		var own, others []message
		for _, response := range responses(m) {
			if get(response.To) == s.start.ID {
				own = append(own, response)
			} else {
				others = append(others, response)
			}
		}
		respond := func() {
			for _, response := range own {
				s.step(response)
			}
		}
		switch get(m.To) {
		case localAppendThread:
			s.write(m.Snapshot, m.Entries, respond)
		case localApplyThread:
			s.apply(m.Entries, respond)
		default:
			s.send(m, true)
		}
		for _, response := range others {
			s.send(response, false)
		}
	}
}

// handleAndAdvance takes the four steps in the library's README.
func (s *server) handleAndAdvance(rd ready, hasNewVote bool) {
	s.awaitsAdvance = true
	s.write(rd.Snapshot, rd.Entries, func() {
		s.apply(rd.CommittedEntries, func() {
			s.awaitsAdvance = false
			s.node.Advance(rd)
		})
	})
	for _, m := range rd.Messages {
		// A leader may write in parallel with its followers (dissertation, §10.2.1).
		s.send(m, s.state.role == "leader" && !hasNewVote)
	}
}

// write adds a snapshot and entries to the answer. Once they are durable, the library can read them
// from its storage, and then is called.
func (s *server) write(installed snapshot, entries []entry, then func()) {
	var metadata *snapshotMetadata
	if !isEmptySnap(installed) {
		whole := convert[wholeSnapshot](installed)
		metadata = &whole.Metadata
		s.out.Install = metadata
		s.out.Log = nil
		s.changes = nil
		s.due = metadata.Index
	}
	if len(entries) != 0 {
		added := newEntries{After: get(entries[0].Index) - 1}
		for _, e := range entries {
			added.Entries = append(added.Entries, logged(e))
		}
		s.noteChanges(added)
		// One answer can contain several Readys.
		if log := s.out.Log; log != nil && log.After < added.After {
			log.Entries = append(log.Entries[:added.After-log.After], added.Entries...)
		} else {
			s.out.Log = &added
		}
	}
	s.afterWrite = append(s.afterWrite, func() {
		if metadata != nil {
			s.storage.install(*metadata)
			s.noteMembers(metadata.Members)
		}
		must(s.storage.Append(entries))
		then()
	})
}

// answerWrites reports whether wavetank will send `durable` for the present answer.
func (s *server) answerWrites() bool {
	hasNewVote := s.state.term != s.previous.Term || s.state.vote != s.previous.Vote
	return hasNewVote || s.out.Log != nil || s.out.Install != nil || s.out.Store != nil
}

func (s *server) isWriting() bool { return s.answerWrites() || len(s.pending) != 0 }

func (s *server) beginWrite() {
	if s.answerWrites() {
		s.pending = append(s.pending, nil)
	}
	if last := len(s.pending) - 1; 0 <= last {
		s.pending[last] = append(s.pending[last], s.afterWrite...)
		s.afterWrite = nil
	}
}

func (s *server) finishWrite() {
	finished := s.pending[0]
	s.pending = s.pending[1:]
	for _, next := range finished {
		next()
	}
}
