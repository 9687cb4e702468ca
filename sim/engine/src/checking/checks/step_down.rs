//! Checks when a leader gives up or loses leadership. A leader steps down within its term if and
//! only if it has not heard from a quorum for an election timeout (§6.2 of the dissertation). It
//! may also step down if its disk lags behind a quorum, since it cannot apply the entries that the
//! others have committed. A follower only starts an election if it has not heard from its leader
//! for an election timeout (§3.4). Until then, it must not help another server depose that leader
//! either (§4.2.3, §9.6).
//!
//! No other check would detect a violation. A cluster that frequently deposes healthy leaders is
//! slow, but still serves clients between elections. A leader that can send messages but not
//! receive them prevents the other servers from electing a new leader. That it steps down in time is an
//! obligation, so `progress/leader.rs` checks it under this check's name.

use std::sync::Arc;

use litemap::LiteMap;

use wavetank_process::{
    Description, LocalTime, MessageKind, Observation, Role, Writes,
    raft_core::{NodeId, Term},
};

use super::{
    BuiltIn, Fact, FactKind, Finding, ObservedServer, Transition, Unhashed, advice, vote_request::VoteRequest,
};
use crate::{
    checking::{members::Members, names, rules},
    environment::time::Span,
};

/// Checks two rules for implementations that [declare
/// them](wavetank_process::Semantics::steps_down_as_etcd):
///
/// - A leader that is still a voter only steps down within its term if it has not heard from a
///   quorum for an election timeout, or if its disk is lagging. A newly added server is treated as
///   having been in contact.
/// - A follower that has heard from its leader within the last half election timeout does not start
///   an election, unless the leader or an operator asked it to.
///
/// Other implementations may use shorter timeouts, or different messages for leadership transfer.
/// They only break a rule if the last contact was very recent and there is no other explanation.
///
/// Two further rules only produce warnings unless they are enforced. With CheckQuorum, a follower
/// that is in contact with its leader, or a leader that is in contact with a quorum, protects the
/// current leader in two ways:
///
/// - It does not grant pre-votes.
/// - It does not advance its term when it receives a vote request with a higher term.
///
/// Neither rule applies if the candidate was asked to campaign, or if the follower has forgotten
/// its leader.
#[derive(Clone, Debug, Default, Hash)]
pub struct StepDown {
    /// By the server's position.
    leaders: Vec<Leader>,
    followers: Vec<Follower>,
    /// For each server that a message has told to campaign, the latest term in which one did. A crash
    /// does not clear this, because the server's requests may still arrive.
    told_in: LiteMap<NodeId, Term>,
}

/// The reasons that a follower may have to campaign, or to support a candidate.
#[derive(Clone, Debug, Default, Hash)]
struct Follower {
    /// What the follower's clock showed when a leader last told the follower to take over.
    told: LocalTime,
    /// What its clock showed at the last message that was neither entries nor a heartbeat.
    other_message: Unhashed<LocalTime>,
    /// Whether it has ever shown which server it follows.
    names_leaders: Unhashed<bool>,
    /// The last request for a vote or a pre-vote. It matters only until its event is over.
    request: Unhashed<Option<VoteRequest>>,
}

/// How a leader's members have changed.
#[derive(Clone, Debug, Default, Hash)]
struct Leader {
    /// What the leader's clock showed when its leadership began, or when its members last changed.
    since: LocalTime,
    /// The last members that the leader knew, and (below) what its clock showed when new members
    /// were added.
    members: Option<Arc<Members>>,
    added: LiteMap<NodeId, LocalTime>,
}

/// A reply counts for an election timeout, minus one `MARGIN`-th of it. A leader checks at a tick,
/// and may have checked slightly later the last time.
const MARGIN: u64 = 5;

/// For how long a message counts in an implementation with unknown timeouts. It may ignore the election
/// timeout of its settings, so this is a fifth of the shortest usual one at most.
fn just_now(server: &ObservedServer) -> Span {
    (server.election_timeout / 5).min(Span::from_millis(20))
}

/// What a server's clock showed this long ago.
fn ago(server: &ObservedServer, span: Span) -> LocalTime {
    LocalTime(server.clock.0.saturating_sub(span.0))
}

