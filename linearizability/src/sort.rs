//! Two sorting routines that are compiled only once. The sorts in `std` are monomorphized for every
//! type and closure, which slows down the first build.

use std::cmp::Ordering;

/// Sorts by a number. Items with equal numbers keep their order.
pub(crate) fn by_number<T>(items: &mut [T], number: impl Fn(&T) -> u64) {
    let mut numbered = Vec::with_capacity(items.len());
    for (place, item) in items.iter().enumerate() {
        numbered.push((number(item), place));
    }
    rearrange(places_by_number(numbered), &mut |one, other| items.swap(one, other));
}

/// Sorts numbers, and removes those that are repeated.
pub(crate) fn distinct(numbers: &mut Vec<u32>) {
    numbers.sort_unstable();
    numbers.dedup();
}

/// Sorts items that are no numbers. Equal items keep their order.
pub(crate) fn by_comparing<T: Ord>(items: &mut [T]) {
    let places = places_by_comparing(items.len(), &|one, other| items[one].cmp(&items[other]));
    rearrange(places, &mut |one, other| items.swap(one, other));
}

fn places_by_number(mut numbered: Vec<(u64, usize)>) -> Vec<usize> {
    numbered.sort_unstable();
    numbered.into_iter().map(|(_, place)| place).collect()
}

/// The places of items, in the order of the items.
pub(crate) fn places_by_comparing(count: usize, compare: &dyn Fn(usize, usize) -> Ordering) -> Vec<usize> {
    let mut places: Vec<_> = (0..count).collect();
    places.sort_unstable_by(|&one, &other| compare(one, other).then(one.cmp(&other)));
    places
}

/// Moves the item at `sources[n]` to the place n, by following each cycle of the permutation.
fn rearrange(mut sources: Vec<usize>, swap: &mut dyn FnMut(usize, usize)) {
    for first in 0..sources.len() {
        let mut place = first;
        loop {
            // A place that has its item is its own source.
            let source = std::mem::replace(&mut sources[place], place);
            if source == first {
                break;
            }
            swap(place, source);
            place = source;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_sorts_agree_with_that_of_std() {
        for length in 0..200 {
            let items: Vec<_> = (0..length).map(|place| ((place * place * 7 + length) % 23, place)).collect();
            let mut expected = items.clone();
            expected.sort_unstable();
            let mut numbered = items.clone();
            by_number(&mut numbered, |&(number, _)| number);
            assert_eq!(numbered, expected);
            let mut compared = items;
            by_comparing(&mut compared);
            assert_eq!(compared, expected);
        }
    }
}
