//! Detects when most steps in a test's generated scripts are skipped. Such a test passes, but
//! provides little coverage.
//!
//! Only elections and client requests are counted, because most other steps succeed even in a
//! cluster that does nothing.

use std::{cell::RefCell, collections::BTreeMap};

use wavetank_sim::script::Step;

use crate::files::scenario::Scenario;

/// With fewer steps, most may be skipped by chance.
const ENOUGH_STEPS: usize = 100;

#[derive(Default)]
struct Steps {
    all: usize,
    skipped: usize,
    /// Whether the test has had its warning, or has failed.
    is_over: bool,
}

thread_local! {
    /// By the name of the implementation. A test that proptest repeats has a new harness each time.
    static STEPS: RefCell<BTreeMap<String, Steps>> = const { RefCell::new(BTreeMap::new()) };
}

/// Counts the steps of a generated script, of which those at these positions were skipped. Returns a
/// warning, at most once in a test.
pub(super) fn count(implementation: &str, script: &Scenario, skipped: &[usize]) -> Option<String> {
    STEPS.with_borrow_mut(|counts| {
        let steps = counts.entry(implementation.to_owned()).or_default();
        for (position, step) in script.steps().enumerate() {
            if matches!(step, Step::Elect { .. } | Step::Put(_) | Step::Get(_)) {
                steps.all += 1;
                steps.skipped += usize::from(skipped.contains(&position));
            }
        }
        let Steps { all, skipped, is_over } = *steps;
        if is_over || all < ENOUGH_STEPS || 2 * skipped <= all {
            return None;
        }
        steps.is_over = true;
        Some(format!(
            "warning: most generated steps were skipped in {implementation}: {skipped} of {all} elections \
             and requests\n  \
             These scripts provide little coverage. To check that a leader can be elected, play \
             \"elect(server: n1), settle\"."
        ))
    })
}

/// A script has failed. proptest now tries parts of it, which say nothing about whole scripts.
pub(super) fn stop_counting(implementation: &str) {
    STEPS.with_borrow_mut(|counts| counts.entry(implementation.to_owned()).or_default().is_over = true);
}
