//! A test that passes says what it could not test.

use std::{env, process::Command};

use wavetank::Harness;

use super::{Wrong, assert_says, harness, this_test_with};

/// What a test of this file prints. It must pass.
fn printed_by(test: &str) -> String {
    let (passed, told) = this_test_with(&format!("warnings::{test}"), &[]);
    assert!(passed && told.contains("1 passed"), "{told}");
    told
}

#[test]
fn a_raft_that_hides_its_acknowledgements_passes() {
    harness(Wrong::HidesAcknowledgements).run();
}

#[test]
fn a_raft_that_hides_its_kinds_passes() {
    harness(Wrong::HidesKinds).run();
}

#[test]
fn a_test_warns_about_undescribed_messages() {
    let told = printed_by("a_raft_that_hides_its_acknowledgements_passes");
    assert_says(&told, &["warning: faulty commits entries, but", "`Promise::Holds`"]);
    assert_says(&told, &["limits these checks: Promises, Monotonic"]);
    assert_eq!(told.matches("which limits").count(), 1, "{told}");
    let told = printed_by("a_raft_that_hides_its_kinds_passes");
    assert_says(
        &told,
        &["coming from a leader, which limits these checks: StepDown", "`AppendEntriesReply`"],
    );
}

#[test]
fn only_a_quiet_harness_lets_the_runner_capture_its_warnings() {
    const MODE: &str = "HARNESS_MODE";
    if let Ok(mode) = env::var(MODE) {
        let harness = Harness::implementation(wavetank_built_in::reference()).seeds(0..1);
        let harness = if mode == "quiet" { harness.quiet() } else { harness };
        // One seed leaves checks idle, but the warning about the name comes first.
        _ = harness.allow_idle("Recovry").try_run();
        return;
    }
    let is_warning_shown = |mode| {
        let mut test = Command::new(env::current_exe().unwrap());
        test.arg("only_a_quiet_harness").env(MODE, mode).env_remove("RUST_TEST_NOCAPTURE");
        String::from_utf8(test.output().unwrap().stderr).unwrap().contains("did you mean `Recovery`")
    };
    assert!(is_warning_shown("default"));
    assert!(!is_warning_shown("quiet"));
}

#[cfg(feature = "proptest")]
mod generated {
    use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};

    use super::*;

    fn play_scripts(wrong: Wrong) {
        let config = Config { cases: 40, failure_persistence: None, ..Config::default() };
        let mut runner = TestRunner::new_with_rng(config, TestRng::deterministic_rng(RngAlgorithm::ChaCha));
        let play = |script| Ok(harness(wrong).try_play(script).map(drop)?);
        runner.run(&wavetank::strategies::scripts(3), play).unwrap();
    }

    #[test]
    fn scripts_pass_without_a_leader() {
        play_scripts(Wrong::IsDeaf);
    }

    #[test]
    fn scripts_pass_in_a_sound_raft() {
        play_scripts(Wrong::Nothing);
    }

    #[test]
    fn a_test_warns_once_if_most_steps_are_skipped() {
        let warnings = |test| printed_by(test).matches("generated steps were skipped in faulty").count();
        assert_eq!(warnings("generated::scripts_pass_without_a_leader"), 1);
        assert_eq!(warnings("generated::scripts_pass_in_a_sound_raft"), 0);
    }
}
