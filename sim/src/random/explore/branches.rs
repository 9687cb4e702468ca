//! The coverage points and the counters of many runs.
//!
//! JSON reports and stored explorations have one map for both, in which the key of a counter is its text. A second
//! field beside that map has the counters as data, and reading takes them from there.

use std::collections::BTreeMap;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de::IgnoredAny};
use wavetank_process::counter::Counter;
use wavetank_runs::random::totals;

use super::earlier;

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

/// A counter with its count. One that only a later version knows is read as a coverage point.
#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum StoredCounter {
    Known(Counter, u64),
    #[serde(skip_serializing)]
    Unknown(IgnoredAny),
}

impl Branches {
    fn stored_counters(&self) -> Vec<StoredCounter> {
        self.counters.iter().map(|(counter, count)| StoredCounter::Known(counter.clone(), *count)).collect()
    }

    fn from_stored(by_name: BTreeMap<String, u64>, counters: Option<Vec<StoredCounter>>) -> Self {
        let known = |stored| match stored {
            StoredCounter::Known(counter, count) => Some((counter, count)),
            StoredCounter::Unknown(_) => None,
        };
        let counters = match counters {
            Some(counters) => counters.into_iter().filter_map(known).collect(),
            None => earlier::counters_in(&by_name),
        };
        let mut points = by_name;
        for (counter, _) in &counters {
            points.remove(&counter.to_string());
        }
        Self { points, counters: counters.into_iter().collect() }
    }
}

/// Defines the serde functions that store a [`Branches`] in two fields of its summary.
macro_rules! stored_as {
    ($module:ident, $by_name:ident, $counters:ident) => {
        pub(super) mod $module {
            use super::{
                BTreeMap, Branches, Deserialize, Deserializer, Serialize, Serializer, StoredCounter,
            };

            #[derive(Default, Serialize, Deserialize)]
            #[serde(default)]
            struct Fields {
                $by_name: BTreeMap<String, u64>,
                $counters: Option<Vec<StoredCounter>>,
            }

            pub(in super::super) fn serialize<S: Serializer>(
                all: &Branches,
                to: S,
            ) -> Result<S::Ok, S::Error> {
                Fields { $by_name: all.by_name(), $counters: Some(all.stored_counters()) }.serialize(to)
            }

            pub(in super::super) fn deserialize<'de, D: Deserializer<'de>>(
                from: D,
            ) -> Result<Branches, D::Error> {
                let fields = Fields::deserialize(from)?;
                Ok(Branches::from_stored(fields.$by_name, fields.$counters))
            }
        }
    };
}

stored_as!(of_all_runs, branches, counters);
stored_as!(of_passed_runs, passed_branches, passed_counters);
