//! Why a process refuses a request, or halts. Code decides by the variant, and only users read the text.

use std::fmt;

use raft_types::NodeId;

/// The reason an implementation refused a request. A refused request has no effect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// Only the leader can serve the request.
    NotLeader {
        /// The leader, if known.
        leader: Option<NodeId>,
    },
    /// Another membership change may be in progress.
    ChangePending,
    /// The implementation only serves reads through the log. The replica proposes the read as a
    /// command and responds once the command has been applied.
    ThroughLog,
    /// A pending write must be durable [before the next input](crate::Writes::BeforeNextInput). The
    /// operator may retry the request. The replica gives this reason itself.
    WriteInProgress,
    /// Any other reason, as a human-readable string.
    Other(String),
}

impl fmt::Display for Refusal {
    /// Scenarios quote these texts in the condition `refuses`, so rewording one breaks them.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotLeader { leader: Some(leader) } => write!(f, "not the leader; {leader} is"),
            Self::NotLeader { leader: None } => f.write_str("not the leader, and none is known"),
            Self::ChangePending => f.write_str("another change of members may be under way"),
            Self::ThroughLog => f.write_str("it cannot be done but by a command"),
            Self::WriteInProgress => f.write_str("a write is under way"),
            Self::Other(reason) => f.write_str(reason),
        }
    }
}

impl serde::Serialize for Refusal {
    /// A JSON trace shows the text.
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

/// The reason a process halts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HaltReason {
    /// See [`Replica::halting_on_loss`](crate::Replica::halting_on_loss).
    LostEntries,
    /// Any other reason, as a human-readable string.
    Other(String),
}

impl fmt::Display for HaltReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::LostEntries => f.write_str("it has lost entries that it had acknowledged"),
            Self::Other(reason) => f.write_str(reason),
        }
    }
}
