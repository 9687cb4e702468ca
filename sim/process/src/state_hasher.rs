//! State hashing, which lets the model checker recognize states that it has already visited.

use std::hash::{Hash, Hasher};

use xxhash_rust::xxh3::{xxh3_64, xxh3_128};

/// Collects the values that distinguish one state from another and computes a 128-bit hash of them.
///
/// ```
/// use std::hash::Hash;
/// use wavetank_process::StateHasher;
///
/// let mut hasher = StateHasher::default();
/// (7, "seven").hash(&mut hasher);
/// let seven = hasher.digest();
/// (8, "eight").hash(&mut hasher);
/// assert_ne!(hasher.digest(), seven);
/// ```
#[derive(Clone, Debug)]
pub struct StateHasher(Vec<u8>);

impl Default for StateHasher {
    /// Creates a hasher with enough capacity for most states.
    fn default() -> Self {
        Self(Vec::with_capacity(1 << 13))
    }
}

impl StateHasher {
    /// Returns the hash of all values added since the previous call.
    pub fn digest(&mut self) -> u128 {
        let digest = xxh3_128(&self.0);
        self.0.clear();
        digest
    }

    /// Adds a value. Always returns `true`, so that it can be used as the result of a `hash_state`
    /// method.
    pub fn add(&mut self, value: &impl Hash) -> bool {
        value.hash(self);
        true
    }
}

/// Integers, which make up most of the input, are encoded identically on every platform.
impl Hasher for StateHasher {
    #[inline]
    fn write(&mut self, bytes: &[u8]) {
        self.0.extend_from_slice(bytes);
    }

    #[inline]
    fn write_u32(&mut self, number: u32) {
        self.0.extend_from_slice(&number.to_le_bytes());
    }

    #[inline]
    fn write_u64(&mut self, number: u64) {
        self.0.extend_from_slice(&number.to_le_bytes());
    }

    #[inline]
    fn write_u128(&mut self, number: u128) {
        self.0.extend_from_slice(&number.to_le_bytes());
    }

    #[inline]
    fn write_usize(&mut self, number: usize) {
        self.write_u64(number as u64);
    }

    fn finish(&self) -> u64 {
        xxh3_64(&self.0)
    }
}
