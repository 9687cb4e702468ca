//! Signatures tell failures apart, and entries of every version match their own.

use serde_json::{Value, json};

use wavetank_engine::checking::{
    checks::{CrashSite, CrashedProcess, Panicked},
    names,
};

use super::*;

fn violation(check: &str, message: &str, about: Value) -> Violation {
    let mut stored = json!({"check": check, "event": 1, "message": message});
    stored["about"] = about;
    serde_json::from_value(stored).unwrap()
}

fn stored(violation: &Violation) -> Signature {
    Signature::of(violation, KeyFor::Storing)
}

fn compared(violation: &Violation) -> Signature {
    Signature::of(violation, KeyFor::Comparing)
}

fn crash_of(violation: &mut Violation) -> &mut CrashedProcess {
    let FailureCause::Crash(crash) = &mut violation.cause else { panic!("it is no crash") };
    crash
}

fn panic_of(violation: &mut Violation) -> &mut Panicked {
    let CrashSite::Known(panic) = &mut crash_of(violation).site else { panic!("the crash has no place") };
    panic
}

fn signature(check: &str, message: &str, about: Value) -> Signature {
    compared(&violation(check, message, about))
}

fn crash(error: &str, place: &str) -> Violation {
    let panic = json!({"message": "a report", "error": error, "place": place, "is_program": false});
    violation(names::PANIC, "a report", json!({"panic": panic}))
}

fn entry(fields: Value) -> Signature {
    serde_json::from_value(fields).unwrap()
}

#[test]
fn rules_and_kinds_tell_failures_apart_and_servers_and_wording_do_not() {
    let of = |about| signature(names::LIVENESS, "", about);
    assert_eq!(of(json!({"kind": "a", "servers": [1]})), of(json!({"kind": "a", "servers": [2]})));
    assert_eq!(of(json!({"kind": "a", "clause": "one"})), of(json!({"kind": "a", "clause": "two"})));
    assert_ne!(of(json!({"kind": "no-leader"})), of(json!({"kind": "member-lacks-entries"})));
    assert_ne!(of(json!({"rule": "a"})), of(json!({})));
}

#[test]
fn a_stall_is_identified_by_its_diagnosis_and_earlier_entries_by_its_kind() {
    let stuck = |kind, name| {
        violation(names::LIVENESS, "", json!({"kind": kind, "diagnosis": {"name": name, "seen": ""}}))
    };
    let stalls = [
        stuck("no-leader", "vote-refused"),
        stuck("no-leader", "votes-split"),
        stuck("no-leader", ""),
        stuck("client-not-served", "vote-refused"),
    ];
    let matched_by = |entry: &Signature| stalls.each_ref().map(|stall| entry.matches(stall));
    assert_eq!(matched_by(&stored(&stalls[0])), [true, false, false, true]);
    assert_eq!(matched_by(&stored(&stalls[2])), [false, false, true, false]);

    let earlier = entry(json!({"check": "Liveness", "kind": "no-leader"}));
    assert_eq!(matched_by(&earlier), [true, true, true, false]);
    assert!(earlier.is_outdated(&stored(&stalls[0])));
}

#[test]
fn a_detail_only_counts_for_shrinking() {
    let stuck =
        |detail: Option<&str>| violation(names::LIVENESS, "", json!({"kind": "no-leader", "detail": detail}));
    let one = stuck(Some("lone-voter"));
    let other = stuck(None);
    assert_eq!(compared(&one), compared(&other));
    assert_ne!(Signature::of(&one, KeyFor::Shrinking), Signature::of(&other, KeyFor::Shrinking));
}

#[test]
fn two_crashing_lines_may_share_an_entry_but_not_a_report() {
    let keys = |purpose| ["a.go:3", "a.go:9"].map(|place| Signature::of(&crash("no key", place), purpose));
    let ([one_entry, other_entry], [one_group, other_group]) =
        (keys(KeyFor::Storing), keys(KeyFor::Grouping));
    assert_eq!(one_entry, other_entry);
    assert_ne!(one_group, other_group);
}

