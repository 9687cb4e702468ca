//! Decides whether a follower that has not caught up in time is slow or stuck.
//!
//! A workload waits for as long as its author has chosen, perhaps under load or behind a cut link. So a timeout proves
//! no bug. After the measurement, this module ends the load and the network's faults, and waits again.
//!
//! Invariant: a follower is stuck only if nothing but the Raft can have kept it behind.

use wavetank_process::{MessageKind, Observation, raft_core::NodeId};
use wavetank_sim::{
    cluster::{Cluster, Packet, Status, event::What, position},
    environment::{network::InFlight, time::Span},
    script::{Condition, Failure, Messages, Played, Player, Server, Step},
};

/// How many election timeouts a follower gets for its next entry, in addition to the leader's search of the log.
const TIMEOUTS: u64 = 20;

/// Continues a run whose script has ended, until the follower catches up or its log no longer changes.
pub(super) fn is_stuck(player: &mut Player, follower: NodeId) -> bool {
    let words = format!("The measurement has ended, and {follower} gets more time without load or faults.");
    player.heading(What::Remark { words });
    for step in [Step::StopLoad, Step::Heal, Step::Lift(Messages::default())] {
        // Each of these fails if it has nothing to end.
        _ = take(player, &step);
    }
    let last_entry = |player: &Player| player.cluster().shown(follower).map(|shown| shown.last);
    loop {
        let before = last_entry(player);
        let condition = Condition::KeepsUpWith(follower.into(), Server::Leader);
        let wait = Step::RunUntil { condition, within: patience(player.cluster()) };
        if !matches!(take(player, &wait), Err(Failure::Expectation(_))) {
            return false;
        }
        if last_entry(player) == before {
            return is_owed_entries(player.cluster(), follower) && !is_held_up(player.cluster(), follower);
        }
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
    let has_bandwidth = cluster.options().network.bandwidth.is_some();
    let holds_up = |message: &InFlight<Packet>| {
        let kind = message.payload.known_kind();
        let is_transfer = has_bandwidth && (kind.has_snapshot() || kind == MessageKind::SnapshotChunkReply);
        let is_slow = message.sent + cluster.election_timeout() < message.due;
        [message.from, message.to].contains(&follower.into()) && (message.held || is_transfer || is_slow)
    };
    let is_writing = |server| !cluster.open_requests(server).is_empty();
    cluster.network().in_flight().any(holds_up) || cluster.ids().any(is_writing)
}
