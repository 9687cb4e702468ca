//! Tests the application in the simulator, with its own storage and its own loop.

mod adapter;

use adapter::App;
use wavetank::Harness;

fn harness() -> Harness {
    Harness::with_own_log::<App>().seeds(0..200)
}

/// With the bug, the test below would fail. The repository's own tests have to pass, so this one
/// expects the failure, and `--nocapture` shows it.
#[cfg(not(feature = "fixed"))]
#[test]
fn the_bug_is_found() {
    use wavetank::Failure;

    match harness().try_run() {
        Err(failure @ (Failure::Run(_) | Failure::Scenario(_))) => println!("{failure}"),
        Err(failure) => panic!("the test has failed for another reason: {failure}"),
        Ok(_) => {
            panic!("every history passed: if you have mended the bug, run `cargo test --features fixed`")
        }
    }
}

#[cfg(feature = "fixed")]
#[test]
fn the_application_keeps_its_promises() {
    let summary = harness().run();
    assert!(summary.warnings.is_empty(), "{:?}", summary.warnings);
}
