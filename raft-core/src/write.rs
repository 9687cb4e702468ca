//! Uses the type system to ensure that state is persisted before messages are sent (§3.8, and
//! "Persistent state" in Figure 2).
//!
//! Some messages, such as votes and acknowledgements, depend on state that is not durable yet. Such
//! a message is held *inside* the [`Write`] that persists that state. The driver can inspect the
//! message, but can only take it out by calling [`Write::durable`], which confirms that the write
//! is durable. A driver that forgets a write therefore cannot send the message, so its server
//! cannot vote twice.
//!
//! Messages inside a write cannot be sent early. (Each example that fails to compile is followed by
//! a corrected version.)
//!
//! ```compile_fail,E0308
//! fn send(envelope: raft_core::Envelope) {}
//! fn too_early(write: &raft_core::Write) {
//!     write.gated().for_each(|message| send(message.clone()));
//! }
//! ```
//!
//! ```
//! fn send(envelope: raft_core::Envelope) {}
//! fn in_time(write: raft_core::Write) {
//!     write.durable().messages.into_iter().for_each(|message| send(message));
//! }
//! ```
//!
//! A write cannot be reported as durable twice:
//!
//! ```compile_fail,E0382
//! fn twice(write: raft_core::Write) {
//!     let first = write.durable();
//!     let second = write.durable();
//! }
//! ```
//!
//! ```
//! fn once(write: raft_core::Write, other: raft_core::Write) {
//!     let first = write.durable();
//!     let second = other.durable();
//! }
//! ```
//!
//! A receipt cannot be forged:
//!
//! ```compile_fail,E0451
//! fn forged(number: raft_core::WriteNumber) -> raft_core::Receipt {
//!     raft_core::Receipt { number, ..panic!() }
//! }
//! ```
//!
//! ```
//! fn earned(write: raft_core::Write) -> raft_core::Receipt {
//!     write.durable().receipt
//! }
//! ```

use alloc::{boxed::Box, collections::VecDeque, vec::Vec};

use crate::{
    digest::Digest,
    entry::LogSlice,
    hard_state::HardState,
    id::{Incarnation, LogIndex, NodeId, Term},
    message::{Envelope, Message},
    snapshot::SnapshotMeta,
};

/// The sequence number of a write within an incarnation, starting at 1.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct WriteNumber(pub u64);

/// State to persist, along with the messages that must wait until it is durable.
///
/// Writes are numbered consecutively and must be acknowledged in order. After a crash, the storage
/// must contain all writes up to some number and none after it. For example, it must not contain
/// entries without the term that was written before them. The last surviving write may be partial
/// in only one way: its term and vote are stored, but its commit index, snapshot and entries are
/// not.
///
/// `Write` does not implement `Clone`, because a write can only be reported as durable once.
#[derive(Debug, PartialEq, Eq)]
pub struct Write {
    receipt: Receipt,
    hard_state: Option<HardState>,
    commit: LogIndex,
    /// Whether the commit index covers a change of members that storage did not yet know to be
    /// committed.
    commits_change: bool,
    snapshot: Option<Box<SnapshotMeta>>,
    entries: Option<LogSlice>,
    gated: Vec<Envelope>,
}

impl Write {
    /// Duplicates this write for a clone of its replica, for use in a simulator. Each of the two
    /// replicas must be given the receipt of its own write.
    #[doc(hidden)] // Internal.
    #[must_use]
    pub fn for_copy(&self) -> Self {
        let Self { receipt, hard_state, commit, commits_change, snapshot, entries, gated } = self;
        Self {
            receipt: Receipt { ..*receipt },
            hard_state: *hard_state,
            commit: *commit,
            commits_change: *commits_change,
            snapshot: snapshot.clone(),
            entries: entries.clone(),
            gated: gated.clone(),
        }
    }

    /// Returns the sequence number of this write.
    pub fn number(&self) -> WriteNumber {
        self.receipt.number
    }

    /// Returns the term and vote, if they have changed.
    pub fn hard_state(&self) -> Option<HardState> {
        self.hard_state
    }

