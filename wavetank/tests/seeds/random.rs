//! Random histories pass with extreme settings, with lasting faults, and on the other built-in Rafts.
//! `quality/simulation` runs the ordinary histories of `raft-core`.

use std::{collections::BTreeSet, fs, path::Path};

use wavetank::{Harness, internal, scenario};
use wavetank_process::LastingFault;
use wavetank_sim::{
    choices::{Choices, Random},
    client::ClientOptions,
    cluster::ClusterOptions,
    disk::Guarantees,
    fault_injector::Budget,
    run::{CLIENTS_REPLACED, Keep, Subject, Verdict, WAIT_EXPIRED, run_seed_of},
    swarm::RunOptions,
    time::Span,
};

/// How many histories of each implementation.
const SEEDS: u64 = 56;

fn harness(name: &str) -> Harness {
    Harness::implementation(wavetank_built_in::find(&[name.to_owned()]).expect("it is built in").remove(0))
}

/// The extreme values that are allowed are hard on a cluster, but it still recovers when all faults
/// are healed. `sim/runs/src/random/swarm/validate.rs` has the limits.
#[test]
fn the_most_extreme_valid_settings_pass() {
    let extremes: [fn(&mut RunOptions); 14] = [
        |run| run.cluster.tick = Span::from_millis(1),
        |run| run.cluster.tick = Span::from_secs(10),
        |run| run.cluster.raft.heartbeat_ticks = 9,
        |run| (run.cluster.raft.heartbeat_ticks, run.cluster.raft.election_timeout_ticks) = (1, 2),
        |run| run.cluster.drift_ppm = vec![500_000, -500_000, 0],
        |run| run.cluster.network.latency_min = Span::from_secs(3_600),
        |run| run.cluster.network.latency_mean = Span::from_secs(3_600),
        |run| run.cluster.network.loss_permille = 1_000,
        |run| run.cluster.network.capacity = Some(1),
        |run| run.cluster.disk.latency_min = run.cluster.longest_election_timeout(),
        |run| run.cluster.disk.latency_mean = run.cluster.longest_election_timeout(),
        |run| run.cluster.clients[0].timeout = Span(1),
        |run| run.faults.crashes = 1_000,
        |run| run.cluster.raft.tuning.max_busy_ticks = Some(20),
    ];
    for (place, change) in extremes.into_iter().enumerate() {
        let cluster =
            ClusterOptions { clients: vec![ClientOptions::default(); 2], ..ClusterOptions::default() };
        let faults = Budget { events: 1_000, crashes: 1, partitions: 1, ..Budget::default() };
        let mut options = RunOptions { programs: vec!["raft-core".to_owned()], cluster, faults };
        change(&mut options);
        harness("raft-core")
            .run_one(&options, 1)
            .unwrap_or_else(|failure| panic!("extreme {place}: {failure}"));
    }
}

#[test]
fn a_run_does_not_wait_for_a_client_that_has_failed_because_of_an_election() {
    let reference = wavetank_built_in::reference();
    let mut runs = (0..1_000).map(|seed| run_seed_of(&reference, seed, Keep::default()));
    let run =
        runs.find(|run| run.branches.contains_key(CLIENTS_REPLACED)).expect("about 1 run in 40 has one");
    assert_eq!(run.verdict, Verdict::Pass);
    assert!(!run.branches.contains_key(WAIT_EXPIRED));
}

/// A minority keeps each fault, and the others feel it while they serve clients and remove a faulty server.
#[test]
fn the_core_stays_available_with_a_faulty_minority() {
    for (voters, fault) in
        [3, 4, 5].into_iter().flat_map(|voters| LastingFault::ALL.iter().map(move |fault| (voters, *fault)))
    {
        let mut cluster = ClusterOptions { voters, lasting_fault: Some(fault), ..ClusterOptions::default() };
        (cluster.raft.pre_vote, cluster.raft.check_quorum, cluster.raft.tuning.max_busy_ticks) =
            (true, true, Some(20));
        let faults = Budget { events: 1_000, changes: 1, ..Budget::default() };
        let options = RunOptions { programs: vec!["raft-core".to_owned()], cluster, faults };
        let report = harness("raft-core").run_one(&options, 1).unwrap();
        assert_eq!(report.faults.get(fault.name()).map(|counters| counters.effective), Some(1), "{fault:?}");
    }
}

/// The leader's own write ends after the change, and the acknowledgement that follows is no news to it.
#[test]
fn a_leader_that_has_removed_itself_need_not_commit_later_entries() {
    let text = r#"Scenario(story: "A test.", cluster: (voters: 2, tuning: (removed_leader_stays: true)), script: [
        elect(n1), settle,
        change(remove: [n1]), stall(n1, 0), settle,
        put(key: "x", value: "1"), settle,
        stall(n1, 1000), settle,
        redeliver(kind: AppendEntriesReply, nth_last: 1), run_for("100ms"),
        expect(leader(n1)),
    ])"#;
    let scenario = scenario::parse("test.ron", text).unwrap();
    let core = wavetank_built_in::built_in();
    let outcome = internal::play(&scenario, Subject::new(&core[..1]));
    assert_eq!(outcome.verdict.unwrap(), Verdict::Pass);
}

