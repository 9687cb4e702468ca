//! Persist before send (§3.8), with slow disks and crashes at any time.

use raft_core::{
    ConfChange, Config, Event, HardState, Incarnation, LogIndex, Message, NodeId, Raft, Receipt,
    ReceiptError, Recovered, RoleKind, Term, Ticks, Transition, Write, WriteNumber,
};

use crate::cluster::{
    Cluster, append, at, change, envelope, heartbeat, heartbeat_reply, learn, matched, mismatched, node,
    plain, pre_vote, remove, request_pre_vote, request_vote, stale_term, vote,
};

/// Three servers. The first one has a slow disk.
fn slow_cluster() -> Cluster {
    let mut cluster = Cluster::plain(3);
    cluster.slow_disk(1);
    cluster
}

/// The messages that wait for a write: receiver, term and content.
fn gated(write: &Write) -> Vec<(NodeId, Term, Message)> {
    write.gated().map(|message| (message.to(), message.term(), message.message().clone())).collect()
}

mod promises {
    use super::*;

    #[test]
    fn a_vote_is_sent_once_it_is_durable() {
        let mut cluster = slow_cluster();
        assert_eq!(cluster.tell(1, 2, 1, request_vote(at(0, 0))), []);
        assert_eq!(cluster.writes(1)[0].hard_state(), Some(HardState::recovered(Term(1), Some(node(2)))));
        assert_eq!(gated(&cluster.writes(1)[0]), [(node(2), Term(1), vote(true))]);
        cluster.flush(1);
        assert_eq!(cluster.disk(1).hard_state.vote(), Some(node(2)));
        assert_eq!(cluster.in_flight, [envelope(1, 2, 1, vote(true))]);
    }

    /// The term alone is durable already. The vote is not.
    #[test]
    fn a_vote_waits_for_its_write_even_if_the_term_is_durable() {
        let mut cluster = slow_cluster();
        cluster.tell(1, 3, 1, vote(false));
        cluster.flush(1);
        assert_eq!(cluster.tell(1, 2, 1, request_vote(at(0, 0))), []);
        cluster.flush(1);
        assert_eq!(cluster.disk(1).hard_state.vote(), Some(node(2)));
        assert_eq!(cluster.in_flight, [envelope(1, 2, 1, vote(true))]);
    }

    /// A repeated grant rests on the same write as the first one.
    #[test]
    fn a_repeated_vote_waits_for_the_same_write() {
        let mut cluster = slow_cluster();
        cluster.tell(1, 2, 1, request_vote(at(0, 0)));
        assert_eq!(cluster.tell(1, 2, 1, request_vote(at(0, 0))), []);
        cluster.flush(1);
        cluster.flush(1);
        assert_eq!(cluster.tell(1, 2, 1, request_vote(at(0, 0))), [envelope(1, 2, 1, vote(true))], "durable");
    }

    /// A candidate sends its requests only when it can no longer vote for another server.
    #[test]
    fn vote_requests_are_sent_once_the_candidates_own_vote_is_durable() {
        let mut cluster = slow_cluster();
        cluster.campaign(1);
        assert_eq!(cluster.raft(1).role(), RoleKind::Candidate);
        assert_eq!(cluster.in_flight, []);
        cluster.flush(1);
        assert_eq!(cluster.disk(1).hard_state.vote(), Some(node(1)));
        assert_eq!(cluster.in_flight.len(), 2);
    }

    #[test]
    fn the_own_vote_counts_once_it_is_durable() {
        let mut cluster = Cluster::plain(1);
        cluster.slow_disk(1);
        cluster.campaign(1);
        assert_eq!(cluster.raft(1).role(), RoleKind::Candidate);
        cluster.flush(1);
        assert_eq!(cluster.raft(1).role(), RoleKind::Leader);
    }

