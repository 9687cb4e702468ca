//! Decides whether a known failure has become far more frequent than it was when it was accepted.
//!
//! A new bug may have the signature of a known one, but it adds hits. Both the recorded count and the new one are
//! samples, so they are compared with Fisher's exact test. That holds for an entry with a single hit too.

#![expect(clippy::float_arithmetic, reason = "no run depends on these probabilities")]

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use wavetank_process::{Integration, StateHasher};
use wavetank_sim::{cluster::implementation::Implementation, random::swarm::RunOptions};

/// The accepted false alarm probability: that unchanged code exceeds any of the rates in a file.
const FALSE_ALARMS: f64 = 1e-4;

/// With many runs, even a slight increase is significant. So the odds of a hit must also grow by this factor.
const LEAST_FACTOR: f64 = 2.0;

/// The [`Revision`] of each integration. `tests/tidy/revisions.rs` keeps this file up to date.
const REVISIONS: &str = include_str!("../../embedded/revisions.ron");

/// The fingerprint represents a search's settings by the configurations of this many seeds.
const SAMPLED_SEEDS: u64 = 32;

/// How often a failure occurred in one search.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Rate {
    pub(super) hits: u64,
    pub(super) runs: u64,
    /// The [`fingerprint`] of that search.
    pub(super) search: String,
}

/// Counts the changes of wavetank that gave the seeds of an integration other runs.
#[derive(Deserialize)]
struct Revision {
    number: u64,
}

/// Identifies a search and its settings. `name` tells apart the commands and tests that share a file.
///
/// The code under test and its path are left out, since a rate exists to compare two versions of that code.
pub(crate) fn fingerprint(
    name: &str,
    program: &dyn Implementation,
    options: &dyn Fn(u64) -> RunOptions,
) -> String {
    fingerprint_at(REVISIONS, name, program, options)
}

fn fingerprint_at(
    revisions: &str,
    name: &str,
    program: &dyn Implementation,
    options: &dyn Fn(u64) -> RunOptions,
) -> String {
    let declared = program.declaration();
    let revisions: BTreeMap<Integration, Revision> = ron::from_str(revisions).expect("a test writes them");
    let sampled = (0..SAMPLED_SEEDS).map(options).map(|options| (options.cluster, options.faults));
    let search = json!({
        "name": name,
        "revision": revisions[&declared.integration].number,
        "runs": Vec::from_iter(sampled),
        "recovery_factor": declared.setup.recovery_factor,
        "service": declared.service,
        "enforces": declared.enforces,
        "deviations": Vec::from_iter(declared.semantics.deviations.keys()),
    });
    let mut hasher = StateHasher::default();
    hasher.add(&without_unused(search).to_string().as_str());
    format!("{:016x}", hasher.digest() as u64)
}

/// Removes the fields that are zero, off or empty. Otherwise a new fault or setting would end the rates of the
/// implementations that do not use it.
fn without_unused(value: Value) -> Value {
    let is_unused =
        |value: &Value| [json!(null), json!(0), json!(false), json!([]), json!({})].contains(value);
    match value {
        Value::Array(items) => items.into_iter().map(without_unused).collect(),
        Value::Object(fields) => {
            let fields = fields.into_iter().map(|(name, value)| (name, without_unused(value)));
            // Sorted, since a feature of `serde_json` makes its maps keep their order.
            let used = BTreeMap::from_iter(fields.filter(|(_, value)| !is_unused(value)));
            used.into_iter().collect()
        }
        plain => plain,
    }
}

impl Rate {
    pub(super) fn is_valid(&self) -> bool {
        0 < self.runs && self.hits <= self.runs
    }

    /// Returns `true` if this rate is far above the recorded one. The significance level is divided
    /// by `entries`, the number of entries in the file.
    pub(super) fn exceeds(&self, recorded: &Self, entries: usize) -> bool {
        let odds = |one: &Self, other: &Self| one.hits as f64 * (other.runs - other.hits) as f64;
        LEAST_FACTOR * odds(recorded, self) < odds(self, recorded)
            && self.tail(recorded) < FALSE_ALARMS / entries as f64
    }

