//! A power-loss test for any store, as one `cargo test`.
//!
//! Databases promise that what they have acknowledged survives a power loss. This crate tests that
//! promise for the store as it is, with its threads, memory maps and file locks:
//!
//! ```no_run
//! use std::{fs, io::{self, Write}, path::{Path, PathBuf}};
//! use power_loss::PowerLoss;
//!
//! /// Keeps each value in a file.
//! struct Store(PathBuf);
//!
//! fn open(folder: &Path) -> io::Result<Store> {
//!     Ok(Store(folder.to_owned()))
//! }
//!
//! fn write(store: &mut Store, key: &str, value: &[u8]) -> io::Result<()> {
//!     let mut file = fs::File::create(store.0.join(key))?;
//!     file.write_all(value)?;
//!     file.sync_all()
//! }
//!
//! fn read(store: &mut Store, key: &str) -> io::Result<Option<Vec<u8>>> {
//!     let path = store.0.join(key);
//!     if fs::exists(&path)? { fs::read(path).map(Some) } else { Ok(None) }
//! }
//!
//! // In a test of yours: #[test] fn my_store_survives_power_loss() {
//! PowerLoss::new(open, write, read).run();
//! ```
//!
//! This test fails, and says how a value gets lost: `File::create` empties the old file before the
//! new value is there.
//!
//! # How it works
//!
//! The store writes in a process of its own, on a small file system in memory ([`Disks`]). The test
//! records what reaches the disk. Then it takes the disk as it was at some moment, removes what was
//! not synced or a part of it, and opens the store there. The store must open, and hold every value
//! that it had acknowledged. A write that was not acknowledged may be there whole or not at all.
//! Power is then lost once more, during or after the recovery, and the store is opened again.
//!
//! # What a disk keeps
//!
//! What the manual pages promise, and no more: see [`FileSystem`].
//!
//! - `fsync` and `fdatasync` make the content and the length of a file durable.
//! - A new, renamed or removed name is durable after `fsync` of the *folder*. fsync(2): "Calling
//!   fsync() does not necessarily ensure that the entry in the directory containing the file has
//!   also reached disk."
//! - Everything else survives, is lost or is torn: file by file, in pages of 4096 and sectors of
//!   512 bytes.
//! - This also holds for what a failed sync did not write. Later syncs write only what is written
//!   again.
//! - Changes of a memory map count as written from `msync` on, or when the map is closed. Linux may
//!   write such pages earlier, which is not tested.
//! - `sync`, `syncfs` and `sync_file_range` do not reach these disks. A store that relies on them
//!   looks as if it never synced.
//!
//! It needs Linux with FUSE. Elsewhere the test says that nothing was tested.

#![cfg_attr(not(target_os = "linux"), expect(dead_code, reason = "only Linux mounts disks"))]

mod random;
mod fate;
mod disk;
mod items;
mod notes;
mod mounted;
mod shared;
mod mountpoint;
#[cfg_attr(not(target_os = "linux"), path = "no_fuse.rs")]
mod fuse;
mod disks;
mod implementation;
mod key_value;
mod raft_log;
#[cfg(feature = "raft")]
mod storage;
mod place;
mod process;
mod recording;
mod story;
mod stopwatch;
mod plan;
mod report;
mod damage;
mod failure;
mod runner;
mod play;
mod reduce;
mod search;
mod power_loss;
mod command_line;

pub use disks::{Disks, Lost};
pub use failure::{Damaged, Failure};
pub use implementation::{Changes, Implementation, Recorder};
pub use items::{Items, ReadError, describe};
pub use mounted::Effects;
pub use notes::note_call;
pub use plan::Fault;
pub use power_loss::PowerLoss;
pub use raft_log::{RaftLog, RaftWrite};
pub use random::Random;
pub use report::Report;
#[doc(inline)]
pub use wavetank_fs::disk::{Damage, DiskFault, DiskOperation, Guarantees as FileSystem};
