//! Membership changes (§4). This module computes the next configuration from the current one, and
//! supports the same kinds of change as etcd.
//!
//! A change that affects at most one voter can take effect directly, because any majority of the
//! old configuration overlaps with any majority of the new one (§4.1). Every other change first
//! enters a joint configuration, in which decisions require majorities of both the old and the new
//! voters. A second change then leaves the joint configuration (§4.3).
//!
//! This module is independent of logs and leaders. Applying a change to a configuration returns
//! either a new configuration or an error.

use alloc::{collections::BTreeSet, vec::Vec};
use core::fmt;

use bytes::Bytes;

use crate::{
    configuration::{Configuration, Leave},
    id::{ByteCount, NodeId},
    quorum::{Majority, Voters},
};

/// A single step of a membership change. Each step is idempotent.
///
/// A server that is added with an empty disk needs an id that was never used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum MemberChange {
    /// Makes the server a voter, regardless of its previous role.
    AddVoter(NodeId),
    /// Makes the server a learner, regardless of its previous role. A learner receives the log but
    /// does not vote.
    AddLearner(NodeId),
    /// Removes the server from the cluster.
    Remove(NodeId),
    /// Updates information that the core does not track, such as the server's address. The server's
    /// membership is unchanged.
    Update(NodeId),
}

/// Specifies how a membership change takes effect.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Transition {
    /// Applies the change directly if it has only one step. Otherwise, uses a joint configuration
    /// and leaves it automatically.
    #[default]
    Automatic,
    /// Uses a joint configuration and leaves it automatically.
    JointImplicit,
    /// Uses a joint configuration, which stays in effect until a later change leaves it.
    JointExplicit,
}

/// A membership change, as it is proposed and stored in the log.
///
/// The default value is an [automatic](Transition::Automatic) change with no steps, which leaves a
/// joint configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct ConfChange {
    /// Specifies how the change takes effect.
    pub transition: Transition,
    /// The steps to apply, in order.
    pub changes: Vec<MemberChange>,
    /// Application data that is stored in the log with the change. The core ignores it.
    pub context: Bytes,
}

impl fmt::Display for ConfChange {
    /// Formats the change, for example as `add n4 and remove n1, jointly`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.changes.is_empty() && self.transition == Transition::Automatic {
            return f.write_str("leave the joint configuration");
        }
        for (place, change) in self.changes.iter().enumerate() {
            f.write_str(if place == 0 { "" } else { " and " })?;
            match change {
                MemberChange::AddVoter(id) => write!(f, "add {id}"),
                MemberChange::AddLearner(id) => write!(f, "have {id} learn"),
                MemberChange::Remove(id) => write!(f, "remove {id}"),
                MemberChange::Update(id) => write!(f, "update {id}"),
            }?;
        }
        f.write_str(match self.transition {
            Transition::Automatic => "",
            Transition::JointImplicit => ", jointly",
            Transition::JointExplicit => ", jointly until told",
        })
    }
}

/// The effect of a change on the current configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeStep {
    /// The change directly replaces the configuration with a new one.
    Simple,
    /// The change enters a joint configuration.
    EnterJoint(Leave),
    /// The change leaves a joint configuration.
    LeaveJoint,
}

/// The result of applying a membership change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reconfiguration {
    /// The new configuration.
    pub configuration: Configuration,
    /// The members whose progress the leader does not know yet. These are the new members, and any
    /// that this change removed and then added again.
    pub joined: BTreeSet<NodeId>,
}

/// The error returned when a change cannot be applied to the current configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Rejection {
    /// The configuration is already joint. The cluster must leave it before entering a new joint
    /// configuration.
    #[error("the configuration is joint already: leave it first")]
    AlreadyJoint,
    /// There is no joint configuration to leave.
    #[error("the configuration is not joint")]
    NotJoint,
    /// The configuration is joint, so the only allowed change is to leave it.
    #[error("the configuration is joint: leave it before anything else is changed")]
    SimpleWhileJoint,
    /// The current configuration has no voters, so it cannot agree on a change.
    #[error("a configuration without voters cannot become joint")]
    NoVotersBefore,
    /// The change would remove all voters.
    #[error("the change removes all voters")]
    NoVotersAfter,
    /// The change affects more than one voter, so the old and new majorities might not overlap.
    #[error("{count} voters change at once, which takes a joint configuration")]
    TooManyVotersChanged {
        /// The number of voters that are added or removed.
        count: usize,
    },
}

