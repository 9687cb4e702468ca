//! Requests that an operator or the transport library issues in response to a fault.
//!
//! | fault | request |
//! |---|---|
//! | the leader crashes or pauses | the other servers forget this leader, or one of them campaigns |
//! | a link is cut | the sender is notified that the receiver is unreachable |
//! | a disk is full | the server takes a snapshot and compacts its log |
//!
//! A server may refuse any of these requests. They are considered part of the fault and are not
//! counted separately. In addition, stray requests go to servers in any role, and some
//! campaigns cross a message that is meant for a follower.
//!
//! A request is never held back because a correct Raft would refuse it. Only two are left out, since Raft relies on the
//! operator for them: a follower is not told to forget a leader that works, and no change removes the last voter.
//! An adapter passes each request on, unless its library cannot express it, or leaves that guard to the application.
//!
//! Random runs must exercise every operation that an implementation supports. When you add an
//! operation, add a request for it here unless something else already triggers it. Then add a line
//! to `quality/simulation/support/mod.rs` or `wavetank/tests/programs/any_language.rs` that verifies
//! that the operation took effect.

use wavetank_process::{
    Control, MessageKind, Role,
    raft_core::{ConfChange, MemberChange, NodeId},
};

use super::{FaultKind, Phase, Strike, Turn};
use crate::random::model::UnlistedKind;
use wavetank_engine::{
    cluster::{
        action::{Action, Effect},
        position,
    },
    environment::choices::{Site, labels},
};

/// Chooses the requests that follow this fault.
pub(super) fn choose(turn: &mut Turn<'_>, kind: FaultKind, server: NodeId, strike: &Strike) -> Vec<Action> {
    let Strike::Timed { actions, .. } = strike else { return Vec::new() };
    let is_leader = turn.leader() == Some(server);
    let Turn { cluster, choices, .. } = turn;
    if !cluster.takes_requests() {
        return Vec::new();
    }
    let site = Site::of(labels::FAULT_REQUEST, kind as u64);
    let others = || cluster.ids().filter(move |id| *id != server);
    let runs = |id: &NodeId| cluster.shown(*id).is_some();
    let order = |server, control| Action::Order { server, control };
    match kind {
        FaultKind::Crash | FaultKind::PowerLoss | FaultKind::Pause if is_leader => {
            match choices.choose(site, 4) {
                0 | 1 => Vec::new(),
                2 => others().map(|id| order(id, Control::ForgetLeader)).collect(),
                _ => others().find(runs).map(|id| order(id, Control::Campaign)).into_iter().collect(),
            }
        }
        FaultKind::Partition | FaultKind::OneWayCut if choices.chance(site, 1, 2) => {
            let cuts = actions.iter().filter_map(|action| match action {
                Action::Cut { from, to } => Some(order(*from, Control::Unreachable(*to))),
                _ => None,
            });
            cuts.collect()
        }
        FaultKind::FullDisk if cluster.takes_snapshots() && choices.chance(site, 1, 2) => {
            vec![order(server, Control::Snapshot), order(server, Control::Compact)]
        }
        _ => Vec::new(),
    }
}

/// A request to a server, whatever its role. Other faults ask the leader for changes, and for transfers to others.
pub(super) fn stray(turn: &mut Turn<'_>, server: NodeId, _: Phase) -> Option<Strike> {
    let cluster = &*turn.cluster;
    let role = cluster.shown(server).filter(|_| cluster.takes_requests())?.role;
    let site = Site::of(labels::FAULT_REQUEST, FaultKind::StrayRequest as u64);
    let voters = cluster.latest_members().incoming.iter().copied().filter(|id| *id != server);
    let voters = voters.collect::<Vec<_>>();
    let other = *turn.choices.pick_if_any(site, &voters)?;
    let mut requests = vec![Control::Unreachable(other), Control::Campaign];
    if 0 < turn.budget.transfers {
        requests.push(Control::Transfer(server));
    }
    if role == Role::Leader {
        // Nothing else asks a leader for this.
        requests.extend([Control::Campaign, Control::Campaign]);
    } else if 0 < turn.budget.transfers {
        requests.extend([Control::Transfer(other), Control::Transfer(other)]);
    }
    // A forwarded change may reach the leader after `other` was removed, and then adds it again.
    if role != Role::Leader && turn.operator.members_change() && cluster.may_rejoin(other) {
        let changes = vec![MemberChange::AddVoter(other)];
        requests.push(Control::Change(ConfChange { changes, ..ConfChange::default() }));
    }
    // A follower may only be told so if its leader has failed.
    if role != Role::Follower {
        requests.push(Control::ForgetLeader);
    }
    if cluster.takes_snapshots() {
        requests.extend([Control::Snapshot, Control::Compact]);
    }
    let control = turn.choices.pick(site, &requests).clone();
    if turn.inject(FaultKind::StrayRequest, Action::Order { server, control })? == Effect::Done {
        turn.counters.count_optional(FaultKind::StrayRequest);
    }
    Some(Strike::Applied)
}

/// Waits for one of the rare messages to a follower, and asks that follower to campaign before it arrives.
pub(super) fn cross_with_campaign(turn: &mut Turn<'_>, _: NodeId, _: Phase) -> Option<Strike> {
    let message = turn.cluster.just_sent().next()?;
    // One in this many messages is crossed. Otherwise the more frequent kinds would always come first.
    let odds = match message.payload.known_kind() {
        MessageKind::TimeoutNow => 2,
        kind if kind.has_snapshot()
            && !turn.cluster.options().is_without(UnlistedKind::EarlyCampaign.name()) =>
        {
            8
        }
        MessageKind::ReadIndexReply => 32,
        _ => return None,
    };
    let server = message.to.server()?;
    let follows = turn.cluster.servers().get(position(server))?.observation?.role == Role::Follower;
    let site = Site::of(labels::FAULT_REQUEST, FaultKind::CrossedCampaign as u64);
    (follows && turn.choices.chance(site, 1, odds)).then_some(())?;
    if turn.cluster.apply(Action::Order { server, control: Control::Campaign }) == Ok(Effect::Done) {
        turn.counters.count_optional(FaultKind::CrossedCampaign);
    }
    Some(Strike::Applied)
}
