//! Tells an overloaded cluster from one that is stuck.
//!
//! Each retry of a client adds an entry to the log. If a correct Raft commits more slowly than its clients retry,
//! its backlog only grows, and no time limit is long enough. Such a run is inconclusive.

use wavetank_process::raft_core::{LogIndex, Term};

use wavetank_engine::{
    cluster::{Cluster, action::Demand},
    environment::time::Time,
};

/// Watches the leader in the last quarter of a time limit.
#[derive(Debug, Default)]
pub(super) struct OverloadWatch {
    before: Option<Progress>,
}

#[derive(Clone, Copy, Debug)]
struct Progress {
    term: Term,
    commit: LogIndex,
    /// The number of uncommitted entries.
    backlog: u64,
}

impl Progress {
    fn of_leader(cluster: &Cluster) -> Option<Self> {
        let leader = cluster.leading_server()?.observation?;
        let backlog = leader.last.index.0.saturating_sub(leader.commit.0);
        Some(Self { term: leader.term, commit: leader.commit, backlog })
    }
}

impl OverloadWatch {
    /// Call this before each event of a step that `began` at this time.
    pub(super) fn observe(&mut self, cluster: &Cluster, began: Time, deadline: Time) {
        let window = deadline.since(began.min(deadline)) / 4;
        if cluster.now() + window < deadline {
            self.before = None;
        } else if self.before.is_none() {
            self.before = Progress::of_leader(cluster);
        }
    }

    /// Returns the number of uncommitted entries, if overload explains why the demand is not met.
    pub(super) fn backlog(&self, cluster: &Cluster, demand: Demand) -> Option<u64> {
        let before = self.before?;
        let now = Progress::of_leader(cluster)?;
        let keeps_committing = now.term == before.term && before.commit < now.commit;
        // A leader that never commits its last entries also advances with each retry, but its backlog is constant.
        let falls_behind = before.backlog + (cluster.clients() as u64) < now.backlog;
        let awaits_client =
            matches!(demand, Demand::Answers | Demand::Service) && !cluster.meets(Demand::Answers);
        (keeps_committing && falls_behind && awaits_client).then_some(now.backlog)
    }
}
