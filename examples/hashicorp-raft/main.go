// Hashicorp-raft connects the unmodified HashiCorp Raft library to wavetank. See docs/go.md.
//
//	examples/hashicorp-raft/build
//	wavetank exam ./examples/hashicorp-raft/hashicorp-raft
//
// This file starts the library and forwards requests to it. options.go configures it, and the files
// contract*.go check its results. The other files implement its interfaces: stores.go and snapshots.go
// provide storage, machine.go provides the state machine, and transport.go provides the network.
package main

import (
	"errors"
	"flag"
	"math/rand/v2"
	"time"

	"github.com/hashicorp/raft"

	"wavetank"
)

// The features of the library that are tested.
var (
	reads     = flag.Bool("reads", true, "serve reads with VerifyLeader instead of through the log")
	members   = flag.Bool("members", true, "support membership changes")
	transfers = flag.Bool("transfers", true, "support leadership transfers")
	snapshots = flag.Bool("snapshots", true, "take snapshots")
	pipelines = flag.Bool("pipelines", true, "send entries without waiting for each reply")
	fastPath  = flag.Bool("fast-path", true, "handle heartbeats outside the main loop, like the TCP transport")
	verbose   = flag.Bool("v", false, "write the library's log to standard error")
)

// The library's user chooses the timeout of its TCP transport. A short one lets a leader repeat
// lost entries soon, and a long one lets late replies reach the library.
var callTimeout = flag.Int("call-timeout", 1, "shortest request timeout, in election timeouts")

// The coverage points.
const (
	momentPipeline         = "pipeline"
	momentSnapshotTaken    = "snapshot_taken"
	momentSnapshotReceived = "snapshot_received"
)

func main() {
	flag.Parse()
	wavetank.Main(wavetank.Program{
		Start:         start,
		Reads:         *reads,
		MembersChange: *members,
		FoundingEntry: true,
		Options:       []string{"pre_vote", "check_quorum"},
		Moments:       []string{momentPipeline, momentSnapshotTaken, momentSnapshotReceived},
		Semantics: wavetank.Semantics{
			Configuration: "when_appended",
			// VerifyLeader "may be used to prevent returning stale data".
			ConfirmsAnswers: *reads,
			Deviations: map[string]string{
				"committed-by-new-members": "a leader uses the old configuration until the change is durable",
			},
		},
	})
}

// A node is one server of the library.
type node struct {
	*wavetank.Server
	options    options
	raft       *raft.Raft
	machine    *machine
	leadership leadership
	stores     *stores
	transport  *transport
	// campaigning tells a candidate from a pre-candidate, which have one state in the library.
	campaigning bool
	// waiting counts the goroutines that wait for the disk or for the state machine.
	waiting int
	// justInstalled is the last index of a snapshot from a leader, until the members are checked.
	justInstalled uint64
	// hasSeenTransfer is set by the first TimeoutNow or RequestVote of a leadership transfer.
	hasSeenTransfer bool
	hasTriedRestore bool
}

// maxCachedEntries is small, so that entries are often evicted from the library's LogCache.
const maxCachedEntries = 8

func start(s *wavetank.Server) (wavetank.Raft, error) {
	n := &node{Server: s}
	n.options = n.chooseOptions()
	n.leadership.notifications = make(chan bool, maxNotifications)
	n.stores = openStores(n)
	n.transport = &transport{node: n, requests: make(chan raft.RPC), installed: map[installation]int{}}
	var logs raft.LogStore = n.stores
	var err error
	if rand.N(2) == 0 {
		if logs, err = raft.NewLogCache(1+rand.N(maxCachedEntries), logs); err != nil {
			return nil, err
		}
	}
	config := n.configure()
	n.machine = newMachine(n)
	return n, n.startLibrary(config, n.machine.pickInterface(), logs)
}

