//! Error types. A call that returns an error leaves the replica unchanged. Where there is a way to
//! recover, the error's documentation describes it.

use crate::{
    conf_change::Rejection,
    config::ConfigError,
    id::{ByteCount, EntryId, LogIndex, NodeId, Term, Ticks},
    message::ReadPosition,
};

/// The error returned when a replica cannot start from the recovered state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StartError {
    /// A setting is invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The commit index is past the end of the log. The storage either lost entries or kept a hard
    /// state that is newer than its log.
    #[error("the recovered commit index {commit} is past the end of the log, which ends at {last}")]
    CommitBeyondLog {
        /// The recovered commit index.
        commit: LogIndex,
        /// The last recovered entry.
        last: EntryId,
    },
    /// The snapshot is inconsistent with the log: its last entry is neither in the log nor
    /// immediately before it.
    #[error(
        "the recovered snapshot ends with {snapshot}, which is not in the recovered log ({base} to {last})"
    )]
    SnapshotOutsideLog {
        /// The last entry in the snapshot.
        snapshot: EntryId,
        /// The entry that precedes the recovered log.
        base: EntryId,
        /// The last recovered entry.
        last: EntryId,
    },
    /// The state machine is ahead of the log, so the log has lost entries.
    #[error("the state machine has applied index {applied}, but the recovered log ends at {last}")]
    AppliedBeyondLog {
        /// The last index that the state machine has applied.
        applied: LogIndex,
        /// The last recovered entry.
        last: EntryId,
    },
    /// A term or index is larger than any that a replica can reach, or exactly one of the last
    /// entry's term and index is zero.
    #[error("the recovered term {} or last entry {last} is out of range", term.0)]
    OutOfRange {
        /// The recovered term.
        term: Term,
        /// The last recovered entry.
        last: EntryId,
    },
    /// The last entry has a higher term than the hard state. The storage lost a term update, and
    /// possibly a vote.
    #[error("the recovered term {} is lower than the term of the last log entry {last}", term.0)]
    TermBehindLog {
        /// The recovered term.
        term: Term,
        /// The last recovered entry.
        last: EntryId,
    },
}

/// The error returned when a message is rejected. The replica is unchanged, and the driver should
/// drop the message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StepError {
    /// The message is addressed to a different server.
    #[error("the message is addressed to {to}, but this server is {this}")]
    WrongAddress {
        /// The server that the message is addressed to.
        to: NodeId,
        /// This server.
        this: NodeId,
    },
    /// The message claims to come from this server.
    #[error("the message claims to come from {this}, which is this server")]
    FromSelf {
        /// This server.
        this: NodeId,
    },
    /// The reply comes from a server that is not a member. It may have been removed after the
    /// request was sent.
    #[error("received a reply from {from}, which is not a member")]
    UnknownPeer {
        /// The sender.
        from: NodeId,
    },
    /// The message has a term that its sender cannot be in.
    #[error("a server in {term} cannot have sent this message")]
    ImpossibleTerm {
        /// The message's term.
        term: Term,
    },
    /// The entries have a higher term than the leader that sent them.
    #[error("the leader of {term} cannot have sent entry {last}, which is from a later term")]
    EntriesFromTheFuture {
        /// The last entry sent.
        last: EntryId,
        /// The sender's term.
        term: Term,
    },
    /// The message claims that an entry is committed, but no server in the message's term could
    /// know of such an entry.
    #[error("a server in {term} cannot know that entry {committed} is committed")]
    ImpossibleCommit {
        /// The entry that is claimed to be committed.
        committed: EntryId,
        /// The message's term.
        term: Term,
    },
    /// The snapshot's last entry cannot exist.
    #[error("the snapshot has an invalid last entry {last}")]
    ImpossibleSnapshot {
        /// The last entry that the snapshot claims to cover.
        last: EntryId,
    },
    /// The sender claims to be the leader of a term that is already known to have a different
    /// leader, possibly this server.
    #[error("two leaders in one term: {from} claims to be the leader of {term}, which already has a leader")]
    SecondLeader {
        /// The sender.
        from: NodeId,
        /// The term.
        term: Term,
    },
    /// The message would replace a committed entry, or claims that a different entry is committed
    /// at the same index.
    #[error("entry {entry} conflicts with a committed entry (the commit index is {commit})")]
    ConflictsWithCommitted {
        /// The conflicting entry from the message.
        entry: EntryId,
        /// The commit index of this server.
        commit: LogIndex,
    },
    /// The leader believes that this server's log is longer than it is.
    #[error("received commit index {commit}, but the log ends at {last}: this server has lost entries")]
    CommitBeyondLog {
        /// The commit index that the leader sent.
        commit: LogIndex,
        /// The last entry of this server's log.
        last: EntryId,
    },
    /// A follower acknowledged an entry that was never sent.
    #[error("{from} acknowledged index {index}, but the leader's log ends at {last}")]
    AcknowledgesUnsent {
        /// The follower.
        from: NodeId,
        /// The index that the follower acknowledged.
        index: LogIndex,
        /// The last entry of this server's log.
        last: EntryId,
    },
    /// A follower replied to a heartbeat that the leader has not sent yet.
    #[error("{from} replied to a heartbeat sent at {sent_at:?}, but the current time is {now:?}")]
    AnswersUnsentHeartbeat {
        /// The follower.
        from: NodeId,
        /// The time at which the heartbeat was sent, according to the follower.
        sent_at: Ticks,
        /// The leader's current tick count.
        now: Ticks,
    },
    /// A forwarded proposal was rejected and had no effect.
    #[error("a proposal forwarded by {from} was rejected: {reason}")]
    ProposalRefused {
        /// The server that forwarded the proposal.
        from: NodeId,
        /// The reason for the rejection.
        reason: ProposeError,
    },
    /// A follower confirmed a read position that the leader never sent.
    #[error("{from} confirmed read position {position:?}, which was never sent")]
    ConfirmsUnsentRead {
        /// The follower.
        from: NodeId,
        /// The position that the follower confirmed.
        position: ReadPosition,
    },
}

