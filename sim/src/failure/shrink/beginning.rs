//! Finds the failing script from which a search begins.
//!
//! That is usually the script of the run itself. But a script has equal clocks if the run has leases, and makes
//! new random choices in its recovery phase, so it may pass. Other recoveries and sketches are tried then.

use std::ops::ControlFlow;

use wavetank_engine::{checking::names, cluster::Entry, limits::cutoff};
use wavetank_runs::script::Script;

use super::{
    Method,
    budget::{BATCH, Budget, Progress},
    oracle::{Attempt, Failing, Oracle, Shrunk},
    outline::Outline,
    recovery,
    sketch::Model,
};

/// The most sketches for a run whose own script does not fail, if its recording can be reduced instead.
const SKETCHES_TO_BEGIN: u64 = 1_000;

/// What a search begins with.
pub(super) struct Beginning<'s, 'a> {
    /// The oracle that accepts these scripts.
    pub(super) oracle: Oracle<'s, 'a>,
    /// The script that produced the run, if it has one and that fails.
    pub(super) given: Option<Failing>,
    /// The script to simplify, if any fails.
    pub(super) whole: Option<Failing>,
    /// The failing recording, if it had to be played to get here.
    pub(super) played: Option<Shrunk>,
}

impl<'s, 'a> Beginning<'s, 'a> {
    pub(super) fn find(
        recording: &[Entry],
        given: Option<&'s Script>,
        oracle: Oracle<'s, 'a>,
        budget: &mut Budget<'_>,
    ) -> Self {
        if let Some((given, oracle)) = given.and_then(|script| failing_given(script, oracle, budget)) {
            return Self { oracle, given: Some(given.clone()), whole: Some(given), played: None };
        }
        let own = recovery::own(recording, oracle.check);
        if let Some(whole) = counted(oracle.attempt_recording(&own), budget) {
            return Self { oracle, given: None, whole: Some(whole), played: None };
        }
        // The search for a sketch may use up the time in which this could be played.
        let played = if oracle.has_leases() { failing_recording(recording, &oracle) } else { None };
        let may_fail_otherwise = played.is_some() || oracle.check == names::LIVENESS;
        if !may_fail_otherwise || !Method::of(oracle.subject).builds_other_runs {
            return Self { oracle, given: None, whole: None, played };
        }
        let whole = match another_beginning(recording, &oracle, budget) {
            ControlFlow::Continue(found) => found,
            // Always reproduce the failure, even with no run budget left.
            ControlFlow::Break(()) if budget.is_of_runs() => with_any_recovery(recording, &oracle, budget),
            ControlFlow::Break(()) => None,
        };
        Self { oracle, given: None, whole, played }
    }
}

/// Plays the script of a run, and returns it with the oracle that accepts it. A user's scenario may break an
/// assumption of Raft on purpose, such as the bound on clock drift.
fn failing_given<'s, 'a>(
    script: &'s Script,
    strict: Oracle<'s, 'a>,
    budget: &mut Budget<'_>,
) -> Option<(Failing, Oracle<'s, 'a>)> {
    let mut attempt = |oracle: Oracle<'s, 'a>| Some((counted(oracle.attempt(script), budget)?, oracle));
    attempt(strict).or_else(|| attempt(strict.with_exception(script)?))
}

/// The failing script of an attempt that is made whatever is left of the budget.
fn counted(attempt: Attempt, budget: &mut Budget<'_>) -> Option<Failing> {
    budget.count_run(attempt.events);
    attempt.failing
}

/// A failing script for a run whose own script passes. With equal clocks, the steps of a run with leases
/// have different effects, and a cluster that was stuck may recover with other choices. So half of the events
/// go to other recoveries, and half to sketches.
fn another_beginning(
    recording: &[Entry],
    oracle: &Oracle<'_, '_>,
    budget: &mut Budget<'_>,
) -> ControlFlow<(), Option<Failing>> {
    let own = recovery::own(recording, oracle.check);
    let Some(script) = oracle.script_of(oracle.options, &own) else { return ControlFlow::Break(()) };
    let outline = Outline::of(&script, oracle);
    let model = Model::of(&script, oracle.means(&script), outline.as_ref());
    let whole = Shrunk::of(oracle.options, recording.to_vec());
    let progress = Progress::of_recording(&whole);
    let mut variants = recovery::variants(recording, oracle.check).skip(1).peekable();
    // A recording with leases is never reduced, so no budget has to be left for that.
    let most = if oracle.has_leases() { u64::MAX } else { SKETCHES_TO_BEGIN };
    let mut numbers = (0..most).peekable();
    let mut events_of_sketches = 0;
    while variants.peek().is_some() || numbers.peek().is_some() {
        let events_before = budget.events();
        let is_turn_of_sketches = 2 * events_of_sketches < events_before || variants.peek().is_none();
        let found = if is_turn_of_sketches && numbers.peek().is_some() {
            let batch = numbers.by_ref().take(BATCH).collect::<Vec<_>>();
            let found = budget.try_scripts(progress, &batch, |number| model.attempt(*number, oracle))?;
            events_of_sketches += budget.events() - events_before;
            found
        } else {
            let batch = variants.by_ref().take(BATCH).collect::<Vec<_>>();
            budget.try_scripts(progress, &batch, |variant| oracle.attempt_recording(variant))?
        };
        if let Some((_, failing)) = found {
            return ControlFlow::Continue(Some(failing));
        }
    }
    ControlFlow::Continue(None)
}

/// The script of the run with the first other recovery that fails, whatever is left of the budget.
fn with_any_recovery(
    recording: &[Entry],
    oracle: &Oracle<'_, '_>,
    budget: &mut Budget<'_>,
) -> Option<Failing> {
    let others = recovery::variants(recording, oracle.check).skip(1);
    others
        .take_while(|_| !cutoff::has_come())
        .find_map(|variant| counted(oracle.attempt_recording(&variant), budget))
}

/// The recording of the run, if it fails in the same way when it is played.
pub(super) fn failing_recording(recording: &[Entry], oracle: &Oracle<'_, '_>) -> Option<Shrunk> {
    // A search for a script has tried the later ones.
    let mut variants = recovery::variants(recording, oracle.check).take(BATCH);
    variants.find_map(|variant| oracle.failing_inputs(oracle.options, &variant))
}