// Status implements [wavetank.Raft].
func (n *node) Status() wavetank.Status {
	n.readNotifications()
	if n.isIdle() {
		n.checkIdle()
	}
	status := wavetank.Status{Leader: parseID(n.raft.Leader()), Commit: n.raft.CommitIndex()}
	switch state := n.raft.State(); {
	case state == raft.Candidate && n.campaigning:
		status.Role = wavetank.Candidate
	case state == raft.Candidate:
		status.Role = wavetank.PreCandidate
	case state == raft.Leader:
		status.Role = wavetank.Leader
		n.campaigning = false
	default:
		status.Role = wavetank.Follower
		n.campaigning = false
	}
	return status
}

// idleChecksOfHang is how often a server must be found idle before an open request counts as a hang.
const idleChecksOfHang = 2

// await returns the outcome of a request, which is nil or one of the refusals. A leader may wait for its
// followers for any time, but an idle server in another role has no reason to wait.
func (n *node) await(method string, future raft.Future, refusals []error) error {
	outcome := make(chan error, 1)
	go func() { outcome <- future.Error() }()
	checks := time.NewTicker(n.ElectionTimeout)
	defer checks.Stop()
	for idleChecks := 0; idleChecks < idleChecksOfHang; {
		select {
		case err := <-outcome:
			n.checkError(method, err, refusals)
			return err
		case <-checks.C:
			if n.raft.State() != raft.Leader && n.isIdle() {
				idleChecks++
			}
		}
	}
	n.Failf(contract("every future is answered"),
		"%s is never answered on a server that is not the leader", method)
	return nil
}

// wait calls a function that blocks on the disk or on the state machine.
func (n *node) wait(block func()) {
	n.waiting++
	block()
	n.waiting--
}

// Propose implements [wavetank.Raft].
func (n *node) Propose(command string) error {
	future := n.raft.Apply([]byte(command), 0)
	err := n.await("Apply", future, entryErrors)
	if err == nil {
		n.checkApplied(command, future)
		n.tryShortRestore()
	}
	if errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrLeadershipTransferInProgress) {
		return err
	}
	// After any other error, such as ErrLeadershipLost, the command may still be committed.
	return nil
}

// Read implements [wavetank.Reader] as §6.4 of the dissertation says, and as Consul does.
func (n *node) Read() (uint64, error) {
	if n.options.readsByBarrier {
		return n.readByBarrier()
	}
	term := n.Term()
	commit := n.raft.CommitIndex()
	isCurrent := n.raft.State() == raft.Leader && commit != 0 && n.Log()[commit-1].Term == term
	if err := n.await("VerifyLeader", n.raft.VerifyLeader(), verifyErrors); err != nil {
		return 0, err
	}
	if !isCurrent || n.Term() != term {
		return 0, errors.New("no entry from the current term was committed when the read began")
	}
	return commit, nil
}

// readByBarrier commits an empty entry, which follows every write that has completed.
func (n *node) readByBarrier() (uint64, error) {
	future := n.raft.Barrier(0)
	if err := n.await("Barrier", future, entryErrors); err != nil {
		return 0, err
	}
	// The future has an index, although its declared type does not say so.
	barrier := future.(raft.IndexFuture)
	n.checkBarrier(barrier)
	return barrier.Index(), nil
}

// Transfer implements [wavetank.Transferer].
func (n *node) Transfer(to wavetank.ID) error {
	if !*transfers {
		return errors.New("leadership transfers are disabled")
	}
	refusals := transferErrors
	if to == n.ID {
		refusals = selfTransferErrors
	}
	future := n.raft.LeadershipTransferToServer(serverID(to), serverAddress(to))
	return n.await("LeadershipTransfer", future, refusals)
}

// TakeSnapshot implements [wavetank.SnapshotTaker].
func (n *node) TakeSnapshot() error {
	if !*snapshots {
		return errors.New("snapshots are disabled")
	}
	return n.await("Snapshot", n.raft.Snapshot(), snapshotErrors)
}
