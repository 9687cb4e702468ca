//! One loader process, and the calls of its threads that wait in the kernel.
//!
//! Such a call is attempted again here after each change. So the process is only woken when a thread can continue.

use std::sync::PoisonError;

use wavetank_linux::{Attempt, EPOCH, Kernel, MapChange, Memory, Outcome, Outlook, Side, Stop};
use wavetank_loader::protocol::{Answer, Bytes, Call, Debuggable, Launch, Order, Report, ThreadId};
use wavetank_process::{CrashCause, service::Thread};

use super::{images, link::Link, recipe::Recipe};
use crate::{
    debugger,
    linux::Linux,
    parts::read_region,
    running::{Ended, ended},
};

/// The negated `ENOENT`.
const NOT_FOUND: u64 = 2_u64.wrapping_neg();

/// `PROT_EXEC`.
const EXECUTABLE: u32 = 4;

pub(super) struct Program {
    side: Side,
    pub(super) link: Link,
    waiting: Vec<Waiting>,
    /// What the loader knows about each descriptor.
    outlooks: Vec<Option<Outlook>>,
    /// Whether it has an order for which it has to run.
    has_news: bool,
    pub(super) timer: Option<u64>,
    /// Whether one of its threads was stopped in the middle of its work.
    pub(super) is_midway: bool,
    /// Whether only the calling thread waits for a sync.
    pub(super) syncs_in_background: bool,
}

struct Waiting {
    thread: ThreadId,
    attempt: Attempt,
    regions: Vec<(u64, Bytes)>,
}

/// Reads from the regions that came with a call, and asks the loader for anything else.
struct GuestMemory<'m> {
    link: &'m mut Link,
    regions: &'m mut Vec<(u64, Bytes)>,
    ended: Option<Ended>,
}

impl Memory for GuestMemory<'_> {
    fn read(&mut self, address: u64, length: Option<usize>) -> Option<Vec<u8>> {
        let within = |(start, region): &(u64, Bytes)| {
            read_region(region.get(address.checked_sub(*start)? as usize..)?, length)
        };
        if let Some(bytes) = self.regions.iter().find_map(within) {
            return Some(bytes);
        }
        let answer = self.link.send(&Order::Read(address, length)).and_then(|()| self.link.receive());
        let Report::Memory(bytes) = answer.map_err(|ended| self.ended = Some(ended)).ok()? else {
            unreachable!()
        };
        // The next attempt would ask again.
        self.regions.push((address, bytes.clone()?));
        bytes.map(Vec::from)
    }

    fn write(&mut self, address: u64, bytes: &[u8]) {
        self.link.queue(&Order::Write(address, Bytes::copy_from_slice(bytes)));
    }
}

impl Waiting {
    fn new(Call { thread, number, args, regions, .. }: Call, kernel: &mut Kernel) -> Self {
        Self { thread, attempt: kernel.begin_call(number, args), regions }
    }

    fn attempt(&mut self, kernel: &mut Kernel, link: &mut Link) -> Result<Answer, Ended> {
        let mut memory = GuestMemory { link, regions: &mut self.regions, ended: None };
        let outcome = kernel.attempt(&mut self.attempt, &mut memory);
        memory.ended.map_or_else(|| Ok(self.answer_for(outcome)), Err)
    }

    fn answer_for(&self, outcome: Outcome) -> Answer {
        match outcome {
            Ok(result) => Answer::Returned(result),
            Err(Stop::Error(errno)) => Answer::Returned(u64::from(errno).wrapping_neg()),
            Err(Stop::Refused(errno, feature)) => Answer::Refused(errno, feature),
            Err(Stop::Blocked) => Answer::Blocked(self.attempt.timeout),
            Err(Stop::Unsupported(what)) => Answer::Unsupported(what),
            Err(Stop::Unknown) => Answer::Unknown,
        }
    }
}

pub(super) fn unsupported(what: &str) -> Ended {
    ended(CrashCause::Unsupported, format!("it uses {what}, which is not simulated"))
}

impl Program {
    pub(super) fn new(side: Side, link: Link) -> Self {
        Self {
            side,
            link,
            waiting: Vec::new(),
            outlooks: Vec::new(),
            has_news: true,
            timer: None,
            is_midway: false,
            syncs_in_background: false,
        }
    }

