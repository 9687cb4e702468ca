//! Linearizable reads, confirmed by a quorum (§6.4) or by a lease (§6.4.1).
//!
//! Leases rely on voters withholding their votes. After hearing from a leader, a voter grants no
//! votes for one election timeout, even if it learns of a higher term or no longer knows the
//! leader. A server that has just started does the same. A leader loses its lease when it tells
//! another server to campaign, because that server may win immediately.

use alloc::vec::Vec;

use super::Raft;
use crate::{
    config::ReadMode,
    error::ReadError,
    id::{LogIndex, NodeId, ReadId, Ticks},
    message::{Message, ReadContext, ReadPosition},
    progress::Progress,
    read::{ReadLoss, ReadState, Requester},
    role::{Leader, Role},
};

impl Raft {
    /// Requests an index at which a linearizable read can be served. The result is delivered as a
    /// [`ReadState`] once a quorum has confirmed the leader, or immediately if the leader holds a
    /// lease.
    ///
    /// # Errors
    /// Returns an error if this replica is not the leader and cannot forward the request.
    pub fn read_index(&mut self) -> Result<ReadId, ReadError> {
        let leader = self.leader();
        let id = ReadId(self.last_read.0 + 1);
        match (&self.role, leader) {
            (Role::Leader(_), _) => {
                self.last_read = id;
                self.request_read(Requester::Driver(id));
            }
            (Role::Follower { .. }, Some(leader)) if self.config.forward_requests => {
                self.last_read = id;
                self.forwarded_reads.push((id, self.config.election_timeout));
                let read = ReadContext { incarnation: self.writes.incarnation(), id };
                self.send(leader, Message::ReadIndex { read });
            }
            (Role::Follower { .. } | Role::PreCandidate(_) | Role::Candidate(_), _) => {
                return Err(ReadError::NotLeader { leader });
            }
        }
        Ok(id)
    }

    /// Handles a read on the leader.
    pub(super) fn request_read(&mut self, requester: Requester) {
        let (commit, holds_lease) = (self.log.commit(), self.holds_lease());
        let Role::Leader(Leader { reads, first_of_term, .. }) = &mut self.role else { return };
        if commit < *first_of_term {
            reads.park(requester);
        } else if holds_lease {
            self.answer_read(requester, commit);
        } else {
            reads.push(requester, commit);
            self.seek_confirmation();
        }
    }

    /// Handles the leader's answer to a forwarded read. An answer is ignored if the read belongs to
    /// an earlier incarnation, or if this server no longer waits for it.
    pub(super) fn finish_forwarded_read(&mut self, from: NodeId, read: ReadContext, index: LogIndex) {
        if read.incarnation != self.writes.incarnation() || self.leader() != Some(from) {
            return;
        }
        if let Some(position) = self.forwarded_reads.iter().position(|(id, _)| *id == read.id) {
            let (id, _) = self.forwarded_reads.remove(position);
            self.read_states.push(ReadState::Confirmed { id, index });
        }
    }

    /// Reports all forwarded reads as lost.
    pub(super) fn lose_forwarded_reads(&mut self) {
        self.lose_oldest_reads(self.forwarded_reads.len(), ReadLoss::LeaderChanged);
    }

    /// Reports forwarded reads as lost that were not answered within an election timeout.
    pub(super) fn age_forwarded_reads(&mut self, ticks: Ticks) {
        for (_, left) in &mut self.forwarded_reads {
            left.0 = left.0.saturating_sub(ticks.0);
        }
        let lost = self.forwarded_reads.partition_point(|(_, left)| *left == Ticks(0));
        self.lose_oldest_reads(lost, ReadLoss::Unanswered);
    }

    fn lose_oldest_reads(&mut self, count: usize, reason: ReadLoss) {
        if count == 0 {
            return;
        }
        let lost = self.forwarded_reads.drain(..count);
        self.read_states.extend(lost.map(|(id, _)| ReadState::Lost { id, reason }));
    }

    fn answer_read(&mut self, requester: Requester, index: LogIndex) {
        match requester {
            Requester::Driver(id) => self.read_states.push(ReadState::Confirmed { id, index }),
            Requester::Follower(follower, read) => {
                self.send(follower, Message::ReadIndexReply { read, index });
            }
        }
    }

    /// Releases the reads that waited until the leader had committed the first entry of its term.
    pub(super) fn release_parked_reads(&mut self) {
        let commit = self.log.commit();
        let holds_lease = self.holds_lease();
        let Role::Leader(leader) = &mut self.role else { return };
        if !leader.reads.unpark(commit) {
            return;
        }
        if holds_lease {
            let position = leader.reads.last_position();
            self.confirm_reads_up_to(position);
        } else {
            self.seek_confirmation();
        }
    }

    fn seek_confirmation(&mut self) {
        self.broadcast_heartbeat();
        // A single voter is a quorum by itself.
        self.confirm_reads();
    }

    /// Answers the reads that a quorum has confirmed.
    pub(super) fn confirm_reads(&mut self) {
        let this = self.config.id;
        let Role::Leader(leader) = &mut self.role else { return };
        let own = leader.reads.last_position();
        let confirmed = self.configuration.voters().agreed(|voter| {
            if voter == this {
                own
            } else {
                leader.member(voter).map_or(ReadPosition(0), |p| p.read_confirmed)
            }
        });
        if let Some(position) = confirmed {
            self.confirm_reads_up_to(position);
        }
    }

    fn confirm_reads_up_to(&mut self, position: ReadPosition) {
        let Role::Leader(leader) = &mut self.role else { return };
        let confirmed: Vec<_> = leader.reads.confirm(position).collect();
        for (requester, index) in confirmed {
            self.answer_read(requester, index);
        }
    }

    /// Whether it is certain that no other server leads now, provided that clocks do not differ too
    /// much.
    ///
    /// A voter that has heard from this leader grants no vote for an election timeout. The lease
    /// begins when the leader *sent* the heartbeats that a quorum has answered. Rounding shortens
    /// the lease by two ticks: the voter's next tick may come right after the heartbeat, and our
    /// own count may be almost a tick behind.
    fn holds_lease(&self) -> bool {
        let Role::Leader(leader) = &self.role else { return false };
        let margin = match self.config.read_mode {
            ReadMode::Quorum => return false,
            ReadMode::EtcdLease => return true,
            ReadMode::Lease { margin } => margin,
        };
        if leader.lease_void {
            return false;
        }
        let (this, now) = (self.config.id, leader.clock);
        let answered = self.configuration.voters().agreed(|voter| {
            if voter == this {
                Some(now)
            } else {
                leader.member(voter).and_then(Progress::answered_heartbeat)
            }
        });
        answered.flatten().is_some_and(|Ticks(sent_at)| {
            let ends = sent_at.saturating_add(self.config.election_timeout.0);
            now.0.saturating_add(margin.0).saturating_add(1) < ends
        })
    }
}
