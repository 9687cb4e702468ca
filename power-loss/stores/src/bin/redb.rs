//! Tests redb with its default, `Durability::Immediate`. The unsafe setting is `Durability::None`.
//!
//! redb is documented as "crash-safe by default". However, if a process is killed while creating a
//! store, it leaves behind a file that can never be opened ("Not a redb database: magic number
//! mismatch") and must be deleted. The following command kills a process at its first sync:
//!
//! ```text
//! $ strace -f -e inject=fsync,fdatasync:signal=KILL:when=1 PROGRAM
//! ```
//!
//! The problem is mentioned in [the review](https://github.com/cberner/redb/pull/1359) of a redb
//! feature.

use std::{path::Path, process::ExitCode};

use power_loss::PowerLoss;
use redb::{Database, DatabaseError, Durability, Error, ReadableDatabase, ReadableTable, TableDefinition, TableError};

const TABLE: TableDefinition<&str, &[u8]> = TableDefinition::new("values");

fn open(folder: &Path) -> Result<Database, DatabaseError> {
    Database::create(folder.join("redb"))
}

fn write(store: &mut Database, key: &str, value: &[u8]) -> Result<(), Error> {
    let mut transaction = store.begin_write()?;
    if stores::is_unsafe() {
        transaction.set_durability(Durability::None).expect("there are no savepoints");
    }
    transaction.open_table(TABLE)?.insert(key, value)?;
    Ok(transaction.commit()?)
}

fn read(store: &mut Database, key: &str) -> Result<Option<Vec<u8>>, Error> {
    match store.begin_read()?.open_table(TABLE) {
        Ok(table) => Ok(table.get(key)?.map(|value| value.value().to_vec())),
        Err(TableError::TableDoesNotExist(_)) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

fn main() -> ExitCode {
    PowerLoss::new(open, write, read).command()
}
