//! Chooses the stored runs that a resumed search repeats.
//!
//! A build does not cover everything, such as the environment and the interpreter. A change there may show in only
//! some runs, for example with one size of cluster.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use wavetank_sim::cluster::event::Fingerprint;

/// The most runs in a sample, so that the time to resume does not grow with the results.
const MAX_RUNS: usize = 7;

/// The seeds of the passing runs with the lowest hashes, by these hashes. That is a random choice among all runs, and
/// the sample of several blocks follows from theirs.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Sample(BTreeMap<String, u64>);

impl Sample {
    pub(super) fn add(&mut self, seed: u64, hash: Fingerprint) {
        self.merge(Self(BTreeMap::from([(hash.to_string(), seed)])));
    }

    pub(super) fn merge(&mut self, other: Self) {
        self.0.extend(other.0);
        while MAX_RUNS < self.0.len() {
            self.0.pop_last();
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The hash that each seed must have again.
    pub(super) fn hashes(&self) -> BTreeMap<u64, String> {
        self.0.iter().map(|(hash, seed)| (*seed, hash.clone())).collect()
    }
}
