//! Joins what a service prints into lines, and judges and explains its end by the last ones.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    mem,
    time::Duration,
};

use wavetank_linux::Lines;
use wavetank_pipe::crash::{
    Cause, Death, LAST_MOMENT, PrintedLine, Stack, has_uncaught, last_output, thread_panic,
};
use wavetank_process::{
    CrashCause, CrashInfo, LastOutput, Service,
    counter::Counter,
    log_line::{first_words, level_of, template_of, without_colours},
    logging::Level,
    service::Notice,
};

use crate::{
    messages::Source,
    parts::lossy,
    running::{End, Exit, Manner, QUOTED_CHARACTERS},
};

/// Enough for the stacks that a panic prints.
const KEPT_LINES: usize = 2_000;

/// An exit must have been announced within this many messages. A report quotes as many lines.
const LAST_MESSAGES: usize = 5;

/// The report of an exit at startup also quotes this many lines from the beginning.
const FIRST_LINES: usize = 2;

/// Warnings and errors with the same first words are of one kind.
const PROBLEM_WORDS: usize = 17;

/// A warning quotes this much of a line.
const EXAMPLE_CHARACTERS: usize = 120;

/// The most kinds of warnings and errors that one process reports.
const MAX_PROBLEMS: usize = 100;
/// The size of the log is reported in steps of this many bytes.
const REPORTED_BYTES: u64 = 1 << 16;

/// An announced exit that follows a thread's panic gets as much time as this one.
const EXIT_AFTER_PANIC: Exit = Exit { code: 1, manner: Manner::Plain };

/// What one start of a service has printed.
#[derive(Default)]
pub(crate) struct Log {
    expected_exits: &'static [String],
    is_of_binary: bool,
    unfinished: BTreeMap<Source, Lines>,
    /// The number of lines that the server has printed since SIGTERM, if it has got that.
    pub(crate) lines_of_shutdown: Option<usize>,
    /// It leaves out syncs, holds, forced rests, and the time for which a pause has kept a timer from firing.
    pub(crate) uptime: Duration,
    /// Whether the next line is the first one of its write.
    begins_write: bool,
    of_server: VecDeque<Line>,
    of_client: VecDeque<Line>,
    /// The last line that matches an expected exit, and the number of messages since.
    announcement: Option<Line>,
    later_messages: usize,
    /// The first line of the server's last message.
    last_message: String,
    /// The report of a panic that has not ended the process so far, and what has followed it.
    panic: Vec<Line>,
    problems: BTreeSet<String>,
    unreported_lines: u64,
    unreported_bytes: u64,
}

fn example(text: &str) -> String {
    text.chars().take(EXAMPLE_CHARACTERS).collect()
}

/// Names a kind of warning or error for the summary.
pub(crate) fn kind_of_problem(label: &str, text: &str) -> String {
    example(&format!("{label}: {}", first_words(&template_of(text), PROBLEM_WORDS)))
}

#[derive(Clone)]
struct Line {
    text: String,
    uptime: Duration,
    begins_write: bool,
}

/// How long a line excuses an exit. The less the exit looks like a failure, the longer.
pub(crate) fn time_to_exit(exit: Exit) -> Duration {
    match exit.manner {
        _ if exit.code == 0 => Duration::from_secs(60),
        // A fatal error must be a direct result, as when `main` logs that its listener has been closed.
        Manner::FatalError => LAST_MOMENT,
        Manner::Plain => Duration::from_secs(10),
    }
}

impl Log {
    pub(crate) fn new(declared: &'static Service) -> Self {
        Self {
            expected_exits: &declared.expected_exits,
            is_of_binary: declared.uses_snake_case,
            ..Self::default()
        }
    }

    /// Returns the lines that a write completes, without colours.
    pub(crate) fn join(&mut self, source: Source, bytes: &[u8]) -> String {
        without_colours(&self.unfinished.entry(source).or_default().complete(bytes))
    }

    /// Returns the end of the line that a source has begun.
    pub(crate) fn unfinished_line(&self, source: Source) -> String {
        let bytes = self.unfinished.get(&source).map(Lines::unfinished).unwrap_or_default();
        without_colours(&lossy(&bytes[bytes.len().saturating_sub(QUOTED_CHARACTERS)..]))
    }

    /// Takes the unfinished lines of a program that has ended.
    pub(crate) fn flush(&mut self) -> Vec<(Source, String)> {
        let text = |lines: Lines| without_colours(&lossy(lines.unfinished()));
        mem::take(&mut self.unfinished).into_iter().map(|(source, lines)| (source, text(lines))).collect()
    }

