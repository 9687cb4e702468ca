//! Verdicts on a service: a pass needs evidence, and a known failure hides nothing else.

use std::{env, fs, path::PathBuf};

use planted::black_box::{self, Bug};
use wavetank::{
    Amount, Check, Failure, FaultModel, Harness,
    checks::{Fact, Finding, ObservedServer, Violation},
};
use wavetank_sim::{
    explore::{Summary, explore_implementation},
    run::{Keep, Verdict, run_seed_of},
    signature::{KeyFor, Signature},
};

use crate::{
    child::{assert_says, run_test},
    conditions::{Shows, assert_sight},
};

fn explore(bugs: &[Bug], seeds: u64) -> Summary {
    explore_implementation(&black_box::with(bugs), 0..seeds, |_| std::ops::ControlFlow::Continue(()))
}

fn violations(bug: Bug) -> Vec<Violation> {
    let violation = |verdict| if let Verdict::Fail(violation) = verdict { violation } else { unreachable!() };
    let failed = explore(&[bug], 8).failed;
    assert!(!failed.is_empty(), "{bug:?} is not found");
    failed.into_iter().map(|outcome| violation(outcome.verdict)).collect()
}

#[test]
fn a_correct_service_passes() {
    Harness::implementation(black_box::with(&[])).seeds(0..24).run();
}

#[test]
fn a_test_fails_if_one_kind_of_request_never_succeeds() {
    let harness = Harness::implementation(black_box::with(&[Bug::RefusesDeletes])).seeds(0..8).quiet();
    assert_says(&harness.try_run().unwrap_err().to_string(), &["Delete never succeeded"]);
}

#[test]
fn nothing_passes_with_hooks_that_do_not_fit() {
    let harness = || Harness::implementation(black_box::with(&[Bug::MisfitHooks])).quiet();
    let words = ["Raft's rules are not checked, because the hooks do not fit", "-raft-facts=false"];
    assert_says(&harness().seeds(0..2).try_run().unwrap_err().to_string(), &words);

    let scenario = tempfile::Builder::new().suffix(".ron").tempfile().unwrap();
    let steps = r#"run_for("5s"), put(key: "x", value: "1"), run_for("1s")"#;
    fs::write(&scenario, format!("Scenario(story: \"A write.\", script: [{steps}])")).unwrap();
    let play = std::panic::AssertUnwindSafe(|| drop(harness().play(scenario.path())));
    assert_says(std::panic::catch_unwind(play).unwrap_err().downcast_ref::<String>().unwrap(), &words);
}

#[test]
fn a_member_that_has_joined_gets_ordinary_requests() {
    assert_says(&violations(Bug::AddedServerPanics)[0].message, &["a new member got a write"]);
}

#[test]
fn two_bugs_of_one_kind_have_different_signatures() {
    for (bug, expected) in [
        (Bug::RefusesAll, "Liveness/client-not-served/never-served-with-leader"),
        (Bug::RefusesAfterRestart, "Liveness/client-not-served/stopped-serving-with-leader"),
        (Bug::InventsValues, "Linearizability/value-never-written"),
        (Bug::StateHasName, "StateMachineSafety/states-differ/while-running"),
        (Bug::StateHasRestarts, "StateMachineSafety/states-differ/after-"),
    ] {
        let signatures =
            Vec::from_iter(violations(bug).iter().map(|it| Signature::of(it, KeyFor::Storing).to_string()));
        // A fault that comes just before a failure may have nothing to do with it.
        let typical = signatures.iter().filter(|signature| signature.starts_with(expected)).count();
        assert!(signatures.len() < 2 * typical, "{bug:?}: {signatures:?}");
    }
}

#[test]
fn a_slow_start_is_reported_with_the_limit_which_can_be_raised() {
    let slow = Bug::StartsSlowly(200);
    let words = ["time limit: 40 election timeouts (4s)", "RecoveryFactor"];
    Gate::with("slow", "").expect(slow, &[("WAVETANK_SEED", "1")], false, &words);
    Harness::implementation(black_box::with(&[slow])).recovery_factor(6).replay(1);
}

#[test]
fn a_check_that_cannot_run_fails_the_test() {
    struct Mine;
    impl Check for Mine {
        fn name(&self) -> &'static str {
            "Mine"
        }

        fn check(&mut self, _: &Fact<'_>, _: usize, _: &[ObservedServer]) -> Finding {
            Finding::Holds
        }
    }
    let failure =
        Harness::implementation(black_box::with(&[])).seeds(0..2).check(|| Mine).try_run().unwrap_err();
    assert!(matches!(&failure, Failure::Idle { checks, .. } if checks == &["Mine"]), "{failure}");
}