    /// Two elections are under way. The receipt of the first write does not make the vote of the
    /// second one durable.
    #[test]
    fn the_own_vote_waits_for_its_own_write() {
        let mut cluster = Cluster::plain(1);
        cluster.slow_disk(1);
        cluster.campaign(1);
        cluster.campaign(1);
        cluster.flush(1);
        assert_eq!((cluster.raft(1).role(), cluster.raft(1).term()), (RoleKind::Candidate, Term(2)));
        cluster.flush(1);
        assert_eq!(cluster.raft(1).role(), RoleKind::Leader);
    }

    #[test]
    fn an_acknowledgement_is_sent_once_the_entries_are_durable() {
        let mut cluster = slow_cluster();
        assert_eq!(cluster.tell(1, 2, 1, append(at(0, 0), &[1, 1], 0)), []);
        assert_eq!(gated(&cluster.writes(1)[0]), [(node(2), Term(1), matched(2))]);
        cluster.flush(1);
        assert_eq!(cluster.disk(1).log.last(), at(1, 2));
        assert_eq!(cluster.in_flight, [envelope(1, 2, 1, matched(2))]);
    }

    /// Entries that the server holds only in memory must not be acknowledged.
    #[test]
    fn an_acknowledgement_waits_for_entries_that_are_being_written() {
        let mut cluster = slow_cluster();
        cluster.tell(1, 2, 1, heartbeat(0, None));
        cluster.flush(1);
        cluster.in_flight.clear();
        cluster.tell(1, 2, 1, append(at(0, 0), &[1, 1], 0));
        assert_eq!(cluster.tell(1, 2, 1, append(at(0, 0), &[1, 1], 0)), [], "repeated");
        assert_eq!(cluster.tell(1, 2, 1, append(at(1, 2), &[], 2)), [], "nothing new");
        assert_eq!(cluster.tell(1, 2, 1, append(at(0, 0), &[], 0)), [], "before the commit index");
        let waiting: Vec<_> = cluster.writes(1).iter().map(|write| write.is_empty()).collect();
        assert_eq!(waiting, [false, true, true, true], "empty writes, only to keep the order");
        cluster.flush(1);
        assert_eq!(cluster.in_flight, [envelope(1, 2, 1, matched(2))]);
        let now = cluster.tell(1, 2, 1, append(at(1, 2), &[], 2));
        assert_eq!(now, [envelope(1, 2, 1, matched(2))], "durable by now");
    }

    /// A server that names a term must still know it after a crash.
    #[test]
    fn a_reply_in_a_new_term_waits_until_the_term_is_durable() {
        let answers = [
            (append(at(1, 9), &[], 0), mismatched(9, at(0, 0))),
            (append(at(0, 0), &[], 0), matched(0)),
            (heartbeat(0, None), heartbeat_reply(None)),
            (request_vote(at(0, 0)), vote(true)),
        ];
        for (question, answer) in answers {
            let mut cluster = slow_cluster();
            assert_eq!(cluster.tell(1, 2, 1, question), []);
            assert_eq!(gated(&cluster.writes(1)[0]), [(node(2), Term(1), answer)]);
        }
    }

    #[test]
    fn a_reply_to_a_stale_term_waits_until_the_current_term_is_durable() {
        for (question, answer) in
            [(heartbeat(0, None), stale_term()), (request_pre_vote(at(0, 0)), pre_vote(false))]
        {
            let mut cluster = Cluster::new(3);
            cluster.slow_disk(1);
            cluster.tell(1, 2, 3, vote(false));
            assert_eq!(cluster.tell(1, 3, 1, question), []);
            cluster.flush(1);
            cluster.flush(1);
            assert_eq!(cluster.in_flight, [envelope(1, 3, 3, answer)]);
        }
    }

    /// A pre-vote carries the next term. No server may name it before the current term is durable.
    #[test]
    fn a_pre_vote_waits_until_the_current_term_is_durable() {
        let mut cluster = Cluster::new(3);
        cluster.slow_disk(1);
        cluster.tell(1, 2, 3, vote(false));
        cluster.campaign(1);
        assert_eq!(cluster.tell(1, 2, 4, request_pre_vote(at(0, 0))), []);
        assert_eq!(cluster.in_flight, []);
    }

