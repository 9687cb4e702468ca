//! Clusters that need an initialisation, or that keep nothing on disk.

use std::collections::BTreeSet;

use super::operations::{client, serving};
use crate::{
    report::{Report, assert_contains, text},
    subject::{KILL, PUT, Subject, WAIT},
};

const SEALED: &str = r#"
attempts = []
def setup(r): time.sleep(6); print("initialised"); return {"key": 7 * 10**30 + 1}
def started(r):
    attempts.append(r)
    if len(attempts) < 3: raise OSError("not listening")
    print("unsealed with", r.setup["key"])
def audit(r):
    if len(attempts) != 3 or not r.setup: r.fail("sealed")
def final(r): time.sleep(5)
def check(r): return None if r.setup == {"key": 7 * 10**30 + 1} else "no key""#;

fn sealed(fields: &str) -> Subject {
    client(SEALED, &format!(r#"requests: [setup, started, final, check], operations: ["audit"], {fields}"#))
}

fn traced(subject: &Subject, seed: u64) -> Report {
    subject.wavetank(&["replay", &seed.to_string(), "--trace"])
}

/// Returns the position and the server of each event that ends a process.
fn ends(report: &Report) -> Vec<(usize, &str)> {
    let events = report.lines.iter().enumerate();
    let ends = events.filter_map(|(position, event)| {
        let (server, what) = text(&event["text"]).split_once(' ')?;
        ["crashes", "loses power", "gets SIGTERM"]
            .iter()
            .any(|end| what.starts_with(end))
            .then_some((position, server))
    });
    ends.collect()
}

#[test]
fn the_result_of_a_slow_setup_reaches_each_start_and_the_check() {
    let report = sealed("setup_factor: 4, final_factor: 3").on("voters: 2").play(&[
        r#"run_for("9s")"#,
        KILL,
        "recover",
    ]);
    assert_eq!(
        [1, 2].map(|server| report.passes().log_of(server).matches("unsealed with 7").count()),
        [2, 1]
    );
}

#[test]
fn a_function_that_is_too_slow_gets_advice() {
    sealed("").play(&["recover"]).violates("Liveness", &["`setup` keeps failing", "`setup_factor`"]);
    sealed("setup_factor: 4")
        .play(&["recover"])
        .violates("Liveness", &["`final` keeps failing", "`final_factor`"]);
    sealed("setup_factor: 0").start().is_rejected(&["from 1 to 1000"]);
}

#[test]
fn a_member_that_stays_sealed_is_not_taken_for_a_follower() {
    let handler = r#"def started(r): 1 / (os.environ["ID"] == "1")"#;
    let subject = client(handler, "requests: [get, put, started]").on("voters: 2");
    subject.play(&[WAIT, "recover"]).violates("Liveness", &["`started` keeps failing on n2"]);
}

#[test]
fn an_operation_may_not_be_named_like_an_unused_request() {
    client("", r#"requests: [], operations: ["started"]"#).start().is_rejected(&["built-in request"]);
}

#[test]
fn faults_can_wait_for_the_setup() {
    let is_disturbed = |subject: &Subject, seed| {
        let report = traced(subject, seed);
        let done = report.lines.iter().position(|line| line["message"] == "initialised").unwrap();
        ends(&report).first().map(|(position, _)| *position < done)
    };
    let subject = sealed("setup_factor: 4, final_factor: 3");
    let seed = (0..100).find(|seed| is_disturbed(&subject, *seed) == Some(true)).unwrap();
    let subject = subject.with("faults_after_setup: true");
    // That seed's crash may wait for a file operation, of which this server has none later.
    assert_eq!((seed..100).find_map(|seed| is_disturbed(&subject, seed)), Some(false));
}

#[test]
fn only_a_minority_loses_its_memory() {
    let stopped = |subject: &Subject, seed| {
        BTreeSet::from_iter(ends(&traced(subject, seed)).iter().map(|it| it.1)).len()
    };
    let subject = client("", r#"requests: [], operations: ["audit"]"#).edited("[1]", "[3]");
    let seed = (0..100).find(|seed| stopped(&subject, *seed) == 3).unwrap();
    let subject = subject.with("in_memory: true").on("voters: 3");
    assert_eq!((seed..100).map(|seed| stopped(&subject, seed)).find(|count| 0 < *count), Some(1));
    subject.explore(1).passes().lists(&[], &["restart of all servers (`in_memory`)"]);
    subject.play(&[WAIT, KILL, KILL]).passes();
    assert_contains(&subject.play(&[WAIT, KILL, "crash(n2)"]).to_string(), &["only a minority"]);
}

#[test]
fn an_expected_exit_loses_memory_too() {
    let server = r#"void run(void) { if (*getenv("ID") == '3') sleep(2), puts("leaving"), exit(0); }"#;
    let fields = r#"in_memory: true, expected_exits: ["leaving"], env: {"ID": "{id}"}"#;
    let subject = serving(server, "", fields).on("voters: 3");
    assert_contains(&subject.play(&[WAIT, PUT, WAIT, "crash(n2)"]).to_string(), &["only a minority"]);
    subject.with("full_disks: true").start().is_rejected(&["`in_memory` excludes"]);
}

#[test]
fn the_diagnosis_has_each_distinct_error_once() {
    let handler = r#"errors = ["503", "init timed out", "400"]
def setup(r): raise OSError(errors.pop(0) if errors else f"attempt {r.id + 1000} is late")"#;
    let screen = client(handler, "requests: [setup, get, put]").screen(&["explore", "--seeds=1"]);
    let errors =
        Vec::from_iter(screen.lines().filter_map(|line| line.strip_prefix("n1: the client got: OSError: ")));
    assert_eq!(errors, ["503", "init timed out", "400", "attempt 1003 is late"], "{screen}");
}
