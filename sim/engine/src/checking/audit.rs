//! Reads the actual contents of a disk, independently of the implementation that wrote them.
//!
//! The checks rely on the state that an [`Auditor`] reads from disk, rather than the state that the
//! implementation reports. [`LogAudit`] is the auditor for the built-in write-ahead log.

mod wal;

use std::{collections::BTreeMap, ops::Range, rc::Rc, sync::Arc};

use raft_types::{ConfChange, Entry, EntryId, LogIndex, NodeId, Term};
use wavetank_process::{Process, disk::FileName};

use crate::{
    checking::members::Members,
    environment::{
        disk::{DiskOptions, SectorDisk},
        shared::Fork,
    },
};

pub use wal::{LogAudit, payload_digest};

/// The contents of a set of files at a point in time, keyed by file name.
pub trait Images {
    /// Returns the contents of a file, or an empty slice if the file does not exist.
    fn image(&self, file: &FileName) -> &[u8];

    /// Returns `true` if the file may have changed since the auditor was last called.
    fn may_have_changed(&self, _file: &FileName) -> bool {
        true
    }

    /// Creates a disk containing these files, from which an implementation can be started.
    fn disk(&self) -> SectorDisk;

    /// Returns the process that wrote these files, if it is still running.
    fn program(&self) -> Option<&dyn Process> {
        None
    }
}

impl Fork for dyn Auditor {
    fn fork(&self) -> Option<Rc<Self>> {
        Auditor::fork(self).map(Rc::from)
    }
}

impl Images for BTreeMap<FileName, Vec<u8>> {
    fn image(&self, file: &FileName) -> &[u8] {
        self.get(file).map_or(&[], Vec::as_slice)
    }

    fn disk(&self) -> SectorDisk {
        let mut disk = SectorDisk::new(DiskOptions::default());
        self.iter().for_each(|(name, image)| disk.install(name.clone(), image.clone()));
        disk
    }
}

/// Reads the files of a log store. Each on-disk format needs its own auditor.
pub trait Auditor: Send {
    /// Returns `true` if the auditor needs the contents of this file.
    fn reads(&self, file: &FileName) -> bool;

    /// Resumes reading from where the previous call stopped. All data that the current state
    /// depends on must still be present and unchanged. This is guaranteed because the caller only
    /// passes durable images, and a store never overwrites data that it still needs.
    fn advance(&mut self, images: &dyn Images) -> Advance;

    /// Returns `true` if these bytes are a fully written record that cannot be read back, which
    /// means that the log ends at this record.
    fn is_unreadable(&self, _file: &FileName, _offset: u64, _bytes: &[u8]) -> bool {
        false
    }

    /// Describes why a record [is unreadable](Self::is_unreadable), if the auditor can determine
    /// the cause.
    fn flaw(&self, _record: &[u8]) -> Option<String> {
        None
    }

    /// Checks that a process could start from these files.
    ///
    /// # Errors
    /// Returns an error with the reason if the process could not start.
    fn try_start(&self, _images: &dyn Images) -> Result<(), String> {
        Ok(())
    }

    /// Returns the offset range of the most recently written part of the log. Corruption in this
    /// range is indistinguishable from a torn write. On startup, a process must detect any
    /// corruption before this range that affects data it needs.
    ///
    /// Random runs may corrupt any file on the disk, but only at offsets outside this range. Return
    /// `None` if the process cannot reliably detect corruption. In that case, random runs do not
    /// corrupt any data.
    fn unproven(&self) -> Option<Range<u64>> {
        None
    }

    /// Returns the state read so far.
    fn state(&self) -> &DurableState;

    /// Returns the state, if it is not read from files but set by the simulator.
    fn given_state(&mut self) -> Option<&mut DurableState> {
        None
    }

    /// Returns the membership changes that were removed from the log by compaction, keyed by index.
    /// This is needed because a server may apply and compact an entry in a single event.
    fn compacted_changes(&self) -> Option<&BTreeMap<LogIndex, ConfChange>> {
        None
    }

    /// Returns the reason why the files could not be read, if the cause is a wavetank limitation
    /// rather than a bug.
    fn unsupported(&self) -> Option<&str> {
        None
    }

    /// Creates a new auditor of the same kind that has not read anything yet.
    fn fresh(&self) -> Box<dyn Auditor>;

