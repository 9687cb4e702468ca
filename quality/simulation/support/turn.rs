//! Runs tests one at a time, in alphabetical order, and fails those after the first failure without running them.
//!
//! Most bugs fail several of the tests, and each test would shrink and print its own report. A test only
//! waits for others that have started, so any of them can be filtered out, ignored or renamed.

use std::{
    collections::BTreeSet,
    panic,
    sync::{
        Condvar, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::Duration,
};

/// The runner starts tests in alphabetical order, but their threads may overtake each other by this much.
const HEAD_START: Duration = Duration::from_millis(200);

/// The names of the tests that are running or waiting.
static STARTED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
static TURN_ENDED: Condvar = Condvar::new();
static HAS_FAILED: AtomicBool = AtomicBool::new(false);

/// Keeps the later tests waiting until it is dropped.
pub(crate) struct Turn {
    test: String,
}

impl Turn {
    /// Waits for the earlier tests. Fails this test if one of them has failed.
    #[expect(clippy::disallowed_methods, reason = "this orders tests, and affects no run")]
    pub(crate) fn take() -> Self {
        let turn = Self { test: thread::current().name().unwrap_or_default().to_owned() };
        STARTED.lock().unwrap().insert(turn.test.clone());
        thread::sleep(HEAD_START);
        drop(TURN_ENDED.wait_while(STARTED.lock().unwrap(), |started| started.first() != Some(&turn.test)));
        if HAS_FAILED.load(Ordering::SeqCst) {
            eprintln!("not run, because an earlier test has failed");
            // A running test cannot become an ignored one. Unlike `panic!`, this prints no backtrace.
            panic::resume_unwind(Box::new(()));
        }
        turn
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        HAS_FAILED.fetch_or(thread::panicking(), Ordering::SeqCst);
        STARTED.lock().unwrap().remove(&self.test);
        TURN_ENDED.notify_all();
    }
}
