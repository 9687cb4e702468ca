//! What a client's operations report, with the generated module.

use std::fs;

use super::program;
use crate::{
    report::{Report, assert_contains},
    subject::{GET, PUT, Subject, WAIT, repository},
};

/// Its client keeps the data itself. `handlers` replace the default ones.
pub(super) fn serving(server: &str, handlers: &str, fields: &str) -> Subject {
    let subject = program(server);
    let module = repository("wavetank/embedded/service/wavetank_client.py");
    fs::copy(module, subject.path("wavetank_client.py")).unwrap();
    let defaults = "import os, time\nfrom wavetank_client import *\ndata = {}\n\
        get = lambda r: data.get(r.key)\nput = lambda r: data.update({r.key: r.value})\naudit = setup = started = final = check = lambda r: None";
    let serve =
        "serve(get=get, put=put, audit=audit, setup=setup, started=started, final=final, check=check)";
    subject.write("client.py", [defaults, handlers, serve].join("\n"));
    let usual = r#"mounts: {"/server": "program"}, command: ["/server", "serve"], cluster_sizes: [1],
        client: ["/usr/bin/python3", "-S", "client.py"], client_env: {"ID": "{id}"}"#;
    subject.write("service.ron", format!("Service({usual}, {fields})"));
    subject
}

pub(super) fn client(handlers: &str, fields: &str) -> Subject {
    serving("void run(void) { pause(); }", handlers, fields)
}

