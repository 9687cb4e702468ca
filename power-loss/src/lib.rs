//! Tests any store against power loss, from an ordinary `cargo test`.
//!
//! Databases guarantee that acknowledged writes survive a power loss. This crate tests that
//! guarantee on the unmodified store, including its threads, memory maps and file locks:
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
//! This test fails and shows how a value gets lost: `File::create` truncates the old file before
//! the new value is written.
//!
//! # How it works
//!
//! The store runs in a subprocess and writes to a small in-memory file system ([`Disks`]). The test
//! records every change that reaches the disk. It then restores the disk to its state at some point
//! in the recording, discards some or all of the unsynced data, and opens the store on the result.
//! The store must open successfully and contain every value that it had acknowledged. An
//! unacknowledged write must be either fully present or fully absent. The test then cuts the power
//! a second time, during or after recovery, and opens the store again.
//!
//! # Durability guarantees
//!
//! The disks guarantee only what the man pages do. See [`FileSystem`] for details.
//!
//! - `fsync` and `fdatasync` make a file's contents and length durable.
//! - Creating, renaming or removing a file is only durable after an `fsync` of its *folder*. From
//!   fsync(2): "Calling fsync() does not necessarily ensure that the entry in the directory
//!   containing the file has also reached disk."
//! - Any other change may survive, be lost or be torn. This is decided separately for each file, at
//!   the granularity of 4096-byte pages and 512-byte sectors.
//! - The same applies to data that a failed sync did not write. Later syncs persist that data only
//!   if it is written again.
//! - Changes to a memory map count as written once `msync` is called or the map is closed. Linux
//!   may write such pages earlier, but this is not tested.
//! - `sync_file_range` makes nothing durable.
//! - `sync` and `syncfs` are not supported. If a store's process calls one of them and data is lost,
//!   the test reports that the store could not be tested.
//!
//! The test requires Linux with FUSE. On other systems, it reports that nothing was tested.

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
mod cargo;
mod shell;
mod place;
mod global_sync;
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
