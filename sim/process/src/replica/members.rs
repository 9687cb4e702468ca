//! Membership changes (§4). An operator requests a change, and it takes effect on each replica when
//! that replica applies it.

use std::collections::BTreeSet;

use raft_types::{ConfChange, Configuration, EntryId, Leave};

use super::{Replica, Running, branches};
use crate::{
    adapter::Adapter,
    log_store::LogStore,
    observation::Role,
    process::{Context, Output},
    reasons::Refusal,
    state_machine::StateMachine,
};

impl<A: Adapter, L: LogStore, S: StateMachine> Replica<A, L, S> {
    /// Returns the Raft implementation, or `None` if the log has not been recovered yet.
    pub fn implementation(&self) -> Option<&A> {
        Some(&self.running()?.raft)
    }
}

impl<A: Adapter, S: StateMachine> Running<A, S> {
    /// Asks for a change of members.
    ///
    /// # Errors
    /// When the implementation refuses it.
    pub(super) fn change_members(
        &mut self,
        change: ConfChange,
        context: &mut Context<'_>,
    ) -> Result<(), Refusal> {
        let taken = self.raft.propose_change(change);
        let branch = match &taken {
            Ok(()) | Err(Refusal::NotLeader { .. }) => return taken,
            Err(Refusal::ChangePending) => branches::CHANGE_PENDING,
            Err(Refusal::ThroughLog | Refusal::WriteInProgress | Refusal::Other(_)) => {
                branches::CHANGE_REFUSED
            }
        };
        context.emit(Output::Reached { branch });
        taken
    }

    /// Applies an entry that does not concern the state machine: a change of members, or a no-op.
    ///
    /// # Errors
    /// When the implementation cannot tell whether the change took effect.
    pub(super) fn apply_change(&mut self, entry: EntryId, context: &mut Context<'_>) -> Result<(), String> {
        let (before, led) = (self.raft.configuration(), self.raft.observe().role == Role::Leader);
        if !self.raft.apply_change(entry)? {
            return Ok(());
        }
        if self.backlog.has_waited() {
            context.emit(Output::Reached { branch: branches::CHANGE_APPLIED_LATER });
        }
        self.machine.members_changed(&self.raft.internals().change_context());
        let Some((before, after)) = before.zip(self.raft.configuration()) else { return Ok(()) };
        for branch in reached(&before, &after) {
            context.emit(Output::Reached { branch });
        }
        if led && before.is_voter(self.id) && !after.is_voter(self.id) {
            context.emit(Output::Reached { branch: branches::LEADER_REMOVED_ITSELF });
        }
        Ok(())
    }
}

/// The branches that the change from one configuration to the next has reached.
fn reached(before: &Configuration, after: &Configuration) -> Vec<&'static str> {
    let step = match (before.leave(), after.leave()) {
        (None, None) => branches::CHANGED_AT_ONCE,
        (_, Some(_)) => branches::JOINT_ENTERED,
        (Some(Leave::Automatic), None) => branches::JOINT_LEFT_AUTOMATICALLY,
        (Some(Leave::Explicit), None) => branches::JOINT_LEFT_ON_REQUEST,
    };
    let members = before.members().into_iter().chain(after.members()).collect::<BTreeSet<_>>();
    // `Some(false)` is a learner.
    let votes =
        |configuration: &Configuration, id| configuration.contains(id).then(|| configuration.is_voter(id));
    let moved = members.into_iter().filter_map(|id| match (votes(before, id), votes(after, id)) {
        (None, Some(true)) => Some(branches::VOTER_ADDED),
        (None, Some(false)) => Some(branches::LEARNER_ADDED),
        (Some(false), Some(true)) => Some(branches::LEARNER_PROMOTED),
        (Some(true), Some(false)) => Some(branches::VOTER_DEMOTED),
        (Some(_), None) => Some(branches::MEMBER_REMOVED),
        _ => None,
    });
    std::iter::once(step).chain(moved).collect()
}
