//! Clocks do not drift under leases that do not tolerate it, unless a test asks for that.

use std::sync::Arc;

use wavetank::{
    Amount, FaultModel, Harness,
    process::{Boot, Declaration, Description, Process},
};
use wavetank_sim::{
    checking::invariants,
    cluster::implementation::{Audit, Implementation},
    environment::time::Span,
};

/// The reference Raft, as a library whose leases assume that clocks do not drift.
struct Library {
    raft: Arc<dyn Implementation>,
    declaration: Declaration,
    uses_leases: bool,
}

impl Implementation for Library {
    fn name(&self) -> &str {
        "library"
    }

    fn boot(&self, mut boot: Boot, tick: Span) -> Box<dyn Process> {
        boot.options.tuning.lease_margin_ticks = self.uses_leases.then_some(2);
        self.raft.boot(boot, tick)
    }

    fn describe(&self, bytes: &[u8]) -> Option<Description> {
        self.raft.describe(bytes)
    }

    fn render(&self, bytes: &[u8]) -> String {
        self.raft.render(bytes)
    }

    fn audit(&self) -> Audit {
        self.raft.audit()
    }

    fn declaration(&self) -> &Declaration {
        &self.declaration
    }
}

fn gets_drift(uses_leases: bool, drift_ppm: Amount) -> bool {
    let mut declaration = Declaration::default();
    declaration.leases_assume_no_drift = true;
    let library = Library { raft: wavetank_built_in::reference(), declaration, uses_leases };
    let model = FaultModel { drift_ppm, check_quorum: Amount::ON, ..FaultModel::without_faults() };
    let harness = Harness::implementation(Arc::new(library)).faults(model).allow_idle("clock_drift").quiet();
    let summary = invariants::checks().fold(harness, Harness::allow_idle).seeds(0..12).run();
    summary.faults.get("clock_drift").is_some_and(|drift| 0 < drift.armed)
}

#[test]
fn drift_is_opt_in_only_for_an_application_that_uses_leases() {
    let usual = || FaultModel::default().drift_ppm;
    assert!(gets_drift(false, usual()));
    assert!(!gets_drift(true, usual()));
    assert!(gets_drift(true, Amount::Within(0..=10_000)));
}
