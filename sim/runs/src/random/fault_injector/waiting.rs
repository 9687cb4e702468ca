//! Requests that wait in a cluster: behind a follower that forwards them, while the quorum changes, or
//! at a leader that was deposed.
//!
//! Clients soon learn who leads, and their requests are answered within a round trip. So by chance,
//! few requests are forwarded together, and few are open just when a voter leaves. Here, clients
//! begin their next operations at such moments.

use wavetank_process::{
    Control, MessageKind,
    raft_core::{ConfChange, NodeId},
};

use super::{
    FaultCounters, FaultKind, Phase, Strike, Turn,
    episodes::{Goal, SUCCESSION_TIMEOUTS, Stage},
    partition,
    schedule::running,
};
use crate::random::model::UnlistedKind;
use wavetank_engine::{
    checking::checks::ObservedServer,
    cluster::{Cluster, action::Action},
    environment::choices::{Site, labels},
};

const SITE: Site = Site::of(labels::FAULT_REQUEST, FaultKind::ForwardedRequest as u64);

/// For how many election timeouts these clients wait before they retry. A retry would hide that the
/// first attempt was never answered.
const PATIENCE: u64 = 4;

/// How many requests the followers get simultaneously.
const BURST: u64 = 3;

/// How many writes a deposed leader gets, one for each round trip.
const LATE_WRITES: u64 = 8;

#[derive(PartialEq)]
enum Request {
    Transfer,
    Write,
    Read,
}

/// What a follower is asked. In a run without transfers, it gets a read instead.
const REQUESTS: [Request; 6] =
    [Request::Transfer, Request::Transfer, Request::Write, Request::Read, Request::Read, Request::Read];

/// The messages in which a follower forwards a request.
const FORWARDED: &[MessageKind] =
    &[MessageKind::ReadIndex, MessageKind::Propose, MessageKind::TransferLeader];

/// Gives a few requests to followers of this leader.
pub(super) fn ask_followers(turn: &mut Turn<'_>, leader: NodeId, _: Phase) -> Option<Strike> {
    let cluster = &*turn.cluster;
    let follows =
        |id: &NodeId| *id != leader && cluster.shown(*id).is_some_and(|now| now.leader == Some(leader));
    let followers = Vec::from_iter(running(cluster).filter(follows));
    if followers.is_empty() {
        return None;
    }
    let may_transfer = 0 < turn.budget.transfers && cluster.takes_requests();
    let mut is_forwarded = false;
    for _ in 0..BURST {
        let server = *turn.choices.pick(SITE, &followers);
        match turn.choices.pick(SITE, &REQUESTS) {
            Request::Transfer if may_transfer => {
                let control = Control::Transfer(*turn.choices.pick(SITE, &followers));
                _ = turn.cluster.apply(Action::Order { server, control });
            }
            request => _ = ask(turn, server, *request != Request::Write),
        }
        is_forwarded |= turn.cluster.just_sent().any(|it| FORWARDED.contains(&it.payload.known_kind()));
    }
    if is_forwarded {
        turn.counters.count_optional(FaultKind::ForwardedRequest);
    }
    Some(Strike::Applied)
}

/// If this change takes a vote away, gives the leader a read and a write before it gets the change.
/// Further reads follow until the change is complete, since designs differ in when it takes effect.
pub(super) fn ask_before(turn: &mut Turn<'_>, leader: NodeId, change: &ConfChange) {
    let Some(members) = turn.cluster.leading_server().map(ObservedServer::members) else { return };
    let takes_vote = members.after(change).is_some_and(|after| !members.incoming.is_subset(&after.incoming));
    let leaves_joint = change.changes.is_empty();
    // A change that is impossible now is tried again after each event.
    let now = turn.cluster.now();
    let is_due = (takes_vote || leaves_joint) && turn.operator.next_waiting_requests <= now;
    if !is_due || turn.cluster.options().is_without(UnlistedKind::WaitingRequest.name()) {
        return;
    }
    turn.operator.next_waiting_requests = now + turn.timeout() / 2;
    for is_read in [true, false] {
        if ask(turn, leader, is_read).is_some() && !has_just_replied(turn.cluster) {
            turn.counters.of(UnlistedKind::WaitingRequest).add(FaultCounters::of_effects(1));
        }
    }
    turn.episodes.begin(FaultKind::Change, read_while_changing, leader, false, now);
}

