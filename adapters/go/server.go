package wavetank

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"time"

	"wavetank/internal/bubble"
	"wavetank/internal/pipe"
	"wavetank/internal/preempt"
)

// A Server provides the disk, network and settings for one process of the library, from startup until
// it crashes. It may only be used by that process's goroutines.
type Server struct {
	ID ID
	// Voters and Learners are the founding members. Servers that join later are in neither list.
	Voters, Learners []ID
	// ElectionTimeout is the minimum election timeout in this run.
	ElectionTimeout time.Duration
	// HeartbeatInterval is the interval between heartbeats in this run.
	HeartbeatInterval time.Duration
	// Limits vary from run to run. Pass the library any of them that it supports.
	Limits Limits

	disk
	watch
	program *Program
	conn    *pipe.Conn // shared by all servers
	raft    Raft
	started chan struct{} // closed when raft is set

	goroutines *preempt.Goroutines

	calls    map[uint32]*Call // those that wait for a reply
	lastCall uint32

	role         Role // in the last answer
	openRequests int  // transfers and changes that a non-leader was asked for, and that have not returned

	instant    instant
	inputCount int    // how many inputs have come
	out        answer // to the present input
	// These channels are made outside the bubble, so its time stands still while it waits on them.
	inputs  chan *input
	answers chan *answer
}

// Limits are per-run settings that make a library's rare code paths run more often.
type Limits struct {
	MessageEntries   int  `json:"message_entries"`   // maximum entries per AppendEntries
	MessageBytes     int  `json:"message_bytes"`     // maximum command bytes per AppendEntries
	InflightMessages int  `json:"inflight_messages"` // maximum unanswered messages per follower
	PreVote          bool `json:"pre_vote"`
	CheckQuorum      bool `json:"check_quorum"`
	SnapshotEntries  int  `json:"snapshot_entries"` // entries between snapshots; 0 for the library's default
	KeptEntries      int  `json:"kept_entries"`     // entries kept after a snapshot; used with SnapshotEntries
}

// trialLimits are for the starts by which wavetank reads the declarations.
var trialLimits = Limits{MessageEntries: 2, MessageBytes: 64, InflightMessages: 8}

// callsPerIncarnation keeps the numbers of calls apart. A reply to a call from before a crash must
// not fit a new call.
const callsPerIncarnation = 10_000_000

// maxClockOffset bounds the difference between the clocks of two servers.
const maxClockOffset = 10 * 24 * time.Hour

func newServer(p *Program, from *start, conn *pipe.Conn) *Server {
	s := &Server{
		ID:                from.ID,
		Voters:            from.Voters,
		Learners:          from.Learners,
		ElectionTimeout:   time.Duration(from.ElectionTicks) * p.tick(),
		HeartbeatInterval: time.Duration(from.HeartbeatTicks) * p.tick(),
		Limits:            trialLimits,
		disk:              newDisk(from),
		watch:             watch{freshTerm: from.Term},
		program:           p,
		conn:              conn,
		lastCall:          from.Incarnation * callsPerIncarnation,
		inputs:            make(chan *input, 1),
		answers:           make(chan *answer, 1),
	}
	if from.Limits != nil {
		s.Limits = *from.Limits
	}
	// This goroutine calls Status, which must not block.
	bubble.Go(from.Seed, func() { bubble.Shielded(s.run) })
	return s
}

// answer passes an input into the bubble. The next input overwrites the answer.
func (s *Server) answer(in *input) *answer {
	s.inputs <- in
	return <-s.answers
}

// run is the first goroutine of the bubble.
func (s *Server) run() {
	s.started = make(chan struct{})
	s.calls = map[uint32]*Call{}
	s.goroutines = preempt.Watch()
	// Many libraries seed their generators with the time.
	time.Sleep(rand.N(maxClockOffset))
	for in := range s.inputs {
		bubble.NextInput(s.instant.next(in))
		s.inputCount++
		s.out = answer{Send: s.out.Send[:0]}
		s.handle(in)
		bubble.Wait()
		s.finishAnswer()
		s.answers <- &s.out
	}
}

// An instant names an input by when it comes, and so decides the order of goroutines during it.
//
// Requests do not count, and neither do the pieces in which time has passed. A scenario has no step
// for a request that was refused, and still has to go on as its run did.
type instant struct {
	ticks    uint64 // since the start
	arrivals uint64 // messages and durable writes since the last tick
}

// arrivalBits is the room for [instant.arrivals] in a key.
const arrivalBits = 20

// next moves on to this input, and returns its key.
func (i *instant) next(in *input) uint64 {
	switch {
	case in.Ticks > 0:
		*i = instant{ticks: i.ticks + uint64(in.Ticks)}
	case in.Durable != nil, in.Receive != nil:
		i.arrivals++
	}
	return i.ticks<<arrivalBits + i.arrivals
}

func (s *Server) handle(in *input) {
	switch {
	case in.Start != nil:
		go s.start()
	case in.Ticks > 0:
		time.Sleep(time.Duration(in.Ticks) * s.program.tick())
	case in.Durable != nil:
		s.finishWrite()
	case in.Receive != nil:
		s.receive(in.Receive.From, &in.Receive.Message.envelope)
	case in.Preempt != nil:
		s.goroutines.HoldAt(*in.Preempt)
	case in.Resume:
		s.goroutines.Resume()
	case in.Threads:
		s.out.Threads = preempt.Blocked()
	default:
		go s.request(*in, s.inputCount)
	}
}

