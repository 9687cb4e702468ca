//! Handles messages from peers: rejects invalid ones, compares terms, and dispatches each message
//! to its handler.
//!
//! Invariant: a message is validated before any state changes. It is either handled completely or
//! rejected with a typed error. A message never causes a panic.

use core::cmp::Ordering;

use super::Raft;
use crate::{
    entry::LogSlice,
    error::StepError,
    event::Event,
    id::{EntryId, LogIndex, NodeId, Term, Ticks},
    message::{AppendOutcome, Envelope, Message},
    read::Requester,
    role::{Role, RoleKind},
};

impl Raft {
    /// Handles a message from a peer.
    ///
    /// # Errors
    /// Returns an error if the message could not have come from a correct peer. Two errors can also
    /// occur with a correct peer: [`UnknownPeer`](StepError::UnknownPeer), if the sender was
    /// removed while its reply was in flight, and [`ProposalRefused`](StepError::ProposalRefused),
    /// if a forwarded proposal cannot be accepted right now. The replica is unchanged after an
    /// error.
    pub fn step(&mut self, envelope: Envelope) -> Result<(), StepError> {
        self.validate(&envelope)?;
        let Envelope { from, .. } = envelope;
        match envelope.message {
            // These messages belong to no term.
            Message::Propose { payload } => {
                let taken = self.on_propose(from, payload);
                taken.map_err(|reason| StepError::ProposalRefused { from, reason })?;
            }
            // If this server no longer leads, it does not reply: the follower learns in other ways who
            // leads.
            Message::ReadIndex { read } => self.request_read(Requester::Follower(from, read)),
            _ => self.step_in_term(&envelope),
        }
        self.assert_invariants();
        Ok(())
    }

    fn step_in_term(&mut self, envelope: &Envelope) {
        if self.ignores_candidate(envelope) {
            self.record(Event::CandidateIgnored { candidate: envelope.from, term: envelope.term });
            return;
        }
        match envelope.term.cmp(&self.term()) {
            Ordering::Less => self.step_from_stale_term(envelope),
            Ordering::Equal => self.dispatch(envelope),
            Ordering::Greater => {
                self.follow_into_term(envelope);
                self.dispatch(envelope);
            }
        }
    }

    /// Whether to ignore a candidate without an answer. Its election would depose a leader that
    /// still works (§4.2.3) or may hold a lease. A candidate is never ignored if the leader has
    /// told it to campaign.
    fn ignores_candidate(&self, envelope: &Envelope) -> bool {
        let (Message::RequestPreVote { .. } | Message::RequestVote { transfer: false, .. }) =
            envelope.message
        else {
            return false;
        };
        Ticks(0) < self.vote_withheld || self.term() < envelope.term && self.hears_leader()
    }

    /// Enters the later term of a message, if the message requires it (§3.3).
    fn follow_into_term(&mut self, envelope: &Envelope) {
        let Envelope { from, to: _, term, message } = envelope;
        match message {
            // These messages carry the next term, which no server has entered yet.
            Message::RequestPreVote { .. } | Message::RequestPreVoteReply { granted: true, .. } => (),
            Message::AppendEntries { .. } | Message::Heartbeat { .. } | Message::InstallSnapshot { .. } => {
                self.become_follower(*term, Some(*from));
            }
            _ => self.become_follower(*term, None),
        }
    }

