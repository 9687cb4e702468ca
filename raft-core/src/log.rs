//! The in-memory log (Figure 2, "log[]"). It holds the entries that have not been compacted, and
//! tracks which of them have been persisted and applied.
//!
//! Invariants: `applied <= handed_out <= commit <= last`, and `durable <= written <= last`.
//! `durable`, `written` and `last` decrease when a suffix is replaced, but never below `commit`.
//! The other indexes only increase.
//!
//! The log starts after `base`, the last compacted entry. Right after a snapshot replaces the log,
//! `durable` is lower than `base`. Until that snapshot is durable, no entries are applied or
//! considered stored.
//!
//! With `persist_commit_of_changes`, a commit index that covers a membership change is written
//! immediately. The change is applied only once that write is durable, unless
//! `apply_before_durable` is set. Without that write, a server could restart and forget that the
//! change is committed. The only other servers that know this may be the ones that the change
//! removes, and they may no longer exist.

use alloc::vec::Vec;

use crate::{
    config::Config,
    digest::{self, Digest},
    entry::{Entry, LogSlice, Payload},
    id::{ByteCount, EntryId, LogIndex, Term},
};

/// A replica's log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Log {
    /// The last entry that was compacted. The first record follows it.
    base: EntryId,
    records: Vec<Record>,
    /// The running totals up to `base`. They start from zero in a log that was recovered, or
    /// replaced by a snapshot.
    sum_base: Sum,
    /// Whether each entry is hashed when it is appended.
    keeps_chain: bool,
    /// Whether a change of members is applied only once storage certainly holds a commit index that
    /// covers the change.
    persists_commit_of_changes: bool,
    /// The entries up to this index were handed to storage.
    written: LogIndex,
    /// The entries up to this index were acknowledged by storage.
    durable: LogIndex,
    commit: LogIndex,
    /// The commit index in the last write that was handed to storage.
    commit_written: LogIndex,
    /// The commit index that storage holds for certain.
    commit_durable: LogIndex,
    /// There is no change of members after this index.
    last_change: LogIndex,
    /// The entries up to this index were handed to the state machine.
    handed_out: LogIndex,
    applied: LogIndex,
    applying: Applying,
    recent: Recent,
}

/// An entry, and the running totals up to and including it.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Record {
    entry: Entry,
    sum: Sum,
}

/// Running totals of a log, so that the total up to any entry is known without reading the log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Sum {
    /// A hash of all entries so far; 0 if the log keeps no hashes.
    chain: u128,
    /// The encoded size of all entries so far.
    size: ByteCount,
}

/// The slice that was last received or handed out. Followers and storage often need the same
/// entries next, and can share the slice's memory. The slice does not influence behaviour, so a
/// comparison of two logs ignores it.
#[derive(Clone, Debug)]
struct Recent(LogSlice);

impl PartialEq for Recent {
    fn eq(&self, _other: &Self) -> bool {
        true
    }
}

impl Eq for Recent {}

/// The entries that were handed to the state machine but are not applied yet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Applying {
    bytes: ByteCount,
    /// No more entries are handed out until some are applied, because the quota is used up or too
    /// small for the next entry.
    paused: bool,
}

/// What happened when a leader's entries were appended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Appended {
    /// The log already held all entries.
    Nothing,
    /// New entries were added at the end.
    Extended,
    /// Entries after `kept` conflicted and were replaced.
    Replaced { kept: LogIndex },
}

impl Log {
    /// Creates a log from what storage holds, all of which is durable. The state machine has
    /// applied everything up to `applied`.
    pub(crate) fn new(recovered: &LogSlice, commit: LogIndex, applied: LogIndex, config: &Config) -> Self {
        let base = recovered.prev();
        let last = recovered.last().index;
        assert!(base.index <= applied && applied <= commit, "applied {applied} outside {base} to {commit}");
        assert!(commit <= last, "commit {commit} beyond the last index {last}");
        let mut log = Self {
            base,
            records: Vec::new(),
            sum_base: Sum::default(),
            keeps_chain: config.keep_digests,
            persists_commit_of_changes: config.persist_commit_of_changes,
            written: last,
            durable: last,
            commit,
            commit_written: commit,
            commit_durable: commit,
            last_change: base.index,
            handed_out: applied,
            applied,
            applying: Applying::default(),
            recent: Recent(LogSlice::empty(base)),
        };
        for entry in recovered.entries() {
            log.push(entry.clone());
        }
        log
    }