    /// A driver that drops its writes does no harm: the server is silent, as if it were not there.
    #[test]
    fn a_server_whose_writes_are_ignored_is_silent() {
        let mut cluster = slow_cluster();
        for term in (1..10).map(|round| 3 * round) {
            cluster.tell(1, 2, term, request_vote(at(0, 0)));
            cluster.tell(1, 3, term, request_vote(at(0, 0)));
            cluster.tell(1, 2, term, heartbeat(0, None));
            cluster.tell(1, 2, term, append(at(0, 0), &[1], 1));
            cluster.tell(1, 2, term, append(at(1, 9), &[1], 1));
            cluster.campaign(1);
            cluster.tick(1, 25);
            assert_eq!(cluster.in_flight, []);
        }
    }
}

mod pipelines {
    use super::*;

    /// A receipt makes its own write and all earlier ones durable, and no later one.
    #[test]
    fn a_receipt_covers_only_its_own_write() {
        let mut cluster = Cluster::plain(3);
        cluster.elect(1);
        cluster.slow_disk(1);
        cluster.propose(1, "a");
        cluster.propose(1, "b");
        cluster.propose(1, "c");
        cluster.tell(1, 2, 1, matched(4));
        for commit in 1..4 {
            assert_eq!(cluster.commit(1), commit);
            cluster.flush(1);
        }
        assert_eq!(cluster.commit(1), 4);
    }

    /// The ABA problem: entries are replaced while they are still being written. When their receipt
    /// comes, it must not count for the new entries at the same indexes:
    ///
    /// ```text
    /// leader 2, term 1:  1@1 1@2   write 1 .................. durable
    /// leader 3, term 2:              write 2 (the term) ............. durable
    ///                    2@1 2@2               write 3 ....................... not yet
    /// ```
    #[test]
    fn a_late_receipt_does_not_cover_replaced_entries() {
        let mut cluster = slow_cluster();
        cluster.tell(1, 2, 1, append(at(0, 0), &[1, 1], 0));
        cluster.tell(1, 3, 2, heartbeat(0, None));
        cluster.tell(1, 3, 2, append(at(0, 0), &[2, 2], 2));
        cluster.flush(1);
        cluster.flush(1);
        cluster.in_flight.clear();
        assert_eq!(cluster.disk(1).log.last(), at(1, 2), "the old entries are what is durable");
        assert_eq!(cluster.applied(1), []);
        assert_eq!(cluster.tell(1, 3, 2, append(at(2, 2), &[], 2)), []);
        cluster.flush(1);
        assert_eq!(cluster.disk(1).log.last(), at(2, 2));
        assert_eq!(cluster.in_flight, [envelope(1, 3, 2, matched(2))]);
        assert_eq!(cluster.applied(1).len(), 2);
    }

    /// As above, with a log that has become shorter.
    #[test]
    fn a_late_receipt_does_not_cover_truncated_entries() {
        let mut cluster = slow_cluster();
        cluster.tell(1, 2, 1, append(at(0, 0), &[1, 1, 1], 0));
        cluster.tell(1, 3, 2, append(at(1, 1), &[2], 0));
        cluster.flush(1);
        cluster.in_flight.clear();
        cluster.tell(1, 3, 2, append(at(2, 2), &[], 2));
        let applied: Vec<_> = cluster.applied(1).iter().map(|(id, _)| *id).collect();
        assert_eq!(applied, [at(1, 1)], "what both have in common is durable");
        cluster.flush(1);
        assert_eq!(cluster.applied(1).len(), 2);
        assert_eq!(cluster.disk(1).log.last(), at(2, 2));
    }

