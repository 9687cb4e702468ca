//! Persist before send (§3.8): the state that a message promises must be on the sender's disk
//! before the message is sent.
//!
//! Acknowledgements from a term earlier than the one on disk are not checked. Such an
//! acknowledgement may be sent after a later leader has overwritten the entries, and a partitioned
//! leader may still count it. This is harmless, because every quorum that acknowledged the entries
//! includes a server that voted for the later leader. When that server voted, it already had the
//! entries in its in-memory log, which it compared with the candidate's.

use wavetank_process::{
    Acknowledgement, Promise, Role,
    raft_core::{LogIndex, NodeId, Term},
};

use super::{BuiltIn, Clause, Fact, FactKind, Finding, ObservedServer, advice, leader_of};
use crate::checking::{audit::DurableState, names, rules};

/// Checks that a server only sends a vote or an acknowledgement once it would survive a power loss.
/// The acknowledged entries must also match the leader's log, unless the leader [compares the logs
/// itself](wavetank_process::Acknowledgement::OwnLog).
#[derive(Clone, Debug, Hash)]
pub struct Promises;

/// It also tells the author of an adapter that a refusal must not be described as an acknowledgement.
const ONLY_LEADERS_ENTRIES: Clause = Clause {
    kind: "other-entry-acknowledged",
    text: "a follower only acknowledges entries that match the leader's, and a rejection acknowledges nothing",
};

/// The follower has the leader's entry, but its disk still has the one that this replaces. Files of known failures
/// have the same kind for both.
const REPLACEMENT_IS_DURABLE: Clause = Clause {
    text: "a follower only acknowledges an entry once it is durable, also if it replaces another one",
    ..ONLY_LEADERS_ENTRIES
};

impl BuiltIn for Promises {
    const NAME: &str = names::PROMISES;
    const INVARIANT: &str = "any state that a message promises is accurate, and is durable before the \
        message is sent (paper, Figure 2).";
    const WANTS: &[FactKind] = &[FactKind::Sent];
    const WANTS_SENT_WITHOUT_PROMISE: bool = false;

    fn check(&mut self, fact: &Fact<'_>, position: usize, cluster: &[ObservedServer]) -> Finding {
        let server = &cluster[position];
        let (Fact::Sent { to, message }, Some(durable)) = (fact, server.durable()) else {
            return Finding::Unconcerned;
        };
        let unkept = match message.promise {
            Promise::None => return Finding::Unconcerned,
            // The entries were acknowledged in a past term. A later leader may have replaced the
            // entries since.
            Promise::Holds { .. } if message.term < durable.term => return Finding::Unconcerned,
            // By the term of the reply, the old leader learns that it was deposed, and does not
            // count the acknowledgement.
            Promise::Holds { .. } if leader_of(message.term, cluster).is_some_and(|leader| leader != *to) => {
                return Finding::Unconcerned;
            }
            _ if durable.term < message.term => {
                Some(format!("the term on disk is {}, not {}", durable.term, message.term))
            }
            Promise::Vote { candidate } => {
                let takes_its_place =
                    leader_of(message.term, cluster).filter(|leader| durable.vote == Some(*leader));
                forgotten_vote(message.term, takes_its_place.unwrap_or(candidate), durable)
            }
            Promise::Holds { index } => {
                let missing = missing_entries(index, durable);
                let names_leaders_log = server.semantics.acknowledgement == Acknowledgement::LeadersLog;
                let receiver = cluster.iter().find(|server| server.id == *to).filter(|_| names_leaders_log);
                let other = receiver.and_then(|leader| other_entry(message.term, index, durable, leader));
                if let (None, Some(other)) = (&missing, other) {
                    let logs = server.written().zip(receiver.and_then(ObservedServer::written));
                    let is_early =
                        logs.is_some_and(|(own, leaders)| own.entry(index) == leaders.entry(index));
                    return Finding::violated(format!(
                        "{} sent {to} an acknowledgement up to index {index}, but {other}",
                        server.id
                    ))
                    .at([index])
                    .against(if is_early {
                        REPLACEMENT_IS_DURABLE
                    } else {
                        ONLY_LEADERS_ENTRIES
                    });
                }
                missing
            }
        };
        let acknowledged = if let Promise::Holds { index } = message.promise { Some(index) } else { None };
        unkept.map_or(Finding::Holds, |unkept| {
            let sent = format!("{} sent {to} its {} for {}", server.id, message.kind, message.term);
            let finding = match acknowledged {
                Some(index) => format!("{sent}, acknowledging entries up to index {index}, but {unkept}"),
                None => format!("{sent} before persisting its state: {unkept}"),
            };
            let kind = if acknowledged.is_some() { "entries" } else { "term-or-vote" };
            let finding = Finding::violated(finding).of_kind(kind).at(acknowledged);
            finding.breaks(rules::WRITTEN_BEFORE_SENT).with_remedy(advice::for_early_message(server))
        })
    }
}