    /// Returns the commit index at the time of this write. A change to the commit index alone only
    /// produces a write if it commits a membership change.
    ///
    /// The commit index must be persisted as durably as the rest of the write. A server applies a
    /// membership change only once it is sure to remember, after a restart, that the change is
    /// committed. This matters because every other server that knows this may have been removed.
    ///
    /// A change is only proposed once the previous one has taken effect. Every server that has a
    /// change in its log therefore knows that the previous change is committed, and uses one of the
    /// last two configurations. This is required because a quorum of an older configuration might
    /// not overlap with a quorum of the latest one.
    pub fn commit(&self) -> LogIndex {
        self.commit
    }

    /// Returns the snapshot to install, if any. It replaces everything in storage, including the
    /// log. The write is durable once the storage contains the snapshot followed by an empty log,
    /// and the state machine has been restored from the snapshot. Committed entries returned after
    /// this write continue from the end of the snapshot.
    pub fn snapshot(&self) -> Option<&SnapshotMeta> {
        self.snapshot.as_deref()
    }

    /// Returns the entries to append, which follow the snapshot if there is one. They replace any
    /// stored entries at or after the first new index.
    pub fn entries(&self) -> Option<&LogSlice> {
        self.entries.as_ref()
    }

    /// Returns `true` if there is nothing to persist. An empty write only delays its messages until
    /// earlier writes are durable.
    pub fn is_empty(&self) -> bool {
        self.hard_state.is_none() && self.snapshot.is_none() && self.entries.is_none() && !self.commits_change
    }

    /// Returns the messages that are waiting for this write. They can be inspected but not sent.
    pub fn gated(&self) -> impl ExactSizeIterator<Item = Gated<'_>> {
        self.gated.iter().map(|envelope| Gated { envelope })
    }

    /// Confirms that this write and all earlier writes are durable. Returns the messages that were
    /// waiting for it, and the receipt to pass to
    /// [`Raft::on_persisted`](crate::Raft::on_persisted).
    ///
    /// The driver's safety depends on this call, so review its call site carefully.
    #[inline]
    pub fn durable(self) -> Durable {
        Durable { messages: self.gated, receipt: self.receipt }
    }
}

/// A message that is waiting for a write. It can be inspected, but it is not an [`Envelope`] and so
/// cannot be sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Gated<'a> {
    envelope: &'a Envelope,
}

impl<'a> Gated<'a> {
    /// Returns the receiver of the message.
    pub fn to(self) -> NodeId {
        self.envelope.to
    }

    /// Returns the term that the message will carry.
    pub fn term(self) -> Term {
        self.envelope.term
    }

    /// Returns the message body.
    pub fn message(self) -> &'a Message {
        &self.envelope.message
    }
}

/// The messages and receipt that are released when a write becomes durable.
#[derive(Debug, PartialEq, Eq)]
#[must_use = "send the messages and pass the receipt back to the replica"]
pub struct Durable {
    /// The messages that were waiting for the write. It is safe to reorder, delay or drop them.
    pub messages: Vec<Envelope>,
    /// The receipt to pass to [`Raft::on_persisted`](crate::Raft::on_persisted).
    pub receipt: Receipt,
}

/// Proof that a write is durable. It can only be created by [`Write::durable`].
#[derive(Debug, PartialEq, Eq)]
#[must_use = "pass the receipt to `Raft::on_persisted`"]
pub struct Receipt {
    node: NodeId,
    incarnation: Incarnation,
    number: WriteNumber,
}

/// The error returned when a receipt is rejected. The write is still not considered durable.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReceiptError {
    /// The receipt was issued by another replica, or by this replica before a restart.
    #[error("the receipt belongs to {node} in {incarnation:?}")]
    Foreign {
        /// The replica that issued the receipt.
        node: NodeId,
        /// The incarnation that issued the receipt.
        incarnation: Incarnation,
    },
    /// An earlier write has not been acknowledged yet. Writes must be acknowledged in order.
    #[error("the receipt is for write {}, but write {} must be acknowledged first", receipt.number.0, due.0)]
    OutOfOrder {
        /// The rejected receipt. Pass it in again once all earlier writes are acknowledged.
        receipt: Receipt,
        /// The oldest unacknowledged write.
        due: WriteNumber,
    },
}

