//! Runs seeds of one design.

use std::env;

use wavetank::{
    harness::{Failure, Harness},
    implementation,
};
use wavetank_sim::run::{Keep, run_seed_of};
use wavetank_tokio::Tokio;

use crate::raft::{Design, Server};

pub(crate) fn correct<D: Design>() -> Harness {
    Harness::server::<Tokio<Server<D>>>()
}

/// All seeds pass, and the first one gives the same run twice.
pub(crate) fn passes_and_repeats<D: Design>(harness: Harness) {
    let number = |name, usual| env::var(name).map_or(usual, |number| number.parse().unwrap());
    let first = number("FIRST_SEED", 0);
    match harness.seeds(first..first + number("SEEDS", 2)).try_run() {
        Ok(_) => (),
        // A few seeds do not inject every fault, nor reach every check.
        Err(Failure::Idle { checks, .. }) => {
            for needed in ["CommitDurability", "Linearizability"] {
                assert!(!checks.iter().any(|idle| idle == needed), "{needed} was never exercised");
            }
        }
        Err(failure) => panic!("{failure}"),
    }
    let hash = || run_seed_of(&implementation::server::<Tokio<Server<D>>>(), first, Keep::default()).hash;
    assert_eq!(hash(), hash());
}
