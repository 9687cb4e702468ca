// Package wavetank runs a Raft implementation that uses goroutines, timers and blocking calls in
// wavetank's simulator. It implements the JSON line protocol described in docs/protocol.md. See
// docs/go.md for a guide. A library without goroutines only needs package [wavetank/lines].
//
// An adapter calls [Main] with a function that starts the library on a [Server]. The Server provides
// the library's disk and network.
//
// Each server runs in its own Go runtime bubble, with its own clock and random numbers. Only one
// goroutine runs at a time, and it runs until it blocks, so an adapter in package main needs no
// locks. Library code is the exception: there, a goroutine may also be preempted before a lock or a
// send. The server responds to an input line once all of its goroutines are blocked. This requires
// small changes to the runtime, so the adapter must be built with `wavetank go build`.
//
// When a server stops, its goroutines stay blocked forever and do not run deferred calls, as in a
// real crash. wavetank periodically replaces the process to free their memory. Servers must therefore
// not share state: even servers in the same run may be in different processes.
package wavetank

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"wavetank/internal/bubble"
	"wavetank/internal/pipe"
)

// A Raft is a running instance of the library. Every method except Status is called in its own
// goroutine and may block. A Raft may also implement [Reader], [Changer], [Transferer], [Campaigner],
// [SnapshotTaker] and [ProgressReporter].
type Raft interface {
	// Status is called after each input, while all goroutines are blocked. It must not block:
	// see [Server.Try].
	Status() Status
	// Serve handles a message. It returns the reply, or nil if there is none.
	Serve(from ID, request *Message) *Message
	// Propose submits a command to be appended to the log. It returns an error only if the command
	// was not appended and never will be. wavetank determines all other outcomes from the log.
	Propose(command string) error
}

// A Reader serves reads without appending to the log. Set [Program.Reads] to enable it.
type Reader interface {
	// Read returns the index that must be applied before the read is served.
	Read() (index uint64, err error)
}

// A Changer supports membership changes. Set [Program.MembersChange] to enable it.
type Changer interface {
	// Change requests a membership change. An error returned immediately counts as a refusal. Every
	// log entry that implements the change must be written with [Entry.Change] set.
	Change(Change) error
}

// A Transferer supports leadership transfers.
type Transferer interface {
	// Transfer requests a leadership transfer. An error returned immediately counts as a refusal.
	Transfer(to ID) error
}

// A Campaigner starts an election on request.
type Campaigner interface {
	// Campaign starts an election. An error returned immediately counts as a refusal.
	Campaign() error
}

// A SnapshotTaker takes a snapshot on request, which lets the exam test snapshots.
type SnapshotTaker interface {
	// TakeSnapshot takes a snapshot of all applied entries and removes them from the library's log.
	// An error returned immediately counts as a refusal.
	TakeSnapshot() error
}

// A ProgressReporter shows a leader's indexes for its followers. wavetank warns if a match index
// decreases within a term, or if a next index is not above it.
type ProgressReporter interface {
	// Progress is called after [Raft.Status] if the server is the leader. It must not block.
	Progress() []Progress
}

// Progress is what a leader believes about the log of one follower.
type Progress struct {
	To    ID     `json:"to"`
	Match uint64 `json:"match"`
	Next  uint64 `json:"next,omitempty"` // zero if the library does not expose it
}

// An ID identifies a server. IDs start at 1, and zero means no server.
type ID uint64

// A Role is a server's Raft role in its current term.
type Role string

// The roles of a server.
const (
	Follower     Role = "follower"
	PreCandidate Role = "pre-candidate"
	Candidate    Role = "candidate"
	Leader       Role = "leader"
)

// Status is the volatile state of a server.
type Status struct {
	Role   Role
	Leader ID     // zero if unknown
	Commit uint64 // the commit index
}

// A Program specifies how to start a library and declares which features it supports.
type Program struct {
	// Start starts the library from the state on the server's disk. It may block.
	Start func(*Server) (Raft, error) `json:"-"`
	// ElectionTimeout is the library's minimum election timeout, if it is not configurable. Otherwise
	// leave it zero and configure the library with [Server.ElectionTimeout].
	ElectionTimeout time.Duration `json:"-"`
	// Reads declares that the Raft implements [Reader].
	Reads bool `json:"-"`
	// MembersChange declares that the Raft implements [Changer].
	MembersChange bool `json:"members_change,omitempty"`
	// FoundingEntry makes wavetank start the founding members in term 1, with a no-op entry of term 1 at
	// index 1. Do not bootstrap the library; give it this entry as its initial configuration instead.
	FoundingEntry bool `json:"founding_entry,omitempty"`
	// LacksLearners declares that all members are voters. If set, clusters never start with learners.
	LacksLearners bool `json:"lacks_learners,omitempty"`
	// LacksPersistence declares that the library does not persist its state yet. If set, servers are
	// never restarted, and the adapter writes the library's in-memory state instead.
	LacksPersistence bool `json:"lacks_persistence,omitempty"`
	// NeverReusesIDs declares that a removed server must never be added again under the same ID.
	NeverReusesIDs bool `json:"never_reuses_ids,omitempty"`
	// AllowsEmptyRejoin declares that a removed server may be added again under the same ID, with an
	// empty disk.
	AllowsEmptyRejoin bool `json:"allows_empty_rejoin,omitempty"`
	// CommitQuorum is "half" if a leader commits with half of the voters, such as two of four.
	CommitQuorum string `json:"commit_quorum,omitempty"`
	// RecoveryFactor multiplies the time that a cluster has to recover after its faults.
	RecoveryFactor uint64 `json:"recovery_factor,omitempty"`
	// ClusterSizes lists the supported numbers of founding voters. If nil, all sizes are supported.
	ClusterSizes []int `json:"cluster_sizes,omitempty"`
	// Moments lists the coverage points that can be passed to [Server.Reached].
	Moments []string `json:"moments,omitempty"`
	// Enforces lists the rules whose warnings should fail a run. See docs/checks.md for the names.
	Enforces []string `json:"enforces,omitempty"`
	// Endures lists the lasting faults that the library tolerates on a minority of servers, such as
	// "hanging_disk". See docs/faults.md for the names.
	Endures []string `json:"endures,omitempty"`
	// Options lists the [Limits] that the library follows: "pre_vote", "check_quorum" and
	// "max_message_bytes". A search fails if one of them has no effect.
	Options []string `json:"options,omitempty"`
	// Semantics describes how the library's design differs from etcd's.
	Semantics Semantics `json:"semantics"`
	// Vocabulary lets reports use the library's own terminology.
	Vocabulary *Vocabulary `json:"-"`
}

