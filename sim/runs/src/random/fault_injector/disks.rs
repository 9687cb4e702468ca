//! Disk faults: temporarily failing, full or slow disks, and data corruption.
//!
//! After a failed write or sync, a replica cannot know which data is durable, so it halts. An
//! operator then repairs the disk and restarts the server, which must recover from whatever the
//! disk contains. A process must not halt on a repaired disk. For blocking code, only syncs can
//! fail, because the code has already run to completion by the time any other operation is
//! simulated.
//!
//! When durable data is corrupted, the server halts permanently unless all the data it has promised
//! to keep is intact:
//!
//! | corrupted data | server behaviour |
//! |---|---|
//! | unused data: frame padding, an obsolete log file, an outdated snapshot | continues |
//! | a log frame, or the snapshot that the log references | halts and reports which one is corrupted |
//! | the most recent write | would discard it as a torn tail, so random runs never corrupt it |
//!
//! The last row is a limitation of any single-file log, as explained in the `raft-wal`
//! documentation. The checks require that a server which continues has lost no data, but they allow
//! a server to halt unnecessarily.
//!
//! A server that has halted permanently can no longer read its vote or its log. If it restarted
//! with an empty disk, it could vote twice in the same term, and its old acknowledgements would
//! still be counted. It therefore stays down, and an operator replaces it with a spare server that
//! has a different id, as in etcd. This is safe for any number of servers. However, the remaining
//! members must form a quorum to commit anything, so at most one member is lost at a time. A member
//! is only lost while no membership change is pending, and the next change removes it.

use wavetank_process::raft_core::NodeId;

use super::{Fault, FaultKind, FaultTimer, Phase, Proof, Strike, Turn, episodes::Plan, waiting};
use wavetank_engine::{
    checking::members::Members,
    cluster::{Status, action::Action, position},
    environment::{
        choices::{Site, labels},
        disk::{Damage, DiskFault, DiskOperation, DiskOptions, SECTOR_BYTES},
        time::Span,
    },
};

const SITE: Site = Site::global(labels::FAULT_DISK);

/// An operation has failed, or what it wrote is gone.
pub(super) const FAILED: Proof = Proof::Growth(|_, disk| disk.failed + disk.forgotten + disk.reverted);

/// Corrupted data was read.
pub(super) const DAMAGED: Proof = Proof::Growth(|_, disk| disk.damaged);

/// Makes the next operation of one kind fail. A disk is read only when its server starts, so for a
/// failing read the server restarts. For a failing write-back by the operating system, the server
/// restarts too: the next process does not get this error.
pub(super) fn fail(turn: &mut Turn<'_>, server: NodeId, _: Phase) -> Option<Strike> {
    let handles_all = turn.cluster.server(server).software.program().declaration().handles_disk_errors;
    let operations: &[_] = match handles_all {
        true => &[DiskOperation::Write, DiskOperation::Sync, DiskOperation::Read, DiskOperation::WriteBack],
        false => &[DiskOperation::Sync, DiskOperation::WriteBack],
    };
    let operation = *turn.choices.pick(SITE, operations);
    let restarts = handles_all && matches!(operation, DiskOperation::Read | DiskOperation::WriteBack);
    let mut actions = vec![Action::BreakDisk { server, fault: DiskFault::Fail(operation) }];
    if restarts {
        actions.extend([Action::Crash(server), Action::Start(server)]);
    }
    Some(Strike::Timed { actions, end: repair(server), max_timeouts: 4, proof: FAILED })
}

pub(super) fn fill(turn: &mut Turn<'_>, server: NodeId, _: Phase) -> Option<Strike> {
    turn.tactics.may_damage(server, turn.cluster).then(|| Strike::Timed {
        actions: vec![Action::BreakDisk { server, fault: DiskFault::Full }],
        end: repair(server),
        max_timeouts: 4,
        proof: Proof::Growth(|_, disk| disk.failed),
    })
}

/// Repairs a disk, and restarts its server if it has halted.
pub(super) fn repair(server: NodeId) -> Vec<Action> {
    vec![Action::MendDisk(server), Action::Start(server)]
}

