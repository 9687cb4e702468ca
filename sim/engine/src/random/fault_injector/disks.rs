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

use super::{Fault, FaultInjector, FaultKind, OngoingFault, Proof};
use crate::{
    checking::{checks::ObservedServer, members::Members},
    cluster::{Cluster, Status, action::Action},
    environment::{
        choices::{Choices, Site, labels},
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
pub(super) fn failing(victim: usize, cluster: &Cluster, choices: &mut Choices) -> Fault {
    let server = cluster.servers()[victim].id;
    let handles_all = cluster.handles_disk_errors(victim);
    let operations: &[_] = match handles_all {
        true => &[DiskOperation::Write, DiskOperation::Sync, DiskOperation::Read, DiskOperation::WriteBack],
        false => &[DiskOperation::Sync, DiskOperation::WriteBack],
    };
    let operation = *choices.pick(SITE, operations);
    let restarts = handles_all && matches!(operation, DiskOperation::Read | DiskOperation::WriteBack);
    let restart = [Action::Crash(server), Action::Start(server)].into_iter().filter(|_| restarts);
    broken(server, DiskFault::Fail(operation), restart, FAILED)
}

/// Fills a disk.
pub(super) fn full(server: NodeId) -> Fault {
    broken(server, DiskFault::Full, [], Proof::Growth(|_, disk| disk.failed))
}

/// A disk fault that ends with a repair. If the server has halted, it then restarts.
fn broken(server: NodeId, fault: DiskFault, then: impl IntoIterator<Item = Action>, proof: Proof) -> Fault {
    let actions = [Action::BreakDisk { server, fault }].into_iter().chain(then).collect();
    Fault { actions, end: vec![Action::MendDisk(server), Action::Start(server)], within: 4, proof }
}

/// Makes a disk many times slower, but leaves it fast enough to elect a leader. `None` if all disks
/// are already that slow.
pub(super) fn slow(server: NodeId, cluster: &Cluster, choices: &mut Choices) -> Option<Fault> {
    let usual = cluster.options().disk.clone();
    let most = cluster.options().longest_election_timeout() / 4;
    let slow = usual.latency_mean.max(Span::from_micros(500)) * choices.range(SITE, 4, 40);
    let latency_mean = slow.min(most);
    let options = DiskOptions { latency_mean, ..usual.clone() };
    (usual.latency_mean < latency_mean).then(|| Fault {
        actions: vec![Action::SetDisk { server, options }],
        end: vec![Action::SetDisk { server, options: usual }],
        within: 6,
        proof: Proof::Growth(|_, disk| disk.requests),
    })
}

/// Whether random runs may corrupt these disks. This needs auditors that know which damage a server
/// must notice.
pub(super) fn may_corrupt(cluster: &Cluster) -> bool {
    cluster.servers().iter().all(|server| server.unproven().is_some())
}

impl FaultInjector {
    /// Corrupts durable data, and restarts the server. `None` if the other members are no quorum.
    pub(super) fn corrupt(&mut self, victim: usize, cluster: &Cluster) -> Option<Fault> {
        let server = cluster.servers()[victim].id;
        if *cluster.status(victim) != Status::Up || !self.can_spare(server, cluster) {
            return None;
        }
        let proven = cluster.servers()[victim]
            .unproven()
            .map(|unproven| unproven.start)
            .filter(|proven| *proven != 0)?;
        let files = (0..).zip(cluster.file_lengths(victim)).filter(|(_, length)| *length != 0);
        let &(file, length) = self.choices.pick(SITE, &files.collect::<Vec<(u64, u64)>>());
        let most = proven.min(length);
        // The first sector is hit as often as all the rest.
        let most = *self.choices.pick(SITE, &[most, SECTOR_BYTES.min(most)]);
        let byte = self.choices.choose(SITE, most);
        let damages = [Damage::BitIn(file, byte), Damage::SectorIn(file, byte / SECTOR_BYTES)];
        let damage = *self.choices.pick(SITE, &damages);
        let fault = DiskFault::Rot(damage);
        Some(Fault {
            actions: vec![Action::BreakDisk { server, fault }, Action::Crash(server), Action::Start(server)],
            end: vec![Action::Abandon(server)],
            within: 2,
            proof: DAMAGED,
        })
    }

    /// Whether the others would be a quorum without this server, regardless of which requested
    /// changes of members take effect. A restarted server uses the last change that it knows to be
    /// committed. So all the others must know of all changes: a server that misses a change may
    /// need the vote of the lost server.
    fn can_spare(&self, spared: NodeId, cluster: &Cluster) -> bool {
        let members = cluster.latest_members();
        let servers = cluster.servers().iter();
        let applied = servers.clone().filter_map(|server| server.configurations.iter().next_back());
        // An implementation may append a change some time after it has accepted it. Then the change
        // is after the index that was noted.
        let logs = servers.clone().filter_map(ObservedServer::written);
        let appended = logs.filter_map(|log| log.changes.keys().next_back());
        let last = applied
            .map(|(index, _)| index)
            .chain(appended)
            .fold(self.changed_to, |last, index| last.max(*index));
        // A committed change may not be applied yet. Then `members` does not show it.
        let applied_to = servers.clone().map(|server| server.configurations.latest().0).max();
        let mut others = servers.filter(|server| server.id != spared && members.contains(server.id));
        !members.is_joint()
            && Some(last) <= applied_to
            && !self.misses_member(members, cluster)
            && members.contains(spared)
            && members.is_quorum(|id| id != spared)
            && others.all(|server| server.durable().is_some_and(|disk| last <= disk.commit))
    }

    /// Whether one of these members is, or may be, permanently lost.
    pub(super) fn misses_member(&self, members: &Members, cluster: &Cluster) -> bool {
        let is_damaged = self.lasting.iter().any(|fault| fault.kind == FaultKind::RottenDisk);
        is_damaged || cluster.lost_among(members).is_some()
    }

    /// Checks what a server with a corrupted disk has done. If it has halted, it is permanently
    /// lost.
    pub(super) fn end_corruption(&mut self, fault: OngoingFault, cluster: &mut Cluster) {
        let Some(&Action::Abandon(id)) = fault.actions.first() else { return };
        let Some(place) = cluster.servers().iter().position(|server| server.id == id) else { return };
        if matches!(cluster.status(place), Status::Halted { .. }) {
            // This is refused if the other members are no quorum, as far as the running servers
            // know. The operator tries it again later.
            _ = cluster.apply(Action::Abandon(id));
        }
        let server = &cluster.servers()[place];
        if server.observation.is_none() && !cluster.is_lost(server.id) {
            // The server is still reading its disk, or is down for another reason.
            let until = cluster.now() + self.length(cluster, FaultKind::RottenDisk, 1);
            return self.keep(OngoingFault { until, ..fault });
        }
        let is_read = fault.shown < fault.proof.count(&fault.actions, cluster);
        self.counter(FaultKind::RottenDisk).effective += u64::from(is_read);
        self.see_to_members(cluster);
    }
}
