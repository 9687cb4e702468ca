//! Diagnoses a cluster that fails to elect a leader, or fails to keep one.

use std::collections::{BTreeMap, BTreeSet};

use wavetank_engine::{
    checking::members::listed,
    cluster::{
        backdrop::HealthyServer,
        event::{Event, What},
    },
};
use wavetank_process::{
    MessageKind, Role,
    raft_core::{NodeId, Term},
};

use super::{
    Stall,
    period::{Period, asks_for_vote, states},
};

/// What happens this often is no accident of timing.
const REPEATED: usize = 2;

/// Candidates campaign together if they are less than an election timeout divided by this apart.
const PARTS_OF_TIMEOUT: u64 = 5;

pub(super) fn leaders_are_deposed(period: &Period<'_>) -> Option<Stall> {
    // How often each server has begun the later term. A leader that stays in its term has no such server.
    let mut causes = BTreeMap::<Option<NodeId>, usize>::new();
    for event in period.events() {
        if let What::State { server, before: Some(before), now, .. } = &event.what
            && before.role == Role::Leader
            && now.role != Role::Leader
            && period.healthy(*server).is_some()
        {
            let cause = first_in_term(period.trace, now.term).filter(|_| before.term < now.term);
            *causes.entry(cause).or_default() += 1;
        }
    }
    let (cause, times) = causes.into_iter().max_by_key(|(_, times)| *times)?;
    if times < REPEATED {
        return None;
    }
    let Some(cause) = cause else {
        let seen = format!("a leader steps down {times} times without seeing a higher term");
        let rule = "a leader stays in office as long as a majority responds to it (dissertation, §6.2)";
        return Some(Stall::during(period, &seen, rule));
    };
    let seen = format!("a leader is deposed {times} times because {cause} starts a new term");
    let latest = period.end.healthy.iter().max_by_key(|server| server.state.commit)?;
    let ignores = "a server that is in contact with its leader does not grant votes or pre-votes, and keeps \
                   its term (dissertation, §4.2.3, §9.6)";
    let (more, rule) = if !latest.members.votes(cause) {
        (format!(". {cause} is not a voter"), ignores)
    } else if period.healthy(cause).is_none() {
        (format!(". {cause} is affected by a fault"), ignores)
    } else {
        let rule = "a leader sends heartbeats before its followers time out, and each heartbeat resets their \
                    election timers (paper, §5.2)";
        (String::new(), rule)
    };
    Some(Stall::during(period, &(seen + &more), rule))
}

pub(super) fn majority_is_not_enough(period: &Period<'_>, candidate: &HealthyServer) -> Option<Stall> {
    let id = candidate.id;
    campaigns(period, id).into_iter().find_map(|(term, _)| {
        let mut votes = BTreeSet::from([id]);
        let mut is_candidate = false;
        for event in period.events().iter().filter(|event| period.is_old(event)) {
            match &event.what {
                What::State { server, now, .. } if *server == id => {
                    is_candidate = (now.role, now.term) == (Role::Candidate, term);
                }
                What::Message(reply) if is_candidate && reply.to == id.into() => {
                    let is_reply =
                        reply.known_kind() == MessageKind::RequestVoteReply && reply.term == Some(term);
                    let has_voted = |voter: &NodeId| is_reply && vote(period, *voter, term) == Some(id);
                    votes.extend(reply.from.server().filter(has_voted));
                }
                _ => (),
            }
        }
        candidate.members.is_quorum(|voter| votes.contains(&voter)).then(|| Stall {
            seen: format!(
                "{id} does not become leader in {term}, although it has votes from {}, a majority of {}",
                listed(&votes),
                candidate.members
            ),
            rule: "a candidate becomes leader as soon as it has a majority of the votes, including its own \
                   (paper, §5.2)",
        })
    })
}

