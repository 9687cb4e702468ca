package main

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/hashicorp/raft"

	"wavetank"
)

// This file checks what the library's documentation promises to its callers, as far as wavetank
// cannot see it. The stores, the transport and the state machine check their own arguments.

// contract returns the check for something that the library promises to its stores or callers.
func contract(promise string) wavetank.Check {
	return wavetank.Check{Name: "Contract", Invariant: promise}
}

// leadership is what the library's two channels have reported last.
type leadership struct {
	notifications        chan bool
	byNotify, byLeaderCh bool
}

// maxNotifications is more than one input can cause. The library blocks while the channel is full.
const maxNotifications = 16

func (n *node) readNotifications() {
	l := &n.leadership
	for len(l.notifications) != 0 {
		leads := <-l.notifications
		if leads == l.byNotify {
			n.Failf(contract("NotifyCh reports each change of leadership"), "NotifyCh reports %t twice", leads)
		}
		l.byNotify = leads
	}
	if len(n.raft.LeaderCh()) != 0 {
		l.byLeaderCh = <-n.raft.LeaderCh()
	}
}

// isIdle reports whether the library has finished all work that it has begun on this server.
func (n *node) isIdle() bool { return n.waiting == 0 && !n.IsPreempted() }

func (n *node) checkIdle() {
	// A deposed leader may report that later, since a heartbeat bypasses its main loop.
	l := n.leadership
	if l.byNotify != l.byLeaderCh || n.raft.State() == raft.Leader && !l.byNotify {
		n.Failf(contract("NotifyCh and LeaderCh report each change of leadership"),
			"the state is %v, but NotifyCh has reported %t and LeaderCh %t", n.raft.State(), l.byNotify, l.byLeaderCh)
	}

	// wavetank applies entries by the commit index, so clients would not notice that one is withheld.
	commit := n.raft.CommitIndex()
	if index := n.firstCommand(n.machine.applied, commit); index != 0 {
		n.Failf(contract("every committed command is applied"),
			"entry %d is not applied, with commit index %d", index, commit)
	}

	// This takes time in proportion to the log, which is long in measured runs.
	if !*measured {
		n.checkMembersInUse()
	}
}

func (n *node) checkMembersInUse() {
	// The library has a known bug if a change follows the snapshot. Its own name keeps it from excusing others.
	source := "GetConfiguration"
	if n.justInstalled != 0 && n.justInstalled < lastChange(n.Log()) {
		source = "GetConfiguration after InstallSnapshot"
	}
	n.justInstalled = 0
	n.checkMembers(source, n.raft.GetConfiguration().Configuration(), uint64(len(n.Log())))
}

// checkStoredMembers reads the members from the stores before the library starts. It takes a copy of
// the Config, because GetConfiguration changes it so that NewRaft would start no goroutines.
func (n *node) checkStoredMembers(c raft.Config, fsm raft.FSM, network raft.Transport) {
	// The real start must find the state machine untouched.
	c.NoSnapshotRestoreOnStart = true
	stored, err := raft.GetConfiguration(&c, fsm, n.stores, n.stores, n.stores, network)
	if err != nil {
		n.Failf(contract("GetConfiguration reads the stores"), "GetConfiguration returns the error %q", err)
	}
	n.checkMembers("GetConfiguration before the start", stored, uint64(len(n.Log())))
}

// tryShortRestore passes Restore a snapshot that is shorter than its declared size.
func (n *node) tryShortRestore() {
	// Even a Restore that fails aborts the requests in flight, so this waits until there are none.
	isQuiet := n.isIdle() && n.raft.CommitIndex() == n.raft.LastIndex()
	if !n.options.triesShortRestore || n.hasTriedRestore || !isQuiet {
		return
	}
	n.hasTriedRestore = true
	data := wavetank.Encode(n.machine.applied)
	meta := &raft.SnapshotMeta{Version: raft.SnapshotVersionMax, Size: int64(len(data)) + 1}
	if n.raft.Restore(meta, bytes.NewReader(data), n.ElectionTimeout) == nil {
		n.Failf(contract("Restore refuses an incomplete snapshot"),
			"Restore accepts %d of %d bytes", len(data), meta.Size)
	}
}

// firstCommand returns the index of the first command after one index and up to another, or zero.
func (n *node) firstCommand(after, last uint64) uint64 {
	log := n.Log()
	for index := after + 1; index <= min(last, uint64(len(log))); index++ {
		if log[index-1].Command != "" {
			return index
		}
	}
	return 0
}

// checkMembers compares members that the library reports with the log up to an index.
func (n *node) checkMembers(source string, reported raft.Configuration, index uint64) {
	// A server that joins knows no members until it has the founding entry.
	if index == 0 {
		return
	}
	byID := func(a, b raft.Server) int { return cmp.Compare(a.ID, b.ID) }
	actual := slices.SortedFunc(slices.Values(reported.Servers), byID)
	logged := slices.SortedFunc(slices.Values(n.membersAfter(n.Log()[:index])), byID)
	if !slices.Equal(actual, logged) {
		n.Failf(contract("the members in "+source+" are those of the log"),
			"%s has the members %v, but the log up to entry %d has %v", source, actual, index, logged)
	}
}

// checkApplied checks the future of an Apply that has succeeded.
func (n *node) checkApplied(command string, future raft.ApplyFuture) {
	index := future.Index()
	if n.firstCommand(index-1, index) == 0 || n.Log()[index-1].Command != command {
		n.Failf(contract("a future has the index of its entry"), "entry %d is not the command that was applied", index)
	}
	if future.Response() != index {
		n.Failf(contract("a future has the response of the state machine"),
			"the response for entry %d is %v", index, future.Response())
	}
}

// checkBarrier checks the future of a Barrier that has succeeded.
func (n *node) checkBarrier(future raft.IndexFuture) {
	if index := n.firstCommand(n.machine.applied, future.Index()); index != 0 {
		n.Failf(contract("a barrier waits until all earlier commands are applied"),
			"entry %d is not applied after the barrier at %d", index, future.Index())
	}
}

// checkChanged checks the future of a membership change that has succeeded.
func (n *node) checkChanged(prevIndex uint64, future raft.IndexFuture) {
	index := future.Index()
	if n.raft.CommitIndex() < index || lastChange(n.Log()[:index]) != index {
		n.Failf(contract("a membership change succeeds when its entry is committed"),
			"entry %d is not a committed membership change", index)
	}
	if previous := lastChange(n.Log()[:index-1]); prevIndex != 0 && previous != prevIndex {
		n.Failf(contract("a membership change only applies to the configuration at prevIndex"),
			"a change for the configuration at %d follows the one at %d", prevIndex, previous)
	}
}
