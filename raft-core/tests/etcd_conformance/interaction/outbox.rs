//! etcd's rules for when there is a `Ready`, and for what in it has to wait for storage.
//!
//! The core holds a message back only if it rests on something that is not durable. etcd has other
//! rules:
//!
//! - Replies to `AppendEntries` and to requests for votes and pre-votes always wait for the next
//!   write.
//! - So do the server's promises to itself: its own vote, pre-vote and entries.
//! - Nothing else waits, not even the requests of a candidate.
//! - A new commit index causes a write.
//! - An acknowledged write makes its entries durable only if the server is still in the term in which
//!   the write was handed out. Otherwise the next write does.
//!
//! So this code takes the core's outputs after every event, and collects them until etcd would
//! return them.
//!
//! In one case, which no script of etcd's covers, the output differs from etcd's. A pre-candidate
//! counts its own pre-vote at once, so a server that is the only voter is a candidate in the first
//! `Ready`.

use raft_core::{
    AppendOutcome, EntryId, Envelope, HardState, LogIndex, LogSlice, Message, Raft, Ready, RoleKind,
    SnapshotMeta, SoftState, Term, Write,
};

use super::mailbox::Notice;
use crate::messages::StoredState;

/// The outputs of a replica since the last `Ready`.
#[derive(Debug)]
pub(super) struct Outbox {
    messages: Vec<Envelope>,
    answers: Vec<Envelope>,
    writes: Vec<Write>,
    committed: Option<LogSlice>,
    /// The log up to this index was reported, and has not changed since.
    told_log: LogIndex,
    /// The log is durable up to this index by etcd's rule.
    stable: LogIndex,
    told_state: StoredState,
    told_soft_state: SoftState,
}

/// The parts of etcd's `Ready`.
#[derive(Debug)]
pub(super) struct EtcdReady {
    pub(super) soft_state: Option<SoftState>,
    pub(super) messages: Vec<Envelope>,
    pub(super) append: Option<Append>,
    pub(super) committed: Option<LogSlice>,
}

/// A request to write something, and then to send the replies.
#[derive(Debug)]
pub(super) struct Append {
    pub(super) state: Option<StoredState>,
    /// Whether the write has to be synced.
    pub(super) must_sync: bool,
    pub(super) snapshot: Option<SnapshotMeta>,
    pub(super) entries: Option<LogSlice>,
    /// The replies to other servers and to the server itself.
    pub(super) answers: Vec<Envelope>,
    /// What the server is told when the write is done, if anything.
    pub(super) completion: Option<Notice>,
    /// The core's writes that this one includes.
    pub(super) writes: Vec<Write>,
}

/// The state of a replica before an event. Compared with the state after it, it shows what the
/// replica has promised itself.
#[derive(Clone, Copy, Debug)]
pub(super) struct Before {
    hard_state: HardState,
    last: EntryId,
}

impl Before {
    pub(super) fn new(raft: &Raft) -> Self {
        Self { hard_state: raft.hard_state(), last: raft.last() }
    }

    /// The promise to itself: its own vote or pre-vote, or that it holds its own entries.
    fn own_promise(self, raft: &Raft, messages: &[Envelope]) -> Option<Envelope> {
        let id = raft.id();
        let own = |term, message| Some(Envelope { from: id, to: id, term, message });
        if raft.role() == RoleKind::Leader && self.last != raft.last() {
            let matched = AppendOutcome::Matched { index: raft.last().index };
            return own(raft.term(), Message::AppendEntriesReply(matched));
        }
        if raft.hard_state() != self.hard_state && raft.hard_state().vote() == Some(id) {
            return own(raft.term(), Message::RequestVoteReply { granted: true, committed: None });
        }
        let asks = |envelope: &&Envelope| matches!(envelope.message, Message::RequestPreVote { .. });
        let request = messages.iter().find(asks)?;
        own(request.term, Message::RequestPreVoteReply { granted: true, committed: None })
    }
}

impl Outbox {
    /// Starts with the state of a new replica.
    pub(super) fn new(raft: &Raft) -> Self {
        Self {
            messages: Vec::new(),
            answers: Vec::new(),
            writes: Vec::new(),
            committed: None,
            told_log: raft.last().index,
            stable: raft.last().index,
            told_state: StoredState { hard_state: raft.hard_state(), commit: raft.commit() },
            told_soft_state: soft_state(raft),
        }
    }

