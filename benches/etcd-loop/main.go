// Etcd-loop runs etcd's Raft library without a simulator: it has no faults, no checks and no pipe.
// No test of the library can be much faster, so benches/languages compares wavetank with it.
//
// It prints the number of events as JSON, like `wavetank explore --json`. An event is a delivered
// message or a proposal.
package main

import (
	"fmt"
	"io"
	"log"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// A cluster has about as many events as a random run.
const (
	clusters         = 100
	ticksPerCluster  = 600
	ticksPerProposal = 4
	commandBytes     = 32
)

var voters = []uint64{1, 2, 3}

type server struct {
	*raft.RawNode
	storage *raft.MemoryStorage
}

type cluster struct {
	servers  []server // in the order of voters
	inFlight [][]byte // encoded, as on a real network
	events   int
}

func newServer(id uint64) server {
	storage := raft.NewMemoryStorage()
	founding := &pb.SnapshotMetadata{Index: new(uint64(1)), Term: new(uint64(1)), ConfState: &pb.ConfState{Voters: voters}}
	must(storage.ApplySnapshot(&pb.Snapshot{Metadata: founding}))
	node, err := raft.NewRawNode(&raft.Config{
		ID:              id,
		Storage:         storage,
		ElectionTick:    10,
		HeartbeatTick:   1,
		MaxSizePerMsg:   1 << 10,
		MaxInflightMsgs: 8,
		Logger:          &raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)},
	})
	must(err)
	return server{node, storage}
}

// settle writes and sends all that a server has ready.
func (c *cluster) settle(s server) {
	for s.HasReady() {
		ready := s.Ready()
		must(s.storage.Append(ready.Entries))
		for _, message := range ready.Messages {
			data, err := proto.Marshal(message)
			must(err)
			c.inFlight = append(c.inFlight, data)
		}
		s.Advance(ready)
	}
}

// deliver passes on messages until none is in flight.
func (c *cluster) deliver() {
	for next := 0; next < len(c.inFlight); next++ {
		message := &pb.Message{}
		must(proto.Unmarshal(c.inFlight[next], message))
		receiver := c.servers[message.GetTo()-1]
		must(receiver.Step(message))
		c.settle(receiver)
		c.events++
	}
	c.inFlight = c.inFlight[:0]
}

func run() (events int) {
	var c cluster
	for _, id := range voters {
		c.servers = append(c.servers, newServer(id))
	}
	leader := c.servers[0]
	must(leader.Campaign())
	c.settle(leader)
	c.deliver()
	for tick := range ticksPerCluster {
		if tick%ticksPerProposal == 0 {
			must(leader.Propose(make([]byte, commandBytes)))
			c.events++
		}
		for _, s := range c.servers {
			s.Tick()
			c.settle(s)
		}
		c.deliver()
	}
	// A cluster that makes no progress would look fast.
	if commit := leader.BasicStatus().GetCommit(); commit < ticksPerCluster/ticksPerProposal {
		log.Fatalf("only %d entries are committed", commit)
	}
	return c.events
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	events := 0
	for range clusters {
		events += run()
	}
	fmt.Printf("{\"events\":%d}\n", events)
}
