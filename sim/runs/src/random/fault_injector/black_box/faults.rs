//! The faults that take another form for a service. Most of them choose among several episodes.

use wavetank_process::raft_core::{MemberChange, NodeId};

use super::{SITE, UPGRADE_PROGRESS, durability, happens, operations, plans, restarts};
use crate::random::{
    fault_injector::{
        Armed, Fault, FaultKind, Phase, Proof, Spec, Strike, Turn, disks, episodes::Plan, members, operator,
        partition, processes,
    },
    model::LEAST_WITH_MINORITY,
};
use wavetank_engine::{
    cluster::{action::Action, position},
    environment::disk::DiskOptions,
};

pub(super) fn adapt(spec: Spec) -> Spec {
    let always = |plan: Plan| move |_: &mut Turn<'_>, _, _| Some(Strike::ExclusiveEpisode(plan));
    let fault: Box<dyn Fault> = match spec.kind {
        FaultKind::Crash => Box::new(crash),
        FaultKind::PowerLoss => Box::new(lose_power),
        FaultKind::Stop => Box::new(stop),
        FaultKind::Pause => Box::new(pause),
        FaultKind::Partition => Box::new(split),
        FaultKind::Hold => Box::new(always(plans::hold_links)),
        FaultKind::ShortTerm => Box::new(always(plans::change_leaders)),
        FaultKind::Preemption => return Spec { armed: Armed::IfBudgeted, ..Spec::new(spec.kind, preempt) },
        FaultKind::SlowDisk => Box::new(slow_down),
        FaultKind::RottenDisk => Box::new(damage),
        FaultKind::Change => Box::new(members::Changes(change_members)),
        _ => return spec,
    };
    Spec { fault, lasts_whole_run: false, ..spec }
}

fn crash(turn: &mut Turn<'_>, server: NodeId, _: Phase) -> Option<Strike> {
    Some(take_down(turn, server, Action::Crash))
}

fn lose_power(turn: &mut Turn<'_>, server: NodeId, phase: Phase) -> Option<Strike> {
    if phase == Phase::Any && happens(turn.odds.usual, turn.choices) {
        return Some(Strike::ExclusiveEpisode(plans::cut_power_after_write));
    }
    if phase == Phase::TearableAppend && happens(turn.odds.usual, turn.choices) {
        return Some(Strike::Episode(durability::tear_appends));
    }
    Some(take_down(turn, server, |server| Action::LosePower { server, fate: None }))
}

/// Takes down this server, or all of them.
fn take_down(turn: &mut Turn<'_>, victim: NodeId, action: fn(NodeId) -> Action) -> Strike {
    let is_outage = happens(turn.odds.outage, turn.choices);
    let others = turn.cluster.ids().filter(|id| is_outage && *id != victim);
    let servers = [victim].into_iter().chain(others);
    let (actions, end) = servers.map(|server| (action(server), Action::Start(server))).unzip();
    let max_timeouts = if !is_outage && happens(turn.odds.long_downtime, turn.choices) { 4 } else { 1 };
    Strike::Timed { actions, end, max_timeouts, proof: Proof::Elsewhere }
}

/// One of the stops begins the rolling upgrade.
fn stop(turn: &mut Turn<'_>, server: NodeId, phase: Phase) -> Option<Strike> {
    if is_upgrade_due(turn) {
        turn.operator.is_upgrading = turn.cluster.as_service().may_upgrade();
        turn.operator.is_upgrading.then_some(Strike::Episode(restarts::upgrade_all))
    } else if phase == Phase::Any && can_hold_thread(turn, server) {
        Some(Strike::Episode(restarts::stop_while_starting))
    } else {
        turn.cluster.status(position(server)).hears().then_some(Strike::Episode(restarts::stop))
    }
}

fn pause(turn: &mut Turn<'_>, server: NodeId, phase: Phase) -> Option<Strike> {
    if has_minority(turn) && happens(turn.odds.usual, turn.choices) {
        Some(Strike::ExclusiveEpisode(plans::pause_leader))
    } else if !turn.service().own_operations.is_empty() && happens(turn.odds.either, turn.choices) {
        Some(Strike::ExclusiveEpisode(operations::pause_in_operation))
    } else {
        processes::pause(turn, server, phase)
    }
}

