//! The simulator's key-value store, built on openraft. Its storage follows the requirements in
//! openraft's documentation.

mod log_store;
mod state_machine;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt, io,
    path::Path,
};

use bytes::Bytes;
use openraft::{
    Config, Raft, ReadPolicy,
    errors::{ClientWriteError, ForwardToLeader, LinearizableReadError, RaftError},
};
use raft_core::NodeId;
use serde::{Deserialize, Serialize};
use wavetank_process::{ClientId, LastingFault, Outcome, RequestId, StateMachine as _};
use wavetank_store::Kv;

use crate::{application::Application, network::Network, runtime::Runtime};

pub use log_store::LogStore;
pub use state_machine::StateMachine;

openraft::declare_raft_types!(
    /// The openraft type configuration for the store.
    pub Types:
        D = Command,
        R = Reply,
        AsyncRuntime = Runtime,
);

/// A client command. It carries its request id so that a retry is not applied twice.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Command {
    client: ClientId,
    sequence: u64,
    bytes: Bytes,
}

impl Command {
    /// Creates a command that sets `key` to `value`. `number` distinguishes this request from
    /// others.
    pub fn put(number: u64, key: &str, value: &str) -> Self {
        let put = wavetank_store::Command::Put { key: key.to_owned(), value: value.to_owned() };
        Self { client: ClientId(number), sequence: 1, bytes: wavetank_store::encode(&put) }
    }
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} #{} {}", self.client, self.sequence, Kv::render(&self.bytes))
    }
}

/// The store's reply. It is empty for an entry without a command.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Reply(Bytes);

/// The key-value store application.
#[derive(Debug)]
pub struct Store;

impl Application for Store {
    const NAME: &'static str = "openraft";

    type Types = Types;
    type Log = LogStore;
    type Machine = StateMachine;
    type Network = Network<Types>;

    fn open() -> io::Result<(LogStore, StateMachine)> {
        let folder = Path::new("openraft");
        Ok((LogStore::open(folder)?, StateMachine::open(folder)))
    }

    fn network(network: Network<Types>) -> Network<Types> {
        network
    }

    /// A leader that restarts has to be elected again.
    fn configure(config: &mut Config) {
        config.enable_leader_restore = Some(false);
    }

    async fn serve(
        raft: Raft<Types, StateMachine>,
        machine: StateMachine,
        id: RequestId,
        request: Bytes,
    ) -> Option<Outcome> {
        if Kv::is_query(&request) {
            return match raft.ensure_linearizable(ReadPolicy::ReadIndex).await {
                Ok(_) => Some(Outcome::Done(machine.query(&request))),
                Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(other))) => {
                    Some(refused(&other))
                }
                Err(_) => Some(Outcome::Refused { leader: None }),
            };
        }
        let RequestId { client, sequence } = id;
        match raft.client_write(Command { client, sequence, bytes: request }).await {
            Ok(response) => Some(Outcome::Done(response.data.0)),
            Err(RaftError::APIError(ClientWriteError::ForwardToLeader(other))) => Some(refused(&other)),
            // The command may be in the log of some server.
            Err(_) => None,
        }
    }

    fn digest(machine: &StateMachine) -> u128 {
        machine.digest()
    }

    fn contents(machine: &StateMachine) -> BTreeMap<String, String> {
        machine.contents()
    }

    /// A leader that hears nobody leads on: <https://github.com/databendlabs/openraft/issues/2080>.
    fn endures() -> BTreeSet<LastingFault> {
        LastingFault::ALL.iter().copied().filter(|fault| *fault != LastingFault::Deaf).collect()
    }
}

fn refused(other: &ForwardToLeader<Types>) -> Outcome {
    Outcome::Refused { leader: other.leader_id.and_then(NodeId::new) }
}
