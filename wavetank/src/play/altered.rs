//! Plays a scenario with one expectation altered, for the tests that our own expectations are not vacuous.

use wavetank_sim::{
    cluster::Subject,
    script::{Condition, Failure, Instead, Player, Step},
};

use super::{Outcome, TRACE, play, play_with, take_step};
use crate::files::scenario::{Scenario, Scripted};

/// Runs a scenario with one expectation negated: the `expect` or `run_until` at position `step` in
/// the script. The scenario should then fail. If it does not, the expectation is vacuous.
pub fn play_negated(scenario: &Scenario, subject: Subject<'_>, step: usize) -> Outcome {
    // An expectation that is neither true nor false fails in both forms.
    let mut negated =
        |player: &mut Player, position, scripted: &Scripted| match take_step(player, &scripted.step) {
            Ok(()) if position == step => {
                Err(Failure::Expectation(Instead::Otherwise("the condition holds".to_owned())))
            }
            Err(Failure::Expectation(Instead::Otherwise(_))) if position == step => Ok(()),
            played => played,
        };
    play_with(scenario, subject, TRACE.into(), &mut negated).0
}

/// Runs a scenario with the step at position `step` replaced by the given expectation.
pub fn play_expecting(
    scenario: &Scenario,
    subject: Subject<'_>,
    step: usize,
    expectation: Condition,
) -> Outcome {
    let mut scenario = scenario.clone();
    if let Some(scripted) = scenario.script.get_mut(step) {
        scripted.step = Step::Expect(expectation);
    }
    play(&scenario, subject)
}
