package preempt

import "testing"

func TestSplit(t *testing.T) {
	tests := []struct{ fullName, importPath, function string }{
		{"6.5840/raft1.(*Raft).Start", "6.5840/raft1", "Start"},
		{"6.5840/raft1.(*Raft).ticker.func1", "6.5840/raft1", "ticker.func1"},
		{"github.com/hashicorp/raft.asyncNotifyCh", "github.com/hashicorp/raft", "asyncNotifyCh"},
		{"a/raft.(*Raft).run.(*Log[...]).each.func2", "a/raft", "run.each.func2"},
		{"main.start", "main", "start"},
	}
	for _, test := range tests {
		if importPath, function := split(test.fullName); importPath != test.importPath || function != test.function {
			t.Errorf("%s is split into %s and %s", test.fullName, importPath, function)
		}
	}
}

func TestOnlyLibrariesArePreempted(t *testing.T) {
	for importPath, want := range map[string]bool{
		"6.5840/raft1": true, "timers/raft": true, "main": false, "wavetank/lab": false, "sync/atomic": false,
	} {
		if isLibrary(importPath) != want {
			t.Errorf("isLibrary(%q) is not %v", importPath, want)
		}
	}
}
