//! Per-server clocks. Each clock runs at its own rate and is never compared with another.

use wavetank_process::LocalTime;

use crate::environment::time::{Span, Time, scale};

const MILLION: u64 = 1_000_000;

/// A server's clock, which maps virtual time to the server's local time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Clock {
    /// When the clock began to run at its present rate.
    since: Time,
    /// What the clock read at the moment `since`.
    then: LocalTime,
    /// How many nanoseconds the clock advances in a million nanoseconds of virtual time.
    rate: u64,
}

impl Clock {
    /// Creates a clock that runs fast by the given number of parts per million, or slow if the
    /// number is negative.
    ///
    /// # Panics
    /// Panics if the clock would stop or run backwards.
    pub fn drifting(parts_per_million: i64) -> Self {
        Self { since: Time::ZERO, then: LocalTime(0), rate: rate(parts_per_million) }
    }

    /// Returns a copy of this clock that jumps forward at `now` and runs at a new rate from then
    /// on.
    ///
    /// # Panics
    /// Panics if the clock would stop or run backwards.
    #[must_use]
    pub fn skewed(self, now: Time, forward: Span, parts_per_million: i64) -> Self {
        let then = LocalTime(self.read(now).0.saturating_add(forward.0));
        Self { since: now, then, rate: rate(parts_per_million) }
    }

    /// Returns a copy of this clock that reads `then` at `now`.
    #[must_use]
    pub fn showing(self, now: Time, then: LocalTime) -> Self {
        Self { since: now, then, ..self }
    }

    /// Returns `true` if the given drift is valid. A clock must not stop, and can run at most twice
    /// as fast as virtual time.
    pub fn runs_with(parts_per_million: i64) -> bool {
        (-999_999..=1_000_000).contains(&parts_per_million)
    }

    /// Returns the clock's drift in parts per million. A negative value means that the clock runs
    /// slow.
    pub fn drift_ppm(self) -> i64 {
        i64::try_from(self.rate).unwrap_or(i64::MAX) - 1_000_000
    }

    /// Returns the clock's reading at `now`.
    pub fn read(self, now: Time) -> LocalTime {
        let passed = scale(now.0.saturating_sub(self.since.0), self.rate, MILLION);
        LocalTime(self.then.0.saturating_add(passed))
    }

    /// Returns the earliest virtual time at which the clock reads at least `local`, assuming that
    /// its rate does not change.
    pub fn when(self, local: LocalTime) -> Time {
        let ahead = local.0.saturating_sub(self.then.0);
        let passes = scale(ahead, MILLION, self.rate);
        // The remainder is smaller than `rate`, so the lowest 64 bits of both products show whether
        // there is one.
        let is_rounded = passes.wrapping_mul(self.rate) != ahead.wrapping_mul(MILLION);
        Time(self.since.0.saturating_add(passes).saturating_add(u64::from(is_rounded)))
    }
}

/// How many nanoseconds a clock advances in a million nanoseconds of virtual time.
fn rate(parts_per_million: i64) -> u64 {
    let rate = 1_000_000_i64.saturating_add(parts_per_million);
    assert!(0 < rate, "a clock cannot run slow by {} parts per million", -parts_per_million);
    rate.unsigned_abs()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_moment_found_by_a_reading_is_the_first_with_that_reading() {
        for drift in [-500_000, -100, 0, 1, 333, 50_000] {
            let clock = Clock::drifting(drift);
            for local in [0, 1, 7, 10_000_000, 123_456_789_012] {
                let moment = clock.when(LocalTime(local));
                assert!(LocalTime(local) <= clock.read(moment), "drift {drift}, local {local}");
                if let Some(before) = moment.0.checked_sub(1) {
                    assert!(clock.read(Time(before)) < LocalTime(local), "drift {drift}, local {local}");
                }
            }
        }
    }

    #[test]
    fn a_fast_clock_reads_more() {
        let second = Time(1_000_000_000);
        assert_eq!(Clock::drifting(50_000).read(second), LocalTime(1_050_000_000));
        assert_eq!(Clock::drifting(0).read(second), LocalTime(1_000_000_000));
    }

    #[test]
    fn a_clock_goes_on_from_where_it_is_skewed() {
        let clock = Clock::drifting(0).skewed(Time(1_000_000), Span(500), 100_000);
        assert_eq!(clock.read(Time(1_000_000)), LocalTime(1_000_500));
        assert_eq!(clock.read(Time(2_000_000)), LocalTime(2_100_500));
        assert_eq!((clock.when(LocalTime(2_100_500)), clock.drift_ppm()), (Time(2_000_000), 100_000));
        assert_eq!(clock.when(LocalTime(7)), Time(1_000_000), "that has been read before");
        let slow = clock.skewed(Time(2_000_000), Span::ZERO, -500_000);
        assert_eq!(slow.read(Time(2_000_010)), LocalTime(2_100_505));
        assert_eq!(slow.when(LocalTime(2_100_505)), Time(2_000_010));
    }
}
