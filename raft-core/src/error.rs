//! Why a call was refused. A refused call has changed nothing. The comments say what to do instead.

use crate::{
    conf_change::Rejection,
    config::ConfigError,
    id::{ByteCount, EntryId, LogIndex, NodeId, Term, Ticks},
    message::ReadPosition,
};

/// Why a replica cannot start from the recovered state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StartError {
    /// A setting is invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The commit index lies beyond the end of the log. Storage has lost entries, or kept a hard
    /// state that is newer than its log.
    #[error("the recovered commit index {commit} lies beyond the recovered log, which ends at {last}")]
    CommitBeyondLog {
        /// The recovered commit index.
        commit: LogIndex,
        /// The last recovered entry.
        last: EntryId,
    },
    /// The snapshot and the log do not fit together: the snapshot's last entry is neither in the
    /// log nor directly before it.
    #[error(
        "the recovered snapshot ends with {snapshot}, which is not in the recovered log ({base} to {last})"
    )]
    SnapshotOutsideLog {
        /// The last entry in the snapshot.
        snapshot: EntryId,
        /// The entry before the recovered log.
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
    /// A term or an index is larger than any that a replica can reach, or only one of term and
    /// index is zero in the last entry.
    #[error("no replica can have reached the recovered term {} and the last entry {last}", term.0)]
    OutOfRange {
        /// The recovered term.
        term: Term,
        /// The last recovered entry.
        last: EntryId,
    },
    /// The last entry has a later term than the hard state. Storage has lost a term, and perhaps a
    /// vote.
    #[error("the recovered term {} is older than the last entry {last}", term.0)]
    TermBehindLog {
        /// The recovered term.
        term: Term,
        /// The last recovered entry.
        last: EntryId,
    },
}

/// Why a message was refused. Nothing has changed. Drop the message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StepError {
    /// The message is for another server.
    #[error("the message is for {to}, this is {this}")]
    WrongAddress {
        /// The receiver that the message names.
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
    #[error("a reply from {from}, which is no member")]
    UnknownPeer {
        /// The sender.
        from: NodeId,
    },
    /// No server can be in this term.
    #[error("a server in {term} has no reason to send this")]
    ImpossibleTerm {
        /// The message's term.
        term: Term,
    },
    /// The entries are of a later term than the leader that sends them.
    #[error("entries up to {last} cannot come from a leader of {term}")]
    EntriesFromTheFuture {
        /// The last entry sent.
        last: EntryId,
        /// The sender's term.
        term: Term,
    },
    /// The message says that a certain entry is committed, but no server of the message's term can
    /// know such an entry.
    #[error("{committed} cannot be known to be committed in {term}")]
    ImpossibleCommit {
        /// The entry that is claimed to be committed.
        committed: EntryId,
        /// The message's term.
        term: Term,
    },
    /// The snapshot claims to end with an impossible entry.
    #[error("a snapshot cannot end with {last}")]
    ImpossibleSnapshot {
        /// The last entry in the snapshot, as claimed.
        last: EntryId,
    },
    /// The sender claims to lead a term. But another server is known to lead it, perhaps the
    /// receiver.
    #[error(
        "{from} claims to lead {term}, of which this server knows another leader: two leaders in one term"
    )]
    SecondLeader {
        /// The sender.
        from: NodeId,
        /// The term.
        term: Term,
    },
    /// The message would replace a committed entry, or claims that a different entry is committed
    /// at the same index.
    #[error("the entry {entry} conflicts with the log at or below the commit index {commit}")]
    ConflictsWithCommitted {
        /// The entry sent.
        entry: EntryId,
        /// The commit index of this server.
        commit: LogIndex,
    },
    /// The leader believes that this server's log is longer than it is.
    #[error("commit index {commit} lies beyond the end of the log at {last}: this log has lost entries")]
    CommitBeyondLog {
        /// The commit index that the leader sent.
        commit: LogIndex,
        /// The last entry of this server's log.
        last: EntryId,
    },
    /// A follower acknowledges an entry that was never sent.
    #[error("{from} acknowledges index {index}, but the log ends at {last}")]
    AcknowledgesUnsent {
        /// The follower.
        from: NodeId,
        /// The index that the follower acknowledges.
        index: LogIndex,
        /// The last entry of this server's log.
        last: EntryId,
    },
    /// A follower answers a heartbeat that the leader has not sent yet.
    #[error("{from} answers a heartbeat of {sent_at:?}, and it is {now:?}")]
    AnswersUnsentHeartbeat {
        /// The follower.
        from: NodeId,
        /// When the heartbeat was sent, according to the follower.
        sent_at: Ticks,
        /// The leader's count of ticks.
        now: Ticks,
    },
    /// A forwarded proposal was refused. It has had no effect.
    #[error("a proposal of {from} was refused: {reason}")]
    ProposalRefused {
        /// The server that forwarded it.
        from: NodeId,
        /// The reason.
        reason: ProposeError,
    },
    /// A follower confirms a read that was never sent.
    #[error("{from} confirms read position {position:?}, which was never sent")]
    ConfirmsUnsentRead {
        /// The follower.
        from: NodeId,
        /// The position that the follower confirms.
        position: ReadPosition,
    },
}

