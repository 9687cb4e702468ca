//! Connects a child to a [`Kernel`], and that kernel to the simulator's disk and network.

use std::ops::Range;

use wavetank_linux::{Forecast, Kernel, MapChange, Message, News, Outcome, Settings, Shortcut, Stop};
use wavetank_process::{
    Context, Label, Output, fs::simulated, raft_core::NodeId, service::Remains, service_branches,
};

use crate::{
    child::{Child, Ended},
    memory::ChildMemory,
    record::{Order, Record, Report, source, take_number},
    system::System,
};

/// The flags of [`Report::Call`].
const IS_FORECAST: u64 = 1;
const STOPS_PROCESS: u64 = 2;
const IS_CERTAIN_TO_SYNC: u64 = 4;

/// One in `DUPLICATE_ODDS` datagrams is duplicated. The network does not duplicate the
/// messages of a service, because for TCP that would only use up events.
const DUPLICATES: Label = Label(11);
const DUPLICATE_ODDS: u64 = 16;

pub(crate) struct Linux {
    pub(crate) kernel: Kernel,
    syncing: Vec<SyncingCall>,
}

/// What had happened to the disk before a call.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Mark {
    operations: u64,
    calls_without_space: u64,
}

/// A call that returns when its syncs have ended.
struct SyncingCall {
    /// The child's number for the call, or `None` if that child has exited.
    ticket: Option<u64>,
    syncs: Range<u64>,
    unfinished: u64,
    result: u64,
}

fn addressed(Message { to, bytes }: Message) -> Option<(NodeId, Vec<u8>)> {
    Some((NodeId::new(to)?, bytes))
}

/// Ends the run after a write that has failed although the child has gone on. Only a limit of the
/// simulation causes that.
fn late_failure(stop: Stop) -> Record<Report> {
    let words = match stop {
        Stop::Unsupported(what) => format!("uses {what}, which is not simulated"),
        other => {
            format!("was told that a call would succeed, but it gave {other:?}. This is a bug in wavetank")
        }
    };
    Record::new(Report::Unsupported, 0, 0, words)
}

fn answer_for(outcome: Outcome) -> Record<Order> {
    match outcome {
        Ok(result) => Record::new(Order::Returned, result, 0, []),
        Err(Stop::Error(errno)) => Record::new(Order::Returned, u64::from(errno).wrapping_neg(), 0, []),
        Err(Stop::Blocked) => Record::new(Order::Blocked, 0, 0, []),
        Err(Stop::Unsupported(what)) => Record::new(Order::UnsupportedFeature, 0, 0, what),
        Err(Stop::Unknown) => Record::new(Order::UnknownCall, 0, 0, []),
    }
}

fn queue_forecast(child: &mut Child, descriptor: i32, forecast: Forecast) {
    let Forecast { is_pollable, is_readable, is_writable, is_log, room, unread, shortcut } = forecast;
    let (is_tcp, end, map, local_room, reader) = match shortcut {
        Shortcut::None => (false, 0, 0, 0, 0),
        Shortcut::File(end, map) => (false, end, map, 0, 0),
        Shortcut::Tcp => (true, 0, 0, 0, 0),
        Shortcut::Loopback(room, reader) => (true, 0, 0, room, reader),
    };
    let is_local = matches!(shortcut, Shortcut::Loopback(..));
    let bits = [is_pollable, is_readable, is_writable, is_log, unread.is_some(), is_tcp, is_local];
    let flags = bits.iter().rfold(0, |higher, bit| higher << 1 | u64::from(*bit));
    let numbers = [room as u64, end, map, local_room as u64, reader as u64].map(u64::to_le_bytes);
    let data = [numbers.as_flattened(), &unread.unwrap_or_default()].concat();
    child.queue(Order::Forecast, [descriptor as u64, flags], &data);
}

impl Linux {
    /// Boots on the simulated files of the current thread.
    pub(crate) fn new(settings: Settings) -> Self {
        let files = simulated::current().expect("a process only runs with simulated files");
        Self { kernel: Kernel::new(settings, files), syncing: Vec::new() }
    }

    fn queue_news(&mut self, child: &mut Child) {
        for news in self.kernel.take_news() {
            match news {
                News::Descriptor(descriptor, forecast) => queue_forecast(child, descriptor, forecast),
                News::Map(MapChange::Resize(map, length)) => {
                    child.queue(Order::ResizeMap, [map, length], &[]);
                }
                News::Map(MapChange::Fill(address, bytes)) => {
                    child.queue(Order::FillMap, [address, 0], &bytes);
                }
                News::Retry => child.queue(Order::Retry, [0, 0], &[]),
                News::Use(words) => child.queue(Order::Use, [0, 0], words.as_bytes()),
            }
        }
    }

