//! Checks that shrinking keeps the bug when an implementation has two.
//!
//! Real code often has several bugs. If a seed fails because of one, and its shrunk scenario fails
//! because of another, the scenario will not guard the fix. `pairs.txt` lists the pairs to try.

use std::fs;

use crate::{
    exploration::{self, ShrunkPair},
    others::Mutant,
    scratch::{Scratch, at, workspace},
};

/// The share of the pairs whose scenario must fail with its own bug alone, in percent.
const KEPT_PERCENT: usize = 95;

/// Returns the pairs in `pairs.txt`.
///
/// # Errors
/// When a line does not name two of these mutants.
pub(crate) fn listed(mutants: &[Mutant]) -> Result<Vec<[&Mutant; 2]>, String> {
    let path = workspace().join("quality/mutants/pairs.txt");
    let text = fs::read_to_string(&path).map_err(at(&path))?;
    let named = |name: &str| mutants.iter().find(|mutant| mutant.name == name);
    let pair = |line: &str| {
        let (first, second) = line.split_once(' ')?;
        Some([named(first)?, named(second)?])
    };
    text.lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
        .map(|line| pair(line).ok_or_else(|| format!("{}: expected two mutants in {line:?}", path.display())))
        .collect()
}

/// Shrinks a failure of each pair, and prints a line for it. Returns whether enough of the results keep
/// their bug. A pair without a suitable seed counts against that.
///
/// # Errors
/// When a pair cannot be combined or explored.
pub(crate) fn shrink(pairs: &[[&Mutant; 2]], scratch: &Scratch, seeds: u64) -> Result<bool, String> {
    let mut kept = 0;
    for pair @ [first, second] in pairs {
        let both = first.and(second)?;
        let command = |mutant: &Mutant| {
            mutant.command(scratch)?.ok_or_else(|| format!("{} is no program", mutant.name))
        };
        let programs = [command(&both)?, command(first)?, command(second)?];
        let shrunk = exploration::shrink_pair(scratch, &programs, seeds);
        let shrunk = shrunk.map_err(|error| format!("{} {error}", both.name))?;
        let Some(ShrunkPair { seed, check, cause, steps, is_kept }) = shrunk else {
            println!("none     {}: none of {seeds} seeds fails because of only one", both.name);
            continue;
        };
        kept += usize::from(is_kept);
        let verdict = if is_kept { "kept" } else { "SWAPPED" };
        let steps = steps.map_or_else(|| "no".to_owned(), |steps| steps.to_string());
        println!(
            "{verdict:<8} {}, beside {}: {check} at seed {seed}, {steps} steps",
            pair[cause].name,
            pair[1 - cause].name
        );
    }
    println!("{kept} of {} shrunk scenarios fail with their own bug alone", pairs.len());
    let is_met = 0 < kept && pairs.len() * KEPT_PERCENT <= kept * 100;
    if !is_met {
        println!("FAILED: {KEPT_PERCENT} % must do so");
    }
    Ok(is_met)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{others, scratch::sources};

    #[test]
    fn the_bugs_of_each_pair_fit_into_one_program() {
        let mutants = others::chosen(&sources(&workspace()).unwrap()).unwrap();
        let pairs = listed(&mutants).unwrap();
        assert!(20 <= pairs.len(), "{} pairs", pairs.len());
        for [first, second] in pairs {
            first.and(second).unwrap_or_else(|error| panic!("{error}"));
        }
    }
}
