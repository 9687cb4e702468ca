//! What wavetank shows of `d-engine-core`.

use d_engine_adapter::{
    DEngine,
    workarounds::{ALL, WRITE_ENTRIES},
};
use wavetank::{Amount, Failure, FaultModel, Harness};
use wavetank_tokio::Tokio;

/// Only a failure that is not in `known.ron` fails this test.
#[test]
fn random_runs_find_only_known_bugs() {
    Harness::server::<Tokio<DEngine>>().known_failures("known.ron").seeds(0..100).run();
}

/// Without the other workarounds, the unwritten vote would end the run first.
#[test]
fn entries_are_acknowledged_before_they_are_written() {
    let model = FaultModel { voters: Amount::exactly(3), ..FaultModel::without_faults() };
    let harness = Harness::server::<Tokio<DEngine<{ ALL & !WRITE_ENTRIES }>>>();
    let failure = harness.faults(model).seeds(0..2).try_run().unwrap_err();
    println!("{failure}");
    let Failure::Run(run) = &failure else { panic!("no run has failed") };
    let violation = run.violation().unwrap();
    assert!(violation.check == "Promises" && violation.message.contains("AppendEntriesReply"));
}

/// Without workarounds, runs end in their first election or soon after. This test covers the rest: a
/// snapshot for a new learner, and random runs.
#[test]
fn with_workarounds_only_known_bugs_are_found() {
    let scenario = r#"Scenario(
        story: "The log is compacted before the learner is added.",
        cluster: (voters: 3, spares: 1, snapshots: (snapshot_every_entries: 2)),
        script: [
            campaign(n1), run_for("100ms"),
            put(key: "x", value: "1"), run_for("30ms"),
            put(key: "x", value: "2"), run_for("30ms"),
            put(key: "x", value: "3"), run_for("30ms"),
            put(key: "x", value: "4"), run_for("100ms"),
            change(learn: [n4]), run_until(condition: converged, within: "5s"),
            expect(learners(n4, [n4])),
        ],
    )"#;
    let harness = Harness::server::<Tokio<DEngine<ALL>>>();
    let run = harness.play(scenario);
    assert!(run.messages().contains("n1 → n4  InstallSnapshot"), "{}", run.messages());

    harness.known_failures("known-with-workarounds.ron").seeds(0..20).run();
}
