package lab

import (
	"fmt"
	"path/filepath"
	"runtime"
	"strings"

	"wavetank"
)

// The checks of the lab's own interface.
var (
	checkApplyCh = wavetank.Check{
		Name: "ApplyCh",
		Invariant: "applyCh receives each committed command once, in log order. " +
			"A snapshot takes the place of the commands that it covers.",
	}
	checkLog = wavetank.Check{
		Name: "SavedLog",
		Invariant: "the log continues right after the persister's snapshot, " +
			"and each command stays at the index that Start gave it.",
	}
	checkStart = wavetank.Check{
		Name:      "StartIndex",
		Invariant: "Start returns the index at which it appended the command.",
	}
	checkLeader = wavetank.Check{
		Name:      "OnlyLeaderSends",
		Invariant: "only the leader of a term sends AppendEntries in that term (paper, Figure 2).",
	}
	checkSnapshot = wavetank.Check{
		Name:      "SnapshotTerm",
		Invariant: "InstallSnapshot carries the term of the last entry that the snapshot covers (paper, Figure 13).",
	}
	checkRecovery = wavetank.Check{
		Name:      "Recovery",
		Invariant: "Make restores the term, the vote and the log from the persister (paper, Figure 2).",
	}
	checkDeadlock = wavetank.Check{
		Name:      "Deadlock",
		Invariant: "no goroutine holds the lock while it waits for a channel or an RPC.",
	}
)

// vocabulary says what the words of reports mean in a solution.
func (s *shape) vocabulary() *wavetank.Vocabulary {
	saved := fmt.Sprintf("%s, %s and %s as they were last saved with the persister",
		s.term.name, s.vote.name, s.log.name)
	vocabulary := &wavetank.Vocabulary{
		Declarations:     "none",
		LastServerIsZero: true,
		FirstIndexIsZero: s.indexOffset() != 0,
		Words: map[string]string{
			"durable":   saved,
			"disk":      "the persister",
			"commit":    s.commit.name,
			"commits":   "raises " + s.commit.name,
			"applied":   "sent on applyCh",
			"applies":   "sends on applyCh",
			"holds":     "in a reply, the last index that it accepts",
			"votes_for": "the candidate that the sender votes for",
			"put":       "Start is called",
			"get":       "Start is called",
			"restart":   "Make is called with the same persister",
			"restarts":  "Make is called with the same persister",
		},
	}
	if s.savesNothing {
		vocabulary.Words["durable"] = "what it has in memory, since it saves nothing yet"
		delete(vocabulary.Words, "disk")
	}
	if s.termOffset() != 0 {
		// The state of a server always has this word.
		vocabulary.Words["log"] = s.describeTerms()
	}
	if s.commit.name == "" {
		delete(vocabulary.Words, "commit")
		delete(vocabulary.Words, "commits")
	}
	return vocabulary
}

// ownIndex names a position by the solution's index. If that differs, it adds the number that the
// rest of the report has.
func (s *shape) ownIndex(position uint64) string {
	if s.indexOffset() == 0 {
		return fmt.Sprintf("index %d", position)
	}
	return fmt.Sprintf("your index %d (index %d in reports)", int64(position)+s.indexOffset(), position)
}

// ownTerm returns the solution's number for a term of wavetank.
func (s *shape) ownTerm(term uint64) int64 { return int64(term) + s.termOffset() }

// describeTerms is for a solution with a first term that wavetank cannot show.
func (s *shape) describeTerms() string {
	const example = maxFirstTerm + 1
	return fmt.Sprintf("t%d is your term %d", example, example+s.termOffset())
}

// A stack is the calls that have led to one of the persister.
type stack [12]uintptr

func callers() (s stack) {
	runtime.Callers(2, s[:])
	return s
}

// shownCalls is enough for a handler, a helper, and persist.
const shownCalls = 3

// String lists the solution's own functions, the innermost first.
func (s stack) String() string {
	var calls []string
	frames := runtime.CallersFrames(s[:])
	for more := true; more && len(calls) < shownCalls; {
		var frame runtime.Frame
		frame, more = frames.Next()
		if isOwn(frame.Function) {
			name := frame.Function[strings.LastIndex(frame.Function, "/")+1:]
			name = name[strings.Index(name, ".")+1:]
			name = strings.TrimPrefix(name, "(*Raft).")
			calls = append(calls, fmt.Sprintf("%s (%s:%d)", name, filepath.Base(frame.File), frame.Line))
		}
	}
	return strings.Join(calls, ", called by ")
}

// isOwn reports whether the student has written the function of this name.
func isOwn(function string) bool {
	for _, prefix := range []string{"wavetank.", "wavetank/", "runtime.", "reflect.", "sync.", "time."} {
		if strings.HasPrefix(function, prefix) {
			return false
		}
	}
	return function != "" && !strings.Contains(function, ".(*Persister).")
}
