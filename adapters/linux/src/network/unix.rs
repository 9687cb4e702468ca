//! Unix domain sockets. Both ends are in this kernel, so a write goes straight into the peer's buffer.

use linux_raw_sys::errno::*;

use super::{
    Network,
    address::Address,
    socket::{Received, Socket, State},
};
use crate::call::{Id, Outcome, ensure};

/// How many datagrams may wait at a socket: `net.unix.max_dgram_qlen`, as systemd sets it.
const MAX_DATAGRAMS: usize = 512;

impl Network {
    pub(crate) fn pair(&mut self, one: Id, other: Id) {
        self.point(one, other);
        self.point(other, one);
    }

    fn point(&mut self, id: Id, peer: Id) {
        self.sockets[&id].peer = Some(self.sockets[&peer].local.clone());
        self.sockets[&id].state = State::Paired(peer);
    }

    /// Passes a socket's newly bound name on to its peers, and to the datagrams from it that are
    /// still queued.
    pub(super) fn announce_name(&mut self, id: Id) {
        let name = Some(self.sockets[&id].local.clone());
        for (_, socket) in &mut self.sockets {
            if matches!(socket.state, State::Paired(peer) if peer == id) {
                socket.peer = name.clone();
            }
            for datagram in socket.datagrams.iter_mut().filter(|datagram| datagram.origin == Some(id)) {
                datagram.sender = name.clone();
            }
        }
    }

    /// The peer of a socket, if that is still open.
    fn partner(&self, id: Id) -> Option<Id> {
        match self.sockets[&id].state {
            State::Paired(peer) if self.sockets.contains_key(&peer) => Some(peer),
            _ => None,
        }
    }

    fn find_unix(&self, id: Id, address: &Address) -> Outcome<Id> {
        ensure(address.is_bound(), EINVAL)?;
        let is_stream = self.sockets[&id].is_stream;
        // Each type has its own abstract names.
        let is_file = matches!(address, Address::Unix { node: Some(_), .. });
        let has_name = |socket: &Socket| (is_file || socket.is_stream == is_stream) && !socket.borrows_name;
        let found = self.receiver(address, &has_name).ok_or(ECONNREFUSED)?;
        ensure(self.sockets[&found].is_stream == is_stream, EPROTOTYPE)?;
        ensure(self.sockets[&found].has_packets == self.sockets[&id].has_packets, EPROTOTYPE)?;
        Ok(found)
    }

    /// A connected socket takes datagrams only from its peer.
    fn ensure_welcome(&self, id: Id, receiver: Id) -> Outcome<()> {
        ensure(!matches!(self.sockets[&receiver].state, State::Paired(peer) if peer != id), EPERM)
    }

    pub(super) fn connect_unix(&mut self, id: Id, address: &Address) -> Outcome {
        let found = self.find_unix(id, address)?;
        let socket = &self.sockets[&id];
        let listener = &self.sockets[&found];
        if !socket.is_stream {
            self.ensure_welcome(id, found)?;
            if matches!(socket.state, State::Paired(old) if old != found) {
                self.leave_peer(id);
            }
            self.point(id, found);
            return Ok(0);
        }
        ensure(listener.is_listening() && !listener.is_read_shut, ECONNREFUSED)?;
        ensure(socket.peer.is_none(), EISCONN)?;
        ensure(!socket.is_listening(), EINVAL)?;
        let local = listener.local.clone();
        let accepted = self.open(true, true);
        self.sockets[&accepted].local = local;
        self.sockets[&accepted].has_packets = self.sockets[&id].has_packets;
        self.sockets[&accepted].borrows_name = true;
        self.pair(id, accepted);
        self.offer(found, accepted);
        Ok(0)
    }

    /// Disconnects a datagram socket, which drops what it has not read.
    fn leave_peer(&mut self, id: Id) {
        let mutual = self.partner(id).filter(|peer| self.partner(*peer) == Some(id));
        if let Some(peer) = mutual.filter(|peer| *peer != id && !self.sockets[&id].datagrams.is_empty()) {
            self.sockets[&peer].error = Some(ECONNRESET);
        }
        self.mark_senders(id);
        let socket = &mut self.sockets[&id];
        socket.state = State::Unconnected;
        socket.peer = None;
        socket.datagrams.clear();
    }

