//! §3.6: safety.

use super::*;

/// §3.6.1: the log with the later term in its last entry is more up to date. If the terms are
/// equal, the longer log is.
#[test]
fn a_vote_goes_only_to_a_log_that_is_at_least_as_up_to_date() {
    for (last, granted) in [
        (at(0, 0), false),
        (at(1, 1), false),
        (at(1, 9), false),
        (at(2, 1), false),
        (at(2, 2), true),
        (at(2, 3), true),
        (at(3, 1), true),
    ] {
        let mut cluster = Cluster::with_logs(3, &[&[1, 2], &[], &[]], |_| ());
        assert_eq!(cluster.tell(1, 2, 4, request_vote(last)), [envelope(1, 2, 4, vote(granted))], "{last}");
        let given = cluster.raft(1).hard_state().vote();
        assert_eq!(given, granted.then_some(node(2)), "a refusal leaves the vote free");
        let mut cluster = Cluster::with_logs(3, &[&[1, 2], &[], &[]], |_| ());
        let term = if granted { 4 } else { 3 };
        let replies = cluster.tell(1, 2, 4, request_pre_vote(last));
        assert_eq!(replies, [envelope(1, 2, term, pre_vote(granted))], "{last}");
    }
}

/// The server has voted for this candidate before. That is no reason to vote for it when its log is
/// outdated now.
#[test]
fn a_repeated_vote_request_also_needs_an_up_to_date_log() {
    let mut cluster = Cluster::with_logs(3, &[&[1, 2], &[], &[]], |_| ());
    assert_eq!(cluster.tell(1, 2, 4, request_vote(at(2, 2))), [envelope(1, 2, 4, vote(true))]);
    assert_eq!(cluster.tell(1, 2, 4, request_vote(at(2, 1))), [envelope(1, 2, 4, vote(false))]);
}

/// §3.6.2, Figure 8: only entries of the current term are committed by counting replicas.
#[test]
fn an_entry_of_an_earlier_term_is_not_committed_by_counting() {
    let mut cluster = Cluster::with_logs(3, &[&[1, 2], &[1, 2], &[1], &[1], &[1, 3]], plain);
    cluster.campaign(1);
    cluster.tell(1, 2, 4, vote(true));
    cluster.tell(1, 3, 4, vote(true));
    cluster.tell(1, 2, 4, matched(2));
    cluster.tell(1, 3, 4, matched(2));
    cluster.tell(1, 4, 4, matched(2));
    assert_eq!(cluster.commit(1), 0, "(c): on a majority, and yet it may be overwritten");
    cluster.tell(1, 2, 4, matched(3));
    assert_eq!(cluster.commit(1), 0);
    cluster.tell(1, 3, 4, matched(3));
    assert_eq!(cluster.commit(1), 3, "(e): with an entry of term 4, everything before it is committed too");
}

/// The end of Figure 8 (d): the entry of term 2, which was on a majority, is overwritten. No server
/// has applied it.
#[test]
fn figure_8_loses_nothing_that_was_committed() {
    let mut cluster = Cluster::with_logs(3, &[&[1, 2], &[1, 2], &[1, 2], &[1], &[1, 3]], plain);
    cluster.cut_off(5);
    cluster.campaign(1);
    cluster.deliver_to(2);
    cluster.deliver_to(3);
    cluster.deliver_to(1);
    assert_eq!(cluster.raft(1).role(), RoleKind::Leader);
    cluster.in_flight.clear();
    cluster.heal();
    cluster.cut_off(1);
    cluster.campaign(5); // in term 4, in which the others have voted
    cluster.settle();
    cluster.elect(5);
    for id in [2, 3, 4, 5] {
        assert_eq!(cluster.log(id), [1, 3, 5], "server {id}");
        assert_eq!(cluster.applied(id).get(1).map(|(id, _)| *id), Some(at(3, 2)));
    }
    assert_eq!(cluster.applied(1), []);
}

/// Figure 3, Leader Append-Only: a leader only appends to its log.
#[test]
fn a_new_leader_keeps_its_log() {
    let mut cluster = Cluster::with_logs(2, &[&[1, 1, 2], &[1], &[1]], plain);
    cluster.elect(1);
    assert_eq!(cluster.log(1), [1, 1, 2, 3]);
    assert_eq!(cluster.commit(1), 4);
}
