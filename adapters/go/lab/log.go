package lab

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"wavetank"
)

// Solutions differ in how they find an entry after a snapshot: by a dummy entry, an offset, or an
// index in each entry. Package lab needs to know none of this. Each command that it passes to Start
// begins with the position in the log that it will get, and each snapshot names its last position.
//
// A position is an index of wavetank. It is also the solution's CommandIndex, unless the solution
// appends no-op entries and hides them from applyCh.

// label returns the command that a solution gets for one of wavetank.
func label(position uint64, command string) string {
	return strconv.FormatUint(position, 10) + ":" + command
}

// unlabel returns position zero for any other value, such as the command of a dummy entry.
func unlabel(v reflect.Value) (position uint64, command string) {
	if v = follow(v); v.Kind() != reflect.String {
		return 0, ""
	}
	number, command, _ := strings.Cut(v.String(), ":")
	position, err := strconv.ParseUint(number, 10, 64)
	if err != nil || command == "" {
		return 0, ""
	}
	return position, command
}

// A snapshot is the state of the service, which needs nothing but its last entry.
type snapshot struct {
	CommandIndex, Position, Term uint64
}

// snapshotMark lets a snapshot be found in a message, whichever field holds it.
const snapshotMark = "wavetank snapshot"

func (s snapshot) bytes() []byte {
	data := []byte(snapshotMark)
	for _, n := range []uint64{s.CommandIndex, s.Position, s.Term} {
		data = binary.BigEndian.AppendUint64(data, n)
	}
	return data
}

// findSnapshot returns the first snapshot within data, or the zero snapshot.
func findSnapshot(data []byte) snapshot {
	var s snapshot
	if _, rest, ok := bytes.Cut(data, []byte(snapshotMark)); ok {
		// Half a snapshot is none, and leaves s as it is.
		_, _ = binary.Decode(rest, binary.BigEndian, &s)
	}
	return s
}

// An entry is an element of a solution's log.
type entry struct {
	term     int64
	position uint64 // zero for a dummy entry or a no-op
	command  string
}

// wholeLog joins the entries that a snapshot covers with those that a solution holds besides it.
// The first entries of committed are the covered ones.
func (s *shape) wholeLog(committed []wavetank.Entry, last snapshot, held []entry) ([]wavetank.Entry, error) {
	isDummyOrCovered := func(e entry) bool {
		if e.position != 0 && e.term > 0 {
			return e.position <= last.Position
		}
		// A no-op begins a term, and a dummy entry has the term of the snapshot.
		return !s.hasNoOps || e.term <= int64(last.Term)
	}
	for len(held) > 0 && isDummyOrCovered(held[0]) {
		held = held[1:]
	}
	// Some solutions allocate entries before they need them.
	for len(held) > 0 && held[len(held)-1] == (entry{}) {
		held = held[:len(held)-1]
	}
	if uint64(len(committed)) < last.Position {
		return nil, fmt.Errorf("follows a snapshot up to %s, which it neither took nor received", s.ownIndex(last.Position))
	}
	if last.Position == 0 && len(held) > 0 && 1 < held[0].position {
		return nil, fmt.Errorf("begins at %s, but the persister has no snapshot. "+
			"Does each Save pass the snapshot?", s.ownIndex(held[0].position))
	}
	log := slices.Grow(slices.Clone(committed[:last.Position]), len(held))
	for _, e := range held {
		position := uint64(len(log) + 1)
		if e.term <= 0 {
			return nil, fmt.Errorf("has an entry without a term at %s", s.ownIndex(position))
		}
		if e.position != 0 && e.position != position {
			return nil, fmt.Errorf("has the command for %s at %s, counting from %s: %s",
				s.ownIndex(e.position), s.ownIndex(position), s.describeSnapshot(last), describeShift(e.position, position))
		}
		if len(log) > 0 && uint64(e.term) < log[len(log)-1].Term {
			problem := fmt.Sprintf("has an entry of term %d at %s, after one of term %d",
				s.ownTerm(uint64(e.term)), s.ownIndex(position), s.ownTerm(log[len(log)-1].Term))
			if position == last.Position+1 {
				problem += ", the last entry in its snapshot. Does it keep its log without comparing the snapshot's term?"
			}
			return nil, errors.New(problem)
		}
		log = append(log, wavetank.Entry{Term: uint64(e.term), Command: e.command})
	}
	return log, nil
}

// describeShift says why the command of one index is at another one.
func describeShift(own, actual uint64) string {
	switch {
	case own == actual+1:
		return "an entry before it is missing"
	case own > actual:
		return fmt.Sprintf("%d entries before it are missing", own-actual)
	case own+1 == actual:
		return "there is one extra entry before it"
	}
	return fmt.Sprintf("there are %d extra entries before it", actual-own)
}

func (s *shape) describeSnapshot(last snapshot) string {
	if last.Position == 0 {
		return "the beginning, since the persister holds no snapshot"
	}
	return fmt.Sprintf("the persister's snapshot, which ends at %s", s.ownIndex(last.Position))
}
