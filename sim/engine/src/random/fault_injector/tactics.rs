//! The decisions of the fault injector that depend on what it can see of a cluster.

use std::{
    fmt::Debug,
    panic::{RefUnwindSafe, UnwindSafe},
};

use wavetank_process::raft_core::NodeId;

use super::{Budget, Fault, FaultInjector, FaultKind, Planned, QuietPeriod, disks, episodes::Episode};
use crate::{
    cluster::{Cluster, position},
    environment::choices::Choices,
};

/// How to inject a fault that is due.
pub(super) enum Strike {
    /// With the injector's default actions for its kind.
    Usual,
    Special(Fault),
    /// It cannot strike this server now.
    Waits,
}

/// What is left for the injector after [`Tactics::operate`].
pub(super) enum Operated {
    /// It has to compare the configurations that the servers show.
    NeedsConfigurations,
    /// A change is unconfirmed, so the operator has to return.
    Unconfirmed,
    Done,
}

/// The default methods suit a Raft. The bounds preserve `Debug` and the auto traits of the public injector.
pub(super) trait Tactics: Debug + Send + Sync + UnwindSafe + RefUnwindSafe {
    /// Adjusts a planned fault, so that it waits for a moment that the simulator can observe.
    fn aim(&self, planned: Planned, _choices: &mut Choices) -> Planned {
        planned
    }

    /// Returns a fault that begins the upgrade, if none of the ordinary ones will.
    fn plan_upgrade(&self, _cluster: &Cluster) -> Option<Planned> {
        None
    }

    /// Is called after each event. Planned faults wait during a quiet period, and during some episodes.
    fn watch(&mut self, _cluster: &Cluster, _faults_wait: bool) {}

    /// Returns how far the run has come, in the unit in which its faults are planned.
    fn progress(&self, cluster: &Cluster) -> u64 {
        cluster.events()
    }

    /// Returns `true` if this fault is a property of a run, and does not strike at planned moments.
    fn lasts_whole_run(&self, kind: FaultKind) -> bool {
        matches!(kind, FaultKind::ShortTerm | FaultKind::Preemption)
    }

    /// Returns an episode to play instead of this simple fault.
    fn episode(&mut self, _: Planned, _victim: NodeId, _: &Cluster, _: &mut Choices) -> Option<Episode> {
        None
    }

    /// Returns `true` if the cluster has to recover without this server.
    fn may_lose(&self, injector: &FaultInjector, server: NodeId, cluster: &Cluster) -> bool {
        injector.has_quorum_without(server, cluster)
    }

    /// Returns `true` if a run with this budget may corrupt durable data.
    fn may_corrupt(&self, budget: &Budget, cluster: &Cluster) -> bool {
        disks::may_corrupt(cluster) && 0 < budget.changes + budget.lost_servers
    }

    /// Returns `true` if a server that restarts may get another version.
    fn may_change_version(&self, _injector: &FaultInjector) -> bool {
        true
    }

    /// Returns `true` if the operator restarts this server when the faults end.
    fn needs_restart(&self, server: NodeId, cluster: &Cluster) -> bool {
        // A process with a pending disk error would halt when it receives the error.
        cluster.owes_disk_error(position(server))
    }

    /// Returns the server whose file operation a waiting crash interrupts now.
    fn victim_at_place(&mut self, _: &mut Choices) -> Option<usize> {
        None
    }

    /// Returns `true` if this fault need not wait for the end of an episode.
    fn interrupts_episodes(&self, _: Planned) -> bool {
        false
    }

    fn strike(&mut self, _: FaultKind, _victim: usize, _: &Cluster, _: &mut Choices) -> Strike {
        Strike::Usual
    }

    /// Does what an operator has to do after a membership change.
    fn operate(&mut self, _cluster: &mut Cluster) -> Operated {
        Operated::NeedsConfigurations
    }

    fn has_recovered(&self, period: &QuietPeriod, cluster: &Cluster) -> bool {
        period.has_recovered(cluster)
    }
}

/// The tactics for a Raft that shows its state.
#[derive(Debug)]
pub(super) struct RaftTactics;

impl Tactics for RaftTactics {}
