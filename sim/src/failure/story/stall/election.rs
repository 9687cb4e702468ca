//! Diagnoses a cluster that fails to elect a leader, or fails to keep one.

use std::collections::{BTreeMap, BTreeSet};

use wavetank_engine::{
    checking::members::listed,
    cluster::{
        action::{Action, Effect},
        backdrop::HealthyServer,
        event::{Event, Message, What},
    },
};
use wavetank_process::{
    Control, MessageKind, Role,
    raft_core::{NodeId, Term},
};

use super::{
    Stall,
    diagnoses::{self as stuck, Diagnosis},
    period::{Period, arrival, asks_for_vote, states},
};

/// What happens this often is no accident of timing.
const REPEATED: usize = 2;

/// Candidates campaign together if they are less than an election timeout divided by this apart.
const PARTS_OF_TIMEOUT: u64 = 5;

pub(super) fn leaders_are_deposed(period: &Period<'_>) -> Option<Stall> {
    // The deposed leaders, by the server that has begun the later term. A leader that stays in its term has none.
    let mut causes = BTreeMap::<Option<NodeId>, Vec<(NodeId, Term, usize)>>::new();
    for (place, event) in period.numbered() {
        if let What::State { server, before: Some(before), now, .. } = &event.what
            && before.role == Role::Leader
            && now.role != Role::Leader
            && period.healthy(*server).is_some()
            && !follows_request(period, place)
        {
            let cause = first_in_term(period.trace, now.term).filter(|_| before.term < now.term);
            causes.entry(cause.map(|(_, server)| server)).or_default().push((*server, now.term, place));
        }
    }
    let (cause, deposed) = causes.into_iter().max_by_key(|(_, deposed)| deposed.len())?;
    let times = deposed.len();
    let (leader, term, end) = *deposed.last().filter(|_| REPEATED <= times)?;
    let Some(cause) = cause else {
        let seen = format!("a leader steps down {times} times without seeing a higher term, last {leader}");
        return Some(leader_resigns(period, period.healthy(leader)?, end, seen)?.during(period));
    };
    if cause == leader {
        let seen = format!("a leader starts a new term by itself {times} times, last {leader}");
        return Some(Stall::new(stuck::LEADER_RESIGNS, leader, seen).during(period));
    }
    let seen = format!("a leader is deposed {times} times because {cause} starts a new term");
    let latest = period.end.healthy.iter().max_by_key(|server| server.state.commit)?;
    let (campaign, _) = first_in_term(period.trace, term)?;
    let heartbeat = last_heartbeat(period, campaign, leader, cause);
    let by_outsider = |what| Stall::new(stuck::OUTSIDER_DEPOSES, leader, format!("{seen}. {cause} {what}"));
    let stall = if !latest.members.votes(cause) {
        by_outsider("is not a voter")
    } else if period.healthy(cause).is_none() {
        by_outsider("is affected by a fault").unless(format_args!("{cause} skips its pre-vote"))
    } else if heartbeat.is_some() {
        let seen = format!("{seen}, although it has heard from leader {leader} within an election timeout");
        Stall::new(stuck::HEARTBEATS_IGNORED, cause, seen)
    } else if has_lost_messages(period, campaign, [leader, cause]) {
        // The leader may have sent its heartbeats, and the other server may have had to campaign.
        return None;
    } else {
        let seen = format!("{seen}, after an election timeout without a message from leader {leader}");
        Stall::new(stuck::HEARTBEATS_MISSING, leader, seen)
    };
    let evidence = heartbeat.into_iter().chain([campaign]).collect();
    Some(Stall { servers: vec![leader, cause], evidence, ..stall.during(period) })
}

/// Whether an operator or a leader has asked for a change of leader shortly before the event at `end`.
fn follows_request(period: &Period<'_>, end: usize) -> bool {
    period.before(end, period.timeout).any(|(_, event)| match &event.what {
        What::Done { action: Action::Order { control, .. }, effect: Effect::Done } => {
            matches!(control, Control::Campaign | Control::Transfer(_))
        }
        What::Message(message) => message.known_kind() == MessageKind::TimeoutNow,
        _ => false,
    })
}

