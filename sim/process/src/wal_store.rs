//! A log store backed by the write-ahead log.

use std::{collections::VecDeque, mem};

use bytes::Bytes;
use raft_types::{EntryId, LogIndex, LogSlice, SnapshotMeta};
use raft_wal::{
    AppendError, Completed, Opening, Progress, Record, Values, Wal, WalError,
    disk::{DiskResult, RequestId},
};

use crate::{
    adapter::{Persist, Recovered, StoredSnapshot},
    log_store::{DiskQueue, LogStore, StoreError, StoreEvent},
};

/// A log store backed by `raft-wal`. Each [`Persist`] is written as one record, and therefore as
/// one frame in the file.
#[derive(Clone, Debug, Default)]
pub struct WalStore {
    state: State,
    /// The values that were recovered, until they are taken.
    recovered_values: Values,
    /// Changes of values, each with the number of the write that is to make it.
    value_changes: VecDeque<(u64, String, Option<Bytes>)>,
}

#[derive(Clone, Debug, Default)]
enum State {
    /// The log was not opened yet, or opening it has failed.
    #[default]
    Closed,
    Opening(Opening),
    Open {
        wal: Wal,
        /// The writes that are not durable yet, in order, each with two numbers: the log counts
        /// records since it was created, and the implementation counts writes since its process
        /// started.
        pending: VecDeque<PendingWrite>,
    },
}

#[derive(Clone, Copy, Debug)]
struct PendingWrite {
    record_number: u64,
    write_number: u64,
}

impl LogStore for WalStore {
    fn fork(&self) -> Option<Self> {
        Some(self.clone())
    }

    fn open(&mut self, disk: &mut DiskQueue) {
        self.state = State::Opening(Opening::start(|request| disk.submit(request)));
    }

    /// # Panics
    /// Panics if the log is not open, or if the write is inconsistent with the log, for example
    /// because its entries would leave a gap.
    fn append(&mut self, write_number: u64, write: &Persist, disk: &mut DiskQueue) {
        let State::Open { wal, pending } = &mut self.state else {
            panic!("write {write_number} was issued before the log was opened");
        };
        while self.value_changes.front().is_some_and(|(write, ..)| *write <= write_number)
            && let Some((_, name, content)) = self.value_changes.pop_front()
        {
            wal.set_value(name, content);
        }
        let Persist { hard_state, commit, snapshot, entries } = write;
        let named = snapshot.as_ref().map(|meta| {
            let saved = wal.saved_snapshot(meta);
            saved.unwrap_or_else(|| panic!("write {write_number} installs unsaved snapshot {}", meta.last))
        });
        // An installed snapshot replaces the log. If the write has no entries, nothing follows the
        // snapshot.
        let behind = snapshot.as_ref().map(|meta| LogSlice::empty(meta.last));
        let record = Record {
            // Every record contains the hard state. A write contains the hard state only when it
            // changes.
            hard_state: hard_state.unwrap_or(wal.hard_state()),
            commit: *commit,
            snapshot: named,
            entries: entries.clone().or(behind),
        };
        match wal.append(&record, |request| disk.submit(request)) {
            Ok(record_number) => pending.push_back(PendingWrite { record_number, write_number }),
            // The caller of `complete` learns of the failure, and the write never becomes durable.
            Err(AppendError::Failed(_)) => (),
            Err(AppendError::Record(error)) => panic!("failed to log write {write_number}: {error}"),
        }
    }

    fn set_value(&mut self, write: u64, name: String, content: Option<Bytes>) {
        self.value_changes.push_back((write, name, content));
    }

    fn take_values(&mut self) -> Values {
        mem::take(&mut self.recovered_values)
    }

    /// # Panics
    /// Panics if the log is not open.
    fn save_snapshot(&mut self, last: EntryId, bytes: &[u8], disk: &mut DiskQueue) {
        self.save_shared_snapshot(last, Bytes::copy_from_slice(bytes), crc32fast::hash(bytes), disk);
    }

    /// # Panics
    /// Panics if the log is not open.
    fn save_shared_snapshot(&mut self, last: EntryId, bytes: Bytes, checksum: u32, disk: &mut DiskQueue) {
        // If the log has failed, the caller of `complete` learns that, and the snapshot is never
        // saved.
        let wal = self.open_wal();
        let _failed = wal.save_shared_snapshot(last, bytes, checksum, |request| disk.submit(request));
    }

