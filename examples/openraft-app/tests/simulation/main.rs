//! Tests the application in the simulator, with its own storage.

mod app;
#[cfg(feature = "fixed")]
mod defects;

use app::App;
use wavetank::{Amount, FaultModel, Harness};
use wavetank_openraft::Openraft;

/// All faults. One check may stay idle, because openraft does not show pre-votes. The checks read the
/// files again whenever something becomes durable, so the runs are short.
fn harness() -> Harness {
    let model = FaultModel { storm_events: Amount::Within(2_000..=4_000), ..FaultModel::default() };
    Harness::server::<Openraft<App>>().faults(model).seeds(0..100)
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
    harness().run();
}
