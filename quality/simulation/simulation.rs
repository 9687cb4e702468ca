//! Tests `raft-core` in the simulator, in the same way as you would test your own Raft.
//!
//! Run these tests with `cargo test --test simulation`. They take turns, and those after a failure
//! fail without running, so that one bug gives one report.

mod support;

use proptest::{prelude::*, test_runner::RngSeed};
use support::{Turn, assert_rich};
use wavetank::{Harness, strategies};

/// For your own Raft, write `Harness::adapter::<MyRaft>()`. This one comes with wavetank.
fn harness() -> Harness {
    Harness::named("raft-core")
}

/// Each seed has its own cluster, clients and faults. A failure is shrunk, and saved as a scenario.
/// `WAVETANK_SEED=32` replays one seed with its trace, and `WAVETANK_SEEDS=10000` runs more seeds.
#[test]
fn random_histories() {
    let _turn = Turn::take();
    let summary = harness().seeds(0..100).run();
    assert_rich(&summary);
}

/// A seed always produces the same run.
#[test]
fn replay_of_one_seed() {
    let _turn = Turn::take();
    let first = harness().replay(17);
    let second = harness().replay(17);
    assert!(first.trace() == second.trace(), "seed 17 produced two different traces");
}

/// proptest generates scripts of elections, requests, lost messages, partitions and crashes.
#[test]
fn scripts_from_proptest() {
    let _turn = Turn::take();
    let config = ProptestConfig {
        cases: 100,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    };
    proptest!(config, |(script in strategies::scripts(3))| {
        harness().try_play(script)?;
    });
}

/// The exam has a scripted test for each bug that is known from other Rafts.
#[test]
fn the_exam() {
    let _turn = Turn::take();
    harness().quiet().exam();
}

/// Each file in `scenarios/` passes, and matches its trace in `snapshots/`. `INSTA_UPDATE=always` accepts
/// new and changed traces.
#[test]
fn traces_of_scenarios() {
    let _turn = Turn::take();
    wavetank::assert_golden_traces!(harness().quiet(), "../../scenarios", compact);
}
