//! Summarizes a test run: how many power losses were tested, and which faults took effect.

use std::fmt;

use serde::Serialize;

use crate::plan::Fault;

/// Statistics about a test run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Report {
    /// The seed, if the test was limited to a single one. In that case, the same writes were
    /// repeated with different power losses.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seed: Option<u64>,
    /// The number of seeds that were run.
    pub seeds: u64,
    /// The number of power losses that were simulated.
    pub power_losses: u64,
    /// The number of syncs that failed.
    pub failed_syncs: u64,
    /// The number of requests that were rejected because the disk was full.
    pub refused: u64,
    /// The number of times that a process was killed and its store was reopened before the power
    /// loss.
    pub crashes: u64,
    /// The number of times that a store reported itself as damaged after a failed sync.
    pub declared_damaged: u64,
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "no acknowledged data was lost in {} power losses", self.power_losses)?;
        if let Some(seed) = self.seed {
            write!(f, " with the writes from seed {seed}")?;
        }
        let others = [
            (self.crashes, "process crashes"),
            (self.failed_syncs, "failed syncs"),
            (self.refused, "requests rejected by a full disk"),
            (self.declared_damaged, "stores that reported damage after a failed sync"),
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
