//! Known failures in a test.

use std::{fs, path::PathBuf};

use wavetank::{Failure, Harness, harness::Inconclusive};

use super::{Wrong, assert_says, harness, panicking, this_test_again};

fn file() -> PathBuf {
    PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("known-in-a-test.ron")
}

/// Every run ends early, so most checks and faults stay idle. That must not fail a test that accepts this.
fn gated(harness: Harness) -> Result<u64, Failure> {
    harness
        .allow_inconclusive(Inconclusive::NoRunPassed)
        .known_failures(file())
        .try_run()
        .map(|summary| summary.known)
}

/// The test runs itself again to accept the failure, since that takes an environment variable.
#[test]
fn a_test_fails_only_for_unknown_failures() {
    if std::env::var_os("WAVETANK_ACCEPT").is_some() {
        gated(panicking()).expect("every failure is accepted");
        return;
    }
    _ = fs::remove_file(file());
    assert!(matches!(gated(panicking()), Err(Failure::KnownFailures(_))));

    let name = "known::a_test_fails_only_for_unknown_failures";
    assert!(!this_test_again(name, "WAVETANK_ACCEPT", "false").0 && !file().exists());
    assert_says(&this_test_again(name, "WAVETANK_ACCEPT", "1").1, &["1 added, 0 removed"]);
    let later = harness(Wrong::Panics { after: 75 }).seeds(20..22);
    assert!(matches!(later.clone().known_failures(file()).try_run(), Err(Failure::NothingTested { .. })));
    assert!(2 <= gated(later).expect("only a number in its message differs"));

    let other = fs::read_to_string(file()).unwrap().replace("inputs are too many", "disks are full");
    fs::write(file(), other).unwrap();
    assert!(matches!(gated(panicking()), Err(Failure::Run(_))));
}
