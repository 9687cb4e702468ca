//! The life of a TCP socket: how it connects, what each segment does to it, and how it ends.

use std::{mem, net::SocketAddrV4};

use linux_raw_sys::errno::*;

use super::{
    Network,
    address::Address,
    connection::{Connection, Phase},
    segment::{ACCEPTED, Kind, Segment, addressed},
    socket::{Socket, State},
};
use crate::call::{Errno, Id, Outcome, ensure};

/// Linux never splits fewer bytes than `TCP_MIN_MSS`, and Ethernet never carries more than the second number.
/// In between, one in `CUT_ODDS` segments is cut, since each cut costs an event.
const LEAST_SEGMENT_SIZE: usize = 88;
const ETHERNET_SEGMENT_SIZE: usize = 1_448;
const CUT_ODDS: usize = 16;

/// Whether closing this socket resets its connection: it has unread data, or `SO_LINGER` is on with
/// a time of zero.
fn resets_on_close(socket: &Socket) -> bool {
    !socket.unread.is_empty() || socket.options.resets_on_close()
}

/// The last segment of a connection whose process is killed now.
pub(super) fn last_segment(id: Id, socket: &Socket, connection: &Connection) -> Segment {
    let kind = if resets_on_close(socket) || socket.awaits_accept { Kind::Reset } else { Kind::Killed };
    let offset = connection.written();
    let acknowledged = connection.received;
    Segment { kind, sender: id, receiver: connection.remote, offset, acknowledged, ..Segment::default() }
}

impl Network {
    pub(super) fn connect_tcp(&mut self, id: Id, to: SocketAddrV4) -> Outcome {
        let socket = &mut self.sockets[&id];
        match &socket.state {
            State::Unconnected => (),
            State::Tcp(connection) if !connection.is_open() => return Err(EALREADY.into()),
            _ if !mem::take(&mut socket.is_connecting) => return Err(EISCONN.into()),
            State::Disconnected => {
                socket.forget_connection();
                return Err(socket.error.take().unwrap_or(ECONNABORTED).into());
            }
            _ => return Ok(0),
        }
        let server = self.server_at(*to.ip()).ok_or(ENETUNREACH)?;
        let [from, to] = self.route(id, to)?;
        let unconnected = self.sockets[&id].offspring(Address::Inet(from), Address::Inet(to));
        let is_twin = |other: &Socket| {
            other.connection().is_some() && other.local == unconnected.local && other.peer == unconnected.peer
        };
        ensure(!self.sockets.values().any(|other| is_twin(other)), EADDRNOTAVAIL)?;
        let keeps_port = self.sockets[&id].keeps_port;
        let state = State::Tcp(Connection::new(server, 0, Phase::Opening));
        *self.sockets[&id] = Socket { state, is_connecting: true, keeps_port, ..unconnected };
        self.mark_due(id);
        Err(EINPROGRESS.into())
    }

    /// Returns how many bytes of a write fit.
    pub(super) fn admit_tcp(&mut self, id: Id, wanted: usize) -> Outcome<usize> {
        let socket = &mut self.sockets[&id];
        socket.take_error()?;
        ensure(socket.connection().is_some() && !socket.is_write_shut, EPIPE)?;
        ensure(wanted == 0 || 0 < socket.tcp_room(), EAGAIN)?;
        Ok(wanted.min(socket.tcp_room()))
    }

    pub(super) fn shut_down_tcp(&mut self, id: Id) -> Outcome {
        let socket = &mut self.sockets[&id];
        let State::Tcp(connection) = &mut socket.state else { return Err(ENOTCONN.into()) };
        socket.is_connecting &= !connection.is_open();
        if !connection.is_open() {
            self.disconnect(id, Some(ECONNRESET));
        } else if socket.is_write_shut {
            connection.end_stream();
            self.mark_due(id);
        }
        Ok(0)
    }

