//! Single-server and joint membership changes. Each kind of change has a name in
//! `sim/process/src/replica/branches.rs`, under which its occurrences are counted.

use wavetank_process::{
    Control,
    raft_core::{ConfChange, MemberChange, NodeId, Transition},
};

use super::{
    Fault, FaultKind, FaultTimer, Healing, Phase, Proof, Strike, Turn, disks, episodes::Stage, waiting,
};
use wavetank_engine::{
    checking::members::Members,
    cluster::{
        Cluster,
        action::{Action, Effect},
        position,
    },
    environment::choices::{Choices, Site, labels},
};

const SITE: Site = Site::global(labels::FAULT_CHANGE);

/// How many servers a change concerns at most.
const MAX_STEPS: u64 = 4;

/// Requests the changes that a function chooses. Its timers bring the operator back to complete them.
pub(super) struct Changes(pub(super) fn(&mut Turn<'_>, NodeId) -> Option<Strike>);

impl Fault for Changes {
    fn strike(&mut self, turn: &mut Turn<'_>, victim: NodeId, _: Phase) -> Option<Strike> {
        let requests = self.0(turn, victim)?;
        if !turn.begin(FaultKind::Change, victim, requests) {
            return None;
        }
        turn.operator.note_change(turn.cluster);
        Some(Strike::Applied)
    }

    fn end(&mut self, turn: &mut Turn<'_>, _: FaultTimer) {
        turn.operate();
    }

    fn healing(&self, _: &FaultTimer) -> Healing {
        Healing::Keep
    }
}

/// Asks the leader for a change of members, and sometimes immediately for a second one, which the
/// leader has to refuse. A joint configuration is left when it has lasted long enough.
///
/// Some implementations refuse a change that includes an update of a member. So such a change is
/// always followed by the same change without the update. Implementations that have accepted the
/// first change refuse the second, because the first is pending.
pub(super) fn ask_leader(turn: &mut Turn<'_>, _victim: NodeId) -> Option<Strike> {
    let leader = turn.cluster.leading_server()?;
    // A lost member has to be replaced first. Until then, any other change could leave no quorum.
    if disks::may_have_lost(turn, leader.members()) {
        return None;
    }
    let server = leader.id;
    let request = |change| Action::Order { server, control: Control::Change(change) };
    let change = choose_change(leader.id, turn.cluster, turn.choices)?;
    let updating = with_update(&change, leader.members(), turn.choices);
    waiting::ask_before(turn, server, &change);
    let mut actions = updating.into_iter().chain([change]).map(request).collect::<Vec<_>>();
    if turn.choices.chance(SITE, 1, 4) {
        actions.extend(choose_change(server, turn.cluster, turn.choices).map(request));
    }
    Some(Strike::Timed { actions, end: Vec::new(), max_timeouts: 4, proof: Proof::Elsewhere })
}

pub(super) fn scale_down(turn: &mut Turn<'_>, _: NodeId, _: Phase) -> Option<Strike> {
    Some(turn.undisturbed(|turn, server| {
        // The leader may refuse some of the changes.
        let attempts = 2 * turn.cluster.latest_members().incoming.len();
        // A request that was forgotten only shows if its leader stays for a while.
        let rest = Stage::Sleep(turn.timeout() * 3);
        (0..attempts).map(|_| Stage::Then(take_next_vote, server)).chain([rest]).collect()
    }))
}

/// Removes or demotes a voter other than the leader, and gives that change some time.
fn take_next_vote(turn: &mut Turn<'_>, _: NodeId) -> Vec<Stage> {
    let pause = vec![Stage::Sleep(turn.timeout() * 2 / 3)];
    let Some(leader) = turn.cluster.leading_server() else { return pause };
    let server = leader.id;
    let Some(voter) = leader.members().incoming.iter().copied().rfind(|id| *id != server) else {
        return Vec::new();
    };
    let step = if turn.choices.chance(SITE, 1, 3) { MemberChange::AddLearner } else { MemberChange::Remove };
    let change = ConfChange { changes: vec![step(voter)], ..ConfChange::default() };
    waiting::ask_before(turn, server, &change);
    if order(turn, server, change) {
        turn.counters.count_optional(FaultKind::ScaleDown);
    }
    pause
}

/// Asks a leader for a change on behalf of another fault. Returns whether it has accepted.
pub(super) fn order(turn: &mut Turn<'_>, server: NodeId, change: ConfChange) -> bool {
    let kind = FaultKind::Change;
    let is_accepted = !disks::may_have_lost(turn, turn.cluster.servers()[position(server)].members())
        && turn.inject(kind, Action::Order { server, control: Control::Change(change) })
            == Some(Effect::Done);
    turn.counters.of(kind).fired += u64::from(is_accepted);
    turn.operator.note_change(turn.cluster);
    // The operator returns to complete the change.
    turn.set_timer(FaultTimer::new(kind, Vec::new(), Proof::Elsewhere, turn.cluster), 4);
    is_accepted
}

pub(super) fn request(server: NodeId, changes: Vec<MemberChange>) -> Action {
    Action::Order { server, control: Control::Change(ConfChange { changes, ..ConfChange::default() }) }
}

/// Whether this server may be added.
pub(super) fn is_spare(server: NodeId, members: &Members, cluster: &Cluster) -> bool {
    !members.contains(server) && !cluster.is_lost(server) && !cluster.is_retired(server)
}

/// Chooses a change that usually makes sense, given the leader's members. `None` if there is no
/// such change.
pub(super) fn choose_change(leader: NodeId, cluster: &Cluster, choices: &mut Choices) -> Option<ConfChange> {
    let members = cluster.servers()[position(leader)].members();
    if members.is_joint() && choices.chance(SITE, 3, 4) {
        return Some(ConfChange::leave_joint());
    }
    let joint = choices.chance(SITE, 1, 2);
    let steps = if joint { choices.range(SITE, 1, MAX_STEPS) } else { 1 };
    let changes = (0..steps).filter_map(|_| choose_step(leader, cluster, choices)).collect::<Vec<_>>();
    let transitions = [Transition::Automatic, Transition::JointImplicit, Transition::JointExplicit];
    let transition = if joint { *choices.pick(SITE, &transitions) } else { Transition::Automatic };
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
fn choose_step(leader: NodeId, cluster: &Cluster, choices: &mut Choices) -> Option<MemberChange> {
    let members = cluster.servers()[position(leader)].members();
    let spare = |id| is_spare(id, members, cluster);
    let learner = |id| members.contains(id) && !members.votes(id);
    let voter = |id| members.votes(id);
    let (is_eligible, step): (&dyn Fn(_) -> _, fn(_) -> _) = match choices.choose(SITE, 8) {
        0 | 1 => (&spare, MemberChange::AddVoter),
        2 => (&spare, MemberChange::AddLearner),
        3 => (&learner, MemberChange::AddVoter),
        4 => (&learner, MemberChange::Remove),
        5 => (&voter, MemberChange::AddLearner),
        6 => (&voter, MemberChange::Remove),
        _ if choices.chance(SITE, 1, 3) => return Some(MemberChange::AddLearner(leader)),
        _ => return Some(MemberChange::Remove(leader)),
    };
    let eligible = Vec::from_iter(cluster.ids().filter(|id| is_eligible(*id)));
    choices.pick_if_any(SITE, &eligible).copied().map(step)
}

#[cfg(test)]
mod tests {
    use super::*;
    use wavetank_engine::environment::choices::Random;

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