#[test]
fn within_a_build_crashes_are_the_same_if_they_have_one_place() {
    let of = |error, place| compared(&crash(error, place));
    assert_ne!(of("x", "src/a.rs:3:5"), of("x", "src/a.rs:7:9"));
    assert_eq!(of("no key", "src/a.rs:3:5"), of("no value", "src/a.rs:3:5"));
}

#[test]
fn across_builds_a_crash_is_named_by_its_file_function_and_message() {
    for (frame, expected) in [
        ("/my/raft-0.7.0/src/log/mod.rs:3:5", "log/mod.rs"),
        ("/my code/raft@v1.7/raft.go:1412 +0x1d", "raft.go"),
        ("/my/raft.go:14 +0x1d fp=0xc1 sp=0xc0 pc=0x4a", "raft.go"),
        ("Server.step (/my code/raft.js:12:3)", "Server.step raft.js"),
        ("File \"/my code/raft.py\", line 12, in on_vote", "raft.py on_vote"),
        ("io.raft.Node.handle(Node.java:64)", "io.raft.Node.handle Node.java"),
    ] {
        assert_eq!(stored(&crash("", frame)).at.as_deref(), Some(expected));
    }
    let mut in_go = crash("", "/my/raft.go:120 +0x1d");
    panic_of(&mut in_go).function = Some("countVote".to_owned());
    assert_eq!(stored(&in_go).at.as_deref(), Some("raft.go countVote"));
    let of = |error, place| stored(&crash(error, place));
    assert_eq!(of("index 4 is not in [1 2]", "a.rs:3:5"), of("index 17 is not in []", "a.rs:9:5"));
    assert_ne!(of("no key", "a.rs:3:5"), of("no value", "a.rs:3:5"));
}

#[test]
fn panics_with_one_message_in_one_rust_file_differ_by_their_position() {
    let of = |place: &str| stored(&crash("called `Option::unwrap()` on a `None` value", place));
    let entry = of("src/log.rs:30:17");
    let moved = of("src/log.rs:34:17");
    let other = of("src/log.rs:80:41");
    assert!(entry.covers(&moved) && !entry.covers(&other));

    let published = |home, line| of(&format!("{home}/registry/src/index/raft-0.7.0/src/log.rs:{line}:9"));
    assert!(published("/a", 30).covers(&published("/b", 30)));
    assert!(!published("/a", 30).covers(&published("/a", 80)));
}

#[test]
fn a_shared_helper_is_told_apart_by_its_caller_and_error_unless_the_entry_is_broad() {
    let of = |error, caller: &str| {
        let mut violation = crash(error, "/my/must.go:3 +0x1d");
        panic_of(&mut violation).caller = Some(caller.to_owned());
        violation
    };
    let first = of("open data/wal: no such file", "load");
    let other_file = of("open data/snapshot: no such file", "load");
    let other_caller = of("open data/wal: no such file", "compact");
    let matched_by = |entry: &Signature| [&first, &other_file, &other_caller].map(|it| entry.matches(it));
    assert_eq!(matched_by(&stored(&first)), [true, false, false]);

    let of_version_1 = entry(json!({"check": names::PANIC, "at": "must.go", "message": "open no such file"}));
    assert_eq!(matched_by(&of_version_1), [true, true, true]);

    let of_version_2 = |error: &str| Signature {
        caller: Some("load".to_owned()),
        error: Some(error.to_owned()),
        ..of_version_1.clone()
    };
    assert_eq!(matched_by(&of_version_2("open data wal no such file")), [true, false, false]);
    assert_eq!(matched_by(&of_version_2("*")), [true, true, false]);
}

#[test]
fn an_earlier_entry_matches_neither_more_nor_fewer_words() {
    let of_version_2 = json!({"check": names::HALT, "message": "log not found", "error": "log not found"});
    let of_version_3 = Signature { context: Some(Vec::new()), ..entry(of_version_2.clone()) };
    for earlier in [entry(of_version_2), of_version_3] {
        let matches = |reason| earlier.matches(&violation(names::HALT, "", json!({"reason": reason})));
        assert!(matches("log not found"));
        for other in ["log file not found", "log not found in cache", "not found", "found log not"] {
            assert!(!matches(other), "{earlier} matches {other}");
        }
    }
}

