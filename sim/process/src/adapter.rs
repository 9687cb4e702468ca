//! The interface between a [`Replica`](crate::Replica) and its Raft implementation.
//!
//! The trait is designed for implementations that were written without wavetank in mind. This
//! explains its less obvious parts:
//!
//! - Election timeouts are supplied by the caller. TiKV's crate takes them from a thread-local
//!   random number generator, so its adapter overwrites each timeout before the timer can fire.
//! - Writes are not numbered. They become durable in order, and each is acknowledged once. If an
//!   implementation numbers its writes, its adapter keeps track of the numbers.
//! - An invalid message is an error, even if the library drops it silently. Otherwise a faulty
//!   sender would look like a lossy network.
//! - To apply a membership change, an adapter receives only the entry id and looks up the change in
//!   its own log. A Raft with fixed membership therefore has nothing to implement.
//! - A new member can only use a snapshot that lists it as a member. Only the implementation knows
//!   when a follower is waiting for such a snapshot, so it is responsible for requesting one.

mod internals;

use std::{collections::BTreeSet, mem};

use bytes::Bytes;
use raft_types::{
    ConfChange, Configuration, ConfigurationError, EntryId, HardState, LogIndex, LogSlice, Majority, NodeId,
    SnapshotMeta, SnapshotOutcome,
};
use raft_wal::Values;

use crate::{
    declaration::Declaration,
    fs,
    observation::{Description, Observation},
    options::{RaftOptions, Setup},
    process::{RequestId, part_behind},
    reasons::Refusal,
    semantics::{LastingFault, Semantics},
    state_hasher::StateHasher,
    typed::TypedMessage,
};

pub use internals::Internals;
use internals::NoInternals;

/// The parameters passed to an implementation when its process starts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Boot {
    /// The name of the implementation. An adapter that supports several implementations uses it to
    /// select which one to start.
    pub program: String,
    /// The id of the server.
    pub id: NodeId,
    /// The initial voters of the cluster. A server that is neither an initial voter nor an initial
    /// learner waits to be added. It still needs both lists, because the log only records changes
    /// to them.
    pub voters: Vec<NodeId>,
    /// The initial learners of the cluster. Learners receive the log but do not vote.
    pub learners: Vec<NodeId>,
    /// The number of times this server has started before, so 0 on the first start.
    pub incarnation: u64,
    /// The seed for an implementation that [generates its own random numbers](Adapter::DRAWS), for
    /// example for election timeouts.
    pub seed: u64,
    /// The settings of the implementation.
    pub options: RaftOptions,
}

impl Boot {
    /// Returns the initial configuration of the cluster.
    ///
    /// # Errors
    /// Returns an error if a server is listed as both a voter and a learner.
    pub fn founding(&self) -> Result<Configuration, ConfigurationError> {
        let voters = self.voters.iter().copied().collect::<Majority>();
        Configuration::new(voters.into(), self.learners.iter().copied().collect(), BTreeSet::new(), None)
    }
}

/// The state that the log store recovered from disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recovered {
    /// The current term and vote.
    pub hard_state: HardState,
    /// The last commit index that was persisted. The server may have known a higher one, and the
    /// snapshot may end at a higher index.
    pub commit: LogIndex,
    /// The latest snapshot, from which the state machine is restored.
    pub snapshot: Option<StoredSnapshot>,
    /// All entries since the last log compaction. Earlier entries are covered by the snapshot.
    pub log: LogSlice,
}

/// A snapshot and its metadata.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredSnapshot {
    /// The last entry covered by the snapshot, and the configuration as of that entry.
    pub meta: SnapshotMeta,
    /// The serialized state of the state machine.
    pub bytes: Bytes,
}

/// A write that the implementation needs to have persisted. Writes become durable in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Persist {
    /// The term and vote, if either has changed.
    pub hard_state: Option<HardState>,
    /// The current commit index. When a membership change is committed, an implementation should
    /// persist this index even if it has nothing else to write. Otherwise the server could lose the
    /// index on a restart, after every other server that knew it has been removed.
    pub commit: LogIndex,
    /// A snapshot that replaces the state machine's state and the entire log. The snapshot data was
    /// saved before the implementation was notified of it.
    pub snapshot: Option<SnapshotMeta>,
    /// Entries to append, after the snapshot if there is one. They replace any existing entries at
    /// or after the first new index. To remove entries without writing new ones, use
    /// `LogSlice::empty(last)`, where `last` is the last entry to keep.
    pub entries: Option<LogSlice>,
}

