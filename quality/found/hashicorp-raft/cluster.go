package main

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

const (
	timeout = time.Second // for elections and leases, as by default
	moment  = 30 * time.Millisecond
)

var header = raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}

type cluster []*server

type server struct {
	*raft.Raft
	transport *transport
	disk      *disk
	start     func() // starts the library from the server's stores
	// While this is set, the server blocks after it has won an election.
	holdsVictory atomic.Bool
}

func id(i int) raft.ServerID { return raft.ServerID(strconv.Itoa(i)) }

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func eventually(limit time.Duration, holds func() bool) bool {
	for end := time.Now().Add(limit); time.Now().Before(end); time.Sleep(time.Millisecond) {
		if holds() {
			return true
		}
	}
	return false
}

func newCluster(suffrages ...raft.ServerSuffrage) cluster {
	var members raft.Configuration
	for i, suffrage := range suffrages {
		member := raft.Server{Suffrage: suffrage, ID: id(i), Address: raft.ServerAddress(id(i))}
		members.Servers = append(members.Servers, member)
	}
	var c cluster
	for _, member := range members.Servers {
		config := raft.DefaultConfig()
		config.LocalID = member.ID
		config.LeaderLeaseTimeout = timeout
		config.ShutdownOnRemove = false
		config.TrailingLogs = 2
		config.LogOutput = io.Discard

		_, inMemory := raft.NewInmemTransport(member.Address)
		s := &server{transport: &transport{InmemTransport: inMemory, delayed: make(chan func(), 1)}}
		s.disk = &disk{InmemStore: raft.NewInmemStore()}
		notifications := make(chan bool)
		config.NotifyCh = notifications
		go s.consume(notifications)
		snapshots := raft.NewInmemSnapshotStore()
		must(raft.BootstrapCluster(config, s.disk, s.disk, snapshots, s.transport, members))
		// This hides the method for pre-votes, so that all versions hold the same elections.
		withoutPreVotes := struct{ raft.Transport }{s.transport}
		s.start = func() {
			var err error
			s.Raft, err = raft.NewRaft(config, &raft.MockFSM{}, s.disk, s.disk, snapshots, withoutPreVotes)
			must(err)
		}
		s.start()
		c = append(c, s)
	}
	c.connect()
	return c
}

func (c cluster) connect() {
	for _, from := range c {
		for _, to := range c {
			from.transport.Connect(to.transport.LocalAddr(), to.transport.InmemTransport)
		}
	}
}

func (c cluster) cut(a, b int) {
	c[a].transport.Disconnect(c[b].transport.LocalAddr())
	c[b].transport.Disconnect(c[a].transport.LocalAddr())
}

func (c cluster) stop() {
	for _, s := range c {
		s.Shutdown()
	}
}

// elect makes a server the leader, and commits a write there.
func (c cluster) elect(i int) {
	c[i].campaign()
	if !eventually(timeout/2, c[i].leads) {
		panic("the server has not won its election")
	}
	must(c[i].Apply([]byte("a write"), 0).Error())
	time.Sleep(moment)
}

// deposeWithUncommitted elects server 0, partitions it away with this many uncommitted entries, and
// elects server 1.
func (c cluster) deposeWithUncommitted(entries int) {
	c.elect(0)
	c.cut(0, 1)
	c.cut(0, 2)
	for i := 0; i < entries; i++ {
		c[0].Apply([]byte("never committed"), 0)
	}
	c.elect(1)
}

// delaySnapshot lets server 2 catch up by the second attempt to send it a snapshot. It returns a
// function that delivers the first attempt, which has timed out.
func (c cluster) delaySnapshot() (deliver func()) {
	c.elect(0)
	c.cut(0, 2)
	c.write(5)
	must(c[0].Snapshot().Error())
	c[0].transport.delaysSnapshot.Store(true)
	c.connect()
	c.write(1)
	c.waitForFollower()
	return <-c[0].transport.delayed
}

// write commits entries on server 0.
func (c cluster) write(entries int) {
	for i := 0; i < entries; i++ {
		must(c[0].Apply([]byte("committed"), 0).Error())
	}
}

func (c cluster) waitForFollower() {
	if !eventually(timeout, func() bool { return c[0].AppliedIndex() <= c[2].AppliedIndex() }) {
		panic("server 2 has not caught up")
	}
	time.Sleep(moment)
}

// consume reads Config.NotifyCh, on which the library blocks.
func (s *server) consume(notifications chan bool) {
	for {
		time.Sleep(time.Millisecond)
		if !s.holdsVictory.Load() {
			select {
			case <-notifications:
			default:
			}
		}
	}
}

func (s *server) leads() bool { return s.State() == raft.Leader }

// campaign delivers the TimeoutNow of a leadership transfer, which may arrive at any later time.
// So no clock has to be wrong for a new leader to be elected within the old one's lease.
func (s *server) campaign() {
	address, sender := raft.NewInmemTransport("")
	sender.Connect(s.transport.LocalAddr(), s.transport.InmemTransport)
	request := &raft.TimeoutNowRequest{RPCHeader: header}
	must(sender.TimeoutNow(raft.ServerID(address), s.transport.LocalAddr(), request, new(raft.TimeoutNowResponse)))
}

// A transport can delay the replies to AppendEntries, and one snapshot.
type transport struct {
	*raft.InmemTransport
	holdReplies atomic.Bool
	installed   atomic.Int64 // snapshots that a follower has acknowledged
	heartbeat   func(raft.RPC)

	holdsRepliesOf atomic.Value // a raft.ServerID

	delaysSnapshot atomic.Bool
	delayed        chan func() // delivers the delayed snapshot
}

func (t *transport) SetHeartbeatHandler(handle func(raft.RPC)) { t.heartbeat = handle }

func (t *transport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

func (t *transport) AppendEntries(to raft.ServerID, address raft.ServerAddress,
	request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse) error {
	err := t.InmemTransport.AppendEntries(to, address, request, response)
	eventually(time.Minute, func() bool { return !t.holdReplies.Load() && t.holdsRepliesOf.Load() != to })
	return err
}

func (t *transport) InstallSnapshot(to raft.ServerID, address raft.ServerAddress,
	request *raft.InstallSnapshotRequest, response *raft.InstallSnapshotResponse, data io.Reader) error {
	if t.delaysSnapshot.Swap(false) {
		content, err := io.ReadAll(data)
		must(err)
		t.delayed <- func() {
			must(t.InmemTransport.InstallSnapshot(to, address, request, response, bytes.NewReader(content)))
		}
		return errors.New("timed out")
	}
	err := t.InmemTransport.InstallSnapshot(to, address, request, response, data)
	if err == nil && response.Success {
		t.installed.Add(1)
	}
	return err
}

// A disk can be slow. Like BoltDB, it makes one write at a time.
type disk struct {
	*raft.InmemStore
	slow      atomic.Bool
	monotonic atomic.Bool
	mu        sync.Mutex
	terms     []uint64
}

// IsMonotonic implements raft.MonotonicLogStore.
func (d *disk) IsMonotonic() bool { return d.monotonic.Load() }

func (d *disk) SetUint64(key []byte, value uint64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.slow.Load() {
		time.Sleep(3 * moment)
	}
	if string(key) == "CurrentTerm" {
		d.terms = append(d.terms, value)
	}
	return d.InmemStore.SetUint64(key, value)
}

func (d *disk) writtenTerms() []uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.terms)
}
