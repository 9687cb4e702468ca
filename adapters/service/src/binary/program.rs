//! One loader process, and the calls of its threads that wait in the kernel.
//!
//! Such a call is attempted again here after each change. So the process is only woken when a thread can continue.

use std::sync::PoisonError;

use wavetank_linux::{Attempt, EPOCH, Kernel, MapChange, Memory, Outcome, Side, Stop};
use wavetank_loader::protocol::{self, Answer, Bytes, Call, Inbox, Launch, Order, Report, ThreadId};
use wavetank_pipe::Subprocess;
use wavetank_process::{CrashCause, CrashInfo};

use super::{images, recipe::Recipe};
use crate::{
    linux::Linux,
    parts::read_region,
    running::{Ended, crashed, ended, start_process},
};

/// A loader needs little memory, and to clear huge pages would take most of the time of its start.
const ENVIRONMENT: [(&str, &str); 2] = [("MIMALLOC_ALLOW_THP", "0"), ("MIMALLOC_ARENA_RESERVE", "32MiB")];

pub(super) struct Program {
    side: Side,
    link: Link,
    waiting: Vec<Waiting>,
    /// The last [`Order::Quiet`].
    quiet: Bytes,
    /// Whether it has an order for which it has to run.
    has_news: bool,
    pub(super) timer: Option<u64>,
    /// Whether one of its threads was stopped in the middle of its work.
    pub(super) is_midway: bool,
    /// Whether only the calling thread waits for a sync.
    pub(super) syncs_in_background: bool,
}

struct Link {
    subprocess: Subprocess,
    unsent: Vec<u8>,
    inbox: Inbox,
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

/// The loader reports every end of its guest. So any other end of its process is not the guest's fault.
fn without_blame(crash: Box<CrashInfo>) -> Ended {
    if crash.has_hung || crash.cause == CrashCause::Host {
        return crashed(*crash);
    }
    ended(CrashCause::Unsupported, format!("wavetank's loader has failed: {}", crash.report))
}

impl Link {
    fn queue(&mut self, order: &Order) {
        protocol::push(order, &mut self.unsent);
    }

    fn send(&mut self, order: &Order) -> Result<(), Ended> {
        self.queue(order);
        self.subprocess.write(&self.unsent).map_err(without_blame)?;
        self.unsent.clear();
        Ok(())
    }

    fn receive(&mut self) -> Result<Report, Ended> {
        loop {
            if let Some(report) = self.inbox.take() {
                return Ok(report);
            }
            self.subprocess.read(&mut self.inbox.bytes).map_err(without_blame)?;
        }
    }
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
    pub(super) fn spawn(launch: Launch) -> Result<Self, Ended> {
        // This path leads to our executable even if it has been replaced since.
        let subprocess =
            start_process(&format!("/proc/self/exe {}", wavetank_loader::ARGUMENT), &ENVIRONMENT)?;
        let mut program = Self {
            side: if launch.is_client { Side::Client } else { Side::Server },
            link: Link { subprocess, unsent: Vec::new(), inbox: Inbox::default() },
            waiting: Vec::new(),
            quiet: Bytes::new(),
            has_news: false,
            timer: None,
            is_midway: false,
            syncs_in_background: false,
        };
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
        self.link.subprocess.begin_input();
        self.retry(kernel)?;
        let is_due = self.has_news || self.timer.is_some_and(|timer| timer <= now);
        if is_due {
            self.proceed(kernel, &Order::Run(now))?;
        }
        Ok(is_due)
    }

    /// One call may unblock another, so this repeats until none makes progress.
    fn retry(&mut self, kernel: &mut Kernel) -> Result<(), Ended> {
        let mut position = 0;
        while let Some(waiting) = self.waiting.get_mut(position) {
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
            self.link.queue(&Order::MapsOverlap(kernel.has_overlapping_maps()));
        }
        for change in changes {
            self.link.queue(&match change {
                MapChange::Resize(address, length) => Order::ResizeMap(address, length),
                MapChange::Fill(address, bytes) => Order::FillMap(address, bytes.into()),
            });
        }
        let quiet = Vec::from_iter(kernel.quiet_descriptors().map(|kind| kind as u8));
        if self.quiet != quiet {
            self.quiet = quiet.into();
            self.link.queue(&Order::Quiet(self.quiet.clone()));
        }
        self.has_news = false;
        self.link.send(order)
    }

    fn call(&mut self, call: Call, linux: &mut Linux) -> Result<(), Ended> {
        if self.side == Side::Server {
            linux.kernel.advance_date((EPOCH + call.now).cast_signed());
        }
        let earlier_syncs = linux.kernel.syncs();
        let mut call = Waiting::new(call, &mut linux.kernel);
        let mut answer = call.attempt(&mut linux.kernel, &mut self.link)?;
        match answer {
            Answer::Blocked(_) => self.waiting.push(call),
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

    /// Handles the next report, or returns it if it concerns the caller.
    pub(super) fn serve(&mut self, linux: &mut Linux, recipe: &Recipe) -> Result<Option<Report>, Ended> {
        match self.link.receive()? {
            Report::Computing => self.link.subprocess.begin_input(),
            Report::Call(call) => self.call(call, linux)?,
            Report::Wait(call) => self.waiting.push(Waiting::new(call, &mut linux.kernel)),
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
            Report::AskFrame(path, offset) => {
                self.link.send(&Order::Frame(images::at(&path).expect("it was loaded").frame(offset)))?;
            }
            Report::Used(path) => {
                // Deeper folders hold a client's dependencies, which have thousands of files.
                let own = path
                    .strip_prefix(&format!("{}/", recipe.folder))
                    .filter(|it| it.matches('/').count() < 2);
                let hashed = if self.side == Side::Client { own } else { Some(&*path) };
                recipe.used.lock().unwrap_or_else(PoisonError::into_inner).extend(hashed.map(str::to_owned));
            }
            Report::Forked => linux.kernel.share_with_child(),
            Report::Published => self.proceed(&mut linux.kernel, &Order::Answer(Answer::Returned(0)))?,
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
