//! Reads a history file as text.

use std::path::Path;

use linearizability::formats::{jepsen, json_lines};

use crate::files::io;

use super::super::mistake::Mistake;

/// The most bytes of a history: about two million operations.
const MAX_BYTES: u64 = 1 << 29;

/// Reads a file in UTF-8, or in the encoding of its byte order mark. A log of Jepsen may also have messages in another code page.
///
/// # Errors
/// When the file cannot be read, is too large, or is not text.
pub(super) fn read(path: &Path) -> Result<String, Mistake> {
    let unreadable = |source| Mistake::unreadable(path, &source);
    let bytes = io::read_bytes(path, MAX_BYTES).map_err(unreadable)?;
    let (text, _, has_invalid_bytes) = encoding_rs::UTF_8.decode(&bytes);
    let text = io::with_line_feeds(&text);
    if !has_invalid_bytes {
        return Ok(text);
    }
    if !is_log(&text) {
        let valid_lines = text.lines().take_while(|line| !line.contains(char::REPLACEMENT_CHARACTER));
        return Err(unreadable(io::not_utf8(valid_lines.count() + 1)));
    }
    jepsen::check_replacements(&text).map_err(|error| {
        let problem = format!("{}: {error}", path.display());
        Mistake::with_advice(
            problem,
            "the file is not valid UTF-8: if it uses a different encoding, convert it to UTF-8",
        )
    })?;
    Ok(text)
}

fn is_log(text: &str) -> bool {
    jepsen::is_history(text) && !json_lines::is_history(text)
}