    pub(super) fn spawn(launch: Launch) -> Result<Self, Ended> {
        let mut program =
            Self::new(if launch.is_client { Side::Client } else { Side::Server }, Link::start()?);
        program.order(&Order::Launch(Box::new(launch)));
        Ok(program)
    }

    /// Queues an order that may let a thread continue.
    pub(super) fn order(&mut self, order: &Order) {
        self.link.queue(order);
        self.has_news = true;
    }

    /// Queues an order that can wait until the program runs anyway.
    pub(super) fn inform(&mut self, order: &Order) {
        self.link.queue(order);
    }

    /// Lets the program run if it has something to do. It must then be [served](Self::serve) until it is idle.
    pub(super) fn resume(&mut self, kernel: &mut Kernel, now: u64) -> Result<bool, Ended> {
        kernel.switch_to(self.side);
        self.link.begin_input();
        self.retry(kernel)?;
        let is_due = self.has_news || self.link.is_replaying || self.timer.is_some_and(|timer| timer <= now);
        if is_due {
            self.proceed(kernel, &Order::Run(now))?;
        }
        Ok(is_due)
    }

    /// One call may unblock another, so this repeats until none makes progress.
    fn retry(&mut self, kernel: &mut Kernel) -> Result<(), Ended> {
        let mut position = 0;
        while let Some(waiting) = self.waiting.get_mut(position) {
            if kernel.is_still_blocked(&waiting.attempt) {
                position += 1;
                continue;
            }
            let before = waiting.attempt.transferred;
            position = match waiting.attempt(kernel, &mut self.link)? {
                Answer::Returned(result) => {
                    let thread = self.waiting.remove(position).thread;
                    self.order(&Order::Completed(thread, result));
                    0
                }
                Answer::Unsupported(what) => return Err(unsupported(&what)),
                _ if before < waiting.attempt.transferred => 0,
                _ => position + 1,
            };
        }
        Ok(())
    }

    /// Sends the order for which the loader waits, after what it has to know first.
    fn proceed(&mut self, kernel: &mut Kernel, order: &Order) -> Result<(), Ended> {
        let changes = kernel.take_map_changes();
        if changes.iter().any(|change| matches!(change, MapChange::Resize(..))) {
            self.link.queue(&Order::ShareMaps(kernel.overlapping_maps()));
        }
        for change in changes {
            self.link.queue(&match change {
                MapChange::Resize(address, length) => Order::ResizeMap(address, length),
                MapChange::Fill(address, bytes) => Order::FillMap(address, bytes.into()),
            });
        }
        kernel.take_outlooks(|descriptor, outlook| {
            self.outlooks.resize(self.outlooks.len().max(descriptor as usize + 1), None);
            if self.outlooks[descriptor as usize].replace(outlook) != Some(outlook) {
                self.link.queue(&Order::Outlook(descriptor, outlook.quiet as u8, outlook.has_room));
            }
        });
        self.has_news = false;
        self.link.send(order)
    }

    fn begin(&self, call: Call, kernel: &mut Kernel) -> Waiting {
        if self.side == Side::Server {
            kernel.advance_date((EPOCH + call.now).cast_signed());
        }
        Waiting::new(call, kernel)
    }

    fn call(&mut self, call: Call, linux: &mut Linux) -> Result<(), Ended> {
        let earlier_syncs = linux.kernel.syncs();
        let mut call = self.begin(call, &mut linux.kernel);
        let mut answer = call.attempt(&mut linux.kernel, &mut self.link)?;
        match answer {
            Answer::Blocked(_) => self.waiting.push(call),
            // Naming `/tmp` may sync it. The loader must still see that the path is missing, to look elsewhere.
            Answer::Returned(NOT_FOUND) => (),
            Answer::Returned(result)
                if self.syncs_in_background
                    && linux.await_syncs(earlier_syncs, call.thread.into(), result) =>
            {
                answer = Answer::Syncing;
            }
            _ => (),
        }
        self.retry(&mut linux.kernel)?;
        self.proceed(&mut linux.kernel, &Order::Answer(answer))
    }

    fn send_frame(&mut self, path: &str, offset: u64) -> Result<(), Ended> {
        self.link.send(&Order::Frame(images::at(path).expect("it was loaded").frame(offset)))
    }