    /// Returns the one-sided p-value: the probability that these runs get at least `self.hits` of
    /// all hits, if both searches have the same true rate.
    fn tail(&self, recorded: &Self) -> f64 {
        let all_hits = self.hits.saturating_add(recorded.hits);
        let possible = all_hits.saturating_sub(recorded.runs)..=all_hits.min(self.runs);
        // The hypergeometric weights are kept as logarithms, since they exceed the range of a float.
        let mut weights = Vec::new();
        let mut weight = 0.0;
        for hits in possible {
            weights.push((hits, weight));
            let elsewhere = all_hits - hits;
            weight += (elsewhere as f64 * (self.runs - hits) as f64).ln();
            weight -= ((hits as f64 + 1.0) * ((recorded.runs - elsewhere) as f64 + 1.0)).ln();
        }
        let largest = weights.iter().map(|(_, weight)| *weight).fold(0.0, f64::max);
        let sum_from = |least: u64| -> f64 {
            weights
                .iter()
                .filter(|(hits, _)| least <= *hits)
                .map(|(_, weight)| (weight - largest).exp())
                .sum()
        };
        sum_from(self.hits) / sum_from(0)
    }
}

#[cfg(test)]
mod tests {
    use wavetank_sim::environment::choices::{Choices, Random};

    use super::*;

    #[test]
    fn only_the_revision_of_its_own_integration_ends_a_rate() {
        let core = wavetank_built_in::reference();
        let options = |seed| RunOptions::choose(&*core, &mut Choices::new(Random::new(seed)));
        let at = |own: u64, other: u64| {
            let revisions = format!("{{ReferenceRaft: (number: {own}), Binary: (number: {other})}}");
            fingerprint_at(&revisions, "explore", &*core, &options)
        };
        assert_eq!(at(1, 1), at(1, 2));
        assert_ne!(at(1, 1), at(2, 1));
    }

    #[test]
    fn a_fault_counts_only_where_it_is_used() {
        let before = json!([{"faults": {"crashes": 2}}]);
        let unused = json!([{"faults": {"crashes": 2, "new": 0}, "disk": {"new": false}}]);
        let used = json!([{"faults": {"crashes": 2, "new": 1}}]);
        assert_eq!(without_unused(unused), before);
        assert_ne!(without_unused(used), before);
    }

    fn rate(hits: u64, runs: u64) -> Rate {
        Rate { hits, runs, search: String::new() }
    }

    /// The probability of each number of hits that is not negligible.
    fn binomial(runs: u64, chance: f64) -> Vec<(u64, f64)> {
        let mut logarithm = runs as f64 * (1.0 - chance).ln();
        let all = (0..=runs).map(|hits| {
            let probability = logarithm.exp();
            logarithm += ((runs - hits) as f64 / (hits + 1) as f64 * chance / (1.0 - chance)).ln();
            (hits, probability)
        });
        all.filter(|(_, probability)| 1e-12 < *probability).collect()
    }

    #[test]
    fn the_tail_is_that_of_fishers_tea_tasting() {
        assert!((rate(4, 4).tail(&rate(0, 4)) - 1.0 / 70.0).abs() < 1e-12);
        assert!((rate(3, 4).tail(&rate(1, 4)) - 17.0 / 70.0).abs() < 1e-12);
    }

    #[test]
    fn unchanged_code_exceeds_its_rate_less_than_once_in_ten_thousand_explorations() {
        for (accepted_runs, runs) in [(1_000, 300), (1_000, 10), (10, 1_000), (200, 200)] {
            for chance in [0.0001, 0.001, 0.01, 0.1, 0.7] {
                // A file has an entry only if the failure was seen.
                let mut recorded = binomial(accepted_runs, chance);
                recorded.retain(|(hits, _)| 0 < *hits);
                let later = binomial(runs, chance);
                let alarms = recorded.iter().map(|&(recorded, probability)| {
                    let exceeding = later
                        .iter()
                        .filter(|(hits, _)| rate(*hits, runs).exceeds(&rate(recorded, accepted_runs), 1));
                    probability * exceeding.map(|(_, probability)| probability).sum::<f64>()
                });
                let share =
                    alarms.sum::<f64>() / recorded.iter().map(|(_, probability)| probability).sum::<f64>();
                assert!(share < 1e-4, "{share} at {chance} with {accepted_runs} and {runs} runs");
            }
        }
    }

    #[test]
    fn only_a_large_and_significant_increase_counts() {
        assert!(rate(8, 300).exceeds(&rate(1, 1_000), 1));
        assert!(!rate(7, 300).exceeds(&rate(1, 1_000), 1));
        assert!(!rate(8, 300).exceeds(&rate(1, 1_000), 10), "ten entries have ten chances");
        assert!(rate(100, 100).exceeds(&rate(700, 1_000), 10));
        assert!(!rate(12_000, 100_000).exceeds(&rate(10_000, 100_000), 1));
        assert!(rate(5, 10).exceeds(&rate(1, u64::MAX), 1));
    }
}