    /// The last entry that was compacted.
    #[inline]
    pub(crate) fn base(&self) -> EntryId {
        self.base
    }

    #[inline]
    pub(crate) fn last(&self) -> EntryId {
        let index = LogIndex(self.base.index.0 + self.records.len() as u64);
        let term = self.records.last().map_or(self.base.term, |record| record.entry.term);
        EntryId { term, index }
    }

    #[inline]
    pub(crate) fn commit(&self) -> LogIndex {
        self.commit
    }

    #[inline]
    pub(crate) fn applied(&self) -> LogIndex {
        self.applied
    }

    pub(crate) fn handed_out(&self) -> LogIndex {
        self.handed_out
    }

    #[inline]
    pub(crate) fn durable(&self) -> LogIndex {
        self.durable
    }

    /// The position in `records` of the entry at `index`, if it is kept.
    fn position(&self, index: LogIndex) -> Option<usize> {
        let position = usize::try_from(index.0.checked_sub(self.base.index.0 + 1)?).ok()?;
        (position < self.records.len()).then_some(position)
    }

    /// How many of the kept entries have an index up to `index`, which must not be lower than
    /// `base`.
    fn count_up_to(&self, index: LogIndex) -> usize {
        assert!(self.base.index <= index, "index {index} was compacted: the log starts after {}", self.base);
        usize::try_from(index.0 - self.base.index.0)
            .map_or(self.records.len(), |count| count.min(self.records.len()))
    }

    /// The term of the entry at `index`, or `None` if the log does not know it. The log still knows
    /// the term of the last compacted entry.
    pub(crate) fn term(&self, index: LogIndex) -> Option<Term> {
        if index == self.base.index {
            return Some(self.base.term);
        }
        self.position(index).map(|position| self.records[position].entry.term)
    }

    /// The payload of the entry at `index`, if it is kept.
    pub(crate) fn payload(&self, index: LogIndex) -> Option<&Payload> {
        self.position(index).map(|position| &self.records[position].entry.payload)
    }

    /// Whether the log holds the entry with this index and term.
    pub(crate) fn holds(&self, id: EntryId) -> bool {
        self.term(id.index) == Some(id.term)
    }

    /// The last entry up to `probe.index` that may also be in a log that holds `probe`: the last
    /// one whose term is not later than the probe's. This lets a leader skip whole terms (§5.3 of
    /// the paper, the optimisation at its end; etcd's `findConflictByTerm`). The term is 0 if the
    /// search ends before the beginning of the log.
    pub(crate) fn last_possible_match(&self, probe: EntryId) -> EntryId {
        let mut index = probe.index.min(self.last().index);
        while let Some(term) = self.term(index) {
            if term <= probe.term {
                return EntryId { term, index };
            }
            let Some(previous) = index.previous() else { break };
            index = previous;
        }
        EntryId { term: Term(0), index }
    }

    /// Appends one entry.
    pub(crate) fn push(&mut self, entry: Entry) -> EntryId {
        let id = EntryId { term: entry.term, index: self.last().index.next() };
        if matches!(entry.payload, Payload::ConfChange(_)) {
            self.last_change = id.index;
        }
        let before = self.sum();
        let chain = if self.keeps_chain { digest::chain(before.chain, &entry) } else { 0 };
        let size = ByteCount(before.size.0 + entry.encoded_size(id.index).0);
        self.records.push(Record { entry, sum: Sum { chain, size } });
        id
    }

    /// The running totals of the whole log.
    fn sum(&self) -> Sum {
        self.records.last().map_or(self.sum_base, |record| record.sum)
    }

    /// The first entry of `slice` that this log does not hold: it has a different entry at that
    /// index, or none.
    pub(crate) fn first_difference(&self, slice: &LogSlice) -> Option<EntryId> {
        slice.iter().map(|(id, _)| id).find(|&id| !self.holds(id))
    }

