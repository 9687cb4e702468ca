//go:build wavetank

package main

// The log is a file that only grows. Each line has a checksum and one record, and is synced before the next is
// written. So only the last line can be torn. A member's own snapshots stay in memory.

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"sync"
)

// A record is one atomic write. Each field may be empty.
type record struct {
	State    hardState
	Snapshot snapshot
	Entries  []entry
}

type storage struct {
	*memoryStorage
	file *os.File
	// mu keeps a compaction and a received snapshot apart.
	mu sync.Mutex
}

func openStorage(path string) *storage {
	s := &storage{memoryStorage: newMemoryStorage(), file: must(os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600))}
	var voters []uint64
	for voter := range *founders {
		voters = append(voters, voter+1)
	}
	first := firstRecord(voters, []byte("{}"))
	if has("founders-differ") && *id == 1 {
		first.Snapshot.Metadata.ConfState.Learners = []uint64{*founders + 1}
	}
	s.remember(first)

	intact := 0
	for line := range bytes.Lines(must(io.ReadAll(s.file))) {
		_, text, _ := bytes.Cut(bytes.TrimSuffix(line, []byte("\n")), []byte(" "))
		if !bytes.Equal(line, lineOf(text)) {
			break
		}
		var r record
		check(json.Unmarshal(text, &r))
		s.remember(r)
		intact += len(line)
	}
	check(s.file.Truncate(int64(intact)))
	// The previous process may have crashed before its last sync.
	check(s.file.Sync())
	folder := must(os.Open("."))
	check(folder.Sync())
	check(folder.Close())
	return s
}

func lineOf(text []byte) []byte { return fmt.Appendf(nil, "%08x %s\n", crc32.ChecksumIEEE(text), text) }

func (s *storage) save(r record, skipsSync bool) {
	if isEmptyHardState(r.State) && lastIndexOf(r.Snapshot) == 0 && len(r.Entries) == 0 {
		return
	}
	must(s.file.Write(lineOf(must(json.Marshal(r)))))
	if !skipsSync {
		check(s.file.Sync())
	}
	s.remember(r)
}

func (s *storage) remember(r record) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if lastIndexOf(r.Snapshot) != 0 {
		check(s.ApplySnapshot(r.Snapshot))
	}
	check(s.Append(r.Entries))
	if !isEmptyHardState(r.State) {
		check(s.SetHardState(r.State))
	}
}

// compact takes a snapshot if one is due, and reports whether it did.
func (s *storage) compact(applied uint64, values map[string]string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if applied < lastIndexOf(must(s.Snapshot()))+max(*snapshotEntries, 1) {
		return false
	}
	must(s.CreateSnapshot(applied, nil, must(json.Marshal(values))))
	if must(s.FirstIndex())+*keptEntries <= applied {
		check(s.Compact(applied - *keptEntries))
	}
	return true
}
