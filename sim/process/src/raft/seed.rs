//! Derives `Start::seed`.
//!
//! In a scenario, a server's raw seed is its id. A Raft that computes `seed ^ id` would then have the same timeouts
//! on every server, so the seed is hashed.

/// Remainders are permuted within groups of this size, so that the cost does not grow with `ticks`.
const GROUP: u64 = 16;

fn hash(number: u64) -> u64 {
    xxhash_rust::xxh3::xxh3_64(&number.to_le_bytes())
}

/// Hashes a seed, so that seeds that differ modulo `ticks` still do. A Raft may derive a fixed election timeout from
/// that remainder.
pub(super) fn scrambled(seed: u64, ticks: u64) -> u64 {
    let remainder = seed % ticks;
    let first = remainder - remainder % GROUP;
    let group = first..ticks.min(first + GROUP);
    let rank = group.filter(|other| hash(*other) < hash(remainder)).count() as u64;
    let multiple = hash(seed) / 2 / ticks * ticks;
    multiple + first + rank
}
