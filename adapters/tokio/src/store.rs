//! Ready-made storage for a Raft that accesses its storage through a trait. It keeps the term,
//! vote, log and snapshot on the simulated disk, and a state machine in memory.

mod state;
mod journal;

use std::{
    collections::BTreeMap,
    fmt,
    io::{self, ErrorKind, Write},
    ops::{Bound, RangeBounds},
    path::PathBuf,
    sync::{Arc, Mutex},
};

use bytes::Bytes;
use serde::{Serialize, de::DeserializeOwned};
pub use state::{Content, Snapshot};
use state::{Record, State};
use wavetank_process::{
    Boot, Observation, fs,
    raft_core::{Configuration, EntryId, LogIndex, LogSlice, NodeId, SnapshotHandle, SnapshotMeta, Term},
    unframe_command,
};
use wavetank_store::Kv;

use crate::{
    fatal,
    machine::{Absent, Hosted, Machine, Own},
    saved,
    system::lock,
    view::LogView,
};

/// Applies a [proposed](crate::Application::propose) command to the simulator's key-value store and
/// returns the reply for the client. A command that is applied twice takes effect only once, and a
/// [read](crate::Application::read) does not modify the store.
pub fn apply(store: &mut Kv, command: &[u8]) -> Bytes {
    unframe_command(command).map(|(id, command)| Hosted::apply(store, id, command)).unwrap_or_default()
}

/// A server's storage, with log entries of your Raft's own type `E`. Clones refer to the same
/// storage. Log indexes start at 1.
///
/// Each change to the log, vote or snapshot is durable by the time the method returns. After a restart, the state machine is
/// restored from the snapshot.
///
/// # Panics
/// Methods that write to the disk panic if the disk fails. The disk's contents are then unknown, so
/// the process must not continue.
pub struct Store<E>(Arc<Mutex<Inner<E>>>);

struct Inner<E> {
    state: Arc<State<E>>,
    /// `None` if the store is only in memory.
    path: Option<PathBuf>,
    machine: Box<dyn Hosted>,
    applied: u64,
}

impl<E> Clone for Store<E> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<E> fmt::Debug for Store<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Store").finish_non_exhaustive()
    }
}

impl<E: Clone + Serialize> Inner<E> {
    /// Changes the state, and appends the change to the file.
    fn append(&mut self, record: Record<E>) {
        let write = self.path.as_ref().map(|path| (path, journal::encode(&record)));
        Arc::make_mut(&mut self.state).change(record);
        let Some((path, bytes)) = write else { return };
        let append = || {
            let mut file = fs::File::options().append(true).open(path)?;
            file.write_all(&bytes)?;
            file.sync_data()
        };
        self.expect(append());
    }

    /// Makes the log begin after this entry, in a new file.
    fn begin_after(&mut self, entry: EntryId, members: Configuration) {
        Arc::make_mut(&mut self.state).change(Record::Base { entry, members });
        self.expect(self.rewrite());
    }

    fn rewrite(&self) -> io::Result<()> {
        let Some(path) = &self.path else { return Ok(()) };
        let bytes = self.state.records().flat_map(|record| journal::encode(&record)).collect::<Vec<u8>>();
        saved::replace(path, &bytes)
    }

    fn expect(&self, written: io::Result<()>) {
        if let (Err(error), Some(path)) = (written, &self.path) {
            panic!("{} cannot be written: {error}", path.display());
        }
    }

    /// Gives the state machine the state of the snapshot, if there is one.
    fn restore(&mut self) -> Result<(), String> {
        let Some(snapshot) = &self.state.snapshot else { return Ok(()) };
        self.machine.restore(&snapshot.machine)?;
        self.applied = snapshot.last.index.0;
        Ok(())
    }
}

