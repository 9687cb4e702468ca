//! Recognizes Jepsen events written as plain text, such as `0 :invoke :read nil`.

use std::str::{SplitAsciiWhitespace, SplitWhitespace};

/// The words of a line. Each line of a log is split several times, and that is faster for ASCII.
#[derive(Clone)]
pub(super) enum Words<'a> {
    Ascii(SplitAsciiWhitespace<'a>),
    Unicode(SplitWhitespace<'a>),
}

impl<'a> Words<'a> {
    pub(super) fn of(line: &'a str) -> Self {
        if line.is_ascii() {
            Self::Ascii(line.split_ascii_whitespace())
        } else {
            Self::Unicode(line.split_whitespace())
        }
    }
}

impl<'a> Iterator for Words<'a> {
    type Item = &'a str;

    fn next(&mut self) -> Option<&'a str> {
        match self {
            Self::Ascii(words) => words.next(),
            Self::Unicode(words) => words.next(),
        }
    }
}

/// The part of a line from the first event on.
pub(super) fn event_in(line: &str) -> Option<&str> {
    let mut words = Words::of(line).peekable();
    let mut process = words.next()?;
    while let Some(kind) = words.next() {
        if looks_like_event(process, kind, words.peek().copied().unwrap_or_default()) {
            return line.get(process.as_ptr().addr() - line.as_ptr().addr()..);
        }
        process = kind;
    }
    None
}

/// The types of events, in words.
pub(super) const KINDS: [&str; 4] = [":invoke", ":ok", ":fail", ":info"];

/// Whether these three words begin an event. Two correct ones are enough, so that a misspelt event
/// is reported and not skipped.
fn looks_like_event(process: &str, kind: &str, function: &str) -> bool {
    // Most words of a log end here.
    if !kind.as_bytes().contains(&b':') {
        return false;
    }
    let is_number = process.bytes().all(|byte| byte.is_ascii_digit());
    let is_kind = KINDS.iter().any(|known| kind.ends_with(known));
    let is_function = function.starts_with(':') && (is_kind || kind.starts_with(':'));
    // In a map, the name `:type` comes before the type.
    let is_map = process.ends_with(":type");
    !is_map && 2 <= [is_number, is_kind, is_function].into_iter().filter(|fits| *fits).count()
}
