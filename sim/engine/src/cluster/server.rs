//! A single simulated server with its process, disk and clock.
//!
//! The fields of [`SimulatedServer`] survive a crash, except for its `Incarnation`.

mod software;
mod clock;
mod incarnation;
mod telling;
mod audit;
mod failures;
mod logs;
mod log_limit;
mod reports;
mod preemption;
mod observe;
mod progress;
mod file_history;
mod syncs;
mod disk_requests;
mod sockets;
mod inputs;
pub(super) mod mistakes;
mod parked;
mod actions;
mod state;

use std::{cell::Ref, collections::BTreeMap, rc::Rc, sync::Arc};

use wavetank_process::{
    Input, LastingFault, LocalTime, Process,
    disk::FileName,
    fs::{disk::Operation, simulated::disk::Files},
    raft_core::NodeId,
    service::{Instruction, Notice, Remains},
};

use clock::ServerClock;
use file_history::FileHistory;
use incarnation::Incarnation;
pub use incarnation::Status;
use logs::TracedLogs;
use mistakes::DiskCopies;
pub(super) use observe::halves;
use preemption::PreemptionHistory;
pub(super) use preemption::PreemptionPoints;
use software::Software;
pub use state::Unrecognised;

use super::{
    ClusterOptions,
    action::{Impossible, possible},
    backdrop::Detail,
    implementation::Implementation,
    panics,
    world::World,
};
use crate::{
    checking::{
        checks::{About, FailureCause},
        names,
    },
    environment::{
        disk::SectorDisk,
        shared::Fork,
        time::{Span, Time},
    },
};

/// A server.
#[derive(Clone)]
#[expect(missing_debug_implementations, reason = "processes need not be printable")]
pub struct SimulatedServer {
    id: NodeId,
    pub software: Software,
    pub disk: SectorDisk,
    pub clock: ServerClock,
    /// `None` while the server is down.
    incarnation: Option<Incarnation>,
    /// The connections that the last process has left, until the next start or a power loss.
    orphaned_sockets: Option<Remains>,

    // What faults and the operator have done to the server.
    /// Whether it is permanently lost.
    pub(super) is_lost: bool,
    /// Whether an operator has asked to remove it, and its implementation never reuses ids.
    pub(super) is_retired: bool,
    /// The fault that it keeps until the run ends.
    pub(super) lasting_fault: Option<LastingFault>,
    /// Whether it has accepted all reports that a member is unreachable.
    pub(super) heeds_unreachable: bool,
    /// For how many ticks the state machine will be busy, when it next has entries to apply.
    demanded_busy_ticks: u64,
    disk_copies: DiskCopies,

    // What the simulator has seen of all its processes.
    preemptions: PreemptionHistory,
    pub(super) file_history: FileHistory,
    traced_logs: TracedLogs,
    /// The contents of the files that `audit` reads, including writes that the disk has not completed.
    written_images: BTreeMap<FileName, Vec<u8>>,
}

impl Fork for SimulatedServer {
    /// A copy. `None` if the process cannot be copied.
    fn fork(&self) -> Option<Rc<Self>> {
        let mut copy = self.clone();
        if let Some(incarnation) = &mut copy.incarnation {
            incarnation.sandbox = incarnation.sandbox.fork()?;
        }
        Some(Rc::new(copy))
    }
}

