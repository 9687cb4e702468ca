//! Cluster membership (§4), as computed by the checks.
//!
//! The checks use their own simple membership logic. They share the log format of a membership
//! change with the implementations, but not the code that interprets it. This allows them to detect
//! an implementation that handles a change incorrectly.

use std::{collections::BTreeSet, fmt};

use raft_types::{ConfChange, Configuration, Leave, Majority, MemberChange, NodeId, Transition};
use wavetank_process::CommitQuorum;

use crate::environment::order::inserted;

/// A set of servers.
pub type Servers = BTreeSet<NodeId>;

/// The membership of a cluster at a given log index.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Members {
    /// The voters, or the new voters in a joint configuration.
    pub incoming: Servers,
    /// The old voters in a joint configuration, of which a majority is also required. Empty if the
    /// configuration is not joint.
    pub outgoing: Servers,
    /// The servers that replicate the log but do not vote.
    pub learners: Servers,
    /// Old voters that become learners when the joint configuration ends.
    pub learners_next: Servers,
    /// Whether the cluster leaves the joint configuration automatically.
    pub leaves_by_itself: bool,
}

impl Members {
    /// Creates the initial membership of a cluster.
    pub fn founding(
        voters: impl IntoIterator<Item = NodeId>,
        learners: impl IntoIterator<Item = NodeId>,
    ) -> Self {
        Self { incoming: inserted(voters), learners: inserted(learners), ..Self::default() }
    }

    /// Returns `true` if this is a joint configuration, in which decisions require two majorities.
    pub fn is_joint(&self) -> bool {
        !self.outgoing.is_empty()
    }

    /// Returns `true` if the server is an old or a new voter.
    pub fn votes(&self, id: NodeId) -> bool {
        self.incoming.contains(&id) || self.outgoing.contains(&id)
    }

    /// Returns `true` if one of these voters or learners is no member of the other configuration.
    pub(crate) fn has_any_beyond(&self, other: &Self) -> bool {
        let mut all = self.incoming.iter().chain(&self.outgoing).chain(&self.learners);
        all.any(|id| !other.contains(*id))
    }

    /// Returns `true` if the server is a voter or a learner.
    pub fn contains(&self, id: NodeId) -> bool {
        self.votes(id) || self.learners.contains(&id)
    }

    /// Returns `true` if the servers for which `agrees` returns `true` form a quorum. A joint
    /// configuration requires a majority of both the old and the new voters.
    pub fn is_quorum(&self, agrees: impl Fn(NodeId) -> bool) -> bool {
        self.halves().all(|half| half.len() < 2 * half.iter().filter(|id| agrees(**id)).count())
    }

    /// Like [`is_quorum`](Self::is_quorum), for a commit or a read with the declared quorum.
    pub(crate) fn is_commit_quorum(&self, quorum: CommitQuorum, agrees: impl Fn(NodeId) -> bool) -> bool {
        if quorum != CommitQuorum::Half {
            return self.is_quorum(agrees);
        }
        self.halves().all(|half| half.len().max(1) <= 2 * half.iter().filter(|id| agrees(**id)).count())
    }

    /// How many voters agree, for each half: `3 of the 5 old voters n1 n2 n3 n4 n5, and only 1 of the 2 new
    /// voters n1 n6`.
    pub(crate) fn sum(&self, agrees: impl Fn(NodeId) -> bool) -> String {
        let of_half = |half: &Servers, age: &str| {
            let all = half.len();
            let agreeing = half.iter().filter(|id| agrees(**id)).count();
            let voters = format!("of the {all} {age}voters {}", listed(half));
            match (agreeing, all) {
                (_, 1) => format!("{agreeing} of 1 {age}voter ({})", listed(half)),
                (0, _) => format!("none {voters}"),
                _ if all < 2 * agreeing => format!("{agreeing} {voters}"),
                _ => format!("only {agreeing} {voters}"),
            }
        };
        if self.is_joint() {
            format!("{}, and {}", of_half(&self.outgoing, "old "), of_half(&self.incoming, "new "))
        } else {
            of_half(&self.incoming, "")
        }
    }

    /// Whether this server can decide alone.
    pub fn is_only_voter(&self, id: NodeId) -> bool {
        self.is_quorum(|voter| voter == id)
    }

    /// Returns `true` if every quorum of this configuration overlaps with every quorum of `other`
    /// (§4.1, §4.3). This is the case if there is a voter set in each configuration such that
    /// majorities of the two sets always overlap.
    pub fn must_meet(&self, other: &Self) -> bool {
        let majority = |half: &Servers| half.len() / 2 + 1;
        self.halves().any(|ours| {
            let meets = |theirs: &Servers| ours.union(theirs).count() < majority(ours) + majority(theirs);
            other.halves().any(meets)
        })
    }

