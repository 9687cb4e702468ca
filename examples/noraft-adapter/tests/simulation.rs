//! Tests `noraft` in the simulator, with everything that it supports.

use noraft_adapter::Noraft;
use wavetank::Harness;

#[test]
fn noraft_keeps_its_promises() {
    // Only a failure that is not in this file fails the test.
    let harness = Harness::adapter::<Noraft>().known_failures("known.ron").seeds(0..50);
    harness.exam();
    let summary = harness.run();
    assert!(summary.warnings.is_empty(), "{:?}", summary.warnings);
    assert!(50 < summary.changes, "the members changed only {} times", summary.changes);
}

/// Everything that can happen in a small scope, and not only what random runs come across.
#[test]
fn noraft_keeps_its_promises_in_every_run_of_two_elections() {
    let searched = Harness::adapter::<Noraft>().exhaustive("tests/elections.ron");
    println!("{} states", searched.states);
}
