//! Runs the program as a subprocess. All servers simulated on one thread share a single subprocess,
//! because starting a process takes longer than a whole run.

mod words;
mod aliases;
mod variables;
mod processes;
mod loaded;
mod launcher;
mod group;
mod usage;
mod answerers;
mod blame;
mod errors;
mod logs;
mod pipes;
mod subprocess;

use std::{cell::RefCell, mem, num::NonZeroU64, rc::Rc, time::Duration};

use litemap::LiteMap;
use raft_types::NodeId;
use wavetank_process::{Abort, CrashInfo, log_line::shortened, logging};

use crate::{
    answer::ProgramAnswer,
    input::{ProgramInput, StartInput},
};
pub use aliases::{command_line, start_as};
pub use answerers::inspect_answerers;
use blame::{Killed, host_problem};
use group::ProcessGroup;
pub use group::is_any_running;
pub use launcher::set_launcher;
pub use loaded::{take_loaded_code, watch_loaded_code};
use logs::Printed;
use pipes::{Broken, MAX_LINE_MIB, Pipes, Wait};
pub use processes::HostProcess;
pub use subprocess::{ANSWER_SECONDS, Subprocess};
use subprocess::{RAISE_TIME, crash_of, hang_of, last_status, wait_for_run};
pub use variables::{FirstItem, set_first_items};
pub use words::plain_words;

/// How long a program may take to end when its input has ended, for example to write a profile.
const ORDERLY_END: Duration = Duration::from_millis(500);

/// The longest line that is written before the answer to the line before it was read. It must fit into the
/// pipe, since the program may not read while it writes that answer.
const MAX_AHEAD: usize = 4_000;

/// How many characters of a line are shown.
const SHOWN_LINE: usize = 600;

thread_local! {
    static RUNNING: RefCell<LiteMap<String, Rc<RefCell<Program>>>> = RefCell::default();
}

/// Stops all programs started by this thread. The next run starts new subprocesses.
pub fn end_programs() {
    drop(RUNNING.take());
}

/// A running program.
#[derive(Debug)]
pub(crate) struct Program {
    name: String,
    group: ProcessGroup,
    pipes: Pipes,
    /// How many servers have started, and how many of them have stopped.
    servers: u64,
    stopped_servers: u64,
    /// The line whose answer is awaited, or was read last.
    question: Vec<u8>,
    /// The line after it, if there is one, and whether that is written already.
    next_question: Vec<u8>,
    is_next_written: bool,
    answer: Vec<u8>,
    /// Whether runs use this process. They may be abandoned; the trial of a program never is.
    is_for_runs: bool,
    has_ever_answered: bool,
    was_silent: bool,
    /// How the program has crashed or hung, if it has.
    crash: Option<CrashInfo>,
    /// Whether the program has failed. The next run then starts another process.
    is_lost: bool,
}

impl Program {
    /// The process with this command line. It is started if it does not run yet, or has had its
    /// `most_servers`. The old process then ends with the last of these.
    ///
    /// # Panics
    /// When it cannot be started. It has passed its trial, so that is a problem of the computer.
    pub(crate) fn called(name: &str, most_servers: Option<NonZeroU64>) -> Rc<RefCell<Self>> {
        let running = RUNNING.with_borrow(|running| running.get(name).cloned());
        let is_usable =
            |program: &Self| !program.is_lost && most_servers.is_none_or(|most| program.servers < most.get());
        if let Some(program) = running.filter(|program| is_usable(&program.borrow())) {
            return program;
        }
        let mut started = Self::start(name).unwrap_or_else(|report| Abort::Host(report).raise());
        started.is_for_runs = true;
        let started = Rc::new(RefCell::new(started));
        RUNNING.with_borrow_mut(|running| running.insert(name.to_owned(), Rc::clone(&started)));
        started
    }

    /// Starts a process of this program that only the caller uses.
    ///
    /// # Errors
    /// When it cannot be started.
    pub(crate) fn start(name: &str) -> Result<Self, String> {
        let unstarted =
            |error: std::io::Error| format!("{name} cannot be started: {}", error.to_string().to_lowercase());
        let mut group = ProcessGroup::start(&command_line(name), None).map_err(unstarted)?;
        let pipes = Pipes::of(&mut group.program).map_err(unstarted)?;
        Ok(Self {
            name: name.to_owned(),
            group,
            pipes,
            servers: 0,
            stopped_servers: 0,
            question: Vec::new(),
            next_question: Vec::new(),
            is_next_written: false,
            answer: Vec::new(),
            is_for_runs: false,
            has_ever_answered: false,
            was_silent: false,
            crash: None,
            is_lost: false,
        })
    }

    pub(crate) fn new_server(&mut self) -> u64 {
        self.servers += 1;
        self.servers
    }

