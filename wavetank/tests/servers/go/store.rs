//! A store with one server: what is checked, what is refused, and that nothing escapes.

use std::{fs, process::Command};

use crate::{
    report::{Report, assert_contains},
    subject::{POWER_LOSS, PUT, Subject, WAIT, output_of},
};

const LONG_WAIT: &str = r#"run_for("20s")"#;
const LITTLE_MEMORY: &str = "WAVETANK_SERVICE_MIB=300";
const ACCEPT: &[&str] = &["--known=known.ron", "--accept"];

fn store(words: &str) -> Subject {
    super::service("store", words)
}

#[test]
fn a_correct_store_passes() {
    let report = store("").explore(16);
    report.passes().lists(&["the history is linearizable"], &[]).has_injected("preemption");
    assert!(Some(0) < report.summary()["median"]["writes"].as_u64());
}

#[test]
fn wrong_answers_are_found() {
    for bug in ["caches", "no-sync", "answers-early"] {
        store(bug).search().violates("Linearizability", &[]);
    }
    store("answers-early StaleReads").search().violates("Liveness", &["has lost the acknowledged write"]);
}

#[test]
fn a_declaration_excuses_what_it_names() {
    store("caches StaleReads").explore(8).passes().lists(&[], &["linearizability (StaleReads)"]);
    store("answers-early EarlyWrites").explore(8).passes().lists(&[], &["lost writes (EarlyWrites)"]);
}

#[test]
fn an_outage_names_the_last_error() {
    store("never-starts ExpectedExits")
        .explore(1)
        .violates("Liveness", &["n1 last exited with: ", "giving up"]);
    store("redirects").explore(1).violates("Liveness", &["n1 last failed with: ", "MOVED"]);
}

#[test]
fn states_are_compared_across_restarts() {
    store("Status").explore(1).passes().lists(&[], &["equal states (no two servers"]);
    store("keeps-time").search().violates("StateMachineSafety", &["started is", "before, and"]);
}

#[test]
fn an_exit_fails_unless_it_is_declared() {
    store("exits")
        .play(&[LONG_WAIT])
        .violates("Panic", &["exit status: 1", "last log message to ExpectedExits: ", "shutting down"]);
    store("fails-at-length").start().violates("Panic", &["field the reason\n  crashed at"]);
    let is_warned = |report: &Report| report.has_warning("last log line does not match");
    store("exits ExpectedExits")
        .search_for(&[], is_warned)
        .passes()
        .lists(&["that ExpectedExits excused"], &[]);
}

#[test]
fn an_exit_is_expected_soon_after_its_line() {
    for words in ["joins-errors", "shuts-down", "drains"] {
        store(&format!("{words} ExpectedExits")).play(&[LONG_WAIT]).passes().shows(&["n1 exits as expected"]);
    }
    let paused = [WAIT, "pause(n1)", LONG_WAIT, "resume(n1)", LONG_WAIT];
    store("shuts-down ExpectedExits").play(&paused).passes().shows(&["n1 exits as expected"]);
}

#[test]
fn a_late_exit_names_its_own_limit() {
    for (words, limit) in [("exits-later", "at most 10s"), ("fails-otherwise", "at most 100ms")] {
        store(&format!("{words} ExpectedExits"))
            .play(&[LONG_WAIT])
            .violates("Panic", &["too long before the exit", "giving up", limit]);
    }
}

#[test]
fn log_lines_count_snapshots_and_follow_earlier_file_operations() {
    let report = store("keeps-identity logs-snapshots").start();
    report.passes().shows(&["n1 has taken a snapshot", "n1 has restored a snapshot"]);
    report.shows(&["n1 syncs meta/identity", "saved a"]);
}

#[test]
fn a_crash_interrupts_a_sync() {
    let until_sync =
        r#"put(to: n1, key: "x", value: "1"), run_until_disk(server: n1, begins: "sync new", within: "1s")"#;
    let report = store("").play(&[WAIT, until_sync, "crash(n1), restart(n1)", "recover"]);
    report.passes().shows(&["n1 writes 1 byte", "begins to sync new", "n1 crashes", "get x", "∅"]);
}

#[test]
fn only_strict_disks_lose_the_name_of_a_synced_file() {
    store("keeps-identity").explore(24).passes();
    store("keeps-identity StrictDisks").search().violates("Panic", &["meta/identity: no such file"]);
}

#[test]
fn an_ignored_sync_error_loses_a_write() {
    store("FailingSyncs").explore(8).passes();
    store("FailingSyncs ignores-errors").search().violates("Linearizability", &[]);
}

