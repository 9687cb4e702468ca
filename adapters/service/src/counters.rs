//! Gives static names to the counters that a service defines.

use std::{
    collections::BTreeSet,
    sync::{Mutex, PoisonError},
};

/// Returns an equal string that is never freed. Each is allocated only once.
pub(crate) fn interned(name: &str) -> &'static str {
    static NAMES: Mutex<BTreeSet<&str>> = Mutex::new(BTreeSet::new());
    let mut names = NAMES.lock().unwrap_or_else(PoisonError::into_inner);
    if !names.contains(name) {
        names.insert(name.to_owned().leak());
    }
    names.get(name).expect("it was inserted")
}
