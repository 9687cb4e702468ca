//! Remembers where executables have hung, so that a bug which hangs many seeds costs the whole time limit only once.
//!
//! A later run ends after a part of the limit, but only if its stack has the same functions. That proves nothing,
//! since the function may be slow for this seed, and endless for the other. So only the seeds of a search [use
//! it](with_shortcut), and the search [learns of it](take_early_end). Replays and the shrinker have the whole limit.

use std::{
    cell::Cell,
    collections::{BTreeMap, BTreeSet},
    sync::{Mutex, PoisonError},
    time::Duration,
};

const LIMIT_DIVISOR: u32 = 10;

/// The names of the functions that stay on a stack, innermost first.
pub type Loop = Vec<String>;

static BY_EXECUTABLE: Mutex<BTreeMap<String, BTreeSet<Loop>>> = Mutex::new(BTreeMap::new());

thread_local! {
    static HAS_SHORTCUT: Cell<bool> = const { Cell::new(false) };
    static HAS_ENDED_EARLY: Cell<bool> = const { Cell::new(false) };
}

/// Records a hang that has used the whole limit.
pub fn remember(executable: &str, functions: Loop) {
    let mut all = BY_EXECUTABLE.lock().unwrap_or_else(PoisonError::into_inner);
    all.entry(executable.to_owned()).or_default().insert(functions);
}

/// Lets the runs within `run` end early.
pub fn with_shortcut<T>(run: impl FnOnce() -> T) -> T {
    let before = HAS_SHORTCUT.replace(true);
    let result = run();
    HAS_SHORTCUT.set(before);
    result
}

/// Records that the run on this thread has not had the whole limit.
pub fn note_early_end() {
    HAS_ENDED_EARLY.set(true);
}

/// Whether a run on this thread has ended early since the last call.
pub fn take_early_end() -> bool {
    HAS_ENDED_EARLY.take()
}

/// Returns the loops in which a run of this executable may end early.
pub fn of(executable: &str) -> Vec<Loop> {
    if !HAS_SHORTCUT.get() {
        return Vec::new();
    }
    let all = BY_EXECUTABLE.lock().unwrap_or_else(PoisonError::into_inner);
    all.get(executable).into_iter().flatten().cloned().collect()
}

/// How much of the `whole` time limit an input may spend in such a loop.
pub fn limit(whole: Duration) -> Duration {
    whole / LIMIT_DIVISOR
}
