//! Warnings about behavior that a test does not cover. A warning never fails the test.
//!
//! Warnings are written directly to the process's standard error, because `cargo test` hides the
//! output of passing tests.

use std::{
    collections::BTreeSet,
    io::{self, Write as _},
    sync::Mutex,
};

use crate::{caller::caller, system::lock};

pub(crate) fn write(words: &str) {
    _ = io::stderr().write_all(format!("\nwarning from wavetank: {words}\n").as_bytes());
}

/// Whether this process comes to this topic for the first time.
fn is_new(topic: &'static str) -> bool {
    static TOLD: Mutex<BTreeSet<&str>> = Mutex::new(BTreeSet::new());
    lock(&TOLD).insert(topic)
}

/// Warns once of what the running function does, and says what to do instead.
pub(crate) fn of_deed(deed: &'static str, advice: impl FnOnce() -> String) {
    if is_new(deed) {
        write(&format!("a server {deed} in {}. {}", caller(), advice()));
    }
}
