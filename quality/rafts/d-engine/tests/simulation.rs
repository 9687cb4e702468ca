//! What wavetank shows of `d-engine-core`.

use d_engine_adapter::{DEngine, implementation};
use wavetank::{Amount, Failure, FaultModel, Harness};
use wavetank_tokio::Tokio;

#[test]
fn entries_are_acknowledged_before_they_are_written() {
    let model = FaultModel { voters: Amount::exactly(3), ..FaultModel::without_faults() };
    let failure = Harness::server::<Tokio<DEngine<false>>>().faults(model).seeds(0..2).try_run().unwrap_err();
    println!("{failure}");
    let Failure::Run(run) = &failure else { panic!("no run has failed") };
    let violation = run.violation().unwrap();
    assert!(violation.check == "Promises" && violation.message.contains("AppendEntriesReply"));
}

#[test]
fn a_new_learner_catches_up_by_a_snapshot() {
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
    let run = Harness::implementation(implementation()).play(scenario);
    assert!(run.messages().contains("n1 → n4  InstallSnapshot"), "{}", run.messages());
}
