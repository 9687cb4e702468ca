//! Finds out which kind of fault a frequent failure needs, so that a user can turn that fault off.
//!
//! The counters cannot show this, since some faults occur in every run. So seeds with the failure are repeated
//! without one kind of fault at a time. A fault that is not needed usually costs a single run.

use rayon::prelude::*;
use wavetank_sim::{
    random::{fault_injector::FaultKind, run::Verdict},
    signature::{KeyFor, Signature},
};

/// The number of seeds that are run with a fault disabled. Leaving a fault out changes the rest of
/// a run, so a failure may vanish by chance. But even among this many new seeds, a frequent failure
/// has four hits on average.
pub(super) const TRIED_SEEDS: usize = 40;

/// A failure is frequent if it ends one in this many runs.
const FREQUENT: u64 = 10;

/// The minimum number of hits for a frequent failure. With fewer, a rare failure may look frequent.
const LEAST_HITS: u64 = 5;

/// Runs a seed without the faults of these names. Returns `None` if the run was interrupted.
pub(crate) type RunWithout<'a> = &'a (dyn Fn(&[String], u64) -> Option<Verdict> + Sync);

/// Why the remaining seeds need not be run without a fault.
enum Stopped {
    Recurred,
    Interrupted,
}

pub(super) fn ends_many(hits: u64, runs: u64) -> bool {
    0 < hits && runs <= FREQUENT * hits
}

/// Returns `true` if a failure ends many runs, and has enough hits for the search.
pub(super) fn is_frequent(hits: u64, runs: u64) -> bool {
    ends_many(hits, runs) && LEAST_HITS <= hits
}

/// Returns the names of faults without which the failure does not occur. The list is empty if there are no such
/// faults, and `None` if the search was interrupted. The seeds that have `failed` are tried first.
pub(super) fn find(
    signature: &Signature,
    failed: &[u64],
    injected: &[String],
    run: RunWithout<'_>,
) -> Option<Vec<String>> {
    let others = (0..).filter(|seed| !failed.contains(seed));
    let seeds = failed.iter().copied().chain(others).take(TRIED_SEEDS).collect::<Vec<_>>();
    // Either fault of a pair may cause the same failure, so also try disabling both.
    let pairs = [[FaultKind::Crash, FaultKind::PowerLoss], [FaultKind::Partition, FaultKind::OneWayCut]];
    let pairs = pairs.map(|pair| pair.map(|kind| kind.name().to_owned()).to_vec());
    let pairs = pairs.into_iter().filter(|pair| pair.iter().all(|name| injected.contains(name)));
    let passes_without = |faults: &[String], seed: u64| {
        let verdict = run(faults, seed).ok_or(Stopped::Interrupted)?;
        match verdict.violation() {
            Some(violation) if signature.covers(&Signature::of(violation, KeyFor::Storing)) => {
                Err(Stopped::Recurred)
            }
            _ => Ok(()),
        }
    };
    for faults in injected.iter().map(|name| vec![name.clone()]).chain(pairs) {
        match seeds.par_iter().try_for_each(|seed| passes_without(&faults, *seed)) {
            Ok(()) => return Some(faults),
            Err(Stopped::Recurred) => {}
            Err(Stopped::Interrupted) => return None,
        }
    }
    Some(Vec::new())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checks::Violation;

    #[test]
    fn an_interrupted_search_has_no_result() {
        let violation = Violation::new("Votes", 1, String::new());
        let signature = Signature::of(&violation, KeyFor::Storing);
        let injected = ["loss".to_owned()];
        let find_with = |verdict: Option<Verdict>| find(&signature, &[], &injected, &|_, _| verdict.clone());
        assert_eq!(find_with(Some(Verdict::Pass)), Some(injected.to_vec()));
        assert_eq!(find_with(Some(Verdict::Fail(violation))), Some(Vec::new()));
        assert_eq!(find_with(None), None);
    }
}
