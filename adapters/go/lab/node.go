package lab

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"wavetank"
	"wavetank/internal/bubble"
	"wavetank/internal/preempt"
	"wavetank/lab/busy"
)

// The keys of the server's store, which hold the persister's bytes.
const (
	keyState    = "state"
	keySnapshot = "snapshot"
)

// keyWhole holds the last saved snapshot that covers more than its bytes say: see [coverage].
const keyWhole = "whole snapshot"

// deadlockTimeouts is how many election timeouts GetState may take.
const deadlockTimeouts = 20

// A node is one server of a solution.
type node struct {
	*wavetank.Server
	solution Solution
	shape    *shape

	once sync.Once
	peer peer // nil until Make has returned
	// startTerm is the term on the disk at the start.
	startTerm uint64
	isChecked bool // whether checkRecovery has run

	// unshown is the state at the last Save, until wavetank is told of it. A solution may save
	// twice in a row, and the first state need not be whole.
	unshown  *state
	savedBy  stack
	coverage coverage
	commit   uint64
	service  service

	asking     time.Time // when the running call of GetState began; zero if there is none
	leads      bool      // the last result of GetState
	ledTerm    uint64    // the last term in which it was the leader
	askedTerm  uint64    // the last term in which it has asked for votes
	leader     wavetank.ID
	leaderTerm uint64 // the term in which it has heard from leader
	proposing  token

	warnings []string // those of labgob that it has printed
}

// A state is the persistent state of Figure 2, as the solution has it in memory.
type state struct {
	term uint64
	vote wavetank.ID
	held []entry
}

func newNode(s *wavetank.Server, solution Solution, shape *shape) *node {
	s.SetTerm(max(s.Term(), shape.shownTerm(shape.firstTerm)), s.Vote())
	n := &node{Server: s, solution: solution, shape: shape, startTerm: s.Term(), proposing: newToken()}
	n.service.taking = newToken()
	saved := findSnapshot(s.Get(keySnapshot))
	end := saved.Position
	if whole := findSnapshot(s.Get(keyWhole)); whole.CommandIndex == saved.CommandIndex {
		end = max(end, whole.Position)
	}
	n.coverage.learn(saved, slices.Clone(s.Log()[:min(end, uint64(len(s.Log())))]))
	// Make is called with the next input. Some solutions campaign at once, but the answer to a
	// start has to show what is on the disk.
	bubble.WithExactTimers(func() { time.AfterFunc(time.Nanosecond, n.awaitPeer) })
	return n
}

// awaitPeer returns when Make has returned.
func (n *node) awaitPeer() {
	n.once.Do(func() {
		if n.Get(keyState) == nil && n.Term() != n.firstTerm() {
			n.Fatalf("a lab solution can only start from state that it saved itself")
		}
		savedInMake := false
		p, applyCh, err := n.solution.make(environment{
			servers:  len(n.Voters),
			me:       n.numberOf(n.ID),
			state:    n.Get(keyState),
			snapshot: n.Get(keySnapshot),
			call:     n.call,
			saved: func(state, snapshot []byte) {
				n.Put(keyState, state)
				n.Put(keySnapshot, snapshot)
				n.savedBy = callers()
				savedInMake = n.peer == nil
				if !savedInMake {
					n.unshown = n.inMemory()
				}
			},
		})
		if err != nil {
			n.Fatalf("%v", err)
		}
		n.peer = p
		if savedInMake {
			n.unshown = n.inMemory()
		}
		n.service.applied = n.savedSnapshot().CommandIndex
		go n.runService(applyCh)
	})
}

// numberOf returns the solution's number of a server: K for nK, and 0 for the last one.
func (n *node) numberOf(id wavetank.ID) int {
	return (slices.Index(n.Voters, id) + 1) % len(n.Voters)
}

// idOf returns zero for a number that is no server's, such as -1.
func (n *node) idOf(number int64) wavetank.ID {
	count := int64(len(n.Voters))
	if number < 0 || count <= number {
		return 0
	}
	return n.Voters[(number+count-1)%count]
}

