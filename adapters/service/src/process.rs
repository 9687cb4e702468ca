//! The supervisor of one server: it starts the service, passes inputs on, and restarts it after an expected exit.
//! To the simulator, it is the server's process.

mod calls;

use std::{collections::BTreeMap, fmt::Display, mem, rc::Rc, time::Duration};

use wavetank_cores::Pin;
use wavetank_process::{
    Abort, Boot, Context, Control, CrashCause, CrashInfo, HaltReason, Input, Label, LastError, LocalTime,
    Observation, Output, Process, Service, ServiceProcess, Threads,
    counter::Counter,
    log_line::{level_of, template_of, without_colours},
    logging::{self, Level, Line},
    preemption::{Hold, Preemption, PreemptionOrder},
    raft_core::{LogIndex, MemberChange, NodeId},
    service::{
        CLIENT_LOG, Clue, GroupFact, Instruction, Notice, Pending, Remains, SERVER_LOG, Settings, Status,
        Thread,
    },
    service_branches,
};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::{
    assertions,
    costs::Cost,
    linux::Linux,
    log::{Log, time_to_exit},
    messages::{Change, Sample, ServiceEvent, ServiceInput, Source, State},
    running::{End, Ended, Exit, Launcher, QUOTED_CHARACTERS, Running},
    start::{Details, Start},
};
use calls::Calls;

/// A process starts within this part of an election timeout. Otherwise, the tickers of all servers would
/// fire at the same instants.
const DELAY_DIVISOR: u64 = 10;

/// A restart takes an election timeout, so this many exits outlast any single fault.
const MANY_EXITS: u64 = 10;

/// Facts take no virtual time, so nothing else ends a loop that only reports them.
const MAX_NOTICES: usize = 100_000;

/// See the [module documentation](self).
pub(crate) struct Supervisor {
    boot: Boot,
    declared: &'static Service,
    launcher: Launcher,
    /// `None` while the service waits for its restart after an expected exit.
    child: Option<Box<dyn Running>>,
    /// The time of the child's next timer, or else of its restart.
    timer: Option<u64>,
    /// It needs a seed, so it boots at the first input.
    linux: Option<Linux>,
    /// The last one that the child has sent.
    status: Option<Sample>,
    log: Log,
    has_logged: bool,
    /// The time up to which the uptime in the log has been counted.
    now: u64,
    holds_thread: bool,
    is_midway: bool,
    expected_exits: u64,
    last_error: Option<LastError>,
    preemption: Preemption,
    members: Vec<NodeId>,
    settings: Settings,
    calls: Calls,
    /// The instructions that wait for the next input.
    instructions: Vec<Instruction>,
    /// Those that wait for Linux to boot.
    preparations: Vec<Instruction>,
    /// Whether the child has got SIGTERM.
    is_terminating: bool,
    notices: Vec<Pending<Notice>>,
    logged: Vec<Pending<Line>>,
    /// Whether the child has listened on a port or served a request.
    has_started: bool,
    /// The stacks of the last child when it ended, if a trace is kept.
    last_threads: Vec<Thread>,
    /// The event at which a debugger is to attach.
    breakpoint: Option<u64>,
    _pin: Option<Rc<Pin>>,
}

/// The beginning of a text's first line.
fn quoted(text: &str) -> Option<String> {
    Some(text.trim().lines().next()?.chars().take(QUOTED_CHARACTERS).collect())
}

impl Supervisor {
    pub(crate) fn new(boot: Boot, declared: &'static Service, launcher: Launcher) -> Self {
        Self {
            boot,
            declared,
            launcher,
            linux: None,
            child: None,
            timer: None,
            status: None,
            log: Log::default(),
            has_logged: false,
            now: 0,
            holds_thread: false,
            is_midway: false,
            expected_exits: 0,
            last_error: None,
            preemption: Preemption::default(),
            members: Vec::new(),
            settings: Settings::new(),
            calls: Calls::default(),
            instructions: Vec::new(),
            preparations: Vec::new(),
            is_terminating: false,
            notices: Vec::new(),
            logged: Vec::new(),
            has_started: false,
            last_threads: Vec::new(),
            breakpoint: None,
            _pin: Pin::of_thread(),
        }
    }

