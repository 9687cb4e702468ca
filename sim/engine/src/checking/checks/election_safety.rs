//! Election Safety (Figure 3): each term has at most one leader.

use litemap::LiteMap;

use wavetank_process::{
    Role,
    raft_core::{NodeId, Term},
};

use super::{BuiltIn, Fact, FactKind, Finding, ObservedServer};
use crate::checking::names;

/// Checks that each term has at most one leader over the entire run. A leader whose term is not yet
/// durable is ignored, because the only voter in a cluster may become leader, lose power, and
/// forget that term. The `Promises` check ensures that such a server has not announced the term to
/// others.
#[derive(Clone, Debug, Default, Hash)]
pub struct ElectionSafety {
    leaders: LiteMap<Term, NodeId>,
}

impl BuiltIn for ElectionSafety {
    const NAME: &str = names::ELECTION_SAFETY;
    const INVARIANT: &str = "each term has at most one leader (paper, Figure 3).";
    const WANTS: &[FactKind] = &[FactKind::Changed, FactKind::Unchanged, FactKind::Recovered];

    fn check(&mut self, fact: &Fact<'_>, position: usize, cluster: &[ObservedServer]) -> Finding {
        let (Fact::Observed { now, .. } | Fact::Recovered { now, .. }) = fact else {
            return Finding::Unconcerned;
        };
        if now.role != Role::Leader {
            return Finding::Unconcerned;
        }
        let server = &cluster[position];
        if server.durable().is_some_and(|disk| disk.term < now.term) {
            return Finding::Unconcerned;
        }
        let id = server.id;
        let is_first = self.leaders.is_empty();
        match self.leaders.insert(now.term, id) {
            // The first leader of a run could not have led a term of another leader. Every later
            // leader could.
            None if is_first => Finding::Trivial,
            None => Finding::Holds,
            Some(leader) if leader == id => Finding::Trivial,
            Some(leader) => {
                Finding::violated(format!("{leader} and {id} both became leader of {}", now.term))
                    .with([leader])
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use wavetank_process::Role;

    use super::*;
    use crate::checking::checks::testing::{cluster, durable, observation};

    #[test]
    fn two_leaders_of_one_term_are_a_violation_even_if_the_first_is_gone() {
        let mut check = ElectionSafety::default();
        let mut cluster = cluster(3);
        cluster.iter_mut().for_each(|server| durable(server, 3, None, &[]));
        let leader = |term| observation(Role::Leader, term);
        assert_eq!(
            check.check(&Fact::Recovered { now: &leader(2), log: None }, 0, &cluster),
            Finding::Trivial
        );
        assert_eq!(check.check(&Fact::Recovered { now: &leader(3), log: None }, 1, &cluster), Finding::Holds);
        assert_eq!(
            check.check(&Fact::Recovered { now: &leader(2), log: None }, 0, &cluster),
            Finding::Trivial
        );
        assert_eq!(
            check.check(&Fact::Recovered { now: &leader(2), log: None }, 2, &cluster),
            Finding::violated("n1 and n3 both became leader of t2").with([cluster[0].id])
        );
        // The term on its disk is t3.
        assert_eq!(
            check.check(&Fact::Recovered { now: &leader(4), log: None }, 0, &cluster),
            Finding::Unconcerned
        );
        let follower = observation(Role::Follower, 2);
        assert_eq!(
            check.check(&Fact::Recovered { now: &follower, log: None }, 1, &cluster),
            Finding::Unconcerned
        );
    }
}
