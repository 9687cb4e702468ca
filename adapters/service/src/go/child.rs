//! A Go service that forwards its system calls to the simulated Linux.

use wavetank_linux::{Forecast, MapChange, News, Outcome, Shortcut, Stop};
use wavetank_process::{
    Context,
    counter::{self, Gap},
    service::Thread,
};

use super::{
    memory::ChildMemory,
    pipe::Pipe,
    record::{Order, Record, Report},
    translation::{event_of, record_of, threads_in},
};
use crate::{
    debugger,
    linux::Linux,
    messages::{ServiceEvent, ServiceInput, Source},
    parts::take_number,
    running::{Ended, Running},
};

/// The flags of [`Report::Call`].
const IS_FORECAST: u64 = 1;
const STOPS_PROCESS: u64 = 2;
const IS_CERTAIN_TO_SYNC: u64 = 4;

/// Go's library probes for these in every service, so listing them would explain nothing.
const USUAL_PROBES: [&str; 7] =
    ["IPv6", "splice", "sendfile", "copy_file_range", "statx", "openat2", "pidfd_open"];

pub(super) struct GoChild {
    pipe: Pipe,
    /// What the kernel has refused so far.
    gaps: Vec<Gap>,
}

/// Ends the run after a write that has failed although the child has gone on. Only a limit of the
/// simulation causes that.
fn late_failure(stop: Stop) -> ServiceEvent {
    let words = match stop {
        Stop::Unsupported(what) => format!("uses {what}, which is not simulated"),
        other => {
            format!("was told that a call would succeed, but it gave {other:?}. This is a bug in wavetank")
        }
    };
    ServiceEvent::Unsupported(words)
}

fn answer_for(outcome: Outcome) -> Record<Order> {
    match outcome {
        Ok(result) => Record::new(Order::Returned, result, 0, []),
        Err(Stop::Error(errno) | Stop::Refused(errno, _)) => {
            Record::new(Order::Returned, u64::from(errno).wrapping_neg(), 0, [])
        }
        Err(Stop::Blocked) => Record::new(Order::Blocked, 0, 0, []),
        Err(Stop::Unsupported(what)) => Record::new(Order::UnsupportedFeature, 0, 0, what),
        Err(Stop::Unknown) => Record::new(Order::UnknownCall, 0, 0, []),
    }
}

fn queue_forecast(pipe: &mut Pipe, descriptor: i32, forecast: Forecast) {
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
    pipe.queue(Order::Forecast, [descriptor as u64, flags], &data);
}

fn queue_news(linux: &mut Linux, pipe: &mut Pipe) {
    for news in linux.kernel.take_news() {
        match news {
            News::Descriptor(descriptor, forecast) => queue_forecast(pipe, descriptor, forecast),
            News::Map(MapChange::Resize(map, length)) => {
                pipe.queue(Order::ResizeMap, [map, length], &[]);
            }
            News::Map(MapChange::Fill(address, bytes)) => {
                pipe.queue(Order::FillMap, [address, 0], &bytes);
            }
            News::Retry => pipe.queue(Order::Retry, [0, 0], &[]),
            News::Use(words) => pipe.queue(Order::Use, [0, 0], words.as_bytes()),
        }
    }
}