    /// # Panics
    /// Panics if the log is not open, if it does not contain the snapshot's last entry, or if the
    /// snapshot has not been saved.
    fn name_snapshot(&mut self, snapshot: &SnapshotMeta, disk: &mut DiskQueue) {
        let wal = self.open_wal();
        let saved = wal.saved_snapshot(snapshot);
        let named = saved.unwrap_or_else(|| panic!("the snapshot of {} was never saved", snapshot.last));
        match wal.name_snapshot(named, |request| disk.submit(request)) {
            Ok(_) | Err(AppendError::Failed(_)) => (),
            Err(AppendError::Record(error)) => panic!("failed to record the snapshot in the log: {error}"),
        }
    }

    /// # Panics
    /// Panics if the log is not open.
    fn discard_snapshot(&mut self, last: EntryId) {
        self.open_wal().discard_snapshot(last);
    }

    /// # Panics
    /// Panics if the log is not open, or if the entries are not covered by a snapshot.
    fn compact(&mut self, to: LogIndex, disk: &mut DiskQueue) -> bool {
        match self.open_wal().compact(to, |request| disk.submit(request)) {
            Ok(moved) => moved.is_some(),
            Err(error) => panic!("failed to compact the log: {error}"),
        }
    }

    fn complete(
        &mut self,
        id: RequestId,
        result: DiskResult,
        disk: &mut DiskQueue,
    ) -> Result<StoreEvent, StoreError> {
        let submit = |request| disk.submit(request);
        let failed = |error: WalError| StoreError(error.to_string());
        if let State::Open { wal, pending } = &mut self.state {
            let durable = match wal.complete(id, result, submit).map_err(failed)? {
                Completed::Nothing => return Ok(StoreEvent::Pending),
                Completed::Snapshot(last) => return Ok(StoreEvent::SnapshotSaved(last)),
                Completed::Records(durable) => durable,
            };
            let covered = pending.iter().take_while(|write| write.record_number <= durable).count();
            let last = pending.drain(..covered).next_back();
            return Ok(last.map_or(StoreEvent::Pending, |write| StoreEvent::Durable(write.write_number)));
        }
        let State::Opening(opening) = mem::take(&mut self.state) else {
            return Err(failed(WalError::UnexpectedAnswer { id }));
        };
        match opening.complete(id, result, submit).map_err(failed)? {
            Progress::Pending(opening) => {
                self.state = State::Opening(opening);
                Ok(StoreEvent::Pending)
            }
            Progress::Open { wal, contents, snapshot } => {
                self.state = State::Open { wal, pending: VecDeque::new() };
                self.recovered_values = contents.values().clone();
                let stored = |bytes| Some(StoredSnapshot { meta: contents.snapshot()?.meta.clone(), bytes });
                Ok(StoreEvent::Recovered(Box::new(Recovered {
                    hard_state: contents.hard_state(),
                    commit: contents.commit(),
                    snapshot: snapshot.and_then(stored),
                    log: contents.log(),
                })))
            }
        }
    }
}

