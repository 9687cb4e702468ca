//! Linux's asynchronous I/O. A transfer begins when it is submitted, and is complete when the disk has ended its sync.
//!
//! A real disk may read a buffer later, and reorder transfers. A guest that would be harmed by that gets a warning.

use std::{collections::VecDeque, mem::offset_of};

use linux_raw_sys::{errno::*, general::*};
use litemap::LiteMap;
use wavetank_process::lack::Lack;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::{
    Guest,
    call::{Call, Outcome, PAGE, Stop, ensure},
    clocks::read_time,
    host::{self, READ_WRITE},
    link::Link,
    threads::Wait,
    vdso::SCRATCH,
};
use crate::protocol::{Report, ThreadId};

/// The opcodes and a flag of `struct iocb`.
const READ: u16 = 0;
const WRITE: u16 = 1;
const SYNC: u16 = 2;
const SYNC_DATA: u16 = 3;
const READ_VECTORS: u16 = 7;
const WRITE_VECTORS: u16 = 8;
const HAS_COUNTER: u64 = 1;

/// Linux rounds the capacity of a context up to at least a page of events.
const LEAST_CAPACITY: u32 = 127;

const REUSED_BUFFER: &str = "a server changes or frees the buffer of an asynchronous write before it has got its event. \
    On a real disk, that corrupts the file";
const EARLY_SYNC: &str = "a server submits an asynchronous write together with a sync of its file. On a real disk, \
    that sync may not cover the write";

/// Tickets count down from the highest id, which no thread has.
#[derive(Default)]
pub(super) struct Transfers {
    contexts: LiteMap<u64, Context>,
    running: LiteMap<ThreadId, Transfer>,
    last_ticket: ThreadId,
}

struct Context {
    room: u32,
    /// The transfers that have ended, with their results.
    events: VecDeque<(Transfer, u64)>,
}

struct Transfer {
    context: u64,
    /// The address of its `struct iocb`, and the user's data in that.
    address: u64,
    data: u64,
    /// The `eventfd` that announces its end.
    counter: Option<u64>,
    loan: Option<Loan>,
}

/// Buffers that must stay as they are until the guest knows that their write has ended.
struct Loan {
    buffers: Vec<[u64; 2]>,
    hash: u64,
}

fn hash_of(buffers: &[[u64; 2]]) -> Outcome {
    let mut hash = 0;
    for &[address, length] in buffers {
        for done in (0..length).step_by(PAGE as usize) {
            hash = xxh3_64_with_seed(&host::read(address + done, PAGE.min(length - done) as usize)?, hash);
        }
    }
    Ok(hash)
}

impl Loan {
    fn length(&self) -> u64 {
        self.buffers.iter().map(|[_, length]| length).sum()
    }
}

impl Transfer {
    fn release_buffers(&mut self, link: &mut Link) {
        if self.loan.take().is_some_and(|loan| hash_of(&loan.buffers) != Ok(loan.hash)) {
            link.send(&Report::Lack(Lack::warning(REUSED_BUFFER)));
        }
    }
}

impl Guest {
    fn context(&mut self, id: u64) -> Outcome<&mut Context> {
        Ok(self.transfers.contexts.get_mut(&id).ok_or(EINVAL)?)
    }

    pub(super) fn io_setup(&mut self, capacity: u32, id_at: u64) -> Outcome {
        ensure(host::read_word(id_at)? == 0 && 0 < capacity, EINVAL)?;
        // Libraries look for a ring of events at this address, and make a call if there is none.
        let id = self.allocate(0, PAGE, READ_WRITE, 0)?;
        let room = capacity.saturating_mul(2).max(LEAST_CAPACITY);
        self.transfers.contexts.insert(id, Context { room, events: VecDeque::new() });
        host::write_words(id_at, &[id])
    }

