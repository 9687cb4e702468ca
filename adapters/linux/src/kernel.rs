//! The kernel as its caller sees it. The modules below decode the arguments of system calls.

mod remarks;
mod logs;
mod control;
mod paths;
mod files;
mod sockets;
mod interfaces;
mod netlink;
mod transfer;
mod process;
mod calls;
mod news;
mod programs;

use std::{cell::RefCell, ops::Range, rc::Rc};

use linux_raw_sys::general::{O_RDONLY, O_WRONLY};
use litemap::LiteMap;
use wavetank_fs::simulated::disk::Files;

use crate::{
    call::{Call, Id, Memory, Outcome, Stop},
    descriptors::{Descriptors, Limits, Object},
    device::{Channel, Device},
    disk::Disk,
    network::{Message, Network, Options},
    random::Random,
    status::SECOND,
};
pub use calls::{CALLS, Scope, Support, name_of_call, support};
pub use news::{Forecast, News, Shortcut};
pub use paths::{SHARED_MEMORY, TEMPORARY_FOLDERS};
pub use programs::{Attempt, CERTAIN_ROOM, Outlook, Quiet, Side};
pub use remarks::Remark;

/// The time at which a server's clock begins: 1 January 2026, in nanoseconds since 1970.
pub const EPOCH: u64 = 1_767_225_600 * SECOND;

/// The monotonic clock of an unchanged program at the start of the run. It is large because
/// programs subtract timeouts from it.
pub const UPTIME: u64 = 1_000_000 * SECOND;

/// The version of Linux that a server sees.
pub const RELEASE: &str = "6.1.0";

/// The ids of a kernel's first process. They leave room for its threads below Linux's limit of 2²².
const FIRST_PROCESS_IDS: Range<u32> = 300..4_000_000;

/// What a kernel is told when it boots.
#[derive(Clone, Copy, Debug, Default)]
pub struct Settings {
    /// The number of the server, from 1.
    pub server: u64,
    /// How often the server has booted before.
    pub boots: u64,
    /// Decides the sizes of buffers, the order of listings, ids, free ports and random bytes.
    pub seed: u64,
    /// The memory that the server claims to have, in bytes.
    pub memory: u64,
    /// Whether there is a [`News::Use`] for each path and port.
    pub reports_uses: bool,
}

/// The operating system of one server. Its times are nanoseconds since the [`EPOCH`].
#[derive(Debug)]
pub struct Kernel {
    settings: Settings,
    random: Random,
    descriptors: Descriptors,
    disk: Disk,
    network: Network,
    /// Those of each netlink socket that has any.
    netlink_options: LiteMap<Id, Options>,
    /// What the process has written to its standard output, standard error and log files.
    logs: logs::Logs,
    /// What it has written to each [`Channel`].
    channels: [Vec<u8>; 2],
    news: Vec<News>,
    remarks: Vec<Remark>,
    /// The id of the process, and of its first thread. Each process gets a new one.
    pub process_id: u32,
    /// What follows `n1.` in the name of a host.
    pub domain: Option<String>,
    /// The open files whose [`Forecast`] may have changed, in the order of the changes.
    changed: Vec<Id>,
    /// Whether a call has blocked since the last [`News::Retry`].
    has_blocked: bool,
    programs: programs::Programs,
}

impl Kernel {
    /// Boots a kernel on this disk, ready for a process.
    pub fn new(settings: Settings, files: Rc<RefCell<Files>>) -> Self {
        let mut random = Random::counting_from(settings.seed);
        let mut kernel = Self {
            settings,
            descriptors: Descriptors::default(),
            disk: Disk::new(files, EPOCH.cast_signed(), random.number()),
            network: Network::new(settings.server, settings.boots, random.number()),
            netlink_options: LiteMap::new(),
            random,

            logs: logs::Logs::default(),
            channels: Default::default(),
            news: Vec::new(),
            remarks: Vec::new(),
            process_id: FIRST_PROCESS_IDS.start
                + Random::new(!settings.seed).below(FIRST_PROCESS_IDS.len()) as u32,
            domain: None,
            changed: Vec::new(),
            has_blocked: false,
            programs: programs::Programs::new(settings.seed),
        };
        kernel.open_standard_streams();
        kernel.watch_temporary_files();
        kernel
    }

    fn open_standard_streams(&mut self) {
        for (number, flags, device) in
            [(0, O_RDONLY, Device::Null), (1, O_WRONLY, Device::Log), (2, O_WRONLY, Device::Log)]
        {
            let id = self.network.next_id();
            self.add(number, id, flags, Object::Device(device));
        }
    }

