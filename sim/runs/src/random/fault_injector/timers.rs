//! Ends faults after a random time, and counts whether they took effect.

use std::mem;

use super::{FaultKind, Healing, Turn, disks};
use wavetank_engine::{
    cluster::{
        Cluster, Status,
        action::{Action, Effect},
        position,
    },
    environment::{
        choices::{Choices, Site, labels},
        disk::DiskCounters,
        time::{Span, Time},
    },
};

/// What shows that a fault took effect.
#[derive(Clone, Copy, Debug)]
pub(super) enum Proof {
    /// Nothing at its end. A crash is judged when it is injected, and other faults count their own effects.
    Elsewhere,
    /// This number has grown since the fault struck. The function gets the counters of the disk of
    /// the server that the fault struck.
    Growth(fn(&Cluster, DiskCounters) -> u64),
    /// There is a new leader, and a message that was held is released.
    Released,
    /// Inputs have waited for a process that resumes.
    Resumed,
}

/// The pending end of a fault.
#[derive(Debug)]
pub(super) struct FaultTimer {
    kind: FaultKind,
    /// The actions that end the fault. The first one names its server.
    pub(super) actions: Vec<Action>,
    proof: Proof,
    /// The proof's number when the fault struck.
    baseline: u64,
}

impl FaultTimer {
    pub(super) fn new(kind: FaultKind, actions: Vec<Action>, proof: Proof, cluster: &Cluster) -> Self {
        let timer = Self { kind, actions, proof, baseline: 0 };
        Self { baseline: timer.measure(cluster), ..timer }
    }

    /// Whether the proof's number has grown since the fault struck.
    pub(super) fn has_grown(&self, cluster: &Cluster) -> bool {
        self.baseline < self.measure(cluster)
    }

    fn measure(&self, cluster: &Cluster) -> u64 {
        let server = self.actions.first().and_then(|end| end.servers().first().copied());
        let disk = server.map(|server| cluster.disk_counters(position(server))).unwrap_or_default();
        match self.proof {
            Proof::Growth(count) => count(cluster, disk),
            Proof::Released => cluster.elections(),
            Proof::Elsewhere | Proof::Resumed => 0,
        }
    }
}

/// The timers, ordered by their deadlines.
#[derive(Debug, Default)]
pub(super) struct Timers(Vec<(Time, FaultTimer)>);

impl Timers {
    pub(super) fn next_deadline(&self) -> Option<Time> {
        self.0.first().map(|(deadline, _)| *deadline)
    }

    pub(super) fn has(&self, kind: FaultKind) -> bool {
        self.0.iter().any(|(_, timer)| timer.kind == kind)
    }

    /// Removes the timers of this kind, and returns them with their deadlines.
    pub(super) fn take(&mut self, kind: FaultKind) -> Vec<(Time, FaultTimer)> {
        self.0.extract_if(.., |(_, timer)| timer.kind == kind).collect()
    }

    pub(super) fn insert(&mut self, deadline: Time, timer: FaultTimer) {
        let index = self.0.partition_point(|(other, _)| *other <= deadline);
        self.0.insert(index, (deadline, timer));
    }

    /// Sets a timer for each server that does not run, unless it has one.
    pub(super) fn adopt_failed_servers(&mut self, cluster: &Cluster, choices: &mut Choices) {
        for server in cluster.ids() {
            let (kind, proof, actions) = match cluster.status(position(server)) {
                Status::Down => (FaultKind::Crash, Proof::Elsewhere, vec![Action::Start(server)]),
                Status::Halted { .. } if 0 < cluster.disk_counters(position(server)).damaged => {
                    (FaultKind::RottenDisk, disks::DAMAGED, vec![Action::Abandon(server)])
                }
                Status::Halted { .. } => (FaultKind::FailingDisk, disks::FAILED, disks::repair(server)),
                Status::Paused => (FaultKind::Pause, Proof::Resumed, vec![Action::Resume(server)]),
                Status::Up => continue,
            };
            if self.0.iter().all(|(_, timer)| !timer.actions.ends_with(&actions)) {
                let deadline = cluster.now() + duration(kind, 4, cluster, choices);
                self.insert(deadline, FaultTimer { kind, actions, proof, baseline: 0 });
            }
        }
    }
}

fn duration(kind: FaultKind, max_timeouts: u64, cluster: &Cluster, choices: &mut Choices) -> Span {
    // The duration is chosen in quarters, so that some faults end before any server notices them.
    let quarters = choices.range(Site::of(labels::FAULT_LENGTH, kind as u64), 1, 4 * max_timeouts);
    cluster.options().longest_election_timeout() * quarters / 4
}

impl Turn<'_> {
    /// Chooses a duration of at most this many of the longest election timeouts.
    pub(super) fn duration(&mut self, kind: FaultKind, max_timeouts: u64) -> Span {
        duration(kind, max_timeouts, self.cluster, self.choices)
    }

    pub(super) fn set_timer(&mut self, timer: FaultTimer, max_timeouts: u64) {
        let deadline = self.cluster.now() + self.duration(timer.kind, max_timeouts);
        self.timers.insert(deadline, timer);
    }

    /// Lets the first timer expire, if that comes before the next event. Returns whether it did.
    pub(super) fn expire_timer(&mut self) -> bool {
        let is_due = |deadline| self.cluster.next_event().is_none_or(|next| deadline <= next);
        if !self.timers.next_deadline().is_some_and(is_due) {
            return false;
        }
        let (deadline, timer) = self.timers.0.remove(0);
        self.cluster.run_to(deadline);
        self.with_fault(timer.kind, |fault, turn| fault.end(turn, timer));
        true
    }

    pub(super) fn heal_timers(&mut self) {
        let mut expired = Vec::new();
        for (deadline, timer) in mem::take(&mut self.timers.0) {
            match self.faults.spec(timer.kind).fault.healing(&timer) {
                Healing::Expire => expired.push(timer),
                Healing::Keep => self.timers.insert(deadline, timer),
                Healing::Cancel => (),
            }
        }
        for timer in expired {
            self.with_fault(timer.kind, |fault, turn| fault.end(turn, timer));
        }
    }

    /// Applies the actions of a timer, and counts whether its fault took effect.
    pub(super) fn end(&mut self, timer: FaultTimer) {
        let has_grown = timer.has_grown(self.cluster);
        let effects = Vec::from_iter(timer.actions.into_iter().filter_map(|action| self.undo(action).ok()));
        let is_effective = match timer.proof {
            Proof::Elsewhere => false,
            Proof::Growth(_) => has_grown,
            Proof::Released => has_grown && !effects.is_empty(),
            Proof::Resumed => effects.iter().any(|effect| matches!(effect, Effect::Resumed { waited: 1.. })),
        };
        self.counters.of(timer.kind).effective += u64::from(is_effective);
    }
}