pub(super) fn voter_is_not_asked(period: &Period<'_>, candidate: &HealthyServer) -> Option<Stall> {
    let id = candidate.id;
    let has_pre_voted = |voter: &&HealthyServer| REPEATED <= requests(period, id, voter.id);
    let voters = voters(period, candidate);
    if campaigns(period, id).is_empty() && !voters.iter().any(has_pre_voted) {
        return None;
    }
    let is_unasked = |voter: NodeId| period.sent(id, voter).iter().all(|sent| sent.known_kind().is_reply());
    let voter = voters.iter().map(|voter| voter.id).find(|voter| is_unasked(*voter))?;
    let seen = format!("{id} campaigns, but never requests a vote from voter {voter}");
    Some(Stall::during(
        period,
        &seen,
        "a candidate requests votes from all voters in its configuration (paper, §5.2, §6)",
    ))
}

pub(super) fn votes_are_split(period: &Period<'_>, candidate: &HealthyServer) -> Option<Stall> {
    let own = campaigns(period, candidate.id);
    let rival = voters(period, candidate).into_iter().find(|rival| {
        let theirs = campaigns(period, rival.id);
        let is_shared = |(term, event): &&(Term, &Event)| {
            let is_near = |other: &Event| {
                event.time.0.abs_diff(other.time.0) < (period.timeout / PARTS_OF_TIMEOUT).as_nanos()
            };
            theirs.iter().any(|(their_term, other)| their_term == term && is_near(other))
        };
        // The rival's first or last campaign may be just outside the period.
        let shared = own.iter().filter(is_shared).count();
        REPEATED < shared && own.len() <= shared + 1
    })?;
    let seen = format!(
        "{} and {} repeatedly start elections at the same time, and each votes for itself",
        candidate.id, rival.id
    );
    let rule = "a server picks a new random timeout for each election (paper, §5.2)";
    Some(Stall::during(period, &seen, rule))
}

pub(super) fn term_is_behind(period: &Period<'_>, candidate: &HealthyServer) -> Option<Stall> {
    let id = candidate.id;
    free_voters(period, candidate).find_map(|voter| {
        let own_term = period.first_state(voter.id).term;
        let asked = period.arrived(id, voter.id).into_iter().filter(|message| asks_for_vote(message));
        let terms = asked.map(|request| request.term).collect::<Option<Vec<_>>>()?;
        let latest = *terms.iter().max().filter(|latest| REPEATED <= terms.len() && **latest < own_term)?;
        let reaction = if period.answers(voter.id, id) {
            format!("{id} does not adopt that term from its replies")
        } else {
            format!("{} never replies", voter.id)
        };
        let seen = format!(
            "the term of {id} is behind: it requests votes for at most {latest}, but {} is in {own_term}, and \
             {reaction}",
            voter.id
        );
        let rule = "a server rejects a request from an earlier term with its own term, and the candidate adopts \
                    that term (paper, Figure 2)";
        Some(Stall::during(period, &seen, rule))
    })
}

pub(super) fn voter_is_silent(period: &Period<'_>, candidate: &HealthyServer) -> Option<Stall> {
    let id = candidate.id;
    let voter = free_voters(period, candidate)
        .find(|voter| REPEATED <= requests(period, id, voter.id) && !period.answers(voter.id, id))?;
    let request = period.arrived(id, voter.id).into_iter().rfind(|message| asks_for_vote(message))?.message;
    let seen = format!(
        "{} never replies to {request} from {id}, although it has no active leader and its log is not ahead",
        voter.id
    );
    let rule = "a server with no active leader replies to every candidate, regardless of its own role \
                (paper, Figure 2)";
    Some(of_voter(period, candidate, voter, &seen, rule))
}

