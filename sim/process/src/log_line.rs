//! Reads one line that a program has printed: its level, its text and its template.
//!
//! Signatures, rare errors, traces and stories all use this. Programs share no log format, so a line may have no
//! level. Only the level and the metadata fields are ever removed from a line, and so an unknown format loses
//! nothing that tells two failures apart.

mod level;
mod template;

use serde_json::{Map, Value};

use crate::logging::Level;
pub use level::{level_of, names_assertion, names_exception};
pub use template::{MASK, TIMEOUT, first_words, mask};

/// The fields in which structured loggers put a message and its error, in the order in which they are shown.
const TEXT_FIELDS: &str = "msg message @message @m event err error reason cause";

/// The fields that say when and where a line was logged.
const METADATA_FIELDS: &str =
    "ts time timestamp @timestamp caller logger stacktrace host hostname thread thread_name threadName";

/// The words with which sockets and HTTP clients say no more than that a request has timed out.
const TIMEOUT_WORDS: &str = "timeout read write connect connection request response call operation socket client \
    the was has on after while awaiting headers exceeded expired canceled error errno urlopen";

/// Keeps this many characters of a text, and marks it if there were more.
pub fn shortened(text: &str, length: usize) -> String {
    match text.char_indices().nth(length) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

/// See the [module documentation](self).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogLine {
    pub level: Option<Level>,
    /// The line without its level. JSON is converted to plain text.
    pub text: String,
}

impl LogLine {
    /// Reads a line [without colours](without_colours).
    pub fn read(line: &str) -> Self {
        let line = line.trim();
        let (level, label) = level::find(line).unzip();
        let text = match serde_json::from_str(line) {
            Ok(fields) => text_of_fields(fields),
            Err(_) => {
                let label = label.unwrap_or_default();
                format!("{} {}", &line[..label.start], &line[label.end..]).trim().to_owned()
            }
        };
        Self { level, text }
    }

    /// Returns the part of the text that is the same each time the line is logged.
    pub fn template(&self) -> String {
        mask(&self.text)
    }
}

/// Returns the [template](LogLine::template) of a line or of an error.
pub fn template_of(line: &str) -> String {
    LogLine::read(line).template()
}

/// Returns the part of a client's error that does not depend on the request. That of a plain timeout is [`TIMEOUT`].
pub fn root_cause(error: &str) -> String {
    let (first_line, further_lines) = error.split_once('\n').unwrap_or((error, ""));
    // By convention, each caller wraps an error as `context: cause`, so the root cause comes last.
    let mut causes = first_line.trim_end_matches('\r').rmatch_indices(": ").map(|(at, _)| at + ": ".len());
    let cause_from =
        |start: Option<usize>| first_line.trim_end_matches('\r')[start.unwrap_or(0)..].to_owned();
    let last = causes.next();
    if further_lines.trim().is_empty() && is_plain_timeout(&cause_from(last)) {
        return TIMEOUT.to_owned();
    }
    // A key or a number alone says nothing, but the type of its exception does.
    let has_word = |start: &usize| mask(&cause_from(Some(*start))).contains(char::is_alphabetic);
    let root = cause_from(last.into_iter().chain(causes).find(has_word));
    format!("{root}\n{further_lines}").trim_end().to_owned()
}

/// Tells `read timeout` from `timeout waiting for a lock`, with which a server says what is wrong.
fn is_plain_timeout(cause: &str) -> bool {
    let template = mask(cause);
    let mut words = template.split(|it: char| !it.is_alphabetic()).filter(|word| !word.is_empty());
    words.clone().any(|word| word.eq_ignore_ascii_case(TIMEOUT))
        && words.all(|word| is_listed(TIMEOUT_WORDS, word))
}

fn text_of_fields(mut fields: Map<String, Value>) -> String {
    for name in METADATA_FIELDS.split(' ').chain(level::FIELDS) {
        fields.remove(name);
    }
    // A feature of serde_json would otherwise decide the order.
    fields.sort_keys();
    let texts = TEXT_FIELDS.split(' ').filter_map(|name| fields.get(name).cloned());
    let mut text = Vec::from_iter(texts.map(text_of_value)).join(": ");
    fields.retain(|name, _| !is_listed(TEXT_FIELDS, name));
    text.extend(fields.into_iter().map(|(name, value)| format!(" {name}={}", text_of_value(value))));
    text.trim().to_owned()
}

fn text_of_value(value: Value) -> String {
    match value {
        Value::String(text) => text,
        Value::Object(fields) => text_of_fields(fields),
        other => other.to_string(),
    }
}

/// Whether a list with spaces between its words has this one, in any case.
fn is_listed(list: &str, word: &str) -> bool {
    list.split(' ').any(|listed| listed.eq_ignore_ascii_case(word))
}

/// Removes the sequences that control a terminal. Many servers print them even into a pipe.
pub fn without_colours(text: &str) -> String {
    let mut parts = text.split("\x1b[");
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let command = part.trim_start_matches(|it: char| it.is_ascii_digit() || it == ';');
        plain += command.strip_prefix(|it: char| it.is_ascii_alphabetic()).unwrap_or(part);
    }
    plain
}

#[cfg(test)]
mod tests;
