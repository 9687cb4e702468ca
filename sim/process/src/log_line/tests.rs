//! What counts as a level, and what a template keeps.

use super::*;

#[test]
fn a_line_has_a_level_and_a_template() {
    let [error, warn, info] = [Level::Error, Level::Warn, Level::Info].map(Some);
    for (line, level, template) in [
        ("[7] [WRN] RAFT [yrzKKRBu] bad entry 12 13", warn, "RAFT * bad entry *"),
        (r#"{"level":"error","ts":"x","msg":"no wal","error":"EOF"}"#, error, "no wal: EOF"),
        (
            r#"{"trace_id":"7f","level":"error","msg":"no wal","part":"index"}"#,
            error,
            "no wal part=index trace_id=*",
        ),
        (r#"{"error":"EOF","level":"info","msg":"retrying"}"#, info, "retrying: EOF"),
        (r#"{"level":50,"pid":3,"msg":"torn"}"#, error, "torn"),
        ("2026-01-01T00:00:01Z|00012|raft|WARN|lost ü", warn, "raft lost ü"),
        ("E0101 00:00:01.5 a.cc:3] torn", error, "a.cc:* torn"),
        ("W20260101 00:00:01.5 100 a.cc:3] torn", warn, "a.cc:* torn"),
        ("ERRO[0003] torn", error, "torn"),
        (r#"time="2026-01-01T00:00:01Z" level=info msg="no error""#, info, "no error"),
        ("snapshot checksum error", error, "snapshot checksum error"),
        ("cannot read the log info", None, "cannot read the log info"),
        ("purge on W: done", None, "purge on W: done"),
        ("", None, ""),
    ] {
        assert_eq!((level_of(line), &*template_of(line)), (level, template), "{line}");
    }
}

#[test]
fn values_do_not_change_a_template() {
    for (one, other) in [
        ("dial 10.0.0.1:7000 after 1.5s", "dial [::1]:80 after 300µs"),
        ("voters [node1 node2 node3]", "voters [node2]"),
        ("entries [{Index:1 Term:2} {Index:2 Term:2}] left", "entries [{Index:9 Term:4}] left"),
        ("index 4 is not in [1, 2]", "index -1 is not in []"),
        ("member 1b4e28ba-2fa1-11d2-883f-0016d3cca427", "member 6fa459ea-eefa-3ca4-894e-db77e160355e"),
        ("Thu Jan 1 00:00:01 lost k1", "Fri Feb 2 10:00:01 lost once12"),
        ("lost k1, once2 and probe3", "lost wtk1, wtonce2 and wtprobe3"),
        ("at /my/checkout/log.c:12: torn", "at /other/log.c:40: torn"),
        ("source=/my/checkout/main.go:4 torn", "source=/other/main.go:9 torn"),
        (
            r#"{"msg":"torn","source":{"file":"/a/main.go"}}"#,
            r#"{"msg":"torn","source":{"file":"/b/c/main.go"}}"#,
        ),
        ("torn in file:///my/log.mjs:4:9", "torn in ../../build/log.mjs:4:9"),
        ("torn path=/my/a/wal/7.log", "torn path=/srv/wal/8.log"),
        ("join: i/o timeout", "join: context deadline exceeded"),
        ("join: Connection timed out", "join: DEADLINE_EXCEEDED"),
    ] {
        assert_eq!(template_of(one), template_of(other));
    }
}

#[test]
fn names_and_error_codes_change_a_template() {
    for (one, other) in [
        ("raft: NotLeader", "raft: LogCorrupted"),
        ("got IOException", "got EOFException"),
        ("got Utf8Error", "got Http2Error"),
        ("ERROR E1001", "ERROR E2002"),
        ("write: errno 5", "write: errno 28"),
        ("write code=5", "write code=28"),
        ("open /data/wal/0007.log", "open /data/snap/0007.log"),
        ("assert a < b", "assert a > b"),
        ("replay: FATAL", "compaction: FATAL"),
        ("violated term=3", "violated commit=3"),
        (r#"{"msg":"violated","term":3}"#, r#"{"msg":"violated","commit":3}"#),
    ] {
        assert_ne!(template_of(one), template_of(other));
    }
}

#[test]
fn colours_are_removed() {
    assert_eq!(without_colours("\x1b[1;31mERROR\x1b[0m\x1b[K torn"), "ERROR torn");
}

#[test]
fn the_root_cause_of_an_error_has_all_its_lines_and_one_word_for_timeouts() {
    for (error, root) in [
        ("put k1: dial: connection refused", "connection refused"),
        ("put: KeyError: 'k1'", "KeyError: 'k1'"),
        ("put: ended with:\n\tdetails = corrupt", "ended with:\n\tdetails = corrupt"),
        ("put: corrupt\nraise the timeout", "corrupt\nraise the timeout"),
        ("put: timeout waiting for a lock", "timeout waiting for a lock"),
        ("put: read tcp: i/o timeout", TIMEOUT),
        ("TimeoutError: timed out", TIMEOUT),
        ("get: Read timed out. (read timeout=0.5)", TIMEOUT),
        ("context deadline exceeded (while awaiting headers)", TIMEOUT),
        ("put: the timeout must be positive", "the timeout must be positive"),
    ] {
        assert_eq!(root_cause(error), root);
    }
}
