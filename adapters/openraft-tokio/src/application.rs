//! The trait that an application implements, and the types in its methods.

mod machine;

use std::{
    any::type_name,
    io::{self, Cursor},
};

use bytes::Bytes;
use openraft::{
    Config, Raft, RaftMetrics,
    alias::WatchReceiverOf,
    errors::{ClientWriteError, LinearizableReadError, RaftError},
    storage::{RaftLogStorage, RaftStateMachine},
};
use serde::{Serialize, de::DeserializeOwned};
use wavetank_tokio::{State, process::RequestId};

use crate::{
    connections::Connections,
    log_store::LogStore,
    shared::Shared,
    storage::Storage,
    types::{Types, from_json, to_json},
};

pub use machine::Watched;

/// An application on openraft. Implement this trait for a unit struct in your test.
pub trait Application: Sized + 'static {
    /// The application's name in reports.
    const NAME: &'static str;

    /// Whether the state machine keeps its state or its snapshots on the disk. If so, a server halts when it
    /// restarts without the effect of entries that its log has purged. By default, it then installs this
    /// crate's copy of the latest snapshot, which a state machine in memory needs.
    const IS_PERSISTENT: bool = false;

    /// Whether the checks [open your log store](Self::open_log) during all of its writes, instead of a sample.
    /// This finds a rarely missing sync in fewer seeds, but is slow for a database.
    const AUDITS_EVERY_WRITE: bool = false;

    /// The type that `declare_raft_types!` has declared.
    type Types: Types;

    /// The state machine.
    type Machine: RaftStateMachine<Self::Types, SnapshotData: SnapshotBytes<Self>>;

    /// Creates the state machine when a server starts. One that lives in memory starts empty, and then
    /// installs the server's latest snapshot. One with files opens them under [`DISK`](crate::DISK).
    ///
    /// # Errors
    /// Returns an error if the files cannot be opened. The server then halts.
    fn open() -> impl Future<Output = io::Result<Self::Machine>> + Send;

    /// Returns everything that must be equal on all replicas that have applied the same entries. It is called
    /// after each `apply` and `install_snapshot`. The checks compare the applied index and the membership
    /// separately. A test fails if the state never changes.
    fn state(machine: &Self::Machine) -> impl Future<Output = State> + Send;

    /// Handles a client's request. By default, each request is a command for `client_write`.
    ///
    /// # Errors
    /// `?` converts the errors of `client_write` and `ensure_linearizable`.
    fn serve(
        server: &Server<Self>,
        request: Request,
    ) -> impl Future<Output = Result<Reply, Unserved>> + Send {
        async move { Ok(Reply::new(&server.raft().client_write(request.decode()).await?.data)) }
    }

    /// Adjusts openraft's settings. The run has chosen the timeouts, the snapshot policy, the size of
    /// messages, and whether pre-votes are enabled. Do not change the timeouts or the snapshot policy.
    fn configure(_config: &mut Config) {}

    /// Opens your own log store, with its files under [`DISK`](crate::DISK), instead of the built-in one.
    /// Either return `built_in` unchanged, or drop it: it cannot be wrapped.
    ///
    /// The store may wait, start threads, and [share](crate::shared()) a database with the state machine. The
    /// checks also call this to read copies of the disk, so its threads must end when it is dropped.
    ///
    /// The checks read a copy at each restart, and during a sample of the writes: the first ones of each kind,
    /// and fewer of the later ones. They compare it with what the store has *confirmed*, by reporting it as
    /// durable. The file `store-N` records the confirmations of server N.
    ///
    /// - Everything that this function reads counts as confirmed, so it must sync the files that it reads.
    /// - A successful `save_vote` or flush confirms all earlier entries, unless a flush callback has reported
    ///   an error.
    /// - Entries appended after a truncation must not become durable before the truncation does.
    /// - The store must always recover the same data from the same files, because the results are cached.
    /// - While a copy is read, the clock shows one year after the start of the run, because some stores reject
    ///   files that are dated in the future.
    ///
    /// # Errors
    /// Returns an error if the files cannot be opened. The server then halts.
    fn open_log(
        built_in: LogStore<Self::Types>,
    ) -> impl Future<Output = io::Result<impl RaftLogStorage<Self::Types>>> + Send {
        async { Ok(built_in) }
    }
}

