//! One server of a service, as a process of the simulator.

mod calls;

use std::{collections::BTreeMap, fmt::Display, iter, mem, panic::panic_any};

use serde::Deserialize;
use wavetank_linux::Settings;
use wavetank_process::{
    Boot, ClientId, Context, Control, CrashInfo, Input, Label, LastError, LocalTime, Observation, Outcome,
    Output, Process, RequestId, Unsupported,
    logging::{self, Level, Line},
    preemption::{Preempted, Preemption, PreemptionOrder},
    raft_core::{LogIndex, MemberChange, NodeId},
    service::{Instruction, Logged, Notice, PendingNotice, Remains, Status},
    service_branches,
};
use wavetank_store::{self as kv, Reply};
use xxhash_rust::xxh3::{xxh3_64_with_seed, xxh3_128};

use crate::{
    assertions,
    child::{Details, Ended, MAX_MEMORY, Start},
    counters::interned,
    declaration::Declared,
    linux::Linux,
    own_kernel::OwnKernel,
    record::{
        Order, QUOTED_CHARACTERS, Record, Report, source,
        status::{HAS_STATE, IS_LEADER},
        take_part,
    },
    running::{Launcher, Running},
    system::System,
};
use calls::Calls;

/// A process starts within this part of an election timeout. Otherwise, the tickers of all servers would
/// fire at the same instants.
const DELAY_DIVISOR: u64 = 10;

/// A restart takes an election timeout, so this many exits outlast any single fault.
const MANY_EXITS: u64 = 10;

