// Package raft is a solution of lab 3: elections, replication, persistence and snapshots.
package raft

import (
	"bytes"
	"math/rand"
	"sync"
	"sync/atomic"
	"time"

	"6.5840/labgob"
	"6.5840/labrpc"
	"6.5840/raftapi"
	tester "6.5840/tester1"
)

const (
	heartbeatInterval  = 100 * time.Millisecond
	minElectionTimeout = 400 * time.Millisecond
	tickInterval       = 20 * time.Millisecond

	nobody = -1
)

type role int

const (
	follower role = iota
	candidate
	leader
)

type LogEntry struct {
	Term    int
	Command interface{}
}

// Raft is a single peer.
type Raft struct {
	mu        sync.Mutex
	peers     []*labrpc.ClientEnd
	persister *tester.Persister
	me        int
	dead      int32

	// Persistent state. log[0] stands for the last entry of the snapshot.
	currentTerm       int
	votedFor          int
	log               []LogEntry
	lastIncludedIndex int
	snapshot          []byte

	// Volatile state.
	role        role
	commitIndex int
	lastApplied int
	electionAt  time.Time

	// Volatile state of a leader.
	nextIndex   []int
	matchIndex  []int
	heartbeatAt time.Time

	applyCh   chan raftapi.ApplyMsg
	applyCond *sync.Cond
}

// ---- The log

func (rf *Raft) lastIndex() int {
	return rf.lastIncludedIndex + len(rf.log) - 1
}

func (rf *Raft) termAt(index int) int {
	return rf.log[index-rf.lastIncludedIndex].Term
}

// entriesFrom returns a copy of the log from index on.
func (rf *Raft) entriesFrom(index int) []LogEntry {
	return append([]LogEntry(nil), rf.log[index-rf.lastIncludedIndex:]...)
}

// ---- Persistence

func (rf *Raft) persist() {
	w := new(bytes.Buffer)
	e := labgob.NewEncoder(w)
	e.Encode(rf.currentTerm)
	e.Encode(rf.votedFor)
	e.Encode(rf.lastIncludedIndex)
	e.Encode(rf.log)
	rf.persister.Save(w.Bytes(), rf.snapshot)
}

func (rf *Raft) readPersist(data []byte) {
	if len(data) == 0 {
		return
	}
	d := labgob.NewDecoder(bytes.NewBuffer(data))
	var currentTerm, votedFor, lastIncludedIndex int
	var log []LogEntry
	if d.Decode(&currentTerm) != nil || d.Decode(&votedFor) != nil ||
		d.Decode(&lastIncludedIndex) != nil || d.Decode(&log) != nil {
		panic("raft: cannot decode the persistent state")
	}
	rf.currentTerm = currentTerm
	rf.votedFor = votedFor
	rf.lastIncludedIndex = lastIncludedIndex
	rf.log = log
	rf.snapshot = rf.persister.ReadSnapshot()
	rf.commitIndex = lastIncludedIndex
}

func (rf *Raft) PersistBytes() int {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	return rf.persister.RaftStateSize()
}

// ---- The service's side

// GetState returns the current term, and whether this peer believes that it leads.
func (rf *Raft) GetState() (int, bool) {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	return rf.currentTerm, rf.role == leader
}

// Start begins agreement on a command, and returns at once.
func (rf *Raft) Start(command interface{}) (int, int, bool) {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	if rf.role != leader {
		return -1, rf.currentTerm, false
	}
	rf.log = append(rf.log, LogEntry{Term: rf.currentTerm, Command: command})
	rf.persist()
	rf.matchIndex[rf.me] = rf.lastIndex()
	rf.advanceCommitIndex()
	rf.broadcast()
	return rf.lastIndex(), rf.currentTerm, true
}

func (rf *Raft) Kill() {
	atomic.StoreInt32(&rf.dead, 1)
	rf.mu.Lock()
	defer rf.mu.Unlock()
	rf.applyCond.Broadcast()
}

func (rf *Raft) killed() bool {
	return atomic.LoadInt32(&rf.dead) == 1
}