/// A running server of an application.
pub struct Server<A: Application> {
    pub(crate) raft: Raft<A::Types, Watched<A>>,
    pub(crate) metrics: WatchReceiverOf<A::Types, RaftMetrics<A::Types>>,
    pub(crate) storage: Storage,
    pub(crate) connections: Connections,
    pub(crate) shared: Shared,
}

impl<A: Application> Server<A> {
    /// Returns the server's Raft.
    pub fn raft(&self) -> &Raft<A::Types, Watched<A>> {
        &self.raft
    }

    /// Returns the value that [`shared`](crate::shared()) has created for this server. Read the state
    /// machine through such a handle, as your real handlers do.
    ///
    /// # Panics
    /// Panics if there is no value of this type.
    pub fn shared<T: Clone + 'static>(&self) -> T {
        self.shared.get().unwrap_or_else(|| {
            panic!(
                "the server has no shared `{}`. Create it with `shared` in `Application::open`",
                type_name::<T>()
            )
        })
    }
}

/// A client's request.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Request {
    /// The client, and the number of the request. A retry has the same id.
    pub id: RequestId,
    /// The request as the workload has encoded it.
    pub bytes: Bytes,
}

impl Request {
    /// Returns the value that `wavetank::Commands` has generated.
    ///
    /// # Panics
    /// Panics if that value is not a `T`.
    pub fn decode<T: DeserializeOwned>(&self) -> T {
        from_json(&self.bytes)
    }
}

/// The reply to a client, as its workload expects it.
#[derive(Clone, Debug)]
pub struct Reply(pub Bytes);

impl Reply {
    /// Creates a reply for `wavetank::Commands`.
    ///
    /// # Panics
    /// Panics if the value cannot be serialized as JSON.
    pub fn new(value: &impl Serialize) -> Self {
        Self(to_json(value))
    }
}

/// The reason why a request has no reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unserved {
    /// The request has had no effect and never will, so the client may send it to another server.
    Refused {
        /// The server that may be the leader.
        leader: Option<u64>,
    },
    /// The request may have taken effect, or may still do so. The client times out.
    Unknown,
}

impl<C: Types> From<RaftError<C, ClientWriteError<C>>> for Unserved {
    fn from(error: RaftError<C, ClientWriteError<C>>) -> Self {
        wavetank_tokio::explain_refusal(&error);
        // `forward_to_leader` also matches a discarded entry, which another leader may still commit.
        match error {
            RaftError::APIError(ClientWriteError::ForwardToLeader(to)) => {
                Self::Refused { leader: to.leader_id }
            }
            _ => Self::Unknown,
        }
    }
}

impl<C: Types> From<RaftError<C, LinearizableReadError<C>>> for Unserved {
    fn from(error: RaftError<C, LinearizableReadError<C>>) -> Self {
        wavetank_tokio::explain_refusal(&error);
        Self::Refused { leader: error.forward_to_leader().and_then(|to| to.leader_id) }
    }
}

/// Converts the `SnapshotData` of application `A` for the simulated network and disk. If yours is not one of
/// the types below, implement this the way your transport sends it.
pub trait SnapshotBytes<A>: Sized {
    /// Serializes the data.
    fn into_bytes(self) -> impl Future<Output = io::Result<Vec<u8>>> + Send;

    /// Restores the data, ready for `install_snapshot`.
    fn from_bytes(bytes: Vec<u8>) -> impl Future<Output = io::Result<Self>> + Send;
}

impl<A> SnapshotBytes<A> for Vec<u8> {
    async fn into_bytes(self) -> io::Result<Vec<u8>> {
        Ok(self)
    }

    async fn from_bytes(bytes: Vec<u8>) -> io::Result<Self> {
        Ok(bytes)
    }
}

impl<A> SnapshotBytes<A> for Cursor<Vec<u8>> {
    async fn into_bytes(self) -> io::Result<Vec<u8>> {
        Ok(self.into_inner())
    }

    async fn from_bytes(bytes: Vec<u8>) -> io::Result<Self> {
        Ok(Self::new(bytes))
    }
}