    pub(super) fn io_destroy(&mut self, call: Call) -> Outcome {
        if self.has_to_wait(call) {
            return self.wait(Wait::Transfers(call), None);
        }
        self.transfers.contexts.remove(&call.args[0]).ok_or(EINVAL)?;
        self.wake_for_events();
        host::unmap(call.args[0], PAGE)
    }

    pub(super) fn io_submit(&mut self, context: u64, count: u64, list: u64) -> Outcome {
        self.context(context)?;
        ensure(0 <= count.cast_signed(), EINVAL)?;
        let mut unsynced = Vec::new();
        for (done, entry) in (0..count).zip((list..).step_by(size_of::<u64>())) {
            if let Err(error) =
                host::read_word(entry).and_then(|address| self.submit(context, address, &mut unsynced))
            {
                return if done == 0 { Err(error) } else { Ok(done) };
            }
        }
        Ok(count)
    }

    /// `unsynced` has the files to which this call of `io_submit` has written directly.
    fn submit(&mut self, context: u64, address: u64, unsynced: &mut Vec<u64>) -> Outcome<()> {
        ensure(0 < self.context(context)?.room, EAGAIN)?;
        let [data, key_and_flags, opcode_and_file, buffer, length, offset, _, notification] =
            host::read_words(address)?;
        ensure(0 <= offset.cast_signed(), EINVAL)?;
        let file = opcode_and_file >> u32::BITS;
        // Submitting never waits here, and there are no priorities.
        let flags = key_and_flags >> u32::BITS & !u64::from(RWF_NOWAIT | RWF_HIPRI);
        host::write_words(SCRATCH, &[buffer, length])?;
        let call = match opcode_and_file as u16 {
            READ => Call::new(__NR_pread64, &[file, buffer, length, offset]),
            READ_VECTORS => Call::new(__NR_preadv, &[file, buffer, length, offset]),
            WRITE => Call::new(__NR_pwritev2, &[file, SCRATCH, 1, offset, 0, flags]),
            WRITE_VECTORS => Call::new(__NR_pwritev2, &[file, buffer, length, offset, 0, flags]),
            SYNC => Call::new(__NR_fsync, &[file]),
            SYNC_DATA => Call::new(__NR_fdatasync, &[file]),
            other => return self.refuse(&format!("opcode {other} of io_submit"), EINVAL).map(drop),
        };
        let ticket = self.transfers.last_ticket.wrapping_sub(1);
        self.transfers.last_ticket = ticket;
        let loan = self.loan_for(call);
        let may_wait = (key_and_flags >> u32::BITS) as u32 & RWF_NOWAIT == 0;
        let outcome = match &loan {
            // A file system has to wait for its journal before a file can grow.
            Some(loan) if !may_wait && self.size_of(file)? < offset.saturating_add(loan.length()) => {
                Err(EAGAIN.into())
            }
            _ if self.mounted.contains_key(&call.int(0)) => self.call_on_descriptor(call),
            _ => self.forward_as(ticket, call),
        };
        let loan = loan.filter(|_| !matches!(outcome, Err(Stop::Error(_))));
        // A write that has not returned is waiting for a sync of its own.
        if loan.is_some() && outcome.is_ok() {
            unsynced.push(file);
        } else if matches!(call.number, __NR_fsync | __NR_fdatasync) && unsynced.contains(&file) {
            self.link.send(&Report::Lack(Lack::warning(EARLY_SYNC)));
        }
        ensure(outcome != Err(EBADF.into()), EBADF)?;
        self.count_written(outcome.unwrap_or(0));
        self.context(context)?.room -= 1;
        let counter = (notification & HAS_COUNTER != 0).then_some(notification >> u32::BITS);
        let transfer = Transfer { context, address, data, counter, loan };
        match outcome {
            Ok(count) => self.complete(transfer, count),
            Err(Stop::Error(errno)) => self.complete(transfer, u64::from(errno).wrapping_neg()),
            Err(Stop::NoReturn) => _ = self.transfers.running.insert(ticket, transfer),
        }
        Ok(())
    }

