//! The optional features of a Raft, on which some [rules](super::rules) depend.
//!
//! Users need not declare what a [trial](crate::cluster::trial) can find out.

use std::{fmt, sync::Arc};

use crate::checking::names;

/// An optional Raft feature that a correct implementation may omit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Feature {
    /// The leader acknowledges writes. Only a Raft that is not finished lacks this.
    Writes,
    /// The leader accepts at least one kind of membership change (dissertation, §4).
    MembershipChanges,
    /// The leader accepts leadership transfer requests (§3.10).
    LeadershipTransfers,
    /// A server starts an election on request.
    Campaigns,
    /// Servers request pre-votes before starting an election (§9.6).
    PreVotes,
    /// Servers can take snapshots (§5).
    Snapshots,
    /// The leader serves reads without contacting other servers (§6.4.1).
    Leases,
    /// The leader steps down if it loses contact with a quorum (§6.2).
    CheckQuorum,
    /// Servers ignore vote requests while they are in contact with their leader (§4.2.3).
    LeaderStickiness,
    /// A follower campaigns within two election timeouts of its leader's last message (§3.4). Some designs
    /// wait for a lease first.
    PromptElections,
    /// The leader sends a follower that is far behind its entries in several messages.
    SmallBatches,
    /// The leader serves reads without appending them to its log (§6.4).
    ReadsWithoutLog,
    /// The leader answers some requests without contacting other servers. In contrast to
    /// [`Leases`](Self::Leases), this can be tried with any workload, but the requests need not be reads.
    LocalAnswers,
    /// The leader adds a new server as a learner, but never as a voter (§4.2.1).
    LearnersFirst,
}

impl Feature {
    /// Returns the feature that is required to exercise the named fault or check, if any.
    pub fn needed_by(name: &str) -> Option<Self> {
        match name {
            "change" | names::CONFIGURATION_SAFETY => Some(Self::MembershipChanges),
            "transfer" => Some(Self::LeadershipTransfers),
            names::PRE_VOTE_QUORUM => Some(Self::PreVotes),
            names::SNAPSHOT_DURABILITY => Some(Self::Snapshots),
            _ => None,
        }
    }
}

impl fmt::Display for Feature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Writes => "writes",
            Self::MembershipChanges => "membership changes",
            Self::LeadershipTransfers => "leadership transfers",
            Self::Campaigns => "campaigns on request",
            Self::PreVotes => "pre-votes",
            Self::Snapshots => "snapshots",
            Self::Leases => "leases",
            Self::CheckQuorum => "CheckQuorum",
            Self::LeaderStickiness => "leader stickiness",
            Self::PromptElections => "prompt elections",
            Self::SmallBatches => "a limit on the entries in one message",
            Self::ReadsWithoutLog => "reads that bypass the log",
            Self::LocalAnswers => "answers without a quorum",
            Self::LearnersFirst => "new servers that begin as learners",
        })
    }
}

/// Tells whether the implementations of a cluster have a feature. `None` if that is unknown.
pub(crate) type Design = Arc<dyn Fn(Feature) -> Option<bool> + Send + Sync>;
