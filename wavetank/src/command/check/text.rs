//! Reads the text of a history.

use std::{fs, path::Path};

use crate::linearizability::formats::{jepsen, json_lines};

use super::super::{files, mistake::Mistake};

/// The most bytes of a history: about two million operations.
const MAX_BYTES: u64 = 1 << 29;

/// Reads a text file. A log of Jepsen may also have messages in another code page.
///
/// # Errors
/// When the file cannot be read, is too large, or is not text.
pub(super) fn read(path: &Path) -> Result<String, Mistake> {
    files::read_text(path, MAX_BYTES).or_else(|mistake| {
        let bytes = bytes_of_log(path).ok_or(mistake)?;
        jepsen::decode(&bytes).map_err(|error| {
            let problem = format!("{}: {error}", path.display());
            Mistake::with_advice(
                problem,
                "the file is not all UTF-8: if it has another code page, save it as UTF-8",
            )
        })
    })
}

/// The bytes of a file, if it can be read a second time and has events of Jepsen.
fn bytes_of_log(path: &Path) -> Option<Vec<u8>> {
    fs::metadata(path).ok().filter(|file| file.is_file() && file.len() <= MAX_BYTES)?;
    let bytes = fs::read(path).ok()?;
    let text = String::from_utf8_lossy(&bytes);
    let is_log = jepsen::is_history(&text) && !json_lines::is_history(&text);
    is_log.then_some(bytes)
}