/// Why a command was not appended. It has had no effect and never will.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// Only the leader appends commands. Ask the leader, or wait until one is elected.
    #[error("not the leader{}", Hint(*leader))]
    NotLeader {
        /// The leader, if known.
        leader: Option<NodeId>,
    },
    /// The leadership is being transferred. Ask the new leader in a moment.
    #[error("the leadership is being transferred to {to}")]
    Transferring {
        /// The server that is to lead.
        to: NodeId,
    },
    /// The change of members is not possible now.
    #[error(transparent)]
    ConfChange(#[from] ConfChangeError),
    /// This leader was removed from the cluster. Ask the next leader, once it is elected.
    #[error("{id} leads a cluster that it is no member of any more")]
    NotMember {
        /// This server.
        id: NodeId,
    },
    /// Too many bytes are waiting to be committed and applied. Try again when some of them are
    /// applied.
    #[error("{used} wait to be committed, and {quota} may")]
    QuotaExceeded {
        /// How many bytes are waiting.
        used: ByteCount,
        /// How many bytes may wait.
        quota: ByteCount,
    },
}

/// Why a change of members was not proposed. It has had no effect and never will.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ConfChangeError {
    /// Another change may be under way. Propose yours again when the other change is applied.
    #[error("up to {index} there may be a membership change, and only {applied} is applied")]
    Pending {
        /// The last index at which that change may be.
        index: LogIndex,
        /// The last applied index.
        applied: LogIndex,
    },
    /// The configuration in force does not allow the change.
    #[error(transparent)]
    Rejected(#[from] Rejection),
}

/// Why the leader was not forgotten.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ForgetLeaderError {
    /// This server leads itself.
    #[error("{id} is the leader itself")]
    IsLeader {
        /// This server.
        id: NodeId,
    },
    /// No leader is known.
    #[error("no leader is known")]
    NoLeader,
    /// The leader may hold a lease, which relies on this server granting no vote to another server.
    #[error("{leader} may hold a lease that this server has promised to respect")]
    LeaseMayHold {
        /// The leader.
        leader: NodeId,
    },
}

/// Why a read was not accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// Only the leader knows what is committed. Ask the leader.
    #[error("not the leader{}", Hint(*leader))]
    NotLeader {
        /// The leader, if known.
        leader: Option<NodeId>,
    },
}

/// Why an election was not started.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CampaignError {
    /// This server leads already.
    #[error("already the leader of {term}")]
    AlreadyLeader {
        /// The term in which this server leads.
        term: Term,
    },
    /// This server has no vote in this cluster.
    #[error("{id} is not a voter")]
    NotVoter {
        /// This server.
        id: NodeId,
    },
    /// A snapshot has replaced this server's log, and is not durable yet.
    #[error("the snapshot up to {snapshot} is not durable yet")]
    Restoring {
        /// The last entry in the snapshot.
        snapshot: EntryId,
    },
    /// A committed membership change is not applied yet. It might take this server's vote.
    #[error("the membership change at {index} is not applied yet")]
    ConfChangeUnapplied {
        /// The index of the change.
        index: LogIndex,
    },
    /// This server has promised to grant no vote for a while, because a leader may hold a lease.
    #[error("it has heard from a leader that may hold a lease, for {left} more")]
    LeaseMayHold {
        /// For how long it still withholds its vote.
        left: Ticks,
    },
    /// The last possible term has been reached.
    #[error("there is no term after {term}")]
    TermsExhausted {
        /// The current term.
        term: Term,
    },
}

