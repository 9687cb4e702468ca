//! Support for copying a replica.

use super::{Phase, Replica, Running};
use crate::{adapter::Adapter, log_store::LogStore, state_machine::StateMachine};

impl<A: Adapter, L: LogStore, S: StateMachine> Replica<A, L, S> {
    /// A copy. `None` if the implementation, the store or the state machine cannot be copied.
    pub(super) fn copy(&self) -> Option<Self> {
        let phase = match &self.phase {
            Phase::Recovering => Phase::Recovering,
            Phase::Running(running) => Phase::Running(running.copy()?),
            Phase::Halted => Phase::Halted,
        };
        Some(Self {
            boot: self.boot.clone(),
            store: self.store.fork()?,
            disk: self.disk.clone(),
            phase,
            held: self.held.clone(),
            outputs: self.outputs.clone(),
            ..*self
        })
    }
}

impl<A: Adapter, S: StateMachine> Running<A, S> {
    fn copy(&self) -> Option<Self> {
        Some(Self {
            raft: self.raft.fork()?,
            machine: self.machine.fork()?,
            saved_snapshots: self.saved_snapshots.clone(),
            promises: self.promises.clone(),
            backlog: self.backlog.clone(),
            snapshots: self.snapshots.copy()?,
            commands: self.commands.clone(),
            reads: self.reads.clone(),
            ..*self
        })
    }
}
