//! Checks pre-votes (§9.6 of the dissertation). After a pre-vote, a server only starts an election
//! if a majority granted the pre-vote. A server only grants a pre-vote if the candidate's log is
//! recent enough to receive its real vote.
//!
//! A violation does not lose data. It only causes a healthy leader to be deposed unnecessarily from
//! time to time, which no other check would detect.

use std::{collections::BTreeSet, mem};

use litemap::LiteMap;
use wavetank_process::{
    Description, MessageKind, Role,
    raft_core::{EntryId, NodeId, Term},
};

use super::{
    BuiltIn, Fact, FactKind, Finding, ObservedServer, Transition, Unhashed, advice, has_inferred_messages,
    vote_request::VoteRequest,
};
use crate::{
    checking::{audit::DurableState, members::listed, names, rules},
    environment::order::inserted,
};

/// Checks that a pre-candidate only becomes a candidate after a majority of its configuration,
/// including itself, has responded since its pre-vote started.
///
/// The responses that count depend on the implementation:
///
/// - Under etcd's rules, a response that grants the pre-vote carries the term that the candidate
///   would enter, and only responses with that term count. A rejection may carry the same term, but
///   in that case the pre-candidate enters the term as a follower and does not campaign.
/// - In other implementations, responses always carry the voter's own term. All responses count,
///   because the check cannot distinguish a rejection from a grant.
///
/// In addition, a server must not grant a pre-vote if its last entry is more recent than the
/// candidate's (§3.6.1). Breaking this rule only produces a warning unless the rule is enforced.
#[derive(Clone, Debug, Default, Hash)]
pub struct PreVoteQuorum {
    /// By the server's position.
    processes: Vec<Process>,
    /// For each server that has asked for pre-votes, the latest entry that a request can have named.
    /// A crash does not lower this, because old requests may still arrive.
    named_entries: LiteMap<NodeId, EntryId>,
    /// Whether grants name the term that would be entered. This is certain once a server has replied with a later term
    /// than its own.
    grants_name_next_term: bool,
}

/// What is known of a running process. A crash replaces all of it.
#[derive(Clone, Debug, Default, Hash)]
struct Process {
    pre_vote: PreVote,
    /// The term of a leader that has told it to take over, until it leaves that term. It may first wait for the
    /// leader's entries, and begin a pre-vote meanwhile.
    transfer: Option<Term>,
    event: Event,
    /// The last request of another server.
    request: Unhashed<Option<VoteRequest>>,
}

/// The last pre-vote that a server has begun.
#[derive(Clone, Debug, Default, Hash)]
struct PreVote {
    /// The term that the server would enter.
    term: Term,
    /// Whether an election must rest on `answers`. False until a request is sent, and after `TimeoutNow`.
    is_binding: bool,
    /// The voters that have answered since they were last asked, each with the latest term that it named.
    answers: LiteMap<NodeId, Term>,
}

/// What has happened to a process since it was last observed. The next observation takes all of it.
#[derive(Clone, Debug, Default, Hash)]
struct Event {
    /// The voter whose reply it is handling.
    replying: Option<NodeId>,
    /// Whether a write has become durable.
    has_persisted: bool,
    /// Whether it has sent a request.
    has_asked: bool,
    /// The latest term in the replies that it has sent.
    replied_in: Term,
}

impl Process {
    /// It asks a voter for a pre-vote in this term.
    #[cold]
    fn note_request(&mut self, to: NodeId, term: Term, is_inferred: bool) {
        // Keep the answers if a write has delayed this request, or if its kind is only a guess.
        if !self.event.has_persisted && !is_inferred {
            // A new pre-vote voids all answers, and a repeated request only its receiver's.
            let is_new_pre_vote = term != self.pre_vote.term;
            let is_void = |voter| is_new_pre_vote || voter == to;
            // The reply that is being handled may be newer than this request.
            let replying = self.event.replying;
            self.pre_vote.answers.retain(|&voter, _| !is_void(voter) || replying == Some(voter));
        }
        self.pre_vote.term = term;
        self.pre_vote.is_binding = true;
        self.event.has_asked = true;
    }

