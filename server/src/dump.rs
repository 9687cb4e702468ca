//! The dump format: all keys and values as text, one JSON object per line.
//!
//! A dump starts with the number of keys and ends with a checksum, so an incomplete or corrupted
//! dump cannot be restored by accident.

use std::{
    io::{self, BufRead, Read},
    mem,
};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use wavetank_store::{Kv, tag};

/// A line of a dump: the version of the format, a value, or the sum of the values' tags.
#[derive(Debug, Serialize, Deserialize)]
#[serde(untagged)]
enum Line {
    Head { wavetank_kv_dump: u64, keys: u64 },
    Value { key: String, value: String },
    End { checksum: String },
}

/// The only version of the format.
const VERSION: u64 = 1;

/// The lines of a dump. They are made piece by piece, as they are needed.
#[derive(Debug)]
pub(crate) struct Lines {
    store: Kv,
    /// What the next piece begins with.
    head: Vec<u8>,
    /// The last key that was written.
    last: Option<String>,
    checksum: u128,
    is_complete: bool,
}

/// The approximate length of a piece, in bytes.
const PIECE: usize = 1 << 16;

impl Lines {
    pub(crate) fn new(store: Kv) -> Self {
        let head = encode(&Line::Head { wavetank_kv_dump: VERSION, keys: store.keys() as u64 });
        Self { store, head, last: None, checksum: 0, is_complete: false }
    }
}

fn encode(line: &Line) -> Vec<u8> {
    (serde_json::to_string(line).expect("texts and numbers are JSON") + "\n").into_bytes()
}

impl Iterator for Lines {
    type Item = Bytes;

    fn next(&mut self) -> Option<Bytes> {
        if self.is_complete {
            return None;
        }
        let (mut piece, before) = (mem::take(&mut self.head), self.last.take());
        for (key, value) in self.store.values_after(before.as_deref()) {
            self.checksum = self.checksum.wrapping_add(tag(key, value));
            piece.extend(encode(&Line::Value { key: key.to_owned(), value: value.to_owned() }));
            if PIECE <= piece.len() {
                self.last = Some(key.to_owned());
                return Some(piece.into());
            }
        }
        self.is_complete = true;
        piece.extend(encode(&Line::End { checksum: format!("{:032x}", self.checksum) }));
        Some(piece.into())
    }
}

/// Whether a file is empty, or begins as a dump does. It may be damaged after that.
///
/// # Errors
/// When the file cannot be read.
pub(crate) fn is_dump_or_empty(file: impl Read) -> io::Result<bool> {
    let mut beginning = Vec::new();
    file.take(PIECE as u64).read_to_end(&mut beginning)?;
    let first = serde_json::Deserializer::from_slice(&beginning).into_iter::<Line>().next();
    Ok(matches!(first, None | Some(Ok(Line::Head { .. }))))
}

/// Reads a dump.
///
/// # Errors
/// When this is no dump, or when the dump is incomplete or damaged. The error names the line.
pub(crate) fn read(name: &str, dump: impl BufRead) -> io::Result<Vec<(String, String)>> {
    let mut values = Vec::new();
    read_each(name, dump, |key, value| values.push((key, value)))?;
    Ok(values)
}

/// Like [`read`], but keeps nothing in memory.
pub(crate) fn read_each(
    name: &str,
    dump: impl BufRead,
    mut take: impl FnMut(String, String),
) -> io::Result<()> {
    let (mut expected, mut checksum, mut count) = (None, 0_u128, 0);
    for (line, number) in dump.lines().zip(1..) {
        let wrong = |what: &str| io::Error::other(format!("{name}:{number}: {what}"));
        let line = line.map_err(|error| wrong(&error.to_string()))?;
        let line = serde_json::from_str::<Line>(&line);
        match (line, expected) {
            (Ok(Line::Head { wavetank_kv_dump: VERSION, keys }), None) => expected = Some(keys),
            (Ok(Line::Head { wavetank_kv_dump, .. }), None) => {
                let what =
                    format!("unsupported dump version {wavetank_kv_dump} (expected version {VERSION})");
                return Err(wrong(&what));
            }
            (_, None) => {
                return Err(wrong("not a wavetank-kv dump: the header with the key count is missing"));
            }
            (Ok(Line::Value { key, value }), Some(_)) => {
                checksum = checksum.wrapping_add(tag(&key, &value));
                count += 1;
                take(key, value);
            }
            (Ok(Line::End { checksum: whole }), Some(keys)) => {
                let is_whole = keys == count && whole == format!("{checksum:032x}");
                return if is_whole {
                    Ok(())
                } else {
                    Err(wrong("the dump is damaged: use a different one"))
                };
            }
            (Ok(Line::Head { .. }), Some(_)) => return Err(wrong("unexpected start of a second dump")),
            (Err(_), Some(_)) => return Err(wrong("this line is damaged")),
        }
    }
    Err(io::Error::other(format!("{name}: the dump is truncated: use a different one")))
}
