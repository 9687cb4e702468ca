package lab

import (
	"slices"

	"wavetank"
)

// A coverage knows which entries the snapshots of one server cover.
//
// The bytes of a snapshot name its last command. A solution that hides its no-ops from applyCh may
// let the snapshot also cover committed no-ops after that command. This shows only in its log,
// which then lacks them.
type coverage struct {
	// committed is the longest log that a snapshot has covered, or may cover.
	committed []wavetank.Entry
	// ends has the last position of each snapshot that covers such no-ops, by its CommandIndex.
	ends map[uint64]uint64
	// widest is the most that the solution may make of the last snapshot that it was given.
	widest snapshot
}

// whole returns a snapshot with the no-ops that it is known to cover.
func (c *coverage) whole(s snapshot) snapshot {
	if end := c.ends[s.CommandIndex]; s.Position < end {
		s.Position = end
		s.Term = c.committed[end-1].Term
	}
	return s
}

// learn notes that a snapshot covers these entries.
func (c *coverage) learn(s snapshot, covered []wavetank.Entry) {
	c.keep(covered)
	if end := uint64(len(covered)); c.whole(s).Position < end {
		if c.ends == nil {
			c.ends = map[uint64]uint64{}
		}
		c.ends[s.CommandIndex] = end
	}
}

// offer notes that the solution is given a snapshot, while it has this log and commit index.
func (c *coverage) offer(s snapshot, log []wavetank.Entry, commit uint64) {
	for s.Position < min(commit, uint64(len(log))) && log[s.Position].Command == "" {
		s.Position++
	}
	c.widest = s
	c.keep(log[:s.Position])
}

// compare finds the no-ops that the saved snapshot may cover, and that the solution no longer holds.
func (c *coverage) compare(saved snapshot, held []entry) {
	if saved.CommandIndex != c.widest.CommandIndex {
		return
	}
	for next := c.whole(saved).Position; next < c.widest.Position; next++ {
		isInItsPlace := func(e entry) bool { return e.position == next+1 }
		if slices.Contains(held, entry{term: int64(c.committed[next].Term)}) || slices.ContainsFunc(held, isInItsPlace) {
			return
		}
		c.learn(saved, c.committed[:next+1])
	}
}

// entriesOf returns the entries that a snapshot covers, or nil if they are unknown.
func (c *coverage) entriesOf(s snapshot) []wavetank.Entry {
	if end := c.whole(s).Position; end <= uint64(len(c.committed)) {
		return c.committed[:end]
	}
	return nil
}

// replaces reports whether a snapshot has other entries than the log up to this position.
func (c *coverage) replaces(log []wavetank.Entry, position uint64) bool {
	last := min(position, uint64(len(c.committed)))
	return last > 0 && c.committed[last-1].Term != log[last-1].Term
}

func (c *coverage) keep(committed []wavetank.Entry) {
	if len(c.committed) < len(committed) {
		c.committed = slices.Clip(committed)
	}
}
