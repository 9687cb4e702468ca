//! Copying of clusters. Given the same actions, a copy behaves exactly like the original.
//!
//! This allows a prefix shared by many runs to be executed only once. For example, [model
//! checking](crate::exhaustive) explores every possible continuation of each state.

use std::sync::Arc;

use wavetank_process::raft_core::NodeId;

use super::{Cluster, world::World};
use crate::environment::{choices::Choices, per_server::PerServer};

/// The reason why a cluster cannot be copied.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Uncopied {
    /// See [`Process::fork`](wavetank_process::Process::fork).
    #[error("the process on {0} cannot be copied, at least in its current state")]
    Process(NodeId),
    /// See [`Auditor::fork`](crate::audit::Auditor::fork).
    #[error("the auditor for {0} cannot be copied")]
    Auditor(NodeId),
    /// See [`Check::fork`](crate::checks::Check::fork).
    #[error("the check {0} cannot be copied")]
    Check(&'static str),
    /// See [`Recorder::fork`](crate::client::Recorder::fork).
    #[error("the client history recorder cannot be copied")]
    Recorder,
}

/// Which parts of a copy are made at once. All others are shared until they change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Copied {
    All,
    /// Only the process of this server, if one is named. Everything has been copied before, so it
    /// is known that this is possible.
    Process(Option<NodeId>),
}

impl Cluster {
    /// Copies a manually scheduled cluster, which only runs the actions passed to
    /// [`play`](Self::play).
    ///
    /// # Errors
    /// Returns an error if any part of the cluster cannot be copied.
    ///
    /// # Panics
    /// Panics if the cluster is not manually scheduled.
    pub fn fork(&self) -> Result<Self, Uncopied> {
        self.copy(Copied::All)
    }

    /// Like [`fork`](Self::fork), for a cluster that was copied before. The copy is cheap if the next
    /// action concerns `server` alone.
    pub fn fork_for(&self, server: Option<NodeId>) -> Result<Self, Uncopied> {
        self.copy(Copied::Process(server))
    }

    fn copy(&self, copied: Copied) -> Result<Self, Uncopied> {
        let Self { simulated, clients, world } = self;
        let simulated = simulated.iter().map(|server| match copied {
            Copied::Process(changing) if changing != Some(server.id()) => Ok(server.share()),
            _ => server.fork().ok_or(Uncopied::Process(server.id())),
        });
        let simulated = simulated.collect::<Result<PerServer<_>, _>>()?;
        Ok(Self { simulated, clients: clients.clone(), world: world.copy(copied)? })
    }
}

impl World {
    fn copy(&self, copied: Copied) -> Result<Self, Uncopied> {
        let is_whole = copied == Copied::All;
        let observed =
            if is_whole { self.observed.fork().map_err(Uncopied::Auditor)? } else { self.observed.clone() };
        // Each entry of a recording brings its own choices.
        let mut choices = Choices::quiet();
        if self.journal.keeps_recording() {
            choices.note_choices();
        }
        let recorder = if is_whole { self.recorder.fork() } else { Some(self.recorder.share()) };
        Ok(Self {
            options: Arc::clone(&self.options),
            view: self.view.clone(),
            scheduler: self.scheduler.fork(),
            choices,
            network: self.network.clone(),
            preemption: self.preemption.clone(),
            recorder: recorder.ok_or(Uncopied::Recorder)?,
            observed,
            service: self.service.clone(),
            checker: self.checker.fork().map_err(Uncopied::Check)?,
            journal: self.journal.fork(),
            statistics: self.statistics.fork(),
            contents: self.contents.clone(),
        })
    }
}
