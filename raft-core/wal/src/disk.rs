//! An asynchronous interface for writing, syncing and reading named files. Each request receives
//! its response later.
//!
//! Every implementation must provide these guarantees:
//!
//! - A successful [`Request::Sync`] makes durable every write to that file that completed before
//!   the sync was submitted. No other data is guaranteed to survive a power loss.
//! - The one exception is after a failed sync of the file. A later sync may then succeed without
//!   persisting the writes that the failed sync should have covered, even though reads still return
//!   them. Those writes must be repeated.
//! - Rewriting a sector with identical bytes preserves its contents, even if the power fails during
//!   the write. Operating systems rely on this too: they write 4 KiB pages, and so rewrite the
//!   durable sectors next to each new one.

use std::{
    cmp::Ordering,
    fmt,
    hash::{Hash, Hasher},
    sync::Arc,
};

use bytes::Bytes;

/// The smallest unit that a disk writes, in bytes. A write never corrupts neighbouring sectors.
pub const SECTOR: u64 = 512;

/// The name of a file. There are no directories.
#[derive(Clone, PartialEq, Eq)]
pub struct FileName(Arc<Name>);

#[derive(PartialEq, Eq)]
struct Name {
    /// The first bytes of the text, padded with zeros. Each request looks up its file, and this number orders
    /// most names without a comparison of strings.
    start: u128,
    text: Box<str>,
}

impl From<&str> for FileName {
    fn from(name: &str) -> Self {
        let mut start = [0; size_of::<u128>()];
        let len = name.len().min(start.len());
        start[..len].copy_from_slice(&name.as_bytes()[..len]);
        Self(Arc::new(Name { start: u128::from_be_bytes(start), text: name.into() }))
    }
}

impl FileName {
    /// Returns the name as a string slice.
    #[inline]
    pub fn as_str(&self) -> &str {
        &self.0.text
    }
}

/// Names have the order of their strings.
impl Ord for FileName {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        let (one, other) = (&*self.0, &*other.0);
        one.start.cmp(&other.start).then_with(|| {
            let are_short = one.text.len().max(other.text.len()) <= size_of::<u128>();
            if are_short { one.text.len().cmp(&other.text.len()) } else { one.text.cmp(&other.text) }
        })
    }
}

impl PartialOrd for FileName {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Hash for FileName {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.as_str().hash(state);
    }
}

impl fmt::Debug for FileName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("FileName").field(&self.as_str()).finish()
    }
}

impl fmt::Display for FileName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// Identifies a request until its response arrives. The caller chooses the id, which must be unique
/// among the disk's pending requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestId(pub u64);

/// A request to a disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Reads part of a file. A file that does not exist is treated as empty.
    Read {
        /// The file.
        file: FileName,
        /// The offset in bytes.
        offset: u64,
        /// The maximum number of bytes to read.
        most: u64,
    },
    /// Writes `bytes` at `offset`, filling any gap before it with zeros. The write is not durable
    /// until it is synced.
    Write {
        /// The file. It is created if it does not exist.
        file: FileName,
        /// The offset in bytes.
        offset: u64,
        /// The bytes to write.
        bytes: Bytes,
    },
    /// Makes all completed writes to the file durable, along with the file's directory entry.
    Sync {
        /// The file.
        file: FileName,
    },
}

impl Request {
    /// Creates a request that reads a whole file.
    pub fn read(file: FileName) -> Self {
        Self::Read { file, offset: 0, most: u64::MAX }
    }
}

/// The response to a successful request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Response {
    /// The bytes that were read. Fewer bytes than requested are returned only at the end of the
    /// file.
    Read(Bytes),
    /// The bytes were written, but are not durable yet.
    Written,
    /// The completed writes are durable.
    Synced,
}

/// The error returned when a disk request fails. The caller must not ignore it: after a failed
/// sync, there is no way to tell which writes are durable.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{operation} of {file} failed: {reason}")]
pub struct DiskError {
    /// `read`, `write` or `sync`.
    pub operation: &'static str,
    /// The file that the request was for.
    pub file: FileName,
    /// The error message from the operating system.
    pub reason: String,
}

/// The result of a disk request.
pub type DiskResult = Result<Response, DiskError>;

/// Executes disk requests. Responses may be delayed, and responses for different files may arrive
/// out of order.
pub trait Disk {
    /// Submits a request.
    fn submit(&mut self, id: RequestId, request: Request);

    /// Returns the next response, if one is ready.
    fn poll(&mut self) -> Option<(RequestId, DiskResult)>;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_have_the_order_of_their_strings() {
        let long = ["0123456789abcdef", "0123456789abcdef\0", "0123456789abcdefa", "0123456789abcdefZz"];
        let names = Vec::from_iter(["", "\0", "a", "a\0", "ab", "b", "é"].into_iter().chain(long));
        for one in &names {
            for other in &names {
                assert_eq!(
                    FileName::from(*one).cmp(&FileName::from(*other)),
                    one.cmp(other),
                    "{one} {other}"
                );
            }
        }
    }
}
