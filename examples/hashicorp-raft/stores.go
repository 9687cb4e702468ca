package main

import (
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/raft"

	"wavetank"
)

// The keys of the server's store. The first three are the library's own.
const (
	keyTerm      = "CurrentTerm"
	keyVoteTerm  = "LastVoteTerm"
	keyCandidate = "LastVoteCand"
	keySnapshot  = "snapshot"
	entryPrefix  = "entry/"
)

// stores implements the library's LogStore, StableStore and SnapshotStore.
//
// What the library writes goes into the server's store exactly as it is, so that a restart finds
// even a log with gaps, or half a vote. In the same write, wavetank is told the term, the vote and
// the log that this amounts to. As in BoltDB, the library can read a write once it is durable.
type stores struct {
	node      *node
	entries   map[uint64]*raft.Log
	values    map[string][]byte
	snapshots []*snapshot // newest first
	// covered is the last index of the newest snapshot that has been written.
	covered uint64
	// lastOpened is the last index of the snapshot that the library has opened most recently.
	lastOpened uint64
	// highest is the highest index that an entry has had since the start.
	highest uint64
	// staleEnd is the last index that the log had at the start, if the snapshot was ahead of it.
	staleEnd uint64
	// received are the entries that the longest snapshot from a leader covers.
	received []wavetank.Entry
	// voteWrites counts the attempts to write a part of a vote since the start.
	voteWrites int
	// tornTerm is the term of the last vote that showTornVote has reported.
	tornTerm uint64
}

func openStores(n *node) *stores {
	s := &stores{node: n, entries: map[uint64]*raft.Log{}, values: map[string][]byte{}}
	if len(n.Keys()) == 0 {
		s.bootstrap()
	}
	for _, key := range n.Keys() {
		switch value := n.Get(key); {
		case strings.HasPrefix(key, entryPrefix):
			entry := new(raft.Log)
			wavetank.Decode(value, entry)
			s.entries[entry.Index] = entry
			s.highest = max(s.highest, entry.Index)
		case key == keySnapshot:
			s.snapshots = []*snapshot{new(snapshot)}
			wavetank.Decode(value, s.snapshots[0])
			s.covered = s.snapshots[0].Meta.Index
		default:
			s.values[key] = value
		}
	}
	if s.highest < s.covered {
		s.staleEnd = s.highest
	}
	return s
}

// bootstrap writes what wavetank has put on a new disk: the founding entry, as BootstrapCluster
// would, and whatever a scenario gives.
func (s *stores) bootstrap() {
	n := s.node
	if n.Term() != 0 {
		n.Put(keyTerm, wavetank.Encode(n.Term()))
	}
	if n.Vote() != 0 {
		n.Put(keyVoteTerm, wavetank.Encode(n.Term()))
		n.Put(keyCandidate, []byte(serverAddress(n.Vote())))
	}
	for i, shown := range n.Log() {
		entry := raft.Log{Index: uint64(i + 1), Term: shown.Term, Type: raft.LogNoop}
		if entry.Index == 1 || shown.Change != nil {
			entry.Type = raft.LogConfiguration
			entry.Data = raft.EncodeConfiguration(raft.Configuration{Servers: n.membersAfter(n.Log()[:i+1])})
		} else if shown.Command != "" {
			entry.Type = raft.LogCommand
			entry.Data = []byte(shown.Command)
		}
		n.Put(entryKey(entry.Index), wavetank.Encode(entry))
	}
}

func entryKey(index uint64) string {
	return entryPrefix + strconv.FormatUint(index, 10)
}

// FirstIndex implements [raft.LogStore].
func (s *stores) FirstIndex() (uint64, error) {
	if len(s.entries) == 0 {
		return 0, nil
	}
	return slices.Min(slices.Collect(maps.Keys(s.entries))), nil
}

// LastIndex implements [raft.LogStore].
func (s *stores) LastIndex() (uint64, error) {
	if len(s.entries) == 0 {
		return 0, nil
	}
	return slices.Max(slices.Collect(maps.Keys(s.entries))), nil
}