    /// How many more bytes of a stream, or how many more datagrams, the peer takes. `None` without a peer.
    pub(super) fn unix_room(&self, id: Id) -> Option<usize> {
        let peer = &self.sockets[&self.partner(id)?];
        Some(match peer.is_stream && !peer.has_packets {
            true => self.sockets[&id].send_capacity.bytes.saturating_sub(peer.unread.len()),
            false => MAX_DATAGRAMS.saturating_sub(peer.datagrams.len()),
        })
    }

    /// Returns how many bytes of a write to a stream fit.
    pub(super) fn admit_unix(&self, id: Id, wanted: usize) -> Outcome<usize> {
        let socket = &self.sockets[&id];
        ensure(socket.peer.is_some(), ENOTCONN)?;
        ensure(!socket.is_write_shut, EPIPE)?;
        let room = self.unix_room(id).ok_or(EPIPE)?;
        ensure(wanted == 0 || 0 < room, EAGAIN)?;
        Ok(if socket.has_packets { wanted } else { wanted.min(room) })
    }

    pub(super) fn admit_unix_datagram(&mut self, id: Id, wanted: usize) -> Outcome<usize> {
        let socket = &mut self.sockets[&id];
        ensure(wanted < socket.send_capacity.bytes, EMSGSIZE)?;
        socket.take_error()?;
        ensure(!socket.is_write_shut, EPIPE)?;
        Ok(wanted)
    }

    pub(super) fn send_unix_datagram(&mut self, id: Id, to: Option<Address>, bytes: Vec<u8>) -> Outcome<()> {
        let socket = &self.sockets[&id];
        ensure(to.is_some() || socket.peer.is_some(), ENOTCONN)?;
        let sender = Some(socket.local.clone());
        let receiver = match (to, self.partner(id)) {
            (Some(address), _) => self.find_unix(id, &address)?,
            (None, Some(peer)) => peer,
            (None, None) => {
                self.leave_peer(id);
                return Err(ECONNREFUSED.into());
            }
        };
        self.ensure_welcome(id, receiver)?;
        ensure(!self.sockets[&receiver].is_read_shut, EPIPE)?;
        ensure(self.partner(id) != Some(receiver) || self.unix_room(id) != Some(0), EAGAIN)?;
        self.sockets[&receiver].datagrams.push_back(Received { bytes, sender, origin: Some(id) });
        self.changed.push(receiver);
        if self.sockets[&receiver].datagrams.len() == MAX_DATAGRAMS {
            self.mark_senders(receiver);
        }
        Ok(())
    }

    /// Marks the sockets that send to this one as changed, since they may have become writable.
    pub(super) fn mark_senders(&mut self, id: Id) {
        let senders = self
            .sockets
            .iter()
            .filter(|(_, socket)| matches!(socket.state, State::Paired(peer) if peer == id));
        self.changed.extend(senders.map(|(sender, _)| *sender));
    }

    /// Tells the peer of a stream which directions are shut.
    pub(super) fn shut_down_unix(&mut self, id: Id) {
        let Socket { is_stream, is_read_shut, is_write_shut, .. } = *self.sockets[&id];
        if let Some(peer) = self.partner(id).filter(|_| is_stream) {
            self.sockets[&peer].is_read_shut |= is_write_shut;
            self.sockets[&peer].is_write_shut |= is_read_shut;
            self.sockets[&peer].shutdowns += 1;
        }
        self.mark_senders(id);
    }

    pub(super) fn close_unix(&mut self, id: Id) {
        self.sockets[&id].shut_both_ways();
        self.shut_down_unix(id);
        let loses_data = self.sockets[&id].awaits_accept || !self.sockets[&id].unread.is_empty();
        if let Some(peer) = self.partner(id).filter(|_| loses_data) {
            self.sockets[&peer].error = Some(ECONNRESET);
        }
        self.sockets.remove(&id);
    }
}
