//! Computes when the next timer will fire. raft-rs does not report this, so it is derived from the
//! tick counters.

use raft::{Raft, StateRole};

use crate::storage::MemoryStorage;

/// How many ticks may pass before anything happens, with this election timeout. `None` for a server
/// without a vote that only waits.
pub(crate) fn ticks_until_timeout(raft: &Raft<MemoryStorage>, election_timeout: usize) -> Option<u64> {
    if raft.state != StateRole::Leader && !raft.promotable() {
        return None;
    }
    let election = |timeout: usize| timeout.saturating_sub(raft.election_elapsed);
    let ticks = if raft.state == StateRole::Leader {
        // A leader checks its quorum, and ends a transfer, once in an election timeout.
        election(raft.election_timeout()).min(raft.heartbeat_timeout() - raft.heartbeat_elapsed())
    } else {
        election(election_timeout)
    };
    Some(ticks.max(1) as u64)
}