// A Vocabulary maps the terms used in reports to the library's own terminology.
type Vocabulary struct {
	// LastServerIsZero declares that n1 is the library's server 1 and the last server is its server 0.
	LastServerIsZero bool `json:"last_server_is_zero,omitempty"`
	// FirstIndexIsZero declares that the library's log begins at index 0. The adapter still counts
	// from 1, and reports give both numbers.
	FirstIndexIsZero bool `json:"first_index_is_zero,omitempty"`
	// Words maps words used in reports to their meaning in the library's code.
	Words map[string]string `json:"words,omitempty"`
	// Declarations selects the advice in warnings. Set it to "none" if the library's authors
	// cannot edit this Program. The default is "go".
	Declarations string `json:"declarations,omitempty"`
}

// Semantics describes the library's design. Its fields are documented in docs/integration-reference.md.
type Semantics struct {
	Configuration string `json:"configuration,omitempty"`
	// If Writes is "before_next_input", [Server.Sync] is not needed, and messages are held until the
	// write is durable.
	Writes              string   `json:"writes,omitempty"`
	Acknowledgement     string   `json:"acknowledgement,omitempty"`
	Links               string   `json:"links,omitempty"`
	RemovedServer       string   `json:"removed_server,omitempty"`
	ConfirmsAnswers     bool     `json:"confirms_answers,omitempty"`
	RemovedLeaderStays  bool     `json:"removed_leader_stays,omitempty"`
	StepsDownAsEtcd     bool     `json:"steps_down_as_etcd,omitempty"`
	AnswersEveryRequest bool     `json:"answers_every_request,omitempty"`
	Notices             []string `json:"notices,omitempty"`
	// Deviations maps each rule that the library is allowed to break to the reason why.
	Deviations map[string]string `json:"deviations,omitempty"`
}

const (
	// defaultTick is the length of a tick if the run chooses the election timeout.
	defaultTick = 100 * time.Millisecond
	// fixedElectionTicks divides a fixed election timeout. With coarser ticks, servers whose
	// timeouts differ little would campaign at the same time, again and again.
	fixedElectionTicks = 40
	// collectBytes is how much is allocated between two garbage collections.
	collectBytes = 16 << 20
	// serversPerProcess limits the memory that stopped servers hold.
	serversPerProcess = 70
)

// Main handles requests from wavetank until the input ends, and then exits the process.
func Main(p Program) {
	if err := p.serve(pipe.Standard()); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
	os.Exit(0)
}

func (p *Program) serve(conn *pipe.Conn) error {
	if err := bubble.Prepare(); err != nil {
		return err
	}
	defer conn.Flush()
	servers := map[uint64]*Server{}
	var in input
	for {
		if err := conn.Read(&in); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		if in.Stop {
			delete(servers, in.Server)
			continue
		}
		if in.Start != nil {
			servers[in.Server] = newServer(p, in.Start, conn)
		}
		server, ok := servers[in.Server]
		if !ok {
			return errors.New("the input names a server that has not started")
		}
		a := server.answer(&in)
		var line any = a
		if in.Start != nil {
			line = p.declare(a, in.Start)
		}
		if err := conn.Write(line); err != nil {
			return err
		}
		bubble.Collect(collectBytes)
	}
}

func (p *Program) tick() time.Duration {
	if p.ElectionTimeout == 0 {
		return defaultTick
	}
	return p.ElectionTimeout / fixedElectionTicks
}

func (p *Program) declare(a *answer, from *start) *declaration {
	d := &declaration{
		answer:            a,
		Program:           p,
		Supports:          []string{"limits", "incarnation", "take_snapshot", "preempt"},
		OwnSnapshots:      true,
		ServersPerProcess: serversPerProcess,
	}
	// Only the starts by which wavetank reads the declarations lack limits. Other answers are part
	// of the hash of a run, which must not depend on what reports show.
	if from.Limits == nil {
		d.Vocabulary = &Vocabulary{}
		if p.Vocabulary != nil {
			*d.Vocabulary = *p.Vocabulary
		}
		d.Vocabulary.Declarations = cmp.Or(d.Vocabulary.Declarations, "go")
		d.Supports = append(d.Supports, "threads")
	}
	if p.Reads {
		d.Supports = append(d.Supports, "read")
	}
	if p.ElectionTimeout != 0 {
		d.ElectionTicks = fixedElectionTicks
	}
	return d
}
