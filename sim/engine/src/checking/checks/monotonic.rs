//! Checks the values that must never decrease (Figure 2: "increases monotonically"). These are the
//! term, commit index and applied index within an incarnation, and the durable term over the entire
//! run.

use litemap::LiteMap;

use wavetank_process::{
    Acknowledgement, Observation, Promise,
    raft_core::{LogIndex, NodeId, Term},
};

use super::{BuiltIn, Clause, Fact, FactKind, Finding, ObservedServer, leader_of};
use crate::checking::{names, rules};

/// Checks that terms, commit indexes and applied indexes never decrease, and that a server never
/// overwrites an entry that it knows is committed (§3.6.2). A server must also keep its vote until
/// the term ends, except that it may change its vote to the leader of that term. This is harmless
/// because the term already has a leader, so no other server can be elected in it.
///
/// Until the term ends, a server must also keep the entries that it has acknowledged, because the
/// leader counts them as replicated and never reconsiders.
#[derive(Clone, Debug, Default, Hash)]
pub struct Monotonic {
    durable_terms: LiteMap<NodeId, Term>,
    /// The last term in which each running server has acknowledged entries to its leader, and up to
    /// where.
    acknowledged: LiteMap<NodeId, (Term, LogIndex)>,
}

const TERMS_GROW: Clause = Clause { kind: "term-decreased", text: "a server's term never decreases" };
const INDEXES_GROW: Clause = Clause {
    kind: "index-decreased",
    text: "the commit index and applied index never decrease while a server is running",
};
const INDEXES_IN_ORDER: Clause = Clause {
    kind: "indexes-out-of-order",
    text: "a server only applies committed entries, and only commits entries in its log",
};
const ACKNOWLEDGED_KEPT: Clause = Clause {
    kind: "acknowledged-entry-lost",
    text: "within a term, a server keeps the entries that it has acknowledged",
};

impl Monotonic {
    fn durable_term(&mut self, server: &ObservedServer) -> Finding {
        let Some(durable) = server.durable() else { return Finding::Unconcerned };
        let before = self.durable_terms.insert(server.id, durable.term).unwrap_or_default();
        if durable.term < before {
            return Finding::violated(format!(
                "{}'s durable term decreased from {before} to {}",
                server.id, durable.term
            ))
            .in_terms([before, durable.term])
            .against(TERMS_GROW);
        }
        if before == Term(0) { Finding::Trivial } else { Finding::Holds }
    }

    fn note_acknowledged(&mut self, server: &ObservedServer, term: Term, index: LogIndex) {
        let known = self.acknowledged.entry(server.id).or_default();
        *known = (*known).max((term, index));
    }

    /// What a server has acknowledged and then removed, still in the same term.
    fn cut_acknowledged(&self, server: &ObservedServer) -> Option<String> {
        let (log, (term, index)) = server.written().zip(self.acknowledged.get(&server.id))?;
        let last = log.last();
        // Entries of a later term may be written before that term itself.
        (log.term == *term && last.term <= *term && last.index < *index).then(|| {
            format!(
                "{} sent the leader of {term} an acknowledgement up to index {index}, then truncated its \
                 log after index {} while still in {term}",
                server.id, last.index
            )
        })
    }
}

impl BuiltIn for Monotonic {
    const NAME: &str = names::MONOTONIC;
    const INVARIANT: &str = "a server keeps its vote until the term ends; otherwise a term could have two \
        leaders. It also keeps the entries that it has acknowledged. Terms and commit indexes never decrease \
        (paper, Figure 2, §5.2).";
    const WANTS: &[FactKind] = &[
        FactKind::Changed,
        FactKind::Unchanged,
        FactKind::Sent,
        FactKind::Wrote,
        FactKind::Persisted,
        FactKind::Crashed,
    ];
    const WANTS_IDLE_SERVERS: bool = true;
    const WANTS_SENT_WITHOUT_PROMISE: bool = false;