// applier is the only sender on applyCh. It sends without the lock, since the service may call Snapshot.
func (rf *Raft) applier() {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	for !rf.killed() {
		var msg raftapi.ApplyMsg
		switch {
		case rf.lastApplied < rf.lastIncludedIndex:
			msg = rf.snapshotMsg()
			rf.lastApplied = rf.lastIncludedIndex
		case rf.lastApplied < rf.commitIndex:
			rf.lastApplied++
			msg = rf.commandMsg(rf.lastApplied)
		default:
			rf.applyCond.Wait()
			continue
		}
		rf.mu.Unlock()
		rf.applyCh <- msg
		rf.mu.Lock()
	}
}

func (rf *Raft) commandMsg(index int) raftapi.ApplyMsg {
	return raftapi.ApplyMsg{
		CommandValid: true,
		Command:      rf.log[index-rf.lastIncludedIndex].Command,
		CommandIndex: index,
	}
}

func (rf *Raft) snapshotMsg() raftapi.ApplyMsg {
	return raftapi.ApplyMsg{
		SnapshotValid: true,
		Snapshot:      rf.snapshot,
		SnapshotTerm:  rf.log[0].Term,
		SnapshotIndex: rf.lastIncludedIndex,
	}
}

func (rf *Raft) commitUpTo(index int) {
	if index > rf.commitIndex {
		rf.commitIndex = index
		rf.applyCond.Signal()
	}
}

// ---- Roles and timers

func (rf *Raft) resetElectionTimer() {
	jitter := time.Duration(rand.Int63n(int64(minElectionTimeout)))
	rf.electionAt = time.Now().Add(minElectionTimeout + jitter)
}

// observeTerm makes this peer a follower if term is newer than its own.
func (rf *Raft) observeTerm(term int) {
	if term <= rf.currentTerm {
		return
	}
	if rf.role == leader {
		rf.resetElectionTimer()
	}
	rf.role = follower
	rf.currentTerm = term
	rf.votedFor = nobody
	rf.persist()
}

func (rf *Raft) ticker() {
	for !rf.killed() {
		rf.mu.Lock()
		now := time.Now()
		if rf.role == leader && !now.Before(rf.heartbeatAt) {
			rf.broadcast()
		} else if rf.role != leader && !now.Before(rf.electionAt) {
			rf.startElection()
		}
		rf.mu.Unlock()
		time.Sleep(tickInterval)
	}
}

// ---- Elections

type RequestVoteArgs struct {
	Term         int
	CandidateId  int
	LastLogIndex int
	LastLogTerm  int
}

type RequestVoteReply struct {
	Term        int
	VoteGranted bool
}

func (rf *Raft) RequestVote(args *RequestVoteArgs, reply *RequestVoteReply) {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	rf.observeTerm(args.Term)
	reply.Term = rf.currentTerm
	if args.Term < rf.currentTerm {
		return
	}
	if rf.votedFor != nobody && rf.votedFor != args.CandidateId {
		return
	}
	if !rf.isUpToDate(args.LastLogIndex, args.LastLogTerm) {
		return
	}
	rf.votedFor = args.CandidateId
	rf.persist()
	rf.resetElectionTimer()
	reply.VoteGranted = true
}

// isUpToDate reports whether a log that ends so is at least as new as this peer's.
func (rf *Raft) isUpToDate(index, term int) bool {
	myTerm := rf.termAt(rf.lastIndex())
	return term > myTerm || term == myTerm && index >= rf.lastIndex()
}

func (rf *Raft) startElection() {
	rf.role = candidate
	rf.currentTerm++
	rf.votedFor = rf.me
	rf.persist()
	rf.resetElectionTimer()

	args := &RequestVoteArgs{
		Term:         rf.currentTerm,
		CandidateId:  rf.me,
		LastLogIndex: rf.lastIndex(),
		LastLogTerm:  rf.termAt(rf.lastIndex()),
	}
	votes := 1
	for server := range rf.peers {
		if server != rf.me {
			go rf.askForVote(server, args, &votes)
		}
	}
}

// askForVote counts in votes, which the lock protects.
func (rf *Raft) askForVote(server int, args *RequestVoteArgs, votes *int) {
	var reply RequestVoteReply
	if !rf.peers[server].Call("Raft.RequestVote", args, &reply) {
		return
	}
	rf.mu.Lock()
	defer rf.mu.Unlock()
	rf.observeTerm(reply.Term)
	if rf.role != candidate || rf.currentTerm != args.Term || !reply.VoteGranted {
		return
	}
	*votes++
	if *votes > len(rf.peers)/2 {
		rf.becomeLeader()
	}
}