/// A leader has stepped down within its term, at the position `end`. It has to if no majority responds.
fn leader_resigns(period: &Period<'_>, leader: &HealthyServer, end: usize, seen: String) -> Option<Stall> {
    let id = leader.id;
    let is_heard = |peer: &HealthyServer| {
        let mut arrived = period.before(end, period.timeout).filter_map(|(_, event)| arrival(event));
        arrived.any(|message| (message.from, message.to) == (peer.id.into(), id.into()))
    };
    if period.has_majority(leader, is_heard) {
        return Some(Stall::new(stuck::LEADER_RESIGNS, id, seen));
    }
    let is_silent = |peer: &&HealthyServer| !is_heard(peer) && !has_lost_messages(period, end, [id, peer.id]);
    let silent = voters(period, leader).into_iter().find(is_silent)?.id;
    let stall = match last_heartbeat(period, end, id, silent) {
        Some(_) => {
            Stall::new(stuck::LEADER_IGNORED, silent, format!("{seen}. {silent} does not reply to it"))
        }
        None => Stall::new(stuck::HEARTBEATS_MISSING, id, format!("{seen}. It sends nothing to {silent}")),
    };
    Some(stall.between(period, id, silent))
}

/// Whether a possible heartbeat, or its reply, was lost between two servers in the election timeout before the event
/// at `end`.
fn has_lost_messages(period: &Period<'_>, end: usize, servers: [NodeId; 2]) -> bool {
    let is_of_election = |message: &Message| {
        let kind = message.known_kind();
        asks_for_vote(message)
            || matches!(kind, MessageKind::RequestVoteReply | MessageKind::RequestPreVoteReply)
    };
    period.before(end, period.timeout).any(|(_, event)| match &event.what {
        What::Lost { message, .. } if !is_of_election(message) => {
            servers.iter().all(|id| [message.from, message.to].contains(&(*id).into()))
        }
        _ => false,
    })
}

/// The position of the last message from a leader in the election timeout before the event at `end`.
fn last_heartbeat(period: &Period<'_>, end: usize, leader: NodeId, follower: NodeId) -> Option<usize> {
    let is_heartbeat = |message: &Message| {
        let may_lead = !message.known_kind().is_reply() && !asks_for_vote(message);
        may_lead && (message.from, message.to) == (leader.into(), follower.into())
    };
    let mut recent = period.before(end, period.timeout);
    recent.find(|(_, event)| arrival(event).is_some_and(is_heartbeat)).map(|(place, _)| place)
}

