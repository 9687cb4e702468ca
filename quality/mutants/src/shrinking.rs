//! Shrinks the first failing run of each bug, and shows how many steps are left.
//!
//! What a user sees of a failure is its minimal scenario. A long one explains nothing, and a late
//! one is not waited for. So each failure has to get short with the usual work.
//! And it has to pass on the correct sources, or it would show something else than the bug.

use crate::{
    exploration::{self, Broken, Shrunk},
    scratch::Scratch,
};

/// A scenario with at most this many steps is short enough.
const FEW_STEPS: u64 = 15;

/// The share of `raft-core`'s failures that must get that short, in percent.
pub(crate) const SHORT_PERCENT: usize = 96;

/// The same for Rafts that are slower, and cannot be copied.
pub(crate) const SHORT_PERCENT_IF_SLOW: usize = 90;

/// Shrinks the first failure of each of these named bugs, and prints a line for each. A `quick` search
/// ends when it is short enough. Returns whether `percent` of them get short enough, and all pass
/// without their bug.
///
/// # Errors
/// When a bug cannot be explored.
pub(crate) fn shrink(
    bugs: &[(&str, Broken)],
    scratch: &Scratch,
    seeds: u64,
    is_quick: bool,
    percent: usize,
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
            println!("{progress:>9} {name:<width$} not found in {seeds} seeds");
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
            println!("FAILED: the result also fails without the bug: {accusation}");
            is_fair = false;
        }
    }
    println!("{short} of the {found} that were found shrink to at most {FEW_STEPS} steps");
    Ok(is_fair && 0 < found && found * percent <= short * 100)
}