    fn choose_seed(&self, context: &mut Context<'_>) -> u64 {
        // In a scenario, the choice is 0 for every process.
        let numbers = [context.choose(Label::SEED, 1 << 32), self.boot.id.number(), self.boot.incarnation];
        xxh3_64_with_seed(&numbers.map(u64::to_le_bytes).concat(), 0)
    }

    fn linux(&mut self) -> &mut Linux {
        self.linux.as_mut().expect("the first input of a process is its start")
    }

    fn start(&mut self, seed: u64, context: &mut Context<'_>) {
        let snapshots = self.boot.options.snapshots.clone();
        let members = self.members.clone();
        let settings = self.declared.settings_with(&self.settings);
        let start = Start {
            now: context.now().0,
            seed,
            id: self.boot.id,
            founders: self.boot.voters.len(),
            snapshots: &snapshots,
            delay: seed % (self.declared.election_timeout / DELAY_DIVISOR),
            only_declares: false,
            details: Details {
                members: &members,
                settings: Some(&settings),
                traces: logging::is_collecting().into(),
                history: None,
            },
        };
        self.log = Log::new(self.declared);
        self.holds_thread = false;
        self.calls.begin_start(self.declared, start.now + start.delay);
        match (self.launcher)(&start) {
            Ok(child) => self.child = Some(child),
            Err(end) => return self.end(*end, context),
        }
        self.deliver(ServiceInput::Start(&start), context);
    }

    /// Gives the child an input, if there is a child.
    fn deliver(&mut self, input: ServiceInput<'_>, context: &mut Context<'_>) {
        let Some(mut child) = self.child.take() else { return };
        // No code of the service runs during its first input.
        if let Some(event) = self.breakpoint.take_if(|_| !matches!(input, ServiceInput::Start(_))) {
            child.await_debugger(format!("{} at event {event}", self.boot.id));
        }
        match self.serve(&mut *child, input, context) {
            Ok(()) => self.child = Some(child),
            Err(end) => {
                if logging::is_collecting() {
                    self.last_threads = child.threads();
                }
                self.end(*end, context);
            }
        }
    }

    /// Serves the child until it is idle again.
    fn serve(
        &mut self,
        child: &mut dyn Running,
        input: ServiceInput<'_>,
        context: &mut Context<'_>,
    ) -> Result<(), Ended> {
        if self.preemption.is_over {
            child.end_preemption()?;
        }
        if let Some(result) = self.calls.take_new_result() {
            child.keep_setup_result(result);
        }
        child.give(input, context.now().0, self.linux())?;
        loop {
            let event = child.next(self.linux(), context)?;
            let is_last = matches!(event, ServiceEvent::Idle { .. });
            self.handle_event(event, context);
            if is_last {
                self.print(Source::Println, &child.take_println(), context);
                self.inspect_unfinished_lines(context);
                return Ok(());
            }
        }
    }

