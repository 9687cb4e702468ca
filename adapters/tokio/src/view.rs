//! The checks' view of a log that has snapshots or membership changes.

use std::collections::BTreeMap;

use wavetank_process::raft_core::{Configuration, EntryId, LogIndex, LogSlice, SnapshotMeta};

/// A view of the log in a server's storage. [`Store`](crate::Store) implements this trait;
/// implement it yourself if you use your own storage. The methods match those of
/// [`Process`](wavetank_process::Process).
pub trait LogView {
    /// Returns the entries that have been written and not yet compacted, along with the id of the
    /// preceding entry.
    ///
    /// If your Raft's entries list all members, use [`payload`](wavetank_process::members::payload)
    /// to compute the change that such an entry makes.
    fn log(&self) -> LogSlice;

    /// Returns the snapshot that covers the entries before the log. Its `handle` can be any number.
    fn snapshot(&self) -> Option<SnapshotMeta> {
        None
    }

    /// Returns the configuration as of the last applied entry. The checks compare it with the
    /// configuration derived from the log.
    fn configuration(&self) -> Option<Configuration> {
        None
    }

    /// Returns the state machine's contents as named parts, such as those of a [`State`](crate::State).
    /// If two replicas diverge, the report lists the parts that differ.
    fn contents(&self) -> BTreeMap<String, String> {
        BTreeMap::new()
    }

    /// Returns the id of the entry just before the log, and the entries after `index`. The result
    /// contains all entries if the log starts after `index`, and none if it ends before `index`.
    /// For long logs, override this method to copy only those entries.
    fn log_behind(&self, index: LogIndex) -> (EntryId, LogSlice) {
        let log = self.log();
        let index = index.clamp(log.prev().index, log.last().index);
        (log.prev(), log.after(index).expect("the log reaches there"))
    }

    /// Returns a digest of the log from its start up to `index`. As long as the digest is
    /// unchanged, the checks read only the entries after that index.
    fn log_digest(&self, _index: LogIndex) -> Option<u64> {
        None
    }
}

/// A log without a snapshot.
impl LogView for LogSlice {
    fn log(&self) -> LogSlice {
        self.clone()
    }
}
