//! Cluster membership: voters and learners (§4).
//!
//! These invariants are checked whenever a configuration is created:
//! - A server cannot be both a voter and a learner, so learners are in neither half of the voters.
//! - Only a joint configuration can have servers that will become learners when it ends. These
//!   servers still vote in the outgoing half, but not in the incoming half.
//! - A configuration without voters has no members at all, since learners alone could never make a
//!   decision. A server that does not know its cluster yet starts with this empty configuration.
//! - Each half of a joint configuration has at least one voter.

use alloc::collections::BTreeSet;

use crate::{
    id::NodeId,
    quorum::{Majority, Voters},
};

/// The members of a cluster. The default value has no members, and is used by a server that is
/// waiting to be added.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "serde", serde(try_from = "RawConfiguration"))]
pub struct Configuration {
    voters: Voters,
    learners: BTreeSet<NodeId>,
    /// Empty unless the configuration is joint.
    learners_next: BTreeSet<NodeId>,
    /// `Some` if, and only if, the configuration is joint.
    leave: Option<Leave>,
}

/// Specifies how the cluster leaves a joint configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Leave {
    /// The leader proposes leaving the joint configuration as soon as it takes effect.
    Automatic,
    /// The joint configuration stays in effect until a client proposes leaving it.
    Explicit,
}

impl Configuration {
    /// Creates a configuration with the given members. `leave` specifies how the cluster leaves a
    /// joint configuration, and must be `None` if the configuration is not joint.
    ///
    /// # Errors
    /// Returns an error if the members violate one of [this module's invariants](self).
    pub fn new(
        voters: Voters,
        learners: BTreeSet<NodeId>,
        learners_next: BTreeSet<NodeId>,
        leave: Option<Leave>,
    ) -> Result<Self, ConfigurationError> {
        let configuration = Self { voters, learners, learners_next, leave };
        configuration.validate()?;
        Ok(configuration)
    }

    /// Creates a configuration with the given voters and no other members.
    pub fn of_voters(voters: impl IntoIterator<Item = NodeId>) -> Self {
        let voters = voters.into_iter().collect::<Majority>().into();
        Self { voters, ..Self::default() }
    }

    /// Returns the voters.
    pub fn voters(&self) -> &Voters {
        &self.voters
    }

    /// Returns the learners, which receive the log but do not vote.
    pub fn learners(&self) -> &BTreeSet<NodeId> {
        &self.learners
    }

    /// Returns the voters that will become learners when the joint configuration ends. Until then,
    /// their votes are needed in the outgoing half (§4.3).
    pub fn learners_next(&self) -> &BTreeSet<NodeId> {
        &self.learners_next
    }

    /// Returns how the cluster will leave this joint configuration, or `None` if it is not joint.
    pub fn leave(&self) -> Option<Leave> {
        self.leave
    }

    /// Returns `true` if the configuration is joint, so that every decision requires two majorities
    /// (§4.3).
    pub fn is_joint(&self) -> bool {
        self.leave.is_some()
    }

    /// Returns `true` if `node` is a voter in either half.
    pub fn is_voter(&self, node: NodeId) -> bool {
        self.voters.contains(node)
    }

    /// Returns `true` if `node` is currently a learner. This does not include voters that will
    /// become learners later.
    pub fn is_learner(&self, node: NodeId) -> bool {
        self.learners.contains(&node)
    }

    /// Returns `true` if `node` is a voter or a learner.
    pub fn contains(&self, node: NodeId) -> bool {
        self.is_voter(node) || self.is_learner(node)
    }

    /// Returns the set of all members, in ascending id order.
    pub fn members(&self) -> BTreeSet<NodeId> {
        self.voters.iter().chain(self.learners.iter().copied()).collect()
    }

    fn validate(&self) -> Result<(), ConfigurationError> {
        let Self { voters, learners, learners_next, leave } = self;
        let incoming = voters.incoming();
        match (voters.outgoing(), leave) {
            (Some(outgoing), Some(_)) if incoming.is_empty() || outgoing.is_empty() => {
                return Err(ConfigurationError::EmptyHalf);
            }
            (Some(_), Some(_)) | (None, None) => (),
            (Some(_), None) => return Err(ConfigurationError::NoWayOut),
            (None, Some(_)) => return Err(ConfigurationError::NothingToLeave),
        }
        if let Some(&node) = learners.iter().find(|&&node| voters.contains(node)) {
            return Err(ConfigurationError::VotesAndLearns { node });
        }
        let votes_in_outgoing_only = |node| {
            voters.outgoing().is_some_and(|outgoing| outgoing.contains(node)) && !incoming.contains(node)
        };
        if let Some(&node) = learners_next.iter().find(|&&node| !votes_in_outgoing_only(node)) {
            return Err(ConfigurationError::NotOutgoing { node });
        }
        if incoming.is_empty() && !learners.is_empty() {
            return Err(ConfigurationError::LearnersOnly);
        }
        Ok(())
    }
}

