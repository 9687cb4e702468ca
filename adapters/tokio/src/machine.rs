//! The state machines that a [`Store`](crate::Store) can contain.

use std::{any::type_name, collections::BTreeMap};

use bytes::Bytes;
use serde::{Serialize, de::DeserializeOwned};
use wavetank_process::{RequestId, StateMachine};
use wavetank_store::Kv;

use crate::state::State;

/// Your own state machine, for [`Store::open_with`](crate::Store::open_with). It lives in memory. After a
/// restart, the store restores it from the latest snapshot.
///
/// Clients generate its commands with `wavetank::Commands`. See the guide in `docs/application.md`.
pub trait Machine: Default + Send + 'static {
    /// The type of the clients' commands.
    type Command: DeserializeOwned;
    /// The type of the replies.
    type Reply: Serialize;

    /// Applies a committed command.
    fn apply(&mut self, command: Self::Command) -> Self::Reply;

    /// Returns everything that must be equal on all replicas that have applied the same commands.
    fn state(&self) -> State;

    /// Serializes the state.
    fn snapshot(&self) -> Vec<u8>;

    /// Replaces the state with that of a [`snapshot`](Self::snapshot).
    fn restore(&mut self, snapshot: &[u8]);
}

/// What a store needs of its state machine.
pub(crate) trait Hosted: Send {
    fn apply(&mut self, id: RequestId, command: &[u8]) -> Bytes;
    fn query(&mut self, query: &[u8]) -> Bytes;
    fn digest(&self) -> u128;
    fn contents(&self) -> BTreeMap<String, String>;
    fn snapshot(&self) -> Bytes;
    fn restore(&mut self, snapshot: &[u8]) -> Result<(), String>;
}

impl Hosted for Kv {
    fn apply(&mut self, id: RequestId, command: &[u8]) -> Bytes {
        if Self::is_query(command) {
            Hosted::query(self, command)
        } else {
            StateMachine::apply(self, id, command)
        }
    }

    fn query(&mut self, query: &[u8]) -> Bytes {
        StateMachine::query(self, query)
    }

    fn digest(&self) -> u128 {
        StateMachine::digest(self)
    }

    fn contents(&self) -> BTreeMap<String, String> {
        StateMachine::contents(self)
    }

    fn snapshot(&self) -> Bytes {
        StateMachine::snapshot(self)
    }

    fn restore(&mut self, snapshot: &[u8]) -> Result<(), String> {
        StateMachine::restore(self, snapshot).map_err(|error| error.to_string())
    }
}

/// A user's state machine.
pub(crate) struct Own<M> {
    machine: M,
    /// Its state after the last change. The checks ask for it after every event.
    state: State,
}

impl<M: Machine> Own<M> {
    pub(crate) fn new() -> Self {
        let machine = M::default();
        Self { state: machine.state(), machine }
    }
}

impl<M: Machine> Hosted for Own<M> {
    fn apply(&mut self, _id: RequestId, command: &[u8]) -> Bytes {
        self.query(command)
    }

    /// A machine has one kind of command. If a read changes it, the replicas differ.
    fn query(&mut self, command: &[u8]) -> Bytes {
        let command = serde_json::from_slice(command).unwrap_or_else(|error| {
            let expected = type_name::<M::Command>();
            let sent = command.escape_ascii();
            panic!("the state machine takes a {expected}, but a client sent `{sent}`: {error}")
        });
        let reply = serde_json::to_vec(&self.machine.apply(command));
        self.state = self.machine.state();
        reply.unwrap_or_else(|error| panic!("cannot serialize a reply as JSON: {error}")).into()
    }

    fn digest(&self) -> u128 {
        self.state.digest()
    }

    fn contents(&self) -> BTreeMap<String, String> {
        self.state.parts()
    }

    fn snapshot(&self) -> Bytes {
        self.machine.snapshot().into()
    }

    fn restore(&mut self, snapshot: &[u8]) -> Result<(), String> {
        self.machine.restore(snapshot);
        self.state = self.machine.state();
        Ok(())
    }
}

/// Takes the place of a state machine that is outside the store.
pub(crate) struct Absent;

const ABSENT: &str = "this store has no state machine: open it with `Store::open` or `Store::open_with`";

impl Hosted for Absent {
    fn apply(&mut self, _id: RequestId, _command: &[u8]) -> Bytes {
        panic!("{ABSENT}")
    }

    fn query(&mut self, _query: &[u8]) -> Bytes {
        panic!("{ABSENT}")
    }

    fn digest(&self) -> u128 {
        0
    }

    fn contents(&self) -> BTreeMap<String, String> {
        BTreeMap::new()
    }

    fn snapshot(&self) -> Bytes {
        panic!("{ABSENT}")
    }

    fn restore(&mut self, _snapshot: &[u8]) -> Result<(), String> {
        Ok(())
    }
}
