//! Checks membership changes (§4). Servers that have applied the same entries have the same
//! membership, as determined by the log, and the quorums of two consecutive configurations always
//! overlap.
//!
//! Different servers may use different configurations at the same time. A leader may therefore only
//! append a change to the voters if the majorities of the new configuration overlap with those of
//! every configuration that may still be in effect (§4.1). Usually, the leader ensures this by
//! waiting until the previous change is committed.

use std::sync::Arc;

use wavetank_process::{
    InForce, Observation, Role, Writes,
    raft_core::{LogIndex, NodeId},
};

use super::{
    BuiltIn, Fact, FactKind, Finding, ObservedServer, Transition, Unhashed, advice,
    configurations::Configurations, most_serious,
};
use crate::checking::{
    members::{Members, Servers},
    names, rules,
};

/// Checks three invariants:
///
/// - The membership that a server reports matches the membership that the check computes from its
///   applied entries. The configuration that it reports as active matches the one that its design
///   [derives](InForce) from the log.
/// - All servers that have applied the same entries have the same membership.
/// - The quorums of two consecutive configurations always overlap. When a leader appends a new
///   configuration, its quorums also overlap with those of every configuration that may still be in
///   effect.
#[derive(Clone, Debug, Default, Hash)]
pub struct ConfigurationSafety {
    /// The configurations of the cluster, up to the highest index that any server has applied.
    agreed: Option<Agreed>,
}

#[derive(Clone, Debug, Hash)]
struct Agreed {
    configurations: Configurations,
    /// The server that has applied the most entries, and its applied index.
    by: Unhashed<NodeId>,
    applied: LogIndex,
}

impl ConfigurationSafety {
    /// Compares a server's members with those of the first server that has applied the same
    /// entries.
    fn compare(&mut self, server: &ObservedServer, applied: LogIndex) -> Finding {
        let agreed = self.agreed.get_or_insert_with(|| Agreed {
            configurations: Configurations::founding(Arc::clone(server.configurations.at(LogIndex(0)))),
            by: Unhashed(server.id),
            applied: LogIndex(0),
        });
        let members = server.configurations.at(applied);
        if applied <= agreed.applied {
            let first = agreed.configurations.at(applied);
            // Usually both are the configuration with which the cluster began, and share its
            // memory.
            if !Arc::ptr_eq(first, members) && first != members {
                let (first_id, id) = (agreed.by.0, server.id);
                let others = if first_id == id {
                    format!("it previously had ({first}) at that index")
                } else {
                    format!("{first_id} has ({first})")
                };
                let differ = format!(
                    "at applied index {applied}, {id} has the members ({members}) according to its log and \
                     snapshot, but {others}"
                );
                return Finding::violated(differ).of_kind("members-differ").with([first_id]).at([applied]);
            }
            return Finding::Trivial;
        }
        let mut before = Arc::clone(agreed.configurations.at(agreed.applied));
        for (index, after) in server.configurations.iter().filter(|(index, _)| agreed.applied < *index) {
            if !before.must_meet(after) {
                return Finding::violated(apart(*index, &before, after))
                    .of_kind("quorums-disjoint")
                    .at([*index]);
            }
            before = Arc::clone(after);
            agreed.configurations.enter(*index, Arc::clone(after));
        }
        (agreed.by, agreed.applied) = (Unhashed(server.id), applied);
        Finding::Trivial
    }
}

fn apart(index: LogIndex, before: &Members, after: &Members) -> String {
    format!(
        "at index {index}, the membership changes from ({before}) to ({after}), which allows disjoint quorums"
    )
}