    /// Durable entries no longer count once other entries replace them.
    #[test]
    fn replaced_entries_are_acknowledged_only_when_they_are_durable_themselves() {
        let mut cluster = Cluster::with_logs(1, &[&[1, 1, 1], &[], &[]], plain);
        cluster.slow_disk(1);
        cluster.tell(1, 2, 2, heartbeat(0, None));
        cluster.flush(1);
        cluster.in_flight.clear();
        assert_eq!(cluster.tell(1, 2, 2, append(at(1, 1), &[2, 2], 0)), []);
        cluster.flush(1);
        assert_eq!(cluster.in_flight, [envelope(1, 2, 2, matched(3))]);
    }

    /// Its old entries were replaced before it became leader. It counts none of them.
    #[test]
    fn a_leader_does_not_count_its_replaced_entries() {
        let mut cluster = Cluster::plain(2);
        cluster.slow_disk(1);
        cluster.tell(1, 2, 1, append(at(0, 0), &[1, 1, 1], 0));
        cluster.tell(1, 2, 2, append(at(0, 0), &[2], 0));
        cluster.campaign(1);
        cluster.flush(1);
        cluster.flush(1);
        cluster.flush(1);
        cluster.tell(1, 2, 3, vote(true));
        cluster.tell(1, 2, 3, matched(2));
        assert_eq!(cluster.commit(1), 0, "its own first entry is not durable");
        cluster.flush(1);
        assert_eq!(cluster.commit(1), 2);
    }

    /// Each write has the entries that no earlier write had.
    #[test]
    fn nothing_is_written_twice() {
        let mut cluster = slow_cluster();
        cluster.tell(1, 2, 1, append(at(0, 0), &[1, 1], 0));
        cluster.tell(1, 2, 1, append(at(1, 2), &[1], 2));
        let writes = cluster.writes(1);
        assert_eq!(writes.iter().map(|write| write.number()).collect::<Vec<_>>(), [1, 2].map(WriteNumber));
        assert!(writes[0].hard_state().is_some() && writes[1].hard_state().is_none());
        let first: Vec<_> = writes.iter().map(|write| write.entries().unwrap().first_index()).collect();
        assert_eq!(first, [1, 3].map(LogIndex));
        assert_eq!(writes[1].commit(), LogIndex(2));
    }
}

mod receipts {
    use super::*;

    fn replica(id: u64, incarnation: u64) -> Raft {
        let mut config = Config::new(node(id));
        plain(&mut config);
        Raft::new(config, Recovered::founding([1, 2, 3].map(node)), Incarnation(incarnation)).unwrap()
    }

    /// The receipt of the first write of an election.
    fn receipt(raft: &mut Raft) -> Receipt {
        raft.campaign().unwrap();
        raft.ready().unwrap().write.unwrap().durable().receipt
    }

    #[test]
    fn receipts_are_taken_in_the_order_of_the_writes() {
        let mut raft = replica(1, 1);
        let receipts = [receipt(&mut raft), receipt(&mut raft)];
        let before = raft.clone();
        let [first, second] = receipts;
        let error = raft.on_persisted(second).expect_err("the first is due");
        assert_eq!(error.to_string(), "the receipt is for write 2, but write 1 must be acknowledged first");
        assert_eq!(raft, before);
        assert_eq!(raft.on_persisted(first), Ok(()));
        let ReceiptError::OutOfOrder { receipt, .. } = error else { panic!("{error}") };
        assert_eq!(raft.on_persisted(receipt), Ok(()), "it was given back");
    }

    #[test]
    fn the_receipt_of_another_replica_is_refused() {
        let mut raft = replica(1, 1);
        drop(receipt(&mut raft));
        let before = raft.clone();
        let error = ReceiptError::Foreign { node: node(2), incarnation: Incarnation(1) };
        assert_eq!(raft.on_persisted(receipt(&mut replica(2, 1))), Err(error));
        assert_eq!(raft, before);
    }

