//! Prints the warnings, notes and progress of a test.
//!
//! Test runners capture `println!` and `eprintln!`, and show their output only if the test fails. They do
//! not capture direct writes, so the harness uses those unless it is quiet.

use std::{
    io::{self, Write as _},
    time::Duration,
};

use wavetank_sim::{failure::shrink::Progress, limits::stopwatch::Stopwatch};

use super::{Harness, directions::SHRINK};
use crate::report::Line;

/// The time between two lines of progress.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

/// Shows the progress of long work, in a line from time to time.
pub(super) struct Pace<'h> {
    harness: &'h Harness,
    since_line: Stopwatch,
}

impl<'h> Pace<'h> {
    pub(super) fn of(harness: &'h Harness) -> Self {
        Self { harness, since_line: Stopwatch::start() }
    }

    /// Prints the progress after the name of the implementation, if a line is due.
    pub(super) fn show(&mut self, progress: std::fmt::Arguments<'_>) {
        if PROGRESS_INTERVAL <= self.since_line.elapsed() {
            self.since_line = Stopwatch::start();
            self.harness.announce(&format!("{}{progress}", self.harness.tested.name()));
        }
    }

    pub(super) fn show_shrinking(&mut self, check: &str, Progress { runs, left, .. }: Progress<'_>) {
        self.show(format_args!(
            " violates {check}; shrunk to {left} steps after {runs} runs. {SHRINK}=SECONDS limits or extends this"
        ));
    }
}

impl Harness {
    /// Shows warnings, notes, progress and the exam's table only if the test fails, or with
    /// `--nocapture`. Use this for a test whose warnings are expected.
    pub fn quiet(mut self) -> Self {
        self.is_quiet = true;
        self
    }

    /// Prints a note to standard error.
    pub(super) fn announce(&self, text: &str) {
        if self.is_quiet {
            eprintln!("{text}");
        } else {
            _ = writeln!(io::stderr(), "{text}");
        }
    }

    pub(super) fn announce_lines(&self, lines: &[Line]) {
        if !lines.is_empty() {
            // In one write, since other tests print at the same time.
            self.announce(&lines.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"));
        }
    }

    /// Prints a result to standard output.
    pub(super) fn print_result(&self, text: &str) {
        if self.is_quiet {
            println!("{text}");
        } else {
            _ = writeln!(io::stdout(), "{text}");
        }
    }
}
