//! Tests `tiny-raft` in the simulator: its bug is found, and without the bug all runs pass.

mod adapter;
#[cfg(feature = "fixed")]
mod readme;
#[cfg(feature = "fixed")]
mod uses;

use adapter::TinyRaft;
use wavetank::Harness;

fn harness() -> Harness {
    Harness::raft::<TinyRaft>()
}

/// With the bug, the test below would fail. The repository's own tests have to pass, so this one
/// expects the failure, and `--nocapture` shows it.
#[cfg(not(feature = "fixed"))]
#[test]
fn the_bug_is_found() {
    use wavetank::Failure;

    let Err(failure) = harness().try_run() else {
        panic!("every history passed: if you have mended the bug, run `cargo test --features fixed`");
    };
    println!("{failure}");
    let violation = match &failure {
        Failure::Run(failed) => failed.violation().expect("the run was judged"),
        // When a scenario is run again.
        Failure::Scenario(broken) => &broken.account.violation,
        failure => panic!("it failed in another way: {failure}"),
    };
    assert_eq!(violation.check, "Monotonic");
    assert!(violation.message.contains("vote"), "{violation}");
}

/// Random runs are not needed for this bug: it is in the runs of a single election.
#[cfg(not(feature = "fixed"))]
#[test]
fn the_bug_is_found_in_an_election() {
    let Err(failure) = harness().try_exhaustive("tests/simulation/elections.ron") else {
        panic!("every run passed: if you have mended the bug, run `cargo test --features fixed`");
    };
    println!("{failure}");
    assert!(failure.to_string().contains("Monotonic"), "{failure}");
}

#[cfg(feature = "fixed")]
#[test]
fn tiny_raft_keeps_its_promises() {
    let summary = harness().seeds(0..200).run();
    assert!(summary.warnings.is_empty(), "{:?}", summary.warnings);
}

#[cfg(feature = "fixed")]
#[test]
fn every_run_of_two_elections_passes() {
    let searched = harness().exhaustive("tests/simulation/elections.ron");
    println!("{} states", searched.states);
}
