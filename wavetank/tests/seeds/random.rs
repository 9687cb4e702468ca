//! Randomized histories of every implementation pass, and were worth running.
//!
//! A run in which nothing happens passes as well. So the ensemble has to be rich: half of the runs have
//! thousands of events, more than two elections and thirty answers; a third have a lossy crash; every fault made a
//! difference somewhere, and every check had something to decide. The list of rates is written out here, so that one cannot go
//! missing unseen.

use std::{collections::BTreeSet, fs, path::Path};

use wavetank::{
    checks,
    choices::{Choices, Random},
    client::ClientOptions,
    cluster::ClusterOptions,
    disk::Guarantees,
    explore::{Richness, Summary, explore},
    fault_injector::{Budget, FaultKind},
    implementation,
    run::{self, Keep, Subject, Verdict},
    swarm::RunOptions,
    time::Span,
};
use wavetank_process::{LastingFault, branches};

use crate::operations::{
    self,
    Proof::{self, Branch, EachRun, Trace, Unused},
};

/// How many histories of each implementation.
const SEEDS: u64 = 56;

/// The faults that are rates. Those that strike at moments are [`FaultKind::ALL`].
const RATES: [&str; 14] = [
    "clock_drift",
    "copied_write",
    "duplicate",
    "forgotten_write",
    "full_queue",
    "large_block",
    "loss",
    "lost_snapshot",
    "priority",
    "reorder",
    "reordered_request",
    "reverted_write",
    "spared_message",
    "torn_sector",
];

#[test]
fn histories_of_raft_core_pass_and_are_rich() {
    let summary = assert_pass_and_rich("raft-core");
    let core = &implementation::built_in()[0];
    let adapter = operations::names("process/src/adapter.rs", "pub trait Adapter", "    fn ");
    operations::assert_used(ADAPTER, &adapter, &summary, core);
    let controls = operations::names("process/src/process.rs", "pub enum Control", "    ");
    operations::assert_used(CONTROLS, &controls, &summary, core);
    let stray = summary.faults[FaultKind::StrayRequest.name()];
    assert!(stray.effective < stray.fired, "a refused request has no effect: {stray:?}");
    for role in ["follower", "candidate"] {
        for request in ["to_transfer", "for_change", "for_snapshot"] {
            let branch = format!("{role}_asked_{request}");
            assert!(summary.branches.contains_key(&*branch), "no run reached {branch}");
        }
    }
}

const FORMATS: Proof = Unused("only upgrades need it: see `formats.rs`");

/// The functions of an adapter.
const ADAPTER: &[(&str, Proof)] = &[
    ("declare", EachRun),
    ("semantics", EachRun),
    ("endures", EachRun),
    ("setup", EachRun),
    ("start", EachRun),
    ("start_with_store", EachRun),
    ("advance", EachRun),
    ("ticks_until_timeout", EachRun),
    ("wants_election_timeout", EachRun),
    ("set_election_timeout", EachRun),
    ("step", EachRun),
    ("use_format", FORMATS),
    ("propose", EachRun),
    ("pass_on", FORMATS),
    ("read", Trace("reads at index")),
    ("campaign", Branch("campaign_accepted")),
    ("transfer", Branch("transfer_accepted")),
    ("forget_leader", Branch("leader_forgotten")),
    ("report_unreachable", Branch("peer_taken_for_unreachable")),
    ("propose_change", Branch("change_accepted")),
    ("apply_change", Branch(branches::CHANGED_AT_ONCE)),
    ("change_context", Unused("the key-value store ignores it: see the tests of the server")),
    ("drain", EachRun),
    ("persisted", EachRun),
    ("applied", EachRun),
    ("applies_later", Branch(branches::APPLIED_LATER)),
    ("excuses_peer", Trace("rejects a message from")),
    ("has_lost_entries", Unused("only after a mistake of an operator: see `designs/noticing.rs`")),
    ("install_snapshot", Branch(branches::INSTALLED)),
    ("may_install_snapshot", Branch(branches::INSTALLED)),
    ("configuration", Branch(branches::CHANGED_AT_ONCE)),
    ("configuration_in_force", Unused("only programs behind the pipe report it, see `verdicts/reports.rs`")),
    ("lacks_snapshots", Branch(branches::TAKEN)),
    ("take_own_snapshot", Unused("only programs behind the pipe take their own, see `.ci/test_go`")),
    ("wants_snapshot", Branch(branches::TAKEN_FOR_A_NEWCOMER)),
    ("snapshot_available", Branch(branches::TAKEN)),
    ("compact", Branch(branches::COMPACTED)),
    ("report_snapshot", Branch(branches::SENT)),
    ("observe", EachRun),
    ("fork", Unused("only searches and shrinking copy clusters, see `determinism.rs`")),
    ("digest", EachRun),
    ("own_state", Unused("only programs behind the pipe have one, see `any_language.rs`")),
    ("hash_state", Unused("only searches recognise states, see `broken/searched.rs`")),
    ("log", EachRun),
    ("log_behind", EachRun),
    ("preemption", Unused("only a Raft in Go has threads that can be held, see `.ci/test_go`")),
    ("describe", EachRun),
    ("render", Trace("AppendEntries")),
];

