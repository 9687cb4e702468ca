//! Explains why a server was not elected.

use std::fmt;

use wavetank_process::{Observation, Role, raft_core::NodeId};

use wavetank_engine::{
    checking::members::listed,
    cluster::{Cluster, Status, position},
};

/// The reason why a server was not elected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Defeat {
    /// It is down, paused or halted.
    NotRunning,
    /// It is not a voter in its own configuration.
    NotVoter,
    /// It leads an earlier term, and has not stepped down.
    StillLeads,
    /// Neither a request nor its timer has made it campaign.
    NoCampaign,
    /// The servers that could vote for it are not a quorum. Each string says why another voter could not.
    NoQuorum(Vec<String>),
    /// These voters could have made it win.
    Refused(Vec<NodeId>),
    /// It needs the vote of this server, which believes that it leads.
    RefusedByLeader(NodeId),
    /// A quorum has voted for it.
    VotesIgnored,
}

impl Defeat {
    pub(super) fn without_campaign(candidate: NodeId, cluster: &Cluster) -> Self {
        match running(candidate, cluster) {
            None => Self::NotRunning,
            Some(shown) if shown.role == Role::Leader => Self::StillLeads,
            Some(_) if cluster.servers()[position(candidate)].members().votes(candidate) => Self::NoCampaign,
            Some(_) => Self::NotVoter,
        }
    }

    /// `hearers` are the servers that got its requests.
    pub(super) fn after_campaign(candidate: NodeId, hearers: &[NodeId], cluster: &Cluster) -> Self {
        let Some(own) = running(candidate, cluster).filter(|own| own.role != Role::Leader) else {
            return Self::without_campaign(candidate, cluster);
        };
        let is_cut = |from: NodeId, to: NodeId| cluster.network().is_cut(from.into(), to.into());
        let obstacle = |voter| match running(voter, cluster) {
            _ if voter == candidate => None,
            None => Some("is not running"),
            Some(_) if !hearers.contains(&voter) => Some("is not listed in `by`"),
            Some(_) if is_cut(candidate, voter) || is_cut(voter, candidate) => Some("is cut off from it"),
            Some(shown) if own.last < shown.last => Some("has a more up-to-date log"),
            Some(_) => None,
        };
        let members = cluster.servers()[position(candidate)].members();
        let voters = cluster.ids().filter(|id| members.votes(*id));
        let able = Vec::from_iter(cluster.ids().filter(|id| members.votes(*id) && obstacle(*id).is_none()));
        if !members.is_quorum(|id| able.contains(&id)) {
            return Self::NoQuorum(voters.filter_map(|id| Some(format!("{id} {}", obstacle(id)?))).collect());
        }
        let has_voted = |id| {
            // Before a pre-vote has succeeded, a vote in this term is one of an earlier election.
            let is_vote = |shown: Observation| shown.term == own.term && shown.vote == Some(candidate);
            id == candidate || own.role == Role::Candidate && cluster.shown(id).is_some_and(is_vote)
        };
        if members.is_quorum(|id| able.contains(&id) && has_voted(id)) {
            return Self::VotesIgnored;
        }
        if let Some(leader) = able.iter().find(|id| cluster.believes_to_lead(**id))
            && !members.is_quorum(|id| able.contains(&id) && id != *leader)
        {
            return Self::RefusedByLeader(*leader);
        }
        Self::Refused(able.into_iter().filter(|id| !has_voted(*id)).collect())
    }

    /// Returns `true` if every correct Raft loses this election. Otherwise the cause may be a design that
    /// wavetank cannot steer.
    pub fn is_inevitable(&self) -> bool {
        matches!(self, Self::NotRunning | Self::NotVoter | Self::NoQuorum(_))
    }
}

fn running(server: NodeId, cluster: &Cluster) -> Option<Observation> {
    cluster.shown(server).filter(|_| matches!(cluster.server(server).status(), Status::Up))
}

impl fmt::Display for Defeat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotRunning => write!(f, "it is not running"),
            Self::NotVoter => write!(f, "it is not a voter"),
            Self::StillLeads => write!(f, "it still leads an earlier term, and no voter made it step down"),
            Self::NoCampaign => write!(f, "it did not campaign, although its election timeout passed"),
            Self::NoQuorum(obstacles) => write!(f, "it has no quorum, since {}", obstacles.join(", and ")),
            Self::Refused(voters) => {
                write!(f, "{} did not vote for it, although its log is up to date", listed(voters))
            }
            Self::RefusedByLeader(leader) => {
                write!(f, "it needs the vote of {leader}, which remains a leader")
            }
            Self::VotesIgnored => write!(f, "a quorum voted for it, but it did not become the leader"),
        }
    }
}