    fn close_all(&mut self) {
        for number in self.descriptors.numbers() {
            self.close(number).expect("it is open");
        }
        self.network.deliver_loopback();
    }

    /// Cleans up after a process that has exited, and prepares for the next one.
    pub fn end_process(&mut self) {
        self.end_children();
        self.close_all();
        self.disk.end_process();
        self.descriptors.table.limits = Limits::default();
        self.process_id += 1;
        self.news.clear();
        self.channels = Default::default();
        self.has_blocked = false;
        self.open_standard_streams();
    }

    /// Sets the clock, and notices whether the disk is full. This fires no timer.
    pub fn set_time(&mut self, now: u64) {
        self.network.now = now;
        self.disk.now = self.disk.now.max((EPOCH + now).cast_signed());
        if self.disk.update_space() {
            let files = self.descriptors.open.values().filter(|open| open.node().is_some());
            self.changed.extend(files.map(|open| open.id));
        }
    }

    /// Returns how many calls have failed because the disk was full.
    pub fn calls_without_space(&self) -> u64 {
        self.disk.refusals
    }

    /// Takes the complete lines that the process has written to a channel.
    pub fn take_lines(&mut self, channel: Channel) -> Vec<u8> {
        let written = &mut self.channels[channel as usize];
        let end = written.iter().rposition(|byte| *byte == b'\n').map_or(0, |last| last + 1);
        written.drain(..end).collect()
    }

    /// Whether the process has begun a line on this channel, and has not ended it.
    pub fn has_unfinished_line(&self, channel: Channel) -> bool {
        !self.channels[channel as usize].is_empty()
    }

    /// Advances the wall-clock time, which file timestamps also use, if the process's clock is ahead of it.
    pub fn advance_date(&mut self, since_1970: i64) {
        self.disk.now = self.disk.now.max(since_1970);
    }

    /// Answers a system call. If it begins [syncs](Self::syncs), the calling thread must wait for them
    /// before it returns this result.
    ///
    /// For `mmap`, the process reserves inaccessible memory itself, and passes its address.
    pub fn call(&mut self, number: u64, args: [u64; 6], memory: &mut dyn Memory) -> Outcome {
        // Most calls concern the descriptor in their first argument. For the others, this does no harm.
        if let Ok(descriptor) = self.descriptors.descriptor(args[0] as i32) {
            self.changed.push(descriptor.id);
        }
        self.perform(number, args, memory)
    }

    fn perform(&mut self, number: u64, args: [u64; 6], memory: &mut dyn Memory) -> Outcome {
        let outcome =
            calls::dispatch(self, number, &mut Call { args, skipped: 0, is_repeated: false, memory });
        self.network.deliver_loopback();
        self.changed.append(&mut self.network.changed);
        self.has_blocked |= outcome == Err(Stop::Blocked);
        outcome
    }

    /// Writes back a dirty page of a shared map.
    pub fn store(&mut self, address: u64, page: &[u8]) -> Outcome<()> {
        self.on_own_disk(|Self { disk, programs, .. }| {
            let earlier = disk.map_changes.len();
            disk.store(address, page)?;
            // The maps of a binary share their memory, so all of them have these bytes already.
            if programs.are_running() {
                disk.map_changes.truncate(earlier);
            }
            Ok(())
        })
    }

    /// Returns how many syncs have begun.
    pub fn syncs(&self) -> u64 {
        self.disk.syncs
    }

    /// Returns the number of sockets, including those that the process has closed or not yet accepted.
    pub fn count_sockets(&self) -> usize {
        self.network.sockets.len()
    }

    /// Returns a digest of all that was written to files.
    pub fn digest(&self) -> u64 {
        self.disk.digest
    }

    /// Handles a message from another server.
    pub fn receive(&mut self, server: u64, message: &[u8]) {
        self.network.receive(server, message);
        self.changed.append(&mut self.network.changed);
    }

    /// Takes the messages to send now.
    pub fn take_messages(&mut self) -> Vec<Message> {
        self.network.take_messages()
    }

    /// Returns the messages that close all connections if the process is killed now. From then on,
    /// [`refuse`](crate::refuse) answers for this kernel.
    pub fn last_messages(&self) -> Vec<Message> {
        self.network.last_messages()
    }

    /// Returns when the next timer is due. The [messages](Self::take_messages) must have been taken.
    pub fn deadline(&self) -> Option<u64> {
        self.network.deadline()
    }

    /// Fires the TCP timers that are due: retransmissions, delayed acknowledgements, keep-alive
    /// probes and timeouts.
    pub fn fire_timers(&mut self) {
        self.network.fire_timers();
        self.changed.append(&mut self.network.changed);
    }
}
