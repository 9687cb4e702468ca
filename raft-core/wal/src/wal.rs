//! An open log, which turns records into disk requests and reports when the records are durable.
//!
//! Invariants:
//!
//! - A sync is submitted only after all the writes it must cover have completed, because a sync
//!   guarantees nothing about other writes.
//! - At most one sync is in flight. Writes that complete in the meantime share the next sync (group
//!   commit).
//! - Records become durable in order.
//! - After a move, the old file is not overwritten until the first frame in the new file is durable
//!   and all earlier writes to the old file have completed.
//! - After a failure, no further records are reported as durable.

use std::collections::{BTreeSet, VecDeque};

use bytes::Bytes;
use raft_types::{EntryId, HardState, LogIndex, SnapshotMeta};

use crate::{
    disk::{DiskError, DiskResult, FileName, Request, RequestId, Response},
    encoder::{CompactError, EncodeError, EncodedFrame, Encoder},
    frame::Record,
    recovery::{Contents, Damage, LogFile},
    snapshot_file::NamedSnapshot,
    snapshot_files::SnapshotFiles,
};

/// An open write-ahead log, created by [`Opening`](crate::Opening). It does no I/O itself: the
/// driver passes its requests to a [`Disk`](crate::disk::Disk) and passes the responses back.
///
/// Methods that take a `submit` callback call it once for each disk request. The callback returns
/// the id that the driver will later pass back with the response. An id must not be reused until
/// its request has completed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wal {
    file: LogFile,
    encoder: Encoder,
    /// Everything in the file below this offset is durable.
    durable_before: u64,
    /// The writes that no sync covers yet, in order.
    writes: VecDeque<PendingWrite>,
    /// The open sync, and the last write that it covers.
    sync: Option<(RequestId, PendingWrite)>,
    /// The number of the first record in this file, until it is durable.
    moving: Option<u64>,
    /// Open requests for the file that the log has left. Their answers no longer matter, because
    /// the first record in the new file contains what they wrote.
    overtaken: BTreeSet<RequestId>,
    snapshots: SnapshotFiles,
    failure: Option<WalError>,
    /// The name of `file`, which all requests for it share.
    name: FileName,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct PendingWrite {
    id: RequestId,
    number: u64,
    /// The offset after the written frame, in bytes.
    end: u64,
    /// Whether the disk has completed the write.
    written: bool,
}

/// Describes what became durable as a result of a disk response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Completed {
    /// No record or snapshot became durable.
    Nothing,
    /// All records up to this number are now durable.
    Records(u64),
    /// The snapshot that ends with this entry is now durable. No record references it yet.
    Snapshot(EntryId),
}

impl Wal {
    /// Continues a log that holds `contents`, all of it durable.
    pub(crate) fn continuing(contents: &Contents) -> Self {
        Self {
            file: contents.file,
            encoder: Encoder::continuing(contents),
            durable_before: contents.end,
            writes: VecDeque::new(),
            sync: None,
            moving: None,
            overtaken: BTreeSet::new(),
            snapshots: SnapshotFiles::continuing(contents.snapshot().map(|named| named.place.slot)),
            failure: None,
            name: FileName::from(contents.file.name()),
        }
    }

    /// Returns the term and vote from the last record.
    pub fn hard_state(&self) -> HardState {
        self.encoder.hard_state()
    }

    /// Returns the snapshot that the log currently references.
    pub fn snapshot(&self) -> Option<&SnapshotMeta> {
        self.encoder.snapshot().map(|named| &named.meta)
    }

    /// Returns a reference to the snapshot that ends at `meta.last`, for use in a record. Returns
    /// `None` unless that snapshot is durable and not yet referenced by any record.
    pub fn saved_snapshot(&self, meta: &SnapshotMeta) -> Option<NamedSnapshot> {
        let place = self.snapshots.saved(meta.last)?;
        Some(NamedSnapshot { meta: meta.clone(), place })
    }

    /// Sets a named value as part of the next record, or removes it if `content` is `None`. The
    /// change is atomic with that record. Use this for any state that a Raft implementation
    /// persists in addition to its term, vote and entries.
    pub fn set_value(&mut self, name: String, content: Option<Bytes>) {
        self.encoder.set_value(name, content);
    }

    /// Writes a record and returns its number. The next record can be appended immediately, without
    /// waiting for the disk.
    ///
    /// # Errors
    /// Returns an error if the record is inconsistent with the log, or if the log has already
    /// failed. Nothing is written in either case.
    ///
    /// # Panics
    /// Panics if the record references a snapshot that has not been [saved](Self::saved_snapshot).
    pub fn append(
        &mut self,
        record: &Record,
        submit: impl FnOnce(Request) -> RequestId,
    ) -> Result<u64, AppendError> {
        if let Some(failure) = &self.failure {
            return Err(AppendError::Failed(failure.clone()));
        }
        if let Some(NamedSnapshot { meta, place }) = &record.snapshot {
            let saved = self.snapshots.saved(meta.last);
            assert_eq!(saved, Some(*place), "the snapshot of {} is named before it is durable", meta.last);
        }
        let frame = self.encoder.encode(record, self.durable_before)?;
        if let Some(named) = &record.snapshot {
            self.snapshots.name(named.place.slot, frame.number);
        }
        Ok(self.write(frame, submit))
    }

