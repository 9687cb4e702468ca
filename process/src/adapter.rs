//! The Raft implementation of a [`Replica`](crate::Replica).
//!
//! The trait suits implementations that were written without wavetank. Its less obvious parts have
//! these reasons:
//!
//! - Election timeouts come from outside. TiKV's crate takes them from a thread's random generator,
//!   so its adapter overwrites each timeout before the timer can fire.
//! - Writes have no numbers. They become durable in order, and each is acknowledged once. If an
//!   implementation numbers its writes, its adapter keeps track of the numbers.
//! - An invalid message is an error, even if the library drops it silently. Otherwise a faulty
//!   sender would look like a lossy network.
//! - To apply a change of members, an adapter gets only the id of the entry, and finds the change
//!   in its own log. So a Raft whose members never change has nothing to implement.
//! - A new member can use a snapshot only if the snapshot lists it as a member. Only the
//!   implementation knows that a follower waits for such a snapshot, so the implementation asks for
//!   a new one.

use std::{collections::BTreeSet, mem};

use bytes::Bytes;
use raft_core::{
    ConfChange, Configuration, ConfigurationError, EntryId, HardState, LogIndex, LogSlice, Majority, NodeId,
    SnapshotMeta, SnapshotOutcome,
};
use raft_wal::Values;

use crate::{
    declaration::Declaration,
    fs,
    observation::{Description, Observation},
    options::{RaftOptions, Setup},
    preemption::Preemption,
    process::{RequestId, part_behind},
    semantics::{LastingFault, Semantics},
    state_hasher::StateHasher,
};

/// What an implementation gets when its process starts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Boot {
    /// The name of the implementation. An adapter for several implementations starts the one with
    /// this name.
    pub program: String,
    /// The id of the server.
    pub id: NodeId,
    /// The voters with which the cluster began. A server that is neither in this list nor among the
    /// learners waits to be added. It still needs both lists, because the log holds only changes to
    /// them.
    pub voters: Vec<NodeId>,
    /// The learners with which the cluster began. They receive the log but have no vote.
    pub learners: Vec<NodeId>,
    /// How often this server has started before: 0 for the first time.
    pub incarnation: u64,
    /// The seed for an implementation that [generates random numbers](Adapter::DRAWS) itself, for
    /// example for election timeouts.
    pub seed: u64,
    /// The settings of the implementation.
    pub options: RaftOptions,
}

impl Boot {
    /// The configuration with which the cluster began.
    ///
    /// # Errors
    /// When a server is a voter and a learner at once.
    pub fn founding(&self) -> Result<Configuration, ConfigurationError> {
        let voters = self.voters.iter().copied().collect::<Majority>();
        Configuration::new(voters.into(), self.learners.iter().copied().collect(), BTreeSet::new(), None)
    }
}

/// What the log store found on the disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recovered {
    /// Term and vote.
    pub hard_state: HardState,
    /// The last commit index that was written. The server may have known a higher one, and the
    /// snapshot may end at a higher index.
    pub commit: LogIndex,
    /// The latest snapshot. The state machine starts from it.
    pub snapshot: Option<StoredSnapshot>,
    /// The whole log since its last compaction. The snapshot covers everything before.
    pub log: LogSlice,
}

/// A snapshot, and what it covers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredSnapshot {
    /// The last entry that it covers, and the members as of that entry.
    pub meta: SnapshotMeta,
    /// The state machine's state, as bytes.
    pub bytes: Bytes,
}

/// One write that an implementation wants durable. Writes become durable in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Persist {
    /// Term and vote, if they changed.
    pub hard_state: Option<HardState>,
    /// The present commit index. When a change of members becomes committed, an implementation
    /// should write this index even if there is nothing else to write. Otherwise this server could
    /// forget the index in a restart. By then, every other server that knew the index could have been
    /// removed.
    pub commit: LogIndex,
    /// A snapshot that replaces the state machine's state and the whole log. Its bytes were saved
    /// before the implementation learned of it.
    pub snapshot: Option<SnapshotMeta>,
    /// Entries to append, after the snapshot if there is one. They replace all entries of the log
    /// from the first new index on.
    pub entries: Option<LogSlice>,
}

