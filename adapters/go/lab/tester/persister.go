package tester

import (
	"bytes"
	"sync"
)

// A Persister is a server's disk. Until 2024, this type was part of the solution's package, so such
// solutions get a copy of this file. Its fields keep the course's names, as some solutions use them.
type Persister struct {
	mu        sync.Mutex
	raftstate []byte
	snapshot  []byte
	saved     func(state, snapshot []byte)
}

// MakePersister returns an empty Persister with no write callback.
func MakePersister() *Persister { return new(Persister) }

// Attach sets the contents and registers a callback that is called on each write.
func (p *Persister) Attach(state, snapshot []byte, saved func(state, snapshot []byte)) {
	p.raftstate = state
	p.snapshot = snapshot
	p.saved = saved
}

// Save writes the state and the snapshot atomically.
func (p *Persister) Save(state, snapshot []byte) {
	p.raftstate = append([]byte{}, state...)
	p.snapshot = append([]byte{}, snapshot...)
	if p.saved != nil {
		p.saved(p.raftstate, p.snapshot)
	}
}

// watch is for a method that a student has added. The result saves what has changed since the call.
func (p *Persister) watch() func() {
	before := Persister{raftstate: p.ReadRaftState(), snapshot: p.ReadSnapshot()}
	return func() {
		if !bytes.Equal(before.raftstate, p.raftstate) || !bytes.Equal(before.snapshot, p.snapshot) {
			p.Save(p.raftstate, p.snapshot)
		}
	}
}

// SaveStateAndSnapshot is the name that the course used for Save until 2022.
func (p *Persister) SaveStateAndSnapshot(state, snapshot []byte) { p.Save(state, snapshot) }

// SaveRaftState writes the state and leaves the snapshot unchanged.
func (p *Persister) SaveRaftState(state []byte) { p.Save(state, p.snapshot) }

// ReadRaftState returns a copy of the state.
func (p *Persister) ReadRaftState() []byte { return append([]byte{}, p.raftstate...) }

// ReadSnapshot returns a copy of the snapshot.
func (p *Persister) ReadSnapshot() []byte { return append([]byte{}, p.snapshot...) }

// RaftStateSize returns the length of the state.
func (p *Persister) RaftStateSize() int { return len(p.raftstate) }

// SnapshotSize returns the length of the snapshot.
func (p *Persister) SnapshotSize() int { return len(p.snapshot) }

// Copy returns a Persister with the same contents and no write callback.
func (p *Persister) Copy() *Persister {
	return &Persister{raftstate: p.raftstate, snapshot: p.snapshot}
}

// Checkpoint is the name that the course has used for Copy since 2026.
func (p *Persister) Checkpoint() *Persister { return p.Copy() }
