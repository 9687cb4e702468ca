// Shows bugs of HashiCorp's raft with the library alone: real clocks, and its own stores and
// transport in memory. Only the delivery of messages and the speed of a disk are controlled.
//
//	cd quality/found/hashicorp-raft; go run .
//
// Each bug prints what it has seen. For version 1.1.2, install Debian's golang-github-hashicorp-raft-dev
// and set GO111MODULE=off GOPATH=/usr/share/gocode.
package main

import (
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

func main() {
	fmt.Println("a non-voter confirms a leader:", aNonVoterConfirmsALeader())
	fmt.Println("an old reply confirms a leader:", anOldReplyConfirmsALeader())
	fmt.Println("a leader of two removes itself:", aLeaderOfTwoRemovesItself())
	fmt.Println("a new member gets no vote:", aNewMemberGetsNoVote())
	fmt.Println("a heartbeat takes a term back:", aHeartbeatTakesATermBack())
	fmt.Println("a snapshot is sent for ever:", aSnapshotIsSentForEver())
	fmt.Println("a follower refuses what follows its own snapshot:", aFollowerRefusesWhatFollowsItsSnapshot())
	fmt.Println("a deposed leader writes in its successor's term:", aDeposedLeaderWritesInALaterTerm())
	fmt.Println("a transfer outlives its term:", aTransferOutlivesItsTerm())
	fmt.Println("a late snapshot undoes a membership change:", aLateSnapshotUndoesAChange())
	fmt.Println("a late snapshot erases a monotonic log:", aLateSnapshotErasesAMonotonicLog())
	fmt.Println("a late snapshot crashes a follower, which ends this program:")
	aLateSnapshotCrashesAFollower()
	fmt.Println("not seen")
}

// VerifyLeader counts the replies of non-voters towards its quorum. So a leader that hears only
// from a non-voter is confirmed, although another leader has committed a write since.
func aNonVoterConfirmsALeader() string {
	c := newCluster(raft.Voter, raft.Voter, raft.Voter, raft.Nonvoter)
	defer c.stop()
	c.elect(0)
	c.cut(0, 1)
	c.cut(0, 2)
	c.cut(3, 1)
	c.cut(3, 2)
	c.elect(1)
	return verdict(c[0].VerifyLeader().Error())
}

// VerifyLeader counts the reply to a heartbeat that was sent, and answered, before it was called.
func anOldReplyConfirmsALeader() string {
	c := newCluster(raft.Voter, raft.Voter, raft.Voter)
	defer c.stop()
	c.elect(0)
	c[0].transport.holdReplies.Store(true)
	time.Sleep(timeout / 4) // long enough for a heartbeat
	c.cut(0, 1)
	c.cut(0, 2)
	c.elect(1)
	read := c[0].VerifyLeader()
	time.Sleep(moment)
	c[0].transport.holdReplies.Store(false)
	return verdict(read.Error())
}

func verdict(verified error) string {
	if verified != nil {
		return "not seen: " + verified.Error()
	}
	return "SEEN: VerifyLeader succeeds on the old leader, which lacks a committed write"
}

// A leader appends its own removal, and loses its office before the other voter has the entry. It
// is no voter in its own log, so it never campaigns. The other server needs its vote, and does not
// get it, since its log is shorter. Both servers are up and connected, and neither ever leads.
// In version 1.1.2 a server campaigns until its removal is committed, which avoids this.
func aLeaderOfTwoRemovesItself() string {
	c := newCluster(raft.Voter, raft.Voter)
	defer c.stop()
	c.elect(0)
	c.cut(0, 1)
	if err := c[0].RemoveServer(id(0), 0, 0).Error(); err != raft.ErrLeadershipLost {
		return fmt.Sprint("not seen: the removal ends with ", err)
	}
	time.Sleep(2 * timeout) // until the old leader has made its last attempt to send the entry
	c.connect()
	return awaitLeader(c[0], c[1])
}

// A server refuses to vote for a candidate that is not in its own configuration, against §4.1 of the
// dissertation. Server 1 misses the entry that adds server 2, and the leader fails. Two of the three
// voters are up and connected, but only server 2 can win, and server 1 never votes for it.
// Version 1.1.2 grants the vote.
func aNewMemberGetsNoVote() string {
	c := newCluster(raft.Voter, raft.Voter, raft.Voter)
	defer c.stop()
	c.elect(0)
	// This leaves a cluster of two, and a running server to add.
	must(c[0].RemoveServer(id(2), 0, 0).Error())
	c.cut(0, 1)
	must(c[0].AddVoter(id(2), c[2].transport.LocalAddr(), 0, 0).Error())
	must(c[0].Shutdown().Error())
	// Server 2 goes first. Otherwise server 1 may have voted for itself in each term, just by chance.
	c[2].campaign()
	return awaitLeader(c[1], c[2])
}

func awaitLeader(one, other *server) string {
	const timeouts = 10
	if eventually(timeouts*timeout, func() bool { return one.leads() || other.leads() }) {
		return "not seen: a leader is elected"
	}
	return fmt.Sprintf("SEEN: no leader within %d election timeouts", timeouts)
}

// A transfer wakes its target's replication goroutine through a channel with room for one request.
// While that goroutine waits for a reply, one transfer times out and leaves its request there, and
// the next blocks on the channel. If the leader is deposed now, that transfer never ends, and the
// server refuses all writes whenever it leads again.
func aTransferOutlivesItsTerm() string {
	c := newCluster(raft.Voter, raft.Voter, raft.Voter)
	defer c.stop()
	c.elect(0)
	target := c[2].transport.LocalAddr()
	c[0].transport.holdsRepliesOf.Store(id(2))
	c.write(1)
	if c[0].LeadershipTransferToServer(id(2), target).Error() == nil {
		return "not seen: the first transfer succeeds"
	}
	time.Sleep(moment)
	c[0].LeadershipTransferToServer(id(2), target)
	time.Sleep(moment)
	c.elect(1)
	c[0].transport.holdsRepliesOf.Store(raft.ServerID(""))
	must(c[1].LeadershipTransferToServer(id(0), c[0].transport.LocalAddr()).Error())
	const timeouts = 5
	time.Sleep(timeouts * timeout)
	if err := c[0].Apply([]byte("a write"), 0).Error(); err != raft.ErrLeadershipTransferInProgress {
		return fmt.Sprint("not seen: the write ends with ", err)
	}
	return fmt.Sprintf("SEEN: the leader refuses writes %d election timeouts after its return", timeouts)
}

// The TCP transport serves heartbeats beside the main loop. While a candidate writes its next term,
// a heartbeat of the present term makes it write that term again, afterwards.
func aHeartbeatTakesATermBack() string {
	c := newCluster(raft.Voter, raft.Voter, raft.Voter)
	defer c.stop()
	c.elect(0)
	follower := c[1]
	term, err := follower.disk.GetUint64([]byte("CurrentTerm"))
	must(err)
	c.cut(0, 1)
	c.cut(1, 2)

	follower.disk.slow.Store(true)
	eventually(5*timeout, func() bool { return follower.State() == raft.Candidate })
	time.Sleep(moment)
	follower.transport.heartbeat(raft.RPC{
		Command:  &raft.AppendEntriesRequest{RPCHeader: header, Term: term, Leader: []byte(id(0))},
		RespChan: make(chan raft.RPCResponse, 1),
	})
	terms := follower.disk.writtenTerms()
	if before, last := terms[len(terms)-2], terms[len(terms)-1]; last < before {
		return fmt.Sprintf("SEEN: it writes term %d after term %d", last, before)
	}
	return fmt.Sprint("not seen: it writes the terms ", terms)
}

// A follower that installs a snapshot keeps its own entries after it, although they were never
// committed. It then refuses the leader's next entries, and is sent the same snapshot again.
func aSnapshotIsSentForEver() string {
	c := newCluster(raft.Voter, raft.Voter, raft.Voter)
	defer c.stop()
	c.deposeWithUncommitted(20)
	for i := 0; i < 5; i++ {
		must(c[1].Apply([]byte("committed"), 0).Error())
	}
	must(c[1].Snapshot().Error())
	c.connect()
	const times = 10
	if !eventually(5*timeout, func() bool { return c[1].transport.installed.Load() >= times }) {
		return "not seen"
	}
	return fmt.Sprintf("SEEN: the follower has installed one snapshot %d times", times)
}

// A server with entries that were never committed takes a snapshot, and removes all that it covers.
// The new leader's entries follow the last of these, which the server looks for only in its log. It
// refuses them, and all earlier ones. The leader has its whole log, so it never sends a snapshot.
func aFollowerRefusesWhatFollowsItsSnapshot() string {
	c := newCluster(raft.Voter, raft.Voter, raft.Voter)
	defer c.stop()
	c.deposeWithUncommitted(5)
	must(c[0].Snapshot().Error())
	c.connect()
	const timeouts = 10
	if eventually(timeouts*timeout, func() bool { return c[1].AppliedIndex() <= c[0].AppliedIndex() }) {
		return "not seen: it catches up"
	}
	return fmt.Sprintf("SEEN: after %d election timeouts it has applied %d, and the leader %d",
		timeouts, c[0].AppliedIndex(), c[1].AppliedIndex())
}

// A heartbeat can depose a leader while its main loop is between two steps. The main loop then
// continues as leader, and uses the term of the heartbeat. Here it waits for Config.NotifyCh, but
// any delay has this effect.
func aDeposedLeaderWritesInALaterTerm() string {
	c := newCluster(raft.Voter, raft.Voter, raft.Voter)
	defer c.stop()
	c.elect(0)
	c[1].holdsVictory.Store(true)
	c[1].campaign()
	eventually(timeout/2, c[1].leads)
	c.cut(0, 1)
	c.cut(1, 2)
	c.elect(2)
	term, err := c[2].disk.GetUint64([]byte("CurrentTerm"))
	must(err)
	c[1].transport.heartbeat(raft.RPC{
		Command:  &raft.AppendEntriesRequest{RPCHeader: header, Term: term, Leader: []byte(id(2))},
		RespChan: make(chan raft.RPCResponse, 1),
	})
	c[1].holdsVictory.Store(false)
	time.Sleep(moment)
	var last raft.Log
	must(c[1].disk.GetLog(c[1].LastIndex(), &last))
	if last.Term != term {
		return "not seen"
	}
	return fmt.Sprintf("SEEN: server 1 has created entry %d in term %d, which server 2 leads", last.Index, term)
}

// A follower installs a snapshot even if it is past it already. It takes the members from the
// snapshot, but keeps the later entries, so it never processes their membership changes again.
func aLateSnapshotUndoesAChange() string {
	c := newCluster(raft.Voter, raft.Voter, raft.Voter)
	defer c.stop()
	deliver := c.delaySnapshot()
	must(c[0].RemoveServer(id(1), 0, 0).Error())
	c.waitForFollower()
	deliver()
	c.write(1)
	c.waitForFollower()
	voters := func(s *server) int {
		future := s.GetConfiguration()
		must(future.Error())
		return len(future.Configuration().Servers)
	}
	if voters(c[0]) == voters(c[2]) {
		return "not seen"
	}
	return fmt.Sprintf("SEEN: with the same log, the leader has %d voters and the follower %d", voters(c[0]), voters(c[2]))
}

// With a MonotonicLogStore, such a snapshot removes the whole log, including later entries that the
// follower has acknowledged. After a restart, it votes for a server that lacks a committed write.
// Version 1.1.2 has no such stores.
func aLateSnapshotErasesAMonotonicLog() string {
	c := newCluster(raft.Voter, raft.Voter, raft.Voter)
	defer c.stop()
	c[2].disk.monotonic.Store(true)
	deliver := c.delaySnapshot()
	c.cut(0, 1)
	c.write(1)
	committed := c[0].LastIndex()
	deliver()
	c.cut(0, 2)
	must(c[2].Shutdown().Error())
	c[2].start()
	c[1].campaign()
	if !eventually(timeout/2, c[1].leads) {
		return "not seen: the server without the write is not elected"
	}
	must(c[1].Barrier(0).Error())
	var written, replacement raft.Log
	must(c[0].disk.GetLog(committed, &written))
	must(c[1].disk.GetLog(committed, &replacement))
	if written.Term == replacement.Term {
		return "not seen"
	}
	return fmt.Sprintf("SEEN: the new leader has replaced the acknowledged write at index %d", committed)
}

// Such a snapshot also moves the follower's applied index back. If the follower has compacted its
// log in the meantime, it cannot apply the entries again, and panics with "log not found".
func aLateSnapshotCrashesAFollower() {
	c := newCluster(raft.Voter, raft.Voter, raft.Voter)
	defer c.stop()
	deliver := c.delaySnapshot()
	c.write(10)
	c.waitForFollower()
	must(c[2].Snapshot().Error())
	deliver()
	c.write(1)
	time.Sleep(timeout)
}