impl<E: Clone + Serialize + DeserializeOwned + Send + Sync + 'static> Store<E> {
    /// Opens the store left by the server's previous process, or creates a new one. `describe`
    /// returns the term and content of an entry. Do not modify the store before
    /// [`start`](crate::Application::start) is called.
    ///
    /// # Errors
    /// Returns an error if the file cannot be read or written.
    pub fn open(boot: &Boot, describe: fn(&E) -> (u64, Content)) -> io::Result<Self> {
        Self::hosting(Box::new(Kv::default()), boot, describe)
    }

    /// Like [`open`](Self::open), but with your own state machine instead of the key-value store.
    ///
    /// # Errors
    /// Returns an error if the file cannot be read or written.
    pub fn open_with<M: Machine>(boot: &Boot, describe: fn(&E) -> (u64, Content)) -> io::Result<Self> {
        // The checks open the store on a thread whose random numbers do not follow from the seed.
        if fatal::is_opening() {
            let store = Self::open_log(boot, describe)?;
            lock(&store.0).applied = 0;
            return Ok(store);
        }
        Self::hosting(Box::new(Own::<M>::new()), boot, describe)
    }

    /// Like [`open`](Self::open), but without a state machine, for a Raft that drives one itself. Store
    /// its snapshots with [`save_snapshot`](Self::save_snapshot).
    ///
    /// In `observe`, set `applied` to the state machine's applied index, and `machine_digest` to the digest of
    /// its `State`. To make reports name the field that differs between replicas, wrap the store in a `LogView`
    /// whose `contents` method returns `state.parts()`.
    ///
    /// # Errors
    /// Returns an error if the file cannot be read or written.
    pub fn open_log(boot: &Boot, describe: fn(&E) -> (u64, Content)) -> io::Result<Self> {
        Self::hosting(Box::new(Absent), boot, describe)
    }

    /// Creates an empty store that has neither a file nor a state machine. If your Raft has its own log
    /// store, repeat each change on such a store to get a [`LogView`].
    pub fn in_memory(members: Configuration, describe: fn(&E) -> (u64, Content)) -> Self {
        let mut state = State::new(describe);
        state.change(Record::Base { entry: EntryId::ORIGIN, members });
        let inner = Inner { state: Arc::new(state), path: None, machine: Box::new(Absent), applied: 0 };
        Self(Arc::new(Mutex::new(inner)))
    }

    /// Like [`in_memory`](Self::in_memory), but starts with this store's vote, log and snapshot. Later changes
    /// to one of the two stores do not affect the other.
    #[must_use]
    pub fn copy_in_memory(&self) -> Self {
        let state = Arc::clone(&lock(&self.0).state);
        Self(Arc::new(Mutex::new(Inner { state, path: None, machine: Box::new(Absent), applied: 0 })))
    }

    fn hosting(
        machine: Box<dyn Hosted>,
        boot: &Boot,
        describe: fn(&E) -> (u64, Content),
    ) -> io::Result<Self> {
        let path = PathBuf::from(format!("store-{}", boot.id.number()));
        let bytes = match fs::read(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                let members = boot.founding().map_err(io::Error::other)?;
                journal::encode(&Record::<E>::Base { entry: EntryId::ORIGIN, members })
            }
            read => read?,
        };
        let state = journal::read(bytes, describe).map_err(io::Error::other)?;
        let mut inner = Inner { state, path: Some(path), machine, applied: 0 };
        inner.restore().map_err(io::Error::other)?;
        // What was read may be torn at its end, or not durable because a sync has failed. The checks only
        // look at it, but a server will rely on it.
        if !fatal::is_opening() {
            inner.rewrite()?;
        }
        Ok(Self(Arc::new(Mutex::new(inner))))
    }

    /// Returns the observation for a follower with this storage. The commit index is set to the
    /// index of the last applied entry.
    pub fn observe(&self) -> Observation {
        let inner = lock(&self.0);
        Observation {
            term: Term(inner.state.term),
            vote: inner.state.vote.and_then(NodeId::new),
            last: inner.state.last(),
            commit: LogIndex(inner.applied),
            applied: LogIndex(inner.applied),
            machine_digest: inner.machine.digest(),
            ..Observation::default()
        }
    }

    /// Returns the current term and the vote cast in that term.
    pub fn vote(&self) -> (u64, Option<u64>) {
        let state = &lock(&self.0).state;
        (state.term, state.vote)
    }

    /// Persists the term and the vote cast in that term.
    pub fn save_vote(&self, term: u64, vote: Option<u64>) {
        lock(&self.0).append(Record::Vote { term, vote });
    }

    /// Returns the id of the entry just before the first entry in the log.
    pub fn base(&self) -> EntryId {
        lock(&self.0).state.base
    }

    /// Returns the id of the last log entry, or the [base](Self::base) if the log is empty.
    pub fn last(&self) -> EntryId {
        lock(&self.0).state.last()
    }

    /// Returns the id of the entry at `index`, if that entry is in the log or is the log's base.
    pub fn id(&self, index: u64) -> Option<EntryId> {
        lock(&self.0).state.id(index)
    }

    /// Returns the entries in the given index range, skipping any that are not in the log.
    pub fn entries(&self, indexes: impl RangeBounds<u64>) -> Vec<E> {
        let state = &lock(&self.0).state;
        let before = match indexes.start_bound() {
            Bound::Included(first) => first.saturating_sub(1),
            Bound::Excluded(before) => *before,
            Bound::Unbounded => 0,
        };
        let before = before.clamp(state.base.index.0, state.last().index.0);
        let later = (before + 1..).zip(&state.slots[(before - state.base.index.0) as usize..]);
        later.take_while(|(index, _)| indexes.contains(index)).map(|(_, slot)| slot.entry.clone()).collect()
    }

    /// Replaces all entries from index `first` onward with `entries`, which may be empty.
    ///
    /// # Panics
    /// Panics if this would leave a gap in the log, replace compacted entries, or make the log's
    /// terms decrease.
    pub fn append(&self, first: u64, entries: Vec<E>) {
        lock(&self.0).append(Record::Entries { first, entries });
    }

    /// Returns the configuration as of the entry at `index`, if that entry is in the log or is the
    /// log's base.
    pub fn members(&self, index: u64) -> Option<Configuration> {
        lock(&self.0).state.members(index).map(|members| (**members).clone())
    }

    /// Returns the index of the last applied entry.
    pub fn applied(&self) -> u64 {
        lock(&self.0).applied
    }

    /// Applies the entry at `index` and returns the reply for its client. The reply is empty if the
    /// entry has no command.
    pub fn apply(&self, index: u64, command: Option<&[u8]>) -> Bytes {
        let mut inner = lock(&self.0);
        inner.applied = index;
        let command = command.and_then(unframe_command);
        command.map(|(id, command)| inner.machine.apply(id, command)).unwrap_or_default()
    }

    /// Serves a [read](crate::Application::read) from the applied state.
    pub fn read(&self, command: &[u8]) -> Bytes {
        unframe_command(command).map(|(_, query)| lock(&self.0).machine.query(query)).unwrap_or_default()
    }

    /// Returns the most recently taken or installed snapshot.
    pub fn latest_snapshot(&self) -> Option<Snapshot> {
        lock(&self.0).state.snapshot.clone()
    }

    /// Writes a snapshot of the applied state, without compacting the log.
    ///
    /// # Panics
    /// Panics if the last applied entry is not in the log.
    pub fn take_snapshot(&self) -> Snapshot {
        let mut inner = lock(&self.0);
        let applied = inner.applied;
        let found = inner.state.id(applied).zip(inner.state.members(applied));
        let (last, members) =
            found.unwrap_or_else(|| panic!("index {applied} is applied but is not in the log"));
        let snapshot = Snapshot { last, members: (**members).clone(), machine: inner.machine.snapshot() };
        inner.append(Record::Snapshot(snapshot.clone()));
        snapshot
    }

    /// Writes a snapshot that your Raft has taken itself, without compacting the log.
    pub fn save_snapshot(&self, snapshot: Snapshot) {
        lock(&self.0).append(Record::Snapshot(snapshot));
    }

    /// Removes all entries up to index `to`, if that index is in the log.
    pub fn compact(&self, to: u64) {
        let mut inner = lock(&self.0);
        if let Some((entry, members)) = inner.state.id(to).zip(inner.state.members(to)) {
            let members = (**members).clone();
            inner.begin_after(entry, members);
        }
    }

    /// Replaces the state machine with a snapshot from another server. If the log contains the
    /// snapshot's last entry, the entries after it are kept. All other entries are removed.
    ///
    /// # Panics
    /// Panics if the snapshot is corrupted.
    pub fn install_snapshot(&self, snapshot: Snapshot) {
        let mut inner = lock(&self.0);
        Arc::make_mut(&mut inner.state).change(Record::Snapshot(snapshot.clone()));
        inner.restore().unwrap_or_else(|reason| panic!("cannot install a corrupted snapshot: {reason}"));
        inner.begin_after(snapshot.last, snapshot.members);
    }
}