/// Two snapshots become durable simultaneously, so no log has the members of the first one when it is applied.
#[test]
fn an_unknown_configuration_is_no_violation() {
    let text = r#"Scenario(story: "A test.", cluster: (spares: 2, check_quorum: false, pre_vote: false), script: [
        elect(n1), settle,
        // n3 misses two membership changes. A snapshot after each of them is delayed.
        partition([[n3]]), change(learn: [n4]), settle, snapshot(n1), settle,
        keep_holding(kind: InstallSnapshot, to: n3), heal, run_for("40ms"),
        change(learn: [n5]), settle, snapshot(n1), run_for("1s"),
        // It writes and syncs the file of each snapshot, while the two writes to its log wait.
        stall(n3, 2), release(kind: InstallSnapshot, to: n3, nth: 1),
        release(kind: InstallSnapshot, to: n3, nth_last: 1), complete(n3, 2), complete(n3, 2),
        // It syncs for the first of those writes when the second has completed too.
        pause(n3), complete(n3, 1), complete(n3, 1), resume(n3), complete(n3, 1),
        // So it has applied the first snapshot, and the second one is durable.
        expect(applied(n3, 2)),
        lose_power(n3, lost), restart(n3), expect(applied(n3, 3)),
    ])"#;
    let scenario = scenario::parse("test.ron", text).unwrap();
    let core = wavetank_built_in::built_in();
    let outcome = internal::play(&scenario, Subject::new(&core[..1]));
    assert_eq!(outcome.verdict.unwrap(), Verdict::Pass);
}

/// The functions that change the core's state. The adapter calls them, or they are named here.
#[test]
fn the_adapter_uses_every_function_of_the_core() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let read = |folder: &str| -> String {
        let files = fs::read_dir(root.join(folder)).expect("it is there").map(|file| file.unwrap().path());
        files.map(|file| fs::read_to_string(file).unwrap()).collect()
    };
    let core = read("raft-core/src/raft") + &fs::read_to_string(root.join("raft-core/src/raft.rs")).unwrap();
    let adapter = read("adapters/raft-core/src").split_whitespace().collect::<String>();
    let functions =
        core.lines().filter_map(|line| line.strip_prefix("    pub fn ")?.split_once("(&mut self"));
    let unused = functions.map(|(name, _)| name).filter(|name| !adapter.contains(&format!("raft.{name}(")));
    // One tick is `advance` by one, and several proposals are one after the other. The third one is for logs.
    assert_eq!(unused.collect::<BTreeSet<_>>(), ["propose_all", "take_events", "tick"].into());
}

#[cfg(feature = "raft-rs")]
#[test]
fn histories_of_raft_rs_have_only_known_failures_and_are_rich() {
    let summary = harness("raft-rs").known_failures("../adapters/raft-rs/known.ron").seeds(0..SEEDS).run();
    crate::richness::assert_ensemble(&summary, &[wavetank_process::branches::MEMBER_UPDATED]);
}

#[cfg(feature = "raft-rs")]
#[test]
fn a_priority_makes_raft_rs_panic_in_its_first_election() {
    let harness = harness("raft-rs").setting("priorities", [true]).seeds(0..SEEDS);
    let failure = harness.known_failures("../adapters/raft-rs/known.ron").try_run().expect_err("it panics");
    assert!(failure.to_string().contains("term should be set"), "{failure}");
}

/// The crate's leases outlast a partition, so these runs have no faults.
#[cfg(feature = "raft-rs")]
#[test]
fn the_leases_of_raft_rs_serve_reads_without_faults() {
    let harness = harness("raft-rs").setting("leases", [true]).faults(wavetank::FaultModel::without_faults());
    // The known failures would excuse a stale read.
    let harness = harness.allow_deviation("answer-confirmed", "a lease needs no round");
    let summary = harness.allow_idle("ConfigurationSafety").allow_idle("Recovery").seeds(0..SEEDS).run();
    assert!(summary.allowed.contains_key("answer-confirmed"), "no read has used a lease");
}

/// Whoever adds an implementation adds its test above.
#[test]
fn every_implementation_is_tested() {
    let names =
        wavetank_built_in::built_in().iter().map(|program| program.name().to_owned()).collect::<Vec<_>>();
    assert!(names.iter().all(|name| ["raft-core", "raft-rs"].contains(&name.as_str())), "{names:?}");
}

/// The log keeps everything on disks that leave whatever real file systems may leave.
#[test]
#[ignore = "needs many runs"]
fn histories_on_strict_disks_pass() {
    let programs = wavetank_built_in::built_in();
    for strict in [Guarantees::AsDocumented, Guarantees::Ext4] {
        let mut lossy_crashes = 0;
        for seed in 0..SEEDS {
            let mut options = RunOptions::choose(&*programs[0], &mut Choices::new(Random::new(seed)));
            options.cluster.disk.strict = Some(strict);
            let report = harness("raft-core").run_one(&options, seed).unwrap();
            lossy_crashes += report.tally.lossy_crashes;
        }
        assert!(SEEDS / 2 < lossy_crashes, "{strict:?}: {lossy_crashes}");
    }
}
