//! `std::fs`, for code that also runs in a simulation.
//!
//! Write `use wavetank_fs as fs;` where you would write `use std::fs;`. In your program this *is*
//! `std::fs`: the crate only re-exports it. wavetank turns on the feature `simulated` in your
//! tests, and in everything else that is built with `wavetank-process`. Then the files that a
//! simulated server opens are on that server's disk, which can lose its power. On all other threads
//! they are real files as usual, but only the functions listed here exist.
//!
//! ```
//! use std::io::{Read, Seek, Write};
//! use wavetank_fs as fs;
//!
//! # fn main() -> std::io::Result<()> {
//! # let folder = std::env::temp_dir().join(format!("wavetank-fs-{}", std::process::id()));
//! fs::create_dir_all(&folder)?;
//! let mut log = fs::File::options().read(true).write(true).create(true).truncate(false).open(folder.join("log"))?;
//! log.write_all(b"an entry")?;
//! log.sync_data()?;
//! // The entries of a folder are durable once the folder is synced.
//! fs::File::open(&folder)?.sync_all()?;
//!
//! let mut text = String::new();
//! log.rewind()?;
//! log.read_to_string(&mut text)?;
//! assert_eq!(text, "an entry");
//! # fs::remove_dir_all(&folder)
//! # }
//! ```
//!
//! # What a simulated disk keeps
//!
//! When a process is killed, the operating system still has what the process has written, and the
//! next process finds it. When the power fails, only this is certain to survive:
//!
//! - the content and the length of a file when [`sync_all`](File::sync_all) or
//!   [`sync_data`](File::sync_data) last returned;
//! - the entries of a folder when the folder *itself* was last synced. Files that were created,
//!   renamed or removed since then may be there or not ([fsync(2)]). To sync a new folder also makes
//!   its own entry durable, as the usual file systems of Linux do.
//!
//! Disks are mild by default. `Harness::strict_disks` of wavetank asks for everything that the
//! manual pages allow.
//!
//! What was written since then may survive or not, in pieces of 512 bytes or of 4 KiB. So a renamed
//! file may have its new name without its content, as on [ext4] with `noauto_da_alloc`. Bytes beside
//! those that were written stay, which [SQLite](https://www.sqlite.org/psow.html) relies on too.
//!
//! A sync of a file may fail. What was not written then may be lost, even if reads still return it
//! and the next sync succeeds. So the process has to end, and the next one has to write the data
//! again before it relies on what it reads. No other operation fails, not even the sync of a
//! folder: a file system that cannot write its own structures takes no more writes at all.
//!
//! [fsync(2)]: https://man7.org/linux/man-pages/man2/fsync.2.html
//! [ext4]: https://docs.kernel.org/admin-guide/ext4.html
//!
//! # What does not run on a simulated disk
//!
//! Everything that bypasses `std::fs`:
//!
//! - memory maps;
//! - RocksDB and other libraries that are not written in Rust or open their files themselves;
//! - threads other than the one on which the process was called;
//! - [`Path::exists`](std::path::Path::exists) and similar methods (use [`exists`]);
//! - `canonicalize`, file locks and descriptors, links, permissions and times.

#[cfg(feature = "disk")]
pub mod disk;

#[cfg(not(feature = "simulated"))]
pub use std::fs::*;

#[cfg(feature = "simulated")]
mod compat;

#[cfg(feature = "simulated")]
pub mod simulated;

#[cfg(feature = "simulated")]
pub use simulated::{
    file::{File, OpenOptions},
    folder::{
        DirEntry, ReadDir, copy, create_dir, create_dir_all, exists, metadata, read, read_dir,
        read_to_string, remove_dir, remove_dir_all, remove_file, rename, write,
    },
};
