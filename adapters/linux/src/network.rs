//! The sockets of a server: TCP and UDP over IPv4, and Unix domain sockets. This file passes each operation
//! to its protocol. No operation blocks here: it fails with `EAGAIN`.

mod address;
mod options;
mod segment;
mod capture;
mod connection;
mod socket;
mod ports;
mod tcp;
mod udp;
mod unix;
mod traffic;

use std::{collections::VecDeque, mem};

use linux_raw_sys::{errno::*, net::*};
use litemap::LiteMap;

use crate::call::{Id, Outcome, ensure};
pub use address::ip_of;
pub(crate) use address::{Address, MAX_SERVERS, family_of};
pub use capture::Capture;
pub(crate) use options::{MAX_BUFFER, Options};
use segment::Segment;
pub use segment::{Message, refuse, render};
pub(crate) use socket::Received;
use socket::{Capacity, Socket, State};
pub use udp::GROUP_DATAGRAM;

/// The possible initial sizes of a server's TCP buffers. Linux's defaults are close to the larger
/// sizes, but a run sends too little data to fill such buffers.
const TCP_BUFFER_BYTES: [usize; 4] = [4 << 10, 16 << 10, 64 << 10, 256 << 10];

#[derive(Debug, Default)]
pub(crate) struct Network {
    server: u64,
    pub(crate) now: u64,
    tcp_buffer_bytes: usize,
    last_id: Id,
    /// The client's last private id. It is `Some` only while the client is the running process.
    pub(crate) last_private_id: Option<Id>,
    /// The last id given to a client socket that other servers may see.
    last_id_of_client: Id,
    last_port: u16,
    /// Sockets are boxed because they are large: a lookup would otherwise touch a cache line for each key.
    pub(crate) sockets: LiteMap<Id, Box<Socket>>,
    /// The sockets whose readiness may have changed, in the order of the changes.
    pub(crate) changed: Vec<Id>,
    /// The connections to other servers that may have something to send.
    due: Vec<Id>,
    outgoing: Vec<(u64, Segment)>,
    /// Chooses which segments arrive in two parts, if any do.
    pub(crate) cuts: Option<crate::random::Random>,
    pub(crate) short_reads: u64,
    loopback: VecDeque<Segment>,
}

impl Network {
    pub(crate) fn new(server: u64, boots: u64, seed: u64) -> Self {
        Self {
            server,
            tcp_buffer_bytes: TCP_BUFFER_BYTES[seed as usize % TCP_BUFFER_BYTES.len()],
            last_id: boots << u32::BITS,
            last_id_of_client: boots << u32::BITS | 1 << (u32::BITS - 1),
            last_port: ports::chosen_by(seed >> u32::BITS),
            ..Self::default()
        }
    }

    pub(crate) fn next_id(&mut self) -> Id {
        self.last_id += 1;
        self.last_id
    }

    /// Returns the id for something that no other server sees. A client must not use up the server's ids.
    pub(crate) fn next_private_id(&mut self) -> Id {
        let last = self.last_private_id.as_mut().unwrap_or(&mut self.last_id);
        *last += 1;
        *last
    }

    pub(crate) fn open(&mut self, is_unix: bool, is_stream: bool) -> Id {
        let local = if is_unix {
            Address::Unix { name: Vec::new(), node: None }
        } else {
            Address::Inet(address::UNBOUND)
        };
        let is_tcp = is_stream && !is_unix;
        let bytes = if is_tcp { self.tcp_buffer_bytes } else { MAX_BUFFER as usize };
        let id = if is_unix || self.last_private_id.is_none() {
            self.next_private_id()
        } else {
            self.last_id_of_client += 1;
            self.last_id_of_client
        };
        self.sockets
            .insert(id, Box::new(Socket::new(is_stream, local, Capacity { bytes, is_fixed: !is_tcp })));
        id
    }

    pub(crate) fn listen(&mut self, id: Id) -> Outcome {
        let socket = &self.sockets[&id];
        ensure(socket.is_stream, EOPNOTSUPP)?;
        if socket.is_listening() {
            return Ok(0);
        }
        ensure(matches!(socket.state, State::Unconnected), EINVAL)?;
        ensure(socket.is_tcp() || socket.local.is_bound(), EINVAL)?;
        ensure(self.is_free_for(id, &socket.local), EADDRINUSE)?;
        self.bind_if_unbound(id)?;
        self.sockets[&id].state = State::Listening(VecDeque::new());
        Ok(0)
    }

    /// Adds a socket to a listener's backlog. Returns `false` if the listener is gone.
    fn offer(&mut self, listener: Id, id: Id) -> bool {
        let Some(Socket { state: State::Listening(backlog), .. }) =
            self.sockets.get_mut(&listener).map(Box::as_mut)
        else {
            return false;
        };
        backlog.push_back(id);
        self.sockets[&id].awaits_accept = true;
        self.changed.push(listener);
        true
    }

