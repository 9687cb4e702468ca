//! The state that a [`Store`](super::Store) keeps on disk, and the records that modify it.

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use wavetank_process::{
    members, message,
    raft_core::{ConfChange, Configuration, Entry, EntryId, LogIndex, Payload, Term},
};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use crate::{fatal::Fatal, threads};

/// The content of one of your Raft's log entries, as the checks interpret it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Content {
    /// An empty entry, such as the first entry of a new leader.
    Noop,
    /// A command, as it was [proposed](crate::Application::propose).
    Command(Bytes),
    /// A membership change, expressed as a difference from the previous configuration.
    Change(ConfChange),
    /// A membership change, expressed as the complete new configuration.
    Members(Configuration),
}

/// Gives the term and the content of an entry.
pub(super) type Describe<E> = fn(&E) -> (u64, Content);

/// A snapshot of the state machine as of a log entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshot {
    /// The last entry that the snapshot covers.
    pub last: EntryId,
    /// The members as of that entry.
    pub members: Configuration,
    pub(super) machine: Bytes,
}

impl Snapshot {
    /// Creates a snapshot of a state machine that is [not part of the store](super::Store::open_log).
    pub fn new(last: EntryId, members: Configuration, data: Bytes) -> Self {
        Self { last, members, machine: data }
    }

    /// Returns the serialized state machine.
    pub fn data(&self) -> &Bytes {
        &self.machine
    }

    /// Serializes the whole snapshot, for a Raft that sends snapshots as bytes.
    pub fn to_bytes(&self) -> Bytes {
        message::encode(self)
    }

    /// Deserializes a snapshot produced by [`to_bytes`](Self::to_bytes).
    ///
    /// # Errors
    /// Returns an error with the reason if the bytes are not a valid snapshot.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, String> {
        message::decode(bytes)
    }
}

/// A change of the state.
#[derive(Serialize, Deserialize)]
pub(super) enum Record<E> {
    Vote {
        term: u64,
        vote: Option<u64>,
    },
    /// These replace all entries from the index `first` on.
    Entries {
        first: u64,
        entries: Vec<E>,
    },
    Snapshot(Snapshot),
    /// The log begins after this entry. If it does not hold that entry, it is emptied.
    Base {
        entry: EntryId,
        members: Configuration,
    },
}

#[derive(Clone)]
pub(super) struct Slot<E> {
    pub(super) entry: E,
    pub(super) shown: Entry,
    /// The members after this entry.
    members: Arc<Configuration>,
    /// A digest of the log up to this entry.
    digest: u64,
}

#[derive(Clone)]
pub(super) struct State<E> {
    pub(super) describe: Describe<E>,
    pub(super) term: u64,
    pub(super) vote: Option<u64>,
    pub(super) snapshot: Option<Snapshot>,
    /// The entry before the first slot.
    pub(super) base: EntryId,
    members_at_base: Arc<Configuration>,
    pub(super) slots: Vec<Slot<E>>,
}

impl<E: Clone> State<E> {
    pub(super) fn new(describe: Describe<E>) -> Self {
        let members_at_base = Arc::default();
        Self {
            describe,
            term: 0,
            vote: None,
            snapshot: None,
            base: EntryId::ORIGIN,
            members_at_base,
            slots: Vec::new(),
        }
    }

    /// The changes that lead from nothing to this state.
    pub(super) fn records(&self) -> impl Iterator<Item = Record<E>> {
        let entries = self.slots.iter().map(|slot| slot.entry.clone()).collect();
        let records = [
            Record::Vote { term: self.term, vote: self.vote },
            Record::Base { entry: self.base, members: (*self.members_at_base).clone() },
            Record::Entries { first: self.base.index.0 + 1, entries },
        ];
        records.into_iter().chain(self.snapshot.clone().map(Record::Snapshot))
    }

