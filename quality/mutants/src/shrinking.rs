//! Shrinks the first failing run of each bug, and reports how many steps remain.
//!
//! Users see a failure as a shrunk scenario, which is only useful if it is short and is produced
//! quickly. Failures must therefore shrink to a few steps within the default budget. The shrunk
//! scenario must also pass on the unmodified sources, or it would demonstrate something other than
//! the bug.

use std::ops::Range;

use crate::{
    exploration::{self, Broken, Shrunk},
    scratch::Scratch,
};

/// A scenario with at most this many steps is short enough.
const FEW_STEPS: u64 = 15;

/// The results that a set of bugs must reach.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Goal {
    /// The share of the bugs that must fail a seed, in percent.
    found_percent: usize,
    /// The share of these failures that must shrink to [`FEW_STEPS`], in percent.
    short_percent: usize,
}

impl Goal {
    /// For `raft-core`. Only bugs that random runs are known to find are tried.
    pub(crate) const CORE: Self = Self { found_percent: 100, short_percent: 96 };

    /// For `raft-core` on tokio, where most bugs have no effect, with 16 seeds.
    pub(crate) const TOKIO: Self = Self { found_percent: 20, short_percent: 90 };

    /// For Rafts behind the pipe, with 16 seeds.
    pub(crate) const PROGRAMS: Self = Self { found_percent: 60, short_percent: 90 };

    fn is_met(self, bugs: usize, found: usize, short: usize) -> bool {
        0 < found && bugs * self.found_percent <= found * 100 && found * self.short_percent <= short * 100
    }
}

/// Shrinks the first failure of each of these named bugs, and prints a line for each. A `quick` search
/// ends when it is short enough. Returns `true` if the goal is met, and all results pass without their bug.
///
/// # Errors
/// When a bug cannot be explored.
pub(crate) fn shrink(
    bugs: &[(&str, Broken)],
    scratch: &Scratch,
    seeds: &Range<u64>,
    is_quick: bool,
    goal: Goal,
) -> Result<bool, String> {
    let width = bugs.iter().map(|(name, _)| name.len()).max().unwrap_or(0);
    println!(
        "{:>9} {:<width$} {:<19} {:>5} {:>7} {:>5} {:>6} {:>7}",
        "", "bug", "check", "seed", "actions", "steps", "runs", "seconds"
    );
    let enough = if is_quick { FEW_STEPS } else { 0 };
    let mut found = 0;
    let mut short = 0;
    let mut is_fair = true;
    for (place, (name, broken)) in (1..).zip(bugs) {
        let progress = format!("{place}/{}", bugs.len());
        let shrunk = exploration::shrink(scratch, broken, seeds, enough);
        let shrunk = shrunk.map_err(|error| format!("{name} {error}"))?;
        let Some(Shrunk { seed, check, actions, steps, runs, seconds, scenario, accusation }) = shrunk else {
            println!("{progress:>9} {name:<width$} not found in the seeds {seeds:?}");
            continue;
        };
        found += 1;
        // A list of actions without a scenario is not for reading.
        let steps = steps.filter(|_| scenario.is_some());
        short += usize::from(steps.is_some_and(|steps| steps <= FEW_STEPS));
        let steps = steps.map_or_else(|| "-".to_owned(), |steps| steps.to_string());
        println!(
            "{progress:>9} {name:<width$} {check:<19} {seed:>5} {actions:>7} {steps:>5} {runs:>6} {seconds:>7.1}"
        );
        if let Some(accusation) = accusation {
            println!("FAILED: the shrunk run also fails without the bug: {accusation}");
            is_fair = false;
        }
    }
    println!(
        "{found} of {} bugs were found; {short} of them shrank to at most {FEW_STEPS} steps",
        bugs.len()
    );
    let is_met = goal.is_met(bugs.len(), found, short);
    if !is_met {
        let Goal { found_percent, short_percent } = goal;
        println!("FAILED: {found_percent} % must be found, and {short_percent} % of those must be short");
    }
    Ok(is_fair && is_met)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bugs_that_were_not_found_count_against_the_goal() {
        assert!(Goal::CORE.is_met(100, 100, 96));
        assert!(!Goal::CORE.is_met(100, 100, 95));
        assert!(!Goal::CORE.is_met(100, 99, 99));
        assert!(Goal::PROGRAMS.is_met(100, 60, 54));
        assert!(!Goal::PROGRAMS.is_met(100, 1, 1));
        assert!(!Goal::TOKIO.is_met(0, 0, 0));
    }
}
