package lab

import (
	"reflect"
	"testing"

	"wavetank"
)

func TestASnapshotReplacesAStaleLog(t *testing.T) {
	c := coverage{committed: []wavetank.Entry{{Term: 1}, {Term: 2}}}
	stale := []wavetank.Entry{{Term: 1}, {Term: 1}, {Term: 1}}
	for position, want := range []bool{false, false, true, true} {
		if c.replaces(stale, uint64(position)) != want {
			t.Errorf("up to position %d, it is not %v", position, want)
		}
	}
}

func TestASnapshotMayCoverCommittedNoOps(t *testing.T) {
	log := []wavetank.Entry{{Term: 1, Command: "a"}, {Term: 2}, {Term: 3}, {Term: 3, Command: "b"}}
	taken := snapshot{CommandIndex: 1, Position: 1, Term: 1}
	second, third, b := entry{term: 2}, entry{term: 3}, entry{3, 4, "b"}
	tests := []struct {
		name    string
		commit  uint64
		held    []entry // after the snapshot
		covered int
		length  int // of the whole log
	}{
		{"both are held", 4, []entry{second, third, b}, 1, 4},
		{"one is covered", 2, []entry{third, b}, 2, 4},
		{"both are covered", 4, []entry{b}, 3, 4},
		{"an uncommitted one is lost", 2, nil, 2, 2},
		{"a command is lost", 4, nil, 3, 3},
	}
	for _, test := range tests {
		var sender, receiver coverage
		sender.offer(taken, log, test.commit)
		sender.compare(taken, test.held)
		sent := sender.entriesOf(taken)
		if len(sent) != test.covered {
			t.Errorf("%s: the snapshot covers %v", test.name, sent)
		}
		receiver.learn(taken, sent)
		for _, c := range []coverage{sender, receiver} {
			got, err := (&shape{hasNoOps: true}).wholeLog(c.committed, c.whole(taken), test.held)
			if err != nil || !reflect.DeepEqual(got, log[:test.length]) {
				t.Errorf("%s: got %v and error %v", test.name, got, err)
			}
		}
	}
}
