//! A copy of the log that the program holds in memory for one server.

use raft_types::{ConfChange, Entry, EntryId, LogSlice, Payload};

use crate::{answer::NewEntries, entry::JsonEntry};

#[derive(Debug)]
pub(crate) struct ProgramLog {
    /// The entry before the first one.
    base: EntryId,
    entries: Vec<Entry>,
}

impl ProgramLog {
    /// Creates a log that begins after the entry `base`.
    pub(crate) fn new(base: EntryId, entries: Vec<Entry>) -> Self {
        Self { base, entries }
    }

    /// The last index that a snapshot covers, or 0.
    pub(crate) fn covered(&self) -> u64 {
        self.base.index.0
    }

    pub(crate) fn last_index(&self) -> u64 {
        self.base.index.0 + self.entries.len() as u64
    }

    pub(crate) fn last(&self) -> EntryId {
        self.id_at(self.last_index()).expect("the last entry is there")
    }

    /// The id of an entry, or of the one before the first.
    pub(crate) fn id_at(&self, index: u64) -> Option<EntryId> {
        let id = self.entry_at(index).map(|entry| EntryId::new(entry.term.0, index));
        id.or_else(|| (index == self.base.index.0).then_some(self.base))
    }

    pub(crate) fn entry_at(&self, index: u64) -> Option<&Entry> {
        let place = index.checked_sub(self.base.index.0 + 1)?;
        self.entries.get(usize::try_from(place).ok()?)
    }

    /// The membership change at an index, if the entry there is one.
    pub(crate) fn change_at(&self, index: u64) -> Option<&ConfChange> {
        match &self.entry_at(index)?.payload {
            Payload::ConfChange(change) => Some(change),
            Payload::Noop | Payload::Command(_) => None,
        }
    }

    /// Whether there is a membership change after the index `after`, up to `to`.
    pub(crate) fn has_change(&self, after: u64, to: u64) -> bool {
        (after + 1..=to).any(|index| self.change_at(index).is_some())
    }

    /// The entry before the first one, and the entries after `index`: all entries if the log begins
    /// later, none if it ends earlier.
    pub(crate) fn behind(&self, index: u64) -> (EntryId, LogSlice) {
        let index = index.clamp(self.base.index.0, self.last_index());
        let entries = self.entries.get((index - self.base.index.0) as usize..).unwrap_or_default();
        let before = self.id_at(index).unwrap_or(self.base);
        (self.base, LogSlice::new(before, entries.to_vec()).unwrap_or_else(|_| LogSlice::empty(before)))
    }

    /// Reads entries that are to replace everything after an index. Leaves out the first ones if
    /// the log already contains them. Returns the others, and the index after which they belong.
    ///
    /// # Errors
    /// When an entry is invalid. The error says why.
    pub(crate) fn read(&self, new: NewEntries) -> Result<(u64, Vec<Entry>), String> {
        let mut entries = new.entries.into_iter().map(JsonEntry::entry).collect::<Result<Vec<_>, _>>()?;
        let Some(next) = new.after.checked_add(1) else { return Ok((new.after, entries)) };
        // Compacted entries were committed, so they cannot have changed.
        let stands = |(index, entry): &(u64, &Entry)| {
            *index <= self.base.index.0 || self.entry_at(*index) == Some(*entry)
        };
        let known = (next..).zip(&entries).take_while(stands).count();
        entries.drain(..known);
        Ok((new.after + known as u64, entries))
    }

    /// Replaces everything after an index by these entries.
    ///
    /// # Errors
    /// When the result is no valid log. The error says why.
    pub(crate) fn replace(&mut self, after: u64, entries: Vec<Entry>) -> Result<LogSlice, String> {
        let Some(before) = self.id_at(after) else {
            return Err(format!(
                "the program wrote entries after index {after}, but its log spans indexes {} to {}",
                self.base.index.0,
                self.last_index()
            ));
        };
        self.entries.truncate((after - self.base.index.0) as usize);
        self.entries.extend(entries.iter().cloned());
        LogSlice::new(before, entries).map_err(|error| format!("the program's log is invalid: {error}"))
    }

    /// Removes the entries up to `to`, if the log contains them.
    pub(crate) fn compact(&mut self, to: u64) {
        if let Some(base) = self.id_at(to) {
            self.entries.drain(..(to - self.base.index.0) as usize);
            self.base = base;
        }
    }
}
