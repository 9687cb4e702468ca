//! Converts configurations and membership changes between openraft and wavetank types.

use std::collections::{BTreeMap, BTreeSet};

use openraft::{BasicNode, ChangeMembers, Membership};
use raft_core::{ChangeStep, ConfChange, Configuration, Leave, Majority, MemberChange, NodeId, Voters};

type Members = Membership<u64, BasicNode>;

/// A function of openraft that changes the members, with its arguments.
pub(crate) enum ChangeCall {
    AddLearner(u64),
    /// Changes the members by a single entry.
    AppendMembership(Members),
    /// Changes the members through a joint configuration.
    ChangeMembership(ChangeMembers<u64, BasicNode>),
}

fn nodes(ids: impl IntoIterator<Item = NodeId>) -> BTreeMap<u64, BasicNode> {
    ids.into_iter().map(|id| (id.number(), BasicNode::default())).collect()
}

fn voters(members: &Configuration) -> BTreeSet<u64> {
    members.voters().incoming().voters().iter().copied().map(NodeId::number).collect()
}

/// Lists members for openraft. They must not be joint.
pub(crate) fn listed(members: &Configuration) -> Members {
    Membership::new(vec![voters(members)], nodes(members.members())).expect("every voter is a member")
}

/// The members that openraft lists.
///
/// openraft itself ends a joint configuration, but only as long as the leader that has begun it
/// leads. Otherwise an operator has to end it.
pub(crate) fn configuration(members: &Members) -> Configuration {
    let half = |ids: &BTreeSet<u64>| ids.iter().copied().filter_map(NodeId::new).collect::<Majority>();
    let (voters, leave) = match &members.get_joint_config()[..] {
        [] => return Configuration::default(),
        [voters] => (half(voters).into(), None),
        [old, .., new] => (Voters::joint(half(new), half(old)), Some(Leave::Explicit)),
    };
    let learners = members.learner_ids().filter_map(NodeId::new).collect();
    Configuration::new(voters, learners, BTreeSet::new(), leave).expect("openraft keeps them in order")
}

/// How to ask openraft for a change of the members `now`.
///
/// # Errors
/// When the change does not fit, or wavetank's form of the log could not show it.
pub(crate) fn request(change: &ConfChange, now: &Configuration) -> Result<ChangeCall, String> {
    let next = change.apply_to(now).map_err(|rejection| rejection.to_string())?.configuration;
    match (change.step(), &change.changes[..]) {
        (_, changes) if changes.iter().any(|step| matches!(step, MemberChange::Update(_))) => {
            Err("members have no addresses here that could change".to_owned())
        }
        (ChangeStep::LeaveJoint, _) => {
            Ok(ChangeCall::ChangeMembership(ChangeMembers::AddVoterIds(BTreeSet::new())))
        }
        (ChangeStep::Simple, [MemberChange::AddLearner(id)]) if !now.contains(*id) => {
            Ok(ChangeCall::AddLearner(id.number()))
        }
        (ChangeStep::Simple, _) => Ok(ChangeCall::AppendMembership(listed(&next))),
        (ChangeStep::EnterJoint(_), _) if next.voters().incoming() == now.voters().incoming() => {
            Err("openraft changes learners without a joint configuration".to_owned())
        }
        (ChangeStep::EnterJoint(_), _) if !next.learners_next().is_empty() => {
            Err("openraft's log does not tell which old voters will be learners".to_owned())
        }
        (ChangeStep::EnterJoint(_), _) => {
            let removed = now.learners().iter().filter(|id| !next.contains(**id)).map(|id| id.number());
            Ok(ChangeCall::ChangeMembership(ChangeMembers::Batch(vec![
                ChangeMembers::AddNodes(nodes(next.members())),
                ChangeMembers::ReplaceAllVoters(voters(&next)),
                ChangeMembers::RemoveNodes(removed.collect()),
            ])))
        }
    }
}

#[cfg(test)]
mod tests {
    use raft_core::Payload;
    use wavetank_process::members::payload;

    use super::*;

    fn listed(configs: &[&[u64]], nodes: &[u64]) -> Configuration {
        let configs = configs.iter().map(|ids| ids.iter().copied().collect()).collect();
        configuration(&Membership::new_with_defaults(configs, nodes.iter().copied()))
    }

    #[test]
    fn an_entry_changes_the_members_before_it_to_those_that_openraft_lists() {
        let successive = [
            listed(&[&[1, 2, 3]], &[]),
            listed(&[&[1, 2, 3]], &[4]),
            listed(&[&[1, 2, 3], &[1, 4, 5]], &[6]),
            listed(&[&[1, 4, 5]], &[6]),
            listed(&[&[1, 4]], &[5, 6]),
            listed(&[&[1, 4]], &[5]),
        ];
        for pair in successive.windows(2) {
            let Payload::ConfChange(change) = payload(&pair[0], &pair[1]) else { panic!("{pair:?} differ") };
            let changed = change.apply_to(&pair[0]).map(|next| next.configuration);
            assert_eq!(changed.as_ref(), Ok(&pair[1]), "{change}");
        }
        assert_eq!(payload(&successive[0], &successive[0]), Payload::Noop);
    }
}