    /// A write may finish although the server has crashed. The recovered state then includes it,
    /// and its receipt is refused.
    #[test]
    fn the_receipt_of_an_earlier_incarnation_is_refused() {
        let mut raft = replica(1, 2);
        drop(receipt(&mut raft));
        let before = raft.clone();
        let error = ReceiptError::Foreign { node: node(1), incarnation: Incarnation(1) };
        assert_eq!(raft.on_persisted(receipt(&mut replica(1, 1))), Err(error));
        assert_eq!(raft, before);
    }

    #[test]
    fn a_receipt_without_a_write_is_refused() {
        let mut raft = replica(1, 1);
        let before = raft.clone();
        let receipts = [(); 2].map(|()| receipt(&mut replica(1, 1)));
        let [given, receipt] = receipts;
        let error = ReceiptError::OutOfOrder { receipt, due: WriteNumber(1) };
        assert_eq!(raft.on_persisted(given), Err(error));
        assert_eq!(raft, before);
    }
}

mod crashes {
    use super::*;

    /// §3.8: a server that forgets its vote could vote again in the same term.
    #[test]
    fn a_vote_survives_a_crash() {
        let mut cluster = Cluster::plain(3);
        assert_eq!(cluster.tell(1, 2, 4, request_vote(at(0, 0))), [envelope(1, 2, 4, vote(true))]);
        cluster.crash(1);
        cluster.restart(1);
        assert_eq!(cluster.raft(1).term(), Term(4));
        assert_eq!(cluster.tell(1, 3, 4, request_vote(at(9, 9))), [envelope(1, 3, 4, vote(false))]);
        assert_eq!(cluster.tell(1, 2, 4, request_vote(at(0, 0))), [envelope(1, 2, 4, vote(true))]);
    }

    #[test]
    fn a_vote_that_a_crash_loses_was_never_sent() {
        let mut cluster = slow_cluster();
        assert_eq!(cluster.tell(1, 2, 4, request_vote(at(0, 0))), []);
        cluster.crash(1);
        cluster.restart(1);
        cluster.tell(1, 3, 4, request_vote(at(0, 0)));
        cluster.flush(1);
        assert_eq!(cluster.in_flight, [envelope(1, 3, 4, vote(true))]);
    }

    #[test]
    fn acknowledged_entries_survive_a_crash_and_others_need_not() {
        let mut cluster = slow_cluster();
        cluster.tell(1, 2, 1, append(at(0, 0), &[1, 1], 1));
        cluster.flush(1);
        cluster.tell(1, 2, 1, append(at(1, 2), &[1], 3));
        cluster.crash(1);
        cluster.restart(1);
        assert_eq!(cluster.log(1), [1, 1]);
        assert_eq!(cluster.commit(1), 1);
        assert_eq!(cluster.applied(1).len(), 1, "the state machine begins again");
        assert_eq!(cluster.tell(1, 2, 1, append(at(1, 2), &[1], 3)), []);
    }

    /// All servers lose their power at once. What was committed survives.
    #[test]
    fn a_committed_entry_survives_the_crash_of_all() {
        let mut cluster = Cluster::plain(3);
        cluster.elect(1);
        cluster.propose(1, "x");
        cluster.settle();
        for id in [1, 2, 3] {
            cluster.crash(id);
        }
        for id in [1, 2, 3] {
            cluster.restart(id);
        }
        cluster.elect(2);
        assert_eq!(cluster.log(2), [1, 1, 2]);
        assert_eq!(cluster.commit(2), 3);
    }
}

mod applying {
    use super::*;
    use raft_core::AppliedError;

    #[test]
    fn committed_entries_are_applied_once_they_are_durable_here() {
        let mut cluster = slow_cluster();
        cluster.tell(1, 2, 1, append(at(0, 0), &[1, 1], 1));
        assert_eq!(cluster.commit(1), 1);
        assert_eq!(cluster.applied(1), []);
        cluster.flush(1);
        assert_eq!(cluster.applied(1).len(), 1, "durable are two, but one is committed");
    }

