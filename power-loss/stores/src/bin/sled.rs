//! Tests sled with a `flush` after each write. Without the `flush`, sled syncs writes every half
//! second.
//!
//! According to sled's documentation, after `flush` "it is guaranteed that all previous writes will
//! be recovered if the system crashes". On Linux, however, `flush` calls `sync_file_range`, which
//! does not persist the file's length. This is a [known
//! bug](https://github.com/spacejam/sled/issues/1452).

use std::{path::Path, process::ExitCode};

use power_loss::PowerLoss;
use sled::{Db, Result};

fn open(folder: &Path) -> Result<Db> {
    sled::open(folder)
}

fn write(store: &mut Db, key: &str, value: &[u8]) -> Result<()> {
    store.insert(key, value)?;
    if stores::is_unsafe() { Ok(()) } else { store.flush().map(|_| ()) }
}

fn read(store: &mut Db, key: &str) -> Result<Option<Vec<u8>>> {
    Ok(store.get(key)?.map(|value| value.to_vec()))
}

fn main() -> ExitCode {
    PowerLoss::new(open, write, read).command()
}
