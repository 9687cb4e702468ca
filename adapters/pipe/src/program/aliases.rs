//! Programs whose name is not their command line. The command builds a folder somewhere in a cache,
//! and reports and files should name the folder.

use std::{
    collections::BTreeMap,
    sync::{Mutex, PoisonError},
};

/// Command lines, by the names that stand for them.
static ALIASES: Mutex<BTreeMap<String, String>> = Mutex::new(BTreeMap::new());

/// From now on, the program of this name is started with this command line.
pub fn start_as(name: &str, line: &str) {
    ALIASES.lock().unwrap_or_else(PoisonError::into_inner).insert(name.to_owned(), line.to_owned());
}

/// The command line that starts the program of this name.
pub fn command_line(name: &str) -> String {
    let aliases = ALIASES.lock().unwrap_or_else(PoisonError::into_inner);
    aliases.get(name).map_or(name, String::as_str).to_owned()
}