impl ConfChange {
    /// Creates a change that leaves a joint configuration.
    pub fn leave_joint() -> Self {
        Self::default()
    }

    /// Returns the effect that this change has on the current configuration.
    pub fn step(&self) -> ChangeStep {
        match (self.transition, self.changes.len()) {
            (Transition::Automatic, 0) => ChangeStep::LeaveJoint,
            (Transition::Automatic, 1) => ChangeStep::Simple,
            (Transition::Automatic | Transition::JointImplicit, _) => {
                ChangeStep::EnterJoint(Leave::Automatic)
            }
            (Transition::JointExplicit, _) => ChangeStep::EnterJoint(Leave::Explicit),
        }
    }

    /// Returns the size that counts towards quotas and limits, which approximates the size in
    /// etcd's encoding. A change that leaves a joint configuration has size 0.
    pub fn size(&self) -> ByteCount {
        let Self { transition, changes, context } = self;
        let transition = if *transition == Transition::Automatic { 0 } else { 2 };
        ByteCount(transition + 6 * changes.len() as u64 + context.len() as u64)
    }

    /// A byte string to hash, different for different changes.
    pub fn to_hashable_bytes(&self) -> Vec<u8> {
        let Self { transition, changes, context } = self;
        let mut bytes = Vec::from([*transition as u8]);
        bytes.extend((changes.len() as u64).to_le_bytes());
        for change in changes {
            let (kind, id) = match change {
                MemberChange::AddVoter(id) => (0, id),
                MemberChange::AddLearner(id) => (1, id),
                MemberChange::Remove(id) => (2, id),
                MemberChange::Update(id) => (3, id),
            };
            bytes.push(kind);
            bytes.extend(id.number().to_le_bytes());
        }
        bytes.extend_from_slice(context);
        bytes
    }

    /// Applies this change to `before` and returns the resulting configuration.
    ///
    /// # Errors
    /// Returns an error if the change is not valid for `before`.
    pub fn apply_to(&self, before: &Configuration) -> Result<Reconfiguration, Rejection> {
        match self.step() {
            ChangeStep::Simple => simple(before, &self.changes),
            ChangeStep::EnterJoint(leave) => enter_joint(before, leave, &self.changes),
            ChangeStep::LeaveJoint => leave_joint(before),
        }
    }
}

/// Applies all steps directly, provided that together they add or remove at most one voter (§4.1).
///
/// # Errors
/// Returns an error if the configuration is joint, if it would have no voters left, or if more than
/// one voter would be added or removed.
pub fn simple(before: &Configuration, changes: &[MemberChange]) -> Result<Reconfiguration, Rejection> {
    if before.is_joint() {
        return Err(Rejection::SimpleWhileJoint);
    }
    let mut draft = Draft::new(before);
    draft.take(changes)?;
    let incoming = before.voters().incoming().voters().iter().copied().collect::<BTreeSet<_>>();
    let count = incoming.symmetric_difference(&draft.incoming).count();
    if 1 < count {
        return Err(Rejection::TooManyVotersChanged { count });
    }
    Ok(draft.finish(None))
}

/// Enters a joint configuration (§4.3). The current voters become the outgoing half, and the steps
/// are applied to the incoming half. `leave` specifies how the cluster leaves the joint
/// configuration.
///
/// # Errors
/// Returns an error if the configuration is already joint, or if it has no voters before or after
/// the change.
pub fn enter_joint(
    before: &Configuration,
    leave: Leave,
    changes: &[MemberChange],
) -> Result<Reconfiguration, Rejection> {
    if before.is_joint() {
        return Err(Rejection::AlreadyJoint);
    }
    let mut draft = Draft::new(before);
    if draft.incoming.is_empty() {
        return Err(Rejection::NoVotersBefore);
    }
    draft.outgoing.clone_from(&draft.incoming);
    draft.take(changes)?;
    Ok(draft.finish(Some(leave)))
}

/// Leaves a joint configuration (§4.3). The outgoing half is dropped, and the voters in
/// `learners_next` become learners.
///
/// # Errors
/// Returns an error if the configuration is not joint.
pub fn leave_joint(before: &Configuration) -> Result<Reconfiguration, Rejection> {
    if !before.is_joint() {
        return Err(Rejection::NotJoint);
    }
    let mut draft = Draft::new(before);
    draft.outgoing.clear();
    draft.learners.append(&mut draft.learners_next);
    Ok(draft.finish(None))
}

