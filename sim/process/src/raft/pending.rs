//! The writes that are not durable yet, and what waits for each.
//!
//! Invariant: writes become durable in order, so whatever waits for all writes so far waits for the last one.

use std::collections::VecDeque;

use raft_types::{Configuration, NodeId};

use crate::{adapter::Persist, typed::TypedMessage};

/// What is due once some writes are durable.
#[derive(Clone, Debug, Default)]
pub(super) struct Waiting {
    pub(super) messages: Vec<(NodeId, TypedMessage)>,
    /// The ids of the Raft's calls of [`when_durable`](super::Context::when_durable).
    pub(super) notices: Vec<u64>,
}

#[derive(Clone, Debug)]
pub(super) struct PendingWrite {
    /// The members of the snapshot that it installs.
    pub(super) installed_members: Option<Configuration>,
    /// The last index that it leaves as it is.
    kept: u64,
    pub(super) waiting: Waiting,
}

#[derive(Clone, Debug, Default)]
pub(super) struct PendingWrites(VecDeque<PendingWrite>);

impl PendingWrites {
    pub(super) fn begin(&mut self, write: &Persist) {
        let kept = match (&write.snapshot, &write.entries) {
            (Some(_), _) => 0,
            (None, Some(entries)) => entries.prev().index.0,
            (None, None) => u64::MAX,
        };
        let installed_members = write.snapshot.as_ref().map(|meta| meta.configuration.clone());
        self.0.push_back(PendingWrite { installed_members, kept, waiting: Waiting::default() });
    }

    /// Returns the oldest write, which has become durable.
    pub(super) fn complete(&mut self) -> Option<PendingWrite> {
        self.0.pop_front()
    }

    /// What waits for all writes so far. `None` if they are durable.
    pub(super) fn waiting_for_all(&mut self) -> Option<&mut Waiting> {
        self.0.back_mut().map(|write| &mut write.waiting)
    }

    /// The index up to which the stored log is durable.
    pub(super) fn last_untouched(&self) -> u64 {
        self.0.iter().map(|write| write.kept).min().unwrap_or(u64::MAX)
    }
}
