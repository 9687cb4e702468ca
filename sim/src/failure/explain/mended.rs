//! Calculates how many seeds must pass before a failure can be considered fixed.

use std::ops::ControlFlow;

use serde::Serialize;
use wavetank_runs::random::run::Report;

use crate::random::explore::{Summary, explore_runs};

/// The observed frequency of a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Frequency {
    /// The number of seeds that failed in this way.
    pub found: u64,
    /// The number of seeds that were run.
    pub explored: u64,
}

/// With more failures than this, the estimate hardly improves.
const ENOUGH: usize = 10;

/// In one of this many cases, a failure may wrongly be considered fixed.
const DOUBT: u128 = 100;

/// Measures how often `check` finds a violation by running up to `seeds` seeds. The search stops
/// after the tenth violation, or when `progress` returns `Break`.
pub fn frequency(
    run: impl Fn(u64) -> Report + Sync,
    check: &str,
    seeds: u64,
    mut progress: impl FnMut(&Summary) -> ControlFlow<()>,
) -> Frequency {
    let of_check = |summary: &Summary| {
        let found = summary.failed.iter().filter(|outcome| outcome.check() == Some(check));
        found.map(|outcome| outcome.seed).take(ENOUGH).collect::<Vec<_>>()
    };
    let summary = explore_runs(run, 0..seeds, |summary| {
        progress(summary)?;
        if of_check(summary).len() < ENOUGH { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    });
    let found = of_check(&summary);
    // The number of threads decides how many seeds were run after the tenth violation. So those
    // seeds do not count.
    let explored = found.get(ENOUGH - 1).map_or(summary.runs(), |last| last + 1);
    Frequency { found: found.len() as u64, explored }
}

impl Frequency {
    /// Returns the number of additional seeds that must pass to be 99 % confident that the failure
    /// is fixed.
    ///
    /// Suppose that the failure is as frequent as before. Then each failing seed is equally likely
    /// to be any of the seeds that were run, whether in the original exploration or afterwards. The
    /// probability that all failing seeds fall within the original exploration is at most
    /// `(explored / (explored + passed)) ^ found`. This probability must not exceed 1 %.
    ///
    /// The bound holds regardless of the true failure rate. After a single failure, it requires 99
    /// times as many seeds as were originally explored. If no failure was found, the next seed is
    /// assumed to fail.
    pub fn seeds_to_pass(self) -> u64 {
        let Self { found, explored } =
            if self.found == 0 { Self { found: 1, explored: self.explored + 1 } } else { self };
        let (mut too_few, mut enough) = (0, explored.saturating_mul(DOUBT as u64 - 1));
        while too_few + 1 < enough {
            let middle = too_few + (enough - too_few) / 2;
            if is_unlikely(found, explored, middle) { enough = middle } else { too_few = middle }
        }
        enough
    }
}

/// Whether `((explored + passed) / explored) ^ found` reaches [`DOUBT`].
fn is_unlikely(found: u64, explored: u64, passed: u64) -> bool {
    /// The fixed-point number 1. Everything is rounded down, so the result may be too high, but
    /// never too low.
    const ONE: u128 = 1 << 32;
    let ratio = (u128::from(explored) + u128::from(passed)) * ONE / u128::from(explored);
    let mut power = ONE;
    for _ in 0..found {
        power = power * ratio / ONE;
        if DOUBT * ONE <= power {
            return true;
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_more_frequent_failure_needs_fewer_seeds_to_confirm_its_fix() {
        let cases = [
            // 100 times as many in all.
            ((1, 500), 49_500),
            ((0, 499), 49_500),
            // 10 times as many in all: 10 ^ 2 = 100.
            ((2, 500), 4_500),
            // The seventh root of 100 is 1.93070, and the tenth 1.58489.
            ((7, 1_312), 1_222),
            ((10, 1_000), 585),
        ];
        for ((found, explored), seeds) in cases {
            assert_eq!(Frequency { found, explored }.seeds_to_pass(), seeds, "{found} of {explored}");
        }
    }
}