    fn handle_event(&mut self, event: ServiceEvent, context: &mut Context<'_>) {
        match event {
            ServiceEvent::Idle { timer, is_midway } => {
                self.timer = timer;
                self.is_midway = is_midway;
            }
            ServiceEvent::NextProgram => {
                self.flush_log(context);
                self.log = Log::new(self.declared);
            }
            ServiceEvent::Recorded(call, value) => self.record_value(call, value, context),
            ServiceEvent::Found(call, finding) => self.pass_finding(call, finding, context),
            ServiceEvent::Finished(call, ending) => self.finish_call(call, ending, context),
            ServiceEvent::Changed(change, id) => {
                let change = match change {
                    Change::Add => MemberChange::AddVoter(id),
                    Change::Remove => MemberChange::Remove(id),
                };
                self.notices.push(context.pending(Notice::Confirmed(change)));
            }
            ServiceEvent::Status(status) => {
                if self.status.as_ref().is_none_or(|before| before.applied != status.applied) {
                    self.trace("status", format_args!("applied {}", status.applied), context);
                }
                self.status = Some(status);
            }
            ServiceEvent::Holds { places, preempted } => {
                self.holds_thread |= !preempted.is_empty();
                self.preemption.new_places.extend(places);
                self.preemption.preempted.extend(preempted);
            }
            ServiceEvent::Printed(source, bytes) => self.print(source, &bytes, context),
            ServiceEvent::Log(source, message) => self.log(source, message, context),
            ServiceEvent::Assertions(lines) => {
                for notice in lines.lines().flat_map(assertions::notices) {
                    self.notices.push(context.pending(notice));
                }
            }
            ServiceEvent::Facts(_) if MAX_NOTICES < self.notices.len() => {
                let words = format!("reports over {MAX_NOTICES} Raft facts without waiting for anything");
                Abort::Unsupported(words).raise();
            }
            ServiceEvent::Facts(lines) => {
                for line in lines.lines().filter(|line| !line.trim().is_empty()) {
                    let invalid = |problem| {
                        Notice::InvalidFact(format!("{problem}\n  {}", quoted(line).unwrap_or_default()))
                    };
                    let valid = |fact| Notice::Raft { fact: Box::new(fact), uptime: self.log.uptime };
                    let notice = GroupFact::parse(line).map_or_else(invalid, valid);
                    self.notices.push(context.pending(notice));
                }
            }
            ServiceEvent::Stack(hash) => self.notices.push(context.pending(Notice::Stack(hash))),
            ServiceEvent::Gap(gap) => {
                self.notices.push(context.pending(Notice::Incremented(Counter::Gap(gap))));
            }
            ServiceEvent::Lack(lack) => self.notices.push(context.pending(Notice::Lack(lack))),
            ServiceEvent::FailedAssertion { op, error } => {
                let name = template_of(&error);
                let details = format!("in its client's function `{op}`: {error}");
                self.notices.push(context.pending(Notice::FailedAssertion { name, details }));
            }
            ServiceEvent::SetUpCommand(command) => {
                self.notices.push(context.pending(Notice::Clue(Clue::SetUpCommand(command))));
            }
            ServiceEvent::MissingFile(path) => {
                // The run may end before the file operations of this input.
                let report = Notice::Clue(Clue::MissingFile(path));
                let position = self.notices.partition_point(|notice| notice.file_operations == 0);
                self.notices.insert(position, Pending { report, file_operations: 0 });
            }
            ServiceEvent::Unsupported(what) => Abort::Unsupported(what).raise(),
            ServiceEvent::Declaration(_) | ServiceEvent::UseInInit(_) | ServiceEvent::Verdict(_) => (),
        }
    }

    /// Whether the simulator keeps one of the child's threads waiting.
    fn is_delayed(&self) -> bool {
        self.holds_thread || self.linux.as_ref().is_some_and(Linux::is_syncing)
    }

    fn count_uptime(&mut self, now: u64) {
        // A timer is late only if the server was paused.
        let awake_until = self.timer.map_or(now, |timer| timer.min(now));
        if !self.is_delayed() && !self.is_midway {
            self.log.uptime += Duration::from_nanos(awake_until.saturating_sub(self.now));
        }
        self.now = now;
    }

    fn inspect_line(&mut self, line: &str, context: &mut Context<'_>) {
        if !mem::replace(&mut self.has_logged, true) {
            self.notices.push(context.pending(Notice::FirstLine));
        }
        let found = |parts: &'static [String]| parts.iter().find(|part| line.contains(*part));
        for (branch, parts) in [
            (service_branches::SNAPSHOT_TAKEN, &self.declared.snapshot_logs),
            (service_branches::SNAPSHOT_RESTORED, &self.declared.restore_logs),
        ] {
            if found(parts).is_some() {
                context.emit(Output::Reached { branch });
            }
        }
        for notice in self.forbidden_in(line).into_iter().chain(self.log.new_problem(line)) {
            self.notices.push(context.pending(notice));
        }
    }

    fn forbidden_in(&self, line: &str) -> Option<Notice> {
        let part = self.declared.forbidden_logs.iter().find(|part| line.contains(*part))?;
        Some(Notice::ForbiddenLine { part, line: quoted(line).unwrap_or_default() })
    }

    /// The server may be killed before it ends its line.
    fn inspect_unfinished_lines(&mut self, context: &mut Context<'_>) {
        for source in [Source::Server, Source::Println] {
            let line = self.log.unfinished_line(source);
            if self.forbidden_in(&line).is_some() {
                // Ending the line keeps it from being reported after every input.
                self.print(source, b"\n", context);
            }
        }
    }

    /// Adds a line to the trace, after the file operations so far.
    fn trace(&mut self, target: &str, message: impl Display, context: &mut Context<'_>) {
        if logging::is_collecting() {
            let message = message.to_string();
            let found = if target == SERVER_LOG { level_of(&message) } else { None };
            let level = found.unwrap_or(Level::Info);
            let line = Line { level, target: target.to_owned(), message };
            self.logged.push(context.pending(line));
        }
    }

