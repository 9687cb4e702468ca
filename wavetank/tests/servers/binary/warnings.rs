//! What a passing run has left untested or doubtful is reported.

use super::{operations::client, program, single_store};
use crate::{
    report::assert_contains,
    subject::{KILL, Subject, WAIT},
};

/// Like the SDK for C++, this does not flush.
fn asserting(details: &str) -> Subject {
    let fields = r#""assert_type":"always","condition":false,"hit":true,"id":"sorted","must_hit":true"#;
    let line = format!("{{\"antithesis_assert\":{{{fields},\"details\":{details}}}}}\n");
    program(&format!(
        r#"void run(void) {{ fputs({line:?}, fopen(getenv("ANTITHESIS_SDK_LOCAL_OUTPUT"), "w")); }}"#
    ))
}

#[test]
fn no_assertion_is_dropped() {
    for details in ["null", r#"{"ratio":inf,"others":[-nan, inf]}"#] {
        asserting(details).start().violates("Assertion", &["sorted"]);
    }
    asserting("?").start().is_inconclusive("an assertion cannot be read");
}

#[test]
fn a_panic_that_the_process_survives_fails_the_run() {
    let subject = single_store("panics-in-a-thread");
    subject.play(&[WAIT; 3]).violates("Panic", &["one of its threads panics", "the cache is corrupt"]);
    assert_contains(&subject.signature().to_string(), &["misbehaviour.rs", "cache is corrupt"]);
}

#[test]
fn a_panic_that_announces_an_exit_has_the_time_for_that_exit() {
    let after_panic = |rest: &str| {
        let panic = r#"puts("thread 'worker' panicked at src/worker.rs:7:5:\nthe lease is over");"#;
        let subject = program(&format!("void run(void) {{ {panic} {rest} }}"));
        subject.with(r#"expected_exits: ["lease is over"]"#).play(&[WAIT; 12])
    };
    after_panic("sleep(8); exit(1);").passes().shows(&["exits as expected"]);
    for survival in ["for (;;) sleep(1);", r#"for (;;) sleep(1), puts("the lease is over");"#] {
        after_panic(survival).violates("Panic", &["one of its threads panics"]);
    }
}

#[test]
fn a_scenario_runs_the_check_after_the_final_reads() {
    let check = r#"check = lambda r: "last: " + r.history[-1]["op"] if any(c["op"] == "final" for c in r.history) else None"#;
    client(check, "requests: [get, put, final, check]").start().violates("History", &["last: "]);
    assert!(!client("", "requests: [get, put, check]").start().passes().has_warning("did not run"));
}

#[test]
fn a_scenario_that_waits_in_vain_for_a_file_operation_is_inconclusive() {
    let until = |path| format!(r#"run_until_disk(server: n1, begins: "sync {path}", within: "1s")"#);
    single_store("").play(&[&until("data/role"), KILL]).passes();
    single_store("").play(&[&until("data/rule"), KILL]).is_inconclusive(r#"did not begin "sync data/rule""#);
}

#[test]
fn a_search_whose_facts_were_not_all_checked_is_inconclusive() {
    let writing = |text: &str| {
        let server =
            format!(r#"void run(void) {{ dprintf(open("/dev/raft-facts", O_WRONLY), "%s", {text:?}); }}"#);
        super::operations::serving(&server, "", "").explore_with(1, &["--without=all"])
    };
    writing("").is_inconclusive("no line arrived");
    writing("{\"fact\":\"unnamed_groups\"}\n").is_inconclusive("Raft's rules are not checked");
}

#[test]
fn data_in_the_temporary_folder_gives_a_warning() {
    let subject = program(
        r#"void run(void) { chdir("/tmp"); char byte; read(open_file(0), &byte, 1); write(open_file(0), "x", 1); }"#,
    );
    assert!(!subject.start().passes().has_warning("/tmp"));
    subject.play(&[WAIT, KILL]).passes().warns("/tmp");
}

#[test]
fn endless_work_makes_a_seed_inconclusive() {
    for (file, activity) in [("1", "n1 keeps logging: xxx"), ("open_file(0)", "n1 keeps using its disk")] {
        let source = r#"void run(void) {
            static char line[1 << 16] = {[0 ... 65534] = 'x', '\n'};
            for (int file = TARGET;; lseek(file, 0, SEEK_SET)) write(file, line, sizeof line);
        }"#;
        let report = program(&source.replace("TARGET", file)).prefixed("WAVETANK_WORK_PERCENT=1").explore(2);
        assert_eq!(report.summary()["inconclusive"], 2, "{report}");
        assert_contains(&report.to_string(), &[activity, "WAVETANK_WORK_PERCENT=10"]);
    }
}
