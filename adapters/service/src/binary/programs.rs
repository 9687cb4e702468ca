//! The programs of one start of a server: its set-up commands, and then the server and its client.
//!
//! The two take turns, and each runs until it is idle. So the server cannot tell how its client is written.

use std::{
    collections::VecDeque,
    ffi::OsStr,
    io, iter, mem,
    sync::{Arc, PoisonError},
};

use wavetank_linux::{Kernel, Lines, Side, Stop};
use wavetank_loader::{
    mounts::is_system_file,
    protocol::{self as loader, Ending, Launch},
};
use wavetank_process::waiting::{count_hang, earlier_hangs};
use wavetank_process::{
    Context, CrashInfo,
    counter::{self, Gap},
    lack::Lack,
    preemption::Preempted,
    service::Thread,
};

use super::{
    client::{Client, ClientBug},
    disk,
    output::{TERMINATED, describe},
    program::{Program, unsupported},
    recipe::{Plan, Recipe},
    template::Values,
};
use crate::{
    costs::Cost,
    linux::Linux,
    messages::{ServiceEvent, ServiceInput, Source},
    running::{End, Ended, QUOTED_CHARACTERS, Running, crashed},
    start::Start,
};

/// The dynamic linker exits with this code if it cannot find a library.
const CODE_OF_LINKER: u8 = 127;

pub(super) struct Programs {
    recipe: Arc<Recipe>,
    plan: Plan,
    /// That of the next command, unless it follows the end of another one.
    start_time: Option<u64>,
    has_begun: bool,
    needs_marker: bool,
    /// The server or a set-up command, with its name for reports.
    server: Option<Program>,
    name: String,
    client: Client,
    /// The client starts with its first request.
    client_launch: Option<Launch>,
    client_program: Option<Program>,
    client_output: Lines,

    now: u64,
    running: Option<Side>,
    events: VecDeque<ServiceEvent>,
    /// It comes after the events.
    ended: Option<Ended>,
    gaps: Vec<Gap>,
    /// The most likely cause of the end that follows.
    suspect: Option<String>,
    is_preemptible: bool,
    is_terminating: bool,
    /// The moment at which the server is to wait for a debugger.
    breakpoint: Option<String>,
}

fn failure(error: &str, report: String) -> Ended {
    crashed(CrashInfo { report, error: error.to_owned(), ..CrashInfo::default() })
}

fn unprepared(stop: Stop) -> Ended {
    const ERROR: &str = "its `folders` and `files` cannot be created";
    match stop {
        Stop::Error(errno) => {
            failure(ERROR, format!("{ERROR}: {}", io::Error::from_raw_os_error(errno.cast_signed())))
        }
        _ => unsupported("more data in its `files` than a disk can hold"),
    }
}

impl Programs {
    /// Outside a run, only the client starts.
    pub(super) fn new(recipe: Arc<Recipe>, start: &Start<'_>) -> Self {
        const CHECKED: &str = "the file has been checked";
        let members = Vec::from_iter(start.details.members.iter().map(|member| member.number()));
        let settings = recipe.declared.settings_with(&start.details.settings.cloned().unwrap_or_default());
        let values = Values {
            id: start.id.number(),
            founders: start.founders as u64,
            members: &members,
            snapshot_entries: start.snapshot_entries(),
            kept_entries: start.snapshots.keep_entries_behind_snapshot,
            lists: &[],
            settings: Some(&settings),
        };
        let mut client = Client::new(recipe.declared, settings.clone());
        if let Some(history) = start.details.history {
            client.check(history);
        }
        Self {
            plan: if start.only_declares {
                Plan::default()
            } else {
                recipe.plan(values, start.seed).expect(CHECKED)
            },
            start_time: (!start.only_declares).then_some(start.now + start.delay),
            has_begun: false,
            needs_marker: true,
            server: None,
            name: String::new(),
            client,
            client_launch: Some(recipe.client(values, start.seed).expect(CHECKED)),
            client_program: None,
            client_output: Lines::default(),
            now: start.now,

            running: None,
            events: VecDeque::new(),
            ended: None,
            gaps: Vec::new(),
            suspect: None,
            is_preemptible: true,
            is_terminating: false,
            breakpoint: None,
            recipe,
        }
    }

    fn is_set_up(&self) -> bool {
        self.plan.commands.is_empty()
    }

    fn is_midway(&self) -> bool {
        self.server.as_ref().is_some_and(|server| server.is_midway)
    }