    fn print(&mut self, source: Source, bytes: &[u8], context: &mut Context<'_>) {
        if !bytes.is_empty() {
            let lines = self.log.join(source, bytes);
            self.log(source, lines, context);
        }
    }

    fn flush_log(&mut self, context: &mut Context<'_>) {
        for (source, line) in self.log.flush() {
            self.log(source, line, context);
        }
    }

    fn log(&mut self, source: Source, text: String, context: &mut Context<'_>) {
        self.log.add(source, &text, self.is_delayed());
        if logging::is_collecting() {
            let target = match source {
                Source::Server | Source::Println => SERVER_LOG,
                Source::Client => CLIENT_LOG,
                Source::Loader | Source::Request | Source::Status | Source::Shutdown => "wavetank",
            };
            for line in text.lines().filter(|line| !line.trim().is_empty()) {
                self.trace(target, line.trim_end().replace('\t', "  "), context);
            }
        }
        if source == Source::Status {
            self.notices.push(context.pending(Notice::Clue(Clue::StatusError(text.clone()))));
        }
        if source == Source::Shutdown {
            self.notices.push(context.pending(Notice::Counted(service_branches::PANIC_EXCUSED)));
        }
        // After an exit, requests fail because the service is starting again.
        let has_exited = matches!(self.last_error, Some(LastError::Exit(_)));
        let matters = source == Source::Request || (source == Source::Status && self.status.is_none());
        if matches!(source, Source::Server | Source::Println) {
            text.lines().for_each(|line| self.inspect_line(line, context));
        } else if matters && !has_exited {
            let error = String::from_iter(text.trim().chars().take(QUOTED_CHARACTERS));
            self.last_error = (!error.is_empty()).then_some(LastError::Call(error));
        }
    }

    /// The child has ended. Unless that is expected, so does the run.
    fn end(&mut self, mut end: End, context: &mut Context<'_>) {
        // Go prints a panic to the real standard error, which the kernel does not see.
        let is_explained = end.crash.is_of_client || end.exit.is_none() && !self.declared.uses_snake_case;
        if let Some((path, text)) = self.linux().take_last_text().filter(|_| !is_explained) {
            let field = self.declared.spell("`LogFiles`");
            end.notes.push(format!(
                "the last text that it wrote went to {path}. If that is a log, add it to {field}:"
            ));
            end.notes.extend(text.lines().rev().find_map(quoted).map(|line| format!("  {line}")));
        }
        self.flush_log(context);
        // An exit may be excused, but not what `println` has written before its stack.
        let last_lines =
            without_colours(end.last_errors.as_deref().filter(|_| end.exit.is_some()).unwrap_or_default());
        let mut before_stack = last_lines.lines().take_while(|line| !line.starts_with("goroutine "));
        let forbidden = before_stack.find_map(|line| self.forbidden_in(line));
        self.notices.extend(forbidden.map(|notice| context.pending(notice)));
        self.log.explain(&mut end);
        let exit = end.exit.filter(|_| !end.crash.is_of_client);
        let is_excused = exit.is_some_and(|exit| self.log.excuses(exit)) && !self.is_terminating;
        if let Some(Exit { code, .. }) = exit {
            let announcement = self.log.announcement();
            if is_excused && code != 0 && !self.log.ends_with_announcement() {
                context.emit(Output::Reached { branch: service_branches::EXIT_AFTER_OTHER_LINE });
            }
            self.last_error = announcement.map(|line| LastError::Exit(line.to_owned()));
        }
        self.linux().send(context);
        self.interrupt_calls(context);

        match exit {
            Some(Exit { code, .. }) if self.is_terminating => {
                self.count_shutdown(service_branches::SHUT_DOWN, context);
                self.log.survive();
                self.timer = None;
                context.emit(Output::Halt {
                    reason: HaltReason::Other(format!("it exits with the code {code} after SIGTERM")),
                });
            }
            _ if is_excused => {
                self.log.excuse_panic();
                self.await_restart(context);
            }
            _ => {
                self.keep_clues();
                self.fail(end.crash, exit)
            }
        }
    }

