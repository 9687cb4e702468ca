//! Describes a Raft's messages for the checks: exactly if it labels them, and otherwise from its state.
//!
//! Invariant: an inferred promise only states what the sender has in memory. A Raft that persists before
//! it sends has stored that too, so a wrong guess about a message breaks no promise. The checks that
//! need a message to be *absent* allow for [inferred](crate::TypedMessage::is_inferred) descriptions.

use raft_types::{LogIndex, NodeId, Term};

use crate::{
    message_kind::MessageKind,
    observation::{Description, Observation, Promise, Role},
};

/// The exact description of a message, for [`Raft::label`](super::Raft::label).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Label {
    kind: &'static str,
    term: u64,
    promise: Promise,
}

impl Label {
    /// Creates a label with the message's term. The checks know the names of [`MessageKind`]. The name of
    /// any other reply must end with `Reply`.
    #[inline]
    pub fn new(kind: &'static str, term: u64) -> Self {
        let is_campaign = kind == MessageKind::RequestVote.name();
        Self { kind, term, promise: if is_campaign { Promise::VOTE_FOR_SENDER } else { Promise::None } }
    }

    /// Marks a reply that grants its receiver a vote, if `is_granted` is true.
    #[inline]
    #[must_use]
    pub fn vote(self, is_granted: bool) -> Self {
        if is_granted { Self { promise: Promise::VOTE_FOR_RECEIVER, ..self } } else { self }
    }

    /// Marks a reply that acknowledges the leader's entries up to an index. A rejection has none.
    #[inline]
    #[must_use]
    pub fn holds(self, index: Option<u64>) -> Self {
        index.map_or(self, |index| Self { promise: Promise::Holds { index: LogIndex(index) }, ..self })
    }

    #[inline]
    pub(super) fn description(self) -> Description {
        Description { kind: self.kind, term: Term(self.term), promise: self.promise }
    }
}

/// A server's state before or after an input.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Shown {
    pub(super) observation: Observation,
    /// The last index that its snapshot covers.
    pub(super) snapshot: LogIndex,
}

/// What is known about the messages of one input.
#[derive(Clone, Copy, Debug)]
pub(super) struct Turn<'a> {
    pub(super) id: NodeId,
    pub(super) before: &'a Shown,
    pub(super) after: &'a Shown,
    /// The message that was the input, with its sender.
    pub(super) cause: Option<(NodeId, &'a Description)>,
    /// How many messages go back to that sender.
    pub(super) replies: usize,
}

impl Turn<'_> {
    /// Guesses what a message to this server is. `has_stored_vote` is only called if that matters.
    pub(super) fn infer(&self, to: NodeId, has_stored_vote: &dyn Fn() -> bool) -> Description {
        let (before, now) = (&self.before.observation, &self.after.observation);
        let kind = self.kind(to);
        let has_voted_now = (before.term, before.vote) != (now.term, now.vote);
        let promise = match kind {
            MessageKind::RequestVote if now.vote == Some(self.id) => Promise::Vote { candidate: self.id },
            MessageKind::AppendEntriesReply | MessageKind::InstallSnapshotReply => self.acknowledged(),
            MessageKind::RequestPreVote | MessageKind::AppendEntries => Promise::None,
            // Any message may carry a vote that is late. But some Rafts note their leader as their vote, and
            // only in memory.
            _ if now.vote == Some(to)
                && ((kind == MessageKind::RequestVoteReply && has_voted_now) || has_stored_vote()) =>
            {
                Promise::Vote { candidate: to }
            }
            _ => Promise::None,
        };
        let term = if kind == MessageKind::RequestPreVote { Term(now.term.0 + 1) } else { now.term };
        Description { kind: kind.name(), term, promise }
    }

    fn kind(&self, to: NodeId) -> MessageKind {
        let (before, now) = (&self.before.observation, &self.after.observation);
        let is_new_role = (before.role, before.term) != (now.role, now.term);
        let request = self.cause.filter(|(from, _)| *from == to).map(|(_, request)| request.known_kind());
        match (request, now.role) {
            // A leader's message may be the order to campaign.
            (_, Role::Candidate) if is_new_role => MessageKind::RequestVote,
            (_, Role::PreCandidate) if is_new_role => MessageKind::RequestPreVote,
            (Some(MessageKind::RequestVote), _) => MessageKind::RequestVoteReply,
            (Some(MessageKind::RequestPreVote), _) => MessageKind::RequestPreVoteReply,
            (Some(MessageKind::Heartbeat), _) => MessageKind::HeartbeatReply,
            (Some(MessageKind::InstallSnapshot), _) => MessageKind::InstallSnapshotReply,
            (Some(MessageKind::AppendEntries), _) if self.has_installed() => {
                MessageKind::InstallSnapshotReply
            }
            (Some(MessageKind::AppendEntries), _) => MessageKind::AppendEntriesReply,
            (_, Role::Leader) => MessageKind::AppendEntries,
            (_, Role::Candidate) => MessageKind::RequestVote,
            (_, Role::PreCandidate) => MessageKind::RequestPreVote,
            // A leader that has been removed sends its last messages as it steps down.
            _ if before.role == Role::Leader && before.term == now.term => MessageKind::AppendEntries,
            _ => MessageKind::Other,
        }
    }

    fn has_installed(&self) -> bool {
        self.before.observation.commit.max(self.before.snapshot) < self.after.snapshot
    }

    /// What a reply to a leader certainly acknowledges: the entries that this input has added. An unchanged
    /// log does not show whether the leader's message was accepted.
    fn acknowledged(&self) -> Promise {
        let (before, now) = (&self.before.observation, &self.after.observation);
        let is_from_own_leader = self.cause.is_some_and(|(_, request)| request.term == now.term);
        if self.replies != 1 || !is_from_own_leader {
            Promise::None
        } else if self.has_installed() {
            Promise::Holds { index: self.after.snapshot }
        } else if before.last < now.last {
            Promise::Holds { index: now.last.index }
        } else {
            Promise::None
        }
    }
}