    fn start_next_command(&mut self, kernel: &mut Kernel) -> Result<(), Ended> {
        if !mem::replace(&mut self.has_begun, true) {
            kernel.domain.clone_from(&self.recipe.file.domain);
            disk::begin(kernel, &mut self.plan).map_err(unprepared)?;
            for (path, _) in self.plan.files.iter().filter(|(path, _)| is_system_file(path)) {
                let warning =
                    format!("{path} comes from `files`, so it does not describe the simulated server");
                self.events.push_back(ServiceEvent::Lack(Lack::warning(warning)));
            }
        }
        if self.plan.commands.len() == 1 && mem::take(&mut self.needs_marker) {
            // The next input comes after these syncs. The server would otherwise start with an old clock.
            self.start_time = Some(self.now + 1);
            self.server = None;
            return disk::finish(kernel).map_err(unprepared);
        }
        let launch = self.plan.commands.remove(0);
        let kind = if self.is_set_up() { "" } else { "the set-up command " };
        self.name = format!("{kind}{}", launch.executable);
        let command =
            (!self.is_set_up()).then(|| launch.arguments.join(OsStr::new(" ")).display().to_string());
        self.events.push_back(ServiceEvent::SetUpCommand(command));
        let mut program = Program::spawn(Launch {
            earlier_hangs: earlier_hangs::of(&self.recipe.folder),
            process_id: kernel.process_id,
            disk_has_links: kernel.has_links(),
            ..launch
        })?;
        program.syncs_in_background = self.is_set_up();
        if !self.is_set_up() || !self.is_preemptible {
            program.inform(&loader::Order::EndHolds);
        }
        self.server = Some(program);
        self.ask_for_debugger();
        // Discard the previous program's text, so that it is not reported as this one's last words.
        kernel.take_last_text();
        Ok(())
    }

    fn ask_for_debugger(&mut self) {
        if self.breakpoint.is_some()
            && self.is_set_up()
            && let Some(server) = &mut self.server
        {
            server.inform(&loader::Order::Debug);
        }
    }

    fn start_client(&self, launch: Launch) -> Result<Program, Ended> {
        if let Some((original, recording)) =
            &mut *self.recipe.original.lock().unwrap_or_else(PoisonError::into_inner)
        {
            return Ok(Program::new(Side::Client, original.copy(recording, launch.seed)?));
        }
        let mut program = Program::spawn(launch)?;
        program.inform(&loader::Order::EndHolds);
        // The first start is the trial, which gets no request and depends on no seed.
        program.link.recording = self.recipe.file.copy_client.then(Vec::new);
        Ok(program)
    }

    /// Keeps an idle client that is to be copied.
    fn keep_original(&mut self, kernel: &Kernel) -> Result<(), Ended> {
        const ERROR: &str =
            "`copy_client` needs a client that uses no network or timerfd before its first request";
        let Some(mut client) = self.client_program.take_if(|it| it.link.recording.is_some()) else {
            return Ok(());
        };
        if kernel.has_met_surroundings() {
            return Err(failure(ERROR, ERROR.to_owned()));
        }
        let original = client.link.recording.take().map(|recording| (client.link, recording));
        *self.recipe.original.lock().unwrap_or_else(PoisonError::into_inner) = original;
        Ok(())
    }

    fn resume_client(&mut self, kernel: &mut Kernel) -> Result<bool, Ended> {
        let is_needed = self.is_set_up() && (!self.client.unsent.is_empty() || self.server.is_none());
        if let Some(launch) = self.client_launch.take_if(|_| is_needed) {
            self.client_program = Some(
                Cost::Client
                    .count(|| self.start_client(Launch { process_id: kernel.process_id, ..launch }))?,
            );
        }
        let Some(program) = &mut self.client_program else { return Ok(false) };
        if !self.client.unsent.is_empty() && !program.link.is_replaying {
            kernel.write_to_client(&mem::take(&mut self.client.unsent));
        }
        Cost::Client.count(|| program.resume(kernel, self.now))
    }

    /// Lets one program run, or else reports that all are idle.
    fn take_turn(&mut self, kernel: &mut Kernel) -> Result<(), Ended> {
        if self.start_time.take_if(|time| *time <= self.now).is_some() {
            self.start_next_command(kernel)?;
        }
        let of_kernel =
            kernel.advance_timer_descriptors().map(|timer| timer.next_multiple_of(self.recipe.slack()));
        let transferred = kernel.count_partial_transfers();
        if let Some(server) = &mut self.server
            && server.resume(kernel, self.now)?
        {
            self.running = Some(Side::Server);
            return Ok(());
        }
        if self.resume_client(kernel)? {
            self.running = Some(Side::Client);
            return Ok(());
        }
        // A part of a long write wakes no thread of its own program, but perhaps one of the other.
        if transferred < kernel.count_partial_transfers() {
            return self.read_answers(kernel);
        }
        self.keep_original(kernel)?;
        let has_status = self.is_set_up() && self.server.is_some() && !self.is_terminating;
        if !(has_status && self.client.sample_status(self.now, self.is_midway())) {
            let timer_of = |program: &Option<Program>| program.as_ref()?.timer;
            let timers = [self.start_time, of_kernel, timer_of(&self.server), timer_of(&self.client_program)];
            let timer = timers.into_iter().flatten().chain(self.client.deadline()).min();
            self.events.push_back(ServiceEvent::Idle { timer, is_midway: self.is_midway() });
        }
        Ok(())
    }

