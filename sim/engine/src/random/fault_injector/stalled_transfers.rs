//! Stalls a leadership transfer, deposes the leader during it, and lets that leader return.
//!
//! In a Raft with threads, a transfer is a task that waits for other tasks, and may outlive its
//! term. What it leaves behind only matters when the same server leads again. Independent faults
//! rarely get there, so the first transfer that such a Raft accepts goes through each [`Stage`].
//!
//! Other faults wait meanwhile, because a restart would remove what the transfer has left behind.

use wavetank_process::{Control, raft_core::NodeId};

use super::{FaultCounters, FaultInjector, FaultKind, QuietPeriod, returns::isolate};
use crate::{
    cluster::{
        Cluster,
        action::{Action, Effect},
    },
    environment::time::Time,
    random::model::unlisted::STALLED_TRANSFER,
};

/// How long the target is cut off, as a multiple of the longest election timeout.
const STALL_TIMEOUTS: u64 = 3;

/// How long it may take to depose the leader or to bring it back, in the same unit.
const STAGE_TIMEOUTS: u64 = 8;

#[derive(Debug)]
enum Stage {
    /// The target is cut off, and the operator keeps repeating the request.
    Stalling,
    /// The leader is cut off instead, until it is deposed. The requests continue.
    Deposing,
    /// The operator keeps asking the successor to transfer leadership back.
    Returning,
    /// The leader is back. If it never serves clients, this stage lasts until the recovery phase.
    Serving(QuietPeriod),
}

/// The progress of this fault.
#[derive(Debug)]
pub(super) struct StalledTransfer {
    /// The server that accepted the transfer.
    server: NodeId,
    target: NodeId,
    stage: Stage,
    stage_began: Time,
    next_request: Time,
}

impl FaultInjector {
    /// Notes that the leader has accepted a transfer to `target`, and may stall that transfer.
    pub(super) fn note_transfer(&mut self, target: NodeId, cluster: &mut Cluster) {
        self.transferee = Some(target);
        let Some(leader) = cluster.leading_server() else { return };
        let applies = cluster.is_preemptible()
            && 0 < self.budget.partitions
            && !cluster.options().is_without(STALLED_TRANSFER)
            && !self.counters.contains_key(STALLED_TRANSFER)
            && leader.members().is_quorum(|id| id != target);
        if !applies {
            return;
        }
        self.stalled_transfer = Some(StalledTransfer {
            server: leader.id,
            target,
            stage: Stage::Stalling,
            stage_began: cluster.now(),
            next_request: cluster.now(),
        });
        self.counters.entry(STALLED_TRANSFER).or_default().fired += 1;
        self.mend(cluster);
        isolate(target, cluster);
    }

    /// Continues a stalled transfer after an event. Returns whether other faults have to wait.
    pub(super) fn stall_transfer(&mut self, cluster: &mut Cluster) -> bool {
        let Some(mut stalled) = self.stalled_transfer.take().filter(|_| !self.is_over) else { return false };
        let leader = cluster.leading_server().map(|leader| leader.id);
        let leads = leader == Some(stalled.server);
        let timeouts = if matches!(stalled.stage, Stage::Stalling) { STALL_TIMEOUTS } else { STAGE_TIMEOUTS };
        let limit = cluster.options().longest_election_timeout() * timeouts;
        let is_late = stalled.stage_began + limit <= cluster.now();
        let next = match &stalled.stage {
            Stage::Stalling | Stage::Deposing if !leads => {
                self.mend(cluster);
                Some(Stage::Returning)
            }
            Stage::Stalling if is_late => {
                self.mend(cluster);
                isolate(stalled.server, cluster);
                Some(Stage::Deposing)
            }
            Stage::Returning if leads => {
                let counted = FaultCounters { armed: 1, fired: 0, effective: 1 };
                self.counters.entry(STALLED_TRANSFER).or_default().add(counted);
                Some(Stage::Serving(QuietPeriod::beginning(cluster)))
            }
            Stage::Deposing | Stage::Returning if is_late => {
                self.mend(cluster);
                return false;
            }
            Stage::Serving(period) if !leads || period.has_recovered(cluster) => return false,
            _ => None,
        };
        if let Some(stage) = next {
            (stalled.stage, stalled.stage_began) = (stage, cluster.now());
        }
        let to = match stalled.stage {
            Stage::Stalling | Stage::Deposing => Some(stalled.target),
            Stage::Returning => Some(stalled.server),
            Stage::Serving(_) => None,
        };
        if let Some((server, to)) = leader.zip(to).filter(|_| stalled.next_request <= cluster.now()) {
            // The leader may refuse while an earlier transfer is in progress.
            let order = Action::Order { server, control: Control::Transfer(to) };
            if matches!(cluster.apply(order), Ok(Effect::Done)) {
                self.transferee = Some(to);
            }
            stalled.next_request = cluster.now() + self.length(cluster, FaultKind::Transfer, 1);
        }
        self.stalled_transfer = Some(stalled);
        true
    }
}
