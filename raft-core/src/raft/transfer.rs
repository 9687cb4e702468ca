//! Leadership transfer (§3.10).

use super::Raft;
use crate::{
    error::TransferError,
    event::Event,
    id::{NodeId, Ticks},
    message::Message,
    progress::Progress,
    role::Role,
};

impl Raft {
    /// Transfers leadership to another voter. The leader brings the target's log up to date and
    /// then tells it to start an election immediately. Proposals are rejected during the transfer.
    /// The transfer is aborted after one election timeout, or when this method is called with the
    /// replica's own id.
    ///
    /// # Errors
    /// Returns an error if this replica is not the leader and cannot forward the request, or if the
    /// target is not a voter or is already the leader.
    pub fn transfer_leadership(&mut self, to: NodeId) -> Result<(), TransferError> {
        let leader_id = self.leader();
        if let (Role::Follower { .. }, Some(leader), true) =
            (&self.role, leader_id, self.config.forward_requests)
        {
            self.send(leader, Message::TransferLeader { to });
            return Ok(());
        }
        let Role::Leader(leader) = &mut self.role else {
            return Err(TransferError::NotLeader { leader: leader_id });
        };
        if to == self.config.id {
            return if leader.transferee.is_some() {
                self.abort_transfer();
                Ok(())
            } else {
                Err(TransferError::AlreadyLeader { to })
            };
        }
        if !self.configuration.is_voter(to) {
            return Err(TransferError::NotVoter { to });
        }
        match leader.transferee.replace(to) {
            Some(current) if current == to => return Ok(()),
            Some(current) => self.record(Event::TransferAborted { to: current }),
            None => (),
        }
        self.record(Event::TransferStarted { to });
        // The transfer has one election timeout from now.
        self.election_elapsed = Ticks(0);
        if !self.complete_transfer(to) {
            self.send_append(to, true);
        }
        Ok(())
    }

    /// Handles a request to transfer the leadership. A follower forwards it to the leader.
    pub(super) fn hand_over_or_pass_on(&mut self, from: NodeId, to: NodeId) {
        match (&self.role, self.leader()) {
            (Role::Leader(_), _) => {
                // A request that cannot be met is dropped: the sender expects no answer.
                let _ = self.transfer_leadership(to);
            }
            (Role::Follower { .. }, Some(leader)) if leader != from && self.config.forward_requests => {
                self.send(leader, Message::TransferLeader { to });
            }
            (Role::Follower { .. } | Role::PreCandidate(_) | Role::Candidate(_), _) => (),
        }
    }

    /// Tells `peer` to start its election, if it is the target of a transfer and holds the whole
    /// log. Returns whether `peer` was told.
    pub(super) fn complete_transfer(&mut self, peer: NodeId) -> bool {
        let last = self.log.last().index;
        let Role::Leader(leader) = &mut self.role else { return false };
        let caught_up = leader.member(peer).map(Progress::matched) == Some(last);
        let due = leader.transferee == Some(peer) && caught_up;
        if due {
            // The lease ends for the rest of the term. Voters do not protect a leader from an election
            // that it has asked for, and this message may arrive at any later time.
            leader.lease_void = true;
            self.send(peer, Message::TimeoutNow);
        }
        due
    }

    /// Aborts a transfer that is under way. Returns whether there was one.
    pub(super) fn abort_transfer(&mut self) -> bool {
        let Role::Leader(leader) = &mut self.role else { return false };
        let Some(to) = leader.transferee.take() else { return false };
        self.record(Event::TransferAborted { to });
        true
    }
}