    /// The run is about to end, so the clues of this input cannot wait for its file operations.
    fn keep_clues(&mut self) {
        let clues = self.linux().take_notices().into_iter().filter(|it| matches!(it, Notice::Clue(_)));
        self.notices.splice(..0, clues.map(|report| Pending { report, file_operations: 0 }));
    }

    fn await_restart(&mut self, context: &mut Context<'_>) {
        self.trace("wavetank", "the process exits as expected, and will be restarted", context);
        context.emit(Output::Reached { branch: service_branches::EXPECTED_EXIT });
        self.expected_exits += 1;
        if self.expected_exits == MANY_EXITS {
            context.emit(Output::Reached { branch: service_branches::KEEPS_EXITING });
        }
        self.linux().end_process();
        self.timer = Some(context.now().0 + self.declared.election_timeout);
    }

    fn fail(&self, crash: CrashInfo, exit: Option<Exit>) -> ! {
        let mut report = format!("{}: {}", self.boot.program, crash.report);
        if let Some(exit) = exit.filter(|_| crash.cause == CrashCause::Implementation) {
            let field = self.declared.spell("`ExpectedExits`");
            if let Some(line) = self.log.announcement() {
                report +=
                    &format!("\n  this line matches {field}, but came too long before the exit: {line}");
                report += &format!("\n  such an exit may take at most {:?}", time_to_exit(exit));
            }
            report += "\n  if the service exits on purpose here, ";
            // The report may end with a stack, so it has to quote the line that counts.
            report += &match self.log.last_message() {
                Some(message) => format!("add a part of its last log message to {field}: {message}"),
                None => format!("let it log a message first, and add a part of that to {field}"),
            };
        }
        Abort::from(CrashInfo { report, has_exited: exit.is_some(), ..crash }).raise()
    }

    /// A process that is still starting may have no handler for SIGTERM yet, so it does not count.
    fn count_shutdown(&mut self, counter: &'static str, context: &mut Context<'_>) {
        if self.calls.has_served {
            self.notices.push(context.pending(Notice::Counted(counter)));
        }
    }

    fn terminate(&mut self, context: &mut Context<'_>) {
        self.is_terminating = true;
        self.log.lines_of_shutdown.get_or_insert(0);
        if self.child.is_some() {
            self.count_shutdown(service_branches::TERMINATED, context);
            self.deliver(ServiceInput::Terminate, context);
        } else {
            self.timer = None;
            context
                .emit(Output::Halt { reason: HaltReason::Other("its supervisor gets SIGTERM".to_owned()) });
        }
    }

    fn wake(&mut self, context: &mut Context<'_>) {
        let now = context.now().0;
        self.linux().fire_timers(now);
        match (self.timer.is_some_and(|timer| timer <= now), &self.child) {
            (true, Some(_)) => self.deliver(ServiceInput::Wake, context),
            (true, None) => self.start(self.choose_seed(context), context),
            (false, _) => (),
        }
    }

    fn take_input(&mut self, input: Input, context: &mut Context<'_>) {
        self.count_uptime(context.now().0);
        for order in mem::take(&mut self.preemption.orders) {
            match order {
                PreemptionOrder::HoldAt(place) => {
                    self.deliver(ServiceInput::Hold(&Hold::decode(&place)), context);
                }
                PreemptionOrder::Resume => {
                    self.holds_thread = false;
                    self.deliver(ServiceInput::Resume, context);
                }
            }
        }
        match input {
            Input::Start => {
                let seed = self.choose_seed(context);
                let linux = self.linux.insert(Linux::boot(&self.boot, self.declared, seed));
                self.preparations.drain(..).for_each(|instruction| linux.prepare(instruction));
                self.start(seed, context);
            }
            Input::Message { from, bytes } => self.linux().receive(from, &bytes, context.now().0),
            Input::Disk { id, .. } => {
                if let Some(input) = self.linux().end_sync(id.0) {
                    self.deliver(input, context);
                }
            }
            Input::Request { id, bytes } => self.request(id, &bytes, context),
            // The simulator refuses all other requests of an operator.
            Input::Control(Control::Change(change)) => match change.changes[..] {
                [MemberChange::AddVoter(id)] => self.deliver(ServiceInput::Change(Change::Add, id), context),
                [MemberChange::Remove(id)] => self.deliver(ServiceInput::Change(Change::Remove, id), context),
                _ => (),
            },
            Input::Timer => self.wake(context),
            Input::Control(_) | Input::Typed { .. } => (),
        }
        for instruction in mem::take(&mut self.instructions) {
            match instruction {
                Instruction::Terminate => self.terminate(context),
                _ => self.set_up(context),
            }
        }
        self.call_started_if_due(context);
        if let (Some(child), Some(linux)) = (&self.child, &self.linux)
            && child.needs_input(linux)
        {
            self.deliver(ServiceInput::Wake, context);
        }
        self.linux().send(context);
        let is_resting = self.child.is_some() && !self.is_delayed() && !self.is_midway;
        let rest = if is_resting { self.timer.unwrap_or(u64::MAX).saturating_sub(self.now) } else { 0 };
        if let Some(crash) = self.log.take_survived_panic(Duration::from_nanos(rest)) {
            self.keep_clues();
            self.fail(crash, None);
        }
        let of_log = self.log.take_notice();
        for notice in self.linux().take_notices().into_iter().chain(of_log) {
            self.has_started |= matches!(notice, Notice::Clue(Clue::Listens(_)));
            self.notices.push(context.pending(notice));
        }
    }
}

