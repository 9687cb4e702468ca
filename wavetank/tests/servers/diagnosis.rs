//! What a user sees of a service that does not work even without faults.

use std::{
    io::{BufRead, BufReader},
    process::{Command, Stdio},
};

use crate::{
    binary::{program, single_store, store},
    go::service,
    report::assert_contains,
    subject::{PUT, Subject, output_of},
};

const HEADING: &str = "even without faults";
const SCREEN_LINES: usize = 40;

impl Subject {
    fn replacing(self, file: &str, old: &str, new: &str) -> Self {
        assert_contains(&self.read(file), &[old]);
        self.write(file, self.read(file).replace(old, new));
        self
    }

    /// The command must fail, and print one screen with a diagnosis that has these parts.
    #[track_caller]
    fn diagnoses(&self, arguments: &[&str], parts: &[&str]) -> String {
        let output =
            self.command(arguments).args(["--implementation", &self.implementation]).output().unwrap();
        let screen = String::from_utf8(output.stdout).unwrap();
        eprintln!("{screen}{}", String::from_utf8_lossy(&output.stderr));
        assert_eq!(output.status.code(), Some(1));
        assert_contains(&screen, &[&[HEADING], parts].concat());
        assert!(screen.lines().count() <= SCREEN_LINES);
        screen
    }

    /// The number of seeds only limits how long a failing test takes.
    #[track_caller]
    fn is_diagnosed(&self, parts: &[&str]) -> String {
        self.diagnoses(&["explore", "--seeds=4"], parts)
    }
}

fn with_wrong_client_port() -> Subject {
    single_store("").replacing("client.py", "7000", "7001")
}

#[test]
fn a_wrong_port_of_the_client_is_shown_with_the_listeners() {
    let subject = with_wrong_client_port();
    let parts = [
        "n1: listens on 0.0.0.0:7000",
        "n1: the client dials 127.0.0.1:7001, where nothing listens",
        "the client got: [Errno 111]",
    ];
    for screen in [subject.is_diagnosed(&parts), subject.diagnoses(&["replay", "0"], &parts)] {
        assert!(!screen.contains("_factor") && !screen.contains("shrunk"));
    }
}

