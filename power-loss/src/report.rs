//! What a test has done: how many power losses it has tried, and which faults had an effect.

use std::fmt;

use serde::Serialize;

use crate::plan::Fault;

/// What was done and found.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Report {
    /// The seed, if only one was asked for. Its writes were repeated with other power losses.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seed: Option<u64>,
    /// How many seeds ran.
    pub seeds: u64,
    /// How often power was lost.
    pub power_losses: u64,
    /// How many syncs failed.
    pub failed_syncs: u64,
    /// How many requests a full disk refused.
    pub refused: u64,
    /// How often a process was killed and its store opened before the power failed.
    pub crashes: u64,
    /// How often a store that had a failed sync said that it is damaged.
    pub declared_damaged: u64,
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} power losses took nothing that was acknowledged", self.power_losses)?;
        if let Some(seed) = self.seed {
            write!(f, " by the writes of seed {seed}")?;
        }
        let others = [
            (self.crashes, "crashes before them"),
            (self.failed_syncs, "failed syncs"),
            (self.refused, "requests refused by a full disk"),
            (self.declared_damaged, "stores that said they were damaged by a failed sync"),
        ];
        others
            .iter()
            .filter(|(count, _)| 0 < *count)
            .try_for_each(|(count, what)| write!(f, ", {count} {what}"))
    }
}

impl Report {
    /// A fault that had no effect so far.
    pub(crate) fn idle(&self, faults: &[Fault]) -> Option<Fault> {
        let count = |fault: &Fault| match fault {
            Fault::Crash => self.crashes,
            Fault::FailedSync => self.failed_syncs,
            Fault::FullDisk => self.refused,
        };
        faults.iter().copied().find(|fault| count(fault) == 0)
    }
}
