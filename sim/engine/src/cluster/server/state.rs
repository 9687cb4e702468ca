//! Hashes the state of a server, so that previously visited states can be recognised.

use std::{hash::Hash, mem};

use wavetank_process::{StateHasher, raft_core::NodeId};

use super::SimulatedServer;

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
        let is_busy = self.incarnation.as_ref().is_some_and(|it| it.blocked.is_some() || 0 < it.parked.len());
        let is_settled = !is_busy
            && self.next_request().is_none()
            && self.held_threads().is_none()
            && self.orphaned_sockets.is_none()
            && self.disk_copies.is_empty();
        if !is_settled {
            return Err(Unrecognised::Busy(self.id()));
        }
        let (version, _) = self.software.versions();
        (version, self.software.starts(), self.clock.recorded(), self.is_lost).hash(state);
        (self.demanded_busy_ticks, self.lasting_fault, self.is_retired).hash(state);
        (mem::discriminant(self.status()), self.disk.is_sound()).hash(state);
        let is_opaque =
            self.is_up() && self.inspect(|process| Some(process.hash_state(state))) == Some(false);
        if is_opaque { Err(Unrecognised::Process(self.id())) } else { Ok(()) }
    }
}