    fn write(&mut self, frame: EncodedFrame, submit: impl FnOnce(Request) -> RequestId) -> u64 {
        let (number, end) = (frame.number, frame.end());
        let EncodedFrame { number: _, offset, bytes } = frame;
        let id = submit(Request::Write { file: self.file_name(), offset, bytes });
        self.writes.push_back(PendingWrite { id, number, end, written: false });
        number
    }

    fn file_name(&self) -> FileName {
        self.name.clone()
    }

    /// Starts writing the data of a snapshot that ends with `last`. Once the data is durable, the
    /// log reports [`Completed::Snapshot`]. The caller should then either reference the snapshot in
    /// a record or [discard](Self::discard_snapshot) it.
    ///
    /// # Errors
    /// Returns an error if the log has already failed.
    pub fn save_snapshot(
        &mut self,
        last: EntryId,
        snapshot: &[u8],
        submit: impl FnOnce(Request) -> RequestId,
    ) -> Result<(), WalError> {
        self.save_shared_snapshot(last, Bytes::copy_from_slice(snapshot), crc32fast::hash(snapshot), submit)
    }

    /// Like [`save_snapshot`](Self::save_snapshot), but takes the data's CRC-32 as `checksum`
    /// instead of reading the data to compute it.
    ///
    /// # Errors
    /// Returns an error if the log has already failed.
    pub fn save_shared_snapshot(
        &mut self,
        last: EntryId,
        snapshot: Bytes,
        checksum: u32,
        submit: impl FnOnce(Request) -> RequestId,
    ) -> Result<(), WalError> {
        match &self.failure {
            Some(failure) => Err(failure.clone()),
            None => {
                self.snapshots.save(last, snapshot, checksum, submit);
                Ok(())
            }
        }
    }

    /// Releases a durable snapshot that is not referenced by any record.
    pub fn discard_snapshot(&mut self, last: EntryId) {
        self.snapshots.discard(last);
    }

    /// Writes a record that references a durable snapshot and changes nothing else. Returns the
    /// record's number.
    ///
    /// # Errors
    /// Returns an error if the snapshot's last entry is not in the log, or if the log has already
    /// failed.
    ///
    /// # Panics
    /// Panics under the same conditions as [`append`](Self::append).
    pub fn name_snapshot(
        &mut self,
        snapshot: NamedSnapshot,
        submit: impl FnOnce(Request) -> RequestId,
    ) -> Result<u64, AppendError> {
        let (hard_state, commit) = (self.encoder.hard_state(), self.encoder.commit());
        let record = Record { hard_state, commit, snapshot: Some(snapshot), entries: None };
        self.append(&record, submit)
    }

    /// Removes the entries up to `to`. The log moves to its other file, where the first record
    /// contains everything that remains. Returns the number of that record.
    ///
    /// Does nothing and returns `None` if the previous move is not durable yet, or if a write to
    /// the old file is still in flight and could overwrite the new log. In that case, try again
    /// later. Also returns `None` if the log has failed.
    ///
    /// # Errors
    /// Returns an error if no snapshot covers the entries. The log is left unchanged.
    pub fn compact(
        &mut self,
        to: LogIndex,
        submit: impl FnOnce(Request) -> RequestId,
    ) -> Result<Option<u64>, CompactError> {
        if self.moving.is_some() || !self.overtaken.is_empty() || self.failure.is_some() {
            return Ok(None);
        }
        let frame = self.encoder.compact(to)?;
        // The new frame contains everything that these requests were to make durable.
        self.overtaken.extend(self.writes.drain(..).filter(|write| !write.written).map(|write| write.id));
        self.overtaken.extend(self.sync.take().map(|(id, _)| id));
        self.file = self.file.other();
        self.name = FileName::from(self.file.name());
        self.durable_before = 0;
        self.moving = Some(frame.number);
        Ok(Some(self.write(frame, submit)))
    }

    /// Handles a response from the disk.
    ///
    /// # Errors
    /// Returns an error if the disk failed, or if the response does not match a pending request.
    /// The log is then permanently unusable: after a failed sync there is no way to tell which
    /// writes are durable, and a second sync may falsely report success.
    pub fn complete(
        &mut self,
        id: RequestId,
        result: DiskResult,
        mut submit: impl FnMut(Request) -> RequestId,
    ) -> Result<Completed, WalError> {
        if let Some(failure) = &self.failure {
            return Err(failure.clone());
        }
        let completed = self
            .take_answer(id, result, &mut submit)
            .inspect_err(|error| self.failure = Some(error.clone()))?;
        self.sync_what_is_written(submit);
        Ok(completed)
    }

