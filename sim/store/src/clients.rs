//! Client ids for servers, which make requests on behalf of the clients connected to them.
//!
//! A client has one request in flight at a time, but a server may have several, so a server acts as
//! several clients. Each of these client ids contains the server's id and the number of times it
//! has started before. This has two consequences:
//!
//! - An id is never reused.
//! - The sessions of a server's earlier incarnations end when the first command from its next
//!   incarnation is applied. Because this is driven by the log, it happens at the same index on
//!   every replica and does not need a clock.

use std::ops::RangeInclusive;

use wavetank_process::{ClientId, raft_core::NodeId};

/// The number of bits that distinguish a server's clients.
const SLOT_BITS: u32 = 16;
/// The number of bits for how often the server has started before.
const INCARNATION_BITS: u32 = 24;

/// Returns the client id that a server uses for the given incarnation and slot. Returns `None` if
/// any of the numbers is too large to fit in the id.
pub fn client_of(server: NodeId, incarnation: u64, slot: u16) -> Option<ClientId> {
    let fits =
        server.number() < 1 << (64 - INCARNATION_BITS - SLOT_BITS) && incarnation < 1 << INCARNATION_BITS;
    let id =
        || server.number() << (INCARNATION_BITS + SLOT_BITS) | incarnation << SLOT_BITS | u64::from(slot);
    fits.then(id).map(ClientId)
}

/// Returns the server that uses this client id, or `None` if the client is not a server.
pub fn server_of(client: ClientId) -> Option<NodeId> {
    NodeId::new(client.0 >> (INCARNATION_BITS + SLOT_BITS))
}

/// The server and the incarnation for which a client asks, as one number. It grows with each
/// incarnation of that server.
pub(crate) fn incarnation_of(client: ClientId) -> u64 {
    client.0 >> SLOT_BITS
}

/// All clients as which a server can act.
pub(crate) fn all_of(server: NodeId) -> RangeInclusive<ClientId> {
    let first = server.number() << (INCARNATION_BITS + SLOT_BITS);
    ClientId(first)..=ClientId(first | ((1 << (INCARNATION_BITS + SLOT_BITS)) - 1))
}
