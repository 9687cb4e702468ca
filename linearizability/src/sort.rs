//! A sort that is compiled once. Those of `std` are compiled for each type and each closure, so for
//! each specification anew, which makes the first build longer.

/// Sorts by a number. Items with equal numbers keep their order.
pub(crate) fn by_number<T>(items: &mut Vec<T>, number: impl Fn(&T) -> u64) {
    let places = sorted_places(items.iter().map(number).zip(0..).collect());
    let mut unsorted: Vec<_> = items.drain(..).map(Some).collect();
    items.extend(places.into_iter().filter_map(|place| unsorted[place].take()));
}

fn sorted_places(mut numbered: Vec<(u64, usize)>) -> Vec<usize> {
    numbered.sort_unstable();
    numbered.into_iter().map(|(_, place)| place).collect()
}