    /// Appends the entries that a leader sent. The log must hold `slice.prev()`. Entries are
    /// removed only if they conflict: a late message must not cut off what a later message has
    /// added (§3.5).
    pub(crate) fn append(&mut self, slice: &LogSlice) -> Appended {
        assert!(self.holds(slice.prev()), "{} is not in the log", slice.prev());
        let Some(EntryId { index: first, .. }) = self.first_difference(slice) else {
            return Appended::Nothing;
        };
        let replaced = first <= self.last().index;
        let kept = first.previous().unwrap_or_default();
        if replaced {
            self.truncate(kept);
        }
        let new = slice.after(kept).unwrap_or_else(|| panic!("{kept} is not in {slice:?}"));
        for entry in new.entries() {
            self.push(entry.clone());
        }
        self.recent = Recent(new);
        if replaced { Appended::Replaced { kept } } else { Appended::Extended }
    }

    /// Removes every entry after `kept`.
    fn truncate(&mut self, kept: LogIndex) {
        assert!(
            self.commit <= kept,
            "committed entries are never removed: commit {}, kept {kept}",
            self.commit
        );
        let count = self.count_up_to(kept);
        self.records.truncate(count);
        self.recent = Recent(LogSlice::empty(self.last()));
        self.written = self.written.min(kept);
        self.durable = self.durable.min(kept);
    }

    /// Removes every entry up to `index`, which must be applied.
    pub(crate) fn compact(&mut self, index: LogIndex) {
        assert!(index <= self.applied, "compacted up to {index}, but applied only up to {}", self.applied);
        let Some(term) = self.term(index) else { return };
        let count = self.count_up_to(index);
        self.base = EntryId { term, index };
        // The shared slice would keep removed entries in memory.
        self.recent = Recent(LogSlice::empty(self.base));
        self.sum_base = self.records.drain(..count).next_back().map_or(self.sum_base, |record| record.sum);
    }

    /// Replaces the whole log by a snapshot. Only entries in storage that were already committed
    /// still count as durable.
    pub(crate) fn restore(&mut self, snapshot: EntryId) {
        let commit = self.commit;
        assert!(commit < snapshot.index, "a snapshot up to {snapshot} goes back behind commit {commit}");
        self.durable = self.durable.min(commit);
        self.base = snapshot;
        self.records.clear();
        self.sum_base = Sum::default();
        self.recent = Recent(LogSlice::empty(snapshot));
        self.written = snapshot.index;
        self.commit = snapshot.index;
    }

    /// The snapshot that replaced the log is durable, and the state machine has been restored from
    /// it.
    pub(crate) fn restored(&mut self) {
        self.durable = self.durable.max(self.base.index);
        self.handed_out = self.handed_out.max(self.base.index);
        self.applied = self.applied.max(self.base.index);
        self.applying = Applying::default();
    }

    /// Whether a snapshot has replaced the log but is not durable yet.
    pub(crate) fn is_restoring(&self) -> bool {
        self.durable < self.base.index
    }

    /// The first entry after `after`, up to `last`, that meets a condition.
    pub(crate) fn find_between(
        &self,
        after: LogIndex,
        last: LogIndex,
        condition: impl Fn(&Entry) -> bool,
    ) -> Option<LogIndex> {
        let mut index = after.max(self.base.index);
        while index < last {
            index = index.next();
            if condition(&self.records[self.position(index)?].entry) {
                return Some(index);
            }
        }
        None
    }

    /// The entries after `index`, as many as fit in `limit`, but at least one if there is any.
    /// `None` if the log no longer holds that part.
    pub(crate) fn slice_after(&mut self, index: LogIndex, limit: ByteCount) -> Option<LogSlice> {
        let prev = EntryId { term: self.term(index)?, index };
        let rest = &self.records[self.count_up_to(index)..];
        let mut size = 0u64;
        let fitting = rest.iter().take_while(|record| {
            size = size.saturating_add(record.entry.payload.size().0);
            size <= limit.0
        });
        let count = fitting.count().max(1).min(rest.len());
        Some(self.share(prev, count))
    }

