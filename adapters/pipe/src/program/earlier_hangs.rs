//! Remembers where executables have hung, so that a bug which hangs many seeds costs the whole time limit only once.
//!
//! A later run counts as hung after a part of the limit, but only if its stack has the same functions.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Mutex, PoisonError},
    time::Duration,
};

const LIMIT_DIVISOR: u32 = 10;

/// The names of the functions that stay on a stack, innermost first.
pub type Loop = Vec<String>;

static BY_EXECUTABLE: Mutex<BTreeMap<String, BTreeSet<Loop>>> = Mutex::new(BTreeMap::new());

/// Records a hang that has used the whole limit.
pub fn remember(executable: &str, functions: Loop) {
    let mut all = BY_EXECUTABLE.lock().unwrap_or_else(PoisonError::into_inner);
    all.entry(executable.to_owned()).or_default().insert(functions);
}

/// Returns the loops in which this executable has hung.
pub fn of(executable: &str) -> Vec<Loop> {
    let all = BY_EXECUTABLE.lock().unwrap_or_else(PoisonError::into_inner);
    all.get(executable).into_iter().flatten().cloned().collect()
}

/// How much of the `whole` time limit an input may spend in such a loop.
pub fn limit(whole: Duration) -> Duration {
    whole / LIMIT_DIVISOR
}
