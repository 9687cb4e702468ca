package lab

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"wavetank/internal/bubble"
	"wavetank/lab/busy"
	"wavetank/lab/labrpc"
)

// A shape is what the trial has found out about a solution.
type shape struct {
	term, vote, log, commit field
	entry                   entryShape
	// firstTerm is the solution's term before the first election.
	firstTerm int64
	// voteOffset is what the solution adds to the number of the server that it votes for.
	voteOffset int64
	// commitOffset is -1 for a solution that counts its entries from zero, and 1 if its commit
	// index is that of the first entry that is not committed.
	commitOffset int64
	// commitIsRelative says that the solution counts its commit index from its snapshot.
	commitIsRelative bool
	// keepsDummy says that an entry stays in its log after a snapshot of all entries.
	keepsDummy      bool
	hasNoOps        bool
	electionTimeout time.Duration
	// savesNothing says that the solution does not call the persister yet. What it has in memory
	// then counts as saved.
	savesNothing bool
	// keepsLog says that its Snapshot does not shorten the log yet.
	keepsLog bool

	matchFields []matchField
	replyRule   string // what its replies to AppendEntries acknowledge, for -describe
	// hasUnreadableReplies says that it is unknown what its replies to AppendEntries acknowledge.
	hasUnreadableReplies bool

	warnings []string // of labgob
}

// maxFirstTerm is the highest term with which wavetank lets a new server start.
const maxFirstTerm = 1

// termOffset is the solution's number of a term minus wavetank's. It is zero whenever possible, so
// that reports show the solution's numbers.
func (s *shape) termOffset() int64 {
	return s.firstTerm - min(max(0, s.firstTerm), maxFirstTerm)
}

// shownTerm returns wavetank's number for a term of the solution.
func (s *shape) shownTerm(term int64) uint64 { return uint64(max(0, term-s.termOffset())) }

// indexOffset is the solution's index of an entry minus its position.
func (s *shape) indexOffset() int64 { return min(0, s.commitOffset) }

func (s *shape) String() string {
	const missing = "none yet"
	text := fmt.Sprintf(`term: %s, vote: %s, log: %s, commit index: %s
election timeout: about %v`, s.term.name, s.vote.name, cmp.Or(s.log.name, missing), cmp.Or(s.commit.name, missing), s.electionTimeout)
	if s.termOffset() != 0 {
		text += "\nYour terms begin at " + fmt.Sprint(s.firstTerm) + ". In reports, " + s.describeTerms() + "."
	}
	if s.indexOffset() != 0 {
		text += "\nYour log begins at index 0. Reports count from 1, as Start does, and add your own indexes."
	}
	if s.replyRule != "" {
		text += "\n" + s.replyRule
	}
	if s.hasUnreadableReplies {
		text += "\nYour replies to AppendEntries are not checked: no success field was recognised. " +
			"Tag a bool with `wavetank:\"success\"`, or an index with `wavetank:\"match\"`."
	}
	if s.savesNothing {
		text += "\nYour solution saves nothing yet, so it is tested without crashes or snapshots."
	}
	return text + describeWarnings(s.warnings) + "\n"
}

// entries reads a slice or a map of the solution's entries.
func (s *shape) entries(container reflect.Value) []entry {
	var all []entry
	for _, element := range elements(container) {
		var e entry
		// Only a dummy entry can be from before the first election.
		if term, ok := integer(s.entry.term.in(element)); ok && term > s.firstTerm {
			e.term = term - s.termOffset()
		}
		e.position, e.command = unlabel(s.entry.command.in(element))
		all = append(all, e)
	}
	return all
}

const (
	trialServers  = 3
	trialCommands = 5
	// batchedCommands is how many of them the leader has to send in one request: see replicate.
	batchedCommands = 3
	// trialPatience is how long the trial waits for anything.
	trialPatience = 10 * time.Second
	trialPoll     = 10 * time.Millisecond
	// usualElectionTimeout is assumed if the terms of lone servers do not grow, as with pre-votes.
	usualElectionTimeout = 500 * time.Millisecond
	// usualHeartbeat is the interval that the lab suggests.
	usualHeartbeat = 100 * time.Millisecond
)

// A trial runs a cluster of a solution without wavetank: first with all links cut, to see the
// election timeout, and then without faults, to see which fields behave like those of Figure 2.
// It has a bubble with a fixed seed, so each process finds the same.
type trial struct {
	peers     []peer
	connected bool
	leader    int // -1 if the solution has elected none
	hasSaved  bool
	applied   [trialServers]int64 // the last CommandIndex
	calls     []time.Time         // when the calls began that reached a server
	exchanges []exchange
	shape
}