func (n *node) savedSnapshot() snapshot {
	return n.coverage.whole(findSnapshot(n.Get(keySnapshot)))
}

// latestSnapshot returns the saved snapshot, or a later one that the service has taken. A solution
// may shorten its log immediately, and save both with its next write.
func (n *node) latestSnapshot() snapshot {
	saved := n.savedSnapshot()
	if taken := n.coverage.whole(n.service.taken); saved.Position < taken.Position {
		return taken
	}
	return saved
}

// firstTerm returns the term of a new server.
func (n *node) firstTerm() uint64 { return n.shape.shownTerm(n.shape.firstTerm) }

func (n *node) read(f field) reflect.Value {
	return f.in(reflect.ValueOf(n.peer))
}

func (n *node) termInMemory() uint64 {
	if n.peer == nil {
		return n.Term()
	}
	term, _ := integer(n.read(n.shape.term))
	return n.shape.shownTerm(term)
}

func (n *node) commitInMemory() uint64 {
	commit, _ := integer(n.read(n.shape.commit))
	commit -= n.shape.commitOffset
	if n.shape.commitIsRelative {
		commit += int64(n.savedSnapshot().Position)
	}
	return uint64(max(0, commit))
}

func (n *node) inMemory() *state { return n.inMemoryAfter(n.savedSnapshot()) }

// inMemoryAfter reads the state of a solution whose log follows this snapshot.
func (n *node) inMemoryAfter(last snapshot) *state {
	s := &state{term: n.termInMemory(), held: n.shape.entries(n.read(n.shape.log))}
	// Whichever term a dummy entry has, it must not be taken for a no-op.
	if n.shape.keepsDummy && last.Position != 0 && len(s.held) > 0 && s.held[0].position == 0 {
		s.held[0] = entry{}
	}
	n.coverage.compare(last, s.held)
	// Before the first term, the vote may have Go's zero value.
	if vote, ok := integer(n.read(n.shape.vote)); ok && s.term > n.firstTerm() {
		s.vote = n.idOf(vote - n.shape.voteOffset)
	}
	return s
}

// logInMemory returns the whole log that the solution works with, saved or not.
func (n *node) logInMemory() ([]wavetank.Entry, error) {
	held := n.inMemoryAfter(n.latestSnapshot()).held
	return n.shape.wholeLog(n.coverage.committed, n.latestSnapshot(), held)
}

// wholeLog returns the log that this state and the saved snapshot make up.
func (n *node) wholeLog(s *state) ([]wavetank.Entry, error) {
	return n.shape.wholeLog(n.coverage.committed, n.savedSnapshot(), s.held)
}

// Status implements [wavetank.Raft].
func (n *node) Status() wavetank.Status {
	defer busy.Reset()
	n.printWarnings()
	if n.peer == nil {
		return wavetank.Status{Role: wavetank.Follower}
	}
	n.askRole()
	if n.shape.savesNothing {
		n.unshown = n.inMemory()
	}
	n.showSaved()
	n.checkRecovery()
	n.checkApplied()

	role, leader := n.role()
	// Figure 2 lets an old request lower a follower's commit index, which does no harm.
	n.commit = max(n.commit, n.knownCommit(role))
	return wavetank.Status{Role: role, Leader: leader, Commit: n.commit}
}

// knownCommit returns the solution's commit index, or zero while that would mislead the checks.
func (n *node) knownCommit(role wavetank.Role) uint64 {
	log := n.Log()
	commit := n.commitInMemory()
	// Some solutions raise it for a snapshot before they save the snapshot.
	if uint64(len(log)) < commit || n.coverage.replaces(log, commit) {
		commit = 0
	}
	covered := min(n.savedSnapshot().Position, uint64(len(log)))
	// A snapshot may wait on applyCh until its server leads. That leader has counted no replicas.
	isInherited := commit <= covered && 0 < covered && log[covered-1].Term < n.Term()
	if role == wavetank.Leader && isInherited {
		return 0
	}
	// Other solutions leave it behind a snapshot until the next entry comes.
	return max(commit, covered)
}