    /// Handles a message of the current term. The arms follow the course of a term: election,
    /// replication, heartbeats and reads, transfer of the leadership.
    ///
    /// Terms were compared before: a server that learns of a later term enters it as a follower,
    /// and the sender of an earlier term is told the current one (§3.3). Only pre-vote requests,
    /// and replies that grant them, carry a term that no server has entered yet. Forwarded
    /// proposals and reads belong to no term; [`step`](Self::step) has handled them.
    fn dispatch(&mut self, envelope: &Envelope) {
        use RoleKind::{Candidate, Follower, Leader, PreCandidate};
        let (from, term) = (envelope.from, envelope.term);
        match (self.role(), &envelope.message) {
            // A server that misses a leader first asks whether it could win an election (§9.6). A
            // granted pre-vote is no promise.
            (_, Message::RequestPreVote { last, committed }) => {
                self.answer_pre_vote_request(from, term, *last);
                self.learn_committed(*committed);
            }
            // If a majority grants the pre-vote, the server enters the next term and asks for
            // votes.
            (PreCandidate, Message::RequestPreVoteReply { granted, committed }) => {
                if !self.count_pre_vote(from, term, *granted) {
                    self.learn_committed(*committed);
                }
            }
            // A server votes once in a term, and never for a candidate whose log is behind its own
            // (§3.4, §3.6.1).
            (_, Message::RequestVote { last, transfer: _, committed }) => {
                self.answer_vote_request(from, *last);
                self.learn_committed(*committed);
            }
            // With the votes of a majority the candidate becomes leader, and appends an entry of
            // its own term first (§3.4, §6.4).
            (Candidate, Message::RequestVoteReply { granted, committed }) => {
                if !self.count_vote(from, *granted) {
                    self.learn_committed(*committed);
                }
            }
            // A reply that arrives after the election still contains a committed entry.
            (_, Message::RequestPreVoteReply { granted: _, committed }) => self.learn_committed(*committed),
            (_, Message::RequestVoteReply { granted: _, committed }) => self.learn_committed(*committed),

            // All other servers follow the leader, other candidates included: a term has one leader
            // (§3.4). A follower appends the entries if its log holds the entry before them. It
            // commits them as far as the leader has committed them (§3.5).
            (_, Message::AppendEntries { entries, commit }) => {
                self.follow_leader(from);
                self.append_and_acknowledge(from, entries, *commit);
            }
            // A follower that lacks compacted entries gets a snapshot in their place (§5).
            (_, Message::InstallSnapshot { snapshot }) => {
                self.follow_leader(from);
                self.restore_and_acknowledge(from, snapshot);
            }
            // The leader commits what a majority holds, once that includes an entry of its own term
            // (§3.6.2). Then it sends the next entries.
            (Leader, Message::AppendEntriesReply(outcome)) => self.note_acknowledged(from, *outcome),

            // Heartbeats keep followers from campaigning (§3.4). Their replies tell the leader
            // whether it still leads: before it answers a read, a majority has to reply (§6.4).
            // This includes reads that followers have forwarded.
            (_, Message::Heartbeat { commit, read, sent_at }) => {
                self.follow_leader(from);
                self.commit_to(*commit);
                // For a leader that uses leases, this reply promises that we withhold our vote. A
                // server without leases makes no such promise.
                let sent_at = sent_at.filter(|_| Ticks(0) < self.vote_withheld);
                self.send(from, Message::HeartbeatReply { read: *read, sent_at });
            }
            (Leader, Message::HeartbeatReply { read, sent_at }) => {
                self.note_heartbeat_answered(from, *read, *sent_at);
                // The target of a transfer still follows us, so it has missed our `TimeoutNow`, or has
                // ignored it because it had yet to apply a membership change (TiKV issue 4045).
                self.complete_transfer(from);
            }
            (Follower, Message::ReadIndexReply { read, index }) => {
                self.finish_forwarded_read(from, *read, *index);
            }

            // The leader transfers its leadership by telling a follower that holds its whole log to
            // campaign at once (§3.10).
            (_, Message::TransferLeader { to }) => self.hand_over_or_pass_on(from, *to),
            (Follower, Message::TimeoutNow) => self.campaign_for_leader(),

            // These replies and requests were meant for a role that has ended.
            (_, Message::AppendEntriesReply(_) | Message::HeartbeatReply { .. }) => (),
            (_, Message::ReadIndexReply { .. } | Message::TimeoutNow) => (),
            // Handled in `step`.
            (_, Message::Propose { .. } | Message::ReadIndex { .. }) => (),
        }
    }

    /// Follows the leader of the current term, which has just been heard from.
    fn follow_leader(&mut self, leader: NodeId) {
        match &self.role {
            Role::Follower { leader: Some(_) } => (),
            // Another candidate has won the election, or this server did not know the leader yet.
            _ => self.learn_leader(leader),
        }
        self.election_elapsed = Ticks(0);
        self.withhold_vote();
    }

    fn learn_leader(&mut self, leader: NodeId) {
        if let Role::Follower { leader: known } = &mut self.role {
            *known = Some(leader);
            self.record(Event::LeaderKnown { leader, term: self.term() });
        } else {
            self.become_follower(self.term(), Some(leader));
        }
    }

