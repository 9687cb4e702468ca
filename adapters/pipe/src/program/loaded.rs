//! Collects the files of code that programs and services have loaded, so that they can be part of a build.
//!
//! A program is inspected after each run, and a service before each of its processes is killed.

use std::{
    collections::BTreeSet,
    mem,
    path::PathBuf,
    sync::{Mutex, MutexGuard, PoisonError},
};

use super::processes::HostProcess;

/// `None` unless the files are watched.
static LOADED: Mutex<Option<BTreeSet<PathBuf>>> = Mutex::new(None);

fn loaded() -> MutexGuard<'static, Option<BTreeSet<PathBuf>>> {
    LOADED.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Begins or ends the watch.
pub fn watch_loaded_code(is_watched: bool) {
    *loaded() = is_watched.then(BTreeSet::new);
}

/// Adds the files of these processes. Without a watch, the processes are not even looked for.
pub(super) fn note_loaded_code(processes: impl FnOnce() -> Vec<HostProcess>) {
    if loaded().is_some() {
        let files = Vec::from_iter(processes().iter().flat_map(HostProcess::code_files));
        loaded().get_or_insert_default().extend(files);
    }
}

/// Returns the files that were seen since the last call.
pub fn take_loaded_code() -> BTreeSet<PathBuf> {
    loaded().as_mut().map(mem::take).unwrap_or_default()
}
