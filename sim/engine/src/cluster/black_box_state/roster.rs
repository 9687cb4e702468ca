//! Tracks the members of a service.
//!
//! The simulator cannot read a service's configuration. It only knows what the operator has asked for, and
//! what a server has confirmed.

use std::{collections::BTreeSet, mem::discriminant, sync::Arc};

use wavetank_process::raft_core::{MemberChange, NodeId};

use crate::checking::members::Members;

/// A membership change that the operator has asked for.
#[derive(Clone, Copy, Debug)]
struct RequestedChange {
    change: MemberChange,
    /// Whether a server has reported that it is committed.
    is_confirmed: bool,
}

#[derive(Clone, Default)]
pub struct Roster {
    servers: u64,
    founders: Arc<Members>,
    /// Additions come first, so that the operator completes them before a removal.
    changes: Vec<RequestedChange>,
    /// A server that stays down. Clients that kept trying it would use up the time for recovery.
    pub(in crate::cluster) lost: Option<NodeId>,
    /// The servers whose disks were damaged, so that they are no longer required to work.
    pub(in crate::cluster) damaged: BTreeSet<NodeId>,
    /// The servers that have been stopped although they keep their data only in memory. They still have to recover.
    pub(in crate::cluster) emptied: BTreeSet<NodeId>,
    has_repeated_changes: bool,
}

impl Roster {
    pub(in crate::cluster) fn new(servers: u64, founders: Arc<Members>, has_repeated_changes: bool) -> Self {
        Self { servers, founders, has_repeated_changes, ..Self::default() }
    }

    fn is_requested(&self, change: MemberChange) -> bool {
        self.changes.iter().any(|requested| requested.change == change)
    }

    fn is_confirmed(&self, change: MemberChange) -> bool {
        self.changes.iter().any(|requested| requested.change == change && requested.is_confirmed)
    }

    fn has_joined(&self, id: NodeId) -> bool {
        self.founders.contains(id) || self.is_confirmed(MemberChange::AddVoter(id))
    }

    /// Returns the servers that are certainly members, and are to stay.
    pub fn members(&self) -> Vec<NodeId> {
        let servers = (1..=self.servers).filter_map(NodeId::new).filter(|id| Some(*id) != self.lost);
        servers.filter(|&id| self.has_joined(id) && !self.is_requested(MemberChange::Remove(id))).collect()
    }

    /// Returns the members that have to recover.
    pub fn intact_members(&self) -> Vec<NodeId> {
        self.members().into_iter().filter(|id| !self.damaged.contains(id)).collect()
    }

    /// Returns the members according to the confirmed changes, and this server.
    pub(in crate::cluster) fn known_to(&self, server: NodeId) -> Vec<NodeId> {
        let is_member = |&id: &NodeId| {
            id == server || self.has_joined(id) && !self.is_confirmed(MemberChange::Remove(id))
        };
        (1..=self.servers).filter_map(NodeId::new).filter(is_member).collect()
    }

    /// Returns `true` if a majority stays intact without this server.
    pub(crate) fn may_damage(&self, server: NodeId) -> bool {
        let keeps_data = |id: &NodeId| *id != server && !self.emptied.contains(id);
        let others = self.intact_members().into_iter().filter(keeps_data).count();
        self.known_to(server).len() < 2 * others
    }

    /// Whether this server may be running. A spare starts only once its addition has been
    /// requested, because a service cannot be told to wait until it is added.
    pub fn may_run(&self, id: NodeId) -> bool {
        let is_invited = self.founders.contains(id) || self.is_requested(MemberChange::AddVoter(id));
        is_invited && !self.is_confirmed(MemberChange::Remove(id))
    }

    pub fn unconfirmed(&self) -> Option<MemberChange> {
        self.changes.iter().find(|requested| !requested.is_confirmed).map(|requested| requested.change)
    }

    /// Returns why the operator cannot begin this change now.
    pub fn obstacle_to(&self, change: MemberChange) -> Option<&'static str> {
        if self.is_requested(change) {
            return Some("this change was requested before");
        }
        if self.has_repeated_changes {
            return self.unconfirmed().map(|_| "the previous change is not confirmed yet");
        }
        // Without repeated changes, a service derives its peers from the number of founders.
        let is_alike = |requested: &RequestedChange| discriminant(&requested.change) == discriminant(&change);
        let limit =
            "without `RepeatedChanges`, a run of a service adds at most one server, and removes at most one";
        self.changes.iter().any(is_alike).then_some(limit)
    }

    /// Records a request, or returns why it is refused.
    pub(in crate::cluster) fn request(&mut self, changes: &[MemberChange]) -> Result<(), &'static str> {
        let (change, position) = match *changes {
            [MemberChange::Remove(id)] if self.members() == [id] => {
                return Err("the only member of a service cannot be removed");
            }
            [change @ MemberChange::AddVoter(id)] if !self.founders.contains(id) => (change, 0),
            [change @ MemberChange::Remove(id)] if self.founders.contains(id) => (change, self.changes.len()),
            _ => return Err("a change of a service either adds a spare as a voter, or removes a founder"),
        };
        if self.is_requested(change) {
            return Ok(());
        }
        if let Some(obstacle) = self.obstacle_to(change) {
            return Err(obstacle);
        }
        self.changes.insert(position, RequestedChange { change, is_confirmed: false });
        Ok(())
    }

    /// Records a confirmation. Returns `true` if it is the first one of this change.
    pub(in crate::cluster) fn confirm(&mut self, change: MemberChange) -> bool {
        let requested = self.changes.iter_mut().find(|requested| requested.change == change);
        requested.is_some_and(|requested| !std::mem::replace(&mut requested.is_confirmed, true))
    }
}
