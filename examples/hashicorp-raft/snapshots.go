package main

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/hashicorp/raft"

	"wavetank"
)

type snapshot struct {
	Meta raft.SnapshotMeta
	Data []byte
}

// Create implements [raft.SnapshotStore].
func (s *stores) Create(version raft.SnapshotVersion, index, term uint64,
	members raft.Configuration, membersIndex uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	meta := raft.SnapshotMeta{
		Version:            version,
		ID:                 fmt.Sprintf("%d-%d", term, index),
		Index:              index,
		Term:               term,
		Configuration:      members,
		ConfigurationIndex: membersIndex,
	}
	return &sink{stores: s, snapshot: snapshot{Meta: meta}}, nil
}

// List implements [raft.SnapshotStore].
func (s *stores) List() ([]*raft.SnapshotMeta, error) {
	var list []*raft.SnapshotMeta
	for _, kept := range s.snapshots {
		list = append(list, &kept.Meta)
	}
	return list, nil
}

// Open implements [raft.SnapshotStore].
func (s *stores) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	for _, kept := range s.snapshots {
		if kept.Meta.ID == id {
			return &kept.Meta, io.NopCloser(bytes.NewReader(kept.Data)), nil
		}
	}
	return nil, nil, fmt.Errorf("snapshot %s: %w", id, errNotFound)
}

// A sink implements [raft.SnapshotSink].
type sink struct {
	stores *stores
	snapshot
	closed bool
}

func (k *sink) ID() string    { return k.Meta.ID }
func (k *sink) Cancel() error { return nil }

func (k *sink) Write(data []byte) (int, error) {
	k.Data = append(k.Data, data...)
	k.Meta.Size = int64(len(k.Data))
	return len(data), nil
}

// Close writes the snapshot. Only the newest one goes to the disk, since a restart reads no other.
func (k *sink) Close() error {
	if k.closed {
		return nil
	}
	k.closed = true
	s := k.stores
	if index := k.Meta.Index; s.covered < index {
		s.covered = index
		s.node.Put(keySnapshot, wavetank.Encode(k.snapshot))
		if log := s.node.Log(); uint64(len(log)) < index || log[index-1].Term != k.Meta.Term {
			s.node.ReplaceLog(0, s.received[:index]...)
			s.node.Reached(momentSnapshotReceived)
		}
	}
	s.node.Sync()
	s.snapshots = append(s.snapshots, &k.snapshot)
	slices.SortStableFunc(s.snapshots, func(a, b *snapshot) int {
		return cmp.Compare(b.Meta.Index, a.Meta.Index)
	})
	return nil
}

// A machine implements [raft.FSM]. wavetank's own state machine answers the clients. This one
// checks that the library passes it exactly the commands of the log, in order.
type machine struct {
	server  *wavetank.Server
	applied uint64
}

func (m *machine) Apply(entry *raft.Log) any {
	log := m.server.Log()
	if entry.Index <= m.applied {
		m.server.Fatalf("the library applied entry %d after entry %d", entry.Index, m.applied)
	}
	if uint64(len(log)) < entry.Index || log[entry.Index-1].Command != string(entry.Data) {
		m.server.Fatalf("applied entry %d (term %d) is not in the log", entry.Index, entry.Term)
	}
	for index := m.applied + 1; index < entry.Index; index++ {
		if log[index-1].Command != "" {
			m.server.Fatalf("the library applied entry %d but skipped entry %d", entry.Index, index)
		}
	}
	m.applied = entry.Index
	return nil
}

func (m *machine) Snapshot() (raft.FSMSnapshot, error) {
	m.server.Reached(momentSnapshotTaken)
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