    fn read_answers(&mut self, kernel: &mut Kernel) -> Result<(), Ended> {
        const INVALID: &str = "its client has written an invalid line";
        const INCOMPLETE: &str = "its client lacks code for a request";
        let text = self.client_output.complete(&kernel.read_from_client());
        for line in text.lines().filter(|line| !line.trim().is_empty()) {
            let event = self.client.receive(line, self.now, self.is_midway()).map_err(|bug| {
                let quoted = String::from_iter(line.chars().take(QUOTED_CHARACTERS));
                let mut end = match bug {
                    ClientBug::InvalidLine(problem) => {
                        failure(INVALID, format!("{INVALID}: {problem}\n  {quoted}"))
                    }
                    ClientBug::MissingCode(error) => {
                        let advice = "Fix the client, or remove the request from the service's file";
                        failure(INCOMPLETE, format!("{INCOMPLETE}: {error}\n  {advice}"))
                    }
                };
                // The end of a long line may be read between two turns, when neither program runs.
                end.crash.is_of_client = true;
                end
            })?;
            self.events.extend(self.client.remarks.drain(..).chain(event));
        }
        Ok(())
    }

    fn print(&mut self, side: Side, bytes: Vec<u8>) {
        let source = if side == Side::Server { Source::Server } else { Source::Client };
        if !bytes.is_empty() {
            self.events.push_back(ServiceEvent::Printed(source, bytes));
        }
    }

    /// Handles one report of the program that runs.
    fn serve(&mut self, side: Side, linux: &mut Linux) -> Result<(), Ended> {
        let program = if side == Side::Server { &mut self.server } else { &mut self.client_program };
        let mut serve = || program.as_mut().expect("it runs").serve(linux, &self.recipe);
        let served = if side == Side::Client { Cost::Client.count(serve) } else { serve() };
        let report = served.map_err(|mut end| {
            if side == Side::Client {
                end.crash.report.insert_str(0, "in its client, ");
            }
            end
        })?;
        self.print(side, linux.kernel.take_printed());
        self.events.extend(iter::from_fn(|| linux.take_reported_lines()));
        if side == Side::Client {
            self.read_answers(&mut linux.kernel)?;
        }
        match report {
            Some(loader::Report::Idle(..)) => self.running = None,
            Some(loader::Report::Gap(mut gap)) => {
                if side == Side::Client {
                    let (Gap::Feature(name) | Gap::Unmounted(name)) = &mut gap;
                    *name += " (client)";
                }
                if !self.gaps.contains(&gap) {
                    self.gaps.push(gap.clone());
                    self.events.push_back(ServiceEvent::Gap(gap));
                }
            }
            Some(loader::Report::Lack(lack)) => self.events.push_back(ServiceEvent::Lack(lack)),
            Some(loader::Report::MissingFile(path)) => self.events.push_back(ServiceEvent::MissingFile(path)),
            Some(loader::Report::Stack(hash)) => self.events.push_back(ServiceEvent::Stack(hash)),
            Some(loader::Report::Debuggable(debuggable)) => {
                let moment = self.breakpoint.take().unwrap_or_default();
                self.server.as_mut().expect("it runs").await_debugger(&moment, debuggable)?;
            }
            Some(loader::Report::Suspect(what)) => self.suspect = Some(format!("just before, {what}")),
            Some(loader::Report::Executed(path)) if side == Side::Server && self.is_set_up() => {
                self.name = path;
            }
            Some(loader::Report::Traced(line)) => {
                let line = if side == Side::Client { format!("client {line}") } else { line };
                self.events.push_back(ServiceEvent::Log(Source::Loader, line));
            }
            Some(loader::Report::Place(place)) => {
                self.events.push_back(ServiceEvent::Holds { places: vec![place], preempted: Vec::new() });
            }
            Some(loader::Report::Held(place, before)) => {
                let preempted = vec![Preempted::new(place, before)];
                self.events.push_back(ServiceEvent::Holds { places: Vec::new(), preempted });
            }
            Some(loader::Report::Ended(ending, stack)) => {
                self.running = None;
                if matches!((side, &ending), (Side::Server, Ending::Exited(CODE_OF_LINKER))) {
                    self.suspect = self.recipe.missing_library_folder().or(self.suspect.take());
                }
                match (side, &ending) {
                    (Side::Client, _) => return Err(describe("its client", &ending, &stack)),
                    (_, Ending::Exited(0)) if !self.is_set_up() => linux.kernel.end_process(),
                    _ => return Err(self.describe_end(&ending, &stack)),
                }
                self.events.push_back(ServiceEvent::NextProgram);
                self.start_next_command(&mut linux.kernel)?;
            }
            _ => (),
        }
        Ok(())
    }

