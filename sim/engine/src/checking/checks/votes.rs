//! Checks votes (Figure 2, "votedFor"; §3.4): a server votes at most once per term, and remembers
//! its vote after a crash.

use litemap::LiteMap;

use wavetank_process::{
    Promise,
    raft_core::{NodeId, Term},
};

use super::{BuiltIn, Fact, FactKind, Finding, ObservedServer, leader_of};
use crate::checking::{names, rules};

/// Checks that a server sends at most one vote per term, and that the vote survives crashes. There
/// is one exception: some implementations record the leader of the term as their vote, and then
/// grant a delayed vote request from that leader. This is harmless because no other server can be
/// elected in that term.
#[derive(Clone, Debug, Default, Hash)]
pub struct Votes {
    /// For each term and server, the candidate that got the server's vote, according to the
    /// messages that the server sent.
    sent: LiteMap<(Term, NodeId), NodeId>,
    /// The latest vote that each server has sent.
    latest: LiteMap<NodeId, (Term, NodeId)>,
}

impl Votes {
    /// After a crash, the disk must still hold the latest vote that the server has sent.
    fn after_crash(&self, server: &ObservedServer, cluster: &[ObservedServer]) -> Finding {
        let (Some(&(term, candidate)), Some(left)) = (self.latest.get(&server.id), server.durable()) else {
            return Finding::Unconcerned;
        };
        let is_kept = |vote| vote == candidate || leader_of(term, cluster) == Some(vote);
        if left.term < term || (left.term == term && !left.vote.is_some_and(is_kept)) {
            let vote = left.vote.map_or("nobody".to_owned(), |vote| vote.to_string());
            return Finding::violated(format!(
                "{} sent its vote for {candidate} in {term}, but after the crash its disk contains {} and a \
                 vote for {vote}, so it could vote again",
                server.id, left.term
            ))
            .in_terms([term])
            .breaks(rules::VOTE_DURABLE);
        }
        Finding::Holds
    }
}

impl BuiltIn for Votes {
    const NAME: &str = names::VOTES;
    const INVARIANT: &str =
        "a server votes at most once per term, and its vote survives a crash (paper, §5.2).";
    const WANTS: &[FactKind] = &[FactKind::Sent, FactKind::Crashed];
    const WANTS_ALL_SENT: bool = false;

    fn check(&mut self, fact: &Fact<'_>, position: usize, cluster: &[ObservedServer]) -> Finding {
        match fact {
            Fact::Sent { to: _, message } => {
                let Promise::Vote { candidate } = message.promise else { return Finding::Unconcerned };
                let (voter, term) = (cluster[position].id, message.term);
                let latest = self.latest.entry(voter).or_insert((term, candidate));
                *latest = (*latest).max((term, candidate));
                match self.sent.insert((term, voter), candidate) {
                    None => Finding::Trivial,
                    Some(first) if first == candidate || leader_of(term, cluster) == Some(candidate) => {
                        Finding::Holds
                    }
                    Some(first) => {
                        Finding::violated(format!("{voter} voted for both {first} and {candidate} in {term}"))
                    }
                }
            }
            Fact::Crashed => self.after_crash(&cluster[position], cluster),
            _ => Finding::Unconcerned,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checking::checks::testing::{cluster, durable, node, vote};

    #[test]
    fn a_second_vote_in_a_term_is_a_violation() {
        let mut check = Votes::default();
        let cluster = cluster(3);
        let sent = |check: &mut Votes, term, candidate| {
            let message = vote(term, candidate);
            check.check(&Fact::Sent { to: node(candidate), message: &message }, 0, &cluster)
        };
        assert_eq!(sent(&mut check, 1, 2), Finding::Trivial);
        assert_eq!(sent(&mut check, 1, 2), Finding::Holds, "a repeated vote is the same vote");
        assert_eq!(sent(&mut check, 2, 3), Finding::Trivial);
        assert_eq!(sent(&mut check, 1, 3), Finding::violated("n1 voted for both n2 and n3 in t1".to_owned()));
    }

    #[test]
    fn a_late_vote_for_the_leader_of_the_term_is_not_a_second_vote() {
        let (mut check, mut cluster) = (Votes::default(), cluster(3));
        cluster[2].led.insert(Term(4));
        let mut sent = |candidate| {
            let message = vote(4, candidate);
            check.check(&Fact::Sent { to: node(candidate), message: &message }, 0, &cluster)
        };
        assert_eq!([sent(2), sent(3)], [Finding::Trivial, Finding::Holds]);
        assert!(matches!(sent(2), Finding::Violated(_)), "n2 does not lead");
        durable(&mut cluster[0], 4, Some(3), &[]);
        assert_eq!(check.check(&Fact::Crashed, 0, &cluster), Finding::Holds);
    }

    #[test]
    fn a_vote_forgotten_in_a_crash_is_a_violation() {
        let mut check = Votes::default();
        let mut cluster = cluster(3);
        let message = vote(4, 2);
        check.check(&Fact::Sent { to: node(2), message: &message }, 0, &cluster);
        for (term, vote, holds) in
            [(4, Some(2), true), (5, None, true), (4, None, false), (4, Some(3), false), (3, Some(2), false)]
        {
            durable(&mut cluster[0], term, vote, &[]);
            let finding = check.check(&Fact::Crashed, 0, &cluster);
            assert_eq!(finding == Finding::Holds, holds, "term {term}, vote {vote:?}: {finding:?}");
        }
        assert_eq!(check.check(&Fact::Crashed, 1, &cluster), Finding::Unconcerned, "n2 never voted");
    }
}