    fn halves(&self) -> impl Iterator<Item = &Servers> {
        std::iter::once(&self.incoming).chain(self.is_joint().then_some(&self.outgoing))
    }

    /// Returns the membership after applying `change`, or `None` if the change is invalid for this
    /// configuration and therefore has no effect.
    pub fn after(&self, change: &ConfChange) -> Option<Self> {
        let ConfChange { transition, changes, context: _ } = change;
        match (transition, changes.len(), self.is_joint()) {
            (Transition::Automatic, 0, true) => Some(self.left()),
            (Transition::Automatic, 0, false) | (_, _, true) => None,
            (Transition::Automatic, 1, false) => self.moved(Servers::new(), changes),
            (Transition::Automatic | Transition::JointImplicit, _, false) => {
                let next = self.moved(self.incoming.clone(), changes)?;
                Some(Self { leaves_by_itself: true, ..next })
            }
            (Transition::JointExplicit, _, false) => self.moved(self.incoming.clone(), changes),
        }
    }

    /// The members after a joint configuration has ended.
    fn left(&self) -> Self {
        Self {
            incoming: self.incoming.clone(),
            learners: inserted(self.learners.union(&self.learners_next).copied()),
            ..Self::default()
        }
    }

    /// The members after these steps. In a joint configuration, `outgoing` are the old voters,
    /// which the steps do not change.
    fn moved(&self, outgoing: Servers, changes: &[MemberChange]) -> Option<Self> {
        let (mut incoming, mut learners) = (self.incoming.clone(), self.learners.clone());
        for change in changes {
            let (MemberChange::AddVoter(id) | MemberChange::AddLearner(id) | MemberChange::Remove(id)) =
                change
            else {
                continue;
            };
            incoming.remove(id);
            learners.remove(id);
            match change {
                MemberChange::AddVoter(_) => _ = incoming.insert(*id),
                MemberChange::AddLearner(_) => _ = learners.insert(*id),
                MemberChange::Remove(_) | MemberChange::Update(_) => (),
            }
        }
        // An old voter becomes a learner only when the joint configuration ends.
        let (learners_next, learners) = learners.into_iter().partition(|id| outgoing.contains(id));
        let members = Self { incoming, outgoing, learners, learners_next, leaves_by_itself: false };
        (!members.incoming.is_empty()).then_some(members)
    }

    /// Returns `true` if the configuration reported by an implementation has the same members.
    pub fn are(&self, reported: &Configuration) -> bool {
        let half = |half: &Servers, reported: &Majority| half.iter().eq(reported.voters());
        let outgoing = match reported.voters().outgoing() {
            Some(outgoing) => self.is_joint() && half(&self.outgoing, outgoing),
            None => !self.is_joint(),
        };
        outgoing
            && half(&self.incoming, reported.voters().incoming())
            && self.learners == *reported.learners()
            && self.learners_next == *reported.learners_next()
            && self.leaves_by_itself == (reported.leave() == Some(Leave::Automatic))
    }
}

impl From<&Configuration> for Members {
    fn from(reported: &Configuration) -> Self {
        let half = |half: &Majority| inserted(half.voters().iter().copied());
        Self {
            incoming: half(reported.voters().incoming()),
            outgoing: reported.voters().outgoing().map(half).unwrap_or_default(),
            learners: reported.learners().clone(),
            learners_next: reported.learners_next().clone(),
            leaves_by_itself: reported.leave() == Some(Leave::Automatic),
        }
    }
}

impl fmt::Display for Members {
    /// `n1 n2 n3`, or `old voters n1 n2 n3, new voters n2 n3 n4, learner n5, then learner n1`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { incoming, outgoing, learners, learners_next, leaves_by_itself } = self;
        if self.is_joint() {
            write!(f, "old voters {}, new voters ", listed(outgoing))?;
        }
        f.write_str(&listed(incoming))?;
        for (what, ids) in [("learner", learners), ("then learner", learners_next)] {
            match ids.len() {
                0 => (),
                1 => write!(f, ", {what} {}", listed(ids))?,
                _ => write!(f, ", {what}s {}", listed(ids))?,
            }
        }
        if self.is_joint() && !leaves_by_itself {
            f.write_str(" (joint until told to leave)")
        } else {
            Ok(())
        }
    }
}

/// Formats server IDs as a space-separated list.
pub fn listed<'a>(ids: impl IntoIterator<Item = &'a NodeId>) -> String {
    ids.into_iter().map(NodeId::to_string).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests;
