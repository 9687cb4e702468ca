//! Everything that runs on one server, driven from outside.
//!
//! Invariant: a process never sees virtual time, only its own clock, which drifts.

use std::{cell::RefCell, collections::BTreeMap, fmt, rc::Rc};

use bytes::Bytes;
use raft_core::{ConfChange, Configuration, EntryId, LogIndex, LogSlice, NodeId, SnapshotMeta};
use raft_wal::disk;
use serde::{Deserialize, Serialize};

use crate::{
    fs::{self, disk::Operation, simulated::disk::Files},
    observation::Observation,
    preemption::Preemption,
    state_hasher::StateHasher,
};

/// The entry before the first one of `log`, and the entries of `log` after `index`.
pub(crate) fn part_behind(log: &LogSlice, index: LogIndex) -> (EntryId, LogSlice) {
    let index = index.clamp(log.prev().index, log.last().index);
    (log.prev(), log.after(index).expect("the log reaches there"))
}

/// A time on the process's own clock, in nanoseconds since its server first started. The clocks of
/// different servers run at different rates, so their times are never compared.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LocalTime(pub u64);

impl LocalTime {
    /// The time this many nanoseconds later, at most the last possible time.
    pub const fn after(self, nanoseconds: u64) -> Self {
        Self(self.0.saturating_add(nanoseconds))
    }
}

/// A client of the cluster. Numbered from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ClientId(pub u64);

impl fmt::Display for ClientId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "c{}", self.0)
    }
}

/// A client's request. Retries of a request have the same id, so a server can distinguish them from
/// new requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestId {
    /// The client that asks.
    pub client: ClientId,
    /// The number of the request. Each client counts its requests from 1.
    pub sequence: u64,
}

/// What an operator may ask of a process at any time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Control {
    /// Start an election.
    Campaign,
    /// Hand the leadership to this server.
    Transfer(NodeId),
    /// Change the members of the cluster.
    Change(ConfChange),
    /// Forget the leader, which is known to be dead.
    ForgetLeader,
    /// Assume that this peer is unreachable. The library that sends the messages has reported this.
    Unreachable(NodeId),
    /// Take a snapshot of the state machine.
    Snapshot,
    /// Remove from the log what the latest snapshot covers.
    Compact,
}

/// Something that happens to a process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// The process starts. This is the first input of each incarnation.
    Start,
    /// A message arrived.
    Message {
        /// The sender. The network guarantees that this is the true sender.
        from: NodeId,
        /// The message.
        bytes: Bytes,
    },
    /// The disk answered a request of this incarnation.
    Disk {
        /// The request.
        id: disk::RequestId,
        /// The answer.
        result: disk::DiskResult,
    },
    /// A client asks for something.
    Request {
        /// The client, and the number of its request.
        id: RequestId,
        /// The request, in the state machine's own encoding.
        bytes: Bytes,
    },
    /// An operator asks for something.
    Control(Control),
    /// The [deadline](Process::deadline) has passed.
    Timer,
}

/// How a client's request ended, as the server reports it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// Done; the state machine's reply.
    Done(Bytes),
    /// Refused *before* anything was done: the request has had no effect and never will. A server
    /// that is not certain of this must not reply.
    Refused {
        /// A server that may be able to serve the request.
        leader: Option<NodeId>,
    },
}

/// Something that a process does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Send these bytes.
    Send {
        /// The receiver.
        to: NodeId,
        /// The message.
        bytes: Bytes,
    },
    /// Send a request to the disk.
    Disk {
        /// An id for the request. This incarnation has not used it before.
        id: disk::RequestId,
        /// The request.
        request: disk::Request,
    },
    /// Blocking code has done this operation on a file, through [`fs`]. The process and its later
    /// outputs wait until the operation is done in virtual time.
    File(Operation),
    /// Answer a client.
    Reply {
        /// The request that is answered.
        id: RequestId,
        /// The answer.
        outcome: Outcome,
    },
    /// An operator's request was refused.
    ControlRefused {
        /// The reason, as text.
        reason: String,
    },
    /// A message of a peer was refused. It has changed nothing.
    MessageRefused {
        /// The sender.
        from: NodeId,
        /// The reason, as text.
        reason: String,
        /// Whether no correct peer could have sent the message.
        is_impossible: bool,
    },
    /// The process has run a branch of code that it seldom reaches. The simulator counts this, so
    /// that tests can ask whether a branch was ever reached.
    Reached {
        /// The branch's name.
        branch: &'static str,
    },
    /// The process halts for an external reason, such as a failed or damaged disk. It handles no
    /// more inputs until it is started again.
    Halt {
        /// The reason, as text.
        reason: String,
    },
}