#[test]
fn a_goroutine_is_held_at_a_file_operation() {
    let report = store("").play(&[WAIT, r#"preempt(n1, "put+5/write+9:rename")"#, PUT, "resume(n1)", WAIT]);
    report.passes().shows(&["preempted before the rename at main.go", "n1 resumes", "n1 renames new"]);
}

#[test]
fn a_place_that_no_goroutine_reaches_is_an_error() {
    let report = store("").play(&[WAIT, r#"preempt(n1, "putt+5:rename")"#, PUT, "resume(n1)", WAIT]);
    report.is_rejected(&["no thread reached this place"]);
}

#[test]
fn a_power_loss_names_what_it_undoes() {
    store("no-sync").play(&[WAIT, PUT, POWER_LOSS]).passes().shows(&["n1 loses the file x.value"]);
}

#[test]
fn a_failure_shrinks_to_a_scenario_that_passes_without_the_bug() {
    let broken = store("no-sync");
    assert!(broken.shrink().field("steps").as_u64().unwrap() < 12);
    broken.run(&broken.path("shrunk.ron")).violates("Linearizability", &[]).shows(&["n1 loses power"]);
    store("").run(&broken.path("shrunk.ron")).passes();
}

#[test]
fn the_exam_proceeds_to_random_runs() {
    let printed = output_of(&mut store("").command(&["exam", "./store", "--until=3s"]));
    assert_contains(&printed, &["the exam has no questions", "passed: "]);
}

#[test]
fn a_service_cannot_escape_the_simulation() {
    let outside = store("");
    outside.write("real/secret", "");
    store(&format!("escapes '{}'", outside.path("real").display())).explore(4).passes();
    assert_eq!(fs::read_dir(outside.path("real")).unwrap().count(), 1);
    Report::new(Command::new(outside.path("store")).output().unwrap()).is_rejected(&["built for simulation"]);
}

#[test]
fn ordinary_library_calls_work() {
    store("uses-libraries").explore(2).passes();
    store("looks-around").start().passes();
    store("yields").start().passes().shows(&["has waited, and measured 1ns"]);
}

#[test]
fn a_doubtful_registration_is_reported() {
    store("reads-in-init")
        .explore(1)
        .passes()
        .warns("during package initialisation, main.init")
        .warns("/settings");
    store("lacks-put").explore(1).is_rejected(&["needs both Get and Put"]);
}

#[test]
fn a_failure_lists_what_was_refused() {
    store("needs-privileges")
        .play(&[LONG_WAIT])
        .violates("Panic", &["not permitted", "refused these: a raw socket, chroot"]);
}

#[test]
fn gaps_in_the_simulation_are_not_blamed_on_the_service() {
    for (words, parts) in [
        ("tee", &["system call 276 (syscall.Tee)"][..]),
        ("exec", &["another program in main.misbehave"]),
        ("maps-pointers", &["more than 7168 keys", "store/main.go"]),
        ("profiles", &["CPU profiles"]),
        ("traces", &["execution traces"]),
        ("bypasses-kernel", &["real standard output"]),
        ("fills-disk", &["more than 1024 MiB of data in files"]),
    ] {
        store(words).play(&[LONG_WAIT]).violates("Unsupported", parts);
    }
}

#[test]
fn nothing_excuses_a_gap() {
    store("FailingSyncs after-failed-sync maps-pointers").search().violates("Unsupported", &[]);
    store("maps-pointers").explore_with(1, ACCEPT).violates("Unsupported", &[]);
}

#[test]
fn a_kill_from_outside_is_blamed_on_the_host() {
    let mut killed = store("");
    // The third start is that of the first run.
    killed.write("killed", "echo >> starts\n[ $(wc -l < starts) -ne 3 ] || kill -s KILL $$\nexec ./store\n");
    killed.implementation = "/bin/sh killed".to_owned();
    killed.explore(1).is_inconclusive("killed from outside");
}

#[test]
fn the_memory_limit_fails_each_seed_and_can_be_accepted() {
    let hoarder = store("hoards").prefixed(LITTLE_MEMORY);
    let report = hoarder.explore(2);
    assert_eq!(report.violates("Panic", &["300 MiB", "WAVETANK_SERVICE_MIB"]).summary()["failed"], 2);
    hoarder.explore_with(1, ACCEPT).is_all_known();
    assert_contains(&hoarder.read("known.ron"), &[r#"kind: "out-of-memory""#]);
    let after_error = store("FailingSyncs after-failed-sync hoards").prefixed(LITTLE_MEMORY).search();
    assert_eq!(after_error.about()["kind"], "out-of-memory");
}

#[test]
fn an_endless_loop_fails_the_first_seed_that_meets_it() {
    let report = store("spins").prefixed("WAVETANK_ANSWER_SECONDS=1").explore_with(2, &["--threads=1"]);
    assert!(report.to_string().contains("where it has hung before"), "{report}");
    let parts = ["after 1 s", "WAVETANK_ANSWER_SECONDS", "the running goroutine", "store/main.go:"];
    assert_eq!(report.violates("Panic", &parts).summary()["failed"], 1);
    assert_eq!(
        store("prints").explore(1).violates("Panic", &["endless loop"]).about()["detail"],
        "endless-output"
    );
}

#[test]
fn the_printed_report_names_the_faults_and_the_depth() {
    let output =
        store("").command(&["explore", "./store no-sync", "--seeds=16", "--verbose"]).output().unwrap();
    let parts = ["required faults: n1 loses power", "depth of the median run: ", "Linearizability"];
    assert_contains(&String::from_utf8(output.stdout).unwrap(), &parts);
}
