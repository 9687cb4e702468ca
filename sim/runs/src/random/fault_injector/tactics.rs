//! The decisions of the fault injector that depend on what it can see of a cluster.

use std::{
    fmt::Debug,
    panic::{RefUnwindSafe, UnwindSafe},
};

use wavetank_process::raft_core::{LogIndex, NodeId};

use super::{Budget, Counters, FaultKind, Operator, Planned, QuietPeriod, Schedule, Spec, Turn, disks};
use wavetank_engine::{
    cluster::{Cluster, position},
    environment::{choices::Choices, odds::FaultOdds},
};

/// Returns the tactics for a cluster, and the odds of its episodes.
pub(super) fn choose(cluster: &Cluster, choices: &mut Choices) -> (Box<dyn Tactics>, FaultOdds) {
    match cluster.service() {
        #[cfg(feature = "services")]
        Some(service) => super::black_box::tactics(service, choices),
        // A Raft gets the middle of each range.
        _ => (Box::new(RaftTactics), FaultOdds::draw(|bound| bound / 2)),
    }
}

/// The default methods suit a Raft. The bounds preserve `Debug` and the auto traits of the public injector.
pub(super) trait Tactics: Debug + Send + Sync + UnwindSafe + RefUnwindSafe {
    /// Replaces a fault of the table with another form of it.
    fn adapt(&self, spec: Spec) -> Spec {
        spec
    }

    /// Adjusts a planned fault, so that it waits for a moment that the simulator can observe.
    fn aim(&self, planned: Planned, _choices: &mut Choices) -> Planned {
        planned
    }

    /// Plans a fault that begins the upgrade, if none of the ordinary ones will.
    fn plan_upgrade(&self, _: &mut Schedule, _: &Cluster) {}

    /// Is called after each event. Planned faults wait during a quiet period, and during some episodes.
    fn watch(&mut self, _cluster: &Cluster, _faults_wait: bool) {}

    /// Is called when a planned fault strikes, and when a later stage of it takes effect.
    fn note_fault(&self, _: FaultKind, _: &mut Cluster) {}

    /// Is called when the faults of this budget end.
    fn note_end(&self, _: &Budget, _: &mut Cluster) {}

    /// Returns `true` while no planned fault may strike, however far the run has come.
    fn delays_faults(&self, _: &Cluster) -> bool {
        false
    }

    /// Returns how far the run has come, in the unit in which its faults are planned.
    fn progress(&self, cluster: &Cluster) -> u64 {
        cluster.events()
    }

    /// Returns `true` if the cluster has to recover without this server.
    fn may_lose(&self, turn: &Turn<'_>, lost: NodeId) -> bool {
        // In some implementations, a server does not know its cluster until its first entry arrives.
        let has_no_entry = |id| turn.cluster.shown(id).is_some_and(|shown| shown.last.index == LogIndex(0));
        let members = turn.cluster.servers()[position(lost)].members();
        members.is_quorum(|id| id != lost && !has_no_entry(id)) && !disks::may_have_lost(turn, members)
    }

    /// Returns `true` if this server's disk may be filled or damaged, and then counts it as a victim.
    fn may_damage(&mut self, _: NodeId, _: &Cluster) -> bool {
        true
    }

    /// Returns `true` if a run with this budget may corrupt durable data.
    fn may_corrupt(&self, budget: &Budget, cluster: &Cluster) -> bool {
        // The auditors have to know which damage a server must notice.
        let is_audited = cluster.servers().iter().all(|server| server.unproven().is_some());
        is_audited && 0 < budget.changes + budget.lost_servers
    }

    /// Returns `true` if a server that restarts may get another version.
    fn may_change_version(&self, _: &Operator) -> bool {
        true
    }

    /// Returns `true` if the operator restarts this server when the faults end.
    fn needs_restart(&self, server: NodeId, cluster: &Cluster) -> bool {
        // A process with a pending disk error would halt when it receives the error.
        cluster.server(server).owes_disk_error()
    }

    /// Returns the server whose file operation a waiting crash interrupts now.
    fn victim_at_place(&mut self, _: &mut Choices) -> Option<NodeId> {
        None
    }

    /// Returns `true` if this fault need not wait for the end of an episode.
    fn interrupts_episodes(&self, _: Planned) -> bool {
        false
    }

    /// Does what an operator has to do after a membership change. Returns whether there is more to do later.
    fn operate(&mut self, operator: &mut Operator, cluster: &mut Cluster) -> bool {
        operator.operate_raft(cluster)
    }

    /// Adds the effects that the injector cannot see by itself.
    fn complete_counters(&self, _: &mut Counters, _: &Cluster) {}

    fn has_recovered(&self, period: &QuietPeriod, cluster: &Cluster) -> bool {
        period.has_recovered(cluster)
    }
}

/// The tactics for a Raft that shows its state.
#[derive(Debug)]
struct RaftTactics;

impl Tactics for RaftTactics {}