func (rf *Raft) becomeLeader() {
	rf.role = leader
	for server := range rf.peers {
		rf.nextIndex[server] = rf.lastIndex() + 1
		rf.matchIndex[server] = 0
	}
	rf.matchIndex[rf.me] = rf.lastIndex()
	rf.broadcast()
}

// ---- Replication

type AppendEntriesArgs struct {
	Term         int
	LeaderId     int
	PrevLogIndex int
	PrevLogTerm  int
	Entries      []LogEntry
	LeaderCommit int
}

type AppendEntriesReply struct {
	Term    int
	Success bool
	// For backing up quickly: the term of the conflicting entry, or 0, and where to go on.
	XTerm  int
	XIndex int
}

func (rf *Raft) AppendEntries(args *AppendEntriesArgs, reply *AppendEntriesReply) {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	rf.observeTerm(args.Term)
	reply.Term = rf.currentTerm
	if args.Term < rf.currentTerm {
		return
	}
	rf.role = follower
	rf.resetElectionTimer()

	if args.PrevLogIndex > rf.lastIndex() {
		reply.XIndex = rf.lastIndex() + 1
		return
	}
	// What the snapshot covers is committed, so it matches.
	if args.PrevLogIndex > rf.lastIncludedIndex && rf.termAt(args.PrevLogIndex) != args.PrevLogTerm {
		reply.XTerm = rf.termAt(args.PrevLogIndex)
		reply.XIndex = args.PrevLogIndex
		for reply.XIndex-1 > rf.lastIncludedIndex && rf.termAt(reply.XIndex-1) == reply.XTerm {
			reply.XIndex--
		}
		return
	}

	for i, entry := range args.Entries {
		index := args.PrevLogIndex + 1 + i
		if index <= rf.lastIncludedIndex {
			continue
		}
		if index > rf.lastIndex() || rf.termAt(index) != entry.Term {
			rf.log = append(rf.log[:index-rf.lastIncludedIndex], args.Entries[i:]...)
			rf.persist()
			break
		}
	}
	rf.commitUpTo(min(args.LeaderCommit, args.PrevLogIndex+len(args.Entries)))
	reply.Success = true
}

func (rf *Raft) broadcast() {
	rf.heartbeatAt = time.Now().Add(heartbeatInterval)
	for server := range rf.peers {
		if server != rf.me {
			rf.replicateTo(server)
		}
	}
}

// replicateTo sends a peer what it lacks. The caller holds the lock, and leads.
func (rf *Raft) replicateTo(server int) {
	if rf.nextIndex[server] <= rf.lastIncludedIndex {
		go rf.sendSnapshot(server, rf.snapshotArgs())
	} else {
		go rf.sendEntries(server, rf.appendArgs(server))
	}
}

func (rf *Raft) appendArgs(server int) *AppendEntriesArgs {
	prev := rf.nextIndex[server] - 1
	return &AppendEntriesArgs{
		Term:         rf.currentTerm,
		LeaderId:     rf.me,
		PrevLogIndex: prev,
		PrevLogTerm:  rf.termAt(prev),
		Entries:      rf.entriesFrom(prev + 1),
		LeaderCommit: rf.commitIndex,
	}
}

func (rf *Raft) sendEntries(server int, args *AppendEntriesArgs) {
	var reply AppendEntriesReply
	if !rf.peers[server].Call("Raft.AppendEntries", args, &reply) {
		return
	}
	rf.mu.Lock()
	defer rf.mu.Unlock()
	rf.observeTerm(reply.Term)
	if rf.role != leader || rf.currentTerm != args.Term {
		return
	}
	if reply.Success {
		rf.recordMatch(server, args.PrevLogIndex+len(args.Entries))
		return
	}
	if args.PrevLogIndex != rf.nextIndex[server]-1 {
		return // an answer to an older request
	}
	next := max(rf.backUp(args, &reply), rf.matchIndex[server]+1)
	if next < rf.nextIndex[server] {
		rf.nextIndex[server] = next
		rf.replicateTo(server)
	}
}