/// Whether a process handles a message only when its write is durable, which may be long after the
/// checks have seen the message arrive.
fn hears_late(server: &ObservedServer) -> bool {
    server.semantics.writes == Writes::BeforeNextInput
}

impl Follower {
    /// A follower campaigns. Its timer may have expired before it handled the message of this
    /// event.
    fn check_campaign(&self, Transition { server, before, now, cluster }: Transition<'_>) -> Finding {
        let lately = ago(server, server.election_timeout / 2);
        let is_told = lately < self.told || server.was_asked_to_campaign();
        let heard = server.contacts.leader();
        let has_had_leader = heard.term != Term(0);
        if hears_late(server) || is_told || !has_had_leader {
            return Finding::Unconcerned;
        }
        let since = if server.semantics.steps_down_as_etcd {
            lately
        } else {
            // Any other message may be the order to take over. A server may also take over by
            // itself when it is left alone, or when its leader is removed.
            let members = server.members();
            let is_leader_removed = before.leader.is_some_and(|leader| !members.votes(leader));
            if lately < self.other_message.0 || members.is_only_voter(server.id) || is_leader_removed {
                return Finding::Unconcerned;
            }
            // The target of a transfer may wait until it has caught up, however long that takes.
            let transfers = |other: &ObservedServer| Some(before.term) <= other.transfer_requested_in;
            if heard.first < self.told || cluster.iter().any(transfers) {
                return Finding::Unconcerned;
            }
            // It may have timed out before the message arrived, and show the election only now.
            if self.names_leaders.0 && before.leader.is_none() {
                return Finding::Unconcerned;
            }
            ago(server, just_now(server))
        };
        if heard.term != before.term || !heard.times.has_between(since, server.clock) {
            return Finding::Holds;
        }
        let leader = before.leader.map(|leader| format!(" {leader},")).unwrap_or_default();
        Finding::violated(format!(
            "{} started an election in {}, although it had just heard from{leader} the leader of {}",
            server.id, now.term, before.term
        ))
        .with(before.leader)
        .in_terms([before.term])
        .breaks(rules::HEARD_LEADER_FOLLOWED)
    }
}

impl Leader {
    /// Notes that a server leads, and with which members.
    fn note(&mut self, Transition { server, before, now, cluster }: Transition<'_>) {
        if (before.role, before.term) != (now.role, now.term) {
            *self = Self { since: server.clock, ..Self::default() };
        }
        let members = server.shared_members();
        let known = self.members.as_ref();
        if known.is_some_and(|known| Arc::ptr_eq(known, members)) {
            return;
        }
        if let Some(known) = known {
            let servers = cluster.iter().map(|other| other.id);
            let added = servers.filter(|id| members.contains(*id) && !known.contains(*id));
            self.added.extend(added.map(|id| (id, server.clock)));
            self.since = server.clock;
        }
        self.members = Some(Arc::clone(members));
    }

    /// Whether a follower has replied, or was added, after `since` and before now.
    fn has_heard(&self, leader: &ObservedServer, follower: NodeId, since: LocalTime) -> bool {
        let replies = leader.contacts.follower(follower).and_then(|contact| contact.replies);
        replies.is_some_and(|replies| replies.has_between(since, leader.clock))
            || self.added.get(&follower).is_some_and(|added| since < *added && *added < leader.clock)
    }
}

impl StepDown {
    fn evaluate(&self, position: usize, Transition { server, before, now, .. }: Transition<'_>) -> Finding {
        if server.was_asked_to_campaign() {
            return Finding::Unconcerned;
        }
        let leader = &self.leaders[position];
        let configurations = || server.in_force(before, now);
        let is_voter = configurations().all(|members| members.votes(server.id));
        let stays_in_term = now.term == before.term && matches!(now.role, Role::Leader | Role::Follower);
        if !stays_in_term || !is_voter {
            return Finding::Unconcerned;
        }
        let timeout = server.election_timeout;
        let since = if server.semantics.steps_down_as_etcd {
            ago(server, Span(timeout.0 - timeout.0 / MARGIN))
        } else {
            // Some leaders step down as soon as they transfer, or because of new members.
            let is_transferring = Some(now.term) <= server.transfer_requested_in;
            let has_new_members = ago(server, timeout * 2) < leader.since;
            if hears_late(server) || server.is_writing() || is_transferring || has_new_members {
                return Finding::Unconcerned;
            }
            ago(server, just_now(server))
        };
        // A reply that arrives in this event is too late.
        let heard = |id: NodeId| id == server.id || leader.has_heard(server, id, since);
        // Its disk may hang. Only the process knows which answers it still waits for.
        let may_hang = before.applied < before.commit;
        if may_hang || !configurations().all(|members| members.is_quorum(heard)) {
            return Finding::Trivial;
        }
        if now.role == Role::Leader {
            return Finding::Holds;
        }
        let members = configurations().next().map(ToString::to_string).unwrap_or_default();
        Finding::violated(format!(
            "{} stepped down as leader of {}, although it had just heard from a quorum of {members}",
            server.id, now.term
        ))
        .breaks(rules::LEADERSHIP_KEPT)
    }
}