/// Whether a process reports the members that its log leads to. If the log names a snapshot that is
/// not applied yet, the process may already report the members of the snapshot.
fn check_reported_members(server: &ObservedServer, now: &Observation) -> Finding {
    let Some(reported) = &server.claimed else { return Finding::Unconcerned };
    let members = server.members_at(now.applied);
    if members.are(reported) {
        // As long as no member has changed, there is nothing to get wrong.
        let changed = 1 < server.configurations.iter().count();
        return if changed { Finding::Holds } else { Finding::Trivial };
    }
    let snapshot = server.written().and_then(|log| log.snapshot.as_ref());
    if snapshot.is_some_and(|snapshot| now.applied < snapshot.last.index && snapshot.members.are(reported)) {
        return Finding::Holds;
    }
    let end = format!("applied index {}", now.applied);
    Finding::violated(wrong_members(server, &Members::from(reported), &end, members))
        .of_kind("reported-members-wrong")
}

/// Whether a process counts by the members that its log puts into force.
fn check_members_in_force(server: &ObservedServer, now: &Observation) -> Finding {
    let is_log_current = server.written().is_some_and(|log| log.last() == now.last);
    let Some(reported) = server.claimed_in_force.as_ref().filter(|_| is_log_current) else {
        return Finding::Unconcerned;
    };
    // The changes up to the first index must be in force, and those up to the second one may be.
    let (must, may, end) = match server.semantics.configuration {
        InForce::WhenApplied => (now.applied, now.commit, "applied index"),
        InForce::WhenAppended => (now.last.index, now.last.index, "last index"),
    };
    let all = server.configurations_in_log(now);
    // While a snapshot waits to be applied, the log does not tell the members before it.
    let Some(first) = all.iter().rposition(|(index, _)| *index <= must) else { return Finding::Unconcerned };
    let mut allowed = all[first..].iter().take_while(|(index, _)| *index <= may.max(must));
    if allowed.any(|(_, members)| members.are(reported)) {
        // As long as no member has changed, there is nothing to get wrong.
        let founding = server.members_at(LogIndex(0));
        return if founding.are(reported) { Finding::Trivial } else { Finding::Holds };
    }
    let (since, members) = &all[first];
    let mut message = wrong_members(server, &Members::from(reported), &format!("{end} {must}"), members);
    message += advice::for_wrong_members(server, now, |members| members.are(reported));
    Finding::violated(message)
        .of_kind("members-in-force-wrong")
        .at(Some(*since).filter(|since| LogIndex(0) < *since))
}

/// Says that a server reports other members than its log has up to this end.
fn wrong_members(server: &ObservedServer, reported: &Members, end: &str, members: &Members) -> String {
    let danger = if members.must_meet(reported) { "" } else { "; the two allow disjoint quorums" };
    format!(
        "{} uses the configuration ({reported}), but its log up to {end} results in ({members}){danger}",
        server.id
    )
}

/// Whether the majorities of a configuration that a leader has just appended overlap with those of
/// every other configuration that may still be in force: the last committed one, and those after it
/// in the log.
fn check_new_changes(Transition { server, before, now, cluster }: Transition<'_>) -> Finding {
    let Some(log) = server.written().filter(|_| now.role == Role::Leader) else {
        return Finding::Unconcerned;
    };
    if log.changes.keys().next_back().is_none_or(|last| *last <= before.last.index) {
        return Finding::Unconcerned;
    }
    // The commit index that was written along with entries may be ahead of the one that the server
    // shows.
    let commit = now.commit.max(log.commit);
    let is_committed = |(index, members): &(LogIndex, Arc<Members>)| {
        *index <= commit || is_held_by_quorum(*index, members, server, cluster)
    };
    let all = server.configurations_in_log(now);
    let mut finding = Finding::Trivial;
    for (place, (index, members)) in all.iter().enumerate().skip(1) {
        if *index <= before.last.index || voters(members) == voters(&all[place - 1].1) {
            continue;
        }
        let committed = all[..place].iter().rposition(is_committed).unwrap_or(0);
        if let Some((earlier, other)) =
            all[committed..place].iter().find(|(_, other)| !members.must_meet(other))
        {
            return Finding::violated(format!(
                "{} appended the configuration ({members}) at index {index} while its commit index was only \
                 {commit}, so the configuration ({other}) from index {earlier} may still be in effect",
                server.id
            ))
            .at(all[committed + 1..=place].iter().map(|(uncommitted, _)| *uncommitted))
            .breaks(rules::ONE_CHANGE_AT_A_TIME);
        }
        finding = Finding::Holds;
    }
    finding
}

