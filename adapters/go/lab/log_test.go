package lab

import (
	"reflect"
	"strings"
	"sync/atomic"
	"testing"

	"wavetank"
)

func TestWholeLog(t *testing.T) {
	want := []wavetank.Entry{{Term: 1, Command: "a"}, {Term: 2, Command: "b"}, {Term: 3, Command: "c"}}
	a, b, c := entry{1, 1, "a"}, entry{2, 2, "b"}, entry{3, 3, "c"}
	afterB := snapshot{CommandIndex: 2, Position: 2, Term: 2}
	tests := []struct {
		name    string
		last    snapshot
		held    []entry
		problem string // part of the error
	}{
		{"no dummy", snapshot{}, []entry{a, b, c}, ""},
		{"a dummy", snapshot{}, []entry{{}, a, b, c}, ""},
		{"an offset", afterB, []entry{c}, ""},
		{"a dummy with the snapshot's term", afterB, []entry{{term: 2}, c}, ""},
		{"the snapshot's last entry as a dummy", afterB, []entry{b, c}, ""},
		{"not trimmed", afterB, []entry{{}, a, b, c}, ""},
		{"the snapshot is lost", snapshot{}, []entry{{term: 2}, c}, "begins at index 3, but the persister has no snapshot"},
		{"an entry twice", snapshot{}, []entry{a, b, b, c}, "the command for index 2 at index 3"},
		{"a stale log is kept", afterB, []entry{{term: 1, position: 3}}, "after one of term 2, the last entry in its snapshot"},
		{"trimmed too far", snapshot{CommandIndex: 1, Position: 1}, []entry{c}, "ends at index 1: an entry before it is missing"},
	}
	for _, test := range tests {
		got, err := new(shape).wholeLog(want[:2], test.last, test.held)
		isRight := err == nil && reflect.DeepEqual(got, want)
		if test.problem != "" {
			isRight = err != nil && strings.Contains(err.Error(), test.problem)
		}
		if !isRight {
			t.Errorf("%s: got %v and error %v", test.name, got, err)
		}
	}
}

func TestFindingFields(t *testing.T) {
	type hardState struct{ currentTerm atomic.Int64 }
	type tagged struct {
		term  int
		epoch int `wavetank:"term"`
	}
	tests := []struct {
		raft any
		want string
	}{
		{&struct{ lastIncludedTerm, CurrentTerm int }{}, "CurrentTerm"},
		{&struct{ state *hardState }{new(hardState)}, ""}, // of another module than its owner
		{&outer{state: new(inner)}, "state.cur_term"},
		{&tagged{}, "epoch"},
		{&struct{ ballot int }{}, ""},
		{&struct{ ballot, round int }{round: 7}, "round"},
		{&hardState{}, "currentTerm"},
	}
	fits := func(f field) bool { return isInteger(f.value) }
	behaves := func(f field) bool {
		n, _ := integer(f.value)
		return n == 7
	}
	for _, test := range tests {
		if got, _ := soughtTerm.among(fieldsOf(reflect.ValueOf(test.raft)), fits, behaves); got.name != test.want {
			t.Errorf("%T: got %q, want %q", test.raft, got.name, test.want)
		}
	}
}

func TestFindingTheVote(t *testing.T) {
	type tagged struct {
		votedFor int
		choice   int `wavetank:"vote"`
	}
	// Server 0 leads.
	tests := []struct {
		raft any
		want string
	}{
		{&struct{ voteCount, votedFor int }{votedFor: -1}, "votedFor"},
		{&struct{ voteCount, ballot int }{voteCount: 2}, "ballot"},
		{&tagged{choice: -1}, "choice"},
	}
	fits := func(f field) bool { return isInteger(f.value) }
	behaves := func(f field) bool { return f.value.Int() == 0 }
	for _, test := range tests {
		if got, _ := soughtVote.among(fieldsOf(reflect.ValueOf(test.raft)), fits, behaves); got.name != test.want {
			t.Errorf("%T: got %q, want %q", test.raft, got.name, test.want)
		}
	}
}

type outer struct{ state *inner }

type inner struct {
	owner    *outer
	cur_term uint64
}