/// Slows a disk down. If it is the leader's, the leader may also be deposed while it writes.
pub(super) fn slow_down(turn: &mut Turn<'_>, server: NodeId, _: Phase) -> Option<Strike> {
    let deposed = turn.leader().filter(|_| 0 < turn.budget.partitions && turn.choices.chance(SITE, 1, 2));
    let strike = slow_down_with(turn, deposed.unwrap_or(server), |slow| slow)?;
    if let Some(leader) = deposed {
        let (kind, depose): (_, Plan) = match turn.budget.one_way_cuts {
            0 => (FaultKind::Partition, waiting::isolate_while_writing),
            _ => (FaultKind::OneWayCut, waiting::mute_while_writing),
        };
        turn.episodes.begin(kind, depose, leader, false, turn.cluster.now());
    }
    Some(strike)
}

/// Makes a disk many times slower, but leaves it fast enough to elect a leader. `None` if all disks
/// are already that slow.
pub(super) fn slow_down_with(
    turn: &mut Turn<'_>,
    server: NodeId,
    adjust: fn(DiskOptions) -> DiskOptions,
) -> Option<Strike> {
    let usual = turn.cluster.options().disk.clone();
    let most = turn.cluster.options().longest_election_timeout() / 4;
    let slow = usual.latency_mean.max(Span::from_micros(500)) * turn.choices.range(SITE, 4, 40);
    let latency_mean = slow.min(most);
    let options = adjust(DiskOptions { latency_mean, ..usual.clone() });
    (usual.latency_mean < latency_mean).then(|| Strike::Timed {
        actions: vec![Action::SetDisk { server, options }],
        end: vec![Action::SetDisk { server, options: usual }],
        max_timeouts: 6,
        proof: Proof::Growth(|_, disk| disk.requests),
    })
}

/// Corrupts durable data and restarts the server, provided that the other members are a quorum.
pub(super) struct Corruption;

impl Fault for Corruption {
    fn strike(&mut self, turn: &mut Turn<'_>, server: NodeId, _: Phase) -> Option<Strike> {
        let cluster = &*turn.cluster;
        let victim = position(server);
        let can_spare =
            !may_have_lost(turn, cluster.latest_members()) && turn.operator.can_spare(server, cluster);
        if *cluster.status(victim) != Status::Up || !can_spare {
            return None;
        }
        let proven = cluster.servers()[victim].unproven().filter(|unproven| unproven.start != 0)?.start;
        let files = (0..).zip(cluster.server(server).disk.file_lengths()).filter(|(_, length)| *length != 0);
        let &(file, length) = turn.choices.pick(SITE, &files.collect::<Vec<(u64, u64)>>());
        let most = proven.min(length);
        // The first sector is hit as often as all the rest.
        let most = *turn.choices.pick(SITE, &[most, SECTOR_BYTES.min(most)]);
        let byte = turn.choices.choose(SITE, most);
        let damages = [Damage::BitIn(file, byte), Damage::SectorIn(file, byte / SECTOR_BYTES)];
        let damage = *turn.choices.pick(SITE, &damages);
        let fault = DiskFault::Rot(damage);
        Some(Strike::Timed {
            actions: vec![Action::BreakDisk { server, fault }, Action::Crash(server), Action::Start(server)],
            end: vec![Action::Abandon(server)],
            max_timeouts: 2,
            proof: DAMAGED,
        })
    }

    /// If the server has halted, it is permanently lost.
    fn end(&mut self, turn: &mut Turn<'_>, timer: FaultTimer) {
        let Some(&Action::Abandon(server)) = timer.actions.first() else { return };
        if matches!(turn.cluster.status(position(server)), Status::Halted { .. }) {
            // This is refused if the other members are no quorum, as far as the running servers
            // know. The operator tries it again later.
            _ = turn.cluster.apply(Action::Abandon(server));
        }
        if turn.cluster.shown(server).is_none() && !turn.cluster.is_lost(server) {
            // The server is still reading its disk, or is down for another reason.
            return turn.set_timer(timer, 1);
        }
        turn.counters.of(FaultKind::RottenDisk).effective += u64::from(timer.has_grown(turn.cluster));
        turn.operate();
    }
}

/// Whether one of these members is, or may soon be, permanently lost.
pub(super) fn may_have_lost(turn: &Turn<'_>, members: &Members) -> bool {
    turn.timers.has(FaultKind::RottenDisk) || turn.cluster.lost_among(members).is_some()
}
