//! Checks that committed entries are durable on a majority of servers (§3.6). Since this is the
//! definition of "committed", the check detects a violation long before any data is lost.

use std::{collections::VecDeque, sync::Arc};

use litemap::LiteMap;

use wavetank_process::{
    InForce, Observation, Role,
    raft_core::{LogIndex, NodeId},
};

use super::{BuiltIn, Fact, FactKind, Finding, ObservedServer, advice};
use crate::checking::{
    audit::AuditEntry,
    members::{Members, listed},
    names, rules,
};

/// Checks that the latest committed entry, and every entry before it, is durable on a majority of
/// servers, either in the log or in an intact snapshot. The majority is based on the configuration
/// under which the entry was committed, and includes the disks of servers that are down.
#[derive(Clone, Debug, Default, Hash)]
pub struct CommitDurability {
    /// The highest committed index.
    latest: Option<KnownCommit>,
    /// For each server, the commit indexes that it has written to its disk but does not show yet.
    announced: LiteMap<NodeId, VecDeque<Announced>>,
}

#[derive(Clone, Debug, Hash)]
struct Announced {
    commit: LogIndex,
    applied: LogIndex,
    /// The configurations in force when the server wrote the commit index, for implementations in
    /// which a change takes effect when it is appended.
    appended: Vec<Arc<Members>>,
}

/// An entry that a server knows to be committed.
#[derive(Clone, Debug, Hash)]
struct KnownCommit {
    index: LogIndex,
    entry: AuditEntry,
    /// The first server that knew the entry to be committed.
    by: NodeId,
    /// The configurations by which the entry may have been committed.
    counted_by: Vec<Arc<Members>>,
    /// The configurations that a change in the log had replaced, although it was not committed
    /// before. Some leaders count by them until the change is committed.
    replaced: Vec<Arc<Members>>,
}

impl CommitDurability {
    /// Counts the disks that hold the latest committed entry.
    fn count(&self, cluster: &[ObservedServer]) -> Finding {
        let Some(KnownCommit { index, entry, by, counted_by, replaced }) = &self.latest else {
            return Finding::Unconcerned;
        };
        let mut holders = Vec::new();
        for server in cluster {
            let Some(durable) = server.durable() else { return Finding::Unconcerned };
            if durable.holds(*index, *entry) {
                holders.push(server.id);
            }
        }
        let committer = cluster.iter().find(|server| server.id == *by);
        let quorum = committer.map(|server| server.declared.setup.commit_quorum).unwrap_or_default();
        let is_quorum = |members: &Arc<Members>| members.is_commit_quorum(quorum, |id| holders.contains(&id));
        if counted_by.iter().any(is_quorum) {
            return Finding::Holds;
        }
        let rule = if replaced.iter().any(is_quorum) {
            rules::COMMITTED_BY_NEW_MEMBERS
        } else {
            rules::COMMITTED_ON_MAJORITY
        };
        let mut sums =
            counted_by.iter().map(|members| members.sum(|id| holders.contains(&id))).collect::<Vec<_>>();
        sums.dedup();
        let wrong_declaration = cluster
            .iter()
            .find_map(|server| Some((server, server.observation.filter(|_| server.id == *by)?)))
            .map(|(server, now)| advice::for_missing_quorum(server, &now, |id| holders.contains(&id)))
            .unwrap_or_default();
        let held = match &holders[..] {
            [] => "not durable on any server".to_owned(),
            holders => format!("durable on {}", listed(holders)),
        };
        Finding::violated(format!(
            "entry {}@{index}, which {by} considers committed, is {held}: that is {}{wrong_declaration}",
            entry.term.0,
            sums.join("; or ")
        ))
        .with(holders.iter().copied().chain([*by]))
        .at([*index])
        .breaks(rule)
        .with_remedy(committer.and_then(advice::for_early_use))
    }

    /// Records what a server knows to be committed, and counts its copies if no server knew this before.
    fn note_and_count(
        &mut self,
        server: &ObservedServer,
        before: Option<&Observation>,
        now: &Observation,
        cluster: &[ObservedServer],
    ) -> Finding {
        let counted_from = before.map(|before| self.counted_from(server, before, now));
        let known = self.latest.as_ref().map_or(LogIndex(0), |latest| latest.index);
        if now.commit <= known {
            return Finding::Unconcerned;
        }
        let Some(entry) = server.written().and_then(|log| log.entry(now.commit)) else {
            return Finding::Unconcerned;
        };
        self.latest = Some(KnownCommit {
            index: now.commit,
            entry,
            by: server.id,
            counted_by: self.counted_by(server, counted_from, now, cluster),
            replaced: server.replaced_after(known, now),
        });
        self.count(cluster)
    }