/// The requests of an operator.
const CONTROLS: &[(&str, Proof)] = &[
    ("Campaign", Branch("campaign_accepted")),
    ("Transfer", Branch("transfer_accepted")),
    ("Change", Branch("change_accepted")),
    ("ForgetLeader", Branch("leader_forgotten")),
    ("Unreachable", Branch("peer_taken_for_unreachable")),
    ("Snapshot", Branch("snapshot_accepted")),
    ("Compact", Branch("compaction_accepted")),
];

/// The extreme values that are allowed are hard on a cluster, but it still recovers when all faults
/// are healed. `sim/engine/src/random/swarm/validate.rs` has the limits.
#[test]
fn what_is_just_allowed_passes() {
    let extremes: [fn(&mut RunOptions); 14] = [
        |run| run.tank.tick = Span::from_millis(1),
        |run| run.tank.tick = Span::from_secs(10),
        |run| run.tank.raft.heartbeat_ticks = 9,
        |run| (run.tank.raft.heartbeat_ticks, run.tank.raft.election_timeout_ticks) = (1, 2),
        |run| run.tank.drift_ppm = vec![500_000, -500_000, 0],
        |run| run.tank.network.latency_min = Span::from_secs(3_600),
        |run| run.tank.network.latency_mean = Span::from_secs(3_600),
        |run| run.tank.network.loss_permille = 1_000,
        |run| run.tank.network.capacity = Some(1),
        |run| run.tank.disk.latency_min = run.tank.longest_election_timeout(),
        |run| run.tank.disk.latency_mean = run.tank.longest_election_timeout(),
        |run| run.tank.clients[0].timeout = Span(1),
        |run| run.faults.crashes = 1_000,
        |run| run.tank.raft.tuning.max_busy_ticks = Some(20),
    ];
    let programs = implementation::find(&["raft-core".to_owned()]).unwrap();
    for (place, change) in extremes.into_iter().enumerate() {
        let tank = ClusterOptions { clients: vec![ClientOptions::default(); 2], ..ClusterOptions::default() };
        let faults = Budget { events: 1_000, crashes: 1, partitions: 1, ..Budget::default() };
        let mut options = RunOptions { programs: vec!["raft-core".to_owned()], tank, faults };
        change(&mut options);
        assert_eq!(options.validate(), Ok(()), "extreme {place}");
        let report = run::run(&options, Subject::new(&programs), 1, Keep::default());
        assert_eq!(report.verdict, Verdict::Pass, "extreme {place}");
    }
}

