//! Evaluates conditions against a scene.

use super::{
    ClientName, Condition, Messages,
    scene::{Evaluation, Instead, MISSING, MISSING_IN_ASCII, Scene},
};
use wavetank_engine::{
    checking::checks::ObservedServer, cluster::Status, environment::client::Status as Operation,
    language::language,
};

/// Whether the condition holds; if not, what is the case instead.
pub(super) fn evaluate(condition: &Condition, scene: &Scene<'_>) -> Evaluation {
    match condition {
        Condition::Leader(server) => scene.leads(*server),
        Condition::NoLeader => scene.nobody_leads(),
        Condition::Role(server, role) => scene.plays(*server, *role),
        Condition::Campaigned(server) => scene.has_campaigned(*server),
        Condition::BeganCampaign(server) => scene.has_begun_campaign(*server),
        Condition::LostElection(server) => scene.has_lost_election(*server),
        Condition::Term(server, term) => scene.is_in_term(*server, *term),
        Condition::Vote(server, candidate) => scene.has_voted(*server, Some(*candidate)),
        Condition::NoVote(server) => scene.has_voted(*server, None),
        Condition::Voters(server, voters) => scene.has_members(*server, |of| &of.incoming, voters),
        Condition::Outgoing(server, voters) => scene.has_members(*server, |of| &of.outgoing, voters),
        Condition::Learners(server, learners) => scene.has_members(*server, |of| &of.learners, learners),
        Condition::ToLearn(server, learners) => scene.has_members(*server, |of| &of.learners_next, learners),
        Condition::Joint(server) => scene.has_configuration(*server, |of| of.is_joint()),
        Condition::AutoLeave(server) => {
            scene.has_configuration(*server, |of| of.is_joint() && of.leaves_by_itself)
        }
        Condition::Refuses(server, reason) => scene.has_refused(*server, reason),
        Condition::Commit(server, index) => scene.has_committed(*server, |commit| commit == *index),
        Condition::CommitAtLeast(server, index) => scene.has_committed(*server, |commit| *index <= commit),
        Condition::Log(server, terms) => scene.has_log(*server, "", ObservedServer::written, terms),
        Condition::DurableLog(server, terms) => {
            scene.has_log(*server, " on the disk", ObservedServer::durable, terms)
        }
        Condition::LaterTerm(server, other) => scene.is_in_later_term(*server, *other),
        Condition::HoldsLogOf(server, other) => scene.holds_log_of(*server, *other),
        Condition::CommitsLogOf(server, other) => scene.commits_log_of(*server, *other),
        Condition::KeepsUpWith(server, other) => scene.keeps_up_with(*server, *other),
        Condition::LoadEnded => scene.has_load_ended(),
        Condition::Converged => scene.has_converged(),
        Condition::UsualTraffic => scene.has_usual_traffic(),
        Condition::Down(server) => scene.has_status(*server, |status| *status == Status::Down),
        Condition::Halted(server) => {
            scene.has_status(*server, |status| matches!(status, Status::Halted { .. }))
        }
        Condition::Answer(client, words) => {
            scene.came_out(*client, |how| match how {
                Operation::Done(answer) => scene.cluster.recorder().answer(answer).is_ok_and(|answer| {
                    answer == *words || answer == words.replace(MISSING_IN_ASCII, MISSING)
                }),
                _ => false,
            })
        }
        Condition::Waiting(client) => scene.came_out(*client, |how| *how == Operation::Open),
        Condition::Unknown(client) => scene.came_out(*client, |how| *how == Operation::TimedOut),
        Condition::Refused(client) => scene.came_out(*client, |how| matches!(how, Operation::Refused { .. })),
        Condition::Follows(server, leader) => scene.follows(*server, *leader),
        Condition::Applied(server, index) => scene.has_applied(*server, |applied| applied == *index),
        Condition::AppliedAtLeast(server, index) => scene.has_applied(*server, |applied| *index <= applied),
        Condition::Queued(messages) => scene.is_queued(messages),
        Condition::Sent { kind, from, to, at_least, at_most } => {
            let messages = Messages { kind: kind.clone(), from: *from, to: *to, ..Messages::default() };
            let least = at_least.unwrap_or(u64::from(at_most.is_none()));
            scene.were_sent(&messages, least..=at_most.unwrap_or(u64::MAX))
        }
        Condition::OutageAtMost(limit) => scene.has_outage_at_most(*limit),
        Condition::Not(condition) => match evaluate(condition, scene) {
            Ok(()) => Err(Instead::Otherwise(as_fact(condition, scene)?)),
            Err(Instead::Otherwise(_)) => Ok(()),
            Err(unjudged) => Err(unjudged),
        },
    }
}

/// Like [`evaluate`](Condition::evaluate), with details for a failure. The words of `evaluate` must not change,
/// because `expect_rule` writes them into traces that users keep as snapshots.
pub(super) fn explain(condition: &Condition, scene: &Scene<'_>) -> Evaluation {
    evaluate(condition, scene).map_err(|instead| match (instead, details(condition, scene)) {
        (Instead::Otherwise(words), Some(details)) => Instead::Otherwise(format!("{words}; {details}")),
        (instead, _) => instead,
    })
}

fn details(condition: &Condition, scene: &Scene<'_>) -> Option<String> {
    match *condition {
        Condition::Voters(server, _) => scene.about_members(server, "voters", |of| &of.incoming),
        Condition::Outgoing(server, _) => scene.about_members(server, "outgoing voters", |of| &of.outgoing),
        Condition::Learners(server, _) => scene.about_members(server, "learners", |of| &of.learners),
        Condition::ToLearn(server, _) => {
            scene.about_members(server, "future learners", |of| &of.learners_next)
        }
        Condition::Answer(client, _) | Condition::Waiting(client) | Condition::Unknown(client) => {
            scene.about_outcome(client)
        }
        _ => None,
    }
}

/// Says that this condition holds, for a scenario that has expected the opposite.
fn as_fact(condition: &Condition, scene: &Scene<'_>) -> Result<String, Instead> {
    let id = |server| scene.find(server).map(|position| scene.cluster.servers()[position].id);
    Ok(match *condition {
        Condition::Leader(server) => format!("{} is the leader", id(server)?),
        Condition::NoLeader => "there is no leader".to_owned(),
        Condition::Role(server, role) => format!("{} is a {}", id(server)?, role.role().name()),
        Condition::LaterTerm(server, other) => {
            format!("{} is in a later term than {}", id(server)?, id(other)?)
        }
        Condition::Campaigned(server) => format!("{} has campaigned", id(server)?),
        Condition::BeganCampaign(server) => format!("{} began a campaign", id(server)?),
        Condition::LostElection(server) => format!("{} lost an election", id(server)?),
        Condition::Queued(_) => "such a message is queued".to_owned(),
        Condition::Sent { at_least: None, at_most: None, .. } => "such a message was sent".to_owned(),
        Condition::NoVote(server) => format!("{} has not voted", id(server)?),
        Condition::Joint(server) => format!("{} is in a joint configuration", id(server)?),
        Condition::HoldsLogOf(server, other) => format!("{} holds the log of {}", id(server)?, id(other)?),
        Condition::Waiting(ClientName(number)) => format!("c{number} is still waiting for an answer"),
        _ => format!(
            "`{}` is true",
            language().to_string(condition).unwrap_or_else(|_| format!("{condition:?}"))
        ),
    })
}