/// The error returned when a proposal is rejected. The proposal will never take effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// This server is not the leader. Send the proposal to the leader, or wait until one is
    /// elected.
    #[error("not the leader{}", Hint(*leader))]
    NotLeader {
        /// The leader, if known.
        leader: Option<NodeId>,
    },
    /// A leadership transfer is in progress. Retry shortly on the new leader.
    #[error("the leadership is being transferred to {to}")]
    Transferring {
        /// The target of the transfer.
        to: NodeId,
    },
    /// The membership change cannot be accepted right now.
    #[error(transparent)]
    ConfChange(#[from] ConfChangeError),
    /// This leader was removed from the cluster. Retry on the next leader once it is elected.
    #[error("{id} leads a cluster that it is no member of any more")]
    NotMember {
        /// This server.
        id: NodeId,
    },
    /// Too many bytes are waiting to be committed and applied. Retry after some of the pending
    /// entries have been applied.
    #[error("{used} wait to be committed, and {quota} may")]
    QuotaExceeded {
        /// The number of pending bytes.
        used: ByteCount,
        /// The maximum number of pending bytes.
        quota: ByteCount,
    },
}

/// The error returned when a proposed membership change is rejected. The change will never take
/// effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ConfChangeError {
    /// Another membership change may be in progress. Retry once that change has been applied.
    #[error("up to {index} there may be a membership change, and only {applied} is applied")]
    Pending {
        /// The highest index that may contain the pending change.
        index: LogIndex,
        /// The last applied index.
        applied: LogIndex,
    },
    /// The change is not valid for the current configuration.
    #[error(transparent)]
    Rejected(#[from] Rejection),
}

/// The error returned when a replica cannot forget its leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ForgetLeaderError {
    /// This server is the leader.
    #[error("{id} is the leader itself")]
    IsLeader {
        /// This server.
        id: NodeId,
    },
    /// No leader is known.
    #[error("no leader is known")]
    NoLeader,
    /// The leader may hold a lease, which relies on this server not voting for any other server.
    #[error("{leader} may hold a lease that this server has promised to respect")]
    LeaseMayHold {
        /// The leader.
        leader: NodeId,
    },
}

/// The error returned when a read request is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// This server is not the leader. Send the request to the leader, since only it knows what is
    /// committed.
    #[error("not the leader{}", Hint(*leader))]
    NotLeader {
        /// The leader, if known.
        leader: Option<NodeId>,
    },
}

/// The error returned when a replica cannot start an election.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CampaignError {
    /// This server is already the leader.
    #[error("already the leader of {term}")]
    AlreadyLeader {
        /// The term in which this server is the leader.
        term: Term,
    },
    /// This server is not a voter.
    #[error("{id} is not a voter")]
    NotVoter {
        /// This server.
        id: NodeId,
    },
    /// This server's log was replaced by a snapshot that is not durable yet.
    #[error("the snapshot up to {snapshot} is not durable yet")]
    Restoring {
        /// The last entry in the snapshot.
        snapshot: EntryId,
    },
    /// A committed membership change has not been applied yet, and it might remove this server from
    /// the voters.
    #[error("the membership change at {index} is not applied yet")]
    ConfChangeUnapplied {
        /// The index of the change.
        index: LogIndex,
    },
    /// This server is temporarily withholding its vote because a leader may hold a lease.
    #[error("it has heard from a leader that may hold a lease, for {left} more")]
    LeaseMayHold {
        /// The time remaining until this server can vote again.
        left: Ticks,
    },
    /// The current term is the maximum possible term.
    #[error("there is no term after {term}")]
    TermsExhausted {
        /// The current term.
        term: Term,
    },
}

/// The error returned when a leadership transfer cannot be started.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TransferError {
    /// This server is not the leader. Send the request to the leader.
    #[error("not the leader{}", Hint(*leader))]
    NotLeader {
        /// The leader, if known.
        leader: Option<NodeId>,
    },
    /// The target is not a voter, so it cannot become the leader.
    #[error("{to} is not a voter")]
    NotVoter {
        /// The target of the transfer.
        to: NodeId,
    },
    /// The target is already the leader.
    #[error("{to} leads already")]
    AlreadyLeader {
        /// The target of the transfer.
        to: NodeId,
    },
}

