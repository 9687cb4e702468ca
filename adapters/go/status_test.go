//go:build wavetank

package wavetank

import (
	"strings"
	"sync"
	"testing"
)

// A locker leads term 1, and holds its lock while it syncs.
type locker struct {
	*Server
	mu          sync.Mutex
	real, known Status
}

func (l *locker) Serve(ID, *Message) *Message { return nil }

func (l *locker) Status() Status {
	l.Try(func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.known = l.real
	})
	return l.known
}

func (l *locker) Propose(command string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch command {
	case "append":
		l.ReplaceLog(2, Entry{Term: 1})
	case "follow":
		l.SetTerm(2, 0)
	case "campaign":
		l.SetTerm(2, l.ID)
	case "cut":
		l.ReplaceLog(1)
	case "take":
		l.ReplaceLog(2, Entry{Term: 2})
	}
	l.Sync()
	return nil
}

func TestStaleStatus(t *testing.T) {
	const start = `"start":{"id":1,"term":1,"vote":1,"log":[{"term":1},{"term":1}]}`
	const leads = `{"role":"leader","term":1,"vote":1,"leader":1,"commit":1,`
	const leadsAgain = `{"role":"leader","term":2,"vote":1,"leader":1,"commit":1,`
	const follows = `{"role":"follower","term":1,"vote":1,"commit":1,`
	tests := []struct {
		name   string
		inputs []string
		want   string // the beginning of the last answer
	}{
		{"a leader that appends leads", []string{`"propose":"append"`}, leads},
		{"a new term ends the role", []string{`"propose":"follow"`}, `{"role":"follower","term":2,"commit":1,`},
		{"and so on while the lock is held", []string{`"propose":"follow"`, `"ticks":1`}, `{"role":"follower",`},
		{"its own vote makes a candidate", []string{`"propose":"campaign"`}, `{"role":"candidate","term":2,"vote":1,"commit":1,`},
		{"removed entries end the role", []string{`"propose":"cut"`, `"ticks":1`}, follows},
		{"an entry of a later term does too", []string{`"propose":"take"`}, follows},
		{"a fresh status is not corrected", []string{`"propose":"campaign"`, `"durable":2`}, leadsAgain},
		{"and counts from then on", []string{`"propose":"campaign"`, `"durable":2`, `"propose":"append"`}, leadsAgain},
	}
	p := Program{Start: func(s *Server) (Raft, error) {
		return &locker{Server: s, real: Status{Role: Leader, Leader: 1, Commit: 1}}, nil
	}}
	for _, test := range tests {
		lines := answersOf(t, p, start, test.inputs)
		if last := lines[len(lines)-1]; !strings.HasPrefix(last, test.want) {
			t.Errorf("%s: the answer is %s", test.name, last)
		}
	}
}

// A reporter leads, and knows the indexes of two followers.
type reporter struct{ puppet }

func (reporter) Status() Status { return Status{Role: Leader} }

func (reporter) Progress() []Progress {
	return []Progress{{To: 3, Match: 1}, {To: 2, Match: 4, Next: 5}}
}

func TestProgressIsReportedInOrder(t *testing.T) {
	p := Program{Start: func(s *Server) (Raft, error) { return reporter{puppet{s}}, nil }}
	const want = `"progress":[{"to":2,"match":4,"next":5},{"to":3,"match":1}]`
	if got := answersOf(t, p, `"start":{"id":1}`, []string{`"ticks":1`})[1]; !strings.Contains(got, want) {
		t.Errorf("got %s, want %s in it", got, want)
	}
}