    /// While a sync or a hold may delay the exit, other messages do not expire its announcement.
    pub(crate) fn add(&mut self, source: Source, text: &str, is_delayed: bool) {
        self.begins_write = true;
        // A write of a binary may be a whole buffer of the C library, so each of its lines counts as a message.
        let is_of_binary = self.is_of_binary;
        for message in text.split_inclusive(|letter| is_of_binary && letter == '\n') {
            self.add_message(source, message, is_delayed);
        }
    }

    fn add_message(&mut self, source: Source, message: &str, is_delayed: bool) {
        let recent = match source {
            Source::Server | Source::Println => &mut self.of_server,
            Source::Client => &mut self.of_client,
            _ => return,
        };
        let is_of_server = source == Source::Server;
        let is_continuation = message.starts_with(char::is_whitespace);
        self.later_messages += usize::from(is_of_server && !is_continuation && !is_delayed);
        if is_of_server && !is_continuation {
            self.last_message.clear();
            self.last_message.push_str(message.lines().next().unwrap_or_default());
        }

        for text in message.lines().filter(|line| !line.trim().is_empty()) {
            let line = Line {
                text: text.chars().take(QUOTED_CHARACTERS).collect(),
                uptime: self.uptime,
                begins_write: mem::take(&mut self.begins_write),
            };
            if is_of_server && self.expected_exits.iter().any(|part| text.contains(part)) {
                self.announcement = Some(line.clone());
                self.later_messages = 0;
            }
            let is_of_panic = !self.panic.is_empty() || thread_panic(&line.text).is_some();
            if is_of_server && is_of_panic && self.panic.len() < KEPT_LINES {
                self.panic.push(line.clone());
            }
            if let Some(lines) = &mut self.lines_of_shutdown {
                *lines += usize::from(is_of_server);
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
        let level = match level_of(line)? {
            Level::Error => "error",
            Level::Warn => "warning",
            _ => return None,
        };
        let problem = kind_of_problem(level, line);
        self.problems.insert(problem.clone()).then_some(Notice::Incremented(Counter::LoggedProblem(problem)))
    }

    /// Returns the line that announces an exit, if it is in one of the last messages.
    pub(crate) fn announcement(&self) -> Option<&str> {
        self.announcement
            .as_ref()
            .filter(|_| self.later_messages < LAST_MESSAGES)
            .map(|line| line.text.trim())
    }

    /// Returns the beginning of the server's last message, unless it has logged none.
    pub(crate) fn last_message(&self) -> Option<String> {
        (!self.last_message.is_empty()).then(|| example(&self.last_message))
    }

    pub(crate) fn ends_with_announcement(&self) -> bool {
        self.later_messages == 0
    }

    /// The process has ended as it should, so it has survived a panic in its last moment too.
    pub(crate) fn survive(&mut self) {
        self.uptime += LAST_MOMENT;
    }

    /// The process has exited as expected, so a panic that has led up to it is a part of that exit.
    pub(crate) fn excuse_panic(&mut self) {
        self.panic.clear();
    }

    /// Returns the panic of a thread, once it is clear that the process does not end with it. `rest` is the time
    /// for which the process will now do nothing by itself.
    pub(crate) fn take_survived_panic(&mut self, rest: Duration) -> Option<CrashInfo> {
        let began = self.panic.first()?.uptime;
        let age = self.uptime - began;
        // Any input may lead to an announced exit, so the rest does not count. Repeating the line gains no time.
        let awaits_exit =
            self.excuses(EXIT_AFTER_PANIC) && age < LAST_MOMENT + time_to_exit(EXIT_AFTER_PANIC);
        if awaits_exit || age + rest < LAST_MOMENT {
            return None;
        }
        let mut lines = mem::take(&mut self.panic);
        // Later lines are from other threads, and would make the signature vary.
        lines.retain(|line| line.uptime == began);
        let printed = Vec::from_iter(lines.iter().map(|line| PrintedLine {
            text: &line.text,
            age: Duration::ZERO,
            begins_write: line.begins_write,
        }));
        let cause = Cause::read(&printed, &Stack::default());
        let mut report = format!("one of its threads panics, and the process continues{}", cause.describe());
        report += "\n  log lines:";
        report.extend(lines.iter().take(LAST_MESSAGES).flat_map(|line| ["\n    ", &line.text]));
        let mut crash = CrashInfo { report, ..CrashInfo::default() };
        // A panic that ends a process usually gives this code, which adds nothing to a signature.
        cause.identify(&Death::Exit(1), &mut crash);
        // The process keeps logging, so only the panic and its place identify it.
        Some(CrashInfo { context: None, ..crash })
    }

    /// Reports the size of the log now and then.
    pub(crate) fn take_notice(&mut self) -> Option<Notice> {
        if self.unreported_bytes < REPORTED_BYTES {
            return None;
        }
        let last = self.of_client.back().into_iter().chain(self.of_server.back()).max_by_key(|it| it.uptime);
        Some(Notice::Printed {
            lines: mem::take(&mut self.unreported_lines),
            bytes: mem::take(&mut self.unreported_bytes),
            last_line: last.map(|line| example(&line.text)).unwrap_or_default(),
        })
    }

    pub(crate) fn excuses(&self, exit: Exit) -> bool {
        let is_recent = |line: &Line| self.uptime - line.uptime < time_to_exit(exit);
        self.announcement().is_some() && self.announcement.as_ref().is_some_and(is_recent)
    }

    /// Completes the report and the signature of an end. An exit may turn out to be a panic.
    pub(crate) fn explain(&self, end: &mut End) {
        let recent = if end.crash.is_of_client { &self.of_client } else { &self.of_server };
        let log = Vec::from_iter(recent.iter().map(|it| PrintedLine {
            text: &it.text,
            age: self.uptime - it.uptime,
            begins_write: it.begins_write,
        }));
        // What a Go service has written to its real standard error follows its log.
        let last_errors = PrintedLine::all_in(end.last_errors.as_deref().unwrap_or_default());
        let output = last_output(&[&log[..], &last_errors].concat(), &end.stack, &end.crash.report);
        end.crash.context.get_or_insert_default();
        if let Some(death) = end.death.take() {
            self.identify(&death, &log, end);
        }
        // Only now is it known whether the exit was a panic.
        end.crash.last_output = Some(LastOutput { is_exit_of_service: end.exit.is_some(), ..output });
        let crash = &mut end.crash;

        if let Some(suspect) = &end.suspect {
            crash
                .report
                .insert_str(crash.report.find('\n').unwrap_or(crash.report.len()), &format!("\n  {suspect}"));
        }
        crash.report.extend(end.notes.iter().flat_map(|note| ["\n  ", note]));
        if !recent.is_empty() && crash.cause != CrashCause::Host {
            let earlier = recent.len().saturating_sub(LAST_MESSAGES);
            // A program that rejects its arguments prints the reason first, and then its usage.
            let exits_at_start = end.exit.is_some() && self.uptime < LAST_MOMENT;
            if exits_at_start && 0 < earlier && recent.len() < KEPT_LINES {
                crash.report += "\n  first log lines:";
                let first = recent.iter().take(earlier.min(FIRST_LINES));
                crash.report.extend(first.flat_map(|line| ["\n    ", &line.text]));
            }
            crash.report += "\n  last log lines:";
            let last = recent.iter().skip(earlier);
            crash.report.extend(last.flat_map(|line| ["\n    ", &line.text]));
        }
    }

    fn identify(&self, death: &Death, log: &[PrintedLine<'_>], end: &mut End) {
        if let Some(last_errors) = end.last_errors.as_deref().map(without_colours) {
            // Unlike that of an interpreter, the stack of a Go service shows where it hangs.
            let lines = if end.stack.functions.is_empty() {
                [log, &PrintedLine::all_in(&last_errors)].concat()
            } else {
                Vec::new()
            };
            return Cause::read(&lines, &end.stack).identify(death, &mut end.crash);
        }
        // After a signal or a hang, the stack says more than what the program has survived.
        let has_stack = end.exit.is_none() && !end.stack.functions.is_empty();
        let survived = log.iter().take_while(|line| has_stack && LAST_MOMENT <= line.age).count();
        let cause = Cause::read(&log[survived..], &end.stack);
        if cause.has_place() && *death != Death::Limit {
            end.crash.report += &cause.describe();
        } else if let Some(error) = cause.line.as_ref().filter(|_| cause.is_error && end.exit.is_some()) {
            end.crash.report += &format!(" after: {error}");
        }

        let shutdown = &log[log.len().saturating_sub(self.lines_of_shutdown.unwrap_or(0))..];
        let fails_in_shutdown = match death {
            Death::Exit(0) => false,
            // A runtime may wait for other threads before it exits with this code.
            Death::Exit(1) => has_uncaught(shutdown),
            // An exception in another thread, such as a shutdown hook, does not change the code.
            _ => {
                shutdown.iter().any(|it| thread_panic(it.text).is_some())
                    && Cause::read(shutdown, &Stack::default()).is_uncaught
            }
        };
        if fails_in_shutdown || end.may_be_panic && cause.is_uncaught {
            end.exit = None;
        }
        // The dynamic linker has ended the program before any of its code has run.
        if end.exit.is_some()
            && log.last().is_some_and(|it| it.text.contains("error while loading shared libraries"))
        {
            end.crash.cause = CrashCause::Unsupported;
            end.crash.report +=
                "\n  a shared library is missing: mount its folder, and set LD_LIBRARY_PATH in `env`";
        }
        cause.identify(death, &mut end.crash);
    }
}