/// The error returned when a set of members does not form a valid configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ConfigurationError {
    /// One half of a joint configuration has no voters.
    #[error("each half of a joint configuration must have at least one voter")]
    EmptyHalf,
    /// The configuration has two halves, but `leave` is `None`.
    #[error("a joint configuration requires `leave` to be set")]
    NoWayOut,
    /// `leave` is set, but the configuration has no outgoing half.
    #[error("`leave` is set, but the configuration is not joint")]
    NothingToLeave,
    /// A server is both a voter and a learner.
    #[error("{node} is both a voter and a learner")]
    VotesAndLearns {
        /// The server.
        node: NodeId,
    },
    /// A server in `learners_next` is either missing from the outgoing half or still in the
    /// incoming half.
    #[error("{node} is in `learners_next`, so it must be an outgoing voter and not an incoming one")]
    NotOutgoing {
        /// The server.
        node: NodeId,
    },
    /// The configuration has learners but no voters.
    #[error("the configuration has learners but no voters")]
    LearnersOnly,
}

/// The serialized form. Deserializing checks the invariants again.
#[cfg(feature = "serde")]
#[derive(serde::Deserialize)]
struct RawConfiguration {
    voters: Voters,
    learners: BTreeSet<NodeId>,
    learners_next: BTreeSet<NodeId>,
    leave: Option<Leave>,
}

#[cfg(feature = "serde")]
impl TryFrom<RawConfiguration> for Configuration {
    type Error = ConfigurationError;

    fn try_from(raw: RawConfiguration) -> Result<Self, Self::Error> {
        let RawConfiguration { voters, learners, learners_next, leave } = raw;
        Self::new(voters, learners, learners_next, leave)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(number: u64) -> NodeId {
        NodeId::new(number).expect("not zero")
    }

    fn set(numbers: &[u64]) -> BTreeSet<NodeId> {
        numbers.iter().copied().map(node).collect()
    }

    fn majority(numbers: &[u64]) -> Majority {
        numbers.iter().copied().map(node).collect()
    }

    fn joint(
        incoming: &[u64],
        outgoing: &[u64],
        learners: &[u64],
        next: &[u64],
    ) -> Result<Configuration, ConfigurationError> {
        let voters = Voters::joint(majority(incoming), majority(outgoing));
        Configuration::new(voters, set(learners), set(next), Some(Leave::Explicit))
    }

    fn simple(voters: &[u64], learners: &[u64], next: &[u64]) -> Result<Configuration, ConfigurationError> {
        Configuration::new(majority(voters).into(), set(learners), set(next), None)
    }

    #[test]
    fn members_are_listed_once_by_ascending_id() {
        let configuration = joint(&[2, 6], &[6, 1], &[4], &[1]).expect("it is in order");
        assert_eq!(configuration.members(), set(&[1, 2, 4, 6]));
        for number in 1..=7 {
            let id = node(number);
            assert_eq!(configuration.contains(id), configuration.members().contains(&id));
            assert_eq!(configuration.is_voter(id), [1, 2, 6].contains(&number));
            assert_eq!(configuration.is_learner(id), number == 4);
        }
    }

    #[test]
    fn no_server_is_both_voter_and_learner() {
        let error = |number| Err(ConfigurationError::VotesAndLearns { node: node(number) });
        assert_eq!(simple(&[1, 2], &[3, 2], &[]), error(2));
        assert_eq!(joint(&[1], &[2], &[2], &[]), error(2));
        assert_eq!(joint(&[1], &[2], &[1], &[]), error(1));
        assert!(joint(&[1], &[2], &[3], &[]).is_ok());
    }

    #[test]
    fn only_outgoing_voters_can_be_next_learners() {
        let error = |number| Err(ConfigurationError::NotOutgoing { node: node(number) });
        assert_eq!(simple(&[1], &[], &[1]), error(1));
        assert_eq!(simple(&[1], &[], &[2]), error(2));
        assert_eq!(joint(&[1, 2], &[2], &[], &[2]), error(2));
        assert_eq!(joint(&[1], &[2], &[], &[3]), error(3));
        assert!(joint(&[1], &[2], &[], &[2]).is_ok());
    }

    #[test]
    fn a_configuration_without_voters_must_be_empty() {
        assert_eq!(simple(&[], &[1], &[]), Err(ConfigurationError::LearnersOnly));
        assert_eq!(simple(&[], &[], &[]), Ok(Configuration::default()));
        for (incoming, outgoing) in [(&[][..], &[1][..]), (&[1], &[]), (&[], &[])] {
            assert_eq!(joint(incoming, outgoing, &[], &[]), Err(ConfigurationError::EmptyHalf));
        }
    }

    #[test]
    fn only_a_joint_configuration_can_be_left() {
        let halves = Voters::joint(majority(&[1]), majority(&[2]));
        let none = BTreeSet::new;
        assert_eq!(Configuration::new(halves, none(), none(), None), Err(ConfigurationError::NoWayOut));
        let one = majority(&[1]).into();
        let left = Configuration::new(one, none(), none(), Some(Leave::Automatic));
        assert_eq!(left, Err(ConfigurationError::NothingToLeave));
        assert!(joint(&[1], &[2], &[], &[]).is_ok_and(|configuration| configuration.is_joint()));
        assert!(!Configuration::of_voters([1, 2].map(node)).is_joint());
    }
}
