//! The decisions of the fault injector that depend on what it can see of a cluster.

use std::{fmt::Debug, panic::RefUnwindSafe};

use wavetank_process::raft_core::NodeId;

use super::{Fault, FaultInjector, FaultKind, Planned, QuietPeriod, episodes::Episode};
use crate::{cluster::Cluster, environment::choices::Choices};

/// Tactics are called with the injector that holds them, so they keep their own state behind a lock. The bounds
/// are those that the public injector has.
pub(super) trait Tactics: Debug + Send + Sync + RefUnwindSafe {
    /// Returns the same fault, waiting for a moment that can be seen.
    fn aim(&self, planned: Planned, _choices: &mut Choices) -> Planned {
        planned
    }

    /// Is called after each event. Planned faults wait during a quiet period, and during some episodes.
    fn watch(&self, _cluster: &Cluster, _faults_wait: bool) {}

    /// Returns how far the run has come, in the unit in which its faults are planned.
    fn progress(&self, cluster: &Cluster) -> u64 {
        cluster.events()
    }

    /// Returns `true` if this fault is a property of a run, and does not strike at planned moments.
    fn lasts_whole_run(&self, kind: FaultKind) -> bool {
        matches!(kind, FaultKind::ShortTerm | FaultKind::Preemption)
    }

    /// Returns an episode to play instead of this simple fault.
    fn episode(&self, _: Planned, _victim: NodeId, _: &Cluster, _: &mut Choices) -> Option<Episode> {
        None
    }

    /// Returns `true` if the cluster has to recover without this server.
    fn may_lose(&self, injector: &FaultInjector, server: NodeId, cluster: &Cluster) -> bool {
        injector.has_quorum_without(server, cluster)
    }

    /// Returns the server whose file operation a waiting crash interrupts now.
    fn victim_at_file_operation(&self, _choices: &mut Choices) -> Option<usize> {
        None
    }

    /// Returns what a fault of this kind does to that server, or `None` if it cannot strike there.
    fn strike(
        &self,
        injector: &mut FaultInjector,
        kind: FaultKind,
        victim: usize,
        cluster: &Cluster,
    ) -> Option<Fault>;

    /// Does what an operator has to do after a membership change.
    fn operate(&self, injector: &mut FaultInjector, cluster: &mut Cluster);

    fn has_recovered(&self, period: &QuietPeriod, cluster: &Cluster) -> bool;
}

/// The tactics for a Raft that shows its state.
#[derive(Debug)]
pub(super) struct RaftTactics;

impl Tactics for RaftTactics {
    fn strike(
        &self,
        injector: &mut FaultInjector,
        kind: FaultKind,
        victim: usize,
        cluster: &Cluster,
    ) -> Option<Fault> {
        injector.strike(kind, victim, cluster)
    }

    fn operate(&self, injector: &mut FaultInjector, cluster: &mut Cluster) {
        injector.operate_raft(cluster);
    }

    fn has_recovered(&self, period: &QuietPeriod, cluster: &Cluster) -> bool {
        period.has_recovered(cluster)
    }
}
