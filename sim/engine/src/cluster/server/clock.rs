//! The clock of a server, which a fault can skew and a recording can set.

use std::mem;

use wavetank_process::LocalTime;

use crate::{
    cluster::action::{Impossible, possible},
    environment::{
        clock::Clock,
        time::{Span, Time},
    },
};

#[derive(Clone, Copy)]
pub struct ServerClock {
    clock: Clock,
    /// Whether a fault has changed it.
    is_skewed: bool,
    /// Its reading at the last [recorded](crate::cluster::Entry) action on this server.
    recorded: LocalTime,
}

impl ServerClock {
    pub(super) fn new(drift_ppm: i64) -> Self {
        Self { clock: Clock::drifting(drift_ppm), is_skewed: false, recorded: LocalTime(0) }
    }

    pub fn read(&self, now: Time) -> LocalTime {
        self.clock.read(now)
    }

    /// The virtual time at which it has this reading.
    pub(super) fn when(&self, reading: LocalTime) -> Time {
        self.clock.when(reading)
    }

    pub(crate) fn drift_ppm(&self) -> i64 {
        self.clock.drift_ppm()
    }

    /// Whether it differs from virtual time by a tick or more.
    pub(crate) fn is_off(&self, now: Time, tick: Span) -> bool {
        tick.0 <= self.read(now).0.abs_diff(now.0)
    }

    /// Its reading, if a fault has made that wrong. Ordinary drift is not worth showing.
    pub(super) fn skewed_reading(&self, now: Time, tick: Span) -> Option<Time> {
        (self.is_skewed && self.is_off(now, tick)).then(|| Time(self.read(now).0))
    }

    /// Moves the clock forward and changes its rate.
    pub(super) fn skew(&mut self, now: Time, forward: Span, ppm: i64) -> Result<(), Impossible> {
        possible(Clock::runs_with(ppm), Impossible::NoSuchClock)?;
        possible(forward != Span::ZERO || ppm != self.drift_ppm(), Impossible::ClockRunsSo)?;
        self.clock = self.clock.skewed(now, forward, ppm);
        self.is_skewed = true;
        Ok(())
    }

    pub(crate) fn recorded(&self) -> LocalTime {
        self.recorded
    }

    /// Records the reading, and returns the nanoseconds since the last recorded one.
    pub(crate) fn record(&mut self, now: Time) -> u64 {
        let reading = self.read(now);
        reading.0 - mem::replace(&mut self.recorded, reading).0
    }

    /// Sets the clock to `by` nanoseconds after the last recorded reading, or to a later `deadline`. Returns the
    /// new virtual time: `now`, or what this clock shows if that is later.
    pub(crate) fn replay(&mut self, now: Time, by: u64, deadline: Option<LocalTime>) -> Time {
        self.recorded = self.recorded.after(by).max(deadline.unwrap_or_default());
        let then = now.max(Time(self.recorded.0));
        self.hold(then);
        then
    }

    /// Keeps the clock at its last recorded reading, whatever time has passed on other servers.
    pub(crate) fn hold(&mut self, now: Time) {
        self.clock = self.clock.showing(now, self.recorded);
    }

    pub(crate) fn is_held(&self, now: Time) -> bool {
        self.clock == self.clock.showing(now, self.recorded)
    }
}
