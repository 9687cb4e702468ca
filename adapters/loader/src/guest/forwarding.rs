//! Passes calls on to the simulated Linux.

use std::mem;

use bytes::Bytes;
use linux_raw_sys::{errno::*, general::*, net::*};
use wavetank_linux::{GROUP_DATAGRAM, name_of_call};

use super::{
    Guest,
    call::{Call, MICROSECOND, Outcome, Stop, outcome_of},
    forecasts::Forecast,
    host, signals,
    threads::Wait,
    vdso::SCRATCH,
};
use crate::protocol::{self, Answer, Order, Report, ThreadId};

/// The virtual time that a forwarded call takes.
const CALL_TIME: u64 = 2 * MICROSECOND;

/// Limits how much of a buffer is sent along with a call. A socket may accept only a small part of
/// a larger buffer, so the kernel requests the bytes that it needs.
const MAX_REGION: u64 = 1 << 16;

const WRITES: [u32; 5] = [__NR_write, __NR_writev, __NR_pwrite64, __NR_pwritev, __NR_pwritev2];

const INT: u64 = size_of::<u32>() as u64;

#[derive(Default)]
struct Regions(Vec<(u64, Bytes)>);

impl Regions {
    fn add(&mut self, address: u64, length: u64) {
        if let Ok(bytes) = host::read(address, length.min(MAX_REGION) as usize) {
            self.0.push((address, bytes.into()));
        }
    }

    fn add_vectors(&mut self, address: u64, count: u64, has_data: bool) {
        const ENTRY: u64 = size_of::<[u64; 2]>() as u64;
        let count = count.min(UIO_MAXIOV.into());
        self.add(address, count * ENTRY);
        for nth in (0..count).filter(|_| has_data) {
            let Ok([start, length]) = host::read_words(address + nth * ENTRY) else { return };
            self.add(start, length);
        }
    }

    /// Copies the guest memory that the most frequent calls read, to be sent along with the call.
    /// Reading any other memory costs the kernel another round trip.
    fn of(call: Call) -> Self {
        let mut regions = Self::default();
        let args = call.args;
        match call.number {
            __NR_write | __NR_pwrite64 | __NR_sendto | __NR_connect | __NR_bind => {
                regions.add(args[1], args[2]);
            }
            __NR_writev | __NR_pwritev | __NR_pwritev2 => regions.add_vectors(args[1], args[2], true),
            __NR_readv | __NR_preadv => regions.add_vectors(args[1], args[2], false),
            __NR_sendmsg | __NR_recvmsg => {
                let [_, _, vectors, count] = host::read_words(args[1]).unwrap_or_default();
                regions.add(args[1], size_of::<msghdr>() as u64);
                regions.add_vectors(vectors, count, call.number == __NR_sendmsg);
            }
            __NR_poll => regions.add(args[0], u64::from(call.flags(1)) * size_of::<pollfd>() as u64),
            __NR_epoll_ctl => regions.add(args[3], size_of::<epoll_event>() as u64),
            __NR_setsockopt => regions.add(args[3], call.flags(4).into()),
            __NR_getsockopt => regions.add(args[4], INT),
            __NR_accept4 | __NR_getsockname | __NR_getpeername | __NR_ioctl => regions.add(args[2], INT),
            _ => {
                for &(_, nth) in call.paths() {
                    regions
                        .add(args[nth], host::read_text(args[nth]).map_or(0, |text| text.len() as u64 + 1));
                }
            }
        }
        regions
    }
}

fn may_fill_disk(call: Call) -> bool {
    WRITES.contains(&call.number) || matches!(call.number, __NR_sendfile | __NR_fallocate)
}

fn raises_sigpipe(call: Call) -> bool {
    match call.number {
        __NR_sendto | __NR_sendmmsg => call.flags(3) & MSG_NOSIGNAL == 0,
        __NR_sendmsg => call.flags(2) & MSG_NOSIGNAL == 0,
        _ => true,
    }
}

impl Guest {
    fn packed_as(&self, thread: ThreadId, call: Call) -> protocol::Call {
        let Call { number, args } = call;
        protocol::Call { thread, now: self.now, number, args, regions: Regions::of(call).0 }
    }

    pub(super) fn forward(&mut self, call: Call) -> Outcome {
        self.forward_within(call, None)
    }