fn split(turn: &mut Turn<'_>, server: NodeId, phase: Phase) -> Option<Strike> {
    let can_lag = has_minority(turn) && operations::lag_for_snapshot(turn.cluster.options()).is_some();
    if can_lag && happens(turn.odds.either, turn.choices) {
        return Some(Strike::ExclusiveEpisode(operations::restore_amid_work));
    }
    let can_restart = 0 < turn.budget.crashes + turn.budget.power_losses;
    if has_minority(turn) && can_restart && happens(turn.odds.either, turn.choices) {
        return Some(Strike::ExclusiveEpisode(durability::shorten_log));
    }
    partition::split(turn, server, phase)
}

fn preempt(turn: &mut Turn<'_>, server: NodeId, _: Phase) -> Option<Strike> {
    if !can_hold_thread(turn, server) {
        None
    } else if !turn.service().own_operations.is_empty() && happens(turn.odds.unusual, turn.choices) {
        Some(Strike::ExclusiveEpisode(operations::hold_operation))
    } else if happens(turn.odds.usual, turn.choices) {
        Some(Strike::ExclusiveEpisode(plans::interrupt_write))
    } else {
        Some(Strike::Episode(plans::hold_thread))
    }
}

fn slow_down(turn: &mut Turn<'_>, server: NodeId, _: Phase) -> Option<Strike> {
    if happens(turn.odds.unusual, turn.choices) {
        return Some(Strike::ExclusiveEpisode(plans::stall_disk));
    }
    // A service's faults are converted to steps, and the step `slow` can only set a constant latency.
    disks::slow_down_with(turn, server, |slow| DiskOptions { latency_min: slow.latency_mean, ..slow })
}

fn damage(turn: &mut Turn<'_>, server: NodeId, _: Phase) -> Option<Strike> {
    turn.tactics.may_damage(server, turn.cluster).then_some(Strike::ExclusiveEpisode(restarts::damage))
}

/// Asks a server to add a spare, or to remove a founder. The cluster's size varies by at most one.
fn change_members(turn: &mut Turn<'_>, server: NodeId) -> Option<Strike> {
    // An old version may be unable to join a cluster that is being upgraded.
    if turn.operator.is_upgrading || is_upgrade_due(turn) || !turn.cluster.as_service().may_begin_change() {
        return None;
    }
    let Turn { cluster, choices, .. } = turn;
    let founders = cluster.options().voters;
    let roster = cluster.as_service().roster();
    let size = roster.members().len() as u64;
    let is_possible = |change: &MemberChange| roster.obstacle_to(*change).is_none();
    let addition = cluster.ids().skip(founders as usize).map(MemberChange::AddVoter).find(is_possible);
    let removal = NodeId::new(choices.range(SITE, 1, founders)).map(MemberChange::Remove).filter(is_possible);
    let mut changes = Vec::from_iter(addition.filter(|_| size <= founders));
    changes.extend(removal.filter(|_| LEAST_WITH_MINORITY <= founders && founders <= size));
    let change = *choices.pick_if_any(SITE, &changes)?;
    let mut actions = vec![members::request(server, vec![change])];
    if let MemberChange::AddVoter(spare) = change {
        actions.push(Action::Start(spare));
    }
    Some(Strike::Timed { actions, end: Vec::new(), max_timeouts: 2, proof: Proof::Elsewhere })
}

fn is_upgrade_due(turn: &Turn<'_>) -> bool {
    let has_data = UPGRADE_PROGRESS <= turn.tactics.progress(turn.cluster);
    !turn.operator.is_upgrading && has_data && operator::has_upgrade(turn.cluster)
}

fn has_minority(turn: &Turn<'_>) -> bool {
    LEAST_WITH_MINORITY <= turn.cluster.options().voters
}

fn can_hold_thread(turn: &Turn<'_>, server: NodeId) -> bool {
    turn.cluster.is_up(server) && turn.cluster.server(server).held_threads().is_none()
}
