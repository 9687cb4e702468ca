//! Turns a program's standard error into log lines in the trace.
//!
//! A program prints its logs before it answers, so the lines are attributed to the server and event
//! of that answer. They are collected only while a trace is being recorded.

use std::mem;

use wavetank_process::logging::{self, Level};

/// What a trace names as the source of such a line.
const TARGET: &str = "stderr";

/// The most bytes that are kept for one answer. The simulator has limits of its own, which a user can lift.
const MAX_BYTES: usize = 1 << 20;

/// What a program has printed since its last answer.
#[derive(Debug, Default)]
pub(crate) struct Printed {
    bytes: Vec<u8>,
    is_cut: bool,
}

impl Printed {
    pub(super) fn add(&mut self, bytes: &[u8]) {
        let room = MAX_BYTES - self.bytes.len();
        self.bytes.extend(&bytes[..bytes.len().min(room)]);
        self.is_cut |= room < bytes.len();
    }

    pub(super) fn take(&mut self) -> Vec<u8> {
        mem::take(self).bytes
    }

    /// Moves the lines to the log of the current event.
    pub(crate) fn log(&mut self) {
        let Self { bytes, is_cut } = mem::take(self);
        let log = |line: &str| logging::write(Level::Info, TARGET, line);
        for line in String::from_utf8_lossy(&bytes).lines().filter(|line| !line.trim().is_empty()) {
            // A terminal would obey a tab, so a trace would show it as `\t`.
            log(&line.trim_end().replace('\t', "  "));
        }
        if is_cut {
            log("(further output for this event is omitted)");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn logged(text: &str) -> Vec<String> {
        let mut printed = Printed::default();
        printed.add(text.as_bytes());
        logging::collect(|| printed.log()).1.into_iter().map(|line| line.message).collect()
    }

    #[test]
    fn the_output_for_one_answer_is_split_into_lines_and_capped() {
        assert_eq!(logged("one\n\n\ttwo"), ["one", "  two"]);
        let cut = logged(&"x".repeat(MAX_BYTES + 1));
        assert_eq!((cut[0].len(), &*cut[1]), (MAX_BYTES, "(further output for this event is omitted)"));
    }
}
