package main

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"wavetank"
)

// A failed check ends the process, so each call runs in a copy of the test binary. This variable
// names the call that the copy makes.
const callVariable = "STORES_TEST_CALL"

// The log has entries 1 to 3, and no snapshot.
const startLine = `{"server":1,"start":{"id":1,"voters":[1],"seed":1,"term":1,` +
	`"election_ticks":10,"heartbeat_ticks":1,"log":[{"term":1},{"term":1},{"term":1}]}}` + "\n"

var calls = map[string]struct {
	call func(*stores) error
	want string // in the answer to the start
}{
	"suffix": {
		func(s *stores) error { return s.DeleteRange(2, 3) },
		`"log":{"after":1,"entries":[]}`,
	},
	"reversed range": {
		func(s *stores) error { return s.DeleteRange(4, 3) },
		"DeleteRange got the reversed range from 4 to 3",
	},
	"gap": {
		func(s *stores) error { return s.DeleteRange(2, 2) },
		"no snapshot covers entry 2",
	},
	"batch with a gap": {
		func(s *stores) error { return s.StoreLogs([]*raft.Log{{Index: 4, Term: 1}, {Index: 6, Term: 1}}) },
		"StoreLogs got entry 6 at position 1",
	},
}

func TestMain(m *testing.M) {
	name, isCopy := os.LookupEnv(callVariable)
	if !isCopy {
		os.Exit(m.Run())
	}
	wavetank.Main(wavetank.Program{Start: func(s *wavetank.Server) (wavetank.Raft, error) {
		return nil, fmt.Errorf("the call returned %v", calls[name].call(openStores(&node{Server: s})))
	}})
}

func TestStoresCheckTheirArguments(t *testing.T) {
	for name, test := range calls {
		command := exec.Command(os.Args[0])
		command.Env = append(os.Environ(), callVariable+"="+name)
		command.Stdin = strings.NewReader(startLine)
		// The exit code is 1 if a check fails.
		answer, _ := command.CombinedOutput()
		if !strings.Contains(string(answer), test.want) {
			t.Errorf("%s: got %s, want %s", name, answer, test.want)
		}
	}
}
