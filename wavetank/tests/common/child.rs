//! Runs a test of this binary in a subprocess, to set its environment and to check what it prints.

use std::{env, process::Command};

/// Returns whether the test with this full name has passed, and its output.
pub(crate) fn run_test(name: &str, variables: &[(&str, &str)]) -> (bool, String) {
    let mut command = Command::new(env::current_exe().expect("this is running"));
    // With one thread, as on one core, the test's name would precede its first line.
    command.env("RUST_TEST_THREADS", "2");
    let command =
        command.args(["--exact", name, "--include-ignored", "--nocapture"]).envs(variables.iter().copied());
    let output = command.output().expect("it can be run");
    (
        output.status.success(),
        String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr),
    )
}

pub(crate) fn assert_says(text: &str, expected: &[&str]) {
    for words in expected {
        assert!(text.contains(words), "it does not say {words:?}:\n{text}");
    }
}
