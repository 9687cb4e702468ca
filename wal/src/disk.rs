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

use std::{fmt, sync::Arc};

use bytes::Bytes;

/// The smallest unit that a disk writes, in bytes. A write never corrupts neighbouring sectors.
pub const SECTOR: u64 = 512;

/// The name of a file. There are no directories.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FileName(Arc<str>);

impl From<&str> for FileName {
    fn from(name: &str) -> Self {
        Self(name.into())
    }
}

impl FileName {
    /// Returns the name as a string slice.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for FileName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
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
