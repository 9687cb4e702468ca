// Etcd-raft connects etcd's unmodified Raft library to wavetank. See README.md.
//
// This file has the lines of the JSON protocol in docs/protocol.md. server.go passes each input to
// the library, and work.go reads what the library returns. ready.go and apply.go carry that out, and
// the files contract*.go check it.
// Only library.go imports the library, so that quality/found/etcd-raft/adapter can swap in version 3.4.
package main

import (
	"encoding/json"
	"flag"

	"wavetank/lines"
)

var (
	// Leases are off by default. The library documents that they are unsafe if clocks drift or
	// processes pause, and random runs do both. `start` does not say which runs.
	leases  = flag.Bool("leases", false, "serve reads with ReadOnlyLeaseBased in runs with CheckQuorum")
	verbose = flag.Bool("v", false, "write the library's log to standard error")
	// This cannot vary between runs, because wavetank reads `removed_leader_stays` only once.
	removedLeaderStays = flag.Bool("removed-leader-stays", false, "turn StepDownOnRemoval off")
)

// An input has a server and one other field.
type input struct {
	Server       int
	Start        *start
	Ticks        int
	Receive      struct{ Message struct{ Data []byte } }
	Propose      *string
	Durable      *uint64
	Applied      uint64
	Read         uint64
	Campaign     bool
	Transfer     uint64
	ForgetLeader bool `json:"forget_leader"`
	Unreachable  uint64
	Change       *change
	Snapshot     *snapshotMetadata
	Compact      uint64
	Sent, Lost   uint64
	Stop         bool
}

type start struct {
	ID                 uint64
	Voters, Learners   []uint64
	Seed               int64
	ElectionTicks      int `json:"election_ticks"`
	HeartbeatTicks     int `json:"heartbeat_ticks"`
	Limits             *limits
	Term, Vote, Commit uint64
	Snapshot           *snapshotMetadata
	Log                []loggedEntry
}

type answer struct {
	Role     string            `json:"role"`
	Term     uint64            `json:"term"`
	Vote     uint64            `json:"vote,omitempty"`
	Leader   uint64            `json:"leader,omitempty"`
	Commit   uint64            `json:"commit"`
	Members  *members          `json:"members,omitempty"`
	Install  *snapshotMetadata `json:"install,omitempty"`
	Log      *newEntries       `json:"log,omitempty"`
	Store    map[string]uint64 `json:"store,omitempty"`
	Send     []send            `json:"send,omitempty"`
	Progress []progress        `json:"progress,omitempty"`
	Reads    []readResult      `json:"reads,omitempty"`
	Refuse   string            `json:"refuse,omitempty"`
	Fail     *failure          `json:"fail,omitempty"`
	Ticks    int               `json:"ticks"`
	*declaration
}

type declaration struct {
	MembersChange bool           `json:"members_change"`
	Supports      []string       `json:"supports"`
	Endures       []string       `json:"endures"`
	Options       []string       `json:"options"`
	Enforces      []string       `json:"enforces,omitempty"`
	Semantics     map[string]any `json:"semantics"`
}

type newEntries struct {
	After   uint64        `json:"after"`
	Entries []loggedEntry `json:"entries"`
}

type loggedEntry struct {
	Term    uint64  `json:"term"`
	Command string  `json:"command,omitempty"`
	Change  *change `json:"change,omitempty"`
}

type send struct {
	To      uint64   `json:"to"`
	Early   bool     `json:"early,omitempty"`
	Message envelope `json:"message"`
}

type progress struct {
	To        uint64 `json:"to"`
	Match     uint64 `json:"match"`
	Next      uint64 `json:"next"`
	isLearner bool
}

type readResult struct {
	Read  uint64 `json:"read"`
	Index uint64 `json:"index"`
}

type failure struct {
	Check     string `json:"check"`
	Message   string `json:"message"`
	Invariant string `json:"invariant"`
}

// The next three types have the same JSON form in the protocol and in the library. See convert.

type snapshotMetadata struct {
	Index   uint64  `json:"index"`
	Term    uint64  `json:"term"`
	Members members `json:"conf_state"`
}

type members struct {
	Voters         []uint64 `json:"voters"`
	VotersOutgoing []uint64 `json:"voters_outgoing,omitempty"`
	Learners       []uint64 `json:"learners,omitempty"`
	LearnersNext   []uint64 `json:"learners_next,omitempty"`
	AutoLeave      bool     `json:"auto_leave,omitempty"`
}

type change struct {
	Transition int `json:"transition"`
	Changes    []struct {
		Type   int    `json:"type"`
		NodeID uint64 `json:"node_id"`
	} `json:"changes"`
}

// convert copies a value to another type with the same JSON form. The library's Go types differ
// between versions, but their JSON forms do not.
func convert[T any](from any) (to T) {
	text, err := json.Marshal(from)
	must(err)
	must(json.Unmarshal(text, &to))
	return to
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func declare() *declaration {
	d := &declaration{
		MembersChange: true,
		Supports:      []string{"limits", "read", "repeated_read", "apply_later", "update", "unreachable"},
		Options:       []string{"pre_vote", "check_quorum", "max_message_bytes"},
		Endures:       []string{"slow_disk", "deaf", "mute", "bad_link", "pauses", "load"},
		Semantics: map[string]any{
			"confirms_answers":     !*leases,
			"removed_leader_stays": *removedLeaderStays || !hasNewerFeatures,
			"deviations":           map[string]string{"timer-kept": "the library restarts the timer in each new term"},
		},
	}
	if hasNewerFeatures {
		d.Supports = append(d.Supports, "forget_leader")
	}
	if *leases {
		d.Enforces = []string{"answer-current", "answer-recent"}
	}
	return d
}

func main() {
	flag.Parse()
	servers := map[int]*server{}
	must(lines.Serve(func(in *input) *answer {
		if in.Stop {
			delete(servers, in.Server)
			return nil
		}
		if in.Start != nil {
			servers[in.Server] = newServer(*in.Start)
		}
		out := servers[in.Server].answer(in)
		if in.Start != nil {
			out.declaration = declare()
		}
		return out
	}))
}
