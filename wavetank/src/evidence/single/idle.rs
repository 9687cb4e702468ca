//! Doubts a scenario that has passed without coming to what it is about.
//!
//! No check fails for a Raft that does nothing, and none for a race whose thread was never held. Only the trace shows
//! that. A `run_until_disk` that waits in vain leaves its own doubt in the run.

use wavetank_process::Role;
use wavetank_sim::{
    cluster::{
        action::Action,
        event::{Event, What},
        implementation::Capability,
    },
    random::{
        run::{Doubt, Inconclusive},
        trial::Feature,
    },
    script::Step,
};

use crate::{files::scenario::Scenario, tested::Tested};

/// The doubt about a `preempt` in `script` that has held no thread. Those in `then` may have needed the bug.
pub(super) fn missed_preemption(scenario: &Scenario, trace: &[Event]) -> Option<Doubt> {
    let is_scripted = |place: &String| {
        let mut steps = scenario.script.iter().flat_map(|scripted| scripted.step.all());
        steps.any(|step| matches!(step, Step::Preempt(_, named) if named == place))
    };
    trace.iter().find_map(|event| {
        let What::Done { action: Action::Preempt { server, place }, .. } = &event.what else { return None };
        let is_hit = |event: &Event| {
            matches!(&event.what, What::Preempted { server: held, place: at, .. } if (held, at) == (server, place))
        };
        (is_scripted(place) && !trace.iter().any(is_hit)).then(|| {
            Inconclusive::UnmetPrecondition.because(format!(
                "no thread of {server} reached {place:?}, so the step `preempt` held nothing. Correct the step, or \
                 remove it if a fix has removed that place"
            ))
        })
    })
}

/// The doubt about a run in which no server has taken part in Raft.
pub(super) fn idle_raft(scenario: &Scenario, tested: &Tested, trace: &[Event]) -> Option<Doubt> {
    // Whether a scenario has any steps is left to the whole job.
    let has_steps = scenario.steps().next().is_some();
    let is_raft = tested.program.offers(Capability::VisibleState);
    if !has_steps || !is_raft || trace.iter().any(|event| takes_part(&event.what)) {
        return None;
    }
    let is_passive = |step: &Step| matches!(step, Step::Settle | Step::Expect(_) | Step::ExpectRule(..));
    let tests_start = scenario.has_past() || scenario.breaks().is_some();
    let remedy = if !tests_start && scenario.steps().all(is_passive) {
        "Add a step that makes a server act, such as `elect(n1)`"
    } else if tested.profile_with(&scenario.cluster().settings).has(Feature::Writes) == Some(true) {
        // To stay idle is its reaction to these steps, which may be what the scenario tests.
        return None;
    } else {
        "It does not serve a write in a cluster without faults either. Run the exam to see why"
    };
    Some(Inconclusive::IdleRaft.because(format!(
        "{} did nothing in this scenario: no server campaigned, led or sent a message to another. {remedy}",
        tested.name()
    )))
}

fn takes_part(what: &What) -> bool {
    match what {
        What::State { now, .. } => now.role != Role::Follower,
        _ => what.message().is_some_and(|message| message.from.server().and(message.to.server()).is_some()),
    }
}
