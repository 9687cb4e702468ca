//! Log entries and contiguous log slices.

use alloc::{boxed::Box, sync::Arc, vec::Vec};
use core::ops::Range;

use bytes::Bytes;

use crate::{
    conf_change::ConfChange,
    id::{ByteCount, EntryId, LogIndex, Term},
};

/// The contents of a log entry.
#[derive(Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Payload {
    /// An empty entry. A leader appends one at the start of its term so that it has an entry to
    /// commit (§6.4).
    Noop,
    /// An application command, which is opaque to the core.
    Command(Bytes),
    /// A membership change, used by both the core and the application (§4). It is boxed to keep
    /// other entries small.
    ConfChange(Box<ConfChange>),
}

impl Clone for Payload {
    // Every entry is cloned several times, and a derived `clone` would not be inlined.
    #[inline]
    fn clone(&self) -> Self {
        match self {
            Self::Noop => Self::Noop,
            Self::Command(bytes) => Self::Command(bytes.clone()),
            Self::ConfChange(change) => Self::ConfChange(change.clone()),
        }
    }
}

impl From<Option<Bytes>> for Payload {
    /// Converts `Some` into a command and `None` into a no-op.
    fn from(command: Option<Bytes>) -> Self {
        command.map_or(Self::Noop, Self::Command)
    }
}

impl Payload {
    /// Returns the command, or `None` if the payload is not a command.
    pub fn command(&self) -> Option<&Bytes> {
        match self {
            Self::Command(command) => Some(command),
            Self::Noop | Self::ConfChange(_) => None,
        }
    }

    /// Returns the size that counts towards quotas and limits.
    pub fn size(&self) -> ByteCount {
        match self {
            Self::Noop => ByteCount(0),
            Self::Command(bytes) => ByteCount(bytes.len() as u64),
            Self::ConfChange(change) => change.size(),
        }
    }
}

/// The number of bytes of a number's varint encoding, with seven bits to a byte.
fn varint_size(number: u64) -> u64 {
    u64::from(number.max(1).ilog2() / 7 + 1)
}

/// A log entry. Its index is determined by its position in a [`LogSlice`] or in the log.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Entry {
    /// The term of the leader that created the entry.
    pub term: Term,
    /// The contents of the entry.
    pub payload: Payload,
}

impl Entry {
    /// Returns the size of the entry in etcd's encoding: the term, index and payload, each preceded
    /// by a tag. The size is never 0, so a limit on it also limits the number of entries.
    pub fn encoded_size(&self, index: LogIndex) -> ByteCount {
        let payload = match &self.payload {
            Payload::Noop => 0,
            Payload::Command(_) => {
                let ByteCount(len) = self.payload.size();
                1 + varint_size(len) + len
            }
            // For a change of members, etcd also encodes the kind of the entry, with its own tag.
            Payload::ConfChange(change) => {
                let ByteCount(len) = change.size();
                let data = if len == 0 { 0 } else { 1 + varint_size(len) + len };
                2 + data
            }
        };
        ByteCount(2 + varint_size(self.term.0) + varint_size(index.0) + payload)
    }
}

/// A contiguous run of log entries that follows the entry `prev`. Deserializing a slice checks
/// the [order](Self::check_order) of its terms.
///
/// The entries are reference counted, so cloning or narrowing a slice does not copy them.
#[derive(Clone)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize))]
#[cfg_attr(feature = "serde", serde(try_from = "RawLogSlice<Vec<Entry>>"))]
pub struct LogSlice {
    prev: EntryId,
    /// `None` if the slice was created empty: a message without entries allocates no memory.
    entries: Option<Arc<[Entry]>>,
    range: Range<usize>,
}

impl LogSlice {
    /// Creates a slice of the entries that directly follow `prev`. It accepts any terms, so that an adapter
    /// can show a corrupt log to the checks.
    ///
    /// # Errors
    /// Returns an error if the last index would exceed [`LogIndex::MAX`].
    pub fn new(prev: EntryId, entries: Vec<Entry>) -> Result<Self, LogSliceError> {
        let last_index = (entries.len() as u64).saturating_add(prev.index.0);
        if LogIndex::MAX < LogIndex(last_index) {
            return Err(LogSliceError::IndexTooLarge { prev, len: entries.len() });
        }
        let range = 0..entries.len();
        let entries = (!entries.is_empty()).then(|| entries.into());
        Ok(Self { prev, entries, range })
    }

