//! Checks that a restarted process recovers exactly the state stored on its disk.

use wavetank_process::raft_core::{EntryId, LogIndex, LogSlice, NodeId, Term};

use super::{BuiltIn, Fact, FactKind, Finding, ObservedServer};
use crate::checking::{
    audit::{AuditEntry, DurableState},
    names,
};

/// The kind of a violation by a server that has recovered less than its disk holds.
pub(crate) const STATE_LOST: &str = "state-lost";

/// Checks that the term, vote and log entries of a recovered process match the state that an
/// auditor reads from its disk, and that its state machine starts from the snapshot on disk. If the
/// process does not expose its log, only the last entry is compared.
#[derive(Clone, Debug, Hash)]
pub struct Recovery;

impl BuiltIn for Recovery {
    const NAME: &str = names::RECOVERY;
    const INVARIANT: &str = "a restarted server recovers exactly the state on its disk (paper, Figure 2).";
    const WANTS: &[FactKind] = &[FactKind::Recovered];

    fn check(&mut self, fact: &Fact<'_>, position: usize, cluster: &[ObservedServer]) -> Finding {
        let server = &cluster[position];
        let (Fact::Recovered { now, log }, Some(disk)) = (fact, server.written()) else {
            return Finding::Unconcerned;
        };
        let on_disk = (disk.term, disk.vote, disk.last());
        let recovered = (now.term, now.vote, now.last);
        // The paper's first term is 0, and that of some Rafts is 1. They need not write it.
        let is_first_term =
            on_disk == (Term(0), None, EntryId::ORIGIN) && recovered == (Term(1), None, EntryId::ORIGIN);
        if recovered != on_disk && !is_first_term {
            let told = |(term, vote, last): (Term, Option<NodeId>, EntryId), terms: Option<Vec<Term>>| {
                let vote = vote.map_or("no vote".to_owned(), |vote| format!("vote {vote}"));
                let terms = terms.filter(|terms| (1..=MAX_SHOWN).contains(&terms.len()));
                let terms = terms.map(|terms| format!(" (terms {})", shown(&terms))).unwrap_or_default();
                format!("{term}, {vote}, log to {last}{terms}")
            };
            let in_memory = log.map(|log| log.iter().map(|(id, _)| id.term).collect());
            let written = disk.log.iter().map(|entry| entry.term).collect();
            let (id, recovered, on_disk) =
                (server.id, told(recovered, in_memory), told(on_disk, Some(written)));
            return Finding::violated(format!(
                "{id} recovered {recovered}, but its disk contains {on_disk}: it must recover all of this \
                 state"
            ))
            .of_kind(STATE_LOST)
            .in_terms([disk.term]);
        }
        let covered = disk.snapshot.as_ref().map_or(LogIndex(0), |snapshot| snapshot.last.index);
        // The log store may keep entries that the snapshot covers. A Raft need not load them.
        let is_covered = |id: EntryId| {
            id.index <= covered && disk.entry(id.index).is_some_and(|entry| entry.term == id.term)
        };
        if let Some(log) = log.filter(|log| log.prev() != disk.base && !is_covered(log.prev())) {
            let (id, prev, base) = (server.id, log.prev(), disk.base);
            return Finding::violated(format!(
                "{id} recovered a log that starts after {prev}, but the log on disk starts after {base}"
            ))
            .of_kind("log-start-wrong")
            .at([prev.index, base.index]);
        }
        if now.applied < covered {
            let (id, applied) = (server.id, now.applied);
            return Finding::violated(format!(
                "{id} started at applied index {applied}, but its snapshot on disk ends at index {covered}"
            ))
            .of_kind("applied-index-wrong")
            .at([covered]);
        }
        if let Some(id) = log.and_then(|log| first_difference(log, disk)) {
            return Finding::violated(format!(
                "{} recovered an entry {id} that differs from the one on its disk",
                server.id
            ))
            .of_kind("entry-differs")
            .at([id.index]);
        }
        if disk.last() == EntryId::ORIGIN { Finding::Trivial } else { Finding::Holds }
    }
}

/// How many entries a message lists at most.
const MAX_SHOWN: usize = 12;

fn shown(terms: &[Term]) -> String {
    terms.iter().map(|term| term.0.to_string()).collect::<Vec<_>>().join(" ")
}

