//! State machines that keep their state on disk, such as databases.

use std::{cell::RefCell, collections::BTreeMap, fmt, io};

use bytes::Bytes;
use raft_types::LogIndex;
use xxhash_rust::xxh3::xxh3_128;

use crate::{
    process::RequestId,
    state_machine::{RestoreError, StateMachine},
};

/// A state machine that keeps its state on disk, such as a database. Its methods perform blocking
/// I/O through [`fs`](crate::fs). If any of them fails, the process terminates.
///
/// After a restart, the replica applies all entries after the last one that the database contains.
/// The database must therefore record an entry's index in the same transaction as the entry's
/// effects. It does not need to sync every transaction, because the entry is still in the log.
///
/// # Example
///
/// The following database can be tested with
/// `Harness::database::<Saved<Kv>>(KvWorkload::default())`.
///
/// ```
#[doc = include_str!("../doc/database.rs")]
/// ```
pub trait Database: Sized + 'static {
    /// The database's name in traces.
    const NAME: &'static str;

    /// Opens or creates the database. Returns it together with the index of the last entry it
    /// contains, which is 0 for a new database.
    ///
    /// # Errors
    /// Returns an error if the database cannot be opened.
    fn open() -> io::Result<(Self, LogIndex)>;

    /// Applies the command of the entry at `index` and returns the reply. Client reads are also
    /// submitted as commands. A retried request has the same id as the original. It must not take
    /// effect again, and must receive the same reply as the first time.
    ///
    /// # Errors
    /// Returns an error if the database fails. An invalid command from a client does not count as a
    /// failure.
    fn apply(&mut self, index: LogIndex, id: RequestId, command: &[u8]) -> io::Result<Bytes>;

    /// Serializes the entire contents of the database, except for the last applied index. Databases
    /// that have applied the same entries must return the same bytes.
    ///
    /// # Errors
    /// Returns an error if the database cannot be read.
    fn snapshot(&self) -> io::Result<Bytes>;

    /// Replaces the entire contents with a [`snapshot`](Self::snapshot) that covers the entries up
    /// to `index`. If the restore is interrupted, it is retried after the restart, unless
    /// [`open`](Self::open) then returns `index`.
    ///
    /// # Errors
    /// Returns an error if the database cannot be written.
    fn restore(&mut self, index: LogIndex, snapshot: &[u8]) -> io::Result<()>;

    /// Renders a short description of a command for traces.
    fn render(command: &[u8]) -> String {
        format!("({} bytes)", command.len())
    }
}

/// Adapts a [`Database`] to the [`StateMachine`] trait.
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
    result.unwrap_or_else(|error| panic!("the database could not be {purpose}: {error}"))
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

    /// Uses the cached snapshot, because reading the database again would add a file operation and
    /// change the run.
    fn contents(&self) -> BTreeMap<String, String> {
        BTreeMap::from([("the snapshot".to_owned(), self.snapshot.borrow().escape_ascii().to_string())])
    }

    fn snapshot(&self) -> Bytes {
        succeeded("read", self.database.as_ref().expect("it is open").snapshot())
    }

    /// Stores the snapshot, which is applied to the database when it is [opened](Self::open).
    fn restore(&mut self, snapshot: &[u8]) -> Result<(), RestoreError> {
        self.snapshot.replace(Bytes::copy_from_slice(snapshot));
        Ok(())
    }
}
