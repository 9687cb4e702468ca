package main

// The numbers of entry types in the library's wire format.
const (
	entryConfChangeV1 = 1
	entryConfChangeV2 = 2
)

// A storage implements the library's Storage. It holds what is durable.
type storage struct {
	*memoryStorage
	start           start
	latest          snapshotMetadata // before the first snapshot, the founding members at index 0
	delaysSnapshots bool
	prepared        uint64 // the index of the last snapshot that the library has asked for
}

// A wholeSnapshot has the JSON form of the library's snapshot. wavetank keeps the data.
type wholeSnapshot struct {
	Metadata snapshotMetadata `json:"metadata"`
}

func newStorage(from start, o options) *storage {
	s := &storage{memoryStorage: newMemoryStorage(), start: from, delaysSnapshots: o.delaysSnapshots}
	s.latest.Members = members{Voters: from.Voters, Learners: from.Learners}
	if from.Snapshot != nil {
		s.install(*from.Snapshot)
	}
	var entries []map[string]any
	for i, logged := range from.Log {
		e := map[string]any{"Term": logged.Term, "Index": s.latest.Index + uint64(i) + 1}
		if logged.Change != nil {
			e["Type"] = entryConfChangeV2
			e["Data"] = encode(convert[confChange](logged.Change))
		} else if logged.Command != "" {
			e["Data"] = []byte(logged.Command)
		}
		entries = append(entries, e)
	}
	must(s.Append(convert[[]entry](entries)))
	return s
}

// install replaces the log by a snapshot.
func (s *storage) install(metadata snapshotMetadata) {
	s.latest = metadata
	must(s.ApplySnapshot(convert[snapshot](wholeSnapshot{metadata})))
}

func (s *storage) InitialState() (hardState, confState, error) {
	state := map[string]uint64{"term": s.start.Term, "vote": s.start.Vote, "commit": s.start.Commit}
	return convert[hardState](state), convert[confState](s.latest.Members), nil
}

func (s *storage) Snapshot() (none snapshot, _ error) {
	if s.delaysSnapshots && s.prepared != s.latest.Index {
		s.prepared = s.latest.Index
		return none, errSnapshotNotReady
	}
	return convert[snapshot](wholeSnapshot{s.latest}), nil
}

func isChange(e entry) bool {
	return get(e.Type) == entryConfChangeV1 || get(e.Type) == entryConfChangeV2
}

func changeIn(e entry) anyConfChange {
	if get(e.Type) == entryConfChangeV1 {
		return decode[confChangeV1](e.Data)
	}
	return decode[confChange](e.Data)
}

// logged returns an entry as wavetank sees it.
func logged(e entry) loggedEntry {
	if isChange(e) {
		return loggedEntry{Term: get(e.Term), Change: convert[*change](changeIn(e).AsV2())}
	}
	return loggedEntry{Term: get(e.Term), Command: string(e.Data)}
}