/// What is wrong if the disk does not hold a vote of this term. The disk is in that term or a later
/// one.
fn forgotten_vote(term: Term, candidate: NodeId, durable: &DurableState) -> Option<String> {
    let forgotten = durable.term == term && durable.vote != Some(candidate);
    forgotten.then(|| format!("the vote for {candidate} is not on disk"))
}

fn missing_entries(index: LogIndex, durable: &DurableState) -> Option<String> {
    let last = durable.last().index;
    if last < index {
        return Some(format!("the log on disk ends at index {last}"));
    }
    let is_lost = LogIndex(0) < index && durable.entry(index).is_none() && !durable.covers(index);
    is_lost.then(|| format!("the log on disk starts after {}, and its snapshot is not intact", durable.base))
}

/// What is wrong if an acknowledged entry differs from the leader's. `LogMatching` compares the
/// entries before it.
fn other_entry(
    term: Term,
    index: LogIndex,
    durable: &DurableState,
    leader: &ObservedServer,
) -> Option<String> {
    let shown = leader.observation.as_ref()?;
    if (shown.role, shown.term) != (Role::Leader, term) {
        return None;
    }
    let (ours, theirs) = (durable.entry(index)?, leader.written()?.entry(index)?);
    (ours != theirs).then(|| {
        let (ours, theirs) = (ours.term, theirs.term);
        format!(
            "its entry {index} on disk is from {ours}, while {} has a different entry from {theirs}",
            leader.id
        )
    })
}

#[cfg(test)]
mod tests {
    use wavetank_process::{Description, raft_core::EntryId};

    use super::*;
    use crate::checking::checks::testing::{
        acknowledgement, cluster, compacted, durable, node, observation, vote,
    };

    fn sent(message: &Description, disk: (u64, Option<u64>, &[u64])) -> Finding {
        let mut cluster = cluster(3);
        durable(&mut cluster[0], disk.0, disk.1, disk.2);
        Promises.check(&Fact::Sent { to: node(2), message }, 0, &cluster)
    }

    #[test]
    fn a_vote_must_be_durable() {
        let vote = vote(3, 2);
        assert_eq!(sent(&vote, (3, Some(2), &[])), Finding::Holds);
        assert_eq!(sent(&vote, (4, None, &[])), Finding::Holds, "a vote of the past, now settled");
        assert!(matches!(sent(&vote, (3, None, &[])), Finding::Violated(_)));
        assert!(matches!(sent(&vote, (3, Some(3), &[])), Finding::Violated(_)));
        assert!(matches!(sent(&vote, (2, Some(2), &[])), Finding::Violated(_)));
    }

