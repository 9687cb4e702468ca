//! The coverage points and the counters of many runs.
//!
//! JSON reports and stored explorations have one map for both, in which the key of a counter is its text.

use std::collections::BTreeMap;

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use wavetank_process::counter::Counter;
use wavetank_runs::random::totals;

/// How often the runs have reached each coverage point, and the sums of their counters.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Branches {
    /// The coverage points, by their names.
    pub points: BTreeMap<String, u64>,
    /// The counters that carry data, such as a service's warnings.
    pub counters: BTreeMap<Counter, u64>,
}

impl Branches {
    /// Returns how often the coverage point with this name was reached.
    pub fn count(&self, point: &str) -> u64 {
        self.points.get(point).copied().unwrap_or(0)
    }

    /// Returns `true` if nothing was counted.
    pub fn is_empty(&self) -> bool {
        self.points.is_empty() && self.counters.is_empty()
    }

    /// Returns all counts by their names in reports.
    pub fn by_name(&self) -> BTreeMap<String, u64> {
        let mut all = self.points.clone();
        for (counter, count) in &self.counters {
            *all.entry(counter.to_string()).or_default() += count;
        }
        all
    }

    pub(super) fn append(&mut self, later: Self) {
        totals::add_counts(&mut self.points, later.points);
        for (counter, count) in later.counters {
            *self.counters.entry(counter).or_default() += count;
        }
    }
}

impl Serialize for Branches {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.by_name().serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Branches {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut branches = Self::default();
        for (key, count) in BTreeMap::<String, u64>::deserialize(deserializer)? {
            match Counter::from_stored_key(&key) {
                Some(counter) => branches.counters.insert(counter, count),
                None => branches.points.insert(key, count),
            };
        }
        Ok(branches)
    }
}
