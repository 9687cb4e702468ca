//! The episodes that restart a server soon after it has had to repair or shorten its log.
//!
//! A server may do that only in memory, and run correctly until its next start. That start must come
//! soon, because a compaction or further entries overwrite the evidence.

use wavetank_process::raft_core::NodeId;

use super::plans::REQUEST_HOPS;
use crate::random::fault_injector::{
    Turn,
    episodes::{Goal, SUCCESSION_TIMEOUTS, Stage},
    partition::while_isolated,
    schedule::is_appending_across_sectors,
};
use wavetank_engine::{
    cluster::action::Action,
    environment::disk::{Fate, Fates},
};

/// Cuts the power during appends that it can tear. After each, the server gets time to write behind the torn record.
pub(super) fn tear_appends(turn: &mut Turn<'_>, server: NodeId) -> Vec<Stage> {
    let mut stages = Vec::new();
    for _ in 0..turn.odds.repetitions {
        let is_appending = Goal::Custom(is_appending_across_sectors, server);
        stages.extend([
            Stage::Await(is_appending, turn.timeout()),
            Stage::If(is_appending, tear_append, server),
        ]);
    }
    stages.extend(turn.restart(server));
    stages
}

/// Cuts the power during one append, and waits until the restarted server has applied a new entry.
fn tear_append(turn: &mut Turn<'_>, server: NodeId) -> Vec<Stage> {
    let mut stages = Vec::new();
    let mut fate = None;
    // A random power loss often keeps or loses the whole record. So this usually keeps the first unsynced sector and
    // loses the others, which tears the record if nothing else is unsynced. On a strict disk, a fate applies to
    // a whole file, so the outcome stays random.
    if turn.happens(turn.odds.usual) && turn.cluster.options().disk.strict.is_none() {
        // Fates apply to completed writes.
        let has_written =
            Goal::Custom(|cluster, server| !is_appending_across_sectors(cluster, server), server);
        stages.push(Stage::Await(has_written, turn.timeout()));
        fate = Fates::new(vec![Fate::Kept, Fate::Lost]);
    }
    stages.extend([
        Stage::Do(Action::LosePower { server, fate }),
        turn.sleep_on_any_scale(turn.timeout() / 4),
        Stage::Do(Action::Start(server)),
    ]);
    stages.extend(await_new_entry(turn, server));
    stages
}

/// Gives a leader many entries that it cannot commit, and restarts it once its successor has replaced them by fewer.
pub(super) fn shorten_log(turn: &mut Turn<'_>, victim: NodeId) -> Vec<Stage> {
    let leader = turn.leader().unwrap_or(victim);
    let mut isolated = Vec::new();
    // The writes do not wait for answers, because a leader without a quorum soon steps down.
    for _ in 0..turn.odds.uncommitted_writes {
        isolated.extend([Stage::Write(leader), Stage::Sleep(turn.latency() / REQUEST_HOPS)]);
    }
    isolated.extend([
        turn.await_successor(leader),
        Stage::Proof(Goal::LeaderOtherThan(leader)),
        Stage::commit(Some(leader)),
    ]);
    let mut stages = while_isolated(leader, turn.cluster, isolated);
    stages.push(Stage::Then(restart_after_repair, leader));
    stages
}

/// A deposed leader applies nothing more until its log agrees with that of its successor.
fn restart_after_repair(turn: &mut Turn<'_>, server: NodeId) -> Vec<Stage> {
    let mut stages = Vec::from(await_new_entry(turn, server));
    stages.extend(turn.restart(server));
    stages
}

/// Waits until a server has applied more than it has now. Without a status, this can only guess.
fn await_new_entry(turn: &mut Turn<'_>, server: NodeId) -> [Stage; 2] {
    let patience = turn.timeout() * SUCCESSION_TIMEOUTS;
    let wait = match turn.cluster.shown(server) {
        Some(shown) => Stage::Await(Goal::Applied(server, shown.applied), patience),
        None => turn.sleep_up_to(patience),
    };
    // It may apply an entry before it has stored or acknowledged it.
    [wait, turn.sleep_up_to(turn.timeout() / 4)]
}
