//! The state that results from applying a log's records in order.

use raft_types::{Entry, EntryId, HardState, LogIndex, LogSlice, Term};

use crate::{frame::Record, snapshot_file::NamedSnapshot};

/// The state of a server after some record. Before the first one, it is the default.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct LogState {
    pub(crate) hard_state: HardState,
    pub(crate) commit: LogIndex,
    pub(crate) snapshot: Option<NamedSnapshot>,
    /// The entry before the first one in `entries`. Everything up to it is only in the snapshot.
    base: EntryId,
    entries: Vec<Entry>,
}

impl LogState {
    /// The last entry, or the base.
    pub(crate) fn last(&self) -> EntryId {
        let index = LogIndex(self.base.index.0 + self.entries.len() as u64);
        self.entries.last().map_or(self.base, |entry| EntryId { term: entry.term, index })
    }

    /// The number of entries up to `index`. `None` if `index` lies outside the log.
    fn count_up_to(&self, index: LogIndex) -> Option<usize> {
        let count = usize::try_from(index.0.checked_sub(self.base.index.0)?).ok()?;
        (count <= self.entries.len()).then_some(count)
    }

    fn term(&self, index: LogIndex) -> Option<Term> {
        let count = self.count_up_to(index)?;
        Some(count.checked_sub(1).map_or(self.base.term, |last| self.entries[last].term))
    }

    /// Whether the log holds this entry, or begins directly after it.
    pub(crate) fn contains(&self, id: EntryId) -> bool {
        self.term(id.index) == Some(id.term)
    }

    /// The whole log.
    pub(crate) fn log(&self) -> LogSlice {
        LogSlice::new(self.base, self.entries.clone()).expect("slices that attach make one slice")
    }

    /// The value that [`last`](Self::last) would have after [`apply`](Self::apply).
    ///
    /// # Errors
    /// When the record does not fit.
    pub(crate) fn last_after(&self, record: &Record) -> Result<EntryId, Misfit> {
        let Record { hard_state: _, commit: _, snapshot, entries } = record;
        match (snapshot.as_ref().map(|snapshot| snapshot.meta.last), entries) {
            (None, None) => Ok(self.last()),
            (None, Some(entries)) if self.contains(entries.prev()) => Ok(entries.last()),
            (Some(snapshot), None) if self.contains(snapshot) => Ok(self.last()),
            (Some(snapshot), Some(entries)) if entries.prev() == snapshot => Ok(entries.last()),
            (_, Some(entries)) => Err(Misfit::Detached { prev: entries.prev(), last: self.last() }),
            (Some(snapshot), None) => Err(Misfit::SnapshotOutsideLog { snapshot, last: self.last() }),
        }
    }

    /// Applies a record.
    ///
    /// # Errors
    /// When the record does not fit. Nothing has changed then.
    pub(crate) fn apply(&mut self, record: &Record) -> Result<(), Misfit> {
        self.last_after(record)?;
        let Record { hard_state, commit, snapshot, entries } = record;
        self.hard_state = *hard_state;
        self.commit = *commit;
        if let Some(entries) = entries {
            if snapshot.is_some() {
                self.restart_behind(entries.prev());
            }
            // The entries attach, so this index lies within the log.
            self.entries.truncate(self.count_up_to(entries.prev().index).unwrap_or(0));
            self.entries.extend_from_slice(entries.entries());
        }
        if snapshot.is_some() {
            self.snapshot.clone_from(snapshot);
        }
        Ok(())
    }

    /// The state after the first record of a file. If the log has moved here from the other file,
    /// that record contains all that is left of the log, and names the snapshot that covers the
    /// rest.
    ///
    /// # Errors
    /// When the record cannot be the first one of a file.
    pub(crate) fn begin(record: &Record) -> Result<Self, Misfit> {
        let mut state = Self::default();
        let Record { hard_state, commit, snapshot, entries } = record;
        let (Some(snapshot), Some(entries)) = (snapshot, entries) else {
            state.apply(record)?;
            return Ok(state);
        };
        state.restart_behind(entries.prev());
        state.entries.extend_from_slice(entries.entries());
        if !state.contains(snapshot.meta.last) {
            let (snapshot, last) = (snapshot.meta.last, state.last());
            return Err(Misfit::SnapshotOutsideLog { snapshot, last });
        }
        Ok(Self { hard_state: *hard_state, commit: *commit, snapshot: Some(snapshot.clone()), ..state })
    }

