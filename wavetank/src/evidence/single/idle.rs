//! Doubts a scenario that has passed because its Raft was idle.
//!
//! No check fails for a Raft that does nothing. Only the trace shows that.

use wavetank_process::Role;
use wavetank_sim::{
    cluster::{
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
