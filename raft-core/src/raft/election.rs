//! Leader election (§3.4, §3.6.1) and pre-vote (§9.6).
//!
//! # Elections spread the commit index
//!
//! A configuration takes effect when it is applied. It can happen that only one server knows that
//! the latest membership change is committed, and that this server has been removed or has a
//! shorter log. A server with a longer log then still needs a quorum of the old configuration. If
//! members of that quorum reject it or no longer exist, no server can win an election (etcd issue
//! 12359).
//!
//! To avoid this, election messages carry the last entry that the sender knows to be committed. The
//! receiver treats that entry as committed if its own log contains it. A leader can then be elected
//! as long as a quorum of the latest configuration is running, and at least one voter in the latest
//! or previous configuration knows that the change is committed. The committed entry in a rejection
//! is used even if the rejection has a stale term, because a pre-vote does not raise the terms of
//! the voters.
//!
//! TiKV's `raft` crate includes the commit index only in rejections, and drops rejections with a
//! stale term. With the [`etcd`](crate::Config::etcd) preset, election messages never include it.

use alloc::vec::Vec;

use super::Raft;
use crate::{
    config::ReadMode,
    error::{CampaignError, ForgetLeaderError},
    event::Event,
    id::{EntryId, LogIndex, NodeId, Term, Ticks},
    message::{AppendOutcome, Envelope, Message},
    quorum::VoteResult,
    role::{Ballot, Role, RoleKind},
};

impl Raft {
    /// Starts an election immediately, beginning with a pre-vote if pre-vote is enabled.
    ///
    /// # Errors
    /// Returns an error if this server is already the leader, is not a voter, is restoring a
    /// snapshot, has not yet applied a committed membership change, may be bound by a leader's
    /// lease, or has reached the maximum term.
    pub fn campaign(&mut self) -> Result<(), CampaignError> {
        if self.role() == RoleKind::Leader {
            return Err(CampaignError::AlreadyLeader { term: self.term() });
        }
        if !self.configuration.is_voter(self.config.id) {
            return Err(CampaignError::NotVoter { id: self.config.id });
        }
        if self.log.is_restoring() {
            return Err(CampaignError::Restoring { snapshot: self.log.base() });
        }
        if let Some(index) = self.unapplied_change() {
            return Err(CampaignError::ConfChangeUnapplied { index });
        }
        if Ticks(0) < self.vote_withheld {
            return Err(CampaignError::LeaseMayHold { left: self.vote_withheld });
        }
        if Term::MAX <= self.term() {
            return Err(CampaignError::TermsExhausted { term: self.term() });
        }
        if self.config.pre_vote {
            self.start_pre_vote();
        } else {
            self.start_election(false);
        }
        self.assert_invariants();
        Ok(())
    }

    /// The first committed change of members that this server has not applied yet, if there is one.
    fn unapplied_change(&self) -> Option<LogIndex> {
        self.log.committed_change_behind(self.log.applied())
    }

    /// Whether this server may lead at all: it has a vote, and is not waiting for a snapshot to
    /// become durable.
    pub(super) fn is_promotable(&self) -> bool {
        self.configuration.is_voter(self.config.id) && !self.log.is_restoring()
    }

    /// Asks whether this server could win an election. This changes nothing that other servers
    /// could see.
    fn start_pre_vote(&mut self) {
        self.transition(Role::PreCandidate(Ballot::default()));
        let (last, committed) = (self.log.last(), self.committed_to_tell());
        self.ask_voters(self.term().next(), &Message::RequestPreVote { last, committed });
        // A pre-vote is no promise, so this server's own pre-vote counts at once, before anything
        // is durable.
        self.count_own_vote();
    }

    /// Enters a new term and asks for votes. This server's own vote counts once it is durable.
    pub(super) fn start_election(&mut self, transfer: bool) {
        self.enter_term(self.term().next());
        self.cast_vote(self.config.id);
        self.transition(Role::Candidate(Ballot::default()));
        let (last, committed) = (self.log.last(), self.committed_to_tell());
        self.ask_voters(self.term(), &Message::RequestVote { last, transfer, committed });
    }

    /// Asks every other voter in ascending order.
    fn ask_voters(&mut self, term: Term, message: &Message) {
        let voters = self.configuration.voters().iter().collect::<Vec<_>>();
        for voter in voters {
            if voter != self.config.id {
                self.send_in(term, voter, message.clone());
            }
        }
    }

    pub(super) fn count_own_vote(&mut self) {
        self.count_vote(self.config.id, true);
    }

