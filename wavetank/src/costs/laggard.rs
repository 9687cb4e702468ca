//! Decides whether a follower that has not caught up in time is slow or stuck.
//!
//! A workload waits for as long as its author has chosen, perhaps under load or behind a cut link. So a timeout proves
//! no bug. After the measurement, this module ends the load and the network's faults, and waits again.
//!
//! Invariant: a follower is stuck only if nothing but the Raft can have kept it behind.

use std::collections::BTreeMap;

use wavetank_process::{Bytes, Observation, raft_core::NodeId};
use wavetank_sim::{
    cluster::{Cluster, Packet, Parcel, Status, event::What, position},
    environment::{
        network::InFlight,
        time::{Span, Time},
    },
    script::{Condition, Failure, Messages, Played, Player, Server, Step},
};

use super::reading::Lag;

/// How many election timeouts a follower gets for its next entry, in addition to the leader's search of the log.
const TIMEOUTS: u64 = 20;

/// How often the same part of a snapshot may be needed. A transfer can begin again after a fault or an election.
const NEEDED_COPIES: u64 = 3;

/// How many waits in a row may end with only a snapshot's progress.
const WAITS_FOR_TRANSFER: u64 = 16;

/// Continues a run whose script has ended, until the follower catches up or no longer makes progress. Returns `None` if
/// it catches up, or if something other than the Raft may keep it behind.
pub(super) fn lasting_lag(player: &mut Player, follower: NodeId) -> Option<Lag> {
    let words = format!("The measurement has ended, and {follower} gets more time without load or faults.");
    player.heading(What::Remark { words });
    for step in [Step::StopLoad, Step::Heal, Step::Lift(Messages::default())] {
        // Each of these fails if it has nothing to end.
        _ = take(player, &step);
    }
    let last_entry = |player: &Player| player.cluster().shown(follower).map(|shown| shown.last);
    let healed = player.cluster().messages().len();
    let mut waits_for_transfer = 0;
    while waits_for_transfer < WAITS_FOR_TRANSFER {
        let before = last_entry(player);
        let began = player.cluster().now();
        let transfer = end_of_transfer(player.cluster(), follower, healed).max(began) - began;
        let condition = Condition::KeepsUpWith(follower.into(), Server::Leader);
        let wait = Step::RunUntil { condition, within: transfer + patience(player.cluster()) };
        if !matches!(take(player, &wait), Err(Failure::Expectation(_))) {
            return None;
        }
        let cluster = player.cluster();
        if last_entry(player) != before {
            waits_for_transfer = 0;
        } else if began < end_of_transfer(cluster, follower, healed) {
            waits_for_transfer += 1;
        } else {
            let is_stuck = is_owed_entries(cluster, follower) && !is_held_up(cluster, follower);
            return is_stuck.then_some(Lag::Stuck);
        }
    }
    Some(Lag::InTransfer)
}

/// When the last part of a snapshot arrives that the follower may need. A leader that only repeats itself keeps a slow
/// link busy for ever. `healed` is the number of messages that were sent while they could be lost.
fn end_of_transfer(cluster: &Cluster, follower: NodeId, healed: usize) -> Time {
    let mut copies = BTreeMap::<_, u64>::new();
    let mut end = Time::ZERO;
    for (position, message) in cluster.messages().iter().enumerate() {
        if message.to != follower.into() || !message.payload.known_kind().has_snapshot() {
            continue;
        }
        let sent = copies.entry(content(&message.payload)).or_default();
        *sent += u64::from(healed <= position);
        if *sent <= NEEDED_COPIES {
            end = end.max(message.due);
        }
    }
    end
}

fn content(packet: &Packet) -> Bytes {
    match &packet.parcel {
        Parcel::Peer(bytes) => bytes.clone(),
        // It has no encoding.
        other => format!("{other:?}").into(),
    }
}

/// Takes a step that the script does not have.
fn take(player: &mut Player, step: &Step) -> Played {
    let skipped = player.skipped.len();
    player.announce(step, step.to_string());
    let played = player.take(step);
    // That list refers to the script.
    player.skipped.truncate(skipped);
    played
}

/// A leader may go back by a single entry with each heartbeat before the follower's log changes.
fn patience(cluster: &Cluster) -> Span {
    let entries = most_advanced(cluster).map_or(0, |(_, shown)| shown.last.index.0);
    cluster.election_timeout() * TIMEOUTS + cluster.options().heartbeat_interval() * entries
}

/// Orders logs as an election does (§3.6.1).
fn recency(shown: &Observation) -> (u64, u64) {
    (shown.last.term.0, shown.last.index.0)
}

fn most_advanced(cluster: &Cluster) -> Option<(NodeId, Observation)> {
    let running = cluster.ids().filter_map(|server| Some((server, cluster.shown(server)?)));
    running.max_by_key(|(_, shown)| recency(shown))
}

/// Whether the follower is a member that is behind, and runs together with a quorum.
fn is_owed_entries(cluster: &Cluster, follower: NodeId) -> bool {
    let Some(((ahead, theirs), own)) = most_advanced(cluster).zip(cluster.shown(follower)) else {
        return false;
    };
    let (_, members) = cluster.servers()[position(ahead)].configurations.latest();
    let runs = |server| *cluster.status(position(server)) == Status::Up;
    recency(&own) < recency(&theirs)
        && members.contains(follower)
        && runs(follower)
        && members.is_quorum(runs)
}

/// Whether a slow disk, a slow link or a held message may be the cause.
fn is_held_up(cluster: &Cluster, follower: NodeId) -> bool {
    let holds_up = |message: &InFlight<Packet>| {
        // The snapshots that are still in flight only repeat those that have arrived.
        let is_repeated = message.to == follower.into() && message.payload.known_kind().has_snapshot();
        let is_slow = !is_repeated && message.sent + cluster.election_timeout() < message.due;
        [message.from, message.to].contains(&follower.into()) && (message.held || is_slow)
    };
    let is_writing = |server| !cluster.open_requests(server).is_empty();
    cluster.network().in_flight().any(holds_up) || cluster.ids().any(is_writing)
}
