package wavetank

import (
	"bytes"
	"maps"
	"slices"
)

// An Entry is a log entry. An entry with neither a command nor a change is a no-op.
type Entry struct {
	Term    uint64 `json:"term"`
	Command string `json:"command,omitempty"`
	// Change lists the steps that turn the previous configuration into the new one. If the library
	// logs whole configurations, use the difference between the two.
	Change *Change `json:"change,omitempty"`
}

// A Change is a membership change.
type Change struct {
	// Transition 0 means that a single step is applied without joint consensus. See docs/protocol.md.
	Transition int    `json:"transition"`
	Steps      []Step `json:"changes"`
}

// A Step adds, removes or changes the role of one member.
type Step struct {
	Kind   StepKind `json:"type"`
	Server ID       `json:"node_id"`
}

// A StepKind identifies the change that a [Step] makes.
type StepKind int

// The kinds of steps. Adding a voter as a learner demotes it.
const (
	AddVoter   StepKind = 0
	Remove     StepKind = 1
	AddLearner StepKind = 3
)

func (e Entry) equal(other Entry) bool {
	if e.Term != other.Term || e.Command != other.Command {
		return false
	}
	if e.Change == nil || other.Change == nil {
		return e.Change == other.Change
	}
	return e.Change.Transition == other.Change.Transition &&
		slices.Equal(e.Change.Steps, other.Change.Steps)
}

// A disk holds what has been written, durable or not. All changes during one input are one atomic
// write. Writes become durable in order.
type disk struct {
	term  uint64
	vote  ID
	log   []Entry
	store map[string][]byte
	cuts  int // how often entries were removed or replaced

	next    *write   // the changes during the present input, or nil
	pending []*write // the earlier writes that are not durable, oldest first
}

type write struct {
	oldTerm    uint64
	oldVote    ID
	logChanged bool
	kept       uint64            // the log is unchanged up to this index
	store      map[string][]byte // the changed keys; nil for a deleted one
	durable    chan struct{}
}

func newDisk(from *start) disk {
	d := disk{term: from.Term, vote: from.Vote, log: from.Log, store: from.Store}
	if d.store == nil {
		d.store = map[string][]byte{}
	}
	return d
}

// change returns the write of the present input. Call it before anything is changed.
func (d *disk) change() *write {
	if d.next == nil {
		d.next = &write{
			oldTerm: d.term,
			oldVote: d.vote,
			kept:    uint64(len(d.log)),
			durable: make(chan struct{}),
		}
	}
	return d.next
}

// beginWrite puts the changes during the present input into its answer.
func (d *disk) beginWrite(a *answer) {
	a.Term = d.term
	a.Vote = d.vote
	w := d.next
	if w == nil {
		return
	}
	a.Store = w.store
	// If a term was changed and changed back, only a log in the answer leads to a `durable`.
	invisible := w.store == nil && w.oldTerm == d.term && w.oldVote == d.vote
	if w.logChanged || invisible {
		a.Log = &newEntries{After: w.kept, Entries: append([]Entry{}, d.log[w.kept:]...)}
	}
	d.pending = append(d.pending, w)
	d.next = nil
}

func (d *disk) finishWrite() {
	close(d.pending[0].durable)
	d.pending = d.pending[1:]
}

// Term returns the most recently written term.
func (s *Server) Term() uint64 { return s.term }

// Vote returns the server's vote in the current term, or zero if it has not voted.
func (s *Server) Vote() ID { return s.vote }

// SetTerm writes the current term and the vote in that term. A zero vote means no vote.
func (s *Server) SetTerm(term uint64, vote ID) {
	if term != s.term || vote != s.vote {
		s.change()
		s.term = term
		s.vote = vote
	}
}

// Log returns the whole log, including entries covered by the library's snapshots. The entry with
// index i is at position i-1. The slice is valid until the next write and must not be modified.
func (s *Server) Log() []Entry { return s.log }

// ReplaceLog replaces all entries after the given index with the given entries.
func (s *Server) ReplaceLog(after uint64, entries ...Entry) {
	last := uint64(len(s.log))
	if last < after {
		s.Fatalf("it wrote an entry at index %d, but its log ends at index %d", after+1, last)
	}
	for len(entries) > 0 && after < last && s.log[after].equal(entries[0]) {
		after++
		entries = entries[1:]
	}
	if len(entries) == 0 && after == last {
		return
	}
	w := s.change()
	if after < last {
		s.cuts++
	}
	w.logChanged = true
	w.kept = min(w.kept, after)
	s.log = append(s.log[:after], entries...)
}

// Get returns the most recently written value for key, or nil. The value must not be modified.
func (s *Server) Get(key string) []byte { return s.store[key] }

// Keys returns all keys that have a value, in sorted order.
func (s *Server) Keys() []string { return slices.Sorted(maps.Keys(s.store)) }

// Put stores data that wavetank does not check, such as a snapshot. An empty value deletes the key.
func (s *Server) Put(key string, value []byte) {
	if bytes.Equal(value, s.store[key]) {
		return
	}
	w := s.change()
	if w.store == nil {
		w.store = map[string][]byte{}
	}
	if len(value) == 0 {
		delete(s.store, key)
		w.store[key] = nil
		return
	}
	s.store[key] = bytes.Clone(value)
	w.store[key] = s.store[key]
}

// Sync blocks until all previous writes are durable.
func (s *Server) Sync() {
	if s.next != nil {
		<-s.next.durable
	} else if len(s.pending) > 0 {
		<-s.pending[len(s.pending)-1].durable
	}
}
