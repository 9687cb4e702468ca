//! What a number of runs has shown about an implementation.

use std::collections::BTreeMap;

use wavetank_process::{Declaration, counter::Counter};

use crate::checking::checks::CheckCounters;

/// The counters of a number of runs.
#[derive(Clone, Copy, Debug)]
pub struct Counts<'a> {
    /// What applied to these runs, including the rules that a wrapper allows or enforces.
    pub declared: &'a Declaration,
    /// The number of runs.
    pub runs: u64,
    /// The number of runs that passed.
    pub passed: u64,
    /// How often each check was exercised.
    pub checks: &'a BTreeMap<String, CheckCounters>,
    /// How often each coverage point was reached.
    pub branches: &'a BTreeMap<String, u64>,
    /// The counters that carry data.
    pub counters: &'a BTreeMap<Counter, u64>,
}

/// The properties that the runs have tested, and those that they have not.
#[derive(Clone, Debug, Default)]
pub struct Evidence {
    /// The properties that the runs could have disproved.
    pub checked: Vec<String>,
    /// Whether some runs have not passed. They may have disproved these properties.
    pub has_other_runs: bool,
    /// The other properties, each with the reason.
    pub unchecked: Vec<String>,
    /// What the user has described, but no run has seen working.
    pub warnings: Vec<String>,
    /// The reasons why these runs are inconclusive, even if none has failed.
    pub doubts: Vec<String>,
    /// The warnings and doubts about what single runs have noticed. They may explain a failure.
    pub noticed: Vec<String>,
    /// The names of the checks that these lists account for.
    pub explained_checks: Vec<String>,
    /// A warning about the implementation itself, which does not depend on the runs.
    pub own_warning: Option<String>,
}

impl Evidence {
    /// Returns the two lists of properties as a paragraph.
    pub fn paragraph(&self) -> String {
        let checked = if self.checked.is_empty() { "nothing".to_owned() } else { self.checked.join("; ") };
        let scope = if self.has_other_runs && !self.checked.is_empty() {
            ", only in the runs that passed"
        } else {
            ""
        };
        format!("checked{scope}: {checked}. Not checked: {}", self.unchecked.join("; "))
    }
}