func tryOut(solution Solution) (*shape, error) {
	if err := bubble.Prepare(); err != nil {
		return nil, err
	}
	t := new(trial)
	done := make(chan error)
	never := make(chan struct{})
	bubble.Go(1, func() {
		err := t.run(solution)
		bubble.Wait()
		busy.Reset()
		if err == nil {
			t.warnings = t.takeWarnings()
		}
		done <- err
		<-never
	})
	return &t.shape, <-done
}

func (t *trial) run(solution Solution) error {
	for me := range trialServers {
		p, applyCh, err := solution.make(environment{
			servers: trialServers,
			me:      me,
			saved:   func(_, _ []byte) { t.hasSaved = true },
			call:    t.call,
		})
		if err != nil {
			return err
		}
		if me == 0 {
			term, _ := p.GetState()
			t.firstTerm = int64(term)
		}
		t.peers = append(t.peers, p)
		go func() {
			for message := range applyCh.Seq() {
				if isSet(message, "CommandValid") {
					t.applied[me], _ = integer(message.FieldByName("CommandIndex"))
				}
			}
		}()
		// Some solutions seed their generators with the time.
		time.Sleep(7 * time.Millisecond)
	}

	// A solution that deadlocks must not stop the trial.
	finished := make(chan struct{})
	t.leader = -1
	t.electionTimeout = usualElectionTimeout
	go func() {
		t.measureElectionTimeout()
		t.connected = true
		t.replicate()
		t.electionTimeout = leaveRoomForHeartbeats(t.electionTimeout, t.calls)
		close(finished)
	}()
	select {
	case <-finished:
	case <-time.After(4 * trialPatience):
	}
	t.savesNothing = !t.hasSaved
	return t.recognise()
}

func (t *trial) call(to int, method string, args, reply any) bool {
	if !t.connected {
		time.Sleep(trialPoll)
		return false
	}
	t.calls = append(t.calls, bubble.ExactNow())
	encoded := labrpc.Marshall(args)
	time.Sleep(time.Millisecond)
	received, result := handle(t.peers[to], method, encoded)
	t.exchanges = append(t.exchanges, exchange{received, result})
	labrpc.Unmarshall(labrpc.Marshall(result.Interface()), reply)
	return true
}

func (t *trial) measureElectionTimeout() {
	var intervals []time.Duration
	var terms [trialServers]int
	var began [trialServers]time.Time
	// GetState may take long, if a candidate holds its lock while it waits for votes.
	for start := time.Now(); time.Since(start) < trialPatience; {
		time.Sleep(trialPoll)
		for i, p := range t.peers {
			term, _ := p.GetState()
			if term == terms[i] || int64(term) == t.firstTerm {
				continue
			}
			// The first election may begin at once.
			if !began[i].IsZero() {
				intervals = append(intervals, bubble.ExactNow().Sub(began[i]))
			}
			terms[i] = term
			began[i] = bubble.ExactNow()
		}
	}
	if len(intervals) > 0 {
		// wavetank expects no timeout to be longer than twice the shortest.
		t.electionTimeout = max(slices.Min(intervals), slices.Max(intervals)/2)
	}
}

// leaveRoomForHeartbeats raises an election timeout that is too near to the longest pause between
// calls. It does so no further than needed, since questions expect no election before this time.
func leaveRoomForHeartbeats(timeout time.Duration, calls []time.Time) time.Duration {
	var heartbeat time.Duration
	for i := 1; i < len(calls); i++ {
		heartbeat = max(heartbeat, calls[i].Sub(calls[i-1]))
	}
	// A longer pause was one without a leader.
	heartbeat = min(heartbeat, usualHeartbeat)
	return max(timeout, heartbeat*3/2)
}

// replicate waits for a leader, and lets it commit some commands.
func (t *trial) replicate() {
	for start := time.Now(); time.Since(start) < trialPatience; {
		time.Sleep(t.electionTimeout)
		leader := slices.IndexFunc(t.peers, func(p peer) bool {
			_, isLeader := p.GetState()
			return isLeader
		})
		if leader < 0 {
			continue
		}
		for i := range uint64(trialCommands) {
			// The last commands are sent late and together. A match index in the reply then differs
			// from the commit index, the old length of the log, and the number of entries.
			if i == trialCommands-batchedCommands {
				time.Sleep(2 * usualHeartbeat)
				t.connected = false
				time.AfterFunc(time.Millisecond, func() { t.connected = true })
			}
			t.peers[leader].Start(label(i+1, "trial"))
		}
		time.Sleep(time.Second)
		if _, isLeader := t.peers[leader].GetState(); isLeader {
			t.leader = leader
		}
		return
	}
}

const exampleLog = "log []struct{ Term int; Command any }"

// withRelatedFields adds the fields of log entries and of replies to those of a Raft.
func (t *trial) withRelatedFields(fields []field) []field {
	all := slices.Clone(fields)
	for _, f := range fields {
		if entry, isList := entryType(f.value); isList {
			all = append(all, fieldsOf(reflect.Zero(entry))...)
		}
	}
	for _, e := range t.exchanges {
		all = append(all, fieldsOf(e.reply)...)
	}
	return all
}

