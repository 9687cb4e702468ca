//! Forbidden lines, findings and hangs of a Go service.

use crate::subject::{Subject, WAIT};

fn failing(bug: &str) -> Subject {
    super::service("failing", bug)
}

#[test]
fn a_forbidden_line_is_found_however_it_is_printed() {
    for bug in ["complains-in-parts", "complains-with-println", "complains-and-exits"] {
        failing(bug).start().violates("Assertion", &["checksum mismatch"]);
    }
}

#[test]
fn an_operation_fails_the_run() {
    failing("fails").play(&[WAIT, "recover"]).violates("Assertion", &["a note is torn", "at byte 7"]);
    failing("disagrees").play(&[WAIT, "recover"]).violates("Assertion", &["notes at 7", "xfe", "xff"]);
}

#[test]
fn no_finding_is_lost() {
    for (bug, check, text) in [
        ("prints-alike", "Assertion", "disagree on words at 7"),
        ("states-a-function", "Assertion", "a func() has no content"),
        ("recovers", "Panic", "needs the context of a request"),
    ] {
        failing(bug).play(&[WAIT, "recover"]).violates(check, &[text]);
    }
}

#[test]
fn a_hang_is_placed_at_its_loop() {
    let signature = failing("loops").prefixed("WAVETANK_ANSWER_SECONDS=1").signature();
    assert_eq!(["kind", "at", "caller"].map(|field| &signature[field]), ["hung", "loop", "main"]);
}

/// A busy host has the same effect as these limits.
#[test]
fn a_hang_that_outlasts_the_limit_of_an_event_fails_only_its_run() {
    let signature =
        failing("loops").prefixed("WAVETANK_ANSWER_SECONDS=5 WAVETANK_EVENT_SECONDS=2").signature();
    assert_eq!(signature["kind"], "hung");
}

/// For three seconds, a rival leaves the service almost no time on their common core.
#[test]
fn waiting_for_a_processor_is_not_a_hang() {
    let rival = r#"core=$(taskset -pc $$ | grep -o '[0-9]*$'); taskset -c $core timeout 3 sh -c 'while :; do :; done' &"#;
    failing("computes")
        .prefixed(&format!("{rival} WAVETANK_ANSWER_SECONDS=1 taskset -c $core nice -n 19"))
        .start()
        .passes();
}
