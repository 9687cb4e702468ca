//! Leader Append-Only (Figure 3): a leader never overwrites or deletes entries in its log; it only
//! appends new ones.

use litemap::LiteMap;

use wavetank_process::{
    Observation, Role,
    raft_core::{LogIndex, NodeId, Term},
};

use super::{BuiltIn, Fact, FactKind, Finding, ObservedServer};
use crate::checking::names;

/// Checks that a server only appends to its log, both in memory and on disk, for as long as it is
/// the leader of a term.
#[derive(Clone, Debug, Default, Hash)]
pub struct LeaderAppendOnly {
    /// For each leader that has replaced entries: its term, and the last index before them. Only
    /// the state after the event shows whether the server still led at that moment.
    replaced: LiteMap<NodeId, (Term, LogIndex)>,
}

impl LeaderAppendOnly {
    /// Compares the log of a leader with the same log before the event.
    fn compare(&mut self, server: &ObservedServer, before: &Observation, now: &Observation) -> Finding {
        let replaced = self.replaced.remove(&server.id);
        let leads = |shown: &Observation| shown.role == Role::Leader;
        if !leads(before) || !leads(now) || before.term != now.term {
            return Finding::Unconcerned;
        }
        if let Some((_, kept)) = replaced.filter(|(term, _)| *term == now.term) {
            return Finding::violated(format!(
                "{} is the leader of {} but overwrote its own log starting at index {}",
                server.id,
                now.term,
                kept.next()
            ))
            .at([kept.next()]);
        }
        let (last, still) = (before.last, server.written().and_then(|log| log.entry(before.last.index)));
        let cut = now.last.index < last.index;
        let other = still.is_some_and(|entry| entry.term != last.term);
        if cut || other {
            return Finding::violated(format!(
                "{} is the leader of {} but removed entry {last} from its log, which now ends at {}",
                server.id, now.term, now.last
            ))
            .at([last.index]);
        }
        if last == now.last { Finding::Trivial } else { Finding::Holds }
    }
}

impl BuiltIn for LeaderAppendOnly {
    const NAME: &str = names::LEADER_APPEND_ONLY;
    const INVARIANT: &str = "a leader never overwrites or deletes entries in its own log (paper, Figure 3).";
    const WANTS: &[FactKind] =
        &[FactKind::Changed, FactKind::Unchanged, FactKind::Recovered, FactKind::Wrote, FactKind::Crashed];

    fn check(&mut self, fact: &Fact<'_>, position: usize, cluster: &[ObservedServer]) -> Finding {
        let server = &cluster[position];
        match fact {
            Fact::Wrote { kept: Some(kept) } => {
                if let Some(shown) = server.observation.filter(|shown| shown.role == Role::Leader) {
                    self.replaced.insert(server.id, (shown.term, *kept));
                }
                Finding::Unconcerned
            }
            Fact::Observed { before, now } => self.compare(server, before, now),
            Fact::Recovered { .. } | Fact::Crashed => {
                self.replaced.remove(&server.id);
                Finding::Unconcerned
            }
            _ => Finding::Unconcerned,
        }
    }
}

#[cfg(test)]
mod tests {
    use wavetank_process::raft_core::EntryId;

    use super::*;
    use crate::checking::checks::testing::{cluster, durable, observation};

    fn leader(term: u64, last: EntryId) -> Observation {
        Observation { last, ..observation(Role::Leader, term) }
    }

    fn compare(before: &Observation, now: &Observation, written: &[u64]) -> Finding {
        let mut cluster = cluster(1);
        durable(&mut cluster[0], 3, None, written);
        LeaderAppendOnly::default().check(&Fact::Observed { before, now }, 0, &cluster)
    }

    #[test]
    fn a_leader_whose_log_loses_its_end_is_a_violation() {
        let before = leader(3, EntryId::new(2, 2));
        assert_eq!(compare(&before, &leader(3, EntryId::new(3, 3)), &[1, 2, 3]), Finding::Holds);
        assert_eq!(compare(&before, &before, &[1, 2]), Finding::Trivial);
        assert_eq!(
            compare(&before, &leader(3, EntryId::new(1, 1)), &[1]),
            Finding::violated(
                "n1 is the leader of t3 but removed entry 2@2 from its log, which now ends at 1@1".to_owned()
            )
            .at([LogIndex(2)])
        );
        let overwritten = compare(&before, &leader(3, EntryId::new(3, 3)), &[1, 3, 3]);
        assert!(matches!(overwritten, Finding::Violated(_)));
        let follower = Observation { role: Role::Follower, ..leader(4, EntryId::new(1, 1)) };
        assert_eq!(compare(&before, &follower, &[1]), Finding::Unconcerned, "it has stepped down");
    }

    #[test]
    fn a_leader_that_replaces_entries_is_a_violation_once_it_is_seen_to_lead_still() {
        let replaced = |now: &Observation| {
            let mut check = LeaderAppendOnly::default();
            let mut cluster = cluster(1);
            durable(&mut cluster[0], 3, None, &[1, 3]);
            let before = leader(3, EntryId::new(3, 2));
            cluster[0].observation = Some(before);
            check.check(&Fact::Wrote { kept: Some(LogIndex(1)) }, 0, &cluster);
            check.check(&Fact::Observed { before: &before, now }, 0, &cluster)
        };
        assert_eq!(
            replaced(&leader(3, EntryId::new(3, 2))),
            Finding::violated("n1 is the leader of t3 but overwrote its own log starting at index 2")
                .at([LogIndex(2)])
        );
        assert_eq!(replaced(&observation(Role::Follower, 4)), Finding::Unconcerned, "it follows t4 by now");
    }
}
