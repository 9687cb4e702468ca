//! Limits how long shrinking runs.
//!
//! By default, the limit is a fixed work budget, so a busy machine produces the same report as an
//! idle one. Users can set a time limit instead.

use std::{
    sync::{Arc, OnceLock},
    time::Duration,
};

use wavetank_sim::{
    checking::checks::Violation,
    cluster::implementation::Implementation,
    failure::shrink::Work,
    limits::{cutoff::Cutoff, stopwatch::Stopwatch},
};

/// The usual [work](Work::Events) for a failure that is reported in full.
const USUAL_EVENTS: u64 = 1_200_000;

/// The usual work for a failure that is only listed, and for a warning.
const MINOR_EVENTS: u64 = USUAL_EVENTS / 24;

/// The time to suggest if the usual work was not enough.
const LONGER_THAN_USUAL: Duration = Duration::from_secs(600);

/// The result is played twice to describe it. Each time may take as long as the search needed to begin.
const PLAYS_TO_DESCRIBE: u32 = 2;

/// At most this part of the time is kept for that.
const MAX_SHARE_TO_DESCRIBE: u32 = 3;

/// How much shrinking a user has asked for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Effort {
    #[default]
    Usual,
    /// As much as this time allows.
    For(Duration),
}

impl Effort {
    pub(crate) fn of(time: Option<Duration>) -> Self {
        time.map_or(Self::Usual, Self::For)
    }

    /// The time limit, if the user has set one.
    pub(crate) fn time(self) -> Option<Duration> {
        match self {
            Self::Usual => None,
            Self::For(time) => Some(time),
        }
    }

    pub(crate) fn is_none(self) -> bool {
        self.time() == Some(Duration::ZERO)
    }

    /// The time to suggest if this effort was not enough.
    pub(crate) fn longer(self) -> Duration {
        match self {
            Self::Usual => LONGER_THAN_USUAL,
            Self::For(time) => time.max(Duration::from_secs(5)).saturating_mul(12),
        }
    }

    /// The effort that is left after this time.
    pub(crate) fn after(self, spent: Duration) -> Self {
        Self::of(self.time().map(|time| time.saturating_sub(spent)))
    }

    /// The effort for one of this many failures. Only a time is shared.
    pub(crate) fn share(self, failures: usize) -> Self {
        let shares = u32::try_from(failures.max(1)).unwrap_or(u32::MAX);
        Self::of(self.time().map(|time| time / shares))
    }

    /// The limit for a failure that is reported in full, from now on, and not after a cutoff.
    pub(crate) fn limit(self, cutoff: &Cutoff) -> Limit {
        self.limit_with(USUAL_EVENTS, cutoff)
    }

    /// The same for a failure that is only listed, or for a warning.
    pub(crate) fn minor_limit(self, cutoff: &Cutoff) -> Limit {
        self.limit_with(MINOR_EVENTS, cutoff)
    }

    fn limit_with(self, usual_events: u64, cutoff: &Cutoff) -> Limit {
        let Self::For(time) = self else { return Limit::until(Work::Events(usual_events), cutoff) };
        let work = Work::Runs(u64::MAX);
        // The last tenth of the time is for the needed faults, which say most if the search has to end early.
        let for_search = time / 10 * 9;
        let limit = Limit::until(work, &cutoff.or(&Cutoff::after(for_search))).due_in(Some(for_search));
        Limit { end: cutoff.or(&Cutoff::after(time)), ..limit }
    }
}

/// When one search ends.
#[derive(Clone, Debug)]
pub(crate) struct Limit {
    pub(crate) work: Work,
    pub(crate) cutoff: Cutoff,
    /// A later cutoff, up to which the needed faults are looked for.
    pub(crate) end: Cutoff,
    /// If this is set, it replaces `end` for the replay that describes the result.
    pub(crate) of_replay: Option<Cutoff>,
    /// How long after its start this stopwatch reaches the cutoff, if that is known.
    deadline: Option<(Arc<Stopwatch>, Duration)>,
}

impl Limit {
    /// This much work, up to a cutoff.
    pub(crate) fn until(work: Work, cutoff: &Cutoff) -> Self {
        Self { work, cutoff: cutoff.clone(), end: cutoff.clone(), of_replay: None, deadline: None }
    }

    /// The same limit, whose cutoff is known to come within this time from now on.
    pub(crate) fn due_in(self, time: Option<Duration>) -> Self {
        Self { deadline: time.map(|time| (Arc::new(Stopwatch::start()), time)), ..self }
    }

    /// The same limit, but only `interrupt` ends the replay for the report if that needs it. A service may take longer
    /// for one run than any limit allows, and its report explains nothing without that run. The same holds for a
    /// stall, because only the replay shows its cause and the blocked threads.
    pub(crate) fn with_replay(
        self,
        program: &dyn Implementation,
        violation: &Violation,
        interrupt: &Cutoff,
    ) -> Self {
        let needs_replay = program.declaration().service.is_some() || violation.is_inaction();
        Self { of_replay: needs_replay.then(|| interrupt.clone()), ..self }
    }

    /// The cutoff of the search. Once it is known how long a play takes, it leaves time for the last ones.
    pub(super) fn of_search(&self, time_of_play: &Arc<OnceLock<Duration>>) -> Cutoff {
        let Some((stopwatch, time)) = self.deadline.clone() else { return self.cutoff.clone() };
        let time_of_play = Arc::clone(time_of_play);
        let is_time_to_describe = move || {
            let Some(play) = time_of_play.get() else { return false };
            let kept = (*play * PLAYS_TO_DESCRIBE).min(time / MAX_SHARE_TO_DESCRIBE);
            time - kept <= stopwatch.elapsed()
        };
        self.cutoff.or(&Cutoff::when(is_time_to_describe))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_user_sets_a_deadline() {
        assert!(Effort::Usual.limit(&Cutoff::NEVER).deadline.is_none());
        assert!(Effort::For(Duration::from_secs(1)).limit(&Cutoff::NEVER).deadline.is_some());
    }
}
