//! Detects characters that are invisible or look like a space.
//!
//! These characters come from text copied from a web page or a chat, and they make an invalid line
//! look correct.

/// The name of such a character.
fn name(character: char) -> Option<&'static str> {
    match character {
        '\u{a0}' | '\u{2007}' | '\u{202f}' => Some("a no-break space"),
        '\u{200b}' | '\u{2060}' | '\u{180e}' => Some("a zero-width space"),
        '\u{feff}' => Some("a byte order mark"),
        '\u{ad}' => Some("a soft hyphen"),
        '\u{200c}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2061}'..='\u{2069}' => {
            Some("an invisible character")
        }
        _ if character.is_whitespace() && !character.is_ascii() => Some("a non-ASCII space"),
        _ => None,
    }
}

/// Describes the first invisible character in a line, for example "column 9 has a no-break space
/// (U+00A0)".
#[doc(hidden)] // Internal.
pub fn invisible_in(line: &str) -> Option<String> {
    line.chars().zip(1..).find_map(|(character, column)| {
        Some(format!("column {column} has {} (U+{:04X})", name(character)?, u32::from(character)))
    })
}

/// A line as its reader may see it: with spaces for these characters, and without them. `None` if
/// it has none.
pub(super) fn as_seen(line: &str) -> Option<[String; 2]> {
    let is_invisible = |character| name(character).is_some();
    (!line.is_ascii() && line.contains(is_invisible))
        .then(|| [" ", ""].map(|seen| line.replace(is_invisible, seen)))
}
