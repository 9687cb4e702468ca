//! The trait that a tokio-based Raft implements to run in the simulator.

use std::{collections::BTreeSet, future::Future, io, time::Duration};

use bytes::Bytes;
use serde::{
    Serialize,
    de::{DeserializeOwned, IgnoredAny},
};
use wavetank_process::{
    Boot, Declaration, FollowerProgress, LastingFault, Observation, Outcome, Semantics, Setup,
    StateMachine as _,
    raft_core::{ConfChange, Configuration},
    request_in,
};
use wavetank_store::Kv;

use crate::{
    network::{Answer, Network, Receiver, Sender},
    read_back::ReadBack,
    view::LogView,
};

pub(crate) const NO_SUCH_REQUEST: &str = "a Raft on tokio has no such request";

/// The settings passed to a server when it starts.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The server's id, and the members of its cluster.
    pub boot: Boot,
    /// The leader's heartbeat interval.
    pub heartbeat: Duration,
    /// The minimum election timeout. The maximum is twice this value.
    pub election_timeout: Duration,
}

impl Settings {
    /// Returns the server's id.
    pub fn id(&self) -> u64 {
        self.boot.id.number()
    }

    /// Returns the cluster's initial voters. A server that is neither an initial voter nor a
    /// learner waits to be added.
    pub fn voters(&self) -> impl Iterator<Item = u64> {
        self.boot.voters.iter().map(|id| id.number())
    }
}

