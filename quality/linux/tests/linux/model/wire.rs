//! Two kernels, and a network between them that loses, duplicates and reorders messages.

use std::{
    collections::BTreeMap,
    net::{Ipv4Addr, SocketAddrV4},
};

use linux_raw_sys::{errno::*, general::*, net::*};
use wavetank_linux::{Message, Outcome, refuse};

use crate::{
    dice::Dice,
    process::Process,
    request::{inet_address, ints},
};

pub(super) const MILLISECOND: u64 = 1_000_000;
pub(super) const SECOND: u64 = 1_000 * MILLISECOND;
pub(super) const TCP: u32 = IPPROTO_TCP as u32;
pub(super) const ADDRESS_BYTES: usize = size_of::<sockaddr_in>();

/// The numbers of the two servers.
pub(super) const CLIENT: u64 = 1;
pub(super) const SERVER: u64 = 2;

/// The address at which a server listens.
pub(super) fn address_of(server: u64) -> Vec<u8> {
    inet_address(SocketAddrV4::new(Ipv4Addr::new(10, 0, 0, server as u8), 80))
}

impl Process {
    pub(super) fn socket(&mut self, kind: u32) -> i32 {
        call!(self, __NR_socket, AF_INET, kind | O_NONBLOCK, 0).value()
    }

    /// Returns a socket that has the port of [`address_of`] on all addresses.
    pub(super) fn bound(&mut self, kind: u32) -> i32 {
        let socket = self.socket(kind);
        self.set(socket, SOL_SOCKET, SO_REUSEADDR, 1);
        call!(self, __NR_bind, socket, inet_address("0.0.0.0:80".parse().unwrap()), ADDRESS_BYTES).value();
        socket
    }

    pub(super) fn listener(&mut self) -> i32 {
        let socket = self.bound(SOCK_STREAM);
        call!(self, __NR_listen, socket, 1).value();
        socket
    }

    pub(super) fn connect(&mut self, socket: i32, server: u64) -> Outcome {
        call!(self, __NR_connect, socket, address_of(server), ADDRESS_BYTES).outcome
    }

    /// Returns a socket that has begun to connect.
    pub(super) fn dial(&mut self, server: u64) -> i32 {
        let socket = self.socket(SOCK_STREAM);
        assert_eq!(self.connect(socket, server), Err(EINPROGRESS.into()));
        socket
    }

    pub(super) fn set(&mut self, socket: i32, level: u32, name: u32, value: i32) {
        call!(self, __NR_setsockopt, socket, level, name, ints(&[value]), size_of::<i32>()).value();
    }

    /// Writes until the buffer is full.
    pub(super) fn fill_buffer(&mut self, descriptor: i32) {
        let is_full = (0..1_000).any(|_| self.write(descriptor, &[1; 1 << 14]).is_err());
        assert!(is_full, "the buffer never fills");
    }
}

#[derive(Default)]
pub(super) struct Faults {
    pub(super) loss_percent: usize,
    pub(super) duplication_percent: usize,
    pub(super) most_delay: u64,
}

pub(super) struct Wire {
    pub(super) client: Process,
    pub(super) server: Process,
    pub(super) now: u64,
    pub(super) faults: Faults,
    /// How many messages were put on their way.
    pub(super) sent: u64,
    pub(super) is_server_killed: bool,
    /// By the time of arrival.
    in_flight: BTreeMap<(u64, u64), Message>,
    dice: Dice,
}

impl Wire {
    pub(super) fn new(seed: u64) -> Self {
        let mut dice = Dice(!seed);
        Self {
            client: Process::new(CLIENT, dice.number()),
            server: Process::new(SERVER, dice.number()),
            now: 0,
            faults: Faults::default(),
            sent: 0,
            is_server_killed: false,
            in_flight: BTreeMap::new(),
            dice,
        }
    }

    /// Returns a wire with a connection, the client's socket and the server's.
    pub(super) fn connected() -> (Self, i32, i32) {
        let mut wire = Self::new(0);
        let listener = wire.server.listener();
        let near = wire.client.dial(SERVER);
        wire.wait(10 * MILLISECOND);
        let far = call!(wire.server, __NR_accept4, listener, 0, 0, O_NONBLOCK).value();
        (wire, near, far)
    }

    pub(super) fn process(&mut self, server: u64) -> &mut Process {
        if server == CLIENT { &mut self.client } else { &mut self.server }
    }

    pub(super) fn cut(&mut self) {
        self.faults.loss_percent = 100;
    }

    pub(super) fn heal(&mut self) {
        self.faults = Faults::default();
    }

    pub(super) fn kill_server(&mut self) {
        self.server.kernel.last_messages().iter().for_each(|message| self.post(message));
        self.server = Process::new(SERVER, 0);
        self.is_server_killed = true;
    }

    fn post(&mut self, message: &Message) {
        let copies = 1 + usize::from(self.dice.below(100) < self.faults.duplication_percent);
        for _ in 0..copies {
            self.sent += 1;
            let arrival = self.now + MILLISECOND + self.dice.number() % (self.faults.most_delay + 1);
            if self.faults.loss_percent <= self.dice.below(100) {
                self.in_flight.insert((arrival, self.sent), message.clone());
            }
        }
    }

    /// Sends what the kernels have to send, and returns the time of the next event.
    pub(super) fn next_event(&mut self) -> Option<u64> {
        for server in [CLIENT, SERVER] {
            self.process(server).kernel.take_messages().iter().for_each(|message| self.post(message));
        }
        let arrival = self.in_flight.first_key_value().map(|((time, _), _)| *time);
        [arrival, self.client.kernel.deadline(), self.server.kernel.deadline()].into_iter().flatten().min()
    }

    /// Moves the clock to a time that is not after the next event, and does what is due. As in a run, a
    /// process gets only urgent news.
    pub(super) fn advance(&mut self, time: u64) {
        self.now = self.now.max(time);
        for process in [&mut self.client, &mut self.server] {
            process.kernel.set_time(self.now);
            process.kernel.fire_timers();
        }
        if let Some(first) = self.in_flight.first_entry().filter(|first| first.key().0 <= self.now) {
            let Message { to, bytes } = first.remove();
            if to == CLIENT {
                self.client.kernel.receive(SERVER, &bytes);
            } else if !self.is_server_killed {
                self.server.kernel.receive(CLIENT, &bytes);
            } else if let Some(bytes) = refuse(&bytes) {
                self.post(&Message { to: CLIENT, bytes });
            }
        }
        for process in [&mut self.client, &mut self.server] {
            if process.kernel.has_urgent_news() {
                process.take_news();
            }
        }
    }

    /// Lets time pass. Afterwards both processes run, so they get all news.
    pub(super) fn wait(&mut self, duration: u64) {
        let end = self.now + duration;
        while self.now < end {
            let next = self.next_event().map_or(end, |next| next.min(end));
            self.advance(next);
        }
        self.client.take_news();
        self.server.take_news();
    }

    /// Returns how long it takes until a condition holds.
    #[track_caller]
    pub(super) fn wait_until(&mut self, holds: impl Fn(&mut Self) -> bool) -> u64 {
        const DAY: u64 = 86_400 * SECOND;
        let start = self.now;
        while !holds(self) {
            let next = self.next_event().expect("nothing more happens, so the wait would never end");
            assert!(next < start + DAY, "the wait has not ended after a day");
            self.advance(next);
        }
        self.now - start
    }

    /// Returns how long it takes until there is no message and no timer.
    #[track_caller]
    pub(super) fn settle(&mut self) -> u64 {
        self.wait_until(|wire| wire.next_event().is_none())
    }
}
