//! Candidates and voters tell each other what is committed. This is needed because a configuration
//! takes effect when it is applied: a server may have to learn of one before it can win an
//! election.

use raft_core::{
    CampaignError, ConfChange, Config, Configuration, EntryId, LogIndex, LogSlice, Majority, Message, Raft,
    RoleKind, Term, Transition, Voters,
};

use crate::cluster::{
    Cluster, add, append, at, change, envelope, knowing, node, plain, pre_vote, remove, request_pre_vote,
    request_vote, vote,
};

fn silent(config: &mut Config) {
    config.tell_commit_in_elections = false;
}

/// Server 1 has a log with three entries of term 1, and knows that the first one is committed.
/// There are two other servers. All are in term 1.
fn cluster(configure: impl Fn(&mut Config)) -> Cluster {
    let mut cluster = Cluster::with_logs(1, &[&[1, 1, 1], &[], &[]], configure);
    cluster.tell(1, 2, 1, append(at(0, 0), &[1], 1));
    cluster.act(1, Raft::forget_leader).expect("it follows");
    cluster
}

/// The same server in another role.
fn in_role(role: RoleKind) -> Cluster {
    let mut cluster = cluster(|_| ());
    if role != RoleKind::Follower {
        cluster.campaign(1);
    }
    if role == RoleKind::Candidate || role == RoleKind::Leader {
        cluster.tell(1, 2, 2, pre_vote(true));
    }
    if role == RoleKind::Leader {
        cluster.tell(1, 2, 2, vote(true));
    }
    cluster.in_flight.clear();
    assert_eq!((cluster.raft(1).role(), cluster.commit(1)), (role, 1));
    cluster
}

fn voters(ids: &[u64]) -> Configuration {
    Configuration::of_voters(ids.iter().copied().map(node))
}

#[test]
fn a_vote_request_carries_the_last_committed_entry() {
    let mut candidate = cluster(|_| ());
    candidate.campaign(1);
    let asked = candidate.take(1, 2, "RequestPreVote").message;
    assert_eq!(asked, knowing(at(1, 1), request_pre_vote(at(1, 3))));
    let election = knowing(at(1, 1), request_vote(at(1, 3)));
    let expected = [2, 3].map(|voter| envelope(1, voter, 2, election.clone()));
    assert_eq!(candidate.tell(1, 2, 2, pre_vote(true)), expected);
}

#[test]
fn a_vote_reply_carries_the_last_committed_entry_whether_granted_or_not() {
    let answers = [
        (2, request_pre_vote(at(1, 3)), 2, pre_vote(true)),
        (2, request_pre_vote(at(1, 2)), 1, pre_vote(false)),
        (2, request_vote(at(1, 3)), 2, vote(true)),
        (2, request_vote(at(1, 2)), 2, vote(false)),
    ];
    for (term, question, answer_term, answer) in answers {
        let expected = envelope(1, 2, answer_term, knowing(at(1, 1), answer));
        assert_eq!(cluster(|_| ()).tell(1, 2, term, question), [expected]);
    }
}

#[test]
fn the_rejection_of_a_stale_candidate_carries_the_last_committed_entry() {
    let mut cluster = cluster(|_| ());
    cluster.tell(1, 3, 5, vote(false));
    for (question, answer) in
        [(request_pre_vote(at(1, 3)), pre_vote(false)), (request_vote(at(1, 3)), vote(false))]
    {
        assert_eq!(cluster.tell(1, 2, 2, question), [envelope(1, 2, 5, knowing(at(1, 1), answer))]);
    }
}

/// Index 0 is never sent: a server that knows of no committed entry tells none.
#[test]
fn a_server_without_committed_entries_sends_no_commit() {
    let mut cluster = Cluster::with_logs(1, &[&[1], &[], &[]], |_| ());
    assert_eq!(cluster.tell(1, 2, 2, request_vote(at(1, 1))), [envelope(1, 2, 2, vote(true))]);
    cluster.tick(1, 10);
    assert_eq!(cluster.take(1, 2, "RequestPreVote").message, request_pre_vote(at(1, 1)));
}

/// All messages that can tell a committed entry, each with the term in which it reaches a server
/// that began in term 1.
fn tellers(committed: EntryId) -> [(u64, Message); 6] {
    [
        (2, knowing(committed, request_pre_vote(at(1, 1)))),
        (2, knowing(committed, request_vote(at(1, 1)))),
        (1, knowing(committed, pre_vote(false))),
        (2, knowing(committed, pre_vote(true))),
        (2, knowing(committed, vote(false))),
        (2, knowing(committed, vote(true))),
    ]
}

