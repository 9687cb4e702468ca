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

/// How Rust shows the errors that the kernel gives for a simulated path and a simulated descriptor.
const ERRORS_OF_THE_KERNEL: [&str; 2] = ["No such file or directory", "Bad file descriptor"];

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

/// A server has panicked or halted for this reason. Warns once if a missing flag may be the cause.
///
/// Without the flag, `rustix` calls the kernel directly. So its errors are the only sign of it.
pub(crate) fn of_failure(reason: &str) {
    let error = ERRORS_OF_THE_KERNEL.into_iter().find(|error| reason.contains(error));
    if let Some(error) = error.filter(|error| !cfg!(rustix_use_libc) && is_new(error)) {
        write(&format!(
            "a server failed with \"{error}\". `tempfile`, `fs4` and other crates built on `rustix` \
             bypass the simulated disk. If the server uses one, add `\"--cfg\", \"rustix_use_libc\"` \
             to `rustflags` in .cargo/config.toml"
        ));
    }
}
