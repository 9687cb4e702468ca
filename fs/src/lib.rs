//! A replacement for `std::fs`, for code that also needs to run in a simulation.
//!
//! Write `use wavetank_fs as fs;` instead of `use std::fs;`. In production, this crate simply
//! re-exports `std::fs`. wavetank enables the `simulated` feature in your tests and in any other
//! build that includes `wavetank-process`. With this feature, the files that a simulated server
//! opens are stored on its simulated disk, which can lose power. All other threads still use real
//! files, but only the functions listed here are available.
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
//! # Durability on a simulated disk
//!
//! When a process is killed, the operating system retains the data it has written, and the next
//! process can read it. After a power loss, only the following is guaranteed to survive:
//!
//! - The contents and length of a file as of the last time [`sync_all`](File::sync_all) or
//!   [`sync_data`](File::sync_data) returned.
//! - The entries of a directory as of the last time the directory *itself* was synced. Files that
//!   were created, renamed or removed since then may or may not be present ([fsync(2)]). Syncing a
//!   new directory also makes its own entry durable, as on common Linux file systems.
//!
//! By default, simulated disks are *mild*. Use wavetank's `Harness::strict_disks` to enable nearly
//! every outcome that the man pages allow.
//!
//! Data written since the last sync may or may not survive, in units of 512 bytes or 4 KiB. A
//! renamed file can therefore end up with its new name but without its contents, as on [ext4] with
//! `noauto_da_alloc`. Bytes adjacent to a write are never damaged, an assumption that
//! [SQLite](https://www.sqlite.org/psow.html) also makes.
//!
//! Syncing a file can fail. The unwritten data may then be lost, even if reads still return it and
//! the next sync succeeds. The process must therefore exit, and the next process must rewrite the
//! data before relying on it. No other operation fails, not even a directory sync, because a file
//! system that cannot write its own metadata stops accepting writes altogether.
//!
//! [fsync(2)]: https://man7.org/linux/man-pages/man2/fsync.2.html
//! [ext4]: https://docs.kernel.org/admin-guide/ext4.html
//!
//! # Unsupported features
//!
//! Code that bypasses `std::fs` cannot run on a simulated disk. The following are not supported:
//!
//! - memory maps;
//! - RocksDB and other libraries that are not written in Rust or that open their own files;
//! - file access from any thread other than the one that runs the process;
//! - [`Path::exists`](std::path::Path::exists) and similar methods (use [`exists`] instead);
//! - `canonicalize`, file locks, file descriptors, links, permissions and timestamps.

#[doc(hidden)] // Internal.
pub mod durable;
#[cfg(feature = "disk")]
#[doc(hidden)] // The model of a disk, for the simulator and the power-loss test.
pub mod disk;

#[cfg(not(feature = "simulated"))]
pub use std::fs::*;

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
