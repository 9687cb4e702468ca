//! Limits how much of a process's log output goes into a trace.
//!
//! A library that logs at the level `TRACE` writes hundreds of megabytes in one run. The limits never
//! affect the run itself.

use std::{env, sync::LazyLock};

use wavetank_process::{
    log_line::shortened,
    logging::{Level, Line},
};

/// The environment variable that removes the limits if it is `all`.
const VARIABLE: &str = "WAVETANK_LOGS";

/// The maximum number of log lines per event, and of characters per line.
const MAX_LINES: usize = 100;
pub(super) const MAX_CHARACTERS: usize = 500;

/// A service gets longer lines, because it often logs JSON with the cause of an error at the end.
pub(super) const MAX_SERVICE_CHARACTERS: usize = 4_000;

/// The most bytes that a process logs between its start and its end.
const MAX_BYTES: usize = 1 << 20;

static IS_UNLIMITED: LazyLock<bool> =
    LazyLock::new(|| env::var_os(VARIABLE).is_some_and(|value| value == "all"));

/// How much one process has logged.
#[derive(Clone, Debug, Default)]
pub(super) struct LogLimit {
    logged_bytes: usize,
}

impl LogLimit {
    /// Returns the part of one input's log lines that the trace keeps, and a note if any are omitted.
    pub(super) fn apply(&mut self, mut lines: Vec<Line>, most_characters: usize) -> Vec<Line> {
        if lines.is_empty() || *IS_UNLIMITED {
            return lines;
        }
        if MAX_BYTES < self.logged_bytes {
            return Vec::new();
        }
        let has_too_many = MAX_LINES < lines.len();
        lines.truncate(MAX_LINES);
        for Line { message, .. } in &mut lines {
            *message = shortened(message, most_characters);
            self.logged_bytes += message.len();
        }
        if MAX_BYTES < self.logged_bytes {
            lines.push(note("until this server restarts"));
        } else if has_too_many {
            lines.push(note("for this event"));
        }
        lines
    }
}

fn note(extent: &str) -> Line {
    let message = format!("(further output is omitted {extent}; set {VARIABLE}=all to see all of it)");
    Line { level: Level::Info, target: "wavetank".to_owned(), message }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kept(limit: &mut LogLimit, lines: usize, characters: usize) -> Vec<String> {
        let line = Line { level: Level::Trace, target: "raft".to_owned(), message: "x".repeat(characters) };
        limit.apply(vec![line; lines], MAX_CHARACTERS).into_iter().map(|line| line.message).collect()
    }

    #[test]
    fn lines_are_capped_in_length_in_number_and_in_sum() {
        let limit = &mut LogLimit::default();
        assert_eq!(kept(limit, 2, 1), ["x", "x"]);
        let many = kept(limit, 101, 600);
        assert_eq!(many[0].chars().count(), MAX_CHARACTERS + 1);
        assert_eq!(many[MAX_LINES..], [note("for this event").message]);
        let last = (0..30).flat_map(|_| kept(limit, 100, 500)).last().unwrap();
        assert_eq!(last, note("until this server restarts").message);
        assert_eq!(kept(limit, 1, 1), [""; 0]);
    }
}
