//! The reasons for which a process ends its run, other than a panic of its own Rust code.
//!
//! A process may find such a reason deep inside any of its methods, and cannot continue. So it unwinds to the
//! simulator with an [`Abort`] as the payload of a panic.

use std::panic::panic_any;

use raft_types::{EntryId, LogIndex};
use serde::{Deserialize, Serialize};

/// Why a process cannot continue. Reports show this without the adapter's source location.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Abort {
    /// The implementation has crashed or hung.
    Crash(Box<CrashInfo>),
    /// A program in another language has broken the protocol. The message begins with its command.
    ProtocolError(String),
    /// What the implementation has shown is so wrong that no check could be given it.
    Broken {
        /// What is wrong.
        invariant: Broken,
        /// The details, which follow the server's name.
        message: String,
        /// The log indexes involved.
        indexes: Vec<LogIndex>,
    },
    /// A program has checks of its own, and one of them has failed.
    FailedCheck(FailedCheck),
    /// The process uses something that wavetank cannot simulate, which is no bug. The message follows the server's
    /// name, and says what was used, where, and what to use instead.
    Unsupported(String),
    /// The real computer has failed to run the process.
    Host(String),
}

/// The invariant of an [`Abort::Broken`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Broken {
    /// A server removes an entry that it has committed.
    CommittedRemoved,
    /// A server installs a snapshot that is older than its state machine.
    StaleSnapshot,
    /// The terms of a log decrease.
    TermOrder,
    /// A change of the voters begins before the previous one is complete.
    OverlappingChanges,
    /// A change of the voters leaves out the joint configuration that it needs.
    SkippedJoint,
    /// A configuration has no voters, or a server in two roles.
    InvalidMembers,
    /// The data of a snapshot does not belong to its index.
    SnapshotData,
    /// A snapshot is installed, but not stored.
    SnapshotNotStored,
    /// The adapter does not show what its Raft does.
    Adapter,
}

impl Abort {
    pub(crate) fn broken(invariant: Broken, message: String) -> Self {
        Self::Broken { invariant, message, indexes: Vec::new() }
    }

    /// The user's adapter has a bug. The message completes a sentence that begins with "the adapter of n1".
    pub(crate) fn adapter_bug(message: impl Into<String>) -> Self {
        Self::broken(Broken::Adapter, message.into())
    }

    /// A server has removed its entries from `index` on, although it had committed up to `committed`.
    pub fn committed_removed(index: LogIndex, committed: LogIndex) -> Self {
        let message =
            format!("removed log entries starting at index {index}, but its commit index was {committed}");
        Self::Broken { invariant: Broken::CommittedRemoved, message, indexes: vec![index] }
    }

    /// A server has installed a snapshot that ends with `last`, although it had applied more.
    pub(crate) fn stale_snapshot(last: EntryId, applied: LogIndex) -> Self {
        let message = format!("installed a snapshot up to {last}, but had already applied index {applied}");
        Self::Broken { invariant: Broken::StaleSnapshot, message, indexes: vec![last.index, applied] }
    }

    /// Ends the run. Only the simulator's own thread may call this.
    pub fn raise(self) -> ! {
        panic_any(self)
    }
}

/// A crash is only held against the implementation if that has caused it.
impl From<CrashInfo> for Abort {
    fn from(crash: CrashInfo) -> Self {
        match crash.cause {
            CrashCause::Unsupported => Self::Unsupported(format!("runs {}", crash.report)),
            CrashCause::Host => Self::Host(crash.report),
            CrashCause::Implementation | CrashCause::OutOfMemory | CrashCause::EndlessOutput => {
                Self::Crash(Box::new(crash))
            }
        }
    }
}

/// A bug that a program has detected in its own Raft implementation.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FailedCheck {
    /// The name of the check.
    pub check: String,
    /// A description of what the server did wrong.
    pub message: String,
    /// The invariant that was violated.
    pub invariant: Option<String>,
}

/// A crash in a subprocess or on another thread, or a subprocess that hangs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CrashInfo {
    /// A description of the crash.
    pub report: String,
    /// The file name and line number of the crash, if they are known.
    pub place: Option<String>,
    /// The function that crashed, if it is known and `place` does not name it.
    pub function: Option<String>,
    /// The name of the function that called the crashing one, if it is known.
    pub caller: Option<String>,
    /// The implementation's own line that names the error, or else its exit status.
    pub error: String,
    /// The same line, cut at 2,000 characters instead of 200. If this is empty, `error` is whole.
    pub whole_error: String,
    /// Whether the subprocess was killed because it did not answer.
    pub has_hung: bool,
    /// Whether a service has ended by calling `exit`, and not by a panic.
    pub has_exited: bool,
    /// What has caused the crash.
    pub cause: CrashCause,
    /// Whether the client of a binary has failed, and not its server.
    pub is_of_client: bool,
    /// The templates of the other lines that tell this crash from similar ones, if its output was read.
    pub context: Option<Vec<String>>,
    /// What the program has printed last, if that was read.
    pub last_output: Option<LastOutput>,
}

/// The end of a crashed program's output. No current signature depends on it, but earlier ones may quote any line.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastOutput {
    /// The last lines, as they were printed. A silent program has one line, which says how it has ended.
    pub lines: Vec<String>,
    /// How many of them the program has printed in its last moment.
    pub recent: usize,
    /// The innermost of the program's own functions and its caller, if wavetank has unwound its stack.
    pub functions: Vec<String>,
    /// Whether the program is a service that has called `exit`.
    pub is_exit_of_service: bool,
}

impl LastOutput {
    /// Whether a runtime names an error in this line. The last such line is kept, however early it comes.
    pub fn names_an_error(line: &str) -> bool {
        let name = line.split([':', ' ']).next().unwrap_or_default();
        let is_exception = name.ends_with("Error") || name.ends_with("Exception");
        let is_panic = line.starts_with("panic: ") || line.starts_with("fatal error: ");
        is_exception || is_panic || line.contains(" panicked at ") || line.contains(": Assertion ")
    }
}

/// What has caused a [crash](CrashInfo).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CrashCause {
    /// The implementation has panicked, exited or stopped answering.
    #[default]
    Implementation,
    /// It has exceeded wavetank's memory limit.
    OutOfMemory,
    /// It has exceeded the limit on the output for one input.
    EndlessOutput,
    /// It has used something that wavetank does not simulate.
    Unsupported,
    /// The real computer could not run it, or something there has killed it.
    Host,
}
