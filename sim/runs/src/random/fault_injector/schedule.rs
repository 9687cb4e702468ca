//! The faults that have not struck yet: the moments for which they wait, and the servers that they strike then.

use std::mem;

use wavetank_process::{Role, disk::FileName, raft_core::NodeId};

use super::{Budget, FaultKind, QuietPeriod, Spec, Tactics, Turn};
use wavetank_engine::{
    cluster::{Cluster, Status, position},
    environment::choices::{Choices, Site, labels},
};

/// For how many events after its election a leader counts as fresh.
const FRESH_EVENTS: u64 = 12;

/// For how many events a fault waits for a server to begin a file. In some runs no file is long
/// enough to be torn.
const PATIENCE: u64 = 1_000;

/// The maximum number of consecutive power losses while a server begins a file.
const IN_A_ROW: u64 = 4;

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
    /// No particular moment, and no victim is chosen: the fault concerns all servers.
    WholeCluster,
    /// The fault phase ends. Such a fault acts in `Fault::before_recovery`.
    End,
    /// The same, just after one more election.
    EndAfterElection,
}

/// A fault that is planned for a run.
#[derive(Clone, Copy, Debug)]
pub(super) struct Planned {
    pub(super) kind: FaultKind,
    /// The fault strikes when the run has made this much [progress](Tactics::progress), or later.
    pub(super) event: u64,
    pub(super) phase: Phase,
}

#[derive(Debug, Default)]
pub(super) struct Schedule {
    /// Ordered by their events.
    planned: Vec<Planned>,
    /// No fault strikes during a quiet period.
    pub(super) quiet_period: Option<QuietPeriod>,
    /// The number of elections so far, to notice a new one.
    elections: u64,
    /// For how many more events the leader counts as fresh.
    fresh_for: u64,
    /// For [`Phase::UnsyncedStart`]: the server, the file, and the event at which such a fault last
    /// struck there.
    torn_file: Option<(NodeId, FileName, u64)>,
    /// The number of disk requests when files with an unsynced start were last looked for. While
    /// this number has not grown, there is no new such file.
    disk_requests: u64,
}

impl Schedule {
    /// Chooses the moments for this many faults of one kind.
    pub(super) fn plan(
        &mut self,
        spec: &Spec,
        count: u64,
        budget: &Budget,
        tactics: &dyn Tactics,
        choices: &mut Choices,
    ) {
        let kind = spec.kind;
        let site = Site::of(labels::FAULT_PLACE, kind as u64);
        let mut left = if spec.lasts_whole_run { 0 } else { count };
        while 0 < left {
            let event = choices.choose(site, budget.events.max(1));
            let phase = *choices.pick(site, &spec.phases);
            let awaits_joint =
                0 < budget.changes && choices.chance(Site::of(labels::FAULT_CHANGE, kind as u64), 1, 4);
            let phase = match phase {
                _ if awaits_joint && spec.may_await_joint => Phase::Joint,
                // A run has only one series of these.
                Phase::UnsyncedStart if self.awaits(phase) => Phase::Any,
                _ => phase,
            };
            let fault = tactics.aim(Planned { kind, event, phase }, choices);
            let times = if fault.phase == Phase::UnsyncedStart { left.min(IN_A_ROW) } else { 1 };
            (0..times).for_each(|_| self.insert(fault));
            left -= times;
        }
    }

    pub(super) fn insert(&mut self, fault: Planned) {
        let index = self.planned.partition_point(|other| other.event <= fault.event);
        self.planned.insert(index, fault);
    }

    /// Replaces the planned faults with those of `new` that are still ahead.
    pub(super) fn replan(&mut self, new: Self, progress: u64) {
        self.planned = new.planned;
        self.planned.retain(|fault| progress <= fault.event);
    }

    pub(super) fn clear(&mut self) {
        self.planned.clear();
        self.quiet_period = None;
    }

    pub(super) fn has(&self, kind: FaultKind) -> bool {
        self.planned.iter().any(|fault| fault.kind == kind)
    }

    pub(super) fn awaits(&self, phase: Phase) -> bool {
        self.planned.iter().any(|fault| fault.phase == phase)
    }

    /// Removes the last fault of this kind.
    pub(super) fn take_last(&mut self, kind: FaultKind) -> Option<Planned> {
        let last = self.planned.iter().rposition(|fault| fault.kind == kind)?;
        Some(self.planned.remove(last))
    }

    /// Makes the last fault of this kind the next one to strike.
    pub(super) fn bring_forward(&mut self, kind: FaultKind) {
        if let Some(fault) = self.take_last(kind) {
            self.planned.insert(0, Planned { event: 0, ..fault });
        }
    }

