//! Tests Fjall with `PersistMode::SyncAll` after each write. The unsafe setting is
//! `PersistMode::Buffer`.
//!
//! We found no existing report for either of these bugs:
//!
//! - If power is lost before the last journal record is synced, the record may be partially
//!   written. Fjall then refuses to open, returning `JournalRecovery(ChecksumMismatch)`. Its source
//!   code describes a recovery mode that would discard such a record, but that mode is never used.
//!   Zeroing one sector of the last record has the same effect.
//! - If a process is killed while creating a store, it leaves behind files that can never be opened
//!   ("File exists") and must be deleted. See `redb.rs` for a command that kills a process at that
//!   point.

use std::{path::Path, process::ExitCode};

use fjall::{Database, Keyspace, KeyspaceCreateOptions, PersistMode, Result};
use power_loss::PowerLoss;

fn open(folder: &Path) -> Result<(Database, Keyspace)> {
    let database = Database::builder(folder).open()?;
    let keyspace = database.keyspace("values", KeyspaceCreateOptions::default)?;
    Ok((database, keyspace))
}

fn write((database, keyspace): &mut (Database, Keyspace), key: &str, value: &[u8]) -> Result<()> {
    keyspace.insert(key, value)?;
    database.persist(if stores::is_unsafe() { PersistMode::Buffer } else { PersistMode::SyncAll })
}

fn read((_, keyspace): &mut (Database, Keyspace), key: &str) -> Result<Option<Vec<u8>>> {
    Ok(keyspace.get(key)?.map(|value| value.to_vec()))
}

fn main() -> ExitCode {
    PowerLoss::new(open, write, read).command()
}
