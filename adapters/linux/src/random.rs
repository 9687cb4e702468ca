//! Seeded random numbers.

use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The hashes of a counter.
#[derive(Debug, Default)]
pub struct Random {
    seed: u64,
    count: u64,
}

impl Random {
    /// Counts from 0, and seeds the hash.
    pub fn new(seed: u64) -> Self {
        Self { seed, count: 0 }
    }

    pub(crate) fn counting_from(count: u64) -> Self {
        Self { seed: 0, count }
    }

    /// Returns the next number.
    pub fn number(&mut self) -> u64 {
        self.count = self.count.wrapping_add(1);
        xxh3_64_with_seed(&self.count.to_le_bytes(), self.seed)
    }

    /// Returns the next number, reduced to this bound.
    pub fn below(&mut self, bound: usize) -> usize {
        self.number() as usize % bound
    }

    pub(crate) fn bytes(&mut self, count: usize) -> Vec<u8> {
        (0..count).map(|_| self.number() as u8).collect()
    }
}
