//! Simulates an operator who makes single-server and joint membership changes while the cluster is
//! running. Each kind of change has a name in `process/src/replica/branches.rs`, under which its
//! occurrences are counted.
//!
//! Removed servers keep running and keep their disks, so they can disrupt the others and may later
//! rejoin. If an implementation has no protection against such disruption, the operator [shuts them
//! down](wavetank_process::RemovedServer::SwitchedOff) and starts them again when they rejoin.

use wavetank_process::{
    Control,
    raft_core::{ConfChange, MemberChange, NodeId, Transition},
};

use super::{Fault, FaultInjector, FaultKind, OngoingFault, Proof};
use crate::{
    checking::{checks::ObservedServer, members::Members},
    cluster::{
        Cluster, Status,
        action::{Action, Effect},
    },
    environment::choices::{Choices, Site, labels},
};

/// How many servers a change concerns at most.
const MAX_STEPS: u64 = 4;

/// Whether an operator may change the members at all. A removed server may go on campaigning, in
/// later and later terms.
///
/// - With CheckQuorum or PreVote, the other servers ignore the removed one.
/// - Without either, the other servers follow the removed one into terms that their leader does not
///   know. A learner, or a server that is added again, may then ignore that leader for ever.
/// - An implementation whose operator switches removed servers off needs neither, and [declares
///   this](wavetank_process::RemovedServer::SwitchedOff).
pub(super) fn may_change(cluster: &Cluster) -> bool {
    let raft = &cluster.options().raft;
    raft.check_quorum || raft.pre_vote || cluster.switches_off_removed()
}

/// Asks the leader for a change of members, and sometimes immediately for a second one, which the
/// leader has to refuse. A joint configuration is left when it has lasted long enough.
///
/// Some implementations refuse a change that includes an update of a member. So such a change is
/// always followed by the same change without the update. Implementations that have accepted the
/// first change refuse the second, because the first is pending.
fn strike(cluster: &Cluster, choices: &mut Choices) -> Option<Fault> {
    let leader = cluster.leader()?;
    let order =
        |change| Action::Order { server: cluster.servers()[leader].id, control: Control::Change(change) };
    let change = choose_change(leader, cluster, choices)?;
    let updating = with_update(&change, cluster.servers()[leader].members(), choices);
    let mut actions = updating.into_iter().chain([change]).map(order).collect::<Vec<_>>();
    if choices.chance(Site::global(labels::FAULT_CHANGE), 1, 4) {
        actions.extend(choose_change(leader, cluster, choices).map(order));
    }
    Some(Fault { actions, end: Vec::new(), within: 4, proof: Proof::AtOnce })
}

/// Removes a lost member, and adds a spare server in its place if there is one. If the leader
/// refuses to do both at once, it is asked for the removal alone: some implementations change one
/// server at a time. Returns whether the leader has accepted any change.
fn replace(lost: NodeId, leader: usize, cluster: &mut Cluster) -> bool {
    let members = cluster.servers()[leader].members();
    let add = if members.votes(lost) { MemberChange::AddVoter } else { MemberChange::AddLearner };
    let Candidates { leader, strangers, .. } = Candidates::of(members, leader, cluster);
    let spare = strangers.first().copied();
    let remove = MemberChange::Remove(lost);
    let mut takes = |changes| {
        let control = Control::Change(ConfChange { changes, ..ConfChange::default() });
        cluster.apply(Action::Order { server: leader, control }) == Ok(Effect::Done)
    };
    let Some(spare) = spare else { return takes(vec![remove]) };
    if !takes(vec![remove, add(spare)]) {
        return takes(vec![remove]);
    }
    // A server that was no member may have been switched off.
    _ = cluster.apply(Action::Start(spare));
    true
}

/// How long a server that is being added keeps running, in multiples of the longest election
/// timeout.
const JOINING: u64 = 20;

impl FaultInjector {
    /// Asks for a change of members, unless a lost member has to be replaced first. Until then, any
    /// other change could leave no quorum.
    pub(super) fn change_members(&mut self, cluster: &Cluster) -> Option<Fault> {
        let members = cluster.leading_server()?.members();
        if self.misses_member(members, cluster) { None } else { strike(cluster, &mut self.choices) }
    }

