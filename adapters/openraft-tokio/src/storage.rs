//! What a server has on its disk and in its state machine, as the checks see it.
//!
//! The vote, the log and the latest snapshot are kept twice: in memory as openraft has submitted them, and on
//! the disk as far as they are flushed. The built-in log store consists of these two. For an application's
//! own store they are a mirror, whose disk has what that store has confirmed as durable.
//!
//! Invariant: the log on the disk is a prefix of the one in memory.

use std::{
    collections::BTreeMap,
    io,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use bytes::Bytes;
use wavetank_tokio::{
    LogView, Snapshot, State, Store,
    process::{
        Boot, Observation,
        raft_core::{Configuration, EntryId, LogIndex, LogSlice, NodeId, SnapshotMeta, Term},
    },
};

use crate::types::{Ballot, FIRST_TERM, Written};

/// Marks a stored vote whose candidate has won. It is larger than any server id.
const WON: u64 = 1 << 32;

/// The storage of one server. Clones refer to the same storage.
#[derive(Clone)]
pub struct Storage {
    server: NodeId,
    log: Store<Written>,
    disk: Store<Written>,
    /// Whether this mirrors an application's own log store. The log then begins after the latest snapshot.
    has_own_log: bool,
    progress: Arc<Mutex<Progress>>,
}

/// What a running server has done with its log.
#[derive(Default)]
pub(crate) struct Progress {
    commit: LogIndex,
    pub(crate) applied: LogIndex,
    /// The members as of `applied`, if the state machine reports those.
    pub(crate) members: Option<Configuration>,
    pub(crate) state: State,
    /// The term in which the server has asked for pre-votes, unless it has heard from a leader since.
    /// openraft's metrics do not show pre-votes.
    pub(crate) pre_voting_in: Option<u64>,
    /// Whether an operator waits for the next snapshot.
    pub(crate) is_snapshot_requested: bool,
    /// Whether an operator has asked this process for a membership change.
    pub(crate) has_requested_change: bool,
}

impl Storage {
    pub(crate) fn open(boot: &Boot, has_own_log: bool) -> io::Result<Self> {
        let disk = Store::open_log(boot, Written::describe)?;
        Ok(Self { server: boot.id, log: disk.copy_in_memory(), disk, has_own_log, progress: Arc::default() })
    }

    /// The name that [`Store`] gives its file.
    pub(crate) fn file_name(&self) -> String {
        format!("store-{}", self.server.number())
    }

    pub(crate) fn has_own_log(&self) -> bool {
        self.has_own_log
    }

    pub(crate) fn progress(&self) -> MutexGuard<'_, Progress> {
        lock(&self.progress)
    }

    /// Replaces the vote and all entries in memory with those that an application's own store has.
    pub(crate) fn adopt(&self, vote: Option<Ballot>, entries: Vec<Written>) {
        match vote {
            Some(vote) => self.set_vote(vote),
            None => self.log.save_vote(0, None),
        }
        self.log.append(self.log.base().index.0 + 1, entries);
    }

    /// Makes all entries and the vote durable. openraft requires a store to complete its writes in order, so
    /// a durable vote implies that the earlier entries are durable.
    pub(crate) fn flush(&self) {
        self.flush_entries(self.log.last());
        self.flush_vote();
    }

    pub(crate) fn flush_vote(&self) {
        let (term, vote) = self.log.vote();
        if self.disk.vote() != (term, vote) {
            self.disk.save_vote(term, vote);
        }
    }

    /// Makes the entries up to `last` durable, unless that one has been removed in the meantime.
    pub(crate) fn flush_entries(&self, last: EntryId) {
        let first = self.disk.last().index.0 + 1;
        if first <= last.index.0 && self.holds(last) {
            self.disk.append(first, self.log.entries(first..=last.index.0));
        }
    }

    /// Whether this entry is in the log, or right before it.
    fn holds(&self, entry: EntryId) -> bool {
        self.log.id(entry.index.0) == Some(entry)
    }

    pub(crate) fn vote(&self) -> Option<Ballot> {
        let (term, vote) = self.log.vote();
        vote.map(|vote| Ballot { term, candidate: vote & !WON, won: vote & WON != 0 })
    }

    pub(crate) fn term(&self) -> u64 {
        self.log.vote().0.max(FIRST_TERM)
    }

    /// Changes the vote in memory.
    pub(crate) fn set_vote(&self, Ballot { term, candidate, won }: Ballot) {
        self.log.save_vote(term, Some(if won { candidate | WON } else { candidate }));
    }

    /// The entry before the first one of the log, and the last one.
    pub(crate) fn ends(&self) -> (EntryId, EntryId) {
        (self.log.base(), self.log.last())
    }

    /// Returns the entries after index `after` up to index `to`, with the index that precedes them.
    /// That index is greater than `after` if the log has been purged past it.
    pub(crate) fn entries(&self, after: u64, to: u64) -> (u64, Vec<Written>) {
        let after = after.max(self.log.base().index.0);
        (after, self.log.entries(after + 1..=to))
    }

    /// Replaces all entries after the index `after`. The new ones are only in memory.
    pub(crate) fn append(&self, after: u64, entries: Vec<Written>) {
        self.truncate(after);
        self.log.append(after + 1, entries);
    }

    pub(crate) fn truncate(&self, after: u64) {
        let after = after.max(self.log.base().index.0);
        for store in [&self.log, &self.disk] {
            if after < store.last().index.0 {
                store.append(after + 1, Vec::new());
            }
        }
    }

    /// Removes entries that a snapshot covers. They were flushed when it was saved.
    pub(crate) fn purge(&self, to: u64) {
        if self.log.base().index.0 < to {
            self.log.compact(to);
            self.disk.compact(to);
        }
    }

    pub(crate) fn last(&self) -> EntryId {
        self.log.last()
    }

    /// The members that the log lists last.
    pub(crate) fn members(&self) -> Configuration {
        self.log.members(self.log.last().index.0).expect("the log has its last entry")
    }

    pub(crate) fn latest_snapshot(&self) -> Option<Snapshot> {
        self.log.latest_snapshot()
    }

    /// The last index of the latest snapshot.
    pub(crate) fn covered(&self) -> LogIndex {
        self.latest_snapshot().map(|snapshot| snapshot.last.index).unwrap_or_default()
    }

    /// Writes a snapshot, unless the latest one already covers it. A received snapshot replaces the
    /// log in the same write, because the checks do not allow a state in between.
    pub(crate) fn save_snapshot(&self, snapshot: Snapshot, is_received: bool) {
        let is_rebuilt = |latest: Snapshot| is_placeholder(&latest) && latest.last == snapshot.last;
        if snapshot.last.index <= self.covered() && !self.latest_snapshot().is_some_and(is_rebuilt) {
            return;
        }
        if is_received || self.has_own_log || !self.holds(snapshot.last) {
            self.disk.install_snapshot(snapshot.clone());
            self.log.install_snapshot(snapshot);
        } else {
            self.flush_entries(snapshot.last);
            self.disk.save_snapshot(snapshot.clone());
            self.log.save_snapshot(snapshot);
        }
    }

    /// Records that the state machine's own files have all entries up to `last`, although the log has lost
    /// some. To the checks, this is a snapshot. It has no data until openraft has built one.
    pub(crate) fn save_placeholder(&self, last: EntryId, members: Configuration) {
        self.save_snapshot(Snapshot::new(last, members, Bytes::new()), true);
    }

    /// The observation of a follower. `committed` is the last entry that openraft knows to be committed.
    pub(crate) fn observe(&self, committed: EntryId) -> Observation {
        let vote = self.vote().filter(|vote| FIRST_TERM < vote.term);
        let last = self.log.last();
        let mut progress = self.progress();
        // openraft may commit entries that still wait for their turn to be written.
        let written = if self.holds(committed) { committed.index } else { LogIndex(0) };
        progress.commit = progress.commit.max(written).max(progress.applied).max(self.log.base().index);
        Observation {
            term: Term(self.term()),
            vote: vote.and_then(|vote| NodeId::new(vote.candidate)),
            last,
            commit: progress.commit,
            applied: progress.applied,
            machine_digest: progress.state.digest(),
            ..Observation::default()
        }
    }
}

/// Locks a mutex, even if its last holder has panicked.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Whether [`Storage::save_placeholder`] has made this snapshot. The data of any other snapshot
/// contains at least its metadata.
pub(crate) fn is_placeholder(snapshot: &Snapshot) -> bool {
    snapshot.data().is_empty()
}

impl LogView for Storage {
    fn log(&self) -> LogSlice {
        self.log.log()
    }

    fn snapshot(&self) -> Option<SnapshotMeta> {
        self.log.snapshot()
    }

    fn configuration(&self) -> Option<Configuration> {
        let progress = self.progress();
        progress.members.clone().filter(|_| self.log.base().index <= progress.applied)
    }

    fn contents(&self) -> BTreeMap<String, String> {
        self.progress().state.parts()
    }

    fn log_behind(&self, index: LogIndex) -> (EntryId, LogSlice) {
        self.log.log_behind(index)
    }

    fn log_digest(&self, index: LogIndex) -> Option<u64> {
        self.log.log_digest(index)
    }
}
