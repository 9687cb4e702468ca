//! Kinds of bugs that are easily missed, each with a mutant from `quality/mutants/others`:
//!
//! - The bug only costs availability, so that no invariant objects.
//! - The bug is hidden if a program ignores the limits of the run.
//! - The bug needs something that clients and operators rarely do.
//! - The bug is hidden by a store that does not check its arguments.
//!
//! Where a program has to opt in, the tests also show that the bug is missed without that.

use std::{fs, ops::Range, path::Path, process::Command};

use serde_json::Value;
use wavetank::{Amount, FaultModel};
use wavetank_sim::{
    choices::{Choices, Random},
    run::{self, Keep, Subject, Verdict},
    swarm::RunOptions,
};

use crate::{
    examples::{edited, patched},
    needs,
};

/// The command line of `joint-raft.js` with the bug of this name, and without this part of its
/// declarations.
pub(crate) fn mutant(name: &str, undeclared: Option<&str>) -> String {
    needs::program("node");
    let mut source = patched(name);
    if let Some(declaration) = undeclared {
        source = edited(&source, &[(&format!("'{declaration}'"), "...[]")]);
    }
    // Tests run in parallel, and one must not rewrite a file that another is starting.
    let test = std::thread::current().name().unwrap_or_default().replace("::", "-");
    let file = format!("{test}-{name}-{}.js", undeclared.unwrap_or("whole"));
    let file = Path::new(env!("CARGO_TARGET_TMPDIR")).join(file);
    fs::write(&file, source).expect("there is room");
    format!("node {}", file.display())
}

/// The exit code and the line of JSON for one question.
pub(crate) fn ask(program: &str, question: &str) -> (Option<i32>, Value) {
    let mut wavetank = Command::new(env!("CARGO_BIN_EXE_wavetank"));
    wavetank.current_dir(env!("CARGO_TARGET_TMPDIR")).args(["exam", program, "--json", "--only", question]);
    let output = wavetank.output().expect("the command is there");
    (output.status.code(), serde_json::from_slice(&output.stdout).expect("it is one line of JSON"))
}

/// The first of these seeds that fails, and its verdict.
fn first_failure(program: &str, model: &FaultModel, mut seeds: Range<u64>) -> Option<(u64, String)> {
    let programs = [wavetank_built_in::piped(program)];
    seeds.find_map(|seed| {
        let options = RunOptions::choose_from(model, &*programs[0], &mut Choices::new(Random::new(seed)));
        let verdict = run::run(&options, Subject::new(&programs), seed, Keep::default()).verdict;
        (verdict != Verdict::Pass).then(|| (seed, verdict.to_string()))
    })
}

/// Asserts that random runs find a bug, with these words, but only if the program declares this.
#[track_caller]
fn assert_found_only_with(name: &str, declaration: &str, model: &FaultModel, words: &str) {
    let (seed, verdict) = first_failure(&mutant(name, None), model, 0..40).expect("the bug is found");
    assert!(verdict.contains(words), "seed {seed}: {verdict}");
    assert_eq!(first_failure(&mutant(name, Some(declaration)), model, seed..seed + 1), None);
}

/// Three voters, and no runs of short terms.
fn plain() -> FaultModel {
    FaultModel { voters: Amount::exactly(3), short_terms: Amount::NONE, ..FaultModel::default() }
}

#[test]
#[ignore = "needs node"]
fn a_loss_of_availability_is_a_warning_unless_its_rule_is_enforced() {
    for (question, rule) in [
        ("term-of-a-non-voter-ignored", "leader-undisturbed"),
        ("heartbeats-back-off-too-long", "campaign-justified"),
        ("timer-reset-by-a-granted-pre-vote", "leader-replaced"),
        ("own-leader-refused-a-pre-vote", "former-leader-admitted"),
        ("read-forwarded-twice-is-lost", "answer-prompt"),
        ("entries-back-off-too-long", "catch-up-prompt"),
        ("empty-log-searched-slowly", "catch-up-prompt"),
        ("write-spoils-a-transfer", "transfer-prompt"),
        ("failed-transfer-leaves-the-cluster-joint", "joint-left"),
        ("request-to-a-candidate-hangs", "operator-answered"),
        ("traffic-stays-high", "traffic-normal"),
        ("follower-probed-for-ever", "pipelining-resumed"),
        ("transfer-to-a-promoted-learner-lost", "transfer-after-promotion"),
    ] {
        let (code, line) = ask(&mutant(question, None), question);
        assert!(code == Some(1) && line["result"] == "FAILED", "{line}");
        let (code, line) = ask(&mutant(question, Some(rule)), question);
        let warnings = line["warnings"].as_array().expect("a list");
        assert!(code == Some(0) && warnings.iter().any(|warning| warning["rule"] == rule), "{line}");
    }
}

