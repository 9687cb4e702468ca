//! The database: a table of log entries, and a table of named values. Both hold JSON.

use std::{error::Error, fs, io, path::Path, sync::Arc};

use redb::{
    CompactionMode, Database, Durability, ReadTransaction, ReadableDatabase as _, ReadableTable as _,
    TableDefinition, WriteTransaction,
};
use serde::{Serialize, de::DeserializeOwned};
use wavetank_openraft_tokio::DISK;

pub(crate) const ENTRIES: TableDefinition<u64, Vec<u8>> = TableDefinition::new("entries");
const VALUES: TableDefinition<&str, Vec<u8>> = TableDefinition::new("values");

type Fallible<T> = Result<T, Box<dyn Error + Send + Sync>>;

#[derive(Clone)]
pub(crate) struct Db(Arc<Database>);

impl Db {
    pub(crate) fn open() -> io::Result<Self> {
        let path = Path::new(DISK).join("sum.redb");
        if !path.exists() {
            // redb cannot open a file whose creation was interrupted.
            let new = path.with_extension("new");
            create(&new).map_err(io::Error::other)?;
            fs::rename(new, &path)?;
        }
        fs::File::open(DISK)?.sync_all()?;
        Ok(Self(Arc::new(Database::open(path).map_err(io::Error::other)?)))
    }

    pub(crate) fn read<T>(&self, read: impl FnOnce(&ReadTransaction) -> Fallible<T>) -> io::Result<T> {
        read(&self.0.begin_read().map_err(io::Error::other)?).map_err(io::Error::other)
    }

    pub(crate) fn write(
        &self,
        durability: Durability,
        change: impl FnOnce(&WriteTransaction) -> Fallible<()>,
    ) -> io::Result<()> {
        let mut transaction = self.0.begin_write().map_err(io::Error::other)?;
        transaction.set_durability(durability).map_err(io::Error::other)?;
        change(&transaction).map_err(io::Error::other)?;
        transaction.commit().map_err(io::Error::other)
    }

    pub(crate) fn get<V: DeserializeOwned>(&self, name: &str) -> io::Result<Option<V>> {
        self.read(|transaction| {
            let json = transaction.open_table(VALUES)?.get(name)?.map(|json| json.value());
            Ok(json.map(|json| serde_json::from_slice(&json)).transpose()?)
        })
    }
}

pub(crate) fn set(transaction: &WriteTransaction, name: &str, value: &impl Serialize) -> Fallible<()> {
    transaction.open_table(VALUES)?.insert(name, serde_json::to_vec(value)?)?;
    Ok(())
}

fn create(path: &Path) -> Fallible<()> {
    // An earlier attempt may have left a part of the file.
    fs::File::create(path)?;
    let mut database = Database::create(path)?;
    let transaction = database.begin_write()?;
    transaction.open_table(ENTRIES)?;
    transaction.open_table(VALUES)?;
    transaction.commit()?;
    // A new file has 1 MiB, and the checks copy the disk at every write.
    database.compact(CompactionMode::Balanced)?;
    Ok(())
}
