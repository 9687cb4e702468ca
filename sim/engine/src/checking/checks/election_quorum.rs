//! Checks that the leader of a term received votes from a majority in that term (§5.2 of the paper,
//! §3.4).
//!
//! Even if an implementation miscounts votes, two leaders are rarely elected in the same term. This
//! check detects every leader that was elected without a majority.

use std::collections::BTreeSet;

use litemap::LiteMap;

use wavetank_process::{
    Description, InForce, Observation, Promise, Role,
    raft_core::{NodeId, Term},
};

use super::{BuiltIn, Fact, FactKind, Finding, ObservedServer, Transition, Unhashed, advice};
use crate::checking::{members::listed, names};

/// Checks that a new leader received votes in its term from a majority of its configuration. A
/// joint configuration requires a majority of both the old and the new voters. If a server's
/// messages could not be described, the check assumes that it may have voted for any candidate.
#[derive(Clone, Debug, Default, Hash)]
pub struct ElectionQuorum {
    /// For each candidate, the latest term in which it has received votes, and the servers that
    /// voted for it.
    votes: LiteMap<NodeId, (Term, BTreeSet<NodeId>)>,
    /// The pairs of a candidate and a voter whose inferred message of a later term has reached it, each with
    /// the candidate's term. The voter may have made that message before it entered the later term.
    late: LiteMap<(NodeId, NodeId), Term>,
    /// The last term in which each server was seen to lead.
    led: LiteMap<NodeId, Term>,
    /// Whether any server has sent a message that is marked as a vote. Only advice depends on it.
    has_marked_vote: Unhashed<bool>,
}

impl ElectionQuorum {
    fn note_vote(&mut self, from: NodeId, by: NodeId, message: &Description) {
        let Promise::Vote { candidate } = message.promise else { return };
        if candidate != by {
            return;
        }
        let (term, voters) = self.votes.entry(by).or_default();
        if *term < message.term {
            *term = message.term;
            voters.clear();
        }
        if *term == message.term {
            voters.insert(from);
        }
    }

    fn note_late(
        &mut self,
        from: NodeId,
        candidate: &ObservedServer,
        message: &Description,
        cluster: &[ObservedServer],
    ) {
        if let Some(shown) = candidate.observation.filter(|shown| shown.role == Role::Candidate)
            && shown.term < message.term
            && super::has_inferred_messages(from, cluster)
        {
            self.late.insert((candidate.id, from), shown.term);
        }
    }

