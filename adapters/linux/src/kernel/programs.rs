//! The kernel as unchanged programs see it.
//!
//! A Go service polls in its own runtime, with the help of [news](super::news). An unchanged program polls in
//! the kernel, and has a second process beside it: its client.
//!
//! Invariant: only the client's traffic can change what the server sees. So the client has its own
//! descriptors, random bytes and ids, and a disk for its temporary files.

mod polling;
mod outlooks;
mod timers;
mod streams;
mod operator;

use std::{cell::Cell, mem, rc::Rc};

use linux_raw_sys::{errno::*, general::*, net::AF_NETLINK};

use super::Kernel;
use crate::{
    call::{Call, Id, Memory, Outcome, Stop, ensure},
    descriptors::{Object, Table},
    device::Device,
    disk::{Disk, MapChange},
    events::Event,
    pipe::PipeEnd,
    random::Random,
};
pub use outlooks::{CERTAIN_ROOM, Outlook, Quiet};

/// The client's private ids start here, far above any id that the server uses.
const FIRST_ID_OF_CLIENT: Id = 1 << 60;

/// The first argument of `poll` and `select` is not a descriptor. These numbers are literals,
/// because other architectures than x86-64 lack the constants.
const POLL_AND_SELECT: [u32; 2] = [7, 23];
const EPOLL_WAIT: u32 = 232;

const READS: [u32; 5] = [__NR_read, __NR_readv, __NR_recvfrom, __NR_recvmsg, __NR_accept4];
const WRITES: [u32; 4] = [__NR_write, __NR_writev, __NR_sendto, __NR_sendmsg];

/// The two processes of a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    /// The server itself, or a command that prepares its disk.
    Server,
    /// The user's client.
    Client,
}

/// A call that may take several attempts.
#[derive(Debug)]
pub struct Attempt {
    number: u32,
    args: [u64; 6],
    /// The open file that the first argument referred to when the call began.
    open: Option<Id>,
    has_begun: bool,
    obstacle: Option<Obstacle>,
    /// The bytes that earlier attempts have transferred.
    pub transferred: usize,
    /// The send or receive timeout of the call's socket, in nanoseconds.
    pub timeout: Option<u64>,
}

/// Why the last attempt was blocked.
#[derive(Debug)]
enum Obstacle {
    /// A read stays blocked while this flag of its open file is set.
    NoInput(Rc<Cell<bool>>),
    /// A poll stays blocked while there has been this number of wakeups.
    NoEvent(u64),
}

/// The client's streams, and the state of the process that is not running.
#[derive(Debug)]
pub(super) struct Programs {
    side: Side,
    table: Table,
    random: Random,
    /// That of the client, except while the client uses it.
    other_disk: Disk,
    uses_clients_disk: bool,
    last_private_id: Option<Id>,
    /// Our ends of the client's standard input and output.
    client_streams: Vec<PipeEnd>,
    partial_transfers: u64,
    /// Counts the changes that may end a poll.
    wakeups: u64,
    has_used_address: bool,
    /// The ids of the `timerfd`s, some of which may be closed.
    timers: Vec<Id>,
}

/// Nothing that happens on it takes time, or reaches the simulator.
fn empty_disk() -> Disk {
    Disk::new(Rc::default(), super::EPOCH.cast_signed(), 0)
}

/// Whether a call has an address that may lead to a server. Each C library tries its cache of names, and netlink.
fn names_peer(number: u32, call: &mut Call<'_>) -> bool {
    const NAME_CACHE: &[u8] = b"/var/run/nscd/";
    const MAX_ADDRESS_BYTES: u32 = 128;
    let nth = if number == __NR_sendto { 4 } else { 1 };
    if number == __NR_sendmsg || call.args[nth] == 0 {
        return false;
    }
    let address =
        call.read(call.args[nth], call.flags(nth + 1).min(MAX_ADDRESS_BYTES) as usize).unwrap_or_default();
    matches!(&address[..], [family, _, name @ ..] if u32::from(*family) != AF_NETLINK && !name.starts_with(NAME_CACHE))
}

impl Programs {
    /// Whether the kernel serves unchanged programs, and not a Go service.
    pub(super) fn are_running(&self) -> bool {
        !self.client_streams.is_empty()
    }

