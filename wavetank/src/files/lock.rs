//! Locks a file or a folder against other processes and threads.
//!
//! The operating system releases a lock when its process ends, so a crash leaves no stale one.

use std::fs::File;

use fs4::fs_std::FileExt;

/// Takes the lock until the file is closed. Returns `false` if it is held elsewhere.
pub(crate) fn try_lock(file: &File) -> bool {
    // Some shared file systems support no locks. They can still be used.
    FileExt::try_lock_exclusive(file).unwrap_or(true)
}
