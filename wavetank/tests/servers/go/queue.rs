//! A queue with its own operations, check and assertions, and what an operator does to it.

use crate::{
    report::{Report, assert_contains},
    subject::{Subject, WAIT},
};

const PUSH: &str = r#"ask(to: n1, command: "call push 5"), run_for("1s")"#;

fn queue(words: &str) -> Subject {
    super::service("queue", words).on("voters: 3")
}

fn operate(words: &str, steps: &[&str]) -> Report {
    queue(words).play(&[&[WAIT], steps, &[WAIT, "recover"]].concat())
}

#[test]
fn a_correct_queue_passes_its_check_and_assertions() {
    let report = queue("").explore(12);
    report.passes().lists(&["Check accepts the history", "no assertion of the Antithesis SDK fails"], &[]);
    assert_eq!(report.summary()["checks"]["History"]["non_trivial"], 12);
    report.warns(r#""the queue is long" should hold sometimes"#);
    assert!(!report.has_warning("the queue has items"));
}

#[test]
fn the_records_of_a_long_operation_survive_a_crash() {
    let report = operate("shows-ticks", &[r#"ask(to: n1, command: "call tick"), run_for("7s"), crash(n1)"#]);
    report.violates("History", &["ticks: [1 2 3] from 1.0", "unknown: true"]);
}

#[test]
fn operations_that_cannot_work_are_reported() {
    queue("cannot-compact").search().is_inconclusive("the operation compact never succeeded");
    operate("", &[r#"ask(to: n1, command: "call peek")"#])
        .is_rejected(&["no operation", "It has pop, push, tick"]);
    queue("repeats-name").explore(1).is_rejected(&[r#""pop" needs a name that is unique"#]);
    operate("records-too-much", &[]).violates("Unsupported", &["32 MiB"]);
}

#[test]
fn a_queue_on_one_server_has_to_declare_that() {
    queue("claims-failover").search().violates("Liveness", &["n1 stays down", "declare NoFailover"]);
}

#[test]
fn a_broken_check_is_not_blamed_on_the_service() {
    operate("check-panics", &[]).violates("BrokenCheck", &["your function Check", "no model"]);
    operate("check-blocks", &[]).violates("BrokenCheck", &["never returns"]);
    let spinner = queue("check-spins").prefixed("WAVETANK_ANSWER_SECONDS=1");
    spinner.play(&[WAIT, "recover"]).violates("BrokenCheck", &["after 1 s"]);
}

#[test]
fn the_check_and_assertions_find_bugs() {
    queue("forgets-pops").search().violates("History", &["an item is delivered twice"]);
    queue("asserts").search().violates("Assertion", &[r#""the queue is short""#, "main.go", r#""length":2"#]);
}

#[test]
fn a_failed_check_shrinks() {
    let broken = queue("clears-at-shutdown");
    broken.shrink().violates("History", &["an item is lost"]);
    assert_contains(&broken.read("shrunk.ron"), &["call push", "terminate(n1)"]);
    broken.run(&broken.path("shrunk.ron")).violates("History", &[]);
    queue("").run(&broken.path("shrunk.ron")).passes();
}

#[test]
fn sigterm_allows_any_exit_but_no_panic() {
    operate("", &["terminate(n1)"]).passes().shows(&["n1 gets SIGTERM", "exits with the code 7"]);
    operate("", &["crash(n1), restart(n1), terminate(n1)"]).passes().shows(&["exits with the code 143"]);
    operate("kills-itself", &["terminate(n1)"]).passes().shows(&["exits with the code 143"]);
    operate("lingers", &["terminate(n1)"]).passes().shows(&["n1 gets SIGTERM", "n1 crashes"]);
    operate("panics-at-shutdown", &["terminate(n1)"]).violates("Panic", &["closed twice"]);
}

#[test]
fn a_minority_of_disks_can_be_damaged() {
    operate("", &[r#"crash(n2), damage(n2, flipped_bit("format", 8))"#])
        .passes()
        .shows(&[r#"format "fnrmat 1""#]);
    operate("", &[r#"crash(n2), damage(n2, truncated_file("format", 3))"#])
        .passes()
        .shows(&[r#"format "for""#]);
    let lost = operate("", &[PUSH, "crash(n1), damage(n1, lost_disk)"]);
    lost.violates("History", &["an item is lost"]).shows(&["empty disk", "the disk is empty"]);
    let majority = "crash(n2), damage(n2, lost_disk), crash(n3), damage(n3, lost_disk)";
    operate("", &[majority]).is_rejected(&["only a minority"]);
}

#[test]
fn a_full_disk_refuses_writes() {
    operate("", &["fill(n1)", PUSH]).passes().shows(&["n1 finds its disk full", "no space left"]);
    operate("ignores-errors", &["fill(n1)", PUSH]).violates("History", &["an item is lost"]);
}

#[test]
fn a_late_member_learns_of_earlier_changes() {
    let changes = "change(to: n1, add: [n4]), change(to: n1, remove: [n2]), change(to: n1, add: [n5])";
    let report = queue("RepeatedChanges").on("voters: 3, spares: 2").play(&[WAIT, changes, WAIT, "recover"]);
    assert_contains(&report.passes().log_of(5), &["members: [1 3 4 5]"]);
}

#[test]
fn an_upgrade_must_read_the_old_files() {
    queue("upgraded to ./queue").explore(4).passes().has_injected("upgrade");
    queue("old upgraded to ./queue new-format").search().violates("Panic", &[r#"unknown format "format 1""#]);
}

#[test]
fn the_result_of_a_slow_setup_reaches_each_start_and_the_check() {
    let report = operate("sealed", &[r#"run_for("4s"), crash(n2), restart(n2)"#]);
    let unsealed =
        [1, 2, 3].map(|server| report.passes().log_of(server).matches("unsealed with sesame").count());
    assert_eq!(unsealed, [1, 2, 1]);
}

#[test]
fn a_slow_final_needs_its_factor() {
    operate("sealed no-FinalFactor", &[]).violates("Liveness", &["Final keeps failing", "FinalFactor"]);
}

#[test]
fn only_a_minority_may_lose_its_memory() {
    let report = queue("InMemory").play(&[WAIT, "crash(n2)", "crash(n3)"]);
    assert_contains(&report.to_string(), &["only a minority"]);
}