/// The question about votes restarts a server, so a lost log violates the same check there.
#[test]
#[ignore = "needs node"]
fn a_lost_log_is_blamed_on_the_restart() {
    let (restart, vote) = ("log-forgotten-at-restart", "refused-candidate-noted-as-voted-for");
    let mut wavetank = Command::new(env!("CARGO_BIN_EXE_wavetank"));
    wavetank.current_dir(env!("CARGO_TARGET_TMPDIR"));
    wavetank.args(["exam", &mutant(restart, None), "--json", "--only", restart, "--only", vote]);
    let output = wavetank.output().expect("the command is there");
    let lines = serde_json::Deserializer::from_slice(&output.stdout).into_iter::<Value>();
    let lines: Vec<_> = lines.map(|line| line.expect("it is JSON")).collect();
    let result = |question| &lines.iter().find(|line| line["question"] == question).expect("asked")["result"];
    assert_eq!([result(restart), result(vote)], ["FAILED", "stopped"]);
}

#[test]
#[ignore = "needs node"]
fn a_bug_that_needs_small_limits_is_found() {
    assert_found_only_with("large-entry-never-sent", "limits", &plain(), "CatchUp");
}

#[test]
#[ignore = "needs node"]
fn a_bug_that_needs_a_repeated_read_is_found() {
    let model = FaultModel { repeated_reads: Amount::exactly(2), ..plain() };
    assert_found_only_with("repeated-read-confirmed-by-old-reply", "repeated_read", &model, "FreshAnswers");
}

#[test]
#[ignore = "needs node"]
fn a_bug_that_needs_a_request_to_a_candidate_is_found() {
    let model = FaultModel { stray_requests: Amount::exactly(6), transfers: Amount::exactly(1), ..plain() };
    let found = first_failure(&mutant("request-to-a-candidate-hangs", None), &model, 0..40);
    let (seed, verdict) = found.expect("the bug is found");
    assert!(verdict.contains("an operator request"), "seed {seed}: {verdict}");
}

#[test]
#[ignore = "needs node"]
fn a_bug_that_needs_a_rejection_below_the_snapshot_is_found() {
    // Snapshots are otherwise too rare to come between a rejection and its arrival.
    let rare = FaultModel {
        snapshot_every_entries: Amount::exactly(1_000),
        snapshot_every_bytes: Amount::NONE,
        late_rejections: Amount::NONE,
        ..plain()
    };
    let model = FaultModel { late_rejections: Amount::exactly(2), ..rare.clone() };
    let program = mutant("late-rejection-below-a-snapshot", None);
    let (seed, verdict) = first_failure(&program, &model, 0..40).expect("the bug is found");
    assert!(verdict.contains("is not in the log"), "seed {seed}: {verdict}");
    assert_eq!(first_failure(&program, &rare, seed..seed + 1), None);
}

#[test]
#[ignore = "needs node"]
fn a_bug_that_needs_applying_to_lag_is_found() {
    let name = "successor-counts-old-members";
    assert_eq!(ask(&mutant(name, None), name).1["result"], "FAILED");
    assert_eq!(ask(&mutant(name, Some("apply_later")), name).1["result"], "not reached");
}

#[test]
#[ignore = "needs node"]
fn the_store_does_not_forgive_a_reversed_range() {
    let (_, line) = ask(&mutant("reversed-range-removed", None), "entries-taken-after-a-gap");
    assert!(line["result"] == "FAILED" && line.to_string().contains("wrote entries after index"), "{line}");
}