    /// Asks a question, and waits for the answer.
    ///
    /// # Errors
    /// When no answer comes, or when the program answered the previous question with several lines.
    /// The error says what is known of the reason.
    pub(crate) fn ask(&mut self, server: u64, question: &ProgramInput<'_>) -> Result<&str, String> {
        self.ask_first(server, question, None)
    }

    /// Like [`ask`](Self::ask). A second question is written along with the first, and
    /// [`next_answer`](Self::next_answer) reads its answer. This saves both processes a turn on the
    /// processor, which costs more than most questions.
    ///
    /// # Errors
    /// As for `ask`.
    pub(crate) fn ask_first(
        &mut self,
        server: u64,
        first: &ProgramInput<'_>,
        second: Option<&ProgramInput<'_>>,
    ) -> Result<&str, String> {
        if !self.pipes.unread.is_empty() {
            self.answer = mem::take(&mut self.pipes.unread);
            return Err(self.end_with_report("the program wrote more than one line for a single input"));
        }
        self.pipes.errors.begin_anew();
        self.prepare_log();
        let wait = &mut self.wait();
        let sent = self.send(server, first, second, wait);
        self.read_answer(sent, wait)
    }

    /// Begins to keep what the program prints if a trace is kept, and otherwise stops that.
    fn prepare_log(&mut self) {
        if !logging::is_collecting() {
            self.pipes.printed = None;
        } else if self.pipes.printed.is_none() {
            // That is from a run without a trace.
            self.pipes.read_waiting_errors();
            self.pipes.printed = Some(Printed::default());
        }
    }

    /// Passes what the program has printed for its last answer to the trace, if one is kept.
    pub(crate) fn log_output(&mut self) {
        if self.pipes.printed.is_some() {
            self.pipes.read_waiting_errors();
        }
        if let Some(printed) = &mut self.pipes.printed {
            printed.log();
        }
    }

    /// Waits for the answer to the second question.
    ///
    /// # Errors
    /// As for [`ask`](Self::ask).
    pub(crate) fn next_answer(&mut self) -> Result<&str, String> {
        mem::swap(&mut self.question, &mut self.next_question);
        self.next_question.clear();
        let wait = &mut self.wait();
        let sent = if self.is_next_written { Ok(()) } else { self.pipes.write(&self.question, wait) };
        self.read_answer(sent, wait)
    }

    fn read_answer(&mut self, sent: Result<(), Broken>, wait: &mut Wait) -> Result<&str, String> {
        self.answer.clear();
        if let Err(broken) = sent.and_then(|()| self.pipes.read_line(&mut self.answer, wait)) {
            return Err(self.end_because_of(&broken));
        }
        self.has_ever_answered = true;
        if str::from_utf8(&self.answer).is_err() {
            self.answer = b"bytes that are not valid UTF-8".to_vec();
            return Err(self.end_with_report("invalid answer"));
        }
        Ok(str::from_utf8(&self.answer).expect("it is text"))
    }

    /// How long to wait for one answer.
    fn wait(&self) -> Wait {
        if self.is_for_runs { wait_for_run() } else { Wait::at_most(Duration::from_secs(*ANSWER_SECONDS)) }
    }

    /// Ends the run, because the program has given no answer.
    pub(crate) fn fail(&mut self, report: String) -> ! {
        match self.crash.take() {
            Some(crash) => Abort::from(CrashInfo { report, ..crash }).raise(),
            None => Abort::ProtocolError(report).raise(),
        }
    }

    /// Whether the program was killed because it did not answer.
    pub(crate) fn was_silent(&self) -> bool {
        self.was_silent
    }

    /// Whether the program has said anything in answer to the last question.
    pub(crate) fn has_answered(&self) -> bool {
        !self.answer.is_empty()
    }

    /// The beginning and the end of what the program has last written to its standard error.
    pub(crate) fn last_errors(&self) -> String {
        self.pipes.errors.text()
    }

    /// Tells the program that a server has stopped.
    pub(crate) fn stop_server(&mut self, server: u64) {
        self.stopped_servers += 1;
        // A run has ended. To look at each stop would slow it down.
        if self.stopped_servers == self.servers && !self.is_lost {
            self.group.note_loaded_code();
        }
        if !self.is_lost && self.send(server, &ProgramInput::Stop(true), None, &mut self.wait()).is_err() {
            self.end();
        }
    }

    /// Ends the program, since its answers are useless.
    pub(crate) fn end(&mut self) {
        self.is_lost = true;
        _ = self.group.kill();
    }