/// Servers that protect a leader from candidates.
impl StepDown {
    /// A message arrives. It may be a request for a vote, or an order to campaign.
    fn note_message(
        &mut self,
        position: usize,
        server: &ObservedServer,
        from: NodeId,
        message: &Description,
    ) {
        let (kind, follower) = (message.known_kind(), &mut self.followers[position]);
        follower.request.0 = VoteRequest::arriving(server, from, message);
        let may_be_order = match kind {
            MessageKind::TimeoutNow => true,
            MessageKind::TransferLeader | MessageKind::Other => !server.semantics.steps_down_as_etcd,
            _ => false,
        };
        if may_be_order {
            // In some implementations the order has no term.
            let own = server.observation.map(|shown| shown.term).unwrap_or_default();
            let told_in = self.told_in.entry(server.id).or_default();
            *told_in = own.max(message.term).max(*told_in);
        }
        if !server.semantics.steps_down_as_etcd && !kind.is_of_leader() {
            follower.other_message.0 = server.clock;
        }
        if kind == MessageKind::TimeoutNow {
            follower.told = server.clock;
        }
    }

    /// Whether a candidate may have the right to depose the leader of this term. Its requests would
    /// say so, but their descriptions do not.
    fn may_depose(&self, candidate: NodeId, term: Term, cluster: &[ObservedServer]) -> bool {
        // The candidate may have timed out just before it obeyed, and so be one term further.
        let is_told =
            self.told_in.get(&candidate).is_some_and(|told_in| term.0 <= told_in.0.saturating_add(1));
        let is_ordered =
            |server: &ObservedServer| server.id == candidate && server.campaign_request.is_some();
        // Its order may be a part of any message.
        let transfers = |server: &ObservedServer| {
            !server.semantics.steps_down_as_etcd
                && server.transfer_requested_in.is_some_and(|told_in| term <= told_in)
        };
        is_told || cluster.iter().any(|server| is_ordered(server) || transfers(server))
    }

    /// The leader that a server in this state must protect from a candidate. It may be the server
    /// itself.
    fn protected_leader(
        &self,
        server: &ObservedServer,
        shown: &Observation,
        candidate: NodeId,
        cluster: &[ObservedServer],
    ) -> Option<NodeId> {
        // A server that was told to forget its leader shows none.
        let leader = if shown.role == Role::Leader { server.id } else { shown.leader? };
        let members = server.members();
        // A leader that asks for votes leads no longer, and a removed one is about to leave.
        let is_leaving = leader == candidate || !members.votes(leader);
        if !server.checks_quorum || hears_late(server) || is_leaving {
            return None;
        }
        let lately =
            if server.semantics.steps_down_as_etcd { server.election_timeout / 2 } else { just_now(server) };
        let is_recent = |at: LocalTime| server.clock < at.after(lately.0);
        let is_heard = match shown.role {
            Role::Follower => {
                let heard = server.contacts.leader();
                heard.term == shown.term && is_recent(heard.times.last)
            }
            Role::Leader => {
                let replies = |id: NodeId| server.contacts.follower(id)?.replies;
                let has_replied = |id: NodeId| replies(id).is_some_and(|replies| is_recent(replies.last));
                // With a disk that hangs, it may step down before it handles the request.
                let may_hang = shown.applied < shown.commit;
                !may_hang && members.is_quorum(|id| id == server.id || has_replied(id))
            }
            Role::PreCandidate | Role::Candidate => false,
        };
        (is_heard && !self.may_depose(candidate, shown.term, cluster)).then_some(leader)
    }

