//! Hashes the state of a server, so that previously visited states can be recognised.

use std::{hash::Hash, mem};

use wavetank_process::{StateHasher, raft_core::NodeId};

use super::{SimulatedServer, Status};

/// The reason why a state cannot be hashed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Unrecognised {
    /// See [`Process::hash_state`](wavetank_process::Process::hash_state).
    #[error("the process on {0} does not implement `hash_state`, or it returned `false`")]
    Process(NodeId),
    /// See [`Check::hash_state`](crate::checks::Check::hash_state).
    #[error("the check {0} does not implement `hash_state`")]
    Check(&'static str),
    /// See [`Recorder::hash_state`](crate::client::Recorder::hash_state).
    #[error("the client history recorder does not implement `hash_state`")]
    Recorder,
    /// A server is waiting for its disk, or is in some other uncommon transient state.
    #[error("{0} is paused or still waiting for its disk")]
    Busy(NodeId),
}

impl SimulatedServer {
    /// Adds everything that decides what can happen to this server from now on.
    pub(in crate::cluster) fn hash_state(&self, state: &mut StateHasher) -> Result<(), Unrecognised> {
        let is_settled = self.asked.is_empty()
            && self.unfinished.is_none()
            && self.parked.is_empty()
            && self.preemptions.held_threads.is_none()
            && self.remains.is_none()
            && self.backup.is_none()
            && self.before_mistake.is_none();
        if !is_settled {
            return Err(Unrecognised::Busy(self.id()));
        }
        (self.version(), self.boot.incarnation, self.recorded_clock, self.is_lost).hash(state);
        (self.demanded_busy_ticks, self.lasting_fault, self.is_retired).hash(state);
        (mem::discriminant(self.status()), self.disk.is_sound()).hash(state);
        let is_recognised = match &self.process {
            Some(process) if *self.status() == Status::Up => self.with_files(|| process.hash_state(state)),
            _ => true,
        };
        if is_recognised { Ok(()) } else { Err(Unrecognised::Process(self.id())) }
    }
}
