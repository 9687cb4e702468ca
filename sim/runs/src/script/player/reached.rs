//! Detects steps whose goal the cluster has already reached.
//!
//! A scenario outlives the version of the implementation that it was written for. A later version
//! may elect a leader, reply or write sooner, which leaves a step with nothing to do. This is not
//! an error in the script: the step is skipped and listed in the outcome.

use wavetank_process::raft_core::LogIndex;

use super::Player;
use crate::script::Step;
use wavetank_engine::{
    checking::checks::ObservedServer,
    environment::{client::Status, disk::DiskFault},
};

impl Player {
    /// Whether the cluster is already in the state to which this step leads.
    pub(super) fn is_reached(&self, step: &Step) -> bool {
        let scene = self.scene();
        match *step {
            Step::Campaign(server) | Step::Transfer { to: server, .. } => scene.leads(server).is_ok(),
            Step::Retry { client, .. } => {
                scene.came_out(client, |status| matches!(status, Status::Done(_))).is_ok()
            }
            Step::Snapshot(server) => scene.find(server).is_ok_and(|position| self.has_snapshot(position)),
            Step::MendDisk(server) => scene.find(server).is_ok_and(|position| self.has_failed(position)),
            _ => false,
        }
    }

    /// Whether the step compacts a log that already begins after its latest snapshot.
    pub(super) fn compacts_again(&self, step: &Step) -> bool {
        let Step::Compact(server) = *step else { return false };
        let scene = self.scene();
        let Some(state) = scene.server(server).ok().and_then(ObservedServer::durable) else { return false };
        LogIndex(0) < state.base.index
            && state.snapshot.as_ref().is_some_and(|snapshot| snapshot.last == state.base)
    }

    /// Whether a snapshot covers everything that a server has applied.
    fn has_snapshot(&self, position: usize) -> bool {
        let applied = self.cluster.servers()[position].observation.map(|shown| shown.applied);
        let snapshot = self.cluster.servers()[position].durable().and_then(|state| state.snapshot.as_ref());
        let covered = snapshot.map(|snapshot| snapshot.last.index);
        covered.is_some_and(|index| LogIndex(0) < index && applied == Some(index))
    }

    /// Whether all failures that were injected into a disk have happened, and no other fault is
    /// active there.
    fn has_failed(&self, position: usize) -> bool {
        let of_server = self.injected.iter().filter(|injected| injected.server == position);
        let faults = of_server.filter_map(|injected| injected.fault).collect::<Vec<_>>();
        let has_happened = |fault: DiskFault| {
            matches!(fault, DiskFault::Fail(_) | DiskFault::Tear { .. })
                && !self.cluster.disk_fault_waits(position, fault)
        };
        !faults.is_empty() && faults.into_iter().all(has_happened)
    }
}