    /// Takes the replica's outputs after an event.
    pub(super) fn gather(&mut self, raft: &mut Raft, before: Before) {
        let Some(ready) = raft.ready() else { return };
        let Ready { mut messages, write, committed, reads, soft_state: _ } = ready;
        assert_eq!(reads, [], "nobody asks for reads");
        let gated = write.iter().flat_map(Write::gated);
        messages.extend(gated.map(|gated| Envelope {
            from: raft.id(),
            to: gated.to(),
            term: gated.term(),
            message: gated.message().clone(),
        }));
        self.answers.extend(before.own_promise(raft, &messages));
        let (answers, others): (Vec<_>, Vec<_>) = messages.into_iter().partition(is_answer);
        self.answers.extend(answers);
        self.messages.extend(others);
        if let Some(snapshot) = write.as_ref().and_then(Write::snapshot) {
            // The snapshot covers what was committed before.
            self.committed = None;
            (self.told_log, self.stable) = (snapshot.last.index, snapshot.last.index);
        }
        if let Some(entries) = write.as_ref().and_then(Write::entries) {
            self.told_log = self.told_log.min(entries.prev().index);
            self.stable = self.stable.min(entries.prev().index);
        }
        self.writes.extend(write);
        self.committed = match (self.committed.take(), committed) {
            (Some(first), Some(rest)) => {
                assert_eq!(first.last(), rest.prev(), "they follow one another");
                let entries = [first.entries(), rest.entries()].concat();
                Some(LogSlice::new(first.prev(), entries).expect("their terms are in order"))
            }
            (first, rest) => first.or(rest),
        };
    }

    /// The storage is done with a write that was handed out in `term`, when the log ended at `last`.
    pub(super) fn stored(&mut self, raft: &Raft, term: Term, last: EntryId) {
        if term == raft.term() && raft.entry_term(last.index) == Some(last.term) {
            self.stable = self.stable.max(last.index);
        }
    }

    /// Whether etcd would return a `Ready`.
    pub(super) fn is_due(&self, raft: &Raft) -> bool {
        !self.messages.is_empty()
            || self.applicable(raft).is_some()
            || self.told_soft_state != soft_state(raft)
            || self.has_work(raft)
    }

    /// The committed entries that etcd would hand out now: with storage threads, only durable ones.
    fn applicable(&self, raft: &Raft) -> Option<LogSlice> {
        let committed = self.committed.as_ref()?;
        let limit = if raft.config().apply_before_durable { committed.last().index } else { self.stable };
        let count = limit.0.saturating_sub(committed.prev().index.0) as usize;
        let entries = committed.entries().iter().take(count).cloned().collect();
        LogSlice::new(committed.prev(), entries).ok().filter(|entries| !entries.is_empty())
    }

    /// Whether there is something to write, or something that waits for a write.
    fn has_work(&self, raft: &Raft) -> bool {
        !self.answers.is_empty()
            || self.told_state.commit != raft.commit()
            || self.writes.iter().any(|write| !write.is_empty())
    }

    /// The next `Ready`, if there is one.
    pub(super) fn take(&mut self, raft: &Raft) -> Option<EtcdReady> {
        if !self.is_due(raft) {
            return None;
        }
        let soft_state = soft_state(raft);
        let told = std::mem::replace(&mut self.told_soft_state, soft_state);
        let committed = self.applicable(raft);
        if let (Some(all), Some(now)) = (&self.committed, &committed) {
            self.committed = all.after(now.last().index).filter(|rest| !rest.is_empty());
        }
        Some(EtcdReady {
            soft_state: (soft_state != told).then_some(soft_state),
            append: self.has_work(raft).then(|| self.take_work(raft)),
            messages: std::mem::take(&mut self.messages),
            committed,
        })
    }

    fn take_work(&mut self, raft: &Raft) -> Append {
        let writes = std::mem::take(&mut self.writes);
        let hard_state = writes.iter().rev().find_map(Write::hard_state);
        let state = StoredState {
            hard_state: hard_state.unwrap_or(self.told_state.hard_state),
            commit: raft.commit(),
        };
        let told = std::mem::replace(&mut self.told_state, state);
        let entries = raft.log().after(self.told_log).filter(|entries| !entries.is_empty());
        self.told_log = raft.last().index;
        let snapshot = writes.iter().rev().find_map(Write::snapshot).cloned();
        let last = (self.stable < raft.last().index).then_some(raft.last());
        let done = Notice::Done { node: raft.id(), term: raft.term(), last, snapshot: snapshot.clone() };
        Append {
            state: (state != told).then_some(state),
            must_sync: hard_state.is_some() || entries.is_some(),
            completion: (last.is_some() || snapshot.is_some()).then_some(done),
            snapshot,
            entries,
            answers: std::mem::take(&mut self.answers),
            writes,
        }
    }
}

fn soft_state(raft: &Raft) -> SoftState {
    SoftState { role: raft.role(), leader: raft.leader() }
}

/// Whether a message is a reply to `AppendEntries` or to a request for a vote or pre-vote.
fn is_answer(envelope: &Envelope) -> bool {
    matches!(
        envelope.message,
        Message::RequestPreVoteReply { .. }
            | Message::RequestVoteReply { .. }
            | Message::AppendEntriesReply(_)
    )
}
