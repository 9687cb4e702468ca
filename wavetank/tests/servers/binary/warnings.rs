//! What a passing run has left untested or doubtful is reported.

use super::{program, single_store, store};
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
    asserting("?").start().passes().warns("an assertion cannot be read");
}

#[test]
fn a_fixed_primary_passes_with_a_warning() {
    let report = store("").explore(3);
    report
        .passes()
        .lists(&[], &["fail-over from the first leader"])
        .warns("nothing shows that it can fail over");
    assert!(!single_store("").explore(1).passes().has_warning("fail over"));
}

#[test]
fn a_survived_panic_gives_a_warning() {
    let subject = single_store("panics-in-a-thread");
    subject.play(&[WAIT; 3]).passes().warns("survived a panic");
    subject.explore(1).passes().warns("survived a panic");
}

#[test]
fn a_scenario_says_if_its_check_did_not_run() {
    assert!(store("").start().passes().has_warning("`check` did not run"));
    assert!(!store("").play(&[WAIT, "recover"]).passes().has_warning("did not run"));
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
