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
	if index < membersIndex || len(members.Servers) == 0 {
		s.node.Failf(contract("a snapshot has the members as of its last entry"),
			"Create got invalid members from entry %d for a snapshot up to %d", membersIndex, index)
	}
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
			s.lastOpened = kept.Meta.Index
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

func (k *sink) ID() string { return k.Meta.ID }

// Cancel discards the snapshot, unless it is closed already.
func (k *sink) Cancel() error {
	k.closed = true
	return nil
}

func (k *sink) Write(data []byte) (int, error) {
	if k.closed {
		k.stores.node.Failf(contract("a closed sink is not written"),
			"a snapshot was written after it was closed")
	}
	k.Data = append(k.Data, data...)
	k.Meta.Size = int64(len(k.Data))
	return len(data), nil
}

func (k *sink) endsIn(log []wavetank.Entry) bool {
	return k.Meta.Index <= uint64(len(log)) && log[k.Meta.Index-1].Term == k.Meta.Term
}

func (k *sink) checkEndsIn(log []wavetank.Entry) {
	if !k.endsIn(log) {
		k.stores.node.Failf(contract("a snapshot names an entry of its own log, or of the leader's"),
			"no log has an entry %d of term %d", k.Meta.Index, k.Meta.Term)
	}
}

// checkContents compares a snapshot with the log, which wavetank does not do.
func (k *sink) checkContents() {
	n := k.stores.node
	k.checkEndsIn(n.Log())
	n.checkMembers("a snapshot", k.Meta.Configuration, k.Meta.Index)
	if applied := number(k.Data); k.Meta.Index < applied || n.firstCommand(applied, k.Meta.Index) != 0 {
		n.Failf(contract("a snapshot has the state as of its last entry"),
			"a snapshot up to %d has the state after entry %d", k.Meta.Index, applied)
	}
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
		if !k.endsIn(s.node.Log()) {
			k.checkEndsIn(s.received)
			s.node.ReplaceLog(0, s.received[:index]...)
			s.node.Reached(momentSnapshotReceived)
		}
	}
	// The library may send or restore any snapshot, even one that does not go to the disk.
	k.checkContents()
	s.node.wait(s.node.Sync)
	s.snapshots = append(s.snapshots, &k.snapshot)
	slices.SortStableFunc(s.snapshots, func(a, b *snapshot) int {
		return cmp.Compare(b.Meta.Index, a.Meta.Index)
	})
	return nil
}