    /// It gets a voter's answer, which names this term.
    #[cold]
    fn note_answer(&mut self, voter: NodeId, term: Term) {
        let latest = self.pre_vote.answers.entry(voter).or_default();
        *latest = term.max(*latest);
        self.event.replying = Some(voter);
    }

    /// The leader of this term may have told it to take over, for which it needs no pre-vote (§3.10).
    fn note_transfer(&mut self, term: Term) {
        self.transfer = self.transfer.max(Some(term));
    }

    fn note_received(
        &mut self,
        server: &ObservedServer,
        from: NodeId,
        message: &Description,
        cluster: &[ObservedServer],
    ) {
        self.request.0 = VoteRequest::arriving(server, from, message);
        if message.is_named(MessageKind::RequestPreVoteReply) {
            self.note_answer(from, message.term);
        } else if message.is_named(MessageKind::TimeoutNow) {
            self.pre_vote.is_binding = false;
            self.note_transfer(message.term);
        }
        // A message with an inferred description may be a grant, or a leader's order to campaign.
        if let Some(asking) = server.observation.as_ref().filter(|shown| shown.role == Role::PreCandidate)
            && has_inferred_messages(from, cluster)
        {
            self.note_answer(from, Term(asking.term.0 + 1));
            if message.known_kind().is_of_leader() {
                self.note_transfer(message.term);
            }
        }
    }

    /// It has ended its pre-vote with an election.
    #[cold]
    fn check_election(&self, transition: Transition<'_>, grants_name_next_term: bool) -> Finding {
        let Transition { server, before, now, .. } = transition;
        let PreVote { term, is_binding, answers } = &self.pre_vote;
        let may_skip_pre_vote = self.transfer.is_some() || server.handles_campaign_request();
        if !is_binding || *term != now.term || may_skip_pre_vote {
            return Finding::Unconcerned;
        }
        let may_be_grant = |named: &Term| !grants_name_next_term || named == term;
        let agrees = |id: NodeId| id == server.id || answers.get(&id).is_some_and(may_be_grant);
        if server.in_force(before, now).any(|members| members.is_quorum(agrees)) {
            return Finding::Holds;
        }
        let granting =
            inserted::<_, BTreeSet<_>>(answers.keys().copied().filter(|id| agrees(*id)).chain([server.id]));
        let sum = server.in_force(before, now).next().map(|members| members.sum(agrees)).unwrap_or_default();
        Finding::violated(format!(
            "{} started an election in {} without a majority: its last pre-vote could only have been \
             granted by {}, which is {sum}{}",
            server.id,
            now.term,
            listed(&granting),
            advice::for_missing_quorum(server, now, agrees)
        ))
        .breaks(rules::PRE_VOTE_MAJORITY)
    }
}

impl PreVoteQuorum {
    /// Records that a request from this server may carry `last` as its last entry.
    #[cold]
    fn note_log(&mut self, server: NodeId, last: EntryId) {
        let named = self.named_entries.entry(server).or_insert(EntryId::ORIGIN);
        *named = last.max(*named);
    }

    /// A server asks for a pre-vote.
    #[cold]
    fn note_request(&mut self, position: usize, server: &ObservedServer, to: NodeId, term: Term) {
        self.processes[position].note_request(to, term, server.has_inferred_messages);
        // The request can arrive before its sender is observed again, which may block on its disk or crash.
        let in_memory = server.observation.map(|shown| shown.last);
        if let Some(last) = in_memory.or_else(|| server.written().map(DurableState::last)) {
            self.note_log(server.id, last);
        }
    }