    /// The socket lives on until the peer has all that was written.
    pub(super) fn close_tcp(&mut self, id: Id) {
        let socket = &mut self.sockets[&id];
        let resets = resets_on_close(socket);
        match &mut socket.state {
            State::Tcp(connection) if connection.is_open() && resets => {
                // Linux would have sent the last writes already.
                self.transmit(id);
                self.abort(id);
            }
            State::Tcp(connection) if connection.is_open() && !connection.has_delivered_all() => {
                connection.phase = Phase::Orphaned;
                connection.end_stream();
                self.mark_due(id);
            }
            _ => _ = self.sockets.remove(&id),
        }
    }

    /// Removes a socket that the process does not hold, and tells the peer.
    pub(super) fn abort(&mut self, id: Id) {
        self.reset(id);
        self.sockets.remove(&id);
    }

    fn reset(&mut self, id: Id) {
        if let Some(&Connection { server, remote, .. }) = self.sockets[&id].connection() {
            self.send(
                server,
                Segment { kind: Kind::Reset, sender: id, receiver: remote, ..Segment::default() },
            );
            self.disconnect(id, Some(ECONNRESET));
        }
    }

    pub(super) fn disconnect(&mut self, id: Id, error: Option<Errno>) {
        let socket = &mut self.sockets[&id];
        let phase = socket.connection().map(|connection| connection.phase);
        if matches!(phase, Some(Phase::Orphaned | Phase::Accepting(_))) {
            self.sockets.remove(&id);
            return;
        }
        socket.state = State::Disconnected;
        socket.error = error;
        socket.shut_both_ways();
        self.changed.push(id);
    }

    /// Returns `None` if nothing listens.
    pub(super) fn receive_open(&mut self, server: u64, segment: &Segment) -> Option<()> {
        let is_same =
            |connection: &Connection| (connection.server, connection.remote) == (server, segment.sender);
        // Ignore a duplicate `Open`. The answer to the first one is resent anyway.
        if self.sockets.values().filter_map(|socket| socket.connection()).any(is_same) {
            return Some(());
        }
        let (from, to, _) = segment.addresses()?;
        let listener = self.receiver(&Address::Inet(to), &Socket::is_listening)?;
        let socket = self.sockets[&listener].offspring(Address::Inet(to), Address::Inet(from));
        let state = State::Tcp(Connection::new(server, segment.sender, Phase::Accepting(listener)));
        let id = self.next_id() | ACCEPTED;
        self.sockets.insert(id, Box::new(Socket { state, ..socket }));
        self.mark_due(id);
        Some(())
    }

    /// Returns `None` if the segment belongs to no connection.
    pub(super) fn receive_tcp(&mut self, server: u64, segment: &Segment) -> Option<()> {
        let id = segment.receiver;
        let socket = self.sockets.get_mut(&id)?;
        let State::Tcp(connection) = &mut socket.state else { return None };
        let phase = connection.phase;
        if connection.server != server || phase != Phase::Opening && connection.remote != segment.sender {
            return None;
        }
        // A killed process resends nothing, so a stream with a gap cannot be closed gracefully.
        let has_gap = !connection.is_open() || connection.received < segment.offset;
        if segment.kind == Kind::Reset || segment.kind == Kind::Killed && has_gap {
            let has_lost_nothing = socket.is_write_shut && connection.unacknowledged.is_empty();
            let error = match phase {
                Phase::Opening => Some(ECONNREFUSED),
                _ if socket.has_peer_ended => (!has_lost_nothing).then_some(EPIPE),
                _ => Some(ECONNRESET),
            };
            self.disconnect(id, error);
            return Some(());
        }
        if !connection.is_open() {
            connection.establish(segment.sender);
        }
        if let Phase::Accepting(listener) = phase
            && !self.offer(listener, id)
        {
            self.abort(id);
            return Some(());
        }
        self.receive_data(id, segment);
        Some(())
    }

