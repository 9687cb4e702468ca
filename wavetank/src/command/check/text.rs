//! Reads a history file as text.

use std::path::Path;

use linearizability::formats::{jepsen, json_lines};

use crate::files::{io, text};

use super::super::mistake::Mistake;

/// The most bytes of a history: about two million operations.
const MAX_BYTES: u64 = 1 << 29;

/// Reads a text file. A log of Jepsen may also have messages in another code page.
///
/// # Errors
/// When the file cannot be read, is too large, or is not text.
pub(super) fn read(path: &Path) -> Result<String, Mistake> {
    let unreadable = |source| Mistake::unreadable(path, &source);
    let bytes = io::read_bytes(path, MAX_BYTES).map_err(unreadable)?;
    if str::from_utf8(&bytes).is_ok() || !is_log(&String::from_utf8_lossy(&bytes)) {
        return text::decode(bytes).map_err(unreadable);
    }
    jepsen::decode(&bytes).map_err(|error| {
        let problem = format!("{}: {error}", path.display());
        Mistake::with_advice(
            problem,
            "the file is not valid UTF-8: if it uses a different encoding, convert it to UTF-8",
        )
    })
}

fn is_log(text: &str) -> bool {
    jepsen::is_history(text) && !json_lines::is_history(text)
}