    /// Like [`new`](Self::new), for entries from a network or a disk.
    ///
    /// # Errors
    /// Also returns the error of [`check_order`](Self::check_order).
    pub fn checked(prev: EntryId, entries: Vec<Entry>) -> Result<Self, LogSliceError> {
        let slice = Self::new(prev, entries)?;
        slice.check_order()?;
        Ok(slice)
    }

    /// Checks that a correct Raft can have these entries.
    ///
    /// # Errors
    /// Returns an error if a term is zero, above [`Term::MAX`], or lower than the previous term.
    pub fn check_order(&self) -> Result<(), LogSliceError> {
        let mut previous = self.prev.term;
        for (EntryId { term, index }, _) in self.iter() {
            if term < previous || term == Term(0) || Term::MAX < term {
                return Err(LogSliceError::TermOutOfOrder { index, term, previous });
            }
            previous = term;
        }
        Ok(())
    }

    /// Creates a slice of a log whose indexes are known to be valid.
    #[inline]
    pub fn of_log(prev: EntryId, entries: impl ExactSizeIterator<Item = Entry>) -> Self {
        let range = 0..entries.len();
        let entries = (!range.is_empty()).then(|| entries.collect());
        Self { prev, entries, range }
    }

    /// Creates an empty slice that follows `prev`.
    pub fn empty(prev: EntryId) -> Self {
        Self { prev, entries: None, range: 0..0 }
    }

    /// Returns the id of the entry that precedes the slice.
    pub fn prev(&self) -> EntryId {
        self.prev
    }

    /// Returns the id of the last entry, or `prev` if the slice is empty.
    pub fn last(&self) -> EntryId {
        let index = LogIndex(self.prev.index.0 + self.len() as u64);
        let term = self.entries().last().map_or(self.prev.term, |entry| entry.term);
        EntryId { term, index }
    }

    /// Returns the index of the first entry. For an empty slice, this is the index that the first
    /// entry would have.
    pub fn first_index(&self) -> LogIndex {
        self.prev.index.next()
    }

    /// Returns the number of entries in the slice.
    pub fn len(&self) -> usize {
        self.range.len()
    }

    /// Returns `true` if the slice contains no entries.
    pub fn is_empty(&self) -> bool {
        self.range.is_empty()
    }

    /// Returns the entries in log order.
    pub fn entries(&self) -> &[Entry] {
        self.entries.as_ref().map_or(&[], |entries| &entries[self.range.clone()])
    }

    /// Returns an iterator over the entries and their ids.
    pub fn iter(&self) -> impl Iterator<Item = (EntryId, &Entry)> {
        // Counting starts with the offset 1, not with the first index: if `prev` has the largest
        // index, an empty slice after it is still valid.
        self.entries().iter().zip(1..).map(|(entry, offset)| {
            let index = LogIndex(self.prev.index.0 + offset);
            (EntryId { term: entry.term, index }, entry)
        })
    }

    /// Returns the part of the slice after `index`, or `None` if `index` is neither within the
    /// slice nor the index of `prev`.
    pub fn after(&self, index: LogIndex) -> Option<Self> {
        let skip = usize::try_from(index.0.checked_sub(self.prev.index.0)?).ok()?;
        if skip == 0 {
            return Some(self.clone());
        }
        let term = self.entries().get(skip - 1)?.term;
        let range = self.range.start + skip..self.range.end;
        Some(Self { prev: EntryId { term, index }, entries: self.entries.clone(), range })
    }

    /// The `count` entries after `prev`, if `prev` is in the slice or directly before it, and all
    /// of these entries are in the slice.
    #[inline]
    pub fn part(&self, prev: EntryId, count: usize) -> Option<Self> {
        let skip = usize::try_from(prev.index.0.checked_sub(self.prev.index.0)?).ok()?;
        let start = self.range.start + skip;
        let range = start..start + count;
        (range.end <= self.range.end).then(|| Self { prev, entries: self.entries.clone(), range })
    }

    /// This slice with at most `count` entries.
    #[inline]
    pub fn truncated(mut self, count: usize) -> Self {
        self.range.end = self.range.start + count.min(self.len());
        self
    }
}

impl PartialEq for LogSlice {
    fn eq(&self, other: &Self) -> bool {
        self.prev == other.prev && self.entries() == other.entries()
    }
}

impl Eq for LogSlice {}

