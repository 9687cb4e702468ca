//! Tracks the leader's view of one follower and limits how much the leader may send to it (Figure
//! 2, "nextIndex[]" and "matchIndex[]").
//!
//! Invariant: `matched < next`. All entries up to `matched` are on the follower's disk. Entries
//! after `matched` and before `next` have been sent, but may have been lost.

use alloc::collections::VecDeque;

use crate::{
    digest::Digest,
    id::{ByteCount, LogIndex, Ticks},
    message::ReadPosition,
    snapshot::SnapshotOutcome,
};

/// A leader's view of one follower.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Progress {
    matched: LogIndex,
    next: LogIndex,
    state: ProgressState,
    /// Whether the leader sends no `AppendEntries` until it hears from the follower.
    paused: bool,
    /// Whether the leader has heard from the follower since its last quorum check (§6.2).
    pub(crate) recently_active: bool,
    /// The latest commit index that was sent to the follower.
    commit_sent: LogIndex,
    /// The latest read position the follower has confirmed.
    pub(crate) read_confirmed: ReadPosition,
    /// When the leader sent the latest heartbeat that the follower has answered, in ticks of the
    /// leader's clock.
    answered_heartbeat: Option<Ticks>,
}

/// Determines how the leader sends entries to a follower.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProgressState {
    /// The leader does not know how much of the follower's log matches its own. It sends one
    /// message at a time until it finds a match.
    Probe,
    /// The follower's log matches. The leader sends entries without waiting for acknowledgements.
    Replicate(Inflights),
    /// The follower needs compacted entries, so the leader sent it a snapshot. Replication is
    /// paused until the follower acknowledges an index from which the leader's log can continue, or
    /// until the driver reports the outcome of the transfer.
    Snapshot {
        /// The last index in the snapshot.
        pending: LogIndex,
    },
}

impl Progress {
    /// A follower whose progress is unknown. `next` is the index after the end of the leader's log.
    pub(crate) fn new(next: LogIndex) -> Self {
        Self {
            matched: LogIndex(0),
            next,
            state: ProgressState::Probe,
            paused: false,
            recently_active: false,
            commit_sent: LogIndex(0),
            read_confirmed: ReadPosition(0),
            answered_heartbeat: None,
        }
    }

    /// Makes this the leader's own progress. The leader's log counts as far as it is durable.
    pub(crate) fn become_own(&mut self, durable: LogIndex) {
        self.acknowledged(durable);
        self.become_replicate();
        self.recently_active = true;
    }

    /// Returns the index up to which the follower's log is known to match the leader's.
    pub fn matched(&self) -> LogIndex {
        self.matched
    }

    /// Returns the index of the next entry to send.
    pub fn next(&self) -> LogIndex {
        self.next
    }

    /// Returns the replication state of this follower.
    pub fn state(&self) -> &ProgressState {
        &self.state
    }

    /// Returns `true` if the leader has paused sending `AppendEntries` to this follower.
    pub fn is_paused(&self) -> bool {
        match self.state {
            ProgressState::Probe | ProgressState::Replicate(_) => self.paused,
            ProgressState::Snapshot { .. } => true,
        }
    }

    /// Returns `true` if the leader has heard from the follower since the last quorum check (§6.2).
    pub fn is_recently_active(&self) -> bool {
        self.recently_active
    }

    /// Whether the unacknowledged entries have reached the limits.
    pub(crate) fn is_window_full(&self, limits: InflightLimits) -> bool {
        matches!(&self.state, ProgressState::Replicate(inflights) if inflights.is_full(limits))
    }

    pub(crate) fn is_probing(&self) -> bool {
        matches!(self.state, ProgressState::Probe)
    }

    /// Whether the next message may carry entries. An empty message may be sent even when the
    /// window is full.
    pub(crate) fn has_room(&self, limits: InflightLimits) -> bool {
        match &self.state {
            ProgressState::Probe => true,
            ProgressState::Replicate(inflights) => !inflights.is_full(limits),
            ProgressState::Snapshot { .. } => false,
        }
    }

    /// Goes back to one message at a time, from the first entry that is not known to match. If a
    /// snapshot was sent, assumes that it has arrived, and probes after it.
    pub(crate) fn become_probe(&mut self) {
        let assumed = match self.state {
            ProgressState::Probe | ProgressState::Replicate(_) => self.matched,
            ProgressState::Snapshot { pending } => self.matched.max(pending),
        };
        self.state = ProgressState::Probe;
        self.paused = false;
        self.rewind_to(assumed.next());
    }

