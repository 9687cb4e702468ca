//! Checks that responses are not stale (§6.4 of the dissertation): a leader that has been deposed
//! without noticing must not respond to clients.
//!
//! The client history only reveals a stale read if some client has already observed a newer value.
//! This check detects the bug even if none has.

use std::{iter, sync::Arc};

use wavetank_process::{
    InForce, Role,
    raft_core::{LogIndex, NodeId},
};

use super::{About, Answer, BuiltIn, Fact, FactKind, Finding, ObservedServer};
use crate::checking::{
    members::{Members, listed},
    names, rules,
};

/// Checks two rules for every response, to both reads and writes:
///
/// - The server has applied every entry that any server knew to be committed when the client first
///   sent the request.
/// - The server has heard from a majority since the client sent the request. Otherwise, another
///   leader could already have been elected and committed more entries. With leases, it is enough
///   to have heard from a majority within the maximum election timeout before the request.
///
/// These forms are only required of implementations that [declare
/// them](wavetank_process::Semantics::confirms_answers). Other implementations may apply entries
/// later, forward their leader's response, or use their own leases. They must keep the parts
/// of the rules that hold for every design.
#[derive(Clone, Debug, Hash)]
pub struct FreshAnswers;

/// How many configurations may be in force on a server within one event: one before, a joint one, and
/// the one that follows it.
const LATEST: usize = 3;

impl BuiltIn for FreshAnswers {
    const NAME: &str = names::FRESH_ANSWERS;
    const INVARIANT: &str = "a response reflects every entry that was committed when the client sent the \
        request, and the server has heard from a majority since then (dissertation, §6.4).";
    const WANTS: &[FactKind] = &[FactKind::Answered];

    fn check(&mut self, fact: &Fact<'_>, position: usize, cluster: &[ObservedServer]) -> Finding {
        let Fact::Answered(answer) = fact else { return Finding::Unconcerned };
        let server = &cluster[position];
        let client = answer.id.client;
        let finding = match missing_index(answer, server, cluster) {
            None => check_confirmation(answer, server, cluster),
            Some(committed) => Finding::violated(format!(
                "{} responded to {client} at applied index {}, but index {committed} was committed \
                     before {client} sent the request",
                server.id, answer.now.applied
            ))
            .at([committed])
            .breaks(rules::ANSWER_CURRENT),
        };
        finding.about(|about| About { sent: Some(format!("{} answers {client}", server.id)), ..about })
    }
}

/// The index that an answer has to reflect, if the server has not applied it.
fn missing_index(
    answer: &Answer<'_>,
    server: &ObservedServer,
    cluster: &[ObservedServer],
) -> Option<LogIndex> {
    // If the rule is allowed, its stricter form would only keep more answers from the check of their confirmation.
    if server.semantics.confirms_answers && server.stance(rules::ANSWER_CURRENT).deviation.is_none() {
        return (answer.now.applied < answer.committed).then_some(answer.committed);
    }
    // No client can know of an entry that no leader has applied, so a leader may read without it.
    let needed = answer.applied_by_leader;
    let may_be_source = |other: &ObservedServer| {
        let has_applied = other.observation.is_none_or(|shown| needed <= shown.applied);
        has_applied && (answer.has_heard)(other.id)
    };
    // A follower may relay the answer of another server.
    let may_relay = || answer.now.role != Role::Leader && cluster.iter().any(may_be_source);
    (answer.now.applied < needed && !may_relay()).then_some(needed)
}

/// Whether a server has heard from a majority recently enough to answer.
fn check_confirmation(answer: &Answer<'_>, server: &ObservedServer, cluster: &[ObservedServer]) -> Finding {
    if is_majority(answer.has_heard, answer, server, cluster) {
        return Finding::Holds;
    }
    let has_heard_lately = is_majority(answer.has_heard_lately, answer, server, cluster);
    if has_heard_lately && answer.has_leases {
        return Finding::Holds;
    }
    // Unless the implementation says that it confirms each answer, it may have a lease of its own.
    // So an answer that no lease explains breaks a rule of its own.
    // A deviation for a lease does not allow it.
    let confirms = server.stance(rules::ANSWER_CONFIRMED).is_demanded();
    let rule = if confirms || has_heard_lately { rules::ANSWER_CONFIRMED } else { rules::ANSWER_RECENT };
    let client = answer.id.client;
    let (since, has_heard) = match has_heard_lately || (confirms && !answer.has_leases) {
        true => (format!("since {client} sent the request"), answer.has_heard),
        false => (format!("since one election timeout before {client}'s request"), answer.has_heard_lately),
    };
    let heard = cluster.iter().map(|other| other.id).filter(|id| has_heard(*id)).collect::<Vec<_>>();
    Finding::violated(format!(
        "{} responded to {client} without a majority: {since}, its leadership could only have been \
         confirmed by {}, which is {}",
        server.id,
        listed(&heard),
        server.members().sum(has_heard)
    ))
    .breaks(rule)
}

