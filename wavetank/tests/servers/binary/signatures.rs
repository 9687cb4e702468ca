//! Accepting one crash does not excuse another.

use std::{fs, process::Command};

use super::{program, program_with};
use crate::{
    report::{Report, assert_contains},
    subject::{Subject, WAIT, output_of},
};

const KNOWN: &str = "--known=known.ron";
const PYTHON: &str = "/usr/bin/python3";

/// The variable `SECOND` selects the other statement in the same executable.
fn with_causes(flags: &[&str], definitions: &str, [first, second]: [&str; 2]) -> Subject {
    program_with(
        flags,
        &format!(r#"{definitions} void run(void) {{ if (getenv("SECOND")) {{ {second}; }} {first}; }}"#),
    )
}

#[track_caller]
fn assert_separate(subject: Subject) {
    assert_separate_as("Panic", subject);
}

#[track_caller]
fn assert_separate_as(check: &str, subject: Subject) {
    subject.explore_with(1, &[KNOWN, "--accept"]);
    subject.explore_with(1, &[KNOWN]).is_all_known();
    subject.with(r#"env: {"SECOND": "1"}"#).explore_with(1, &[KNOWN]).violates(check, &[]);
}

#[test]
fn without_symbols() {
    let functions = "int *null; void append(void) { *null = 1; } void compact(void) { *null = 2; }";
    assert_separate(with_causes(&["-s"], functions, ["append()", "compact()"]));
    assert_separate(with_causes(&["-s"], "int sorted, whole;", ["assert(sorted)", "assert(whole)"]));
}

/// These are the names of `Log<int>::append` and `Log<int>::truncate`.
fn template() -> Subject {
    let methods = "void _ZN3LogIiE6appendEv(void) { abort(); } void _ZN3LogIiE8truncateEv(void) { abort(); }";
    with_causes(&[], methods, ["_ZN3LogIiE6appendEv()", "_ZN3LogIiE8truncateEv()"])
}

#[test]
fn in_methods_of_a_template() {
    assert_separate(template());
}

#[test]
fn in_functions_that_are_named_like_the_c_library() {
    let functions = "void abort_transaction(void) { abort(); } void raise_term(void) { abort(); }";
    assert_separate(with_causes(&[], functions, ["abort_transaction()", "raise_term()"]));
}

fn exits() -> Subject {
    let fail = r#"void fail(char *why) { printf("ERROR no metrics\nFATAL %s\n", why); exit(1); }"#;
    with_causes(&[], fail, [r#"fail("address in use")"#, r#"fail("log is corrupt")"#])
}

#[test]
fn after_a_harmless_error() {
    assert_separate(exits());
    let fail = r#"void fail(char *why) { printf("ERROR no metrics\n%s\nexiting\n", why); exit(1); }"#;
    assert_separate(with_causes(&[], fail, [r#"fail("cannot bind")"#, r#"fail("log is corrupt")"#]));
}

#[test]
fn an_entry_of_an_earlier_release_matches_what_it_matched() {
    for subject in [template(), exits()] {
        subject.write("known.ron", include_str!("earlier_known.ron"));
        subject.explore_with(1, &[KNOWN]).is_all_known();
    }
}

/// Both causes are followed by the same last line, which was all that files of version 2 stored.
fn shuts_down() -> Subject {
    let fail = r#"void fail(char *why) { printf("level=error msg=\"%s\"\nshutting down\n", why); exit(1); }"#;
    with_causes(&[], fail, [r#"fail("address in use")"#, r#"fail("log is corrupt")"#])
}

#[test]
fn before_the_same_last_line() {
    assert_separate(shuts_down());
}

#[test]
fn an_outdated_entry_is_pointed_out_once_and_updated_with_its_reason() {
    let signature =
        r#"(check: "Panic", kind: "exited", symptom: "", message: "shutting down", error: "shutting down")"#;
    let entry = format!("// ask Monday\n(signature: {signature}, reason: \"bug 7\")");
    let subject = shuts_down();
    subject.write("known.ron", format!("KnownFailures(version: 2, failures: [\n{entry}])"));
    let screen = subject.screen(&["explore", "--seeds=1", KNOWN]);
    assert_contains(&screen, &["absorbed", "address in use", "warning: the entry"]);
    let report = subject.explore_with(1, &[KNOWN]);
    assert_contains(&report.is_all_known().field("known_warnings").to_string(), &["from an earlier version"]);
    assert!(!report.field("known_remarks").to_string().contains("earlier version"), "{report}");
    assert_eq!(report.field("known_failures")[0]["is_broad"], true);

    let accepted = subject.explore_with(1, &[KNOWN, "--accept"]);
    assert_contains(&accepted.field("known_remarks").to_string(), &["0 added, 0 removed, 1 updated"]);
    let file = subject.read("known.ron");
    assert_contains(&file, &[r#"message: "address in use""#, "version: 4)", "bug 7", "// ask Monday"]);
    assert_eq!(file.matches("signature").count(), 1, "{file}");
    assert!(subject.explore_with(1, &[KNOWN]).is_all_known().summary()["known_warnings"].is_null());
    subject.with(r#"env: {"SECOND": "1"}"#).explore_with(1, &[KNOWN]).violates("Panic", &["log is corrupt"]);
}

#[test]
fn an_outdated_entry_stays_until_its_scenario_has_run() {
    let signature = r#"(check: "Panic", kind: "exited", message: "shutting down")"#;
    let entry = format!(r#"(signature: {signature}, reason: "bug 7", scenarios: ["play"])"#);
    let subject = shuts_down();
    subject.write("known.ron", format!("KnownFailures(version: 2, failures: [{entry}])"));
    subject.explore_with(1, &[KNOWN, "--accept"]);
    assert_contains(&subject.read("known.ron"), &[signature, "version: 4)"]);

    subject.start();
    subject.wavetank(&["run", "play.ron", KNOWN, "--accept"]);
    let file = subject.read("known.ron");
    assert!(!file.contains(signature) && file.contains(r#"/play""#), "{file}");
    assert_eq!(file.matches("bug 7").count(), 1, "{file}");
}

#[test]
fn in_exits_with_one_message_in_two_functions() {
    let functions = r#"void die(void) { puts("ERROR EOF"); exit(1); } void load(void) { die(); } void apply(void) { die(); }"#;
    assert_separate(with_causes(&[], functions, ["load()", "apply()"]));
}

#[test]
fn one_exit_needs_one_entry_whatever_was_logged_before_it() {
    let functions = r#"void apply(void) { puts("bad entry"); exit(1); }
        void say(char *line) { puts(line); fflush(stdout); usleep(20000); apply(); }"#;
    let subject = with_causes(&[], functions, [r#"say("INFO no peer")"#, r#"say("WARN slow disk")"#]);
    subject.explore_with(1, &[KNOWN, "--accept"]);
    subject.with(r#"env: {"SECOND": "1"}"#).explore_with(1, &[KNOWN]).is_all_known();
}

#[test]
fn an_entry_of_version_3_matches_what_it_matched() {
    let entry =
        r#"(check: "Panic", kind: "exited", message: "violated", error: "violated", context: ["no peer"])"#;
    let fail =
        r#"void fail(char *why) { puts("ERROR no peer"); fflush(stdout); sleep(1); puts(why); exit(1); }"#;
    let subject =
        with_causes(&[], fail, [r#"fail("ERROR violated term=3")"#, r#"fail("ERROR violated log=3")"#]);
    subject.write("known.ron", format!("KnownFailures(version: 3, failures: [(signature: {entry})])"));
    subject.explore_with(1, &[KNOWN]).is_all_known();
    let subject = subject.with(r#"env: {"SECOND": "1"}"#);
    subject.explore_with(1, &[KNOWN]).is_all_known();

    let after_other_error = entry.replace("no peer", "no port");
    subject.write(
        "known.ron",
        format!("KnownFailures(version: 3, failures: [(signature: {after_other_error})])"),
    );
    subject.explore_with(1, &[KNOWN]).violates("Panic", &[]);
}

#[test]
fn a_repeated_hang_has_the_signature_of_the_first() {
    let subject =
        program("volatile long z; void compact(void) { for (;;) z++; } void run(void) { compact(); }");
    let subject = subject.prefixed("WAVETANK_ANSWER_SECONDS=1");
    let report = subject.explore_with(3, &[KNOWN, "--accept", "--threads=1"]);
    let entries = report.field("known_failures").as_array().unwrap();
    assert_eq!((entries.len(), &entries[0]["seeds"]), (1, &3.into()), "{report}");
}

#[test]
fn a_seed_that_is_stopped_early_is_inconclusive() {
    let subject =
        program("volatile long z; void compact(void) { for (;;) z++; } void run(void) { compact(); }");
    let report = subject.prefixed("WAVETANK_ANSWER_SECONDS=1").explore_with(3, &["--threads=1"]);
    let summary = report.violates("Panic", &[]).summary();
    assert_eq!((&summary["failed"], &summary["inconclusive"]), (&1.into(), &2.into()), "{report}");
    assert_contains(&report.to_string(), &["where it has hung before", "replay this seed"]);
}

#[test]
fn in_endless_loops_that_call_the_same_functions() {
    let loops = "long z; void up(void) { for (int i = 0; i < 99; i++) z++; }
        void jump(void) { for (int i = 0; i < 99; i++) z += 2; }
        void compact(void) { for (;;) up(), jump(); } void vote(void) { for (;;) jump(), up(); }";
    assert_separate(with_causes(&[], loops, ["compact()", "vote()"]).prefixed("WAVETANK_ANSWER_SECONDS=1"));
}

#[test]
fn with_the_c_library_of_an_image() {
    let functions = "void load(void) { abort(); } void apply(void) { abort(); }";
    let subject = with_causes(&[], functions, ["load()", "apply()"]);
    let library = output_of(Command::new("gcc").arg("-print-file-name=libc.so.6"));
    subject.write("image/lib/x86_64-linux-gnu/libc.so.6", fs::read(library.trim()).unwrap());
    let subject = subject.edited("mounts: {", r#"mounts: {"/": "image", "#);
    assert_eq!(subject.signature()["at"], "load");
}

#[test]
fn in_lines_that_match_one_forbidden_text() {
    let subject = with_causes(&[], "", [r#"puts("ERROR no port")"#, r#"puts("ERROR bad log")"#]);
    assert_separate_as("Assertion", subject.with(r#"forbidden_logs: ["ERROR"]"#));
}

/// Sends SIGTERM to a server in Python. Its handler logs an error and raises one, on which it runs `reaction`.
fn python_shutdown(reaction: &str) -> Report {
    let library =
        output_of(Command::new(PYTHON).args(["-c", "import os; print(os.path.dirname(os.__file__))"]));
    let mounts = format!(
        "mounts: {{{PYTHON:?}: {:?}, {1:?}: {1:?}, ",
        fs::canonicalize(PYTHON).unwrap(),
        library.trim()
    );
    let subject = program("void run(void) {}")
        .edited("mounts: {", &mounts)
        .edited(r#"["/app/store", "serve"]"#, &format!(r#"[{PYTHON:?}, "-S", "/mounted/server.py"]"#));
    let source = [
        "import atexit, logging, signal, sys, time",
        "def stop(*_): logging.error('no peer'); raise KeyError(3)",
        "signal.signal(signal.SIGTERM, stop)",
        "try: time.sleep(999)",
        &format!("except KeyError: {reaction}"),
    ];
    subject.write("mounted/server.py", source.join("\n"));
    subject.play(&[WAIT, "terminate(n1)", WAIT])
}

#[test]
fn an_uncaught_exception_fails_a_shutdown_whatever_surrounds_it() {
    let in_group = "raise ExceptionGroup('in tasks', [sys.exception()]) from None";
    for reaction in
        ["raise", in_group, "logging.exception('bye'); raise", "atexit.register(time.sleep, 0.2); raise"]
    {
        python_shutdown(reaction).violates("Panic", &["KeyError: 3"]);
    }
}

#[test]
fn a_caught_exception_does_not_fail_a_shutdown() {
    for reaction in ["logging.exception('bye'); sys.exit(1)", "sys.excepthook(*sys.exc_info())"] {
        python_shutdown(reaction).passes().shows(&["KeyError: 3"]);
    }
}

#[test]
fn only_an_uncaught_exception_fails_a_shutdown() {
    let shutdown = |first_line: &str, outermost: &str| {
        let traceback = format!(
            r#"Traceback (most recent call last):\n  File \"s.py\", line 2, in {outermost}\nKeyError: 3"#
        );
        let source = format!(
            r#"void stop(int _) {{ puts("{first_line}\n{traceback}"); exit(1); }} void run(void) {{ signal(SIGTERM, stop); }}"#
        );
        program(&source).play(&[WAIT, "terminate(n1)", WAIT])
    };
    shutdown("WARNING:root:stopping", "<module>").violates("Panic", &["KeyError: 3"]);
    shutdown("ERROR:root:cannot say goodbye", "<module>").passes();
    shutdown("stopping", "handle_request").passes();
}

#[test]
fn in_outages_with_a_stuck_thread() {
    let spins = "volatile int ready; void load(void) { while (!ready); }";
    let deadlocks = "pthread_mutex_t m; void load(void) { for (;;) pthread_mutex_lock(&m); }";
    for (functions, expected) in
        [(spins, "a thread spins in load"), (deadlocks, "a thread waits for a lock in load")]
    {
        let report = program(&format!("{functions} void run(void) {{ load(); }}")).play(&[WAIT, "recover"]);
        let context = &report.violates("Liveness", &[]).about()["context"];
        assert_contains(&context.to_string(), &[expected]);
    }
}