// recognise finds the fields in the leader, and by their names alone if there is none.
func (t *trial) recognise() error {
	model := t.peers[max(0, t.leader)]
	fields := fieldsOf(reflect.ValueOf(model))
	if err := checkTags(t.withRelatedFields(fields)); err != nil {
		return err
	}
	var missing []string
	find := func(s sought, example string, fits, behaves func(field) bool) field {
		f, ok := s.among(fields, fits, func(f field) bool { return t.leader >= 0 && behaves(f) })
		// The first part of the lab is about elections alone.
		comesLater := t.onlyElects() && (s.tag == soughtLog.tag || s.tag == soughtCommit.tag)
		if !ok && !comesLater {
			missing = append(missing, fmt.Sprintf("\t%s: %s", s.tag, s.whyMissing(fields, example)))
		}
		return f
	}
	holdsEntries := func(f field) bool {
		_, ok := entriesIn(f.value)
		return ok
	}

	t.term = find(soughtTerm, "currentTerm int", holdsInteger, t.behavesAsTerm)
	t.vote = find(soughtVote, "votedFor int", holdsInteger, t.behavesAsVote)
	t.log = find(soughtLog, exampleLog, holdsEntries, t.behavesAsLog)
	t.entry, _ = entriesIn(t.log.value)
	held := t.entries(t.log.value)
	length := int64(len(slices.DeleteFunc(held, func(e entry) bool { return e.term == 0 })))
	behavesAsCommit := func(f field) bool {
		n, ok := integer(f.value)
		return ok && (n == length || n == length-1)
	}
	// Without the log, it is unknown how a commit index behaves.
	if t.log.value.IsValid() {
		t.commit = find(soughtCommit, "commitIndex int", holdsInteger, behavesAsCommit)
	}
	if len(missing) > 0 {
		return fmt.Errorf("some fields were not recognised in the Raft struct or in your structs nested "+
			"up to %d levels inside it:\n%s", maxDepth-1, strings.Join(missing, "\n"))
	}
	if t.leader < 0 {
		return nil
	}

	if t.behavesAsVote(t.vote) {
		vote, _ := integer(t.vote.value)
		t.voteOffset = vote - int64(t.leader)
	}
	if commit, ok := integer(t.commit.value); behavesAsCommit(t.commit) || ok && commit == length+1 {
		t.commitOffset = commit - length
	}
	t.hasNoOps = length > trialCommands
	t.recogniseReply(length)
	if behavesAsCommit(t.commit) && t.applied[t.leader] > 0 && !t.savesNothing {
		t.trySnapshot(uint64(length))
	}
	return nil
}

// onlyElects reports whether the solution has neither saved nor applied anything.
func (t *trial) onlyElects() bool {
	return t.savesNothing && slices.Max(t.applied[:]) == 0
}

// trySnapshot finds out what a snapshot of the leader's whole log does to its fields.
func (t *trial) trySnapshot(length uint64) {
	leader := t.peers[t.leader]
	taker, ok := leader.(interface{ Snapshot(int, []byte) })
	if !ok {
		t.keepsLog = true
		return
	}
	entries := func() int { return len(elements(t.log.in(reflect.ValueOf(leader)))) }
	entriesBefore := entries()
	before, _ := integer(t.commit.value)
	index := t.applied[t.leader]
	go taker.Snapshot(int(index), snapshot{CommandIndex: uint64(index), Position: length}.bytes())
	time.Sleep(t.electionTimeout)
	after, _ := integer(t.commit.in(reflect.ValueOf(leader)))
	t.commitIsRelative = after < before
	t.keepsDummy = entries() == 1
	t.keepsLog = entries() == entriesBefore
}

// count returns in how many servers a field has a value.
func (t *trial) count(f field, value int64) int {
	count := 0
	for _, p := range t.peers {
		if n, ok := integer(f.in(reflect.ValueOf(p))); ok && n == value {
			count++
		}
	}
	return count
}

func (t *trial) behavesAsTerm(f field) bool {
	term, _ := t.peers[t.leader].GetState()
	return t.count(f, int64(term)) == trialServers
}

func (t *trial) behavesAsVote(f field) bool {
	vote, ok := integer(f.value)
	offset := vote - int64(t.leader)
	return ok && (offset == 0 || offset == 1) && t.count(f, vote) > trialServers/2
}

func (t *trial) behavesAsLog(f field) bool {
	entries, _ := entriesIn(f.value)
	commands := 0
	for _, element := range elements(f.value) {
		if position, _ := unlabel(entries.command.in(element)); position != 0 {
			commands++
		}
	}
	return commands == trialCommands
}
