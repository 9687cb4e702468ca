//! Random runs use the optional operations of an implementation. A run would pass without them too.

use std::sync::Arc;

use wavetank::implementation::Implementation;
use wavetank_sim::{
    explore::Summary,
    run::{Keep, run_seed_of},
};

/// The search for a line of a trace ends after this many seeds.
const TRACED_SEEDS: u64 = 40;

/// What shows that an operation took effect in random runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Proof {
    /// The runs have reached this branch.
    Branch(&'static str),
    /// The trace of a run has a line with these words.
    Trace(&'static str),
}

/// Fails unless each of these operations took effect.
pub(crate) fn assert_used(listed: &[(&str, Proof)], summary: &Summary, program: &Arc<dyn Implementation>) {
    let is_traced = |words: &str| {
        let trace = |seed| run_seed_of(program, seed, Keep { trace: true, ..Keep::default() }).trace;
        (0..TRACED_SEEDS).any(|seed| trace(seed).iter().any(|event| event.what.to_string().contains(words)))
    };
    for (name, proof) in listed {
        let is_proven = match proof {
            Proof::Branch(branch) => 0 < summary.branches.count(branch),
            Proof::Trace(words) => is_traced(words),
        };
        assert!(is_proven, "`{name}` never took effect: there is no {proof:?} in {:?}", summary.branches);
    }
}
