package main

import "fmt"

// This file checks what the library's documentation promises about a Ready, as far as wavetank
// cannot see it.

func (s *server) failf(invariant, format string, values ...any) {
	if s.out.Fail == nil {
		s.out.Fail = &failure{Check: "Contract", Message: fmt.Sprintf(format, values...), Invariant: invariant}
	}
}

// checkStorageMessages checks a Ready of a server that writes asynchronously.
func (s *server) checkStorageMessages(rd ready) {
	if part := workInMessages(rd).difference(workInFields(rd)); part != "" {
		s.failf("the storage messages reflect the fields of their Ready",
			"a storage message and its Ready differ in the %s", part)
	}
	for _, m := range rd.Messages {
		if restsOnWrite(m) && !get(m.Reject) {
			s.failf("a message that depends on a write is attached to MsgStorageAppend",
				"a message does not wait for the disk: %v", get(m.Type))
		}
		for _, response := range responses(m) {
			if get(response.To) != s.start.ID && !restsOnWrite(response) {
				s.failf("only responses that depend on a write wait for it",
					"a message waits for the disk: %v", get(response.Type))
			}
		}
	}
}

// restsOnWrite reports whether a message is of a type that acknowledges entries or grants a vote.
func restsOnWrite(m message) bool {
	kind := typeOf(m)
	return kind == msgAppResp || kind == msgVoteResp || kind == msgPreVoteResp
}

func (s *server) checkMustSync(mustSync bool, w work, hasNewVote bool) {
	const invariant = "MustSync is set for a new term, vote or entry, and not for a commit index"
	needsSync := hasNewVote || len(w.entries) != 0
	if needsSync && !mustSync {
		s.failf(invariant, "a Ready that must be durable lacks MustSync")
	}
	if mustSync && !needsSync && isEmptySnap(w.snapshot) {
		s.failf(invariant, "a Ready has MustSync without need")
	}
}

func (s *server) checkNewEntries(entries []entry) {
	for _, e := range entries {
		id := idOf(e)
		// A leader's new entries are sent with this Ready at the earliest, so no server has them.
		if s.state.role == "leader" && id.term == s.state.term && id.index <= s.state.commit {
			s.failf("committed entries have previously been written to stable storage",
				"an entry is committed before any server has written it, at index %d", id.index)
		}
		// Only the leader of a later term can replace an entry.
		if s.lastWritten.term == s.state.term && id.index <= s.lastWritten.index {
			s.failf("an entry is handed out for writing once", "entry %d is written again", id.index)
		}
		s.lastWritten = id
	}
}

func (s *server) checkApplyOrder(w work) {
	if index := lastIndexOf(w.snapshot); index != 0 {
		if index <= s.handedOut {
			s.failf("the state machine never goes back", "a snapshot ends at %d, but %d is applied", index, s.handedOut)
		}
		s.handedOut = index
	}
	for _, e := range w.committed {
		index := get(e.Index)
		if index != s.handedOut+1 || s.state.commit < index {
			s.failf("each committed entry is applied once, in order",
				"the entry to apply after %d is %d, with commit index %d", s.handedOut, index, s.state.commit)
		}
		s.handedOut = index
	}
}

// checkDurable checks entries at the moment when the application may apply them.
func (s *server) checkDurable(committed []entry) {
	for _, e := range committed {
		id := idOf(e)
		if term, err := s.storage.Term(id.index); err != nil || term != id.term {
			s.failf("an entry is in the server's stable storage before it is applied",
				"entry %d is to be applied before it is written", id.index)
		}
	}
}

func (s *server) checkMessage(m message) {
	if to := get(m.To); to == 0 || to == s.start.ID || names[typeOf(m)] == "" {
		s.failf("a Ready only has messages that can be sent to other servers",
			"a message cannot be sent: %v to %d", get(m.Type), to)
	}
}

// checkIdle checks that the library holds nothing back when HasReady is false.
func (s *server) checkIdle() {
	// An application may take a Ready without asking first.
	rd := s.node.Ready()
	hasWork := workInFields(rd).difference(work{}) != ""
	if hasWork || rd.SoftState != nil || len(rd.Messages) != 0 || len(rd.ReadStates) != 0 {
		s.failf("HasReady is true if a Ready is pending", "HasReady is false, but the Ready is not empty")
	}
	if !s.options.asyncWrites {
		s.node.Advance(rd)
	}

	status := s.node.BasicStatus()
	actual := state{role: roles[status.RaftState], leader: status.Lead, hardValues: valuesOf(status.HardState)}
	if actual != s.state {
		s.failf("every change of the state is in a Ready",
			"the state is %+v, but was last reported as %+v", actual, s.state)
	}

	// wavetank applies entries by the commit index, so clients would not notice that one is withheld.
	isAllDone := !s.isWriting() && len(s.batches) == 0
	if isAllDone && (s.handedOut != s.state.commit || status.Applied != s.state.commit) {
		s.failf("every committed entry is handed out, and then counts as applied",
			"the commit index is %d, but %d is handed out and %d applied", s.state.commit, s.handedOut, status.Applied)
	}
}
