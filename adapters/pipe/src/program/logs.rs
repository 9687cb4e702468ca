//! Turns a program's standard error into log lines in the trace.
//!
//! A program prints its logs before it answers, so the lines are attributed to the server and event
//! of that answer. They are collected only while a trace is being recorded, and are not used
//! anywhere else.

use std::mem;

use wavetank_process::logging::{self, Level};

use crate::text::shortened;

/// What a trace names as the source of such a line.
const TARGET: &str = "stderr";

/// The most lines for one answer, and the most characters of each.
const MAX_LINES: usize = 100;
const MAX_CHARACTERS: usize = 500;

/// The most bytes that are kept for one answer.
const MAX_BYTES: usize = 1 << 16;

/// The most bytes that a server logs between its start and its end.
const MAX_BYTES_OF_SERVER: usize = 1 << 20;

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
}

/// The log of one server.
#[derive(Debug, Default)]
pub(crate) struct ServerLog {
    logged_bytes: usize,
}

impl ServerLog {
    pub(crate) fn write(&mut self, printed: &mut Printed) {
        let Printed { bytes, is_cut } = mem::take(printed);
        if MAX_BYTES_OF_SERVER < self.logged_bytes {
            return;
        }
        let log = |line: &str| logging::write(Level::Info, TARGET, line);
        let text = String::from_utf8_lossy(&bytes);
        let mut lines = text.lines().filter(|line| !line.trim().is_empty());
        for line in lines.by_ref().take(MAX_LINES) {
            // A terminal would obey a tab, so a trace would show it as `\t`.
            let line = shortened(line.trim_end(), MAX_CHARACTERS).replace('\t', "  ");
            self.logged_bytes += line.len();
            log(&line);
        }
        if MAX_BYTES_OF_SERVER < self.logged_bytes {
            log("(further output is omitted until this server restarts)");
        } else if is_cut || lines.next().is_some() {
            log("(further output for this event is omitted)");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn logged(log: &mut ServerLog, text: &str) -> Vec<String> {
        let mut printed = Printed::default();
        printed.add(text.as_bytes());
        logging::collect(|| log.write(&mut printed)).1.into_iter().map(|line| line.message).collect()
    }

    #[test]
    fn lines_are_capped_in_length_in_number_and_in_sum() {
        let log = &mut ServerLog::default();
        assert_eq!(logged(log, "one\n\ntwo"), ["one", "two"]);
        let many = logged(log, &format!("{}\n", "x".repeat(600)).repeat(101));
        assert_eq!(many[0].chars().count(), MAX_CHARACTERS + 1);
        assert_eq!(many[MAX_LINES..], ["(further lines of this event are left out)"]);
        let full = format!("{}\n", "x".repeat(500)).repeat(100);
        let last = (0..30).flat_map(|_| logged(log, &full)).last().unwrap();
        assert_eq!(last, "(further lines are left out until this server restarts)");
        assert_eq!(logged(log, "more"), [""; 0]);
    }
}