/// A committed entry to apply.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Committed {
    /// The id of the entry.
    pub id: EntryId,
    /// The command, exactly as it was proposed. `None` for an entry that does not concern the state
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
    /// The implementation's own message. The peer's implementation gets it once its replica has the
    /// whole snapshot.
    pub message: Bytes,
}

/// The result of a read request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadOutcome {
    /// The read may be served as soon as the state machine has applied this index.
    At(LogIndex),
    /// The read will never be served. The client may ask again.
    Lost,
}

/// Why an implementation refused a request. The request has had no effect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// Only the leader can serve the request.
    NotLeader {
        /// The leader, if known.
        leader: Option<NodeId>,
    },
    /// Another change of members may be under way.
    ChangePending,
    /// The implementation serves reads only through the log. So the replica proposes the read as a
    /// command, and answers it when the command is applied.
    ThroughLog,
    /// Another reason, as text.
    Other(String),
}

/// Everything that an implementation wants done at one moment. The caller owns the buffers and
/// reuses them.
#[derive(Clone, Debug, Default)]
pub struct Outputs {
    /// Messages that may leave now, in order. An implementation that writes files itself calls
    /// [`send`](Self::send) instead. A message that it adds here directly waits for all file
    /// operations of the same call.
    pub sends: Vec<(NodeId, Bytes)>,
    /// For each message in `sends`, how many file operations came before it. Messages beyond the
    /// end of this list wait for all operations.
    sent_after: Vec<u64>,
    /// Messages that are true only once certain writes are durable, such as votes. They leave as
    /// soon as all writes handed out so far are durable, including those in `writes`.
    pub promises: Vec<(NodeId, Bytes)>,
    /// Snapshots to send.
    pub snapshots: Vec<SnapshotSend>,
    /// Writes, in order.
    pub writes: Vec<Persist>,
    /// Entries to apply, in order.
    pub committed: Vec<Committed>,
    /// Reads that were answered.
    pub reads: Vec<(RequestId, ReadOutcome)>,
    /// The rare moments that the implementation has come to.
    pub(crate) reached: Vec<&'static str>,
    /// Commands that were proposed earlier, and are refused now.
    pub(crate) refused: Vec<Bytes>,
    /// Changes of values, each with the position of its write in `writes`.
    pub(crate) values: Vec<(u64, String, Option<Bytes>)>,
}

impl Outputs {
    /// Sends a message at this moment: after the operations on [files](crate::fs) that are already
    /// done, and before any later ones.
    pub fn send(&mut self, to: NodeId, message: Bytes) {
        self.sent_after.resize(self.sends.len(), u64::MAX);
        self.sent_after.push(fs::simulated::count_operations());
        self.sends.push((to, message));
    }

    /// Says that the implementation has come to one of its [rare moments](Adapter::MOMENTS).
    pub fn reached(&mut self, moment: &'static str) {
        self.reached.push(moment);
    }

    /// Refuses a command that was [proposed](Adapter::propose) earlier: that proposal was not appended,
    /// and never will be. Its client learns this at once, instead of timing out.
    pub fn refuse(&mut self, command: Bytes) {
        self.refused.push(command);
    }

    /// Makes the next write that is added to `writes` also set a named value, or with `None` remove it.
    /// The durable values come back in [`Adapter::start_with_store`].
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

    /// Whether there is nothing to do.
    #[inline]
    pub fn is_empty(&self) -> bool {
        let Self { sends, promises, snapshots, writes, committed, reads, .. } = self;
        sends.is_empty()
            && promises.is_empty()
            && snapshots.is_empty()
            && writes.is_empty()
            && committed.is_empty()
            && reads.is_empty()
    }
}

