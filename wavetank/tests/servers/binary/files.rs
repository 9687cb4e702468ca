//! Service files: their errors, and their template.

use std::{fs, process::Command};

use super::store;
use crate::subject::{PUT, Subject, WAIT, built, output_of, repository};

#[track_caller]
fn assert_rejected_in_place(subject: Subject, old: &str, new: &str, message: &str) {
    let line = 1 + subject.read("service.ron").lines().position(|line| line.contains(old)).unwrap();
    subject.edited(old, new).start().is_rejected(&[&format!("service.ron:{line}:"), message]);
}

#[test]
fn an_error_is_shown_at_its_line() {
    for (old, new, message) in [
        ("folders:", "foldrs:", "did you mean `folders`"),
        ("cluster_sizes:", "cluster_size:", "did you mean `cluster_sizes`"),
        ("cluster_sizes:", "retries: true, retries: false, cluster_sizes:", "`retries`"),
        ("folders:", "folders", "expected a colon"),
        ("append,", "prepend,", "unknown name"),
        ("put,", "", "needs both `get` and `put`"),
        (r#""1s""#, r#""soon""#, "expected a duration"),
        (r#""serve""#, r#""{peers}""#, "unknown placeholder"),
        (r#""store","#, r#""missing","#, "No such file"),
        (r#""store.conf""#, r#""missing.conf""#, "cannot read this template"),
        (r#""/mounted""#, r#""relative""#, "expected an absolute path"),
        (r#""/app/store", "serve""#, r#""/elsewhere/store""#, "in none of the `mounts`"),
        ("python3", "no-such-python", "no such executable"),
    ] {
        assert_rejected_in_place(store(""), old, new, message);
    }
    store("").without("client").start().is_rejected(&["expected a client"]);
}

#[test]
fn other_spellings_are_read() {
    store("").edited("Service(", "(").edited(r#""serve""#, r#"/* a comment */ r"serve","#).start().passes();
}

#[test]
fn an_unsuitable_executable_is_rejected() {
    const PROCESSOR_BYTE: usize = 18;
    let subjects = [(); 3].map(|()| store(""));
    let mut foreign = fs::read(built("probe")).unwrap();
    let truncated = foreign[..5_000].to_vec();
    foreign[PROCESSOR_BYTE] += 1;
    let cases =
        [(truncated, "damaged"), (b"#!/bin/missing\n".into(), "needs an interpreter"), (foreign, "x86-64")];
    for (subject, (content, message)) in subjects.into_iter().zip(cases) {
        subject.write("other", content);
        assert_rejected_in_place(subject, r#""store","#, r#""other","#, message);
    }
}

#[test]
fn a_broken_client_is_rejected_before_any_run() {
    store("").with_prologue("import no_such_module").start().is_rejected(&["client", "no_such_module"]);
    store("").with_prologue("print('no JSON', flush=True)").start().is_rejected(&["client", "no JSON"]);
}

#[test]
fn the_template_runs_once_it_names_a_server() {
    let subject = store("");
    let create = || subject.command(&["new", "service", "my-db"]).output().unwrap().status.code();
    assert_eq!([create(), create()], [Some(0), Some(2)]);
    output_of(
        Command::new("diff")
            .args(["-r", &repository("wavetank/embedded/service")])
            .arg(subject.path("my-db")),
    );
    subject.write("service.ron", subject.read("my-db/service.ron").replace("client.py", "my-db/client.py"));
    subject.start().is_rejected(&["path/to/your/server"]);
    // The new client runs, although the probe does not listen.
    let subject = subject.edited("path/to/your/server", "probe").edited(r#""--id"#, r#""sleep", "--id"#);
    subject.play(&[WAIT, PUT]).passes().shows(&["ConnectionRefusedError"]);
}