    /// # Panics
    /// When entries would leave a gap in the log, replace compacted ones, or have terms that go down.
    pub(super) fn change(&mut self, record: Record<E>) {
        match record {
            Record::Vote { term, vote } => {
                self.term = term;
                self.vote = vote;
            }
            Record::Entries { first, entries } => {
                let kept = first.checked_sub(1).and_then(|before| self.count_to(before));
                let kept = kept.unwrap_or_else(|| {
                    panic!(
                        "entries starting at index {first} do not fit a log that spans {} to {}",
                        self.base,
                        self.last()
                    )
                });
                self.slots.truncate(kept);
                self.extend(entries);
            }
            Record::Snapshot(snapshot) => self.snapshot = Some(snapshot),
            Record::Base { entry, members } => {
                let covered = self.count_to(entry.index.0).filter(|_| self.id(entry.index.0) == Some(entry));
                let slots = std::mem::take(&mut self.slots).into_iter().skip(covered.unwrap_or(usize::MAX));
                self.base = entry;
                self.members_at_base = Arc::new(members);
                // Their digests begin at the base.
                self.extend(slots.map(|slot| slot.entry));
            }
        }
    }

    fn extend(&mut self, entries: impl IntoIterator<Item = E>) {
        for entry in entries {
            let last = self.last().index.0;
            let before = Arc::clone(self.members(last).expect("the log reaches there"));
            let describe = self.describe;
            let (term, content) = describe(&entry);
            let previous = self.last();
            assert!(
                previous.term.0.max(1) <= term,
                "the Raft wrote an entry of t{term} after {previous}: terms in a log start at 1 and \
                 never decrease"
            );
            let (payload, members) = match content {
                Content::Noop => (Payload::Noop, before),
                Content::Command(command) => (Payload::Command(command), before),
                Content::Members(after) => (change_between(&before, &after), Arc::new(after)),
                Content::Change(change) => {
                    // All servers skip a change that does not fit.
                    let after =
                        change.apply_to(&before).map_or(before, |changed| Arc::new(changed.configuration));
                    (Payload::ConfChange(Box::new(change)), after)
                }
            };
            let shown = Entry { term: Term(term), payload };
            let digest = xxh3_64_with_seed(&message::encode(&shown), self.digest(last).unwrap_or_default());
            self.slots.push(Slot { entry, shown, members, digest });
        }
    }

    /// How many slots there are up to this index. `None` if it is before the base or after the log.
    pub(super) fn count_to(&self, index: u64) -> Option<usize> {
        let count = usize::try_from(index.checked_sub(self.base.index.0)?).ok()?;
        (count <= self.slots.len()).then_some(count)
    }

    /// The slot with this index, or `Some(None)` for the base.
    fn slot(&self, index: u64) -> Option<Option<&Slot<E>>> {
        Some(self.slots[..self.count_to(index)?].last())
    }

    pub(super) fn last(&self) -> EntryId {
        self.id(self.base.index.0 + self.slots.len() as u64).expect("the log reaches there")
    }

    pub(super) fn id(&self, index: u64) -> Option<EntryId> {
        Some(
            self.slot(index)?
                .map_or(self.base, |slot| EntryId { term: slot.shown.term, index: LogIndex(index) }),
        )
    }

    pub(super) fn members(&self, index: u64) -> Option<&Arc<Configuration>> {
        Some(self.slot(index)?.map_or(&self.members_at_base, |slot| &slot.members))
    }

    pub(super) fn digest(&self, index: u64) -> Option<u64> {
        Some(self.slot(index)?.map_or_else(|| xxh3_64(&message::encode(&self.base)), |slot| slot.digest))
    }
}

/// What an entry changes that lists the members `after`. It is refused if the checks know no such change.
fn change_between(before: &Configuration, after: &Configuration) -> Payload {
    members::exact_payload(before, after).unwrap_or_else(|words| {
        threads::with_current(|thread| thread.note(Fatal::Unsupported(words)));
        members::payload(before, after)
    })
}
