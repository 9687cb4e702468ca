//! The members of a cluster as plain numbers, and their conversion to wavetank's configurations.

use std::collections::BTreeSet;

use raft_types::{Configuration, Leave, Majority, MemberChange, NodeId, Voters};

use crate::abort::{Abort, Broken};

/// A whole configuration. The order within each list does not matter.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Members {
    /// The voters. In a joint configuration, these are the new voters.
    pub voters: Vec<u64>,
    /// The old voters of a joint configuration. Otherwise this is empty.
    pub old_voters: Vec<u64>,
    /// The members that do not vote. In a joint configuration, these are the new learners, so a voter
    /// that is being demoted is both here and in `old_voters`.
    pub learners: Vec<u64>,
}

/// A membership change of one server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Change {
    /// Adds a voter, or promotes a learner.
    AddVoter(u64),
    /// Adds a learner, or demotes a voter.
    AddLearner(u64),
    /// Removes a voter or a learner.
    Remove(u64),
}

/// Converts a number that a Raft has shown.
#[inline]
pub(super) fn server(id: u64) -> NodeId {
    NodeId::new(id).unwrap_or_else(|| {
        let message = "shows the server id 0. Servers are numbered from 1: use `None` for no server";
        Abort::adapter_bug(message).raise()
    })
}

impl Members {
    /// Creates a configuration with these voters and no other members.
    pub fn of_voters(voters: impl IntoIterator<Item = u64>) -> Self {
        Self { voters: voters.into_iter().collect(), ..Self::default() }
    }

    /// Returns the members after a change.
    #[must_use]
    pub fn after(&self, change: Change) -> Self {
        let (Change::AddVoter(id) | Change::AddLearner(id) | Change::Remove(id)) = change;
        let mut next = self.clone();
        next.voters.retain(|voter| *voter != id);
        next.learners.retain(|learner| *learner != id);
        match change {
            Change::AddVoter(_) => next.voters.push(id),
            Change::AddLearner(_) => next.learners.push(id),
            Change::Remove(_) => (),
        }
        next
    }

    pub(super) fn of(configuration: &Configuration) -> Self {
        let numbers = |half: &Majority| half.voters().iter().map(|id| id.number()).collect();
        let learners = configuration.learners().iter().chain(configuration.learners_next());
        Self {
            voters: numbers(configuration.voters().incoming()),
            old_voters: configuration.voters().outgoing().map(numbers).unwrap_or_default(),
            learners: learners.map(|id| id.number()).collect(),
        }
    }

    /// Converts members that a Raft has shown. Invalid ones end the run.
    pub(super) fn configuration(&self) -> Configuration {
        let half = |ids: &[u64]| ids.iter().copied().map(server).collect::<Majority>();
        let is_joint = !self.old_voters.is_empty();
        let voters = match is_joint {
            true => Voters::joint(half(&self.voters), half(&self.old_voters)),
            false => half(&self.voters).into(),
        };
        let mut learners = BTreeSet::new();
        let mut demoted = BTreeSet::new();
        for &learner in &self.learners {
            let set = if self.old_voters.contains(&learner) { &mut demoted } else { &mut learners };
            set.insert(server(learner));
        }
        Configuration::new(voters, learners, demoted, is_joint.then_some(Leave::Automatic)).unwrap_or_else(
            |error| Abort::broken(Broken::InvalidMembers, format!("shows {self:?}, but {error}")).raise(),
        )
    }
}

impl Change {
    /// Returns `None` for a step that leaves the members as they are.
    pub(super) fn of(step: MemberChange) -> Option<Self> {
        match step {
            MemberChange::AddVoter(id) => Some(Self::AddVoter(id.number())),
            MemberChange::AddLearner(id) => Some(Self::AddLearner(id.number())),
            MemberChange::Remove(id) => Some(Self::Remove(id.number())),
            MemberChange::Update(_) => None,
        }
    }
}
