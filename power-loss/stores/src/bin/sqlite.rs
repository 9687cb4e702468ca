//! Tests SQLite, by default with a write-ahead log and `synchronous=FULL`. The unsafe setting is
//! `synchronous=OFF`. Set `JOURNAL=delete` to use a rollback journal with `synchronous=EXTRA`
//! instead.

use std::{path::Path, process::ExitCode};

use power_loss::PowerLoss;
use rusqlite::{Connection, OptionalExtension as _, Result, params};

fn open(folder: &Path) -> Result<Connection> {
    let store = Connection::open(folder.join("sqlite"))?;
    let (journal, synchronous) = match std::env::var("JOURNAL").as_deref() {
        Ok("delete") => ("delete", "EXTRA"),
        _ => ("wal", "FULL"),
    };
    store.pragma_update(None, "synchronous", if stores::is_unsafe() { "OFF" } else { synchronous })?;
    store.pragma_update_and_check(None, "journal_mode", journal, |_| Ok(()))?;
    store.execute("CREATE TABLE IF NOT EXISTS items (name TEXT PRIMARY KEY, content BLOB)", [])?;
    Ok(store)
}

fn write(store: &mut Connection, key: &str, value: &[u8]) -> Result<()> {
    store.execute("INSERT OR REPLACE INTO items VALUES (?1, ?2)", params![key, value]).map(|_| ())
}

fn read(store: &mut Connection, key: &str) -> Result<Option<Vec<u8>>> {
    store.query_row("SELECT content FROM items WHERE name = ?1", [key], |row| row.get(0)).optional()
}

fn main() -> ExitCode {
    PowerLoss::new(open, write, read).command()
}
