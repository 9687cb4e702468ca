//! State machines that keep their state on disk, such as databases.

use std::{cell::RefCell, collections::BTreeMap, fmt, io};

use bytes::Bytes;
use raft_core::LogIndex;
use xxhash_rust::xxh3::xxh3_128;

use crate::{
    process::RequestId,
    state_machine::{RestoreError, StateMachine},
};

/// A state machine that keeps its state on disk, such as a database. Its functions use the files of
/// [`fs`](crate::fs), and return when they are done. If one of them fails, the process ends.
///
/// After a restart, the replica applies the entries after the last one that the database contains.
/// So the database has to record the index of an entry in the same transaction as the entry's
/// effect. It need not sync each transaction, because the log still holds the entry.
///
/// # Example
///
/// `Harness::database::<Saved<Kv>>(KvWorkload::default())` tests this one.
///
/// ```
#[doc = include_str!("../doc/database.rs")]
/// ```
pub trait Database: Sized + 'static {
    /// The database's name in traces.
    const NAME: &'static str;

    /// Opens the database, or creates it. Also returns the index of the last entry that it contains;
    /// 0 for a new database.
    ///
    /// # Errors
    /// When the database cannot be opened.
    fn open() -> io::Result<(Self, LogIndex)>;

    /// Applies the command of the entry at `index`, and returns the reply. Clients also read by
    /// commands. A retried request has the same id as before. It must not take effect again, and the
    /// reply must be the same as the first time.
    ///
    /// # Errors
    /// When the database fails. A command that a client should not have sent is no failure.
    fn apply(&mut self, index: LogIndex, id: RequestId, command: &[u8]) -> io::Result<Bytes>;

    /// Everything that the database contains, except the index of the last entry. Databases that have
    /// applied the same entries must return the same bytes.
    ///
    /// # Errors
    /// When the database cannot be read.
    fn snapshot(&self) -> io::Result<Bytes>;

    /// Replaces everything by a [`snapshot`](Self::snapshot), which contains the entries up to
    /// `index`. If this is interrupted, the next process tries it again, unless [`open`](Self::open)
    /// then returns `index`.
    ///
    /// # Errors
    /// When the database cannot be written.
    fn restore(&mut self, index: LogIndex, snapshot: &[u8]) -> io::Result<()>;

    /// Renders a command in a few words, for traces.
    fn render(command: &[u8]) -> String {
        format!("({} bytes)", command.len())
    }
}

/// Makes a [`StateMachine`] from a [`Database`].
pub struct OnDisk<D> {
    /// `None` until the database is open.
    database: Option<D>,
    /// The entry that is being applied.
    index: LogIndex,
    /// The latest snapshot, until the database is open and contains it. Then what the database
    /// contained when it was last read.
    snapshot: RefCell<Bytes>,
}

impl<D> Default for OnDisk<D> {
    fn default() -> Self {
        Self { database: None, index: LogIndex(0), snapshot: RefCell::default() }
    }
}

impl<D> fmt::Debug for OnDisk<D> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("OnDisk").field("index", &self.index).finish_non_exhaustive()
    }
}

/// The result of a database's function. After a failure, the process must not continue.
fn succeeded<T>(purpose: &str, result: io::Result<T>) -> T {
    result.unwrap_or_else(|error| panic!("the database cannot be {purpose}: {error}"))
}

impl<D: Database> StateMachine for OnDisk<D> {
    const IS_ON_DISK: bool = true;

    fn open(&mut self, restored: LogIndex) -> LogIndex {
        let (mut database, applied) = succeeded("opened", D::open());
        if applied < restored {
            succeeded("restored from a snapshot", database.restore(restored, &self.snapshot.take()));
        }
        self.database = Some(database);
        applied.max(restored)
    }

    fn begin_entry(&mut self, index: LogIndex) {
        self.index = index;
    }

    fn is_query(_request: &[u8]) -> bool {
        false
    }

    fn apply(&mut self, id: RequestId, command: &[u8]) -> Bytes {
        let database = self.database.as_mut().expect("it is open");
        succeeded("written", database.apply(self.index, id, command))
    }

    fn query(&self, _request: &[u8]) -> Bytes {
        unreachable!("every request is a command")
    }

    fn render(command: &[u8]) -> String {
        D::render(command)
    }

    fn digest(&self) -> u128 {
        let snapshot = self.snapshot();
        let digest = xxh3_128(&snapshot);
        self.snapshot.replace(snapshot);
        digest
    }

    /// To read the database again would be one more operation on its files, and change the run.
    fn contents(&self) -> BTreeMap<String, String> {
        BTreeMap::from([("the snapshot".to_owned(), self.snapshot.borrow().escape_ascii().to_string())])
    }

    fn snapshot(&self) -> Bytes {
        succeeded("read", self.database.as_ref().expect("it is open").snapshot())
    }

    /// The database takes the snapshot when it is [opened](Self::open).
    fn restore(&mut self, snapshot: &[u8]) -> Result<(), RestoreError> {
        self.snapshot.replace(Bytes::copy_from_slice(snapshot));
        Ok(())
    }
}
