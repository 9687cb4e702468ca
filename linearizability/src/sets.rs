//! The two kinds of set that make up a search configuration.
//!
//! An operation with a response matters only while it is in progress. It is assigned a reusable
//! slot, and a set of slots is stored as a [`Mask`]. An operation with no response stays in
//! progress forever. It is assigned an index that is never reused, and sets of these indices are
//! shared between configurations through [`SharedSets`].

use crate::hash::{Table, mix};

/// A set of slots. The first 64 are nearly always enough.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Mask {
    first: u64,
    more: Box<[u64]>,
}

impl Mask {
    /// The empty set, for this number of slots.
    pub(crate) fn empty(slots: u32) -> Self {
        Self { first: 0, more: vec![0; slots.div_ceil(64).saturating_sub(1) as usize].into() }
    }

    #[inline]
    fn word(&self, slot: u32) -> u64 {
        if slot < 64 { self.first } else { self.more[slot as usize / 64 - 1] }
    }

    #[inline]
    fn word_mut(&mut self, slot: u32) -> &mut u64 {
        if slot < 64 { &mut self.first } else { &mut self.more[slot as usize / 64 - 1] }
    }

    #[inline]
    pub(crate) fn contains(&self, slot: u32) -> bool {
        self.word(slot) >> (slot % 64) & 1 == 1
    }

    pub(crate) fn insert(&mut self, slot: u32) {
        *self.word_mut(slot) |= 1 << (slot % 64);
    }

    pub(crate) fn remove(&mut self, slot: u32) {
        *self.word_mut(slot) &= !(1 << (slot % 64));
    }

    /// The hash of the set.
    pub(crate) fn fingerprint(&self) -> u64 {
        self.more.iter().fold(self.first, |hash, &word| mix(hash, word))
    }

    /// The bytes that the set uses on the heap.
    pub(crate) fn heap_bytes(&self) -> u64 {
        size_of_val(&*self.more) as u64
    }
}

/// The number of a shared set. Equal sets have the same number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SetId(u32);

/// Sets of indices, each stored once, as words without trailing zeros.
#[derive(Debug)]
pub(crate) struct SharedSets {
    words: Vec<u64>,
    /// Where the words of each set begin; the last entry is the end of the last set.
    starts: Vec<usize>,
    table: Table,
    scratch: Vec<u64>,
}

impl SharedSets {
    /// The empty set.
    pub(crate) const EMPTY: SetId = SetId(0);

    /// Contains only the empty set.
    pub(crate) fn new() -> Self {
        let mut table = Table::default();
        table.insert(fingerprint(&[]), 0);
        Self { words: Vec::new(), starts: vec![0, 0], table, scratch: Vec::new() }
    }

    fn words(&self, set: SetId) -> &[u64] {
        let set = set.0 as usize;
        &self.words[self.starts[set]..self.starts[set + 1]]
    }

    #[inline]
    pub(crate) fn contains(&self, set: SetId, index: u32) -> bool {
        self.words(set).get(index as usize / 64).is_some_and(|word| word >> (index % 64) & 1 == 1)
    }

    /// The set with one more index.
    pub(crate) fn with(&mut self, set: SetId, index: u32) -> SetId {
        let mut scratch = std::mem::take(&mut self.scratch);
        scratch.clear();
        scratch.extend_from_slice(self.words(set));
        scratch.resize(scratch.len().max(index as usize / 64 + 1), 0);
        scratch[index as usize / 64] |= 1 << (index % 64);
        let hash = fingerprint(&scratch);
        let found = self.table.find(hash, |other| *self.words(SetId(other)) == *scratch);
        let number = found.unwrap_or_else(|| {
            let number = u32::try_from(self.starts.len() - 1).expect("fewer sets than 32 bits can number");
            self.words.extend_from_slice(&scratch);
            self.starts.push(self.words.len());
            self.table.insert(hash, number);
            number
        });
        self.scratch = scratch;
        SetId(number)
    }

    /// Whether `larger` contains all of `smaller`.
    #[inline]
    pub(crate) fn is_subset(&self, smaller: SetId, larger: SetId) -> bool {
        if smaller == larger || smaller == Self::EMPTY {
            return true;
        }
        let (smaller, larger) = (self.words(smaller), self.words(larger));
        smaller.len() <= larger.len() && smaller.iter().zip(larger).all(|(s, l)| s & !l == 0)
    }

    /// The bytes that all these sets use.
    pub(crate) fn bytes(&self) -> u64 {
        let arrays = self.words.capacity() * size_of::<u64>() + self.starts.capacity() * size_of::<usize>();
        arrays as u64 + self.table.bytes()
    }
}

fn fingerprint(words: &[u64]) -> u64 {
    words.iter().fold(0, |hash, &word| mix(hash, word))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn a_mask_is_a_set(slots: u32) {
        let mut mask = Mask::empty(slots);
        for slot in 0..slots {
            assert!(!mask.contains(slot));
            mask.insert(slot);
            assert!(mask.contains(slot));
        }
        for slot in (0..slots).step_by(3) {
            mask.remove(slot);
        }
        for slot in 0..slots {
            assert_eq!(mask.contains(slot), slot % 3 != 0, "{slot}");
        }
        let mut other = Mask::empty(slots);
        for slot in (0..slots).rev().filter(|slot| slot % 3 != 0) {
            other.insert(slot);
        }
        assert_eq!(mask, other);
        assert_eq!(mask.fingerprint(), other.fingerprint());
    }

    #[test]
    fn masks_are_sets() {
        a_mask_is_a_set(64);
        a_mask_is_a_set(200);
    }

    #[test]
    fn shared_sets_are_kept_once_and_compared_by_what_is_in_them() {
        let mut sets = SharedSets::new();
        let set = |sets: &mut SharedSets, indices: &[u32]| {
            indices.iter().fold(SharedSets::EMPTY, |set, &index| sets.with(set, index))
        };
        let (one, two) = (set(&mut sets, &[3, 200]), set(&mut sets, &[200, 3, 3]));
        assert_eq!(one, two);
        let (three, small) = (set(&mut sets, &[200, 3, 64]), set(&mut sets, &[3]));
        assert!(sets.contains(three, 64) && !sets.contains(one, 64) && !sets.contains(small, 200));
        assert!(
            sets.is_subset(one, three)
                && sets.is_subset(small, one)
                && sets.is_subset(SharedSets::EMPTY, one)
        );
        assert!(
            !sets.is_subset(three, one)
                && !sets.is_subset(one, small)
                && !sets.is_subset(one, SharedSets::EMPTY)
        );
    }
}
