//! Deterministic hashing. Hashes are identical on every machine and in every run, so node counts,
//! budgets and verdicts are too.

use std::hash::{BuildHasherDefault, Hash, Hasher};

use hashbrown::HashTable;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The first 64 bits of the golden ratio's fraction: an odd number without a pattern.
const MULTIPLIER: u64 = 0x9e37_79b9_7f4a_7c15;

/// A hasher that does not use a random seed.
#[derive(Clone, Copy, Debug, Default)]
pub struct FixedHasher(u64);

/// Mixes a word into a hash. It multiplies to 128 bits and combines the halves, so that every bit
/// of the inputs affects every bit of the result.
#[inline]
pub(crate) fn mix(hash: u64, word: u64) -> u64 {
    let product = u128::from(hash ^ word ^ MULTIPLIER) * u128::from(MULTIPLIER ^ word.rotate_left(32));
    (product >> 64) as u64 ^ product as u64
}

// Inlined, because a dev build optimises the simulator, but not this package.
impl Hasher for FixedHasher {
    #[inline]
    fn finish(&self) -> u64 {
        self.0
    }

    #[inline]
    fn write(&mut self, bytes: &[u8]) {
        self.0 = xxh3_64_with_seed(bytes, self.0);
    }

    #[inline]
    fn write_u8(&mut self, byte: u8) {
        self.0 = mix(self.0, u64::from(byte));
    }

    #[inline]
    fn write_u16(&mut self, word: u16) {
        self.0 = mix(self.0, u64::from(word));
    }

    #[inline]
    fn write_u32(&mut self, word: u32) {
        self.0 = mix(self.0, u64::from(word));
    }

    #[inline]
    fn write_u64(&mut self, word: u64) {
        self.0 = mix(self.0, word);
    }

    #[inline]
    fn write_usize(&mut self, word: usize) {
        self.0 = mix(self.0, word as u64);
    }
}

/// The hash of a value.
#[inline]
pub(crate) fn hash_of<T: Hash + ?Sized>(value: &T) -> u64 {
    let mut hasher = FixedHasher::default();
    value.hash(&mut hasher);
    hasher.finish()
}

/// A set of indices, found by hash and comparison. The caller knows what the indices stand for, and
/// when two are equal. Each index has a part of its hash beside it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Table(HashTable<(u32, u32)>);

impl Table {
    /// The index with this hash for which `is_equal` holds.
    #[inline]
    pub(crate) fn find(&self, hash: u64, mut is_equal: impl FnMut(u32) -> bool) -> Option<u32> {
        let tag = tag(hash);
        let found = self.0.find(spread(tag), |&(other, index)| other == tag && is_equal(index));
        found.map(|&(_, index)| index)
    }

    /// Adds an index that is not in the set.
    pub(crate) fn insert(&mut self, hash: u64, index: u32) {
        let tag = tag(hash);
        self.0.insert_unique(spread(tag), (tag, index), |&(tag, _)| spread(tag));
    }

    /// The bytes that the table uses.
    pub(crate) fn bytes(&self) -> u64 {
        (self.0.capacity() * size_of::<(u32, u32)>()) as u64
    }
}

/// The part of a hash that the table stores.
fn tag(hash: u64) -> u32 {
    (hash ^ (hash >> 32)) as u32
}

/// The table compares the highest bits, and the lowest ones determine where the search begins.
fn spread(tag: u32) -> u64 {
    u64::from(tag) << 32 | u64::from(tag)
}

/// A map for where the order does not matter. A B-tree takes three times as long to compile.
#[expect(clippy::disallowed_types, reason = "no result depends on its order")]
pub(crate) type Lookup<K, V> = std::collections::HashMap<K, V, BuildHasherDefault<FixedHasher>>;

/// A set of the same kind.
#[expect(clippy::disallowed_types, reason = "no result depends on its order")]
pub(crate) type Members<T> = std::collections::HashSet<T, BuildHasherDefault<FixedHasher>>;

/// Numbers for values. Equal values get equal numbers, from 0, in the order of their first
/// appearance.
#[derive(Clone, Debug)]
pub(crate) struct Interner<T> {
    values: Vec<T>,
    table: Table,
}

impl<T> Default for Interner<T> {
    fn default() -> Self {
        Self { values: Vec::new(), table: Table::default() }
    }
}

impl<T: Eq + Hash> Interner<T> {
    /// The number of a value.
    pub(crate) fn intern(&mut self, value: T) -> u32 {
        let hash = hash_of(&value);
        let values = &self.values;
        if let Some(number) = self.table.find(hash, |number| values[number as usize] == value) {
            return number;
        }
        let number = u32::try_from(self.values.len()).expect("fewer values than 32 bits can number");
        self.table.insert(hash, number);
        self.values.push(value);
        number
    }

    /// The value with this number.
    pub(crate) fn value(&self, number: u32) -> &T {
        &self.values[number as usize]
    }

    /// All values, by number.
    pub(crate) fn values(&self) -> &[T] {
        &self.values
    }

    /// All values, by number.
    pub(crate) fn into_values(self) -> Vec<T> {
        self.values
    }

    /// The bytes that this interner uses, without those that the values have on the heap.
    pub(crate) fn bytes(&self) -> u64 {
        self.table.bytes() + (self.values.capacity() * size_of::<T>()) as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_values_get_equal_numbers_and_others_get_others() {
        let mut interner = Interner::default();
        for round in 0..2 {
            for value in 0..1000_u64 {
                assert_eq!(interner.intern(value * value), u32::try_from(value).unwrap(), "round {round}");
            }
        }
        assert_eq!(interner.values().len(), 1000);
        assert_eq!(*interner.value(3), 9);
    }

    #[test]
    fn a_table_tells_apart_what_hashes_alike() {
        let mut table = Table::default();
        for index in 0..100 {
            assert_eq!(table.find(7, |other| other == index), None);
            table.insert(7, index);
        }
        for index in 0..100 {
            assert_eq!(table.find(7, |other| other == index), Some(index));
        }
        assert_eq!(table.find(8, |_| true), None);
    }

    #[test]
    fn hashes_are_the_same_on_every_machine() {
        let hashes = [hash_of(&1_u64), hash_of("ab"), hash_of(&(Some(2_u32), false))];
        assert_eq!(hashes, GOLDEN);
    }

    const GOLDEN: [u64; 3] =
        [11_532_224_481_007_490_954, 1_965_195_213_857_502_856, 5_924_596_681_005_604_331];
}