/// A minority keeps each fault, and the others feel it while they serve clients and remove a faulty server.
#[test]
fn the_core_goes_on_with_a_faulty_minority() {
    let programs = implementation::find(&["raft-core".to_owned()]).unwrap();
    for (voters, fault) in
        [3, 4, 5].into_iter().flat_map(|voters| LastingFault::ALL.iter().map(move |fault| (voters, *fault)))
    {
        let mut tank = ClusterOptions { voters, lasting_fault: Some(fault), ..ClusterOptions::default() };
        (tank.raft.pre_vote, tank.raft.check_quorum, tank.raft.tuning.max_busy_ticks) =
            (true, true, Some(20));
        let faults = Budget { events: 1_000, changes: 1, ..Budget::default() };
        let options = RunOptions { programs: vec!["raft-core".to_owned()], tank, faults };
        assert_eq!(options.validate(), Ok(()), "{fault:?}");
        let report = run::run(&options, Subject::new(&programs), 1, Keep::default());
        assert_eq!(report.verdict, Verdict::Pass, "{fault:?} with {voters} voters");
        assert_eq!(report.faults.get(fault.name()).map(|counters| counters.effective), Some(1), "{fault:?}");
    }
}

/// In these runs two snapshots become durable at once, so that no log tells the members between them.
#[test]
fn unknown_members_accuse_nobody() {
    let programs = implementation::find(&["raft-core".to_owned()]).unwrap();
    for seed in [77_049, 1_797_953_657_182] {
        let options = RunOptions::choose(&*programs[0], &mut Choices::new(Random::new(seed)));
        let report = run::run(&options, Subject::new(&programs), seed, Keep::default());
        assert_eq!(report.verdict, Verdict::Pass, "{seed}");
    }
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
    let raft = implementation::find(&["raft-rs".to_owned()]).expect("the feature brings it").remove(0);
    let harness = wavetank::Harness::implementation(raft).known_failures("../adapters/raft-rs/known.ron");
    assert_ensemble(&harness.seeds(0..SEEDS).run(), &[branches::MEMBER_UPDATED]);
}

/// It does not show which servers grant pre-votes. All other checks were exercised.
#[cfg(feature = "openraft")]
#[test]
fn histories_of_openraft_pass_and_are_rich() {
    let summary = explore("openraft", 0..SEEDS, |_| ()).expect("it is built in");
    for outcome in summary.failed.iter().chain(&summary.inconclusive) {
        eprintln!("openraft seed {}: {}", outcome.seed, outcome.verdict);
    }
    assert_eq!((summary.passed, summary.failed.len(), summary.inconclusive.len()), (SEEDS, 0, 0));
    assert_eq!(summary.idle_faults(), [""; 0]);
    assert_eq!(summary.idle_checks(), ["PreVoteQuorum"]);
    assert!(SEEDS < summary.changes, "only {} changes of members took effect", summary.changes);
}

/// Whoever adds an implementation adds its test above.
#[test]
fn every_implementation_is_tested() {
    let names =
        implementation::built_in().iter().map(|program| program.name().to_owned()).collect::<Vec<_>>();
    assert!(
        names.iter().all(|name| ["raft-core", "raft-rs", "openraft"].contains(&name.as_str())),
        "{names:?}"
    );
}

/// The log keeps everything on disks that leave whatever real file systems may leave.
#[test]
#[ignore = "needs many runs"]
fn histories_on_strict_disks_pass() {
    let programs = implementation::built_in();
    for strict in [Guarantees::AsDocumented, Guarantees::Ext4] {
        let mut lossy_crashes = 0;
        for seed in 0..SEEDS {
            let mut options = RunOptions::choose(&*programs[0], &mut Choices::new(Random::new(seed)));
            options.tank.disk.strict = Some(strict);
            let report = run::run(&options, Subject::new(&programs[..1]), seed, Keep::default());
            assert_eq!(report.verdict, Verdict::Pass, "{strict:?}, seed {seed}");
            lossy_crashes += report.tally.lossy_crashes;
        }
        assert!(SEEDS / 2 < lossy_crashes, "{strict:?}: {lossy_crashes}");
    }
}

fn assert_pass_and_rich(program: &str) -> Summary {
    let summary = explore(program, 0..SEEDS, |_| ()).expect("it is built in");
    for outcome in summary.failed.iter().chain(&summary.inconclusive) {
        eprintln!("{program} seed {}: {}", outcome.seed, outcome.verdict);
    }
    assert_eq!((summary.passed, summary.failed.len(), summary.inconclusive.len()), (SEEDS, 0, 0));
    assert_ensemble(&summary, &[]);
    summary
}