    fn restart_behind(&mut self, base: EntryId) {
        self.base = base;
        self.entries.clear();
    }

    /// The first record of a new file, if everything up to `to` is left out.
    ///
    /// # Errors
    /// When no snapshot covers the entries, or none would be left out.
    pub(crate) fn compacted(&self, to: LogIndex) -> Result<Record, Uncovered> {
        // If the snapshot's last entry was removed from the log, the snapshot no longer covers the
        // log's entries.
        let snapshot = self.snapshot.as_ref().filter(|snapshot| self.contains(snapshot.meta.last));
        let covered = snapshot.map_or(LogIndex(0), |snapshot| snapshot.meta.last.index);
        let (Some(left), true) = (self.log().after(to), self.base.index < to && to <= covered) else {
            return Err(Uncovered { to, base: self.base.index, covered });
        };
        let snapshot = self.snapshot.clone();
        Ok(Record { hard_state: self.hard_state, commit: self.commit, snapshot, entries: Some(left) })
    }
}

/// The error returned when a record is inconsistent with the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Misfit {
    /// The log does not contain the entry that precedes the record's entries.
    #[error("the new entries follow {prev}, which is not in the log (the log ends at {last})")]
    Detached {
        /// The entry that precedes the record's entries.
        prev: EntryId,
        /// The last entry of the log.
        last: EntryId,
    },
    /// The log does not contain the snapshot's last entry.
    #[error("the snapshot ends with {snapshot}, which is not in the log (the log ends at {last})")]
    SnapshotOutsideLog {
        /// The last entry that the snapshot covers.
        snapshot: EntryId,
        /// The last entry of the log.
        last: EntryId,
    },
}

/// The error returned when entries cannot be removed, because no snapshot covers them or they were
/// already removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "cannot compact up to index {to}: the log starts after index {base}, and the snapshot ends at index \
     {covered}"
)]
pub struct Uncovered {
    /// The index up to which compaction was requested.
    pub to: LogIndex,
    /// The index of the entry that precedes the log.
    pub base: LogIndex,
    /// The last index that the snapshot covers, or 0 if there is no snapshot.
    pub covered: LogIndex,
}

#[cfg(test)]
mod tests {
    use raft_types::{NodeId, Payload, SnapshotHandle, SnapshotMeta, configuration::Configuration};

    use super::*;
    use crate::snapshot_file::SnapshotPlace;

    fn slice(prev: EntryId, terms: &[u64]) -> LogSlice {
        let entries = terms.iter().map(|&term| Entry { term: Term(term), payload: Payload::Noop });
        LogSlice::new(prev, entries.collect()).unwrap()
    }

    fn record(snapshot: Option<EntryId>, entries: Option<LogSlice>) -> Record {
        let named = |last| NamedSnapshot {
            meta: SnapshotMeta {
                last,
                configuration: Configuration::of_voters(NodeId::new(1)),
                handle: SnapshotHandle(0),
            },
            place: SnapshotPlace { slot: 0, checksum: 0 },
        };
        let hard_state = HardState::default();
        Record { hard_state, commit: LogIndex(0), snapshot: snapshot.map(named), entries }
    }

    fn state(terms: &[u64]) -> LogState {
        LogState::begin(&record(None, Some(slice(EntryId::ORIGIN, terms)))).unwrap()
    }

    #[test]
    fn a_log_contains_its_entries_and_its_base() {
        let log = slice(EntryId::new(1, 2), &[3, 3, 4]);
        let state = LogState::begin(&record(Some(EntryId::new(3, 4)), Some(log.clone()))).unwrap();
        for term in 0..6 {
            for index in 0..7 {
                let id = EntryId::new(term, index);
                let held = id == log.prev() || log.iter().any(|(held, _)| held == id);
                assert_eq!(state.contains(id), held, "{id}");
            }
        }
        assert_eq!((state.last(), state.log()), (EntryId::new(4, 5), log));
    }

