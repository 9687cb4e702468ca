//! Identifies the state of a cluster while [time is stopped](Cluster::stop_time).
//!
//! A [`State`] is a digest of everything that determines the cluster's future behavior and how the
//! checks will evaluate it. It excludes information about how the state was reached, such as event
//! numbers, the fingerprint and counters.
//!
//! For files that an auditor can read, the digest covers the decoded contents rather than the raw
//! bytes. Two logs with the same contents may have different bytes if one of them was written in
//! more steps.

use std::hash::Hash;

use wavetank_process::{StateHasher, raft_core::NodeId};

use super::{Cluster, Packet, Parcel, Unrecognised};
use crate::environment::{
    network::{Endpoint, InFlight},
    order::sorted_by_key,
};

/// A state of a cluster, as digests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct State {
    /// Everything except the messages in flight. If messages keep their order, these as well.
    pub rest: u128,
    /// The messages in flight, sorted.
    pub messages: Vec<u64>,
}

impl State {
    /// Whether everything that can happen after `other` can also happen after this state. This is so
    /// if the two differ only in messages that are in flight here and not there: these may never
    /// arrive.
    pub fn covers(&self, other: &Self) -> bool {
        let mut ours = self.messages.iter();
        self.rest == other.rest && other.messages.iter().all(|message| ours.any(|one| one == message))
    }
}

impl Cluster {
    /// The present state. `in_order` says whether the messages on each link keep their order. The states
    /// of `slow` servers, whose disks have not answered, are known from elsewhere.
    ///
    /// # Errors
    /// When a part of the cluster cannot be recognised.
    pub fn state(
        &self,
        in_order: bool,
        slow: &[(NodeId, u128)],
        state: &mut StateHasher,
    ) -> Result<State, Unrecognised> {
        // What was added before an error is not part of the next digest.
        self.try_state(in_order, slow, state).inspect_err(|_| _ = state.digest())
    }

    /// The state of a server and its disk.
    ///
    /// # Errors
    /// When it cannot be recognised.
    pub fn state_of(&self, server: NodeId, state: &mut StateHasher) -> Result<u128, Unrecognised> {
        let observed = &self.world.observed[server];
        self.simulated[server].digest(|server| {
            server.hash_state(state)?;
            server.disk.hash_contents(state, |file| observed.reads(file));
            Ok(state.digest())
        })
    }

    fn try_state(
        &self,
        in_order: bool,
        slow: &[(NodeId, u128)],
        state: &mut StateHasher,
    ) -> Result<State, Unrecognised> {
        // Each call of `digest` empties the hasher.
        let mut digests = Vec::with_capacity(3 * self.simulated.len());
        for observed in self.servers() {
            let known = slow.iter().find(|(server, _)| *server == observed.id);
            digests.push(Some(known.map_or_else(|| self.state_of(observed.id, state), |known| Ok(known.1))?));
            digests.extend(observed.digests_of_disk(state));
        }
        digests.hash(state);
        self.servers().iter().for_each(|observed| observed.hash_state(state));
        let world = &self.world;
        self.clients.iter().for_each(|simulated| simulated.client.hash_state(state));
        if let Some(server) = world.checker.mistaken_server() {
            return Err(Unrecognised::Busy(server));
        }
        world.checker.hash_state(state).map_err(Unrecognised::Check)?;
        if !world.recorder.hash_state(state) {
            return Err(Unrecognised::Recorder);
        }
        let rest = state.digest();
        let mut messages = world.network.in_flight().filter(|message| !message.held).collect::<Vec<_>>();
        if in_order {
            // They are in the order in which they were sent.
            let link =
                |from: Endpoint, to: Endpoint| u128::from(from.subject()) << 64 | u128::from(to.subject());
            messages = sorted_by_key(messages, |message| link(message.from, message.to));
        }
        let digests = messages.into_iter().map(|message| self.digest_of(message, state) as u64);
        let messages = digests.collect::<Vec<_>>();
        if in_order {
            (rest, messages).hash(state);
            return Ok(State { rest: state.digest(), messages: Vec::new() });
        }
        Ok(State { rest, messages: sorted_by_key(messages, |digest| (*digest).into()) })
    }

    /// A digest of a message, with everything that decides what its arrival leads to.
    pub fn digest_of(&self, message: &InFlight<Packet>, state: &mut StateHasher) -> u128 {
        let sender = message.from.server().and_then(|from| self.world.observed.of(from));
        let influences = sender.and_then(|sender| sender.contacts.influences_on_message(message.id.event));
        (message.from, message.to, influences).hash(state);
        match &message.payload.parcel {
            Parcel::Peer(bytes) => bytes.hash(state),
            Parcel::Typed(message) => message.hash(state),
            Parcel::Request { id, bytes } => (id, bytes).hash(state),
            Parcel::Reply { id, outcome: _ } => id.hash(state),
        }
        state.digest()
    }
}
