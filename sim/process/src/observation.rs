//! The views of processes and messages that are exposed to the checks.

use raft_types::{EntryId, LogIndex, NodeId, Term};
use serde::{Deserialize, Serialize};

use crate::message_kind::MessageKind;

/// The role of a replica.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Role {
    /// The replica is following a leader or waiting for one.
    #[default]
    Follower,
    /// The replica is checking whether it could win an election.
    PreCandidate,
    /// The replica is requesting votes.
    Candidate,
    /// The replica is the leader.
    Leader,
}

impl Role {
    /// Returns the lowercase name of the role.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Follower => "follower",
            Self::PreCandidate => "pre-candidate",
            Self::Candidate => "candidate",
            Self::Leader => "leader",
        }
    }
}

/// The part of a replica's state that the checks inspect. It requires no heap allocation, so it is
/// cheap to read after every event.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize)]
pub struct Observation {
    /// The replica's role.
    pub role: Role,
    /// The replica's in-memory term. The term on disk may lag behind.
    pub term: Term,
    /// The replica's in-memory vote in that term.
    pub vote: Option<NodeId>,
    /// The current leader, if known to the replica.
    pub leader: Option<NodeId>,
    /// The last entry of the replica's in-memory log.
    pub last: EntryId,
    /// The replica's commit index.
    pub commit: LogIndex,
    /// The last entry that the state machine has applied.
    pub applied: LogIndex,
    /// A digest of the state machine. Replicas with the same `applied` must have the same digest.
    #[serde(skip)]
    pub machine_digest: u128,
}

impl Observation {
    /// A placeholder digest for a process that has started but whose state machine has not yet been
    /// restored up to `applied`. The process must not respond to clients in this state.
    pub const NOT_RESTORED: u128 = u128::from_be_bytes(*b"not restored yet");

    /// Whether the state machine has been [restored](Self::NOT_RESTORED).
    #[inline]
    pub fn is_restored(&self) -> bool {
        self.machine_digest != Self::NOT_RESTORED
    }

    /// Whether this shows a leader that did not lead the same term `before`.
    #[inline]
    pub fn is_new_leader(&self, before: Option<&Self>) -> bool {
        self.role == Role::Leader
            && before.is_none_or(|before| (before.role, before.term) != (self.role, self.term))
    }
}

/// What a leader believes about the log of one follower (paper, Figure 2).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FollowerProgress {
    /// The follower.
    pub to: NodeId,
    /// The highest index that the follower is known to hold: the paper's `matchIndex`.
    #[serde(rename = "match")]
    pub matched: LogIndex,
    /// The index of the next entry to send: the paper's `nextIndex`. `None` if the Raft does not expose it.
    pub next: Option<LogIndex>,
}

/// A promise that a message makes to other servers. The sender must be able to keep the promise
/// after a crash, so the corresponding write must be durable before the message is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Promise {
    /// The message promises nothing beyond its term.
    None,
    /// The sender has voted in the message's term.
    Vote {
        /// The candidate that received the vote.
        candidate: NodeId,
    },
    /// The sender's log contains the leader's entries up to a given index.
    Holds {
        /// The index of the last of these entries.
        index: LogIndex,
    },
}

impl Promise {
    /// A vote for the message's receiver. Use this if a reply does not name the candidate.
    pub const VOTE_FOR_RECEIVER: Self = Self::Vote { candidate: NodeId::new(u64::MAX).unwrap() };

    /// A candidate's vote for itself. Use this if a vote request does not name its sender.
    pub const VOTE_FOR_SENDER: Self = Self::Vote { candidate: NodeId::new(u64::MAX - 1).unwrap() };

    /// Replaces the two constants above by the vote of a message between these servers.
    #[inline]
    #[must_use]
    pub fn between(self, from: NodeId, to: NodeId) -> Self {
        match self {
            Self::VOTE_FOR_RECEIVER => Self::Vote { candidate: to },
            Self::VOTE_FOR_SENDER => Self::Vote { candidate: from },
            promise => promise,
        }
    }
}

/// The information about a message that traces and checks need.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Description {
    /// The name of the message, as shown in traces. The checks recognize the names in
    /// [`MessageKind`] and ignore all other messages. The name of a reply always ends with `Reply`.
    pub kind: &'static str,
    /// The message's term.
    pub term: Term,
    /// The promise that the message makes.
    pub promise: Promise,
}

impl Description {
    /// Returns the [`MessageKind`] that corresponds to the message's name.
    #[inline]
    pub fn known_kind(&self) -> MessageKind {
        MessageKind::of(self.kind)
    }

    /// Returns `true` if the message has the name of this kind. This is faster than [`Self::known_kind`].
    #[inline]
    pub fn is_named(&self, kind: MessageKind) -> bool {
        self.kind == kind.name()
    }
}
