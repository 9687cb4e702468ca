//! The simulated operator, who looks after the members while faults strike and during the recovery.
//!
//! Removed servers keep running and keep their disks, so they can disrupt the others and may later
//! rejoin. If an implementation has no protection against such disruption, the operator [shuts them
//! down](wavetank_process::RemovedServer::SwitchedOff) and starts them again when they rejoin.

use std::collections::BTreeSet;

use litemap::LiteMap;
use wavetank_process::{
    Control,
    raft_core::{ConfChange, LogIndex, MemberChange, NodeId},
};

use super::{Budget, FaultKind, FaultTimer, Proof, Turn, UnlistedKind, members};
use wavetank_engine::{
    checking::checks::ObservedServer,
    cluster::{
        Cluster, Status,
        action::{Action, Effect},
        position,
    },
    environment::time::Time,
};

/// How long a server that is being added keeps running, in multiples of the longest election
/// timeout.
const JOIN_TIMEOUTS: u64 = 20;

#[derive(Debug, Default)]
pub(crate) struct Operator {
    /// Whether the recovery phase has begun.
    pub(super) is_recovering: bool,
    /// Whether the rolling upgrade of a service has begun.
    pub(super) is_upgrading: bool,
    members_change: bool,
    switches_off_removed: bool,
    /// The removed servers that are switched off.
    switched_off: BTreeSet<NodeId>,
    /// Servers that are being added, and until when each of them may take to join.
    joining: LiteMap<NodeId, Time>,
    /// Whether a leader has ever accepted a change that removes a lost member.
    has_replaced: bool,
    /// A leader that has got such a change while it was busy, and may still refuse it.
    busy_replacer: Option<NodeId>,
    /// As far as the injector knows, the log has no changes of members after this index.
    last_change_bound: LogIndex,
    /// The earliest time at which clients are again made to wait for a change.
    pub(super) next_waiting_requests: Time,
    /// Whether the operator lets a joint configuration last, so that clients are judged in it.
    lets_joint_last: bool,
}

impl Operator {
    pub(super) fn new(budget: &Budget, cluster: &Cluster) -> Self {
        let members_change = 0 < budget.changes && may_change(cluster);
        let switches_off_removed = members_change && cluster.switches_off_removed();
        let mut operator = Self { members_change, switches_off_removed, ..Self::default() };
        operator.note_change(cluster);
        operator
    }

    /// Adopts the task of a new operator, and keeps track of the changes in progress.
    pub(super) fn replan(&mut self, new: &Self) {
        self.members_change = new.members_change;
        self.last_change_bound = new.last_change_bound;
    }

    /// A leader has accepted this change. Notes which servers the change adds. The leader may bring
    /// them up to date before it appends the change.
    pub(crate) fn note_joining(&mut self, change: &ConfChange, cluster: &Cluster) {
        let until = cluster.now() + cluster.options().longest_election_timeout() * JOIN_TIMEOUTS;
        for change in &change.changes {
            if let MemberChange::AddVoter(id) | MemberChange::AddLearner(id) = change {
                self.joining.insert(*id, until);
            }
        }
    }

    /// Switches off removed servers, and switches on again those that have become members. This
    /// function does nothing while there is no leader, because it is unknown whether the last
    /// change is committed.
    pub(super) fn switch_removed(&mut self, cluster: &mut Cluster) {
        if !self.switches_off_removed {
            return;
        }
        let Some(leader) = cluster.leading_server() else { return };
        let term = |server: &ObservedServer| server.observation.map(|shown| shown.term);
        if cluster.servers().iter().any(|server| term(leader) < term(server)) {
            // This leader may be deposed already, and not know the latest change.
            return;
        }
        self.joining.retain(|_, until| cluster.now() < *until);
        let is_member = |id: &NodeId| {
            leader.members().contains(*id)
                || cluster.latest_members().contains(*id)
                || self.joining.contains_key(id)
        };
        let rejoined = Vec::from_iter(self.switched_off.iter().copied().filter(is_member));
        let is_running = |id: &NodeId| cluster.status(position(*id)).hears();
        let removed = Vec::from_iter(cluster.ids().filter(|id| !is_member(id) && is_running(id)));
        for server in rejoined {
            self.switched_off.remove(&server);
            // The server may have been started in the meantime.
            _ = cluster.apply(Action::Start(server));
        }
        for server in removed {
            if cluster.apply(Action::Crash(server)).is_ok() {
                self.switched_off.insert(server);
            }
        }
    }

