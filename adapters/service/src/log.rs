//! Judges and explains the end of a service by what it has printed last.

use std::{
    collections::{BTreeSet, VecDeque},
    mem,
    time::Duration,
};

use wavetank_process::{CrashCause, CrashInfo, counter::Counter, service::Notice};

use crate::{
    log_problems::problem_in,
    messages::Source,
    running::{End, Exit, Manner, QUOTED_CHARACTERS},
};

/// Enough for the stack that a panic prints.
const KEPT_LINES: usize = 400;

/// An exit must have been announced within this many messages. A report quotes as many lines.
const LAST_MESSAGES: usize = 5;

/// The program has survived an older panic or error.
const LAST_MOMENT: Duration = Duration::from_millis(100);
const ERROR_LEVELS: [&str; 2] = ["ERROR", "FATAL"];

/// In lower case. With one of these groups of words, a line says why a program aborts.
const ASSERTION_WORDS: [&[&str]; 3] = [&["assert", "fail"], &["check failed"], &["what():"]];

/// Rust, Java and Python, and Go's HTTP server print these words when one thread panics.
const PANIC_WORDS: [&str; 3] = ["panicked at ", "Exception in thread ", "http: panic serving"];

/// A warning quotes this much of a line.
const EXAMPLE_CHARACTERS: usize = 120;

/// The most kinds of warnings and errors that one process reports.
const MAX_PROBLEMS: usize = 100;
/// The size of the log is reported in steps of this many bytes.
const REPORTED_BYTES: u64 = 1 << 16;

/// What one start of a service has printed.
#[derive(Default)]
pub(crate) struct Log {
    expected_exits: &'static [String],
    /// It leaves out syncs, holds, forced rests, and the time for which a pause has kept a timer from firing.
    pub(crate) uptime: Duration,
    of_server: VecDeque<Line>,
    of_client: VecDeque<Line>,
    /// The last line that matches an expected exit, and the number of messages since.
    announcement: Option<Line>,
    later_messages: usize,
    /// The beginning of a panic that has not ended the process so far.
    panic: Option<Line>,
    problems: BTreeSet<String>,
    unreported_lines: u64,
    unreported_bytes: u64,
}

/// A command may print its whole usage after such a line.
fn is_error(line: &str) -> bool {
    has_error_level(line) || ["Error:", "error:", "fatal:"].iter().any(|start| line.starts_with(start))
}

fn has_error_level(line: &str) -> bool {
    ERROR_LEVELS.iter().any(|level| line.contains(level))
}

fn example(text: &str) -> String {
    text.chars().take(EXAMPLE_CHARACTERS).collect()
}

#[derive(Clone)]
struct Line {
    text: String,
    uptime: Duration,
}

/// How long a line excuses an exit. The less the exit looks like a failure, the longer.
pub(crate) fn time_to_exit(exit: Exit) -> Duration {
    match exit.manner {
        _ if exit.code == 0 => Duration::from_secs(60),
        // A fatal error must be a direct result, as when `main` logs that its listener has been closed.
        Manner::FatalError => LAST_MOMENT,
        Manner::Plain | Manner::Judged(_) => Duration::from_secs(10),
    }
}

impl Log {
    pub(crate) fn new(expected_exits: &'static [String]) -> Self {
        Self { expected_exits, ..Self::default() }
    }

    /// While a sync or a hold may delay the exit, other messages do not expire its announcement.
    pub(crate) fn add(&mut self, source: Source, message: &str, is_delayed: bool) {
        let recent = match source {
            Source::Server => &mut self.of_server,
            Source::Client => &mut self.of_client,
            _ => return,
        };
        let is_of_server = source == Source::Server;
        let is_continuation = message.starts_with(char::is_whitespace);
        self.later_messages += usize::from(is_of_server && !is_continuation && !is_delayed);

        for text in message.lines().filter(|line| !line.trim().is_empty()) {
            let line = Line { text: text.chars().take(QUOTED_CHARACTERS).collect(), uptime: self.uptime };
            if is_of_server && self.expected_exits.iter().any(|part| text.contains(part)) {
                self.announcement = Some(line.clone());
                self.later_messages = 0;
            }
            if let Some(start) =
                PANIC_WORDS.iter().find_map(|words| line.text.find(words)).filter(|_| is_of_server)
            {
                self.panic.get_or_insert(Line { text: example(&line.text[start..]), ..line });
            }
            recent.push_back(line);
            self.unreported_lines += 1;
        }
        self.unreported_bytes += message.len() as u64;
        recent.drain(..recent.len().saturating_sub(KEPT_LINES));
    }

    /// Returns a counter if this line is a warning or an error of a new kind.
    pub(crate) fn new_problem(&mut self, line: &str) -> Option<Notice> {
        if MAX_PROBLEMS <= self.problems.len() {
            return None;
        }
        let problem = example(&problem_in(line)?);
        self.problems.insert(problem.clone()).then_some(Notice::Incremented(Counter::LoggedProblem(problem)))
    }

    /// Returns the line that announces an exit, if it is in one of the last messages.
    pub(crate) fn announcement(&self) -> Option<&str> {
        self.announcement
            .as_ref()
            .filter(|_| self.later_messages < LAST_MESSAGES)
            .map(|line| line.text.trim())
    }

