//! The [`Process`] trait, which represents all the code on one server and is driven by the caller.
//!
//! Invariant: a process never sees virtual time. It only sees its own clock, which drifts.

use std::{cell::RefCell, collections::BTreeMap, fmt, rc::Rc};

use bytes::Bytes;
use raft_types::{ConfChange, Configuration, EntryId, LogIndex, LogSlice, NodeId, SnapshotMeta};
use raft_wal::disk;
use serde::{Deserialize, Serialize};

use crate::{
    fs::{self, disk::Operation, simulated::disk::Files},
    observation::{FollowerProgress, Observation},
    reasons::{HaltReason, Refusal},
    service::{Pending, ServiceProcess},
    state_hasher::StateHasher,
    threads::Threads,
    typed::TypedMessage,
};

/// The entry before the first one of `log`, and the entries of `log` after `index`.
pub(crate) fn part_behind(log: &LogSlice, index: LogIndex) -> (EntryId, LogSlice) {
    let index = index.clamp(log.prev().index, log.last().index);
    (log.prev(), log.after(index).expect("the log reaches there"))
}

/// A time on the process's own clock, in nanoseconds since its server first started. Clocks on
/// different servers run at different rates, so their times are never compared.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LocalTime(pub u64);

impl LocalTime {
    /// Returns the time `nanoseconds` later, saturating at the maximum value.
    pub const fn after(self, nanoseconds: u64) -> Self {
        Self(self.0.saturating_add(nanoseconds))
    }

    /// The earlier of two deadlines.
    #[inline]
    pub(crate) fn earlier(one: Option<Self>, other: Option<Self>) -> Option<Self> {
        match (one, other) {
            (Some(one), Some(other)) => Some(one.min(other)),
            _ => one.or(other),
        }
    }
}

/// Identifies a client of the cluster. Clients are numbered from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ClientId(pub u64);

impl fmt::Display for ClientId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "c{}", self.0)
    }
}

/// Identifies a client request. Retries reuse the same id, so that a server can distinguish them
/// from new requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
pub struct RequestId {
    /// The client that sent the request.
    pub client: ClientId,
    /// The sequence number of the request. Each client numbers its requests from 1.
    pub sequence: u64,
}

/// A request that an operator can send to a process at any time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Control {
    /// Start an election.
    Campaign,
    /// Transfer leadership to the given server.
    Transfer(NodeId),
    /// Change the cluster membership.
    Change(ConfChange),
    /// Forget the leader, which is known to be dead.
    ForgetLeader,
    /// Treat the given peer as unreachable, as reported by the transport library.
    Unreachable(NodeId),
    /// Take a snapshot of the state machine.
    Snapshot,
    /// Remove the log entries that are covered by the latest snapshot.
    Compact,
}

/// An event that is delivered to a process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// The process starts. This is the first input of each incarnation.
    Start,
    /// A message arrived.
    Message {
        /// The sender. The network guarantees that this cannot be forged.
        from: NodeId,
        /// The message.
        bytes: Bytes,
    },
    /// A message of a [`Raft`](crate::raft::Raft) arrived.
    Typed {
        /// The sender.
        from: NodeId,
        /// The message.
        message: TypedMessage,
    },
    /// The disk completed a request made by this incarnation.
    Disk {
        /// The id of the request.
        id: disk::RequestId,
        /// The result of the request.
        result: disk::DiskResult,
    },
    /// A client request arrived.
    Request {
        /// The client and the sequence number of its request.
        id: RequestId,
        /// The request, in the state machine's own encoding.
        bytes: Bytes,
    },
    /// An operator request arrived.
    Control(Control),
    /// The [deadline](Process::deadline) has passed.
    Timer,
}

/// The outcome of a client request, as reported by the server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The request completed. Contains the state machine's reply.
    Done(Bytes),
    /// The request was refused *before* any work was done, so it has had no effect and never will.
    /// A server that cannot guarantee this must not reply.
    Refused {
        /// A server that may be able to serve the request.
        leader: Option<NodeId>,
    },
}

