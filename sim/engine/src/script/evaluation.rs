//! Evaluates conditions against a scene.

use super::{
    ClientName, Condition, Messages,
    scene::{Evaluation, Instead, MISSING, MISSING_IN_ASCII, Scene},
};
use crate::{
    checking::checks::ObservedServer, cluster::Status, environment::client::Status as Operation,
    language::language,
};

impl Condition {
    /// Whether the condition holds; if not, what is the case instead.
    pub(super) fn evaluate(&self, scene: &Scene<'_>) -> Evaluation {
        match self {
            Self::Leader(server) => scene.leads(*server),
            Self::NoLeader => scene.nobody_leads(),
            Self::Role(server, role) => scene.plays(*server, *role),
            Self::Campaigned(server) => scene.has_campaigned(*server),
            Self::BeganCampaign(server) => scene.has_begun_campaign(*server),
            Self::LostElection(server) => scene.has_lost_election(*server),
            Self::Term(server, term) => scene.is_in_term(*server, *term),
            Self::Vote(server, candidate) => scene.has_voted(*server, Some(*candidate)),
            Self::NoVote(server) => scene.has_voted(*server, None),
            Self::Voters(server, voters) => scene.has_members(*server, |of| &of.incoming, voters),
            Self::Outgoing(server, voters) => scene.has_members(*server, |of| &of.outgoing, voters),
            Self::Learners(server, learners) => scene.has_members(*server, |of| &of.learners, learners),
            Self::ToLearn(server, learners) => scene.has_members(*server, |of| &of.learners_next, learners),
            Self::Joint(server) => scene.has_configuration(*server, |of| of.is_joint()),
            Self::AutoLeave(server) => {
                scene.has_configuration(*server, |of| of.is_joint() && of.leaves_by_itself)
            }
            Self::Refuses(server, reason) => scene.has_refused(*server, reason),
            Self::Commit(server, index) => scene.has_committed(*server, |commit| commit == *index),
            Self::CommitAtLeast(server, index) => scene.has_committed(*server, |commit| *index <= commit),
            Self::Log(server, terms) => scene.has_log(*server, "", ObservedServer::written, terms),
            Self::DurableLog(server, terms) => {
                scene.has_log(*server, " on the disk", ObservedServer::durable, terms)
            }
            Self::LaterTerm(server, other) => scene.is_in_later_term(*server, *other),
            Self::HoldsLogOf(server, other) => scene.holds_log_of(*server, *other),
            Self::CommitsLogOf(server, other) => scene.commits_log_of(*server, *other),
            Self::Converged => scene.has_converged(),
            Self::UsualTraffic => scene.has_usual_traffic(),
            Self::Down(server) => scene.has_status(*server, |status| *status == Status::Down),
            Self::Halted(server) => {
                scene.has_status(*server, |status| matches!(status, Status::Halted { .. }))
            }
            Self::Answer(client, words) => scene.came_out(*client, |how| match how {
                Operation::Done(answer) => scene.cluster.recorder().answer(answer).is_ok_and(|answer| {
                    answer == *words || answer == words.replace(MISSING_IN_ASCII, MISSING)
                }),
                _ => false,
            }),
            Self::Waiting(client) => scene.came_out(*client, |how| *how == Operation::Open),
            Self::Unknown(client) => scene.came_out(*client, |how| *how == Operation::TimedOut),
            Self::Refused(client) => scene.came_out(*client, |how| matches!(how, Operation::Refused { .. })),
            Self::Follows(server, leader) => scene.follows(*server, *leader),
            Self::Applied(server, index) => scene.has_applied(*server, |applied| applied == *index),
            Self::AppliedAtLeast(server, index) => scene.has_applied(*server, |applied| *index <= applied),
            Self::Queued(messages) => scene.is_queued(messages),
            Self::Sent { kind, from, to, at_least, at_most } => {
                let messages = Messages { kind: kind.clone(), from: *from, to: *to, ..Messages::default() };
                let least = at_least.unwrap_or(u64::from(at_most.is_none()));
                scene.were_sent(&messages, least..=at_most.unwrap_or(u64::MAX))
            }
            Self::OutageAtMost(limit) => scene.has_outage_at_most(*limit),
            Self::Not(condition) => match condition.evaluate(scene) {
                Ok(()) => Err(Instead::Otherwise(condition.as_fact(scene)?)),
                Err(Instead::Otherwise(_)) => Ok(()),
                Err(unjudged) => Err(unjudged),
            },
        }
    }

    /// Like [`evaluate`](Self::evaluate), with details for a failure. The words of `evaluate` must not change,
    /// because `expect_rule` writes them into traces that users keep as snapshots.
    pub(super) fn explain(&self, scene: &Scene<'_>) -> Evaluation {
        self.evaluate(scene).map_err(|instead| match (instead, self.details(scene)) {
            (Instead::Otherwise(words), Some(details)) => Instead::Otherwise(format!("{words}; {details}")),
            (instead, _) => instead,
        })
    }

    fn details(&self, scene: &Scene<'_>) -> Option<String> {
        match *self {
            Self::Voters(server, _) => scene.about_members(server, "voters", |of| &of.incoming),
            Self::Outgoing(server, _) => scene.about_members(server, "outgoing voters", |of| &of.outgoing),
            Self::Learners(server, _) => scene.about_members(server, "learners", |of| &of.learners),
            Self::ToLearn(server, _) => {
                scene.about_members(server, "future learners", |of| &of.learners_next)
            }
            Self::Answer(client, _) | Self::Waiting(client) | Self::Unknown(client) => {
                scene.about_outcome(client)
            }
            _ => None,
        }
    }

    /// Says that this condition holds, for a scenario that has expected the opposite.
    fn as_fact(&self, scene: &Scene<'_>) -> Result<String, Instead> {
        let id = |server| scene.find(server).map(|position| scene.cluster.servers()[position].id);
        Ok(match *self {
            Self::Leader(server) => format!("{} is the leader", id(server)?),
            Self::NoLeader => "there is no leader".to_owned(),
            Self::Role(server, role) => format!("{} is a {}", id(server)?, role.role().name()),
            Self::LaterTerm(server, other) => {
                format!("{} is in a later term than {}", id(server)?, id(other)?)
            }
            Self::Campaigned(server) => format!("{} has campaigned", id(server)?),
            Self::BeganCampaign(server) => format!("{} began a campaign", id(server)?),
            Self::LostElection(server) => format!("{} lost an election", id(server)?),
            Self::Queued(_) => "such a message is queued".to_owned(),
            Self::Sent { at_least: None, at_most: None, .. } => "such a message was sent".to_owned(),
            Self::NoVote(server) => format!("{} has not voted", id(server)?),
            Self::Joint(server) => format!("{} is in a joint configuration", id(server)?),
            Self::HoldsLogOf(server, other) => format!("{} holds the log of {}", id(server)?, id(other)?),
            Self::Waiting(ClientName(number)) => format!("c{number} is still waiting for an answer"),
            _ => format!("`{}` is true", language().to_string(self).unwrap_or_else(|_| format!("{self:?}"))),
        })
    }
}
