//! Checks that every term begins with an election (§5.1 of the paper, §3.3). A server may only
//! enter a term if some server has campaigned in it.
//!
//! A server that enters a term without an election deposes the leader unnecessarily, which no other
//! check would detect.

use std::collections::BTreeSet;

use wavetank_process::{
    Observation, Promise, Role,
    raft_core::{NodeId, Term},
};

use super::{BuiltIn, Fact, FactKind, Finding, ObservedServer};
use crate::checking::{names, rules};

/// Checks that a server only enters a term if it campaigns in that term or another server already
/// has. A term recovered from disk is accepted without checking.
#[derive(Clone, Debug, Default, Hash)]
pub struct TermOrigin {
    /// The terms in which a server has campaigned.
    contested: BTreeSet<Term>,
}

impl TermOrigin {
    fn enter(&mut self, id: NodeId, now: &Observation) -> Finding {
        // A campaign needs no vote: a candidate may write its term first and its vote
        // afterwards, and a lone voter may record none.
        let campaigns = matches!(now.role, Role::Candidate | Role::Leader);
        // A server that handles several inputs at once may have begun its next pre-vote already.
        let has_campaigned = now.vote == Some(id);
        if campaigns || has_campaigned {
            self.contested.insert(now.term);
            return Finding::Trivial;
        }
        if self.contested.contains(&now.term) {
            return Finding::Holds;
        }
        Finding::violated(format!("{id} entered {}, but no server had campaigned in that term", now.term))
            .breaks(rules::TERM_BY_ELECTION)
    }
}

/// Whether a server can have begun this term by its own vote alone, and does not show the term yet.
fn wins_alone(server: &ObservedServer, term: Term) -> bool {
    server.observation.is_some_and(|shown| shown.term < term) && server.members().is_only_voter(server.id)
}

impl BuiltIn for TermOrigin {
    const NAME: &str = names::TERM_ORIGIN;
    const INVARIANT: &str = "every term begins with a server starting an election (paper, §5.1).";
    const WANTS: &[FactKind] = &[FactKind::Changed, FactKind::Recovered, FactKind::Sent];

    fn check(&mut self, fact: &Fact<'_>, position: usize, cluster: &[ObservedServer]) -> Finding {
        let id = cluster[position].id;
        match fact {
            Fact::Observed { before, now } if before.term < now.term => self.enter(id, now),
            Fact::Recovered { now, .. } => {
                self.contested.insert(now.term);
                Finding::Unconcerned
            }
            // A candidate may lose its election in the same event in which it began. Only its
            // requests for votes show that it campaigned. The only voter asks for no votes, and
            // blocking code may send messages in the same event in which it is elected.
            Fact::Sent { message, .. }
                if message.promise == (Promise::Vote { candidate: id })
                    || wins_alone(&cluster[position], message.term) =>
            {
                self.contested.insert(message.term);
                Finding::Unconcerned
            }
            _ => Finding::Unconcerned,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checking::checks::testing::{acknowledgement, cluster, node, observation, vote};

    fn enters(check: &mut TermOrigin, position: usize, term: u64, vote: Option<u64>) -> Finding {
        let (before, now) = (observation(Role::Follower, term - 1), observation(Role::Follower, term));
        let stands = vote == Some(position as u64 + 1);
        let role = if stands { Role::Candidate } else { Role::Follower };
        let now = Observation { vote: vote.map(node), role, ..now };
        check.check(&Fact::Observed { before: &before, now: &now }, position, &cluster(3))
    }

    #[test]
    fn a_term_without_a_candidate_is_a_violation() {
        let mut check = TermOrigin::default();
        assert_eq!(enters(&mut check, 0, 4, Some(1)), Finding::Trivial);
        assert_eq!(enters(&mut check, 1, 4, None), Finding::Holds);
        assert_eq!(
            enters(&mut check, 1, 5, None),
            Finding::violated("n2 entered t5, but no server had campaigned in that term".to_owned())
                .breaks(rules::TERM_BY_ELECTION)
        );
        assert!(matches!(enters(&mut check, 1, 6, Some(3)), Finding::Violated(_)), "n3 did not");
    }

    #[test]
    fn a_campaign_may_be_over_before_it_is_seen() {
        let votes_for = |vote| {
            let before = observation(Role::Candidate, 3);
            let now = Observation { vote, ..observation(Role::PreCandidate, 4) };
            TermOrigin::default().check(&Fact::Observed { before: &before, now: &now }, 0, &cluster(3))
        };
        assert_eq!(votes_for(Some(node(1))), Finding::Trivial);
        assert!(matches!(votes_for(None), Finding::Violated(_)));
    }

    #[test]
    fn a_campaign_may_begin_before_the_candidate_records_its_vote() {
        let enters_as = |role| {
            let before = observation(Role::Follower, 3);
            let fact = Fact::Observed { before: &before, now: &observation(role, 4) };
            TermOrigin::default().check(&fact, 0, &cluster(3))
        };
        assert_eq!(enters_as(Role::Candidate), Finding::Trivial);
        assert_eq!(enters_as(Role::Leader), Finding::Trivial);
        assert!(matches!(enters_as(Role::PreCandidate), Finding::Violated(_)));
    }

    #[test]
    fn a_vote_request_is_evidence_of_a_campaign() {
        let mut check = TermOrigin::default();
        check.check(&Fact::Sent { to: node(2), message: &vote(7, 1) }, 0, &cluster(3));
        assert_eq!(enters(&mut check, 1, 7, None), Finding::Holds);
        check.check(&Fact::Sent { to: node(2), message: &vote(8, 3) }, 0, &cluster(3));
        assert!(
            matches!(enters(&mut check, 1, 8, None), Finding::Violated(_)),
            "a vote for n3 is not n3 standing"
        );
    }

    #[test]
    fn only_a_lone_voter_begins_a_term_without_a_request_for_votes() {
        let enters_after_message = |voters| {
            let mut cluster = cluster(voters);
            cluster[0].observation = Some(observation(Role::Follower, 7));
            let mut check = TermOrigin::default();
            check.check(&Fact::Sent { to: node(2), message: &acknowledgement(8, 1) }, 0, &cluster);
            enters(&mut check, 1, 8, None)
        };
        assert_eq!(enters_after_message(1), Finding::Holds);
        assert!(matches!(enters_after_message(3), Finding::Violated(_)));
    }
}