    pub(crate) fn ends_with_announcement(&self) -> bool {
        self.later_messages == 0
    }

    /// `rest` is the time for which the process will now do nothing by itself.
    pub(crate) fn take_notices(&mut self, rest: Duration) -> Vec<Notice> {
        let mut notices = Vec::new();
        if let Some(panic) = self.panic.take_if(|panic| LAST_MOMENT <= self.uptime + rest - panic.uptime) {
            notices.push(Notice::Warning(format!(
                "a server has survived a panic in one of its threads: {}",
                panic.text
            )));
        }
        if REPORTED_BYTES <= self.unreported_bytes {
            let last =
                self.of_client.back().into_iter().chain(self.of_server.back()).max_by_key(|it| it.uptime);
            notices.push(Notice::Printed {
                lines: mem::take(&mut self.unreported_lines),
                bytes: mem::take(&mut self.unreported_bytes),
                last_line: last.map(|line| example(&line.text)).unwrap_or_default(),
            });
        }
        notices
    }

    pub(crate) fn excuses(&self, exit: Exit) -> bool {
        let is_recent = |line: &Line| self.uptime - line.uptime < time_to_exit(exit);
        match exit.manner {
            Manner::Judged(is_expected) => is_expected,
            _ => self.announcement().is_some() && self.announcement.as_ref().is_some_and(is_recent),
        }
    }

    /// Completes the report and the signature of an end. An exit may turn out to be a panic.
    pub(crate) fn explain(&self, end: &mut End) {
        let recent = if end.crash.is_of_client { &self.of_client } else { &self.of_server };
        let last_moment = recent.iter().filter(|line| self.uptime - line.uptime < LAST_MOMENT);
        let last_moment = Vec::from_iter(last_moment.map(|line| line.text.as_str()));
        let crash = &mut end.crash;

        let panic = wavetank_pipe::crash_in(&(last_moment.join("\n") + "\n"), &crash.report);
        if let Some(panic) = panic.filter(|panic| end.may_be_panic && panic.place.is_some()) {
            *crash = CrashInfo { is_of_client: crash.is_of_client, ..panic };
            end.exit = None;
        } else if end.exit.is_some() && crash.error.is_empty() {
            let last = recent.back().map_or(&crash.report, |line| &line.text).clone();
            explain_exit(crash, &last_moment, &last);
        } else if end.may_be_panic {
            explain_abort(crash, &last_moment);
        }
        if crash.is_of_client && crash.former.is_none() {
            crash.former = Some(Box::new(crash.clone()));
        }

        if let Some(suspect) = &end.suspect {
            crash
                .report
                .insert_str(crash.report.find('\n').unwrap_or(crash.report.len()), &format!("\n  {suspect}"));
        }
        crash.report.extend(end.notes.iter().flat_map(|note| ["\n  ", note]));
        if !recent.is_empty() && crash.cause != CrashCause::Host {
            crash.report += "\n  last log lines:";
            let last = recent.iter().skip(recent.len().saturating_sub(LAST_MESSAGES));
            crash.report.extend(last.flat_map(|line| ["\n    ", &line.text]));
        }
    }
}

/// No single line tells all causes apart. An error may be harmless, and the last line or the last error may be the
/// same for every cause.
fn explain_exit(crash: &mut CrashInfo, last_moment: &[&str], last: &str) {
    let errors = Vec::from_iter(last_moment.iter().copied().filter(|line| is_error(line)));
    let former = CrashInfo {
        error: (*errors.iter().find(|line| has_error_level(line)).unwrap_or(&last)).to_owned(),
        ..CrashInfo::default()
    };
    crash.former = Some(Box::new(former));

    // A signature has only the first words of each field, so each of the three lines comes early in one.
    let (latest, earlier) = errors.split_last().unwrap_or((&last, &[]));
    crash.error = (*latest).to_owned();
    // The cause may be a plain line after the last error.
    let mut after_errors = last_moment.iter().rev().take_while(|line| !is_error(line) && !errors.is_empty());
    let context = after_errors.nth(1).or(earlier.last());
    let others = [last].into_iter().chain(context.copied()).filter(|line| line != latest);
    crash.whole_error = Vec::from_iter(others.chain([*latest])).join(" ");
    crash.report.extend(errors.last().map(|cause| format!(" after: {cause}")));
    // The dynamic linker has ended the program before any of its code has run.
    if last.contains("error while loading shared libraries") {
        crash.cause = CrashCause::Unsupported;
        crash.report += "\n  a shared library is missing: mount its folder, and set LD_LIBRARY_PATH in `env`";
    }
}

/// Many programs abort in one helper function, so only their message tells the causes apart.
fn explain_abort(crash: &mut CrashInfo, last_moment: &[&str]) {
    let is_assertion = |line: &str| {
        ASSERTION_WORDS.iter().any(|words| words.iter().all(|word| line.to_lowercase().contains(word)))
    };
    if let Some(assertion) = last_moment.iter().rfind(|line| is_assertion(line)) {
        crash.whole_error = (*assertion).to_owned();
        // Unlike an address, this text is the same in the next build.
        crash.function = None;
    } else if let Some(error) = last_moment.iter().rfind(|line| is_error(line)) {
        crash.whole_error = (*error).to_owned();
    }
}
