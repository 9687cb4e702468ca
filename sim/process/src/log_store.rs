//! Durable storage for the parts of a [`Replica`](crate::Replica)'s state that must survive a
//! crash.

use bytes::Bytes;
use raft_types::{EntryId, LogIndex, SnapshotMeta};
use raft_wal::{
    Values,
    disk::{DiskResult, Request, RequestId},
};

use crate::adapter::{Persist, Recovered};

/// A log store's handle to the disk. It assigns ids to requests and queues them until the replica
/// submits them.
#[derive(Clone, Debug, Default)]
pub struct DiskQueue {
    last_id: u64,
    requests: Vec<(RequestId, Request)>,
}

impl DiskQueue {
    /// Queues a request and returns the id that the disk's response will carry.
    pub fn submit(&mut self, request: Request) -> RequestId {
        self.last_id += 1;
        let id = RequestId(self.last_id);
        self.requests.push((id, request));
        id
    }

    /// Whether no request is queued.
    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.requests.is_empty()
    }

    /// Removes and returns the queued requests, in order.
    #[inline]
    pub fn drain(&mut self) -> impl Iterator<Item = (RequestId, Request)> + '_ {
        self.requests.drain(..)
    }
}

/// The result of handling a disk response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StoreEvent {
    /// No operation has completed yet.
    Pending,
    /// The log is open and its contents are durable. The payload is boxed because this event occurs
    /// only once and all other events are small.
    Recovered(Box<Recovered>),
    /// All writes up to and including this number are durable.
    Durable(u64),
    /// The data of the snapshot that ends at this entry is durable. The log does not reference the
    /// snapshot yet.
    SnapshotSaved(EntryId),
}

/// A fatal log store error, caused by a disk failure or corrupted data.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct StoreError(pub String);

/// Stores the hard state, entries and snapshots. Like the rest of this crate, a log store performs
/// no I/O itself. Instead, it submits requests to a disk and handles the responses.
///
/// A snapshot must be durable before the log references it, so its data is saved first. Once the
/// data is durable, the store reports [`StoreEvent::SnapshotSaved`]. The snapshot is then either
/// installed by a write, recorded in the log by [`name_snapshot`](Self::name_snapshot), or
/// discarded.
pub trait LogStore: Default + 'static {
    /// Starts reading the data written by earlier incarnations. The store reports
    /// [`StoreEvent::Recovered`] when it has finished.
    fn open(&mut self, disk: &mut DiskQueue);

    /// Starts persisting a write. The store reports [`StoreEvent::Durable`] when it has finished.
    /// This is only called after recovery, but may be called before earlier writes are durable.
    /// Writes are numbered from 1.
    fn append(&mut self, number: u64, write: &Persist, disk: &mut DiskQueue);

    /// Attaches a [named value](crate::Outputs::store) to the upcoming write with the given number.
    ///
    /// # Panics
    /// Panics if the store does not support named values, which is the default.
    fn set_value(&mut self, _write: u64, name: String, _content: Option<Bytes>) {
        panic!("the Raft tried to store the value {name:?}, but this log store does not support values");
    }

    /// Returns the recovered values. This is called once, after [`StoreEvent::Recovered`].
    fn take_values(&mut self) -> Values {
        Values::new()
    }

    /// Starts saving the data of a snapshot that covers all entries up to `last`.
    fn save_snapshot(&mut self, last: EntryId, bytes: &[u8], disk: &mut DiskQueue);

    /// Like [`save_snapshot`](Self::save_snapshot), but lets the store keep `bytes` without copying
    /// them, and supplies their CRC-32 as `checksum`. This is faster for large snapshots.
    fn save_shared_snapshot(&mut self, last: EntryId, bytes: Bytes, _checksum: u32, disk: &mut DiskQueue) {
        self.save_snapshot(last, &bytes, disk);
    }

    /// Records a saved snapshot in the log without removing any entries. The log must contain the
    /// snapshot's last entry. Once the record is durable, the store may delete the previous
    /// snapshot.
    fn name_snapshot(&mut self, snapshot: &SnapshotMeta, disk: &mut DiskQueue);

    /// Discards a snapshot that was saved but never recorded in the log.
    fn discard_snapshot(&mut self, last: EntryId);

    /// Removes the entries up to `to` from the log. They are covered by the most recently recorded
    /// snapshot. The store may defer the removal to a later call in order to remove a larger batch.
    /// Returns `true` if the removal has started.
    fn compact(&mut self, to: LogIndex, disk: &mut DiskQueue) -> bool;

    /// Returns the next event that was not triggered by a disk response. This is used by blocking
    /// stores, and is called repeatedly until there are no more events.
    ///
    /// # Errors
    /// Returns an error if the store cannot continue.
    fn finished(&mut self) -> Result<Option<StoreEvent>, StoreError> {
        Ok(None)
    }

    /// Returns a copy for [`Process::fork`](crate::Process::fork), or `None` if copying is not
    /// supported.
    fn fork(&self) -> Option<Self> {
        None
    }

    /// Returns `true` if the store supports snapshots. Otherwise the replica does not take any.
    fn keeps_snapshots() -> bool {
        true
    }

    /// Returns `true` if the store performs blocking I/O. The simulator cannot inject disk errors
    /// into such a store, because the call has already returned by the time the operation happens
    /// in virtual time.
    fn blocks() -> bool {
        false
    }

    /// Handles a response from the disk.
    ///
    /// # Errors
    /// Returns an error if the store cannot continue.
    fn complete(
        &mut self,
        id: RequestId,
        result: DiskResult,
        disk: &mut DiskQueue,
    ) -> Result<StoreEvent, StoreError>;
}
