//! A deterministic random number generator for the search.
//!
//! The result of a search depends on the order in which random numbers are drawn. Changing that
//! order changes the shrunk scenario for every failure, so compare the results with
//! `mutants --shrink`.

use rand_chacha::{
    ChaCha8Rng,
    rand_core::{Rng as _, SeedableRng},
};

pub(super) struct Rng(ChaCha8Rng);

impl Rng {
    pub(super) fn new() -> Self {
        Self(ChaCha8Rng::seed_from_u64(0))
    }

    /// Other decisions, which do not depend on those of the search.
    pub(super) fn numbered(number: u64) -> Self {
        Self(ChaCha8Rng::seed_from_u64(1 + number))
    }

    /// A number below `bound`, or 0.
    pub(super) fn below(&mut self, bound: usize) -> usize {
        (self.0.next_u64() % bound.max(1) as u64) as usize
    }

    /// True once in this many times.
    pub(super) fn one_in(&mut self, times: usize) -> bool {
        self.below(times) == 0
    }

    pub(super) fn coin(&mut self) -> bool {
        self.one_in(2)
    }

    /// One of these, if there is any.
    pub(super) fn pick<T: Clone>(&mut self, all: &[T]) -> Option<T> {
        all.get(self.below(all.len())).cloned()
    }

    /// One of these, each as often as its weight says.
    pub(super) fn weighted<T: Copy>(&mut self, all: &[(T, usize)]) -> T {
        let mut drawn = self.below(all.iter().map(|(_, weight)| weight).sum());
        for (item, weight) in all {
            if drawn < *weight {
                return *item;
            }
            drawn -= weight;
        }
        unreachable!("some weight is above 0")
    }
}
