//! A learner that catches up from two snapshots in a row, while other members change.
//!
//! Such a learner never sees the entries of those changes. It has to take the whole configuration from
//! each snapshot, and must not confuse its own role with that of another learner.

use wavetank_process::{
    Control,
    raft_core::{ConfChange, MemberChange, NodeId},
};

use super::{
    FaultKind, Phase, Strike, Turn,
    episodes::{Goal, Plan, SITE, Stage},
    members, partition,
};
use wavetank_engine::{
    checking::members::Members,
    cluster::{Cluster, action::Action, position},
};

/// How many election timeouts the learner has to install a snapshot.
const CATCH_UP: u64 = 4;

pub(super) fn begin(turn: &mut Turn<'_>, _: NodeId, _: Phase) -> Option<Strike> {
    Some(turn.undisturbed(choose_learner))
}

fn choose_learner(turn: &mut Turn<'_>, leader: NodeId) -> Vec<Stage> {
    let others = turn.others(Some(leader));
    let members = turn.cluster.servers()[position(leader)].members();
    let learner = others.iter().find(|id| members.learners.contains(id));
    let follower = || others.iter().find(|id| members.votes(**id) && members.is_quorum(|it| it != **id));
    learner.or_else(follower).map(|server| fall_behind(turn, *server, first_catch_up)).unwrap_or_default()
}

fn first_catch_up(turn: &mut Turn<'_>, learner: NodeId) -> Vec<Stage> {
    catch_up(turn, learner, |turn, learner| fall_behind(turn, learner, second_catch_up))
}

fn second_catch_up(turn: &mut Turn<'_>, learner: NodeId) -> Vec<Stage> {
    catch_up(turn, learner, |turn, _| {
        turn.counters.count_optional(FaultKind::RepeatedSnapshot);
        Vec::new()
    })
}

/// Cuts the learner off while the members change and the leader compacts its log. If it then needs a
/// snapshot, `next` follows.
fn fall_behind(turn: &mut Turn<'_>, learner: NodeId, next: Plan) -> Vec<Stage> {
    let behind = Goal::Custom(|cluster, id| lacks_snapshot(cluster, id) == Some(true), learner);
    let absence = vec![
        Stage::Then(change_other_member, learner),
        Stage::Sleep(turn.timeout() / 2),
        Stage::Then(|turn, _| ask_leader(turn, Control::Snapshot), learner),
        Stage::Await(behind, turn.timeout()),
        Stage::Then(|turn, _| ask_leader(turn, Control::Compact), learner),
    ];
    let mut stages = partition::while_isolated(learner, turn.cluster, absence);
    stages.push(Stage::If(behind, next, learner));
    stages
}

fn catch_up(turn: &Turn<'_>, learner: NodeId, next: Plan) -> Vec<Stage> {
    let has_caught_up = Goal::Custom(|cluster, id| lacks_snapshot(cluster, id) == Some(false), learner);
    vec![Stage::Await(has_caught_up, turn.timeout() * CATCH_UP), Stage::If(has_caught_up, next, learner)]
}

/// Promotes another learner, or requests any other change that leaves this server alone.
fn change_other_member(turn: &mut Turn<'_>, learner: NodeId) -> Vec<Stage> {
    let Some(leader) = turn.cluster.leading_server() else { return Vec::new() };
    let server = leader.id;
    let before = leader.members();
    let change = match before.learners.iter().find(|other| **other != learner) {
        Some(other) if turn.choices.chance(SITE, 1, 2) => {
            Some(ConfChange { changes: vec![MemberChange::AddVoter(*other)], ..ConfChange::default() })
        }
        _ => members::choose_change(server, turn.cluster, turn.choices),
    };
    let role = |members: &Members| (members.contains(learner), members.incoming.contains(&learner));
    let keeps_role = |change: &ConfChange| before.after(change).is_some_and(|it| role(&it) == role(before));
    if let Some(change) = change.filter(keeps_role) {
        members::order(turn, server, change);
    }
    Vec::new()
}

fn ask_leader(turn: &Turn<'_>, control: Control) -> Vec<Stage> {
    Vec::from_iter(turn.leader().map(|server| Stage::Do(Action::Order { server, control })))
}

/// Whether the leader's snapshot covers entries that this server lacks. `None` if there is no such snapshot.
fn lacks_snapshot(cluster: &Cluster, server: NodeId) -> Option<bool> {
    let snapshot = cluster.leading_server()?.written()?.snapshot.as_ref()?;
    Some(cluster.shown(server)?.last.index < snapshot.last.index)
}
