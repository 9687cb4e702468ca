//! How the end of a binary is reported, and who is blamed.

use super::{single_store, store, unattended};
use crate::{report::assert_contains, subject::WAIT};

#[test]
fn a_crash_has_its_stack_and_last_lines() {
    let stack =
        "first:\n    main::misbehaviour::store_to_unmapped_memory\n    main::misbehaviour::misbehave\n";
    unattended("segfaults").start().violates("Panic", &["SIGSEGV", stack, "dangling pointer"]);
    unattended("aborts").start().violates("Panic", &["SIGABRT", "abort_on_purpose"]);
}

#[test]
fn an_exit_fails_unless_it_is_declared_or_requested() {
    unattended("exits")
        .start()
        .violates("Panic", &["exited with the code 3", "giving up", "to `expected_exits`"]);
    for field in ["expected_exits", "ExpectedExits"] {
        unattended("exits")
            .with(&format!(r#"{field}: ["giving up"]"#))
            .start()
            .passes()
            .shows(&["n1 exits as expected"]);
    }
    unattended("")
        .edited(r#""init", "primary""#, r#""init""#)
        .start()
        .violates("Panic", &["usage: store init"]);
    store("")
        .play(&[WAIT, "terminate(n1)", WAIT])
        .passes()
        .shows(&["n1 gets SIGTERM", "exits with the code 143"]);
}

#[test]
fn gaps_in_the_simulation_are_not_blamed_on_the_server() {
    unattended("forks").start().violates("Unsupported", &["another process (fork"]);
    unattended("unknown-call").start().violates("Unsupported", &["the system call shmget"]);
}

#[test]
fn the_printed_line_lets_an_unsupported_call_fail() {
    let subject = || {
        super::program(
            "void run(void) {
        assert(syscall(SYS_msgget, 0, 0) < 0 && errno == ENOSYS);
        int own = socket(AF_INET, SOCK_DGRAM, 0);
        assert(setsockopt(own, SOL_SOCKET, SO_REUSEADDR, &own, sizeof own) == 0);
        assert(setsockopt(own, IPPROTO_IP, IP_ADD_MEMBERSHIP, &(struct ip_mreq){0}, 8) < 0);
    }",
        )
    };
    let first = r#"failing_calls: ["msgget"]"#;
    let second = r#"failing_calls: ["msgget", "setsockopt"]"#;
    subject().start().violates("Unsupported", &[first]);
    subject().with(first).start().violates("Unsupported", &["multicast", second]);
    subject().with(second).start().passes().shows(&["done"]).warns("not tested: multicast");
    unattended("").with(r#"failing_calls: ["msgte"]"#).start().is_rejected(&["name of a system call"]);
    single_store("unknown-call")
        .with(r#"failing_calls: ["shmget"]"#)
        .explore_with(1, &["--without=all"])
        .passes()
        .warns("shmget failed");
}

#[test]
fn a_call_that_no_program_can_miss_is_not_advised_to_fail() {
    let subject = super::program(
        "void run(void) {
        int ends[2];
        struct cmsghdr control = {sizeof control, SOL_SOCKET, SCM_RIGHTS};
        socketpair(AF_UNIX, SOCK_STREAM, 0, ends);
        if (sendmsg(ends[0], &(struct msghdr){.msg_control = &control, sizeof control}, 0) < 0) exit(1);
    }",
    );
    let report = subject.start();
    assert!(!report.violates("Unsupported", &["turn off the feature"]).to_string().contains("failing_calls"));
    let subject = subject.with(r#"failing_calls: ["sendmsg"]"#);
    subject.start().violates("Panic", &["sendmsg failed because it is in `failing_calls`"]);
}

#[test]
fn the_printed_line_supplies_a_system_file() {
    let subject = super::program(
        r#"void print(char *format) {
        char text[99];
        sprintf(text, format, getpid());
        puts(fgets(text, sizeof text, fopen(text, "r")));
    }
    void run(void) { print("/proc/%d/sched"); print("/proc/loadavg"); }"#,
    );
    subject.start().violates("Panic", &[r#"files: {"/proc/self/sched": "FILE"}"#]);
    subject.write("FILE", "from {host}");
    let subject =
        subject.edited("files: {", r#"files: {"/proc/self/sched": "FILE", "/proc/loadavg": "FILE", "#);
    subject.start().passes().shows(&["from n1"; 2]).warns("/proc/self/sched comes from `files`");
}

#[test]
fn a_failure_lists_what_was_refused() {
    unattended("refused-call").start().passes().shows(&["the call returned -1"]);
    unattended("needs-refused-call").start().violates("Panic", &["wavetank refused", "io_uring_setup"]);
    let outage = unattended("refused-call").play(&[WAIT, "recover"]);
    assert_contains(&outage.violates("Liveness", &[]).about()["state"].to_string(), &["io_uring_setup"]);
}

#[test]
fn the_parent_of_a_mount_must_be_listed_to_be_written() {
    let subject = unattended("creates /app/data");
    subject.start().violates("Panic", &[r#"add "/app" to `folders`"#]);
    subject.edited("folders: [", r#"folders: ["/app", "#).start().passes();
}

#[test]
fn exceeding_a_limit_fails_each_seed() {
    let report = single_store("hoards").prefixed("WAVETANK_SERVICE_MIB=300").explore(2);
    assert_eq!(report.violates("Panic", &["300 MiB", "WAVETANK_SERVICE_MIB"]).summary()["failed"], 2);
    let report = unattended("spins").prefixed("WAVETANK_ANSWER_SECONDS=1").start();
    assert_eq!(
        report.violates("Panic", &["WAVETANK_ANSWER_SECONDS", "count_forever"]).about()["kind"],
        "hung"
    );
}