// GetLog implements [raft.LogStore].
func (s *stores) GetLog(index uint64, into *raft.Log) error {
	entry, ok := s.entries[index]
	if !ok {
		return raft.ErrLogNotFound
	}
	*into = *entry
	return nil
}

// IsMonotonic implements [raft.MonotonicLogStore].
func (s *stores) IsMonotonic() bool { return s.node.options.isMonotonic }

// StoreLog implements [raft.LogStore].
func (s *stores) StoreLog(entry *raft.Log) error {
	return s.StoreLogs([]*raft.Log{entry})
}

// StoreLogs implements [raft.LogStore].
func (s *stores) StoreLogs(entries []*raft.Log) error {
	if s.IsMonotonic() {
		s.checkNoGap(entries[0].Index)
	}
	for i, entry := range entries {
		if entry.Index == 0 || entry.Index != entries[0].Index+uint64(i) {
			s.node.Failf(contract("a batch has consecutive entries"),
				"StoreLogs got entry %d at position %d of its batch", entry.Index, i)
		}
		s.node.Put(entryKey(entry.Index), wavetank.Encode(entry))
		if s.covered < entry.Index {
			s.node.ReplaceLog(entry.Index-1, s.shown(entry))
		}
	}
	s.node.wait(s.node.Sync)
	for _, entry := range entries {
		copied := *entry
		s.entries[entry.Index] = &copied
		s.highest = max(s.highest, entry.Index)
	}
	return nil
}

func (s *stores) checkNoGap(next uint64) {
	end, _ := s.LastIndex()
	if end == 0 || next <= end+1 {
		return
	}
	promise := "a monotonic store gets no gap"
	// The library has a known bug in this case. Its own name keeps it from excusing others.
	if end == s.staleEnd {
		promise = "a restart clears a monotonic store that ends before the snapshot"
	}
	s.node.Failf(contract(promise), "StoreLogs got entry %d, but the store ends at %d", next, end)
}

// shown returns an entry as wavetank sees it.
func (s *stores) shown(entry *raft.Log) wavetank.Entry {
	shown := wavetank.Entry{Term: entry.Term}
	if entry.Type == raft.LogCommand {
		shown.Command = string(entry.Data)
	}
	if entry.Type == raft.LogConfiguration && entry.Index != 1 {
		log := s.node.Log()
		before := s.node.membersAfter(log[:min(len(log), int(entry.Index-1))])
		after := raft.DecodeConfiguration(entry.Data).Servers
		shown.Change = &wavetank.Change{Steps: []wavetank.Step{difference(before, after)}}
	}
	return shown
}

// DeleteRange implements [raft.LogStore]. It removes either the end of the log, or entries that
// a snapshot covers. For wavetank, those stay in the log.
func (s *stores) DeleteRange(first, last uint64) error {
	s.checkRange(first, last)
	for index := first; index <= last; index++ {
		s.node.Put(entryKey(index), nil)
	}
	if kept := max(first-1, s.covered); kept < last && kept < uint64(len(s.node.Log())) {
		s.node.ReplaceLog(kept)
	}
	s.node.wait(s.node.Sync)
	for index := first; index <= last; index++ {
		delete(s.entries, index)
	}
	return nil
}

func (s *stores) checkRange(first, last uint64) {
	if last < first {
		s.node.Failf(contract("a range does not end before it begins"),
			"DeleteRange got the reversed range from %d to %d", first, last)
	}
	end, _ := s.LastIndex()
	if s.covered < last && last < end {
		s.node.Failf(contract("only a suffix or a compacted prefix is deleted"),
			"DeleteRange leaves a gap, since no snapshot covers entry %d", last)
	}
	// With a monotonic store, the library removes all entries after it has installed a snapshot.
	isCompaction := last < end && !s.IsMonotonic()
	if trailing := uint64(s.node.Limits.KeptEntries); isCompaction && s.highest < last+trailing {
		s.node.Failf(contract("a compaction leaves TrailingLogs entries"),
			"DeleteRange removes entry %d of %d, although %d must stay", last, s.highest, trailing)
	}
	// No leader replaces entries of its own term, and it may count on those that were acknowledged.
	start, _ := s.FirstIndex()
	isWipe := s.IsMonotonic() && first == start && s.covered < last && last == end
	if isWipe && s.entries[end].Term == s.node.Term() {
		s.node.Failf(contract("a monotonic store keeps the leader's entries that follow a snapshot"),
			"DeleteRange removes all entries up to %d, but the snapshot ends at %d", last, s.covered)
	}
}