    fn check(&mut self, fact: &Fact<'_>, position: usize, cluster: &[ObservedServer]) -> Finding {
        let server = &cluster[position];
        match fact {
            Fact::Observed { before, now } => {
                // An implementation may be allowed to change its vote. Any other value that went
                // back in the same event is still reported.
                if let Some(found) = regression(server.id, before, now) {
                    return found;
                }
                match lost_vote(before, now, cluster) {
                    None if monotonic_values(before) == monotonic_values(now) => Finding::Trivial,
                    None => Finding::Holds,
                    Some(what) => {
                        Finding::violated(format!("{}: {what}", server.id)).breaks(rules::VOTE_KEPT)
                    }
                }
            }
            Fact::Persisted => self.durable_term(server),
            Fact::Crashed => {
                self.acknowledged.remove(&server.id);
                self.durable_term(server)
            }
            Fact::Wrote { kept: Some(kept) } => {
                match (kept_committed(server, *kept), self.cut_acknowledged(server)) {
                    (found @ Finding::Violated(_), _) | (found, None) => found,
                    (_, Some(what)) => Finding::violated(what).at([kept.next()]).against(ACKNOWLEDGED_KEPT),
                }
            }
            Fact::Sent { to, message } => {
                if let Promise::Holds { index } = message.promise
                    && server.semantics.acknowledgement == Acknowledgement::LeadersLog
                    && leader_of(message.term, cluster) == Some(*to)
                {
                    self.note_acknowledged(server, message.term, index);
                }
                Finding::Unconcerned
            }
            Fact::Recovered { .. }
            | Fact::Received { .. }
            | Fact::Wrote { kept: None }
            | Fact::Answered(_) => Finding::Unconcerned,
        }
    }
}

/// Whether a server that replaced its log after `kept` has kept the entries that it knew to be
/// committed.
fn kept_committed(server: &ObservedServer, kept: LogIndex) -> Finding {
    match &server.observation {
        Some(before) if kept < before.commit => Finding::violated(format!(
            "{} overwrote its log starting at index {}, although its commit index was {}",
            server.id,
            kept.next(),
            before.commit
        ))
        .at([kept.next()])
        .breaks(rules::COMMITTED_KEPT),
        Some(_) => Finding::Holds,
        None => Finding::Unconcerned,
    }
}

/// The values that never decrease, and the vote that belongs to the term.
fn monotonic_values(shown: &Observation) -> (Term, Option<NodeId>, LogIndex, LogIndex) {
    (shown.term, shown.vote, shown.commit, shown.applied)
}

/// A vote that was changed or taken back within its term.
fn lost_vote(before: &Observation, now: &Observation, cluster: &[ObservedServer]) -> Option<String> {
    let was = before.vote.filter(|_| now.term == before.term && now.vote != before.vote)?;
    match now.vote {
        None => Some(format!("it withdrew its vote for {was} in {}", now.term)),
        Some(is) if leader_of(now.term, cluster) == Some(is) => None,
        Some(is) => Some(format!("its vote in {} changed from {was} to {is}", now.term)),
    }
}

/// The violation if something has gone back, or is out of order.
fn regression(id: NodeId, before: &Observation, now: &Observation) -> Option<Finding> {
    let violated = |what: String, clause| Finding::violated(format!("{id}: {what}")).against(clause);
    if now.term < before.term {
        let what = format!("its term decreased from {} to {}", before.term, now.term);
        return Some(violated(what, TERMS_GROW).in_terms([before.term]));
    }
    if now.commit < before.commit {
        let what = format!("its commit index decreased from {} to {}", before.commit, now.commit);
        return Some(violated(what, INDEXES_GROW).at([before.commit]));
    }
    if now.applied < before.applied {
        let what = format!("its applied index decreased from {} to {}", before.applied, now.applied);
        return Some(violated(what, INDEXES_GROW).at([before.applied]));
    }
    if now.commit < now.applied {
        let what = format!("its applied index {} exceeds its commit index {}", now.applied, now.commit);
        return Some(violated(what, INDEXES_IN_ORDER).at([now.applied]));
    }
    if now.last.index < now.commit {
        let what = format!("its commit index is {}, but its log ends at {}", now.commit, now.last);
        return Some(violated(what, INDEXES_IN_ORDER).at([now.commit]));
    }
    None
}

#[cfg(test)]
mod tests {
    use wavetank_process::{Role, raft_core::EntryId};

    use super::*;
    use crate::checking::checks::testing::{acknowledgement, cluster, durable, node, observation};

    fn finding(before: &Observation, now: &Observation) -> Finding {
        Monotonic::default().check(&Fact::Observed { before, now }, 0, &cluster(1))
    }

