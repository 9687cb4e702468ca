//! Escapes strings for display in a terminal. Keys, values and names are untrusted input: they may
//! contain escape codes, or a line break followed by a forged line of output.

use std::{
    borrow::Cow,
    fmt::{Debug, Write as _},
};

/// Escapes the control characters in `text` using Rust notation, such as `\n` and `\u{1b}`. The
/// result is always a single line.
pub fn printable(text: &str) -> Cow<'_, str> {
    if !text.contains(is_obeyed) {
        return Cow::Borrowed(text);
    }
    let mut shown = String::with_capacity(text.len());
    for character in text.chars() {
        match is_obeyed(character) {
            true => write!(shown, "{}", character.escape_default()).expect("a string takes everything"),
            false => shown.push(character),
        }
    }
    Cow::Owned(shown)
}

/// Returns `true` if a terminal might interpret this character instead of displaying it. This
/// includes all control characters except tab, and characters that break lines or change the text
/// direction.
pub fn is_obeyed(character: char) -> bool {
    character != '\t' && character.is_control()
        || matches!(character, '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Returns `true` for a character outside ASCII that has no shape of its own, such as a no-break space.
pub(crate) fn is_invisible(character: char) -> bool {
    !character.is_ascii() && 1 < character.escape_debug().len()
}

/// Escapes the invisible characters in `text`, such as `\u{a0}`.
pub fn revealed(text: &str) -> String {
    let reveal = |character: char| match is_invisible(character) {
        true => character.escape_unicode().to_string(),
        false => character.to_string(),
    };
    text.chars().map(reveal).collect()
}

/// Formats a value as plain words, based on its `Debug` output. For example, `Enqueue("q", 5)`
/// becomes `enqueue q, 5`.
pub fn words(value: &impl Debug) -> String {
    words_of_debug(&format!("{value:?}"))
}

fn words_of_debug(shown: &str) -> String {
    let (mut rest, mut words) = (shown, String::new());
    // Whether each open bracket is shown.
    let mut brackets = Vec::new();
    while let Some(first) = rest.chars().next() {
        let is_in_name = |character: char| character.is_alphanumeric() || character == '_';
        let end = match first {
            '"' | '\'' => end_of_text(rest),
            _ if is_in_name(first) => rest.find(|character| !is_in_name(character)).unwrap_or(rest.len()),
            _ => first.len_utf8(),
        };
        let (part, behind) = rest.split_at(end);
        match first {
            '"' | '\'' => words.push_str(&without_quotes(part)),
            '(' | '[' | '{' => {
                // Brackets behind a name hold its fields. All others are those of a collection.
                let before = &shown[..shown.len() - rest.len()];
                let is_shown = first == '[' || !before.trim_end().ends_with(is_in_name);
                brackets.push(is_shown);
                let behind_name = if words.ends_with(' ') { "" } else { " " };
                words.push_str(if is_shown { part } else { behind_name });
            }
            ')' | ']' | '}' if brackets.pop() == Some(false) => words.truncate(words.trim_end().len()),
            _ if first.is_uppercase() => {
                for (place, letter) in part.char_indices() {
                    words.push_str(if 0 < place && letter.is_uppercase() { " " } else { "" });
                    words.extend(letter.to_lowercase());
                }
            }
            ' ' if words.ends_with(' ') => (),
            _ => words.push_str(part),
        }
        rest = behind;
    }
    words
}

/// A quoted text, without its quotes if it cannot be taken for something else.
fn without_quotes(quoted: &str) -> Cow<'_, str> {
    let text = quoted.strip_prefix('"').and_then(|text| text.strip_suffix('"')).unwrap_or_default();
    let is_plain = |text: &str| {
        !text.is_empty() && text.chars().all(|letter| letter.is_alphanumeric() || "_-.:/".contains(letter))
    };
    match text.strip_prefix("\\\"").and_then(|inner| inner.strip_suffix("\\\"")) {
        _ if is_plain(text) => Cow::Borrowed(text),
        // The text has quotes of its own.
        Some(inner) if is_plain(inner) => Cow::Owned(format!("\"{inner}\"")),
        _ => Cow::Borrowed(quoted),
    }
}

/// The length of the quoted text with which `shown` begins.
fn end_of_text(shown: &str) -> usize {
    let mut is_escaped = false;
    let end = shown[1..].find(|character| {
        let ends = shown.starts_with(character) && !is_escaped;
        is_escaped = character == '\\' && !is_escaped;
        ends
    });
    end.map_or(shown.len(), |end| end + 2)
}

/// Shortens `text` to at most `most` characters by removing the middle. Both ends are kept, because
/// two strings may differ at either end.
pub fn shorten(text: &str, most: usize) -> String {
    let all = text.chars().count();
    if all <= most {
        return text.to_owned();
    }
    let end = most / 4;
    let begin = text.chars().take(most - 1 - end);
    begin.chain(['…']).chain(text.chars().skip(all - end)).collect()
}

/// The most names in a list, and the most characters of each.
const MAX_NAMES: usize = 16;
const MAX_NAME_CHARACTERS: usize = 80;

/// Formats a list of names on one line, shortening long lists and long names.
pub fn list(names: &[String]) -> String {
    let mut shown: Vec<_> =
        names.iter().take(MAX_NAMES).map(|name| shorten(name, MAX_NAME_CHARACTERS)).collect();
    if MAX_NAMES < names.len() {
        shown.push(format!("and {} more", names.len() - MAX_NAMES));
    }
    shown.join(", ")
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn control_characters_are_escaped() {
        for (text, shown) in [
            ("plain é\t→ ∅", "plain é\t→ ∅"),
            ("a\nb\r", "a\\nb\\r"),
            ("\u{1b}[2Jx", "\\u{1b}[2Jx"),
            ("\u{9b}31m\u{202e}", "\\u{9b}31m\\u{202e}"),
        ] {
            assert_eq!(printable(text), shown);
        }
    }

    #[test]
    fn values_are_shown_in_words() {
        #[derive(Debug)]
        #[expect(dead_code, reason = "they are shown")]
        enum Value {
            CompareAndSet { key: &'static str, value: Option<u8> },
            Elements(BTreeSet<&'static str>),
            Pair((u8, u8), Vec<u8>),
            Empty,
        }
        for (value, shown) in [
            (Value::CompareAndSet { key: "x", value: Some(1) }, "compare and set key: x, value: some 1"),
            (Value::Elements(BTreeSet::from(["1", "a \"b\"", ""])), r#"elements {"", 1, "a \"b\""}"#),
            (Value::Elements(BTreeSet::new()), "elements {}"),
            (Value::Pair((1, 2), vec![3]), "pair (1, 2), [3]"),
            (Value::Empty, "empty"),
        ] {
            assert_eq!(words(&value), shown);
        }
        assert_eq!([words(&"x"), words(&"a b"), words(&"\"a\"")], ["x", "\"a b\"", "\"a\""]);
        assert_eq!([words(&'A'), words(&'"')], ["'A'", "'\"'"]);
    }

    #[test]
    fn long_texts_keep_their_beginning_and_their_end() {
        assert_eq!([shorten("abcdefgh", 8), shorten("abcdefghi", 8)], ["abcdefgh", "abcde…hi"]);
        let names: Vec<_> = (0..18).map(|number| number.to_string()).collect();
        assert_eq!(list(&names), "0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, and 2 more");
    }
}
