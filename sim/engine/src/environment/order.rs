//! Helpers for sorting and for building sorted collections that keep compile times low.
//!
//! The standard library's sort is instantiated separately for each type and comparator, as is the
//! sort that `collect` uses for a `BTreeMap` or `BTreeSet`. Together, these instances would make up
//! a tenth of this crate.

/// A map or a set of these items, which are inserted one by one.
pub fn inserted<T, C: Default + Extend<T>>(items: impl IntoIterator<Item = T>) -> C {
    let mut collection = C::default();
    collection.extend(items);
    collection
}

/// These items in the order of their keys. Items with equal keys keep their order.
pub fn sorted_by_key<T>(items: Vec<T>, key: impl Fn(&T) -> u128) -> Vec<T> {
    let mut keys = items.iter().map(key).zip(0..).collect::<Vec<_>>();
    sort(&mut keys);
    let mut items = items.into_iter().map(Some).collect::<Vec<_>>();
    keys.iter().filter_map(|(_, place)| items[*place].take()).collect()
}

/// The only sort that is compiled.
fn sort(keys: &mut [(u128, usize)]) {
    keys.sort_unstable();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn items_with_equal_keys_keep_their_order() {
        let words = vec!["three", "one", "four", "two", "five"];
        let sorted = sorted_by_key(words, |word| word.len() as u128);
        assert_eq!(sorted, ["one", "two", "four", "five", "three"]);
    }
}
