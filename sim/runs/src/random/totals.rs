//! Adds up the counters of runs, by their names.
//!
//! A run has hundreds of counters. These functions are not generic, so they are optimised with this package,
//! although the summary that calls them is not.

use std::collections::BTreeMap;

use super::fault_injector::FaultCounters;
use wavetank_engine::checking::checks::CheckCounters;

/// A value for each name.
pub type Totals<V> = BTreeMap<String, V>;

/// Adds each value of `later` to the total with the same name.
pub fn merge<V: Default>(totals: &mut Totals<V>, later: Totals<V>, add: fn(&mut V, V)) {
    for (name, value) in later {
        add(totals.entry(name).or_default(), value);
    }
}

/// Does [`merge`] for plain counts.
pub fn add_counts(totals: &mut Totals<u64>, later: Totals<u64>) {
    merge(totals, later, |sum, count| *sum += count);
}

/// Does [`merge`] for the counters of checks.
pub fn add_checks(totals: &mut Totals<CheckCounters>, later: Totals<CheckCounters>) {
    merge(totals, later, CheckCounters::add);
}

/// Does [`merge`] for the counters of faults.
pub fn add_faults(totals: &mut Totals<FaultCounters>, later: Totals<FaultCounters>) {
    merge(totals, later, FaultCounters::add);
}

/// Keeps the lower seed for each name.
pub fn keep_first_seeds(seeds: &mut Totals<u64>, later: Totals<u64>) {
    for (name, seed) in later {
        keep_first_seed(seeds, &name, seed);
    }
}

/// Keeps the lower seed for each fault that took effect, each exercised check, and each count above zero.
pub fn note_reached(
    seeds: &mut Totals<u64>,
    seed: u64,
    faults: &Totals<FaultCounters>,
    checks: &Totals<CheckCounters>,
    counts: [&Totals<u64>; 2],
) {
    let faults = faults.iter().map(|(name, counters)| (name, &counters.effective));
    let checks = checks.iter().map(|(name, counters)| (name, &counters.non_trivial));
    let all = faults.chain(checks).chain(counts.into_iter().flatten());
    for (name, _) in all.filter(|(_, count)| 0 < **count) {
        keep_first_seed(seeds, name, seed);
    }
}

/// Keeps the lower seed for one name. Most names are known already, and are not copied.
pub fn keep_first_seed(seeds: &mut Totals<u64>, name: &str, seed: u64) {
    match seeds.get_mut(name) {
        Some(first) => *first = seed.min(*first),
        None => set(seeds, name, seed),
    }
}

/// Sets the number for one name.
#[inline(never)]
pub fn set(totals: &mut Totals<u64>, name: &str, number: u64) {
    totals.insert(name.to_owned(), number);
}
