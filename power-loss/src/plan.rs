//! Derives the steps of a test from its settings and a seed.

use std::time::Duration;

use wavetank_fs::disk::Guarantees;

use crate::{implementation::Recorder, mounted::Schedule, random::Random};

/// Seeds that go through the moments in turn.
const SYSTEMATIC: u64 = 4;

/// A fault to inject in addition to power losses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    /// The process is killed, and a new process opens the store before power is lost. Any data that
    /// the new process reads must survive the power loss.
    Crash,
    /// A sync returns an error. As on Linux, the next sync succeeds without writing the data that
    /// the failed one missed. In half of the cases, the store is reopened before power is lost.
    FailedSync,
    /// The disk is temporarily full.
    FullDisk,
}

/// What is tried.
#[derive(Clone, Debug, Default)]
pub(crate) struct Plan {
    pub(crate) file_system: Guarantees,
    pub(crate) faults: Vec<Fault>,
    /// No power is lost before the first write is acknowledged.
    pub(crate) skips_creation: bool,
    /// How often power is lost, about.
    pub(crate) power_losses: u64,
    /// Only this seed.
    pub(crate) seed: Option<u64>,
    /// How long a failure may be reduced.
    pub(crate) shrinks: Duration,
    /// The environment variables on which the store depends.
    pub(crate) variables: Vec<&'static str>,
}

/// What one process of the store does, and what goes wrong then.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Stage {
    pub(crate) writes: Recorder,
    pub(crate) faults: Schedule,
    /// It is killed, and another one opens the store before the power fails.
    pub(crate) kills: bool,
    /// Its end is no power loss, if another stage follows.
    pub(crate) keeps_power: bool,
}

/// Whether a seed makes few writes and loses power at each moment in turn.
pub(crate) fn is_systematic(seed: u64) -> bool {
    seed < SYSTEMATIC
}

/// What the processes of a seed do. It depends on nothing but the seed and the faults.
pub(crate) fn stages(plan: &Plan, seed: u64) -> Vec<Stage> {
    let mut random = Random::new(seed, u64::MAX);
    let is_systematic = is_systematic(seed);
    let processes = if is_systematic { 1 } else { 1 + random.below(3) };
    let mut number = 1;
    let stage = |_| {
        let count = if is_systematic { seed + 1 } else { 1 + random.below(25) };
        let numbers = (number..number + count).collect();
        number += count;
        let writes = Recorder { seed, numbers, closes: random.below(2) == 0 };
        let turn =
            (seed as usize).checked_rem(plan.faults.len()).filter(|_| !is_systematic && random.below(4) != 0);
        let fault = turn.map(|turn| plan.faults[turn]);
        // Stores differ in the number of changes and syncs for a write, so low numbers are frequent.
        let mut early = |most: u64| {
            let bound = 1 + random.below(most);
            random.below(bound)
        };
        let [syncs, first, length] = [3, 10, 5].map(|times| early(times * count));
        let faults = Schedule {
            sync_fails_after: (fault == Some(Fault::FailedSync)).then_some(syncs),
            full: (fault == Some(Fault::FullDisk)).then_some(first..first + length + 1),
        };
        Stage { writes, faults, kills: fault == Some(Fault::Crash), keeps_power: false }
    };
    (0..processes).map(stage).collect()
}