/// A configuration that is being changed.
#[derive(Debug)]
struct Draft {
    incoming: BTreeSet<NodeId>,
    /// Empty unless the configuration will be joint. No step changes it.
    outgoing: BTreeSet<NodeId>,
    learners: BTreeSet<NodeId>,
    learners_next: BTreeSet<NodeId>,
    joined: BTreeSet<NodeId>,
}

impl Draft {
    fn new(before: &Configuration) -> Self {
        let set = |half: &Majority| half.voters().iter().copied().collect::<BTreeSet<_>>();
        Self {
            incoming: set(before.voters().incoming()),
            outgoing: before.voters().outgoing().map(set).unwrap_or_default(),
            learners: before.learners().clone(),
            learners_next: before.learners_next().clone(),
            joined: BTreeSet::new(),
        }
    }

    fn take(&mut self, changes: &[MemberChange]) -> Result<(), Rejection> {
        for &change in changes {
            match change {
                MemberChange::AddVoter(node) => self.make_voter(node),
                MemberChange::AddLearner(node) => self.make_learner(node),
                MemberChange::Remove(node) => self.remove(node),
                MemberChange::Update(_) => (),
            }
        }
        if self.incoming.is_empty() { Err(Rejection::NoVotersAfter) } else { Ok(()) }
    }

    fn welcome(&mut self, node: NodeId) {
        // A server in `learners_next` is in the outgoing half too.
        if ![&self.incoming, &self.outgoing, &self.learners].iter().any(|set| set.contains(&node)) {
            self.joined.insert(node);
        }
    }

    fn make_voter(&mut self, node: NodeId) {
        self.welcome(node);
        self.learners.remove(&node);
        self.learners_next.remove(&node);
        self.incoming.insert(node);
    }

    fn make_learner(&mut self, node: NodeId) {
        self.welcome(node);
        self.incoming.remove(&node);
        // A server cannot be a voter and a learner at once. So it becomes a learner only when the
        // outgoing half no longer needs its vote.
        let learners =
            if self.outgoing.contains(&node) { &mut self.learners_next } else { &mut self.learners };
        learners.insert(node);
    }

    fn remove(&mut self, node: NodeId) {
        self.incoming.remove(&node);
        self.learners.remove(&node);
        self.learners_next.remove(&node);
        // The outgoing half still needs this server, so the leader keeps its progress.
        if !self.outgoing.contains(&node) {
            self.joined.remove(&node);
        }
    }

