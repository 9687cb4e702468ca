//! The ways to connect an implementation, and all that follows from each.
//!
//! A check never asks for the integration. It asks what is [`Visible`], and accuses a server only of that.

use serde::{Deserialize, Serialize};

/// A way to connect an implementation. Each puts other parts of wavetank into its runs, so an update may change the
/// runs of one and leave the others alone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Integration {
    /// A Raft in Rust, with the replica around it.
    Adapter,
    /// The same through the trait [`Raft`](crate::raft::Raft), whose adapter is wavetank's.
    Raft,
    /// The reference Raft, which also drives a log store or a database under test.
    ReferenceRaft,
    /// A Raft behind the pipe.
    Program,
    /// A Raft behind the pipe, on the patched runtime of Go.
    GoLibrary,
    /// A whole server in Rust.
    Server,
    /// A whole server on tokio.
    Tokio,
    /// A service on the patched runtime of Go.
    GoService,
    /// A service in the loader.
    Binary,
}

/// What the simulator can observe of a Raft, apart from its state, its log and its messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Visible {
    /// A message that is delivered has reached the Raft. With threads and remote calls in between, a reply may
    /// belong to a call that was abandoned.
    pub handled_messages: bool,
    /// A refused pre-vote has another kind than a granted one.
    pub refused_pre_votes: bool,
    /// The configuration that the process reports is the Raft's own, and not one that wavetank keeps for it.
    pub applied_members: bool,
    /// Its log shows which entries the Raft has discarded, and is not a copy that wavetank keeps.
    pub compaction: bool,
}

impl Integration {
    /// Whether the implementation runs in subprocesses.
    pub fn is_program(self) -> bool {
        self.shares_subprocess() || matches!(self, Self::GoService | Self::Binary)
    }

    /// Whether one subprocess serves all servers and many runs, as with the pipe protocol.
    pub fn shares_subprocess(self) -> bool {
        matches!(self, Self::Program | Self::GoLibrary)
    }

    /// What the checks can observe.
    #[inline]
    pub fn visible(self) -> Visible {
        let adapter = Visible {
            handled_messages: true,
            refused_pre_votes: false,
            applied_members: true,
            compaction: true,
        };
        let pipe = Visible { refused_pre_votes: true, applied_members: false, compaction: false, ..adapter };
        match self {
            Self::Adapter | Self::ReferenceRaft => adapter,
            Self::Raft => Visible { applied_members: false, ..adapter },
            Self::Server | Self::Tokio => Visible { handled_messages: false, ..adapter },
            Self::Program => pipe,
            Self::GoLibrary => Visible { handled_messages: false, ..pipe },
            Self::GoService | Self::Binary => Visible {
                handled_messages: false,
                refused_pre_votes: false,
                applied_members: false,
                compaction: false,
            },
        }
    }
}