    /// A slice of `count` entries after `prev`, which must all be in the log. It shares memory with
    /// the recent slice, if that slice covers these entries.
    fn share(&mut self, prev: EntryId, count: usize) -> LogSlice {
        if count == 0 {
            return LogSlice::empty(prev);
        }
        if let Some(slice) = self.recent.0.part(prev, count) {
            assert!(self.holds(slice.last()), "{} is shared and not in the log", slice.last());
            return slice;
        }
        let begin = self.count_up_to(prev.index);
        let slice = Self::slice(prev, &self.records[begin..begin + count]);
        self.recent = Recent(slice.clone());
        slice
    }

    /// The whole log as a slice.
    pub(crate) fn whole(&self) -> LogSlice {
        Self::slice(self.base, &self.records)
    }

    /// The last compacted entry, and the part of the log after `index`.
    pub(crate) fn behind(&self, index: LogIndex) -> (EntryId, LogSlice) {
        let index = index.clamp(self.base.index, self.last().index);
        let term = self.term(index).expect("the log reaches from its base to its last entry");
        (self.base, Self::slice(EntryId { term, index }, &self.records[self.count_up_to(index)..]))
    }

    /// A slice of these records, the first of which follows `prev`.
    fn slice(prev: EntryId, records: &[Record]) -> LogSlice {
        LogSlice::of_log(prev, records.iter().map(|record| record.entry.clone()))
    }

    fn slice_between(&mut self, after: LogIndex, last: LogIndex) -> Option<LogSlice> {
        if last <= after {
            return None;
        }
        let term = self.term(after)?;
        let count = self.count_up_to(last) - self.count_up_to(after);
        Some(self.share(EntryId { term, index: after }, count))
    }

    /// Returns the entries that storage has not been given yet. The write that takes them carries
    /// the commit index too.
    pub(crate) fn take_unwritten(&mut self) -> Option<LogSlice> {
        self.commit_written = self.commit;
        let slice = self.slice_between(self.written, self.last().index)?;
        self.written = self.last().index;
        Some(slice)
    }

    pub(crate) fn has_unwritten(&self) -> bool {
        self.written < self.last().index || self.has_unwritten_change()
    }

    /// Whether storage must be told that a change of members is committed.
    pub(crate) fn has_unwritten_change(&self) -> bool {
        self.persists_commit_of_changes && self.committed_change_behind(self.commit_written).is_some()
    }

    /// The first committed change of members after `index`, if there is one.
    pub(crate) fn committed_change_behind(&self, index: LogIndex) -> Option<LogIndex> {
        let is_change = |entry: &Entry| matches!(entry.payload, Payload::ConfChange(_));
        // Usually there is no such change, and no search is needed.
        if index < self.last_change { self.find_between(index, self.commit, is_change) } else { None }
    }

    /// Storage has made the log durable up to `index`, and holds the commit index `commit`.
    pub(crate) fn persisted(&mut self, index: LogIndex, commit: LogIndex) {
        assert!(index <= self.written, "durable up to {index}, but written only up to {}", self.written);
        self.durable = self.durable.max(index);
        self.commit_durable = self.commit_durable.max(commit);
    }

    /// Moves the commit index forward, never back. Returns whether it moved.
    pub(crate) fn commit_to(&mut self, index: LogIndex) -> bool {
        assert!(index <= self.last().index, "commit {index} beyond the last entry {}", self.last());
        let moves = self.commit < index;
        self.commit = self.commit.max(index);
        moves
    }

    /// The last index that may be applied now.
    pub(crate) fn applicable(&self, apply_before_durable: bool) -> LogIndex {
        if self.is_restoring() {
            return self.handed_out;
        }
        if apply_before_durable {
            return self.commit;
        }
        let change = match self.persists_commit_of_changes {
            true => self.committed_change_behind(self.commit_durable).and_then(LogIndex::previous),
            false => None,
        };
        change.unwrap_or(self.commit).min(self.durable)
    }

    pub(crate) fn has_applicable(&self, apply_before_durable: bool) -> bool {
        !self.applying.paused && self.handed_out < self.applicable(apply_before_durable)
    }

    /// Returns committed entries that have not been handed out yet, as many as `quota` has room
    /// for.
    pub(crate) fn take_applicable(
        &mut self,
        apply_before_durable: bool,
        quota: ByteCount,
    ) -> Option<LogSlice> {
        if !self.has_applicable(apply_before_durable) {
            return None;
        }
        let applicable = self.applicable(apply_before_durable);
        let (last, bytes) = self.page(applicable, quota);
        let slice = self.slice_between(self.handed_out, last)?;
        self.handed_out = last;
        self.applying.bytes.0 += bytes.0;
        self.applying.paused = quota <= self.applying.bytes || last < applicable;
        Some(slice)
    }