    /// Checks that a correct peer can have sent this message to this server.
    fn validate(&self, envelope: &Envelope) -> Result<(), StepError> {
        let Envelope { from, to, term, message } = envelope;
        let this = self.config.id;
        if *to != this {
            return Err(StepError::WrongAddress { to: *to, this });
        }
        // A forwarded proposal may come back to its sender: the sender may have become the leader
        // meanwhile.
        let may_return = matches!(message, Message::Propose { .. });
        if *from == this && !may_return {
            return Err(StepError::FromSelf { this });
        }
        if *term == Term(0) || Term::MAX < *term {
            return Err(StepError::ImpossibleTerm { term: *term });
        }
        match message {
            Message::AppendEntries { entries, commit: _ } => self.validate_append(*from, *term, entries),
            Message::Heartbeat { commit, read: _, sent_at: _ } => {
                self.validate_heartbeat(*from, *term, *commit)
            }
            Message::InstallSnapshot { snapshot } => self.validate_snapshot(*from, *term, snapshot.last),
            Message::AppendEntriesReply(_) | Message::HeartbeatReply { .. } => {
                self.validate_reply(*from, *term, message)
            }
            Message::RequestPreVoteReply { granted: _, committed }
            | Message::RequestVoteReply { granted: _, committed } => {
                self.validate_member(*from)?;
                self.validate_committed(*term, *committed)
            }
            Message::RequestPreVote { last: _, committed }
            | Message::RequestVote { last: _, transfer: _, committed } => {
                self.validate_committed(*term, *committed)
            }
            // Whether a `ReadIndexReply` comes from the leader is checked when the reply is used. A
            // follower that lags may not know the leader as a member yet.
            _ => Ok(()),
        }
    }

    fn validate_member(&self, from: NodeId) -> Result<(), StepError> {
        if self.configuration.contains(from) { Ok(()) } else { Err(StepError::UnknownPeer { from }) }
    }

    /// A term has one leader (Figure 3, Election Safety).
    fn validate_leader(&self, from: NodeId, term: Term) -> Result<(), StepError> {
        match self.leader() {
            Some(leader) if term == self.term() && leader != from => {
                Err(StepError::SecondLeader { from, term })
            }
            _ => Ok(()),
        }
    }

    fn validate_committed(&self, term: Term, committed: Option<EntryId>) -> Result<(), StepError> {
        let Some(committed) = committed else { return Ok(()) };
        if committed.index == LogIndex(0) || committed.term == Term(0) || term < committed.term {
            return Err(StepError::ImpossibleCommit { committed, term });
        }
        self.validate_entry(committed)
    }

    /// Every leader holds all committed entries, and no others at their indexes (Figure 3, Leader
    /// Completeness and State Machine Safety).
    fn validate_entry(&self, entry: EntryId) -> Result<(), StepError> {
        let commit = self.log.commit();
        let conflicts = self.log.term(entry.index).is_some_and(|term| term != entry.term);
        if entry.index <= commit && conflicts {
            return Err(StepError::ConflictsWithCommitted { entry, commit });
        }
        Ok(())
    }

    fn validate_append(&self, from: NodeId, term: Term, entries: &LogSlice) -> Result<(), StepError> {
        let last = entries.last();
        if term < last.term {
            return Err(StepError::EntriesFromTheFuture { last, term });
        }
        self.validate_leader(from, term)?;
        if term < self.term() {
            return Ok(());
        }
        let ids = entries.iter().map(|(id, _)| id).take_while(|id| id.index <= self.log.commit());
        core::iter::once(entries.prev()).chain(ids).try_for_each(|id| self.validate_entry(id))
    }

    fn validate_heartbeat(&self, from: NodeId, term: Term, commit: LogIndex) -> Result<(), StepError> {
        self.validate_leader(from, term)?;
        let last = self.log.last();
        if self.term() <= term && last.index < commit {
            return Err(StepError::CommitBeyondLog { commit, last });
        }
        Ok(())
    }

    fn validate_snapshot(&self, from: NodeId, term: Term, last: EntryId) -> Result<(), StepError> {
        if last.term == Term(0) || last.index == LogIndex(0) || LogIndex::MAX_SNAPSHOT < last.index {
            return Err(StepError::ImpossibleSnapshot { last });
        }
        if term < last.term {
            return Err(StepError::EntriesFromTheFuture { last, term });
        }
        self.validate_leader(from, term)?;
        if self.term() <= term { self.validate_entry(last) } else { Ok(()) }
    }

    /// A reply to a leader refers to something that this leader has sent.
    fn validate_reply(&self, from: NodeId, term: Term, message: &Message) -> Result<(), StepError> {
        self.validate_member(from)?;
        let Role::Leader(leader) = &self.role else { return Ok(()) };
        let last = self.log.last();
        match *message {
            _ if term != self.term() => Ok(()),
            Message::AppendEntriesReply(AppendOutcome::Matched { index }) if last.index < index => {
                Err(StepError::AcknowledgesUnsent { from, index, last })
            }
            Message::HeartbeatReply { read: Some(position), .. }
                if leader.reads.last_position() < position =>
            {
                Err(StepError::ConfirmsUnsentRead { from, position })
            }
            Message::HeartbeatReply { sent_at: Some(sent_at), .. } if leader.clock < sent_at => {
                Err(StepError::AnswersUnsentHeartbeat { from, sent_at, now: leader.clock })
            }
            _ => Ok(()),
        }
    }
}
