//! Joins the pieces in which programs write into lines.

/// A longer line is split.
pub const MAX_LINE_BYTES: usize = 1 << 26;

/// The unfinished line of one stream or file.
#[derive(Debug, Default)]
pub struct Lines(Vec<u8>);

impl Lines {
    /// Returns the bytes after the last complete line.
    pub fn unfinished(&self) -> &[u8] {
        &self.0
    }

    /// Returns the lines that these bytes complete.
    pub fn complete(&mut self, bytes: &[u8]) -> String {
        let unfinished = bytes.iter().rev().position(|byte| *byte == b'\n');
        self.0.extend_from_slice(bytes);
        let end = match unfinished {
            Some(length) => self.0.len() - length,
            None if MAX_LINE_BYTES < self.0.len() => self.0.len(),
            None => return String::new(),
        };
        String::from_utf8_lossy(self.0.drain(..end).as_slice()).into_owned()
    }
}
