//! Measures wall-clock time. Test results do not depend on it, except that it limits how far a
//! failure is shrunk.

#![expect(clippy::disallowed_types, reason = "this is the clock of the person who waits")]

use std::time::{Duration, Instant};

#[derive(Clone, Copy, Debug)]
pub(crate) struct Stopwatch(Instant);

impl Stopwatch {
    pub(crate) fn start() -> Self {
        Self(Instant::now())
    }

    pub(crate) fn elapsed(self) -> Duration {
        self.0.elapsed()
    }
}