    fn receive_data(&mut self, id: Id, segment: &Segment) {
        let socket = &mut self.sockets[&id];
        let State::Tcp(connection) = &mut socket.state else { return };
        let unacknowledged = connection.unacknowledged.len();
        let arrival = connection.receive(segment, self.now);
        connection.plan_probe(&socket.options);
        if connection.unacknowledged.len() < unacknowledged {
            socket.send_capacity.tune(unacknowledged);
        }
        let is_orphaned = connection.phase == Phase::Orphaned;
        let is_unwanted = is_orphaned || socket.is_read_shut && socket.is_write_shut;
        if is_unwanted && !arrival.bytes.is_empty() {
            return self.reset(id);
        }
        socket.unread.extend(arrival.bytes);
        self.short_reads += u64::from(segment.kind == Kind::Part && !arrival.bytes.is_empty());
        socket.has_peer_ended |= arrival.ends;
        socket.is_read_shut |= arrival.ends;
        socket.shutdowns += u64::from(arrival.ends);
        self.changed.push(id);
        if !(connection.has_delivered_all() && (is_orphaned || socket.has_peer_ended)) {
            return self.mark_due(id);
        }
        if connection.owes_acknowledgement() {
            connection.answer_now();
            self.transmit(id);
        }
        self.disconnect(id, None);
    }

    /// Sends the next segment of a connection, if it has one.
    pub(super) fn transmit(&mut self, id: Id) {
        let Some(socket) = self.sockets.get_mut(&id) else { return };
        let State::Tcp(connection) = &mut socket.state else { return };
        let room = socket.receive_capacity.bytes.saturating_sub(socket.unread.len());
        let sent_before = connection.sent;
        let Some(mut segment) = connection.transmit(id, room, self.now) else { return };
        let server = connection.server;
        // Ask for an immediate acknowledgement if the send buffer is half full, so that the writer
        // does not stall. Always ask on loopback connections, which have no timers.
        let is_urgent =
            socket.send_capacity.bytes <= 2 * connection.unacknowledged.len() || server == self.server;
        segment.wants_answer |= is_urgent && (segment.kind == Kind::End || !segment.payload.is_empty());
        if let (Kind::Open, Some(peer)) = (segment.kind, &socket.peer) {
            segment.payload = addressed(socket.local.inet(), peer.inet(), &[]);
        }
        if let Some(part) = self.first_part(&segment, sent_before).filter(|_| server != self.server) {
            self.send(server, part);
        }
        self.send(server, segment);
    }

    /// Sometimes returns a segment that ends within the new bytes of this one.
    fn first_part(&mut self, segment: &Segment, sent_before: u64) -> Option<Segment> {
        let new_bytes = (segment.offset + segment.payload.len() as u64).saturating_sub(sent_before) as usize;
        let random = self.cuts.as_mut().filter(|_| LEAST_SEGMENT_SIZE < new_bytes)?;
        if new_bytes <= ETHERNET_SEGMENT_SIZE && random.below(CUT_ODDS) != 0 {
            return None;
        }
        let missing = 1 + random.below(new_bytes - 1);
        let payload = segment.payload[..segment.payload.len() - missing].to_vec();
        Some(Segment { kind: Kind::Part, wants_answer: false, payload, ..*segment })
    }
}

impl Socket {
    /// A new socket with the settings of this one.
    pub(super) fn offspring(&self, local: Address, peer: Address) -> Self {
        Self {
            peer: Some(peer),
            options: self.options.clone(),
            receive_capacity: self.receive_capacity,
            ..Self::new(true, local, self.send_capacity)
        }
    }

    /// Makes the socket ready for another `connect`.
    pub(super) fn forget_connection(&mut self) {
        self.state = State::Unconnected;
        self.shutdowns += 1;
        self.unread.clear();
        self.has_peer_ended = false;
        self.is_read_shut = false;
        self.is_write_shut = false;
    }

    /// The free bytes in the send buffer.
    pub(super) fn tcp_room(&self) -> usize {
        let connection = self.connection().filter(|connection| connection.is_open() && !self.is_write_shut);
        connection
            .map_or(0, |connection| self.send_capacity.bytes.saturating_sub(connection.unacknowledged.len()))
    }
}
