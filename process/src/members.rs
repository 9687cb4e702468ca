//! Support for Rafts whose membership entries contain the complete new configuration. In wavetank,
//! such an entry contains only the changes.

use std::collections::BTreeSet;

use raft_core::{ConfChange, Configuration, Leave, MemberChange, Payload, Transition};

/// Returns the payload of an entry that changes the configuration from `before` to `after`.
pub fn payload(before: &Configuration, after: &Configuration) -> Payload {
    if before == after {
        return Payload::Noop;
    }
    if before.is_joint() {
        return Payload::ConfChange(Box::new(ConfChange::leave_joint()));
    }
    let place = |members: &Configuration, id| match members.voters().incoming().contains(id) {
        true => MemberChange::AddVoter(id),
        false if members.is_learner(id) || members.learners_next().contains(&id) => {
            MemberChange::AddLearner(id)
        }
        false => MemberChange::Remove(id),
    };
    let ids = before.members().into_iter().chain(after.members()).collect::<BTreeSet<_>>();
    let moved = ids.into_iter().filter(|id| place(before, *id) != place(after, *id));
    let changes = moved.map(|id| place(after, id)).collect();
    let transition = match after.leave() {
        None => Transition::Automatic,
        Some(Leave::Automatic) => Transition::JointImplicit,
        Some(Leave::Explicit) => Transition::JointExplicit,
    };
    Payload::ConfChange(Box::new(ConfChange { transition, changes, ..ConfChange::default() }))
}
