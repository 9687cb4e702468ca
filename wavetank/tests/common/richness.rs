//! Asserts that random histories were worth running, because a run in which nothing happens passes too.
//!
//! Half of the runs must have thousands of events, three elections and thirty responses, and a third must
//! lose data in a crash. Every fault must take effect, and every check must be exercised.

use std::collections::BTreeSet;

use wavetank::process::branches;
use wavetank_sim::{
    checks,
    explore::{Richness, Summary},
    fault_injector::FaultKind,
};

/// These are too rare for so few seeds. See `aims.rs`.
const RARE: [&str; 4] = ["crossed_campaign", "early_campaign", "repeated_snapshot", "scale_down"];

/// The faults that are rates or variants. Those that strike at moments are [`FaultKind::ALL`].
const RATES: [&str; 16] = [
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
    "unreachable_report",
    "waiting_request",
];

/// `lacks` names the branches that the implementation cannot reach, and the faults that cannot affect it.
pub(crate) fn assert_ensemble(summary: &Summary, lacks: &[&str]) {
    assert_rich(summary);
    assert_faults_strike(summary, lacks);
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
        assert!(
            summary.branches.points.contains_key(branch),
            "no run reached {branch}: {:?}",
            summary.branches
        );
    }
}

fn assert_rich(summary: &Summary) {
    let runs = summary.runs();
    let median = summary.median().expect("there were runs");
    let Richness { events, elections, acknowledged, .. } = median;
    assert!(3_000 <= events, "{median:?}");
    assert!(3 <= elections, "{median:?}");
    assert!(30 <= acknowledged, "{median:?}");
    // About half of all runs have one, so the median is 0 or 1 by chance.
    let lossy = summary.richness.iter().filter(|run| 0 < run.lossy_crashes).count() as u64;
    assert!(runs <= 3 * lossy, "only {lossy} runs have a lossy crash");
}

fn assert_faults_strike(summary: &Summary, lacks: &[&str]) {
    let core = wavetank_built_in::reference();
    let kinds = FaultKind::ALL.iter().filter(|kind| kind.applies_to(&*core));
    let faults = kinds
        .map(|kind| kind.name())
        .chain(RATES)
        .filter(|name| !RARE.contains(name))
        .collect::<BTreeSet<_>>();
    // A lasting fault counts only if it was felt, and `seeds/random.rs` runs each of them.
    let struck = summary.faults.keys().map(String::as_str).filter(|name| !name.starts_with("lasting_"));
    let struck = struck.filter(|name| !RARE.contains(name));
    assert_eq!(struck.collect::<BTreeSet<_>>(), faults);
    for (name, counters) in summary.faults.iter().filter(|(name, _)| !RARE.contains(&name.as_str())) {
        if lacks.contains(&name.as_str()) {
            assert_eq!(counters.effective, 0, "{name} took effect after all");
            continue;
        }
        assert!(0 < counters.armed, "{name} was never meant to strike: {counters:?}");
        assert!(0 < counters.fired, "{name} never struck: {counters:?}");
        assert!(0 < counters.effective, "{name} never made a difference: {counters:?}");
    }
    assert_eq!(summary.idle_faults(), [""; 0]);
}

fn assert_checks_decide(summary: &Summary) {
    let runs = summary.runs();
    let built_in = checks::built_in();
    let checks = built_in.iter().map(|check| check.name()).chain(["Linearizability", "Liveness", "Progress"]);
    assert_eq!(summary.checks.keys().map(String::as_str).collect::<BTreeSet<_>>(), checks.collect());
    for (name, counters) in &summary.checks {
        assert!(0 < counters.non_trivial, "{name} never had anything to decide: {counters:?}");
        assert!(counters.non_trivial <= counters.evaluations, "{name}: {counters:?}");
    }
    assert_eq!(summary.idle_checks(), [""; 0]);
    // This one is made once for each run that gets that far. Only most runs of short terms do not.
    assert!((runs * 2 / 3..=runs).contains(&summary.checks["Liveness"].evaluations));
    // This one is made of every answer.
    assert!(35 * runs < summary.checks["Linearizability"].evaluations);
}
