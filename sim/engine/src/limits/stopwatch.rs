//! Wall-clock time. This is the only module that reads a real clock.
//!
//! It is used for progress reports, for benchmarks, and to put a time limit on work whose partial
//! results are still useful. Simulations never use it.

#![expect(clippy::disallowed_types, reason = "how long work takes is measured on the wall clock")]

use std::{
    sync::OnceLock,
    time::{Duration, Instant},
};

use crate::limits::cutoff::Cutoff;

/// Measures elapsed wall-clock time.
#[derive(Debug)]
pub struct Stopwatch {
    started: Instant,
}

impl Stopwatch {
    /// Starts a new stopwatch.
    pub fn start() -> Self {
        Self { started: Instant::now() }
    }

    /// Returns the time elapsed since the stopwatch was started.
    pub fn elapsed(&self) -> Duration {
        self.started.elapsed()
    }
}

impl Cutoff {
    /// Creates a cutoff that becomes due once the given time has elapsed.
    pub fn after(time: Duration) -> Self {
        let stopwatch = Stopwatch::start();
        Self::when(move || time <= stopwatch.elapsed())
    }

    /// Returns a cutoff that becomes due `time` after it first observes that this one is due.
    #[must_use]
    pub fn delayed(&self, time: Duration) -> Self {
        let first = self.clone();
        let since = OnceLock::new();
        Self::when(move || first.is_due() && time <= since.get_or_init(Stopwatch::start).elapsed())
    }
}
