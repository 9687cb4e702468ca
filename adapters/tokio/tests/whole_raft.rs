//! Runs a correct Raft with everything that an application may have: snapshots, membership changes,
//! reads, transfers, streams and threads. If a check reports anything, this package has made it up.
//!
//! `SEEDS` and `FIRST_SEED` choose other seeds.

#![cfg(all(target_os = "linux", target_env = "gnu"))]

#[path = "whole_raft/raft.rs"]
mod raft;
#[path = "whole_raft/seeds.rs"]
mod seeds;
#[path = "whole_raft/own_commands.rs"]
mod own_commands;
#[path = "../../../wavetank/tests/common/golden.rs"]
mod golden;

use raft::{Design, Envelope, Envelopes, Restore, Server, Writer};
use seeds::{correct, passes_and_repeats};
use wavetank::{
    Amount, FaultModel,
    harness::{Failure, Harness},
};
use wavetank_sim::run::{Keep, OptionalStep, run_seed_of};
use wavetank_tokio::{Network, Tokio};

struct Plain;
impl Design for Plain {}

#[test]
fn single_messages_and_strict_disks() {
    passes_and_repeats::<Plain>(correct::<Plain>().strict_disks());
}

#[test]
fn the_golden_hashes_hold() {
    golden::assert_runs_recorded("tokio", &wavetank::implementation::server::<Tokio<Server<Plain>>>(), 3);
}

/// This leader waits for its disk before it shows a change, and would refuse another one until then.
#[test]
fn the_recovery_phase_lets_a_busy_leader_finish_one_change_before_the_next() {
    let implementation = wavetank::implementation::server::<Tokio<Server<Plain>>>();
    let runs = (0..20).map(|seed| run_seed_of(&implementation, seed, Keep::default()).branches);
    let OptionalStep { completed, skipped, .. } = OptionalStep::CHANGE;
    let attempts = runs.filter(|points| points.contains_key(completed) || points.contains_key(skipped));
    let was_skipped = Vec::from_iter(attempts.take(3).map(|points| points.contains_key(skipped)));
    assert_eq!(was_skipped, [false; 3]);
}

#[test]
#[ignore = "needs many runs"]
fn streams_and_spawn_blocking() {
    struct Streams;
    impl Design for Streams {
        const WRITER: Writer = Writer::SpawnBlocking;

        async fn carry(network: Network<Envelope>, to: u64, mut envelopes: Envelopes) {
            let mut stream = network.open(to).0;
            while let Some(envelope) = envelopes.recv().await {
                if stream.send(envelope.tag(), &envelope).is_err() {
                    stream = network.open(to).0;
                    stream.send(envelope.tag(), &envelope).unwrap();
                }
            }
        }
    }
    passes_and_repeats::<Streams>(correct::<Streams>());
}

#[test]
#[ignore = "needs many runs"]
fn a_thread_with_a_runtime_of_its_own() {
    struct OwnRuntime;
    impl Design for OwnRuntime {
        const WRITER: Writer = Writer::Thread;
    }
    passes_and_repeats::<OwnRuntime>(correct::<OwnRuntime>());
}

#[test]
#[ignore = "needs many runs"]
fn block_in_place() {
    struct BlocksInPlace;
    impl Design for BlocksInPlace {
        const WRITER: Writer = Writer::BlockInPlace;
    }
    passes_and_repeats::<BlocksInPlace>(correct::<BlocksInPlace>());
}

#[test]
fn an_acknowledgement_that_does_not_wait_for_the_thread_is_found() {
    struct Hasty;
    impl Design for Hasty {
        const WRITER: Writer = Writer::Thread;
        const WAITS_FOR_ENTRIES: bool = false;
    }
    let model = FaultModel { voters: Amount::exactly(3), ..FaultModel::without_faults() };
    let failure = Harness::server::<Tokio<Server<Hasty>>>().faults(model).seeds(0..1).try_run().unwrap_err();
    let Failure::Run(run) = &failure else { panic!("no run has failed: {failure}") };
    let violation = run.violation().unwrap();
    assert!(violation.check == "Promises" && violation.message.contains("AppendEntriesReply"), "{failure}");
}

/// The checks see these entries and changes only on their way to the disk.
#[test]
#[ignore = "needs many runs"]
fn a_lone_voter_appends_applies_and_compacts_for_one_input() {
    let model = FaultModel {
        voters: Amount::exactly(1),
        snapshot_every_entries: Amount::exactly(1),
        changes: Amount::exactly(8),
        ..FaultModel::default()
    };
    passes_and_repeats::<Plain>(correct::<Plain>().faults(model));
}

#[test]
fn a_commit_index_may_be_stored_in_a_step_that_a_crash_cuts_short() {
    // The crash comes after each disk request of the step in turn. The third one stores the commit index.
    for operations in 0..=3 {
        let completions = "complete(n1, 1), ".repeat(operations);
        let steps = format!(
            "campaign(n1), stall(n1, 0), change(to: n1, remove: [n2]), {completions} crash(n1), restart(n1), settle"
        );
        let scenario = format!(
            r#"Scenario(story: "A lone voter commits.", cluster: (voters: 1, learners: 1), script: [{steps}])"#
        );
        correct::<Plain>().play(&scenario);
    }
}

#[test]
fn operator_requests_work_and_a_new_member_gets_a_snapshot() {
    let steps = r#"Scenario(
        story: "The log is compacted before the learner is added.",
        cluster: (voters: 3, spares: 1),
        script: [
            campaign(n1), settle, put(key: "x", value: "1"), settle, snapshot(n1), compact(n1),
            change(learn: [n4]), run_until(condition: converged, within: "2s"),
            transfer(to: n2), settle, expect(leader(n2)),
        ],
    )"#;
    assert!(correct::<Plain>().play(steps).messages().contains("n1 → n4  InstallSnapshot"));
}

/// The only voter restarts with a snapshot that covers a membership change.
const RESTART: &str = r#"Scenario(
    story: "A client reads as soon as the server is back.",
    cluster: (voters: 1, spares: 1),
    script: [
        run_for("2s"), change(learn: [n2]), put(key: "x", value: "1"), run_for("1s"),
        snapshot(n1), compact(n1), settle, crash(n1), restart(n1), get(to: n1, key: "x"), run_for("2s"),
        put(key: "x", value: "2"), run_until(condition: converged, within: "2s"),
    ],
)"#;

struct Late;
impl Design for Late {
    const RESTORE: Restore = Restore::AtFirstTick;
}

#[test]
fn a_state_machine_may_be_restored_at_the_first_tick() {
    struct ShownEarly;
    impl Design for ShownEarly {
        const RESTORE: Restore = Restore::AfterShowing;
    }
    correct::<Late>().play(RESTART);
    correct::<ShownEarly>().play(RESTART);
}

#[test]
#[ignore = "needs many runs"]
fn a_late_state_machine_passes_random_runs() {
    passes_and_repeats::<Late>(correct::<Late>());
}

#[test]
fn a_read_before_the_state_machine_is_restored_is_found() {
    struct Hasty;
    impl Design for Hasty {
        const RESTORE: Restore = Restore::AfterReads;
    }
    let failure = correct::<Hasty>().try_play(RESTART).unwrap_err().to_string();
    assert!(failure.contains("Recovery") && failure.contains("n1 responded to a client before"), "{failure}");
}