/// The error returned when an election timeout is out of range.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the election timeout must be between {} and {} ticks, but is {given}", base.0, 2 * base.0 - 1)]
pub struct TimeoutError {
    /// The timeout that was passed in.
    pub given: Ticks,
    /// The configured base election timeout, T.
    pub base: Ticks,
}

/// The error returned when the driver reports an invalid applied index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "invalid applied index {given}: must be between {applied} (already applied) and {handed_out} (last \
     given to the driver)"
)]
pub struct AppliedError {
    /// The index that was passed in.
    pub given: LogIndex,
    /// The last applied index.
    pub applied: LogIndex,
    /// The last index that was given to the driver to apply.
    pub handed_out: LogIndex,
}

/// The error returned when a membership change cannot be applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ApplyConfChangeError {
    /// The entry is not one of those currently being applied.
    #[error(
        "index {index} is not being applied: the applied index is {applied}, and the driver has received \
         entries up to index {handed_out}"
    )]
    NotHandedOut {
        /// The index that was passed in.
        index: LogIndex,
        /// The last applied index.
        applied: LogIndex,
        /// The last index that was given to the driver to apply.
        handed_out: LogIndex,
    },
    /// This change or a later one has already been applied.
    #[error("cannot apply the change at index {index}: the change at index {last} is already in effect")]
    InForce {
        /// The index that was passed in.
        index: LogIndex,
        /// The index of the last applied change.
        last: LogIndex,
    },
    /// The entry is not a membership change.
    #[error("the entry at index {index} is not a membership change")]
    NoConfChange {
        /// The index that was passed in.
        index: LogIndex,
    },
    /// This server does not know the configuration that was in effect at the start of its log.
    /// Start it with that configuration, or send it a snapshot first.
    #[error("cannot apply the change at index {index}: the previous configuration is unknown")]
    Unfounded {
        /// The index that was passed in.
        index: LogIndex,
    },
    /// The change is not valid for the current configuration. Every replica rejects it.
    #[error(transparent)]
    Rejected(#[from] Rejection),
}

/// The error returned when a replica rejects a snapshot from its driver.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SnapshotError {
    /// The current snapshot already covers at least the same entries.
    #[error("the snapshot up to {given} is not newer than the current snapshot up to {known}")]
    Outdated {
        /// The last entry in the snapshot.
        given: EntryId,
        /// The last entry in the current snapshot.
        known: EntryId,
    },
    /// The snapshot covers entries that have not been given to the driver to apply.
    #[error(
        "the snapshot ends at {given}, but the driver has only received entries up to index {handed_out}"
    )]
    NotHandedOut {
        /// The last entry in the snapshot.
        given: EntryId,
        /// The last index that was given to the driver to apply.
        handed_out: LogIndex,
    },
    /// The snapshot covers entries that are applied but not yet durable on this server. After a
    /// restart, the log would end before the snapshot does.
    #[error("the snapshot ends at {given}, but the log is only durable up to index {durable}")]
    NotDurable {
        /// The last entry in the snapshot.
        given: EntryId,
        /// The last durable index.
        durable: LogIndex,
    },
    /// The snapshot's last entry is not in this log. Either no entry has that index and term, or
    /// the entry was compacted.
    #[error("the snapshot ends with entry {given}, which is not in the log")]
    NotInLog {
        /// The last entry in the snapshot.
        given: EntryId,
    },
}

/// The error returned when the log cannot be compacted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CompactError {
    /// The latest snapshot does not cover these entries, so followers that need them could not
    /// catch up. Report a newer snapshot first.
    #[error("cannot compact up to index {given}: the latest snapshot only covers up to index {covered}")]
    NotCovered {
        /// The index up to which compaction was requested.
        given: LogIndex,
        /// The last index in the latest snapshot, or 0 if there is no snapshot.
        covered: LogIndex,
    },
    /// The entries have already been compacted.
    #[error("entries up to index {given} are already compacted: the log starts after {base}")]
    Compacted {
        /// The index up to which compaction was requested.
        given: LogIndex,
        /// The entry that precedes the log.
        base: EntryId,
    },
}

/// The error returned when a report about a follower is ignored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReportError {
    /// This server is not the leader, so it has no followers.
    #[error("not the leader{}", Hint(*leader))]
    NotLeader {
        /// The leader, if known.
        leader: Option<NodeId>,
    },
    /// There is no such follower.
    #[error("{peer} is no member")]
    NoMember {
        /// The server that the report is about.
        peer: NodeId,
    },
    /// No snapshot is being sent to this follower.
    #[error("{peer} is not being sent a snapshot")]
    NoSnapshot {
        /// The server that the report is about.
        peer: NodeId,
    },
}

/// Displays the known leader after "not the leader".
struct Hint(Option<NodeId>);

impl core::fmt::Display for Hint {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        match self.0 {
            Some(leader) => write!(f, "; {leader} is"),
            None => f.write_str(", and none is known"),
        }
    }
}
