package main

import (
	"io"
	"math/rand/v2"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// options are choices that the library leaves to an application. They need not be the same on all
// servers, so each start picks its own.
type options struct {
	isMonotonic       bool // the log store tolerates no gaps
	keepsState        bool // the state machine loads its snapshot by itself
	hidesPreVote      bool // in a run without pre-votes, the transport lacks them, and not the Config
	reloadsConfig     bool // the thresholds for snapshots are set after the start
	hasShortLease     bool // LeaderLeaseTimeout is half of the election timeout, as by default
	queuesHeartbeats  bool // the transport ignores the heartbeat handler
	readsByBarrier    bool
	passesPrevIndex   bool // a membership change names the configuration that it is meant for
	omitsSender       bool // a RequestVote has no ID and address in its header, as from an older version
	triesShortRestore bool // a leader calls Restore once, with an incomplete snapshot
	failingVoteWrite  int  // which write of a vote fails, counted from 1, or 0 for none
}

// rareOdds is the share of starts that use an option which displaces much other code: one in this many.
const rareOdds = 4

// maxFailingVoteWrite is low, since a process takes part in few elections. Each vote is two writes.
const maxFailingVoteWrite = 6

func (n *node) chooseOptions() options {
	// Questions expect the usual timing and messages, and costs must be comparable.
	if !n.addsDelays() {
		isEven := n.ID%2 == 0
		return options{keepsState: isEven, hidesPreVote: isEven, reloadsConfig: isEven}
	}
	return options{
		isMonotonic:       n.hasMonotonicStore(),
		keepsState:        rand.N(2) == 0,
		hidesPreVote:      rand.N(2) == 0,
		reloadsConfig:     rand.N(2) == 0,
		hasShortLease:     rand.N(2) == 0,
		queuesHeartbeats:  rand.N(rareOdds) == 0,
		readsByBarrier:    rand.N(rareOdds) == 0,
		passesPrevIndex:   rand.N(2) == 0,
		omitsSender:       rand.N(rareOdds) == 0,
		triesShortRestore: rand.N(rareOdds) == 0,
		// At most one write fails, so that an election still succeeds soon after the faults end.
		failingVoteWrite: rand.N(2) * (1 + rand.N(maxFailingVoteWrite)),
	}
}

// hasMonotonicStore gives the same answer at each start of a run, because another store may leave a gap.
func (n *node) hasMonotonicStore() bool { return (int(n.ID)+n.Limits.SnapshotEntries)%rareOdds == 0 }

// mostAppendEntries is the highest MaxAppendEntries that the library accepts.
const mostAppendEntries = 1024

func (n *node) maxAppendEntries() int { return min(max(n.Limits.MessageEntries, 1), mostAppendEntries) }

func (n *node) configure() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = serverID(n.ID)
	c.HeartbeatTimeout = n.ElectionTimeout
	c.ElectionTimeout = n.ElectionTimeout
	c.LeaderLeaseTimeout = n.ElectionTimeout
	if n.options.hasShortLease {
		c.LeaderLeaseTimeout /= 2
	}
	c.CommitTimeout = n.HeartbeatInterval
	c.MaxAppendEntries = n.maxAppendEntries()
	c.PreVoteDisabled = !n.Limits.PreVote
	c.BatchApplyCh = rand.N(2) == 0
	c.NoSnapshotRestoreOnStart = n.options.keepsState
	c.NotifyCh = n.leadership.notifications
	// A removed server may be added again.
	c.ShutdownOnRemove = false

	c.SnapshotInterval = n.ElectionTimeout
	c.SnapshotThreshold = 8 << rand.N(3)
	// Unless the run says otherwise, that is none: a question expects that a snapshot empties the log.
	c.TrailingLogs = uint64(n.Limits.KeptEntries)
	if n.Limits.SnapshotEntries > 0 {
		c.SnapshotThreshold = uint64(n.Limits.SnapshotEntries)
	}
	if !*snapshots {
		c.SnapshotInterval = 1000 * time.Hour
	}

	logging := &hclog.LoggerOptions{Name: "n" + string(c.LocalID), Level: hclog.Debug}
	if !*verbose {
		logging.Level = hclog.Error + 1
		logging.Output = io.Discard
	}
	c.Logger = hclog.New(logging)
	return c
}

// startLibrary passes the configuration to the library, in one step or in two.
func (n *node) startLibrary(c *raft.Config, fsm raft.FSM, logs raft.LogStore) (err error) {
	var network raft.Transport = n.transport
	if n.options.hidesPreVote && c.PreVoteDisabled {
		c.PreVoteDisabled = false
		network = struct{ raft.Transport }{network}
	}
	// This takes time in proportion to the log, which is long in measured runs.
	if !*measured {
		n.checkStoredMembers(*c, fsm, network)
	}
	first := *c
	if n.options.reloadsConfig {
		first.TrailingLogs = 0
		first.SnapshotThreshold = raft.DefaultConfig().SnapshotThreshold
	}
	n.raft, err = raft.NewRaft(&first, fsm, logs, n.stores, n.stores, network)
	if err != nil || !n.options.reloadsConfig {
		return err
	}
	reloaded := n.raft.ReloadableConfig()
	reloaded.TrailingLogs = c.TrailingLogs
	reloaded.SnapshotThreshold = c.SnapshotThreshold
	return n.raft.ReloadConfig(reloaded)
}
