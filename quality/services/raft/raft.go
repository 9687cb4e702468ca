//go:build wavetank

package main

// This file has elections, replication and snapshots, as in Figures 2 and 13 of the Raft paper. Its methods
// need the member's lock. No message leaves before the state is synced.

import (
	"log"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"wavetank/facts"
)

const (
	heartbeatInterval    = 200 * time.Millisecond
	electionTimeout      = time.Second
	maxEntriesPerMessage = 16
)

type kind string

const (
	// A member that refuses its vote does not reply.
	requestVote kind = "RequestVote"
	vote        kind = "Vote"
	// The reply to these two is holds or rewind.
	appendEntries   kind = "AppendEntries"
	installSnapshot kind = "InstallSnapshot"
	holds           kind = "Holds"
	rewind          kind = "Rewind"
)

type message struct {
	Kind           kind
	From, To, Term uint64
	// Index and LogTerm identify a candidate's last entry, or the entry before Entries. A reply has the index
	// up to which the logs agree.
	Index, LogTerm uint64    `json:",omitempty"`
	Commit         uint64    `json:",omitempty"`
	Entries        []entry   `json:",omitempty"`
	Snapshot       *snapshot `json:",omitempty"`
}

// promise is called by both the sender and the receiver, so they report the same one.
func (m message) promise() facts.Promise {
	p := facts.Promise{Term: m.Term}
	switch m.Kind {
	case requestVote:
		p.Vote = facts.ID(m.From)
	case vote:
		p.Vote = facts.ID(m.To)
	case holds:
		p.Holds = m.Index
	}
	return p
}

func (e entry) fact() facts.Entry {
	return facts.Entry{Index: e.Index, Term: e.Term, Digest: facts.Digest(0, []byte(e.Key+"="+e.Value))}
}

type raft struct {
	storage
	facts    reporter
	transmit func(message)
	role     facts.Role
	// deadline is when a leader sends heartbeats, and any other member campaigns.
	deadline time.Time
	voters   map[uint64]bool
	// next and matched are a leader's, by member.
	next, matched map[uint64]uint64
	// The entries up to commit are applied to values.
	commit uint64
	values map[string]string
	// clients wait for their entries.
	clients map[entry]chan string
}

func start(name string, reporter reporter, transmit func(message)) *raft {
	r := &raft{storage: openStorage(name), facts: reporter, transmit: transmit, role: facts.Follower}
	r.clients = map[entry]chan string{}
	started := facts.Start{
		ID: facts.ID(id), Term: r.Term, Vote: facts.ID(r.Vote),
		SnapshotIndex: r.snapshot.Index, SnapshotTerm: r.snapshot.Term, InMemory: r.file == nil,
	}
	for index := r.snapshot.Index + 1; index <= r.last; index++ {
		started.Entries = append(started.Entries, r.log[index].fact())
	}
	r.facts.Started(started)
	r.facts.Members(configuration())
	r.restore()
	r.delayElection()
	return r
}

// configuration never changes. Each member lists itself first.
func configuration() facts.Members {
	voters := []string{facts.ID(id)}
	for _, peer := range peers {
		voters = append(voters, facts.ID(peer))
	}
	if id == 1 && has("lists-a-stranger") {
		voters = append(voters, "stranger")
	}
	return facts.Members{Voters: voters}
}

func majority() int { return int(size/2 + 1) }

func (r *raft) delayElection() {
	r.deadline = time.Now().Add(electionTimeout + rand.N(electionTimeout))
}

func (r *raft) tick() {
	switch {
	case time.Now().Before(r.deadline):
	case r.role == facts.Leader:
		r.replicate()
	default:
		r.campaign()
	}
}

func (r *raft) send(to uint64, m message) {
	m.From, m.To, m.Term = id, to, r.Term
	r.sync()
	r.facts.Promised(m.promise())
	if to == id {
		r.receive(m)
	} else {
		r.transmit(m)
	}
}

func (r *raft) receive(m message) {
	r.facts.Arrived(facts.ID(m.From), m.promise())
	isFromLeader := m.Kind == appendEntries || m.Kind == installSnapshot
	if r.Term < m.Term || m.Term < r.Term && isFromLeader && has("follows-old-leader") {
		r.transition(hardState{Term: m.Term}, facts.Follower)
	}
	if m.Term < r.Term {
		if isFromLeader {
			r.send(m.From, message{Kind: rewind, Index: r.commit})
		}
		return
	}
	if isFromLeader {
		state := r.hardState
		if has("clears-vote") {
			state.Vote = 0
		}
		r.transition(state, facts.Follower)
		r.delayElection()
	}
	switch {
	case m.Kind == requestVote:
		r.vote(m)
	case m.Kind == vote && r.role == facts.Candidate:
		r.countVote(m.From)
	case m.Kind == appendEntries:
		r.send(m.From, r.accept(m))
	case m.Kind == installSnapshot:
		if r.commit < m.Snapshot.Index {
			r.saveSnapshot(m.Snapshot)
			r.restore()
		}
		r.send(m.From, message{Kind: holds, Index: m.Snapshot.Index})
	case m.Kind == holds && r.role == facts.Leader:
		r.countCopy(m.From, m.Index)
	case m.Kind == rewind && r.role == facts.Leader && m.Index+1 < r.next[m.From]:
		r.next[m.From] = m.Index + 1
		r.sendEntries(m.From)
	}
}