#[test]
fn failed_reads_are_not_called_refusals() {
    let subject = store("")
        .without("operations")
        .without("long_operations")
        .without("maintenance")
        .without("client")
        .with(r#"client: ["python3", "-S", "leader.py", "{id}"]"#)
        .edited("get, put, delete, append, status, setup, final, check", "get, put");
    subject.write("wavetank_client.py", include_str!("../../embedded/service/wavetank_client.py"));
    let client = [
        "import sys, wavetank_client as w",
        "leads, values = sys.argv[1] == '1', {}",
        "def get(request):",
        "    if not leads: raise OSError('not the leader')",
        "    return values.get(request.key)",
        "def put(request):",
        "    if not leads: raise w.Refused",
        "    values[request.key] = request.value",
        "w.serve(get=get, put=put)",
    ];
    subject.write("leader.py", client.join("\n"));
    let screen = subject.diagnoses(&["replay", "0", "--without=all"], &["report it as a refusal"]);
    assert!(!screen.contains("every answer is a refusal") && !screen.contains("_factor"));
}

#[test]
fn wrong_addresses_of_peers_are_shown() {
    for (address, finding) in [
        ("n1:7001", "n2, n3: dials 10.0.0.1:7001 (n1), where nothing listens"),
        ("node1:7000", "Name or service not known"),
        ("10.0.0.77:7000", "not an address in the cluster"),
    ] {
        store("").replacing("store.conf", "n1:7000", address).is_diagnosed(&[finding]);
    }
}

#[test]
fn a_set_up_command_that_never_exits_is_named() {
    store("")
        .edited("mounts: {", r#"mounts: {"/probe": "static-probe", "#)
        .edited(r#""/app/store", "init", "backup""#, r#""/probe", "sleep""#)
        .is_diagnosed(&["n2, n3: the set-up command `/probe sleep` never exits"]);
}

#[test]
fn an_exit_at_the_start_is_shown_with_the_log() {
    program(r#"void run(void) { puts("unknown option"); exit(2); }"#)
        .is_diagnosed(&["fails before it serves", "unknown option"]);
}

#[test]
fn a_usage_text_does_not_hide_the_reason_for_an_exit() {
    program(r#"void run(void) { puts("no flag -x"); for (int i = 0; i < 60; i++) puts("usage"); exit(2); }"#)
        .is_diagnosed(&["first log lines:\n    no flag -x\n"]);
}

#[test]
fn a_go_service_that_never_starts_is_diagnosed() {
    service("store", "never-starts").is_diagnosed(&[]);
}

#[test]
fn json_still_has_every_seed_and_known_failures_get_no_diagnosis() {
    let subject = with_wrong_client_port();
    let report = subject.explore(2);
    assert_eq!(report.violates("Liveness", &[]).warns(HEADING).summary()["failed"], 2);
    assert!(!subject.explore_with(1, &["--known=known.ron", "--accept"]).has_warning(HEADING));
}

#[test]
fn without_all_injects_no_fault() {
    let report = store("").explore_with(2, &["--without=all"]);
    let faults = report.passes().field("faults").as_object().unwrap();
    assert!(faults.values().all(|fault| fault["fired"] == 0), "{report}");
}

#[test]
fn a_trace_is_printed_while_the_run_proceeds() {
    let subject = program(
        r#"void run(void) { for (;;) { for (volatile int i = 0; i < 300000; i++) {} perror("retrying"); } }"#,
    );
    subject.write("long.ron", r#"Scenario(story: "It runs.", cluster: (voters: 1), script: [recover])"#);
    let subject = subject.prefixed("exec timeout 60");
    for arguments in [["replay", "0"], ["run", "long.ron"]] {
        let mut command = subject.command(&arguments);
        command.args(["--trace", "--implementation", &subject.implementation]);
        let mut child = command.stdout(Stdio::piped()).spawn().unwrap();
        let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let is_shown = lines.any(|line| line.unwrap().contains("retrying"));
        // Unlike SIGKILL, this signal is passed on by `timeout`.
        output_of(Command::new("sh").args(["-c", &format!("kill {}", child.id())]));
        child.wait().unwrap();
        assert!(is_shown, "{arguments:?}");
    }
}

#[test]
fn a_stray_line_is_a_failure_of_the_client() {
    // The second does not fit into the pipe, so its line may end between two turns.
    for bytes in [r"b'debug\n'", r"b'x' * 200_000 + b'\n' + b'y' * 200_000"] {
        // Before the first request, such a line makes the service file invalid.
        let subject = single_store("").with_prologue(&format!("import os; input(); os.write(1, {bytes})"));
        assert_eq!(subject.play(&[PUT]).violates("Panic", &["invalid line"]).about()["kind"], "client");
        subject.is_diagnosed(&["has a client that fails", "invalid line"]);
    }
}

#[test]
fn separate_clusters_are_recognised() {
    store("").edited(r#""backup""#, r#""primary""#).is_diagnosed(&["never contact each other"]);
}

#[test]
fn a_cluster_that_is_never_bootstrapped_is_recognised() {
    store("").without("first").is_diagnosed(&["none was seen to lead", "`first`"]);
}

#[test]
fn a_library_path_of_the_host_is_named() {
    program("void run(void) { exit(127); }")
        .with(r#"env: {"LD_LIBRARY_PATH": "/mounted:target/lib"}"#)
        .is_diagnosed(&["has target/lib, which"]);
}

#[test]
fn a_client_without_answers_shows_nothing_about_a_leader() {
    let screen = store("").with_prologue("import sys; sys.stdin.read()").is_diagnosed(&["has not answered"]);
    assert!(!screen.contains("none was seen to lead"));
}

#[test]
fn a_missing_system_file_is_named_long_after_its_use() {
    program(
        r#"void run(void) { fopen("/sys/block", "r"); for (int i = 0; i < 99; i++) getppid(); exit(1); }"#,
    )
    .is_diagnosed(&[r#"files: {"/sys/block": "FILE"}"#]);
}

#[test]
fn a_report_has_its_story_however_short_the_time_limit() {
    let subject = single_store("")
        .edited("Service(", r#"Service(forbidden_logs: ["starts again"],"#)
        .edited(r#"command: ["/app/store", "serve"]"#, r#"command: ["/start"]"#)
        .edited("mounts: {", r#"mounts: {"/start": "start", "#);
    subject.write(
        "start",
        "#!/bin/sh\n[ -e /data/old ] && echo starts again\n: > /data/old\nexec /app/store serve",
    );
    let seed = format!("--first-seed={}", subject.search().field("seed"));
    assert_contains(
        &subject.screen(&["explore", "--seeds=1", &seed, "--shrink=1ms"]),
        &["n1 logs a forbidden line", "n1 restarts"],
    );
}