    /// The applied index of a server when it committed the entries that it now shows as committed.
    /// This may have been some time ago: a server may write a commit index together with entries,
    /// and show it only when those entries are durable.
    fn counted_from(&mut self, server: &ObservedServer, before: &Observation, now: &Observation) -> LogIndex {
        let announced = self.announced.entry(server.id).or_default();
        let written = server.written().map_or(LogIndex(0), |log| log.commit);
        if now.commit.max(announced.back().map_or(LogIndex(0), |latest| latest.commit)) < written {
            let appended = match server.semantics.configuration {
                InForce::WhenApplied => Vec::new(),
                InForce::WhenAppended => server.in_force(before, now).cloned().collect(),
            };
            announced.push_back(Announced { commit: written, applied: before.applied, appended });
        }
        while announced.front().is_some_and(|first| first.commit < now.commit) {
            announced.pop_front();
        }
        let first = announced.front().filter(|_| before.commit < now.commit);
        first.map_or(before.applied, |first| first.applied)
    }

    /// The configurations by which the new committed entries of a server may have been committed. A
    /// leader uses its own configuration, which may change within the event. A follower learns of a
    /// commit from its leader, whose configuration may be one change ahead or behind.
    fn counted_by(
        &self,
        server: &ObservedServer,
        from: Option<LogIndex>,
        now: &Observation,
        cluster: &[ObservedServer],
    ) -> Vec<Arc<Members>> {
        if let Some(from) = from.filter(|_| now.role == Role::Leader) {
            let announced = self.announced.get(&server.id).and_then(VecDeque::front);
            let then = announced.into_iter().flat_map(|announced| &announced.appended);
            return then.chain(server.in_force_since(from, now)).cloned().collect();
        }
        let latest = server.latest_configurations().take(2);
        match server.semantics.configuration {
            InForce::WhenApplied => {
                // With a busy state machine, the server itself may be several changes behind.
                // A change counts only for the entries after it.
                let in_log = server.configurations_in_log(now).into_iter();
                let unapplied = in_log.filter(|(index, _)| now.applied < *index && *index < now.commit);
                latest.cloned().chain(unapplied.map(|(_, members)| members)).collect()
            }
            InForce::WhenAppended => latest
                .chain(cluster.iter().flat_map(|server| server.appended.after_event()))
                .cloned()
                .collect(),
        }
    }
}

impl BuiltIn for CommitDurability {
    const NAME: &str = names::COMMIT_DURABILITY;
    const INVARIANT: &str = "a committed entry is durable on a majority of servers (paper, §5.3). A leader \
        only counts itself once the entry is on its own disk.";
    const WANTS: &[FactKind] = &[
        FactKind::Changed,
        FactKind::Unchanged,
        FactKind::Recovered,
        FactKind::Persisted,
        FactKind::Crashed,
    ];

    fn check(&mut self, fact: &Fact<'_>, position: usize, cluster: &[ObservedServer]) -> Finding {
        let server = &cluster[position];
        match fact {
            Fact::Observed { before, now, .. } => self.note_and_count(server, Some(before), now, cluster),
            Fact::Recovered { now, .. } => {
                self.announced.remove(&server.id);
                self.note_and_count(server, None, now, cluster)
            }
            // Only a crash or a write that became durable can remove an entry from a disk.
            Fact::Crashed => self.count(cluster),
            Fact::Persisted => {
                let holds = self.latest.as_ref().is_none_or(|latest| {
                    server.durable().is_some_and(|durable| durable.holds(latest.index, latest.entry))
                });
                if holds { Finding::Unconcerned } else { self.count(cluster) }
            }
            _ => Finding::Unconcerned,
        }
    }
}

#[cfg(test)]
mod tests {
    use wavetank_process::raft_core::{EntryId, MemberChange};

    use super::*;
    use crate::checking::checks::testing::{
        change, cluster, committed_to, compacted, durable, node, observation, reconfigured,
    };

    fn committed(index: u64) -> Observation {
        Observation { commit: LogIndex(index), ..observation(Role::Leader, 2) }
    }

    #[test]
    fn a_commit_that_a_majority_does_not_hold_is_a_violation() {
        for (voters, holders, holds) in
            [(3, 2, true), (3, 1, false), (4, 2, false), (4, 3, true), (1, 1, true)]
        {
            let mut cluster = cluster(voters);
            for server in &mut cluster[..holders] {
                durable(server, 2, None, &[1, 2]);
            }
            let finding = CommitDurability::default().check(
                &Fact::Recovered { now: &committed(2), log: None },
                0,
                &cluster,
            );
            assert_eq!(finding == Finding::Holds, holds, "{holders} of {voters}: {finding:?}");
        }
    }