    /// Linux copies the data of a write when it is submitted, unless its file has `O_DIRECT`.
    fn loan_for(&mut self, call: Call) -> Option<Loan> {
        if call.number != __NR_pwritev2 || self.flags_of(call.args[0]) & O_DIRECT == 0 {
            return None;
        }
        let buffers = host::buffers_of(call).ok()?;
        Some(Loan { hash: hash_of(&buffers).ok()?, buffers })
    }

    fn size_of(&mut self, file: u64) -> Outcome {
        // The first page has the vector of the write.
        let status_at = SCRATCH + PAGE;
        self.forward_as(0, Call::new(__NR_fstat, &[file, status_at]))?;
        host::read_word(status_at + offset_of!(stat, st_size) as u64)
    }

    /// The guest reads this descriptor. If that is a counter, it learns which writes have ended.
    pub(super) fn release_announced_buffers(&mut self, descriptor: u64) {
        let ended = self.transfers.contexts.iter_mut().flat_map(|(_, context)| &mut context.events);
        for (transfer, _) in ended.filter(|(transfer, _)| transfer.counter == Some(descriptor)) {
            transfer.release_buffers(&mut self.link);
        }
    }

    fn complete(&mut self, transfer: Transfer, result: u64) {
        let counter = transfer.counter;
        let Ok(context) = self.context(transfer.context) else { return };
        context.events.push_back((transfer, result));
        self.wake_for_events();
        if let Some(counter) = counter {
            self.change_counter(__NR_write, counter);
        }
    }

    /// Completes the transfers whose syncs have ended.
    pub(super) fn finish_transfers(&mut self) {
        let running = &self.transfers.running;
        let ended =
            Vec::from_iter(self.link.completed.extract_if(.., |(ticket, _)| running.contains_key(ticket)));
        for (ticket, result) in ended {
            let transfer = self.transfers.running.remove(&ticket).expect("it was running");
            self.complete(transfer, result);
        }
    }

    fn has_to_wait(&mut self, call: Call) -> bool {
        if call.number == __NR_io_destroy {
            return self.transfers.running.values().any(|transfer| transfer.context == call.args[0]);
        }
        self.context(call.args[0]).is_ok_and(|context| (context.events.len() as u64) < call.args[1])
    }

    fn wake_for_events(&mut self) {
        for position in 0..self.threads.all.len() {
            if let Some(Wait::Transfers(call)) = self.threads.all[position].wait
                && !self.has_to_wait(call)
            {
                if call.number == __NR_io_destroy {
                    self.threads.all[position].repeat_call();
                    continue;
                }
                let outcome = self.take_events(call);
                self.threads.all[position].finish(outcome);
            }
        }
    }

    pub(super) fn io_getevents(&mut self, call: Call) -> Outcome {
        let [_, least, most, _, timeout_at, mask_at] = call.args;
        ensure(least <= most && 0 <= most.cast_signed(), EINVAL)?;
        if call.number == __NR_io_pgetevents {
            self.mask_during_call(host::read_word(mask_at).unwrap_or(0))?;
        }
        if self.has_to_wait(call) {
            return self.wait(Wait::Transfers(call), read_time(timeout_at, 1)?);
        }
        let count = self.take_events(call)?;
        if count == 0 {
            self.give_way();
        }
        Ok(count)
    }

    pub(super) fn take_events(&mut self, call: Call) -> Outcome {
        let context = self.transfers.contexts.get_mut(&call.args[0]).ok_or(EINVAL)?;
        let count = context.events.len().min(call.args[2] as usize);
        // Each is a `struct io_event`.
        let events = context.events.range(..count).flat_map(|(it, result)| [it.data, it.address, *result, 0]);
        host::write_words(call.args[3], &Vec::from_iter(events))?;
        for (mut transfer, _) in context.events.drain(..count) {
            transfer.release_buffers(&mut self.link);
        }
        context.room += count as u32;
        Ok(count as u64)
    }
}