// role returns the role in the saved term, and the leader of that term if it is known. GetState
// does not tell a candidate from a follower.
func (n *node) role() (wavetank.Role, wavetank.ID) {
	term := n.Term()
	// A solution may campaign without saving its own vote. That is then the bug to report.
	campaigns := n.Vote() == n.ID || n.askedTerm == term
	switch {
	case n.leads && n.ledTerm == term:
		return wavetank.Leader, n.ID
	case n.leaderTerm == term:
		return wavetank.Follower, n.leader
	case campaigns && n.startTerm < term && n.ledTerm < term:
		return wavetank.Candidate, 0
	}
	return wavetank.Follower, 0
}

// blockedGoroutines has a line for each place in the solution where a goroutine waits. A failed check
// ends this process, so the simulator cannot ask for them later.
func blockedGoroutines() string {
	var lines []string
	for _, thread := range preempt.Blocked() {
		state := thread.State
		if thread.WaitsForLock {
			state = "waiting for a lock"
		}
		frame := thread.Frames[0]
		lines = append(lines, fmt.Sprintf("\n%s: %s (%s)", state, frame.Function, frame.Location))
	}
	slices.Sort(lines)
	return strings.Join(slices.Compact(lines), "")
}

// askRole calls GetState, which may have to wait for the solution's lock.
func (n *node) askRole() {
	if !n.asking.IsZero() {
		// It may wait for a goroutine that is held.
		if n.IsPreempted() {
			n.asking = time.Now()
		}
		if waited := time.Since(n.asking); waited > deadlockTimeouts*n.ElectionTimeout {
			n.Failf(checkDeadlock, "GetState has not returned for %v. "+
				"Does a goroutine hold the lock while it sends on a channel, such as applyCh?%s", waited, blockedGoroutines())
		}
		return
	}
	n.asking = time.Now()
	n.Try(func() {
		term, leads := n.peer.GetState()
		n.leads = leads
		if leads {
			n.ledTerm = n.shape.shownTerm(int64(term))
		}
		n.asking = time.Time{}
	})
}

// showSaved tells wavetank what the solution has saved during this input.
func (n *node) showSaved() {
	if n.unshown == nil {
		return
	}
	log, err := n.wholeLog(n.unshown)
	if err != nil && n.shape.savesNothing {
		n.Failf(checkLog, "it has a log that %v", err)
	} else if err != nil {
		n.Failf(checkLog, "it saved a log that %v\nsaved in %v", err, n.savedBy)
	}
	n.SetTerm(n.unshown.term, n.unshown.vote)
	n.ReplaceLog(0, log...)
	if whole := n.savedSnapshot(); whole != findSnapshot(n.Get(keySnapshot)) {
		n.Put(keyWhole, whole.bytes())
	}
	if n.service.taken.Position <= n.savedSnapshot().Position {
		n.service.taken = snapshot{}
	}
	n.unshown = nil
}

// checkRecovery checks once that the solution has read all that it had in memory at its last Save.
func (n *node) checkRecovery() {
	if n.isChecked {
		return
	}
	n.isChecked = true
	advice := "Do persist and readPersist handle it, and does Make keep it?" + describeWarnings(n.warnings)
	s := n.inMemory()
	if s.term < n.Term() {
		n.Failf(checkRecovery, "after a restart it has term %d, but it had saved term %d. %s",
			n.shape.ownTerm(s.term), n.shape.ownTerm(n.Term()), advice)
	}
	if s.term == n.Term() && s.vote == 0 && n.Vote() != 0 {
		n.Failf(checkRecovery, "after a restart it has lost its vote in term %d. %s", n.shape.ownTerm(s.term), advice)
	}
	if log, err := n.wholeLog(s); err == nil && len(log) < len(n.Log()) {
		n.Failf(checkRecovery, "after a restart its log ends at %s, but it had saved %d entries. %s",
			n.shape.ownIndex(uint64(len(log))), len(n.Log()), advice)
	}
}