/// The bugs that the tests below pass to the next one.
const GATED: [Bug; 6] = [
    Bug::StartsSlowly(200),
    Bug::RefusesAll,
    Bug::RefusesWrites,
    Bug::UnsyncedIdentity,
    Bug::PanicsAtRestart(1),
    Bug::PanicsAtRestart(4),
];

/// Other tests run this one in a subprocess, with a bug and a file of known failures.
#[test]
fn gated() {
    let bugs = Vec::from_iter(GATED.into_iter().filter(|bug| env::var("BUG") == Ok(format!("{bug:?}"))));
    let short = FaultModel {
        storm_events: Amount::exactly(1_500),
        power_losses: Amount::Within(3..=6),
        ..FaultModel::default()
    };
    let harness = Harness::implementation(black_box::with(&bugs)).faults(short).seeds(0..30);
    let harness = env::var_os("KNOWN").into_iter().fold(harness, Harness::known_failures);
    harness.try_run().unwrap();
}

struct Gate(PathBuf);

impl Gate {
    fn with(name: &str, entries: &str) -> Self {
        let path = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(format!("service-{name}.ron"));
        fs::write(&path, format!("KnownFailures(version: 1, failures: [{entries}])")).unwrap();
        Self(path)
    }

    fn file(&self) -> String {
        fs::read_to_string(&self.0).unwrap()
    }

    #[track_caller]
    fn expect(&self, bug: Bug, variables: &[(&str, &str)], passes: bool, words: &[&str]) {
        let bug = format!("{bug:?}");
        let own = [("BUG", &*bug), ("KNOWN", self.0.to_str().unwrap()), ("WAVETANK_SHRINK", "0")];
        let (passed, output) = run_test("verdicts::gated", &[&own, variables].concat());
        assert_eq!(passed, passes, "{output}");
        assert_says(&output.split_whitespace().collect::<Vec<_>>().join(" "), words);
    }
}

const ACCEPT: (&str, &str) = ("WAVETANK_ACCEPT", "1");
const REQUIRE_RATES: (&str, &str) = ("WAVETANK_REQUIRE_RATES", "1");
const NOT_SERVED: &str = r#"(signature: (check: "Liveness", kind: "client-not-served"), reason: "bug 7")"#;

#[test]
fn known_failures_that_end_every_run_before_a_write_fail_the_test() {
    let gate = Gate::with("useless", NOT_SERVED);
    let before = gate.file();
    let ten = ("WAVETANK_SEEDS", "10");
    for bug in [Bug::RefusesAll, Bug::RefusesWrites] {
        gate.expect(bug, &[ten], false, &["10 of 10 runs before their first successful operation"]);
    }
    gate.expect(Bug::RefusesAll, &[ten, ACCEPT], false, &["the file was not updated"]);
    assert_eq!(gate.file(), before);
}

#[test]
#[ignore = "needs many runs"]
fn a_known_failure_that_becomes_frequent_fails_the_test_even_if_the_search_has_changed() {
    let gate = Gate::with("rate", "");
    let [rare, frequent] = [4, 1].map(Bug::PanicsAtRestart);
    gate.expect(rare, &[ACCEPT], true, &["1 added"]);
    gate.expect(rare, &[REQUIRE_RATES], true, &[]);
    gate.expect(frequent, &[], false, &["has become far more frequent"]);
    fs::write(&gate.0, gate.file().replace("search: \"", "search: \"other")).unwrap();
    gate.expect(frequent, &[], false, &["inconclusive: the known failure", "has no rate for"]);
    gate.expect(Bug::PanicsAtRestart(u64::MAX), &[], true, &["not seen", "has no rate for"]);
    gate.expect(rare, &[REQUIRE_RATES], false, &["WAVETANK_REQUIRE_RATES is set"]);
    gate.expect(rare, &[REQUIRE_RATES, ACCEPT], true, &[]);
}

#[cfg(feature = "cli")]
mod command {
    use super::*;

    #[test]
    fn a_search_without_a_required_rate_is_inconclusive() {
        let gate = Gate::with("required-rate", "");
        let bug = Bug::PanicsAtRestart(4);
        let explore = [REQUIRE_RATES, ("WAVETANK", "explore --seeds 30")];
        // This records a rate for the test, which is a different search.
        gate.expect(bug, &[ACCEPT], true, &["1 added"]);
        gate.expect(bug, &explore, false, &["WAVETANK_REQUIRE_RATES is set", "inconclusive: 30 seeds"]);
        gate.expect(bug, &[REQUIRE_RATES, ("WAVETANK", "explore --seeds 30 --accept")], true, &[]);
        gate.expect(bug, &explore, true, &[]);
    }