impl Process for Supervisor {
    fn handle(&mut self, input: Input, context: &mut Context<'_>) {
        self.has_started |= self.calls.has_served;
        let cost = match input {
            _ if !self.has_started => Cost::Starts,
            Input::Timer => Cost::Timers,
            _ => Cost::Other,
        };
        cost.count(|| self.take_input(input, context));
    }

    fn deadline(&self) -> Option<LocalTime> {
        if !self.instructions.is_empty() {
            return Some(LocalTime(0));
        }
        self.linux
            .as_ref()?
            .deadline()
            .into_iter()
            .chain(self.timer)
            .chain(self.time_of_started())
            .min()
            .map(LocalTime)
    }

    fn observe(&self) -> Option<Observation> {
        None
    }

    fn digest(&self) -> u128 {
        self.linux.as_ref().map_or(0, Linux::digest).into()
    }

    fn contents(&self) -> BTreeMap<String, String> {
        self.status.as_ref().and_then(|status| status.state.as_ref()).map(State::entries).unwrap_or_default()
    }

    fn threads(&mut self) -> Option<&mut dyn Threads> {
        Some(self)
    }

    fn as_service(&self) -> Option<&dyn ServiceProcess> {
        Some(self)
    }

    fn as_service_mut(&mut self) -> Option<&mut dyn ServiceProcess> {
        Some(self)
    }
}

impl ServiceProcess for Supervisor {
    fn status(&self) -> Option<Status> {
        let Sample { is_leader, applied, state } = self.status.as_ref()?;
        Some(Status {
            is_leader: *is_leader && self.child.is_some(),
            applied: LogIndex(*applied),
            state: state.as_ref().map(State::digest),
        })
    }

    fn instruct(&mut self, instruction: Instruction) {
        match instruction {
            Instruction::Members(members) => self.members = members,
            Instruction::Settings(settings) => self.settings = settings,
            Instruction::AwaitDebugger(event) => self.breakpoint = Some(event),
            Instruction::Serve(result) => self.calls.setup_result = Some(result),
            Instruction::SetUp | Instruction::Terminate => self.instructions.push(instruction),
            Instruction::CutSegments | Instruction::WatchDamage { .. } => {
                self.preparations.extend(self.linux.is_none().then_some(instruction));
            }
        }
    }

    fn take_notices(&mut self) -> Vec<Pending<Notice>> {
        mem::take(&mut self.notices)
    }

    fn take_log(&mut self) -> Vec<Pending<Line>> {
        mem::take(&mut self.logged)
    }

    fn syncs_in_background(&self) -> bool {
        true
    }

    fn waits_for_sync(&self, nth: u64) -> bool {
        self.linux.as_ref().is_none_or(|linux| linux.waits_for_sync(nth))
    }

    fn remains(&self) -> Option<Remains> {
        self.linux.as_ref()?.remains()
    }

    fn last_error(&self) -> Option<&LastError> {
        self.last_error.as_ref()
    }
}

impl Threads for Supervisor {
    fn preemption(&mut self) -> &mut Preemption {
        &mut self.preemption
    }

    fn stacks(&mut self) -> Vec<Thread> {
        self.child.as_mut().map_or_else(|| self.last_threads.clone(), |child| child.threads())
    }
}
