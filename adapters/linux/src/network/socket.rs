//! The state that all kinds of sockets have, and how they are read.

use std::collections::VecDeque;

use linux_raw_sys::{
    errno::*,
    general::{EPOLLERR, EPOLLHUP, EPOLLRDHUP},
    net::*,
};

use super::{
    address::Address,
    connection::Connection,
    options::{self, Name, Options, RECEIVE_BUFFER, SEND_BUFFER},
};
use crate::{
    call::{Errno, Id, Outcome, ensure, front},
    events::{Level, READABLE, WRITABLE},
};

/// The size up to which a TCP buffer grows by itself.
const MAX_GROWN_BYTES: usize = 1 << 20;

#[derive(Debug)]
pub(super) enum State {
    Unconnected,
    /// Holds the backlog: the sockets that wait to be accepted.
    Listening(VecDeque<Id>),
    Tcp(Connection),
    /// A Unix socket with its peer, which may have been closed.
    Paired(Id),
    /// A TCP connection has ended or failed.
    Disconnected,
}

/// The capacity of a buffer.
#[derive(Clone, Copy, Debug)]
pub(super) struct Capacity {
    pub(super) bytes: usize,
    pub(super) is_fixed: bool,
}

impl Capacity {
    /// Doubles the capacity if `used` bytes have filled the buffer, unless its size is fixed. This
    /// imitates Linux's autotuning.
    pub(super) fn tune(&mut self, used: usize) {
        if !self.is_fixed && self.bytes <= used {
            self.bytes = MAX_GROWN_BYTES.min(2 * self.bytes);
        }
    }
}

/// A datagram, or some bytes of a stream.
#[derive(Clone, Debug, Default)]
pub(crate) struct Received {
    pub(crate) bytes: Vec<u8>,
    pub(crate) sender: Option<Address>,
    /// The socket that has sent a Unix datagram.
    pub(super) origin: Option<Id>,
}

#[derive(Debug)]
pub(crate) struct Socket {
    pub(crate) is_stream: bool,
    /// Whether it is a stream that keeps the boundaries of writes. They are then queued as datagrams.
    pub(crate) has_packets: bool,
    pub(crate) local: Address,
    pub(super) peer: Option<Address>,
    pub(super) state: State,
    pub(super) options: Options,
    pub(super) send_capacity: Capacity,
    pub(super) receive_capacity: Capacity,

    pub(super) unread: VecDeque<u8>,
    pub(super) datagrams: VecDeque<Received>,
    /// The next call gets this error.
    pub(super) error: Option<Errno>,
    /// Whether the peer has closed its TCP stream gracefully.
    pub(super) has_peer_ended: bool,
    pub(super) is_read_shut: bool,
    pub(super) is_write_shut: bool,
    pub(super) shutdowns: u64,
    /// Whether another `connect` would return the result of an earlier one.
    pub(super) is_connecting: bool,
    /// Whether it is in the backlog of a listener.
    pub(super) awaits_accept: bool,
    /// Whether it only shows the name of its listener, as an accepted Unix socket does.
    pub(super) borrows_name: bool,
    /// Whether the process chose its port, which then stays in use after a connection has ended.
    pub(super) keeps_port: bool,
}

impl Socket {
    pub(super) fn new(is_stream: bool, local: Address, capacity: Capacity) -> Self {
        Self {
            is_stream,
            has_packets: false,
            local,
            peer: None,
            state: State::Unconnected,
            options: Options::default(),
            send_capacity: capacity,
            receive_capacity: capacity,
            unread: VecDeque::new(),
            datagrams: VecDeque::new(),
            error: None,
            has_peer_ended: false,
            is_read_shut: false,
            is_write_shut: false,
            shutdowns: 0,
            is_connecting: false,
            awaits_accept: false,
            borrows_name: false,
            keeps_port: false,
        }
    }

    pub(crate) fn is_tcp(&self) -> bool {
        self.is_stream && !self.local.is_unix()
    }

    /// Whether closed connections would keep the next process from binding this port.
    pub(crate) fn lacks_reuse(&self) -> bool {
        let is_off = |option| self.options.number((SOL_SOCKET, option)) == 0;
        self.is_tcp() && self.keeps_port && is_off(SO_REUSEADDR) && is_off(SO_REUSEPORT)
    }

    pub(crate) fn is_listening(&self) -> bool {
        matches!(self.state, State::Listening(_))
    }

    pub(super) fn connection(&self) -> Option<&Connection> {
        match &self.state {
            State::Tcp(connection) => Some(connection),
            _ => None,
        }
    }

    pub(crate) fn has_only_error(&self) -> bool {
        self.error.is_some() && self.unread.is_empty()
    }

    pub(crate) fn take_error(&mut self) -> Outcome<()> {
        self.error.take().map_or(Ok(()), |error| Err(error.into()))
    }

    pub(super) fn shut_both_ways(&mut self) {
        self.is_read_shut = true;
        self.is_write_shut = true;
        self.shutdowns += 1;
    }

    pub(crate) fn peer(&self) -> Outcome<&Address> {
        ensure(!self.is_tcp() || self.connection().is_some_and(Connection::is_open), ENOTCONN)?;
        Ok(self.peer.as_ref().ok_or(ENOTCONN)?)
    }