    pub(super) fn new(seed: u64) -> Self {
        Self {
            side: Side::Server,
            table: Table::default(),
            random: Random::counting_from(!seed),
            other_disk: empty_disk(),
            uses_clients_disk: false,
            last_private_id: Some(FIRST_ID_OF_CLIENT),
            client_streams: Vec::new(),
            partial_transfers: 0,
            wakeups: 0,
            has_used_address: false,
            timers: Vec::new(),
        }
    }
}

impl Kernel {
    /// Chooses the process that makes the next calls.
    pub fn switch_to(&mut self, side: Side) {
        let other = &mut self.programs;
        if mem::replace(&mut other.side, side) != side {
            mem::swap(&mut other.table, &mut self.descriptors.table);
            mem::swap(&mut other.random, &mut self.random);
            mem::swap(&mut other.last_private_id, &mut self.network.last_private_id);
        }
    }

    /// Acts on the disk of the running process.
    pub(super) fn on_own_disk<T>(&mut self, act: impl FnOnce(&mut Self) -> T) -> T {
        if self.programs.side == Side::Server {
            return act(self);
        }
        self.programs.other_disk.now = self.disk.now;
        self.swap_disks();
        let result = act(self);
        self.disk.forget_operations();
        self.swap_disks();
        result
    }

    fn swap_disks(&mut self) {
        mem::swap(&mut self.disk, &mut self.programs.other_disk);
        self.programs.uses_clients_disk ^= true;
    }

    pub(super) fn servers_disk(&self) -> &Disk {
        if self.programs.uses_clients_disk { &self.programs.other_disk } else { &self.disk }
    }

    /// An idle child keeps the pipes and Unix sockets open that it would have after `exec`.
    pub fn share_with_child(&mut self) {
        for descriptor in self.descriptors.table.entries.iter().flatten().filter(|it| !it.closes_on_exec) {
            let is_unix = self.network.sockets.get(&descriptor.id).is_some_and(|it| it.local.is_unix());
            let open = &mut self.descriptors.open[&descriptor.id];
            open.is_shared_with_child = is_unix || matches!(open.object, Object::Pipe(_));
        }
    }

    pub(super) fn end_children(&mut self) {
        for id in Vec::from_iter(self.descriptors.open.keys().copied()) {
            self.descriptors.open[&id].is_shared_with_child = false;
            self.release_if_unused(id);
        }
    }

    /// Closes what an earlier client has left open, and prepares for the next one.
    pub fn renew_client(&mut self) {
        self.switch_to(Side::Client);
        self.on_own_disk(Self::close_all);
        self.programs.other_disk = empty_disk();
        self.programs.client_streams.clear();
        for (number, flags) in [(0, O_RDONLY), (1, O_WRONLY)] {
            let id = self.network.next_private_id();
            let theirs = PipeEnd::new(id, flags);
            let ours = theirs.join(id, flags ^ O_WRONLY);
            self.add(number, id, flags, Object::Pipe(theirs));
            self.programs.client_streams.push(ours);
        }
        let id = self.network.next_private_id();
        self.add(2, id, O_WRONLY, Object::Device(Device::Log));
        self.switch_to(Side::Server);
    }

    /// Returns `true` if the calls so far might have had other results on another server, or at another time.
    pub fn has_met_surroundings(&self) -> bool {
        self.programs.has_used_address || !self.programs.timers.is_empty()
    }

    /// Adds to the client's standard input.
    pub fn write_to_client(&mut self, bytes: &[u8]) {
        let input = &self.programs.client_streams[0];
        input.write(bytes);
        self.changed.push(input.id);
    }

    /// Takes what the client has written to its standard output.
    pub fn read_from_client(&mut self) -> Vec<u8> {
        let output = &self.programs.client_streams[1];
        output.read(usize::MAX).inspect(|_| self.changed.push(output.id)).unwrap_or_default()
    }

    /// Returns how many attempts have transferred bytes, and are blocked nevertheless.
    pub fn count_partial_transfers(&self) -> u64 {
        self.programs.partial_transfers
    }

    /// Returns `true` if a blocked call may have become possible since the last attempt.
    pub fn has_changes(&self) -> bool {
        !self.changed.is_empty() || !self.network.changed.is_empty()
    }

    /// Returns the address, the file and the offset of each map that must share its memory with another one.
    pub fn overlapping_maps(&mut self) -> Vec<[u64; 3]> {
        self.on_own_disk(|kernel| kernel.disk.overlapping_maps())
    }

