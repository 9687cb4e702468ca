//! Takes the steps of a scenario, and decides what a step that fails means for the run.
//!
//! Every step of `script` must be possible. The steps of `then` follow a bug, so a fix may make them impossible.

use wavetank_sim::{
    cluster::event::What,
    random::run::Verdict,
    script::{Condition, Failure, Played, Player, RoleName, Step},
};

use crate::files::{
    mistake::{Cause, Mistake},
    scenario::{Refuser, Scenario, Scripted},
};

/// Takes the step at a position of `script`.
pub(super) type TakeStep<'t> = &'t mut dyn FnMut(&mut Player, usize, &Scripted) -> Played;

/// Why the remaining steps are not taken.
pub(super) enum EarlyEnd {
    /// A check or an expectation has failed, or the host has ended the run.
    Verdict(Box<Verdict>),
    /// A step cannot be taken, or does not end.
    Error(Mistake),
}

impl Scenario {
    /// The step at a position, which counts those of `script` and then those of `then`.
    pub(super) fn step_at(&self, position: usize) -> Option<&Scripted> {
        self.script.iter().chain(&self.then).nth(position)
    }
}

/// The usual [`TakeStep`].
pub(crate) fn as_written(player: &mut Player, _: usize, scripted: &Scripted) -> Played {
    take_step(player, &scripted.step)
}

/// Takes a step. If a server refuses to campaign on request, time passes for it alone until it does.
pub(crate) fn take_step(player: &mut Player, step: &Step) -> Played {
    match (player.take(step), step) {
        (Err(refused), Step::Campaign(server)) if player.was_refused() => {
            player.wait_for_election(*server).ok_or(refused)
        }
        (played, _) => played,
    }
}

/// Takes the steps of `script`.
pub(super) fn take_script(scenario: &Scenario, player: &mut Player, take: TakeStep<'_>) -> Option<EarlyEnd> {
    for (position, scripted) in scenario.script.iter().enumerate() {
        announce(scenario, player, scripted);
        let played = take(player, position, scripted);
        if let Some(violation) = player.cluster().violation() {
            return Some(EarlyEnd::Verdict(Box::new(Verdict::of_violation(violation.clone()))));
        }
        if let Err(failure) = played
            && !is_allowed_refusal(scenario, player, &scripted.step)
        {
            return Some(end_with(failure, scenario, player, scripted));
        }
    }
    None
}

/// Whether this step is a transfer that was just refused, as `may_refuse` allows.
fn is_allowed_refusal(scenario: &Scenario, player: &Player, step: &Step) -> bool {
    let Step::Transfer { from, .. } = step else { return false };
    let leads = player.evaluate(&Condition::Role(*from, RoleName::Leader)).is_ok();
    let refuser = if leads { Refuser::Leader } else { Refuser::NonLeader };
    player.was_refused() && scenario.may_refuse == Some(refuser)
}

/// Takes the steps of `then`, and skips those that cannot be taken. A violation is left in the cluster.
pub(super) fn take_then(scenario: &Scenario, player: &mut Player) -> Option<EarlyEnd> {
    for (position, scripted) in (scenario.script.len()..).zip(&scenario.then) {
        announce(scenario, player, scripted);
        let played = player.take(&scripted.step);
        if player.cluster().violation().is_some() {
            break;
        }
        match played {
            Ok(()) => (),
            Err(failure) if may_skip(player, &scripted.step, &failure) => player.skipped.push(position),
            Err(failure) => return Some(end_with(failure, scenario, player, scripted)),
        }
    }
    None
}

/// A fix can make a step impossible, but it cannot excuse a condition that is false or was never decided.
fn may_skip(player: &Player, step: &Step, failure: &Failure) -> bool {
    match failure {
        Failure::Expectation(_) => false,
        Failure::Endless(_) if step.condition().is_some() => false,
        Failure::Endless(_) | Failure::Step(_) => !player.cannot_decide(step),
    }
}

/// Writes a step and its remark to the trace.
fn announce(scenario: &Scenario, player: &mut Player, scripted: &Scripted) {
    if !scripted.remark.is_empty() {
        player.heading(What::Remark { words: scripted.remark.clone() });
    }
    player.announce(&scripted.step, heading(scenario, scripted));
}

/// The text of a step, on one line.
pub(super) fn heading(scenario: &Scenario, scripted: &Scripted) -> String {
    if scripted.is_added {
        return scripted.step.to_string();
    }
    scripted.place.text(scenario.source()).split_whitespace().collect::<Vec<_>>().join(" ")
}

/// An expectation that does not hold fails the scenario. Any other failure is an error in the script.
fn end_with(failure: Failure, scenario: &Scenario, player: &Player, scripted: &Scripted) -> EarlyEnd {
    let Scripted { step, place, .. } = scripted;
    let (cause, reason) = match failure {
        Failure::Expectation(instead) => {
            let message =
                scenario.mistake(*place, "expectation failed", instead.into_words()).without_level();
            return EarlyEnd::Verdict(Box::new(Verdict::Fail(player.unexpected(step, message))));
        }
        Failure::Endless(reason) => (Cause::Endless, reason),
        Failure::Step(reason) if player.was_refused() => (Cause::Refusal, reason),
        Failure::Step(reason) => (Cause::File, reason),
    };
    let title = match cause {
        Cause::Endless => "this step does not end",
        Cause::Refusal if matches!(step, Step::Transfer { .. }) => {
            "this step cannot be executed. To continue after a refusal, set `may_refuse` to the role of the server"
        }
        Cause::Refusal | Cause::File => "this step cannot be executed",
    };
    let mut mistake = scenario.mistake(*place, title, reason);
    mistake.cause = cause;
    EarlyEnd::Error(mistake)
}