#[test]
fn a_non_leader_adopts_a_commit_that_matches_its_log() {
    for (term, message) in tellers(at(1, 2)) {
        let mut follower = cluster(|_| ());
        follower.tell(1, 2, term, message.clone());
        assert_eq!(follower.commit(1), 2, "after {message:?}");
        assert_eq!(follower.applied(1).len(), 2);
    }
    for role in [RoleKind::PreCandidate, RoleKind::Candidate] {
        for message in [pre_vote(false), vote(false)] {
            let mut cluster = in_role(role);
            let term = cluster.raft(1).term().0;
            cluster.tell(1, 2, term, knowing(at(1, 2), message));
            assert_eq!((cluster.commit(1), cluster.raft(1).role()), (2, role), "no change is in it");
        }
    }
    let mut leader = in_role(RoleKind::Leader);
    leader.tell(1, 2, 2, knowing(at(1, 2), vote(false)));
    assert_eq!(leader.commit(1), 1, "it counts");
}

/// After its commit index, the server's log may differ from the committed one anywhere.
#[test]
fn a_commit_whose_term_differs_from_the_log_is_ignored() {
    for (term, message) in tellers(at(2, 2)).into_iter().filter(|&(term, _)| term == 2) {
        let mut cluster = cluster(|_| ());
        cluster.tell(1, 2, term, message.clone());
        assert_eq!(cluster.commit(1), 1, "after {message:?}");
    }
}

#[test]
fn a_commit_beyond_the_log_is_ignored() {
    for (term, message) in tellers(at(1, 4)) {
        let mut cluster = cluster(|_| ());
        cluster.tell(1, 2, term, message.clone());
        assert_eq!(cluster.commit(1), 1, "after {message:?}");
    }
}

#[test]
fn an_older_commit_does_not_lower_the_commit_index() {
    let mut cluster = cluster(|_| ());
    cluster.tell(1, 2, 1, append(at(1, 2), &[1], 3));
    for (term, message) in tellers(at(1, 2)) {
        cluster.tell(1, 2, term, message.clone());
        assert_eq!(cluster.commit(1), 3, "after {message:?}");
    }
}

/// As in etcd, so the preset `etcd` has this setting.
#[test]
fn commits_are_neither_sent_nor_adopted_if_disabled() {
    let etcd = |config: &mut Config| *config = Config::etcd(config.id);
    assert!(!Config::etcd(node(1)).tell_commit_in_elections);
    for (term, message) in tellers(at(1, 2)) {
        let mut cluster = cluster(silent);
        let answers = cluster.tell(1, 2, term, message.clone());
        let told =
            answers.iter().filter(|answer| answer.message == knowing(at(1, 1), answer.message.clone()));
        assert_eq!((told.count(), cluster.commit(1)), (0, 1), "after {message:?}");
    }
    let mut candidate = cluster(etcd);
    candidate.campaign(1);
    assert_eq!(candidate.take(1, 2, "RequestVote").message, request_vote(at(1, 3)));
}

/// Three servers. The first one holds a change that adds a fourth, and does not know that it is
/// committed.
fn with_change_of_members(configure: impl Fn(&mut Config)) -> Cluster {
    let mut cluster = Cluster::configured(3, configure);
    cluster.elect(2);
    cluster.propose_change(2, change(&[add(4)]));
    cluster.deliver_to(1);
    cluster.in_flight.clear();
    cluster.cut_off(2);
    cluster.act(1, Raft::forget_leader).expect("it follows");
    assert_eq!((cluster.raft(1).last(), cluster.commit(1)), (at(1, 2), 1));
    cluster
}

/// The candidate asked the voters of a configuration that it now knows to be replaced, and would
/// count their votes by it.
#[test]
fn a_candidate_steps_down_when_it_learns_that_its_configuration_is_stale() {
    let mut cluster = with_change_of_members(|_| ());
    cluster.campaign(1);
    cluster.tell(1, 3, 1, knowing(at(1, 2), pre_vote(false)));
    assert_eq!((cluster.raft(1).role(), cluster.raft(1).term()), (RoleKind::Follower, Term(1)));
    assert_eq!(cluster.raft(1).configuration(), &voters(&[1, 2, 3, 4]));
    let mut cluster = with_change_of_members(plain);
    cluster.campaign(1);
    cluster.tell(1, 3, 2, knowing(at(1, 2), vote(false)));
    for voter in [3, 4] {
        cluster.tell(1, voter, 2, vote(true));
    }
    assert_eq!((cluster.raft(1).role(), cluster.raft(1).term()), (RoleKind::Follower, Term(2)));
    cluster.in_flight.clear();
    cluster.tick(1, 10);
    let asked = cluster.in_flight.iter().map(|envelope| envelope.to).collect::<Vec<_>>();
    assert_eq!(asked, [node(3), node(4)], "and n2, which is cut off");
}

/// An election that is won need not be abandoned.
#[test]
fn a_winning_vote_is_counted_before_its_commit_is_adopted() {
    let mut cluster = with_change_of_members(|_| ());
    cluster.campaign(1);
    cluster.tell(1, 3, 2, knowing(at(1, 2), pre_vote(true)));
    assert_eq!(cluster.raft(1).role(), RoleKind::Candidate);
    cluster.tell(1, 3, 2, knowing(at(1, 2), vote(true)));
    assert_eq!((cluster.raft(1).role(), cluster.commit(1)), (RoleKind::Leader, 1));
}

