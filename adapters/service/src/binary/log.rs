//! What a program prints, and how its end is described.

use std::collections::VecDeque;

use wavetank_loader::protocol::{Ending, Function};
use wavetank_process::{CrashCause, CrashInfo};

use crate::{
    running::{Ended, QUOTED_CHARACTERS, ended},
    start::MAX_MEMORY,
};

/// Enough for the stack that a panic prints.
const KEPT_LINES: usize = 400;

/// The lines that a report quotes, and among which an exit must have been announced.
const LAST_LINES: usize = 5;
const SHOWN_FRAMES: usize = 16;

/// A longer line is split.
const MAX_LINE_BYTES: usize = 1 << 26;

/// The exit codes of Go and Rust after a panic.
const PANIC_CODES: [u8; 2] = [2, 101];
const SIGABRT: u8 = 6;

const ERROR_LEVELS: [&str; 2] = ["ERROR", "FATAL"];

/// In nanoseconds. The program has survived an older panic or error.
const LAST_MOMENT: u64 = 100_000_000;

/// Joins the pieces in which programs write.
#[derive(Default)]
pub(super) struct Lines(Vec<u8>);

impl Lines {
    /// Returns the lines that these bytes complete.
    pub(super) fn complete(&mut self, bytes: &[u8]) -> String {
        let unfinished = bytes.iter().rev().position(|byte| *byte == b'\n');
        self.0.extend_from_slice(bytes);
        let end = match unfinished {
            Some(length) => self.0.len() - length,
            None if MAX_LINE_BYTES < self.0.len() => self.0.len(),
            None => return String::new(),
        };
        String::from_utf8_lossy(self.0.drain(..end).as_slice()).into_owned()
    }
}

#[derive(Default)]
pub(super) struct Log {
    lines: Lines,
    /// That of the last addition, which a program also makes when it ends.
    uptime: u64,
    /// Each with the program's uptime.
    recent: VecDeque<(String, u64)>,
}

/// Removes the sequences that colour a terminal. Many servers print them even into a pipe.
fn without_colours(text: &str) -> String {
    let mut parts = text.split("\x1b[");
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        plain += part
            .trim_start_matches(|it: char| it.is_ascii_digit() || it == ';')
            .strip_prefix('m')
            .unwrap_or(part);
    }
    plain
}

impl Log {
    /// Returns the lines that these bytes complete.
    pub(super) fn add(&mut self, bytes: &[u8], uptime: u64) -> String {
        self.uptime = uptime;
        let text = without_colours(&self.lines.complete(bytes));
        for line in text.lines().filter(|line| !line.trim().is_empty()) {
            if self.recent.len() == KEPT_LINES {
                self.recent.pop_front();
            }
            self.recent.push_back((line.chars().take(QUOTED_CHARACTERS).collect(), uptime));
        }
        text
    }

    /// Returns the last line with one of these parts, if it is recent. Indented lines continue a message.
    pub(super) fn announcement(&self, parts: &[String]) -> Option<&(String, u64)> {
        let mut messages = 0;
        let mut last = self.recent.iter().rev().take_while(|(line, _)| {
            let is_recent = messages < LAST_LINES;
            messages += usize::from(!line.starts_with(char::is_whitespace));
            is_recent
        });
        last.find(|(line, _)| parts.iter().any(|part| line.contains(part)))
    }

    /// Describes the end of a program. It has a place only if it has crashed.
    pub(super) fn crash(&self, program: &str, ending: &Ending, stack: &[Function]) -> Ended {
        let mut crash = match ending {
            Ending::Exited(code) => {
                let report = format!("{program} exited with the code {code}");
                let last = self.recent.back().map(|(line, _)| line);
                // The last line is often the same for every fatal error.
                let cause =
                    self.last_moment().find(|line| ERROR_LEVELS.iter().any(|level| line.contains(level)));
                let error = cause.or(last).unwrap_or(&report).clone();
                let panic = self.panic(&report).filter(|_| PANIC_CODES.contains(code));
                let report = cause.map_or_else(|| report.clone(), |cause| format!("{report} after: {cause}"));
                Box::new(panic.unwrap_or(CrashInfo { report, error, ..CrashInfo::default() }))
            }
            Ending::Killed(number, name) => {
                let report = format!("{program} was killed by {name}");
                let mut own =
                    stack.iter().filter(|function| function.is_own).map(|function| function.name.clone());
                let panic = self.panic(&report).filter(|_| *number == SIGABRT);
                let place = own.next();
                // An address differs between builds, so it would be of no use in a file of known failures.
                let caller = own.next().filter(|name| !name.starts_with("0x"));
                Box::new(panic.unwrap_or(CrashInfo {
                    report,
                    place,
                    caller,
                    error: name.clone(),
                    ..CrashInfo::default()
                }))
            }
            Ending::Unsupported(what) => ended(CrashCause::Unsupported, format!("{program} uses {what}")),
            Ending::NotRun(reason) => return ended(CrashCause::Host, reason.clone()),
            Ending::OutOfMemory => ended(
                CrashCause::OutOfMemory,
                format!(
                    "{program} is out of memory\n  a process may use {} MiB. Set WAVETANK_SERVICE_MIB to raise the limit",
                    *MAX_MEMORY >> 20
                ),
            ),
            Ending::Hung => {
                let report = format!(
                    "{program} seems to spin for ever: it keeps computing, and threads switch only at system calls\n  if it \
                     is just slow, set WAVETANK_ANSWER_SECONDS to raise the timeout"
                );
                Box::new(CrashInfo { report, has_hung: true, ..CrashInfo::default() })
            }
        };
        if !matches!(ending, Ending::Exited(_)) {
            crash.report += "\n  stack, innermost first:";
            for function in stack.iter().take(SHOWN_FRAMES) {
                crash.report.extend(["\n    ", &function.name]);
            }
        }
        if !self.recent.is_empty() {
            crash.report += "\n  last log lines:";
            for (line, _) in self.recent.iter().skip(self.recent.len().saturating_sub(LAST_LINES)) {
                crash.report.extend(["\n    ", line]);
            }
        }
        crash
    }

    fn last_moment(&self) -> impl Iterator<Item = &String> {
        self.recent.iter().filter(|(_, uptime)| self.uptime - uptime < LAST_MOMENT).map(|(line, _)| line)
    }

    /// The panic that a runtime has printed, if there is one.
    fn panic(&self, what: &str) -> Option<CrashInfo> {
        let printed = self.last_moment().fold(String::new(), |text, line| text + line + "\n");
        wavetank_pipe::crash_in(&printed, what).filter(|crash| crash.place.is_some())
    }
}
