//! Tests jammdb with its default options.
//!
//! jammdb claims to provide ACID transactions. A commit writes its pages, then writes the page that
//! references them, and then syncs once. If only that last page survives, the store panics on every
//! start with "Did not find freelist page". To reproduce this, copy the file and revert the other
//! pages to their contents before the commit. We found no existing report of this bug.

use std::{path::Path, process::ExitCode};

use jammdb::{DB, Error};
use power_loss::PowerLoss;

fn open(folder: &Path) -> Result<DB, Error> {
    DB::open(folder.join("jammdb"))
}

fn write(store: &mut DB, key: &str, value: &[u8]) -> Result<(), Error> {
    let transaction = store.tx(true)?;
    transaction.get_or_create_bucket("values")?.put(key.to_owned(), value.to_vec())?;
    transaction.commit()
}

fn read(store: &mut DB, key: &str) -> Result<Option<Vec<u8>>, Error> {
    let transaction = store.tx(false)?;
    match transaction.get_bucket("values") {
        Ok(values) => Ok(values.get(key).map(|value| value.kv().value().to_vec())),
        Err(Error::BucketMissing) => Ok(None),
        Err(error) => Err(error),
    }
}

fn main() -> ExitCode {
    PowerLoss::new(open, write, read).command()
}