fn call(
    linux: &mut Linux,
    record: &Record<Report>,
    child: &mut GoChild,
) -> Result<Option<ServiceEvent>, Ended> {
    let GoChild { pipe, gaps } = child;
    let number = record.first;
    let date = record.second.cast_signed();
    let mut regions = &record.data[..];
    let [flags, ticket, args @ ..] = [(); 8].map(|()| take_number(&mut regions).unwrap_or_default());
    linux.kernel.advance_date(date);
    let mut memory = ChildMemory { pipe, regions, ended: None };
    if flags & IS_FORECAST != 0 {
        let outcome = linux.kernel.call_as_forecast(number, args, &mut memory);
        // The child has filled its buffer itself.
        pipe.discard_queued();
        if let Err(stop) = outcome {
            return Ok(Some(late_failure(stop)));
        }
    } else {
        let earlier_syncs = linux.kernel.syncs();
        let outcome = linux.kernel.call(number, args, &mut memory);
        memory.ended.map_or(Ok(()), Err)?;
        let gap = match &outcome {
            Err(Stop::Refused(_, name)) if !USUAL_PROBES.contains(&&**name) => {
                Some(Gap::Feature(name.clone()))
            }
            _ => None,
        };
        let mut answer = answer_for(outcome);
        if flags & STOPS_PROCESS == 0 && linux.await_syncs(earlier_syncs, ticket, answer.first) {
            answer.kind = Order::Syncing;
        }
        if flags & IS_CERTAIN_TO_SYNC == 0 {
            queue_news(linux, pipe);
            pipe.answer(&answer)?;
        }
        if let Some(gap) = gap.filter(|gap| !gaps.contains(gap)) {
            gaps.push(gap.clone());
            return Ok(Some(ServiceEvent::Gap(gap)));
        }
    }
    if let Some(lines) = linux.take_reported_lines() {
        pipe.count_effect();
        return Ok(Some(lines));
    }
    let printed = linux.kernel.take_printed();
    if printed.is_empty() {
        return Ok(None);
    }
    pipe.count_effect();
    Ok(Some(ServiceEvent::Printed(Source::Server, printed)))
}

impl GoChild {
    pub(super) fn new(pipe: Pipe) -> Self {
        Self { pipe, gaps: Vec::new() }
    }

    /// Queues what the process must know before its next input.
    fn prepare_input(&mut self, now: u64, linux: &mut Linux) {
        linux.kernel.set_time(now);
        queue_news(linux, &mut self.pipe);
    }

    /// Handles a record, and returns its event if it has one.
    fn serve(
        &mut self,
        record: Record<Report>,
        linux: &mut Linux,
        context: &mut Context<'_>,
    ) -> Result<Option<ServiceEvent>, Ended> {
        let before = linux.mark();
        let event = match record.kind {
            Report::Call => call(linux, &record, self)?,
            Report::StoredPage => linux.kernel.store(record.first, &record.data).err().map(late_failure),
            Report::Idle if self.needs_input(linux) => {
                // This continues the same input, whose limits end an endless loop.
                self.prepare_input(context.now().0, linux);
                self.pipe.answer(&record_of(ServiceInput::Wake, context.now().0))?;
                return Ok(None);
            }
            _ => return Ok(event_of(record)),
        };
        if let Some(sent) = linux.emit_effects(before, context) {
            self.pipe.count_effect();
            self.pipe.count_bytes(sent)?;
        }
        Ok(event)
    }
}

impl Running for GoChild {
    fn give(&mut self, input: ServiceInput<'_>, now: u64, linux: &mut Linux) -> Result<(), Ended> {
        self.prepare_input(now, linux);
        self.pipe.begin(&record_of(input, now))
    }

    fn next(&mut self, linux: &mut Linux, context: &mut Context<'_>) -> Result<ServiceEvent, Ended> {
        loop {
            let record = self.pipe.next().map_err(|mut end| {
                end.notes.extend(counter::lines_about_gaps(&self.gaps));
                end
            })?;
            if let Some(event) = self.serve(record, linux, context)? {
                return Ok(event);
            }
        }
    }

    fn keep_setup_result(&mut self, result: &str) {
        self.pipe.queue(Order::SetupResult, [0, 0], result.as_bytes());
    }

    fn take_println(&mut self) -> Vec<u8> {
        self.pipe.take_errors()
    }

    fn needs_input(&self, linux: &Linux) -> bool {
        linux.kernel.has_urgent_news()
    }

    fn threads(&mut self) -> Vec<Thread> {
        // A process that has ended has sent them by itself.
        self.pipe.ask(Order::Goroutines);
        threads_in(&self.pipe.goroutines)
    }

    fn await_debugger(&mut self, moment: String) {
        match self.pipe.ask(Order::ProcessId).filter(|answer| answer.kind == Report::ProcessId) {
            Some(answer) => debugger::wait(&moment, answer.first as u32, &[]),
            None => debugger::refuse(&moment),
        }
    }

    fn end_preemption(&mut self) -> Result<(), Ended> {
        self.pipe.stop_watching()
    }
}