    /// Notes that there may be changes of members up to the end of the longest log.
    pub(super) fn note_change(&mut self, cluster: &Cluster) {
        let ends = cluster.servers().iter().filter_map(|server| server.observation).map(|now| now.last.index);
        self.last_change_bound = ends.max().unwrap_or(self.last_change_bound).max(self.last_change_bound);
    }

    /// Does what an operator has to do after a change:
    ///
    /// - restarts a leader that was removed and still leads,
    /// - asks the leader to leave a joint configuration that does not end by itself, until it is
    ///   left,
    /// - replaces a member that is permanently lost.
    ///
    /// Returns whether there is more to do later.
    pub(super) fn operate_raft(&mut self, cluster: &mut Cluster) -> bool {
        if let Some(leader) = self.busy_replacer.take_if(|leader| cluster.server(*leader).is_ready()) {
            self.has_replaced |= cluster.server(leader).last_refusal().is_none();
        }
        for server in cluster.ids() {
            // A server that still halts after all faults are healed has a corrupted disk. If the
            // others are a quorum, it is permanently lost.
            if self.is_recovering && matches!(cluster.status(position(server)), Status::Halted { .. }) {
                _ = cluster.apply(Action::Abandon(server));
            }
        }
        if let Some(server) = removed_leader(cluster) {
            // The removed leader does not lead after the restart. A violation may end the run
            // before that.
            _ = cluster.apply(Action::Crash(server)).and_then(|_| cluster.apply(Action::Start(server)));
        }
        let joint_leader = cluster.leading_server().map(|leader| leader.id).filter(|_| cluster.stays_joint());
        if let Some(server) = joint_leader {
            if !self.keeps_joint(cluster) {
                // If this is refused, or lost when the leader is deposed, the operator asks again.
                _ = cluster
                    .apply(Action::Order { server, control: Control::Change(ConfChange::leave_joint()) });
            }
            return true;
        }
        let is_missing = self.members_change && cluster.lost_member().is_some();
        if self.members_change
            && let Some(leader) = cluster.leading_server()
            && let Some(lost) = cluster.lost_among(leader.members())
        {
            let leader = leader.id;
            let is_busy = !cluster.server(leader).is_ready();
            match replace(lost, leader, cluster) {
                true if is_busy => self.busy_replacer = Some(leader),
                is_accepted => self.has_replaced |= is_accepted,
            }
            self.note_change(cluster);
        }
        is_missing
    }

    /// Whether the leader is in a joint configuration that the operator lets last. A lost member has
    /// to be replaced immediately.
    pub(crate) fn keeps_joint(&self, cluster: &Cluster) -> bool {
        self.lets_joint_last && cluster.stays_joint() && cluster.member_switched_off().is_none()
    }

    /// Says whether the operator lets a joint configuration last from now on, or asks for its end.
    pub(crate) fn let_joint_last(&mut self, lasts: bool) {
        self.lets_joint_last = lasts;
    }

    /// Whether the operator wanted a joint configuration to last, but has lost a member since.
    pub(crate) fn has_given_up_joint(&self, cluster: &Cluster) -> bool {
        self.lets_joint_last && cluster.member_switched_off().is_some()
    }

    /// Whether an operator changes the members, and also replaces lost ones.
    pub(crate) fn members_change(&self) -> bool {
        self.members_change
    }

    /// Whether a leader has ever accepted a change that removes a lost member.
    pub(crate) fn has_replaced(&self) -> bool {
        self.has_replaced
    }

