//! Remembers the entries that a truncation has removed, to recognise them in an application's log store.
//!
//! A removed entry may stay on the disk for a while, and a later leader may send it again. In both cases
//! it follows the same entry as before (Log Matching). After any other entry, it is stale.

use serde::{Deserialize, Serialize};
use wavetank_tokio::process::raft_core::EntryId;
use xxhash_rust::xxh3::xxh3_64;

/// The terms of the entries that were removed after an index.
#[derive(Serialize, Deserialize)]
pub(crate) struct Truncation {
    pub(crate) after: u64,
    pub(crate) terms: Vec<u64>,
}

impl Truncation {
    /// Whether `entry` was removed, and followed another entry than `earlier` at that time.
    pub(crate) fn shows_stale(&self, earlier: EntryId, entry: EntryId) -> bool {
        let removed = |id: EntryId| self.terms.get(id.index.0.checked_sub(self.after + 1)? as usize).copied();
        removed(entry) == Some(entry.term.0) && removed(earlier).is_some_and(|term| term != earlier.term.0)
    }

    /// The line has a checksum, because a power loss may tear it.
    pub(crate) fn to_line(&self) -> String {
        let json = serde_json::to_string(self).expect("it has only numbers");
        format!("{} {json}", xxh3_64(json.as_bytes()))
    }

    pub(crate) fn from_line(line: &str) -> Option<Self> {
        let (checksum, json) = line.split_once(' ')?;
        serde_json::from_str(json).ok().filter(|_| checksum.parse() == Ok(xxh3_64(json.as_bytes())))
    }
}