    /// Returns the next connection of a listener, and the address of its peer.
    pub(crate) fn accept(&mut self, id: Id) -> Outcome<(Id, Option<Address>)> {
        let socket = &mut self.sockets[&id];
        ensure(socket.is_stream, EOPNOTSUPP)?;
        let State::Listening(backlog) = &mut socket.state else { return Err(EINVAL.into()) };
        let accepted = backlog.pop_front().ok_or(EAGAIN)?;
        self.sockets[&accepted].awaits_accept = false;
        Ok((accepted, self.sockets[&accepted].peer.clone()))
    }

    fn stop_listening(&mut self, id: Id) {
        let State::Listening(backlog) = &mut self.sockets[&id].state else { return };
        for waiting in mem::take(backlog) {
            if self.sockets[&id].is_tcp() { self.abort(waiting) } else { self.close_unix(waiting) }
        }
        self.sockets[&id].forget_connection();
    }

    pub(crate) fn connect(&mut self, id: Id, address: &Address) -> Outcome {
        match *address {
            Address::Inet(to) if self.sockets[&id].is_stream => self.connect_tcp(id, to),
            Address::Inet(to) => self.connect_udp(id, to),
            Address::Unix { .. } => self.connect_unix(id, address),
        }
    }

    /// Returns at most this many bytes of a stream, or a whole datagram.
    pub(crate) fn read(&mut self, id: Id, most: usize, peeks: bool) -> Outcome<Received> {
        let socket = &mut self.sockets[&id];
        let received =
            if socket.is_stream { socket.read_stream(most, peeks) } else { socket.read_datagram(peeks) }?;
        if socket.local.is_unix() {
            self.mark_senders(id);
        } else {
            self.mark_due(id);
        }
        Ok(received)
    }

    /// Returns how many bytes of a write to pass to [`write`](Self::write).
    pub(crate) fn admit(&mut self, id: Id, wanted: usize) -> Outcome<usize> {
        match &self.sockets[&id] {
            socket if socket.is_tcp() => self.admit_tcp(id, wanted),
            socket if socket.is_stream => self.admit_unix(id, wanted),
            socket if socket.local.is_unix() => self.admit_unix_datagram(id, wanted),
            _ => Ok(wanted),
        }
    }

    pub(crate) fn write(&mut self, id: Id, to: Option<Address>, bytes: Vec<u8>) -> Outcome<()> {
        let socket = &mut self.sockets[&id];
        match socket.state {
            State::Tcp(ref mut connection) => {
                connection.unacknowledged.extend(&bytes);
                self.mark_due(id);
            }
            State::Paired(peer) if socket.is_stream && !socket.has_packets => {
                self.sockets[&peer].unread.extend(&bytes);
                self.changed.push(peer);
            }
            _ if socket.local.is_unix() => self.send_unix_datagram(id, to, bytes)?,
            _ => self.send_udp(id, to, &bytes)?,
        }
        Ok(())
    }

    pub(crate) fn is_writable(&self, id: Id) -> bool {
        let socket = &self.sockets[&id];
        match socket.state {
            State::Listening(_) => false,
            _ if socket.is_write_shut => true,
            State::Tcp(_) => 0 < socket.tcp_room(),
            _ => self.unix_room(id) != Some(0),
        }
    }

    /// How many bytes can be written without any effect on the other sockets of this server.
    pub(crate) fn certain_room(&self, id: Id) -> usize {
        let socket = &self.sockets[&id];
        if socket.connection().is_some_and(|connection| connection.server != self.server) {
            socket.tcp_room()
        } else {
            0
        }
    }

    pub(crate) fn shut_down(&mut self, id: Id, how: u32) -> Outcome {
        ensure(how <= SHUT_RDWR, EINVAL)?;
        let socket = &mut self.sockets[&id];
        socket.shutdowns += 1;
        if socket.is_tcp() && socket.is_listening() {
            if how != SHUT_WR {
                self.stop_listening(id);
            }
            return Ok(0);
        }
        socket.is_read_shut |= how != SHUT_WR;
        socket.is_write_shut |= how != SHUT_RD;
        match socket.local {
            Address::Inet(_) if socket.is_stream => return self.shut_down_tcp(id),
            Address::Inet(_) => ensure(socket.peer.is_some(), ENOTCONN)?,
            Address::Unix { .. } => self.shut_down_unix(id),
        }
        Ok(0)
    }

    pub(crate) fn close(&mut self, id: Id) {
        self.stop_listening(id);
        match &self.sockets[&id] {
            socket if socket.is_tcp() => self.close_tcp(id),
            socket if socket.local.is_unix() => self.close_unix(id),
            _ => _ = self.sockets.remove(&id),
        }
    }
}