    /// A server answers a request for a pre-vote.
    #[cold]
    fn check_reply(
        &mut self,
        position: usize,
        voter: &ObservedServer,
        to: NodeId,
        reply: &Description,
    ) -> Finding {
        let Process { event, request, .. } = &mut self.processes[position];
        event.replied_in = event.replied_in.max(reply.term);
        if !request.0.is_some_and(|request| request.is_granted(voter, to, reply)) {
            return Finding::Unconcerned;
        }
        let (Some(shown), Some(&named)) = (voter.observation, self.named_entries.get(&to)) else {
            return Finding::Unconcerned;
        };
        // A voter may leave out the entries that it is still writing: it has not acknowledged them.
        let own = voter.durable().map_or(shown.last, |durable| durable.last().min(shown.last));
        if own <= named {
            return Finding::Holds;
        }
        Finding::violated(format!(
            "{} granted a pre-vote to {to}, although its own log ends at {own} and {to}'s log ended at \
             {named} or earlier{}",
            voter.id,
            advice::for_misnamed_refusal(voter, reply)
        ))
        .at([own.index])
        .breaks(rules::PRE_VOTE_LOG_COMPARED)
    }

    /// A server is observed, which ends its event.
    #[inline]
    fn end_event(&mut self, position: usize, transition: Transition<'_>) -> Finding {
        let Transition { server, before, now, .. } = transition;
        let event = mem::take(&mut self.processes[position].event);
        self.grants_name_next_term |= now.term < event.replied_in;
        // The request of a pre-candidate may wait for a write, and leave in a later event.
        if event.has_asked || now.role == Role::PreCandidate {
            self.note_log(server.id, before.last.max(now.last));
        }

        let process = &mut self.processes[position];
        let mut finding = Finding::Unconcerned;
        if before.role == Role::PreCandidate && now.role != Role::PreCandidate {
            if now.role != Role::Follower && before.term < now.term {
                finding = process.check_election(transition, self.grants_name_next_term);
            }
            // `note_request` keeps the answers for an inferred request, so they are cleared here.
            if server.has_inferred_messages {
                process.pre_vote.answers.clear();
            }
        }
        process.transfer.take_if(|term| *term < now.term);
        finding
    }
}

impl BuiltIn for PreVoteQuorum {
    const NAME: &str = names::PRE_VOTE_QUORUM;
    const INVARIANT: &str = "after a pre-vote, a server only starts an election if a majority granted that \
        pre-vote after comparing logs (dissertation, §9.6).";
    const WANTS: &[FactKind] = &[
        FactKind::Changed,
        FactKind::Unchanged,
        FactKind::Recovered,
        FactKind::Received,
        FactKind::Sent,
        FactKind::Persisted,
        FactKind::Crashed,
    ];
    const WANTS_IDLE_SERVERS: bool = true;
    const WANTS_ALL_SENT: bool = false;

