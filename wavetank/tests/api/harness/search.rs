//! A test and the command run one search, and obey the same variables.

use std::{collections::BTreeSet, env, fs, path::PathBuf};

use planted::{
    adapters::ForgetsVoteAtRestart,
    whole::{self, Bug, Design, Variant},
};
use serde_json::Value;
use wavetank::{Failure, Harness, harness::Inconclusive};

use super::{Wrong, assert_says, harness, this_test_with};

fn temporary(name: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name)
}

fn faulty() -> Harness {
    Harness::implementation(planted::adapter::<ForgetsVoteAtRestart>()).quiet()
}

/// Runs this subcommand in the test with this name, and returns its lines of JSON.
fn command_in(test: &str, words: &str, more: &[(&str, &str)]) -> Vec<Value> {
    let words = format!("{words} --json");
    let (_, told) = this_test_with(&format!("search::{test}"), &[&[("WAVETANK", &*words)], more].concat());
    let lines = Vec::from_iter(told.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok()));
    assert!(!lines.is_empty(), "{told}");
    lines
}

/// The same for its text, without line breaks.
fn text_in(test: &str, words: &str) -> String {
    let (_, told) = this_test_with(&format!("search::{test}"), &[("WAVETANK", words)]);
    Vec::from_iter(told.split_whitespace()).join(" ")
}

#[test]
fn both_find_the_same_failures() {
    let harness = faulty().seeds(0..16).directory(temporary("same-failures"));
    let found = harness.try_run();
    if env::var_os("WAVETANK").is_some() {
        return;
    }
    let Err(Failure::Run(failed)) = found else { panic!("{found:?}") };
    let folder = temporary("same failures of the command");
    _ = fs::remove_dir_all(&folder);
    let words = format!("explore --seeds 16 --output '{}'", folder.display());
    let lines = command_in("both_find_the_same_failures", &words, &[]);

    let group = lines.iter().find(|line| line.get("others").is_some()).unwrap();
    assert_eq!(group["seed"], failed.seed);
    let scenario = failed.short.as_ref().unwrap().found.scenario.as_ref().unwrap();
    assert!(
        fs::read_to_string(group["file"].as_str().unwrap())
            .unwrap()
            .starts_with(scenario.source().trim_end())
    );
    let wavetank::harness::Origin::Explored { kinds, .. } = &failed.origin else { panic!() };
    assert_eq!(lines.last().unwrap()["failed"], kinds.values().sum::<u64>());
}

#[test]
fn both_find_the_same_gaps() {
    const NAME: &str = "both_find_the_same_gaps";
    let known = temporary("same-gaps.ron");
    let harness = faulty().known_failures(&known);
    if env::var_os("WAVETANK").is_some() {
        return drop(harness.try_run());
    }
    _ = fs::remove_file(&known);
    command_in(NAME, "explore --seeds 40", &[("WAVETANK_ACCEPT", "1")]);
    assert!(fs::read_to_string(&known).unwrap().contains("signature"), "the command obeys the variable");

    // A test runs as many seeds again before it gives up. It accepts gaps if known failures end most of them.
    let idle = (0..38).find_map(|first| match harness.clone().seeds(first..first + 1).try_run() {
        Err(Failure::Idle { checks, faults, runs: 2 }) => Some((first, [checks, faults].concat())),
        _ => None,
    });
    let (first, idle) = idle.unwrap();
    let lines = command_in(NAME, &format!("explore --first-seed {first} --seeds 2"), &[]);
    let gaps = lines.last().unwrap()["not_tested"].as_array().unwrap();
    let of_command =
        gaps.iter().filter(|gap| gap["reason"] == "idle").map(|gap| gap["name"].as_str().unwrap());
    // A test only notes this one.
    let of_command = of_command.filter(|name| *name != "full_queue");
    assert_eq!(BTreeSet::from_iter(of_command), idle.iter().map(String::as_str).collect());
}