    /// Takes the changes that the server must apply to its maps before it resumes.
    pub fn take_map_changes(&mut self) -> Vec<MapChange> {
        // These only concern forecasts.
        self.news.clear();
        self.on_own_disk(|Self { disk, .. }| {
            disk.remapped.clear();
            disk.reload_stale_maps();
            mem::take(&mut disk.map_changes)
        })
    }

    /// Prepares a call for its first attempt. For `poll`, `select` and `epoll_wait`, the timeout
    /// argument is only a flag: 0 means that the call must not block.
    pub fn begin_call(&mut self, number: u32, args: [u64; 6]) -> Attempt {
        Attempt {
            number,
            args,
            open: self.first_open(number, args),
            has_begun: false,
            obstacle: None,
            transferred: 0,
            timeout: None,
        }
    }

    fn first_open(&mut self, number: u32, args: [u64; 6]) -> Option<Id> {
        let descriptor = self.descriptors.descriptor(args[0] as i32).ok()?;
        (!POLL_AND_SELECT.contains(&number)).then_some(descriptor.id)
    }

    /// Like [`call`](Self::call). If the call is blocked, the caller attempts it again after each change.
    pub fn attempt(&mut self, attempt: &mut Attempt, memory: &mut dyn Memory) -> Outcome {
        if self.is_still_blocked(attempt) {
            return Err(Stop::Blocked);
        }
        let wakeups = self.programs.wakeups;
        let is_repeated = mem::replace(&mut attempt.has_begun, true);
        let call = &mut Call { args: attempt.args, is_repeated, skipped: attempt.transferred, memory };
        // As on Linux, closing a descriptor does not wake the threads that wait for it.
        if self.first_open(attempt.number, attempt.args) != attempt.open {
            return Err(Stop::Blocked);
        }
        self.changed.extend(attempt.open);
        // A client reaches its server's Unix sockets by their paths.
        let outcome = if [__NR_connect, __NR_bind, __NR_sendto, __NR_sendmsg].contains(&attempt.number) {
            self.programs.has_used_address |=
                self.programs.side == Side::Client && names_peer(attempt.number, call);
            self.transfer_all(attempt, call)
        } else {
            self.on_own_disk(|kernel| kernel.transfer_all(attempt, call))
        };
        // Sample before loopback delivery, which may drain a buffer that the call has just filled.
        // Edge-triggered `epoll` must see that transition.
        self.sample_edges();
        self.network.deliver_loopback();
        let is_read = READS.contains(&attempt.number);
        let is_poll = POLL_AND_SELECT.contains(&attempt.number) || attempt.number == EPOLL_WAIT;
        attempt.obstacle = match (&outcome, attempt.open) {
            (Err(Stop::Blocked), _) if is_poll => Some(Obstacle::NoEvent(wakeups)),
            (Err(Stop::Blocked), Some(id)) if is_read => {
                Some(Obstacle::NoInput(Rc::clone(&self.descriptors.open[&id].blocks_readers)))
            }
            _ => None,
        };
        // Other calls may change what a thread polls, without any new event.
        self.programs.wakeups += u64::from(!is_read && !is_poll && !WRITES.contains(&attempt.number));
        outcome
    }

    /// A quick test, since each call is followed by an attempt of all that wait.
    #[inline]
    pub fn is_still_blocked(&mut self, attempt: &Attempt) -> bool {
        if self.has_changes() {
            self.sample_edges();
        }
        match &attempt.obstacle {
            Some(Obstacle::NoInput(blocks_readers)) => blocks_readers.get(),
            Some(Obstacle::NoEvent(wakeups)) => *wakeups == self.programs.wakeups,
            None => false,
        }
    }

    pub(super) fn eventfd(&mut self, count: u32, flags: u32) -> Outcome {
        let counter = Event::Counter { count: count.into(), is_semaphore: flags & EFD_SEMAPHORE != 0 };
        self.add_event(counter, flags & !EFD_SEMAPHORE)
    }

    pub(super) fn add_event(&mut self, event: Event, flags: u32) -> Outcome {
        ensure(flags & !(O_CLOEXEC | O_NONBLOCK) == 0, EINVAL)?;
        let number = self.descriptors.free(0)?;
        let id = self.network.next_private_id();
        self.programs.timers.extend(matches!(event, Event::Timer(_)).then_some(id));
        Ok(self.add(number, id, O_RDWR | flags, Object::Event(event)))
    }
}