/// An action performed by a process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Send a message.
    Send {
        /// The receiver.
        to: NodeId,
        /// The message.
        bytes: Bytes,
    },
    /// Send a message of a [`Raft`](crate::raft::Raft). Only the simulator can carry it.
    SendTyped {
        /// The receiver.
        to: NodeId,
        /// The message.
        message: TypedMessage,
    },
    /// Send a request to the disk.
    Disk {
        /// An id for the request, which must be unique within this incarnation.
        id: disk::RequestId,
        /// The request.
        request: disk::Request,
    },
    /// Blocking code performed this file operation through [`fs`]. The process and its subsequent
    /// outputs are delayed until the operation completes in virtual time.
    File(Operation),
    /// Reply to a client.
    Reply {
        /// The id of the request being answered.
        id: RequestId,
        /// The outcome of the request.
        outcome: Outcome,
    },
    /// An operator's request was refused.
    ControlRefused {
        /// The reason. The condition `refuses` in scenarios compares its text exactly, so
        /// rewording a reason breaks the scenarios that quote it.
        reason: Refusal,
    },
    /// A message from a peer was refused and had no effect.
    MessageRefused {
        /// The sender.
        from: NodeId,
        /// A human-readable reason.
        reason: String,
        /// Whether the message could only have come from a faulty peer.
        is_impossible: bool,
    },
    /// The process executed a rarely reached branch. The simulator counts these events so that
    /// tests can check whether a branch was ever reached.
    Reached {
        /// The branch's name.
        branch: &'static str,
    },
    /// The process halts because of an external problem, such as a failed or corrupted disk. It
    /// handles no further inputs until it is restarted.
    Halt {
        /// A human-readable reason.
        reason: HaltReason,
    },
}

/// A number that identifies the purpose of a random choice. Choices with different labels are
/// independent, so making an extra choice for one label does not affect the others. Labels below
/// 256 are for processes, and the rest are reserved for the simulator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Label(pub u16);

impl Label {
    /// The label that [`Replica`](crate::Replica) uses to choose an election timeout.
    pub const ELECTION_TIMEOUT: Self = Self(1);

    /// The label that [`Replica`](crate::Replica) uses to choose a seed for an implementation that
    /// generates its own random numbers.
    pub const SEED: Self = Self(2);

    /// The label that [`Replica`](crate::Replica) uses to choose how long its state machine stays
    /// busy.
    pub const BUSY: Self = Self(3);
}

/// The source of all random choices.
pub trait Choose {
    /// Returns a number less than `bound`, which must be at least 1. Smaller numbers represent
    /// milder choices, and nothing unusual happens in a run where every choice is 0.
    fn choose(&mut self, label: Label, bound: u64) -> u64;

    /// Returns the number of ticks, starting now, for which a scenario requires the state machine
    /// to be busy.
    fn demanded_busy_ticks(&mut self) -> u64 {
        0
    }
}

/// The most outputs for one input. A process that exceeds this is in an endless loop, and would use
/// all memory.
const MAX_OUTPUTS: usize = 1 << 20;

/// The environment available to a process while it handles an input.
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
    counted: Counted,
}

/// How many of the first outputs are file operations. A service asks for this at every log line, and
/// may have very many outputs for one input.
#[derive(Default)]
struct Counted {
    outputs: usize,
    file_operations: usize,
}

impl<'a> Context<'a> {
    /// Creates a context. This is intended for drivers. `now` is the time on the process's own
    /// clock, and `outputs` collects the process's outputs.
    #[inline]
    pub fn new(now: LocalTime, outputs: &'a mut Vec<Output>, choices: &'a mut dyn Choose) -> Self {
        Self { now, outputs, choices, files: fs::simulated::current(), counted: Counted::default() }
    }

    /// Returns the current time on the process's own clock.
    #[inline]
    pub fn now(&self) -> LocalTime {
        self.now
    }