/// A committed entry to apply.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Committed {
    /// The id of the entry.
    pub id: EntryId,
    /// The command, exactly as it was proposed, or `None` if the entry is not meant for the state
    /// machine.
    pub command: Option<Bytes>,
}

/// A snapshot to send to a peer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotSend {
    /// The receiver.
    pub to: NodeId,
    /// The last entry that the snapshot covers.
    pub last: EntryId,
    /// The implementation's own snapshot message. It is delivered to the peer's implementation once
    /// the peer's replica has received the whole snapshot.
    pub message: Bytes,
}

/// The result of a read request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadOutcome {
    /// The read may be served as soon as the state machine has applied this index.
    At(LogIndex),
    /// The read will never be served. The client may retry it.
    Lost,
}

/// The pending work that an implementation passes to its replica. The caller owns the buffers and
/// reuses them.
#[derive(Clone, Debug, Default)]
pub struct Outputs {
    /// Messages that can be sent immediately, in order. An implementation that writes its own files
    /// should call [`send`](Self::send) instead, because a message pushed here directly is delayed
    /// until all file operations of the same call have completed.
    pub sends: Vec<(NodeId, Bytes)>,
    /// For each message in `sends`, how many file operations came before it. Messages beyond the
    /// end of this list wait for all operations.
    sent_after: Vec<u64>,
    /// Messages that depend on durable state, such as votes. They are sent as soon as all writes
    /// issued so far are durable, including those in `writes`.
    pub promises: Vec<(NodeId, Bytes)>,
    /// Snapshots to send.
    pub snapshots: Vec<SnapshotSend>,
    /// Writes to persist, in order.
    pub writes: Vec<Persist>,
    /// Entries to apply, in order. This includes those without a command.
    pub committed: Vec<Committed>,
    /// The results of read requests.
    pub reads: Vec<(RequestId, ReadOutcome)>,
    /// The coverage points that the implementation has reached.
    pub(crate) reached: Vec<&'static str>,
    /// Commands that were proposed earlier, and are refused now.
    pub(crate) refused: Vec<Bytes>,
    /// Changes of values, each with the position of its write in `writes`.
    pub(crate) values: Vec<(u64, String, Option<Bytes>)>,
    /// The messages of a [`Raft`](crate::raft::Raft). They wait for the writes, unless those are asynchronous.
    pub(crate) typed: Vec<(NodeId, TypedMessage)>,
    /// The last entry and the state of a snapshot that such a Raft has received, and that a write installs.
    pub(crate) received_snapshot: Option<(EntryId, Bytes)>,
}

impl Outputs {
    /// Sends a message after the [file](crate::fs) operations performed so far, and before any
    /// later ones.
    pub fn send(&mut self, to: NodeId, message: Bytes) {
        self.sent_after.resize(self.sends.len(), u64::MAX);
        self.sent_after.push(fs::simulated::count_operations());
        self.sends.push((to, message));
    }

    /// Records that the implementation has reached one of its [coverage points](Adapter::MOMENTS).
    pub fn reached(&mut self, moment: &'static str) {
        self.reached.push(moment);
    }

    /// Refuses a command that was [proposed](Adapter::propose) earlier but was not appended and
    /// never will be. The client is notified immediately instead of timing out.
    pub fn refuse(&mut self, command: Bytes) {
        self.refused.push(command);
    }

    /// Attaches a named value to the next write that is added to `writes`. Passing `None` removes
    /// the value. After a restart, the durable values are passed to [`Adapter::start_with_store`].
    pub fn store(&mut self, name: String, content: Option<Bytes>) {
        self.values.push((self.writes.len() as u64, name, content));
    }

