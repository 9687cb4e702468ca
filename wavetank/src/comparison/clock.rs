//! The clock of a shadow, which makes its timer fire together with that of the old build.
//!
//! With a common clock, a longer timeout would show as a missing election, and end the comparison of that process. So
//! this clock jumps ahead to a later deadline, and stands still before an earlier one.
//!
//! Invariant: it never goes back.

use wavetank_process::LocalTime;

use super::change::{Area, Effect};

/// The deadlines of the old and the new build, in nanoseconds on the old build's clock.
type Deadlines = [Option<i128>; 2];

pub(super) struct ShadowClock {
    tick: i128,
    /// How far it is ahead of the old build's clock.
    lead: i128,
    reading: i128,
    deadlines: Deadlines,
    /// Whether it has ever jumped or stood still.
    pub(super) is_adjusted: bool,
    /// Whether the old build has never asked for more than one tick, so that its real timeouts are unknown.
    pub(super) is_polled: bool,
}

/// A timer that the builds have set differently.
pub(super) struct TimerChange {
    pub(super) effect: Effect,
    /// The time until each timer fires, in hundredths of a tick.
    left: [Option<i128>; 2],
}

impl ShadowClock {
    pub(super) fn new(tick: u64) -> Self {
        Self {
            tick: tick.max(1).into(),
            lead: 0,
            reading: 0,
            deadlines: [None; 2],
            is_adjusted: false,
            is_polled: true,
        }
    }

    /// Returns the time at which the shadow gets the input that the old build gets `now`.
    pub(super) fn read(&mut self, now: LocalTime) -> LocalTime {
        let now = i128::from(now.0);
        let [old, new] = self.deadlines;
        let jump = match (old, new) {
            (Some(old), Some(new)) if old <= now => new - old,
            // Whole ticks, so that both builds continue to tick at the same times.
            (_, Some(new)) if new <= now => -((now - new) / self.tick + 1) * self.tick,
            _ => 0,
        };
        self.lead += jump;
        self.deadlines[1] = new.map(|new| new - jump);
        self.is_adjusted |= jump != 0;
        self.reading = self.reading.max(now + self.lead);
        LocalTime(u64::try_from(self.reading).unwrap_or(u64::MAX))
    }

    /// Notes the deadlines after an input. Returns their difference, if this input has caused it.
    pub(super) fn set(&mut self, now: LocalTime, [old, new]: [Option<LocalTime>; 2]) -> Option<TimerChange> {
        let now = i128::from(now.0);
        let old = old.map(|deadline| i128::from(deadline.0));
        let new = new.map(|deadline| i128::from(deadline.0) - self.lead);
        self.is_polled &= old.is_none_or(|old| old <= now + self.tick);
        let [old_before, new_before] = std::mem::replace(&mut self.deadlines, [old, new]);
        if old == new || [old, new] == [old_before, new_before] {
            return None;
        }
        let is_one_kept = old == old_before || new == new_before;
        let words = match (old, new) {
            (_, None) => "no longer has a timer",
            (None, _) => "now has a timer",
            // A deadline that stays may have been left alone, or set to the same time again.
            _ if is_one_kept && new < old => "times out sooner",
            _ if is_one_kept => "times out later",
            _ if new < old => "sets a shorter timer",
            _ => "sets a longer timer",
        };
        let left = [old, new].map(|deadline| Some((deadline? - now).max(0) * 100 / self.tick));
        Some(TimerChange { effect: Effect::new(Area::Timer, words), left })
    }
}

impl TimerChange {
    pub(super) fn sides(&self) -> [Vec<String>; 2] {
        self.left.map(|left| match left {
            Some(left) => vec![format!("times out in {}.{:02} ticks", left / 100, left % 100)],
            None => vec!["has no timer".to_owned()],
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A clock with ticks of 10, whose builds have set these deadlines at time 0.
    fn with_deadlines(old: u64, new: u64) -> (ShadowClock, String) {
        let mut clock = ShadowClock::new(10);
        let change = clock.set(LocalTime(0), [Some(LocalTime(old)), Some(LocalTime(new))]).unwrap();
        (clock, change.effect.words)
    }

    #[test]
    fn a_later_timer_fires_with_that_of_the_old_build() {
        let (mut clock, words) = with_deadlines(100, 130);
        assert_eq!(words, "sets a longer timer");
        assert_eq!(clock.read(LocalTime(99)), LocalTime(99));
        assert_eq!(clock.read(LocalTime(100)), LocalTime(130));
        assert!(clock.set(LocalTime(100), [Some(LocalTime(200)), Some(LocalTime(230))]).is_none());
    }

    #[test]
    fn a_deadline_that_stays_is_not_said_to_lack_a_reset() {
        let (mut clock, _) = with_deadlines(100, 130);
        let change = clock.set(LocalTime(10), [Some(LocalTime(110)), Some(LocalTime(130))]).unwrap();
        assert_eq!(change.effect.words, "times out later");
    }

    #[test]
    fn an_earlier_timer_waits_for_that_of_the_old_build() {
        let (mut clock, words) = with_deadlines(100, 70);
        assert_eq!(words, "sets a shorter timer");
        assert_eq!(clock.read(LocalTime(68)), LocalTime(68));
        assert_eq!(clock.read(LocalTime(85)), LocalTime(68));
        assert!(clock.set(LocalTime(85), [Some(LocalTime(100)), Some(LocalTime(70))]).is_none());
        assert_eq!(clock.read(LocalTime(100)), LocalTime(70));
    }
}