    /// Counts a vote or pre-vote. If this decides the election, the server changes its role.
    /// Returns whether the election is won.
    pub(super) fn count_vote(&mut self, voter: NodeId, granted: bool) -> bool {
        let (Role::PreCandidate(ballot) | Role::Candidate(ballot)) = &mut self.role else {
            return false;
        };
        ballot.record(voter, granted);
        let result = ballot.result(self.configuration.voters());
        match (result, self.role()) {
            (VoteResult::Pending, _) => (),
            (VoteResult::Won, RoleKind::PreCandidate) => self.start_election(false),
            (VoteResult::Won, _) => self.become_leader(),
            (VoteResult::Lost, _) => self.become_follower(self.term(), None),
        }
        result == VoteResult::Won
    }

    /// Becomes a follower in this term or a later one.
    pub(super) fn become_follower(&mut self, term: Term, leader: Option<NodeId>) {
        if self.term() < term {
            self.enter_term(term);
        }
        self.transition(Role::Follower { leader });
        if let Some(leader) = leader {
            self.record(Event::LeaderKnown { leader, term });
        }
    }

    fn enter_term(&mut self, term: Term) {
        self.hard_state.enter_term(term);
        self.writes.hard_state_changed();
        self.record(Event::TermEntered { term });
    }

    fn cast_vote(&mut self, candidate: NodeId) {
        if self.hard_state.cast_vote(candidate) {
            self.writes.hard_state_changed();
        }
        self.record(Event::VoteGranted { candidate, term: self.term() });
    }

    /// Withholds this server's vote for an election timeout, if leases are in use. The server has
    /// just heard from a leader, whose lease relies on this. So the server grants no vote even if
    /// it learns of a later term.
    pub(super) fn withhold_vote(&mut self) {
        if self.config.keeps_lease() {
            self.vote_withheld = self.config.election_timeout;
        }
    }

    /// Forgets the current leader while staying in the same term. A driver that knows the leader is
    /// dead can call this on a quorum of servers, which lets them elect a new leader without
    /// waiting for their election timeouts.
    ///
    /// # Errors
    /// Returns an error if this server is the leader, if no leader is known, or if leases are
    /// enabled. A lease is only safe as long as followers do not help another server win an
    /// election.
    pub fn forget_leader(&mut self) -> Result<(), ForgetLeaderError> {
        match &mut self.role {
            Role::Leader(_) => Err(ForgetLeaderError::IsLeader { id: self.config.id }),
            Role::Follower { leader: Some(leader) } if self.config.read_mode != ReadMode::Quorum => {
                Err(ForgetLeaderError::LeaseMayHold { leader: *leader })
            }
            Role::Follower { leader: leader @ Some(_) } => {
                *leader = None;
                self.lose_forwarded_reads();
                Ok(())
            }
            Role::Follower { leader: None } | Role::PreCandidate(_) | Role::Candidate(_) => {
                Err(ForgetLeaderError::NoLeader)
            }
        }
    }

    /// Whether this server hears from a leader, and therefore does not help to depose it (§4.2.3).
    pub(super) fn hears_leader(&self) -> bool {
        self.config.check_quorum
            && self.leader().is_some()
            && self.election_elapsed < self.config.election_timeout
    }

    /// Answers a request for a pre-vote. The answer is no promise: a server may grant pre-votes to
    /// several candidates.
    pub(super) fn answer_pre_vote_request(&mut self, from: NodeId, term: Term, last: EntryId) {
        let free = self.term() < term || self.may_vote_for(from);
        if free && self.log.last() <= last {
            // The reply carries the term of the election to come, which the candidate has not entered yet.
            let committed = self.committed_to_tell();
            self.send_in(term, from, Message::RequestPreVoteReply { granted: true, committed });
        } else {
            self.record(Event::VoteRefused { candidate: from, term, last });
            self.refuse_pre_vote(from);
        }
    }

    /// Answers a request for a vote in the current term. The vote is granted once, and only to a
    /// candidate whose log is at least as complete as ours (§3.6.1).
    pub(super) fn answer_vote_request(&mut self, from: NodeId, last: EntryId) {
        let granted = self.may_vote_for(from) && self.log.last() <= last;
        if granted {
            self.cast_vote(from);
            self.election_elapsed = Ticks(0);
        } else {
            self.record(Event::VoteRefused { candidate: from, term: self.term(), last });
        }
        self.answer_candidate(from, granted);
    }

    fn answer_candidate(&mut self, candidate: NodeId, granted: bool) {
        let committed = self.committed_to_tell();
        self.send(candidate, Message::RequestVoteReply { granted, committed });
    }

    /// Unlike a grant, a refusal carries our own term.
    fn refuse_pre_vote(&mut self, candidate: NodeId) {
        let committed = self.committed_to_tell();
        self.send(candidate, Message::RequestPreVoteReply { granted: false, committed });
    }

