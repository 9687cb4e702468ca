//! The [episodes](super::super::episodes) of a service. Each tests one thing that every Raft has to get right.

use wavetank_process::{
    preemption::{Hold, PlaceClass},
    raft_core::NodeId,
};

use crate::random::fault_injector::{
    Turn,
    episodes::{Goal, Plan, SITE, Stage},
    partition::{cut_stages, links_of, mend_stages},
};
use wavetank_engine::{
    cluster::action::Action,
    environment::{disk::DiskOptions, time::Span},
};

/// A request that is forwarded and confirmed by a quorum takes this many messages in a row.
pub(super) const REQUEST_HOPS: u64 = 4;

/// Limits how often `sleep_on_any_scale` halves its maximum duration.
const MAX_HALVINGS: u64 = 8;

/// Waits for at most `patience` until a thread of this server is held. If one is, the episode has taken
/// effect, and `plan` follows. In either case, the server is then resumed.
pub(super) fn once_held(server: NodeId, patience: Span, plan: Plan) -> [Stage; 4] {
    [
        Stage::Await(Goal::Held(server), patience),
        Stage::Proof(Goal::Held(server)),
        Stage::If(Goal::Held(server), plan, server),
        Stage::Do(Action::Resume(server)),
    ]
}

impl Turn<'_> {
    /// Sleeps for a roughly log-uniform time, since the duration of the work is unknown.
    pub(super) fn sleep_on_any_scale(&mut self, most: Span) -> Stage {
        let halvings = self.choices.choose(SITE, MAX_HALVINGS + 1);
        self.sleep_up_to(Span(most.0 >> halvings))
    }

    /// Returns a crash and the restart after it, or nothing in a run without crashes.
    pub(super) fn restart(&mut self, server: NodeId) -> Vec<Stage> {
        let crash = match (self.budget.crashes, self.budget.power_losses) {
            (0, 0) => return Vec::new(),
            (_, 0) => Action::Crash(server),
            _ => Action::LosePower { server, fate: None },
        };
        vec![Stage::Do(crash), self.sleep_up_to(self.timeout() / 4), Stage::Do(Action::Start(server))]
    }

    pub(super) fn preempt(&mut self, server: NodeId, class: PlaceClass) -> Stage {
        let place = Hold::In(class, self.choices.choose(SITE, 1 << 32)).encode();
        Stage::Do(Action::Preempt { server, place })
    }
}

/// Pauses the leader while it handles a request. When it resumes, it is asked to read a key that
/// its successor has written.
pub(super) fn pause_leader(turn: &mut Turn<'_>, victim: NodeId) -> Vec<Stage> {
    let leader = turn.leader().unwrap_or(victim);
    let asked = turn.others(None).pop().unwrap_or(leader);
    vec![
        if turn.happens(turn.odds.unusual) { Stage::Write(asked) } else { Stage::Read(asked) },
        Stage::Sleep(turn.latency()),
        turn.sleep_up_to(turn.latency() * (REQUEST_HOPS - 1)),
        Stage::Do(Action::Pause(leader)),
        turn.await_successor(leader),
        Stage::commit(Some(leader)),
        Stage::Proof(Goal::Acknowledged),
        Stage::Read(leader),
        Stage::Sleep(turn.latency() * REQUEST_HOPS),
        Stage::Do(Action::Resume(leader)),
        Stage::Await(Goal::Answered, turn.timeout() / 2),
    ]
}

/// Holds back the leader's messages to a minority until a new leader is elected.
///
/// TCP resends what a cut link drops, so those followers get old messages in a new term. Meanwhile, the last
/// write depends on the few followers that have it, and these may restart.
pub(super) fn hold_links(turn: &mut Turn<'_>, victim: NodeId) -> Vec<Stage> {
    let leader = turn.leader().unwrap_or(victim);
    let followers = turn.others(Some(leader));
    let (lagging, current) = followers.split_at(followers.len() / 2);
    let held = lagging.iter().map(|follower| (leader, *follower)).collect::<Vec<_>>();
    let all = links_of(leader, turn.cluster);

    let mut stages = Vec::from_iter(cut_stages(&held));
    stages.extend([Stage::Write(leader), Stage::Await(Goal::Answered, turn.timeout() / 2)]);
    stages.extend(cut_stages(&all));
    match current.first().filter(|_| turn.happens(turn.odds.either)) {
        Some(follower) => stages.extend(turn.restart(*follower)),
        None => stages.push(Stage::Write(leader)),
    }
    stages.extend([
        turn.await_successor(leader),
        Stage::commit(Some(leader)),
        Stage::Proof(Goal::Acknowledged),
    ]);
    stages.push(Stage::Read(leader));
    // Heal the held links first, so that the old leader's messages arrive before it learns of its
    // successor.
    stages.extend(mend_stages(&held));
    stages.push(turn.sleep_up_to(turn.timeout()));
    stages.extend(mend_stages(&all));
    stages
}

/// Deposes several leaders in a row, each of them with an entry that it cannot commit.
pub(super) fn change_leaders(turn: &mut Turn<'_>, victim: NodeId) -> Vec<Stage> {
    let terms = 1 + turn.odds.repetitions;
    let mut stages = Vec::from_iter((0..terms).map(|_| Stage::Then(depose, victim)));
    stages.push(Stage::Do(Action::MendAll));
    stages
}

fn depose(turn: &mut Turn<'_>, victim: NodeId) -> Vec<Stage> {
    let leader = turn.leader().unwrap_or(victim);
    let mut stages = vec![Stage::Do(Action::MendAll)];
    // Sometimes wait first, so that the previous leader can begin to catch up.
    if turn.happens(turn.odds.either) {
        stages.extend([Stage::Write(leader), turn.sleep_up_to(turn.timeout() / 4)]);
    }
    stages.extend(cut_stages(&links_of(leader, turn.cluster)));
    stages.extend([Stage::Write(leader), turn.await_successor(leader)]);
    stages.push(Stage::Proof(Goal::LeaderOtherThan(leader)));
    stages
}

