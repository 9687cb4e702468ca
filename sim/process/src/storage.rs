//! Log stores that perform blocking I/O.

use std::{collections::VecDeque, io};

use raft_types::{EntryId, HardState, LogIndex, LogSlice, SnapshotMeta};
use raft_wal::disk::{DiskResult, RequestId};

use crate::{
    adapter::{Persist, Recovered},
    log_store::{DiskQueue, LogStore, StoreError, StoreEvent},
};

/// A blocking log store, whose methods write and sync their data before returning. It accesses
/// files through [`fs`](crate::fs).
///
/// The simulator tests the store with a known-correct Raft implementation and with snapshots
/// disabled. It changes the members only if the store keeps each write's [commit index](Persist::commit).
///
/// # Example
///
/// The following store can be tested with `Harness::storage::<OneFile>()`.
///
/// ```
#[doc = include_str!("../doc/storage.rs")]
/// ```
pub trait Storage: Sized + 'static {
    /// The store's name on the command line and in traces.
    const NAME: &'static str;

    /// Opens the store and recovers the data written by earlier incarnations. The store is empty on
    /// the first start.
    ///
    /// # Errors
    /// Returns an error if the store cannot be opened. The process then halts, which counts as a
    /// violation if the disk is healthy.
    fn open() -> io::Result<(Self, Recovered)>;

    /// Persists a write, returning once it is durable.
    ///
    /// # Errors
    /// Returns an error if the write fails. The process then halts.
    fn append(&mut self, write: &Persist) -> io::Result<()>;
}

/// A store that persists nothing, for implementations that keep their log in their own files.
#[derive(Debug)]
pub struct NoStorage;

impl Storage for NoStorage {
    const NAME: &'static str = "none";

    fn open() -> io::Result<(Self, Recovered)> {
        let recovered = Recovered {
            hard_state: HardState::default(),
            commit: LogIndex(0),
            snapshot: None,
            log: LogSlice::empty(EntryId::ORIGIN),
        };
        Ok((Self, recovered))
    }

    fn append(&mut self, _write: &Persist) -> io::Result<()> {
        Err(io::Error::other("the implementation requested a write, although it persists its own log"))
    }
}

/// Adapts a blocking store to the [`LogStore`] trait.
#[derive(Debug)]
pub struct Blocking<S> {
    /// `None` until the store is open.
    storage: Option<S>,
    finished: VecDeque<Result<StoreEvent, StoreError>>,
}

impl<S> Default for Blocking<S> {
    fn default() -> Self {
        Self { storage: None, finished: VecDeque::new() }
    }
}

fn failure(error: &io::Error) -> StoreError {
    StoreError(error.to_string())
}

impl<S: Storage> LogStore for Blocking<S> {
    fn open(&mut self, _disk: &mut DiskQueue) {
        let opened = S::open().map(|(storage, recovered)| {
            self.storage = Some(storage);
            StoreEvent::Recovered(Box::new(recovered))
        });
        self.finished.push_back(opened.map_err(|error| failure(&error)));
    }

    fn append(&mut self, number: u64, write: &Persist, _disk: &mut DiskQueue) {
        let storage = self.storage.as_mut().expect("it is open");
        let written = storage.append(write).map(|()| StoreEvent::Durable(number));
        self.finished.push_back(written.map_err(|error| failure(&error)));
    }

    fn finished(&mut self) -> Result<Option<StoreEvent>, StoreError> {
        self.finished.pop_front().transpose()
    }

    fn keeps_snapshots() -> bool {
        false
    }

    fn blocks() -> bool {
        true
    }

    fn save_snapshot(&mut self, last: EntryId, _bytes: &[u8], _disk: &mut DiskQueue) {
        self.finished.push_back(Err(StoreError(format!("snapshots are not supported (got one at {last})"))));
    }

    fn name_snapshot(&mut self, _snapshot: &SnapshotMeta, _disk: &mut DiskQueue) {}

    fn discard_snapshot(&mut self, _last: EntryId) {}

    fn compact(&mut self, _to: LogIndex, _disk: &mut DiskQueue) -> bool {
        false
    }

    fn complete(
        &mut self,
        id: RequestId,
        _: DiskResult,
        _: &mut DiskQueue,
    ) -> Result<StoreEvent, StoreError> {
        Err(StoreError(format!("received a response to request {}, which was never sent", id.0)))
    }
}
