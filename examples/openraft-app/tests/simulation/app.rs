//! Runs the application in the simulator: how it opens its files, and how it serves a client.

use std::{
    hash::{DefaultHasher, Hash, Hasher},
    io,
    path::Path,
};

use bytes::Bytes;
use openraft::{
    Config, Raft, ReadPolicy,
    errors::{ClientWriteError, RaftError},
    storage::RaftStateMachine,
};
use openraft_app::{
    log_store::LogStore,
    state_machine::{Change, Request, Response, StateMachine},
};
use wavetank::{
    kv::{self, Command, Reply},
    process::{Outcome, RequestId, raft_core::NodeId},
};
use wavetank_openraft::{Application, Network, Runtime};

openraft::declare_raft_types!(
    /// The same types as in the real program, except for the runtime.
    pub Types:
        D = Request,
        R = Response,
        AsyncRuntime = Runtime,
);

pub struct App;

impl Application for App {
    const NAME: &'static str = "openraft-app";

    type Types = Types;
    type Log = LogStore<Types>;
    type Machine = StateMachine<Types>;
    type Network = Network<Types>;

    fn open() -> io::Result<(Self::Log, Self::Machine)> {
        let folder = Path::new("app");
        Ok((LogStore::open(folder)?, StateMachine::open(folder)?))
    }

    fn network(network: Network<Types>) -> Network<Types> {
        network
    }

    /// Otherwise a leader that loses entries in a power loss can give their ids to others.
    fn configure(config: &mut Config) {
        config.enable_leader_restore = Some(false);
    }

    async fn serve(
        raft: Raft<Types, Self::Machine>,
        machine: Self::Machine,
        id: RequestId,
        request: Bytes,
    ) -> Option<Outcome> {
        serve(raft, machine, id, request).await
    }

    fn digest(machine: &Self::Machine) -> u128 {
        let state = machine.state();
        let mut hasher = DefaultHasher::new();
        (state.revision, &state.values, &state.answered).hash(&mut hasher);
        hasher.finish().into()
    }
}

/// Serves a client as a handler of the real program does. Other tests wrap the state machine, so
/// its type is open.
pub async fn serve<M: RaftStateMachine<Types>>(
    raft: Raft<Types, M>,
    machine: StateMachine<Types>,
    id: RequestId,
    request: Bytes,
) -> Option<Outcome> {
    let (key, change) =
        match kv::decode(&request).expect("clients speak the language of the simulator's store") {
            Command::Get { key } => {
                return match raft.ensure_linearizable(ReadPolicy::ReadIndex).await {
                    Ok(_) => done(Reply::Value(machine.state().values.get(&key).cloned())),
                    Err(_) => Some(Outcome::Refused { leader: None }),
                };
            }
            Command::Put { key, value } => (key, Change::Put(value)),
            Command::Cas { key, expected, value } => (key, Change::Replace(expected, value)),
            Command::Append { key, value } => (key, Change::Append(value)),
            other => unreachable!("no client of the simulator asks to {other}"),
        };
    let request = Request { client: id.client.0, number: id.sequence, key, change: change.clone() };
    match raft.client_write(request).await {
        Ok(response) => done(reply(change, response.data)),
        Err(RaftError::APIError(ClientWriteError::ForwardToLeader(other))) => {
            Some(Outcome::Refused { leader: other.leader_id.and_then(NodeId::new) })
        }
        // The request may have had an effect, or may still have one.
        Err(_) => None,
    }
}

fn done(reply: Reply) -> Option<Outcome> {
    Some(Outcome::Done(kv::encode(&reply)))
}

fn reply(change: Change, Response(before): Response) -> Reply {
    match change {
        Change::Put(_) => Reply::Written,
        Change::Replace(expected, _) => Reply::CasResult { ok: before == expected, actual: before },
        Change::Append(_) => Reply::Appended,
    }
}
