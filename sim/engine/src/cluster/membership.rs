//! Tracks the members of the cluster and the servers that are permanently lost.

use wavetank_process::{
    InForce, LastingFault,
    raft_core::{ConfChange, EntryId, MemberChange, NodeId},
};

use super::{Cluster, Status, server::Activity};
use crate::{
    checking::{
        checks::{self, ObservedServer},
        members::Members,
    },
    cluster::action::{Impossible, possible},
};

impl Cluster {
    /// Returns the membership as seen by the server with the highest applied index.
    pub fn latest_members(&self) -> &Members {
        self.world.latest_members()
    }

    /// Returns a member that is down, if any. After a fault phase, only permanently lost members
    /// are down.
    pub fn member_switched_off(&self) -> Option<NodeId> {
        let members = self.world.latest_members();
        self.ids().find(|id| members.contains(*id) && *self.simulated[*id].status() == Status::Down)
    }

    /// Returns `true` if the leader is in a joint configuration that it will not leave
    /// automatically.
    pub fn stays_joint(&self) -> bool {
        let members = checks::leader(self.servers()).map(ObservedServer::members);
        members.is_some_and(|members| members.is_joint() && !members.leaves_by_itself)
    }

    /// Loses a server permanently. It must be down or halted. The other members must be a quorum,
    /// and only one member can be lost at a time.
    pub(super) fn abandon(&mut self, id: NodeId) -> Result<(), Impossible> {
        possible(!self.server_mut(id)?.0.status().hears(), Impossible::Running)?;
        let members = self.latest_members();
        let is_spared = members.contains(id) && members.is_quorum(|other| other != id);
        possible(is_spared && self.lost_among(members).is_none(), Impossible::Needed)?;
        let (server, world) = self.server_mut(id)?;
        server.ensure_off(world)?;
        server.is_lost = true;
        server.notify_view(Activity::Abandoned, world);
        Ok(())
    }

    /// Whether a server is permanently lost.
    pub fn is_lost(&self, server: NodeId) -> bool {
        self.simulated.of(server).is_some_and(|server| server.is_lost)
    }

    /// Marks a voter that has this fault until the run ends. The others must be a quorum without all marked
    /// servers.
    pub(super) fn keep_fault(&mut self, id: NodeId, fault: LastingFault) -> Result<(), Impossible> {
        let members = self.latest_members();
        let is_well = |other| self.simulated.of(other).is_some_and(|server| server.lasting_fault.is_none());
        let is_spared = members.votes(id) && members.is_quorum(|other| other != id && is_well(other));
        // A server with cut links may still be part of a quorum.
        let is_spared = is_spared || fault == LastingFault::CutLinks;
        possible(is_spared && self.lost_among(members).is_none(), Impossible::Needed)?;
        self.server_mut(id)?.0.lasting_fault = Some(fault);
        Ok(())
    }

    /// Whether a lasting fault excuses a server. Under load, a server has to catch up. With cut links, it
    /// has to follow a leader that it can hear.
    pub fn is_faulty(&self, server: NodeId) -> bool {
        match self.simulated.of(server).and_then(|server| server.lasting_fault) {
            None | Some(LastingFault::Load) => false,
            Some(LastingFault::CutLinks) => self
                .leading_server()
                .is_some_and(|leader| self.network().is_cut(leader.id.into(), server.into())),
            Some(_) => true,
        }
    }

    /// Whether some links stay cut until the run ends.
    pub fn keeps_cut_links(&self) -> bool {
        self.simulated.iter().any(|server| server.lasting_fault == Some(LastingFault::CutLinks))
    }

    /// Whether the log of a server is up to date for a quorum of its members that it `reaches`.
    pub fn can_win(&self, candidate: NodeId, reaches: impl Fn(NodeId) -> bool) -> bool {
        let last = |id| self.shown(id).map(|shown| shown.last);
        let grants = |id| self.simulated.of(id).is_some() && reaches(id) && last(id) <= last(candidate);
        self.world.observed[candidate].members().is_quorum(grants)
    }

