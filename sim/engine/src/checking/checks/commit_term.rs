//! Checks that a leader only commits entries from its current term by counting replicas (§5.4.2 of
//! the paper, §3.6.2). Committing such an entry also commits all entries before it.
//!
//! Figure 8 shows why this is necessary: an entry from an earlier term can be stored on a majority
//! and still be overwritten by a later leader. It takes a long sequence of failures to actually
//! lose data, but this check detects the incorrect commit immediately. It accepts an entry that the leader
//! [knows to be on every voter](super::safe_commit).

use wavetank_process::{
    Role,
    raft_core::{LogIndex, NodeId, Term},
};

use super::{
    BuiltIn, Fact, FactKind, Finding, ObservedServer, Transition, Unhashed,
    safe_commit::{is_safe_commit, voters},
};
use crate::{
    checking::{audit::AuditEntry, names, rules},
    environment::per_server::position,
};

/// Checks that the entry at a leader's new commit index is from the leader's current term.
#[derive(Clone, Debug, Default, Hash)]
pub struct CommitTerm {
    /// By a server's position: the highest commit index that a leader had reached when the server received a message
    /// from it. This only excuses the commit of an entry that is committed already, which is harmless.
    learned: Unhashed<Vec<LogIndex>>,
}

impl CommitTerm {
    /// The server at `receiver` gets a message of this term. The commit index of a deposed leader is still true, and
    /// openraft adopts it.
    fn note_message(&mut self, receiver: usize, from: NodeId, term: Term, cluster: &[ObservedServer]) {
        let Some(sender) = cluster.get(position(from)) else { return };
        if self.learned.0.is_empty() {
            self.learned.0 = vec![LogIndex(0); cluster.len()];
        }
        let learned = &mut self.learned.0[receiver];
        if *learned < sender.highest_commit && sender.led.contains(&term) {
            *learned = sender.highest_commit;
        }
    }
}

/// Whether a leader may be showing a commit index that it has `learned` from an earlier leader.
///
/// That leader's message may arrive after the election. Some implementations also show a commit
/// index only once the entries are durable. A lone voter can lead before that, but it can have been
/// a follower only if there are other servers.
fn may_have_inherited(Transition { server, now, cluster, .. }: Transition<'_>, learned: LogIndex) -> bool {
    now.commit <= learned || (server.members().is_only_voter(server.id) && 1 < cluster.len())
}

