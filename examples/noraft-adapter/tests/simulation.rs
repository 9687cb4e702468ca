//! Tests `noraft` in the simulator, with everything that it supports.

use noraft_adapter::Noraft;
use wavetank::Harness;

/// Only a failure that is not in this file fails a test.
const KNOWN: &str = "known.ron";

#[test]
fn noraft_keeps_its_promises() {
    Harness::adapter::<Noraft>().known_failures(KNOWN).exam();
}

#[test]
fn random_runs_of_noraft_pass() {
    let summary = Harness::adapter::<Noraft>().known_failures(KNOWN).seeds(0..50).run();
    assert!(summary.warnings.is_empty(), "{:?}", summary.warnings);
    assert!(50 < summary.changes, "the members changed only {} times", summary.changes);
}

/// Everything that can happen in a small scope, and not only what random runs come across.
#[test]
fn noraft_keeps_its_promises_in_every_run_of_two_elections() {
    let searched = Harness::adapter::<Noraft>().exhaustive("tests/elections.ron");
    println!("{} states", searched.states);
}