    fn take_answer(
        &mut self,
        id: RequestId,
        result: DiskResult,
        submit: impl FnOnce(Request) -> RequestId,
    ) -> Result<Completed, WalError> {
        let response = result?;
        if self.overtaken.remove(&id) {
            return Ok(Completed::Nothing);
        }
        if let Some(saved) = self.snapshots.complete(id, &response, submit) {
            return Ok(saved.map_or(Completed::Nothing, Completed::Snapshot));
        }
        let unexpected = WalError::UnexpectedAnswer { id };
        match response {
            Response::Written => {
                let mut open = self.writes.iter_mut().filter(|write| !write.written);
                open.find(|write| write.id == id).ok_or(unexpected)?.written = true;
                Ok(Completed::Nothing)
            }
            Response::Synced => {
                let (_, PendingWrite { number, end, .. }) =
                    self.sync.take_if(|(sync, _)| *sync == id).ok_or(unexpected)?;
                self.durable_before = end;
                self.moving.take_if(|moving| *moving <= number);
                self.snapshots.durable(number);
                Ok(Completed::Records(number))
            }
            Response::Read(_) => Err(unexpected),
        }
    }

    /// Syncs the completed writes, up to the first one that is not complete. Writes may complete
    /// out of order, but records must become durable in order.
    fn sync_what_is_written(&mut self, submit: impl FnOnce(Request) -> RequestId) {
        if self.sync.is_some() {
            return;
        }
        let written = self.writes.iter().take_while(|write| write.written).count();
        let last = self.writes.drain(..written).next_back();
        self.sync = last.map(|last| (submit(Request::Sync { file: self.file_name() }), last));
    }
}

/// A fatal error that makes the log unusable.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WalError {
    /// The disk failed.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// The files are corrupted.
    #[error(transparent)]
    Damage(#[from] Damage),
    /// The response does not match a pending request, or has the wrong type. This indicates a bug
    /// in the disk or the driver.
    #[error("unexpected response to disk request {}", id.0)]
    UnexpectedAnswer {
        /// The request id of the response.
        id: RequestId,
    },
}