    /// A leader has accepted this change. Notes which servers the change adds. The leader may bring
    /// them up to date before it appends the change.
    pub(crate) fn note_joining(&mut self, change: &ConfChange, cluster: &Cluster) {
        let until = cluster.now() + cluster.options().longest_election_timeout() * JOINING;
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
        let Some(leader) = cluster.leader() else { return };
        let term = |server: &ObservedServer| server.observation.map(|shown| shown.term);
        if cluster.servers().iter().any(|server| term(&cluster.servers()[leader]) < term(server)) {
            // This leader may be deposed already, and not know the latest change.
            return;
        }
        self.joining.retain(|_, until| cluster.now() < *until);
        let is_member = |id| {
            cluster.servers()[leader].members().contains(id)
                || cluster.latest_members().contains(id)
                || self.joining.contains_key(&id)
        };
        let servers = cluster.servers().iter().enumerate();
        let servers =
            servers.map(|(place, server)| (server.id, is_member(server.id), cluster.status(place).hears()));
        let (members, others): (Vec<_>, Vec<_>) = servers.partition(|(_, is_member, _)| *is_member);
        for (server, ..) in members {
            if self.switched_off.remove(&server) {
                // The server may have been started in the meantime.
                _ = cluster.apply(Action::Start(server));
            }
        }
        for (server, _, hears) in others {
            if hears && cluster.apply(Action::Crash(server)).is_ok() {
                self.switched_off.insert(server);
            }
        }
    }

    /// Notes that there may be changes of members up to the end of the longest log.
    pub(super) fn note_change(&mut self, cluster: &Cluster) {
        let ends = cluster.servers().iter().filter_map(|server| server.observation).map(|now| now.last.index);
        self.changed_to = ends.max().unwrap_or(self.changed_to).max(self.changed_to);
    }

    /// Does what an operator has to do after a change:
    ///
    /// - restarts a leader that was removed and still leads,
    /// - asks the leader to leave a joint configuration that does not end by itself, until it is
    ///   left,
    /// - replaces a member that is permanently lost.
    ///
    /// In the recovery phase the operator returns regularly.
    pub(super) fn operate_raft(&mut self, cluster: &mut Cluster) {
        if self.is_over {
            self.abandon_damaged(cluster);
        }
        if cluster.removed_leader_stays()
            && let Some(server) = removed_leader(cluster)
        {
            // The removed leader does not lead after the restart. A violation may end the run
            // before that.
            _ = cluster.apply(Action::Crash(server)).and_then(|_| cluster.apply(Action::Start(server)));
        }
        let joint_leader = cluster.leader().filter(|_| cluster.stays_joint());
        if let Some(leader) = joint_leader.filter(|_| !self.keeps_joint(cluster)) {
            let (server, control) =
                (cluster.servers()[leader].id, Control::Change(ConfChange::leave_joint()));
            // If this is refused, or lost when the leader is deposed, the operator asks again.
            _ = cluster.apply(Action::Order { server, control });
        }
        let is_missing = self.members_change && cluster.lost_member().is_some();
        if joint_leader.is_none()
            && self.members_change
            && let Some(leader) = cluster.leader()
            && let Some(lost) = cluster.lost_among(cluster.servers()[leader].members())
        {
            self.has_replaced |= replace(lost, leader, cluster);
            self.note_change(cluster);
        }
        if joint_leader.is_some() || is_missing || self.is_over {
            self.return_later(cluster);
        }
    }

    /// Makes the operator [see to the members](Self::see_to_members) again after a while.
    pub(super) fn return_later(&mut self, cluster: &Cluster) {
        let until = cluster.now() + self.length(cluster, FaultKind::Change, 2);
        self.keep(OngoingFault {
            kind: FaultKind::Change,
            until,
            actions: Vec::new(),
            proof: Proof::AtOnce,
            shown: 0,
        });
    }

    /// Whether the leader is in a joint configuration that the operator lets last. A lost member has
    /// to be replaced at once.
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

    /// All faults are healed and all mistakes corrected, so a server that still halts has a
    /// corrupted disk. If the others are a quorum, the server is permanently lost.
    fn abandon_damaged(&self, cluster: &mut Cluster) {
        for place in 0..cluster.servers().len() {
            if matches!(cluster.status(place), Status::Halted { .. }) {
                _ = cluster.apply(Action::Abandon(cluster.servers()[place].id));
            }
        }
    }
}

/// A leader that has no vote any more. It accepts no command, and prevents the election of another
/// leader.
fn removed_leader(cluster: &Cluster) -> Option<NodeId> {
    let leader = cluster.leading_server()?;
    (!leader.members().votes(leader.id)).then_some(leader.id)
}

/// Servers by the changes that are possible for them.
struct Candidates {
    leader: NodeId,
    voters: Vec<NodeId>,
    learners: Vec<NodeId>,
    /// The servers that may be added. Lost and retired ones may not.
    strangers: Vec<NodeId>,
}

