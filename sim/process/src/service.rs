//! What the simulator can know about a service: an implementation whose terms, log and messages it cannot read.

mod calls;
mod declaration;
mod facts;
mod threads;
mod process;

use std::{net::SocketAddrV4, sync::Arc, time::Duration};

use raft_types::{LogIndex, MemberChange, NodeId};

pub use calls::*;
pub use declaration::*;
pub use facts::*;
pub use process::{LastError, ServiceProcess};
pub use threads::*;

/// The targets of the log lines that a server, and the client of a binary, have printed.
pub const SERVER_LOG: &str = "log";
pub const CLIENT_LOG: &str = "client";

/// The warning for a service that forbids some lines, and has logged none at all.
pub const SILENT_LOG: &str = "no server logged a line, so nothing was compared with `ForbiddenLogs`. If the log is \
    buffered, turn that off. If it goes to a file, add that to `LogFiles`";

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
    /// The settings that the run has chosen. The others have their defaults.
    Settings(Settings),
    /// [`SETUP`] has succeeded on some server, so requests can be served. Its result may be empty.
    Serve(Arc<str>),
    /// Calls [`SETUP`] at the next input. This instruction and `Terminate` make the process's timer due.
    SetUp,
    /// Sends SIGTERM at the next input. The process halts when it exits after that.
    Terminate,
    /// Waits for a debugger before the service next runs. The number is that of the present event.
    AwaitDebugger(u64),
    /// This and the next come before the start. Some TCP segments are to arrive in two parts.
    CutSegments,
    /// Adds to the counter when the process reads these bytes of this file, unless it has replaced them.
    WatchDamage { path: String, bytes: std::ops::Range<u64>, counter: &'static str },
}

/// What a process reports in addition to its outputs. The numbers identify its calls.
#[derive(Clone, Debug)]
pub enum Notice {
    /// A membership change is committed.
    Confirmed(MemberChange),
    Began(u64, Arguments),
    /// The text is JSON.
    Recorded(u64, String),
    Found(u64, Finding),
    Finished(u64, Ending),
    /// Adds to a counter. It does not appear in the trace.
    Counted(&'static str),
    /// The same for a counter with data.
    Incremented(crate::counter::Counter),
    /// Something that does not fail the run, but that the user has to know. If it is a doubt, a check may have
    /// missed a violation, so a search or a scenario is inconclusive.
    Lack(crate::lack::Lack),
    /// The server has logged its first line.
    FirstLine,
    /// The process has logged this much more.
    Printed {
        lines: u64,
        bytes: u64,
        last_line: String,
    },
    FailedAssertion {
        name: String,
        details: String,
    },
    /// The server has logged this line, which contains this forbidden part.
    ForbiddenLine {
        part: &'static str,
        line: String,
    },
    /// The hash of the call stack that causes the next file operations.
    Stack(u64),
    Clue(Clue),
    Raft {
        fact: Box<GroupFact>,
        /// How long the process has run, without the time for which syncs, pauses and held threads have delayed it.
        uptime: Duration,
    },
    /// What is wrong with a line that should be a fact.
    InvalidFact(String),
}

/// Something that may explain why a service does not serve. It never affects a run.
#[derive(Clone, Debug)]
pub enum Clue {
    Listens(SocketAddrV4),
    Dials(Dial),
    /// The set-up command that runs from now on, or `None` once the server itself starts.
    SetUpCommand(Option<String>),
    /// A file in `/proc` or `/sys` that is not simulated.
    MissingFile(String),
    /// Why the status could not be read.
    StatusError(String),
}

/// An attempt to open a TCP connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Dial {
    pub address: SocketAddrV4,
    /// The number of the server with that address, if there can be one.
    pub server: Option<u64>,
    /// Always `false` in a Go service, whose client is a part of the server's process.
    pub is_of_client: bool,
}

/// A notice or a log line that counts only when the file operations before it are done.
#[derive(Clone, Debug)]
pub struct Pending<T> {
    pub report: T,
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
