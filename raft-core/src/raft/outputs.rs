//! Returns the replica's output to the driver, and handles the driver's acknowledgements.

use alloc::vec::Vec;

use super::Raft;
use crate::{
    error::AppliedError,
    event::Event,
    id::{ByteCount, LogIndex, NodeId, Term, Ticks},
    message::{AppendOutcome, Envelope, Message},
    ready::{Ready, SoftState},
    role::{Role, RoleKind},
    write::{Receipt, ReceiptError, Write},
};

impl Raft {
    /// Sends a message in the current term.
    pub(super) fn send(&mut self, to: NodeId, message: Message) {
        self.send_in(self.term(), to, message);
    }

    /// Sends a message, at once or with the next write.
    pub(super) fn send_in(&mut self, term: Term, to: NodeId, message: Message) {
        let may_leave = self.may_leave(&message);
        let envelope = Envelope { from: self.config.id, to, term, message };
        if may_leave {
            self.messages.push(envelope);
        } else {
            self.writes.gate(envelope);
        }
    }

    /// Whether everything that a message promises is already durable. This function alone decides
    /// about "persist before send".
    fn may_leave(&self, message: &Message) -> bool {
        match message {
            // Messages of a leader. Its term and its vote were durable before it could win the
            // election. Its entries count towards a quorum only once they are durable here too
            // (§10.2.1).
            Message::AppendEntries { .. }
            | Message::Heartbeat { .. }
            | Message::InstallSnapshot { .. }
            | Message::ReadIndexReply { .. }
            | Message::TimeoutNow => true,
            // Requests that belong to no term.
            Message::Propose { .. } | Message::ReadIndex { .. } => true,
            // This request promises the candidate's own vote, and the log that voters compare with
            // theirs. etcd sends the request without waiting.
            Message::RequestVote { last, .. } => {
                !self.writes.hard_state_pending() && last.index <= self.log.durable()
            }
            Message::AppendEntriesReply(AppendOutcome::Matched { index }) => {
                !self.writes.hard_state_pending() && *index <= self.log.durable()
            }
            // These messages promise only the term.
            _ => !self.writes.hard_state_pending(),
        }
    }

    fn current_soft_state(&self) -> SoftState {
        SoftState { role: self.role(), leader: self.leader() }
    }

    /// Returns `true` if [`ready`](Self::ready) would return `Some`.
    pub fn has_ready(&self) -> bool {
        !self.messages.is_empty()
            || self.log.has_unwritten()
            || self.writes.is_due()
            || self.log.has_applicable(self.config.apply_before_durable)
            || !self.read_states.is_empty()
            || self.soft_state != self.current_soft_state()
    }

    /// Removes the messages from the next [`Ready`] and passes them to `send`. They can be sent
    /// immediately. Most inputs produce nothing but messages, so a driver that calls this first
    /// rarely has to handle a full `Ready`.
    #[inline]
    pub fn send_messages(&mut self, send: impl FnMut(&Envelope)) {
        self.messages.iter().for_each(send);
        self.messages.clear();
    }

    /// Returns the work that the driver has to do, or `None` if there is none. Each item is
    /// returned only once, so the driver must handle all of them. This method can be called again
    /// before earlier writes are durable.
    // Drivers ask after every input, and mostly there is nothing: so the question is inlined, and the
    // answer is not.
    #[inline]
    pub fn ready(&mut self) -> Option<Ready> {
        self.has_ready().then(|| self.take_ready())
    }

    fn take_ready(&mut self) -> Ready {
        let soft_state = self.current_soft_state();
        let soft_state_changed = core::mem::replace(&mut self.soft_state, soft_state) != soft_state;
        Ready {
            messages: core::mem::take(&mut self.messages),
            write: self.next_write(),
            committed: self
                .log
                .take_applicable(self.config.apply_before_durable, self.config.max_applying_bytes),
            reads: core::mem::take(&mut self.read_states),
            soft_state: soft_state_changed.then_some(soft_state),
        }
    }

    /// The next write, if there is anything to write or a message to hold back.
    fn next_write(&mut self) -> Option<Write> {
        if !self.log.has_unwritten() && !self.writes.is_due() {
            return None;
        }
        let commits_change = self.log.has_unwritten_change();
        let entries = self.log.take_unwritten();
        let (commit, log_end) = (self.log.commit(), self.log.last().index);
        Some(self.writes.next(self.hard_state, commit, commits_change, entries, log_end))
    }