    #[test]
    fn acknowledged_entries_must_be_durable() {
        let acknowledgement = acknowledgement(3, 2);
        assert_eq!(sent(&acknowledgement, (3, None, &[1, 3])), Finding::Holds);
        assert_eq!(
            sent(&acknowledgement, (3, None, &[1])),
            Finding::violated(
                "n1 sent n2 its AppendEntriesReply for t3, acknowledging entries up to index 2, but the log \
                 on disk ends at index 1"
                    .to_owned()
            )
            .of_kind("entries")
            .at([LogIndex(2)])
            .breaks(rules::WRITTEN_BEFORE_SENT)
            .with_remedy(advice::for_early_message(&cluster(3)[0]))
        );
        assert!(matches!(sent(&acknowledgement, (2, None, &[1, 3])), Finding::Violated(_)));
        assert_eq!(
            sent(&acknowledgement, (4, None, &[1])),
            Finding::Unconcerned,
            "replaced by a later leader"
        );
    }

    #[test]
    fn a_deposed_leader_is_promised_nothing() {
        let mut cluster = cluster(3);
        durable(&mut cluster[0], 3, None, &[1]);
        cluster[2].led.insert(Term(3));
        let fact = Fact::Sent { to: node(2), message: &acknowledgement(3, 2) };
        assert_eq!(Promises.check(&fact, 0, &cluster), Finding::Unconcerned);
    }

    #[test]
    fn acknowledged_entries_must_be_the_leaders() {
        let acknowledged = |leader_term: u64, leaders_log: &[u64]| {
            let mut cluster = cluster(3);
            durable(&mut cluster[0], 3, None, &[1, 2]);
            durable(&mut cluster[1], 3, None, leaders_log);
            cluster[1].observation = Some(observation(Role::Leader, leader_term));
            Promises.check(&Fact::Sent { to: node(2), message: &acknowledgement(3, 2) }, 0, &cluster)
        };
        assert_eq!(acknowledged(3, &[1, 2]), Finding::Holds);
        assert_eq!(acknowledged(3, &[1]), Finding::Holds, "the leader has not handed it to its disk");
        assert_eq!(acknowledged(4, &[1, 4]), Finding::Holds, "n2 leads another term by now");
        assert!(matches!(acknowledged(3, &[1, 3]), Finding::Violated(_)));
    }

    #[test]
    fn an_entry_that_has_not_replaced_the_one_on_disk_yet_is_no_mismatch() {
        let clause = |written: &[u64]| {
            let mut cluster = cluster(3);
            durable(&mut cluster[0], 3, None, &[1, 2]);
            durable(&mut cluster[1], 3, None, &[1, 3]);
            durable(&mut cluster[2], 3, None, written);
            cluster[0].written = cluster[2].written.take();
            cluster[1].observation = Some(observation(Role::Leader, 3));
            let fact = Fact::Sent { to: node(2), message: &acknowledgement(3, 2) };
            let Finding::Violated(details) = Promises.check(&fact, 0, &cluster) else {
                panic!("it is early")
            };
            details.cause.clause().unwrap().to_owned()
        };
        assert_eq!(&*clause(&[1, 3]), REPLACEMENT_IS_DURABLE.text);
        assert_eq!(&*clause(&[1, 2]), ONLY_LEADERS_ENTRIES.text);
    }

    #[test]
    fn a_whole_snapshot_keeps_the_promise_of_what_it_covers() {
        let sent = |is_whole: bool, index: u64| {
            let mut cluster = cluster(3);
            durable(&mut cluster[0], 3, None, &[]);
            compacted(&mut cluster[0], EntryId::new(2, 4), is_whole, &[3]);
            let message = acknowledgement(3, index);
            Promises.check(&Fact::Sent { to: node(2), message: &message }, 0, &cluster)
        };
        assert_eq!(
            [3, 4, 5].map(|index| sent(true, index)),
            [Finding::Holds, Finding::Holds, Finding::Holds]
        );
        assert!(matches!(sent(true, 6), Finding::Violated(_)));
        assert!(matches!(sent(false, 4), Finding::Violated(_)));
        assert_eq!(sent(false, 5), Finding::Holds, "the entry itself is there");
    }
}