// errNotFound has the words that the library looks for.
var errNotFound = errors.New("not found")

// Get implements [raft.StableStore].
func (s *stores) Get(key []byte) ([]byte, error) {
	value, ok := s.values[string(key)]
	if !ok {
		return nil, errNotFound
	}
	return value, nil
}

// GetUint64 implements [raft.StableStore].
func (s *stores) GetUint64(key []byte) (uint64, error) {
	return number(s.values[string(key)]), nil
}

func number(encoded []byte) (value uint64) {
	if encoded != nil {
		wavetank.Decode(encoded, &value)
	}
	return value
}

var errWriteFailed = errors.New("the write failed")

// failsWrite reports whether a write returns an error and changes nothing. Only a vote's writes do,
// because the library panics by design if it cannot store the term.
func (s *stores) failsWrite(key string) bool {
	if key != keyVoteTerm && key != keyCandidate {
		return false
	}
	// wavetank does not know of this fault, and expects the last transfer of a run to succeed.
	if s.node.hasSeenTransfer {
		return false
	}
	s.voteWrites++
	return s.voteWrites == s.node.options.failingVoteWrite
}

// Set implements [raft.StableStore].
func (s *stores) Set(key, value []byte) error {
	if s.failsWrite(string(key)) {
		return errWriteFailed
	}
	// The library writes the term of a vote, and then the candidate. wavetank sees the second write.
	if string(key) == keyCandidate && number(s.node.Get(keyVoteTerm)) == s.node.Term() {
		s.node.SetTerm(s.node.Term(), parseID(string(value)))
	}
	s.write(string(key), value)
	return nil
}

// SetUint64 implements [raft.StableStore].
func (s *stores) SetUint64(key []byte, value uint64) error {
	if s.failsWrite(string(key)) {
		return errWriteFailed
	}
	n := s.node
	isStarting := n.raft == nil
	if string(key) == keyTerm && isStarting && value == n.Term() {
		// NewRaft writes the term that it has just read. That changes nothing, and need not delay the start.
		return nil
	}
	if string(key) == keyTerm && value != n.Term() {
		n.SetTerm(value, s.voteIn(value))
		n.campaigning = !isStarting && n.raft.State() == raft.Candidate
	}
	s.write(string(key), wavetank.Encode(value))
	return nil
}

// voteIn returns the stored vote for a term, or 0. A term that the library enters only has one if the
// library has been in that term before, which happens when a heartbeat sets a candidate's term back.
func (s *stores) voteIn(term uint64) wavetank.ID {
	candidate := s.node.Get(keyCandidate)
	if number(s.node.Get(keyVoteTerm)) != term || candidate == nil {
		return 0
	}
	return parseID(string(candidate))
}

func (s *stores) write(key string, value []byte) {
	s.node.Put(key, value)
	s.node.wait(s.node.Sync)
	s.values[key] = value
}

// showTornVote is called when the library grants a vote. After a crash or an error between the two
// writes of a vote, the disk names the previous candidate for the new term. The library then repeats
// this vote without writing it, and wavetank has not seen it yet.
func (s *stores) showTornVote(term uint64, candidate wavetank.ID) {
	n := s.node
	isWritten := number(n.Get(keyVoteTerm)) == term && parseID(string(n.Get(keyCandidate))) == candidate
	if !isWritten {
		return
	}
	if n.Term() == term && n.Vote() == 0 {
		n.SetTerm(term, candidate)
		s.tornTerm = term
	}
	// The library does not wait for that write, so it may grant the vote again in the meantime. It may
	// also have begun a later term. Then the vote cannot be reported, and the reply waits for that term.
	if s.tornTerm == term || term < n.Term() {
		n.wait(n.Sync)
	}
}
