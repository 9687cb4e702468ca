//! The trait that an openraft application implements in order to run in the simulator.

use std::{
    collections::{BTreeMap, BTreeSet},
    future::Future,
    io,
    io::Cursor,
};

use bytes::Bytes;
use openraft::{
    Config, Raft, RaftNetworkFactory,
    network::NetSnapshot,
    storage::{RaftLogStorage, RaftStateMachine},
};
use wavetank_process::{Declaration, LastingFault, Outcome, RequestId};

use crate::{network::Network, types::Types};

/// An application built on openraft. It provides the storage, state machine and network, and
/// handles client requests.
///
/// The application accesses files through [`wavetank_process::fs`]. Each server has its own disk.
pub trait Application: Sized + 'static {
    /// The application's name on the command line and in traces.
    const NAME: &'static str;

    /// The application's openraft type configuration.
    type Types: Types;
    /// The application's log store.
    type Log: RaftLogStorage<Self::Types>;
    /// The application's state machine. Clones refer to the same state machine.
    type Machine: RaftStateMachine<Self::Types, SnapshotData = Cursor<Vec<u8>>> + Clone;
    /// The application's network. This is either [`Network`] or a custom type that wraps a
    /// `Network`.
    type Network: RaftNetworkFactory<Self::Types, Network: NetSnapshot<Self::Types, SnapshotData = Cursor<Vec<u8>>>>;

    /// Opens the files that an earlier incarnation left on the server's disk, or creates new ones.
    ///
    /// # Errors
    /// Returns an error if the files cannot be opened, which halts the process. This must not
    /// happen while the disk is healthy.
    fn open() -> io::Result<(Self::Log, Self::Machine)>;

    /// Creates the application's network on top of `network`, which connects it to the other
    /// servers.
    fn network(network: Network<Self::Types>) -> Self::Network;

    /// Adjusts openraft's settings. Settings that are common to Raft implementations are chosen by
    /// the run. All others start at openraft's defaults.
    fn configure(_config: &mut Config) {}

    /// Returns the faults that the application tolerates: if they affect only a minority, the other
    /// servers keep serving clients. Some random runs end with one of these faults still active.
    fn endures() -> BTreeSet<LastingFault> {
        BTreeSet::new()
    }

    /// Declares any additional properties, such as coverage points. The declaration is pre-filled
    /// from the items above.
    fn declare(_declaration: &mut Declaration) {}

    /// Handles a client request, as one of the application's request handlers would. Returns `None`
    /// if the application cannot tell whether the request took effect or may still take effect.
    fn serve(
        raft: Raft<Self::Types, Self::Machine>,
        machine: Self::Machine,
        id: RequestId,
        request: Bytes,
    ) -> impl Future<Output = Option<Outcome>> + Send;

    /// Returns a digest of the state machine's entire state. The digest must be the same on all
    /// servers that have applied the same entries.
    fn digest(machine: &Self::Machine) -> u128;

    /// Returns the state machine's contents in human-readable form. See
    /// [`StateMachine::contents`](wavetank_process::StateMachine::contents).
    fn contents(_machine: &Self::Machine) -> BTreeMap<String, String> {
        BTreeMap::new()
    }
}