func (s *Server) start() {
	raft, err := s.program.Start(s)
	if err != nil {
		s.Failf(Check{Name: "Start"}, "it cannot start: %v", err)
	}
	s.raft = raft
	close(s.started)
}

// request carries out what a client or an operator asks for. It may outlast its input, whose
// number tells whether the answer to it is still open.
func (s *Server) request(in input, number int) {
	growStack(0)
	<-s.started
	if s.role != Leader && (in.Transfer != 0 || in.Change != nil) {
		s.openRequests++
		defer func() { s.openRequests-- }()
	}
	err := s.dispatch(&in)
	if err == nil {
		return
	}
	reason := address.ReplaceAllString(err.Error(), "0x…")
	switch {
	case s.inputCount == number:
		s.out.Refuse = reason
	case in.Propose != nil:
		s.out.Refused = append(s.out.Refused, refusal{Command: *in.Propose, Reason: reason})
	case in.Read != nil:
		s.out.Reads = append(s.out.Reads, read{Read: *in.Read, Reason: reason})
	}
}

// growStack enlarges the stack of a new goroutine in one step, while it has few frames to copy.
// Otherwise it would grow several times within the library, for each message. The index only keeps
// the compiler from removing the frame.
//
//go:noinline
func growStack(index int) byte {
	var frame [5 << 10]byte
	return frame[index]
}

// address matches a pointer in the text of an error. Pointers differ between processes.
var address = regexp.MustCompile(`0x[0-9a-f]+`)

func (s *Server) dispatch(in *input) error {
	if in.Propose != nil {
		return s.raft.Propose(*in.Propose)
	}
	if r, ok := s.raft.(Reader); ok && in.Read != nil {
		index, err := r.Read()
		if err == nil {
			s.out.Reads = append(s.out.Reads, read{Read: *in.Read, Index: &index})
		}
		return err
	}
	if r, ok := s.raft.(Changer); ok && in.Change != nil {
		return r.Change(*in.Change)
	}
	if r, ok := s.raft.(Transferer); ok && in.Transfer != 0 {
		return r.Transfer(in.Transfer)
	}
	if r, ok := s.raft.(Campaigner); ok && in.Campaign {
		return r.Campaign()
	}
	if r, ok := s.raft.(SnapshotTaker); ok && in.TakeSnapshot {
		return r.TakeSnapshot()
	}
	return fmt.Errorf("the adapter has no method %s", in.method())
}

// method returns the signature of the method that an optional request needs.
func (in *input) method() string {
	switch {
	case in.Read != nil:
		return "Read() (uint64, error)"
	case in.Change != nil:
		return "Change(wavetank.Change) error"
	case in.Transfer != 0:
		return "Transfer(wavetank.ID) error"
	case in.Campaign:
		return "Campaign() error"
	case in.TakeSnapshot:
		return "TakeSnapshot() error"
	}
	return "for this input"
}

// idleTicks is what a server without any timer asks for.
const idleTicks = 1000

func (s *Server) finishAnswer() {
	status := s.status()
	s.role = status.Role
	s.out.Role = status.Role
	s.out.Pending = s.openRequests > 0 && !s.IsPreempted()
	s.out.Leader = status.Leader
	s.out.Commit = status.Commit
	if reporter, ok := s.raft.(ProgressReporter); ok && status.Role == Leader {
		s.out.Progress = slices.Clone(reporter.Progress())
		// They may come from a map, and each answer is a part of the run's hash.
		slices.SortFunc(s.out.Progress, func(a, b Progress) int { return cmp.Compare(a.To, b.To) })
	}
	s.out.News = s.goroutines.TakeNews()
	s.beginWrite(&s.out)

	s.out.Ticks = idleTicks
	if wait, ok := bubble.NextTimer(); ok {
		tick := s.program.tick()
		s.out.Ticks = max(1, int64((wait+tick-1)/tick))
	}
}

// IsPreempted reports whether one of the library's goroutines is currently preempted before a lock or
// a send. While it is, the adapter's own checks must not expect the library to meet deadlines.
func (s *Server) IsPreempted() bool { return s.goroutines.IsAnyHeld() }

// Reached records a hit on one of the coverage points in [Program.Moments].
func (s *Server) Reached(moment string) {
	if !slices.Contains(s.out.Reached, moment) {
		s.out.Reached = append(s.out.Reached, moment)
	}
}

// A Check is an adapter-defined check for a rule that wavetank cannot observe.
type Check struct {
	// Name is a capitalised word, such as ApplyOrder.
	Name string `json:"check"`
	// Invariant describes the condition that must always hold.
	Invariant string `json:"invariant,omitempty"`
}

// Failf fails the run, reporting a violation of the given check. It does not return.
func (s *Server) Failf(check Check, format string, args ...any) {
	// If wavetank has gone, the error cannot be reported.
	_ = s.conn.Write(map[string]failure{"fail": {check, fmt.Sprintf(format, args...)}})
	_ = s.conn.Flush()
	os.Exit(1)
}

// Fatalf is like [Server.Failf], for failures that do not need a named check.
func (s *Server) Fatalf(format string, args ...any) {
	s.Failf(Check{Name: "Assertion"}, format, args...)
}
