// Package wavetank runs a Raft that has goroutines, timers and blocking calls in wavetank's
// simulator. It speaks the lines of docs/any-language.md; docs/go.md is its manual.
//
// An adapter calls [Main] with a function that starts the library on a [Server]. The Server is the
// library's disk and network.
//
// Each server lives in a bubble of Go's runtime, with a clock and random numbers of its own. One
// goroutine runs at a time, until it blocks, so an adapter in package main needs no locks. Only in
// the library may a goroutine also be held before a lock or a send. The server answers a line when
// all its goroutines are blocked. This takes small changes to the runtime, so the program must be
// built with `wavetank go build`.
//
// A stopped server's goroutines stay blocked for ever, and run no deferred calls, as in a crash.
// wavetank replaces the process from time to time, which frees their memory. So servers must not
// share state: those of one run may be in different processes.
package wavetank

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"wavetank/internal/bubble"
)

// A Raft is a running server of the library. Each call but Status has a goroutine of its own, and
// may block. A Raft may also implement [Reader], [Changer], [Transferer], [Campaigner] and
// [SnapshotTaker].
type Raft interface {
	// Status is called after each input, while all goroutines are blocked. It must not block:
	// see [Server.Try].
	Status() Status
	// Serve handles a message. It returns the reply, or nil if there is none.
	Serve(from ID, request *Message) *Message
	// Propose asks for a command in the log. It returns an error only if the command was not
	// appended and never will be. wavetank learns all other outcomes from the log.
	Propose(command string) error
}

// A Reader serves reads without the log. Its program sets [Program.Reads].
type Reader interface {
	// Read returns the index that must be applied before the read is served.
	Read() (index uint64, err error)
}

// A Changer supports membership changes. Its program sets [Program.MembersChange].
type Changer interface {
	// Change asks for a membership change. An error that comes at once is a refusal. Each entry
	// that carries it out must be written with [Entry.Change].
	Change(Change) error
}

// A Transferer supports leadership transfers.
type Transferer interface {
	// Transfer asks for another leader. An error that comes at once is a refusal.
	Transfer(to ID) error
}

// A Campaigner starts an election on request.
type Campaigner interface {
	// Campaign starts an election. An error that comes at once is a refusal.
	Campaign() error
}

// A SnapshotTaker takes a snapshot on request, so that the exam can ask about snapshots.
type SnapshotTaker interface {
	// TakeSnapshot takes a snapshot of all that is applied, and removes those entries from the
	// library's log. An error that comes at once is a refusal.
	TakeSnapshot() error
}

// An ID is the number of a server, from 1 on. Zero stands for no server.
type ID uint64

// A Role is what a server does in its term.
type Role string

// The roles of a server.
const (
	Follower     Role = "follower"
	PreCandidate Role = "pre-candidate"
	Candidate    Role = "candidate"
	Leader       Role = "leader"
)

// Status is what a server knows besides the contents of its disk.
type Status struct {
	Role   Role
	Leader ID     // zero if unknown
	Commit uint64 // the commit index
}

// A Program says how to start a library, and declares what the library can do.
type Program struct {
	// Start starts the library with the contents of the server's disk. It may block.
	Start func(*Server) (Raft, error) `json:"-"`
	// ElectionTimeout is the library's shortest election timeout, if that is fixed. Otherwise
	// leave it zero, and configure the library with [Server.ElectionTimeout].
	ElectionTimeout time.Duration `json:"-"`
	// Reads says that the Raft is a [Reader].
	Reads bool `json:"-"`
	// MembersChange says that the Raft is a [Changer].
	MembersChange bool `json:"members_change,omitempty"`
	// FoundingEntry makes wavetank start the founding members in term 1, with a no-op of term 1 as
	// entry 1. Do not bootstrap the library: give it this entry as its first configuration.
	FoundingEntry bool `json:"founding_entry,omitempty"`
	// LacksLearners says that all members are voters. Then no cluster begins with learners.
	LacksLearners bool `json:"lacks_learners,omitempty"`
	// LacksPersistence says that the library saves nothing yet. Then no server restarts, and the
	// adapter writes what the library has in memory.
	LacksPersistence bool `json:"lacks_persistence,omitempty"`
	// ClusterSizes are the numbers of founding voters that the library supports; nil means all.
	ClusterSizes []int `json:"cluster_sizes,omitempty"`
	// Moments names the coverage points of [Server.Reached].
	Moments []string `json:"moments,omitempty"`
	// Enforces names the rules whose warnings fail a run. docs/checks.md lists them.
	Enforces []string `json:"enforces,omitempty"`
	// Endures names the lasting faults of a minority that the library tolerates, such as
	// "hanging_disk". docs/reference.md lists them.
	Endures []string `json:"endures,omitempty"`
	// Semantics says where the library's design differs from etcd's.
	Semantics Semantics `json:"semantics"`
	// Vocabulary lets reports speak of the library in its own words.
	Vocabulary *Vocabulary `json:"-"`
}