    #[test]
    fn each_regression_is_a_violation() {
        let base = Observation {
            vote: Some(node(1)),
            last: EntryId::new(3, 7),
            commit: LogIndex(5),
            applied: LogIndex(4),
            ..observation(Role::Follower, 3)
        };
        assert_eq!(finding(&base, &base), Finding::Trivial);
        let later = Observation { vote: None, last: EntryId::new(3, 7), ..observation(Role::Follower, 4) };
        assert_eq!(
            finding(&base, &Observation { commit: LogIndex(5), applied: LogIndex(4), ..later }),
            Finding::Holds
        );
        let regressions = [
            Observation { term: Term(2), ..base },
            Observation { vote: None, ..base },
            Observation { vote: Some(node(2)), ..base },
            Observation { commit: LogIndex(4), ..base },
            Observation { applied: LogIndex(3), ..base },
            Observation { applied: LogIndex(6), ..base },
            Observation { last: EntryId::new(3, 4), ..base },
        ];
        for now in &regressions {
            assert!(matches!(finding(&base, now), Finding::Violated(_)), "{now:?}");
        }
    }

    /// The report then shows how the server got there, however long ago.
    #[test]
    fn a_regression_names_the_lost_state() {
        let base =
            Observation { last: EntryId::new(3, 7), commit: LogIndex(5), ..observation(Role::Follower, 3) };
        let about = |now| match finding(&base, &now) {
            Finding::Violated(details) => details.about,
            other => panic!("{other:?}"),
        };
        assert!(about(Observation { term: Term(2), ..base }).terms.contains(&Term(3)));
        assert!(about(Observation { commit: LogIndex(4), ..base }).indexes.contains(&LogIndex(5)));
    }

    #[test]
    fn the_leader_of_a_term_may_take_the_place_of_a_vote() {
        let vote = |vote| Observation { vote: Some(node(vote)), ..observation(Role::Follower, 3) };
        let mut cluster = cluster(3);
        let mut changed = |term| {
            cluster[1].led.insert(Term(term));
            Monotonic::default().check(&Fact::Observed { before: &vote(3), now: &vote(2) }, 0, &cluster)
        };
        assert!(matches!(changed(2), Finding::Violated(_)), "n2 led t2 only");
        assert_eq!(changed(3), Finding::Holds);
    }

    #[test]
    fn acknowledged_entries_stay_until_the_term_ends() {
        let cut = |leader: u64, term: u64, terms: &[u64]| {
            let (mut cluster, mut check) = (cluster(3), Monotonic::default());
            cluster[1].led.insert(Term(3));
            let fact = Fact::Sent { to: node(leader), message: &acknowledgement(3, 2) };
            assert_eq!(check.check(&fact, 0, &cluster), Finding::Unconcerned);
            durable(&mut cluster[0], term, None, terms);
            check.check(&Fact::Wrote { kept: Some(LogIndex(0)) }, 0, &cluster)
        };
        assert!(matches!(cut(2, 3, &[1]), Finding::Violated(_)));
        assert_eq!(cut(2, 3, &[1, 3]), Finding::Unconcerned, "the same entries were written again");
        assert_eq!(cut(2, 4, &[1]), Finding::Unconcerned, "a later leader may replace them");
        assert_eq!(cut(3, 3, &[1]), Finding::Unconcerned, "n3 does not lead");
    }

    #[test]
    fn replacing_what_is_known_to_be_committed_is_a_violation() {
        let replaced = |kept: u64| {
            let mut cluster = cluster(1);
            cluster[0].observation =
                Some(Observation { commit: LogIndex(5), ..observation(Role::Follower, 3) });
            Monotonic::default().check(&Fact::Wrote { kept: Some(LogIndex(kept)) }, 0, &cluster)
        };
        assert_eq!(replaced(5), Finding::Holds);
        assert_eq!(
            replaced(4),
            Finding::violated("n1 overwrote its log starting at index 5, although its commit index was 5")
                .at([LogIndex(5)])
                .breaks(rules::COMMITTED_KEPT)
        );
    }

    #[test]
    fn a_durable_term_that_goes_back_is_a_violation() {
        let mut check = Monotonic::default();
        let mut cluster = cluster(1);
        for (term, violated) in [(3, false), (3, false), (4, false), (2, true)] {
            durable(&mut cluster[0], term, None, &[]);
            let finding = check.check(&Fact::Crashed, 0, &cluster);
            assert_eq!(matches!(finding, Finding::Violated(_)), violated, "term {term}");
        }
    }
}
