//! The writes that are not durable yet, and what waits for each.
//!
//! Invariant: writes become durable in order, so whatever waits for all writes so far waits for the last one.

use std::{collections::VecDeque, hash::Hash};

use raft_types::{Configuration, NodeId};

use crate::{state_hasher::StateHasher, typed::TypedMessage};

/// What is due once some writes are durable.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Waiting {
    pub(super) messages: Vec<(NodeId, TypedMessage)>,
    /// The ids of the Raft's calls of [`when_durable`](super::Context::when_durable).
    pub(super) notices: Vec<u64>,
}

#[derive(Clone, Debug)]
pub(super) struct PendingWrite {
    /// The members of the snapshot that it installs.
    pub(super) installed_members: Option<Configuration>,
    pub(super) waiting: Waiting,
}

#[derive(Clone, Debug, Default)]
pub(super) struct PendingWrites(VecDeque<PendingWrite>);

impl PendingWrites {
    pub(super) fn begin(&mut self, installed_members: Option<Configuration>) {
        self.0.push_back(PendingWrite { installed_members, waiting: Waiting::default() });
    }

    /// Returns the oldest write, which has become durable.
    pub(super) fn complete(&mut self) -> Option<PendingWrite> {
        self.0.pop_front()
    }

    /// What waits for all writes so far. `None` if they are durable.
    pub(super) fn waiting_for_all(&mut self) -> Option<&mut Waiting> {
        self.0.back_mut().map(|write| &mut write.waiting)
    }

    pub(super) fn has_snapshot(&self) -> bool {
        self.0.iter().any(|write| write.installed_members.is_some())
    }

    /// The replica hashes the writes themselves.
    pub(super) fn hash_state(&self, state: &mut StateHasher) {
        Vec::from_iter(self.0.iter().map(|write| &write.waiting)).hash(state);
    }
}
