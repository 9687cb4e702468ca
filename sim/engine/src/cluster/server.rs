//! A single simulated server with its process, disk and clock.

mod audit;
mod failures;
mod logs;
mod log_limit;
mod pending;
mod preemption;
mod observe;
mod black_box;
mod syncs;
mod remains;
mod inputs;
pub(super) mod mistakes;
mod parked;
mod actions;
mod copy;
mod state;

use std::{
    cell::RefCell,
    collections::{BTreeMap, VecDeque},
    ops::RangeInclusive,
    rc::Rc,
    sync::Arc,
};

use litemap::LiteMap;

use wavetank_process::{
    Boot, Declaration, Input, LastingFault, LocalTime, Output, Process,
    disk::{FileName, RequestId},
    fs::{
        disk::Operation,
        simulated::{self, disk::Files},
    },
    logging::Line,
    raft_core::NodeId,
    service::{Instruction, Notice, Remains},
};

pub(super) use black_box::without_numbers;
use logs::TracedLogs;
use mistakes::BeforeMistake;
use pending::PendingReports;
use preemption::Preemptions;
pub use state::Unrecognised;
use syncs::Syncs;

use super::{
    ClusterOptions, panics,
    world::{World, excuses},
};
use crate::{
    checking::{
        checks::{About, ObservedServer},
        invariants,
        members::Members,
        names,
    },
    cluster::{
        action::{DiskRequestId, Impossible, possible},
        backdrop::Detail,
        event::What,
        implementation::Implementation,
    },
    environment::{
        clock::Clock,
        disk::SectorDisk,
        time::{Span, Time},
    },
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

/// A server.
pub(super) struct SimulatedServer {
    id: NodeId,
    /// The implementation as it was given, with all its versions.
    versions: Arc<dyn Implementation>,
    /// The implementation in the version that runs, and the number of that version.
    pub(super) program: Arc<dyn Implementation>,
    /// What `program` declares.
    pub(super) declared: Rc<Declaration>,
    version: u64,
    /// The parameters of the next boot.
    boot: Boot,
    tick: Span,
    status: Status,
    /// Whether the server is permanently lost.
    pub(super) is_lost: bool,
    /// The fault that the server keeps until the run ends.
    pub(super) lasting_fault: Option<LastingFault>,
    process: Option<Box<dyn Process>>,
    pub(super) disk: SectorDisk,
    /// The requests that the server's disk has not answered.
    asked: LiteMap<DiskRequestId, RequestId>,
    pub(super) clock: Clock,
    /// Whether a fault has changed the server's clock.
    is_skewed: bool,
    /// What the server's clock showed at the last [recorded](super::Entry) action on this server.
    pub(super) recorded_clock: LocalTime,
    /// What the server's clock showed when the process last got an input, and how many inputs the
    /// process has got at this reading.
    inputs_at_clock: (LocalTime, u64),
    log_limit: log_limit::LogLimit,
    /// Whether an operator has asked to remove this server, and its implementation never reuses ids.
    pub(super) is_retired: bool,
    /// Whether the process may exit once it is retired.
    pub(super) exits_when_retired: bool,
    /// Whether the process has got SIGTERM.
    pub(super) is_terminating: bool,
    /// The hash of the call stack that a service has last reported, and that of the place of its last file operation.
    stack: Option<u64>,
    pub(super) place: u64,
    notices: PendingReports<Notice>,
    log_lines: PendingReports<Line>,
    /// Whether an earlier process has got a disk error, whose damage a later one may report.
    had_disk_error: bool,
    /// The files of the process. The process may read these files whenever it is called.
    files: Rc<RefCell<Files>>,
    /// An input that the process has not finished.
    unfinished: Option<Unfinished>,
    syncs: Syncs,
    /// What the last process has left behind, until the next start or a power loss.
    remains: Option<Remains>,
    /// The file operation that the server's last crash interrupted, in words, if a trace is kept.
    interrupted: Option<String>,
    /// Whether the last file operation of the process has removed something.
    has_taken_away: bool,
    /// Inputs that arrived while the process was paused or busy.
    parked: VecDeque<Input>,
    /// How many more requests the disk carries out before it stalls. `None` if it is not to stall.
    disk_stalls_after: Option<u64>,
    /// For how many ticks the state machine will be busy, when it next has entries to apply.
    demanded_busy_ticks: u64,
    pub(super) preemptions: Preemptions,
    /// The time for which the next timer is scheduled.
    wake: Option<Time>,
    /// The contents of the files that [`audit`] reads, including writes that the disk has not
    /// completed.
    written_images: BTreeMap<FileName, Vec<u8>>,
    /// The copy of the server's disk that an operator has made.
    backup: Option<SectorDisk>,
    /// The disk and the founding members that the server had before an operator's mistake. They are
    /// kept until the mistake is corrected.
    before_mistake: Option<BeforeMistake>,
    /// If the process has just refused an operator's order: the reason.
    pub(super) refusal: Option<String>,
    /// The server's Raft log in memory and on the disk, as the trace last showed them.
    logs: TracedLogs,
    /// The name of each file operation that its processes have begun, if the view records them.
    pub(super) file_operations: Vec<String>,
}

/// The id of file operations. A process waits for one of them at a time, and numbers its other requests
/// itself, from 1.
const BLOCKING: RequestId = RequestId(u64::MAX);

/// An input whose process waits for a file operation. The simulator has already run the blocking
/// code to its end, and holds back what the code did after this operation. What is held back takes
/// effect when the operation is done, or never.
#[derive(Clone, Default)]
struct Unfinished {
    /// The operation. `None` if it is done, but the process is paused.
    waits_for: Option<DiskRequestId>,
    /// The operation as the trace shows it.
    told: Option<What>,
    rest: VecDeque<Output>,
}

impl Drop for SimulatedServer {
    /// Without its simulated files, the process would use those of the computer.
    fn drop(&mut self) {
        _ = self.end_process();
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
    pub(super) fn new(
        id: NodeId,
        program: Arc<dyn Implementation>,
        options: &ClusterOptions,
        drift_ppm: i64,
    ) -> Self {
        let (voters, learners) = (options.voter_ids().collect(), options.learner_ids().collect());
        let versions = program;
        let program = versions.version(1).unwrap_or_else(|| Arc::clone(&versions));
        let declared = Rc::new(program.declared());
        for rule in declared.semantics.deviations.keys() {
            if let Err(unknown) = invariants::find(rule) {
                panic!("{} declares an invalid deviation: {unknown}", program.name());
            }
        }
        Self {
            id,
            boot: Boot {
                program: program.name().to_owned(),
                id,
                voters,
                learners,
                incarnation: 0,
                seed: 0,
                options: options.raft.clone(),
            },
            versions,
            program,
            declared,
            version: 1,
            tick: options.tick,
            status: Status::Down,
            is_lost: false,
            lasting_fault: None,
            process: None,
            disk: SectorDisk::new(options.disk.clone()),
            asked: LiteMap::new(),
            clock: Clock::drifting(drift_ppm),
            is_skewed: false,
            recorded_clock: LocalTime(0),
            inputs_at_clock: (LocalTime(0), 0),
            log_limit: log_limit::LogLimit::default(),
            is_retired: false,
            exits_when_retired: false,
            is_terminating: false,

            stack: None,
            place: 0,
            had_disk_error: false,
            notices: PendingReports::new(Vec::new()),
            log_lines: PendingReports::new(Vec::new()),
            files: Rc::default(),
            unfinished: None,
            syncs: Syncs::default(),
            remains: None,
            interrupted: None,
            has_taken_away: false,
            parked: VecDeque::new(),
            disk_stalls_after: None,
            demanded_busy_ticks: 0,
            preemptions: Preemptions::default(),
            wake: None,
            written_images: BTreeMap::new(),
            backup: None,
            before_mistake: None,
            refusal: None,
            logs: TracedLogs::default(),
            file_operations: Vec::new(),
        }
    }

    /// The state of this server for the checks.
    pub(super) fn observed_server(&self, founding: &Arc<Members>) -> ObservedServer {
        let mut observed = ObservedServer {
            election_timeout: self.tick * self.boot.options.election_timeout_ticks,
            has_leases: self.boot.options.tuning.lease_margin_ticks.is_some(),
            checks_quorum: self.boot.options.check_quorum,
            keeps_state: self.program.keeps_state(),
            written: self.auditor(),
            durable: self.auditor(),
            ..ObservedServer::new(self.id, founding)
        };
        observed.declare(&self.declared);
        observed
    }

    pub(super) fn id(&self) -> NodeId {
        self.id
    }

    pub(super) fn status(&self) -> &Status {
        &self.status
    }

    /// Changes the status, also for the checks. A pause does not need this: a paused process still
    /// hears.
    fn set_status(&mut self, world: &mut World, status: Status) {
        world.observed[self.id].hears = status.hears();
        self.status = status;
    }

    /// Passes an activity of this server to the fingerprint, the trace and the checks.
    pub(super) fn show(&mut self, activity: Activity<'_>, world: &mut World) {
        match (world.declared_service, activity) {
            (Some(service), _) => black_box::observe(service, activity, self, world),
            (None, Activity::FinishedInput) => self.observe(world),
            (None, Activity::AnsweredClient) => self.expect_restored(world),
            // The state and the disk of a Raft show everything else.
            (None, _) => (),
        }
    }

    fn may_exit(&self, world: &World) -> bool {
        self.is_retired && self.exits_when_retired || self.is_terminating || world.is_damaged(self.id)
    }

    pub(super) fn instruct(&mut self, instruction: Instruction) {
        if let Some(process) = &mut self.process {
            process.instruct(instruction);
        }
    }

    /// Whether the process was told that a write or a sync has failed.
    pub(super) fn has_seen_disk_error(&self) -> bool {
        self.files.borrow().has_failed()
    }

    pub(super) fn waits_for_file_operation(&self) -> bool {
        self.unfinished.as_ref().is_some_and(|unfinished| unfinished.waits_for.is_some())
    }

    /// Returns the index of the file operation that a crash would interrupt now. A background sync
    /// counts only at the instant when it begins, since a later crash has a different effect.
    pub(super) fn pending_file_operation(&self, now: Time) -> Option<usize> {
        let last = self.file_operations.len().checked_sub(1)?;
        (self.waits_for_file_operation() || self.start_of_sync(last) == Some(now)).then_some(last)
    }

    /// Reports a violation by this server.
    fn violate(&self, world: &mut World, check: &str, message: String) {
        world.violate(check, message, About::default().servers([self.id]));
    }

    fn violate_by(&self, world: &mut World, panic: &panics::Panic) {
        // The process is gone, so the run has to end even where an operator's error excuses the check.
        let check = if excuses(&world.mistakes, panic.check()) { names::PANIC } else { panic.check() };
        world.annotate(Detail::Ended { server: self.id });
        world.violate(check, panic.told_of(self.id), panic.about().servers([self.id]));
    }

    /// What the process shows, if there is one and it can show it.
    pub(super) fn shown<T>(&self, show: impl FnOnce(&dyn Process) -> Option<T>) -> Option<T> {
        self.process.as_deref().and_then(|process| self.with_files(|| show(process)))
    }

    /// Calls the process with access to its files, if it uses any.
    fn with_files<T>(&self, call: impl FnOnce() -> T) -> T {
        match &self.process {
            Some(process) if !process.uses_files() => call(),
            _ => simulated::enter(&self.files, call),
        }
    }

    /// Ends the process. While it is dropped, it may use its files.
    fn end_process(&mut self) -> Result<(), panics::Panic> {
        let Some(process) = self.process.take() else { return Ok(()) };
        self.with_files(|| panics::catch(|| drop(process)))
    }

    /// Whether the process can take an input now.
    pub(super) fn is_ready(&self) -> bool {
        self.status == Status::Up && self.unfinished.is_none()
    }

    /// Whether the process runs, and its disk is not stalled.
    pub(super) fn is_unhindered(&self) -> bool {
        self.status == Status::Up && self.disk_stalls_after.is_none()
    }

    /// Whether the server has never been started.
    pub(super) fn is_new(&self) -> bool {
        self.boot.incarnation == 0 && self.status == Status::Down
    }

    /// The versions of the implementation with which the server may start next.
    pub(super) fn next_versions(&self) -> RangeInclusive<u64> {
        self.versions.next_versions(self.version)
    }

    /// The version of the implementation with which the server starts.
    pub(super) fn version(&self) -> u64 {
        self.version
    }

    pub(super) fn must_run(&self) -> Result<(), Impossible> {
        possible(self.status == Status::Up, Impossible::NotRunning)
    }

    /// Moves the clock forward and changes its rate.
    fn skew_clock(&mut self, now: Time, forward: Span, ppm: i64) -> Result<(), Impossible> {
        possible(Clock::runs_with(ppm), Impossible::NoSuchClock)?;
        possible(forward != Span::ZERO || ppm != self.clock.drift_ppm(), Impossible::ClockRunsSo)?;
        self.clock = self.clock.skewed(now, forward, ppm);
        self.is_skewed = true;
        Ok(())
    }

    /// How many nanoseconds the clock has moved since the last recorded action on this server.
    pub(super) fn look_at_clock(&mut self, now: Time) -> u64 {
        let shown = self.clock.read(now);
        shown.0 - std::mem::replace(&mut self.recorded_clock, shown).0
    }

    /// Sets the clock to `by` nanoseconds after the last recorded action on this server. With
    /// `for_timer`, the clock then shows at least the deadline for which the process waits. Returns the
    /// new virtual time: `now`, or what this clock shows if that is later.
    pub(super) fn move_clock(&mut self, now: Time, by: u64, for_timer: bool) -> Time {
        let deadline = self.process.as_ref().and_then(|process| process.deadline()).filter(|_| for_timer);
        self.recorded_clock = self.recorded_clock.after(by).max(deadline.unwrap_or_default());
        let then = now.max(Time(self.recorded_clock.0));
        self.clock = self.clock.showing(then, self.recorded_clock);
        then
    }

    /// Keeps the clock at its last recorded reading, whatever time has passed on other servers.
    pub(super) fn hold_clock(&mut self, now: Time) {
        self.clock = self.clock.showing(now, self.recorded_clock);
    }

    /// Whether the clock shows its last recorded reading now.
    pub(super) fn holds_clock(&self, now: Time) -> bool {
        self.clock == self.clock.showing(now, self.recorded_clock)
    }

    pub(super) fn clock_is_off(&self, now: Time) -> bool {
        self.tick.0 <= self.clock.read(now).0.abs_diff(now.0)
    }

    /// When the process wants its next timer to fire.
    fn deadline(&self, now: Time) -> Option<Time> {
        let deadline = self.process.as_ref()?.deadline()?;
        Some(self.clock.when(deadline).max(now))
    }

    /// Whether the state machine will be busy, when it next has entries to apply.
    pub(super) fn will_be_busy(&self) -> bool {
        0 < self.demanded_busy_ticks
    }

    /// How far the clock is from the next timer.
    pub(super) fn until_timer(&self, now: Time) -> Option<Span> {
        let deadline = self.process.as_ref().filter(|_| self.status == Status::Up)?.deadline()?;
        Some(Span::from_nanos(deadline.0.saturating_sub(self.clock.read(now).0)))
    }

    /// Forgets the timers, because nothing is scheduled while a recording is played.
    pub(super) fn forget_timers(&mut self) {
        (self.wake, self.disk_stalls_after) = (None, None);
    }

    /// The first request that the disk has not answered.
    pub(super) fn next_request(&self) -> Option<DiskRequestId> {
        self.asked.keys().next().copied()
    }

    /// The requests that the disk has not answered, in order.
    pub(super) fn open_requests(&self) -> Vec<DiskRequestId> {
        self.asked.keys().copied().collect()
    }

    /// Keeps an open request to the disk under an id that says in which event it was made.
    fn ask(&mut self, event: u64, id: RequestId) -> DiskRequestId {
        let first = self.asked.find_index(&DiskRequestId { event, nth: 0 }).unwrap_or_else(|place| place);
        let nth = (self.asked.len() - first) as u32;
        self.asked.insert(DiskRequestId { event, nth }, id);
        DiskRequestId { event, nth }
    }
}
