//! Finds the commands in the `Debug` text of a message, which is the only way to reach a field of an unknown type.
//!
//! Traces, `diff` and the cost profile use this. No check does.

use crate::message::MIN_COMMAND_BYTES;

/// Replaces each command by its rendering. `Vec<u8>` prints a command as a list, and `Bytes` as a byte string.
pub(super) fn in_words(text: &str, command: &dyn Fn(&[u8]) -> Option<String>) -> String {
    let mut shown = String::new();
    let mut rest = text;
    while let Some(letter) = rest.chars().next() {
        let bytes =
            list(rest).or_else(|| byte_string(rest)).filter(|(bytes, _)| MIN_COMMAND_BYTES <= bytes.len());
        if let Some((words, after)) = bytes.and_then(|(bytes, after)| Some((command(&bytes)?, after))) {
            shown += &format!("{words:?}");
            rest = after;
        } else {
            shown.push(letter);
            rest = &rest[letter.len_utf8()..];
        }
    }
    shown
}

/// Parses a list such as `[1, 2]`, and returns it with the remaining text.
fn list(text: &str) -> Option<(Vec<u8>, &str)> {
    let inside = text.strip_prefix('[')?;
    let (numbers, end) = inside.split_at(inside.find(['[', ']'])?);
    let bytes = numbers.split(", ").map(|number| number.parse().ok()).collect::<Option<_>>()?;
    Some((bytes, end.strip_prefix(']')?))
}

/// Parses a byte string such as `b"\x01a"`, and returns it with the remaining text.
fn byte_string(text: &str) -> Option<(Vec<u8>, &str)> {
    let mut letters = text.strip_prefix("b\"")?.chars();
    let mut bytes = Vec::new();
    loop {
        let byte = match letters.next()? {
            '"' => return Some((bytes, letters.as_str())),
            '\\' => match letters.next()? {
                '0' => 0,
                'n' => b'\n',
                'r' => b'\r',
                't' => b'\t',
                'x' => u8::from_str_radix(&String::from_iter(letters.by_ref().take(2)), 16).ok()?,
                other => u8::try_from(other).ok()?,
            },
            plain => u8::try_from(plain).ok()?,
        };
        bytes.push(byte);
    }
}