    /// The removed servers may never return, so no other server may be able to tell that the change
    /// is committed.
    #[test]
    fn a_membership_change_is_applied_once_its_commit_index_is_durable() {
        let mut cluster = Cluster::new(2);
        cluster.elect(1);
        cluster.slow_disk(1);
        cluster.propose_change(1, change(&[remove(2)]));
        cluster.flush(1);
        cluster.settle();
        assert_eq!(cluster.commit(1), 2);
        assert!(cluster.raft(1).configuration().contains(node(2)), "not applied yet");
        assert!(!cluster.writes(1)[0].is_empty());
        cluster.flush(1);
        assert!(!cluster.raft(1).configuration().contains(node(2)));
        assert!(cluster.writes(1).is_empty(), "it is told once");
        cluster.crash(2);
        cluster.crash(1);
        cluster.restart(1);
        cluster.campaign(1);
        while !cluster.writes(1).is_empty() {
            cluster.flush(1);
        }
        assert_eq!(cluster.raft(1).role(), RoleKind::Leader);
    }

    #[test]
    fn a_follower_applies_a_change_of_members_no_earlier_than_its_disk_allows() {
        let mut cluster = Cluster::new(3);
        cluster.elect(1);
        cluster.slow_disk(2);
        cluster.propose_change(1, change(&[remove(3)]));
        cluster.settle();
        cluster.flush(2);
        cluster.settle();
        assert!(!cluster.raft(1).configuration().contains(node(3)));
        assert_eq!((cluster.commit(2), cluster.writes(2).len()), (2, 1));
        assert!(cluster.raft(2).configuration().contains(node(3)), "not applied yet");
        cluster.flush(2);
        assert!(!cluster.raft(2).configuration().contains(node(3)));
    }

    #[test]
    fn a_joint_configuration_ends_by_itself_however_slow_the_disk_is() {
        let mut cluster = Cluster::new(3);
        cluster.elect(1);
        cluster.slow_disk(1);
        let transition = Transition::JointImplicit;
        cluster.propose_change(1, ConfChange { transition, ..change(&[learn(3)]) });
        cluster.settle();
        let mut was_joint = false;
        while !cluster.writes(1).is_empty() {
            cluster.flush(1);
            cluster.settle();
            was_joint |= cluster.raft(1).configuration().is_joint();
        }
        assert!(was_joint && !cluster.raft(1).configuration().is_joint());
        assert!(cluster.raft(2).configuration().is_learner(node(3)));
    }

    #[test]
    fn apply_before_durable_hands_out_unsynced_committed_entries() {
        let mut cluster = Cluster::configured(3, |config| config.apply_before_durable = true);
        cluster.slow_disk(1);
        cluster.tell(1, 2, 1, append(at(0, 0), &[1, 1], 1));
        assert_eq!(cluster.applied(1).len(), 1);
        assert_eq!(cluster.writes(1).len(), 1);
    }

    /// A driver that applies slowly gets each entry once, and reports its progress step by step.
    #[test]
    fn entries_are_handed_out_once_and_applied_in_order() {
        let mut raft = Cluster::with_logs(1, &[&[1, 1, 1], &[], &[]], |_| ()).raft(1).clone();
        raft.step(envelope(2, 1, 1, append(at(1, 3), &[], 2))).unwrap();
        assert_eq!(raft.ready().unwrap().committed.unwrap().last(), at(1, 2));
        raft.step(envelope(2, 1, 1, append(at(1, 3), &[], 3))).unwrap();
        assert_eq!(raft.ready().unwrap().committed.unwrap().entries().len(), 1);
        let refused = |given, applied| {
            let [given, applied, handed_out] = [given, applied, 3].map(LogIndex);
            Err(AppliedError { given, applied, handed_out })
        };
        assert_eq!(raft.on_applied(LogIndex(4)), refused(4, 0));
        assert_eq!(raft.on_applied(LogIndex(2)), Ok(()));
        assert_eq!(raft.on_applied(LogIndex(1)), refused(1, 2));
        assert_eq!(raft.on_applied(LogIndex(3)), Ok(()));
        assert_eq!(raft.applied(), LogIndex(3));
    }