    /// The loader must be idle, or have reported its guest's end.
    pub(super) fn threads(&mut self) -> Result<Vec<Thread>, Ended> {
        self.link.begin_input();
        self.link.send(&Order::Threads)?;
        loop {
            match self.link.receive()? {
                Report::AskFrame(path, offset) => self.send_frame(&path, offset)?,
                Report::Threads(threads) => return Ok(threads),
                _ => return Ok(Vec::new()),
            }
        }
    }

    /// Answers a [`Report::Debuggable`].
    pub(super) fn await_debugger(
        &mut self,
        moment: &str,
        Debuggable { process, code, crash_flag }: Debuggable,
    ) -> Result<(), Ended> {
        // The loader's own symbols would hide the guest's, and its search for spin loops would stop gdb at each step.
        let mut commands = ["set confirm off", "nosharedlibrary", "symbol-file", "handle SIGPROF nopass"]
            .map(str::to_owned)
            .to_vec();
        for (path, address, offset) in &code {
            let image = images::at(path).expect("it was loaded");
            let segment = image.layout.segments.iter().find(|it| it.protection & EXECUTABLE != 0);
            let shift = segment.map(|it| (address + it.offset).wrapping_sub(it.address + offset));
            commands.extend(shift.map(|shift| format!("add-symbol-file {path:?} -o {shift:#x}")));
        }
        commands.dedup();
        // Most faults are part of the simulation. The condition must not depend on the guest's language.
        let condition = format!("with language c -- condition $bpnum *(char *) {crash_flag:#x}");
        commands.extend(["catch signal SIGSEGV SIGBUS SIGFPE SIGILL".to_owned(), condition]);
        debugger::wait(moment, process, &commands);
        self.link.send(&Order::Answer(Answer::Returned(0)))
    }

    /// Handles the next report, or returns it if it concerns the caller.
    pub(super) fn serve(&mut self, linux: &mut Linux, recipe: &Recipe) -> Result<Option<Report>, Ended> {
        match self.link.receive()? {
            Report::Computing => self.link.begin_input(),
            Report::Call(call) => self.call(call, linux)?,
            Report::Wait(call) => self.waiting.push(Waiting::new(call, &mut linux.kernel)),
            Report::Write(call) => {
                let [_, _, length, ..] = call.args;
                let answer =
                    self.begin(call, &mut linux.kernel).attempt(&mut linux.kernel, &mut self.link)?;
                assert!(
                    matches!(answer, Answer::Returned(count) if count == length),
                    "a write contradicts its outlook"
                );
            }
            Report::Cancel(thread, wants_answer) => {
                let position = self.waiting.iter().position(|waiting| waiting.thread == thread);
                let transferred =
                    self.waiting.remove(position.expect("the thread waits")).attempt.transferred;
                if wants_answer {
                    self.link.send(&Order::Answer(Answer::Returned(transferred as u64)))?;
                }
            }
            Report::Stored(address, page) => {
                if let Err(Stop::Unsupported(what)) = linux.kernel.store(address, &page) {
                    return Err(unsupported(&what));
                }
            }
            Report::AskLayout(path) if images::has_changed(&path) => {
                return Err(ended(CrashCause::Host, format!("{path} has changed since wavetank started")));
            }
            Report::AskLayout(path) => {
                self.link.send(&Order::Layout(images::at(&path).map(|image| image.layout.clone())))?;
            }
            Report::AskFrame(path, offset) => self.send_frame(&path, offset)?,
            Report::Used(path) => {
                let (list, path) = match path.strip_prefix(&format!("{}/", recipe.folder)) {
                    _ if self.side != Side::Client => (&recipe.used, path),
                    Some(own) if own.matches('/').count() < 2 => (&recipe.used, own.to_owned()),
                    // Deeper folders hold a client's dependencies, which have thousands of files.
                    Some(deep) => (&recipe.dependencies, deep.to_owned()),
                    None => (&recipe.dependencies, format!("{}{path}", images::ON_HOST)),
                };
                list.lock().unwrap_or_else(PoisonError::into_inner).insert(path);
            }
            // If this fails, so does the call that follows.
            Report::NeedsFolder(path) => _ = linux.kernel.provide_folder(&path),
            Report::Forked => linux.kernel.share_with_child(),
            report @ Report::Idle(timer, is_midway) => {
                self.timer = timer;
                self.is_midway = is_midway;
                return Ok(Some(report));
            }
            other => return Ok(Some(other)),
        }
        Ok(None)
    }
}
