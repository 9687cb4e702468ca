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
	node       *node
	applied    uint64
	isSlow     bool
	unreleased int // snapshots
}

// slowOdds is the share of commands that a slow machine takes its time for: one in this many.
const slowOdds = 8

func newMachine(n *node) *machine {
	// Only snapshots depend on how far this machine is.
	m := &machine{node: n, isSlow: n.addsDelays() && rand.N(2) == 0}
	if n.options.keepsState && len(n.stores.snapshots) != 0 {
		m.applied = number(n.stores.snapshots[0].Data)
	}
	return m
}

// pickInterface picks one of the library's three interfaces for state machines.
func (m *machine) pickInterface() raft.FSM {
	all := []raft.FSM{m, batchingMachine{m}, membersMachine{m}}
	return all[rand.N(len(all))]
}

// A batchingMachine implements [raft.BatchingFSM].
type batchingMachine struct{ *machine }

func (m batchingMachine) ApplyBatch(entries []*raft.Log) []any {
	if limit := m.node.maxAppendEntries(); limit < len(entries) {
		m.node.Failf(contract("a batch has at most MaxAppendEntries entries"),
			"ApplyBatch got %d entries, with a limit of %d", len(entries), limit)
	}
	responses := make([]any, len(entries))
	for i, entry := range entries {
		switch entry.Type {
		case raft.LogCommand:
			responses[i] = m.Apply(entry)
		case raft.LogConfiguration:
			m.applyMembers(entry.Index, raft.DecodeConfiguration(entry.Data))
		default:
			m.node.Failf(contract("a batch has only commands and configurations"), "ApplyBatch got a %v", entry.Type)
		}
	}
	return responses
}

// A membersMachine implements [raft.ConfigurationStore].
type membersMachine struct{ *machine }

func (m membersMachine) StoreConfiguration(index uint64, members raft.Configuration) {
	m.applyMembers(index, members)
}

func (m *machine) applyMembers(index uint64, members raft.Configuration) {
	if log := m.node.Log(); uint64(len(log)) < index || index != 1 && log[index-1].Change == nil {
		m.node.Fatalf("applied configuration %d is not in the log", index)
	}
	m.node.checkMembers("the state machine", members, index)
}

// Apply responds with the index, which lets a caller recognise its response.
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
	if index := m.node.firstCommand(m.applied, entry.Index-1); index != 0 {
		m.node.Fatalf("the library applied entry %d but skipped entry %d", entry.Index, index)
	}
	// wavetank checks the commit index, but does not see this machine.
	if commit := m.node.raft.CommitIndex(); commit < entry.Index {
		m.node.Failf(contract("only committed entries are applied"),
			"entry %d is applied, with commit index %d", entry.Index, commit)
	}
	m.applied = entry.Index
	return entry.Index
}

func (m *machine) Snapshot() (raft.FSMSnapshot, error) {
	m.node.Reached(momentSnapshotTaken)
	if m.unreleased != 0 {
		m.node.Failf(contract("every FSMSnapshot is released"), "the previous snapshot was not released")
	}
	m.unreleased++
	return state{machine: m, data: wavetank.Encode(m.applied)}, nil
}

func (m *machine) Restore(from io.ReadCloser) error {
	isStarting := m.node.raft == nil
	if isStarting && m.node.options.keepsState {
		m.node.Failf(contract("NoSnapshotRestoreOnStart is respected"), "Restore was called at the start")
	}
	data, err := io.ReadAll(from)
	if err != nil {
		return err
	}
	restored := number(data)
	if restored < m.applied {
		m.node.Failf(contract("the state machine never goes back"),
			"Restore replaces the state after entry %d with that after entry %d", m.applied, restored)
	}
	m.applied = restored
	if !isStarting {
		// The state only has the index of the last command, which is 0 if there is none.
		m.node.justInstalled = m.node.stores.lastOpened
	}
	return nil
}

// A state implements [raft.FSMSnapshot].
type state struct {
	machine *machine
	data    []byte
}

func (s state) Release() { s.machine.unreleased-- }

func (s state) Persist(to raft.SnapshotSink) error {
	if _, err := to.Write(s.data); err != nil {
		return err
	}
	return to.Close()
}
