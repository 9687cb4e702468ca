//! A key-value map that is split into copy-on-write parts.
//!
//! Cloning the map is cheap regardless of its size, because the clone shares each part with the
//! original until one of them modifies it. This allows a snapshot to be built from a clone while
//! commands continue to be applied.

use std::{
    collections::BTreeMap,
    ops::Bound::{self, Excluded, Included, Unbounded},
    sync::Arc,
};

/// A part with more keys is split, since copying a part must not take long.
const MOST_KEYS: usize = if cfg!(test) { 4 } else { 256 };

/// The value of a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Held {
    pub(crate) value: Arc<str>,
    /// The share of key and value in the store's digest.
    pub(crate) digest: u128,
}

type Part = BTreeMap<Arc<str>, Held>;

/// The keys, in order.
#[derive(Clone, Debug, Default)]
pub(crate) struct Values {
    /// The parts, each under the least key that it may contain.
    parts: BTreeMap<Arc<str>, Arc<Part>>,
    keys: usize,
    bytes: usize,
}

impl Values {
    /// The number of keys.
    pub(crate) fn keys(&self) -> usize {
        self.keys
    }

    /// The length of all keys and values, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(crate) fn get(&self, key: &str) -> Option<&Held> {
        self.part_of(key)?.1.get(key)
    }

    fn part_of(&self, key: &str) -> Option<(&Arc<str>, &Arc<Part>)> {
        self.parts.range::<str, _>((Unbounded, Included(key))).next_back()
    }

    /// Sets the value of a key. Returns the earlier value.
    pub(crate) fn insert(&mut self, key: &str, held: Held) -> Option<Held> {
        let first = self.part_of(key).map_or_else(|| Arc::from(""), |(first, _)| Arc::clone(first));
        let part = Arc::make_mut(self.parts.entry(first).or_default());
        self.bytes += held.value.len();
        if let Some(known) = part.get_mut(key) {
            self.bytes -= known.value.len();
            return Some(std::mem::replace(known, held));
        }
        self.keys += 1;
        self.bytes += key.len();
        part.insert(Arc::from(key), held);
        if MOST_KEYS < part.len()
            && let Some(middle) = part.keys().nth(part.len() / 2).cloned()
        {
            let rest = part.split_off(&middle);
            self.parts.insert(middle, Arc::new(rest));
        }
        None
    }

    /// Removes a key. Returns its value.
    pub(crate) fn remove(&mut self, key: &str) -> Option<Held> {
        let (first, part) = self.part_of(key)?;
        part.get(key)?;
        let first = Arc::clone(first);
        let part = Arc::make_mut(self.parts.get_mut(&first)?);
        let held = part.remove(key)?;
        if part.is_empty() {
            self.parts.remove(&first);
        }
        self.keys -= 1;
        self.bytes -= key.len() + held.value.len();
        Some(held)
    }

    /// The keys from this bound on, in order and with their values.
    pub(crate) fn range_from<'a>(
        &'a self,
        from: Bound<&'a str>,
    ) -> impl Iterator<Item = (&'a Arc<str>, &'a Held)> {
        let first = match from {
            Included(key) | Excluded(key) => self.part_of(key).map(|(first, _)| &**first),
            Unbounded => None,
        };
        let parts = self.parts.range::<str, _>((first.map_or(Unbounded, Included), Unbounded));
        parts.flat_map(move |(_, part)| part.range::<str, _>((from, Unbounded)))
    }
}

/// Compares only keys and values, since equal maps may be split into different parts.
impl PartialEq for Values {
    fn eq(&self, other: &Self) -> bool {
        self.keys == other.keys && self.range_from(Unbounded).eq(other.range_from(Unbounded))
    }
}

impl Eq for Values {}

#[cfg(test)]
mod tests {
    use super::*;

    fn held(number: u64) -> Held {
        Held { value: "v".repeat(number as usize % 7).into(), digest: number.into() }
    }

    /// Compares it with a map of the standard library, and takes copies on the way.
    #[test]
    fn values_behave_as_a_map_with_independent_clones() {
        let (mut values, mut model) = (Values::default(), BTreeMap::<String, Held>::new());
        let mut copies = Vec::new();
        let mut random = 1_u64;
        for step in 0..4_000 {
            random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            let (key, kind) = (format!("{:x}", (random >> 40) % 97), (random >> 33) % 5);
            // It grows and shrinks in turn, down to nothing.
            if kind < if step % 1_000 < 500 { 3 } else { 1 } {
                assert_eq!(values.insert(&key, held(step)), model.insert(key.clone(), held(step)));
            } else {
                assert_eq!(values.remove(&key), model.remove(&key));
            }
            assert_eq!(values.get(&key), model.get(&key));
            assert_eq!(values.keys(), model.len());
            let bytes = model.iter().map(|(key, held)| key.len() + held.value.len());
            assert_eq!(values.bytes(), bytes.sum::<usize>());
            if step % 100 == 0 {
                copies.push((values.clone(), model.clone()));
            }
            for from in [Unbounded, Included(&*key), Excluded(&*key)] {
                let expected = model.range::<str, _>((from, Unbounded)).map(|(key, held)| (&**key, held));
                assert!(values.range_from(from).map(|(key, held)| (&**key, held)).eq(expected));
            }
        }
        for (copy, model) in &copies {
            assert!(
                copy.range_from(Unbounded)
                    .map(|(key, held)| (&**key, held))
                    .eq(model.iter().map(|(key, held)| (&**key, held)))
            );
            let mut again = Values::default();
            model.iter().for_each(|(key, held)| drop(again.insert(key, held.clone())));
            assert_eq!(again, *copy, "whatever the parts");
        }
        assert_ne!(copies[3].0, copies[4].0);
    }
}
