package main

// entryConfChangeV2 is the number of that entry type in the library's wire format.
const entryConfChangeV2 = 2

// A storage implements the library's Storage. It holds what is durable.
type storage struct {
	*memoryStorage
	start  start
	latest snapshotMetadata // before the first snapshot, the founding members at index 0
}

// A wholeSnapshot has the JSON form of the library's snapshot. wavetank keeps the data.
type wholeSnapshot struct {
	Metadata snapshotMetadata `json:"metadata"`
}

func newStorage(from start) *storage {
	s := &storage{memoryStorage: newMemoryStorage(), start: from}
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

func (s *storage) Snapshot() (snapshot, error) {
	return convert[snapshot](wholeSnapshot{s.latest}), nil
}

func isChange(e entry) bool { return get(e.Type) == entryConfChangeV2 }

// logged returns an entry as wavetank sees it.
func logged(e entry) loggedEntry {
	if isChange(e) {
		return loggedEntry{Term: get(e.Term), Change: convert[*change](decode[confChange](e.Data))}
	}
	return loggedEntry{Term: get(e.Term), Command: string(e.Data)}
}