    /// Notes that a snapshot up to `pending` was sent.
    pub(crate) fn become_snapshot(&mut self, pending: LogIndex) {
        self.state = ProgressState::Snapshot { pending };
        self.paused = false;
        self.next = pending.max(self.matched).next();
        self.commit_sent = pending;
    }

    /// Notes that the transmission of a snapshot has ended, successfully or not. The leader probes
    /// once it hears from the follower.
    pub(crate) fn snapshot_ended(&mut self, outcome: SnapshotOutcome) {
        if outcome == SnapshotOutcome::Failed {
            self.state = ProgressState::Probe;
        }
        self.become_probe();
        self.paused = true;
    }

    /// From now on, the leader sends entries without waiting for acknowledgements.
    pub(crate) fn become_replicate(&mut self) {
        self.state = ProgressState::Replicate(Inflights::default());
        self.paused = false;
        self.next = self.matched.next();
    }

    /// Moves `next` back. The commit index that was sent with later entries may be lost too.
    fn rewind_to(&mut self, next: LogIndex) {
        self.next = next.max(self.matched.next());
        self.commit_sent = self.commit_sent.min(LogIndex(self.next.0 - 1));
    }

    /// Notes that an `AppendEntries` was sent, with this commit index and entries up to `last`.
    /// There were no entries if `last < next`.
    pub(crate) fn sent(
        &mut self,
        last: LogIndex,
        bytes: ByteCount,
        commit: LogIndex,
        limits: InflightLimits,
    ) {
        let has_entries = self.next <= last;
        match &mut self.state {
            ProgressState::Probe => self.paused |= has_entries,
            ProgressState::Replicate(inflights) => {
                if has_entries {
                    self.next = last.next();
                    inflights.add(last, bytes);
                }
                self.paused = inflights.is_full(limits);
            }
            ProgressState::Snapshot { pending } => {
                panic!("sent entries up to {last} while a snapshot up to {pending} is in flight")
            }
        }
        self.commit_sent = commit;
    }

    /// Notes that a heartbeat told the follower this commit index.
    pub(crate) fn commit_told(&mut self, commit: LogIndex) {
        self.commit_sent = commit;
    }

    /// Whether sending `commit` could move the follower's commit index: this index was not sent
    /// yet, and the follower was sent entries that it could commit.
    pub(crate) fn can_learn_commit(&self, commit: LogIndex) -> bool {
        self.commit_sent < commit && self.commit_sent.next() < self.next
    }

    /// The follower answered a heartbeat, so the leader may send it something again.
    pub(crate) fn resume(&mut self) {
        self.paused = false;
    }

    /// When the leader sent the latest heartbeat that the follower has answered.
    pub(crate) fn answered_heartbeat(&self) -> Option<Ticks> {
        self.answered_heartbeat
    }

    /// Notes that the follower has answered a heartbeat that was sent at this time.
    pub(crate) fn heartbeat_answered(&mut self, sent_at: Option<Ticks>) {
        self.answered_heartbeat = self.answered_heartbeat.max(sent_at);
    }

    /// Notes that the follower holds everything up to `index`. Returns whether this is new.
    pub(crate) fn acknowledged(&mut self, index: LogIndex) -> bool {
        if let ProgressState::Replicate(inflights) = &mut self.state {
            inflights.free_to(index);
        }
        if index <= self.matched {
            return false;
        }
        self.matched = index;
        self.next = self.next.max(index.next());
        self.paused = false;
        true
    }

    /// Notes that the follower refused entries after `probed`, and that its log may match up to
    /// `hint`. Returns whether the refusal is current, and not the answer to an older message.
    pub(crate) fn rejected(&mut self, probed: LogIndex, hint: LogIndex) -> bool {
        let news = match self.state {
            ProgressState::Replicate(_) => self.matched < probed,
            ProgressState::Probe | ProgressState::Snapshot { .. } => self.next.previous() == Some(probed),
        };
        if !news {
            return false;
        }
        match self.state {
            ProgressState::Replicate(_) => self.become_probe(),
            ProgressState::Probe | ProgressState::Snapshot { .. } => {
                // A hint at or after the probe does not help, so go back by one entry.
                self.rewind_to(if hint < probed { hint.next() } else { probed });
                self.paused = false;
            }
        }
        true
    }

    pub(crate) fn assert_invariants(&self) {
        assert!(self.matched < self.next, "matched {} but next {}", self.matched, self.next);
    }

