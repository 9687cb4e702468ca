//! Binds sockets to addresses, and finds the server and the socket that an address leads to.

use std::{
    net::{Ipv4Addr, SocketAddrV4},
    ops::RangeInclusive,
};

use linux_raw_sys::errno::*;

use super::{
    Network,
    address::{Address, MAX_SERVERS, ip_of},
    options::{REUSE_ADDRESS, REUSE_PORT},
    socket::{Socket, State},
};
use crate::call::{Id, Outcome, ensure};

/// The ports that Linux hands out by default.
const EPHEMERAL_PORTS: RangeInclusive<u16> = 32_768..=60_999;

/// Returns the port after which a kernel begins to hand them out. A constant would hide the bug of a server
/// that stores its free port, and expects the same one after a restart.
pub(super) fn chosen_by(seed: u64) -> u16 {
    EPHEMERAL_PORTS.start() + (seed as usize % EPHEMERAL_PORTS.len()) as u16
}

/// Whether two sockets may have the same address.
fn may_share(new: &Socket, old: &Socket) -> bool {
    let both = |option| new.options.is_on(option) && old.options.is_on(option);
    !new.local.is_unix() && (both(REUSE_PORT) || both(REUSE_ADDRESS) && !old.is_listening())
}

impl Network {
    pub(crate) fn server_at(&self, ip: Ipv4Addr) -> Option<u64> {
        if ip.is_loopback() || ip.is_unspecified() {
            return Some(self.server);
        }
        (1..=MAX_SERVERS).find(|server| ip_of(*server) == ip)
    }

    pub(super) fn is_free_for(&self, id: Id, address: &Address) -> bool {
        let socket = &self.sockets[&id];
        self.sockets.iter().all(|(other_id, other)| {
            let is_rival = *other_id != id
                && other.is_stream == socket.is_stream
                && !other.borrows_name
                && (other.keeps_port || !matches!(other.state, State::Disconnected));
            let overlaps = other.local.covers(address) || address.covers(&other.local);
            !(is_rival && overlaps) || may_share(socket, other)
        })
    }

    pub(crate) fn bind(&mut self, id: Id, address: Address) -> Outcome {
        ensure(self.server_at(*address.inet().ip()) == Some(self.server), EADDRNOTAVAIL)?;
        ensure(!self.sockets[&id].local.is_bound(), EINVAL)?;
        ensure(self.is_free_for(id, &address), EADDRINUSE)?;
        self.sockets[&id].keeps_port = address.is_bound();
        self.sockets[&id].local = address;
        self.bind_if_unbound(id)?;
        self.announce_name(id);
        Ok(0)
    }

    /// Chooses a port, or an abstract name.
    pub(super) fn bind_if_unbound(&mut self, id: Id) -> Outcome {
        if self.sockets[&id].local.is_bound() {
            return Ok(0);
        }
        let port = self.free_port()?;
        match &mut self.sockets[&id].local {
            Address::Inet(inet) => inet.set_port(port),
            Address::Unix { name, .. } => *name = format!("\0{port:05x}").into_bytes(),
        }
        Ok(0)
    }

    fn free_port(&mut self) -> Outcome<u16> {
        let mut ports = (self.last_port + 1..=*EPHEMERAL_PORTS.end()).chain(EPHEMERAL_PORTS);
        let is_free = |port: &u16| self.sockets.values().all(|socket| socket.local.inet().port() != *port);
        self.last_port = ports.find(is_free).ok_or(EADDRNOTAVAIL)?;
        Ok(self.last_port)
    }

    /// Returns the source and the destination of what this socket sends to an address.
    pub(super) fn route(&mut self, id: Id, mut to: SocketAddrV4) -> Outcome<[SocketAddrV4; 2]> {
        self.bind_if_unbound(id)?;
        let mut from = self.sockets[&id].local.inet();
        if from.ip().is_unspecified() {
            let is_local = to.ip().is_loopback() || to.ip().is_unspecified();
            from.set_ip(if is_local { Ipv4Addr::LOCALHOST } else { ip_of(self.server) });
        }
        if to.ip().is_unspecified() {
            to.set_ip(*from.ip());
        }
        ensure(!from.ip().is_loopback() || self.server_at(*to.ip()) == Some(self.server), EINVAL)?;
        Ok([from, to])
    }

    /// Returns the suitable socket whose binding is the most specific match for an address.
    pub(super) fn receiver(&self, address: &Address, is_suitable: &dyn Fn(&Socket) -> bool) -> Option<Id> {
        let fitting =
            self.sockets.iter().filter(|(_, socket)| is_suitable(socket) && socket.local.covers(address));
        fitting.max_by_key(|(_, socket)| (socket.local == *address, socket.peer.is_some())).map(|(id, _)| *id)
    }
}