impl WalStore {
    fn open_wal(&mut self) -> &mut Wal {
        match &mut self.state {
            State::Open { wal, .. } => wal,
            State::Closed | State::Opening(_) => panic!("the log is not open"),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use raft_types::{Configuration, Entry, HardState, NodeId, Payload, SnapshotHandle, Term};
    use raft_wal::disk::{DiskError, FileName, Request, Response};

    use super::*;

    type Files = BTreeMap<FileName, Vec<u8>>;

    /// A server with a store, whose disk answers in order and loses nothing.
    #[derive(Default)]
    struct TestServer {
        store: WalStore,
        queue: DiskQueue,
        files: Files,
        open: VecDeque<(RequestId, Request)>,
    }

    impl TestServer {
        /// Starts from the files that an earlier incarnation left.
        fn boot(files: Files) -> (Self, StoreEvent) {
            let mut server = Self { files, ..Self::default() };
            server.store.open(&mut server.queue);
            let event = server.run().pop().expect("opening ends with an event");
            (server, event)
        }

        fn append(&mut self, number: u64, write: &Persist) {
            self.store.append(number, write, &mut self.queue);
        }

        /// Answers all requests, and returns the resulting events.
        fn run(&mut self) -> Vec<StoreEvent> {
            let mut events = Vec::new();
            while let Some((id, result)) = self.answer() {
                events.push(self.store.complete(id, result, &mut self.queue).expect("the disk is well"));
            }
            events.retain(|event| *event != StoreEvent::Pending);
            events
        }

        fn answer(&mut self) -> Option<(RequestId, DiskResult)> {
            self.open.extend(self.queue.drain());
            let (id, request) = self.open.pop_front()?;
            let response = match request {
                Request::Read { file, offset, most } => {
                    let bytes = self.files.get(&file).cloned().unwrap_or_default();
                    Response::Read(bytes.into_iter().skip(offset as usize).take(most as usize).collect())
                }
                Request::Write { file, offset, bytes } => {
                    let (start, end) = (offset as usize, offset as usize + bytes.len());
                    let image = self.files.entry(file).or_default();
                    image.resize(image.len().max(end), 0);
                    image[start..end].copy_from_slice(&bytes);
                    Response::Written
                }
                Request::Sync { file: _ } => Response::Synced,
            };
            Some((id, Ok(response)))
        }
    }

    fn vote() -> Persist {
        let hard_state = Some(HardState::recovered(Term(2), NodeId::new(3)));
        Persist { hard_state, commit: LogIndex(0), snapshot: None, entries: None }
    }

    fn entries() -> Persist {
        let entry = |payload| Entry { term: Term(2), payload };
        let entries = vec![entry(Payload::Noop), entry(Payload::Command(Bytes::from_static(b"x=1")))];
        let entries = LogSlice::new(EntryId::ORIGIN, entries).expect("equal terms");
        Persist { hard_state: None, commit: LogIndex(1), snapshot: None, entries: Some(entries) }
    }

    #[test]
    fn an_empty_disk_recovers_nothing() {
        let (_, event) = TestServer::boot(Files::new());
        let nothing = Recovered {
            hard_state: HardState::default(),
            commit: LogIndex(0),
            snapshot: None,
            log: LogSlice::empty(EntryId::ORIGIN),
        };
        assert_eq!(event, StoreEvent::Recovered(nothing.into()));
    }

    /// Each incarnation numbers its writes anew, possibly with gaps, and continues the same file.
    #[test]
    fn written_entries_are_recovered_by_later_incarnations() {
        let (mut server, _) = TestServer::boot(Files::new());
        server.append(1, &vote());
        assert_eq!(server.run(), [StoreEvent::Durable(1)]);

        let (mut server, event) = TestServer::boot(server.files);
        let StoreEvent::Recovered(recovered) = event else { panic!("not recovered: {event:?}") };
        assert_eq!(Some(recovered.hard_state), vote().hard_state);
        server.append(1, &entries());
        assert_eq!(server.run(), [StoreEvent::Durable(1)]);
        let hard_state = HardState::recovered(Term(4), NodeId::new(1));
        server.append(
            4,
            &Persist { hard_state: Some(hard_state), commit: LogIndex(1), snapshot: None, entries: None },
        );
        server.append(7, &Persist { commit: LogIndex(2), entries: None, ..entries() });
        assert_eq!(server.run(), [StoreEvent::Durable(4), StoreEvent::Durable(7)]);

        let (_, event) = TestServer::boot(server.files);
        let log = entries().entries.expect("it has entries");
        assert_eq!(
            event,
            StoreEvent::Recovered(Recovered { hard_state, commit: LogIndex(2), snapshot: None, log }.into())
        );
    }

    #[test]
    fn writes_in_flight_become_durable_in_order() {
        let (mut server, _) = TestServer::boot(Files::new());
        for number in [2, 3, 5] {
            server.append(number, &vote());
        }
        assert_eq!(server.run(), [StoreEvent::Durable(2), StoreEvent::Durable(5)]);
    }

    #[test]
    fn nothing_is_recovered_before_the_sync() {
        let mut server = TestServer::default();
        server.store.open(&mut server.queue);
        for _ in 0..2 {
            let (id, result) = server.answer().expect("the files are read");
            assert_eq!(server.store.complete(id, result, &mut server.queue), Ok(StoreEvent::Pending));
        }
        let (id, result) = server.answer().expect("the file is synced");
        assert_eq!(result, Ok(Response::Synced));
        let event = server.store.complete(id, result, &mut server.queue);
        assert!(matches!(event, Ok(StoreEvent::Recovered(_))), "{event:?}");
    }

    #[test]
    fn a_disk_that_fails_stops_the_store() {
        let (mut server, _) = TestServer::boot(Files::new());
        server.append(1, &vote());
        server.append(2, &vote());
        let (id, _) = server.answer().expect("a write is open");
        let failure = DiskError { operation: "write", file: FileName::from("log"), reason: "full".into() };
        let stopped = StoreError("write of log failed: full".to_owned());
        assert_eq!(server.store.complete(id, Err(failure), &mut server.queue), Err(stopped.clone()));
        let (id, result) = server.answer().expect("another write is open");
        assert_eq!(server.store.complete(id, result, &mut server.queue), Err(stopped));
        server.append(3, &vote());
        assert_eq!(server.answer(), None, "nothing is asked of it any more");
    }

    #[test]
    fn a_damaged_file_is_refused() {
        let (mut server, _) = TestServer::boot(Files::new());
        for (number, write) in [(1, vote()), (2, entries())] {
            server.append(number, &write);
            server.run();
        }
        server.files.get_mut(&FileName::from("log.0")).expect("it is there")[32] ^= 1;
        let mut next = TestServer { files: server.files, ..TestServer::default() };
        next.store.open(&mut next.queue);
        let (id, result) = next.answer().expect("the first file is read");
        assert_eq!(next.store.complete(id, result, &mut next.queue), Ok(StoreEvent::Pending));
        let (id, result) = next.answer().expect("the second file is read");
        let refused = next.store.complete(id, result, &mut next.queue).expect_err("it is damaged");
        assert!(refused.0.starts_with("the frame at offset 0 is corrupted or missing"), "{refused}");
    }

    #[test]
    fn an_answer_before_anything_was_asked_is_refused() {
        let mut server = TestServer::default();
        let answer = server.store.complete(RequestId(1), Ok(Response::Synced), &mut server.queue);
        assert_eq!(answer, Err(StoreError("unexpected response to disk request 1".to_owned())));
    }

    #[test]
    #[should_panic(expected = "write 1 was issued before the log was opened")]
    fn nothing_is_written_before_the_log_is_open() {
        TestServer::default().append(1, &vote());
    }

    #[test]
    #[should_panic(expected = "failed to log write 1: the new entries follow 2@2")]
    fn entries_that_do_not_attach_are_a_bug_of_the_implementation() {
        let (mut server, _) = TestServer::boot(Files::new());
        let entries = Some(LogSlice::empty(EntryId::new(2, 2)));
        server.append(1, &Persist { entries, ..vote() });
    }

    fn snapshot(last: EntryId) -> SnapshotMeta {
        let configuration = Configuration::of_voters(NodeId::new(1));
        SnapshotMeta { last, configuration, handle: SnapshotHandle(last.index.0) }
    }

    fn recovered(event: StoreEvent) -> Recovered {
        let StoreEvent::Recovered(recovered) = event else { panic!("not recovered: {event:?}") };
        *recovered
    }

    #[test]
    fn a_snapshot_is_named_beside_the_log_which_is_then_compacted() {
        let (mut server, _) = TestServer::boot(Files::new());
        server.append(1, &entries());
        let meta = snapshot(EntryId::new(2, 1));
        server.store.save_snapshot(meta.last, b"state", &mut server.queue);
        assert_eq!(server.run(), [StoreEvent::Durable(1), StoreEvent::SnapshotSaved(meta.last)]);
        server.store.name_snapshot(&meta, &mut server.queue);
        assert!(server.store.compact(LogIndex(1), &mut server.queue));
        assert!(!server.store.compact(LogIndex(1), &mut server.queue), "the first move is not durable yet");
        server.append(2, &vote());
        assert_eq!(server.run(), [StoreEvent::Durable(2)]);
        let (_, event) = TestServer::boot(server.files);
        let recovered = recovered(event);
        let bytes = Bytes::from_static(b"state");
        assert_eq!(recovered.snapshot, Some(StoredSnapshot { meta: meta.clone(), bytes }));
        assert_eq!((recovered.log.prev(), recovered.log.len()), (meta.last, 1));
        assert_eq!(Some(recovered.hard_state), vote().hard_state);
    }

    #[test]
    fn a_snapshot_that_is_installed_takes_the_place_of_the_log() {
        let (mut server, _) = TestServer::boot(Files::new());
        server.append(1, &entries());
        let meta = snapshot(EntryId::new(2, 9));
        server.store.save_snapshot(meta.last, b"later", &mut server.queue);
        server.run();
        server.append(2, &Persist { snapshot: Some(meta.clone()), commit: LogIndex(9), ..vote() });
        assert_eq!(server.run(), [StoreEvent::Durable(2)]);
        let (_, event) = TestServer::boot(server.files);
        let recovered = recovered(event);
        assert_eq!(recovered.snapshot.map(|stored| stored.bytes), Some(Bytes::from_static(b"later")));
        assert_eq!(recovered.log, LogSlice::empty(meta.last));
    }

    #[test]
    #[should_panic(expected = "write 1 installs unsaved snapshot 2@9")]
    fn a_snapshot_that_is_not_saved_cannot_be_installed() {
        let (mut server, _) = TestServer::boot(Files::new());
        server.append(1, &Persist { snapshot: Some(snapshot(EntryId::new(2, 9))), ..vote() });
    }
}
