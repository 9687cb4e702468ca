//! Tests RocksDB with `WriteOptions::sync` enabled. The unsafe setting leaves it disabled, which is
//! RocksDB's default.

use std::{path::Path, process::ExitCode};

use power_loss::PowerLoss;
use rocksdb::{DB, Error, WriteOptions};

fn open(folder: &Path) -> Result<DB, Error> {
    DB::open_default(folder)
}

fn write(store: &mut DB, key: &str, value: &[u8]) -> Result<(), Error> {
    let mut options = WriteOptions::default();
    options.set_sync(!stores::is_unsafe());
    store.put_opt(key, value, &options)
}

fn read(store: &mut DB, key: &str) -> Result<Option<Vec<u8>>, Error> {
    store.get(key)
}

fn main() -> ExitCode {
    PowerLoss::new(open, write, read).command()
}
