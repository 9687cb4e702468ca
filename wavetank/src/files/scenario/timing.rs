//! Varies the timing of a scenario by a seed.

use super::{Scenario, parse_script};
use crate::files::mistake::{Mistake, Place};

impl Scenario {
    /// Makes the timers and latencies depend on a seed. Seed 0 leaves the scenario as it is.
    pub(crate) fn vary_timing(&mut self, seed: u64) {
        if seed == 0 {
            return;
        }
        let cluster = &mut self.cluster;
        cluster.timer_seed = seed;
        // With manual scheduling, messages have no latency, and the script lists the other choices.
        if cluster.by_hand.is_none() {
            cluster.environment.seed = Some(seed);
            cluster.environment.latency_spread = cluster.environment.latency_spread.max(cluster.latency / 2);
        }
    }

    /// A copy that has this seed in its text, so that it can be saved and played again.
    pub(crate) fn with_seed(&self, seed: u64) -> Result<Self, Mistake> {
        if seed == 0 {
            return Ok(self.clone());
        }
        let mut source = self.source.clone();
        match self.seed_place {
            Some(Place { start, end }) => source.replace_range(start..end, &seed.to_string()),
            None => source.insert_str(self.place_of("story").start, &format!("seed: {seed}, ")),
        }
        Ok(Self { is_edited: true, ..parse_script(&self.path, &source)? })
    }
}
