//! Tells an overloaded cluster from one that is stuck.
//!
//! Each retry of a client adds an entry to the log. If a correct Raft commits more slowly than its clients retry,
//! its backlog only grows, and no time limit is long enough. Such a run is inconclusive.

use wavetank_process::raft_core::{LogIndex, Term};

use crate::{cluster::Cluster, environment::time::Time};

/// An overloaded leader commits an entry within this many election timeouts before the deadline.
const WINDOW: u64 = 4;

/// Watches the leader shortly before a deadline.
#[derive(Debug, Default)]
pub(super) struct OverloadWatch {
    /// The leader's term and commit index when the window began.
    before: Option<(Term, LogIndex)>,
}

impl OverloadWatch {
    /// Call this before each event.
    pub(super) fn observe(&mut self, cluster: &Cluster, deadline: Time) {
        if cluster.now() + cluster.election_timeout() * WINDOW < deadline {
            self.before = None;
        } else if self.before.is_none() {
            let leader = cluster.leading_server().and_then(|leader| leader.observation);
            self.before = leader.map(|leader| (leader.term, leader.commit));
        }
    }

    /// Returns the number of uncommitted entries, if the leader is overloaded.
    pub(super) fn backlog(&self, cluster: &Cluster) -> Option<u64> {
        let (term, commit) = self.before?;
        let leader = cluster.leading_server()?.observation?;
        let keeps_committing = leader.term == term && commit < leader.commit;
        let backlog = leader.last.index.0.saturating_sub(leader.commit.0);
        // Without retries, each client has at most one entry in the backlog.
        let has_retries = (cluster.clients() as u64) < backlog;
        (keeps_committing && has_retries).then_some(backlog)
    }
}
