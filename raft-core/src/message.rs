//! The messages that servers exchange: the RPCs from Figure 2, plus additional messages from the
//! dissertation.

use alloc::boxed::Box;

use crate::{
    entry::{LogSlice, Payload},
    id::{EntryId, Incarnation, LogIndex, NodeId, ReadId, Term, Ticks},
    snapshot::SnapshotMeta,
};

/// A message together with its sender, receiver and term.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Envelope {
    /// The sender.
    pub from: NodeId,
    /// The receiver.
    pub to: NodeId,
    /// The sender's term. As an exception, pre-vote requests and replies that grant them carry the
    /// next term, which no server has entered yet (§9.6).
    pub term: Term,
    /// The message body.
    pub message: Message,
}

/// A position in a leader's sequence of read requests. A round of heartbeats confirms all reads up
/// to a given position (§6.4). Positions restart with each new leader, so replies to an earlier
/// leader do not count.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct ReadPosition(pub u64);

/// The body of a message.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Message {
    /// Asks whether the receiver would vote for the sender. A server sends this before starting an
    /// election, so that it does not disrupt the cluster with a new term if it cannot win (§9.6).
    RequestPreVote {
        /// The last entry of the candidate's log.
        last: EntryId,
        /// The last entry that the candidate knows to be committed. This is `None` if no entry is
        /// committed, or if [`tell_commit_in_elections`](crate::Config::tell_commit_in_elections)
        /// is disabled.
        committed: Option<EntryId>,
    },
    /// The reply to [`RequestPreVote`](Self::RequestPreVote). It is not binding: the sender may
    /// still vote for a different server.
    RequestPreVoteReply {
        /// Whether the sender would grant its vote.
        granted: bool,
        /// The last entry that the voter knows to be committed, as in the request.
        committed: Option<EntryId>,
    },
    /// Requests the receiver's vote (§3.4).
    RequestVote {
        /// The last entry of the candidate's log.
        last: EntryId,
        /// Whether the election is part of a leadership transfer. If so, voters take part even if
        /// they recently heard from the leader (§3.10).
        transfer: bool,
        /// The last entry that the candidate knows to be committed, as in
        /// [`RequestPreVote`](Self::RequestPreVote).
        committed: Option<EntryId>,
    },
    /// The reply to [`RequestVote`](Self::RequestVote). A granted vote is binding, so the reply is
    /// only sent once the vote is durable.
    RequestVoteReply {
        /// Whether the vote was granted.
        granted: bool,
        /// The last entry that the voter knows to be committed, as in
        /// [`RequestPreVote`](Self::RequestPreVote).
        committed: Option<EntryId>,
    },
    /// Asks the receiver to append entries to its log (§3.5).
    AppendEntries {
        /// The entries to append, and the id of the preceding entry in the leader's log. The slice
        /// may be empty if the leader is only probing or sending its commit index.
        entries: LogSlice,
        /// The leader's commit index.
        commit: LogIndex,
    },
    /// The reply to [`AppendEntries`](Self::AppendEntries).
    AppendEntriesReply(AppendOutcome),
    /// Announces that the sender is still the leader (§3.4). Unlike in the paper, a heartbeat is
    /// not an empty `AppendEntries` and does not check the receiver's log.
    Heartbeat {
        /// The leader's commit index, capped at the index up to which the receiver's log is known
        /// to match.
        commit: LogIndex,
        /// The position of the latest read that is waiting for confirmation from a quorum.
        read: Option<ReadPosition>,
        /// The time at which the heartbeat was sent, in ticks since the sender became leader. This
        /// is only needed for leases (§6.4.1).
        sent_at: Option<Ticks>,
    },
    /// The reply to [`Heartbeat`](Self::Heartbeat).
    HeartbeatReply {
        /// The read position copied from the heartbeat.
        read: Option<ReadPosition>,
        /// The `sent_at` value copied from the heartbeat. By returning it, the follower promises
        /// not to grant any vote for one election timeout. This is `None` if the follower does not
        /// use leases.
        sent_at: Option<Ticks>,
    },
    /// Tells the receiver to start an election immediately, as part of a leadership transfer
    /// (§3.10).
    TimeoutNow,
    /// Tells the receiver to replace its state with a snapshot, because the entries it is missing
    /// have been compacted (§5). The receiver replies as if it had appended every entry that the
    /// snapshot covers. The receiving driver must pass this message to its replica only after it
    /// has received the snapshot data.
    InstallSnapshot {
        /// The snapshot's metadata, boxed to keep other messages small.
        snapshot: Box<SnapshotMeta>,
    },
    /// A proposal forwarded to the leader (§6.2). It is not tied to the sender's term, so the
    /// receiver handles it in any term.
    Propose {
        /// The payload of the proposed entry.
        payload: Payload,
    },
    /// A read request forwarded to the leader, asking which index must be applied before the read
    /// can be served. Like [`Propose`](Self::Propose), it is not tied to the sender's term.
    ReadIndex {
        /// The read request.
        read: ReadContext,
    },
    /// The reply to [`ReadIndex`](Self::ReadIndex), sent once a quorum has confirmed the leader.
    ReadIndexReply {
        /// The read request.
        read: ReadContext,
        /// The index that must be applied before the read.
        index: LogIndex,
    },
    /// A leadership transfer request forwarded to the leader (§3.10).
    TransferLeader {
        /// The target of the transfer.
        to: NodeId,
    },
}

/// Identifies a read request from another server. Read ids start over after each restart, so the id
/// alone could also refer to a read from before the restart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct ReadContext {
    /// The incarnation of the requesting server.
    pub incarnation: Incarnation,
    /// The id that the requesting server assigned to the read.
    pub id: ReadId,
}

/// The result of an [`AppendEntries`](Message::AppendEntries).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum AppendOutcome {
    /// The sender's log matches the leader's up to this index. This is binding, so the reply is
    /// only sent once the entries are durable.
    ///
    /// If an `AppendEntries` starts before the follower's commit index, the follower appends none
    /// of the entries and acknowledges its commit index instead, as in etcd. The leader then
    /// resends the later entries.
    Matched {
        /// The last index known to match.
        index: LogIndex,
    },
    /// The sender's log does not contain the entry that precedes the new ones.
    Mismatched {
        /// The index that the leader probed.
        probed: LogIndex,
        /// The last entry in the sender's log that could still match. This lets the leader skip
        /// whole terms (see the optimisation at the end of §3.5).
        hint: EntryId,
    },
    /// The `AppendEntries` came from a deposed leader. The envelope carries the sender's newer
    /// term.
    StaleTerm,
}

impl Message {
    /// Returns the name that the Raft literature uses for this message, for traces and statistics.
    pub const fn kind(&self) -> &'static str {
        match self {
            Self::RequestPreVote { .. } => "RequestPreVote",
            Self::RequestPreVoteReply { .. } => "RequestPreVoteReply",
            Self::RequestVote { .. } => "RequestVote",
            Self::RequestVoteReply { .. } => "RequestVoteReply",
            Self::AppendEntries { .. } => "AppendEntries",
            Self::AppendEntriesReply(_) => "AppendEntriesReply",
            Self::Heartbeat { .. } => "Heartbeat",
            Self::HeartbeatReply { .. } => "HeartbeatReply",
            Self::TimeoutNow => "TimeoutNow",
            Self::InstallSnapshot { .. } => "InstallSnapshot",
            Self::Propose { .. } => "Propose",
            Self::ReadIndex { .. } => "ReadIndex",
            Self::ReadIndexReply { .. } => "ReadIndexReply",
            Self::TransferLeader { .. } => "TransferLeader",
        }
    }
}