    fn check(&mut self, fact: &Fact<'_>, position: usize, cluster: &[ObservedServer]) -> Finding {
        let server = &cluster[position];
        if self.processes.len() <= position {
            self.processes.resize_with(position + 1, Process::default);
        }
        let process = &mut self.processes[position];
        match *fact {
            Fact::Observed { before, now } => {
                return self.end_event(position, Transition { server, before, now, cluster });
            }
            // A process may already send requests while it starts.
            Fact::Recovered { now, .. } => {
                return self.end_event(position, Transition { server, before: now, now, cluster });
            }
            Fact::Sent { to, message } if message.is_named(MessageKind::RequestPreVoteReply) => {
                return self.check_reply(position, server, to, message);
            }
            Fact::Sent { to, message } if message.is_named(MessageKind::RequestPreVote) => {
                self.note_request(position, server, to, message.term);
            }
            Fact::Received { from, message } => process.note_received(server, from, message, cluster),
            Fact::Persisted => process.event.has_persisted = true,
            Fact::Crashed => *process = Process::default(),
            _ => (),
        }
        Finding::Unconcerned
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use wavetank_process::{Integration, Observation, Promise};

    use super::*;
    use crate::checking::{
        checks::{
            configurations::Configurations,
            testing::{cluster, durable, node, observation},
        },
        members::Members,
    };

    fn message(kind: &'static str, term: u64) -> Description {
        Description { kind, term: Term(term), promise: Promise::None }
    }

    /// What happens to n1 of five, one event after the other.
    enum Happening {
        Asks,
        AsksAgain(u64),
        Hears(u64),
        Writes,
        IsToldToTakeOver(u64),
    }
    use Happening::{Asks, AsksAgain, Hears, IsToldToTakeOver, Writes};

    /// The finding when n1 campaigns after these events, in a cluster in which granted answers name
    /// the term that would be entered.
    fn stands(events: &[Happening]) -> Finding {
        campaigns(events, 7, true)
    }

    /// Like `stands`, with answers that name the term `named`.
    fn campaigns(events: &[Happening], named: u64, grants_name_next_term: bool) -> Finding {
        let mut check = PreVoteQuorum { grants_name_next_term, ..PreVoteQuorum::default() };
        let cluster = cluster(5);
        let before = observation(Role::PreCandidate, 6);
        let (question, answer) = (message("RequestPreVote", 7), message("RequestPreVoteReply", named));
        for event in events {
            match event {
                Asks => {
                    check.check(&Fact::Sent { to: node(2), message: &question }, 0, &cluster);
                    check.check(&Fact::Sent { to: node(3), message: &question }, 0, &cluster);
                }
                AsksAgain(to) => {
                    check.check(&Fact::Sent { to: node(*to), message: &question }, 0, &cluster);
                }
                IsToldToTakeOver(term) => {
                    let order = message("TimeoutNow", *term);
                    check.check(&Fact::Received { from: node(2), message: &order }, 0, &cluster);
                }
                Hears(from) => {
                    check.check(&Fact::Received { from: node(*from), message: &answer }, 0, &cluster);
                }
                Writes => {
                    check.check(&Fact::Persisted, 0, &cluster);
                    continue;
                }
            }
            assert_eq!(
                check.check(&Fact::Observed { before: &before, now: &before }, 0, &cluster),
                Finding::Unconcerned
            );
        }
        let now = Observation { vote: Some(node(1)), ..observation(Role::Candidate, 7) };
        check.check(&Fact::Observed { before: &before, now: &now }, 0, &cluster)
    }

    #[test]
    fn campaigning_without_a_majority_of_this_pre_vote_is_a_violation() {
        assert_eq!(stands(&[Asks, Hears(2), Hears(3)]), Finding::Holds);
        assert_eq!(
            stands(&[Asks, Hears(2), Asks, Hears(3)]),
            Finding::violated(
                "n1 started an election in t7 without a majority: its last pre-vote could only have been \
                 granted by n1 n3, which is only 2 of the 5 voters n1 n2 n3 n4 n5"
                    .to_owned()
            )
            .breaks(rules::PRE_VOTE_MAJORITY)
        );
        assert!(matches!(stands(&[Asks, Hears(2), Hears(2)]), Finding::Violated(_)), "n2 twice");
        assert!(
            matches!(stands(&[Hears(2), Hears(3), Asks]), Finding::Violated(_)),
            "answers of another pre-vote"
        );
    }

    #[test]
    fn a_pre_vote_request_may_be_resent_to_a_silent_voter() {
        assert_eq!(stands(&[Asks, Hears(2), AsksAgain(3), Hears(3)]), Finding::Holds);
        assert!(matches!(stands(&[Asks, Hears(2), AsksAgain(2), Hears(3)]), Finding::Violated(_)));
    }

    #[test]
    fn grants_may_carry_the_voters_own_term_if_all_grants_do() {
        let heard = [Asks, Hears(2), Hears(3)];
        assert_eq!(campaigns(&heard, 6, false), Finding::Holds);
        assert!(matches!(campaigns(&heard[..2], 6, false), Finding::Violated(_)));
        assert!(matches!(campaigns(&heard, 6, true), Finding::Violated(_)), "these are refusals");
    }

    #[test]
    fn one_grant_shows_that_grants_carry_the_next_term() {
        for (own, shown) in [(6, true), (7, false)] {
            let mut check = PreVoteQuorum::default();
            let (cluster, voter) = (cluster(5), observation(Role::Follower, own));
            let answer = message("RequestPreVoteReply", 7);
            check.check(&Fact::Sent { to: node(1), message: &answer }, 1, &cluster);
            check.check(&Fact::Observed { before: &voter, now: &voter }, 1, &cluster);
            assert_eq!(check.grants_name_next_term, shown, "from a voter in t{own}");
        }
    }

    /// n1 and n2 are in t6. n2 has a log to 3@2, also on its disk.
    fn with_voter() -> Vec<ObservedServer> {
        let mut cluster = cluster(3);
        durable(&mut cluster[1], 6, None, &[1, 3]);
        let last = EntryId::new(3, 2);
        cluster[1].observation = Some(Observation { last, ..observation(Role::Follower, 6) });
        cluster
    }

    /// The finding when n1 asks once with each of these last entries, and n2 replies in the term
    /// `named`, this many inputs after the one that has brought a request.
    fn replies(mut cluster: Vec<ObservedServer>, logs: &[EntryId], named: u64, inputs_later: u64) -> Finding {
        let mut check = PreVoteQuorum::default();
        let request = message("RequestPreVote", 7);
        for &last in logs {
            let asking = Observation { last, ..observation(Role::PreCandidate, 6) };
            check.check(&Fact::Crashed, 0, &cluster);
            check.check(&Fact::Sent { to: node(2), message: &request }, 0, &cluster);
            check.check(&Fact::Observed { before: &asking, now: &asking }, 0, &cluster);
        }
        check.check(&Fact::Received { from: node(1), message: &request }, 1, &cluster);
        cluster[1].inputs += 1 + inputs_later;
        let reply = message("RequestPreVoteReply", named);
        check.check(&Fact::Sent { to: node(1), message: &reply }, 1, &cluster)
    }

    #[test]
    fn a_pre_vote_for_a_log_that_is_behind_is_a_violation() {
        let grants = |logs: &[EntryId]| replies(with_voter(), logs, 7, 0);
        assert_eq!(
            grants(&[EntryId::new(1, 5)]),
            Finding::violated(
                "n2 granted a pre-vote to n1, although its own log ends at 3@2 and n1's log ended at 1@5 or \
                 earlier"
            )
            .at([EntryId::new(3, 2).index])
            .breaks(rules::PRE_VOTE_LOG_COMPARED)
        );
        assert!(matches!(grants(&[EntryId::new(3, 1)]), Finding::Violated(_)));
        assert_eq!(grants(&[EntryId::new(3, 2)]), Finding::Holds);
        assert_eq!(grants(&[EntryId::new(4, 1)]), Finding::Holds);
        let lost_an_entry = [EntryId::new(3, 2), EntryId::new(1, 1)];
        assert_eq!(grants(&lost_an_entry), Finding::Holds, "the request may be the older one");
    }

    #[test]
    fn a_request_counts_even_if_its_sender_has_not_been_observed_since() {
        let request = message("RequestPreVote", 7);
        let behind = Observation { last: EntryId::new(1, 1), ..observation(Role::PreCandidate, 6) };
        let caught_up = Observation { last: EntryId::new(3, 2), ..observation(Role::Follower, 6) };
        let after_restart = |cluster: &mut [ObservedServer], recovered: Option<Observation>| {
            let mut check = PreVoteQuorum::default();
            check.check(&Fact::Observed { before: &behind, now: &behind }, 0, cluster);
            check.check(&Fact::Crashed, 0, cluster);
            check.check(&Fact::Sent { to: node(2), message: &request }, 0, cluster);
            if let Some(now) = &recovered {
                check.check(&Fact::Recovered { now, log: None }, 0, cluster);
            }
            check.check(&Fact::Received { from: node(1), message: &request }, 1, cluster);
            cluster[1].inputs += 1;
            check.check(&Fact::Sent { to: node(1), message: &message("RequestPreVoteReply", 7) }, 1, cluster)
        };
        assert_eq!(after_restart(&mut with_voter(), Some(caught_up)), Finding::Holds, "sent while starting");
        assert!(matches!(after_restart(&mut with_voter(), Some(behind)), Finding::Violated(_)));

        let mut blocked = with_voter();
        blocked[0].observation = None;
        durable(&mut blocked[0], 6, None, &[1, 3]);
        assert_eq!(after_restart(&mut blocked, None), Finding::Holds, "it is still starting");
    }

    #[test]
    fn a_voter_need_not_compare_entries_that_it_is_still_writing() {
        let mut cluster = with_voter();
        durable(&mut cluster[1], 6, None, &[1]);
        assert_eq!(replies(cluster, &[EntryId::new(1, 1)], 7, 0), Finding::Holds);
    }

    #[test]
    fn only_a_reply_that_certainly_grants_the_present_request_is_blamed() {
        let behind = [EntryId::new(1, 1)];
        assert_eq!(replies(with_voter(), &behind, 7, 1), Finding::Unconcerned, "it has waited");
        assert_eq!(replies(with_voter(), &behind, 6, 0), Finding::Unconcerned, "it may be a refusal");

        let mut programs = with_voter();
        Arc::make_mut(&mut programs[1].declared).integration = Integration::Program;
        let Finding::Violated(details) = replies(programs, &behind, 6, 0) else { panic!("it is granted") };
        assert!(details.message.contains("hint: if this reply is a rejection"), "{details:?}");
    }

    #[test]
    fn a_transfer_target_needs_no_pre_votes() {
        assert_eq!(stands(&[Asks, IsToldToTakeOver(6)]), Finding::Unconcerned);
    }

    #[test]
    fn a_request_that_waited_for_a_write_may_be_older_than_the_grants() {
        assert_eq!(stands(&[Asks, Hears(2), Writes, Asks, Hears(3)]), Finding::Holds);
    }

    #[test]
    fn a_transfer_may_take_effect_during_a_later_pre_vote_of_its_term() {
        assert_eq!(stands(&[IsToldToTakeOver(6), Asks]), Finding::Unconcerned);
        assert!(matches!(stands(&[IsToldToTakeOver(5), Asks]), Finding::Violated(_)), "an old transfer");
    }

    #[test]
    fn an_unobserved_pre_vote_is_not_checked() {
        assert_eq!(stands(&[]), Finding::Unconcerned);
        assert_eq!(stands(&[Hears(2)]), Finding::Unconcerned);
    }

    #[test]
    fn a_follower_may_campaign_directly_on_request() {
        let now = Observation { vote: Some(node(1)), ..observation(Role::Candidate, 7) };
        let before = observation(Role::Follower, 6);
        let finding =
            PreVoteQuorum::default().check(&Fact::Observed { before: &before, now: &now }, 0, &cluster(5));
        assert_eq!(finding, Finding::Unconcerned);
    }

    #[test]
    fn servers_that_are_no_voters_are_not_asked() {
        let mut cluster = cluster(5);
        cluster[0].configurations =
            Configurations::founding(Arc::new(Members::founding([1, 2, 4].map(node), [5].map(node))));
        let finding = |from: u64| {
            let mut check = PreVoteQuorum::default();
            let (question, answer) = (message("RequestPreVote", 7), message("RequestPreVoteReply", 7));
            check.check(&Fact::Sent { to: node(2), message: &question }, 0, &cluster);
            check.check(&Fact::Received { from: node(from), message: &answer }, 0, &cluster);
            let before = observation(Role::PreCandidate, 6);
            let now = Observation { vote: Some(node(1)), ..observation(Role::Candidate, 7) };
            check.check(&Fact::Observed { before: &before, now: &now }, 0, &cluster)
        };
        assert_eq!(finding(4), Finding::Holds);
        assert!(matches!(finding(3), Finding::Violated(_)), "a stranger");
        assert!(matches!(finding(5), Finding::Violated(_)), "a learner");
    }
}
