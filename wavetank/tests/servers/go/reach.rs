//! Code coverage, settings, and damage that only a log or a restart shows.

use std::sync::Once;

use serde_json::json;

use super::{RISKY, service, wavetank_go};
use crate::{
    report::{Report, assert_contains, text},
    subject::{PUT, Subject, WAIT, built, output_of, repository},
};

const SAFE: &str = "--without=power_loss";

fn counted(words: &str) -> Subject {
    static BUILT: Once = Once::new();
    let mut build = wavetank_go(repository("quality/services/notes"));
    BUILT.call_once(|| _ = output_of(build.args(["build", "-cover", "-o"]).arg(built("counted")).arg(".")));
    let subject = Subject::new(&format!("./notes {words}"));
    subject.link(&built("counted"), "notes");
    subject
}

fn never_ran(report: &Report) -> Vec<&str> {
    report.summary()["code_coverage"][0]["never_ran"]
        .as_array()
        .unwrap()
        .iter()
        .map(|it| text(&it["name"]))
        .collect()
}

#[test]
fn coverage_counts_killed_processes_and_changes_no_hash() {
    let report = counted("").explore_with(6, &[SAFE]);
    assert_eq!(never_ran(report.passes()), ["giveUp"]);
    assert_eq!(report.summary()["hash"], service("notes", "").explore_with(6, &[SAFE]).summary()["hash"]);
    let screen = counted("").screen(&["explore", "--seeds=2", "--verbose", SAFE]);
    assert_contains(
        &screen,
        &["% of ", "giveUp (notes/main.go:", "the second half of the seeds added", "crashed at "],
    );
}

#[test]
fn coverage_counts_a_process_that_panics() {
    let report = counted("panics").search_for(&[SAFE], |report| report.code != Some(0));
    assert!(!never_ran(report.violates("Panic", &["no notes"])).contains(&"giveUp"));
}

#[test]
fn shards_merge_into_the_profile_of_one_exploration() {
    let notes = counted("");
    let whole = notes.explore_with(6, &[SAFE, "--coverage=whole.out"]);
    notes.explore_with(6, &[SAFE, "--shard=1/2", "--output=one"]).passes();
    notes.explore_with(6, &[SAFE, "--shard=2/2", "--output=two"]).passes();
    let merged = notes.wavetank(&["merge", "two", "one", "--coverage=merged.out"]);
    for field in ["code_coverage", "crash_places", "logged_problems", "hash"] {
        assert_eq!(merged.field(field), whole.field(field));
    }
    assert_eq!(notes.read("merged.out"), notes.read("whole.out"));
    let mut go = std::process::Command::new(std::env::var("GO").unwrap_or("go".to_owned()));
    go.current_dir(repository("quality/services")).env("GOFLAGS", "-tags=wavetank");
    let table = output_of(go.args(["tool", "cover", "-func"]).arg(notes.path("merged.out")));
    assert_contains(
        &Vec::from_iter(table.split_whitespace()).join(" "),
        &["giveUp 0.0%", "recordColour 100.0%"],
    );
}

#[test]
fn a_profile_needs_counters_and_replaces_no_other_file() {
    let notes = service("notes", "");
    notes.explore_with(1, &["--coverage=new.out"]).is_rejected(&["go build -cover"]);
    notes.write("main.go", "package main");
    notes.explore_with(1, &["--coverage=main.go"]).is_rejected(&["refusing to overwrite main.go"]);
}

#[test]
fn a_profile_that_cannot_be_written_is_refused_before_any_run() {
    let notes = counted("");
    notes.explore_with(1, &[SAFE, "--output=runs", "--coverage=missing/new.out"]).is_rejected(&["missing"]);
    assert!(!notes.path("runs").exists());
    notes.explore_with(1, &[SAFE, "--output=runs", "--coverage=found/new.out"]).passes();
    assert!(notes.path("runs").exists() && notes.path("found/new.out").exists());
}

#[test]
fn a_rare_error_is_listed_with_a_seed_that_logs_it() {
    let notes = service("notes", "");
    let report = notes.search_for(&[SAFE], |report| report.field("logged_problems")[0]["runs"] == 1);
    let [rare, usual] = [0, 1].map(|position| &report.passes().field("logged_problems")[position]);
    assert_eq!((&rare["line"], &usual["runs"]), (&json!("error: blue is rare in process *"), &json!(4)));
    let replay = notes.wavetank(&["replay", &rare["seed"].to_string(), SAFE, "--trace"]);
    assert_eq!(replay.shows(&["ERROR log:"]).summary()["settings"]["colour"], "blue");
}

#[test]
fn shrinking_keeps_only_the_setting_that_a_forbidden_line_needs() {
    let notes = service("notes", "complains");
    let report = notes.search_for(&[SAFE], |report| report.code != Some(0));
    assert_eq!(report.violates("Assertion", &["mismatch in block 7"]).about()["kind"], "forbidden-log");
    notes.wavetank(&["shrink", &report.field("seed").to_string(), SAFE, "--save=shrunk.ron"]);
    assert_contains(&notes.read("shrunk.ron").replace(' ', ""), &[r#"settings:{"style":"risky"}"#]);
    notes.run(&notes.path("shrunk.ron")).violates("Assertion", &[]);
    notes.start().passes();
}

#[test]
fn a_scenario_cannot_misspell_a_setting() {
    let with = |settings| service("notes", "").on(&format!("voters: 1, settings: {settings}")).start();
    with(r#"{"stile": "risky"}"#).is_rejected(&["no setting", "style"]);
    with(r#"{"style": "bold"}"#).is_rejected(&["no value", "risky"]);
}

#[test]
fn only_a_final_restart_shows_what_was_never_stored() {
    let play =
        |more| service("notes", "only-caches").on(&format!("{RISKY}, {more}")).play(&[WAIT, PUT, "recover"]);
    play("").passes();
    play("environment: (final_restart: true)").violates("Linearizability", &[]);
    let restarts = |report: &Report| report.field("faults")["final_restart"]["effective"] != 0;
    let notes = service("notes", "");
    notes.search_for(&[SAFE], restarts).passes();
    assert!(!restarts(&notes.explore_with(12, &["--without=crash,power_loss"])));
}

#[test]
fn only_the_values_that_no_run_has_chosen_get_a_warning() {
    let report = service("notes", "").explore_with(1, &[SAFE]);
    assert_ne!(report.has_warning("style=safe"), report.has_warning("style=risky"), "{report}");
}