    /// Returns a copy of this auditor with the same state, or `None` if it cannot be copied.
    fn fork(&self) -> Option<Box<dyn Auditor>> {
        None
    }
}

/// The changes that an auditor found since it was last called.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Advance {
    /// The number of log store writes that were read.
    pub frames: u64,
    /// The lowest index at which a previously read entry was overwritten or truncated.
    pub truncated_to: Option<LogIndex>,
    /// The reason why the files are unreadable, if this is caused by a bug in the implementation.
    pub illegible: Option<String>,
}

/// The state that a server would recover if it restarted now.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct DurableState {
    /// The latest term.
    pub term: Term,
    /// The vote cast in the latest term.
    pub vote: Option<NodeId>,
    /// The most recently written commit index.
    pub commit: LogIndex,
    /// The latest snapshot that the log refers to.
    pub snapshot: Option<AuditSnapshot>,
    /// The entry immediately before the first log entry. The snapshot covers all entries up to and
    /// including this one.
    pub base: EntryId,
    /// The entries after the base, in order.
    pub log: Vec<AuditEntry>,
    /// The membership changes in the log, keyed by index.
    pub changes: BTreeMap<LogIndex, ConfChange>,
}

/// A snapshot, as read by an auditor.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct AuditSnapshot {
    /// The last entry that the snapshot covers.
    pub last: EntryId,
    /// Whether the snapshot file is complete and free of corruption.
    pub is_whole: bool,
    /// The membership as of the last entry that the snapshot covers.
    pub members: Arc<Members>,
}

impl DurableState {
    /// Returns the ID of the last entry, or the [base](Self::base) if the log is empty.
    pub fn last(&self) -> EntryId {
        let index = LogIndex(self.base.index.0 + self.log.len() as u64);
        self.log.last().map_or(self.base, |entry| EntryId { term: entry.term, index })
    }

    /// Returns the last entry of each run of entries with the same term.
    #[doc(hidden)] // For exported tests.
    pub fn ends_of_terms(&self) -> Vec<EntryId> {
        let mut index = self.base.index;
        let end_of = |run: &[AuditEntry]| {
            index.0 += run.len() as u64;
            EntryId { term: run[0].term, index }
        };
        self.log.chunk_by(|one, next| one.term == next.term).map(end_of).collect()
    }

    /// Returns the entry at `index`, if it is in the log.
    pub fn entry(&self, index: LogIndex) -> Option<AuditEntry> {
        let place = usize::try_from(index.0.checked_sub(self.base.index.0 + 1)?).ok()?;
        self.log.get(place).copied()
    }

    /// Returns the term of the entry at `index`, if that entry is in the log or is its base.
    pub fn term_at(&self, index: LogIndex) -> Option<Term> {
        if index == self.base.index {
            Some(self.base.term)
        } else {
            self.entry(index).map(|entry| entry.term)
        }
    }

    /// Returns `true` if the entry `id` is in the log or is its base.
    pub fn contains(&self, id: EntryId) -> bool {
        self.term_at(id.index) == Some(id.term)
    }

    /// Returns `true` if `index` is no longer in the log but is covered by an intact snapshot.
    pub fn covers(&self, index: LogIndex) -> bool {
        let covered = |snapshot: &AuditSnapshot| snapshot.is_whole && index <= snapshot.last.index;
        index <= self.base.index && self.snapshot.as_ref().is_some_and(covered)
    }

    /// Returns `true` if this entry is in the log or is covered by a snapshot. Entries covered by a
    /// snapshot cannot be compared, except for the term of the base entry.
    pub fn holds(&self, index: LogIndex, entry: AuditEntry) -> bool {
        let at_base = index != self.base.index || entry.term == self.base.term;
        self.entry(index) == Some(entry) || (self.covers(index) && at_base)
    }
}

/// The parts of an entry that an auditor stores in order to compare entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct AuditEntry {
    /// The term of the leader that created the entry.
    pub term: Term,
    /// A digest of the entry's payload. See [`payload_digest`].
    pub digest: u64,
}

impl From<&Entry> for AuditEntry {
    fn from(entry: &Entry) -> Self {
        let Entry { term, payload } = entry;
        Self { term: *term, digest: payload_digest(payload) }
    }
}