    fn finish(self, leave: Option<Leave>) -> Reconfiguration {
        let Self { incoming, outgoing, learners, learners_next, joined } = self;
        let incoming = incoming.into_iter().collect::<Majority>();
        let voters = match leave {
            Some(_) => Voters::joint(incoming, outgoing.into_iter().collect()),
            None => incoming.into(),
        };
        let configuration = Configuration::new(voters, learners, learners_next, leave);
        match configuration {
            Ok(configuration) => Reconfiguration { configuration, joined },
            Err(error) => panic!("the change produced an invalid configuration: {error}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::quorum::VoteResult;
    use alloc::vec;
    use proptest::prelude::*;

    fn node(number: u64) -> NodeId {
        NodeId::new(number).expect("not zero")
    }

    fn set(numbers: &[u64]) -> BTreeSet<NodeId> {
        numbers.iter().copied().map(node).collect()
    }

    fn voters(numbers: &[u64]) -> Configuration {
        Configuration::of_voters(numbers.iter().copied().map(node))
    }

    fn add(number: u64) -> MemberChange {
        MemberChange::AddVoter(node(number))
    }

    fn learn(number: u64) -> MemberChange {
        MemberChange::AddLearner(node(number))
    }

    fn remove(number: u64) -> MemberChange {
        MemberChange::Remove(node(number))
    }

    /// Changes a configuration with these voters into a joint one.
    fn joint(before: &[u64], changes: &[MemberChange]) -> Configuration {
        enter_joint(&voters(before), Leave::Explicit, changes).expect("it is allowed").configuration
    }

    /// The parts of a configuration: incoming, outgoing, learners, future learners.
    fn parts(configuration: &Configuration) -> [BTreeSet<NodeId>; 4] {
        let half = |half: &Majority| half.voters().iter().copied().collect();
        [
            half(configuration.voters().incoming()),
            configuration.voters().outgoing().map(half).unwrap_or_default(),
            configuration.learners().clone(),
            configuration.learners_next().clone(),
        ]
    }

    #[test]
    fn the_transition_and_the_number_of_steps_say_how_a_change_takes_effect() {
        let steps = [vec![], vec![add(1)], vec![add(1), add(2)]];
        let step = |transition| {
            steps.clone().map(|changes| ConfChange { transition, changes, context: Bytes::new() }.step())
        };
        let (automatic, explicit) =
            (ChangeStep::EnterJoint(Leave::Automatic), ChangeStep::EnterJoint(Leave::Explicit));
        assert_eq!(step(Transition::Automatic), [ChangeStep::LeaveJoint, ChangeStep::Simple, automatic]);
        assert_eq!(step(Transition::JointImplicit), [automatic; 3]);
        assert_eq!(step(Transition::JointExplicit), [explicit; 3]);
        assert_eq!(ConfChange::leave_joint().step(), ChangeStep::LeaveJoint);
    }

    #[test]
    fn a_change_that_is_invalid_for_the_configuration_is_refused() {
        let (one, nobody) = (voters(&[1]), Configuration::default());
        let two_halves = joint(&[1], &[add(2)]);
        let outcome = |before: &Configuration, transition, changes: &[MemberChange]| {
            let change = ConfChange { transition, changes: changes.to_vec(), context: Bytes::new() };
            change.apply_to(before).map(|next| next.configuration)
        };
        for (before, transition, changes, rejection) in [
            (&two_halves, Transition::Automatic, &[add(3)][..], Rejection::SimpleWhileJoint),
            (&two_halves, Transition::JointExplicit, &[add(3)], Rejection::AlreadyJoint),
            (&one, Transition::Automatic, &[], Rejection::NotJoint),
            (&one, Transition::Automatic, &[remove(1)], Rejection::NoVotersAfter),
            (&one, Transition::JointImplicit, &[learn(1)], Rejection::NoVotersAfter),
            (&nobody, Transition::Automatic, &[learn(1)], Rejection::NoVotersAfter),
            (&nobody, Transition::JointExplicit, &[add(1)], Rejection::NoVotersBefore),
        ] {
            assert_eq!(outcome(before, transition, changes), Err(rejection), "{transition:?} {changes:?}");
        }
        let both = simple(&voters(&[1, 2, 3]), &[remove(1), add(4), learn(2)]);
        assert_eq!(both, Err(Rejection::TooManyVotersChanged { count: 3 }));
        assert!(simple(&voters(&[1, 2]), &[remove(1), add(1), learn(4), learn(5)]).is_ok());
        assert_eq!(outcome(&nobody, Transition::Automatic, &[add(1)]), Ok(one));
    }

    #[test]
    fn a_demoted_voter_becomes_a_learner_once_its_vote_is_not_needed() {
        let halves = joint(&[1, 2], &[learn(1), add(3), remove(2), learn(4)]);
        assert_eq!(parts(&halves), [set(&[3]), set(&[1, 2]), set(&[4]), set(&[1])]);
        let after = leave_joint(&halves).expect("it is joint");
        assert_eq!(parts(&after.configuration), [set(&[3]), set(&[]), set(&[1, 4]), set(&[])]);
        assert_eq!(after.joined, set(&[]));
        let at_once = simple(&voters(&[1, 2]), &[learn(1)]).expect("one voter less");
        assert_eq!(parts(&at_once.configuration), [set(&[2]), set(&[]), set(&[1]), set(&[])]);
        let promoted = simple(&at_once.configuration, &[add(1)]).expect("one voter more");
        assert_eq!(promoted, Reconfiguration { configuration: voters(&[1, 2]), joined: set(&[]) });
    }

    #[test]
    fn a_server_removed_and_readded_in_one_change_is_new_unless_it_is_an_outgoing_voter() {
        let joined = |outcome: Result<Reconfiguration, Rejection>| outcome.expect("it is allowed").joined;
        let two = voters(&[1, 2]);
        assert_eq!(joined(simple(&two, &[remove(2), add(2)])), set(&[2]));
        assert_eq!(joined(simple(&two, &[learn(3), remove(3)])), set(&[]));
        assert_eq!(joined(simple(&two, &[learn(3), remove(3), add(3)])), set(&[3]));
        assert_eq!(joined(simple(&two, &[learn(2), add(2), learn(2)])), set(&[]));
        assert_eq!(joined(enter_joint(&two, Leave::Explicit, &[remove(2), add(2), learn(4)])), set(&[4]));
    }

    fn any_change() -> impl Strategy<Value = MemberChange> {
        (0..4u8, 1..6u64).prop_map(|(kind, number)| match kind {
            0 => add(number),
            1 => learn(number),
            2 => remove(number),
            _ => MemberChange::Update(node(number)),
        })
    }

    fn any_conf_change() -> impl Strategy<Value = ConfChange> {
        let transition = prop_oneof![
            Just(Transition::Automatic),
            Just(Transition::JointImplicit),
            Just(Transition::JointExplicit)
        ];
        (transition, prop::collection::vec(any_change(), 0..5)).prop_map(|(transition, changes)| ConfChange {
            transition,
            changes,
            context: Bytes::new(),
        })
    }

    /// Any configuration that a sequence of changes can reach.
    fn any_configuration() -> impl Strategy<Value = Configuration> {
        prop::collection::vec(any_conf_change(), 0..12).prop_map(|changes| {
            changes.iter().fold(voters(&[1]), |before, change| {
                change.apply_to(&before).map_or(before, |next| next.configuration)
            })
        })
    }

    /// The subsets of servers 1 to 5 that are quorums.
    fn quorums(configuration: &Configuration) -> Vec<u64> {
        let is_in = |bits: u64, id: NodeId| bits & (1 << id.number()) != 0;
        let wins =
            |&bits: &u64| configuration.voters().vote_result(|id| Some(is_in(bits, id))) == VoteResult::Won;
        (0..64).step_by(2).filter(wins).collect()
    }

    proptest! {
        /// Any quorum before a change and any quorum after it share a server, so two leaders cannot
        /// be elected. The safety of changes depends on this.
        #[test]
        fn quorums_of_successive_configurations_overlap(
            before in any_configuration(),
            change in any_conf_change(),
        ) {
            let Ok(Reconfiguration { configuration: after, .. }) = change.apply_to(&before) else {
                return Ok(());
            };
            for (left, right) in quorums(&before).into_iter().flat_map(|left| {
                quorums(&after).into_iter().map(move |right| (left, right))
            }) {
                prop_assert!(left & right != 0, "{before:?} {after:?}: {left:b} {right:b}");
            }
        }

        #[test]
        fn member_changes_are_idempotent(
            before in any_configuration(),
            change in any_conf_change(),
        ) {
            let twice = change.changes.iter().flat_map(|&step| [step, step]).collect::<Vec<_>>();
            let leave = Leave::Automatic;
            prop_assert_eq!(simple(&before, &change.changes), simple(&before, &twice));
            prop_assert_eq!(enter_joint(&before, leave, &change.changes), enter_joint(&before, leave, &twice));
        }

        /// The leader keeps the progress of a member that stays. For a new member, and for one that
        /// the change removes and adds again, it starts with no progress.
        #[test]
        fn every_new_member_is_reported_as_joined(before in any_configuration(), change in any_conf_change()) {
            let Ok(Reconfiguration { configuration: after, joined }) = change.apply_to(&before) else {
                return Ok(());
            };
            for id in after.members() {
                let removed = change.changes.contains(&MemberChange::Remove(id));
                let is_new = !before.contains(id);
                prop_assert!(is_new == joined.contains(&id) || (removed && !is_new), "{id} of {joined:?}");
            }
            prop_assert!(joined.is_subset(&after.members()));
        }

        /// Every configuration can be reached by changes from an empty one. This is how etcd
        /// restores the configuration of a snapshot.
        #[test]
        fn a_configuration_can_be_rebuilt_from_its_changes(wanted in any_configuration()) {
            let [incoming, outgoing, learners, learners_next] = parts(&wanted);
            let mut changes = outgoing.iter().map(|&id| MemberChange::Remove(id)).collect::<Vec<_>>();
            changes.extend(incoming.iter().map(|&id| MemberChange::AddVoter(id)));
            changes.extend(learners.iter().chain(&learners_next).map(|&id| MemberChange::AddLearner(id)));
            let before = Configuration::of_voters(outgoing);
            let restored = match wanted.leave() {
                Some(leave) => enter_joint(&before, leave, &changes),
                None => changes.iter().try_fold(
                    Reconfiguration { configuration: before, joined: BTreeSet::new() },
                    |before, &change| simple(&before.configuration, &[change]),
                ),
            };
            prop_assert_eq!(restored.map(|next| next.configuration), Ok(wanted));
        }
    }
}
