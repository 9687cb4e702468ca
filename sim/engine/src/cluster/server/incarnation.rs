//! A process from its start to its end, with everything that a crash destroys.
//!
//! Invariant: a crash drops the [`Incarnation`], and each start creates a new one. State that must not
//! survive a crash therefore belongs here, and needs no code that resets it.

use std::{cell::RefCell, collections::VecDeque, rc::Rc};

use wavetank_process::{
    LocalTime, Output, Process, Refusal,
    fs::simulated::{self, disk::Files},
};

use super::{
    disk_requests::DiskRequests, parked::ParkedInputs, preemption::HeldThreads, reports::Reports,
    syncs::Syncs,
};
use crate::{
    cluster::{action::DiskRequestId, event::What, panics, scheduler::Timer},
    environment::shared::{Fork, Shared},
};

/// The status of a server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Status {
    /// The server's process is running.
    Up,
    /// The server's process is paused, and its inputs are queued.
    Paused,
    /// The server is down.
    Down,
    /// The server's process has halted.
    Halted {
        /// The reason given by the process.
        reason: String,
    },
}

impl Status {
    /// Returns `true` if the process can still receive messages, either now or when it resumes.
    pub fn hears(&self) -> bool {
        matches!(self, Self::Up | Self::Paused)
    }
}

#[derive(Clone)]
pub(super) struct Incarnation {
    /// Never `Down`.
    pub(super) status: Status,
    pub(super) sandbox: Shared<Sandbox>,
    pub(super) timer: Timer,
    pub(super) parked: ParkedInputs,
    pub(super) disk_requests: DiskRequests,
    pub(super) syncs: Syncs,
    pub(super) blocked: Option<BlockedInput>,
    pub(super) reports: Reports,
    pub(super) threads: HeldThreads,
    /// Whether the process has got SIGTERM.
    pub(super) is_terminating: bool,
    /// Whether its last file operation has removed data or a name.
    pub(super) has_just_deleted: bool,
    /// Why it has just refused an operator's request, if it has.
    pub(super) refusal: Option<Refusal>,
    /// The same for the last transfer or membership change that it has handled, however long that had to wait.
    pub(super) last_refusal: Option<Refusal>,
    /// An empty buffer, reused from input to input. `None` while it is in use.
    pub(super) outputs: Option<Vec<Output>>,
    /// The clock's reading at the last input, and the number of inputs at that reading.
    inputs_at_clock: (LocalTime, u64),
}

/// An input whose process waits for a file operation. The simulator has already run the blocking
/// code to its end, and holds back what the code did after this operation. What is held back takes
/// effect when the operation is done, or never.
#[derive(Clone, Default)]
pub(super) struct BlockedInput {
    /// The operation. `None` if it is done, but the process is paused.
    pub(super) waits_for: Option<DiskRequestId>,
    /// The operation as the trace shows it.
    pub(super) trace_event: Option<What>,
    pub(super) later_outputs: VecDeque<Output>,
}

impl Incarnation {
    /// Creates a process that finds these files.
    pub(super) fn start(files: Files, boot: impl FnOnce() -> Box<dyn Process>) -> Self {
        let files = Rc::new(RefCell::new(files));
        let process = Some(simulated::enter(&files, boot));
        Self {
            status: Status::Up,
            sandbox: Box::new(Sandbox { process, files }).into(),
            timer: Timer::default(),
            parked: ParkedInputs::default(),
            disk_requests: DiskRequests::default(),
            syncs: Syncs::default(),
            blocked: None,
            reports: Reports::default(),
            threads: HeldThreads::default(),
            is_terminating: false,
            has_just_deleted: false,
            refusal: None,
            last_refusal: None,
            outputs: Some(Vec::new()),
            inputs_at_clock: (LocalTime(0), 0),
        }
    }

    /// Whether the process can take an input now.
    pub(super) fn is_ready(&self) -> bool {
        matches!(self.status, Status::Up) && self.blocked.is_none()
    }

    pub(super) fn waits_for_file_operation(&self) -> bool {
        self.blocked.as_ref().is_some_and(|blocked| blocked.waits_for.is_some())
    }

    /// Counts an input, and returns how many the process has got at this reading of its clock.
    pub(super) fn count_input(&mut self, now: LocalTime) -> u64 {
        let (since, inputs) = self.inputs_at_clock;
        self.inputs_at_clock = (now, if since == now { inputs + 1 } else { 1 });
        self.inputs_at_clock.1
    }

    /// Describes the file operation that a crash would interrupt, if a trace is kept.
    pub(super) fn operation_in_progress(&self) -> Option<String> {
        let blocking = self.blocked.as_ref().and_then(|blocked| blocked.trace_event.as_ref());
        let What::File { words, .. } = blocking.or(self.syncs.last_trace_event())? else { return None };
        Some(words.clone())
    }
}

/// A process and its simulated files. Without them, the process would use the files of the computer.
pub(super) struct Sandbox {
    /// `None` once it has exited. Its last file operations may still be in progress then.
    pub(super) process: Option<Box<dyn Process>>,
    pub(super) files: Rc<RefCell<Files>>,
}

impl Sandbox {
    /// Calls the process with access to its files, if it uses any.
    pub(super) fn enter<T>(&self, call: impl FnOnce() -> T) -> T {
        match &self.process {
            Some(process) if !process.uses_files() => call(),
            _ => simulated::enter(&self.files, call),
        }
    }

    /// Ends the process. While it is dropped, it may use its files.
    pub(super) fn end_process(&mut self) -> Result<(), panics::Panic> {
        let Some(process) = self.process.take() else { return Ok(()) };
        self.enter(|| panics::catch(|| drop(process)))
    }
}

impl Fork for Sandbox {
    fn fork(&self) -> Option<Rc<Self>> {
        let process = match &self.process {
            Some(process) => Some(self.enter(|| process.fork())?),
            None => None,
        };
        Some(Rc::new(Self { process, files: Rc::new(RefCell::clone(&self.files)) }))
    }
}

impl Drop for Sandbox {
    fn drop(&mut self) {
        _ = self.end_process();
    }
}
