//! What the simulator can know about a service: an implementation whose terms, log and messages it cannot read.

mod calls;

use raft_core::{LogIndex, MemberChange, NodeId};

use crate::logging::Line;
pub use calls::*;

/// What a service declares about itself.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Service {
    /// In nanoseconds. The settings of a run cannot change it.
    pub election_timeout: u64,
    /// Whether its processes report if they lead, and what they have applied.
    pub has_status: bool,
    /// Whether a power loss may destroy nearly everything that the man pages allow.
    pub has_strict_disks: bool,
    pub has_failing_syncs: bool,
    pub has_delete: bool,
    pub has_append: bool,
    /// Whether a read may return an old value.
    pub stale_reads: bool,
    /// Whether a write may be answered before it is committed.
    pub early_writes: bool,
    /// Whether a request that is sent again takes effect at most once.
    pub retries: bool,
    /// Whether its processes report when they take a snapshot, and when they restore one.
    pub reports_snapshots: bool,
    pub reports_restores: bool,
    /// Whether its processes understand a [class of places](crate::preemption::PlaceClass).
    pub chooses_places: bool,
    /// Whether its processes understand [`Instruction::Terminate`].
    pub takes_signals: bool,
    pub operations: &'static [Operation],
    /// Whether it has only those operations, and no reads and writes of keys.
    pub lacks_keys: bool,
    pub has_setup: bool,
    pub has_final: bool,
    pub has_check: bool,
    /// Whether a run may have more than one addition and one removal.
    pub has_repeated_changes: bool,
    /// The damage that a minority may get.
    pub has_flipped_bits: bool,
    pub has_truncated_files: bool,
    pub has_lost_disks: bool,
    pub has_full_disks: bool,
}

impl Service {
    /// Returns `true` if the history of the clients must be linearizable as it is.
    pub fn is_linearizable(&self) -> bool {
        !self.stale_reads && !self.early_writes
    }

    pub fn operation(&self, name: &str) -> Option<&'static Operation> {
        self.operations.iter().find(|operation| operation.name == name)
    }
}

/// What a server of a service has last reported about itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Status {
    pub is_leader: bool,
    pub applied: LogIndex,
    /// A digest of the state at that index, if the server has reported one.
    pub state: Option<u128>,
}

/// What the simulator tells a process between two inputs.
#[derive(Clone, Debug)]
pub enum Instruction {
    /// The members, including this server.
    Members(Vec<NodeId>),
    /// [`SETUP`] has succeeded on some server, so requests can be served.
    Serve,
    /// Calls [`SETUP`] at the next input. This instruction and `Terminate` make the process's timer due.
    SetUp,
    /// Sends SIGTERM at the next input. The process halts when it exits after that.
    Terminate,
}

/// What a process reports in addition to its outputs. The numbers identify its calls.
#[derive(Clone, Debug)]
pub enum Notice {
    /// A membership change is committed.
    Confirmed(MemberChange),
    Began(u64, Arguments),
    /// The text is JSON.
    Recorded(u64, String),
    Finished(u64, Ending),
    /// Adds to a counter. It does not appear in the trace.
    Counted(&'static str),
    FailedAssertion {
        name: String,
        details: String,
    },
}

/// A notice that counts only when the file operations before it are done.
#[derive(Clone, Debug)]
pub struct PendingNotice {
    pub notice: Notice,
    /// The number of file operations of the same input that came first.
    pub file_operations: usize,
}

/// A line of a service's log.
#[derive(Clone, Debug)]
pub struct Logged {
    pub line: Line,
    /// The number of file operations of the same input that came first.
    pub file_operations: usize,
}

/// What the operating system still does for a process that has ended, while its server has power.
#[derive(Clone, Debug)]
pub struct Remains {
    /// The messages that are sent when the process ends, each with its receiver.
    pub last_messages: Vec<(NodeId, Vec<u8>)>,
    /// Returns the reply to a peer's message that arrives before the next process starts.
    pub answer: fn(&[u8]) -> Option<Vec<u8>>,
}