#[test]
fn an_earlier_entry_does_not_match_a_caller_of_its_place() {
    let nil = "panic: nil pointer";
    let lines = [nil, "goroutine 1 [running]:", "main.read()", "\t/my/a.go:3", "main.load()", "\t/my/a.go:9"];
    let mut in_read = crash(nil, "/my/a.go:3");
    panic_of(&mut in_read).function = Some("read".to_owned());
    let output = json!({"lines": lines, "recent": lines.len(), "functions": [], "is_exit_of_service": false});
    crash_of(&mut in_read).last_output = serde_json::from_value(output).unwrap();
    let at = |at| entry(json!({"check": names::PANIC, "at": at, "message": nil}));
    assert!(at("a.go read").matches(&in_read) && !at("a.go load").matches(&in_read));
}

#[test]
fn an_entry_of_version_3_lacks_only_the_lines_that_this_version_left_out() {
    let exit_after = |before: [&str; 4]| {
        let lines = [&before[..], &["ERROR bye"]].concat();
        let output = json!({"lines": lines, "recent": 5, "functions": ["stop"], "is_exit_of_service": true});
        let context =
            Vec::from_iter(before.iter().map(|line| line.trim_start_matches("ERROR ")).chain(["in stop"]));
        let about =
            json!({"kind": "exited", "reason": "ERROR bye", "context": context, "last_output": output});
        violation(names::PANIC, "", about)
    };
    let earlier = entry(json!({
        "check": names::PANIC, "kind": "exited", "message": "bye", "error": "bye", "context": ["one", "three", "two"],
    }));
    assert!(earlier.matches(&exit_after(["no watcher", "one", "two", "three"])));
    assert!(!earlier.matches(&exit_after(["one", "two", "no watcher", "three"])));
    assert!(!earlier.matches(&exit_after(["ERROR no disk", "one", "two", "three"])));
}

#[test]
fn an_earlier_entry_keeps_its_position_in_a_crate() {
    let earlier = entry(json!({
        "check": names::PANIC, "at": "log.rs", "message": "none", "error": "none", "context": ["line 30, column 9"],
    }));
    let in_line = |line| crash("none", &format!("/registry/src/index/raft-0.7.0/src/log.rs:{line}:9"));
    assert!(earlier.matches(&in_line(30)) && !earlier.matches(&in_line(80)));
}

#[test]
fn an_earlier_entry_for_a_timeout_matches_only_timeouts() {
    let outage = |error| violation(names::LIVENESS, "", json!({"error": error, "context": []}));
    for context in [Value::Null, json!([])] {
        let earlier = entry(
            json!({"check": names::LIVENESS, "error": "context deadline exceeded", "context": context}),
        );
        assert!(
            earlier.matches(&outage("timeout")) && !earlier.matches(&outage("timeout waiting for a lock"))
        );
    }
}

#[test]
fn an_updated_entry_keeps_its_wildcards() {
    let about = json!({"reason": "bye", "context": ["no metrics", "no port"]});
    let seen = stored(&violation(names::HALT, "", about));
    let earlier =
        entry(json!({"check": names::HALT, "message": "bye", "error": "*", "context": ["no port", "*"]}));
    assert!(earlier.is_outdated(&seen));
    let updated = earlier.updated_to(&seen);
    assert_eq!(updated, Signature { version: Some(Signature::VERSION), ..earlier });
    assert!(updated.covers(&seen) && !updated.omits_fields_of(&seen));
}

#[test]
fn a_context_must_be_equal_unless_the_entry_has_a_wildcard() {
    let of =
        |context: &[&str]| stored(&violation(names::PANIC, "", json!({"reason": "bye", "context": context})));
    let seen = of(&["no metrics", "no port"]);
    assert!(of(&["no port", "no metrics"]).covers(&seen) && of(&["no port", ANY]).covers(&seen));
    assert!(!of(&["no port"]).covers(&seen) && !of(&["bad log", ANY]).covers(&seen));
}