    /// A server answers a request for a pre-vote.
    fn check_pre_vote(
        &self,
        position: usize,
        to: NodeId,
        reply: &Description,
        cluster: &[ObservedServer],
    ) -> Finding {
        let server = &cluster[position];
        let request = self.followers[position].request.0;
        let is_granted = request.is_some_and(|request| request.is_granted(server, to, reply));
        let Some(shown) = server.observation.filter(|_| is_granted) else { return Finding::Unconcerned };
        let Some(leader) = self.protected_leader(server, &shown, to, cluster) else {
            return Finding::Unconcerned;
        };
        Finding::violated(format!(
            "{} granted a pre-vote to {to}, although {}{}",
            server.id,
            has_just_heard(server, leader, shown.term),
            advice::for_misnamed_refusal(server, reply)
        ))
        .with([leader])
        .in_terms([shown.term])
        .breaks(rules::PRE_VOTE_WITHHELD)
    }

    /// A server has entered a later term, perhaps at the request of a candidate.
    fn check_new_term(&self, position: usize, transition: Transition<'_>) -> Finding {
        let Transition { server, before, now, cluster } = transition;
        let is_obeyed = |request: &VoteRequest| {
            !request.is_pre_vote && request.is_present(server) && request.term == now.term
        };
        let Some(VoteRequest { candidate, .. }) = self.followers[position].request.0.filter(is_obeyed) else {
            return Finding::Unconcerned;
        };
        let Some(leader) = self.protected_leader(server, before, candidate, cluster) else {
            return Finding::Unconcerned;
        };
        Finding::violated(format!(
            "{} moved to {} on a vote request from {candidate}, although {}, and {candidate} was not asked \
             to campaign",
            server.id,
            now.term,
            has_just_heard(server, leader, before.term)
        ))
        .with([candidate, leader])
        .in_terms([before.term])
        .breaks(rules::VOTE_REQUEST_IGNORED)
    }
}

/// Why a server must protect this leader, in words.
fn has_just_heard(server: &ObservedServer, leader: NodeId, term: Term) -> String {
    if leader == server.id {
        format!("it was the leader of {term} and had just heard from a quorum")
    } else {
        format!("it had just heard from {leader}, the leader of {term}")
    }
}

impl BuiltIn for StepDown {
    const NAME: &str = names::STEP_DOWN;
    const INVARIANT: &str = "a leader steps down within its term if no quorum has replied for an election \
        timeout (dissertation, §6.2) or if its disk hangs, and for no other reason. A server that is in \
        contact with its leader does not start or support an election (paper, §5.2; dissertation, §4.2.3).";
    const WANTS: &[FactKind] = &[FactKind::Changed, FactKind::Received, FactKind::Sent, FactKind::Crashed];
    const WANTS_ALL_SENT: bool = false;

    fn check(&mut self, fact: &Fact<'_>, position: usize, cluster: &[ObservedServer]) -> Finding {
        let server = &cluster[position];
        if self.leaders.len() <= position {
            self.leaders.resize_with(position + 1, Leader::default);
            self.followers.resize_with(position + 1, Follower::default);
        }
        match fact {
            Fact::Received { from, message } => {
                self.note_message(position, server, *from, message);
                Finding::Unconcerned
            }
            Fact::Sent { to, message } if message.is_named(MessageKind::RequestPreVoteReply) => {
                self.check_pre_vote(position, *to, message, cluster)
            }
            Fact::Observed { before, now } => {
                let transition = Transition { server, before, now, cluster };
                let finding = match before.role {
                    _ if before.term < now.term && now.role == Role::Follower => {
                        self.check_new_term(position, transition)
                    }
                    Role::Leader => self.evaluate(position, transition),
                    Role::Follower if now.role != Role::Follower => {
                        self.followers[position].check_campaign(transition)
                    }
                    _ => Finding::Unconcerned,
                };
                self.followers[position].names_leaders.0 |= now.leader.is_some();
                if now.role == Role::Leader {
                    self.leaders[position].note(transition);
                }
                finding
            }
            Fact::Crashed => {
                self.leaders[position] = Leader::default();
                self.followers[position] = Follower::default();
                Finding::Unconcerned
            }
            _ => Finding::Unconcerned,
        }
    }
}

#[cfg(test)]
mod tests;