pub(super) fn voter_refuses(period: &Period<'_>, candidate: &HealthyServer) -> Option<Stall> {
    let id = candidate.id;
    free_voters(period, candidate).find_map(|voter| {
        let mut own_term = period.first_state(voter.id).term;
        let mut asked = BTreeSet::new();
        for event in period.events().iter().filter(|event| period.is_old(event)) {
            match &event.what {
                What::State { server, now, .. } if *server == voter.id => own_term = now.term,
                What::Message(request)
                    if (request.from, request.to) == (id.into(), voter.id.into())
                        && request.known_kind() == MessageKind::RequestVote =>
                {
                    asked.extend(request.term.filter(|term| own_term <= *term));
                }
                _ => (),
            }
        }
        // The terms in which it has voted for none of their candidates.
        asked.retain(|term| {
            !vote(period, voter.id, *term).is_some_and(|chosen| stands(period, chosen, *term))
        });
        let term = *asked.last().filter(|_| REPEATED <= asked.len())?;
        let refuses = format!("{} does not vote for {id} in {} separate terms", voter.id, asked.len());
        if let Some(old) = vote(period, voter.id, term) {
            let seen =
                format!("{refuses}. In {term} it reports a vote for {old}, which did not campaign in {term}");
            let rule = "a server clears its vote when it enters a new term (paper, Figure 2)";
            return Some(Stall::during(period, &seen, rule));
        }
        let seen = format!(
            "{refuses}, although it has not voted in those terms and has no active leader. Its log ends at \
             {}, and {id}'s log ends at {}",
            voter.state.last, candidate.state.last
        );
        let rule = "a candidate reports its last entry, and a server that has not voted yet votes for it if \
                    that entry has a higher term than the server's last entry, or the same term and an equal \
                    or higher index (paper, §5.4.1)";
        Some(of_voter(period, candidate, voter, &seen, rule))
    })
}

pub(super) fn no_campaign(period: &Period<'_>, server: &HealthyServer) -> Option<Stall> {
    let HealthyServer { id, state, members, durable, .. } = server;
    let others = || period.end.healthy.iter().map(|other| other.id);
    // A vote restarts the timer, also one for the server itself.
    let first = period.first_state(*id);
    let votes = states(period.events(), *id)
        .any(|now| now.vote.is_some() && (now.term, now.vote) != (first.term, first.vote));
    if period.may_ask_for_votes(*id) || votes || state.role == Role::Leader || period.hears_leader(*id) {
        return None;
    }
    let seen = format!("{id} has no active leader in its term and grants no votes, but does not campaign");
    let disturbance = others().find_map(|other| {
        period.arrived(other, *id).into_iter().rfind(|message| !message.known_kind().is_reply())
    });
    let (more, rule) = if !members.votes(*id) {
        // Only a server with an uncommitted change may be needed although it is no voter.
        let (change, _) = durable.as_ref()?.changes.range(state.commit.next()..).next_back()?;
        let is_needed = period.peers(server).iter().any(|peer| {
            peer.members.votes(*id)
                && peer.state.last < state.last
                && !peer.members.is_quorum(|other| other != *id)
        });
        let rule = "a server campaigns until it knows that its removal is committed (dissertation, §4.2.2)";
        (
            is_needed.then(|| {
                format!(". It is not a voter, but the membership change at {change} is uncommitted")
            })?,
            rule,
        )
    } else if state.role != Role::Follower {
        let rule = "a candidate starts a new election when its current one times out (paper, §5.2)";
        (format!(" again. It remains a {} in {}", state.role.name(), state.term), rule)
    } else if let Some(message) = disturbance {
        let rule = "a follower campaigns when its election timer fires. The timer is reset only by hearing \
                    from the current leader or by granting a vote (paper, Figure 2)";
        (format!(". It receives {} from {}", message.message, message.from), rule)
    } else {
        (String::new(), "a follower campaigns if no leader contacts it for an election timeout (paper, §5.2)")
    };
    Some(Stall::during(period, &(seen + &more), rule))
}

