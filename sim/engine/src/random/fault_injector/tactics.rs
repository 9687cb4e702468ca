//! The decisions of the fault injector that depend on what it can see of a cluster.

use std::{fmt::Debug, panic::RefUnwindSafe};

use super::{Fault, FaultInjector, FaultKind, Planned, QuietPeriod};
use crate::{cluster::Cluster, environment::choices::Choices};

/// Tactics are called with the injector that holds them, so they keep their own state behind a lock. The bounds
/// are those that the public injector has.
pub(super) trait Tactics: Debug + Send + Sync + RefUnwindSafe {
    /// Returns the same fault, waiting for a moment that can be seen.
    fn aim(&self, planned: Planned, _choices: &mut Choices) -> Planned {
        planned
    }

    /// Is called after each event.
    fn watch(&self, _cluster: &Cluster) {}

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
