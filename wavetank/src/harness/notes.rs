//! Prints the warnings, notes and progress of a test.
//!
//! Test runners capture `println!` and `eprintln!`, and show their output only if the test fails. They do
//! not capture direct writes, so the harness uses those unless it is quiet.

use std::io::{self, Write as _};

use super::Harness;
use crate::report::Line;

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