impl<E: Clone> LogView for Store<E> {
    fn log(&self) -> LogSlice {
        self.log_behind(LogIndex(0)).1
    }

    fn snapshot(&self) -> Option<SnapshotMeta> {
        let Snapshot { last, members, .. } = lock(&self.0).state.snapshot.clone()?;
        Some(SnapshotMeta { last, configuration: members, handle: SnapshotHandle(last.index.0) })
    }

    fn configuration(&self) -> Option<Configuration> {
        let inner = lock(&self.0);
        inner.state.members(inner.applied).map(|members| (**members).clone())
    }

    fn contents(&self) -> BTreeMap<String, String> {
        lock(&self.0).machine.contents()
    }

    fn log_behind(&self, index: LogIndex) -> (EntryId, LogSlice) {
        let state = &lock(&self.0).state;
        let index = index.clamp(state.base.index, state.last().index).0;
        let (before, count) = state.id(index).zip(state.count_to(index)).expect("the log reaches there");
        let entries = state.slots[count..].iter().map(|slot| slot.shown.clone()).collect();
        let log =
            LogSlice::checked(before, entries).unwrap_or_else(|error| panic!("the log is invalid: {error}"));
        (state.base, log)
    }

    fn log_digest(&self, index: LogIndex) -> Option<u64> {
        lock(&self.0).state.digest(index.0)
    }
}