    /// The last index of the next entries to hand out, and their size. There is at least one entry.
    fn page(&self, applicable: LogIndex, quota: ByteCount) -> (LogIndex, ByteCount) {
        let before = self.size_up_to(self.handed_out);
        let size = |last| ByteCount(self.size_up_to(last).0 - before.0);
        let all = size(applicable);
        let room = ByteCount(quota.0.saturating_sub(self.applying.bytes.0));
        if all <= room {
            return (applicable, all);
        }
        let first = self.handed_out.next();
        let behind = (first.0 + 1..=applicable.0).map(LogIndex).find(|&index| room < size(index));
        let last = behind.and_then(LogIndex::previous).unwrap_or(applicable);
        (last, size(last))
    }

    /// The encoded size of the log up to `index`, which must not be compacted. Only differences
    /// between two such sizes are meaningful.
    fn size_up_to(&self, index: LogIndex) -> ByteCount {
        let count = self.count_up_to(index);
        count.checked_sub(1).map_or(self.sum_base, |last| self.records[last].sum).size
    }

    /// The payload bytes of the entries after `after`, up to `last`. Compacted entries are not
    /// counted.
    pub(crate) fn payload_bytes(&self, after: LogIndex, last: LogIndex) -> ByteCount {
        let begin = self.base.index.max(after);
        let records = self.records.iter().skip(self.count_up_to(begin));
        let indexes = begin.0 + 1..=last.0;
        ByteCount(records.zip(indexes).map(|(record, _)| record.entry.payload.size().0).sum())
    }

    /// The state machine has applied everything up to `index`.
    pub(crate) fn applied_to(&mut self, index: LogIndex, quota: ByteCount) {
        assert!(
            self.applied <= index && index <= self.handed_out,
            "applied {index}, outside {} to {}",
            self.applied,
            self.handed_out
        );
        // (Entries that a snapshot has replaced were not counted.)
        if self.base.index <= self.applied {
            let bytes = self.size_up_to(index).0 - self.size_up_to(self.applied).0;
            self.applying.bytes.0 = self.applying.bytes.0.saturating_sub(bytes);
        }
        self.applying.paused = quota <= self.applying.bytes;
        self.applied = index;
    }

    pub(crate) fn assert_invariants(&self) {
        let last = self.last().index;
        let begins = self.base.index <= self.applied || self.is_restoring();
        assert!(begins, "applied {} before {}", self.applied, self.base);
        assert!(self.applied <= self.handed_out, "applied {} of {}", self.applied, self.handed_out);
        assert!(self.handed_out <= self.commit, "handed out {} of {}", self.handed_out, self.commit);
        assert!(self.commit <= last, "commit {} of {last}", self.commit);
        assert!(self.durable <= self.written, "durable {} of {}", self.durable, self.written);
        assert!(self.written <= last, "written {} of {last}", self.written);
    }

    /// A hash of the log. With `keeps_chain` it covers the compacted entries too.
    fn chain(&self) -> u128 {
        if self.keeps_chain {
            return self.sum().chain;
        }
        self.records.iter().fold(0, |before, record| digest::chain(before, &record.entry))
    }

    pub(crate) fn digest(&self, digest: &mut Digest) {
        let Self {
            base,
            records,
            sum_base: _,
            keeps_chain: _,
            persists_commit_of_changes: _,
            written,
            durable,
            commit,
            commit_written,
            commit_durable,
            last_change,
            handed_out,
            applied,
            applying: Applying { bytes, paused },
            recent: _,
        } = self;
        digest.entry_id(*base);
        digest.number(records.len() as u64);
        digest.wide(self.chain());
        let indexes =
            [written, durable, commit, commit_written, commit_durable, last_change, handed_out, applied];
        digest.numbers(indexes.map(|index| index.0));
        digest.numbers([bytes.0, u64::from(*paused)]);
    }
}

#[cfg(test)]
mod tests;