pub(super) fn pre_votes_lead_nowhere(period: &Period<'_>, candidate: &HealthyServer) -> Option<Stall> {
    let id = candidate.id;
    let is_asked = |voter: &NodeId| REPEATED <= requests(period, id, *voter);
    let asked = free_voters(period, candidate).map(|voter| voter.id).filter(is_asked).collect::<Vec<_>>();
    let has_majority = period.has_majority(candidate, |voter| asked.contains(&voter.id));
    let stands = states(period.events(), id).any(|now| now.role == Role::Candidate);
    if asked.is_empty() || !has_majority || stands || candidate.state.role == Role::Candidate {
        return None;
    }
    let seen = format!(
        "{id} requests pre-votes from {} but never becomes a candidate, although none of them has an active \
         leader or a more up-to-date log",
        listed(&asked)
    );
    let rule = "a voter in that state either grants the pre-vote or replies with its higher term, and a \
                majority of pre-votes starts an election (dissertation, §9.6)";
    Some(Stall::during(period, &seen, rule))
}

/// A finding about a voter. If its configuration differs from the candidate's, the rule for that comes first.
fn of_voter(
    period: &Period<'_>,
    candidate: &HealthyServer,
    voter: &HealthyServer,
    seen: &str,
    rule: &'static str,
) -> Stall {
    let Some(stranger) = [candidate.id, voter.id].into_iter().find(|id| !voter.members.votes(*id)) else {
        return Stall::during(period, seen, rule);
    };
    let seen = format!("{seen}. In {}'s configuration, {stranger} is not a voter", voter.id);
    let rule = "a server replies to a candidate regardless of its own configuration (dissertation, §4.1)";
    Stall::during(period, &seen, rule)
}

/// The healthy voters that a candidate can reach.
fn voters<'t>(period: &Period<'t>, candidate: &HealthyServer) -> Vec<&'t HealthyServer> {
    period.peers(candidate).into_iter().filter(|peer| candidate.members.votes(peer.id)).collect()
}

/// Those of them that have no leader to protect, and no later log.
fn free_voters<'t>(
    period: &Period<'t>,
    candidate: &HealthyServer,
) -> impl Iterator<Item = &'t HealthyServer> {
    voters(period, candidate).into_iter().filter(|voter| {
        let has_leader = voter.state.role == Role::Leader || period.hears_leader(voter.id);
        !has_leader && voter.state.last <= candidate.state.last
    })
}

/// How many requests for a vote or a pre-vote have reached a voter.
fn requests(period: &Period<'_>, candidate: NodeId, voter: NodeId) -> usize {
    period.arrived(candidate, voter).into_iter().filter(|message| asks_for_vote(message)).count()
}

/// The elections that a server has begun, and that have had time to end.
fn campaigns<'t>(period: &Period<'t>, id: NodeId) -> Vec<(Term, &'t Event)> {
    let campaign = |event: &'t Event| match &event.what {
        What::State { server, before: Some(before), now, .. } if *server == id => {
            (now.role == Role::Candidate && before.term < now.term).then_some((now.term, event))
        }
        _ => None,
    };
    period.events().iter().filter(|event| period.is_old(event)).filter_map(campaign).collect()
}

/// The last vote that a server has shown in a term.
fn vote(period: &Period<'_>, voter: NodeId, term: Term) -> Option<NodeId> {
    let latest = states(period.trace, voter).rev().take_while(|now| term <= now.term);
    latest.filter(|now| now.term == term).find_map(|now| now.vote)
}

/// Whether a server was a candidate in this term.
fn stands(period: &Period<'_>, server: NodeId, term: Term) -> bool {
    states(period.trace, server).rev().any(|now| (now.role, now.term) == (Role::Candidate, term))
}

fn first_in_term(trace: &[Event], term: Term) -> Option<NodeId> {
    trace.iter().find_map(|event| match &event.what {
        What::State { server, now, .. } if now.term == term => Some(*server),
        _ => None,
    })
}
