//! UDP. Each datagram is a message of its own, which the simulated network may lose, duplicate or delay.

use std::net::SocketAddrV4;

use linux_raw_sys::errno::*;

use super::{
    Network,
    address::Address,
    segment::{Kind, Segment, addressed},
    socket::{Received, Socket},
};
use crate::call::{Id, Outcome, ensure, unsupported};

/// The name of an unsupported feature. Many real networks lack it too.
pub const GROUP_DATAGRAM: &str = "multicast or broadcast";

const MAX_DATAGRAM_BYTES: usize = 65_507;

/// About this much of the receive buffer goes to each datagram, in addition to its data.
const OVERHEAD_BYTES: usize = 768;

impl Network {
    pub(super) fn connect_udp(&mut self, id: Id, to: SocketAddrV4) -> Outcome {
        let [from, to] = self.route(id, to)?;
        let socket = &mut self.sockets[&id];
        socket.local = Address::Inet(from);
        socket.peer = Some(Address::Inet(to));
        Ok(0)
    }

    pub(super) fn send_udp(&mut self, id: Id, to: Option<Address>, data: &[u8]) -> Outcome<()> {
        self.bind_if_unbound(id)?;
        ensure(to.as_ref().is_none_or(Address::is_bound), EINVAL)?;
        let to = to.as_ref().or(self.sockets[&id].peer.as_ref()).ok_or(EDESTADDRREQ)?.inet();
        if to.ip().is_multicast() || to.ip().is_broadcast() {
            return unsupported(GROUP_DATAGRAM);
        }
        let [from, to] = self.route(id, to)?;
        ensure(data.len() <= MAX_DATAGRAM_BYTES, EMSGSIZE)?;
        let socket = &mut self.sockets[&id];
        socket.take_error()?;
        ensure(!socket.is_write_shut, EPIPE)?;
        // Only a connected socket learns that a port is closed.
        let wants_answer = socket.peer == Some(Address::Inet(to));
        if let Some(server) = self.server_at(*to.ip()) {
            let payload = addressed(from, to, data);
            self.send(
                server,
                Segment { kind: Kind::Datagram, wants_answer, sender: id, payload, ..Segment::default() },
            );
        }
        Ok(())
    }

    /// Returns `None` if no socket takes the datagram.
    pub(super) fn receive_udp(&mut self, segment: &Segment) -> Option<()> {
        let (from, to, data) = segment.addresses()?;
        let sender = Some(Address::Inet(from));
        let takes = |socket: &Socket| !socket.is_stream && (socket.peer.is_none() || socket.peer == sender);
        let id = self.receiver(&Address::Inet(to), &takes)?;
        let socket = &mut self.sockets[&id];
        let used =
            socket.datagrams.iter().map(|datagram| datagram.bytes.len() + OVERHEAD_BYTES).sum::<usize>();
        if used < socket.receive_capacity.bytes {
            socket.datagrams.push_back(Received { bytes: data.to_vec(), sender, origin: None });
            self.changed.push(id);
        }
        Some(())
    }

    pub(super) fn receive_unreachable(&mut self, segment: &Segment) -> Option<()> {
        self.sockets.get_mut(&segment.receiver).filter(|socket| !socket.is_stream)?.error =
            Some(ECONNREFUSED);
        self.changed.push(segment.receiver);
        Some(())
    }
}