    #[test]
    fn entries_replace_the_log_behind_the_one_they_follow() {
        let mut state = state(&[1, 1, 3, 3, 4]);
        for (entries, left) in [
            (slice(EntryId::new(3, 3), &[3, 5]), &[1, 1, 3, 3, 5][..]),
            (slice(EntryId::new(1, 1), &[]), &[1]),
            (slice(EntryId::ORIGIN, &[]), &[]),
        ] {
            state.apply(&record(None, Some(entries))).unwrap();
            assert_eq!(state.log(), slice(EntryId::ORIGIN, left));
        }
    }

    #[test]
    fn an_invalid_record_changes_nothing() {
        let mut log = state(&[1, 1]);
        let last = EntryId::new(1, 2);
        for prev in [EntryId::new(1, 3), EntryId::new(2, 2), EntryId::new(0, 1)] {
            let detached = log.apply(&record(None, Some(slice(prev, &[3]))));
            assert_eq!(detached, Err(Misfit::Detached { prev, last }));
            let detached = log.apply(&record(Some(last), Some(slice(prev, &[3]))));
            assert_eq!(detached, Err(Misfit::Detached { prev, last }));
            let outside = log.apply(&record(Some(prev), None));
            assert_eq!(outside, Err(Misfit::SnapshotOutsideLog { snapshot: prev, last }));
        }
        assert_eq!(log, state(&[1, 1]));
    }

    #[test]
    fn a_snapshot_stays_beside_the_log_or_takes_its_place() {
        let mut state = state(&[1, 1, 2]);
        state.apply(&record(Some(EntryId::new(1, 2)), None)).unwrap();
        assert_eq!(state.log(), slice(EntryId::ORIGIN, &[1, 1, 2]));
        let restarted = slice(EntryId::new(4, 9), &[5]);
        state.apply(&record(Some(EntryId::new(4, 9)), Some(restarted.clone()))).unwrap();
        assert_eq!((state.base, state.log()), (EntryId::new(4, 9), restarted));
        assert_eq!(state.snapshot.map(|snapshot| snapshot.meta.last), Some(EntryId::new(4, 9)));
    }

    #[test]
    fn only_entries_covered_by_a_snapshot_are_compacted() {
        let mut state = state(&[1, 1, 2]);
        let uncovered = |to, base, covered| {
            Err(Uncovered { to: LogIndex(to), base: LogIndex(base), covered: LogIndex(covered) })
        };
        assert_eq!(state.compacted(LogIndex(1)), uncovered(1, 0, 0));
        state.apply(&record(Some(EntryId::new(1, 2)), None)).unwrap();
        assert_eq!(state.compacted(LogIndex(3)), uncovered(3, 0, 2));
        assert_eq!(state.compacted(LogIndex(0)), uncovered(0, 0, 2));
        let left = state.compacted(LogIndex(1)).unwrap();
        assert_eq!(left.entries, Some(slice(EntryId::new(1, 1), &[1, 2])));
        let compacted = LogState::begin(&left).unwrap();
        assert_eq!((compacted.base, compacted.last()), (EntryId::new(1, 1), EntryId::new(2, 3)));
        assert_eq!(compacted.snapshot, state.snapshot);
        assert_eq!(compacted.compacted(LogIndex(1)), uncovered(1, 1, 2));
    }

    #[test]
    fn a_file_cannot_start_after_entries_that_no_snapshot_covers() {
        let prev = EntryId::new(1, 2);
        let detached = LogState::begin(&record(None, Some(slice(prev, &[3]))));
        assert_eq!(detached, Err(Misfit::Detached { prev, last: EntryId::ORIGIN }));
        for snapshot in [EntryId::new(1, 1), EntryId::new(2, 3), EntryId::new(3, 4)] {
            let outside = LogState::begin(&record(Some(snapshot), Some(slice(prev, &[3]))));
            assert_eq!(outside, Err(Misfit::SnapshotOutsideLog { snapshot, last: EntryId::new(3, 3) }));
        }
    }
}