func (r *raft) transition(state hardState, role facts.Role) {
	r.facts.State(state.Term, facts.ID(state.Vote), role)
	if state != r.hardState {
		r.write(record{State: &state})
	}
	if r.role == facts.Leader {
		r.delayElection()
	}
	r.role = role
}

func (r *raft) campaign() {
	r.transition(hardState{Term: r.Term + 1, Vote: id}, facts.Candidate)
	r.voters = map[uint64]bool{}
	lastTerm, _ := r.termAt(r.last)
	for _, peer := range peers {
		r.send(peer, message{Kind: requestVote, Index: r.last, LogTerm: lastTerm})
	}
	r.delayElection()
	r.send(id, message{Kind: vote})
}

func (r *raft) vote(m message) {
	lastTerm, _ := r.termAt(r.last)
	isUpToDate := lastTerm < m.LogTerm || lastTerm == m.LogTerm && r.last <= m.Index || has("elects-any-log")
	if isUpToDate && (r.Vote == 0 || r.Vote == m.From) {
		r.transition(hardState{Term: r.Term, Vote: m.From}, facts.Follower)
		r.send(m.From, message{Kind: vote})
		r.delayElection()
	}
}

func (r *raft) countVote(voter uint64) {
	r.voters[voter] = true
	if len(r.voters) < majority() && !has("minority-elects") {
		return
	}
	r.transition(r.hardState, facts.Leader)
	r.next, r.matched = map[uint64]uint64{}, map[uint64]uint64{}
	for member := uint64(1); member <= size; member++ {
		r.next[member], r.matched[member] = r.last+1, 0
	}
	// Only an entry of its own term can commit the earlier ones (§3.6.2).
	r.propose("", "")
}

// propose needs a leader. The channel gets the key's value once the entry is applied.
func (r *raft) propose(key, value string) <-chan string {
	e := entry{Index: r.last + 1, Term: r.Term, Key: key, Value: value}
	result := make(chan string, 1)
	r.clients[e] = result
	r.append(e)
	r.replicate()
	// The leader's own copy counts like any other, so it is a promise too.
	r.send(id, message{Kind: holds, Index: e.Index})
	return result
}

func (r *raft) append(e entry) {
	r.facts.Appended(e.fact())
	r.write(record{Entry: &e})
}

func (r *raft) replicate() {
	for _, peer := range peers {
		r.sendEntries(peer)
	}
	r.deadline = time.Now().Add(heartbeatInterval)
}

func (r *raft) sendEntries(peer uint64) {
	previous := r.next[peer] - 1
	term, isKnown := r.termAt(previous)
	if !isKnown {
		r.send(peer, message{Kind: installSnapshot, Snapshot: &r.snapshot})
		return
	}
	m := message{Kind: appendEntries, Index: previous, LogTerm: term, Commit: r.commit}
	for index := previous + 1; index <= min(r.last, previous+maxEntriesPerMessage); index++ {
		m.Entries = append(m.Entries, r.log[index])
	}
	r.send(peer, m)
}

// accept takes a leader's entries, and returns the reply. All logs agree up to the commit index.
func (r *raft) accept(m message) message {
	if has("commits-unchecked") {
		r.commitTo(min(m.Commit, r.last))
	}
	if m.Index < r.snapshot.Index {
		return message{Kind: holds, Index: r.commit}
	}
	term, isKnown := r.termAt(m.Index)
	if !isKnown && !has("accepts-gaps") || isKnown && term != m.LogTerm && !has("ignores-previous-term") {
		return message{Kind: rewind, Index: r.commit}
	}
	for _, e := range m.Entries {
		// A late message must not remove the entries that a newer one has brought.
		if term, isKnown := r.termAt(e.Index); isKnown && (term != e.Term || has("always-truncates")) {
			r.facts.Removed(e.Index)
			r.write(record{RemoveFrom: e.Index})
		}
		if r.last < e.Index {
			r.append(e)
		}
	}
	last := m.Index + uint64(len(m.Entries))
	r.commitTo(min(m.Commit, last))
	return message{Kind: holds, Index: last}
}

func (r *raft) countCopy(member, index uint64) {
	hasAdvanced := r.next[member] <= index
	r.next[member], r.matched[member] = max(r.next[member], index+1), max(r.matched[member], index)
	copies := slices.Sorted(maps.Values(r.matched))
	onMajority := copies[len(copies)-majority()]
	if term, _ := r.termAt(onMajority); term == r.Term {
		r.commitTo(onMajority)
	}
	if hasAdvanced && index < r.last {
		r.sendEntries(member)
	}
}

func (r *raft) commitTo(commit uint64) {
	if commit <= r.commit {
		return
	}
	r.facts.Committed(commit)
	for r.commit < commit {
		r.commit++
		e := r.log[r.commit]
		if e.Value != "" {
			r.values[e.Key] = e.Value
		}
		if client, isWaiting := r.clients[e]; isWaiting {
			client <- r.values[e.Key]
			delete(r.clients, e)
		}
	}
	if r.snapshot.Index+snapshotEntries <= commit {
		r.saveSnapshot(&snapshot{Index: commit, Term: r.log[commit].Term, Values: maps.Clone(r.values)})
		log.Print("took a snapshot")
	}
}

func (r *raft) saveSnapshot(s *snapshot) {
	r.facts.Snapshot(s.Index, s.Term)
	r.write(record{Snapshot: s})
}

func (r *raft) restore() {
	r.commit, r.values = r.snapshot.Index, map[string]string{}
	maps.Copy(r.values, r.snapshot.Values)
	if 0 < r.commit {
		log.Print("restored a snapshot")
	}
}