/// Whether the servers that were heard are a quorum of any configuration by which an answer can have
/// been confirmed.
fn is_majority(
    has_heard: &dyn Fn(NodeId) -> bool,
    answer: &Answer<'_>,
    server: &ObservedServer,
    cluster: &[ObservedServer],
) -> bool {
    let is_quorum =
        |members: &Arc<Members>| members.is_commit_quorum(server.declared.setup.commit_quorum, has_heard);
    // The members may have changed since the request. A server that has restarted begins with
    // older members, and the leader that confirms a read for another server may already have
    // later members.
    let is_ahead = |other: &&ObservedServer| {
        other.observation.is_none_or(|shown| answer.now.applied < shown.applied)
            && other.members().contains(other.id)
    };
    let confirming = iter::once(server).chain(cluster.iter().filter(is_ahead));
    let applied = confirming.flat_map(|server| server.latest_configurations().take(LATEST));
    if answer.members.iter().chain(applied).any(is_quorum) {
        return true;
    }
    // Members that count as soon as they are in a log need not be applied anywhere.
    let has_appended_quorum = |server: &ObservedServer| {
        let in_log = server.observation.map(|now| server.configurations_in_log(&now)).unwrap_or_default();
        let latest = in_log.iter().rev().take(LATEST).map(|(_, members)| members);
        latest.chain(server.appended.during_event()).any(is_quorum)
    };
    let is_heard_leader = |other: &&ObservedServer| !other.led.is_empty() && has_heard(other.id);
    server.semantics.configuration == InForce::WhenAppended
        && cluster.iter().filter(is_heard_leader).any(has_appended_quorum)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use bytes::Bytes;
    use wavetank_process::{
        ClientId, Observation, RequestId, Role,
        raft_core::{LogIndex, NodeId},
    };

    use super::*;
    use crate::checking::{
        checks::testing::{cluster, node, observation},
        members::Members,
    };

    /// The finding when n1, one of three servers, answers and has heard from these others. It has
    /// applied 5.
    fn answers(heard: &[u64], committed: u64, has_leases: bool) -> Finding {
        answers_among(cluster(3), heard, committed, has_leases)
    }

    fn answers_among(
        mut cluster: Vec<ObservedServer>,
        heard: &[u64],
        committed: u64,
        has_leases: bool,
    ) -> Finding {
        cluster[0].semantics.confirms_answers = true;
        let now = Observation { applied: LogIndex(5), ..observation(Role::Leader, 2) };
        let answer = Answer {
            id: RequestId { client: ClientId(1), sequence: 1 },
            request: &Bytes::new(),
            reply: &Bytes::new(),
            committed: LogIndex(committed),
            applied_by_leader: LogIndex(5),
            members: &[Arc::new(cluster[0].members().clone())],
            has_heard: &|server: NodeId| server.number() == 1 || heard.contains(&server.number()),
            has_heard_lately: &|_| true,
            has_leases,
            now: &now,
        };
        FreshAnswers.check(&Fact::Answered(&answer), 0, &cluster)
    }

    #[test]
    fn an_answer_needs_a_majority_that_was_heard_since_the_request() {
        assert_eq!(answers(&[3], 5, false), Finding::Holds);
        assert!(matches!(answers(&[], 5, false), Finding::Violated(_)));
        assert_eq!(answers(&[], 5, true), Finding::Holds, "a lease confirms it");
    }

    #[test]
    fn a_leader_that_confirms_for_another_server_may_have_later_members() {
        let answers = |applied: u64| {
            let mut cluster = cluster(5);
            cluster[1].configurations.enter(LogIndex(6), Arc::new(Members::founding([node(2)], [node(1)])));
            cluster[1].observation =
                Some(Observation { applied: LogIndex(applied), ..observation(Role::Leader, 2) });
            answers_among(cluster, &[2], 5, false)
        };
        assert_eq!(answers(6), Finding::Holds);
        assert!(matches!(answers(5), Finding::Violated(_)));
    }

    #[test]
    fn an_allowed_stricter_form_does_not_hide_a_missing_confirmation() {
        let mut cluster = cluster(3);
        cluster[0].semantics.deviations.insert(rules::ANSWER_CURRENT.name.to_owned(), String::new());
        let Finding::Violated(details) = answers_among(cluster, &[], 6, false) else { panic!("it holds") };
        assert_eq!(details.cause.rule(), Some(rules::ANSWER_CONFIRMED.name));
    }

    #[test]
    fn an_answer_without_something_that_was_committed_before_is_a_violation() {
        assert!(matches!(answers(&[2, 3], 6, true), Finding::Violated(_)));
    }
}
