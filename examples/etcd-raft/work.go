package main

import (
	"math"
	"slices"
)

// The IDs to which the library addresses its messages for the disk and for the state machine.
const (
	localAppendThread = math.MaxUint64
	localApplyThread  = math.MaxUint64 - 1
)

// work is what one Ready asks the application to write and to apply.
type work struct {
	hard      hardValues // zero if nothing has changed
	snapshot  snapshot
	entries   []entry
	committed []entry
}

// hardValues are the fields of the library's HardState.
type hardValues struct{ term, vote, commit uint64 }

func valuesOf(h hardState) hardValues {
	if isEmptyHardState(h) {
		return hardValues{}
	}
	return hardValues{term: get(h.Term), vote: get(h.Vote), commit: get(h.Commit)}
}

// workIn reads a Ready where the documentation tells an application to. With asynchronous writes,
// that is the storage messages. Reading the fields instead would hide a message that lacks a vote.
func (s *server) workIn(rd ready) work {
	if s.options.asyncWrites {
		return workInMessages(rd)
	}
	return workInFields(rd)
}

func workInFields(rd ready) work {
	return work{
		hard:      valuesOf(rd.HardState),
		snapshot:  rd.Snapshot,
		entries:   rd.Entries,
		committed: rd.CommittedEntries,
	}
}

func workInMessages(rd ready) (w work) {
	for _, m := range rd.Messages {
		switch get(m.To) {
		case localAppendThread:
			w.hard = hardValues{term: get(m.Term), vote: voteIn(m), commit: get(m.Commit)}
			w.snapshot = m.Snapshot
			w.entries = append(w.entries, m.Entries...)
		case localApplyThread:
			w.committed = append(w.committed, m.Entries...)
		}
	}
	return w
}

// difference names the first part in which two requests for work differ, or returns "".
func (w work) difference(other work) string {
	isSame := func(a, b entry) bool { return idOf(a) == idOf(b) }
	switch {
	case w.hard.term != other.hard.term:
		return "term"
	case w.hard.vote != other.hard.vote:
		return "vote"
	case w.hard.commit != other.hard.commit:
		return "commit index"
	case lastIndexOf(w.snapshot) != lastIndexOf(other.snapshot):
		return "snapshot"
	case !slices.EqualFunc(w.entries, other.entries, isSame):
		return "entries to write"
	case !slices.EqualFunc(w.committed, other.committed, isSame):
		return "entries to apply"
	}
	return ""
}

type entryID struct{ term, index uint64 }

func idOf(e entry) entryID { return entryID{term: get(e.Term), index: get(e.Index)} }

// lastIndexOf returns 0 for an empty snapshot.
func lastIndexOf(s snapshot) uint64 {
	if isEmptySnap(s) {
		return 0
	}
	return convert[wholeSnapshot](s).Metadata.Index
}
