package main

import "fmt"

// This file checks what the library's documentation promises to an application, as far as wavetank
// cannot see it.

func (s *server) failf(invariant, format string, values ...any) {
	if s.out.Fail == nil {
		s.out.Fail = &failure{Check: "Contract", Message: fmt.Sprintf(format, values...), Invariant: invariant}
	}
}

func (s *server) checkReady(rd ready, hasNewVote bool) {
	if (hasNewVote || len(rd.Entries) != 0) && !rd.MustSync {
		s.failf("MustSync is set for a new term, vote or entry", "a Ready that must be durable lacks MustSync")
	}
	for _, e := range rd.Entries {
		// A leader's new entries are sent with this Ready at the earliest, so no server has them.
		if index := get(e.Index); s.state.role == "leader" && get(e.Term) == s.state.term && index <= s.state.commit {
			s.failf("committed entries have previously been written to stable storage",
				"an entry is committed before any server has written it, at index %d", index)
		}
	}

	if !isEmptySnap(rd.Snapshot) {
		index := convert[wholeSnapshot](rd.Snapshot).Metadata.Index
		if index <= s.handedOut {
			s.failf("the state machine never goes back", "a snapshot ends at %d, but %d is applied", index, s.handedOut)
		}
		s.handedOut = index
	}
	for _, e := range rd.CommittedEntries {
		index := get(e.Index)
		if index != s.handedOut+1 || s.state.commit < index {
			s.failf("each committed entry is applied once, in order",
				"the entry to apply after %d is %d, with commit index %d", s.handedOut, index, s.state.commit)
		}
		s.handedOut = index
	}
	if exceeds(rd.CommittedEntries, s.options.applyingBytes) {
		s.failf("several entries do not exceed MaxCommittedSizePerReady", "a Ready has too many committed entries")
	}
}

func (s *server) checkMessage(m message) {
	if to := get(m.To); to == 0 || to == s.start.ID || names[typeOf(m)] == "" {
		s.failf("a Ready only has messages that can be sent to other servers",
			"a message cannot be sent: %v to %d", get(m.Type), to)
	}
	if typeOf(m) == msgApp && exceeds(m.Entries, s.options.MessageBytes) {
		s.failf("several entries do not exceed MaxSizePerMsg", "a message has too many entries")
	}
}

// exceeds reports whether entries break a size limit. A single entry never does.
func exceeds(entries []entry, limit uint64) bool {
	var bytes uint64
	for _, e := range entries {
		bytes += uint64(len(e.Data))
	}
	return 1 < len(entries) && limit < bytes
}