/// See the [module documentation](self).
pub(crate) struct ServiceProcess {
    boot: Boot,
    launcher: Launcher,
    election_timeout: u64,
    has_own_kernel: bool,
    /// Each branch with the parts of the log lines that show it.
    logged_branches: [(&'static str, Vec<String>); 2],
    /// `None` while a supervisor waits to restart the service after an expected exit.
    child: Option<Box<dyn Running>>,
    /// The time of the child's next timer, or else of its restart.
    timer: Option<u64>,
    system: Box<dyn System>,
    /// The last one that the child has sent.
    status: Option<Record<Report>>,
    /// The last thing that the child has printed during the present input.
    last_log: Vec<u8>,
    /// `Some` once the child has announced its exit, with whether the user's file expects it.
    exit: Option<bool>,
    expected_exits: u64,
    last_error: Option<LastError>,
    preemption: Preemption,
    /// The servers that the child was last asked to add and to remove. Version 2 does not repeat them.
    joining: Option<NodeId>,
    leaving: Option<NodeId>,
    members: Vec<NodeId>,
    calls: Calls,
    /// The instructions that wait for the next input.
    instructions: Vec<Instruction>,
    /// Whether the child has got SIGTERM.
    is_terminating: bool,
    exit_code: u64,
    notices: Vec<PendingNotice>,
    logged: Vec<Logged>,
}

/// The data of [`Report::Preemption`].
#[derive(Default, Deserialize)]
#[serde(default)]
struct PreemptionNews {
    places: Vec<String>,
    preempted: Vec<Preempted>,
}

/// The beginning of a text's first line.
fn quoted(text: &[u8]) -> Option<String> {
    Some(String::from_utf8_lossy(text).trim().lines().next()?.chars().take(QUOTED_CHARACTERS).collect())
}

impl ServiceProcess {
    pub(crate) fn new(boot: Boot, declared: &Declared, launcher: Launcher) -> Self {
        Self {
            system: Box::new(OwnKernel::new(&boot, declared.members_change)),
            boot,
            launcher,
            election_timeout: declared.election_timeout(),
            has_own_kernel: declared.has_own_kernel(),
            logged_branches: [
                (service_branches::SNAPSHOT_TAKEN, declared.snapshot_logs.clone()),
                (service_branches::SNAPSHOT_RESTORED, declared.restore_logs.clone()),
            ],
            child: None,
            timer: None,
            status: None,
            last_log: Vec::new(),
            exit: None,
            expected_exits: 0,
            last_error: None,
            preemption: Preemption::default(),
            joining: None,
            leaving: None,
            members: Vec::new(),
            calls: Calls::new(declared),
            instructions: Vec::new(),
            is_terminating: false,
            exit_code: 0,
            notices: Vec::new(),
            logged: Vec::new(),
        }
    }

    fn choose_seed(&self, context: &mut Context<'_>) -> u64 {
        // In a scenario, the choice is 0 for every process.
        let numbers = [context.choose(Label::SEED, 1 << 32), self.boot.id.number(), self.boot.incarnation];
        xxh3_64_with_seed(&numbers.map(u64::to_le_bytes).concat(), 0)
    }

    /// A kernel needs a seed, so it cannot boot before the first input.
    fn boot_linux(&mut self, seed: u64) {
        if !self.has_own_kernel {
            let server = self.boot.id.number();
            let boots = self.boot.incarnation;
            self.system = Box::new(Linux::new(Settings {
                server,
                boots,
                seed,
                memory: *MAX_MEMORY,
                reports_uses: false,
            }));
        }
    }

    fn start(&mut self, seed: u64, context: &mut Context<'_>) {
        let start = Start {
            now: context.now().0,
            seed,
            id: self.boot.id,
            founders: self.boot.voters.len(),
            snapshots: &self.boot.options.snapshots,
            delay: seed % (self.election_timeout / DELAY_DIVISOR),
            only_declares: false,
            details: Details { members: &self.members, history: None },
        };
        let order = start.order();
        match (self.launcher)(&start) {
            Ok(child) => self.child = Some(child),
            Err(crash) => return self.end(*crash, context),
        }
        self.deliver(&order, context);
    }

    /// Gives the child an input, if there is a child.
    fn send_input(&mut self, kind: Order, number: u64, data: impl Into<Vec<u8>>, context: &mut Context<'_>) {
        self.deliver(&Record::new(kind, context.now().0, number, data), context);
    }

    fn deliver(&mut self, input: &Record<Order>, context: &mut Context<'_>) {
        let Some(mut child) = self.child.take() else { return };
        self.last_log.clear();
        match self.serve(&mut *child, input, context) {
            Ok(()) => self.child = Some(child),
            Err(crash) => self.end(*crash, context),
        }
    }

    /// Serves the child until it is idle again.
    fn serve(
        &mut self,
        child: &mut dyn Running,
        input: &Record<Order>,
        context: &mut Context<'_>,
    ) -> Result<(), Ended> {
        if self.preemption.is_over {
            child.end_preemption()?;
        }
        child.begin_input(input, &mut *self.system)?;
        loop {
            let record = child.next_report(&mut *self.system, context)?;
            if record.kind == Report::Idle {
                self.timer = (record.second != 0).then_some(record.first);
                return Ok(());
            }
            self.handle_report(record, context);
        }
    }

    fn handle_report(&mut self, record: Record<Report>, context: &mut Context<'_>) {
        let id = RequestId { client: ClientId(record.first), sequence: record.second };
        let reply = |reply: Reply| Output::Reply { id, outcome: Outcome::Done(kv::encode(&reply)) };
        if matches!(record.kind, Report::Value | Report::Written | Report::Appended | Report::Refused) {
            self.last_error = None;
        }
        match record.kind {
            Report::Value => {
                context.emit(reply(Reply::Value(Some(record.text()).filter(|it| !it.is_empty()))));
            }
            Report::Written => context.emit(reply(Reply::Written)),
            Report::Appended => context.emit(reply(Reply::Appended)),
            Report::Refused => context.emit(Output::Reply { id, outcome: Outcome::Refused { leader: None } }),
            Report::MemberAdded => {
                self.confirm(NodeId::new(record.first).or(self.joining).map(MemberChange::AddVoter), context);
            }
            Report::MemberRemoved => {
                self.confirm(NodeId::new(record.first).or(self.leaving).map(MemberChange::Remove), context);
            }
            Report::Recorded => self.record_value(&record, context),
            Report::Finished => self.finish_call(&record, context),
            Report::Assertions => {
                for notice in record.text().lines().flat_map(assertions::notices) {
                    self.notices.push(context.notice(notice));
                }
            }
            Report::Status => {
                if self.status.as_ref().is_none_or(|before| before.first != record.first) {
                    self.trace("status", format_args!("applied {}", record.first), context);
                }
                self.status = Some(record);
            }
            Report::Preemption => {
                let news = serde_json::from_slice::<PreemptionNews>(&record.data).unwrap_or_default();
                self.preemption.new_places.extend(news.places);
                self.preemption.preempted.extend(news.preempted);
            }
            Report::Log => self.log(record, context),
            Report::Trace => {
                let target = if record.first == source::CLIENT { "client" } else { "wavetank" };
                record
                    .text()
                    .lines()
                    .filter(|line| !line.is_empty())
                    .for_each(|line| self.trace(target, line, context));
            }
            Report::Gap => {
                let counter = interned(&format!("{}{}", service_branches::REFUSED, record.text()));
                self.notices.push(context.notice(Notice::Counted(counter)));
            }
            Report::Exit => {
                let code = record.first;
                let is_expected = record.second != 0 && !self.is_terminating;
                self.exit_code = code;
                self.exit = Some(is_expected);
                let last_log = String::from_utf8_lossy(&self.last_log);
                if is_expected
                    && code != 0
                    && !last_log.is_empty()
                    && !last_log.contains(record.text().trim())
                {
                    context.emit(Output::Reached { branch: service_branches::EXIT_AFTER_OTHER_LINE });
                }
                self.last_error = quoted(&record.data).map(LastError::Exit);
            }
            Report::Unsupported => panic_any(Unsupported(record.text())),
            // The others only matter before the runs.
            _ => (),
        }
    }

    fn confirm(&mut self, change: Option<MemberChange>, context: &mut Context<'_>) {
        self.notices.extend(change.map(|change| context.notice(Notice::Confirmed(change))));
    }

    fn count_logged_branches(&self, text: &[u8], context: &mut Context<'_>) {
        for (branch, parts) in self.logged_branches.iter().filter(|(_, parts)| !parts.is_empty()) {
            for line in String::from_utf8_lossy(text).lines() {
                if parts.iter().any(|part| line.contains(part)) {
                    context.emit(Output::Reached { branch });
                }
            }
        }
    }

    /// Adds a line to the trace, after the file operations so far.
    fn trace(&mut self, target: &str, message: impl Display, context: &mut Context<'_>) {
        if logging::is_collecting() {
            let line = Line { level: Level::Info, target: target.to_owned(), message: message.to_string() };
            self.logged.push(Logged { line, file_operations: context.count_file_operations() });
        }
    }

    fn log(&mut self, record: Record<Report>, context: &mut Context<'_>) {
        let is_of_service = record.first == source::SERVICE;
        if logging::is_collecting() {
            let target = if is_of_service { "log" } else { "wavetank" };
            for line in record.text().lines().filter(|line| !line.trim().is_empty()) {
                self.trace(target, line.trim_end().replace('\t', "  "), context);
            }
        }
        // After an exit, requests fail because the service is starting again.
        let has_exited = matches!(self.last_error, Some(LastError::Exit(_)));
        let matters = record.first == source::REQUEST || self.status.is_none();
        if is_of_service {
            self.count_logged_branches(&record.data, context);
            self.last_log = record.data;
        } else if matters && !has_exited {
            self.last_error = quoted(&record.data).map(LastError::Call);
        }
    }

    /// The child has ended. Unless that is expected, so does the run.
    fn end(&mut self, mut crash: CrashInfo, context: &mut Context<'_>) {
        self.system.send(context);
        let exit = self.exit.take();
        self.interrupt_calls(context);
        if self.is_terminating && exit.is_some() {
            self.timer = None;
            let reason = format!("it exits with the code {} after SIGTERM", self.exit_code.cast_signed());
            return context.emit(Output::Halt { reason });
        }
        if exit == Some(true) {
            self.trace("wavetank", "the process exits as expected, and will be restarted", context);
            context.emit(Output::Reached { branch: service_branches::EXPECTED_EXIT });
            self.expected_exits += 1;
            if self.expected_exits == MANY_EXITS {
                context.emit(Output::Reached { branch: service_branches::KEEPS_EXITING });
            }
            self.system.end_process();
            self.timer = Some(context.now().0 + self.election_timeout);
            return;
        }
        let mut report = format!("{}: {}", self.boot.program, crash.report);
        let last_line = quoted(&self.last_log);
        if let Some(line) = last_line.as_ref().filter(|line| !report.contains(*line)) {
            report += &format!("\n  last log line: {line}");
        }
        if exit.is_some() {
            // If `main` returns, there is no stack, and only the last log line tells one cause from another.
            if let Some(line) = last_line.filter(|_| crash.place.is_none()) {
                crash.whole_error = line;
            }
            if let Some(LastError::Exit(line)) = self.last_error.take() {
                report += &format!(
                    "\n  this line matches ExpectedExits, but came too long before the exit: {line}"
                );
                report += "\n  the limit is 100 ms for a fatal error, a minute for the exit code 0, and otherwise 10 s";
            }
            report +=
                "\n  if the service exits on purpose here, add a part of its last line to ExpectedExits";
        }
        panic_any(CrashInfo { report, has_exited: exit.is_some(), ..crash })
    }

    fn terminate(&mut self, context: &mut Context<'_>) {
        self.is_terminating = true;
        if self.child.is_some() {
            self.send_input(Order::Terminate, 0, [], context);
        } else {
            self.timer = None;
            context.emit(Output::Halt { reason: "its supervisor gets SIGTERM".to_owned() });
        }
    }

    fn wake(&mut self, context: &mut Context<'_>) {
        let now = context.now().0;
        while let Some(input) = self.system.wake(context) {
            self.deliver(&input, context);
        }
        match (self.timer.is_some_and(|timer| timer <= now), &self.child) {
            (true, Some(_)) => self.send_input(Order::Timer, 0, [], context),
            (true, None) => self.start(self.choose_seed(context), context),
            (false, _) => (),
        }
    }
}

impl Process for ServiceProcess {
    fn handle(&mut self, input: Input, context: &mut Context<'_>) {
        for order in mem::take(&mut self.preemption.orders) {
            match order {
                PreemptionOrder::HoldAt(place) => self.send_input(Order::Hold, 0, place, context),
                PreemptionOrder::Resume => self.send_input(Order::Resume, 0, [], context),
            }
        }
        match input {
            Input::Start => {
                let seed = self.choose_seed(context);
                self.boot_linux(seed);
                self.start(seed, context);
            }
            Input::Message { from, bytes } => {
                if let Some(input) = self.system.receive(from, &bytes, self.child.is_some(), context.now().0)
                {
                    self.deliver(&input, context);
                }
            }
            Input::Disk { id, .. } => {
                if let Some(input) = self.system.end_sync(id.0, context.now().0) {
                    self.deliver(&input, context);
                }
            }
            Input::Request { id, bytes } => self.request(id, &bytes, context),
            // The simulator refuses all other requests of an operator.
            Input::Control(Control::Change(change)) => match change.changes[..] {
                [MemberChange::AddVoter(id)] => {
                    self.joining = Some(id);
                    self.send_input(Order::AddMember, id.number(), [], context);
                }
                [MemberChange::Remove(id)] => {
                    self.leaving = Some(id);
                    self.send_input(Order::RemoveMember, id.number(), [], context);
                }
                _ => (),
            },
            Input::Timer => self.wake(context),
            Input::Control(_) => (),
        }
        for instruction in mem::take(&mut self.instructions) {
            match instruction {
                Instruction::Terminate => self.terminate(context),
                _ => self.set_up(context),
            }
        }
        if self.child.as_ref().is_some_and(|child| child.needs_input(&*self.system)) {
            self.send_input(Order::Timer, 0, [], context);
        }
        self.system.send(context);
    }

    fn deadline(&self) -> Option<LocalTime> {
        if !self.instructions.is_empty() {
            return Some(LocalTime(0));
        }
        self.system.deadline().into_iter().chain(self.timer).min().map(LocalTime)
    }

    fn observe(&self) -> Option<Observation> {
        None
    }

    fn service_status(&self) -> Option<Status> {
        let Record { first: applied, second: flags, data: state, .. } = self.status.as_ref()?;
        Some(Status {
            is_leader: flags & IS_LEADER != 0 && self.child.is_some(),
            applied: LogIndex(*applied),
            state: (flags & HAS_STATE != 0).then(|| xxh3_128(state)),
        })
    }

    fn instruct(&mut self, instruction: Instruction) {
        match instruction {
            Instruction::Members(members) => self.members = members,
            Instruction::Serve => self.calls.is_set_up = true,
            Instruction::SetUp | Instruction::Terminate => self.instructions.push(instruction),
        }
    }

    fn take_notices(&mut self) -> Vec<PendingNotice> {
        mem::take(&mut self.notices)
    }

    fn take_log(&mut self) -> Vec<Logged> {
        mem::take(&mut self.logged)
    }

    fn digest(&self) -> u128 {
        self.system.digest().into()
    }

    fn contents(&self) -> BTreeMap<String, String> {
        let mut parts = self.status.as_ref().map_or(&[][..], |status| &status.data);
        let mut text = || Some(String::from_utf8_lossy(take_part(&mut parts)?).into_owned());
        iter::from_fn(|| Some((text()?, text()?))).collect()
    }

    fn preemption(&mut self) -> Option<&mut Preemption> {
        Some(&mut self.preemption)
    }

    fn syncs_in_background(&self) -> bool {
        !self.has_own_kernel
    }

    fn waits_for_sync(&self, nth: u64) -> bool {
        self.system.waits_for_sync(nth)
    }

    fn remains(&self) -> Option<Remains> {
        self.system.remains()
    }

    fn last_error(&self) -> Option<&LastError> {
        self.last_error.as_ref()
    }
}