    /// Counts the votes of a leader by the configuration that it had when it won. That
    /// configuration may have changed by the end of the event, so a majority of any configuration
    /// that was in force during the event is enough.
    fn count(&self, Transition { server: leader, before, now, cluster }: Transition<'_>) -> Finding {
        if leader.semantics.configuration == InForce::WhenAppended && leader.written().is_none() {
            // The configuration by which the leader counted is only in its log, which cannot be
            // read.
            return Finding::Unconcerned;
        }
        let heard = self.votes.get(&leader.id).filter(|(of, _)| *of == now.term);
        // No message carries a candidate's vote for itself. If it takes that vote back as it wins,
        // `Monotonic` says so.
        let has_own_vote = |shown: &Observation| shown.term == now.term && shown.vote == Some(leader.id);
        let own = (has_own_vote(before) || has_own_vote(now)).then_some(leader.id);
        let voted = |id: NodeId| Some(id) == own || heard.is_some_and(|(_, voters)| voters.contains(&id));
        let is_mute = |id: NodeId| cluster.iter().any(|server| server.id == id && server.is_mute);
        let may_have_voted =
            |id: NodeId| voted(id) || is_mute(id) || self.late.get(&(leader.id, id)) == Some(&now.term);
        let configurations = || leader.in_force(before, now);
        // A lone voter has no rival, so it need not record its own vote.
        let is_alone = configurations().any(|members| members.is_only_voter(leader.id));
        if is_alone && now.vote.is_none_or(|candidate| candidate == leader.id) {
            return Finding::Trivial;
        }
        if configurations().any(|members| members.is_quorum(voted)) {
            return Finding::Holds;
        }
        if configurations().any(|members| members.is_quorum(may_have_voted)) {
            return Finding::Trivial;
        }
        let voters = cluster.iter().map(|server| server.id).filter(|id| voted(*id)).collect::<Vec<_>>();
        let sum = configurations().next().map(|members| members.sum(voted)).unwrap_or_default();
        let votes = match &voters[..] {
            [] => "no votes".to_owned(),
            [voter] => format!("a vote from {voter}"),
            voters => format!("votes from {}", listed(voters)),
        };
        let with_own = |id: NodeId| voted(id) || id == leader.id;
        let lacks_only_own = configurations().any(|members| members.is_quorum(with_own));
        let cause = if lacks_only_own { "; it did not record a vote for itself" } else { "" };
        // A voter that shows its vote in memory has probably sent it, in a message that is not marked.
        let shows_vote = |server: &ObservedServer| {
            server.observation.is_some_and(|shown| (shown.term, shown.vote) == (now.term, Some(leader.id)))
        };
        let is_unmarked = |id: NodeId| cluster.iter().any(|server| server.id == id && shows_vote(server));
        let lacks_marks = configurations()
            .any(|members| members.is_quorum(|id| voted(id) || is_unmarked(id)))
            && !self.has_marked_vote.0;
        Finding::violated(format!(
            "{} became leader of {} with {votes}: that is {sum}{cause}{}",
            leader.id,
            now.term,
            advice::for_missing_quorum(leader, now, may_have_voted)
        ))
        .with(voters)
        .with_remedy(lacks_marks.then(|| advice::for_unmarked_votes(leader)))
    }
}

impl BuiltIn for ElectionQuorum {
    const NAME: &str = names::ELECTION_QUORUM;
    const INVARIANT: &str = "the leader of a term received votes from a majority in that term (paper, §5.2). \
        A vote only counts if the message names the candidate in `votes_for` (`Promise::Vote` in Rust).";
    const WANTS: &[FactKind] = &[FactKind::Changed, FactKind::Received, FactKind::Sent];
    const WANTS_ALL_SENT: bool = false;

    fn check(&mut self, fact: &Fact<'_>, position: usize, cluster: &[ObservedServer]) -> Finding {
        let id = cluster[position].id;
        match fact {
            Fact::Received { from, message } => {
                self.note_vote(*from, id, message);
                self.note_late(*from, &cluster[position], message, cluster);
            }
            Fact::Sent { to, message } => {
                self.has_marked_vote.0 |= message.promise == Promise::Vote { candidate: *to }
            }
            Fact::Observed { before, now }
                if now.role == Role::Leader && self.led.insert(id, now.term) != Some(now.term) =>
            {
                return self.count(Transition { server: &cluster[position], before, now, cluster });
            }
            _ => (),
        }
        Finding::Unconcerned
    }
}

#[cfg(test)]
mod tests {
    use wavetank_process::raft_core::LogIndex;

    use super::*;
    use crate::checking::checks::testing::{cluster, joint_change, node, observation, reconfigured, vote};

    /// The finding when n1, one of five servers, leads term 3 after it has received these votes,
    /// each as (voter, term, candidate). Only messages of the first `readable` servers can be
    /// described.
    fn elected(votes: &[(u64, u64, u64)], readable: usize) -> Finding {
        let mut check = ElectionQuorum::default();
        let mut cluster = cluster(5);
        cluster[readable..].iter_mut().for_each(|server| server.is_mute = true);
        for &(voter, term, candidate) in votes {
            let message = vote(term, candidate);
            check.check(&Fact::Received { from: node(voter), message: &message }, 0, &cluster);
        }
        let shown = |role| Observation { vote: Some(node(1)), ..observation(role, 3) };
        let (before, now) = (shown(Role::Candidate), shown(Role::Leader));
        check.check(&Fact::Observed { before: &before, now: &now }, 0, &cluster)
    }

