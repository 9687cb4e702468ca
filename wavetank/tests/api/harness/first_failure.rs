//! The first failing test says everything that is needed to fix its bugs.

use std::{env, fs, path::Path};

use planted::{adapters, twist::Twist};
use wavetank::{
    Harness,
    process::{Adapter as _, Boot, Recovered},
};
use wavetank_raft_core::RaftCore;

use super::{Wrong, assert_says, failure, harness, this_test_with};

#[test]
fn a_panic_in_a_method_for_reports_keeps_the_seed_and_the_report() {
    for method in ["render", "describe", "observe"] {
        let text = failure(&harness(Wrong::PanicsIn(method)).seeds(3..4));
        assert_says(&text, &["seed 3 of faulty violates Panic", &format!("no {method} ("), "to reproduce"]);
    }
}

#[test]
fn a_vote_need_not_name_its_candidate() {
    let votes = |wrong| harness(wrong).run().checks["ElectionQuorum"].non_trivial;
    assert_eq!(votes(Wrong::NamesNoCandidate), votes(Wrong::Nothing));
}

#[test]
fn a_log_may_restart_at_its_snapshot() {
    let harness = Harness::implementation(planted::adapter::<adapters::RestartsAtSnapshot>());
    let run = harness.play(
        r#"Scenario(story: "A restart.", cluster: (snapshots: (keep_entries_behind_snapshot: 1)), script: [
            elect(n1), put(key: "x", value: "1"), settle, snapshot(n1), crash(n1), restart(n1), recover])"#,
    );
    assert_says(&run.trace(), &["restart(n1)"]);
}

#[test]
fn a_lost_election_says_why() {
    for (steps, why) in [
        ("crash(n2)", "it is not running"),
        ("crash(n1), cut(from: n3, to: n2)", "n1 is not running, and n3 is cut off from it"),
        ("elect(n1), settle_among([n1, n3]), drop()", "n3 has a more up-to-date log"),
    ] {
        let failure = harness(Wrong::Nothing).try_play(&*format!("{steps}, elect(n2)")).unwrap_err();
        assert_says(&failure.to_string(), &["n2 was not elected: ", why]);
    }
}

/// With pre-votes its timers never fire. Otherwise it forgets its vote.
#[derive(Clone, Debug, Default)]
struct TwoBugs {
    stalls: bool,
}

impl Twist for TwoBugs {
    fn started(&mut self, boot: &Boot) {
        self.stalls = boot.options.pre_vote;
    }

    fn recovered(&self, recovered: Recovered) -> Recovered {
        adapters::ForgetsVoteAtRestart.recovered(recovered)
    }

    fn advance(&mut self, core: &mut RaftCore, ticks: u64) {
        if !self.stalls {
            core.advance(ticks);
        }
    }
}

#[test]
fn each_kind_of_failure_is_listed_and_safety_is_reported() {
    let harness = || Harness::implementation(planted::adapter::<TwoBugs>());
    if env::var("WAVETANK_SHRINK").is_ok() {
        let stalls = |seed: &u64| failure(&harness().seeds(*seed..seed + 1)).contains("violates Liveness");
        let first = (0..20).find(stalls).unwrap();
        harness().seeds(first..first + 8).run();
    }
    let name = "first_failure::each_kind_of_failure_is_listed_and_safety_is_reported";
    let (_, told) = this_test_with(name, &[("WAVETANK_SHRINK", "0")]);
    let in_order = ["Recovery fails in", "Liveness fails in", "where it is stuck", "violates Recovery"];
    assert_says(&told, &in_order);
    assert!(in_order.map(|words| told.find(words)).is_sorted(), "{told}");
}

#[test]
fn a_single_seed_prints_its_violation_before_it_is_shrunk() {
    if env::var("WAVETANK_SHRINK").is_ok() {
        let harness = harness(Wrong::PanicsIn("observe"));
        harness.try_replay(4).expect_err("it fails");
        harness.replay(3);
    }
    let name = "first_failure::a_single_seed_prints_its_violation_before_it_is_shrunk";
    let (_, told) = this_test_with(name, &[("WAVETANK_SHRINK", "1")]);
    let (before, _) = told.split_once("seed 3 of faulty violates Panic").expect(&told);
    assert_says(before, &["shrinking seed 3 of faulty, which violates Panic:", "no observe"]);
    assert!(!told.contains("seed 4"), "a failure that is returned is not printed: {told}");
}

#[test]
fn the_exam_writes_all_reports_and_reasons_to_a_file() {
    if env::var("WAVETANK_SHRINK").is_ok() {
        Harness::implementation(planted::adapter::<adapters::ForgetsVoteAtRestart>()).exam();
    }
    let name = "first_failure::the_exam_writes_all_reports_and_reasons_to_a_file";
    let (_, told) = this_test_with(name, &[("WAVETANK_SHRINK", "0")]);
    let path = told.lines().find_map(|line| line.strip_prefix("all results")).expect(&told);
    let file = fs::read_to_string(Path::new(path.trim())).unwrap();
    assert_says(
        &file,
        &["FAILED  vote-forgotten-at-restart", "stopped        A server remembers an entry that"],
    );
    assert!(file.lines().any(|line| line.starts_with("  not reached") && line.ends_with(')')), "{file}");
}
