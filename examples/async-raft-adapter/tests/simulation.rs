//! Finds bugs of async-raft.

use std::{env, process::Command, slice, thread};

use async_raft_adapter::AsyncRaft;
use wavetank::{
    Amount, Failure, FaultModel, Harness, implementation,
    sim::{
        choices::{Choices, Random},
        run::{self, Keep, Subject},
        swarm::RunOptions,
    },
};
use wavetank_tokio::Tokio;

/// A lone voter forgets commands when it restarts. With more voters and faults, more bugs show
/// themselves: see [`faults.rs`](faults.rs).
#[test]
fn a_bug_is_found() {
    let FaultModel { crashes, .. } = FaultModel::default();
    let model = FaultModel {
        voters: Amount::exactly(1),
        storm_events: Amount::exactly(3_000),
        snapshot_every_entries: Amount::exactly(0),
        crashes,
        ..FaultModel::without_faults()
    };
    let failure = Harness::server::<Tokio<AsyncRaft>>().faults(model).seeds(0..100).try_run().unwrap_err();
    println!("{failure}");
    let Failure::Run(run) = &failure else { panic!("no run has failed") };
    let check = &run.violation().expect("a check has failed").check;
    assert!(
        ["FreshAnswers", "Linearizability", "StateMachineSafety"].contains(&&**check),
        "{check} has failed"
    );
}

/// With every fault, snapshots and membership changes, most runs show a bug.
#[test]
fn more_bugs_are_found() {
    let failure = Harness::server::<Tokio<AsyncRaft>>().seeds(0..3).try_run().unwrap_err();
    println!("{failure}");
    let Failure::Run(run) = &failure else { panic!("no run has failed") };
    assert_ne!(run.violation().expect("a check has failed").check, "Unsupported");
}

/// Only a failure that is not in `known.ron` fails this test. It has no random runs, because a run in which
/// the leader busy-loops takes minutes to end.
#[test]
fn the_exam_finds_only_known_bugs() {
    Harness::server::<Tokio<AsyncRaft>>().known_failures("known.ron").exam();
}

/// Runs the same seeds here, and in another process, which starts with other random numbers and uses
/// several threads. `SEEDS` says how many.
#[test]
fn a_seed_gives_the_same_run_in_another_process() {
    let seeds = env::var("SEEDS").map_or(20, |seeds| seeds.parse().expect("a number"));
    let threads = env::var("THREADS").map_or(1, |threads| threads.parse().expect("a number"));
    // With snapshots, a leader of async-raft can write new ones for ever, while no time passes.
    let model = FaultModel { snapshot_every_entries: Amount::exactly(0), ..FaultModel::default() };
    let raft = implementation::server::<Tokio<AsyncRaft>>();
    let run = |seed: u64| {
        let options = RunOptions::choose_from(&model, &*raft, &mut Choices::new(Random::new(seed)));
        let run = run::run(&options, Subject::new(slice::from_ref(&raft)), seed, Keep::default());
        format!("run {seed:04} {} {} events", run.hash, run.events)
    };
    let mut runs: Vec<String> = thread::scope(|scope| {
        let part = |first| scope.spawn(move || (first..seeds).step_by(threads).map(run).collect::<Vec<_>>());
        let parts = (0..threads as u64).map(part).collect::<Vec<_>>();
        parts.into_iter().flat_map(|part| part.join().expect("no run panics")).collect()
    });
    runs.sort();
    // With one test thread, libtest prints the test's name without a trailing newline.
    println!("\n{}", runs.join("\n"));
    if 1 < threads {
        return;
    }
    let mut second = Command::new(env::current_exe().expect("this test"));
    second.args(["--exact", "a_seed_gives_the_same_run_in_another_process", "--nocapture"]);
    let output = second.env("THREADS", "3").output().expect("the test runs again");
    let output = String::from_utf8(output.stdout).expect("text");
    let others = output.lines().filter(|line| line.starts_with("run ")).collect::<Vec<_>>();
    assert_eq!(runs, others);
}
