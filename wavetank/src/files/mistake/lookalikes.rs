//! Finds typographic punctuation, which word processors and chat programs substitute for the ASCII
//! characters of a file. It looks almost right, so the error has to name it.

use super::{Place, brackets};

/// Each group of characters, what they are called, and the ASCII character that they replace.
const LOOKALIKES: [(&str, &str, char); 7] = [
    ("“”„‟«»＂", "a curly quote", '"'),
    ("‘’‚", "a curly single quote", '"'),
    ("–—−", "a dash", '-'),
    ("，", "a full-width comma", ','),
    ("：", "a full-width colon", ':'),
    ("（", "a full-width bracket", '('),
    ("）", "a full-width bracket", ')'),
];

/// Returns the first such character outside strings and comments, and a label for it.
pub(super) fn in_code(source: &str) -> Option<(Place, String)> {
    // If a string is never closed, a curly quote inside one of the strings was meant to close it.
    let has_open_string = brackets::passages(source).last().is_some_and(|at| source[at..].starts_with('"'));
    let closing_quote = source.find(['”', '“']).filter(|_| has_open_string);
    let mut candidates = closing_quote.into_iter().chain(brackets::passages(source));
    candidates.find_map(|start| labelled(source, start))
}

fn labelled(source: &str, start: usize) -> Option<(Place, String)> {
    let character = source[start..].chars().next()?;
    let (_, name, plain) = LOOKALIKES.iter().find(|(group, ..)| group.contains(character))?;
    let place = Place { start, end: start + character.len_utf8() };
    Some((place, format!("`{character}` is {name}: replace it with a plain `{plain}`")))
}
