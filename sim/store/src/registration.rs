//! Identifiers that are registered once and never change: one for the cluster, and one for each
//! member's data directory.
//!
//! Servers compare these with the identifiers stored in their data directories. This lets a server
//! detect a directory that belongs to a different cluster, or an empty directory for a member id
//! that was used before.
//!
//! A registration is an ordinary [session](crate), so it does not need its own format. Its client
//! makes a single no-op request whose start number is the identifier to register. The first
//! registration therefore wins, and later ones are [`stale`](crate::stale).

use std::collections::BTreeMap;

use bytes::Bytes;
use linearizability::specifications::key_value::Command;
use wavetank_process::{ClientId, RequestId, raft_core::NodeId};

use crate::{Kv, clients, request::Request};

/// The object that a registered identifier belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Registered {
    /// The cluster.
    Cluster,
    /// The data directory of the given member.
    Folder(NodeId),
}

/// The client that registers the number. No server acts as a [client](crate::client_of) with such
/// an id.
fn client(of: Registered) -> ClientId {
    match of {
        Registered::Cluster => ClientId(0),
        Registered::Folder(member) => ClientId(member.number()),
    }
}

/// Creates a request that registers `number`, which must not be 0. The request uses format 2, so
/// all members must support that format.
pub fn registration(of: Registered, number: u64) -> (RequestId, Bytes) {
    let nothing = Request::Command(Command::PutAll { values: BTreeMap::new() });
    (RequestId { client: client(of), sequence: 1 }, nothing.encode_of_start(number))
}

impl Kv {
    /// Returns the registered identifier, if any.
    pub fn registered(&self, of: Registered) -> Option<u64> {
        self.sessions.get(&client(of)).map(|session| session.start)
    }

    /// Returns `true` if this member has registered its data directory, or has made a request in
    /// any incarnation. Incarnations are counted from 1.
    pub fn knows(&self, member: NodeId) -> bool {
        self.registered(Registered::Folder(member)).is_some() || self.knows_later_start(member, 0, 0)
    }

    /// Returns `true` if this member has made a request after a later start than the one identified
    /// by `incarnation` and the start number `start`. If so, the member's data directory is an
    /// outdated copy.
    pub fn knows_later_start(&self, member: NodeId, incarnation: u64, start: u64) -> bool {
        let Some(first) = clients::client_of(member, incarnation, 0) else { return false };
        let mut later = self.sessions.range(first..=*clients::all_of(member).end());
        later.any(|(client, session)| {
            clients::incarnation_of(first) < clients::incarnation_of(*client)
                || ![0, start].contains(&session.start)
        })
    }
}