    fn send(
        &mut self,
        server: u64,
        first: &ProgramInput<'_>,
        second: Option<&ProgramInput<'_>>,
        wait: &mut Wait,
    ) -> Result<(), Broken> {
        let unwritable = |error: serde_json::Error| Broken::Other(error.into());
        self.question.clear();
        self.next_question.clear();
        first.write(server, &mut self.question).map_err(unwritable)?;
        if let Some(second) = second {
            second.write(server, &mut self.next_question).map_err(unwritable)?;
        }
        self.is_next_written = self.next_question.len() <= MAX_AHEAD;
        let first_length = self.question.len();
        if self.is_next_written {
            self.question.extend_from_slice(&self.next_question);
        }
        let written = self.pipes.write(&self.question, wait);
        self.question.truncate(first_length);
        written
    }

    /// Ends a program that has given no answer, and returns the report.
    fn end_because_of(&mut self, broken: &Broken) -> String {
        // What has come may be the beginning of an answer.
        self.answer = mem::take(&mut self.pipes.unread);
        self.answer.truncate(4 * SHOWN_LINE);
        match broken {
            Broken::Closed => self.report_exit(),
            Broken::Silent => self.report_silence(),
            Broken::Abandoned => self.end_with_report("the run was stopped early"),
            Broken::Endless => self.end_with_report(&format!("the answer is longer than {MAX_LINE_MIB} MiB")),
            Broken::Other(error) => {
                self.crash = error.raw_os_error().map(|_| host_problem(error.to_string()));
                self.end_with_report(&error.to_string())
            }
        }
    }

    fn report_exit(&mut self) -> String {
        self.is_lost = true;
        let what = "the program exited without answering";
        let crash =
            self.crash.insert(crash_of(&mut self.group, &mut self.pipes, what, Killed::BySignalOrExitCode));
        let what = mem::take(&mut crash.report);
        // That is a bug of the Raft. The report shows its input in words, and the trace its whole stack.
        if crash.place.is_some() { format!("{}: {what}", self.name) } else { self.report(&what) }
    }

    fn report_silence(&mut self) -> String {
        self.was_silent = true;
        self.crash = Some(hang_of(&self.group, &mut self.pipes));
        wavetank_process::waiting::count_hang();
        let seconds = *ANSWER_SECONDS;
        let unit = if seconds == 1 { "second" } else { "seconds" };
        let advice = if self.has_answered() {
            "\n  make sure that each answer ends with a newline"
        } else if !self.has_ever_answered {
            "\n  make sure to flush standard output after each answer. In Python: print(answer, flush=True)\
             \n  if the program is just slow to start, set WAVETANK_ANSWER_SECONDS to raise the timeout"
        } else {
            RAISE_TIME
        };
        self.end();
        self.report(&format!("the program did not answer within {seconds} {unit} and was killed{advice}"))
    }

    /// Ends the program. Returns what the program did wrong, in answer to which question, and what
    /// it wrote to its standard error.
    pub(crate) fn end_with_report(&mut self, what: &str) -> String {
        let status = self.last_status();
        let status = if self.has_answered() { "" } else { &status };
        self.report(&format!("{what}{status}"))
    }

    /// Ends the program, and returns its exit status in brackets.
    fn last_status(&mut self) -> String {
        self.is_lost = true;
        last_status(&mut self.group, &mut self.pipes)
    }

    fn report(&self, what: &str) -> String {
        let shown = |line: &[u8]| shortened(String::from_utf8_lossy(line).trim_end(), SHOWN_LINE);
        let mut report = format!("{}: {what}", self.name);
        let answer = shown(&self.answer);
        if !answer.is_empty() {
            report += &format!("\n  answer: {answer}");
        } else if self.has_answered() {
            report += "\n  the answer was an empty line";
        }
        report += &format!("\n  input: {}", shown(&self.question));
        // A program that writes both answers together may have failed at the second line.
        if !self.has_answered() && self.is_next_written && !self.next_question.is_empty() {
            report += &format!("\n  next input: {}", shown(&self.next_question));
        }
        if self.has_answered() && !answer.trim_start().starts_with('{') {
            report += "\n  standard output is reserved for answers: print logs to standard error instead";
        }
        let errors = self.last_errors();
        if !errors.is_empty() {
            report += &format!("\n  standard error:\n{errors}");
        }
        report
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        if !self.is_lost {
            self.pipes.close_input();
            self.pipes.read_last_errors(ORDERLY_END);
        }
    }
}

/// Whether a program answers `stop`. For this, the program is started once more, and told of
/// nothing but a server that starts and stops.
pub(crate) fn answers_stop(name: &str, id: &NodeId) -> bool {
    let Ok(mut program) = Program::start(name) else { return false };
    let server = program.new_server();
    if program.ask(server, &ProgramInput::Start(StartInput::alone(id))).is_err() {
        return false;
    }
    program.stop_server(server);
    // The program ends when its input ends.
    program.pipes.close_input();
    let (mut line, mut wait) = (Vec::new(), program.wait());
    let answers = program.pipes.read_line(&mut line, &mut wait).is_ok();
    program.end();
    answers && ProgramAnswer::read(&String::from_utf8_lossy(&line)).is_ok()
}