/// The first entry that differs from the one on the disk.
fn first_difference(log: &LogSlice, disk: &DurableState) -> Option<EntryId> {
    let mut entries = log.iter();
    entries.find(|(id, entry)| disk.entry(id.index) != Some(AuditEntry::from(*entry))).map(|(id, _)| id)
}

#[cfg(test)]
mod tests {
    use wavetank_process::{
        Observation, Role,
        raft_core::{Entry, Payload, Term},
    };

    use super::*;
    use crate::checking::checks::testing::{cluster, compacted, durable, durable_entries, node, observation};

    #[test]
    fn recovering_anything_else_than_the_disk_holds_is_a_violation() {
        let mut cluster = cluster(1);
        durable(&mut cluster[0], 3, Some(2), &[1, 3]);
        let right =
            Observation { vote: Some(node(2)), last: EntryId::new(3, 2), ..observation(Role::Follower, 3) };
        assert_eq!(Recovery.check(&Fact::Recovered { now: &right, log: None }, 0, &cluster), Finding::Holds);
        let wrong = [
            Observation { term: right.term, vote: None, ..right },
            Observation { last: EntryId::new(1, 1), ..right },
            Observation { last: EntryId::new(2, 2), ..right },
        ];
        for now in &wrong {
            let finding = Recovery.check(&Fact::Recovered { now, log: None }, 0, &cluster);
            assert!(matches!(finding, Finding::Violated(_)), "{now:?}");
        }
    }

    #[test]
    fn only_an_empty_disk_may_stand_for_term_1() {
        let recovers = |term_on_disk: u64, term: u64| {
            let mut cluster = cluster(1);
            durable(&mut cluster[0], term_on_disk, None, &[]);
            let now = observation(Role::Follower, term);
            Recovery.check(&Fact::Recovered { now: &now, log: None }, 0, &cluster)
        };
        assert_eq!(recovers(0, 1), Finding::Trivial);
        assert!(matches!(recovers(0, 2), Finding::Violated(_)));
        assert!(matches!(recovers(2, 1), Finding::Violated(_)));
    }

    #[test]
    fn recovering_another_entry_than_the_disk_holds_is_a_violation() {
        let recovered = |commands: [&'static str; 2]| {
            let mut cluster = cluster(1);
            let digest = |command: &'static str| {
                AuditEntry::from(&Entry { term: Term(1), payload: Payload::Command(command.into()) }).digest
            };
            durable_entries(&mut cluster[0], 1, None, &[(1, digest("a")), (1, digest("b"))]);
            let entries =
                commands.map(|command| Entry { term: Term(1), payload: Payload::Command(command.into()) });
            let log = LogSlice::new(EntryId::ORIGIN, entries.to_vec()).expect("a log");
            let now = Observation { last: log.last(), ..observation(Role::Follower, 1) };
            Recovery.check(&Fact::Recovered { now: &now, log: Some(&log) }, 0, &cluster)
        };
        assert_eq!(recovered(["a", "b"]), Finding::Holds);
        assert!(matches!(recovered(["x", "b"]), Finding::Violated(_)));
    }

    #[test]
    fn recovering_from_another_snapshot_or_another_beginning_than_the_disks_is_a_violation() {
        let recovered = |applied: u64, prev: EntryId| {
            let mut cluster = cluster(1);
            durable(&mut cluster[0], 2, None, &[]);
            compacted(&mut cluster[0], EntryId::new(2, 4), true, &[]);
            let (last, applied) = (EntryId::new(2, 4), LogIndex(applied));
            let now = Observation { last, applied, ..observation(Role::Follower, 2) };
            let log = LogSlice::empty(prev);
            Recovery.check(&Fact::Recovered { now: &now, log: Some(&log) }, 0, &cluster)
        };
        assert_eq!(recovered(4, EntryId::new(2, 4)), Finding::Holds);
        assert!(matches!(recovered(0, EntryId::new(2, 4)), Finding::Violated(_)));
        assert!(matches!(recovered(4, EntryId::new(2, 3)), Finding::Violated(_)));
    }

    #[test]
    fn omitting_entries_that_no_snapshot_covers_is_a_violation() {
        let mut cluster = cluster(1);
        durable(&mut cluster[0], 2, None, &[2, 2]);
        let now = Observation { last: EntryId::new(2, 2), ..observation(Role::Follower, 2) };
        let log = LogSlice::empty(now.last);
        let fact = Fact::Recovered { now: &now, log: Some(&log) };
        assert!(matches!(Recovery.check(&fact, 0, &cluster), Finding::Violated(_)));
    }
}
