//! Finds the level of a line. This runs for every line of a service, so it does not parse JSON.

use std::ops::Range;

use crate::logging::Level;

/// The fields in which structured loggers put the level.
pub(super) const FIELDS: [&str; 9] =
    ["level", "@level", "lvl", "severity", "levelname", "log.level", "LogLevel", "@l", "s"];

/// The level follows at most a date, a thread and a module.
const SEARCHED_WORDS: usize = 20;

const NAMES: [(Level, &[&str]); 5] = [
    (Level::Debug, &["debug", "debu", "dbg", "trace", "trac", "trc"]),
    (Level::Info, &["info", "inf", "information", "notice", "i"]),
    (Level::Warn, &["warn", "warning", "wrn", "w"]),
    (Level::Error, &["error", "erro", "eror", "err", "severe", "crit", "critical", "e"]),
    (Level::Error, &["fatal", "fata", "ftl", "emer", "emerg", "panic", "pani", "dpanic", "f"]),
];

/// With one of these groups of words, in lower case, a line says why a program aborts.
const ASSERTION_WORDS: [&[&str]; 3] = [&["assert", "fail"], &["check failed"], &["what():"]];

/// Returns the level that a line names.
pub fn level_of(line: &str) -> Option<Level> {
    find(line).map(|(level, _)| level)
}

/// Whether a line begins with the type of an exception, as in `java.io.IOException: closed`.
pub fn names_exception(line: &str) -> bool {
    let name = line.trim_start().split([':', ' ']).next().unwrap_or_default();
    name.ends_with("Error") || name.ends_with("Exception")
}

/// Whether a line reports a failed assertion, or an uncaught exception of C++.
pub fn names_assertion(line: &str) -> bool {
    let line = line.to_lowercase();
    ASSERTION_WORDS.iter().any(|words| words.iter().all(|word| line.contains(word)))
}

/// Also returns the bytes that do nothing but name the level.
pub(super) fn find(line: &str) -> Option<(Level, Range<usize>)> {
    if let Some(level) = line.strip_prefix('{').and_then(in_json) {
        return Some((level, 0..0));
    }
    let mut mentioned = names_exception(line).then_some(Level::Error);
    let words = line.split(|it: char| !it.is_alphanumeric() && it != '_').filter(|word| !word.is_empty());
    for word in words.take(SEARCHED_WORDS) {
        let start = word.as_ptr().addr() - line.as_ptr().addr();
        let before = &line[..start];
        let after = &line[start + word.len()..];
        let Some(level) = named(word).or_else(|| of_glog(word, after)) else { continue };
        if let Some(label) = label(before, word, after) {
            return Some((level, label));
        }
        // A sentence that mentions an error is likely to report one. One that mentions "info" may do so too.
        if level <= Level::Warn && 1 < word.len() && !after.starts_with(['=', '"']) {
            mentioned.get_or_insert(level);
        }
    }
    mentioned.map(|level| (level, 0..0))
}

fn named(word: &str) -> Option<Level> {
    let has_word = |names: &[&str]| names.iter().any(|name| word.eq_ignore_ascii_case(name));
    NAMES.iter().find(|(_, names)| has_word(names)).map(|(level, _)| *level)
}

/// glog writes a letter and the date, and then the time: `E0102 15:04:05` or `E20260102 15:04:05`.
fn of_glog(word: &str, after: &str) -> Option<Level> {
    let (letter, date) = word.split_at_checked(1)?;
    let is_date = matches!(date.len(), 4 | 6 | 8) && date.bytes().all(|byte| byte.is_ascii_digit());
    let has_time = matches!(after.as_bytes(), [b' ', _, _, b':', ..]);
    (is_date && has_time).then(|| named(letter))?
}

fn in_json(fields: &str) -> Option<Level> {
    fields.match_indices("\":").find_map(|(end, separator)| {
        fields[..end].rsplit('"').next().filter(|name| FIELDS.contains(name))?;
        let value = fields[end + separator.len()..].trim_start_matches([' ', '"']);
        match value.split(|it: char| !it.is_alphanumeric()).next()? {
            // These are the numbers of pino and Bunyan.
            "10" | "20" => Some(Level::Debug),
            "30" => Some(Level::Info),
            "40" => Some(Level::Warn),
            "50" | "60" => Some(Level::Error),
            name => named(name),
        }
    })
}

/// Returns the position of a level's name with its punctuation, unless that name is just a word of the message.
fn label(before: &str, word: &str, after: &str) -> Option<Range<usize>> {
    let key = before.trim_end_matches('"').strip_suffix('=').and_then(|it| it.rsplit(' ').next());
    let is_field = key.is_some_and(|key| FIELDS.contains(&key));
    let is_enclosed = before.trim_end_matches(' ').ends_with(['[', '<', '|', '\t'])
        && after.trim_start_matches(' ').starts_with([']', '>', '|', '\t']);
    let is_capitals = !word.contains(char::is_lowercase);
    let is_first = !before.contains(char::is_lowercase) && after.starts_with([':', ' ', '\t']);
    let is_label = match word.len() {
        // A single letter is often a name.
        1 => is_capitals && (is_enclosed || after.starts_with(" |")),
        _ => is_field || is_enclosed || is_capitals || is_first,
    };
    let start = match is_field {
        true => before.rfind(' ').unwrap_or(0),
        false => before.trim_end_matches(['[', '<', ' ']).len(),
    };
    let punctuation = after.len() - after.trim_start_matches([']', '>', '"', ':', ' ']).len();
    is_label.then_some(start..before.len() + word.len() + punctuation)
}