    fn describe_end(&self, ending: &Ending, stack: &[loader::Function]) -> Ended {
        let mut end = describe(&self.name, ending, stack);
        // The functions of an interpreter are the same for any long computation.
        if end.crash.has_hung && end.stack.names_own_code() {
            let functions = Vec::from_iter(stack.iter().map(|function| function.name.clone()));
            if earlier_hangs::of(&self.recipe.folder).contains(&functions) {
                earlier_hangs::note_early_end();
                // This keeps the search from repeating the run: with the whole limit, it might differ.
                count_hang();
                end.crash.report +=
                    "\n  this is where it has hung before, so wavetank has not waited as long";
            }
            earlier_hangs::remember(&self.recipe.folder, functions);
        }
        end
    }
}

impl Running for Programs {
    fn give(&mut self, input: ServiceInput<'_>, now: u64, linux: &mut Linux) -> Result<(), Ended> {
        linux.kernel.set_time(now);
        self.now = now;
        let error = if self.is_set_up() {
            "the client has not answered. It must flush its output, and keep the timeout"
        } else {
            "a set-up command has not exited, so neither the server nor its client has started"
        };
        self.client.give_up(now, error, &mut self.events);
        self.is_terminating |= matches!(input, ServiceInput::Terminate);
        match (input, self.server.as_mut().filter(|_| self.plan.commands.is_empty())) {
            (ServiceInput::Start(_), _) => linux.kernel.renew_client(),
            (ServiceInput::Call { number, arguments, timeout }, _) => {
                self.client.call(number, arguments, timeout, now);
            }
            (ServiceInput::Change(..), _) if self.is_terminating => (),
            (ServiceInput::Change(change, member), _) => self.client.change_members(change, member, now),
            (ServiceInput::Synced { ticket, result }, Some(server)) => {
                server.order(&loader::Order::Completed(ticket as loader::ThreadId, result));
            }
            (ServiceInput::Hold(hold), Some(server)) => {
                server.inform(&loader::Order::Hold(hold.clone()));
            }
            (ServiceInput::Resume, Some(server)) => server.order(&loader::Order::Resume),
            (ServiceInput::Terminate, Some(server)) => server.order(&loader::Order::Terminate),
            (ServiceInput::Terminate, None) => {
                self.ended = Some(Box::new(End { exit: Some(TERMINATED), ..End::default() }));
            }
            (ServiceInput::Wake, _) | (_, None) => (),
        }
        Ok(())
    }

    fn next(&mut self, linux: &mut Linux, context: &mut Context<'_>) -> Result<ServiceEvent, Ended> {
        loop {
            if let Some(event) = self.events.pop_front() {
                return Ok(event);
            }
            if let Some(mut end) = self.ended.take() {
                linux.kernel.renew_client();
                // The simulator drops the notices of an input that ends the run.
                end.notes.extend(counter::lines_about_gaps(&self.gaps));
                end.suspect = self.suspect.take();
                return Err(end);
            }
            let before = linux.mark();
            let progress = match self.running {
                Some(side) => self.serve(side, linux).map_err(|mut end| {
                    end.crash.is_of_client = side == Side::Client;
                    end
                }),
                None => self.take_turn(&mut linux.kernel),
            };
            self.ended = progress.err();
            linux.emit_effects(before, context);
        }
    }

    fn keep_setup_result(&mut self, result: &str) {
        self.client.keep_setup_result(result);
    }

    fn needs_input(&self, linux: &Linux) -> bool {
        linux.kernel.has_changes()
    }

    fn threads(&mut self) -> Vec<Thread> {
        let server = self.server.as_mut().filter(|_| self.running != Some(Side::Server));
        server.and_then(|server| server.threads().ok()).unwrap_or_default()
    }

    fn await_debugger(&mut self, moment: String) {
        self.breakpoint = Some(moment);
        self.ask_for_debugger();
    }

    fn end_preemption(&mut self) -> Result<(), Ended> {
        if mem::take(&mut self.is_preemptible)
            && let Some(server) = &mut self.server
        {
            server.inform(&loader::Order::EndHolds);
        }
        Ok(())
    }
}
