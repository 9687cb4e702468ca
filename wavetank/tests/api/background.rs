//! What goes on beside the process of a service: its syncs, and its connections after it has ended.

use planted::group_commit::GroupCommit;
use wavetank::{Harness, internal, scenario};
use wavetank_sim::{
    choices::{Choices, Random},
    run::{self, Keep, Subject, Verdict},
    shrink::{FailingRun, script_of_seed},
    swarm::RunOptions,
};

/// Plays steps on two servers.
fn outcome(variant: GroupCommit, steps: &str) -> internal::Outcome {
    let script = format!(r#"run_for("10ms"), {steps}, expect(not(halted(n1)))"#);
    let source = format!(r#"Scenario(story: "s", cluster: (voters: 2, clients: 3), script: [{script}])"#);
    let scenario = scenario::parse("background.ron", &source).unwrap_or_else(|error| panic!("{error}"));
    internal::play(&scenario, Subject::new(&[variant.implementation()]))
}

/// Returns whether these steps have passed, and their trace.
fn play(variant: GroupCommit, steps: &str) -> (bool, String) {
    let played = outcome(variant, steps);
    let lines = Vec::from_iter(played.trace.iter().map(|event| event.what.to_string()));
    (played.verdict.unwrap_or_else(|error| panic!("{error}")) == Verdict::Pass, lines.join("\n"))
}

fn trace(steps: &str) -> String {
    let (has_passed, trace) = play(GroupCommit::WithFailingSyncs, steps);
    assert!(has_passed, "{trace}");
    trace
}

#[track_caller]
fn assert_in_order(trace: &str, parts: &[&str]) {
    let mut rest = trace;
    for part in parts {
        (_, rest) = rest.split_once(part).unwrap_or_else(|| panic!("no {part:?} at its place in\n{trace}"));
    }
}

const PUT: &str = r#"put(to: n1, key: "x", value: "first")"#;
const UNTIL_SYNC: &str = r#"run_until_disk(server: n1, begins: "sync log", within: "1s")"#;
const READ_AFTER_POWER_LOSS: &str =
    r#"lose_power(n1, lost), restart(n1), get(client: c3, to: n1, key: "x"), run_for("150ms")"#;

#[test]
fn a_file_operation_that_never_begins_is_named() {
    let skipped = |wait: &str| outcome(GroupCommit::WithFailingSyncs, &format!("{PUT}, {wait}")).passed_over;
    assert!(skipped(UNTIL_SYNC).is_empty());
    let in_vain = UNTIL_SYNC.replace("sync log", "sync other");
    assert_eq!(skipped(&in_vain), [in_vain.as_str()]);
}

#[test]
fn a_sync_does_not_cover_a_write_that_overtakes_it() {
    let steps = format!(
        r#"slow(n1, "50ms"), put(client: c2, to: n1, key: "y", value: "1"), {UNTIL_SYNC}, {PUT},
           run_for("60ms"), {READ_AFTER_POWER_LOSS}"#
    );
    assert_in_order(&trace(&steps), &["n1 begins to sync log", "n1 writes", "n1 syncs log", "n1 → c3"]);
    let (has_passed, trace) = play(GroupCommit::AnswersLateArrivals, &steps);
    assert!(!has_passed && trace.contains("Linearizability"), "{trace}");
}

#[test]
fn a_server_with_a_slow_or_stalled_disk_keeps_sending() {
    for fault in [r#"slow(n1, "10s")"#, "stall(n1, 1)"] {
        let trace = trace(&format!(r#"{fault}, {PUT}, run_for("100ms")"#));
        assert_in_order(&trace, &["n1 begins to sync log", "n1 → n2", "n1 → n2"]);
        assert!(!trace.contains("n1 syncs"), "{trace}");
    }
}

#[test]
fn a_sync_during_which_nothing_happens_has_one_line() {
    let trace = trace(&format!(r#"{PUT}, run_for("10ms")"#));
    assert!(trace.contains("n1 syncs log") && !trace.contains("begins to sync"), "{trace}");
}

#[test]
fn a_stop_or_a_pause_lets_a_sync_end_and_a_kill_does_not() {
    for (steps, is_durable) in [
        ("stop(n1), restart(n1)", true),
        (r#"pause(n1), run_for("10ms")"#, true),
        (r#"crash(n1), restart(n1), run_for("10ms")"#, false),
    ] {
        let trace = trace(&format!("{PUT}, {UNTIL_SYNC}, {steps}, {READ_AFTER_POWER_LOSS}"));
        let answer = trace.lines().find(|line| line.contains("n1 → c3")).expect("the read is answered");
        assert_eq!(answer.contains("first"), is_durable, "{trace}");
    }
}

#[test]
fn peers_notice_the_end_of_a_process_unless_the_power_is_lost() {
    let halt = format!("fail(n1, sync), {PUT}");
    for (end, closes, resets) in [
        ("crash(n1)", 1, 2),
        ("stop(n1)", 1, 2),
        ("pause(n1), crash(n1)", 1, 2),
        (&halt, 1, 2),
        (&format!(r#"{halt}, run_for("10ms"), lose_power(n1, lost)"#), 1, 0),
        ("lose_power(n1, lost)", 0, 0),
        ("crash(n1), restart(n1), lose_power(n1, lost)", 1, 0),
    ] {
        let trace = trace(&format!(r#"{end}, run_for("100ms"), restart(n1), run_for("100ms")"#));
        assert_eq!(["closed", "reset"].map(|word| trace.matches(word).count()), [closes, resets], "{trace}");
    }
}

#[test]
fn random_runs_find_and_shrink_the_bug_and_pass_without_it() {
    let correct = Harness::implementation(GroupCommit::Correct.implementation()).quiet();
    // A single server has no links.
    correct.allow_idle("one_way_cut").allow_idle("partition").seeds(0..20).run();
    let broken = Harness::implementation(GroupCommit::AnswersLateArrivals.implementation()).quiet();
    let failure = broken.directory(env!("CARGO_TARGET_TMPDIR")).seeds(0..200).try_run().unwrap_err();
    assert_in_order(&failure.to_string(), &["Linearizability", "lose_power("]);
}

#[test]
fn a_recording_repeats_its_run() {
    let programs = [GroupCommit::Correct.implementation()];
    for seed in 0..8 {
        let options = RunOptions::choose(&*programs[0], &mut Choices::new(Random::new(seed)));
        let keep = Keep { recording: true, ..Keep::default() };
        let first = run::run(&options, Subject::new(&programs), seed, keep);
        let again = run::play(&options, Subject::new(&programs), &first.recording, Keep::default());
        assert_eq!(again.hash, first.hash, "seed {seed}");
    }
}

/// The command shrinks the failure of a service from such a script.
#[test]
fn a_failing_run_becomes_a_script_of_faults_and_waits() {
    let programs = [GroupCommit::AnswersLateArrivals.implementation()];
    let subject = &|| Subject::new(&programs);
    let is_converted = |seed| {
        let options = &RunOptions::choose(&*programs[0], &mut Choices::new(Random::new(seed)));
        let report = run::run(options, subject(), seed, Keep::default());
        let Verdict::Fail(violation) = &report.verdict else { return None };
        let reference = &wavetank_built_in::reference();
        let run = FailingRun { reference, options, subject, violation, recording: &[], script: None };
        Some(script_of_seed(&run, seed).is_some())
    };
    assert_eq!(Vec::from_iter((0..200).filter_map(is_converted).take(2)), [true; 2]);
}