    /// Gives a message vector back to the replica after sending, so that its allocation can be
    /// reused. Calling this is optional.
    pub fn recycle(&mut self, mut messages: Vec<Envelope>) {
        messages.clear();
        if self.messages.capacity() == 0 {
            self.messages = messages;
        } else {
            self.writes.recycle(messages);
        }
    }

    /// Notifies the replica that a write is durable. This may allow a candidate to count its own
    /// vote, or a leader to commit more entries.
    ///
    /// # Errors
    /// Returns an error if the receipt is not for this replica's oldest pending write. In that case
    /// the replica is unchanged, and the write is still not considered durable.
    pub fn on_persisted(&mut self, receipt: Receipt) -> Result<(), ReceiptError> {
        let write = self.writes.acknowledge(receipt)?;
        if write.snapshot == Some(self.log.base().index) {
            self.log.restored();
        }
        self.log.persisted(write.log_end, write.commit);
        // This server's own vote, or its own log, counts as far as it is durable.
        match self.role() {
            RoleKind::Candidate if !self.writes.hard_state_pending() => self.count_own_vote(),
            RoleKind::Leader => self.acknowledge_own(self.log.durable()),
            RoleKind::Follower | RoleKind::PreCandidate | RoleKind::Candidate => (),
        }
        self.assert_invariants();
        Ok(())
    }

    /// Notifies the replica that the state machine has applied all entries up to `index`.
    ///
    /// # Errors
    /// Returns an error if `index` is lower than the previous applied index, or higher than the
    /// last index given to the driver to apply. If a snapshot was restored in the meantime, an
    /// index covered by that snapshot is accepted and ignored.
    pub fn on_applied(&mut self, index: LogIndex) -> Result<(), AppliedError> {
        let (applied, handed_out) = (self.log.applied(), self.log.handed_out());
        if index < applied && index <= self.log.base().index {
            // A snapshot has been restored in the meantime.
            return Ok(());
        }
        if index < applied || handed_out < index {
            return Err(AppliedError { given: index, applied, handed_out });
        }
        if let Role::Leader(leader) = &mut self.role
            && leader.uncommitted_bytes != ByteCount(0)
        {
            // The quota counts only the entries that this leader has appended itself.
            let bytes = self.log.payload_bytes(applied.max(leader.first_of_term).min(index), index);
            leader.uncommitted_bytes.0 = leader.uncommitted_bytes.0.saturating_sub(bytes.0);
        }
        self.log.applied_to(index, self.config.max_applying_bytes);
        self.leave_joint_automatically();
        Ok(())
    }

    /// Counts a leader's own log as matching up to `index`.
    fn acknowledge_own(&mut self, index: LogIndex) {
        let this = self.config.id;
        let Role::Leader(leader) = &mut self.role else { return };
        let Some(own) = leader.members.row_mut(this) else { return };
        let is_news = own.acknowledged(index);
        // This server was removed and added again, so its own progress begins anew.
        let is_found = own.is_probing() && own.matched() == index;
        if own.is_probing() && (is_news || is_found) {
            own.become_replicate();
        }
        if is_news || is_found {
            self.advance_commit();
        }
    }

    /// Moves the commit index forward to `index`. Returns whether it moved.
    pub(super) fn commit_to(&mut self, index: LogIndex) -> bool {
        let moved = self.log.commit_to(index);
        if moved {
            self.record(Event::Committed { index });
        }
        moved
    }

    /// Ends the current role and begins another. Every change of role goes through here.
    pub(super) fn transition(&mut self, role: Role) {
        if let Role::Leader(leader) = &mut self.role {
            self.read_states.extend(leader.reads.lose());
        }
        self.lose_forwarded_reads();
        let from = self.role.kind();
        self.role = role;
        let to = self.role.kind();
        // A pre-vote is not an election yet. The timer keeps running, so a pre-vote that fails is
        // repeated.
        if to != RoleKind::PreCandidate {
            self.election_elapsed = Ticks(0);
            self.election_timeout = None;
        }
        if from != to {
            self.record(Event::RoleChanged { from, to, term: self.term() });
        }
    }
}