    /// Adds an output. Outputs take effect in the order in which they were added.
    ///
    /// # Panics
    /// Panics if more than about a million outputs are emitted for a single input.
    #[inline]
    pub fn emit(&mut self, output: Output) {
        self.emit_after(u64::MAX, output);
    }

    /// Adds an output at a given position among the [file
    /// operations](fs::simulated::count_operations). It takes effect after the first `operations`
    /// operations and before the rest.
    ///
    /// # Panics
    /// Panics in the same case as [`emit`](Self::emit).
    #[inline]
    pub fn emit_after(&mut self, operations: u64, output: Output) {
        self.file_operations(operations);
        assert!(self.outputs.len() < MAX_OUTPUTS, "one input produced more than {MAX_OUTPUTS} outputs");
        self.outputs.push(output);
    }

    /// Returns a notice or a log line that takes effect after the file operations so far.
    #[doc(hidden)] // For services.
    pub fn pending<T>(&mut self, report: T) -> Pending<T> {
        self.file_operations(u64::MAX);
        let new = self.outputs[self.counted.outputs..].iter();
        self.counted.file_operations += new.filter(|output| matches!(output, Output::File(_))).count();
        self.counted.outputs = self.outputs.len();
        let file_operations = self.counted.file_operations;
        Pending { report, file_operations }
    }

    /// Lets everything overtake the operations on files so far, except replies to clients.
    pub(crate) fn postpone_files(&mut self) {
        self.file_operations(u64::MAX);
        let waits =
            |output: &Output| matches!(output, Output::File(_) | Output::Reply { .. } | Output::Halt { .. });
        let waiting = self.outputs.extract_if(.., |output| waits(output)).collect::<Vec<_>>();
        self.outputs.extend(waiting);
        self.counted = Counted::default();
    }

    /// Adds the operations on files as outputs, up to the first `count` of them.
    #[inline]
    fn file_operations(&mut self, count: u64) {
        let Some(files) = &self.files else { return };
        while let Some(operation) = files.borrow_mut().take_operation(count) {
            self.outputs.push(Output::File(operation));
        }
    }