    pub(super) fn forward_within(&mut self, call: Call, timeout: Option<u64>) -> Outcome {
        self.work_for(CALL_TIME);
        let thread = self.thread().id;
        match self.forecast(call) {
            Some(Forecast::FindsNoEvent) => return Ok(0),
            Some(Forecast::WouldBlock) => return Err(EAGAIN.into()),
            Some(Forecast::Waits) => {
                let report = Report::Wait(self.packed_as(thread, call));
                self.tell(&report);
                return self.wait(Wait::Kernel(call), timeout);
            }
            Some(Forecast::Writes) => {
                self.link.used_room += call.args[2];
                self.tell(&Report::Write(self.packed_as(thread, call)));
                return self.returned(call, call.args[2]);
            }
            None => self.link.used_room = 0,
        }
        let report = Report::Call(self.packed_as(thread, call));
        let Order::Answer(answer) = self.ask(&report) else { unreachable!() };
        match answer {
            Answer::Returned(result) => {
                let result = self.unless_faulted(result);
                self.returned(call, result)
            }
            Answer::Blocked(of_socket) => self.wait(Wait::Kernel(call), timeout.or(of_socket)),
            Answer::Refused(errno, feature) => self.refuse(&feature, errno),
            Answer::Syncing => self.wait(Wait::Sync, None),
            Answer::Unsupported(what) if self.may_pass_work(call, &what) => self.fail_if_listed(
                call.number,
                &format!("{what}, probably to give work to its idle child, such as starting a program"),
            ),
            // A call that exceeds the size of the disk has taken effect, so it cannot fail.
            Answer::Unsupported(what) if may_fill_disk(call) => self.unsupported(&what),
            Answer::Unsupported(what) => self.fail_if_listed(call.number, &what),
            Answer::Unknown => {
                self.fail_if_listed(call.number, &format!("the system call {}", name_of_call(call.number)))
            }
        }
    }

    /// Whether a call that uses this unsupported feature may be passing descriptors to a child.
    fn may_pass_work(&self, call: Call, what: &str) -> bool {
        call.number == __NR_sendmsg && what != GROUP_DATAGRAM && !self.threads.children.is_empty()
    }

    /// Makes a call that cannot block, on behalf of no thread. If it waits for the disk, it returns
    /// `Stop::NoReturn`, and is completed under this ticket.
    pub(super) fn forward_as(&mut self, ticket: ThreadId, call: Call) -> Outcome {
        let report = Report::Call(self.packed_as(ticket, call));
        match self.ask(&report) {
            Order::Answer(Answer::Returned(result)) => outcome_of(self.unless_faulted(result)),
            Order::Answer(Answer::Refused(errno, feature)) => self.refuse(&feature, errno),
            Order::Answer(Answer::Syncing) => Err(Stop::NoReturn),
            Order::Answer(Answer::Unsupported(what)) => self.unsupported(&what),
            _ => self.unsupported("asynchronous I/O on something that is not a file"),
        }
    }

    /// Returns the flags of an open file, or 0. This and the next take no virtual time.
    pub(super) fn flags_of(&mut self, descriptor: u64) -> u32 {
        self.forward_as(0, Call::new(__NR_fcntl, &[descriptor, F_GETFL.into()])).unwrap_or(0) as u32
    }

    /// Returns the soft and the hard limit on a resource.
    pub(super) fn limits(&mut self, resource: u32) -> Outcome<[u64; 2]> {
        self.forward_as(0, Call::new(__NR_getrlimit, &[resource.into(), SCRATCH]))?;
        host::read_words(SCRATCH)
    }

    /// Adds 1 to an `eventfd`, or with `__NR_read` clears it.
    pub(super) fn change_counter(&mut self, number: u32, descriptor: u64) {
        _ = host::write_words(SCRATCH, &[1]);
        // The guest may have closed it.
        _ = self.forward_as(0, Call::new(number, &[descriptor, SCRATCH, size_of::<u64>() as u64]));
    }

    pub(super) fn unless_faulted(&mut self, result: u64) -> u64 {
        if mem::take(&mut self.link.has_faulted) { u64::from(EFAULT).wrapping_neg() } else { result }
    }

    fn returned(&mut self, call: Call, result: u64) -> Outcome {
        let outcome = outcome_of(result);
        if WRITES.contains(&call.number) {
            self.count_written(outcome.unwrap_or(0));
        }
        if outcome == Err(EPIPE.into()) && raises_sigpipe(call) {
            self.thread().pending |= signals::bit(SIGPIPE);
        }
        outcome
    }

    /// Fails a call as a Linux without some feature would.
    pub(super) fn refuse(&mut self, feature: &str, errno: u32) -> Outcome {
        self.note_refusal(feature);
        Err(errno.into())
    }

    /// Lets the current thread return, if the kernel has completed its call.
    pub(super) fn finish_if_completed(&mut self) {
        let id = self.thread().id;
        let Some(position) = self.link.completed.iter().position(|(thread, _)| *thread == id) else { return };
        let (_, result) = self.link.completed.swap_remove(position);
        let outcome = match self.thread().wait {
            Some(Wait::Kernel(call)) => self.returned(call, result),
            _ => outcome_of(result),
        };
        self.thread().finish(outcome);
    }

    /// Withdraws the call for which the current thread waits. Returns how many bytes it has transferred.
    pub(super) fn cancel(&mut self, call: Call) -> u64 {
        let id = self.thread().id;
        self.link.send(&Report::Cancel(id, !call.is_poll()));
        if call.is_poll() {
            return 0;
        }
        let Order::Answer(Answer::Returned(transferred)) = self.next_order() else { unreachable!() };
        transferred
    }
}
