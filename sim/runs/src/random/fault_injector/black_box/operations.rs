//! The episodes that disturb a service's own operations, or its work on a snapshot.

use wavetank_process::{
    preemption::PlaceClass,
    raft_core::NodeId,
    service::{OperationKind, OwnRequest},
};

use super::{
    plans::{REQUEST_HOPS, keep_holding, once_held},
    restarts,
};
use crate::random::fault_injector::{
    Turn,
    episodes::{Goal, SITE, Stage},
    partition::while_isolated,
};
use wavetank_engine::cluster::{ClusterOptions, action::Action};

/// A follower is cut off for this many election timeouts. If its connections survived, TCP would resend
/// the entries that it has missed.
const LAG_TIMEOUTS: u64 = 6;

/// The maximum number of writes that are spent on making a follower need a snapshot.
const MAX_LAG: u64 = 12;

/// How many election timeouts a follower may take to reconnect and to get a snapshot.
const RESTORE_TIMEOUTS: u64 = 3;

impl Turn<'_> {
    /// Returns a request for any operation of these kinds, if the service has one.
    fn call(&mut self, server: NodeId, kinds: &[OperationKind]) -> Option<Stage> {
        let all = &self.service().own_operations;
        let used = all.iter().filter(|operation| !self.cluster.recorder().omits(operation.name));
        let fitting = Vec::from_iter(used.filter(|operation| kinds.contains(&operation.kind)));
        let name = self.choices.pick_if_any(SITE, &fitting)?.name;
        Some(Stage::Call(server, OwnRequest { name, choice: self.choices.choose(SITE, OwnRequest::CHOICES) }))
    }

    fn call_any(&mut self, server: NodeId) -> Option<Stage> {
        self.call(server, &[OperationKind::Request, OperationKind::Long, OperationKind::Maintenance])
    }

    fn await_answer(&self) -> Stage {
        Stage::Await(Goal::Answered, self.timeout() / 4)
    }

    fn await_restore(&self) -> Stage {
        Stage::Await(
            Goal::Restored(self.cluster.as_service().restored_snapshots()),
            self.timeout() * RESTORE_TIMEOUTS,
        )
    }
}

/// Pauses a server during an operation, for long enough that timeouts expire.
pub(super) fn pause_in_operation(turn: &mut Turn<'_>, server: NodeId) -> Vec<Stage> {
    let mut stages = Vec::from_iter(turn.call_any(server));
    stages.extend([
        Stage::Sleep(turn.latency()),
        turn.sleep_up_to(turn.latency() * REQUEST_HOPS),
        Stage::Do(Action::Pause(server)),
        turn.sleep_up_to(turn.timeout() * turn.odds.stall),
        Stage::Do(Action::Resume(server)),
    ]);
    stages
}

/// Holds a thread of an operation, and lets other operations overtake it.
pub(super) fn hold_operation(turn: &mut Turn<'_>, server: NodeId) -> Vec<Stage> {
    let mut stages = Vec::from_iter(turn.call_any(server));
    stages.push(turn.sleep_up_to(turn.latency() * 2));
    stages.push(turn.preempt(server, PlaceClass::Soon));
    stages.extend(once_held(server, turn.timeout() / 4, overtake));
    stages
}

fn overtake(turn: &mut Turn<'_>, server: NodeId) -> Vec<Stage> {
    let mut stages = vec![Stage::Write(turn.leader().unwrap_or(server)), turn.await_answer()];
    stages.extend(turn.call_any(server));
    stages.push(turn.await_answer());
    if turn.happens(turn.odds.unusual) {
        stages.extend(keep_holding(turn, server));
    }
    stages
}

/// Returns how many writes make a follower need a snapshot, unless they are too many.
pub(super) fn lag_for_snapshot(options: &ClusterOptions) -> Option<u64> {
    let snapshots = &options.raft.snapshots;
    let lag = snapshots.snapshot_every_entries?.saturating_add(snapshots.keep_entries_behind_snapshot);
    (lag <= MAX_LAG).then_some(lag)
}

fn lag(turn: &mut Turn<'_>, server: NodeId) -> Vec<Stage> {
    let mut stages = vec![Stage::Sleep(turn.timeout() * LAG_TIMEOUTS)];
    let writes = lag_for_snapshot(turn.cluster.options()).unwrap_or(0);
    stages.extend((0..writes).map(|_| Stage::commit(Some(server))));
    stages.push(Stage::Proof(Goal::Acknowledged));
    while_isolated(server, turn.cluster, stages)
}

/// Makes a follower restore a snapshot while it has other work in progress.
pub(super) fn restore_amid_work(turn: &mut Turn<'_>, victim: NodeId) -> Vec<Stage> {
    let server = turn.others(turn.leader()).pop().unwrap_or(victim);
    let mut stages = Vec::from_iter(turn.call(server, &[OperationKind::Long]));
    stages.extend([
        turn.await_answer(),
        Stage::commit(None),
        Stage::Then(lag, server),
        Stage::Then(restore, server),
    ]);
    stages
}

fn restore(turn: &mut Turn<'_>, server: NodeId) -> Vec<Stage> {
    if turn.budget.preemptions == 0 || turn.cluster.server(server).held_threads().is_some() {
        let mut stages = vec![turn.await_restore()];
        if 0 < turn.budget.stops && turn.happens(turn.odds.either) {
            stages.push(Stage::Then(restarts::stop, server));
        }
        return stages;
    }
    // Either a task waits while the snapshot is restored, or the snapshot waits for other work.
    let task = turn.call(server, &[OperationKind::Maintenance]).filter(|_| turn.happens(turn.odds.unusual));
    let mut stages = match task {
        Some(task) => vec![turn.preempt(server, PlaceClass::Soon), task, turn.await_restore()],
        None => vec![
            turn.preempt(server, PlaceClass::RareStorage),
            Stage::Await(Goal::Held(server), turn.timeout() * RESTORE_TIMEOUTS),
            Stage::If(Goal::Held(server), overtake_snapshot, server),
        ],
    };
    stages.push(Stage::Do(Action::Resume(server)));
    stages
}

fn overtake_snapshot(turn: &mut Turn<'_>, server: NodeId) -> Vec<Stage> {
    if turn.happens(turn.odds.either) {
        return overtake(turn, server);
    }
    vec![Stage::Then(lag, server), Stage::Sleep(turn.timeout() * RESTORE_TIMEOUTS)]
}