/// Something that a server has done, or that was done to it.
#[derive(Clone, Copy)]
pub(super) enum Activity<'a> {
    /// The server was created, and has not started yet.
    Created,
    /// The process has carried out everything that an input caused.
    FinishedInput,
    /// The process is about to get this input.
    Gets(&'a Input),
    AnsweredClient,
    BeganFileOperation(&'a Operation),
    /// A sync of this file or folder has succeeded. The process has begun `later` others after it.
    EndedSync {
        node: u64,
        later: u64,
    },
    Notified(&'a Notice),
    /// The process has reached this coverage point.
    Reached(&'static str),
    /// The server is permanently lost.
    Abandoned,
    /// The process is about to be killed.
    Crashes,
    SwitchedOff {
        has_lost_power: bool,
    },
}

impl SimulatedServer {
    pub(super) fn new(id: NodeId, program: Arc<dyn Implementation>, options: &ClusterOptions) -> Self {
        let drift_ppm = options.drift_ppm.get(super::position(id)).copied().unwrap_or(0);
        Self {
            id,
            software: Software::new(id, program, options),
            disk: SectorDisk::new(options.disk.clone()),
            clock: ServerClock::new(drift_ppm),
            incarnation: None,
            orphaned_sockets: None,
            is_lost: false,
            is_retired: false,
            lasting_fault: None,
            heeds_unreachable: true,
            demanded_busy_ticks: 0,
            disk_copies: DiskCopies::default(),
            preemptions: PreemptionHistory::default(),
            file_history: FileHistory::default(),
            traced_logs: TracedLogs::default(),
            written_images: BTreeMap::new(),
        }
    }

    pub(super) fn id(&self) -> NodeId {
        self.id
    }

    pub fn status(&self) -> &Status {
        self.incarnation.as_ref().map_or(&Status::Down, |incarnation| &incarnation.status)
    }

    pub(crate) fn is_up(&self) -> bool {
        matches!(self.status(), Status::Up)
    }

    pub(super) fn must_run(&self) -> Result<(), Impossible> {
        possible(self.is_up(), Impossible::NotRunning)
    }

    /// Whether the process can take an input now.
    pub fn is_ready(&self) -> bool {
        self.incarnation.as_ref().is_some_and(Incarnation::is_ready)
    }

    pub(super) fn is_terminating(&self) -> bool {
        self.incarnation.as_ref().is_some_and(|incarnation| incarnation.is_terminating)
    }

    /// Whether a process is still running after SIGTERM or a disk error, and need not serve requests.
    pub fn lingers(&self) -> bool {
        self.status().hears() && (self.is_terminating() || self.has_seen_disk_error())
    }

    /// Whether the state machine will be busy, when it next has entries to apply.
    pub(super) fn will_be_busy(&self) -> bool {
        0 < self.demanded_busy_ticks
    }

    /// For code that is only reached while the server is not down.
    fn running(&mut self) -> &mut Incarnation {
        self.incarnation.as_mut().expect("the server has a process")
    }

    fn process(&self) -> Option<&dyn Process> {
        self.incarnation.as_ref()?.sandbox.process.as_deref()
    }

    pub(super) fn process_mut(&mut self) -> Option<&mut Box<dyn Process>> {
        self.incarnation.as_mut()?.sandbox.process.as_mut()
    }

    /// The files as the process sees them.
    pub(super) fn files(&self) -> Option<Ref<'_, Files>> {
        Some(self.incarnation.as_ref()?.sandbox.files.borrow())
    }

    /// Reads something from the process, if there is one.
    pub(super) fn inspect<T>(&self, read: impl FnOnce(&dyn Process) -> Option<T>) -> Option<T> {
        let sandbox = &self.incarnation.as_ref()?.sandbox;
        let process = sandbox.process.as_deref()?;
        sandbox.enter(|| read(process))
    }

    pub(super) fn instruct(&mut self, instruction: Instruction) {
        if let Some(service) = self.process_mut().and_then(|process| process.as_service_mut()) {
            service.instruct(instruction);
        }
    }

    /// Whether the process was told that a write or a sync has failed.
    pub(super) fn has_seen_disk_error(&self) -> bool {
        self.files().is_some_and(|files| files.has_failed())
    }

    /// When the process wants its next timer to fire.
    pub(super) fn deadline(&self) -> Option<LocalTime> {
        self.process()?.deadline()
    }

    /// How far the clock is from the next timer.
    pub(super) fn until_timer(&self, now: Time) -> Option<Span> {
        self.must_run().ok()?;
        Some(Span::from_nanos(self.deadline()?.0.saturating_sub(self.clock.read(now).0)))
    }

    /// Passes an activity of this server to the fingerprint, the trace and the checks.
    pub(super) fn notify_view(&mut self, activity: Activity<'_>, world: &mut World) {
        Rc::clone(&world.view).observe(activity, self, world);
    }

    fn may_exit(&self, world: &World) -> bool {
        self.is_terminating() || world.view.may_exit(self, world)
    }

    /// Reports a violation by this server.
    fn violate(&self, world: &mut World, check: &str, message: String) {
        world.violate(check, message, FailureCause::default(), About::default().servers([self.id]));
    }

    fn violate_by(&self, world: &mut World, panic: &panics::Panic) {
        // The process is gone, so the run has to end even where an operator's error excuses the check.
        let (check, cause) = match world.checker.excuses(panic.check()) {
            true => (names::PANIC, panic.excused_cause()),
            false => (panic.check(), panic.cause()),
        };
        world.annotate(Detail::Ended { server: self.id });
        world.violate(check, panic.message_for(self.id), cause, panic.about().servers([self.id]));
    }
}
