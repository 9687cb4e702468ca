//! Proposes short scripts that play only the end of a long one, on a new cluster.
//!
//! The last few faults usually suffice. But whether they hit depends on latencies and on the order of
//! goroutines, which any removed step changes. A short script is cheap enough to be tried with several seeds.

use wavetank_runs::script::{ScenarioCluster, Step};

use super::{
    is_fault, is_request,
    roles::{Annotated, Situation, client_of},
};
use crate::failure::shrink::oracle::{EVENTS_TO_RESTART, EVENTS_TO_START};

/// The numbers of last faults that are kept. The end of a fault counts as one too.
const FAULTS: [usize; 8] = [2, 3, 4, 6, 8, 12, 18, 28];

/// This many requests are kept before the first of these faults, and at the end.
const REQUESTS: usize = 2;

/// The candidates of one round have about this many steps in sum. Starting a cluster counts as a few.
const STEPS_PER_ROUND: usize = 3_000;
const STEPS_TO_START: usize = 15;

/// The endings of one round may cost as much as playing the steps of the whole script this often.
const PLAYS_PER_ROUND: u64 = 24;

/// Returns the events that a round may spend on the endings of a script, which itself costs `whole`.
///
/// An ending has to start a cluster too, so it can only save the rest. If that is little, removing
/// steps is as cheap, and more likely to succeed.
pub(super) fn allowance(whole: u64) -> u64 {
    PLAYS_PER_ROUND * whole.saturating_sub(EVENTS_TO_START + EVENTS_TO_RESTART)
}

/// Returns candidates with at most two thirds of the steps. The shorter an ending is, the more seeds it gets.
pub(super) fn of(whole: &Annotated, round: u64) -> Vec<Annotated> {
    let with_faults = |faults| [true, false].map(|is_sparse| ending(whole, faults, is_sparse));
    let mut endings = FAULTS.into_iter().flat_map(with_faults).map(|ending| (ending, 0)).collect::<Vec<_>>();
    endings.retain(|(ending, _)| 3 * ending.steps.len() <= 2 * whole.steps.len());
    endings.sort_by_key(|(ending, _)| ending.steps.len());
    endings.dedup();

    let mut candidates = Vec::new();
    let mut steps = 0;
    while steps < STEPS_PER_ROUND
        && let Some((ending, tries)) =
            endings.iter_mut().min_by_key(|(it, tries)| (tries + 1) * it.steps.len().pow(2))
    {
        *tries += 1;
        steps += STEPS_TO_START + ending.steps.len();
        let seed = round * STEPS_PER_ROUND as u64 + candidates.len() as u64;
        candidates.push(Annotated {
            cluster: without_random_faults(whole.cluster.clone(), seed),
            steps: ending.steps.clone(),
        });
    }
    candidates
}

/// Removes the random faults of the environment. With every other seed, all messages take the same time.
fn without_random_faults(mut cluster: ScenarioCluster, seed: u64) -> ScenarioCluster {
    let environment = &mut cluster.environment;
    environment.seed = Some(seed);
    environment.loss_permille = 0;
    environment.tail_permille = 0;
    environment.drift_ppm.clear();
    if seed % 2 == 1 {
        cluster.latency += std::mem::take(&mut environment.latency_spread);
    }
    cluster
}

/// If `is_sparse`, the ordinary clients send only their writes before the first fault, and the last requests.
fn ending(whole: &Annotated, faults: usize, is_sparse: bool) -> Annotated {
    let back = |end: usize, count, is_counted: fn(&Step) -> bool| {
        let counted = (0..end).rev().filter(|position| is_counted(&whole.steps[*position].0));
        counted.take(count).last().unwrap_or(end)
    };
    let end = whole.steps.len();
    let first_fault = back(end, faults, is_fault);
    let last_requests = back(end, REQUESTS, is_request);
    let is_kept = |&position: &usize| {
        let (step, _) = &whole.steps[position];
        // The last client is that of the fault injector.
        let is_ordinary = client_of(step).is_some_and(|client| client as u64 + 1 < whole.cluster.clients);
        let is_needless = first_fault < position || matches!(step, Step::Get(_));
        !(is_sparse && is_ordinary && is_needless && position < last_requests)
    };
    let is_write = |step: &Step| is_request(step) && !matches!(step, Step::Get(_));
    let kept = (back(first_fault, REQUESTS, is_write)..end).filter(is_kept);
    // The cluster needs about as long to form as a client waits.
    let start = (Step::RunFor(whole.cluster.client_timeout), Situation::default());
    Annotated::new(
        whole.cluster.clone(),
        [start].into_iter().chain(kept.map(|position| whole.steps[position].clone())),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endings_get_work_in_proportion_to_what_they_can_save() {
        let start = EVENTS_TO_START + EVENTS_TO_RESTART;
        assert!(allowance(start + 100) < 2 * start);
        assert!(100 * start < allowance(start + 10_000));
    }
}
