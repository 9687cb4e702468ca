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
    let (text, encoding, has_invalid_bytes) = encoding_rs::UTF_8.decode(&bytes);
    let text = io::with_line_feeds(&text);
    // The reader of logs skips other lines, so it would miss a part in another encoding. UTF-16 has zeros when it is
    // read as UTF-8, and UTF-8 is one line of foreign letters when it is read as UTF-16.
    let unfinished_line = text.rsplit('\n').next().unwrap_or_default();
    let is_mixed = match encoding == encoding_rs::UTF_8 {
        true => text.contains('\0') && is_log(&text),
        false => has_invalid_bytes || !unfinished_line.is_ascii() && is_log(&text),
    };
    if is_mixed {
        return Err(Mistake::with_advice(
            format!("{}: a part of the file is not {} text", path.display(), encoding.name()),
            "it may be cut off, or have parts in different encodings: save all of it as UTF-8",
        ));
    }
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