/// Keeps track of writes: what must go into the next one, and which ones are not acknowledged yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Writes {
    node: NodeId,
    incarnation: Incarnation,
    last_number: WriteNumber,
    /// The writes that were handed out and not yet acknowledged, by ascending number.
    under_way: VecDeque<UnderWay>,
    /// Whether term or vote have changed since the last write.
    hard_state_dirty: bool,
    /// A snapshot for the next write.
    snapshot: Option<Box<SnapshotMeta>>,
    /// Messages for the next write.
    gated: Vec<Envelope>,
}

/// What becomes durable when a write is acknowledged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct UnderWay {
    number: WriteNumber,
    has_hard_state: bool,
    /// The last index of the snapshot in this write, if there is one.
    pub(crate) snapshot: Option<LogIndex>,
    /// When the write is durable, the log is durable up to this index. If the log is truncated
    /// before that, the index is lowered: a late acknowledgement must not count for entries that
    /// were replaced since.
    pub(crate) log_end: LogIndex,
    /// Once the write is durable, storage knows that everything up to this index is committed.
    pub(crate) commit: LogIndex,
}

impl Writes {
    /// Starts without any write under way.
    pub(crate) fn new(node: NodeId, incarnation: Incarnation) -> Self {
        Self {
            node,
            incarnation,
            last_number: WriteNumber(0),
            under_way: VecDeque::new(),
            hard_state_dirty: false,
            snapshot: None,
            gated: Vec::new(),
        }
    }

    /// The incarnation of this replica.
    pub(crate) fn incarnation(&self) -> Incarnation {
        self.incarnation
    }

    pub(crate) fn hard_state_changed(&mut self) {
        self.hard_state_dirty = true;
    }

    /// Notes that the log was truncated. The writes under way no longer make anything after `kept`
    /// durable.
    pub(crate) fn log_truncated(&mut self, kept: LogIndex) {
        for write in &mut self.under_way {
            write.log_end = write.log_end.min(kept);
        }
    }

    /// Notes that a snapshot replaces the log. Entries up to `commit` were committed before, and
    /// may stay durable.
    pub(crate) fn restore(&mut self, snapshot: SnapshotMeta, commit: LogIndex) {
        self.log_truncated(commit);
        self.snapshot = Some(Box::new(snapshot));
    }

    /// Whether the latest term and vote are not durable yet.
    pub(crate) fn hard_state_pending(&self) -> bool {
        self.hard_state_dirty || self.under_way.iter().any(|write| write.has_hard_state)
    }

    /// Takes an empty vector, to reuse its memory for the next messages.
    pub(crate) fn recycle(&mut self, messages: Vec<Envelope>) {
        if self.gated.capacity() == 0 {
            self.gated = messages;
        }
    }

    /// Holds a message back for the next write.
    pub(crate) fn gate(&mut self, envelope: Envelope) {
        self.gated.push(envelope);
    }

    /// Whether a write is needed, apart from new entries.
    pub(crate) fn is_due(&self) -> bool {
        self.hard_state_dirty || self.snapshot.is_some() || !self.gated.is_empty()
    }

    /// Creates the next write. `log_end` is the last index of the log, including `entries`.
    pub(crate) fn next(
        &mut self,
        hard_state: HardState,
        commit: LogIndex,
        commits_change: bool,
        entries: Option<LogSlice>,
        log_end: LogIndex,
    ) -> Write {
        self.last_number.0 += 1;
        let number = self.last_number;
        let has_hard_state = core::mem::take(&mut self.hard_state_dirty);
        let snapshot = self.snapshot.take();
        let snapshot_index = snapshot.as_ref().map(|snapshot| snapshot.last.index);
        self.under_way.push_back(UnderWay {
            number,
            has_hard_state,
            snapshot: snapshot_index,
            log_end,
            commit,
        });
        Write {
            receipt: Receipt { node: self.node, incarnation: self.incarnation, number },
            hard_state: has_hard_state.then_some(hard_state),
            commit,
            commits_change,
            snapshot,
            entries,
            gated: core::mem::take(&mut self.gated),
        }
    }