fn voters(members: &Members) -> (&Servers, &Servers) {
    (&members.incoming, &members.outgoing)
}

/// Whether a change is committed although its leader does not show it yet. With
/// [`Writes::BeforeNextInput`], a leader shows what it knows only when its writes are durable.
fn is_held_by_quorum(
    index: LogIndex,
    members: &Members,
    leader: &ObservedServer,
    cluster: &[ObservedServer],
) -> bool {
    let entry = leader.written().and_then(|log| log.entry(index));
    let Some(entry) = entry.filter(|_| leader.semantics.writes == Writes::BeforeNextInput) else {
        return false;
    };
    let disk = |server: &ObservedServer| match server.id == leader.id {
        true => leader.written().map(|log| log.holds(index, entry)),
        false => server.durable().map(|log| log.holds(index, entry)),
    };
    let holds = |id| cluster.iter().any(|server| server.id == id && disk(server) == Some(true));
    members.is_commit_quorum(leader.declared.setup.commit_quorum, holds)
}

impl BuiltIn for ConfigurationSafety {
    const NAME: &str = names::CONFIGURATION_SAFETY;
    const INVARIANT: &str = "the log determines the membership. When the membership changes, the old and new \
        majorities overlap (paper, §6; dissertation, §4.1).";
    const WANTS: &[FactKind] = &[FactKind::Changed, FactKind::Unchanged, FactKind::Recovered];

    fn check(&mut self, fact: &Fact<'_>, position: usize, cluster: &[ObservedServer]) -> Finding {
        let server = &cluster[position];
        if server.written().is_none() {
            // Without an auditor, only the reports of processes could be compared, and these may be
            // ahead of what is applied.
            return Finding::Unconcerned;
        }
        let mut new_changes = Finding::Unconcerned;
        let now = match fact {
            Fact::Observed { before, now } => {
                if before.last != now.last {
                    new_changes = check_new_changes(Transition { server, before, now, cluster });
                }
                if now.applied <= before.applied {
                    return most_serious([new_changes, check_members_in_force(server, now)]);
                }
                now
            }
            Fact::Recovered { now, .. } => now,
            _ => return Finding::Unconcerned,
        };
        // While a second snapshot waits to be applied, the log begins after the applied index, and does
        // not tell the members there.
        let is_gone = server.written().is_some_and(|log| now.applied < log.base.index);
        let is_known = !is_gone || now.applied <= server.configurations.latest().0;
        let compared = if is_known { self.compare(server, now.applied) } else { Finding::Unconcerned };
        let in_force = check_members_in_force(server, now);
        most_serious([new_changes, in_force, compared, check_reported_members(server, now)])
    }
}

#[cfg(test)]
mod tests {
    use wavetank_process::{
        Role,
        raft_core::{ConfChange, Configuration, EntryId, MemberChange},
    };

    use super::*;
    use crate::checking::checks::testing::{
        change, cluster, compacted, durable, node, observation, reconfigured,
    };

    fn shown(applied: u64) -> Observation {
        let applied = LogIndex(applied);
        Observation { applied, commit: applied, last: EntryId::new(1, 9), ..observation(Role::Follower, 1) }
    }

    fn add(number: u64) -> ConfChange {
        change(&[MemberChange::AddVoter(node(number))])
    }

    fn voters(numbers: &[u64]) -> Configuration {
        Configuration::of_voters(numbers.iter().copied().map(node))
    }

    fn recovered(
        check: &mut ConfigurationSafety,
        position: usize,
        cluster: &[ObservedServer],
        applied: u64,
    ) -> Finding {
        check.check(&Fact::Recovered { now: &shown(applied), log: None }, position, cluster)
    }

