package lab

import (
	"strings"
	"testing"
	"time"
)

func TestLeaveRoomForHeartbeats(t *testing.T) {
	tests := []struct {
		name          string
		timeout, want time.Duration // in milliseconds, like the calls
		calls         []int64
	}{
		{"fast heartbeats", 100, 100, []int64{0, 0, 60, 60, 120}},
		{"usual heartbeats", 100, 150, []int64{0, 0, 100, 100, 200}},
		{"a time without a leader", 300, 300, []int64{0, 900, 1000}},
		{"no calls", 100, 100, nil},
	}
	for _, test := range tests {
		var calls []time.Time
		for _, at := range test.calls {
			calls = append(calls, time.UnixMilli(at))
		}
		if got := leaveRoomForHeartbeats(test.timeout*time.Millisecond, calls); got != test.want*time.Millisecond {
			t.Errorf("%s: got %v", test.name, got)
		}
	}
}

func TestReportsExplainNumbersThatTheyCannotShow(t *testing.T) {
	tests := []struct {
		shape            shape
		terms            string
		firstIndexIsZero bool
	}{
		{shape{}, "", false},
		{shape{firstTerm: 1}, "", false},
		{shape{commitOffset: 1}, "", false},
		{shape{firstTerm: -1}, "t2 is your term 1", false},
		{shape{commitOffset: -1}, "", true},
		{shape{firstTerm: 5, commitOffset: -1}, "t2 is your term 6", true},
	}
	for i, test := range tests {
		got := test.shape.vocabulary()
		if got.Words["log"] != test.terms || got.FirstIndexIsZero != test.firstIndexIsZero {
			t.Errorf("case %d: got %q and %v", i, got.Words["log"], got.FirstIndexIsZero)
		}
	}
}

// idle gives a struct the methods of a peer.
type idle struct{}

func (idle) GetState() (int, bool)      { return 0, false }
func (idle) Start(any) (int, int, bool) { return 0, 0, false }

type withLog[Log any] struct {
	idle
	currentTerm, votedFor, commitIndex int
	log                                Log
}

type withTaggedLog[Log any] struct {
	idle
	currentTerm, votedFor, commitIndex int
	journal                            Log `wavetank:"log"`
}

func TestTheAdviceNamesWhatIsMissing(t *testing.T) {
	type oddTerm struct {
		Team    int
		Command any
	}
	type misspeltTerm struct {
		Term    int `wavetank:"trem"`
		Command any
	}
	type taggedTerm struct {
		Team    int `wavetank:"term"`
		Command any
	}
	type oddCommand struct {
		Term    int
		Command string
	}
	type oddVote struct {
		idle
		currentTerm, commitIndex int
		choice                   string `wavetank:"vote"`
		log                      []taggedTerm
	}
	tests := []struct {
		raft peer
		want string // part of the error
	}{
		{&withLog[[]oddTerm]{}, "log: the term field of its entries was not recognised. In the struct lab.oddTerm"},
		{&withTaggedLog[[]*oddTerm]{}, "journal: the term field of its entries was not recognised"},
		{&withLog[[]taggedTerm]{}, ""},
		{&withLog[[]misspeltTerm]{}, "the field Term has the unknown tag `wavetank:\"trem\"`"},
		{&withLog[[]oddCommand]{}, "lab.oddCommand needs a field of type any"},
		{&withTaggedLog[[]int]{}, "journal has the tag, but needs a type like this: log []struct"},
		{&oddVote{}, "choice has the tag, but needs a type like this: votedFor int"},
		{&idle{}, "add a tag, as in: currentTerm int `wavetank:\"term\"`"},
	}
	for _, test := range tests {
		err := (&trial{peers: []peer{test.raft}, leader: -1}).recognise()
		if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%T: got %v, want %q", test.raft, err, test.want)
		}
	}
}