fn read_while_changing(turn: &mut Turn<'_>, leader: NodeId) -> Vec<Stage> {
    if !turn.cluster.leading_server().is_some_and(|server| server.id == leader && is_changing(server)) {
        return Vec::new();
    }
    // A client that waits must keep waiting, or its lost read would go unnoticed.
    if turn.cluster.all_clients().any(|client| client.is_idle()) {
        _ = ask(turn, leader, true);
    }
    // A read waits for a round trip, so one is usually open.
    let round_trip = turn.latency() * 2;
    vec![Stage::Sleep(round_trip.max(turn.timeout() / 20)), Stage::Then(read_while_changing, leader)]
}

/// Cuts a leader off until it has a successor, and gives it writes while it returns. It must then replace
/// entries that are not durable yet, and must not take their completion for that of the new ones.
pub(super) fn isolate_while_writing(turn: &mut Turn<'_>, leader: NodeId) -> Vec<Stage> {
    turn.counters.of(FaultKind::Partition).fired += 1;
    let mut stages = partition::while_isolated(leader, turn.cluster, succession(turn, leader));
    stages.extend(
        (0..LATE_WRITES).flat_map(|_| [Stage::Then(write, leader), Stage::Sleep(turn.latency() * 2)]),
    );
    stages
}

/// Like [`isolate_while_writing`], but the leader can still receive, and gets a write when its rival campaigns.
///
/// An isolated leader misses the first entries of its successor. Most designs send those again only after a
/// reply, which waits for the slow disk. This leader gets them while its own write is still in progress.
pub(super) fn mute_while_writing(turn: &mut Turn<'_>, leader: NodeId) -> Vec<Stage> {
    turn.counters.of(FaultKind::OneWayCut).fired += 1;
    let campaign = Stage::Await(Goal::Custom(has_rival, leader), turn.timeout() * SUCCESSION_TIMEOUTS);
    let mut stages = vec![campaign, Stage::Then(write, leader)];
    stages.extend(succession(turn, leader));
    partition::while_mute(leader, turn.cluster, stages)
}

fn succession(turn: &Turn<'_>, leader: NodeId) -> Vec<Stage> {
    vec![turn.await_successor(leader), Stage::Proof(Goal::LeaderOtherThan(leader))]
}

/// Whether another server has entered a later term than this one.
fn has_rival(cluster: &Cluster, server: NodeId) -> bool {
    let term = |id| cluster.shown(id).map(|now| now.term);
    cluster.ids().any(|other| term(server) < term(other))
}

fn write(turn: &mut Turn<'_>, server: NodeId) -> Vec<Stage> {
    _ = ask(turn, server, false);
    Vec::new()
}

/// Whether the server's log has a change that is not applied yet, or will soon have one.
fn is_changing(server: &ObservedServer) -> bool {
    let last_change = server.written().and_then(|log| log.changes.keys().next_back());
    let is_pending = last_change.zip(server.observation).is_some_and(|(index, now)| now.applied < *index);
    is_pending || server.members().is_joint() && server.members().leaves_by_itself
}

fn ask(turn: &mut Turn<'_>, server: NodeId, is_read: bool) -> Option<()> {
    turn.cluster.ask_early(server, is_read, turn.timeout() * PATIENCE)
}

fn has_just_replied(cluster: &Cluster) -> bool {
    cluster.just_sent().any(|message| message.to.server().is_none())
}