    #[test]
    fn a_single_run_is_accepted_with_a_narrower_entry_and_no_rate() {
        let gate = Gate::with("narrower", NOT_SERVED);
        let expect =
            |words, passes, says: &str| gate.expect(Bug::RefusesAll, &[("WAVETANK", words)], passes, &[says]);
        expect("explore --seeds 10", false, "inconclusive: 10 seeds");
        expect("explore --seeds 1", false, "inconclusive: 1 seed");
        expect("explore --seeds 1", false, "adds narrower entries");
        expect("explore --seeds 1 --accept", false, "so you can delete this one");
        let file = gate.file();
        assert!(file.contains("never-served") && !file.contains("rates"), "{file}");
        assert_eq!(file.matches("bug 7").count(), 2, "{file}");

        let narrow = NOT_SERVED.replace("served\"", "served\", symptom: \"stopped-serving-with-leader\"");
        let one = ("WAVETANK", "explore --seeds 1 --shrink 0");
        Gate::with("narrow", &narrow).expect(
            Bug::RefusesAll,
            &[one],
            false,
            &["differs from a known one only in"],
        );
    }

    #[test]
    fn a_saved_run_shrinks_like_its_seed() {
        let command = |words: String| {
            run_test("verdicts::gated", &[("BUG", "PanicsAtRestart(1)"), ("WAVETANK", &words)]).1
        };
        let [saved, shrunk] =
            ["saved", "shrunk"].map(|name| format!("{}/service-{name}.ron", env!("CARGO_TARGET_TMPDIR")));
        let scenario = |run: &str| {
            _ = fs::remove_file(&shrunk);
            assert_says(&command(format!("shrink {run} --save {shrunk}")), &["shrunk to"]);
            fs::read_to_string(&shrunk).unwrap()
        };
        command(format!("replay 1 --without crash --until 0 --save {saved}"));
        let of_seed = scenario("1 --without crash");
        assert_says(&of_seed, &[r#"without: ["crash"]"#, "lose_power"]);
        assert_eq!(scenario(&saved), of_seed);

        let trace = command(format!("run {shrunk} --trace"));
        assert_eq!(
            trace.matches("planted/src/black_box.rs").count(),
            1,
            "the violation is printed once: {trace}"
        );
    }

    #[test]
    #[ignore = "needs many runs"]
    fn a_frequent_failure_names_its_fault_which_can_be_turned_off() {
        let gate = Gate::with("needs", "");
        let expect = |words, passes, says: &str| {
            gate.expect(Bug::UnsyncedIdentity, &[("WAVETANK", words)], passes, &[says]);
        };
        expect("explore --seeds 8 --shrink 0 --without pause", false, "black-box --without pause --trace");
        expect("explore --seeds 30 --accept", true, "1 added");
        expect("explore --seeds 10", true, "also run with `--without power_loss`");
        expect("explore --seeds 10 --without power_loss", true, "10 passed");
    }
}

#[test]
fn a_condition_that_needs_more_than_a_service_shows_is_an_error() {
    assert_sight(&Harness::implementation(black_box::with(&[])), Shows::Status);
    assert_sight(&Harness::implementation(black_box::with(&[Bug::NoStatus])), Shows::Answers);
}

#[test]
fn a_leader_is_known_to_have_campaigned_and_committed() {
    let steps = r#"run_for("3s"), expect(campaigned(leader)), expect(commit_at_least(leader, 1))"#;
    Harness::implementation(black_box::with(&[])).play(steps);
}

#[test]
fn served_probers_slow_down_while_another_is_stuck() {
    let run = |bugs: &[Bug], seed| run_seed_of(&black_box::with(bugs), seed, Keep::default());
    let mut runs = (0..8).map(|seed| (seed, run(&[Bug::RefusesKey("once1")], seed)));
    let (seed, stuck) = runs.find(|(_, report)| report.verdict.violation().is_some()).unwrap();
    assert_eq!(stuck.verdict.violation().unwrap().cause.kind(), Some("member-does-not-serve"));
    let answered = [&stuck, &run(&[], seed)].map(|report| report.operations.completed);
    assert!(answered[0] < answered[1] + 400, "{answered:?}");
}
