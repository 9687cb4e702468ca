//! Maps program names to command lines. The CLI builds a source directory into a cache, but reports
//! and saved files should refer to the directory rather than to the cached executable.

use std::{
    collections::BTreeMap,
    sync::{Mutex, PoisonError},
};

/// Command lines, by the names that stand for them.
static ALIASES: Mutex<BTreeMap<String, String>> = Mutex::new(BTreeMap::new());

/// Registers `line` as the command line that starts the program called `name`.
pub fn start_as(name: &str, line: &str) {
    ALIASES.lock().unwrap_or_else(PoisonError::into_inner).insert(name.to_owned(), line.to_owned());
}

/// Returns the command line that starts the program called `name`.
pub fn command_line(name: &str) -> String {
    let aliases = ALIASES.lock().unwrap_or_else(PoisonError::into_inner);
    aliases.get(name).map_or(name, String::as_str).to_owned()
}
