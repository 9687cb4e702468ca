//! Finds the level of a service's log line. Services share no format, so no verdict depends on it.

use crate::logging::Level;

/// The level follows at most a date, a thread and a module.
const SEARCHED_WORDS: usize = 20;
const NAMES: [(Level, &[&str]); 4] = [
    (Level::Debug, &["debug", "dbg", "trace", "trc"]),
    (Level::Info, &["info", "inf", "notice", "note"]),
    (Level::Warn, &["warn", "warning", "wrn"]),
    (Level::Error, &["error", "err", "fatal", "ftl", "severe", "crit", "critical", "emer", "panic"]),
];

fn named(word: &str) -> Option<Level> {
    match word.as_bytes() {
        // glog appends the month and the day.
        [b'I'] | [b'I', b'0' | b'1', _, _, _] => Some(Level::Info),
        [b'W'] | [b'W', b'0' | b'1', _, _, _] => Some(Level::Warn),
        [b'E' | b'F'] | [b'E' | b'F', b'0' | b'1', _, _, _] => Some(Level::Error),
        _ => NAMES
            .iter()
            .find(|(_, names)| names.iter().any(|name| word.eq_ignore_ascii_case(name)))
            .map(|(level, _)| *level),
    }
}

/// Returns the first level that a line names, and the text after it.
pub fn level_of(line: &str) -> Option<(Level, &str)> {
    let words = line.split(|letter: char| !letter.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    words.take(SEARCHED_WORDS).find_map(|word| {
        let end = word.as_ptr().addr() - line.as_ptr().addr() + word.len();
        let rest = &line[end..];
        // A single letter is often a name, unless it is a field such as "s":"W" or [W].
        let is_clear = 1 < word.len() || rest.starts_with(['"', ']', '>']);
        Some((named(word).filter(|_| is_clear)?, rest))
    })
}