    /// Returns the outputs so far and the source of choices, for a process that wraps another one.
    #[doc(hidden)] // For the comparison of two builds.
    pub fn parts(&mut self) -> (&mut Vec<Output>, &mut dyn Choose) {
        (self.outputs, self.choices)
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

/// Delivers an input to a process, using the given simulated [files](fs).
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

/// All the code that runs on one server. See the [crate documentation](crate) for an overview.
///
/// The process is dropped when its server crashes. All durable data is available to the next
/// incarnation. Data that was written but not yet durable may survive completely, partially or not
/// at all.
pub trait Process {
    /// Handles a single input. A panic in this method is reported as a bug in the process, along
    /// with the seed that reproduces it.
    fn handle(&mut self, input: Input, context: &mut Context<'_>);

    /// Returns `true` if the process may access [files](fs) from methods that only inspect its
    /// state. Returning `false` makes the simulation slightly faster.
    fn uses_files(&self) -> bool {
        true
    }

    /// Returns the local time at which the process should next receive an [`Input::Timer`]. This is
    /// called after every input.
    fn deadline(&self) -> Option<LocalTime>;

    /// Returns the state that the checks inspect, or `None` if it is not available, for example
    /// during recovery.
    fn observe(&self) -> Option<Observation>;

    /// Returns a digest of all state that affects the process's next actions. This is called
    /// periodically and included in the run's hash, so that a divergence between two runs is
    /// detected early.
    fn digest(&self) -> u128 {
        0
    }

    /// Returns a copy of the process that behaves identically given the same inputs, or `None` if
    /// copying is not supported or not currently possible. Copies make shrinking faster, because a
    /// prefix shared by many runs is executed only once.
    fn fork(&self) -> Option<Box<dyn Process>> {
        None
    }

    /// Feeds all state that affects the process's future behaviour, for any inputs, into the
    /// hasher. If two processes on the same server hash the same data, the model checker treats
    /// them as equivalent and explores only one of them. On-disk state does not need to be
    /// included.
    ///
    /// Returns `false` if this is not supported (the default) or not currently possible.
    fn hash_state(&self, _state: &mut StateHasher) -> bool {
        false
    }

    /// Returns a human-readable view of the process's [state
    /// machine](crate::StateMachine::contents), or an empty map if the process does not expose it.
    /// This is only called while a trace is being recorded.
    fn contents(&self) -> BTreeMap<String, String> {
        BTreeMap::new()
    }

    /// Returns a digest of the state that the code under test reports, if it is known to report one. Unlike
    /// [`Observation::machine_digest`], it contains nothing that wavetank adds, so it shows a constant state.
    #[doc(hidden)] // Internal.
    fn reported_state(&self) -> Option<u128> {
        None
    }

    /// Returns the process's in-memory log, or `None` if the process cannot expose it. This is
    /// called after recovery to compare the log with the one on disk.
    fn log(&self) -> Option<LogSlice> {
        None
    }

    /// Returns the id of the entry that precedes the [log](Self::log), together with the entries
    /// after `index`. All entries are returned if the log starts after `index`, and none if it ends
    /// earlier. While a trace is being recorded, this can be called after every input, so a process
    /// with a long log should copy only the requested entries.
    fn log_behind(&self, index: LogIndex) -> Option<(EntryId, LogSlice)> {
        self.log().map(|log| part_behind(&log, index))
    }

    /// Returns a digest of the [log](Self::log) up to `index`. As long as the digest is unchanged,
    /// the checks read only the entries [after](Self::log_behind) that index. Returns `None` if the
    /// log does not extend to `index` or the process does not maintain such digests.
    fn log_digest(&self, _index: LogIndex) -> Option<u64> {
        None
    }

    /// Returns the cluster configuration as of the last applied entry. If the log already
    /// references a snapshot that replaces its entries, returns the configuration of that snapshot
    /// instead. Returns `None` if the process does not report its configuration.
    fn configuration(&self) -> Option<Configuration> {
        None
    }

    /// Returns the configuration that the server currently uses to count votes and replicas. The
    /// checks compare it with the configuration that should be [in effect](crate::InForce)
    /// according to the log. This exposes an incorrect configuration immediately, even if the
    /// server never becomes leader. Returns `None` if the process does not report this
    /// configuration or cannot do so at the moment.
    fn configuration_in_force(&self) -> Option<Configuration> {
        None
    }

    /// Returns a leader's match and next indexes for its followers. The checks warn if a match index
    /// decreases within a term, or if a next index is not above it. This is only called on a leader.
    fn progress(&self) -> Vec<FollowerProgress> {
        Vec::new()
    }

    /// Returns the last read that the Raft has confirmed, with its read index. Only a comparison of two builds uses this.
    fn last_read(&self) -> Option<(RequestId, LogIndex)> {
        None
    }

    /// Returns the snapshot that covers the entries removed from the [log](Self::log), if there is
    /// one.
    fn snapshot(&self) -> Option<SnapshotMeta> {
        None
    }

    /// Returns `true` if this incoming message will be dropped before it reaches the Raft. This
    /// happens to the response to an RPC that has timed out.
    fn discards(&self, _message: &[u8]) -> bool {
        false
    }

    /// Returns the threads of a process that runs a subprocess. A process in Rust has none.
    fn threads(&mut self) -> Option<&mut dyn Threads> {
        None
    }

    /// Returns the process as that of a service, if it is one. A process in Rust is not.
    fn as_service(&self) -> Option<&dyn ServiceProcess> {
        None
    }

    /// Like [`as_service`](Self::as_service), for changes.
    fn as_service_mut(&mut self) -> Option<&mut dyn ServiceProcess> {
        None
    }
}