/// Cuts the power of all servers when a write has just been acknowledged.
///
/// A server that answers before its sync is caught only if its disk is slower than the network.
pub(super) fn cut_power_after_write(turn: &mut Turn<'_>, victim: NodeId) -> Vec<Stage> {
    let leader = turn.leader().unwrap_or(victim);
    let all = turn.others(None);
    let usual = &turn.cluster.options().disk;
    let latency = usual.latency_mean + turn.latency() * REQUEST_HOPS;
    let slow = DiskOptions { latency_min: latency, latency_mean: latency, ..usual.clone() };
    // Slow down only the followers. If the leader waited for a slow disk too, they would have time to sync.
    let is_slowed = |server: &&NodeId| 0 < turn.budget.slow_disks && (**server != leader || all.len() == 1);
    let set_disks = |options: &DiskOptions| {
        let action = |&server| Stage::Do(Action::SetDisk { server, options: options.clone() });
        all.iter().filter(is_slowed).map(action).collect::<Vec<_>>()
    };
    let mut stages = set_disks(&slow);
    stages.push(Stage::Then(write_until_unsynced, leader));
    stages.extend(all.iter().map(|&server| Stage::Do(Action::LosePower { server, fate: None })));
    stages.extend(set_disks(usual));
    stages.extend(all.iter().map(|&server| Stage::Do(Action::Start(server))));
    stages
}

/// A sync may miss only some writes, such as those that cross a page. So this looks for one that leaves something to lose.
fn write_until_unsynced(turn: &mut Turn<'_>, leader: NodeId) -> Vec<Stage> {
    let repeat_if_synced = |turn: &mut Turn<'_>, leader| {
        let is_synced =
            (0..turn.cluster.servers().len()).all(|server| turn.cluster.unsynced_bytes(server) == 0);
        if is_synced && !turn.happens(turn.odds.gives_up) {
            write_until_unsynced(turn, leader)
        } else {
            Vec::new()
        }
    };
    vec![
        Stage::Write(leader),
        Stage::Await(Goal::Answered, turn.timeout() / 2),
        Stage::If(Goal::Acknowledged, repeat_if_synced, leader),
    ]
}

/// Lets a few syncs take so long that the others may elect a leader meanwhile.
pub(super) fn stall_disk(turn: &mut Turn<'_>, server: NodeId) -> Vec<Stage> {
    let usual = turn.cluster.options().disk.clone();
    let latency = turn.timeout() * turn.choices.range(SITE, 2, turn.odds.stall);
    let stalled = DiskOptions { latency_min: latency, latency_mean: latency, ..usual.clone() };
    vec![
        Stage::Do(Action::SetDisk { server, options: stalled }),
        Stage::Write(turn.leader().unwrap_or(server)),
        Stage::Sleep(turn.timeout() / 4),
        Stage::Proof(Goal::Synced(server, turn.cluster.server(server).begun_syncs())),
        Stage::Do(Action::SetDisk { server, options: usual }),
        Stage::Sleep(latency),
    ]
}

/// Holds a thread that stores a write, and crashes its server once another thread has synced.
///
/// That shows whether the other thread makes half of an update durable.
pub(super) fn interrupt_write(turn: &mut Turn<'_>, victim: NodeId) -> Vec<Stage> {
    // Usually spare the leader: followers store writes too, and crashing one causes no election.
    let spared = turn.leader().filter(|_| turn.happens(turn.odds.usual));
    let is_free = |server: &NodeId, turn: &Turn<'_>| turn.cluster.server(*server).held_threads().is_none();
    let server = turn.others(spared).into_iter().find(|server| is_free(server, turn)).unwrap_or(victim);
    let mut stages = vec![turn.preempt(server, PlaceClass::Storage)];
    stages.push(Stage::Write(turn.leader().unwrap_or(server)));
    stages.extend(once_held(server, turn.timeout() / 4, crash_after_sync));
    stages
}

fn crash_after_sync(turn: &mut Turn<'_>, server: NodeId) -> Vec<Stage> {
    let synced = Goal::Synced(server, turn.cluster.server(server).begun_syncs());
    vec![Stage::Await(synced, turn.timeout() / 4), Stage::If(synced, crash_soon, server)]
}

/// Crashes a server after a short delay, because a commit often takes several syncs.
fn crash_soon(turn: &mut Turn<'_>, server: NodeId) -> Vec<Stage> {
    let mut stages = vec![Stage::Sleep(turn.timeout() / 8), turn.sleep_up_to(turn.timeout() / 4)];
    stages.extend(turn.restart(server));
    stages
}

/// Holds a thread while the other faults continue, since a hold only exposes a bug if the server's
/// state changes meanwhile.
pub(super) fn hold_thread(turn: &mut Turn<'_>, server: NodeId) -> Vec<Stage> {
    let class = if turn.happens(turn.odds.unusual) { PlaceClass::Any } else { PlaceClass::Rare };
    let mut stages = vec![turn.preempt(server, class)];
    stages.extend(once_held(server, turn.timeout() * turn.odds.preemption, keep_holding));
    stages
}

pub(super) fn keep_holding(turn: &mut Turn<'_>, server: NodeId) -> Vec<Stage> {
    if turn.happens(turn.odds.either) {
        return if turn.happens(turn.odds.either) { turn.restart(server) } else { crash_soon(turn, server) };
    }
    vec![turn.sleep_up_to(turn.timeout() * turn.odds.preemption)]
}
