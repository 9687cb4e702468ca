//! Structured events that describe what a replica did, for use in traces, metrics and tests. Events
//! are only recorded if [`Config::record_events`](crate::Config::record_events) is set.

use crate::{
    id::{EntryId, LogIndex, NodeId, Term},
    role::RoleKind,
};

/// An event that occurred inside a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {
    /// The server's role changed.
    RoleChanged {
        /// The previous role.
        from: RoleKind,
        /// The new role.
        to: RoleKind,
        /// The term after the change.
        term: Term,
    },
    /// The server moved to a higher term.
    TermEntered {
        /// The new term.
        term: Term,
    },
    /// The server learned which server is the leader of its current term.
    LeaderKnown {
        /// The leader.
        leader: NodeId,
        /// The term.
        term: Term,
    },
    /// The server granted its vote.
    VoteGranted {
        /// The candidate that received the vote.
        candidate: NodeId,
        /// The term of the election.
        term: Term,
    },
    /// The server rejected a vote or pre-vote request.
    VoteRefused {
        /// The candidate.
        candidate: NodeId,
        /// The term of the election.
        term: Term,
        /// The last entry in the candidate's log, as reported by the candidate.
        last: EntryId,
    },
    /// The server ignored a candidate's request, because it recently heard from a leader or because
    /// a leader may hold a lease (§4.2.3).
    CandidateIgnored {
        /// The candidate.
        candidate: NodeId,
        /// The term of the election.
        term: Term,
    },
    /// The server removed entries that conflicted with the leader's log.
    LogTruncated {
        /// The last index that was kept.
        kept: LogIndex,
    },
    /// A follower's log did not match the leader's.
    AppendRejected {
        /// The follower.
        follower: NodeId,
        /// The index that the leader probed.
        probed: LogIndex,
    },
    /// A prefix of the log was removed because a snapshot covers it.
    LogCompacted {
        /// The last entry that was removed.
        base: EntryId,
    },
    /// The leader sent a snapshot because the entries that the follower needs have been compacted.
    SnapshotSent {
        /// The follower.
        follower: NodeId,
        /// The last entry in the snapshot.
        last: EntryId,
    },
    /// A snapshot replaced the log.
    SnapshotRestored {
        /// The last entry in the snapshot.
        last: EntryId,
    },
    /// The commit index advanced.
    Committed {
        /// The new commit index.
        index: LogIndex,
    },
    /// A membership change took effect.
    ConfigurationChanged,
    /// A leader did not hear from a quorum and stepped down (§6.2).
    QuorumLost {
        /// The term in which the server was the leader.
        term: Term,
    },
    /// Entries that were committed an election timeout ago are still not on the leader's own disk,
    /// so the leader transfers leadership or steps down.
    DiskHangs {
        /// The leader's log is durable up to this index.
        durable: LogIndex,
    },
    /// A leadership transfer started (§3.10).
    TransferStarted {
        /// The target of the transfer.
        to: NodeId,
    },
    /// A leadership transfer was aborted because it timed out, another transfer replaced it, or the
    /// target is no longer a voter.
    TransferAborted {
        /// The target of the transfer.
        to: NodeId,
    },
}
