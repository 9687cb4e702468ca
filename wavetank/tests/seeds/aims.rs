//! Faults that are aimed at a rare state reach it, and a correct Raft tolerates them.

use std::sync::Arc;

use wavetank::{
    implementation::{self, Audit, Implementation},
    time::Span,
};
use wavetank_process::{Boot, Declaration, Description, Process};

fn takes_effect(fault: &str, program: &Arc<dyn Implementation>, seed: u64) -> bool {
    let report = crate::passing::seed(program, seed);
    report.faults.get(fault).is_some_and(|counters| 0 < counters.effective)
}

/// A Raft with another declaration.
struct Redeclared(Arc<dyn Implementation>, Declaration);

impl Implementation for Redeclared {
    fn name(&self) -> &str {
        self.0.name()
    }

    fn boot(&self, boot: Boot, tick: Span) -> Box<dyn Process> {
        self.0.boot(boot, tick)
    }

    fn describe(&self, bytes: &[u8]) -> Option<Description> {
        self.0.describe(bytes)
    }

    fn render(&self, bytes: &[u8]) -> String {
        self.0.render(bytes)
    }

    fn audit(&self) -> Audit {
        self.0.audit()
    }

    fn declaration(&self) -> &Declaration {
        &self.1
    }
}

#[test]
fn only_a_raft_with_threads_gets_a_stalled_transfer() {
    let core = &implementation::built_in()[0];
    let mut declaration = core.declared();
    declaration.is_preemptible = true;
    let threaded: Arc<dyn Implementation> = Arc::new(Redeclared(Arc::clone(core), declaration));
    let seed = (0..40).find(|seed| takes_effect("stalled_transfer", &threaded, *seed));
    assert!(!takes_effect("stalled_transfer", core, seed.expect("a leader returns")));
}

#[test]
fn a_follower_is_asked_to_campaign_while_it_installs_a_snapshot() {
    let core = &implementation::built_in()[0];
    assert!((0..200).any(|seed| takes_effect("early_campaign", core, seed)));
}
