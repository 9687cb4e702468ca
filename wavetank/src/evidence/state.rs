//! Records whether the states of replicas were compared.
//!
//! That check counts as exercised even if all that it has compared are one constant. Few operations may all have been
//! reads, so a trial decides unless a run has shown a change.

use wavetank_sim::{
    checking::names,
    cluster::{implementation::Capability, profile::Scope, trial::ReportedState},
    random::{explore::Summary, run::Inconclusive},
};

use super::{Evidence, Lack, Reason, Topic};
use crate::tested::Tested;

/// Fewer acknowledged operations may all have been reads, or writes that were applied at once.
const MANY_OPERATIONS: u64 = 20;

/// Records what the runs of a search show.
pub(crate) fn record_runs(summary: &Summary, tested: &Tested, evidence: &mut Evidence) {
    // A service has its own record of its state.
    if summary.has_state_changed || !tested.program.offers(Capability::VisibleState) {
        return;
    }
    if doubt_by_trial(tested, evidence) {
        return;
    }
    let acknowledged = summary.figures().total().acknowledged;
    let are_enough = MANY_OPERATIONS <= acknowledged || tested.is_application && 0 < acknowledged;
    if are_enough {
        let state = if summary.has_reported_state { ReportedState::Constant } else { ReportedState::Missing };
        doubt(state, &Scope::Always, tested, evidence);
    } else if 0 < acknowledged {
        let text = "the state machines, whose state never changed (try more seeds)";
        evidence.lacks(Topic::Feature, "states", Reason::NotReached, Lack::listed(text));
    }
}

/// Records a doubt if the state does not change in a trial with many writes, and returns whether it has.
pub(crate) fn doubt_by_trial(tested: &Tested, evidence: &mut Evidence) -> bool {
    if !tested.program.offers(Capability::VisibleState) {
        return false;
    }
    for state in [ReportedState::Constant, ReportedState::Missing] {
        let scope = tested.profile().scope(|profile| profile.reported_state() == Some(state));
        if scope != Scope::Never {
            doubt(state, &scope, tested, evidence);
            return true;
        }
    }
    false
}

fn doubt(state: ReportedState, scope: &Scope, tested: &Tested, evidence: &mut Evidence) {
    let (subject, remedy) = if state == ReportedState::Missing {
        ("`machine_digest` is 0, and", "Set it to a digest of all the data that commands change")
    } else if tested.is_application {
        (
            "the application's `state`",
            "Return the data itself from `state`, not a lock around it, and generate commands that change it",
        )
    } else if tested.program.declaration().is_program() {
        ("the `state` in `applied`", "Report the data that the entries change, or a hash of it")
    } else {
        ("the digest of the state machine", "Compute it from all the data that commands change")
    };
    let why = format!("{subject} never changed{scope}, so replicas that differ are not noticed. {remedy}");
    evidence.doubts(Topic::Check, names::STATE_MACHINE_SAFETY, Inconclusive::ConstantState.because(why));
}