    #[test]
    fn a_configuration_that_differs_from_the_log_is_a_violation() {
        let finding = |reported: &[u64]| {
            let mut cluster = cluster(3);
            reconfigured(&mut cluster[0], &[(2, add(4))], 2);
            cluster[0].claimed = Some(voters(reported));
            recovered(&mut ConfigurationSafety::default(), 0, &cluster, 2)
        };
        assert_eq!(finding(&[1, 2, 3, 4]), Finding::Holds);
        assert_eq!(
            finding(&[1, 2, 3]),
            Finding::violated(
                "n1 uses the configuration (n1 n2 n3), but its log up to applied index 2 results in (n1 n2 n3 n4)"
            )
            .of_kind("reported-members-wrong")
        );
        let Finding::Violated(apart) = finding(&[4]) else { panic!("n4 alone") };
        assert!(apart.message.ends_with("the two allow disjoint quorums"), "{apart:?}");
    }

    #[test]
    fn the_members_may_be_those_of_a_snapshot_that_takes_the_place_of_the_log() {
        let mut cluster = cluster(3);
        cluster[0].claimed = Some(voters(&[1, 2, 3, 4]));
        let mut check = ConfigurationSafety::default();
        assert!(matches!(recovered(&mut check, 0, &cluster, 1), Finding::Violated(_)));
        reconfigured(&mut cluster[0], &[(2, add(4))], 2);
        compacted(&mut cluster[0], EntryId::new(1, 5), true, &[]);
        cluster[0].configurations =
            Configurations::founding(Arc::new(Members::founding([1, 2, 3].map(node), [])));
        assert_eq!(recovered(&mut check, 0, &cluster, 1), Finding::Holds);
    }

    /// The finding for a server that reports these voters to be in force. Its log adds n4 at index 2 and n5
    /// at index 4, and has not changed otherwise.
    fn counts_by(design: InForce, reported: &[u64], applied: u64, commit: u64) -> Finding {
        let mut cluster = cluster(3);
        durable(&mut cluster[0], 1, None, &[1; 9]);
        reconfigured(&mut cluster[0], &[(2, add(4)), (4, add(5))], applied);
        cluster[0].semantics.configuration = design;
        cluster[0].claimed_in_force = Some(voters(reported));
        let now = Observation { commit: LogIndex(commit), ..shown(applied) };
        ConfigurationSafety::default().check(&Fact::Observed { before: &now, now: &now }, 0, &cluster)
    }

    #[test]
    fn the_last_change_in_the_log_is_in_force_if_changes_count_when_appended() {
        assert_eq!(counts_by(InForce::WhenAppended, &[1, 2, 3, 4, 5], 1, 1), Finding::Holds);
        assert_eq!(
            counts_by(InForce::WhenAppended, &[1, 2, 3, 4], 3, 3),
            Finding::violated(
                "n1 uses the configuration (n1 n2 n3 n4), but its log up to last index 9 results in (n1 n2 n3 n4 n5)"
            )
            .of_kind("members-in-force-wrong")
            .at([LogIndex(4)])
        );
    }

    #[test]
    fn a_change_that_counts_when_applied_is_in_force_no_sooner_than_it_is_committed() {
        let counts_by =
            |reported, applied, commit| counts_by(InForce::WhenApplied, reported, applied, commit);
        assert_eq!(counts_by(&[1, 2, 3], 1, 3), Finding::Trivial);
        assert_eq!(counts_by(&[1, 2, 3, 4], 1, 3), Finding::Holds);
        let Finding::Violated(late) = counts_by(&[1, 2, 3], 2, 3) else { panic!("n4 is missing") };
        assert!(late.message.ends_with("up to applied index 2 results in (n1 n2 n3 n4)"), "{late:?}");
        let Finding::Violated(early) = counts_by(&[1, 2, 3, 4, 5], 2, 3) else { panic!("n5 is early") };
        assert!(early.message.contains("hint: "), "{early:?}");
    }

