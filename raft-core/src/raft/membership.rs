//! Membership changes (§4). They are proposed like commands and take effect when they are applied.
//!
//! The leader allows one change at a time, and accepts a new one only after applying every entry
//! that might be a change. As in etcd, a configuration takes effect when it is applied. (In the
//! dissertation, it takes effect when it is appended to the log.) If two changes were in progress
//! at the same time, the quorums of two active configurations might not overlap.
//!
//! The driver only passes an index, and the core reads the change from its own log. The driver
//! therefore cannot apply an uncommitted change, or apply the same change twice. A server that does
//! not know the configuration at the start of its log rejects the first change, since it could
//! otherwise form a new cluster on its own.

use alloc::boxed::Box;

use super::{Raft, proposals::Proposed};
use crate::{
    conf_change::{ConfChange, Reconfiguration, Rejection},
    config::ConfChangeValidation,
    configuration::{Configuration, Leave},
    entry::Payload,
    error::{ApplyConfChangeError, ConfChangeError, ProposeError},
    event::Event,
    id::LogIndex,
    role::Role,
};

impl Raft {
    /// Proposes a membership change. The change takes effect on each replica when its driver calls
    /// [`apply_conf_change`](Self::apply_conf_change).
    ///
    /// # Errors
    /// Returns the same errors as [`propose`](Self::propose). Depending on
    /// [`ConfChangeValidation`], it also returns an error if the change is not valid for the
    /// current configuration, or if another change may still be in progress.
    pub fn propose_conf_change(&mut self, change: ConfChange) -> Result<Proposed, ProposeError> {
        self.propose_payload(Payload::ConfChange(Box::new(change)))
    }

    /// Applies the membership change at `index`. Call this for every change among the committed
    /// entries, in log order, before calling [`on_applied`](Self::on_applied). Returns the new
    /// configuration, which the driver should store with the state machine and its snapshots.
    ///
    /// # Errors
    /// Returns an error if there is no change to apply at `index`, or if the change is not valid
    /// for the current configuration. All replicas apply the same changes in the same order, so
    /// they all reject an invalid change, and the driver should skip it. The replica is unchanged
    /// after an error.
    pub fn apply_conf_change(&mut self, index: LogIndex) -> Result<Configuration, ApplyConfChangeError> {
        let (applied, handed_out) = (self.log.applied(), self.log.handed_out());
        if index <= applied || handed_out < index {
            return Err(ApplyConfChangeError::NotHandedOut { index, applied, handed_out });
        }
        if index <= self.configured {
            return Err(ApplyConfChangeError::InForce { index, last: self.configured });
        }
        let Some(Payload::ConfChange(change)) = self.log.payload(index) else {
            return Err(ApplyConfChangeError::NoConfChange { index });
        };
        if self.configuration == Configuration::default() {
            return Err(ApplyConfChangeError::Unfounded { index });
        }
        let next = change.apply_to(&self.configuration)?;
        let configuration = next.configuration.clone();
        self.configured = index;
        self.switch_to(next);
        self.assert_invariants();
        Ok(configuration)
    }

    fn switch_to(&mut self, next: Reconfiguration) {
        let last = self.log.last().index;
        if let Role::Leader(leader) = &mut self.role {
            leader.members.reconfigure(&next, last);
        }
        self.configuration = next.configuration;
        self.record(Event::ConfigurationChanged);
        let Role::Leader(leader) = &self.role else { return };
        let transferee = leader.transferee;
        if !self.configuration.is_voter(self.config.id) {
            if self.config.step_down_on_removal {
                self.become_follower(self.term(), None);
            }
            return;
        }
        // The new quorums may already hold entries that the old quorums did not.
        let commit = self.log.commit();
        self.advance_commit();
        if commit == self.log.commit() {
            self.for_each_peer(|raft, peer| {
                raft.send_append(peer, false);
            });
        }
        self.confirm_reads();
        if transferee.is_some_and(|to| !self.configuration.is_voter(to)) {
            self.abort_transfer();
        }
    }

    /// Returns the payload that a leader appends for a proposal: the proposal itself, if it is
    /// allowed.
    pub(super) fn validate_proposal(&self, payload: Payload) -> Result<Payload, ProposeError> {
        let Payload::ConfChange(change) = &payload else { return Ok(payload) };
        match (self.validate_conf_change(change), self.config.conf_change_validation) {
            (Ok(()), _) | (Err(_), ConfChangeValidation::Off) => Ok(payload),
            (Err(_), ConfChangeValidation::Replace) => Ok(Payload::Noop),
            (Err(error), ConfChangeValidation::Refuse) => Err(ProposeError::ConfChange(error)),
        }
    }

    fn validate_conf_change(&self, change: &ConfChange) -> Result<(), ConfChangeError> {
        let Role::Leader(leader) = &self.role else { return Ok(()) };
        let (pending, applied) = (leader.pending_conf_change, self.log.applied());
        if applied < pending {
            return Err(ConfChangeError::Pending { index: pending, applied });
        }
        // An empty change leaves a joint configuration. No other change is possible in a joint
        // configuration.
        match (self.configuration.is_joint(), change.changes.is_empty()) {
            (true, false) => return Err(Rejection::AlreadyJoint.into()),
            (false, true) => return Err(Rejection::NotJoint.into()),
            (true, true) | (false, false) => (),
        }
        change.apply_to(&self.configuration)?;
        Ok(())
    }

    /// Proposes to leave a joint configuration that ends by itself, as soon as it is in force. The
    /// proposal is refused while the leadership is being transferred. It is tried again when the
    /// next entry is applied and, with `retry_automatic_leave`, after each election timeout. If the
    /// leader changes, the next leader tries again when it applies the first entry of its term.
    pub(super) fn leave_joint_automatically(&mut self) {
        let Role::Leader(leader) = &self.role else { return };
        let is_due = leader.pending_conf_change <= self.log.applied();
        if is_due && self.configuration.leave() == Some(Leave::Automatic) {
            let _ = self.propose_conf_change(ConfChange::leave_joint());
        }
    }
}