    #[test]
    fn a_crash_that_takes_a_committed_entry_from_the_majority_is_a_violation() {
        let mut check = CommitDurability::default();
        let mut cluster = cluster(3);
        durable(&mut cluster[0], 2, None, &[1, 2]);
        durable(&mut cluster[2], 2, None, &[1, 2]);
        assert_eq!(
            check.check(&Fact::Recovered { now: &committed(2), log: None }, 0, &cluster),
            Finding::Holds
        );
        durable(&mut cluster[2], 2, None, &[1]);
        assert_eq!(
            check.check(&Fact::Crashed, 2, &cluster),
            Finding::violated(
                "entry 2@2, which n1 considers committed, is durable on n1: that is only 1 of the 3 voters n1 n2 n3"
            )
            .breaks(rules::COMMITTED_ON_MAJORITY)
            .with([cluster[0].id])
            .at([LogIndex(2)])
        );
    }

    #[test]
    fn entries_of_another_term_at_the_same_index_do_not_count() {
        let mut cluster = cluster(3);
        durable(&mut cluster[0], 2, None, &[1, 2]);
        durable(&mut cluster[1], 2, None, &[1, 1]);
        let finding = CommitDurability::default().check(
            &Fact::Recovered { now: &committed(2), log: None },
            0,
            &cluster,
        );
        assert!(matches!(finding, Finding::Violated(_)));
    }

    #[test]
    fn a_snapshot_holds_what_it_covers_if_it_is_whole() {
        let finding = |base: EntryId, is_whole: bool| {
            let mut cluster = cluster(3);
            durable(&mut cluster[0], 2, None, &[1, 2]);
            compacted(&mut cluster[1], base, is_whole, &[]);
            let mut check = CommitDurability::default();
            check.check(&Fact::Recovered { now: &committed(2), log: None }, 0, &cluster)
        };
        assert_eq!(finding(EntryId::new(2, 2), true), Finding::Holds);
        assert_eq!(finding(EntryId::new(3, 5), true), Finding::Holds);
        let violated = [(EntryId::new(2, 2), false), (EntryId::new(3, 2), true), (EntryId::new(1, 1), true)];
        for (base, is_whole) in violated {
            assert!(matches!(finding(base, is_whole), Finding::Violated(_)), "{base} {is_whole}");
        }
    }

    #[test]
    fn a_restarted_server_may_have_counted_by_members_that_it_has_not_applied_again() {
        let mut cluster = cluster(3);
        durable(&mut cluster[0], 2, None, &[2, 2, 2, 2]);
        let remove = |id| change(&[MemberChange::Remove(node(id))]);
        reconfigured(&mut cluster[0], &[(2, remove(3)), (3, remove(2))], 0);
        // Only the second change makes n1 a majority on its own.
        for (commit, holds) in [(4, true), (3, false)] {
            let now = Observation { last: EntryId::new(2, 4), ..committed(commit) };
            let recovered = Fact::Recovered { now: &now, log: None };
            let finding = CommitDurability::default().check(&recovered, 0, &cluster);
            assert_eq!(finding == Finding::Holds, holds, "commit index {commit}: {finding:?}");
        }
    }

    #[test]
    fn a_leader_may_have_counted_before_it_applied_a_change() {
        let mut cluster = cluster(3);
        for holder in [0, 2] {
            durable(&mut cluster[holder], 2, None, &[1, 2, 2]);
        }
        let shown =
            |commit: u64, applied: u64| Observation { applied: LogIndex(applied), ..committed(commit) };
        let mut check = CommitDurability::default();
        // Index 3 is written as committed when index 1 is applied. The server shows this only when
        // the change at index 2 is applied.
        reconfigured(&mut cluster[0], &[(2, change(&[MemberChange::Remove(node(3))]))], 2);
        committed_to(&mut cluster[0], 3);
        for (before, now, expected) in
            [(shown(1, 1), shown(2, 2), Finding::Holds), (shown(2, 2), shown(3, 2), Finding::Holds)]
        {
            assert_eq!(check.check(&Fact::Observed { before: &before, now: &now }, 0, &cluster), expected);
        }
    }

    #[test]
    fn a_leader_counts_by_the_members_that_it_has_applied() {
        let finding = |holders: &[usize], from: u64, applied: u64| {
            let mut cluster = cluster(3);
            for &holder in holders {
                durable(&mut cluster[holder], 2, None, &[1, 2, 2]);
            }
            reconfigured(&mut cluster[0], &[(2, change(&[MemberChange::Remove(node(3))]))], applied);
            let shown =
                |commit: u64, applied: u64| Observation { applied: LogIndex(applied), ..committed(commit) };
            let (before, now) = (shown(1, from), shown(3, applied));
            CommitDurability::default().check(&Fact::Observed { before: &before, now: &now }, 0, &cluster)
        };
        assert_eq!(finding(&[0, 1], 2, 3), Finding::Holds, "all of n1 n2");
        assert!(matches!(finding(&[0, 2], 2, 3), Finding::Violated(_)), "n3 is no member any more");
        assert_eq!(finding(&[0, 2], 1, 3), Finding::Holds, "it was when this event began");
    }
}
