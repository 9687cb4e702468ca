//! The moments for which faults wait, and the servers that they strike then.

use wavetank_process::Role;

use super::{FaultInjector, PATIENCE, in_order};
use crate::{
    cluster::{Cluster, Status},
    environment::choices::{Site, labels},
};

/// The moment for which a fault waits after its event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    /// No particular moment: the fault strikes any server immediately.
    Any,
    /// A server has written something that is not synced. The fault strikes this server.
    UnsyncedWrite,
    /// A server has begun to write a file, as when it compacts its log. The fault strikes this
    /// server. Further faults of this kind strike whenever the same server begins the same file
    /// again: the remains of two failed attempts may look like a complete file.
    UnsyncedStart,
    /// A leader has just been elected and has begun to replicate. The fault strikes this leader.
    FreshLeader,
    /// A leader is in a joint configuration. The fault strikes this leader or another server.
    Joint,
    /// A server is a candidate or a pre-candidate. The fault strikes this server.
    Candidate,
    /// There is a leader. The fault strikes this leader.
    Leader,
    /// A service has begun a file operation, most likely at a rare place. The fault strikes this server.
    Place,
    /// A service appends across the end of a sector. The fault strikes this server.
    TearableAppend,
}

impl FaultInjector {
    /// Called when no server begins a file. The faults that have waited for such a server then wait
    /// for any write, one after the other.
    pub(super) fn wait_no_longer(&mut self, now: u64) {
        self.lost_beginning = None;
        let waiting = self.planned.iter_mut().filter(|fault| fault.phase == Phase::UnsyncedStart);
        for (fault, event) in waiting.zip((now..).step_by(PATIENCE as usize / 2)) {
            (fault.phase, fault.event) = (Phase::UnsyncedWrite, event.max(fault.event));
        }
        self.planned = in_order(self.planned.drain(..).collect());
    }

    /// The server that a fault would strike at this moment.
    pub(super) fn victim(&mut self, phase: Phase, cluster: &Cluster) -> Option<usize> {
        let servers = cluster.servers().len();
        let site = Site::global(labels::FAULT_VICTIM);
        // A leader is the most interesting victim, so at least half of the faults strike it.
        let mut leader_or_any = |leader: Option<usize>| match leader {
            Some(leader) if self.choices.chance(site, 1, 2) => leader,
            _ => self.choices.choose(site, servers as u64) as usize,
        };
        match phase {
            Phase::Any => Some(leader_or_any(cluster.leader())),
            Phase::UnsyncedWrite => {
                (0..servers).find(|&m| *cluster.status(m) == Status::Up && 0 < cluster.unsynced_bytes(m))
            }
            Phase::UnsyncedStart => self.file_with_unsynced_start(cluster),
            Phase::FreshLeader if self.fresh_for == 0 => None,
            Phase::FreshLeader => cluster.leader(),
            Phase::Joint => {
                let leader =
                    cluster.leader().filter(|&leader| cluster.servers()[leader].members().is_joint())?;
                Some(leader_or_any(Some(leader)))
            }
            Phase::Candidate => (0..servers).find(|&place| {
                let role = cluster.servers()[place].observation.map(|shown| shown.role);
                matches!(role, Some(Role::PreCandidate | Role::Candidate))
                    && *cluster.status(place) == Status::Up
            }),
            Phase::Leader => cluster.leader(),
            Phase::TearableAppend => cluster.ids().position(|server| {
                cluster.pending_file_operation(server).is_some() && cluster.has_tearable_append(server)
            }),
            Phase::Place => self.tactics.victim_at_place(&mut self.choices),
        }
    }

    /// A server that has begun to write a file. After the first time, only the same server and the
    /// same file count.
    fn file_with_unsynced_start(&mut self, cluster: &Cluster) -> Option<usize> {
        let places = 0..cluster.servers().len();
        let requests = places.clone().map(|place| cluster.disk_counters(place).requests).sum();
        if std::mem::replace(&mut self.disk_requests, requests) == requests {
            return None;
        }
        let up = places.filter(|&place| *cluster.status(place) == Status::Up);
        let mut begun =
            up.flat_map(|place| cluster.files_with_unsynced_start(place).map(move |file| (place, file)));
        let (place, file) = match &self.lost_beginning {
            Some((before, lost, _)) => begun.find(|(place, file)| place == before && *file == lost)?,
            None => begun.next()?,
        };
        self.lost_beginning = Some((place, file.clone(), cluster.events()));
        Some(place)
    }
}