/// A Raft implementation built on tokio. This trait defines how servers start, which calls they
/// exchange, and what state they expose to the checks. A value of the implementing type is a
/// running server.
///
/// Methods that handle operator requests may wait until the request completes. A request only
/// counts as refused if the method returns an error before the server waits for any external event.
///
/// # Other designs
///
/// - If your Raft has no tasks of its own, spawn a task that drives it with a `tokio::time::interval`. A
///   `sleep` loop falls behind by one tick per iteration.
/// - If it has fixed timeouts, set `election_timeout_ticks` and `heartbeat_ticks` in the test's `FaultModel`
///   to match. One tick is 10 ms. If the timeouts are long, increase `storm_events` to make runs longer.
/// - If it stores its initial members in entry 1, write that entry with term 1 in `start`. Declare a
///   deviation from `term-by-election`, because term 1 then has no election.
/// - If it wraps commands in its own type, unwrap them before you pass them to `Content::Command` and
///   `Store::apply`. Implement `render_command` to make them readable in traces.
/// - If it passes only commands to its state machine, set `commit` in `observe` to the Raft's commit index.
///   Call `store.apply(index, None)` for each committed entry without a command, once the entries before it
///   are applied. Otherwise the store's snapshots end before your Raft's.
/// - If it hides a part of its state, see the documentation of `observe`.
///
/// # Your own storage
///
/// Implement `open` with your files in the folder `DISK`. It must not start threads, so load any data that
/// needs a thread in both `start` and `read_back`. To expose your entries, implement `log` instead of `view`.
/// If you have snapshots or membership changes, keep `view` and implement `LogView` for your storage. `Saved`
/// persists a single value in a file.
pub trait Application: Send + Sync + Sized + 'static {
    /// The application's name on the command line and in traces.
    const NAME: &'static str;

    /// Whether random runs request [membership changes](Self::propose_change).
    const MEMBERS_CHANGE: bool = false;

    /// Whether the Raft calls `block_in_place`. If set, its tasks run on a runtime with one worker
    /// thread. This mode is slower, and does not delay tasks that write files.
    const BLOCKS_IN_PLACE: bool = false;

    /// The server's persistent storage. Clones refer to the same storage.
    type Storage: Clone + Send + Sync + 'static;

    /// The type of the calls between servers, usually an enum with one variant per call. Use `()`
    /// with tonic.
    type Call: Serialize + DeserializeOwned + Send + 'static;

    /// Returns the ways in which the Raft's design differs from etcd's. The checks take these
    /// differences into account.
    fn semantics() -> Semantics {
        Semantics::default()
    }

    /// Returns the faults that the Raft tolerates on a minority of servers while the rest keep
    /// serving clients. Some random runs end with one of these faults.
    fn endures() -> BTreeSet<LastingFault> {
        BTreeSet::new()
    }

    /// Returns the Raft's requirements for a cluster, such as its size.
    fn setup() -> Setup {
        Setup::default()
    }

    /// Declares any other properties, such as coverage points. The declaration is already filled in
    /// from the items above.
    fn declare(_declaration: &mut Declaration) {}

    /// Returns the tonic RPCs that carry terms and promises. Unlisted RPCs still work, but the
    /// checks cannot inspect them. Each listed path is a coverage point, which some run must call.
    #[cfg(feature = "tonic")]
    fn rpcs() -> Vec<crate::grpc::Rpc> {
        Vec::new()
    }

    /// Opens the files that earlier incarnations left on the server's disk, or creates new ones.
    /// The storage can be a [`Store`](crate::Store) or your own files under [`DISK`](crate::DISK).
    ///
    /// This function must not start threads or wait for tasks, because it is called twice when a
    /// server starts, and the checks also call it to read the contents of a disk.
    ///
    /// # Errors
    /// Returns an error if the files cannot be opened. The process then halts.
    fn open(boot: &Boot) -> io::Result<Self::Storage>;

    /// Completes [`open`](Self::open) for the checks, if a part of the storage can only be read with
    /// tasks, timers or threads. The checks see the future's result instead of `opened`.
    ///
    /// The future runs on a copy of the disk, in a runtime that ends with it, so its result must be in
    /// memory. A server that starts has to read that part itself, in [`start`](Self::start).
    /// The future's clock shows one year after the start of the run, as if the server restarted then.
    fn read_back(_opened: &Self::Storage) -> Option<ReadBack<Self::Storage>> {
        None
    }

    /// Is called after the future of [`read_back`](Self::read_back) has succeeded, unless one of its tasks or
    /// threads has panicked.
    #[doc(hidden)] // Internal.
    fn after_read_back() {}

    /// Starts the server and all its tasks.
    ///
    /// # Errors
    /// Returns an error with the reason if the server cannot start. The process then halts.
    fn start(
        settings: Settings,
        storage: Self::Storage,
        network: Network<Self::Call>,
    ) -> impl Future<Output = Result<Self, String>> + Send;

    /// Handles a [call](Network::call) or a [message](Network::send) from another server. Returns
    /// `None` if there is no response.
    fn answer(&self, _call: Self::Call) -> impl Future<Output = Option<Answer>> + Send {
        async { None }
    }

    /// Serves a [stream](Network::open) opened by another server. Each stream runs in its own task.
    fn accept(
        &self,
        _sender: Sender<Self::Call>,
        _receiver: Receiver<Self::Call>,
    ) -> impl Future<Output = ()> + Send {
        async {}
    }

    /// Proposes a command and waits until it is applied. Use [`apply`](crate::apply) to compute the
    /// reply to the client. Returns `None` if the command may have taken effect, or may still do
    /// so.
    fn propose(&self, command: Bytes) -> impl Future<Output = Option<Outcome>> + Send;

    /// Serves a read-only command. By default, the command goes through the log. A Raft that
    /// supports reads without a log entry should wait until it is safe to serve the read, and then
    /// [apply](crate::apply) the command.
    fn read(&self, command: Bytes) -> impl Future<Output = Option<Outcome>> + Send {
        self.propose(command)
    }

    /// Starts an election.
    ///
    /// # Errors
    /// Returns an error if this server cannot currently start an election.
    fn campaign(&self) -> impl Future<Output = Result<(), String>> + Send {
        async { Err(format!("{} campaigns only when its timer says so", Self::NAME)) }
    }

    /// Transfers leadership to another server.
    ///
    /// # Errors
    /// Returns an error if this server is not the leader, or if the target cannot take over.
    fn transfer(&self, _to: u64) -> impl Future<Output = Result<(), String>> + Send {
        async { Err(format!("{} cannot hand its leadership over", Self::NAME)) }
    }

    /// Proposes a membership change. If you implement this, also set
    /// [`MEMBERS_CHANGE`](Self::MEMBERS_CHANGE). If your Raft expects the new set of members,
    /// compute it with [`apply_to`](ConfChange::apply_to).
    ///
    /// # Errors
    /// Returns an error if this server is not the leader, or if your Raft cannot make this kind of
    /// change.
    fn propose_change(&self, _change: ConfChange) -> impl Future<Output = Result<(), String>> + Send {
        async { Err(format!("the members of {} never change", Self::NAME)) }
    }

    /// Takes a snapshot when a scenario requests one. In random runs, the Raft takes snapshots on
    /// its own, as configured in `settings.boot.options.snapshots`.
    ///
    /// # Errors
    /// Returns an error if the server cannot currently take a snapshot.
    fn take_snapshot(&self) -> impl Future<Output = Result<(), String>> + Send {
        async { Err(format!("{} takes no snapshots on request", Self::NAME)) }
    }

    /// Removes the log entries covered by the latest snapshot, when a scenario requests it.
    ///
    /// # Errors
    /// Returns an error if there is no snapshot.
    fn compact(&self) -> impl Future<Output = Result<(), String>> + Send {
        async { Err(format!("{} does not compact its log on request", Self::NAME)) }
    }

    /// Reports that the connection to a peer is broken. Random runs do so for some of the links that they
    /// cut, and occasionally for a working one.
    ///
    /// # Errors
    /// Returns an error if the Raft has no use for this report.
    fn report_unreachable(&self, _peer: u64) -> Result<(), String> {
        Err(NO_SUCH_REQUEST.to_owned())
    }

    /// Returns the state that the checks inspect. Before the server has started, `server` is `None`
    /// and only the storage is available. All tasks and threads are paused during this call, so
    /// they must not hold a lock that it acquires.
    ///
    /// A server may restore its state machine after it starts, but must not respond to clients
    /// until it has done so. Report what it has applied so far.
    ///
    /// - If your Raft exposes neither its term nor its vote, report the stored values. A Raft that never
    ///   stores them has a bug. To work around it, call `save_vote` before sending any message with a new
    ///   term or vote.
    /// - If it returns its status only from an `async` function, add a getter that does not wait, such as a
    ///   `watch` channel that the Raft updates before it sends anything. A status that a task polls can be
    ///   stale, and cause false violations.
    /// - If it does not expose its role, add a getter, or infer the role from calls to your traits. A server
    ///   becomes a candidate when it sends `RequestVote`, and leader when it appends its first entry.
    /// - If it enters the candidate role before it starts an election, report `Follower` until it has voted
    ///   for itself in its current term.
    fn observe(storage: &Self::Storage, server: Option<&Self>) -> Observation;

    /// Returns a leader's match and next indexes for its followers, so that the checks can compare them.
    /// Like [`observe`](Self::observe), this is called while all tasks and threads are paused.
    fn progress(&self) -> Vec<FollowerProgress> {
        Vec::new()
    }

    /// Returns the members by which the server counts votes and replicas, so that the checks can compare them with
    /// its log. Return `None` while your Raft's view of its log differs from what the storage has.
    fn configuration_in_force(&self) -> Option<Configuration> {
        None
    }

    /// Returns a view of the log in the storage. For a [`Store`](crate::Store), return
    /// `Some(storage)`.
    fn view(_storage: &Self::Storage) -> Option<&dyn LogView> {
        None
    }

    /// Returns the term and command of each log entry, starting at index 1. Internal entries, such
    /// as no-ops, have no command. You can implement this instead of [`view`](Self::view) if the
    /// log has no snapshots or membership changes.
    fn log(_storage: &Self::Storage) -> Vec<(u64, Option<Bytes>)> {
        panic!("{} does not expose its log: implement `Application::view`", Self::NAME)
    }

    /// Renders a call for traces, without its kind and term. By default, all its fields are shown.
    fn render_call(_call: &Self::Call) -> Option<String> {
        None
    }

    /// Renders a command from the log as text. For unrecognized bytes, such as a command that the
    /// Raft has wrapped, only the length is shown.
    fn render_command(command: &[u8]) -> String {
        match request_in(command) {
            Some((id, command)) => {
                // The commands of a `Machine` are JSON, and those of the key-value store never are.
                let words = match serde_json::from_slice::<IgnoredAny>(command) {
                    Ok(_) => String::from_utf8_lossy(command).into_owned(),
                    Err(_) => Kv::render(command),
                };
                format!("{} #{} {words}", id.client, id.sequence)
            }
            None => format!("({} bytes)", command.len()),
        }
    }
}