pub(super) fn majority_is_not_enough(period: &Period<'_>, candidate: &HealthyServer) -> Option<Stall> {
    let id = candidate.id;
    campaigns(period, id).into_iter().find_map(|(term, _)| {
        let mut votes = BTreeSet::from([id]);
        let mut is_candidate = false;
        let mut evidence = Vec::new();
        for (place, event) in period.numbered().filter(|(_, event)| period.is_old(event)) {
            match &event.what {
                What::State { server, now, .. } if *server == id => {
                    is_candidate = (now.role, now.term) == (Role::Candidate, term);
                }
                What::Message(reply) if is_candidate && reply.to == id.into() => {
                    let is_reply =
                        reply.known_kind() == MessageKind::RequestVoteReply && reply.term == Some(term);
                    let has_voted = |voter: &NodeId| is_reply && vote(period, *voter, term) == Some(id);
                    if reply.from.server().filter(has_voted).is_some_and(|voter| votes.insert(voter)) {
                        evidence.push(place);
                    }
                }
                _ => (),
            }
        }
        candidate.members.is_quorum(|voter| votes.contains(&voter)).then(|| {
            let seen = format!(
                "{id} does not become leader in {term}, although it has votes from {}, a majority of {}",
                listed(&votes),
                candidate.members
            );
            Stall { evidence, ..Stall::new(stuck::VOTES_NOT_COUNTED, id, seen) }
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
    Some(Stall::new(stuck::VOTER_NOT_ASKED, id, seen).during(period).between(period, id, voter))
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
    let stall = Stall::new(stuck::VOTES_SPLIT, candidate.id, seen).during(period);
    let culprit = format!("{} and {}", candidate.id, rival.id);
    Some(Stall { culprit, ..stall.between(period, candidate.id, rival.id) })
}

pub(super) fn term_is_behind(period: &Period<'_>, candidate: &HealthyServer) -> Option<Stall> {
    let id = candidate.id;
    free_voters(period, candidate).find_map(|voter| {
        let StaleRequests { latest, voters_term, is_told } = StaleRequests::find(period, id, voter.id)?;
        let first_term = period.first_state(voter.id).term;
        let (diagnosis, culprit, reaction) =
            if latest < first_term && period.learns_term(id, voter.id, first_term) {
                (stuck::TERM_NOT_ADOPTED, id, format!("{id} does not adopt that term from its messages"))
            } else if is_told {
                // The candidate may adopt each term, while the voter moves on to the next.
                return None;
            } else {
                (stuck::TERM_NOT_REPORTED, voter.id, format!("{} never replies with that term", voter.id))
            };
        let seen = format!(
            "the term of {id} is behind: it requests votes for at most {latest}, but {} is in {voters_term}, and \
             {reaction}",
            voter.id
        );
        Some(Stall::new(diagnosis, culprit, seen).during(period).between(period, id, voter.id))
    })
}

/// Repeated requests for a vote or a pre-vote, each of which has found its voter in a later term.
struct StaleRequests {
    /// The highest term of a request.
    latest: Term,
    /// The voter's term when the last one arrives. It rises if the voter campaigns too.
    voters_term: Term,
    /// Whether the candidate then gets an answer from the voter with a higher term than it has asked for.
    is_told: bool,
}

impl StaleRequests {
    fn find(period: &Period<'_>, candidate: NodeId, voter: NodeId) -> Option<Self> {
        let mut voters_term = period.first_state(voter).term;
        let mut found = None::<Self>;
        for event in period.events() {
            let is_on = |message: &Message, from: NodeId, to: NodeId| {
                (message.from, message.to) == (from.into(), to.into())
            };
            match &event.what {
                What::State { server, now, .. } if *server == voter => voters_term = now.term,
                What::Message(request) if is_on(request, candidate, voter) && asks_for_vote(request) => {
                    let term = request.term.filter(|term| *term < voters_term)?;
                    let stale = found.get_or_insert(Self { latest: term, voters_term, is_told: false });
                    stale.latest = stale.latest.max(term);
                    stale.voters_term = voters_term;
                }
                What::Message(reply) if is_on(reply, voter, candidate) && !asks_for_vote(reply) => {
                    if let Some(stale) = &mut found {
                        stale.is_told |= Some(stale.latest) < reply.term;
                    }
                }
                _ => (),
            }
        }
        found.filter(|_| REPEATED <= requests(period, candidate, voter))
    }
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
    Some(of_voter(period, candidate, voter, seen, stuck::VOTER_SILENT))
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
            let stall = Stall::new(stuck::VOTE_NOT_CLEARED, voter.id, seen);
            return Some(stall.during(period).between(period, id, voter.id));
        }
        let seen = format!(
            "{refuses}, although it has not voted in those terms and has no active leader. Its log ends at \
             {}, and {id}'s log ends at {}",
            voter.state.last, candidate.state.last
        );
        Some(of_voter(period, candidate, voter, seen, stuck::VOTE_REFUSED))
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
    let stall = |diagnosis, more: &str| Stall::new(diagnosis, *id, format!("{seen}{more}")).during(period);
    if !members.votes(*id) {
        let dependant = period.peers(server).into_iter().find(|peer| {
            peer.members.votes(*id)
                && peer.state.last < state.last
                && !peer.members.is_quorum(|other| other != *id)
        })?;
        if let Some((change, _)) = durable.as_ref()?.changes.range(state.commit.next()..).next_back() {
            let more = format!(". It is not a voter, but the membership change at {change} is uncommitted");
            return Some(stall(stuck::REMOVED_IDLE, &more));
        }
        let (peer, theirs) = (dependant.id, &dependant.members);
        let more = format!(
            ". It is not a voter, but {peer} has a shorter log and needs it for a majority of {theirs}"
        );
        let stall = stall(stuck::REMOVED_NEEDED, &more).between(period, peer, *id);
        return Some(stall.unless("one of the two has the wrong members"));
    }
    if state.role != Role::Follower {
        let more = format!(" again. It remains a {} in {}", state.role.name(), state.term);
        return Some(stall(stuck::CANDIDATE_IDLE, &more));
    }
    let disturbance = others().find_map(|other| {
        let message =
            period.arrived(other, *id).into_iter().rfind(|message| !message.known_kind().is_reply())?;
        let more = format!(". It receives {} from {other}", message.message);
        Some(stall(stuck::FOLLOWER_IDLE, &more).between(period, other, *id))
    });
    Some(disturbance.unwrap_or_else(|| stall(stuck::FOLLOWER_IDLE, "")))
}

pub(super) fn pre_votes_lead_nowhere(period: &Period<'_>, candidate: &HealthyServer) -> Option<Stall> {
    let id = candidate.id;
    let is_asked = |voter: &&HealthyServer| REPEATED <= requests(period, id, voter.id);
    let asked = free_voters(period, candidate).filter(is_asked).collect::<Vec<_>>();
    let has_majority = period.has_majority(candidate, |voter| asked.contains(&voter));
    let stands = states(period.events(), id).any(|now| now.role == Role::Candidate);
    if !has_majority || stands || candidate.state.role == Role::Candidate {
        return None;
    }
    let grants = |voter: &HealthyServer| {
        period
            .arrived(voter.id, id)
            .iter()
            .any(|reply| reply.known_kind() == MessageKind::RequestPreVoteReply)
    };
    if period.has_majority(candidate, grants) {
        let granting = Vec::from_iter(asked.iter().filter(|voter| grants(voter)).map(|voter| voter.id));
        let voter = *granting.first()?;
        let seen = format!(
            "{id} never becomes a candidate, although it receives RequestPreVoteReply from {}, which have \
             neither an active leader nor a more up-to-date log",
            listed(&granting)
        );
        // Some adapters give a refusal the same name.
        let stall =
            Stall::new(stuck::PRE_VOTES_NOT_COUNTED, id, seen).during(period).between(period, id, voter);
        return Some(stall.unless(format_args!("the replies of {voter} are refusals")));
    }
    let voter = asked.into_iter().find(|voter| !grants(voter))?;
    // A pre-vote for the voter's own term is rightly refused.
    let (own, later) = (candidate.state.term, period.first_state(voter.id).term);
    if own < later && period.learns_term(id, voter.id, later) {
        let seen = format!("{id} remains in {own}, although {} refuses its pre-votes with {later}", voter.id);
        return Some(
            Stall::new(stuck::TERM_NOT_ADOPTED, id, seen).during(period).between(period, id, voter.id),
        );
    }
    let seen = format!(
        "{} does not grant a pre-vote to {id}, although it has no active leader. Its log ends at {}, and {id}'s \
         log ends at {}",
        voter.id, voter.state.last, candidate.state.last
    );
    Some(of_voter(period, candidate, voter, seen, stuck::PRE_VOTE_REFUSED))
}

/// A finding about a voter. If its configuration differs from the candidate's, or it still names a leader, that is the
/// likelier cause.
fn of_voter(
    period: &Period<'_>,
    candidate: &HealthyServer,
    voter: &HealthyServer,
    mut seen: String,
    diagnosis: Diagnosis,
) -> Stall {
    let id = voter.id;
    let stranger = [candidate.id, id].into_iter().find(|server| !voter.members.votes(*server));
    // A correct server may name a leader that it no longer protects, so this never rules out another cause.
    let silent_leader = voter.state.leader.filter(|leader| *leader != candidate.id);
    seen.extend(stranger.map(|stranger| format!(". In {id}'s configuration, {stranger} is not a voter")));
    seen.extend(silent_leader.map(|leader| format!(". It still names {leader} as its leader")));
    let stall = |diagnosis| Stall::new(diagnosis, id, seen);
    let stall = match stranger {
        None => stall(diagnosis).unless(format_args!("{}'s request misstates its last entry", candidate.id)),
        Some(stranger) if stranger == candidate.id => stall(stuck::STRANGER_REFUSED),
        Some(_) if silent_leader.is_some() => {
            stall(stuck::NON_VOTER_KEEPS_LEADER).unless("it refuses because it is not a voter")
        }
        Some(_) => stall(stuck::NON_VOTER_REFUSES),
    };
    stall.during(period).between(period, candidate.id, id)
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

/// The position at which a term begins, and the server that begins it.
fn first_in_term(trace: &[Event], term: Term) -> Option<(usize, NodeId)> {
    trace.iter().enumerate().find_map(|(place, event)| match &event.what {
        What::State { server, now, .. } if now.term == term => Some((place, *server)),
        _ => None,
    })
}