    /// Is called after each event. Returns whether a leader was elected since the last call.
    pub(super) fn notice_election(&mut self, cluster: &Cluster) -> bool {
        let elections = cluster.elections();
        let is_new = mem::replace(&mut self.elections, elections) < elections;
        self.fresh_for = if is_new { FRESH_EVENTS } else { self.fresh_for.saturating_sub(1) };
        is_new
    }

    /// Whether this fault has waited too long for a server to begin a file.
    fn is_overdue(&self, fault: Planned, now: u64) -> bool {
        let since = self.torn_file.as_ref().map_or(fault.event, |(.., last)| fault.event.max(*last));
        fault.phase == Phase::UnsyncedStart && since + PATIENCE < now
    }

    /// Lets the faults that wait for the start of a file wait for any write instead, one after the other.
    fn settle_for_any_write(&mut self, now: u64) {
        self.torn_file = None;
        let waiting = self.planned.iter_mut().filter(|fault| fault.phase == Phase::UnsyncedStart);
        for (fault, event) in waiting.zip((now..).step_by(PATIENCE as usize / 2)) {
            (fault.phase, fault.event) = (Phase::UnsyncedWrite, event.max(fault.event));
        }
        mem::take(&mut self.planned).into_iter().for_each(|fault| self.insert(fault));
    }

    /// A server that has begun to write a file. After the first time, only the same server and the
    /// same file count.
    fn server_with_unsynced_start(&mut self, cluster: &Cluster) -> Option<NodeId> {
        let requests = cluster.disk_requests();
        if mem::replace(&mut self.disk_requests, requests) == requests {
            return None;
        }
        let files =
            |server| cluster.files_with_unsynced_start(position(server)).map(move |file| (server, file));
        let mut begun = running(cluster).flat_map(files);
        let (server, file) = match &self.torn_file {
            Some((victim, torn, _)) => begun.find(|(server, file)| server == victim && *file == torn)?,
            None => begun.next()?,
        };
        self.torn_file = Some((server, file.clone(), cluster.events()));
        Some(server)
    }
}

/// The servers that are up, and not paused.
pub(super) fn running(cluster: &Cluster) -> impl Iterator<Item = NodeId> {
    cluster.ids().filter(|server| *cluster.status(position(*server)) == Status::Up)
}

pub(super) fn is_appending_across_sectors(cluster: &Cluster, server: NodeId) -> bool {
    cluster.pending_file_operation(server).is_some() && cluster.server(server).disk.has_tearable_append()
}

impl Turn<'_> {
    /// Injects the first fault whose event and phase have come.
    pub(super) fn strike_due(&mut self, is_in_episode: bool) {
        let progress = self.tactics.progress(self.cluster);
        let due = self.schedule.planned.iter().take_while(|fault| fault.event <= progress).count();
        for index in 0..due {
            let fault = self.schedule.planned[index];
            if is_in_episode && !self.tactics.interrupts_episodes(fault) {
                continue;
            }
            if self.schedule.is_overdue(fault, self.cluster.events()) {
                return self.schedule.settle_for_any_write(self.cluster.events());
            }
            if self.victim(fault.phase).is_some_and(|victim| self.strike(fault, victim)) {
                self.schedule.planned.remove(index);
                return;
            }
        }
    }

    /// The server that a fault would strike at this moment.
    fn victim(&mut self, phase: Phase) -> Option<NodeId> {
        let cluster = &*self.cluster;
        let site = Site::global(labels::FAULT_VICTIM);
        match phase {
            Phase::Joint if !cluster.leading_server()?.members().is_joint() => None,
            Phase::Any | Phase::Joint => match self.leader() {
                // A leader is the most interesting victim, so at least half of the faults strike it.
                Some(leader) if self.choices.chance(site, 1, 2) => Some(leader),
                _ => Some(self.choices.pick(site, cluster.servers()).id),
            },
            Phase::UnsyncedWrite => running(cluster).find(|id| 0 < cluster.unsynced_bytes(position(*id))),
            Phase::UnsyncedStart => self.schedule.server_with_unsynced_start(cluster),
            Phase::FreshLeader if self.schedule.fresh_for == 0 => None,
            Phase::FreshLeader | Phase::Leader => self.leader(),
            Phase::Candidate => running(cluster).find(|id| {
                cluster
                    .shown(*id)
                    .is_some_and(|state| matches!(state.role, Role::PreCandidate | Role::Candidate))
            }),
            Phase::TearableAppend => {
                cluster.ids().find(|server| is_appending_across_sectors(cluster, *server))
            }
            Phase::Place => self.tactics.victim_at_place(self.choices),
            Phase::WholeCluster => cluster.ids().next(),
            Phase::End | Phase::EndAfterElection => None,
        }
    }
}
