//! Finds steps that were taken but tested nothing, such as a fault that never struck. A scenario with such a step
//! would pass for the wrong reason.

use std::cell::LazyCell;

use wavetank_sim::{
    random::run::{Doubt, Inconclusive},
    script::{Player, PreemptStep, Repertoire, Step},
};

use crate::files::{
    mistake::{Cause, Mistake},
    scenario::{Refuser, Scenario, Scripted},
};

/// The title of the error for such a step.
pub(super) const NO_EFFECT: &str = "this step had no effect";

/// Returns the error for the first step that a server has refused during a later one, unless that is allowed.
pub(super) fn late_refusal(scenario: &Scenario, player: &Player) -> Option<Mistake> {
    player.late_refusals.iter().find_map(|(position, refusal)| {
        let scripted = scenario.script.get(*position)?;
        let refuser = if refusal.is_of_leader { Refuser::Leader } else { Refuser::NonLeader };
        let is_allowed = match &scripted.step {
            Step::Change(change) => change.even_if_refused,
            _ => scenario.may_refuse == Some(refuser),
        };
        let mut mistake = scenario.mistake(scripted.place, NO_EFFECT, refusal.words.as_str());
        mistake.cause = Cause::Refusal;
        (!is_allowed).then_some(mistake)
    })
}

/// Returns the error for a fault or a rule about messages that has not taken effect so far.
pub(super) fn idle_fault(scenario: &Scenario, player: &Player) -> Option<Mistake> {
    let position = player.idle_fault()?;
    let Scripted { step, place, .. } = scenario.step_at(position)?;
    let reason = match step {
        _ if player.has_rule_missed_lost_message(position) => {
            "all messages that matched this rule were lost anyway, as on a cut link"
        }
        Step::KeepDropping(_) | Step::KeepHolding(_) => "no message matched this rule",
        _ => "the script ended before the step took effect",
    };
    Some(scenario.mistake(*place, NO_EFFECT, reason))
}

/// Returns the error for a `preempt` that has held no thread. In the scenario of a failure, that is only a
/// [doubt](preemption_doubt), because a fix may have removed the place.
pub(super) fn preemption_error(scenario: &Scenario, player: &Player) -> Option<Mistake> {
    let idle = player.idle_preemptions().next().filter(|_| scenario.breaks().is_none())?;
    Some(scenario.mistake(scenario.step_at(idle.number)?.place, NO_EFFECT, "no thread reached this place"))
}

/// Returns the doubt about a `preempt` in `script` that has held no thread. One in `then` may have needed the bug.
pub(super) fn preemption_doubt(scenario: &Scenario, player: &Player) -> Option<Doubt> {
    let PreemptStep { server, place, .. } =
        player.idle_preemptions().find(|idle| idle.number < scenario.script.len())?;
    Some(Inconclusive::UnmetPrecondition.because(format!(
        "no thread of {server} reached {place:?}, so the step `preempt` held nothing. Correct the step, or remove it \
         if a fix has removed that place"
    )))
}

/// Returns the error for the first condition on messages that neither this run nor a `control` run has.
pub(super) fn unmatchable_condition(
    scenario: &Scenario,
    own: &Repertoire,
    control: impl FnOnce() -> Repertoire,
) -> Option<Mistake> {
    let control = LazyCell::new(control);
    let unmatchable = scenario.script.iter().chain(&scenario.then).find(|scripted| {
        let condition = scripted.step.condition();
        condition.is_some_and(|it| own.lacks_messages_of(it) && control.lacks_messages_of(it))
    })?;
    let advice = format!(
        "the implementation sent no such message, here or in a separate run with elections, snapshots and \
         transfers. Its servers send each other {:?}. If it does have this message, cause one earlier in the \
         script, and then use `reset_counts`",
        control.peer_kinds()
    );
    Some(scenario.mistake(unmatchable.place, "no message can match this condition", advice))
}
