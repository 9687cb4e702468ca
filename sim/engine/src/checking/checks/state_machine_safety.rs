//! State Machine Safety (Figure 3): all servers commit and apply the same entry at any given index.

use litemap::LiteMap;

use wavetank_process::{
    Observation, Writes,
    raft_core::{LogIndex, NodeId, Term},
};

use super::{BuiltIn, Fact, FactKind, Finding, ObservedServer, Unhashed, most_serious};
use crate::checking::{audit::AuditEntry, names};

/// Checks that committed entries are identical on all servers throughout the run, and that servers
/// with the same applied index have identical state machines.
#[derive(Clone, Debug, Default, Hash)]
pub struct StateMachineSafety {
    /// What is known of every committed entry. Index i is at position i - 1.
    committed: Vec<Option<CommittedEntry>>,
    /// The index up to which the committed entries of each server have been compared, in this
    /// incarnation.
    compared: LiteMap<NodeId, LogIndex>,
    /// For each applied index, the digest of the state machine, and the first server that has
    /// applied this index.
    state_machines: LiteMap<LogIndex, (u128, Unhashed<NodeId>)>,
}

/// What is known of a committed entry.
#[derive(Clone, Copy, Debug, Hash)]
struct CommittedEntry {
    term: Term,
    /// The digest of the entry's payload. `None` if the entry was only seen as the entry before the
    /// beginning of a log.
    digest: Option<u64>,
    /// The server that committed the entry first.
    by: Unhashed<NodeId>,
}

impl StateMachineSafety {
    /// Compares what a server has newly committed.
    fn compare_committed(&mut self, server: &ObservedServer, now: &Observation) -> Finding {
        let Some(log) = server.written() else { return Finding::Unconcerned };
        let mut compared = self.compared.get(&server.id).copied().unwrap_or_default();
        let mut finding = Finding::Unconcerned;
        if compared < log.base.index {
            // A synchronous implementation shows the commit index of a received snapshot only after
            // it has installed the snapshot.
            let is_synchronous = server.semantics.writes == Writes::BeforeNextInput;
            if now.commit < log.base.index && now.applied < log.base.index && is_synchronous {
                return Finding::Unconcerned;
            }
            if now.commit < log.base.index {
                return Finding::violated(format!(
                    "{}'s log starts after {}, but its commit index is only {}",
                    server.id, log.base, now.commit
                ))
                .of_kind("uncommitted-compacted")
                .at([log.base.index]);
            }
            // Only the last of the entries that this log has discarded is known. This server may be
            // the first to commit it: some implementations commit, apply and discard an entry in
            // one event.
            compared = log.base.index;
            finding = self.compare(
                compared,
                CommittedEntry { term: log.base.term, digest: None, by: Unhashed(server.id) },
            );
        }
        while compared < now.commit && !matches!(finding, Finding::Violated(_)) {
            // A committed entry may not have been handed to the disk yet. Then it is compared
            // later.
            let Some(AuditEntry { term, digest }) = log.entry(compared.next()) else { break };
            compared = compared.next();
            finding = self
                .compare(compared, CommittedEntry { term, digest: Some(digest), by: Unhashed(server.id) });
        }
        self.compared.insert(server.id, compared);
        finding
    }

    /// Compares an entry with the entry that other servers have committed at this index.
    fn compare(&mut self, index: LogIndex, entry: CommittedEntry) -> Finding {
        let length = usize::try_from(index.0).unwrap_or(usize::MAX);
        if self.committed.len() < length {
            self.committed.resize(length, None);
        }
        let first = self.committed[length - 1].get_or_insert(entry);
        let Unhashed(by) = first.by;
        let is_first = by == entry.by.0;
        let differs = first.digest.zip(entry.digest).is_some_and(|(first, other)| first != other);
        if first.term != entry.term || differs {
            let second = if is_first { "later".to_owned() } else { entry.by.0.to_string() };
            return Finding::violated(format!(
                "{by} committed an entry from {} at index {index}, but {second} committed a different entry \
                 from {}",
                first.term, entry.term
            ))
            .of_kind("commits-differ")
            .with([by])
            .at([index]);
        }
        first.digest = first.digest.or(entry.digest);
        if is_first { Finding::Trivial } else { Finding::Holds }
    }

