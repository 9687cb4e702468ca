//! Quiet periods, during which no new faults are injected and the cluster must recover from earlier
//! ones.
//!
//! Recovery is only checked in the recovery phase at the end of a run. If the cluster takes too
//! long to recover during a quiet period, the run therefore enters its recovery phase immediately.
//! A cluster can get stuck in many ways, and each quiet period is another opportunity to detect
//! this.

use wavetank_process::raft_core::{LogIndex, NodeId};

use super::{Phase, Strike, Turn};
use wavetank_engine::{cluster::Cluster, environment::time::Time};

/// Most clusters recover within this many of the longest election timeouts.
const MAX_TIMEOUTS: u64 = 8;

pub(super) fn begin(turn: &mut Turn<'_>, _: NodeId, _: Phase) -> Option<Strike> {
    turn.heal();
    turn.schedule.quiet_period = Some(QuietPeriod::beginning(turn.cluster));
    Some(Strike::Applied)
}

/// The state of the cluster when the period began.
#[derive(Debug)]
pub(super) struct QuietPeriod {
    /// The period must not last longer.
    pub(super) until: Time,
    /// The highest commit index of any server.
    pub(super) committed: LogIndex,
    /// How many operations had been answered.
    answered: u64,
}

impl QuietPeriod {
    pub(super) fn beginning(cluster: &Cluster) -> Self {
        let known = cluster.servers().iter().filter_map(|server| server.observation);
        Self {
            until: cluster.now() + cluster.options().longest_election_timeout() * MAX_TIMEOUTS,
            committed: known.map(|shown| shown.commit).max().unwrap_or_default(),
            answered: cluster.acknowledged_operations(),
        }
    }

    /// Whether there is a leader, clients get answers, every member that is not permanently lost
    /// has caught up, and no joint configuration is left that ends by itself.
    pub(super) fn has_recovered(&self, cluster: &Cluster) -> bool {
        let Some(leader) = cluster.leading_server() else { return false };
        let members = leader.members();
        let is_expected = |id| members.contains(id) && !cluster.is_lost(id);
        let mut servers = cluster.servers().iter().filter(|server| is_expected(server.id));
        !(members.is_joint() && members.leaves_by_itself)
            && servers.all(|server| server.observation.is_some_and(|shown| self.committed <= shown.applied))
            && 0 < self.answers(cluster)
    }

    /// Returns the number of operations that were answered during this period.
    pub(super) fn answers(&self, cluster: &Cluster) -> u64 {
        cluster.acknowledged_operations() - self.answered
    }
}
