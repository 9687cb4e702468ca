//! Newtypes for server ids, terms, log positions and similar values, so that mixing them up is a
//! compile error.

use core::{fmt, num::NonZeroU64};

/// The id of a server. Ids are never zero; use an [`Option`] to represent the absence of a server.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct NodeId(NonZeroU64);

impl NodeId {
    /// Creates an id from a number. Returns `None` if the number is zero.
    pub const fn new(number: u64) -> Option<Self> {
        match NonZeroU64::new(number) {
            Some(number) => Some(Self(number)),
            None => None,
        }
    }

    /// Returns the id as a number.
    pub const fn number(self) -> u64 {
        self.0.get()
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "n{}", self.0)
    }
}

impl fmt::Debug for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// A term, which acts as Raft's logical clock (§3.3). Each term begins with an election and has at
/// most one leader. Term 0 is the time before the first election.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Term(pub u64);

impl Term {
    /// The largest term that a message may carry. Without this limit, a peer could send `u64::MAX`
    /// as its term, and the next election would overflow.
    pub const MAX: Self = Self(u64::MAX >> 1);

    /// The term after this one.
    #[inline]
    pub const fn next(self) -> Self {
        Self(self.0 + 1)
    }
}

impl fmt::Display for Term {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "t{}", self.0)
    }
}

impl fmt::Debug for Term {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// A position in the log. The first entry has index 1; index 0 is the position before it.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct LogIndex(pub u64);

impl LogIndex {
    /// The largest index that a log slice may contain. The limit exists for the same reason as
    /// [`Term::MAX`].
    pub const MAX: Self = Self(u64::MAX >> 1);

    /// The largest last index allowed in a snapshot from a peer. This leaves room for more entries
    /// than a cluster will ever append.
    pub const MAX_SNAPSHOT: Self = Self(Self::MAX.0 >> 1);

    /// Returns the next index.
    pub const fn next(self) -> Self {
        Self(self.0 + 1)
    }

    /// Returns the previous index, or `None` if this index is 0.
    pub const fn previous(self) -> Option<Self> {
        match self.0.checked_sub(1) {
            Some(index) => Some(Self(index)),
            None => None,
        }
    }
}

impl fmt::Display for LogIndex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

impl fmt::Debug for LogIndex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "@{}", self.0)
    }
}

/// Identifies a log entry, and is displayed as `term@index`. By the Log Matching property (Figure
/// 3), two entries with the same id are identical, and so are all entries before them.
///
/// Voters use the derived ordering to compare logs (§3.6.1): the higher term wins, and if the terms
/// are equal, the longer log wins. The ordering depends on the order in which the fields are
/// declared.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct EntryId {
    /// The term of the leader that created the entry.
    pub term: Term,
    /// The index of the entry.
    pub index: LogIndex,
}

impl EntryId {
    /// The position before the first entry of every log.
    pub const ORIGIN: Self = Self { term: Term(0), index: LogIndex(0) };

    /// Creates an entry id from a term and an index.
    pub const fn new(term: u64, index: u64) -> Self {
        Self { term: Term(term), index: LogIndex(index) }
    }
}

impl fmt::Display for EntryId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.term.0, self.index.0)
    }
}

impl fmt::Debug for EntryId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// A duration in the driver's logical time. The driver decides how long a tick is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Ticks(pub u64);

impl fmt::Display for Ticks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ticks", self.0)
    }
}

/// Distinguishes the restarts of a replica. The driver assigns a new number on each restart, and
/// must not reuse a number while receipts or messages from that incarnation may still arrive.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Incarnation(pub u64);

/// Identifies a read request made with `Raft::read_index`. Ids are
/// unique within an incarnation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct ReadId(pub u64);

/// A number of payload bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct ByteCount(pub u64);

impl ByteCount {
    /// No limit.
    pub const UNLIMITED: Self = Self(u64::MAX);
}

impl fmt::Display for ByteCount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.0)
    }
}

#[cfg(test)]
mod tests {
    use alloc::{format, string::ToString};

    use super::*;

    /// The notation of traces and messages.
    #[test]
    fn each_kind_of_id_is_displayed_differently() {
        let node = NodeId::new(3).expect("not zero");
        assert_eq!(node.to_string(), "n3");
        assert_eq!(Term(4).to_string(), "t4");
        assert_eq!(LogIndex(5).to_string(), "5");
        assert_eq!(
            (EntryId::new(4, 5).to_string(), format!("{:?}", EntryId::new(4, 5))),
            ("4@5".into(), "4@5".into())
        );
        assert_eq!(Ticks(6).to_string(), "6 ticks");
        assert_eq!(NodeId::new(0), None);
    }
}
