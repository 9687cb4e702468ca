//! What a Raft shows of itself. These types borrow its log and its snapshot, so they are cheap to make
//! after each input.

use std::{borrow::Cow, fmt};

use raft_types::EntryId;

use super::members::{Change, Members};
use crate::observation::Role;

/// An entry of a log. Its index follows from its position.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Entry<'a> {
    /// The term in which a leader created the entry.
    pub term: u64,
    /// What the entry holds.
    pub content: Content<'a>,
}

/// What an entry holds. After a restart, a Raft gets its entries back in the form in which it has
/// shown them. The exception is a membership entry that changes nothing, which becomes a `Noop`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Content<'a> {
    /// Nothing for the state machine, as in the entry that begins a leader's term.
    Noop,
    /// The bytes of an [`Input::Propose`](super::Input::Propose), unchanged.
    Command(Cow<'a, [u8]>),
    /// A whole configuration.
    Members(Members),
    /// A change of one member.
    Change(Change),
}

impl<'a> Entry<'a> {
    /// Creates an entry with a command, or a no-op. If your log holds its commands in another form, build
    /// `Entry { term, content: Content::Command(bytes.into()) }` from a `Vec<u8>` instead.
    #[inline]
    pub fn new(term: u64, command: Option<&'a [u8]>) -> Self {
        Self { term, content: command.map_or(Content::Noop, |command| Content::Command(command.into())) }
    }

    /// Returns a copy of the command, if the entry has one.
    #[inline]
    pub fn command(&self) -> Option<Vec<u8>> {
        if let Content::Command(command) = &self.content { Some(command.to_vec()) } else { None }
    }
}

/// The entries after the snapshot, or from index 1 if there is no snapshot. wavetank converts only the
/// few entries that it reads.
pub struct Log<'a> {
    len: usize,
    entry: Box<dyn Fn(usize) -> Entry<'a> + 'a>,
}

impl<'a> Log<'a> {
    /// Creates a log of `len` entries. `entry` converts the one at a position, counted from 0.
    pub fn new(len: usize, entry: impl Fn(usize) -> Entry<'a> + 'a) -> Self {
        Self { len, entry: Box::new(entry) }
    }

    /// Creates a log from a slice of your own entries.
    pub fn of<E>(entries: &'a [E], convert: impl Fn(&'a E) -> Entry<'a> + 'a) -> Self {
        Self::new(entries.len(), move |position| convert(&entries[position]))
    }
}

impl fmt::Debug for Log<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries((0..self.len).map(&self.entry)).finish()
    }
}

/// A snapshot of the state machine.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Snapshot<'a> {
    /// The index of the last entry that it covers.
    pub index: u64,
    /// The term of that entry.
    pub term: u64,
    /// The bytes that wavetank has made, unchanged. The Raft sends them to its followers.
    pub data: Cow<'a, [u8]>,
}

impl<'a> Snapshot<'a> {
    /// Creates a snapshot that borrows its data.
    #[inline]
    pub fn new(index: u64, term: u64, data: &'a [u8]) -> Self {
        Self { index, term, data: data.into() }
    }

    #[inline]
    pub(super) fn last(&self) -> EntryId {
        EntryId::new(self.term, self.index)
    }
}

/// The persistent state of Figure 2, in memory or in storage.
#[derive(Debug)]
#[non_exhaustive]
pub struct State<'a> {
    /// The current term.
    pub term: u64,
    /// The candidate that got the vote in that term.
    pub vote: Option<u64>,
    /// The latest snapshot.
    pub snapshot: Option<Snapshot<'a>>,
    /// The entries after it.
    pub log: Log<'a>,
}

impl<'a> State<'a> {
    /// Creates a state without a snapshot.
    #[inline]
    pub fn new(term: u64, vote: Option<u64>, log: Log<'a>) -> Self {
        Self { term, vote, snapshot: None, log }
    }

    /// Sets the snapshot that the log follows.
    #[inline]
    #[must_use]
    pub fn snapshot(self, snapshot: Option<Snapshot<'a>>) -> Self {
        Self { snapshot, ..self }
    }

    /// The entry before the log.
    #[inline]
    pub(super) fn base(&self) -> EntryId {
        self.snapshot.as_ref().map_or(EntryId::ORIGIN, Snapshot::last)
    }

    #[inline]
    pub(super) fn last_index(&self) -> u64 {
        self.base().index.0 + self.log.len as u64
    }

    #[inline]
    pub(super) fn entry(&self, index: u64) -> Option<Entry<'a>> {
        let position = usize::try_from(index.checked_sub(self.base().index.0 + 1)?).ok()?;
        (position < self.log.len).then(|| (self.log.entry)(position))
    }

    /// The id of an entry of the log. Any other index gives the [base](Self::base).
    #[inline]
    pub(super) fn id(&self, index: u64) -> EntryId {
        self.entry(index).map_or(self.base(), |entry| EntryId::new(entry.term, index))
    }
}

/// The state of a server in memory.
#[derive(Debug)]
#[non_exhaustive]
pub struct View<'a> {
    /// The server's role.
    pub role: Role,
    /// The leader that it knows.
    pub leader: Option<u64>,
    /// Its commit index.
    pub commit: u64,
    /// Its term, vote, snapshot and log.
    pub state: State<'a>,
    /// See [`members`](Self::members()).
    pub members: Option<Members>,
    /// See [`next_timer`](Self::next_timer()).
    pub next_timer: Option<u64>,
}

impl<'a> View<'a> {
    /// Creates a view with the required parts.
    #[inline]
    pub fn new(role: Role, leader: Option<u64>, commit: u64, state: State<'a>) -> Self {
        Self { role, leader, commit, state, members: None, next_timer: None }
    }

    /// Sets the members by which the server counts quorums. The checks compare them with its log.
    #[inline]
    #[must_use]
    pub fn members(self, members: Members) -> Self {
        Self { members: Some(members), ..self }
    }

    /// Sets the number of ticks until the next timer fires, if it is known. This only makes runs faster:
    /// the ticks before that one are no events of their own.
    #[inline]
    #[must_use]
    pub fn next_timer(self, ticks: Option<u64>) -> Self {
        Self { next_timer: ticks, ..self }
    }
}
