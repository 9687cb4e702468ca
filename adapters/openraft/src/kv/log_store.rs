//! Stores the log, vote and commit index in a single append-only file.
//!
//! Each record describes one operation, such as appending an entry or truncating the log. Replaying
//! the records in order reconstructs the log. When entries are purged, the remaining entries are
//! written to a new file that then replaces the old one.

use std::{
    collections::BTreeMap,
    fmt::Debug,
    io::{self, ErrorKind, Write},
    ops::RangeBounds,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use bytes::Bytes;
use openraft::{
    BasicNode, Entry, EntryPayload, LogId, LogState, OptionalSend, RaftLogReader, Vote,
    storage::{IOFlushed, RaftLogStorage},
};
use openraft_rt::AsyncRuntime;
use serde::{Deserialize, Serialize};
use wavetank_process::{fs, message};

use super::{Command, Types};
use crate::{runtime::Runtime, types::LeaderId};

type LogEntry = Entry<LeaderId, EntryPayload<Command, u64, BasicNode>>;

/// The log of a server. Clones refer to the same log.
#[derive(Clone)]
#[expect(missing_debug_implementations, reason = "what openraft waits with for a flush has none")]
pub struct LogStore(Arc<Mutex<Log>>);

struct Log {
    folder: PathBuf,
    file: fs::File,
    state: LogContent,
    /// What to notify when the appended entries are durable.
    unflushed: Vec<IOFlushed<Types>>,
    /// Whether a sync has failed. Later syncs may succeed without writing what the failed one
    /// should have written.
    has_failed: bool,
}

/// The state that results from the records.
#[derive(Debug, Default)]
struct LogContent {
    vote: Option<Vote<LeaderId>>,
    committed: Option<LogId<LeaderId>>,
    purged: Option<LogId<LeaderId>>,
    entries: BTreeMap<u64, Written>,
}

/// An entry, and its record as it is in the file. A new file gets the same record.
#[derive(Debug)]
struct Written {
    entry: LogEntry,
    record: Bytes,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Record {
    Vote(Vote<LeaderId>),
    Committed(Option<LogId<LeaderId>>),
    Entry(LogEntry),
    /// The log ends with this entry.
    Truncated(Option<LogId<LeaderId>>),
    /// The log begins after this entry.
    Purged(LogId<LeaderId>),
}

/// The size of what precedes a record: its length and its checksum.
const HEADER: usize = 8;

impl Record {
    /// The record as it is in the file.
    fn to_bytes(&self) -> Bytes {
        let record = message::encode(self);
        let (length, checksum) = (record.len() as u32, crc32fast::hash(&record));
        [&length.to_le_bytes()[..], &checksum.to_le_bytes(), &record].concat().into()
    }

    /// Reads the first record in these bytes, and returns it with its size. `None` if there is
    /// none, or if it is incomplete.
    fn read(bytes: &[u8]) -> Option<(Self, usize)> {
        let (length, rest) = bytes.split_first_chunk()?;
        let (checksum, rest) = rest.split_first_chunk()?;
        let record = rest.get(..u32::from_le_bytes(*length) as usize)?;
        let is_whole = crc32fast::hash(record) == u32::from_le_bytes(*checksum);
        let decoded = message::decode(record).ok().filter(|_| is_whole)?;
        Some((decoded, HEADER + record.len()))
    }
}

impl LogContent {
    /// Applies a record, which is in the file as `bytes`.
    fn apply(&mut self, record: Record, bytes: Bytes) {
        match record {
            Record::Vote(vote) => self.vote = Some(vote),
            Record::Committed(committed) => self.committed = committed,
            Record::Entry(entry) => {
                self.entries.insert(entry.log_id.index, Written { entry, record: bytes });
            }
            Record::Truncated(last) => _ = self.entries.split_off(&last.map_or(0, |last| last.index + 1)),
            Record::Purged(last) => self.purge(last),
        }
    }

    /// The log now begins after this entry.
    fn purge(&mut self, last: LogId<LeaderId>) {
        self.entries = self.entries.split_off(&(last.index + 1));
        self.purged = Some(last);
    }

    /// The records that result in this state, as they are in a file.
    fn to_bytes(&self) -> Vec<u8> {
        let (vote, purged) = (self.vote.map(Record::Vote), self.purged.map(Record::Purged));
        let first = vote.into_iter().chain(purged).chain([Record::Committed(self.committed)]);
        let first = first.map(|record| record.to_bytes());
        let entries = self.entries.values().map(|written| written.record.clone());
        first.chain(entries).collect::<Vec<_>>().concat()
    }
}

fn log_file(folder: &Path) -> PathBuf {
    folder.join("log")
}

/// Writes a log to a new file, and replaces the old one when the new one is durable. Returns the new
/// file, to which records can be added.
fn write_anew(folder: &Path, state: &LogContent) -> io::Result<fs::File> {
    let new = folder.join("log.new");
    let mut file = fs::File::create(&new)?;
    file.write_all(&state.to_bytes())?;
    file.sync_all()?;
    fs::rename(new, log_file(folder))?;
    fs::File::open(folder)?.sync_all()?;
    Ok(file)
}

impl Log {
    fn write(&mut self, records: Vec<Record>) -> io::Result<()> {
        let written = records.iter().map(Record::to_bytes).collect::<Vec<_>>();
        self.file.write_all(&written.concat())?;
        records.into_iter().zip(written).for_each(|(record, bytes)| self.state.apply(record, bytes));
        Ok(())
    }

    /// Writes a record. Returns when this record and all earlier ones are durable.
    fn write_durably(&mut self, record: Record) -> io::Result<()> {
        self.write(vec![record])?;
        self.sync()
    }

    /// Makes everything durable that was written. After a failure this always fails, until the log
    /// is opened again.
    fn sync(&mut self) -> io::Result<()> {
        if self.has_failed {
            return Err(io::Error::other("an earlier sync failed: restart the server"));
        }
        self.file.sync_data().inspect_err(|_| self.has_failed = true)
    }

    /// Makes all appended entries durable, and notifies openraft.
    fn flush(&mut self) {
        let result = self.sync();
        for waiting in self.unflushed.drain(..) {
            waiting
                .io_completed(result.as_ref().copied().map_err(|error| io::Error::other(error.to_string())));
        }
    }
}

impl LogStore {
    /// Opens the log in the given directory, or creates a new one.
    ///
    /// # Errors
    /// Returns an error if the files cannot be opened.
    pub fn open(folder: &Path) -> io::Result<Self> {
        fs::create_dir_all(folder)?;
        let mut rest = match fs::read(log_file(folder)) {
            Err(error) if error.kind() == ErrorKind::NotFound => Bytes::new(),
            read => Bytes::from(read?),
        };
        let mut state = LogContent::default();
        while let Some((record, length)) = Record::read(&rest) {
            state.apply(record, rest.split_to(length));
        }
        // Leaves out a record that a power loss has torn. The records that were read must be
        // durable before they are used. A sync of the old file would not be enough: after a failed
        // sync, the next one may succeed without writing them.
        let file = write_anew(folder, &state)?;
        let log = Log { folder: folder.to_owned(), file, state, unflushed: Vec::new(), has_failed: false };
        Ok(Self(Arc::new(Mutex::new(log))))
    }

    fn log(&self) -> MutexGuard<'_, Log> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl RaftLogReader<Types> for LogStore {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: R,
    ) -> io::Result<Vec<LogEntry>> {
        Ok(self.log().state.entries.range(range).map(|(_, written)| written.entry.clone()).collect())
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote<LeaderId>>> {
        Ok(self.log().state.vote)
    }
}

impl RaftLogStorage<Types> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        let LogContent { purged, ref entries, .. } = self.log().state;
        let last = entries.last_key_value().map(|(_, written)| written.entry.log_id);
        Ok(LogState { last_purged_log_id: purged, last_log_id: last.or(purged) })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote<LeaderId>) -> io::Result<()> {
        self.log().write_durably(Record::Vote(*vote))
    }

    /// The commit index may be lost in a power loss, in which case the next leader sends it again.
    async fn save_committed(&mut self, committed: Option<LogId<LeaderId>>) -> io::Result<()> {
        self.log().write(vec![Record::Committed(committed)])
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId<LeaderId>>> {
        Ok(self.log().state.committed)
    }

    /// Returns before the entries are durable. They become durable on the next flush, along with
    /// any other entries appended before then.
    async fn append<I>(&mut self, entries: I, flushed: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = LogEntry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut log = self.log();
        log.write(entries.into_iter().map(Record::Entry).collect())?;
        log.unflushed.push(flushed);
        if log.unflushed.len() == 1 {
            let store = self.clone();
            drop(Runtime::spawn(async move { store.log().flush() }));
        }
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogId<LeaderId>>) -> io::Result<()> {
        self.log().write_durably(Record::Truncated(last))
    }

    async fn purge(&mut self, last: LogId<LeaderId>) -> io::Result<()> {
        let mut log = self.log();
        log.state.purge(last);
        log.file = write_anew(&log.folder, &log.state)?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::{
        rc::Rc,
        sync::atomic::{AtomicU64, Ordering},
    };

    use openraft::{
        StorageError,
        testing::log::{StoreBuilder, Suite},
    };
    use wavetank_process::fs::simulated;

    use super::*;
    use crate::kv::StateMachine;

    /// Creates each store in another folder.
    #[derive(Default)]
    struct Builder(AtomicU64);

    impl StoreBuilder<Types, LogStore, StateMachine> for Builder {
        async fn build(&self) -> Result<((), LogStore, StateMachine), StorageError<Types>> {
            let folder = PathBuf::from(self.0.fetch_add(1, Ordering::Relaxed).to_string());
            let log = LogStore::open(&folder).expect("a simulated disk is sound");
            Ok(((), log, StateMachine::open(&folder)))
        }
    }

    /// openraft's own tests for storage.
    #[test]
    fn the_store_passes_the_storage_suite_of_openraft() {
        simulated::enter(&Rc::default(), || {
            let tested = Runtime::new(1).block_on(Suite::test_all(Builder::default()));
            assert_eq!(tested, Ok(()));
        });
    }
}
