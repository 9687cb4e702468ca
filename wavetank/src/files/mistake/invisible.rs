//! Locates invisible or space-like characters that prevent a file from being parsed.

use linearizability::formats::invisible_in;

use super::{Place, brackets};

/// RON takes these for white space.
const ACCEPTED: [char; 5] = ['\u{85}', '\u{200e}', '\u{200f}', '\u{2028}', '\u{2029}'];

/// The first such character outside of strings and comments, and what is wrong with it.
pub(super) fn in_code(source: &str) -> Option<(Place, String)> {
    brackets::passages(source).find_map(|start| named_at(source, start))
}

/// The first such character in a value that cannot be read, such as a duration in quotes.
pub(super) fn within(source: &str, value: Place) -> Option<(Place, String)> {
    value.text(source).char_indices().find_map(|(offset, _)| named_at(source, value.start + offset))
}

fn named_at(source: &str, start: usize) -> Option<(Place, String)> {
    let character = source[start..].chars().next()?;
    if character.is_ascii() || ACCEPTED.contains(&character) {
        return None;
    }
    // Most characters have no such name, and their lines may be long.
    invisible_in(&character.to_string())?;
    // The rest of the line is blanked, since a string in it may have such a character too.
    let before = source[..start].chars().rev().take_while(|earlier| *earlier != '\n').count();
    let named = invisible_in(&format!("{}{character}", " ".repeat(before)))?;
    let place = Place { start, end: start + character.len_utf8() };
    Some((place, format!("{named}: remove it or replace it with a regular space")))
}
