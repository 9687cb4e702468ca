//! Runs that must pass. If one fails, the test panics with the report of `Harness`.

use std::sync::Arc;

use wavetank::{Harness, implementation::Implementation};
use wavetank_sim::run::{Keep, Report, Verdict, run_seed_of};

/// Returns the report of a seed with the default faults.
#[track_caller]
pub(crate) fn seed(implementation: &Arc<dyn Implementation>, seed: u64) -> Report {
    let report = run_seed_of(implementation, seed, Keep::default());
    if report.verdict != Verdict::Pass {
        Harness::implementation(Arc::clone(implementation)).replay(seed);
        panic!("seed {seed} passes only in a harness: {}", report.verdict);
    }
    report
}
