//! What a server has on its disk and in its state machine, as the checks see it.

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
    /// The vote, the log and the latest snapshot. If the application has its own log store, this is a copy
    /// in memory, which begins after that snapshot.
    log: Store<Written>,
    /// Where the snapshot is on the disk, if `log` is such a copy.
    snapshots: Option<Store<Written>>,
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
}

impl Storage {
    pub(crate) fn open(boot: &Boot) -> io::Result<Self> {
        Ok(Self { log: Store::open_log(boot, Written::describe)?, snapshots: None, progress: Arc::default() })
    }

    /// The same storage for an application that has its own log store. The copy of its log is still empty.
    pub(crate) fn for_own_log(self, boot: &Boot) -> io::Result<Self> {
        let log = Store::in_memory(boot.founding().map_err(io::Error::other)?, Written::describe);
        if let Some(snapshot) = self.log.latest_snapshot() {
            log.install_snapshot(snapshot);
        }
        Ok(Self { log, snapshots: Some(self.log), ..self })
    }

    pub(crate) fn has_own_log(&self) -> bool {
        self.snapshots.is_some()
    }

    pub(crate) fn progress(&self) -> MutexGuard<'_, Progress> {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn vote(&self) -> Option<Ballot> {
        let (term, vote) = self.log.vote();
        vote.map(|vote| Ballot { term, candidate: vote & !WON, won: vote & WON != 0 })
    }

    pub(crate) fn term(&self) -> u64 {
        self.log.vote().0.max(FIRST_TERM)
    }

    pub(crate) fn save_vote(&self, Ballot { term, candidate, won }: Ballot) {
        self.log.save_vote(term, Some(if won { candidate | WON } else { candidate }));
    }

    /// The entry before the first one of the log, and the last one.
    pub(crate) fn ends(&self) -> (EntryId, EntryId) {
        (self.log.base(), self.log.last())
    }

    /// The entries after the index `after`, up to the index `to`, and the index that they really follow.
    pub(crate) fn entries(&self, after: u64, to: u64) -> (u64, Vec<Written>) {
        let after = after.max(self.log.base().index.0);
        (after, self.log.entries(after + 1..=to))
    }

    /// Replaces all entries after the index `after`.
    pub(crate) fn append(&self, after: u64, entries: Vec<Written>) {
        self.log.append(after + 1, entries);
    }

    pub(crate) fn truncate(&self, after: u64) {
        let after = after.max(self.log.base().index.0);
        if after < self.log.last().index.0 {
            self.append(after, Vec::new());
        }
    }

    pub(crate) fn purge(&self, to: u64) {
        if self.log.base().index.0 < to {
            self.log.compact(to);
        }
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

    /// Writes a snapshot, unless it has been overtaken. One that `is_received` replaces the log in the same
    /// write, because the checks know no state in between.
    pub(crate) fn save_snapshot(&self, snapshot: Snapshot, is_received: bool) {
        let is_rebuilt = |latest: Snapshot| is_placeholder(&latest) && latest.last == snapshot.last;
        if snapshot.last.index <= self.covered() && !self.latest_snapshot().is_some_and(is_rebuilt) {
            return;
        }
        if let Some(snapshots) = &self.snapshots {
            snapshots.install_snapshot(snapshot.clone());
        }
        if is_received || self.has_own_log() {
            self.log.install_snapshot(snapshot);
        } else {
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
        let is_written = self.log.id(committed.index.0) == Some(committed);
        let written = if is_written { committed.index } else { LogIndex(0) };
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

/// Whether [`Storage::save_placeholder`] has made this snapshot. Any other has at least its metadata as data.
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
