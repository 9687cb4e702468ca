package main

import (
	"io"
	"math/rand/v2"
	"time"

	"github.com/hashicorp/raft"

	"wavetank"
)

// A machine implements [raft.FSM]. wavetank's own state machine answers the clients. This one
// checks that the library passes it exactly the commands of the log, in order.
type machine struct {
	node    *node
	applied uint64
	isSlow  bool
}

// slowOdds is the share of commands that a slow machine takes its time for: one in this many.
const slowOdds = 8

// newMachine picks one of the library's three interfaces for state machines.
func newMachine(n *node) raft.FSM {
	// Only snapshots depend on how far this machine is.
	m := &machine{node: n, isSlow: n.addsDelays() && rand.N(2) == 0}
	all := []raft.FSM{m, batchingMachine{m}, membersMachine{m}}
	return all[rand.N(len(all))]
}

// A batchingMachine implements [raft.BatchingFSM].
type batchingMachine struct{ *machine }

func (m batchingMachine) ApplyBatch(entries []*raft.Log) []any {
	for _, entry := range entries {
		if entry.Type == raft.LogCommand {
			m.Apply(entry)
		}
	}
	return make([]any, len(entries))
}

// A membersMachine implements [raft.ConfigurationStore].
type membersMachine struct{ *machine }

func (m membersMachine) StoreConfiguration(index uint64, _ raft.Configuration) {
	if log := m.node.Log(); uint64(len(log)) < index || index != 1 && log[index-1].Change == nil {
		m.node.Fatalf("applied configuration %d is not in the log", index)
	}
}

func (m *machine) Apply(entry *raft.Log) any {
	if m.isSlow && rand.N(slowOdds) == 0 {
		m.node.wait(func() { time.Sleep(m.node.HeartbeatInterval) })
	}
	log := m.node.Log()
	if entry.Index <= m.applied {
		m.node.Fatalf("the library applied entry %d after entry %d", entry.Index, m.applied)
	}
	if uint64(len(log)) < entry.Index || log[entry.Index-1].Command != string(entry.Data) {
		m.node.Fatalf("applied entry %d (term %d) is not in the log", entry.Index, entry.Term)
	}
	for index := m.applied + 1; index < entry.Index; index++ {
		if log[index-1].Command != "" {
			m.node.Fatalf("the library applied entry %d but skipped entry %d", entry.Index, index)
		}
	}
	m.applied = entry.Index
	return nil
}

func (m *machine) Snapshot() (raft.FSMSnapshot, error) {
	m.node.Reached(momentSnapshotTaken)
	return state(wavetank.Encode(m.applied)), nil
}

func (m *machine) Restore(from io.ReadCloser) error {
	data, err := io.ReadAll(from)
	if err != nil {
		return err
	}
	m.applied = number(data)
	return nil
}

// A state implements [raft.FSMSnapshot].
type state []byte

func (state) Release() {}

func (s state) Persist(to raft.SnapshotSink) error {
	if _, err := to.Write(s); err != nil {
		return err
	}
	return to.Close()
}