    pub(crate) fn digest(&self, digest: &mut Digest) {
        let Self {
            matched,
            next,
            state,
            paused,
            recently_active,
            commit_sent,
            read_confirmed,
            answered_heartbeat,
        } = self;
        digest.numbers([matched.0, next.0, commit_sent.0, read_confirmed.0]);
        digest.numbers([*paused, *recently_active].map(u64::from));
        digest.option(answered_heartbeat.map(|ticks| ticks.0));
        match state {
            ProgressState::Probe => digest.number(u64::MAX),
            ProgressState::Snapshot { pending } => digest.numbers([u64::MAX - 1, pending.0]),
            ProgressState::Replicate(Inflights { messages, bytes }) => {
                digest.numbers([messages.len() as u64, bytes.0]);
                digest.numbers(messages.iter().flat_map(|(last, size)| [last.0, size.0]));
            }
        }
    }
}

/// How much may be unacknowledged by one follower.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct InflightLimits {
    pub(crate) messages: usize,
    pub(crate) bytes: ByteCount,
}

/// A sliding window of the non-empty append messages that a follower has not acknowledged yet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Inflights {
    /// The last index and the size of each message, oldest first.
    messages: VecDeque<(LogIndex, ByteCount)>,
    bytes: ByteCount,
}

impl Inflights {
    /// Returns the number of unacknowledged messages.
    pub fn len(&self) -> usize {
        self.messages.len()
    }

    /// Returns `true` if all messages have been acknowledged.
    pub fn is_empty(&self) -> bool {
        self.messages.is_empty()
    }

    fn is_full(&self, limits: InflightLimits) -> bool {
        limits.messages <= self.messages.len() || limits.bytes <= self.bytes
    }

    fn add(&mut self, last: LogIndex, bytes: ByteCount) {
        self.messages.push_back((last, bytes));
        self.bytes.0 += bytes.0;
    }