/// The purpose of a random choice, as a number. Choices for different purposes are independent: an
/// additional choice for one purpose does not change the choices for others. Processes use the
/// numbers below 256, and the simulator uses the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Label(pub u16);

impl Label {
    /// [`Replica`](crate::Replica)'s choice of an election timeout.
    pub const ELECTION_TIMEOUT: Self = Self(1);

    /// [`Replica`](crate::Replica)'s choice of a seed, for an implementation that generates random
    /// numbers itself.
    pub const SEED: Self = Self(2);

    /// [`Replica`](crate::Replica)'s choice of how long its state machine is busy.
    pub const BUSY: Self = Self(3);
}

/// The source of all random choices.
pub trait Choose {
    /// Returns a number below `bound`, which is at least 1. Smaller numbers stand for milder
    /// choices. If all choices are 0, nothing unusual happens in a run.
    fn choose(&mut self, label: Label, bound: u64) -> u64;

    /// For how many ticks the state machine is to be busy from now on, because a scenario demands it.
    fn demanded_busy_ticks(&mut self) -> u64 {
        0
    }
}

/// The most outputs for one input. A process that exceeds this is in an endless loop, and would use
/// all memory.
const MAX_OUTPUTS: usize = 1 << 20;

/// What a process may use while it handles an input.
#[expect(
    missing_debug_implementations,
    reason = "it borrows the driver's own parts for the length of a call"
)]
pub struct Context<'a> {
    now: LocalTime,
    outputs: &'a mut Vec<Output>,
    choices: &'a mut dyn Choose,
    /// The process's files, if they are simulated.
    files: Option<Rc<RefCell<Files>>>,
}

impl<'a> Context<'a> {
    /// Creates a context, for drivers. `now` is the time on the process's own clock. `outputs`
    /// collects what the process does.
    #[inline]
    pub fn new(now: LocalTime, outputs: &'a mut Vec<Output>, choices: &'a mut dyn Choose) -> Self {
        Self { now, outputs, choices, files: fs::simulated::current() }
    }

    /// The time on the process's own clock.
    #[inline]
    pub fn now(&self) -> LocalTime {
        self.now
    }

    /// Adds an output. Outputs take effect in the order in which they were added.
    ///
    /// # Panics
    /// When there are more than a million outputs for this input.
    #[inline]
    pub fn emit(&mut self, output: Output) {
        self.emit_after(u64::MAX, output);
    }

    /// Adds an output between two [operations on files](fs::simulated::count_operations): after the
    /// first `operations` of them, and before the other ones.
    ///
    /// # Panics
    /// As [`emit`](Self::emit).
    #[inline]
    pub fn emit_after(&mut self, operations: u64, output: Output) {
        self.file_operations(operations);
        assert!(self.outputs.len() < MAX_OUTPUTS, "it does {MAX_OUTPUTS} things for one input, and goes on");
        self.outputs.push(output);
    }

    /// Lets everything overtake the operations on files so far, except replies to clients.
    pub(crate) fn postpone_files(&mut self) {
        self.file_operations(u64::MAX);
        let waits =
            |output: &Output| matches!(output, Output::File(_) | Output::Reply { .. } | Output::Halt { .. });
        let waiting = self.outputs.extract_if(.., |output| waits(output)).collect::<Vec<_>>();
        self.outputs.extend(waiting);
    }

    /// Adds the operations on files as outputs, up to the first `count` of them.
    #[inline]
    fn file_operations(&mut self, count: u64) {
        let Some(files) = &self.files else { return };
        while let Some(operation) = files.borrow_mut().take_operation(count) {
            self.outputs.push(Output::File(operation));
        }
    }

    /// See [`Choose::choose`].
    pub fn choose(&mut self, label: Label, bound: u64) -> u64 {
        self.choices.choose(label, bound)
    }

    /// See [`Choose::demanded_busy_ticks`].
    pub(crate) fn demanded_busy_ticks(&mut self) -> u64 {
        self.choices.demanded_busy_ticks()
    }
}

/// Lets a process handle an input with these [files](fs).
pub fn handle(
    process: &mut dyn Process,
    input: Input,
    files: &Rc<RefCell<Files>>,
    context: &mut Context<'_>,
) {
    context.files = Some(Rc::clone(files));
    fs::simulated::enter(files, || {
        process.handle(input, context);
        context.file_operations(u64::MAX);
    });
}