    pub(crate) fn is_readable(&self) -> bool {
        match &self.state {
            State::Listening(backlog) => !backlog.is_empty() || self.is_read_shut && !self.is_tcp(),
            State::Unconnected if self.is_stream => true,
            _ => {
                !self.unread.is_empty()
                    || !self.datagrams.is_empty()
                    || self.is_read_shut
                    || self.error.is_some()
            }
        }
    }

    pub(crate) fn level(&self, is_writable: bool) -> Level {
        let unread = match &self.state {
            State::Listening(backlog) => backlog.len(),
            _ => self.unread.len() + self.datagrams.len(),
        };
        let is_unconnected = self.is_stream && matches!(self.state, State::Unconnected);
        let conditions = [
            (READABLE, 0 < unread || self.is_read_shut),
            (WRITABLE, is_writable),
            (EPOLLRDHUP, self.is_read_shut),
            (EPOLLHUP, is_unconnected || self.is_read_shut && self.is_write_shut),
            (EPOLLERR, self.error.is_some()),
        ];
        Level { shutdowns: self.shutdowns, ..Level::new(&conditions, unread as u64) }
    }

    /// Returns how many bytes the next read can get.
    pub(crate) fn next_read(&self) -> Outcome {
        ensure(!self.is_listening(), EINVAL)?;
        Ok(self.datagrams.front().map_or(self.unread.len(), |datagram| datagram.bytes.len()) as u64)
    }

    /// Returns the nanoseconds for which a read or a write may wait.
    pub(crate) fn timeout(&self, is_read: bool) -> Option<u64> {
        self.options.timeout(is_read)
    }

    /// Returns all unread bytes of a TCP connection, if they are at most this many and more may follow.
    pub(crate) fn preview(&self, most: usize) -> Option<Vec<u8>> {
        let is_plain = self.connection().is_some() && !self.is_read_shut && self.unread.len() <= most;
        is_plain.then(|| front(&self.unread, most))
    }

    pub(super) fn read_stream(&mut self, most: usize, peeks: bool) -> Outcome<Received> {
        let has_ended = self.is_tcp() && self.is_read_shut;
        if self.is_listening() || matches!(self.state, State::Unconnected) && !has_ended {
            return Err(if self.is_tcp() { ENOTCONN } else { EINVAL }.into());
        }
        if !self.datagrams.is_empty() {
            return self.read_datagram(peeks);
        }
        if self.unread.is_empty() {
            if !self.has_peer_ended {
                self.take_error()?;
            }
            ensure(self.is_read_shut, EAGAIN)?;
            return Ok(Received::default());
        }
        let bytes = front(&self.unread, most);
        if !peeks {
            self.receive_capacity.tune(self.unread.len());
            self.unread.drain(..bytes.len());
        }
        Ok(Received { bytes, sender: self.peer.clone().filter(Address::is_unix), origin: None })
    }

    pub(super) fn read_datagram(&mut self, peeks: bool) -> Outcome<Received> {
        self.take_error()?;
        let next = if peeks { self.datagrams.front().cloned() } else { self.datagrams.pop_front() };
        Ok(next.ok_or(EAGAIN)?)
    }

    /// Whether a blocking call has a time limit.
    pub(crate) fn limits_blocking(&self) -> bool {
        self.options.limits_blocking()
    }

    pub(crate) fn set_option(&mut self, name @ (level, _): Name, value: Vec<u8>) -> Outcome {
        ensure(level == SOL_SOCKET || !self.local.is_unix(), EOPNOTSUPP)?;
        ensure(level != options::TCP || self.is_tcp(), ENOPROTOOPT)?;
        self.options.set(name, value)?;
        let capacity = Capacity { bytes: self.options.number(name) as usize, is_fixed: true };
        match (name, &mut self.state) {
            (SEND_BUFFER, _) => self.send_capacity = capacity,
            (RECEIVE_BUFFER, _) => self.receive_capacity = capacity,
            (_, State::Tcp(connection)) => connection.plan_probe(&self.options),
            _ => (),
        }
        Ok(0)
    }

    pub(crate) fn option(&mut self, name @ (level, _): Name) -> Outcome<Vec<u8>> {
        ensure(level == SOL_SOCKET || !self.local.is_unix(), EOPNOTSUPP)?;
        ensure(level != options::TCP || self.is_tcp(), EOPNOTSUPP)?;
        let number = match name {
            (SOL_SOCKET, SO_ERROR) => self.error.take().unwrap_or(0),
            (SOL_SOCKET, SO_TYPE) if self.has_packets => SOCK_SEQPACKET,
            (SOL_SOCKET, SO_TYPE) if self.is_stream => SOCK_STREAM,
            (SOL_SOCKET, SO_TYPE) => SOCK_DGRAM,
            (SOL_SOCKET, SO_DOMAIN) if self.local.is_unix() => AF_UNIX,
            (SOL_SOCKET, SO_DOMAIN) => AF_INET,
            (SOL_SOCKET, SO_PROTOCOL) if self.local.is_unix() => 0,
            (SOL_SOCKET, SO_PROTOCOL) if self.is_stream => options::TCP,
            (SOL_SOCKET, SO_PROTOCOL) => IPPROTO_UDP as u32,
            (SOL_SOCKET, SO_ACCEPTCONN) => self.is_listening().into(),
            SEND_BUFFER => self.send_capacity.bytes as u32,
            RECEIVE_BUFFER => self.receive_capacity.bytes as u32,
            _ => return self.options.value(name),
        };
        Ok(number.to_le_bytes().into())
    }
}