    /// Whether the others would be a quorum without this server, regardless of which requested
    /// changes of members take effect. A restarted server uses the last change that it knows to be
    /// committed. So all the others must know of all changes: a server that misses a change may
    /// need the vote of the lost server.
    pub(super) fn can_spare(&self, spared: NodeId, cluster: &Cluster) -> bool {
        let members = cluster.latest_members();
        let servers = cluster.servers().iter();
        let applied = servers.clone().filter_map(|server| server.configurations.iter().next_back());
        // An implementation may append a change some time after it has accepted it. Then the change
        // is after the index that was noted.
        let logs = servers.clone().filter_map(ObservedServer::written);
        let appended = logs.filter_map(|log| log.changes.keys().next_back());
        let last = applied
            .map(|(index, _)| index)
            .chain(appended)
            .fold(self.last_change_bound, |last, index| last.max(*index));
        // A committed change may not be applied yet. Then `members` does not show it.
        let applied_to = servers.clone().map(|server| server.configurations.latest().0).max();
        let mut others = servers.filter(|server| server.id != spared && members.contains(server.id));
        !members.is_joint()
            && Some(last) <= applied_to
            && members.contains(spared)
            && members.is_quorum(|id| id != spared)
            && others.all(|server| server.durable().is_some_and(|disk| last <= disk.commit))
    }
}

impl Turn<'_> {
    /// Lets the operator look after the members, and return later if necessary. In the recovery phase
    /// the operator returns regularly.
    pub(super) fn operate(&mut self) {
        if self.tactics.operate(self.operator, self.cluster) || self.operator.is_recovering {
            self.set_timer(FaultTimer::new(FaultKind::Change, Vec::new(), Proof::Elsewhere, self.cluster), 2);
        }
    }
}

/// Whether a server can switch to another version of its implementation.
pub(super) fn has_upgrade(cluster: &Cluster) -> bool {
    let has_versions = |server| 1 < cluster.versions(position(server)).1.count();
    cluster.ids().any(has_versions) && !cluster.options().is_without(UnlistedKind::Upgrade.name())
}

/// Whether an operator may change the members at all. A removed server may keep campaigning, in
/// later and later terms.
///
/// - With CheckQuorum or PreVote, the other servers ignore the removed one.
/// - Without either, the other servers follow the removed one into terms that their leader does not
///   know. A learner, or a server that is added again, may then ignore that leader for ever.
/// - An implementation whose operator switches removed servers off needs neither, and [declares
///   this](wavetank_process::RemovedServer::SwitchedOff).
fn may_change(cluster: &Cluster) -> bool {
    let raft = &cluster.options().raft;
    raft.check_quorum || raft.pre_vote || cluster.switches_off_removed()
}

/// Removes a lost member, and adds a spare server in its place if there is one. If the leader
/// refuses to combine the two, it is asked for the removal alone: some implementations change one
/// server at a time. Returns whether the leader has accepted any change.
fn replace(lost: NodeId, leader: NodeId, cluster: &mut Cluster) -> bool {
    let members = cluster.servers()[position(leader)].members();
    let add = if members.votes(lost) { MemberChange::AddVoter } else { MemberChange::AddLearner };
    let spare = cluster.ids().find(|id| members::is_spare(*id, members, cluster));
    let remove = MemberChange::Remove(lost);
    let mut accepts = |changes| cluster.apply(members::request(leader, changes)) == Ok(Effect::Done);
    let Some(spare) = spare.filter(|spare| accepts(vec![remove, add(*spare)])) else {
        return accepts(vec![remove]);
    };
    // A server that was no member may have been switched off.
    _ = cluster.apply(Action::Start(spare));
    true
}

/// A leader that has no vote any more, and need not step down by itself. It accepts no command, and
/// prevents the election of another leader.
fn removed_leader(cluster: &Cluster) -> Option<NodeId> {
    let leader = cluster.leading_server()?;
    let members = leader.members();
    // The protocol does not require that a program's leader steps down when it is removed.
    let may_stay =
        || cluster.removed_leader_stays() || leader.declared.is_program() && !members.contains(leader.id);
    (!members.votes(leader.id) && may_stay()).then_some(leader.id)
}