/// The payload of a panic that is caused by a program in another language. Reports show this text,
/// and no place in the source of the adapter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProgramMistake(pub String);

/// The payload of a panic that says what a process uses and wavetank cannot simulate, where, and what
/// to use instead. Reports name this as a limit of wavetank, and not as a bug of the process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unsupported(pub String);

/// Everything that runs on one server. See the [crate's page](crate).
///
/// The process is dropped when its server crashes. The next incarnation finds everything that was
/// durable. Data that was written but was not durable may be there completely, partly or not at
/// all.
pub trait Process {
    /// Handles one input. A panic in this function is reported as a bug of the process, with the
    /// seed that reproduces it.
    fn handle(&mut self, input: Input, context: &mut Context<'_>);

    /// Whether the process may use [files](fs) in functions that only show something. If not, the
    /// simulator saves some time.
    fn uses_files(&self) -> bool {
        true
    }

    /// The time on the process's own clock at which it wants an [`Input::Timer`]. Called after
    /// every input.
    fn deadline(&self) -> Option<LocalTime>;

    /// What the checks see of the process. `None` while it has nothing to show, for example during
    /// recovery.
    fn observe(&self) -> Option<Observation>;

    /// A digest of everything that decides what the process does next. It becomes part of a run's
    /// hash, so that a difference between two runs is noticed soon. Called from time to time.
    fn digest(&self) -> u128 {
        0
    }

    /// A copy of the process, which does the same from now on if it gets the same inputs. `None` if
    /// there can be no copy, or not at this moment. With copies, failures are reduced faster: what
    /// many runs have in common is run only once.
    fn fork(&self) -> Option<Box<dyn Process>> {
        None
    }

    /// Adds everything that decides what the process does from now on, whatever its inputs. An
    /// exhaustive search takes two processes of a server for the same if they add the same, and
    /// tries only one of them. What is on the disk need not be added.
    ///
    /// Returns `false` if the process cannot say this, which is the default, or not at this moment.
    fn hash_state(&self, _state: &mut StateHasher) -> bool {
        false
    }

    /// What the process's [state machine](crate::StateMachine::contents) holds, in words. Empty if
    /// the process does not report it. Called only while a trace is kept.
    fn contents(&self) -> BTreeMap<String, String> {
        BTreeMap::new()
    }

    /// The log that the process holds in memory. `None` if it cannot show its log. Called once the
    /// process has recovered, to compare the log with the disk.
    fn log(&self) -> Option<LogSlice> {
        None
    }

    /// The entry before the first one in the [log](Self::log), and the entries after `index`: all
    /// entries if the log begins later, none if it ends earlier. This is called for each change of
    /// the log while a trace is kept. So a process with a long log should copy only these entries.
    fn log_behind(&self, index: LogIndex) -> Option<(EntryId, LogSlice)> {
        self.log().map(|log| part_behind(&log, index))
    }

    /// A digest of the [log](Self::log) from its beginning up to `index`. While it stays the same, the
    /// checks read only the entries [behind](Self::log_behind) that index. `None` if the log does not
    /// reach there, or the process keeps no such digests.
    fn log_digest(&self, _index: LogIndex) -> Option<u64> {
        None
    }

    /// The members of the cluster as of the last applied entry. If the log already names a snapshot
    /// that replaces its entries, the members as of that snapshot. `None` if the process does not
    /// report its members.
    fn configuration(&self) -> Option<Configuration> {
        None
    }

    /// The members by which the server counts votes and replicas now. The checks compare them with
    /// those that its log [puts into force](crate::InForce). So wrong members show at once, and not
    /// only if this server leads later. `None` if the process does not report them, or not now.
    fn configuration_in_force(&self) -> Option<Configuration> {
        None
    }

    /// The snapshot that covers the entries that the [log](Self::log) no longer holds. `None` if
    /// there is none.
    fn snapshot(&self) -> Option<SnapshotMeta> {
        None
    }

    /// Whether the Raft will never see this message, which is about to arrive. That is so for the answer
    /// to a call that has timed out.
    #[doc(hidden)]
    fn discards(&self, _message: &[u8]) -> bool {
        false
    }

    /// For a process whose threads can be held. After new orders it gets an [`Input::Timer`].
    #[doc(hidden)]
    fn preemption(&mut self) -> Option<&mut Preemption> {
        None
    }
}