/// A Raft implementation, as a [`Replica`](crate::Replica) drives it.
///
/// For each input, the replica calls these functions, in this order:
///
/// 1. [`advance`](Self::advance), if a tick has passed.
/// 2. The function for the input: [`step`](Self::step) for a message, [`propose`](Self::propose) or
///    [`read`](Self::read) for a request, [`persisted`](Self::persisted) for a write that is durable
///    now.
/// 3. [`set_election_timeout`](Self::set_election_timeout), if the implementation wants one, and
///    [`drain`](Self::drain). Both are repeated until there are no more outputs.
///
/// The same calls must always lead to the same behaviour. This includes election timeouts. Either
/// the implementation says when it [wants a timeout](Self::wants_election_timeout), and gets it
/// from the replica. Or it [generates timeouts itself](Self::DRAWS), with a generator that starts
/// from [`Boot::seed`].
///
/// # New versions of messages
///
/// A cluster is upgraded one server at a time. So a new version of an implementation reads the
/// messages of the previous version too. It writes such messages until all members can read its
/// own:
///
/// 1. Read both versions, and write the old one.
/// 2. Raise [`StateMachine::FORMAT`](crate::StateMachine::FORMAT), for example to 3, even if
///    commands stay as they are. A member that announces 3 can read the new messages.
/// 3. Write the new version as soon as [`use_format`](Self::use_format) is called with 3 or more.
///    For an implementation that is used with several state machines, make that number a setting.
///
/// To test this, call `Harness::upgraded_to` with a [`Replica`](crate::Replica) that
/// [announces](crate::Replica::announcing) its formats.
///
/// # Example
///
/// `Harness::adapter::<LoneVoter>()` tests this one, in clusters of one voter.
///
/// ```
#[doc = include_str!("../doc/adapter.rs")]
/// ```
pub trait Adapter: Sized + 'static {
    // What the implementation declares about itself.

    /// The implementation's name on the command line and in traces.
    const NAME: &'static str;

    /// Whether the implementation generates random numbers itself, and so needs a
    /// [seed](Boot::seed).
    const DRAWS: bool = false;

    /// Whether entries that were handed out may be applied [later](crate::Tuning::max_busy_ticks), when the
    /// implementation has handled other inputs. Then a change of members must not take effect before
    /// [`apply_change`](Self::apply_change).
    const APPLIES_LATER: bool = false;

    /// Whether one call of [`drain`](Self::drain) hands out everything that there is, and a new election
    /// timeout adds nothing. Then the replica does not ask again after it has only sent messages.
    const DRAINS_AT_ONCE: bool = false;

    /// Rare moments of the implementation's own code, such as "a leader left a joint configuration". It
    /// [says](Outputs::reached) when it comes to one. A test in which no run does fails, as with a check
    /// that was never exercised.
    const MOMENTS: &'static [&'static str] = &[];

    /// Where the implementation's design differs from etcd's. The checks take this into account. An
    /// adapter for several implementations gets [the name](Boot::program) of one of them.
    fn semantics(_program: &str) -> Semantics {
        Semantics {
            removed_leader_stays: Self::REMOVED_LEADER_STAYS,
            steps_down_as_etcd: Self::GIVES_UP_AS_ETCD,
            deviations: Semantics::of_constants(Self::GIVES_UP_AS_ETCD),
            ..Semantics::default()
        }
    }

    /// The faults of a minority that do not keep the other servers from serving clients. Some random
    /// runs end with one of these faults. Tests with a log store or a state machine of your own
    /// ignore this. The argument is as for [`semantics`](Self::semantics).
    fn endures(_program: &str) -> BTreeSet<LastingFault> {
        BTreeSet::new()
    }

    /// What the implementation demands of its clusters. The argument is as for
    /// [`semantics`](Self::semantics).
    fn setup(_program: &str) -> Setup {
        Setup::default()
    }

    /// Declares anything else. The declaration comes filled with what the items above say. The first
    /// argument is as for [`semantics`](Self::semantics).
    fn declare(_program: &str, _declaration: &mut Declaration) {}

    // Start and time.

    /// Starts from what was recovered from the disk.
    ///
    /// # Errors
    /// When the settings or the recovered state are invalid. The error says why, and the process
    /// halts.
    fn start(boot: &Boot, recovered: Recovered) -> Result<Self, String>;

    /// Like [`start`](Self::start), for an implementation that [stores](Outputs::store) values of its own.
    ///
    /// # Errors
    /// As for `start`.
    fn start_with_store(boot: &Boot, recovered: Recovered, _store: Values) -> Result<Self, String> {
        Self::start(boot, recovered)
    }

    /// Lets `ticks` ticks pass, at least one. After a pause of the process, there may be more ticks
    /// than [`ticks_until_timeout`](Self::ticks_until_timeout) has returned. If a timer has expired
    /// several times by then, it should fire only once: one heartbeat, one election. But a leader
    /// that serves reads under a lease must count all ticks, or its lease lasts too long.
    fn advance(&mut self, ticks: u64);

    /// The number of ticks until the next timer fires, at least one. `None`: no timer will fire.
    /// `Some(1)` is always correct, but makes runs slower.
    fn ticks_until_timeout(&self) -> Option<u64> {
        Some(1)
    }

    /// Whether the election timer was reset since the last
    /// [`set_election_timeout`](Self::set_election_timeout).
    fn wants_election_timeout(&self) -> bool {
        false
    }

    /// Supplies the election timeout, in ticks from the timer's reset.
    fn set_election_timeout(&mut self, _ticks: u64) {}

    // Messages of peers.

    /// Handles a message of a peer. A message that installs a snapshot is invalid here: it comes
    /// through [`install_snapshot`](Self::install_snapshot).
    ///
    /// # Errors
    /// When the message is invalid. The error says why. Nothing has changed then.
    fn step(&mut self, from: NodeId, bytes: &[u8]) -> Result<(), String>;

    /// Whether a correct peer can have sent the message that was [refused](Self::step) last. If
    /// not, the simulator reports a violation. Otherwise the refusal has the same effect as a lost
    /// message.
    fn excuses_peer(&self) -> bool {
        true
    }

    /// Whether the message that was [refused](Self::step) last proves that this server has lost
    /// entries that it had acknowledged.
    fn has_lost_entries(&self) -> bool {
        false
    }

    /// Tells the implementation that all members can read this format of the state machine. So they
    /// can also read the [messages](Adapter#new-versions-of-messages) that were introduced with
    /// this format. A replica that [announces](crate::Replica::announcing) its formats calls this
    /// repeatedly. The format starts at 1, and never decreases while the process runs.
    fn use_format(&mut self, _format: u8) {}

    // Requests of clients.

    /// Appends a command to the log. If the command is committed, it will be applied. If it is
    /// lost, this is not reported.
    ///
    /// # Errors
    /// When the command was not appended and never will be.
    fn propose(&mut self, command: Bytes) -> Result<(), Refusal>;

    /// [Proposes](Self::propose) a command to the leader, even if that is another server. The
    /// command may be lost, or appended twice.
    ///
    /// # Errors
    /// When no leader is known, or when only the leader itself can propose.
    fn pass_on(&mut self, command: Bytes) -> Result<(), Refusal> {
        self.propose(command)
    }

    /// Asks for an index at which a linearizable read may be served. An implementation without such
    /// reads does not implement this function. Its reads then go [through the
    /// log](Refusal::ThroughLog), as commands do.
    ///
    /// # Errors
    /// When this server cannot find such an index.
    fn read(&mut self, _id: RequestId) -> Result<(), Refusal> {
        Err(Refusal::ThroughLog)
    }

    // Requests of operators.

    /// Starts an election.
    ///
    /// # Errors
    /// When this server cannot start an election now.
    fn campaign(&mut self) -> Result<(), Refusal> {
        Err(Refusal::Other(format!("{} campaigns only when its timer says so", Self::NAME)))
    }

    /// Hands the leadership over to another server.
    ///
    /// # Errors
    /// When this server does not lead, or the other server cannot take over.
    fn transfer(&mut self, _to: NodeId) -> Result<(), Refusal> {
        Err(Refusal::Other(format!("{} cannot hand its leadership over", Self::NAME)))
    }

    /// Forgets who leads, without leaving the term. An operator asks for this when the leader is
    /// believed to be dead. A quorum of servers that have forgotten the leader can elect another
    /// one at once. The leader may still be alive, so refuse this if it may hold a lease.
    ///
    /// # Errors
    /// When this server leads, knows no leader, or must not forget it.
    fn forget_leader(&mut self) -> Result<(), Refusal> {
        Err(Refusal::Other(format!("{} cannot forget its leader", Self::NAME)))
    }

    /// Tells a leader that `peer` could not be reached. The last messages to `peer` are probably
    /// lost.
    ///
    /// # Errors
    /// When the report changes nothing, for example because this server does not lead.
    fn report_unreachable(&mut self, _peer: NodeId) -> Result<(), Refusal> {
        Err(Refusal::Other(format!("{} needs no reports about the network", Self::NAME)))
    }

    // Membership changes.

    /// Appends a change of members to the log (§4). It takes effect either at once or in
    /// [`apply_change`](Self::apply_change), as [`Semantics::configuration`] declares.
    ///
    /// # Errors
    /// When the change was not appended and never will be. An implementation whose members never
    /// change always returns an error.
    fn propose_change(&mut self, _change: ConfChange) -> Result<(), Refusal> {
        Err(Refusal::Other(format!("the members of {} never change", Self::NAME)))
    }

    /// Applies the entry `id`, which was handed out without a command. If it is a change of members
    /// that is not in effect yet, it takes effect now. Returns whether the entry is a change that
    /// is now in effect. If a change does not fit the present configuration, all servers skip it,
    /// and the result is `false`.
    ///
    /// # Errors
    /// When the implementation cannot tell whether the change is in effect. Other servers may have
    /// applied the change, so the replica halts. The error says why.
    fn apply_change(&mut self, _id: EntryId) -> Result<bool, String> {
        Ok(false)
    }

    /// The [`context`](ConfChange::context) of the change that was [applied](Self::apply_change)
    /// last, for the state machine.
    fn change_context(&self) -> Bytes {
        Bytes::new()
    }

    // Outputs, and what became of them.

    /// Moves all pending outputs to the end of `outputs`.
    fn drain(&mut self, outputs: &mut Outputs);

    /// Tells the implementation that the next write is durable. Called once for each write, in
    /// order. If the write contains a snapshot, the state machine already has the snapshot's state.
    fn persisted(&mut self);

    /// Tells the implementation that the state machine has applied the entries up to `index`. This is
    /// not called for a state that came from a snapshot.
    fn applied(&mut self, _index: LogIndex) {}

    // Snapshots.

    /// Handles the message that came with a snapshot of everything up to `last`. The bytes of the
    /// snapshot are already durable here. To install the snapshot, the implementation hands out a
    /// write that contains it. If it does not, the replica discards the snapshot.
    ///
    /// # Errors
    /// When the message is invalid or belongs to another snapshot. The error says why. Nothing has
    /// changed then.
    fn install_snapshot(&mut self, _from: NodeId, last: EntryId, _message: &[u8]) -> Result<(), String> {
        Err(format!("a snapshot of {last}, which {} has no use for", Self::NAME))
    }

    /// Whether a later write may still install the snapshot that was
    /// [offered](Self::install_snapshot). As long as this is possible, the replica keeps the
    /// snapshot's bytes.
    fn may_install_snapshot(&self) -> bool {
        false
    }

    /// The members of the cluster as of the last applied entry: those that a snapshot taken now
    /// would contain. `None` for an implementation that has no snapshots and whose members never
    /// change. Then the replica takes no snapshots, even if
    /// [`wants_snapshot`](Self::wants_snapshot) returns `true`, and never calls
    /// `snapshot_available`, `compact` and `report_snapshot`.
    fn configuration(&self) -> Option<Configuration> {
        None
    }

    /// See [`Process::configuration_in_force`](crate::Process::configuration_in_force).
    fn configuration_in_force(&self) -> Option<Configuration> {
        None
    }

    /// Why the replica must take no snapshots, even if there is a [`configuration`](Self::configuration).
    fn lacks_snapshots(&self) -> Option<&'static str> {
        None
    }

    /// An operator asks for a snapshot. An implementation that takes its snapshots by itself answers here.
    /// With `None`, the replica takes it.
    fn take_own_snapshot(&mut self) -> Option<Result<(), Refusal>> {
        None
    }

    /// Whether a follower needs a snapshot but cannot use the latest one, for example because that
    /// snapshot does not list the follower as a member. The replica then takes a new snapshot ahead
    /// of time.
    fn wants_snapshot(&self) -> bool {
        false
    }

    /// Tells the implementation that a new snapshot is durable and may be sent. It covers
    /// everything up to `snapshot.last`, which is already applied.
    fn snapshot_available(&mut self, _snapshot: SnapshotMeta) {}

    /// Tells the implementation that it may remove the entries up to `to` from memory. An available
    /// snapshot covers them.
    fn compact(&mut self, _to: LogIndex) {}

    /// Tells the implementation that sending a snapshot to `peer` has ended. The report may come
    /// late, when the implementation no longer leads.
    fn report_snapshot(&mut self, _peer: NodeId, _outcome: SnapshotOutcome) {}

    // What the checks and model checking see.

    /// The state in memory, for the checks. The replica itself sets `applied` and `machine_digest`.
    ///
    /// Memory may be ahead of the disk, but never behind it: a write that was handed out is visible
    /// here at once. `commit` is the implementation's own commit index, even if it covers entries
    /// that are not durable here yet.
    fn observe(&self) -> Observation;

    /// A digest of the state machine that the implementation has beside the replica's, as of the last
    /// entry that was [applied](Self::applied); 0 if it has none.
    fn own_state(&self) -> u128 {
        0
    }

    /// A copy for [`Process::fork`](crate::Process::fork). `None` if there is none.
    fn fork(&self) -> Option<Self> {
        None
    }

    /// A digest of everything that decides what the implementation does next. It becomes part of a
    /// run's hash, so that a difference between two runs is noticed soon.
    fn digest(&self) -> u128 {
        0
    }

    /// Adds everything that decides what the implementation does from now on, for [exhaustive
    /// searches](crate::Process::hash_state). Returns `false` if the implementation cannot say this,
    /// which is the default, or not at this moment.
    ///
    /// If `Debug` shows all fields, `state.add(&format!("{self:?}"))` is enough.
    fn hash_state(&self, _state: &mut StateHasher) -> bool {
        false
    }

    /// The whole log as it is in memory. After each start, a check compares it with the log on the
    /// disk. `None` if the implementation cannot show its log; then nothing is compared. An
    /// implementation that writes its log itself has to show it.
    fn log(&self) -> Option<LogSlice> {
        None
    }

    /// The id of the entry before the first one of the [log](Self::log), and the entries after
    /// `index`. If the log begins later, all its entries are returned. This function is called for
    /// each change of the log while a trace is kept. So an implementation with a long log should
    /// copy only the entries after `index`.
    fn log_behind(&self, index: LogIndex) -> Option<(EntryId, LogSlice)> {
        self.log().map(|log| part_behind(&log, index))
    }

    /// See [`Process::preemption`](crate::Process::preemption). Orders are carried out in
    /// [`drain`](Self::drain).
    #[doc(hidden)]
    fn preemption(&mut self) -> Option<&mut Preemption> {
        None
    }

    // How messages are shown.

    /// Describes a message. `None` if these bytes are not a message. This function is called for
    /// every message, so it must be cheap. If decoding takes long, use
    /// [`Recent`](crate::message::Recent).
    fn describe(bytes: &[u8]) -> Option<Description>;

    /// Renders a message as one line, which begins with its kind and uses the paper's names.
    /// `command` renders the commands in the message, because only the state machine can read them.
    /// [`message::render`](crate::message::render) does all this for messages that serde can
    /// encode.
    fn render(bytes: &[u8], _command: &dyn Fn(&[u8]) -> String) -> String {
        match Self::describe(bytes) {
            Some(Description { kind, term, promise: _ }) => format!("{kind} {term}"),
            None => format!("({} bytes)", bytes.len()),
        }
    }

    // Older ways to declare fields of `Semantics`.

    /// The value of [`Semantics::removed_leader_stays`], unless [`semantics`](Self::semantics) is
    /// overridden. `false` means that [`Tuning::removed_leader_stays`](crate::Tuning::removed_leader_stays) decides.
    #[doc(hidden)]
    const REMOVED_LEADER_STAYS: bool = false;

    /// The value of [`Semantics::steps_down_as_etcd`], unless [`semantics`](Self::semantics) is
    /// overridden.
    #[doc(hidden)]
    const GIVES_UP_AS_ETCD: bool = false;
}