/// Why a transfer of the leadership was not started.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TransferError {
    /// This server does not lead. Ask the leader.
    #[error("not the leader{}", Hint(*leader))]
    NotLeader {
        /// The leader, if known.
        leader: Option<NodeId>,
    },
    /// The other server has no vote, so it cannot lead.
    #[error("{to} is not a voter")]
    NotVoter {
        /// The server that was to lead.
        to: NodeId,
    },
    /// The other server leads already.
    #[error("{to} leads already")]
    AlreadyLeader {
        /// The server that was to lead.
        to: NodeId,
    },
}

/// Why an election timeout was not accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("an election timeout of {given} is outside {} to {} ticks", base.0, 2 * base.0 - 1)]
pub struct TimeoutError {
    /// The value that was given.
    pub given: Ticks,
    /// The configured base T.
    pub base: Ticks,
}

/// Why an applied index was not accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "applied up to {given}, but only {applied} to {handed_out} can be: entries are applied in order, as handed out"
)]
pub struct AppliedError {
    /// The value that was given.
    pub given: LogIndex,
    /// The last applied index.
    pub applied: LogIndex,
    /// The last index handed out to be applied.
    pub handed_out: LogIndex,
}

/// Why a change of members was not put in force.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ApplyConfChangeError {
    /// The entry is not among those that are being applied.
    #[error("index {index} is not being applied: {applied} is applied and {handed_out} handed out")]
    NotHandedOut {
        /// The value that was given.
        index: LogIndex,
        /// The last applied index.
        applied: LogIndex,
        /// The last index handed out to be applied.
        handed_out: LogIndex,
    },
    /// This change, or a later one, is in force already.
    #[error("the change at {last} is in force already, and {index} comes too late")]
    InForce {
        /// The value that was given.
        index: LogIndex,
        /// The last change in force.
        last: LogIndex,
    },
    /// The entry is not a membership change.
    #[error("the entry at {index} is not a membership change")]
    NoConfChange {
        /// The value that was given.
        index: LogIndex,
    },
    /// This server does not know the configuration with which its log began. Start it with that
    /// configuration, or send it a snapshot first.
    #[error("the change at {index} follows on a configuration that this server does not know")]
    Unfounded {
        /// The value that was given.
        index: LogIndex,
    },
    /// The change does not fit the configuration in force. All replicas refuse it.
    #[error(transparent)]
    Rejected(#[from] Rejection),
}

/// Why a snapshot was not accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SnapshotError {
    /// The known snapshot covers the same entries or more.
    #[error("a snapshot up to {given} is of no use, as there is one up to {known}")]
    Outdated {
        /// The last entry in the snapshot.
        given: EntryId,
        /// The last entry in the known snapshot.
        known: EntryId,
    },
    /// The snapshot covers entries that were not handed out to be applied.
    #[error("a snapshot up to {given}, but only {handed_out} was handed out to be applied")]
    NotHandedOut {
        /// The last entry in the snapshot.
        given: EntryId,
        /// The last index that was handed out.
        handed_out: LogIndex,
    },
    /// The snapshot covers entries that are applied but not durable here yet. After a restart, the
    /// log would end before the snapshot does.
    #[error("a snapshot up to {given}, but only {durable} is durable")]
    NotDurable {
        /// The last entry in the snapshot.
        given: EntryId,
        /// The last durable index.
        durable: LogIndex,
    },
    /// The snapshot ends with an entry that this log does not hold. Either no entry has this index
    /// and term, or the entry is compacted.
    #[error("a snapshot up to {given}, which is no entry of this log")]
    NotInLog {
        /// The last entry in the snapshot.
        given: EntryId,
    },
}

/// Why the log was not compacted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CompactError {
    /// The latest snapshot does not cover these entries, so followers that need them could not
    /// catch up. Report a newer snapshot first.
    #[error("entries up to {given} cannot be removed, as the latest snapshot ends with {covered}")]
    NotCovered {
        /// The last index that was to be removed.
        given: LogIndex,
        /// The last index in the latest snapshot, 0 if there is none.
        covered: LogIndex,
    },
    /// The entries are removed already.
    #[error("entries up to {given} are removed already: the log begins behind {base}")]
    Compacted {
        /// The last index that was to be removed.
        given: LogIndex,
        /// The entry before the log.
        base: EntryId,
    },
}

/// Why a report about a follower had no effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReportError {
    /// Only a leader sends anything to followers.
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
    /// The follower is not being sent a snapshot.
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
