//! Stops the tests at the first failure, which Rust's test runner cannot do.
//!
//! Most bugs fail several of the tests, and each test would shrink and print its own report.

use std::{
    env, panic,
    sync::{Condvar, Mutex, MutexGuard},
    thread,
};

/// The number of the test whose turn it is. A test that fails poisons the lock.
static CURRENT: Mutex<u32> = Mutex::new(1);
static TURN_ENDED: Condvar = Condvar::new();

/// Keeps the later tests waiting until it is dropped.
pub(crate) struct Turn(Option<MutexGuard<'static, u32>>);

impl Turn {
    /// Waits for the tests with lower numbers, and fails without a report if one of them has failed.
    ///
    /// Number the tests from 1 in alphabetical order, because the runner starts them in that order.
    pub(crate) fn wait_for(number: u32) -> Self {
        if is_filtered() {
            return Self(None);
        }
        match CURRENT.lock().and_then(|current| TURN_ENDED.wait_while(current, |current| *current < number)) {
            Ok(current) => Self(Some(current)),
            // Unlike `panic!`, this prints nothing.
            Err(_) => panic::resume_unwind(Box::new("an earlier test has failed")),
        }
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        let Some(current) = &mut self.0 else { return };
        if thread::panicking() {
            eprintln!("note: any later tests in this file were not run, and are listed as failed");
        }
        **current += 1;
        TURN_ENDED.notify_all();
    }
}

/// Whether the arguments may leave out a test, for which the others would then wait forever.
fn is_filtered() -> bool {
    env::args().skip(1).any(|word| !word.starts_with('-') || word.starts_with("--skip"))
}