#[test]
fn every_entry_point_obeys_the_variables() {
    let scope = temporary("obeyed-scope.ron");
    if let Ok(entry) = env::var("ENTRY") {
        let harness = Harness::named("raft-core").seeds(0..1);
        return match &*entry {
            "exhaustive" => drop(harness.exhaustive(scope)),
            "exam" => harness.exam(),
            "play" => drop(harness.play("elect(n1)")),
            "replay" => drop(harness.replay(0)),
            "cluster" => drop(harness.cluster(1)),
            _ => drop(harness.run()),
        };
    }
    fs::write(scope, r#"Scenario(story: "s", cluster: (voters: 1), may: (campaign: 1))"#).unwrap();
    let scenario = temporary("two words.ron");
    fs::write(&scenario, r#"Scenario(story: "s", script: [elect(n3), settle, expect(leader(n3))])"#).unwrap();
    let scenario = scenario.to_str().unwrap();
    let name = "search::every_entry_point_obeys_the_variables";
    for entry in ["exhaustive", "exam", "play", "replay", "cluster", "run"] {
        for (variable, expected) in [
            (("WAVETANK_SCENARIO", scenario), "n3 → n1  RequestVote"),
            (("WAVETANK", &*format!("run '{scenario}'")), "1 scenario on raft-core: 1 passed"),
        ] {
            let (has_passed, told) = this_test_with(name, &[("ENTRY", entry), variable]);
            assert!(has_passed && told.contains(expected), "{entry} with {variable:?}: {told}");
        }
    }
    let (has_passed, told) = this_test_with(name, &[("ENTRY", "run"), ("WAVETANK", "run 'two")]);
    assert!(!has_passed);
    assert_says(&told, &["quotation mark"]);
}

#[test]
fn a_pass_names_the_values_of_settings_that_it_has_left_out() {
    if env::var("WAVETANK_SHRINK").is_ok() {
        let reference = wavetank_built_in::reference();
        let mut declaration = reference.declaration().clone();
        declaration.setting("chunk", [16, 64]);
        let harness =
            Harness::implementation(planted::implementation::with_boot(reference, declaration, |_| ()));
        let scope = tempfile::Builder::new().suffix(".ron").tempfile().unwrap();
        let text =
            r#"Scenario(story: "One election.", cluster: (voters: 2, pre_vote: false), may: (campaign: 1))"#;
        fs::write(&scope, text).unwrap();
        harness.exhaustive(scope.path());
        harness.play("elect(n1)");
        return;
    }
    let name = "search::a_pass_names_the_values_of_settings_that_it_has_left_out";
    let (passed, told) = this_test_with(name, &[("WAVETANK_SHRINK", "0")]);
    assert!(passed, "{told}");
    assert!(told.contains(".ron with chunk=64, only with chunk=16"), "{told}");
    assert!(told.contains("not tested: a scenario with chunk=64, only with chunk=16"), "{told}");
}

#[test]
fn the_command_says_which_values_of_settings_it_covers() {
    const NAME: &str = "the_command_says_which_values_of_settings_it_covers";
    let reference = wavetank_built_in::reference();
    let mut declaration = reference.declaration().clone();
    declaration.setting("chunk", [1, 2, 3]);
    declaration.setting("window", [1, 2, 3, 4, 5, 6]);
    if env::var_os("WAVETANK").is_some() {
        let program = planted::implementation::with_boot(reference, declaration, |_| ());
        return drop(Harness::implementation(program).try_run());
    }
    let told = text_in(NAME, "explore --seeds 1 --without all");
    assert_says(&told, &["several settings differ from chunk=1 and window=1"]);

    let scenario = temporary("one-value.ron");
    fs::write(&scenario, r#"Scenario(story: "An election.", script: [elect(n1), expect(leader(n1))])"#)
        .unwrap();
    let summary = command_in(NAME, &format!("run '{}'", scenario.display()), &[]).pop().unwrap();
    assert_says(&summary["unused_values"].to_string(), &["only with chunk=1 and window=1"]);
}

#[test]
fn a_failed_trial_is_in_the_record_of_a_search() {
    if env::var_os("WAVETANK").is_some() {
        let program = whole::program(Variant { design: Design::Labelled, bug: Some(Bug::NeverCommits) });
        return drop(Harness::implementation(program).try_run());
    }
    let told =
        text_in("a_failed_trial_is_in_the_record_of_a_search", "explore --seeds 1 --shrink 0 --verbose");
    assert_says(&told, &["membership changes, since a trial without faults has failed"]);
}

#[test]
fn neither_a_question_nor_a_seed_passes_with_a_constant_digest() {
    if env::var_os("WAVETANK").is_some() {
        return drop(Harness::implementation(planted::state_machines::with_constant_digest()).try_run());
    }
    for words in ["exam --only no-write", "replay 0 --without all"] {
        let told = text_in("neither_a_question_nor_a_seed_passes_with_a_constant_digest", words);
        assert_says(&told, &["inconclusive", "the digest of the state machine never changed"]);
    }
}

#[test]
fn a_digest_that_stays_0_is_inconclusive() {
    let harness = harness(Wrong::HasNoDigest);
    for failure in [harness.try_run().unwrap_err(), harness.try_replay(3).unwrap_err()] {
        assert_says(&failure.to_string(), &["`machine_digest` is 0", "Inconclusive::ConstantState"]);
    }
    harness.allow_inconclusive(Inconclusive::ConstantState).replay(3);
}

#[test]
fn a_saved_run_does_not_start_learners_of_a_raft_that_cannot_start_with_them() {
    const NAME: &str = "a_saved_run_does_not_start_learners_of_a_raft_that_cannot_start_with_them";
    let reference = wavetank_built_in::reference();
    let mut declaration = reference.declaration().clone();
    declaration.setup.lacks_learners = env::var_os("LACKS").is_some();
    if env::var_os("WAVETANK").is_some() {
        let program = planted::implementation::with_boot(reference, declaration, |_| ());
        return drop(Harness::implementation(program).try_run());
    }
    let [scenario, saved] = ["learner.ron", "learner-run.ron"].map(temporary);
    fs::write(
        &scenario,
        r#"Scenario(story: "s", cluster: (learners: 1), script: [elect(n1), expect(leader(n1))])"#,
    )
    .unwrap();
    _ = fs::remove_file(&saved);
    command_in(NAME, &format!("replay '{}' --save '{}'", scenario.display(), saved.display()), &[]);
    let replay = format!("replay '{}'", saved.display());
    let (_, told) = this_test_with(&format!("search::{NAME}"), &[("WAVETANK", &replay), ("LACKS", "1")]);
    assert_says(&told, &["cannot start with learners"]);
}
