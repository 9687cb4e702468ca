//! Hashes a replica's state so that the model checker can recognize it.
//!
//! The log store is not hashed, because the simulator reads the disk directly. The state cannot be
//! hashed while a write is pending.

use std::hash::Hash;

use super::{Phase, Replica, Running};
use crate::{adapter::Adapter, log_store::LogStore, state_hasher::StateHasher, state_machine::StateMachine};

impl<A: Adapter, L: LogStore, S: StateMachine> Replica<A, L, S> {
    /// See [`Process::hash_state`](crate::Process::hash_state).
    pub(super) fn add_to(&self, state: &mut StateHasher) -> bool {
        match &self.phase {
            Phase::Recovering => false,
            Phase::Running(running) => {
                self.held.is_empty() && self.outputs.is_empty() && running.add_to(state)
            }
            Phase::Halted => true,
        }
    }
}

impl<A: Adapter, S: StateMachine> Running<A, S> {
    fn add_to(&self, state: &mut StateHasher) -> bool {
        let Self {
            id: _,
            raft,
            machine: _,
            machine_digest,
            writes,
            durable,
            saved_snapshots,
            // Outputs wait for it, and then the state is not hashed.
            saving: _,
            writes_first: _,
            settled_commit,
            promises,
            last_read: _,
            applied,
            ahead_to,
            backlog,
            snapshots,
            format,
            announce_at,
            ticked_to,
            commands,
            reads,
        } = self;
        // A database may also keep something in memory that its files do not show.
        if S::IS_ON_DISK
            || ahead_to.is_some()
            || writes != durable
            || !saved_snapshots.is_empty()
            || !promises.is_empty()
        {
            return false;
        }
        (machine_digest, settled_commit, applied, backlog).hash(state);
        (format, announce_at, ticked_to, commands, reads).hash(state);
        snapshots.add_to(state) && raft.hash_state(state)
    }
}