impl Candidates {
    fn of(members: &Members, leader: usize, cluster: &Cluster) -> Self {
        let ids = |fits: &dyn Fn(NodeId) -> bool| cluster.ids().filter(|id| fits(*id)).collect();
        Self {
            leader: cluster.servers()[leader].id,
            voters: ids(&|id| members.votes(id)),
            learners: ids(&|id| members.contains(id) && !members.votes(id)),
            strangers: ids(&|id| !members.contains(id) && !cluster.is_lost(id) && !cluster.is_retired(id)),
        }
    }
}

/// Chooses a change that usually makes sense, given the leader's members. `None` if there is no
/// such change.
pub(super) fn choose_change(leader: usize, cluster: &Cluster, choices: &mut Choices) -> Option<ConfChange> {
    let members = cluster.servers()[leader].members().clone();
    let candidates = Candidates::of(&members, leader, cluster);
    let site = Site::global(labels::FAULT_CHANGE);
    if members.is_joint() && choices.chance(site, 3, 4) {
        return Some(ConfChange::leave_joint());
    }
    let joint = choices.chance(site, 1, 2);
    let steps = if joint { choices.range(site, 1, MAX_STEPS) } else { 1 };
    let changes = (0..steps).filter_map(|_| choose_step(&candidates, choices)).collect::<Vec<_>>();
    let transitions = [Transition::Automatic, Transition::JointImplicit, Transition::JointExplicit];
    let transition = if joint { *choices.pick(site, &transitions) } else { Transition::Automatic };
    let change = ConfChange { transition, changes, ..ConfChange::default() };
    // While the configuration is joint, every change may be requested, to test that the leader
    // refuses it. A change to an empty set of voters is never requested.
    let makes_sense = members.is_joint() || members.after(&change).is_some();
    (makes_sense && !change.changes.is_empty()).then_some(change)
}

/// Sometimes returns this change with an update of a member, or an update alone. An update must
/// leave a voter a voter, and a learner a learner. Implementations may get this wrong for learners,
/// so learners are chosen more often than voters.
fn with_update(change: &ConfChange, members: &Members, choices: &mut Choices) -> Option<ConfChange> {
    let site = Site::global(labels::FAULT_UPDATE);
    if !choices.chance(site, 1, 4) {
        return None;
    }
    let voters = members.learners.is_empty() || choices.chance(site, 1, 4);
    let ids = if voters { &members.incoming } else { &members.learners };
    let updated = *ids.iter().nth(choices.choose(site, ids.len().max(1) as u64) as usize)?;
    let update = MemberChange::Update(updated);
    // A scenario names each server once in a change.
    let is_named = change.changes.iter().any(|step| match step {
        MemberChange::AddVoter(id) | MemberChange::AddLearner(id) | MemberChange::Remove(id) => {
            *id == updated
        }
        MemberChange::Update(_) => false,
    });
    // The step `update` has no transition, so a run that failed after such a change would have no scenario.
    let is_explicit = change.transition == Transition::JointExplicit;
    if !is_named && choices.chance(site, 1, 2) && !is_explicit {
        let changes = change.changes.iter().copied().chain([update]).collect();
        return Some(ConfChange { changes, ..change.clone() });
    }
    Some(ConfChange { changes: vec![update], ..ConfChange::default() })
}

/// Chooses one step: a server is added, promoted, demoted or removed. The leader itself is chosen
/// more often than others.
fn choose_step(candidates: &Candidates, choices: &mut Choices) -> Option<MemberChange> {
    let Candidates { leader, voters, learners, strangers } = candidates;
    let site = Site::global(labels::FAULT_CHANGE);
    let (ids, step): (_, fn(NodeId) -> MemberChange) = match choices.choose(site, 8) {
        0 | 1 => (strangers, MemberChange::AddVoter),
        2 => (strangers, MemberChange::AddLearner),
        3 => (learners, MemberChange::AddVoter),
        4 => (learners, MemberChange::Remove),
        5 => (voters, MemberChange::AddLearner),
        6 => (voters, MemberChange::Remove),
        _ => return Some(MemberChange::Remove(*leader)),
    };
    if ids.is_empty() { None } else { Some(step(*choices.pick(site, ids))) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::environment::choices::Random;

    #[test]
    fn an_update_is_never_part_of_an_explicit_change() {
        let [member, stranger] = [1, 2].map(|number| NodeId::new(number).unwrap());
        let members = Members::founding([member], []);
        let is_ever_combined = |transition| {
            let changes = vec![MemberChange::AddVoter(stranger)];
            let change = ConfChange { changes, transition, ..ConfChange::default() };
            let mut choices = Choices::new(Random::new(0));
            let mut updates = (0..200).filter_map(|_| with_update(&change, &members, &mut choices));
            updates.any(|update| 1 < update.changes.len())
        };
        assert!(is_ever_combined(Transition::JointImplicit));
        assert!(!is_ever_combined(Transition::JointExplicit), "no step could express it");
    }
}