// A Vocabulary says what the authors of a library call the things that reports speak of.
type Vocabulary struct {
	// LastServerIsZero says that n1 is their server 1, and the last one their server 0.
	LastServerIsZero bool `json:"last_server_is_zero,omitempty"`
	// Words has words of reports, each with what it means in their code.
	Words map[string]string `json:"words,omitempty"`
	// Declarations selects the advice in warnings. Set it to "none" if the library's authors
	// cannot edit this Program. The default is "go".
	Declarations string `json:"declarations,omitempty"`
}

// Semantics has the fields that docs/reference.md describes under this name.
type Semantics struct {
	Configuration string `json:"configuration,omitempty"`
	// With "before_next_input", a write needs no [Server.Sync], and messages wait for it.
	Writes              string   `json:"writes,omitempty"`
	Acknowledgement     string   `json:"acknowledgement,omitempty"`
	Links               string   `json:"links,omitempty"`
	RemovedServer       string   `json:"removed_server,omitempty"`
	NeverReusesIDs      bool     `json:"never_reuses_ids,omitempty"`
	CommitQuorum        string   `json:"commit_quorum,omitempty"`
	ConfirmsAnswers     bool     `json:"confirms_answers,omitempty"`
	RemovedLeaderStays  bool     `json:"removed_leader_stays,omitempty"`
	StepsDownAsEtcd     bool     `json:"steps_down_as_etcd,omitempty"`
	AnswersEveryRequest bool     `json:"answers_every_request,omitempty"`
	Notices             []string `json:"notices,omitempty"`
	// Deviations has a reason for each rule that the library may break.
	Deviations map[string]string `json:"deviations,omitempty"`
}

const (
	// defaultTick is the length of a tick if the run chooses the election timeout.
	defaultTick = 100 * time.Millisecond
	// fixedElectionTicks divides a fixed election timeout. With coarser ticks, servers whose
	// timeouts differ little would campaign at the same time, again and again.
	fixedElectionTicks = 40
	// serversPerProcess limits the memory that stopped servers hold.
	serversPerProcess = 70
	// maxLineBytes is wavetank's own limit.
	maxLineBytes = 64 << 20
	// bufferBytes is what a pipe usually holds.
	bufferBytes = 64 << 10
)

// Main answers wavetank until its input ends, and then exits.
func Main(p Program) {
	// The overlay turns os.Stdout into standard error, so that a library may print.
	answers := os.NewFile(1, "answers")
	if err := p.serve(os.Stdin, answers); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
	os.Exit(0)
}

func (p *Program) serve(questions io.Reader, answers io.Writer) error {
	if err := bubble.Prepare(); err != nil {
		return err
	}
	servers := map[uint64]*Server{}
	var in input
	var w writer
	unsent := bufio.NewWriterSize(answers, bufferBytes)
	defer unsent.Flush()
	lines := bufio.NewScanner(flushingReader{questions, unsent})
	lines.Buffer(make([]byte, bufferBytes), maxLineBytes)
	for lines.Scan() {
		if err := in.read(lines.Bytes()); err != nil {
			return fmt.Errorf("this program is not run by hand: try `wavetank exam %s` (%w)", os.Args[0], err)
		}
		if in.Stop {
			delete(servers, in.Server)
			continue
		}
		if in.Start != nil {
			servers[in.Server] = newServer(p, in.Start, unsent)
		}
		server, ok := servers[in.Server]
		if !ok {
			return errors.New("the input names a server that has not started")
		}
		w.line = unsent.AvailableBuffer()
		if a := server.answer(&in); in.Start != nil {
			w.value("", p.declare(a, in.Start))
		} else {
			w.answer(a)
		}
		if w.err != nil {
			return fmt.Errorf("the Note of a message cannot be written as JSON: %w", w.err)
		}
		w.raw("\n")
		if _, err := unsent.Write(w.line); err != nil {
			return fmt.Errorf("writing an answer: %w", err)
		}
		bubble.Collect()
	}
	return lines.Err()
}

// A flushingReader sends the answers so far before it waits for more input. Ticks often come
// together with another line. One write for both answers saves both processes a turn.
type flushingReader struct {
	questions io.Reader
	unsent    *bufio.Writer
}

func (r flushingReader) Read(buffer []byte) (int, error) {
	if err := r.unsent.Flush(); err != nil {
		return 0, fmt.Errorf("writing an answer: %w", err)
	}
	return r.questions.Read(buffer)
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
	// of the hash of a run, which must not depend on how reports are worded.
	if from.Limits == nil {
		d.Vocabulary = &Vocabulary{}
		if p.Vocabulary != nil {
			*d.Vocabulary = *p.Vocabulary
		}
		d.Vocabulary.Declarations = cmp.Or(d.Vocabulary.Declarations, "go")
	}
	if p.Reads {
		d.Supports = append(d.Supports, "read")
	}
	if p.ElectionTimeout != 0 {
		d.ElectionTicks = fixedElectionTicks
	}
	return d
}