/// The error returned when a record cannot be written.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AppendError {
    /// The record is inconsistent with the log. The log is unchanged.
    #[error(transparent)]
    Record(#[from] EncodeError),
    /// The log has failed.
    #[error("the log is unusable after an earlier failure")]
    Failed(#[source] WalError),
}

#[cfg(test)]
mod tests {
    use raft_types::{LogSlice, Term};

    use super::*;

    /// A log with the requests that it has made, numbered from 0.
    struct Driver {
        wal: Wal,
        requests: Vec<Request>,
    }

    impl Driver {
        fn new() -> Self {
            Self { wal: Wal::continuing(&Contents::default()), requests: Vec::new() }
        }

        fn append(&mut self) -> Result<u64, AppendError> {
            let record = Record {
                hard_state: HardState::recovered(Term(1), None),
                commit: LogIndex(0),
                snapshot: None,
                entries: None,
            };
            self.append_record(&record)
        }

        fn append_record(&mut self, record: &Record) -> Result<u64, AppendError> {
            let Self { wal, requests } = self;
            wal.append(record, |request| submit(requests, request))
        }

        fn complete(&mut self, id: u64, result: DiskResult) -> Result<Completed, WalError> {
            let Self { wal, requests } = self;
            wal.complete(RequestId(id), result, |request| submit(requests, request))
        }

        /// The requests from number `from` on: the offset of each write, and `None` for a sync.
        fn asked(&mut self, from: usize) -> Vec<Option<u64>> {
            let asked = self.requests[from..].iter().map(|request| match request {
                Request::Write { file: _, offset, bytes: _ } => Some(*offset),
                Request::Sync { file: _ } => None,
                Request::Read { .. } => panic!("an open log reads nothing"),
            });
            asked.collect()
        }
    }

    fn submit(requests: &mut Vec<Request>, request: Request) -> RequestId {
        requests.push(request);
        RequestId(requests.len() as u64 - 1)
    }

    fn failed(operation: &'static str) -> DiskError {
        DiskError { operation, file: FileName::from("log.0"), reason: "worn out".into() }
    }

    #[test]
    fn writes_that_complete_during_a_sync_share_the_next() {
        let mut driver = Driver::new();
        for number in 1..=3 {
            assert_eq!(driver.append(), Ok(number));
        }
        assert_eq!(driver.asked(0), [Some(0), Some(512), Some(1024)]);
        assert_eq!(driver.complete(0, Ok(Response::Written)), Ok(Completed::Nothing));
        assert_eq!(driver.asked(3), [None]);
        assert_eq!(driver.complete(1, Ok(Response::Written)), Ok(Completed::Nothing));
        assert_eq!(driver.complete(2, Ok(Response::Written)), Ok(Completed::Nothing));
        assert_eq!(driver.asked(4), []);
        assert_eq!(driver.complete(3, Ok(Response::Synced)), Ok(Completed::Records(1)));
        assert_eq!(driver.asked(4), [None]);
        assert_eq!(driver.complete(4, Ok(Response::Synced)), Ok(Completed::Records(3)));
        assert_eq!(driver.asked(5), []);
    }

    #[test]
    fn a_write_that_is_not_completed_holds_up_the_syncs_of_those_behind_it() {
        let mut driver = Driver::new();
        for _ in 0..3 {
            driver.append().unwrap();
        }
        assert_eq!(driver.complete(1, Ok(Response::Written)), Ok(Completed::Nothing));
        assert_eq!(driver.asked(3), []);
        assert_eq!(driver.complete(0, Ok(Response::Written)), Ok(Completed::Nothing));
        assert_eq!(driver.asked(3), [None]);
        assert_eq!(
            driver.complete(3, Ok(Response::Synced)),
            Ok(Completed::Records(2)),
            "the third is not written yet"
        );
        assert_eq!(driver.asked(4), []);
    }

    /// `durable before` tells damage from a torn tail, so it must be neither too small nor too
    /// large.
    #[test]
    fn a_frame_tells_what_was_durable_before_it() {
        let mut driver = Driver::new();
        driver.append().unwrap();
        driver.append().unwrap();
        driver.complete(0, Ok(Response::Written)).unwrap();
        driver.append().unwrap();
        driver.complete(2, Ok(Response::Synced)).unwrap();
        driver.append().unwrap();
        let durable_before = driver.requests.iter().filter_map(|request| match request {
            Request::Write { file: _, offset: _, bytes } => {
                bytes[24..32].try_into().ok().map(u64::from_le_bytes)
            }
            Request::Sync { .. } | Request::Read { .. } => None,
        });
        assert_eq!(durable_before.collect::<Vec<_>>(), [0, 0, 0, 512]);
    }

    #[test]
    fn a_failed_request_stops_the_log() {
        for operation in ["write", "sync"] {
            let mut driver = Driver::new();
            driver.append().unwrap();
            driver.append().unwrap();
            driver.complete(0, Ok(Response::Written)).unwrap();
            let id = if operation == "write" { 1 } else { 2 };
            let failure = WalError::Disk(failed(operation));
            assert_eq!(driver.complete(id, Err(failed(operation))), Err(failure.clone()));
            assert_eq!(driver.complete(3 - id, Ok(Response::Synced)), Err(failure.clone()));
            assert_eq!(driver.append(), Err(AppendError::Failed(failure)));
            assert_eq!(driver.asked(3), [], "nothing is tried again");
        }
    }

    #[test]
    fn a_completion_without_a_request_is_refused() {
        for (id, response) in [
            (0, Response::Synced),
            (0, Response::Read("".into())),
            (1, Response::Synced),
            (1, Response::Written),
            (7, Response::Written),
        ] {
            let mut driver = Driver::new();
            driver.append().unwrap();
            let unexpected = WalError::UnexpectedAnswer { id: RequestId(id) };
            assert_eq!(driver.complete(id, Ok(response)), Err(unexpected));
        }
        let mut driver = Driver::new();
        driver.append().unwrap();
        driver.complete(0, Ok(Response::Written)).unwrap();
        let unexpected = WalError::UnexpectedAnswer { id: RequestId(0) };
        assert_eq!(driver.complete(0, Ok(Response::Synced)), Err(unexpected), "the sync has another id");
        let mut driver = Driver::new();
        driver.append().unwrap();
        driver.append().unwrap();
        driver.complete(1, Ok(Response::Written)).unwrap();
        let unexpected = WalError::UnexpectedAnswer { id: RequestId(1) };
        assert_eq!(driver.complete(1, Ok(Response::Written)), Err(unexpected));
    }

    #[test]
    fn a_record_that_does_not_fit_leaves_the_log_as_it_was() {
        let mut driver = Driver::new();
        let detached = Record {
            hard_state: HardState::default(),
            commit: LogIndex(0),
            snapshot: None,
            entries: Some(LogSlice::empty(EntryId::new(1, 1))),
        };
        let before = driver.wal.clone();
        assert!(matches!(driver.append_record(&detached), Err(AppendError::Record(EncodeError::Misfit(_)))));
        assert_eq!(driver.wal, before);
        assert_eq!(driver.append(), Ok(1));
    }
}