#[test]
fn an_entry_is_matched_by_the_rules_that_have_produced_it() {
    let of = |reason| violation(names::HALT, "", json!({"reason": reason}));
    let seen = ["violated", "violated term=3", "violated commit=9"].map(of);
    let matched_by = |entry: &Signature| seen.each_ref().map(|it| entry.matches(it));
    assert_eq!(matched_by(&stored(&seen[0])), [true, false, false]);
    assert_eq!(matched_by(&stored(&seen[1])), [false, true, false]);

    let of_version_3 =
        json!({"check": names::HALT, "message": "violated", "error": "violated", "context": []});
    assert_eq!(matched_by(&entry(of_version_3)), [true, true, true]);
}

#[test]
fn all_lines_of_a_panic_count_except_compared_values() {
    let of = |message: &str| {
        let mut violation = crash("cannot open", "a.rs:3:5");
        panic_of(&mut violation).message = format!("cannot open\n{message}");
        stored(&violation)
    };
    assert_ne!(of("Caused by:\n  disk full"), of("Caused by:\n  bad checksum"));
    assert_eq!(of("  left: Leader\n right: None"), of("  left: Candidate\n right: None"));
}

#[test]
fn an_old_entry_for_the_memory_limit_still_matches() {
    let seen = violation(names::PANIC, "", json!({"kind": "out-of-memory", "reason": ""}));
    let old = |message| entry(json!({"check": names::PANIC, "at": "main.go", "message": message}));
    assert!(old("fatal error: runtime: out of memory").matches(&seen));
    assert!(!old("fatal error: concurrent map writes").matches(&seen));
}

#[test]
fn a_crash_without_a_location_is_identified_by_its_last_output() {
    let ended = |message| signature(names::PANIC, message, json!({}));
    assert_eq!(ended("n1: index 4 comes twice\nmore"), ended("n2: index 7 comes twice"));
    assert_ne!(ended("n1: index 4 comes twice"), ended("n1: index 4 is missing"));
    let asserted = |message| signature("Assertion", message, json!({"is_self_reported": true}));
    assert_ne!(asserted("n1: index 4 comes twice"), asserted("n1: index 4 is missing"));
    let halted = |reason| signature(names::HALT, "n1 halted", json!({"reason": reason}));
    assert_ne!(halted("entry 4 is missing"), halted("entry 4 is corrupt"));
}

#[test]
fn an_entry_without_a_kind_matches_only_the_broken_promises_that_its_release_could_find() {
    let broken = |rule, kind| violation(names::PROMISES, "", json!({"rule": rule, "kind": kind}));
    let earlier = entry(json!({"check": "Promises", "rule": "written-before-sent"}));
    assert!(earlier.matches(&broken("written-before-sent", "vote-not-synced")));
    assert!(!earlier.matches(&broken("written-before-sent", "vote-other-file-synced")));
    assert!(!earlier.matches(&broken("written-before-sent", "entries-recovered-not-synced")));
    // This is the kind of a Raft library.
    assert!(!earlier.matches(&broken("written-before-sent", "entries")));
    assert!(!earlier.matches(&broken("promise-kept", "vote-lost")));
}

#[test]
fn an_entry_without_a_kind_is_updated_to_the_promise_that_was_lost() {
    let lost = |kind| {
        violation(
            names::PROMISES,
            "",
            json!({"rule": "promise-kept", "kind": kind, "symptom": "after-restart"}),
        )
    };
    let earlier = entry(json!({"check": "Promises", "rule": "promise-kept"}));
    let seen = stored(&lost("entries-lost"));
    assert!(earlier.matches(&lost("entries-lost")) && earlier.is_outdated(&seen));
    let updated = earlier.updated_to(&seen);
    assert!(updated.matches(&lost("entries-lost")) && !updated.matches(&lost("vote-lost")));
}