// backUp returns the index to try after a refusal.
func (rf *Raft) backUp(args *AppendEntriesArgs, reply *AppendEntriesReply) int {
	if reply.XTerm != 0 {
		for index := args.PrevLogIndex - 1; index > rf.lastIncludedIndex; index-- {
			if rf.termAt(index) == reply.XTerm {
				return index + 1
			}
		}
	}
	return reply.XIndex
}

func (rf *Raft) recordMatch(server, index int) {
	rf.matchIndex[server] = max(rf.matchIndex[server], index)
	rf.nextIndex[server] = max(rf.nextIndex[server], index+1)
	rf.advanceCommitIndex()
}

func (rf *Raft) advanceCommitIndex() {
	for index := rf.lastIndex(); index > rf.commitIndex && rf.termAt(index) == rf.currentTerm; index-- {
		count := 0
		for _, match := range rf.matchIndex {
			if match >= index {
				count++
			}
		}
		if count > len(rf.peers)/2 {
			rf.commitUpTo(index)
			return
		}
	}
}

// ---- Snapshots

// Snapshot says that the service has a snapshot of everything up to and including index.
func (rf *Raft) Snapshot(index int, snapshot []byte) {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	if index <= rf.lastIncludedIndex {
		return
	}
	rf.compact(index, rf.termAt(index), snapshot)
	rf.persist()
}

// compact replaces the log up to index by a snapshot. Later entries stay if they follow it.
func (rf *Raft) compact(index, term int, snapshot []byte) {
	log := []LogEntry{{Term: term}}
	if index < rf.lastIndex() && rf.termAt(index) == term {
		log = append(log, rf.entriesFrom(index+1)...)
	}
	rf.log = log
	rf.lastIncludedIndex = index
	rf.snapshot = snapshot
}

type InstallSnapshotArgs struct {
	Term              int
	LeaderId          int
	LastIncludedIndex int
	LastIncludedTerm  int
	Data              []byte
}

type InstallSnapshotReply struct {
	Term int
}

func (rf *Raft) InstallSnapshot(args *InstallSnapshotArgs, reply *InstallSnapshotReply) {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	rf.observeTerm(args.Term)
	reply.Term = rf.currentTerm
	if args.Term < rf.currentTerm {
		return
	}
	rf.role = follower
	rf.resetElectionTimer()

	if args.LastIncludedIndex <= rf.commitIndex {
		return
	}
	rf.compact(args.LastIncludedIndex, args.LastIncludedTerm, args.Data)
	rf.persist()
	rf.commitUpTo(args.LastIncludedIndex)
}

func (rf *Raft) snapshotArgs() *InstallSnapshotArgs {
	return &InstallSnapshotArgs{
		Term:              rf.currentTerm,
		LeaderId:          rf.me,
		LastIncludedIndex: rf.lastIncludedIndex,
		LastIncludedTerm:  rf.log[0].Term,
		Data:              rf.snapshot,
	}
}

func (rf *Raft) sendSnapshot(server int, args *InstallSnapshotArgs) {
	var reply InstallSnapshotReply
	if !rf.peers[server].Call("Raft.InstallSnapshot", args, &reply) {
		return
	}
	rf.mu.Lock()
	defer rf.mu.Unlock()
	rf.observeTerm(reply.Term)
	if rf.role != leader || rf.currentTerm != args.Term {
		return
	}
	rf.recordMatch(server, args.LastIncludedIndex)
}

// Make creates a peer, and starts its goroutines.
func Make(peers []*labrpc.ClientEnd, me int,
	persister *tester.Persister, applyCh chan raftapi.ApplyMsg) raftapi.Raft {
	rf := &Raft{
		peers:      peers,
		persister:  persister,
		me:         me,
		votedFor:   nobody,
		log:        []LogEntry{{}},
		nextIndex:  make([]int, len(peers)),
		matchIndex: make([]int, len(peers)),
		applyCh:    applyCh,
	}
	rf.applyCond = sync.NewCond(&rf.mu)
	rf.readPersist(persister.ReadRaftState())
	rf.resetElectionTimer()

	go rf.ticker()
	go rf.applier()
	return rf
}
