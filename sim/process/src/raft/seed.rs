//! The seed that a Raft gets. Those of a scenario's servers are their ids, which a Raft may combine them with.

/// Remainders are shuffled in groups of this size, so that a long timeout takes no longer.
const GROUP: u64 = 16;

fn hash(number: u64) -> u64 {
    xxhash_rust::xxh3::xxh3_64(&number.to_le_bytes())
}

/// Returns a number that looks unrelated to `seed`. If two seeds differ modulo `ticks`, so do the results, because a
/// Raft may take that remainder for its only timeout.
pub(super) fn scrambled(seed: u64, ticks: u64) -> u64 {
    let remainder = seed % ticks;
    let first = remainder - remainder % GROUP;
    let group = first..ticks.min(first + GROUP);
    let rank = group.filter(|other| hash(*other) < hash(remainder)).count() as u64;
    let multiple = hash(seed) / 2 / ticks * ticks;
    multiple + first + rank
}
