//! Tests that need a program which not every computer has.
//!
//! Rust cannot skip a test once it runs. So such a test is ignored, with the program as the reason,
//! and `cargo test -p wavetank -- --ignored` runs it. Then it fails if the program is missing.

use std::{env, process::Command};

/// Fails unless this program is installed, and ignored tests were asked for.
#[track_caller]
pub(crate) fn program(name: &str) {
    // Otherwise the test would pass here, and break `cargo test` on a computer without the program.
    let is_asked_for = env::args().any(|argument| argument.ends_with("-ignored"));
    assert!(is_asked_for, "this test needs {name}: give it the attribute `ignore = \"needs {name}\"`");
    let is_installed = Command::new(name).arg("--version").output().is_ok();
    assert!(is_installed, "this test needs {name}: install it, or use `.ci/run ignored`");
}
