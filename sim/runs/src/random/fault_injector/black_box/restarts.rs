//! The episodes in which a server is stopped, upgraded, or started with a damaged disk.

use wavetank_process::{preemption::PlaceClass, raft_core::NodeId};

use crate::random::fault_injector::{
    Turn,
    episodes::{Goal, SITE, Stage},
    partition::{cut_stages, links_of, mend_stages},
};
use wavetank_engine::{
    cluster::{action::Action, position},
    environment::disk::FileDamage,
};

/// A process is killed if it still runs this many election timeouts after SIGTERM.
const GRACE_TIMEOUTS: u64 = 5;

fn shut_down(turn: &Turn<'_>, server: NodeId) -> Vec<Stage> {
    let exited = Goal::Custom(|cluster, server| !cluster.status(position(server)).hears(), server);
    vec![
        Stage::Do(Action::Terminate(server)),
        Stage::Await(exited, turn.timeout() * GRACE_TIMEOUTS),
        Stage::Then(kill_if_lingering, server),
    ]
}

fn kill_if_lingering(turn: &mut Turn<'_>, server: NodeId) -> Vec<Stage> {
    if turn.cluster.server(server).lingers() { vec![Stage::Do(Action::Crash(server))] } else { Vec::new() }
}

pub(super) fn stop(turn: &mut Turn<'_>, server: NodeId) -> Vec<Stage> {
    let mut stages = shut_down(turn, server);
    stages.extend([turn.sleep_up_to(turn.timeout() * turn.odds.downtime), Stage::Do(Action::Start(server))]);
    stages
}

/// Stops a server while it recovers from its last stop or crash.
pub(super) fn stop_while_starting(turn: &mut Turn<'_>, server: NodeId) -> Vec<Stage> {
    let mut stages = turn.restart(server);
    if stages.is_empty() {
        stages = stop(turn, server);
    }
    // A process starts after a random delay, and its first file operation shows when.
    stages.push(Stage::Then(await_start, server));
    stages.push(turn.sleep_on_any_scale(turn.timeout() / 2));
    // Much of the startup takes no virtual time, so the signal can only arrive during it if a
    // thread is held.
    if 0 < turn.budget.preemptions {
        stages.extend([
            turn.preempt(server, PlaceClass::Rare),
            Stage::Await(Goal::Held(server), turn.timeout()),
            Stage::Do(Action::Terminate(server)),
            turn.sleep_on_any_scale(turn.timeout() / 4),
            Stage::Do(Action::Resume(server)),
        ]);
    }
    stages.push(Stage::Then(stop, server));
    stages
}

fn await_start(turn: &mut Turn<'_>, server: NodeId) -> Vec<Stage> {
    let operations = turn.cluster.server(server).file_operations().len();
    vec![Stage::Await(Goal::UsedFiles(server, operations), turn.timeout() / 8)]
}

/// Restarts one server after the other with the next version.
pub(super) fn upgrade_all(turn: &mut Turn<'_>, _victim: NodeId) -> Vec<Stage> {
    let mut servers = turn.cluster.as_service().roster().members();
    let first = turn.choices.choose(SITE, servers.len() as u64);
    servers.rotate_left(first as usize);
    // Most operators upgrade the leader last.
    if turn.happens(turn.odds.usual) {
        servers.sort_by_key(|server| Some(*server) == turn.leader());
    }
    servers.into_iter().map(|server| Stage::Then(upgrade, server)).collect()
}

fn upgrade(turn: &mut Turn<'_>, server: NodeId) -> Vec<Stage> {
    let (present, next) = turn.cluster.versions(position(server));
    if present == *next.end() {
        return Vec::new();
    }
    let mut stages = shut_down(turn, server);
    stages.extend([
        Stage::Do(Action::ChangeVersion { server, version: *next.end() }),
        Stage::Sleep(turn.timeout()),
        turn.sleep_up_to(turn.timeout() * turn.odds.downtime),
        Stage::Do(Action::Start(server)),
        Stage::Sleep(turn.timeout()),
    ]);
    stages
}

/// Restarts a server with a damaged disk, and gives it chances to lead. Only then do others rely on its data.
pub(super) fn damage(turn: &mut Turn<'_>, server: NodeId) -> Vec<Stage> {
    let mut stages = vec![Stage::Then(restart_damaged, server)];
    for _ in 0..turn.odds.repetitions {
        stages
            .extend([Stage::commit(None), Stage::If(Goal::LeaderOtherThan(server), replace_leader, server)]);
    }
    stages
}

fn replace_leader(turn: &mut Turn<'_>, damaged: NodeId) -> Vec<Stage> {
    let Some(leader) = turn.leader().filter(|_| turn.cluster.status(position(damaged)).hears()) else {
        return Vec::new();
    };
    let mut stages = vec![Stage::Sleep(turn.timeout() / 2)];
    stages.extend(if 0 < turn.budget.stops { stop(turn, leader) } else { turn.restart(leader) });
    stages
}

/// Restarts a server with a damaged disk. Sometimes this first sets up the worst case: the last
/// write depends on this follower's copy, and the leader is cut off.
fn restart_damaged(turn: &mut Turn<'_>, server: NodeId) -> Vec<Stage> {
    let mut restart = vec![Stage::Do(Action::Crash(server))];
    restart.extend((0..turn.odds.repetitions).map(|_| Stage::Then(damage_disk, server)));
    restart.push(Stage::Do(Action::Start(server)));
    let may_cut = 0 < turn.budget.partitions + turn.budget.holds;
    let leader = turn.leader().filter(|_| may_cut && turn.happens(turn.odds.either));
    let Some(leader) = leader.filter(|leader| *leader != server) else { return restart };
    let mut lagging = turn.others(Some(leader));
    let minority = lagging.len() / 2;
    lagging.retain(|follower| *follower != server);
    let held = Vec::from_iter(lagging.into_iter().take(minority).map(|follower| (leader, follower)));
    let all = links_of(leader, turn.cluster);

    let mut stages = Vec::from_iter(cut_stages(&held));
    stages.extend([Stage::Write(leader), Stage::Await(Goal::Answered, turn.timeout() / 2)]);
    stages.extend(cut_stages(&all));
    stages.extend(restart);
    stages.push(turn.await_successor(leader));
    stages.extend(mend_stages(&all));
    stages
}

fn damage_disk(turn: &mut Turn<'_>, server: NodeId) -> Vec<Stage> {
    let service = turn.service();
    let files = turn.cluster.as_service().stored_files(server);
    if files.is_empty() {
        return Vec::new();
    }
    // Sometimes prefer large files, which real damage hits most often. Otherwise choose
    // uniformly, since a small file may matter as much.
    let draws = if turn.happens(turn.odds.either) { files.len() } else { 1 };
    let drawn = (0..draws).map(|_| turn.choices.pick(SITE, &files));
    let (path, length) = drawn.max_by_key(|(_, length)| length).expect("there is a draw");
    let bit = turn.choices.choose(SITE, 8 * length);
    let kinds = [
        (service.flipped_bits, FileDamage::FlippedBit(path.clone(), bit)),
        (service.truncated_files, FileDamage::TruncatedFile(path.clone(), bit / 8)),
        (service.lost_disks, FileDamage::LostDisk),
    ];
    let declared = Vec::from_iter(kinds.into_iter().filter(|(is_declared, _)| *is_declared));
    let chosen = turn.choices.pick_if_any(SITE, &declared);
    let Some((_, damage)) = chosen.cloned() else { return Vec::new() };
    vec![Stage::Do(Action::Damage { server, damage })]
}