    /// The finding for a server that appends a second change of members at index 4, and knows
    /// everything up to `commit` to be committed.
    fn second_change(role: Role, second: ConfChange, commit: u64) -> Finding {
        let mut cluster = cluster(3);
        reconfigured(&mut cluster[0], &[(2, add(4)), (4, second)], 0);
        let now = Observation { role, commit: LogIndex(commit), last: EntryId::new(1, 4), ..shown(0) };
        let before = Observation { last: EntryId::new(1, 3), ..now };
        ConfigurationSafety::default().check(&Fact::Observed { before: &before, now: &now }, 0, &cluster)
    }

    #[test]
    fn a_change_of_voters_behind_one_that_is_not_known_to_be_committed_is_a_violation() {
        assert_eq!(second_change(Role::Leader, add(5), 2), Finding::Holds);
        assert_eq!(second_change(Role::Leader, add(5), 4), Finding::Holds, "both are committed at once");
        let learns = change(&[MemberChange::AddLearner(node(6))]);
        assert_eq!(second_change(Role::Leader, learns, 1), Finding::Trivial, "the voters stay");
        assert_eq!(second_change(Role::Follower, add(5), 1), Finding::Unconcerned, "its leader knows");
        assert_eq!(
            second_change(Role::Leader, add(5), 1),
            Finding::violated(
                "n1 appended the configuration (n1 n2 n3 n4 n5) at index 4 while its commit index was only \
                 1, so the configuration (n1 n2 n3) from index 0 may still be in effect"
            )
            .at([LogIndex(2), LogIndex(4)])
            .breaks(rules::ONE_CHANGE_AT_A_TIME)
        );
    }

    #[test]
    fn a_server_whose_members_differ_from_its_own_earlier_ones_is_named_once() {
        let mut check = ConfigurationSafety::default();
        let [mut before, mut after] = [cluster(3), cluster(3)];
        reconfigured(&mut before[0], &[(2, add(4))], 3);
        reconfigured(&mut after[0], &[(2, add(5))], 3);
        recovered(&mut check, 0, &before, 3);
        let differ = "at applied index 3, n1 has the members (n1 n2 n3 n5) according to its log and \
                      snapshot, but it previously had (n1 n2 n3 n4) at that index";
        assert_eq!(
            recovered(&mut check, 0, &after, 3),
            Finding::violated(differ).of_kind("members-differ").with([node(1)]).at([LogIndex(3)])
        );
    }

    #[test]
    fn different_members_after_as_many_entries_are_a_violation() {
        let finding = |second: u64| {
            let mut check = ConfigurationSafety::default();
            let mut cluster = cluster(3);
            reconfigured(&mut cluster[0], &[(2, add(4))], 3);
            reconfigured(&mut cluster[1], &[(2, add(second))], 3);
            recovered(&mut check, 0, &cluster, 3);
            recovered(&mut check, 1, &cluster, 3)
        };
        assert_eq!(finding(4), Finding::Trivial);
        assert_eq!(
            finding(5),
            Finding::violated(
                "at applied index 3, n2 has the members (n1 n2 n3 n5) according to its log and snapshot, but \
                 n1 has (n1 n2 n3 n4)"
            )
            .of_kind("members-differ")
            .with([cluster(1)[0].id])
            .at([LogIndex(3)])
        );
    }

    #[test]
    fn configurations_with_disjoint_quorums_are_a_violation() {
        let mut cluster = cluster(3);
        let members = Members::founding([3, 4, 5].map(node), []);
        cluster[0].configurations.enter(LogIndex(2), Arc::new(members));
        let finding = recovered(&mut ConfigurationSafety::default(), 0, &cluster, 2);
        assert_eq!(
            finding,
            Finding::violated(
                "at index 2, the membership changes from (n1 n2 n3) to (n3 n4 n5), which allows disjoint \
                 quorums"
                    .to_owned()
            )
            .of_kind("quorums-disjoint")
            .at([LogIndex(2)])
        );
    }
}