    /// A voter that could win in spite of the cut links. These are cut in both directions.
    pub fn possible_leader(&self) -> Option<NodeId> {
        self.ids().filter(|id| self.world.observed[*id].members().votes(*id)).find(|&candidate| {
            let is_linked = |voter: NodeId| !self.network().is_cut(candidate.into(), voter.into());
            self.can_win(candidate, |voter| self.shown(voter).is_some() && is_linked(voter))
        })
    }

    /// A member that is permanently lost.
    pub fn lost_member(&self) -> Option<NodeId> {
        self.lost_among(self.latest_members())
    }

    /// A permanently lost server among these members.
    pub fn lost_among(&self, members: &Members) -> Option<NodeId> {
        self.ids().find(|id| self.is_lost(*id) && members.contains(*id))
    }

    /// The voters that are gone, if the others are no quorum.
    pub fn lost_quorum(&self) -> Option<Vec<NodeId>> {
        self.needed_and_gone(self.latest_members())
            .or_else(|| self.needed_and_gone(self.uncommitted_members()?))
    }

    /// Whether a server does not exist, is permanently lost, or has halted because of its disk.
    fn is_gone(&self, id: NodeId) -> bool {
        self.simulated.of(id).is_none_or(|server| match server.status() {
            Status::Halted { .. } => !server.disk.is_sound(),
            _ => server.is_lost,
        })
    }

    /// The voters among these members that are gone, if the others are no quorum.
    fn needed_and_gone(&self, members: &Members) -> Option<Vec<NodeId>> {
        let gone = Vec::from_iter(self.ids().filter(|id| members.votes(*id) && self.is_gone(*id)));
        let has_quorum = members.is_quorum(|id| !self.is_gone(id));
        (!gone.is_empty() && !has_quorum).then_some(gone)
    }

    /// The members in the most recent log, since a change may be in effect before it is committed. They do
    /// not count if the server of that log does not lead, and another can be elected.
    fn uncommitted_members(&self) -> Option<&Members> {
        let remaining = self.servers().iter().filter(|server| !self.is_gone(server.id));
        let logs = Vec::from_iter(remaining.filter_map(|server| Some((server.written()?.last(), server))));
        let can_win = |(last, candidate): &(EntryId, &ObservedServer)| {
            let grants = |id| logs.iter().any(|(own, voter)| voter.id == id && own <= last);
            candidate.members().votes(candidate.id) && candidate.members().is_quorum(grants)
        };
        let (_, latest) =
            logs.iter().max_by_key(|(last, server)| (*last, self.believes_to_lead(server.id)))?;
        let decides = self.believes_to_lead(latest.id) || !logs.iter().any(can_win);
        let is_in_force = latest.semantics.configuration == InForce::WhenAppended;
        (decides && is_in_force).then(|| latest.members())
    }

    /// Whether a change would leave members that can never decide anything again, because too many
    /// of them are permanently lost.
    pub(super) fn loses_quorum_by(&self, change: &ConfChange) -> bool {
        let after = self.latest_members().after(change);
        after.is_some_and(|members| !members.is_quorum(|id| !self.is_lost(id)))
    }
}

/// Implementations that [never reuse ids](wavetank_process::Setup::never_reuses_ids).
impl Cluster {
    /// Returns `true` if this server must not be added again.
    pub fn is_retired(&self, id: NodeId) -> bool {
        self.simulated.of(id).is_some_and(|server| server.is_retired)
    }

    /// Returns `true` if this server can be added again once it is removed.
    pub fn may_rejoin(&self, id: NodeId) -> bool {
        self.simulated.of(id).is_none_or(|server| !server.software.declared().setup.never_reuses_ids)
    }

    /// Returns a retired server that this change would add, if any.
    pub(super) fn retired_server_added_by(&self, change: &ConfChange) -> Option<NodeId> {
        change.changes.iter().find_map(|step| match *step {
            MemberChange::AddVoter(id) | MemberChange::AddLearner(id) => self.is_retired(id).then_some(id),
            MemberChange::Remove(_) | MemberChange::Update(_) => None,
        })
    }

    /// Retires the servers that an accepted change removes. An operator cannot know whether the change will
    /// be committed, so the request is enough.
    pub(super) fn retire_removed(&mut self, change: &ConfChange) {
        for step in &change.changes {
            if let MemberChange::Remove(id) = *step
                && !self.may_rejoin(id)
            {
                self.simulated[id].is_retired = true;
            }
        }
    }
}
