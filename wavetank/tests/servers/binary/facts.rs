//! A Raft that writes its facts to the device, as lines of JSON.

use std::{fs, process::Command, sync::Once};

use super::program;
use crate::{
    facts::{CLUSTER, assert_failure_is_explained, shared_tests},
    report::Report,
    subject::{Subject, built, output_of, repository},
};

fn raft(words: &str) -> Subject {
    static BUILT: Once = Once::new();
    let sources = repository("quality/binaries/raft");
    BUILT.call_once(|| {
        let flags = ["--edition=2024", "-Cstrip=debuginfo", &format!("{sources}/main.rs"), "-o"];
        output_of(Command::new("rustc").args(flags).arg(built("rust-raft")));
    });
    let subject = Subject::new("./service.ron").on(CLUSTER);
    subject.link(&built("rust-raft"), "raft");
    for name in ["service.ron", "client.py", "wavetank_client.py"] {
        fs::copy(format!("{sources}/{name}"), subject.path(name)).unwrap();
    }
    words.split_whitespace().fold(subject, |subject, word| match word.strip_prefix("allows=") {
        Some(rule) => subject.with(&format!(r#"deviations: {{"{rule}": "a test allows it"}}"#)),
        None if word == "resets" => subject.edited(r#"["campaign""#, r#"["campaign", "reset""#),
        None => subject.edited(r#"entries}""#, &format!(r#"entries}}", "{word}""#)),
    })
}

fn report(line: &str) -> Report {
    let line = format!("{line}\n");
    program(&format!(r#"void run(void) {{ dprintf(open("/dev/raft-facts", O_WRONLY), {line:?}); }}"#)).start()
}

shared_tests!(raft);

#[test]
fn a_failure_shrinks_and_is_explained() {
    assert_failure_is_explained(raft);
}

#[test]
fn a_rule_that_a_flag_allows_is_not_listed_as_checked() {
    let claim = "syncs before promises";
    raft("").explore_with(2, &["--without=all"]).lists(&[claim], &[]);
    let allowed = raft("").explore_with(2, &["--without=all", "--allow-deviation=written-before-sent"]);
    allowed.lists(&[], &[&format!("{claim} (a deviation allows a breach)")]);
}

#[test]
fn an_invalid_report_ends_the_run() {
    let misspelt = r#"{"fact":"commited","index":1}"#;
    report(misspelt).violates("Unsupported", &["invalid Raft fact", "`committed`", misspelt]);
    report(r#"{"fact":"committed","index":1}"#).violates("Unsupported", &["before the fact `started`"]);
}
