//! Judges and explains the end of a service by what it has printed last.

use std::{collections::VecDeque, time::Duration};

use wavetank_process::CrashCause;

use crate::{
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
            recent.push_back(line);
        }
        recent.drain(..recent.len().saturating_sub(KEPT_LINES));
    }

    /// Returns the line that announces an exit, if it is in one of the last messages.
    pub(crate) fn announcement(&self) -> Option<&str> {
        self.announcement
            .as_ref()
            .filter(|_| self.later_messages < LAST_MESSAGES)
            .map(|line| line.text.trim())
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
        let recent = if end.is_of_client { &self.of_client } else { &self.of_server };
        let last_moment = recent.iter().filter(|line| self.uptime - line.uptime < LAST_MOMENT);
        let last_moment = Vec::from_iter(last_moment.map(|line| line.text.as_str()));
        let crash = &mut end.crash;

        let panic = wavetank_pipe::crash_in(&(last_moment.join("\n") + "\n"), &crash.report);
        if let Some(panic) = panic.filter(|panic| end.may_be_panic && panic.place.is_some()) {
            *crash = panic;
            end.exit = None;
        } else if end.exit.is_some() && crash.error.is_empty() {
            // The last line is often the same for every fatal error.
            let cause = last_moment.into_iter().find(|line| ERROR_LEVELS.iter().any(|it| line.contains(it)));
            let last = recent.back().map_or(&crash.report, |line| &line.text);
            crash.error = cause.unwrap_or(last).to_owned();
            crash.report.extend(cause.map(|cause| format!(" after: {cause}")));
        }

        crash.report.extend(end.notes.iter().flat_map(|note| ["\n  ", note]));
        if !recent.is_empty() && crash.cause != CrashCause::Host {
            crash.report += "\n  last log lines:";
            let last = recent.iter().skip(recent.len().saturating_sub(LAST_MESSAGES));
            crash.report.extend(last.flat_map(|line| ["\n    ", &line.text]));
        }
    }
}