fn auditor(statement: &str) -> Subject {
    client(&format!("def audit(r): {statement}"), r#"operations: ["audit"]"#)
}

fn audit_on_two_servers(statement: &str) -> Report {
    let calls = ["n1", "n2"].map(|server| format!(r#"ask(to: {server}, command: "call audit 7"), {WAIT}"#));
    auditor(statement).on("voters: 2").play(&[WAIT, &calls.join(", ")])
}

fn without_faults(subject: &Subject, seeds: usize) -> Report {
    subject.explore_with(seeds, &["--without=all"])
}

#[test]
fn an_operation_fails_the_run() {
    let report = audit_on_two_servers(r#"r.fail("rule 2 is broken", r.choice)"#);
    let about = report.violates("Assertion", &["rule 2 is broken, in c1 #1 (audit on n1): 7"]).about();
    assert_eq!([&about["kind"], &about["context"][0]], ["operation-failed", "rule 2 is broken"]);
    audit_on_two_servers(r#"os.write(1, b'{"id": %d, "fail": {}}\n' % r.id)"#)
        .violates("Panic", &["invalid line", r#"with a "kind""#]);
}

#[test]
fn servers_must_agree_on_a_value_at_an_index() {
    audit_on_two_servers(r#"r.agree("rows", 5, {"x": os.environ["ID"]})"#).violates(
        "Assertion",
        &["disagree on rows at 5", r#"on n1) sees {"x":"1"}"#, r#"on n2) sees {"x":"2"}"#],
    );
    audit_on_two_servers(
        r#"r.agree("rows", os.environ["ID"], os.environ["ID"]); r.agree("keys", 1, {b"3"})"#,
    )
    .passes();
    audit_on_two_servers(r#"r.agree("sum", 1, 2**80 + int(os.environ["ID"]))"#).violates("Assertion", &[]);
}

#[test]
fn a_stale_read_differs_from_a_lost_write() {
    for (handler, symptom) in [
        ("get = lambda r: data.get(r.key) if 1 < r.sequence else None", "stale-read"),
        ("get = lambda r: None", "lost-write"),
    ] {
        let report = client(handler, "").play(&[WAIT, PUT, GET]);
        let about = report.violates("Linearizability", &[]).about();
        assert_eq!(about["symptom"], symptom);
        assert_eq!(about["context"], serde_json::json!(["no value"]));
    }
}

#[test]
fn the_whole_error_of_final_identifies_its_failure() {
    let subject = client(
        r#"def final(r): raise OSError("queue 3 is stuck: timed out")"#,
        "requests: [get, put, final]",
    );
    let report = subject.play(&[WAIT, "recover"]);
    assert_eq!(
        report.violates("Liveness", &[]).about()["context"][0],
        "Final: OSError: queue * is stuck: timeout"
    );
}

#[test]
fn the_last_final_follows_all_long_operations() {
    let handlers = r#"
def audit(r): time.sleep(15)
def check(r):
    last = {call["op"]: call for call in r.history}
    return None if (last["audit"]["end"] or 2**63) <= last["final"]["start"] else "they overlap""#;
    client(handlers, r#"requests: [get, put, final, check], long_operations: ["audit"]"#)
        .play(&[WAIT, r#"ask(to: n1, command: "call audit 7")"#, WAIT, "recover"])
        .passes();
}

#[test]
fn a_value_that_is_not_utf_8_reaches_the_checks() {
    client(r#"get = lambda r: loads(decode(b'"\xff"'))"#, "")
        .play(&[WAIT, PUT, GET])
        .violates("Linearizability", &[]);
    client(r"get = lambda r: b'\xff'.decode()", "").play(&[WAIT, PUT, GET]).is_inconclusive("was not UTF-8");
}

#[test]
fn the_summary_lists_errors() {
    let report = without_faults(&auditor(r#"r.choice % 2 or int(f"x{r.choice}")"#), 2);
    assert_contains(
        &report.passes().field("client_errors").to_string(),
        &["audit: ValueError: invalid literal"],
    );
}

#[test]
fn missing_code_in_a_client_is_not_blamed_on_its_server() {
    for (handlers, error) in
        [("serve(get=get)", "no handler for put"), ("put = lambda r: stoer(r)", "NameError")]
    {
        let report = client(handlers, "").play(&[WAIT, PUT]);
        assert_eq!(report.violates("Panic", &["its client lacks code", error]).about()["kind"], "client");
    }
}

#[test]
fn a_failed_assert_fails_the_run() {
    let asserting = auditor(r#"assert r.choice % 2, f"wrong balance {r.choice}""#);
    without_faults(&asserting, 2).violates("Assertion", &["(audit on n1): AssertionError: wrong balance"]);
    assert_contains(&asserting.signature().to_string(), &["AssertionError: wrong balance * in audit"]);
    audit_on_two_servers("assert False").violates("Assertion", &["in audit, line 7"]);

    // By then, wavetank has given the request up.
    auditor("time.sleep(5); assert False")
        .play(&[WAIT, r#"ask(to: n1, command: "call audit 7"), run_for("6s")"#])
        .violates("Assertion", &["in audit"]);
    client("def status(r): assert False\nserve(status=status)", "requests: [get, put, status]")
        .start()
        .violates("Assertion", &["its client's function `status`"]);
}

#[test]
fn a_search_is_inconclusive_if_one_kind_of_operation_never_succeeds() {
    without_faults(&auditor("raise OSError"), 2).is_inconclusive("the operation audit never succeeded");
}

#[test]
fn a_silent_log_is_not_claimed_as_checked() {
    let forbidden = r#"forbidden_logs: ["corrupt"]"#;
    let silent = client("", forbidden);
    silent.start().passes().warns("buffered");
    without_faults(&silent, 1).passes().warns("buffered").lists(&[], &["`forbidden_logs`"]);
    let report = without_faults(&serving(r#"void run(void) { puts("ready"); }"#, "", forbidden), 1);
    assert!(!report.lists(&["no log line matches"], &[]).has_warning("buffered"));
}

#[test]
fn the_summary_counts_excused_lines() {
    let server = r#"void run(void) {
        for (int file = open("/file", O_WRONLY | O_CREAT, 0600);; usleep(300000))
            if (pwrite(file, "x", 1, 0), fsync(file)) puts("corrupt");
    }"#;
    let fields = r#"requests: [], operations: ["audit"], failing_syncs: true, forbidden_logs: ["corrupt"]"#;
    let has_logged =
        |report: &Report| report.field("service_checks").to_string().contains("no log line matches");
    serving(server, "", fields).search_for(&[], has_logged).passes().lists(&["after disk faults"], &[]);
}

#[test]
fn the_summary_claims_nothing_from_failed_runs() {
    let server =
        r#"void run(void) { if (mkdir("/started", 0700)) puts("restored"), usleep(1000), exit(1); }"#;
    let is_mixed = |report: &Report| ["passed", "failed"].iter().all(|name| report.summary()[name] != 0);
    serving(server, "", r#"restore_logs: ["restored"]"#)
        .search_for(&["--without=power_loss,stop"], is_mixed)
        .lists(&[], &["snapshots (none was restored"]);
}

#[test]
fn a_failed_sync_is_offered_only_by_a_declaration() {
    let is_offered = |declared: bool| {
        let fields = format!(r#"requests: [], operations: ["audit"], failing_syncs: {declared}"#);
        let report = serving("void run(void) { pause(); }", "", &fields).explore_with(1, &[]);
        let mut gaps = report.field("not_tested").as_array().unwrap().iter();
        !gaps.any(|gap| gap["name"] == "forgotten_write" && gap["reason"] == "not_offered")
    };
    assert_eq!([is_offered(false), is_offered(true)], [false, true]);
}