    #[test]
    fn a_leader_without_a_majority_of_votes_of_its_term_is_a_violation() {
        assert_eq!(elected(&[(2, 3, 1), (4, 3, 1)], 5), Finding::Holds);
        let unfounded: [&[_]; 5] =
            [&[], &[(2, 3, 1)], &[(2, 3, 1), (2, 3, 1)], &[(2, 3, 1), (4, 2, 1)], &[(2, 3, 1), (4, 3, 5)]];
        for votes in unfounded {
            assert!(matches!(elected(votes, 5), Finding::Violated(_)), "{votes:?}");
        }
        assert_eq!(
            elected(&[(2, 3, 1), (4, 2, 1)], 5),
            Finding::violated(
                "n1 became leader of t3 with votes from n1 n2: that is only 2 of the 5 voters n1 n2 n3 n4 n5"
            )
            .with([1, 2].map(node))
        );
    }

    #[test]
    fn the_own_vote_counts_if_the_candidate_had_it() {
        let elected = |before: Observation| {
            let mut check = ElectionQuorum::default();
            let cluster = cluster(3);
            check.check(&Fact::Received { from: node(2), message: &vote(3, 1) }, 0, &cluster);
            let now = Observation { vote: None, ..observation(Role::Leader, 3) };
            check.check(&Fact::Observed { before: &before, now: &now }, 0, &cluster)
        };
        let candidate = |term, vote| Observation { vote, ..observation(Role::Candidate, term) };
        assert_eq!(elected(candidate(3, Some(node(1)))), Finding::Holds);
        let unrecorded = Finding::violated(
            "n1 became leader of t3 with a vote from n2: that is only 1 of the 3 voters n1 n2 n3; it did not \
             record a vote for itself",
        )
        .with([node(2)]);
        assert_eq!(elected(candidate(3, None)), unrecorded);
        assert_eq!(elected(candidate(2, Some(node(1)))), unrecorded);
    }

    #[test]
    fn a_server_with_undecodable_messages_may_have_voted() {
        assert_eq!(elected(&[(2, 3, 1)], 4), Finding::Trivial, "n5 was not understood");
        assert_eq!(elected(&[], 0), Finding::Trivial);
    }

    #[test]
    fn the_votes_of_either_half_count_by_the_configuration_that_the_leader_applied() {
        let elected = |voters: &[u64], applied: u64| {
            let mut check = ElectionQuorum::default();
            let mut cluster = cluster(6);
            for server in &mut cluster {
                server.configurations = cluster_of_five();
            }
            reconfigured(&mut cluster[0], &[(2, joint_change())], 2);
            for &voter in voters {
                check.check(&Fact::Received { from: node(voter), message: &vote(3, 1) }, 0, &cluster);
            }
            let shown = |role| Observation {
                applied: LogIndex(applied),
                vote: Some(node(1)),
                ..observation(role, 3)
            };
            let (before, now) = (shown(Role::Candidate), shown(Role::Leader));
            check.check(&Fact::Observed { before: &before, now: &now }, 0, &cluster)
        };
        assert_eq!(elected(&[4, 5], 2), Finding::Holds, "n1 n4 n5 of either half");
        assert_eq!(elected(&[2, 4, 6], 2), Finding::Holds, "n1 n2 n4, and n1 n4 n6");
        assert_eq!(elected(&[2, 3], 1), Finding::Holds, "it has not applied the change");
        assert!(matches!(elected(&[2, 3], 2), Finding::Violated(_)), "of the outgoing half only");
        assert!(matches!(elected(&[4, 6], 2), Finding::Violated(_)), "of the incoming half only");
    }

    fn cluster_of_five() -> crate::checking::checks::configurations::Configurations {
        cluster(5).remove(0).configurations
    }
}