    /// Compares the state of a server with that of others. `opened` says that the server has just
    /// found this state on its disk.
    fn compare_state_machines(&mut self, id: NodeId, now: &Observation, opened: bool) -> Finding {
        if now.applied == LogIndex(0) || !now.is_restored() {
            return Finding::Unconcerned;
        }
        let shown = (now.machine_digest, Unhashed(id));
        let &mut (digest, Unhashed(first)) = self.state_machines.entry(now.applied).or_insert(shown);
        if digest != now.machine_digest {
            let index = now.applied;
            let mut known = self.state_machines.iter();
            let held = known.find(|(_, (digest, _))| *digest == now.machine_digest).map(|(held, _)| held);
            let differ = if opened {
                let held =
                    held.map_or("an unknown state".to_owned(), |held| format!("the state from index {held}"));
                format!("{id}'s disk records applied index {index}, but contains {held}")
            } else {
                states_differ(first, id, index)
            };
            return Finding::violated(differ).of_kind(STATES_DIFFER).with([first]).at([now.applied]);
        }
        if first == id { Finding::Trivial } else { Finding::Holds }
    }
}

/// Returns how a server has come to its state, as the [symptom](super::FailureCause::symptom) of a wrong one.
fn origin_of_state(fact: &Fact<'_>, server: &ObservedServer) -> &'static str {
    match fact {
        Fact::Observed { before, .. } if before.is_restored() => {
            let has_skipped_entries = server.written().is_some_and(|log| before.applied < log.base.index);
            if has_skipped_entries { "after-snapshot" } else { "while-running" }
        }
        _ => "after-restart",
    }
}

/// The [kind](super::FailureCause::kind) of a violation in which two states at one index differ.
pub(crate) const STATES_DIFFER: &str = "states-differ";

/// Returns the message for that violation.
pub(crate) fn states_differ(first: NodeId, second: NodeId, index: LogIndex) -> String {
    if first == second {
        format!(
            "{first} applied up to index {index}, but its state differs from its earlier state at that index"
        )
    } else {
        format!("{first} and {second} both applied up to index {index}, but their state machines differ")
    }
}

impl BuiltIn for StateMachineSafety {
    const NAME: &str = names::STATE_MACHINE_SAFETY;
    const INVARIANT: &str = "servers never apply different entries at the same index, and applying the same \
        entries produces the same state (paper, Figure 3).";
    const WANTS: &[FactKind] = &[FactKind::Changed, FactKind::Recovered];

    fn check(&mut self, fact: &Fact<'_>, position: usize, cluster: &[ObservedServer]) -> Finding {
        let server = &cluster[position];
        let opened = matches!(fact, Fact::Recovered { .. }) && server.declared.keeps_state;
        let now = match fact {
            Fact::Recovered { now, .. } => {
                self.compared.insert(server.id, LogIndex(0));
                now
            }
            Fact::Observed { before, now } if before.commit < now.commit || before.applied < now.applied => {
                now
            }
            Fact::Observed { before, now } if !before.is_restored() => now,
            _ => return Finding::Unconcerned,
        };
        let committed = self.compare_committed(server, now);
        let state_machines = self
            .compare_state_machines(server.id, now, opened)
            .with_cause(|broken| broken.symptom = Some(origin_of_state(fact, server).into()));
        // If both are violated, the entries are reported.
        most_serious([state_machines, committed])
    }
}

#[cfg(test)]
mod tests {
    use wavetank_process::{Role, raft_core::EntryId};

    use super::*;
    use crate::checking::checks::testing::{cluster, compacted, durable, observation};

    fn committed(index: u64) -> Observation {
        Observation { commit: LogIndex(index), ..observation(Role::Follower, 9) }
    }

    #[test]
    fn a_server_that_commits_another_entry_after_a_restart_is_named_once() {
        let mut check = StateMachineSafety::default();
        let mut cluster = cluster(1);
        let restarted = Fact::Recovered { now: &committed(2), log: None };
        durable(&mut cluster[0], 9, None, &[1, 2]);
        check.check(&restarted, 0, &cluster);
        durable(&mut cluster[0], 9, None, &[1, 3]);
        let differ = Finding::violated(
            "n1 committed an entry from t2 at index 2, but later committed a \
                                        different entry from t3",
        )
        .of_kind("commits-differ");
        assert_eq!(check.check(&restarted, 0, &cluster), differ.with([cluster[0].id]).at([LogIndex(2)]));
    }

    #[test]
    fn two_entries_committed_at_one_index_are_a_violation() {
        let mut check = StateMachineSafety::default();
        let mut cluster = cluster(2);
        durable(&mut cluster[0], 9, None, &[1, 2]);
        durable(&mut cluster[1], 9, None, &[1, 3]);
        assert_eq!(
            check.check(&Fact::Recovered { now: &committed(2), log: None }, 0, &cluster),
            Finding::Trivial
        );
        assert_eq!(
            check.check(&Fact::Recovered { now: &committed(1), log: None }, 1, &cluster),
            Finding::Holds
        );
        assert_eq!(
            check.check(&Fact::Observed { before: &committed(1), now: &committed(2) }, 1, &cluster),
            Finding::violated(
                "n1 committed an entry from t2 at index 2, but n2 committed a different entry from t3"
            )
            .of_kind("commits-differ")
            .with([cluster[0].id])
            .at([LogIndex(2)])
        );
    }

    #[test]
    fn different_state_machines_at_one_index_are_a_violation() {
        let mut check = StateMachineSafety::default();
        let cluster = cluster(2);
        let applied = |digest| Observation { applied: LogIndex(4), machine_digest: digest, ..committed(4) };
        assert_eq!(
            check.check(&Fact::Recovered { now: &applied(1), log: None }, 0, &cluster),
            Finding::Trivial
        );
        assert_eq!(
            check.check(&Fact::Recovered { now: &applied(1), log: None }, 1, &cluster),
            Finding::Holds
        );
        assert!(matches!(
            check.check(&Fact::Recovered { now: &applied(2), log: None }, 1, &cluster),
            Finding::Violated(_)
        ));
    }

    #[test]
    fn a_snapshot_of_what_was_never_committed_is_a_violation() {
        let finding = |base: EntryId, commit: u64| {
            let mut check = StateMachineSafety::default();
            let mut cluster = cluster(2);
            durable(&mut cluster[0], 9, None, &[1, 2, 2, 3]);
            check.check(&Fact::Recovered { now: &committed(3), log: None }, 0, &cluster);
            compacted(&mut cluster[1], base, true, &[]);
            check.check(&Fact::Recovered { now: &committed(commit), log: None }, 1, &cluster)
        };
        assert_eq!(finding(EntryId::new(2, 3), 3), Finding::Holds);
        assert!(matches!(finding(EntryId::new(1, 3), 3), Finding::Violated(_)), "another entry");
        assert!(
            matches!(finding(EntryId::new(2, 3), 2), Finding::Violated(_)),
            "it knows less to be committed"
        );
        assert_eq!(finding(EntryId::new(3, 4), 4), Finding::Trivial, "it may be the first");
    }

    #[test]
    fn a_synchronous_implementation_shows_later_what_a_received_snapshot_commits() {
        let mut cluster = cluster(1);
        compacted(&mut cluster[0], EntryId::new(2, 3), true, &[]);
        cluster[0].semantics.writes = Writes::BeforeNextInput;
        let evaluate = |now: Observation| {
            StateMachineSafety::default().check(&Fact::Recovered { now: &now, log: None }, 0, &cluster)
        };
        assert_eq!(evaluate(committed(2)), Finding::Unconcerned);
        let installed = Observation { applied: LogIndex(3), ..committed(2) };
        assert!(matches!(evaluate(installed), Finding::Violated(_)), "it is installed");
    }

    #[test]
    fn entries_committed_and_compacted_in_one_step_are_still_compared() {
        let told = |terms: &[u64], others: &[u64]| {
            let mut check = StateMachineSafety::default();
            let mut cluster = cluster(3);
            compacted(&mut cluster[0], EntryId::new(2, 3), true, &[]);
            durable(&mut cluster[1], 9, None, terms);
            durable(&mut cluster[2], 9, None, others);
            let fact = Fact::Observed { before: &committed(0), now: &committed(3) };
            [0, 1, 2].map(|subject| matches!(check.check(&fact, subject, &cluster), Finding::Violated(_)))
        };
        assert_eq!(told(&[1, 2, 2], &[1, 2, 2]), [false; 3]);
        assert_eq!(told(&[1, 2, 3], &[1, 2, 2]), [false, true, false], "not the one that n1 has forgotten");
        assert_eq!(told(&[1, 2, 2], &[1, 1, 2]), [false, false, true], "another one before it");
    }
}