    #[test]
    fn an_idle_server_has_no_output() {
        let mut raft = Cluster::new(3).raft(1).clone();
        assert!(!raft.has_ready());
        assert_eq!(raft.ready(), None);
        raft.step(envelope(2, 1, 1, Message::TimeoutNow)).unwrap();
        assert!(raft.has_ready());
        drop(raft.ready());
        assert!(!raft.has_ready());
    }
}

mod hanging_disk {
    use super::*;

    /// A leader commits with the disks of the others, and its own one stores nothing any more.
    fn hangs(configure: impl Fn(&mut Config)) -> Cluster {
        let mut cluster = Cluster::configured(3, configure);
        cluster.elect(1);
        cluster.slow_disk(1);
        cluster.propose(1, "x");
        cluster.settle();
        assert_eq!((cluster.commit(1), cluster.applied(1).len()), (2, 1));
        cluster
    }

    /// Time passes for the leader, which hears from the others.
    fn pass(cluster: &mut Cluster, timeouts: u64) {
        for _ in 0..timeouts * 5 {
            cluster.tick(1, 2);
            for peer in [2, 3] {
                cluster.tell(1, peer, 1, heartbeat_reply(None));
            }
        }
    }

    #[test]
    fn the_leader_transfers_leadership() {
        let mut cluster = hangs(|config| config.record_events = true);
        pass(&mut cluster, 1);
        assert_eq!(cluster.raft(1).transferee(), None, "it may be slow for once");
        pass(&mut cluster, 1);
        assert_eq!(cluster.raft(1).transferee(), Some(node(3)));
        let events = cluster.act(1, Raft::take_events);
        assert!(events.contains(&Event::DiskHangs { durable: LogIndex(1) }), "{events:?}");
        cluster.settle();
        assert_eq!(cluster.raft(3).role(), RoleKind::Leader);
    }

    #[test]
    fn the_leader_steps_down_if_no_other_server_takes_over() {
        let mut cluster = hangs(|_| ());
        pass(&mut cluster, 2);
        cluster.in_flight.clear();
        pass(&mut cluster, 1);
        assert_eq!((cluster.raft(1).role(), cluster.raft(1).term()), (RoleKind::Follower, Term(1)));
    }

    #[test]
    fn a_slow_disk_is_enough_if_it_is_less_than_an_election_timeout_behind() {
        let mut cluster = hangs(|_| ());
        for _ in 0..5 {
            pass(&mut cluster, 1);
            while !cluster.writes(1).is_empty() {
                cluster.flush(1);
            }
            cluster.propose(1, "y");
            cluster.settle();
        }
        assert_eq!((cluster.raft(1).role(), cluster.raft(1).transferee()), (RoleKind::Leader, None));
    }

    /// The disk may have answered meanwhile.
    #[test]
    fn a_pause_is_not_taken_for_a_hanging_disk() {
        let mut cluster = hangs(|config| config.check_quorum = false);
        cluster.tick(1, 10);
        cluster.act(1, |raft| raft.advance(Ticks(25)));
        assert_eq!((cluster.raft(1).role(), cluster.raft(1).transferee()), (RoleKind::Leader, None));
    }

    /// Such a leader answers its clients, or it is to behave as in etcd.
    #[test]
    fn the_leader_stays_if_it_applies_early_or_the_transfer_is_disabled() {
        for configure in [
            (|config| config.apply_before_durable = true) as fn(&mut Config),
            |config| config.hand_over_slow_disk = false,
            |config| *config = Config { apply_before_durable: false, ..Config::etcd(config.id) },
        ] {
            let mut cluster = Cluster::configured(3, configure);
            cluster.elect(1);
            cluster.slow_disk(1);
            cluster.propose(1, "x");
            cluster.settle();
            pass(&mut cluster, 5);
            assert_eq!((cluster.raft(1).role(), cluster.raft(1).transferee()), (RoleKind::Leader, None));
        }
    }
}