/// Server 1 leads and was replaced by server 2. Server 2 holds the last change, but does not know
/// that it is committed. The log of server 1 is longer.
fn replaced(configure: impl Fn(&mut Config)) -> Cluster {
    let mut cluster = Cluster::founded(2, &voters(&[1]), configure);
    cluster.elect(1);
    let exchange = ConfChange { transition: Transition::JointExplicit, ..change(&[add(2), remove(1)]) };
    cluster.propose_change(1, exchange);
    cluster.settle();
    cluster.tick(1, 2);
    cluster.settle();
    cluster.propose_change(1, ConfChange::leave_joint());
    let leave = cluster.take(1, 2, "AppendEntries");
    cluster.propose(1, "x");
    cluster.in_flight.clear();
    cluster.step(leave).expect("a message of a peer");
    let acknowledgement = cluster.take(2, 1, "AppendEntriesReply");
    cluster.step(acknowledgement).expect("a message of a peer");
    cluster.in_flight.clear();
    let joint = Voters::joint([node(2)].into_iter().collect(), [node(1)].into_iter().collect::<Majority>());
    assert_eq!(cluster.raft(1).configuration(), &voters(&[2]));
    assert_eq!(cluster.raft(2).configuration().voters(), &joint);
    assert_eq!((cluster.raft(1).last(), cluster.raft(2).last()), (at(1, 4), at(1, 3)));
    cluster
}

/// Server 2 asks server 1 for its vote and is refused. So the refusal has to tell what is
/// committed.
#[test]
fn a_removed_server_with_a_longer_log_does_not_block_elections() {
    for (configure, elected) in [((|_| ()) as fn(&mut Config), true), (silent, false)] {
        let mut cluster = replaced(configure);
        cluster.act(2, Raft::forget_leader).expect("it follows");
        for _ in 0..3 {
            cluster.tick(2, 10);
            cluster.settle();
        }
        assert_eq!(cluster.raft(2).role() == RoleKind::Leader, elected);
        assert_eq!(cluster.commit(2), if elected { 4 } else { 2 });
        assert_eq!(cluster.act(1, Raft::campaign), Err(CampaignError::NotVoter { id: node(1) }));
    }
}

/// A pre-vote does not raise the voter's term, so its refusal comes from an earlier one. What was
/// committed then still is.
#[test]
fn a_removed_server_in_an_earlier_term_does_not_block_elections() {
    let mut cluster = replaced(|_| ());
    cluster.tell(2, 1, 5, vote(false));
    for _ in 0..3 {
        cluster.tick(2, 10);
        cluster.settle();
    }
    assert_eq!((cluster.raft(1).term(), cluster.raft(2).role()), (Term(1), RoleKind::Leader));
}

/// Server 2 leads and crashes. Server 3 was added last, and knows that. Server 1 has the longer
/// log, and does not know it.
fn added(configure: impl Fn(&mut Config)) -> Cluster {
    let mut cluster = Cluster::founded(3, &voters(&[1, 2]), configure);
    cluster.elect(2);
    cluster.propose_change(2, change(&[add(3)]));
    let change = cluster.take(2, 1, "AppendEntries");
    cluster.propose(2, "x");
    let command = cluster.take(2, 1, "AppendEntries");
    cluster.step(change).expect("a message of a peer");
    cluster.step(command).expect("a message of a peer");
    let acknowledgement = cluster.take(1, 2, "AppendEntriesReply");
    cluster.in_flight.clear();
    cluster.step(acknowledgement).expect("a message of a peer");
    cluster.in_flight.retain(|envelope| envelope.to != node(1));
    // Server 3 gets the change, but not the command after it.
    let log = cluster.raft(2).log();
    let entries = LogSlice::new(log.prev(), log.entries()[..2].to_vec()).expect("the beginning of a log");
    cluster.tell(3, 2, 1, Message::AppendEntries { entries, commit: LogIndex(2) });
    cluster.crash(2);
    cluster.in_flight.clear();
    assert_eq!(cluster.raft(1).configuration(), &voters(&[1, 2]));
    assert_eq!(cluster.raft(3).configuration(), &voters(&[1, 2, 3]));
    assert_eq!((cluster.raft(1).last(), cluster.raft(3).last()), (at(1, 3), at(1, 2)));
    cluster
}

/// Server 1 could be elected by two of three servers, but does not know server 3 as a member. So
/// the request of server 3 has to tell what is committed.
#[test]
fn a_new_voter_spreads_the_commit_of_its_own_addition() {
    for (configure, elected) in [((|_| ()) as fn(&mut Config), true), (silent, false)] {
        let mut cluster = added(configure);
        for id in [1, 3] {
            cluster.act(id, Raft::forget_leader).expect("it follows");
        }
        for id in [1, 3, 1, 1] {
            cluster.tick(id, 10);
            cluster.settle();
        }
        assert_eq!(cluster.raft(1).role() == RoleKind::Leader, elected);
        assert_eq!(cluster.commit(3), if elected { 4 } else { 2 });
    }
}