    fn call(&mut self, record: &Record<Report>, child: &mut Child) -> Result<Option<Record<Report>>, Ended> {
        let number = record.first;
        let date = record.second.cast_signed();
        let mut regions = &record.data[..];
        let [flags, ticket, args @ ..] = [(); 8].map(|()| take_number(&mut regions).unwrap_or_default());
        self.kernel.advance_date(date);
        let mut memory = ChildMemory { child, regions, ended: None };
        if flags & IS_FORECAST != 0 {
            let outcome = self.kernel.call_as_forecast(number, args, &mut memory);
            // The child has filled its buffer itself.
            child.discard_queued();
            if let Err(stop) = outcome {
                return Ok(Some(late_failure(stop)));
            }
        } else {
            let earlier_syncs = self.kernel.syncs();
            let outcome = self.kernel.call(number, args, &mut memory);
            memory.ended.map_or(Ok(()), Err)?;
            let mut answer = answer_for(outcome);
            if flags & STOPS_PROCESS == 0 && self.await_syncs(earlier_syncs, ticket, answer.first) {
                answer.kind = Order::Syncing;
            }
            if flags & IS_CERTAIN_TO_SYNC == 0 {
                self.queue_news(child);
                child.answer(&answer)?;
            }
        }
        let assertions = self.kernel.take_assertions();
        if !assertions.is_empty() {
            child.count_effect();
            return Ok(Some(Record::new(Report::Assertions, 0, 0, assertions)));
        }
        let printed = self.kernel.take_printed();
        if printed.is_empty() {
            return Ok(None);
        }
        child.count_effect();
        Ok(Some(Record::new(Report::Log, source::SERVICE, 0, printed)))
    }

    /// Returns `true` if a call has begun syncs after the earlier ones. Its result then waits for their end.
    pub(crate) fn await_syncs(&mut self, earlier: u64, ticket: u64, result: u64) -> bool {
        let unfinished = self.kernel.syncs() - earlier;
        if 0 < unfinished {
            let syncs = earlier + 1..self.kernel.syncs() + 1;
            self.syncing.push(SyncingCall { ticket: Some(ticket), syncs, unfinished, result });
        }
        0 < unfinished
    }

    pub(crate) fn mark(&self) -> Mark {
        Mark {
            operations: simulated::count_operations(),
            calls_without_space: self.kernel.calls_without_space(),
        }
    }

    /// Comes after each call. If that has used the disk, returns the number of bytes that were sent.
    pub(crate) fn emit_effects(&mut self, before: Mark, context: &mut Context<'_>) -> Option<usize> {
        let after = self.mark();
        // What was sent before a file operation leaves even if a crash interrupts the operation.
        let sent = if before.operations < after.operations {
            self.send_after(before.operations, context)
        } else {
            0
        };
        if before.calls_without_space < after.calls_without_space {
            context.emit(Output::Reached { branch: service_branches::NO_SPACE });
        }
        (before != after).then_some(sent)
    }

    /// Sends messages after this many of the file operations. Returns the number of bytes.
    fn send_after(&mut self, operations: u64, context: &mut Context<'_>) -> usize {
        let mut sent = 0;
        for message in self.kernel.take_messages() {
            let is_duplicated =
                message.is_datagram() && context.choose(DUPLICATES, DUPLICATE_ODDS) == DUPLICATE_ODDS - 1;
            let Some((to, bytes)) = addressed(message) else { continue };
            sent += bytes.len();
            let send = Output::Send { to, bytes: bytes.into() };
            if is_duplicated {
                context.emit_after(
                    operations,
                    Output::Reached { branch: service_branches::DATAGRAM_DUPLICATED },
                );
                context.emit_after(operations, send.clone());
            }
            context.emit_after(operations, send);
        }
        sent
    }
}

impl System for Linux {
    fn serve(
        &mut self,
        record: Record<Report>,
        child: &mut Child,
        context: &mut Context<'_>,
    ) -> Result<Option<Record<Report>>, Ended> {
        let before = self.mark();
        let rest = match record.kind {
            Report::Call => self.call(&record, child)?,
            Report::StoredPage => self.kernel.store(record.first, &record.data).err().map(late_failure),
            _ => Some(record),
        };
        if let Some(sent) = self.emit_effects(before, context) {
            child.count_effect();
            child.count_bytes(sent)?;
        }
        Ok(rest)
    }

    fn receive(&mut self, from: NodeId, message: &[u8], _: bool, now: u64) -> Option<Record<Order>> {
        self.kernel.set_time(now);
        self.kernel.receive(from.number(), message);
        None
    }

    fn wake(&mut self, context: &mut Context<'_>) -> Option<Record<Order>> {
        self.kernel.set_time(context.now().0);
        self.kernel.fire_timers();
        None
    }

    fn send(&mut self, context: &mut Context<'_>) {
        self.send_after(u64::MAX, context);
    }

    fn deadline(&self) -> Option<u64> {
        self.kernel.deadline()
    }

    fn end_process(&mut self) {
        self.kernel.end_process();
        self.syncing.iter_mut().for_each(|call| call.ticket = None);
    }

    fn digest(&self) -> u64 {
        self.kernel.digest()
    }

    fn prepare_input(&mut self, child: &mut Child, now: u64) {
        self.kernel.set_time(now);
        self.queue_news(child);
    }

    fn has_urgent_news(&self) -> bool {
        self.kernel.has_urgent_news()
    }

    fn waits_for_sync(&self, sync: u64) -> bool {
        !self.syncing.iter().any(|call| call.syncs.contains(&sync))
    }

    fn end_sync(&mut self, sync: u64, now: u64) -> Option<Record<Order>> {
        let position = self.syncing.iter().position(|call| call.syncs.contains(&sync))?;
        self.syncing[position].unfinished -= 1;
        let call = (self.syncing[position].unfinished == 0).then(|| self.syncing.remove(position))?;
        Some(Record::new(Order::Synced, now, call.ticket?, call.result.to_le_bytes()))
    }

    fn remains(&self) -> Option<Remains> {
        let last_messages = self.kernel.last_messages().into_iter().filter_map(addressed).collect();
        Some(Remains { last_messages, answer: wavetank_linux::refuse })
    }
}
