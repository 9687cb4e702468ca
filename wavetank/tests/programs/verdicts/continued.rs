//! A random run goes on after a known failure whose rule could be allowed.

use std::{fs, path::PathBuf};

use super::{
    blame::{DROPS_VOTE, wavetank},
    program::{Edit, command},
};

/// This needs a leader, so every run has dropped a vote before.
const CRASHES_LATER: Edit =
    ("  read(id) {\n", "  read(id) {\n    if (this.commit > 3) throw new Error('later');\n");

const DROPPED_VOTE: &str = r#"(signature: (check: "Monotonic", rule: "vote-kept"))"#;

/// An empty folder with a file of these known failures.
fn folder_with(name: &str, entries: &str) -> PathBuf {
    let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("continued").join(name);
    _ = fs::remove_dir_all(&folder);
    fs::create_dir_all(&folder).expect("there is room");
    fs::write(folder.join("known.ron"), format!("KnownFailures(version: 5, failures: [{entries}])")).unwrap();
    folder
}

fn explore(raft: &str, folder: &std::path::Path, more: &[&str]) -> String {
    let known = folder.join("known.ron");
    let arguments = ["explore", raft, "--seeds", "6", "--known", known.to_str().unwrap(), "--shrink", "0"];
    wavetank(&[&arguments, more].concat())
}

fn drops_vote(name: &str, more: &[Edit]) -> String {
    command(name, &[&[DROPS_VOTE], more].concat(), "")
}

#[test]
#[ignore = "needs node"]
fn a_known_failure_is_counted_and_its_run_is_judged_to_the_end() {
    let report = explore(&drops_vote("goes-on", &[]), &folder_with("passes", DROPPED_VOTE), &[]);
    assert!(report.contains("known Monotonic/vote-kept: 6 seeds"), "{report}");
    assert!(report.contains("6 of 6 random runs went on after a known failure"), "{report}");
    assert!(report.contains("6 passed, 0 failed"), "{report}");
}

#[test]
#[ignore = "needs node"]
fn a_later_failure_is_new_and_accepting_it_excuses_no_other_run() {
    let folder = folder_with("later", DROPPED_VOTE);
    let both = drops_vote("two-bugs", &[CRASHES_LATER]);
    let report = explore(&both, &folder, &[]);
    assert!(report.contains("violates Panic after a known failure of vote-kept"), "{report}");

    explore(&both, &folder, &["--accept"]);
    let file = fs::read_to_string(folder.join("known.ron")).unwrap();
    assert!(file.contains(r#"after: ["vote-kept"]"#), "{file}");
    assert!(explore(&both, &folder, &[]).contains(" 0 failed"));

    let report = explore(&command("second-bug", &[CRASHES_LATER], ""), &folder, &[]);
    assert!(report.contains("violates Panic") && !report.contains("after a known failure"), "{report}");
}

#[test]
#[ignore = "needs node"]
fn the_response_of_a_known_stale_read_is_no_new_failure() {
    let read_at_once = (
        "  read(id) {\n",
        "  read(id) {\n    return this.emit('reads', { read: id, index: this.commit });\n",
    );
    let raft = command("reads-at-once", &[read_at_once], "");
    let rules = ["answer-current", "answer-confirmed", "answer-recent"];
    let unchecked = explore(&raft, &folder_with("harm", ""), &["--allow-deviation", &rules.join(",")]);
    assert!(unchecked.contains("violates Linearizability"), "{unchecked}");
    assert!(unchecked.contains("the last response broke answer-current"), "{unchecked}");

    let entries = rules.map(|rule| format!(r#"(signature: (check: "FreshAnswers", rule: "{rule}"))"#));
    let report = explore(&raft, &folder_with("stale", &entries.join(",")), &[]);
    assert!(report.contains(" 0 failed") && report.contains("random runs early"), "{report}");
}

#[test]
#[ignore = "needs node"]
fn a_merge_applies_its_own_known_failures_to_a_run_that_went_on() {
    let folder = folder_with("merged", DROPPED_VOTE);
    let [output, known] = ["output", "known.ron"].map(|name| folder.join(name).display().to_string());
    explore(&drops_vote("stored", &[]), &folder, &["--output", &output]);
    let with_file = wavetank(&["merge", &output, "--known", &known, "--shrink", "0"]);
    assert!(with_file.contains("6 passed, 0 failed"), "{with_file}");
    let without_file = wavetank(&["merge", &output, "--shrink", "0"]);
    assert!(without_file.contains("0 passed, 6 failed"), "{without_file}");
}

#[test]
#[ignore = "needs node"]
fn an_exploration_is_resumed_after_a_run_that_went_on() {
    let folder = folder_with("resumed", DROPPED_VOTE);
    let [output, known] = ["output", "known.ron"].map(|name| folder.join(name).display().to_string());
    let raft = drops_vote("resumed", &[]);
    let explore = || wavetank(&["explore", &raft, "--seeds", "6", "--known", &known, "--output", &output]);
    explore();
    let again = explore();
    assert!(again.contains("6 passed, 0 failed"), "{again}");
}
