//go:build wavetank

package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"os"
)

type entry struct {
	Index, Term uint64
	// An entry without a Value only reads.
	Key, Value string
}

type hardState struct{ Term, Vote uint64 }

type snapshot struct {
	Index, Term uint64
	Values      map[string]string
}

// A record is one change, and has one of its fields set.
type record struct {
	State      *hardState `json:",omitempty"`
	Entry      *entry     `json:",omitempty"`
	RemoveFrom uint64     `json:",omitempty"`
	Snapshot   *snapshot  `json:",omitempty"`
}

// storage is the state that survives a crash. Each line of its file is a checksum and a record. The file is
// never compacted.
type storage struct {
	hardState
	snapshot snapshot
	// log has the entries after the snapshot, up to last.
	log  map[uint64]entry
	last uint64
	// file is nil if the group is in memory.
	file      *os.File
	needsSync bool
}

// openStorage reads the file, and removes an end that a power loss has torn.
func openStorage(name string) storage {
	s := storage{log: map[uint64]entry{}}
	if has("in-memory") {
		return s
	}
	s.file = get(os.OpenFile(name, os.O_CREATE|os.O_RDWR|os.O_APPEND, 0o600))
	intact := 0
	for line := range bytes.Lines(get(io.ReadAll(s.file))) {
		var r record
		_, text, _ := bytes.Cut(line, []byte(" "))
		if json.Unmarshal(text, &r) != nil || !bytes.Equal(encode(r), line) {
			break
		}
		s.apply(r)
		intact += len(line)
	}
	must(s.file.Truncate(int64(intact)))
	// The previous process may have been killed before its last sync.
	if !has("reopens-unsynced") {
		must(s.file.Sync())
	}
	syncFolder()
	if has("forgets-vote") {
		s.Vote = 0
	}
	return s
}

func syncFolder() {
	folder := get(os.Open("."))
	must(folder.Sync())
	must(folder.Close())
}

func encode(r record) []byte {
	text := get(json.Marshal(r))
	return fmt.Appendf(nil, "%x %s\n", crc32.ChecksumIEEE(text), text)
}

func (s *storage) termAt(index uint64) (term uint64, isKnown bool) {
	if index == s.snapshot.Index {
		return s.snapshot.Term, true
	}
	e, isKnown := s.log[index]
	return e.Term, isKnown
}

// write makes a change, which is durable after the next sync.
func (s *storage) write(r record) {
	s.apply(r)
	if s.file == nil {
		return
	}
	get(s.file.Write(encode(r)))
	if has("keeps-text-log") {
		must(os.WriteFile("changes.txt", encode(r), 0o600))
	}
	if r.State != nil && !has("unsynced-votes") || r.State == nil && !has("unsynced-entries") {
		s.needsSync = true
	}
}

func (s *storage) sync() {
	if s.needsSync && has("syncs-only-folder") {
		syncFolder()
	} else if s.needsSync {
		must(s.file.Sync())
	}
	s.needsSync = false
}

func (s *storage) apply(r record) {
	switch {
	case r.State != nil:
		s.hardState = *r.State
	case r.Entry != nil:
		s.log[r.Entry.Index], s.last = *r.Entry, r.Entry.Index
	case r.Snapshot != nil:
		if term, _ := s.termAt(r.Snapshot.Index); term != r.Snapshot.Term {
			s.last = r.Snapshot.Index
		}
		s.snapshot = *r.Snapshot
		maps.DeleteFunc(s.log, func(index uint64, _ entry) bool { return index <= s.snapshot.Index || s.last < index })
	default:
		s.last = r.RemoveFrom - 1
		maps.DeleteFunc(s.log, func(index uint64, _ entry) bool { return s.last < index })
	}
}
