//! Random runs reach the bugs in storage that need several faults in the right order.

use std::ops::ControlFlow;

use planted::black_box::{self, Bug};
use wavetank::{Amount, FaultModel};
use wavetank_sim::{
    choices::{Choices, Random},
    explore::explore_implementation,
    run::{self, Keep, Subject, Verdict},
    swarm::RunOptions,
};

/// Returns how many of these seeds fail. Each must fail with this message.
fn failures(bugs: &[Bug], seeds: u64, message: &str) -> usize {
    let summary = explore_implementation(&black_box::with(bugs), 0..seeds, |_| ControlFlow::Continue(()));
    for outcome in &summary.failed {
        let is_expected = matches!(&outcome.verdict, Verdict::Fail(it) if it.message.contains(message));
        assert!(is_expected, "{:?}", outcome.verdict);
    }
    summary.failed.len()
}

#[test]
fn a_server_restarts_again_after_a_torn_append() {
    // The only planned fault must both tear a record and lead to a second restart.
    let model = FaultModel { power_losses: Amount::exactly(1), ..FaultModel::without_faults() };
    let programs = [black_box::with(&[Bug::KeepsTornRecord])];
    let finds_bug = |seed| {
        let options = RunOptions::choose_from(&model, &*programs[0], &mut Choices::new(Random::new(seed)));
        let verdict = run::run(&options, Subject::new(&programs), seed, Keep::default()).verdict;
        matches!(verdict, Verdict::Fail(it) if it.message.contains("behind a torn one"))
    };
    assert!((0..200).any(finds_bug));
}

#[test]
fn a_server_restarts_while_its_log_is_shorter_than_before() {
    let found = failures(&[Bug::KeepsRemovedEntries], 100, "a removed entry has returned");
    // Unaimed restarts find it in about 2 of these seeds, and aimed ones in about 14.
    assert!(6 <= found, "{found} seeds fail");
}

#[test]
fn a_rename_needs_a_sync_of_its_folder_unless_the_service_declares_otherwise() {
    const MESSAGE: &str = "the old generation has returned";
    assert_ne!(failures(&[Bug::UnsyncedRename], 16, MESSAGE), 0);
    assert_eq!(failures(&[Bug::UnsyncedRename, Bug::ClaimsDurableRenames], 16, MESSAGE), 0);
}
