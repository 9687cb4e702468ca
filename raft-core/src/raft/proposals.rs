//! Handles proposals, which add commands to the log (§3.5, §6.2).

use alloc::vec::Vec;

use bytes::Bytes;

use super::Raft;
use crate::{
    entry::Payload,
    error::ProposeError,
    id::{ByteCount, EntryId, NodeId},
    message::{Envelope, Message},
    role::{Leader, Role},
};

/// The result of an accepted proposal. The proposal is not committed yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Proposed {
    /// The proposal was appended to this leader's log. It is committed once the driver receives a
    /// committed entry with the same id. If the driver receives a different entry at that index,
    /// the proposal will never be committed.
    Appended(EntryId),
    /// The proposal was sent to the leader, because [forwarding](crate::Config::forward_proposals)
    /// is enabled. It may be lost or appended twice.
    Forwarded {
        /// The server that this replica believes to be the leader.
        to: NodeId,
    },
}

impl Proposed {
    /// Returns the id of the new entry, or `None` if the proposal was forwarded.
    pub fn id(self) -> Option<EntryId> {
        match self {
            Self::Appended(id) => Some(id),
            Self::Forwarded { to: _ } => None,
        }
    }
}

impl Raft {
    /// Appends a command to the log and starts replicating it.
    ///
    /// # Errors
    /// Returns an error if this replica is not the leader and cannot forward the command, if it is
    /// about to give up leadership, or if too many bytes are waiting to be committed. A rejected
    /// command will never take effect.
    pub fn propose(&mut self, command: Bytes) -> Result<Proposed, ProposeError> {
        self.propose_payload(Payload::Command(command))
    }

    /// Appends several commands in order and sends them to followers as a batch. This is cheaper
    /// than [proposing](Self::propose) them individually. Returns one result per command, in the
    /// same order. A follower forwards the commands one at a time.
    ///
    /// # Errors
    /// Returns the same errors as [`propose`](Self::propose), with the quota applied to the
    /// combined size of the commands. After an error, none of the commands takes effect.
    pub fn propose_all(&mut self, commands: Vec<Bytes>) -> Result<Vec<Proposed>, ProposeError> {
        let Role::Leader(_) = &self.role else {
            return commands.into_iter().map(|command| self.propose(command)).collect();
        };
        let size = ByteCount(commands.iter().map(|command| command.len() as u64).sum());
        let total = self.may_propose()?.uncommitted_with(size, self.config.max_uncommitted_bytes)?;
        let append = |command| Proposed::Appended(self.append_own(Payload::Command(command)));
        let appended = commands.into_iter().map(append).collect();
        self.replicate_appended(total);
        Ok(appended)
    }

    /// Appends an entry, or forwards it to the leader.
    pub(super) fn propose_payload(&mut self, payload: Payload) -> Result<Proposed, ProposeError> {
        match (&self.role, self.leader()) {
            (Role::Leader(_), _) => self.append_proposal(payload).map(Proposed::Appended),
            (Role::Follower { .. }, Some(to)) if self.config.forward_proposals => {
                self.send(to, Message::Propose { payload });
                Ok(Proposed::Forwarded { to })
            }
            (Role::Follower { .. } | Role::PreCandidate(_) | Role::Candidate(_), leader) => {
                Err(ProposeError::NotLeader { leader })
            }
        }
    }

    /// Handles a forwarded proposal. A follower forwards it once more, with the original sender's
    /// id.
    pub(super) fn on_propose(&mut self, from: NodeId, payload: Payload) -> Result<(), ProposeError> {
        let leader = self.leader();
        match (&self.role, leader) {
            (Role::Follower { .. }, Some(to)) if self.config.forward_proposals => {
                let message = Message::Propose { payload };
                self.messages.push(Envelope { from, to, term: self.term(), message });
                Ok(())
            }
            _ => self.propose_payload(payload).map(|_| ()),
        }
    }

    fn append_proposal(&mut self, payload: Payload) -> Result<EntryId, ProposeError> {
        let leader = self.may_propose()?;
        let payload = self.validate_proposal(payload)?;
        let total = leader.uncommitted_with(payload.size(), self.config.max_uncommitted_bytes)?;
        let is_change = matches!(payload, Payload::ConfChange(_));
        let id = self.append_own(payload);
        if let Role::Leader(leader) = &mut self.role
            && is_change
        {
            // Until it is applied, no other change is accepted.
            leader.pending_conf_change = id.index;
        }
        self.replicate_appended(total);
        Ok(id)
    }

    /// Returns the leader's state, if this replica leads and is not about to stop.
    fn may_propose(&self) -> Result<&Leader, ProposeError> {
        let Role::Leader(leader) = &self.role else {
            return Err(ProposeError::NotLeader { leader: self.leader() });
        };
        if let Some(to) = leader.transferee {
            return Err(ProposeError::Transferring { to });
        }
        if leader.members.row(self.config.id).is_none() {
            return Err(ProposeError::NotMember { id: self.config.id });
        }
        Ok(leader)
    }

    /// Sends what a leader has just appended. `uncommitted_bytes` is the new total, with these
    /// entries.
    fn replicate_appended(&mut self, uncommitted_bytes: ByteCount) {
        if let Role::Leader(leader) = &mut self.role {
            leader.uncommitted_bytes = uncommitted_bytes;
        }
        self.broadcast_append();
    }
}

impl Leader {
    /// The total of uncommitted bytes after `size` more bytes are appended, if the quota allows
    /// this total.
    fn uncommitted_with(&self, size: ByteCount, quota: ByteCount) -> Result<ByteCount, ProposeError> {
        let used = self.uncommitted_bytes;
        let total = ByteCount(used.0.saturating_add(size.0));
        // Empty entries always pass: without the first entry of its term, a leader could not commit
        // anything.
        if used != ByteCount(0) && size != ByteCount(0) && quota < total {
            return Err(ProposeError::QuotaExceeded { used, quota });
        }
        Ok(total)
    }
}