    /// Removes the messages that have arrived: those whose last entry has an index up to `index`.
    fn free_to(&mut self, index: LogIndex) {
        while let Some(&(last, bytes)) = self.messages.front() {
            if index < last {
                break;
            }
            self.messages.pop_front();
            self.bytes.0 -= bytes.0;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMITS: InflightLimits = InflightLimits { messages: 3, bytes: ByteCount(10) };

    /// A follower that has acknowledged everything up to `matched`, and is sent entries without
    /// waiting.
    fn replicating(matched: u64) -> Progress {
        let mut progress = Progress::new(LogIndex(1));
        progress.acknowledged(LogIndex(matched));
        progress.become_replicate();
        progress
    }

    /// Sends entries up to `last`, one byte in total.
    fn send(progress: &mut Progress, last: u64) {
        progress.sent(LogIndex(last), ByteCount(1), LogIndex(0), LIMITS);
    }

    fn inflights(progress: &Progress) -> &Inflights {
        let ProgressState::Replicate(inflights) = &progress.state else { panic!("{progress:?}") };
        inflights
    }

    #[test]
    fn a_window_is_full_at_the_number_of_messages() {
        let mut window = Inflights::default();
        for last in 1..=3 {
            assert!(!window.is_full(LIMITS), "before {last}");
            window.add(LogIndex(last), ByteCount(1));
        }
        assert!(window.is_full(LIMITS));
    }

    #[test]
    fn a_window_is_full_at_the_number_of_bytes() {
        let mut window = Inflights::default();
        window.add(LogIndex(1), ByteCount(9));
        assert!(!window.is_full(LIMITS));
        window.add(LogIndex(2), ByteCount(1));
        assert!(window.is_full(LIMITS));
    }

    #[test]
    fn an_acknowledgement_frees_its_inflight_messages_and_bytes() {
        for (index, left, bytes) in
            [(0, 3, 6), (1, 3, 6), (2, 2, 5), (3, 2, 5), (4, 1, 3), (6, 0, 0), (9, 0, 0)]
        {
            let mut window = Inflights::default();
            for (last, size) in [(2, 1), (4, 2), (6, 3)] {
                window.add(LogIndex(last), ByteCount(size));
            }
            window.free_to(LogIndex(index));
            assert_eq!((window.len(), window.bytes), (left, ByteCount(bytes)), "up to {index}");
            assert_eq!(window.is_empty(), left == 0);
        }
    }

    #[test]
    fn a_probe_waits_for_its_answer_unless_it_was_empty() {
        let mut progress = Progress::new(LogIndex(5));
        send(&mut progress, 4);
        assert!(!progress.is_paused(), "nothing was sent");
        send(&mut progress, 7);
        assert!(progress.is_paused());
        assert_eq!(progress.next(), LogIndex(5), "it may not arrive");
        send(&mut progress, 4);
        assert!(progress.is_paused(), "an empty message changes nothing");
        progress.resume();
        assert!(!progress.is_paused());
    }

    #[test]
    fn replication_continues_until_the_window_is_full() {
        let mut progress = replicating(4);
        for last in [5, 6, 7] {
            assert!(!progress.is_paused() && progress.has_room(LIMITS));
            send(&mut progress, last);
            assert_eq!(progress.next(), LogIndex(last + 1));
        }
        assert!(progress.is_paused() && !progress.has_room(LIMITS));
        progress.resume();
        assert!(!progress.is_paused() && !progress.has_room(LIMITS), "it may be asked, but not filled");
        send(&mut progress, 7);
        assert!(progress.is_paused());
        assert!(progress.acknowledged(LogIndex(5)));
        assert!(!progress.is_paused() && progress.has_room(LIMITS));
    }

    #[test]
    fn the_match_index_never_decreases() {
        let mut progress = replicating(4);
        send(&mut progress, 6);
        assert!(progress.acknowledged(LogIndex(5)));
        assert!(!progress.acknowledged(LogIndex(5)) && !progress.acknowledged(LogIndex(2)));
        assert_eq!((progress.matched(), progress.next()), (LogIndex(5), LogIndex(7)));
        assert!(progress.acknowledged(LogIndex(9)));
        assert_eq!((progress.matched(), progress.next()), (LogIndex(9), LogIndex(10)));
        assert!(inflights(&progress).is_empty());
    }

    #[test]
    fn a_rejection_rewinds_replication_to_the_match_index() {
        for (probed, is_news) in [(0, false), (4, false), (5, true), (u64::MAX, true)] {
            let mut progress = replicating(4);
            send(&mut progress, 6);
            assert_eq!(progress.rejected(LogIndex(probed), LogIndex(0)), is_news, "{probed}");
            assert_eq!(progress.is_probing(), is_news);
            assert_eq!(progress.next(), LogIndex(if is_news { 5 } else { 7 }));
        }
    }

    #[test]
    fn a_rejection_moves_the_probe_to_the_hint_but_not_below_the_match_index() {
        for (matched, probed, hint, next) in [
            (0, 8, 5, 6),
            (0, 8, 7, 8),
            (0, 8, 8, 8),
            (0, 8, 99, 8),
            (0, 8, 0, 1),
            (3, 8, 0, 4),
            (0, 7, 0, 9),
        ] {
            let mut progress = Progress::new(LogIndex(9));
            progress.acknowledged(LogIndex(matched));
            send(&mut progress, 10);
            let is_news = probed == 8;
            assert_eq!(progress.rejected(LogIndex(probed), LogIndex(hint)), is_news);
            assert_eq!(progress.next(), LogIndex(next), "matched {matched}, probed {probed}, hint {hint}");
            assert_eq!(progress.is_paused(), !is_news, "another probe may go");
        }
    }

    #[test]
    fn a_commit_index_is_resent_only_if_it_may_be_lost() {
        let mut progress = replicating(4);
        assert!(progress.can_learn_commit(LogIndex(3)));
        progress.sent(LogIndex(6), ByteCount(1), LogIndex(6), LIMITS);
        assert!(!progress.can_learn_commit(LogIndex(6)), "told");
        assert!(!progress.can_learn_commit(LogIndex(7)), "it has been sent nothing more to commit");
        progress.rejected(LogIndex(6), LogIndex(0));
        assert!(!progress.can_learn_commit(LogIndex(6)), "it holds 4 and was told at least that");
        progress.acknowledged(LogIndex(6));
        assert!(progress.can_learn_commit(LogIndex(6)), "the message was lost, perhaps");
        progress.commit_told(LogIndex(6));
        assert!(!progress.can_learn_commit(LogIndex(6)));
    }

    /// Replication starts with an empty window: earlier messages do not count.
    #[test]
    fn replication_starts_with_an_empty_window() {
        let mut progress = replicating(4);
        send(&mut progress, 6);
        progress.rejected(LogIndex(6), LogIndex(0));
        progress.become_replicate();
        assert!(inflights(&progress).is_empty());
        assert_eq!(inflights(&progress).bytes, ByteCount(0));
        assert_eq!(progress.next(), LogIndex(5));
    }

    /// Whatever index was probed, replication starts after the last acknowledged entry.
    #[test]
    fn replication_starts_after_the_match_index() {
        let mut progress = Progress::new(LogIndex(9));
        progress.acknowledged(LogIndex(3));
        progress.become_replicate();
        assert_eq!(progress.next(), LogIndex(4));
    }
}