    /// Takes a receipt, and returns what is durable now.
    pub(crate) fn acknowledge(&mut self, receipt: Receipt) -> Result<UnderWay, ReceiptError> {
        let Receipt { node, incarnation, number } = receipt;
        if (node, incarnation) != (self.node, self.incarnation) {
            return Err(ReceiptError::Foreign { node, incarnation });
        }
        let is_due = self.under_way.front().is_some_and(|due| due.number == number);
        if let Some(due) = is_due.then(|| self.under_way.pop_front()).flatten() {
            return Ok(due);
        }
        // If no write is under way, a clone of this replica must have issued the receipt.
        let next = WriteNumber(self.last_number.0 + 1);
        let due = self.under_way.front().map_or(next, |due| due.number);
        Err(ReceiptError::OutOfOrder { receipt, due })
    }

    /// Leaves out the numbers of writes: they do not influence what a replica does next.
    pub(crate) fn digest(&self, digest: &mut Digest) {
        let Self { node: _, incarnation: _, last_number: _, under_way, hard_state_dirty, snapshot, gated } =
            self;
        digest.flag(*hard_state_dirty);
        digest.list(under_way.iter(), |digest, write| {
            let UnderWay { number: _, has_hard_state, snapshot, log_end, commit } = write;
            digest.flag(*has_hard_state);
            digest.option(snapshot.map(|index| index.0));
            digest.numbers([log_end.0, commit.0]);
        });
        digest.flag(snapshot.is_some());
        if let Some(snapshot) = snapshot {
            digest.snapshot(snapshot);
        }
        digest.list(gated.iter(), Digest::envelope);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl Writes {
        /// The same state with all numbers set to 0.
        pub(crate) fn without_numbers(mut self) -> Self {
            self.last_number = WriteNumber(0);
            for write in &mut self.under_way {
                write.number = WriteNumber(0);
            }
            self
        }
    }

    fn writes() -> Writes {
        Writes::new(NodeId::new(1).expect("not zero"), Incarnation(1))
    }

    fn next(writes: &mut Writes, log_end: u64) -> Receipt {
        writes.next(HardState::default(), LogIndex(0), false, None, LogIndex(log_end)).durable().receipt
    }

    #[test]
    fn a_write_receipt_covers_the_log_as_of_the_start_of_the_write() {
        let mut writes = writes();
        let receipts = [3, 5, 9].map(|log_end| next(&mut writes, log_end));
        let ends = receipts.map(|receipt| writes.acknowledge(receipt).expect("in order").log_end);
        assert_eq!(ends, [3, 5, 9].map(LogIndex));
    }

    #[test]
    fn a_truncation_limits_the_receipts_of_writes_in_flight() {
        let mut writes = writes();
        let receipts = [3, 5, 9].map(|log_end| next(&mut writes, log_end));
        writes.log_truncated(LogIndex(4));
        let after = next(&mut writes, 9);
        let ends = receipts.map(|receipt| writes.acknowledge(receipt).expect("in order").log_end);
        assert_eq!(ends, [3, 4, 4].map(LogIndex));
        assert_eq!(writes.acknowledge(after).expect("in order").log_end, LogIndex(9));
    }

    #[test]
    fn term_and_vote_are_unstable_until_their_write_completes() {
        let mut writes = writes();
        let before = next(&mut writes, 0);
        assert!(!writes.hard_state_pending() && !writes.is_due());
        writes.hard_state_changed();
        assert!(writes.hard_state_pending() && writes.is_due());
        let carrying = next(&mut writes, 0);
        assert!(writes.hard_state_pending() && !writes.is_due());
        let after = next(&mut writes, 0);
        for (receipt, is_pending) in [(before, true), (carrying, false), (after, false)] {
            writes.acknowledge(receipt).expect("in order");
            assert_eq!(writes.hard_state_pending(), is_pending);
        }
    }
}