    /// Takes the messages, each with the number of file operations that come before it. If `wait`
    /// is true, it takes none: all messages then wait for the writes.
    #[inline]
    pub(crate) fn take_sends(&mut self, wait: bool) -> impl Iterator<Item = (NodeId, Bytes, u64)> + '_ {
        if wait {
            self.promises.splice(0..0, self.sends.drain(..));
        }
        let mut sent_after = mem::take(&mut self.sent_after).into_iter();
        self.sends.drain(..).map(move |(to, message)| (to, message, sent_after.next().unwrap_or(u64::MAX)))
    }

    /// Returns `true` if there is no pending work.
    #[inline]
    pub fn is_empty(&self) -> bool {
        let Self { sends, promises, snapshots, writes, committed, reads, typed, .. } = self;
        sends.is_empty()
            && promises.is_empty()
            && snapshots.is_empty()
            && writes.is_empty()
            && committed.is_empty()
            && reads.is_empty()
            && typed.is_empty()
    }
}

/// A Raft implementation that can be driven by a [`Replica`](crate::Replica). For most libraries,
/// [`Raft`](crate::raft::Raft) needs far less code.
///
/// For each input, the replica calls the following methods in order:
///
/// 1. [`advance`](Self::advance), if a tick has elapsed.
/// 2. The handler for the input: [`step`](Self::step) for a message, [`propose`](Self::propose) or
///    [`read`](Self::read) for a request, or [`persisted`](Self::persisted) for a write that has
///    become durable.
/// 3. [`set_election_timeout`](Self::set_election_timeout), if the implementation needs a new
///    timeout, and [`drain`](Self::drain). Both are repeated until there are no more outputs.
///
/// The implementation must be deterministic: the same sequence of calls must always produce the
/// same behaviour, including election timeouts. It can either [request
/// timeouts](Self::wants_election_timeout) from the replica, or [generate its own](Self::DRAWS)
/// with a random number generator seeded from [`Boot::seed`].
///
/// # Other designs
///
/// | if your Raft | do this |
/// |---|---|
/// | fails in a method that cannot return an error | Panic |
/// | calls a storage trait that you implement | Collect the writes, and mark them as complete in `persisted` |
/// | responds to proposals asynchronously | Return `Ok` from `propose`. If the command is lost, the client retries |
/// | holds pre-votes | Report `Role::PreCandidate` during a pre-vote, and pass on `boot.options.pre_vote` |
/// | holds whole configurations in its entries | Convert them with `members::Configurations` |
///
/// # Snapshots
///
/// 1. The replica saves a snapshot, and calls `snapshot_available`. The Raft may now compact its log.
/// 2. A leader returns its snapshot message in `outputs.snapshots`, instead of sending it.
/// 3. The replica transfers the data, and passes the message to the follower's `install_snapshot`.
/// 4. If the follower accepts the snapshot, it returns a write with `snapshot` set. The replica then
///    replaces the state machine and the log.
///
/// # Example
///
/// The following adapter can be tested in single-voter clusters with
/// `Harness::adapter::<LoneVoter>()`.
///
/// ```
#[doc = include_str!("../doc/adapter.rs")]
/// ```
pub trait Adapter: Sized + 'static {
    // What the implementation declares about itself.

    /// The implementation's name on the command line and in traces.
    const NAME: &'static str;

    /// Whether the implementation generates its own random numbers and therefore needs a
    /// [seed](Boot::seed).
    const DRAWS: bool = false;

    /// Whether the replica may [delay applying](crate::Tuning::max_busy_ticks) committed entries
    /// while the implementation handles other inputs. If so, a membership change must not take
    /// effect before [`apply_change`](Self::apply_change) is called.
    const APPLIES_LATER: bool = false;

    /// Whether a single call to [`drain`](Self::drain) returns all pending outputs, and setting a
    /// new election timeout produces no more. If so, the replica does not call `drain` again when
    /// the outputs contained only messages.
    const DRAINS_AT_ONCE: bool = false;

    /// Coverage points in the implementation's own code, such as "a leader left a joint
    /// configuration". The implementation [reports](Outputs::reached) each point when it reaches
    /// it. A test fails if any of the points is never reached, just as it does if a check is never
    /// exercised.
    const MOMENTS: &'static [&'static str] = &[];

    /// Returns the ways in which the implementation's design differs from etcd's, so that the
    /// checks can take them into account. For an adapter that supports several implementations, the
    /// argument is the [name](Boot::program) of one of them.
    fn semantics(_program: &str) -> Semantics {
        Semantics::default()
    }

    /// Returns the lasting faults that the implementation tolerates: while a minority of servers
    /// has such a fault, the rest must keep serving clients. Some random runs end with one of these
    /// faults. Tests that use your own log store or state machine ignore this declaration. The
    /// argument is the same as for [`semantics`](Self::semantics).
    fn endures(_program: &str) -> BTreeSet<LastingFault> {
        BTreeSet::new()
    }

    /// Returns the implementation's requirements for the cluster setup. The argument is the same as
    /// for [`semantics`](Self::semantics).
    fn setup(_program: &str) -> Setup {
        Setup::default()
    }

    /// Declares any additional properties. The declaration is pre-filled from the constants and
    /// methods above. The first argument is the same as for [`semantics`](Self::semantics).
    fn declare(_program: &str, _declaration: &mut Declaration) {}

    // Start and time.

    /// Starts the implementation from the state recovered from disk.
    ///
    /// # Errors
    /// Returns an error if the settings or the recovered state are invalid. The process then halts.
    fn start(boot: &Boot, recovered: Recovered) -> Result<Self, String>;

    /// Like [`start`](Self::start), but for an implementation that [stores](Outputs::store) its own
    /// values.
    ///
    /// # Errors
    /// Returns an error in the same cases as `start`.
    fn start_with_store(boot: &Boot, recovered: Recovered, _store: Values) -> Result<Self, String> {
        Self::start(boot, recovered)
    }

    /// Advances the logical clock by `ticks` ticks, which is at least one. After the process has
    /// been paused, `ticks` may exceed the value returned by
    /// [`ticks_until_timeout`](Self::ticks_until_timeout). A timer that expired several times in
    /// that interval should fire only once, sending one heartbeat or starting one election.
    /// However, a leader that serves lease-based reads must count every tick, or its lease will
    /// last too long.
    fn advance(&mut self, ticks: u64);

    /// Returns the number of ticks until the next timer fires (at least one), or `None` if no timer
    /// is pending. Returning `Some(1)` is always correct, but makes runs slower.
    fn ticks_until_timeout(&self) -> Option<u64> {
        Some(1)
    }

    /// Returns `true` if the election timer has been reset since the last call to
    /// [`set_election_timeout`](Self::set_election_timeout).
    fn wants_election_timeout(&self) -> bool {
        false
    }

    /// Sets the election timeout, measured in ticks since the timer was reset.
    fn set_election_timeout(&mut self, _ticks: u64) {}

    // Messages from peers.

    /// Handles a message from a peer. Snapshot messages are invalid here, because they are
    /// delivered through [`install_snapshot`](Self::install_snapshot).
    ///
    /// # Errors
    /// Returns an error if the message is invalid. The state is left unchanged in that case.
    fn step(&mut self, from: NodeId, bytes: &[u8]) -> Result<(), String>;

    // Client requests.

    /// Appends a command to the log. The command is applied if it is committed, but it may also be
    /// lost without notice.
    ///
    /// # Errors
    /// Returns an error if the command was not appended and never will be.
    fn propose(&mut self, command: Bytes) -> Result<(), Refusal>;

    /// Requests an index at which a linearizable read can be served. If this method is not
    /// implemented, reads go [through the log](Refusal::ThroughLog) like commands.
    ///
    /// A client that repeats a read uses the same `id`. If your library takes a context for each
    /// read, derive it from `id`, so that the library is tested with repeated contexts.
    ///
    /// # Errors
    /// Returns an error if this server cannot determine such an index.
    fn read(&mut self, _id: RequestId) -> Result<(), Refusal> {
        Err(Refusal::ThroughLog)
    }

    // Operator requests.

    /// Starts an election.
    ///
    /// # Errors
    /// Returns an error if this server cannot currently start an election.
    fn campaign(&mut self) -> Result<(), Refusal> {
        Err(Refusal::Other(format!("{} campaigns only when its timer says so", Self::NAME)))
    }

    /// Transfers leadership to another server.
    ///
    /// # Errors
    /// Returns an error if this server is not the leader, or if the target cannot take over.
    fn transfer(&mut self, _to: NodeId) -> Result<(), Refusal> {
        Err(Refusal::Other(format!("{} cannot hand its leadership over", Self::NAME)))
    }

    /// Reports to a leader that `peer` is unreachable. The most recent messages to `peer` were
    /// probably lost.
    ///
    /// # Errors
    /// Returns an error if this server is not the leader, or needs no such reports.
    fn report_unreachable(&mut self, _peer: NodeId) -> Result<(), Refusal> {
        Err(Refusal::Other(format!("{} needs no reports about the network", Self::NAME)))
    }

    // Membership changes.

    /// Appends a membership change to the log (§4). The change takes effect either immediately or
    /// in [`apply_change`](Self::apply_change), as declared by [`Semantics::configuration`].
    ///
    /// # Errors
    /// Returns an error if the change was not appended and never will be. An implementation with
    /// fixed membership always returns an error.
    fn propose_change(&mut self, _change: ConfChange) -> Result<(), Refusal> {
        Err(Refusal::Other(format!("the members of {} never change", Self::NAME)))
    }

    /// Applies the committed entry `id`, which carries no command. If the entry is a membership
    /// change that is not yet in effect, it takes effect now. Returns `true` if the entry is a
    /// change that is now in effect. If a change is invalid for the current configuration, every
    /// server skips it and this method returns `false`.
    ///
    /// # Errors
    /// Returns an error if the implementation cannot determine whether the change is in effect. The
    /// replica then halts, because other servers may have applied the change.
    fn apply_change(&mut self, _id: EntryId) -> Result<bool, String> {
        Ok(false)
    }

    // Outputs and their completion.

    /// Moves all pending outputs to the end of `outputs`.
    fn drain(&mut self, outputs: &mut Outputs);

    /// Notifies the implementation that the next write is durable. This is called once per write,
    /// in order. If the write contains a snapshot, the state machine has already been restored from
    /// it.
    fn persisted(&mut self);

    /// Notifies the implementation that the state machine has applied all entries up to `index`.
    /// This is not called when the state is restored from a snapshot.
    fn applied(&mut self, _index: LogIndex) {}

    // Snapshots.

    /// Handles the message that accompanies a snapshot covering all entries up to `last`. The
    /// snapshot data is already durable on this server. To install the snapshot, the implementation
    /// must issue a write that contains it. Otherwise the replica discards the snapshot.
    ///
    /// A late or duplicated message may name a snapshot that is older than the state machine. Installing
    /// that one is a bug.
    ///
    /// # Errors
    /// Returns an error if the message is invalid or refers to a different snapshot. The state is
    /// left unchanged in that case.
    fn install_snapshot(&mut self, _from: NodeId, last: EntryId, _message: &[u8]) -> Result<(), String> {
        Err(format!("a snapshot of {last}, but {} does not support snapshots", Self::NAME))
    }

    /// Returns the cluster configuration as of the last applied entry, which is the one that a
    /// snapshot taken now would contain. Returns `None` if the implementation supports neither
    /// snapshots nor membership changes. In that case the replica takes no snapshots, even if
    /// [`wants_snapshot`](Self::wants_snapshot) returns `true`, and never calls
    /// `snapshot_available`, `compact` or `report_snapshot`.
    fn configuration(&self) -> Option<Configuration> {
        None
    }

    /// Returns a reason if the replica must not take snapshots even though a
    /// [configuration](Self::configuration) is available.
    fn lacks_snapshots(&self) -> Option<&'static str> {
        None
    }

    /// See [`Process::configuration_in_force`](crate::Process::configuration_in_force).
    fn configuration_in_force(&self) -> Option<Configuration> {
        None
    }

    /// See [`Process::progress`](crate::Process::progress).
    fn progress(&self) -> Vec<crate::FollowerProgress> {
        Vec::new()
    }

    /// Returns `true` if a follower needs a snapshot but cannot use the latest one, for example
    /// because it does not list the follower as a member. The replica then takes a new snapshot
    /// ahead of schedule.
    fn wants_snapshot(&self) -> bool {
        false
    }

    /// Notifies the implementation that a new snapshot is durable and can be sent. The snapshot
    /// covers all entries up to `snapshot.last`, which has already been applied.
    fn snapshot_available(&mut self, _snapshot: SnapshotMeta) {}

    /// Notifies the implementation that it may drop the entries up to `to` from memory, because an
    /// available snapshot covers them.
    fn compact(&mut self, _to: LogIndex) {}

    /// Reports the outcome of sending a snapshot to `peer`. The report may arrive after this server
    /// has lost leadership.
    fn report_snapshot(&mut self, _peer: NodeId, _outcome: SnapshotOutcome) {}

    // What the checks and model checking see.

    /// Returns the in-memory state for the checks to inspect. The replica fills in `applied` and
    /// `machine_digest`.
    ///
    /// The in-memory state may be ahead of the disk but never behind it: a write must be reflected
    /// here as soon as it is issued. `commit` is the implementation's own commit index, even if it
    /// covers entries that are not yet durable on this server.
    ///
    /// If the implementation does not expose its commit index, report the last entry that `drain`
    /// returned in `committed`. The last applied entry may be older, and would then cause a false
    /// `CommitTerm` violation.
    fn observe(&self) -> Observation;

    /// Returns a copy for [`Process::fork`](crate::Process::fork), or `None` if copying is not
    /// supported.
    fn fork(&self) -> Option<Self> {
        None
    }

    /// Returns a digest of all state that affects the implementation's next actions. The digest is
    /// included in the run's hash, so that a divergence between two runs is detected early.
    fn digest(&self) -> u128 {
        0
    }

    /// Feeds all state that affects the implementation's future behaviour into the hasher, for
    /// [model checking](crate::Process::hash_state). Returns `false` if this is not supported (the
    /// default) or not currently possible.
    ///
    /// If the `Debug` output includes all fields, `state.add(&format!("{self:?}"))` is sufficient.
    fn hash_state(&self, _state: &mut StateHasher) -> bool {
        false
    }

    /// Returns the entire in-memory log. After each start, a check compares it with the log on
    /// disk. Returns `None` if the implementation cannot expose its log, in which case the
    /// comparison is skipped. An implementation that persists its own log must expose it.
    fn log(&self) -> Option<LogSlice> {
        None
    }

    // How messages are shown.

    /// Describes a message, or returns `None` if the bytes are not a valid message. This function
    /// is called for every message, so it must be cheap. If decoding is expensive, cache the
    /// results with [`Recent`](crate::message::Recent).
    fn describe(bytes: &[u8]) -> Option<Description>;

    /// Renders a message as a single line that starts with its kind and uses the names from the
    /// Raft paper. Use `command` to render any commands in the message, since only the state
    /// machine can decode them. [`message::render`](crate::message::render) implements this for
    /// messages encoded with serde.
    fn render(bytes: &[u8], _command: &dyn Fn(&[u8]) -> String) -> String {
        match Self::describe(bytes) {
            Some(Description { kind, term, promise: _ }) => format!("{kind} {term}"),
            None => format!("({} bytes)", bytes.len()),
        }
    }

    // What only wavetank's own adapters do.

    #[doc(hidden)]
    fn internals(&self) -> &dyn Internals {
        &NoInternals
    }

    #[doc(hidden)]
    fn internals_mut(&mut self) -> &mut dyn Internals {
        // It has no size, so this allocates nothing.
        Box::leak(Box::new(NoInternals))
    }
}

/// Returns the entry before an implementation's log, and its entries after `index`.
pub(crate) fn log_behind(raft: &impl Adapter, index: LogIndex) -> Option<(EntryId, LogSlice)> {
    raft.internals().log_behind(index).or_else(|| Some(part_behind(&raft.log()?, index)))
}