impl core::fmt::Debug for LogSlice {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_struct("LogSlice").field("prev", &self.prev).field("entries", &self.entries()).finish()
    }
}

/// The error returned when entries do not form a valid [`LogSlice`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LogSliceError {
    /// A term is zero, too large, or lower than the previous term.
    #[error("invalid term {} at index {index} (the previous entry has term {})", term.0, previous.0)]
    TermOutOfOrder {
        /// The index of the invalid entry.
        index: LogIndex,
        /// The term of the invalid entry.
        term: Term,
        /// The term of the previous entry.
        previous: Term,
    },
    /// The last index would be too large.
    #[error("appending {len} entries after {prev} would exceed the maximum log index")]
    IndexTooLarge {
        /// The entry that precedes the slice.
        prev: EntryId,
        /// The number of entries.
        len: usize,
    },
}

/// The serialized form. Deserializing checks the invariants again.
#[cfg(feature = "serde")]
#[derive(serde::Serialize, serde::Deserialize)]
struct RawLogSlice<E> {
    prev: EntryId,
    entries: E,
}

#[cfg(feature = "serde")]
impl TryFrom<RawLogSlice<Vec<Entry>>> for LogSlice {
    type Error = LogSliceError;

    fn try_from(raw: RawLogSlice<Vec<Entry>>) -> Result<Self, Self::Error> {
        Self::checked(raw.prev, raw.entries)
    }
}

#[cfg(feature = "serde")]
impl serde::Serialize for LogSlice {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        RawLogSlice { prev: self.prev, entries: self.entries() }.serialize(serializer)
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;
    use crate::{
        NodeId,
        conf_change::{MemberChange, Transition},
    };

    fn sizes(payload: Payload, index: u64) -> (u64, u64) {
        let size = payload.size();
        let ByteCount(encoded) = Entry { term: Term(1), payload }.encoded_size(LogIndex(index));
        (size.0, encoded)
    }

    /// Term and index take a tag and a number each. The payload takes a tag and its length too.
    #[test]
    fn sizes_are_those_that_etcd_counts() {
        assert_eq!(sizes(Payload::Noop, 1), (0, 4));
        assert_eq!(sizes(Payload::Noop, 127), (0, 4));
        assert_eq!(sizes(Payload::Noop, 128), (0, 5), "seven bits to a byte");
        assert_eq!(sizes(Payload::Command(Bytes::from_static(b"abc")), 1), (3, 4 + 1 + 1 + 3));
        assert_eq!(sizes(Payload::Command(vec![0; 200].into()), 1), (200, 4 + 1 + 2 + 200));
        let add = |number| MemberChange::AddVoter(NodeId::new(number).expect("not zero"));
        let change = |transition, changes, context| {
            Payload::ConfChange(Box::new(ConfChange { transition, changes, context }))
        };
        let simple = change(Transition::Automatic, vec![add(4)], Bytes::new());
        assert_eq!(sizes(simple, 1), (6, 4 + 2 + 1 + 1 + 6));
        let explicit = change(Transition::JointExplicit, vec![add(4), add(5)], Bytes::from_static(b"why"));
        assert_eq!(sizes(explicit, 1), (2 + 12 + 3, 4 + 2 + 1 + 1 + 17));
        let leave = change(Transition::Automatic, vec![], Bytes::new());
        assert_eq!(sizes(leave, 1), (0, 4 + 2));
    }

    #[test]
    fn slices_are_equal_if_their_entries_and_indexes_are() {
        let entries = |terms: &[u64]| {
            terms.iter().map(|&term| Entry { term: Term(term), payload: Payload::Noop }).collect::<Vec<_>>()
        };
        let slice = |prev, terms: &[u64]| LogSlice::new(prev, entries(terms)).expect("terms in order");
        let (one, another) = (EntryId::new(1, 1), EntryId::new(1, 2));
        let long = slice(one, &[1, 2, 2]);
        assert_eq!(long, slice(one, &[1, 2, 2]));
        assert_eq!(long.after(LogIndex(2)), Some(slice(another, &[2, 2])), "of whatever it is a part");
        assert_ne!(long, slice(one, &[1, 2]));
        assert_ne!(long, slice(one, &[1, 2, 3]));
        assert_ne!(long, slice(another, &[1, 2, 2]));
        assert_ne!(LogSlice::empty(one), LogSlice::empty(another));
    }
}
