//! Finds the core of a violation: a small set of operations that is enough to prove it.
//!
//! The algorithm relaxes one group of operations at a time. A relaxed operation may take effect at
//! any time after its invocation, with any response, or not at all. If the remaining operations
//! still cannot be linearized, the relaxed ones are not needed for the proof. *Deleting* operations
//! would be wrong: once a write is removed, a correct read of its value looks like a violation.

use std::sync::atomic::{AtomicBool, Ordering};

use crate::{
    part_search::PartSearch,
    search::{Allowance, Searched},
};

/// The most steps in all. A step is to try one relaxed operation in one configuration. Nodes would
/// be no good measure, because in long histories nearly all operations are relaxed.
const ALL_STEPS: u64 = 2_000_000;
/// The most steps to spend on one attempt.
const ATTEMPT_STEPS: u64 = ALL_STEPS / 6;
/// The steps that it costs to prepare an attempt, for each operation.
const STEPS_OF_SETTING_OUT: u64 = 8;
/// The recent operations usually prove a violation. So attempts begin with this number of the last
/// ones.
const LAST_OPERATIONS: [usize; 3] = [8, 32, 128];

/// Reduces the operations that prove a violation at the event `last`. The reduction begins with the
/// operations at these positions in the part. Even if the limits end it early, the result proves
/// the violation. The result is sorted.
pub(crate) fn reduce(
    search: &mut PartSearch<'_>,
    last: u32,
    mut core: Vec<u32>,
    bytes: u64,
    stop: &AtomicBool,
) -> Vec<u32> {
    let mut steps = ALL_STEPS;
    let operations = search.part.operations.len() as u64;
    let mut proves = |kept: &[u32]| {
        let steps_of_node = 1 + operations - kept.len() as u64;
        let allowance = Allowance { nodes: steps.min(ATTEMPT_STEPS) / steps_of_node, bytes, stop };
        let (outcome, spending) = search.search(last, allowance, &|name| kept.binary_search(&name).is_ok());
        steps = steps.saturating_sub(spending.nodes * steps_of_node + operations * STEPS_OF_SETTING_OUT);
        // States are kept for the next attempt, so memory that is used up stays so.
        let is_over = steps == 0 || bytes < search.bytes() || stop.load(Ordering::Relaxed);
        match outcome {
            Searched::Stuck(_) => Attempt::Proves,
            Searched::Order(_) | Searched::Spent(_) if is_over => Attempt::Last,
            Searched::Order(_) | Searched::Spent(_) => Attempt::Fails,
        }
    };
    for length in LAST_OPERATIONS.into_iter().filter(|&length| length < core.len()) {
        let rest = core[core.len() - length..].to_vec();
        if proves(&rest) == Attempt::Proves {
            core = rest;
            break;
        }
    }
    let mut group = core.len().div_ceil(2);
    while 0 < group {
        let before = core.len();
        let mut start = 0;
        while start < core.len() {
            let rest = without(&core, start, group);
            match proves(&rest) {
                Attempt::Proves => core = rest,
                Attempt::Fails => start += group,
                Attempt::Last => return core,
            }
        }
        group = if group == 1 && core.len() < before { 1 } else { group / 2 };
    }
    core
}

/// The result of an attempt with fewer operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Attempt {
    Proves,
    Fails,
    /// The attempt failed, and the limits allow no further attempt.
    Last,
}

fn without(core: &[u32], start: usize, length: usize) -> Vec<u32> {
    let end = (start + length).min(core.len());
    core[..start].iter().chain(&core[end..]).copied().collect()
}