/// The implementation has nothing that could reach the branches `lacks`.
fn assert_ensemble(summary: &Summary, lacks: &[&str]) {
    assert_rich(summary);
    assert_faults_strike(summary);
    assert_checks_decide(summary);
    assert_branches_reached(summary, lacks);
}

/// Snapshots are taken, sent and installed, and members come, go and change their capacity, in some run or other. Too rare for
/// so few runs is that a snapshot is given up, that nobody has any use for it, that a newer one comes while it is received, and that a
/// change is refused for another reason than that one is pending: each happens in one of forty, or so. (The tests of the replica reach them.)
fn assert_branches_reached(summary: &Summary, lacks: &[&str]) {
    let rare = [branches::FAILED, branches::UNWANTED, branches::SUPERSEDED, branches::CHANGE_REFUSED];
    let all = branches::SNAPSHOTS.into_iter().chain(branches::MEMBERS).chain([
        branches::MEMBER_UPDATED,
        branches::APPLIED_LATER,
        branches::CHANGE_APPLIED_LATER,
    ]);
    for branch in all.filter(|branch| !rare.contains(branch) && !lacks.contains(branch)) {
        assert!(summary.branches.contains_key(branch), "no run reached {branch}: {:?}", summary.branches);
    }
}

fn assert_rich(summary: &Summary) {
    assert_eq!(summary.runs(), SEEDS);
    let median = summary.median().expect("there were runs");
    let Richness { events, elections, acknowledged, .. } = median;
    assert!(3_000 <= events, "{median:?}");
    assert!(3 <= elections, "{median:?}");
    assert!(30 <= acknowledged, "{median:?}");
    // About half of all runs have one, so the median is 0 or 1 by chance.
    let lossy = summary.richness.iter().filter(|run| 0 < run.lossy_crashes).count() as u64;
    assert!(SEEDS <= 3 * lossy, "only {lossy} runs have a lossy crash");
}

fn assert_faults_strike(summary: &Summary) {
    // The core leaves it to its server to notice mistakes of operators, and its state is in memory.
    let kinds = FaultKind::ALL
        .iter()
        .filter(|kind| !matches!(kind, FaultKind::Mistake | FaultKind::Stop | FaultKind::Preemption));
    let faults = kinds.map(|kind| kind.name()).chain(RATES).collect::<BTreeSet<_>>();
    // A lasting fault counts only if it was felt, and a test above runs each of them.
    let struck = summary.faults.keys().map(String::as_str).filter(|name| !name.starts_with("lasting_"));
    // This one is too rare for so few seeds. See `aims.rs`.
    let struck = struck.filter(|name| *name != "early_campaign");
    assert_eq!(struck.collect::<BTreeSet<_>>(), faults);
    for (name, counters) in &summary.faults {
        assert!(0 < counters.armed, "{name} was never meant to strike: {counters:?}");
        assert!(0 < counters.fired, "{name} never struck: {counters:?}");
        assert!(0 < counters.effective, "{name} never made a difference: {counters:?}");
    }
    assert_eq!(summary.idle_faults(), [""; 0]);
}

fn assert_checks_decide(summary: &Summary) {
    let built_in = checks::built_in();
    let checks = built_in.iter().map(|check| check.name()).chain(["Linearizability", "Liveness"]);
    assert_eq!(summary.checks.keys().map(String::as_str).collect::<BTreeSet<_>>(), checks.collect());
    for (name, counters) in &summary.checks {
        assert!(0 < counters.non_trivial, "{name} never had anything to decide: {counters:?}");
        assert!(counters.non_trivial <= counters.evaluations, "{name}: {counters:?}");
    }
    assert_eq!(summary.idle_checks(), [""; 0]);
    // This one is made once for each run that gets that far. Only most runs of short terms do not.
    assert!((SEEDS * 2 / 3..=SEEDS).contains(&summary.checks["Liveness"].evaluations));
    // This one is made of every answer.
    assert!(35 * SEEDS < summary.checks["Linearizability"].evaluations);
}
