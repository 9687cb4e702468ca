//! Ends a run whose servers keep logging or writing. The budget counts work and not time, so it does not depend on
//! the computer.

use std::{env, sync::LazyLock};

use crate::{
    checking::{
        checks::{About, FailureCause},
        names,
    },
    cluster::{black_box_state::Work, world::World},
};

const VARIABLE: &str = "WAVETANK_WORK_PERCENT";
const BUDGET: Work = Work {
    log_lines: 2_000_000,
    logged_bytes: 256 << 20,
    file_operations: 500_000,
    written_bytes: 8 << 30,
    facts: 2_000_000,
};

static PERCENT: LazyLock<u64> = LazyLock::new(|| {
    env::var(VARIABLE)
        .ok()
        .and_then(|percent| percent.parse().ok())
        .filter(|percent| 0 < *percent)
        .unwrap_or(100)
});

/// `activity` says what a server has just done.
pub(super) fn enforce(world: &mut World, activity: impl Fn() -> String) {
    let work = world.service.work;
    for (done, budget, unit) in [
        (work.log_lines, BUDGET.log_lines, "log lines"),
        (work.logged_bytes >> 20, BUDGET.logged_bytes >> 20, "MiB of logs"),
        (work.file_operations, BUDGET.file_operations, "file operations"),
        (work.written_bytes >> 20, BUDGET.written_bytes >> 20, "MiB of writes"),
        (work.facts, BUDGET.facts, "Raft facts"),
    ] {
        let limit = budget.saturating_mul(*PERCENT) / 100;
        if limit < done {
            let advice = format!("if that is intended, set {VARIABLE}={}", PERCENT.saturating_mul(10));
            let message =
                format!("the run exceeded its budget of {limit} {unit}: {}\n  {advice}", activity());
            world.violate(names::OVER_BUDGET, message, FailureCause::OverBudget, About::default());
        }
    }
}