/// Why a leader must not commit this entry of an earlier term.
fn danger(transition: Transition<'_>, entry: AuditEntry) -> &'static str {
    let Transition { now, cluster, .. } = transition;
    let stores = |id| cluster[position(id)].durable().is_some_and(|log| log.holds(now.commit, entry));
    if voters(transition).all(stores) {
        "every voter happens to store it, but the leader has not heard from all of them in its term"
    } else {
        "a later leader may not have it"
    }
}

fn evaluate(transition: Transition<'_>, learned: LogIndex) -> Finding {
    let Transition { server, before, now, .. } = transition;
    let leads = before.role == Role::Leader && now.role == Role::Leader && before.term == now.term;
    if !leads || now.commit <= before.commit {
        return Finding::Unconcerned;
    }
    let entry = |index| server.written().and_then(|log| log.entry(index));
    let Some(committed) = entry(now.commit) else { return Finding::Unconcerned };
    if committed.term != now.term {
        let is_founding = server.declared.setup.founding_entry && now.commit.0 == 1;
        if is_founding || may_have_inherited(transition, learned) {
            return Finding::Trivial;
        }
        if is_safe_commit(transition) {
            return Finding::Holds;
        }
        return Finding::violated(format!(
            "{}, the leader of {}, committed index {} by counting replicas, but that entry is from {}: {}",
            server.id,
            now.term,
            now.commit,
            committed.term,
            danger(transition, committed)
        ))
        .at([now.commit])
        .breaks(rules::OWN_TERM_COMMITTED);
    }
    // If an entry of this term was already committed, the check could not have failed.
    if entry(before.commit).is_some_and(|entry| entry.term == now.term) {
        Finding::Trivial
    } else {
        Finding::Holds
    }
}

impl BuiltIn for CommitTerm {
    const NAME: &str = names::COMMIT_TERM;
    const INVARIANT: &str = "a leader only commits entries by counting replicas if they are from its current \
        term (paper, §5.4.2, Figure 8).";
    const WANTS: &[FactKind] = &[FactKind::Changed, FactKind::Received];

    fn check(&mut self, fact: &Fact<'_>, position: usize, cluster: &[ObservedServer]) -> Finding {
        match fact {
            Fact::Received { from, message } => {
                self.note_message(position, *from, message.term, cluster);
                Finding::Unconcerned
            }
            Fact::Observed { before, now } => {
                let learned = self.learned.0.get(position).copied().unwrap_or_default();
                evaluate(Transition { server: &cluster[position], before, now, cluster }, learned)
            }
            _ => Finding::Unconcerned,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use wavetank_process::{
        InForce, Observation,
        raft_core::{EntryId, MemberChange},
    };

    use super::*;
    use crate::checking::checks::testing::{
        acknowledgement, change, cluster, durable, node, observation, reconfigured,
    };

    fn moved(role: Role, from: u64, to: u64) -> Finding {
        let mut cluster = cluster(3);
        durable(&mut cluster[0], 4, None, &[1, 2, 4, 4]);
        let at = |commit| Observation { commit: LogIndex(commit), ..observation(role, 4) };
        CommitTerm::default().check(&Fact::Observed { before: &at(from), now: &at(to) }, 0, &cluster)
    }

    #[test]
    fn committing_an_entry_of_an_earlier_term_by_counting_is_a_violation() {
        assert_eq!(moved(Role::Leader, 1, 3), Finding::Holds, "2@2 goes along with 4@3");
        assert_eq!(moved(Role::Leader, 3, 4), Finding::Trivial);
        assert_eq!(
            moved(Role::Leader, 1, 2),
            Finding::violated(
                "n1, the leader of t4, committed index 2 by counting replicas, but that entry is from t2: a \
                 later leader may not have it"
                    .to_owned()
            )
            .at([LogIndex(2)])
            .breaks(rules::OWN_TERM_COMMITTED)
        );
    }

    #[test]
    fn an_entry_of_an_earlier_term_may_be_committed_if_the_leader_knows_that_all_voters_store_it() {
        let finding = |holders: usize, heard: &[u64]| {
            let mut cluster = cluster(3);
            cluster[..holders].iter_mut().for_each(|holder| durable(holder, 4, None, &[1, 2]));
            heard.iter().for_each(|id| cluster[0].contacts.note_term(node(*id), Term(4)));
            let at = |commit| Observation { commit: LogIndex(commit), ..observation(Role::Leader, 4) };
            CommitTerm::default().check(&Fact::Observed { before: &at(1), now: &at(2) }, 0, &cluster)
        };
        let message = |finding| match finding {
            Finding::Violated(details) => details.message,
            other => panic!("{other:?}"),
        };
        assert_eq!(finding(3, &[2, 3]), Finding::Holds);
        assert!(message(finding(2, &[2, 3])).ends_with("a later leader may not have it"));
        assert!(message(finding(3, &[2])).ends_with("has not heard from all of them in its term"));
    }

    #[test]
    fn a_voter_whose_removal_is_not_committed_has_to_store_an_entry_of_an_earlier_term() {
        let mut cluster = cluster(3);
        cluster[..2].iter_mut().for_each(|holder| durable(holder, 4, None, &[1, 2]));
        cluster[0].contacts.note_term(node(2), Term(4));
        cluster[0].semantics.configuration = InForce::WhenAppended;
        let founding = Arc::clone(cluster[0].shared_members());
        reconfigured(&mut cluster[0], &[(2, change(&[MemberChange::Remove(node(3))]))], 1);
        let last = EntryId::new(2, 2);
        // The second reading is that of a later event, in which only the new members are in force.
        (0..2).for_each(|_| cluster[0].read_appended_members(last, &founding, None));
        let at = |commit| Observation { commit: LogIndex(commit), last, ..observation(Role::Leader, 4) };
        let fact = Fact::Observed { before: &at(1), now: &at(2) };
        assert!(matches!(CommitTerm::default().check(&fact, 0, &cluster), Finding::Violated(_)));
        cluster[1].highest_commit = LogIndex(2);
        assert_eq!(CommitTerm::default().check(&fact, 0, &cluster), Finding::Holds);
    }

    #[test]
    fn a_founding_entry_is_committed_from_the_beginning() {
        let mut cluster = cluster(3);
        durable(&mut cluster[0], 2, None, &[1]);
        let at = |commit| Observation { commit: LogIndex(commit), ..observation(Role::Leader, 2) };
        let fact = Fact::Observed { before: &at(0), now: &at(1) };
        assert!(matches!(CommitTerm::default().check(&fact, 0, &cluster), Finding::Violated(_)));
        Arc::make_mut(&mut cluster[0].declared).setup.founding_entry = true;
        assert_eq!(CommitTerm::default().check(&fact, 0, &cluster), Finding::Trivial);
    }

    #[test]
    fn a_leader_may_show_late_what_an_earlier_leader_has_committed() {
        let mut cluster = cluster(3);
        durable(&mut cluster[0], 4, None, &[1, 2, 2, 4]);
        cluster[1].led.insert(Term(2));
        cluster[1].highest_commit = LogIndex(2);
        let mut check = CommitTerm::default();
        check.check(&Fact::Received { from: node(2), message: &acknowledgement(2, 1) }, 0, &cluster);
        let at = |commit| Observation { commit: LogIndex(commit), ..observation(Role::Leader, 4) };
        let mut moved = |to| check.check(&Fact::Observed { before: &at(1), now: &at(to) }, 0, &cluster);
        assert_eq!(moved(2), Finding::Trivial);
        assert!(matches!(moved(3), Finding::Violated(_)));
    }

    #[test]
    fn a_follower_may_adopt_the_commit_index_of_its_leader() {
        assert_eq!(moved(Role::Follower, 1, 2), Finding::Unconcerned);
    }
}
