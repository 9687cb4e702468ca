//! Moves segments between sockets and the simulated network, and runs the timers of connections.

use std::mem;

use linux_raw_sys::errno::ETIMEDOUT;

use super::{
    Network,
    connection::Connection,
    segment::{Kind, Message, Segment},
    socket::State,
    tcp::last_segment,
};
use crate::call::Id;

/// Joins the TCP segments for each server. Every message is an event of the run, so fewer are better.
fn bundle(segments: Vec<(u64, Segment)>) -> Vec<Message> {
    let mut parts = Vec::new();
    let mut datagrams = Vec::new();
    let mut bundles = Vec::<Message>::new();
    for (to, segment) in segments {
        let mut bytes = segment.encode();
        match bundles.iter_mut().find(|bundle| bundle.to == to) {
            _ if matches!(segment.kind, Kind::Datagram | Kind::Unreachable) => {
                datagrams.push(Message { to, bytes });
            }
            _ if segment.kind == Kind::Part => parts.push(Message { to, bytes }),
            Some(bundle) => bundle.bytes.append(&mut bytes),
            None => bundles.push(Message { to, bytes }),
        }
    }
    parts.into_iter().chain(bundles).chain(datagrams).collect()
}

impl Network {
    pub(super) fn send(&mut self, server: u64, segment: Segment) {
        if server == self.server {
            self.loopback.push_back(segment);
        } else {
            self.outgoing.push((server, segment));
        }
    }

    /// Notes that a connection may have something to send. Loopback connections send immediately.
    /// For others, sending is deferred, so that several writes become one segment.
    pub(super) fn mark_due(&mut self, id: Id) {
        match self.sockets[&id].connection() {
            Some(connection) if connection.server == self.server => self.transmit(id),
            Some(_) => self.due.push(id),
            None => (),
        }
    }

    /// Returns the peer of a loopback connection, and how many bytes would reach it immediately.
    pub(crate) fn local_peer(&self, id: Id) -> Option<(Id, usize)> {
        let socket = self.sockets.get(&id)?;
        let connection = socket.connection().filter(|connection| connection.server == self.server)?;
        Some((connection.remote, socket.tcp_room().min(connection.peer_room())))
    }

    /// Whether a read of this socket would let in more bytes from a writer on this server.
    pub(crate) fn holds_up_local_writer(&self, id: Id) -> bool {
        let writer = self.local_peer(id).and_then(|(peer, _)| self.sockets.get(&peer)?.connection());
        writer.is_some_and(|writer| !writer.unacknowledged.is_empty())
    }

    pub(crate) fn deliver_loopback(&mut self) {
        while let Some(segment) = self.loopback.pop_front() {
            self.receive_segment(self.server, &segment);
        }
    }

    pub(crate) fn receive(&mut self, server: u64, message: &[u8]) {
        Segment::decode_all(message).iter().for_each(|segment| self.receive_segment(server, segment));
    }

    fn receive_segment(&mut self, server: u64, segment: &Segment) {
        let taken = match segment.kind {
            Kind::Open => self.receive_open(server, segment),
            Kind::Datagram => self.receive_udp(segment),
            Kind::Unreachable => self.receive_unreachable(segment),
            Kind::Accept | Kind::Data | Kind::Part | Kind::End | Kind::Reset | Kind::Killed => {
                self.receive_tcp(server, segment)
            }
        };
        if let (None, Some(refusal)) = (taken, segment.refusal()) {
            self.send(server, refusal);
        }
    }

    fn transmit_due(&mut self) {
        mem::take(&mut self.due).into_iter().for_each(|id| self.transmit(id));
    }

    pub(crate) fn take_messages(&mut self) -> Vec<Message> {
        self.transmit_due();
        if self.outgoing.is_empty() {
            return Vec::new();
        }
        // Pending acknowledgements are piggybacked on any message to the same server, even one from
        // another connection.
        for (id, socket) in &mut self.sockets {
            if let State::Tcp(connection) = &mut socket.state
                && connection.owes_acknowledgement()
                && self.outgoing.iter().any(|(server, _)| *server == connection.server)
            {
                connection.answer_now();
                self.due.push(*id);
            }
        }
        self.transmit_due();
        bundle(mem::take(&mut self.outgoing))
    }

    fn remote_connections(&self) -> impl Iterator<Item = (Id, &Connection)> {
        let connections = self.sockets.iter().filter_map(|(id, socket)| Some((*id, socket.connection()?)));
        connections.filter(|(_, connection)| connection.server != self.server)
    }

    pub(crate) fn last_messages(&self) -> Vec<Message> {
        let answered = self.remote_connections().filter(|(_, connection)| connection.remote != 0);
        bundle(answered.map(|(id, it)| (it.server, last_segment(id, &self.sockets[&id], it))).collect())
    }

    pub(crate) fn deadline(&self) -> Option<u64> {
        self.remote_connections().filter_map(|(_, connection)| connection.deadline()).min()
    }

    pub(crate) fn fire_timers(&mut self) {
        let is_due = |connection: &Connection| connection.deadline().is_some_and(|due| due <= self.now);
        let due = self.remote_connections().filter_map(|(id, connection)| is_due(connection).then_some(id));
        for id in due.collect::<Vec<_>>() {
            let socket = &mut self.sockets[&id];
            let State::Tcp(connection) = &mut socket.state else { continue };
            if connection.wake(&socket.options, self.now) {
                self.due.push(id);
            } else {
                self.disconnect(id, Some(ETIMEDOUT));
            }
        }
    }
}
