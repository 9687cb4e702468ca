//! Watches whether a run meets the `preconditions` of its scenario.

use wavetank_process::Declaration;
use wavetank_sim::{
    cluster::event::Event,
    random::run::{Doubt, Inconclusive},
    script::Player,
};

use crate::{
    files::{mistake::Mistake, scenario::Scenario},
    precondition::{self, Moment},
};

/// What one run has shown of the situation that a scenario needs.
pub(super) struct Situation<'s> {
    scenario: &'s Scenario,
    /// The number of the last event before the steps of `then`, once they have begun.
    script_end: Option<u64>,
    /// The position of the first precondition on a state that was not met, and the reason.
    wrong_state: Option<(usize, String)>,
}

impl<'s> Situation<'s> {
    pub(super) fn of(scenario: &'s Scenario) -> Self {
        Self { scenario, script_end: None, wrong_state: None }
    }

    /// Call this before the first step of `then`.
    pub(super) fn begin(&mut self, player: &Player) {
        self.script_end = Some(player.cluster().events());
        self.check_state(Moment::Start, player);
    }

    /// Call this after the last step of `then`.
    pub(super) fn end(&mut self, player: &Player) {
        self.check_state(Moment::End, player);
    }

    pub(super) fn has_begun(&self) -> bool {
        self.script_end.is_some()
    }

    fn check_state(&mut self, moment: Moment, player: &Player) {
        let mut preconditions = self.scenario.preconditions.iter().enumerate();
        let found = preconditions.find_map(|(position, (precondition, _))| {
            Some((position, precondition.unmet_at(moment, player)?))
        });
        self.wrong_state = self.wrong_state.take().or(found);
    }

    /// Returns the error for a precondition that the finished run has not met.
    pub(super) fn unmet(&self, trace: &[Event], declared: &Declaration) -> Option<Mistake> {
        let script_end = self.script_end?;
        let preconditions = self.scenario.preconditions.iter().map(|(precondition, _)| precondition);
        let missing = || precondition::missing_event(preconditions, trace, script_end, declared);
        let (position, why) = self.wrong_state.clone().or_else(missing)?;
        let (_, place) = self.scenario.preconditions[position];
        Some(self.scenario.mistake(place, "this precondition was not met", why))
    }

    /// The same as a doubt. There is none without a trace, since only that shows whether the events happened.
    pub(super) fn doubt(&self, trace: &[Event], declared: &Declaration) -> Option<Doubt> {
        if self.scenario.preconditions.is_empty() || trace.is_empty() {
            return None;
        }
        Some(Inconclusive::UnmetPrecondition.because(self.unmet(trace, declared)?.without_level()))
    }
}