    /// Whether this server may vote for the candidate in the current term: it has already voted for
    /// this candidate, or it has not voted yet and knows no leader of the term.
    fn may_vote_for(&self, candidate: NodeId) -> bool {
        match self.hard_state.vote() {
            Some(vote) => vote == candidate,
            None => self.leader().is_none(),
        }
    }

    /// Handles the reply to a pre-vote request. Returns whether the pre-vote is won.
    pub(super) fn count_pre_vote(&mut self, from: NodeId, term: Term, granted: bool) -> bool {
        // A grant counts only for the term that it names. A refusal carries the voter's own term.
        let concerns_us = if granted { term == self.term().next() } else { term == self.term() };
        concerns_us && self.count_vote(from, granted)
    }

    /// The last entry known to be committed, for a message to a candidate or voter.
    fn committed_to_tell(&self) -> Option<EntryId> {
        let index = self.log.commit();
        if !self.config.tell_commit_in_elections || index == LogIndex(0) {
            return None;
        }
        self.log.term(index).map(|term| EntryId { term, index })
    }

    /// A candidate or a voter says that an entry is committed. We accept this if our log holds an
    /// entry with the same index and the same term.
    ///
    /// This is safe in any role, even if the information is old: a committed entry stays committed.
    /// By Log Matching (Figure 3), two logs that share an entry share everything before it too. So
    /// everything up to that entry in our log is committed. If our log holds another entry at that
    /// index, or ends before it, we learn nothing: any entry after our commit index may differ from
    /// the committed one.
    ///
    /// Both candidates and voters send this entry, because a configuration takes effect only when
    /// it is applied:
    ///
    /// - A candidate may need the vote of a server that knows a later configuration. If that
    ///   server's log is longer, its refusal tells the candidate about the change. A server
    ///   that grants its vote tells the candidate too. The other servers that the candidate asks may
    ///   no longer exist, and then the candidate never gets a quorum of the old configuration.
    /// - A voter with the longer log may be the only server that can win. If it does not know the
    ///   new members, it learns of the change only from their requests.
    ///
    /// A candidate that learns that its configuration has been replaced becomes a follower, just as
    /// [`campaign`](Self::campaign) refuses to start an election until the
    /// change is applied. But if the same message brings the vote that wins the election, the vote
    /// is counted first. A quorum of the configuration before the last one is enough to win, because
    /// it overlaps with each quorum of the last one. No server uses an older configuration: see
    /// [`Write::commit`](crate::Write::commit). A leader ignores the information, because it
    /// commits by counting acknowledgements.
    pub(super) fn learn_committed(&mut self, committed: Option<EntryId>) {
        let Some(committed) = committed.filter(|_| self.config.tell_commit_in_elections) else { return };
        if self.role() == RoleKind::Leader || !self.log.holds(committed) {
            return;
        }
        let has_moved = self.commit_to(committed.index);
        if has_moved && self.role() != RoleKind::Follower && self.unapplied_change().is_some() {
            self.become_follower(self.term(), None);
        }
    }

    /// Starts an election because the leader asked for it. No pre-vote is needed (§3.10).
    pub(super) fn campaign_for_leader(&mut self) {
        let eligible = self.is_promotable() && self.unapplied_change().is_none() && self.term() < Term::MAX;
        if eligible {
            self.start_election(true);
        }
    }

    /// Handles a message of an earlier term. It may need a reply, or contain a committed entry.
    pub(super) fn step_from_stale_term(&mut self, envelope: &Envelope) {
        match &envelope.message {
            // A leader that was cut off may return when the other servers have entered a later
            // term. This reply tells it the new term. Without the reply, the old leader might not
            // step down: this server may never win a pre-vote, and then starts no election that would
            // tell the old leader the new term.
            Message::AppendEntries { .. } | Message::Heartbeat { .. }
                if self.config.check_quorum || self.config.pre_vote =>
            {
                self.send(envelope.from, Message::AppendEntriesReply(AppendOutcome::StaleTerm));
            }
            // A pre-vote request does not raise the term of the voter. So a removed server may stay
            // in an earlier term for ever, and be the only one that knows that its removal is
            // committed.
            Message::RequestPreVoteReply { granted: _, committed } => self.learn_committed(*committed),
            // A candidate with a longer log but an earlier term can win only if it learns our term.
            Message::RequestPreVote { .. } => self.refuse_pre_vote(envelope.from),
            Message::RequestVote { .. } if self.config.refuse_stale_candidates => {
                self.answer_candidate(envelope.from, false);
            }
            _ => (),
        }
    }
}
