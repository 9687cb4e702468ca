package main

import (
	"cmp"
	"math"
	"slices"
)

// This file checks what the library reads from its storage, and the entries that it hands out.
// wavetank applies the entries that the adapter reports as written, so it would not notice others.

// A writtenEntry is a copy of an entry that the library has asked to write.
type writtenEntry struct {
	entryID
	isChange bool
	data     string
}

func copyOf(e entry) writtenEntry {
	return writtenEntry{entryID: idOf(e), isChange: isChange(e), data: string(e.Data)}
}

// A writtenLog has the consecutive entries that are not handed out yet, including those that are
// not durable.
type writtenLog []writtenEntry

// recoveredLog returns the entries of the storage that follow an index.
func recoveredLog(from *storage, after uint64) (log writtenLog) {
	last, _ := from.LastIndex()
	if last <= after {
		return nil
	}
	entries, err := from.Entries(after+1, last+1, math.MaxUint64)
	must(err)
	log.write(entries)
	return log
}

// write replaces the end of the log, from the first of these entries.
func (l *writtenLog) write(entries []entry) {
	if len(entries) == 0 {
		return
	}
	kept, _ := l.find(get(entries[0].Index))
	*l = (*l)[:kept]
	for _, e := range entries {
		*l = append(*l, copyOf(e))
	}
}

// find returns the number of entries before an index, and whether the log has that index.
func (l writtenLog) find(index uint64) (position int, isFound bool) {
	return slices.BinarySearchFunc(l, index, func(e writtenEntry, index uint64) int {
		return cmp.Compare(e.index, index)
	})
}

// checkCommitted compares the entries to apply with those that were last written at their indexes.
func (s *server) checkCommitted(w work) {
	if !isEmptySnap(w.snapshot) {
		s.written = nil
	}
	s.written.write(w.entries)
	for _, e := range w.committed {
		committed := copyOf(e)
		position, isFound := s.written.find(committed.index)
		if !isFound || s.written[position] != committed {
			s.failf("a committed entry is the one that was last written at its index",
				"entry %d of term %d is to be applied, but is not in the log", committed.index, committed.term)
			return
		}
		s.written = s.written[position+1:]
	}
}

// A checkedStorage is the library's view of the storage. The adapter's own reads bypass it.
type checkedStorage struct {
	*storage
	server *server
}

func (c checkedStorage) Term(index uint64) (uint64, error) {
	// The term of the last compacted entry is kept.
	if first, last := c.bounds(); index+1 < first || last < index {
		c.server.failf("Storage.Term gets an index from FirstIndex-1 to LastIndex",
			"Term got %d, but the storage has the entries %d to %d", index, first, last)
	}
	term, err := c.storage.Term(index)
	if err == nil {
		c.checkCurrent(entryID{term: term, index: index})
	}
	return term, err
}

func (c checkedStorage) Entries(from, before, maxBytes uint64) ([]entry, error) {
	// Only a concurrent compaction would excuse another range, and this adapter has one goroutine.
	if first, last := c.bounds(); from < first || before < from || last+1 < before {
		c.server.failf("Storage.Entries gets a range from FirstIndex to LastIndex",
			"Entries got [%d, %d), but the storage has the entries %d to %d", from, before, first, last)
	}
	entries, err := c.storage.Entries(from, before, maxBytes)
	for _, e := range entries {
		c.checkCurrent(idOf(e))
	}
	return entries, err
}

func (c checkedStorage) bounds() (first, last uint64) {
	first, _ = c.FirstIndex()
	last, _ = c.LastIndex()
	return first, last
}

// checkCurrent checks an entry that the library reads. While a write replaces that entry, the
// storage still has the old one, so the library must use its own copy.
func (c checkedStorage) checkCurrent(read entryID) {
	written := c.server.written
	if position, isFound := written.find(read.index); isFound && written[position].entryID != read {
		c.server.failf("an entry is not read from the storage while a write replaces it",
			"entry %d is read with term %d, but was last written with term %d",
			read.index, read.term, written[position].term)
	}
}
