//! Collects what a process prints, and the text that it writes to files. No call's result depends on this.

use std::{collections::BTreeMap, mem};

use wildmatch::WildMatchPattern;

use super::{Kernel, Remark};
use crate::{disk::Disk, lines::Lines};

/// Only the end of a write is examined, since most are large and binary.
const TAIL_BYTES: usize = 1_000;

#[derive(Debug, Default)]
pub(super) struct Logs {
    patterns: Vec<String>,
    printed: Vec<u8>,
    /// The unfinished line of each log file. A buffer may be flushed in the middle of a line.
    unfinished: BTreeMap<u64, Lines>,
    /// A file, and the end of what was written to it.
    last_text: Option<(u64, Vec<u8>)>,
}

impl Logs {
    pub(super) fn print(&mut self, bytes: &[u8]) {
        self.printed.extend_from_slice(bytes);
        self.last_text = None;
    }

    fn is_log_file(&self, disk: &Disk, file: u64) -> bool {
        let is_listed = |path: String| self.patterns.iter().any(|pattern| matches(pattern, &path));
        // Most services list no log files, and their writes skip the path lookup.
        !self.patterns.is_empty() && path_of(file, disk).is_some_and(is_listed)
    }

    /// Also takes a write that will fail, so that a full disk does not hide what the server says about it.
    pub(super) fn note_write(&mut self, disk: &Disk, file: u64, bytes: &[u8]) -> Option<Remark> {
        let tail = &bytes[bytes.len().saturating_sub(TAIL_BYTES)..];
        if self.is_log_file(disk, file) {
            let is_first = self.unfinished.is_empty();
            let lines = self.unfinished.entry(file).or_default().complete(bytes);
            self.print(lines.as_bytes());
            // If the process dies now, its last words are still shown.
            self.last_text = bytes.last().is_some_and(|last| *last != b'\n').then(|| (file, tail.to_vec()));
            return is_first.then_some(Remark::LogFileWritten);
        }
        if is_text(tail) {
            self.last_text = Some((file, tail.to_vec()));
        }
        None
    }
}

fn path_of(file: u64, disk: &Disk) -> Option<String> {
    Some(String::from_utf8_lossy(&disk.path_of(file)?).into_owned())
}

/// In the pattern, `*` stands for any characters.
fn matches(pattern: &str, path: &str) -> bool {
    // No path contains NUL, which takes the place of `?` as the wildcard for one character.
    WildMatchPattern::<'*', '\0'>::new(pattern).matches(path)
}

fn is_text(bytes: &[u8]) -> bool {
    const ESCAPE: u8 = 0x1b;
    bytes.contains(&b' ')
        && bytes.iter().all(|byte| !byte.is_ascii_control() || byte.is_ascii_whitespace() || *byte == ESCAPE)
}

impl Kernel {
    /// Writes to the files with these patterns also count as printed. A process starts in the root folder.
    pub fn set_log_files(&mut self, patterns: &[String]) {
        let absolute = |path: &String| format!("/{}", path.trim_start_matches("./").trim_start_matches('/'));
        self.logs.patterns = patterns.iter().map(absolute).collect();
    }

    /// Takes what the process has written to its standard output, its standard error and its log files.
    pub fn take_printed(&mut self) -> Vec<u8> {
        mem::take(&mut self.logs.printed)
    }

    /// Takes the path and the end of the last write of text, unless the process has printed since.
    pub fn take_last_text(&mut self) -> Option<(String, String)> {
        let (file, text) = self.logs.last_text.take()?;
        Some((path_of(file, &self.disk)?, String::from_utf8_lossy(&text).into_owned()))
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_star_matches_any_characters() {
        for (pattern, is_match) in [
            ("/d/a.log", true),
            ("/d/*", true),
            ("/*/a*g", true),
            ("/d/a", false),
            ("/d/a.l*log", false),
            ("/*x*", false),
        ] {
            assert_eq!(super::matches(pattern, "/d/a.log"), is_match, "{pattern}");
        }
    }
}
