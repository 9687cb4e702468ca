//! Property tests honour known failures, and a test can limit its threads.

use std::{
    collections::BTreeSet,
    env, fs,
    path::PathBuf,
    sync::{Arc, Mutex},
    thread,
};

use planted::whole::{self, Bug, Design, Variant};
use proptest::{
    prelude::*,
    test_runner::{RngAlgorithm, TestRng, TestRunner},
};
use wavetank::{
    Check, Harness,
    checks::{Fact, Finding, ObservedServer},
};

use crate::child::{assert_says, run_test};

/// Another test runs this one in a subprocess, with a bug and a file of known failures.
#[test]
fn properties() {
    let bugs = [Bug::VoteNotSaved, Bug::UnmarkedVotes];
    let bug = bugs.into_iter().find(|bug| env::var("BUG") == Ok(format!("{bug:?}")));
    let harness = Harness::implementation(whole::program(Variant { design: Design::Labelled, bug }));
    let harness = env::var_os("KNOWN").into_iter().fold(harness, Harness::known_failures);
    let config =
        ProptestConfig { cases: 4, max_shrink_iters: 0, failure_persistence: None, ..Default::default() };
    let mut runner = TestRunner::new_with_rng(config, TestRng::deterministic_rng(RngAlgorithm::ChaCha));
    let cases = (wavetank::strategies::scripts(3), harness.run_options());
    let result = runner.run(&cases, |(script, options)| {
        harness.try_play(script)?;
        harness.run_one(&options, 1)?;
        Ok(())
    });
    result.unwrap();
}

#[test]
fn a_property_test_passes_a_known_failure_and_no_other() {
    let path = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("known-in-properties.ron");
    fs::write(&path, "KnownFailures(version: 1, failures: [])").unwrap();
    let run = |bug, accepts| {
        let known = ("KNOWN", path.to_str().unwrap());
        let variables = [known, ("BUG", bug), ("WAVETANK_ACCEPT", accepts), ("WAVETANK_SHRINK", "0")];
        run_test("property_gate::properties", &variables)
    };
    for (bug, accepts, passes, words) in [
        ("VoteNotSaved", "0", false, "Promises"),
        ("VoteNotSaved", "1", true, "a known failure of Promises"),
        ("VoteNotSaved", "0", true, "a known failure of Promises"),
        ("UnmarkedVotes", "0", false, "ElectionQuorum"),
    ] {
        let (has_passed, output) = run(bug, accepts);
        assert_eq!(has_passed, passes, "{bug}: {output}");
        assert_says(&output, &[words]);
    }
}

/// Never objects.
struct Idle;

impl Check for Idle {
    fn name(&self) -> &'static str {
        "Idle"
    }

    fn check(&mut self, _: &Fact<'_>, _: usize, _: &[ObservedServer]) -> Finding {
        Finding::Holds
    }
}

#[test]
fn seeds_run_on_as_many_threads_as_the_test_allows() {
    let used_threads = |threads| {
        let seen = Arc::new(Mutex::new(BTreeSet::new()));
        let noted = Arc::clone(&seen);
        let test = thread::current().id();
        let harness = Harness::implementation(wavetank_built_in::reference()).quiet().check(move || {
            let thread = Some(thread::current().id()).filter(|id| *id != test);
            noted.lock().unwrap().extend(thread.map(|id| format!("{id:?}")));
            Idle
        });
        harness.seeds(0..40).threads(threads).run();
        seen.lock().unwrap().len()
    };
    assert_eq!([used_threads(1), used_threads(3)], [1, 3]);
}
