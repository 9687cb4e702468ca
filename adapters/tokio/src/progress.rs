//! Shows the progress of a slow run.
//!
//! A test only reports its progress after a batch of seeds. With a slow store that takes minutes, and
//! the test would seem to hang.
//!
//! Invariant: the real time only decides what is printed.

#![expect(clippy::disallowed_types, reason = "progress is measured in real time")]

use std::{
    io::{self, Write as _},
    sync::Mutex,
    time::{Duration, Instant},
};

use wavetank_process::{LocalTime, raft_core::NodeId};

use crate::system::lock;

/// A run is slow if one of its processes exists for this long. Usually the whole run takes under a second.
const SLOW: Duration = Duration::from_secs(5);

/// The time between two lines, for all runs together.
const INTERVAL: Duration = Duration::from_secs(10);

static LAST_LINE: Mutex<Option<Instant>> = Mutex::new(None);

/// The progress of one process. Only the simulator's thread may use it, since others have no real clock.
pub(crate) struct Progress {
    booted: Instant,
}

impl Progress {
    pub(crate) fn start() -> Self {
        Self { booted: Instant::now() }
    }

    /// Prints a line if one is due.
    pub(crate) fn show(&self, name: &str, server: NodeId, clock: LocalTime) {
        if self.take_turn(Instant::now(), &LAST_LINE) {
            let simulated = Duration::from_nanos(clock.0);
            let line = format!(
                "{name}: a slow run is in progress: {server} has reached {simulated:.1?} of simulated time\n"
            );
            // Test runners capture `eprintln!`, but not this.
            _ = io::stderr().write_all(line.as_bytes());
        }
    }

    /// Returns whether a line is due, and if so, records it as printed.
    fn take_turn(&self, now: Instant, last_line: &Mutex<Option<Instant>>) -> bool {
        if now - self.booted < SLOW {
            return false;
        }
        let mut last_line = lock(last_line);
        let is_due = last_line.is_none_or(|last| INTERVAL <= now - last);
        if is_due {
            *last_line = Some(now);
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_slow_run_prints_and_only_at_intervals() {
        let progress = Progress::start();
        let last_line = Mutex::new(None);
        let prints =
            |second: &u64| progress.take_turn(progress.booted + Duration::from_secs(*second), &last_line);
        assert_eq!((0..30).filter(prints).collect::<Vec<_>>(), [5, 15, 25]);
    }
}
