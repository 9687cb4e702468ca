package main

import (
	"errors"
	"slices"
	"strings"

	"github.com/hashicorp/raft"
)

// This file lists the errors that each method may return with this adapter. wavetank accepts any
// refusal, so it would not notice a method that always fails.
//
// The library has no variable for some errors. For those, the lists have the start of the message.

var (
	verifyErrors = []error{raft.ErrNotLeader, raft.ErrLeadershipLost}

	// entryErrors are those of each method that appends an entry.
	entryErrors = []error{
		raft.ErrNotLeader,
		raft.ErrLeadershipLost,
		raft.ErrLeadershipTransferInProgress,
		// A request may reach the leader just before tryShortRestore does.
		raft.ErrAbortedByRestore,
	}

	changeErrors = slices.Concat(entryErrors, []error{
		raft.ErrEnqueueTimeout,
		errors.New("configuration changed since"),
		errors.New("need at least one voter"),
	})

	transferErrors = []error{
		raft.ErrNotLeader,
		raft.ErrLeadershipTransferInProgress,
		raft.ErrEnqueueTimeout,
		errors.New("leadership transfer timeout"),
		errors.New("cannot find replication state"),
		errors.New("replication failed"),
		errors.New("failed to make TimeoutNow RPC"),
	}

	selfTransferErrors = []error{errors.New("cannot transfer leadership to itself")}

	snapshotErrors = []error{
		raft.ErrNothingNewToSnapshot,
		raft.ErrLeadershipTransferInProgress,
		errors.New("cannot take snapshot now"),
	}
)

func (n *node) checkError(method string, err error, refusals []error) {
	matches := func(refusal error) bool { return strings.HasPrefix(err.Error(), refusal.Error()) }
	if err != nil && !slices.ContainsFunc(refusals, matches) {
		n.Failf(contract("a method only returns an error that applies to it"), "%s returns the error %q", method, err)
	}
}
