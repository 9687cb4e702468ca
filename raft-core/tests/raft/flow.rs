//! How a leader sends entries to one follower: probing, replicating, and returning to probing after
//! a loss.

use raft_core::{ByteCount, Config, LogIndex, Message, Progress, ProgressState, ReportError};

use crate::cluster::{
    Cluster, append, at, envelope, heartbeat, heartbeat_reply, matched, mismatched, node, plain, vote,
};

/// What the leader, server 1, knows of a follower.
fn progress(cluster: &Cluster, follower: u64) -> Progress {
    let mut peers = cluster.raft(1).peers();
    peers.find(|(id, _)| *id == node(follower)).expect("a leader knows its followers").1.clone()
}

fn is_probing(cluster: &Cluster, follower: u64) -> bool {
    *progress(cluster, follower).state() == ProgressState::Probe
}

/// Server 1 has just been elected and knows nothing of its followers. Its first messages were sent
/// and lost.
fn new_leader(configure: impl Fn(&mut Config)) -> Cluster {
    let mut cluster = Cluster::configured(3, |config| {
        plain(config);
        configure(config);
    });
    cluster.campaign(1);
    cluster.tell(1, 2, 1, vote(true));
    cluster.in_flight.clear();
    cluster
}

/// Server 1 leads, and all servers hold its first entry.
fn settled_leader(configure: impl Fn(&mut Config)) -> Cluster {
    let mut cluster = new_leader(configure);
    for follower in [2, 3] {
        cluster.tell(1, follower, 1, matched(1));
    }
    assert!(!is_probing(&cluster, 2) && !is_probing(&cluster, 3));
    cluster
}

/// Takes the messages to server 2.
fn sent_to_2(cluster: &mut Cluster) -> Vec<Message> {
    let sent = std::mem::take(&mut cluster.in_flight);
    sent.into_iter().filter(|envelope| envelope.to == node(2)).map(|envelope| envelope.message).collect()
}

#[test]
fn a_probed_follower_is_sent_one_message_at_a_time() {
    let mut cluster = new_leader(|_| ());
    cluster.propose(1, "1@2");
    cluster.propose(1, "1@3");
    assert_eq!(cluster.in_flight, []);
    assert!(is_probing(&cluster, 2) && progress(&cluster, 2).is_paused());
    let rest = envelope(1, 2, 1, append(at(1, 1), &[1, 1], 0));
    let sent = cluster.tell(1, 2, 1, matched(1));
    assert!(sent.iter().any(|envelope| envelope.message.kind() == "AppendEntries"), "{sent:?}");
    assert!(!is_probing(&cluster, 2));
    let Message::AppendEntries { entries, .. } = &rest.message else { unreachable!() };
    assert!(
        sent.iter().any(
            |envelope| matches!(&envelope.message, Message::AppendEntries { entries: got, .. } if got == entries)
        ),
        "{sent:?}"
    );
}

#[test]
fn entries_are_pipelined_to_a_replicating_follower() {
    let mut cluster = settled_leader(|_| ());
    for command in ["1@2", "1@3", "1@4"] {
        cluster.propose(1, command);
    }
    let stream = [1, 2, 3].map(|prev| append(at(1, prev), &[1], 1));
    assert_eq!(sent_to_2(&mut cluster), stream);
    assert_eq!(progress(&cluster, 2).next(), LogIndex(5));
    assert_eq!(progress(&cluster, 2).matched(), LogIndex(1));
}

mod windows {
    use super::*;

    #[test]
    fn a_full_window_stops_the_stream_until_an_answer_makes_room() {
        let mut cluster = settled_leader(|config| config.max_inflight_messages = 2);
        for command in ["1@2", "1@3", "1@4", "1@5"] {
            cluster.propose(1, command);
        }
        assert_eq!(sent_to_2(&mut cluster), [1, 2].map(|prev| append(at(1, prev), &[1], 1)));
        cluster.tell(1, 3, 1, matched(1)); // from another follower, and not new
        let sent = cluster.tell(1, 2, 1, matched(2));
        assert!(sent.contains(&envelope(1, 2, 1, append(at(1, 3), &[1, 1], 2))), "all that fits: {sent:?}");
        let ProgressState::Replicate(inflights) = progress(&cluster, 2).state().clone() else { panic!() };
        assert_eq!(inflights.len(), 2);
        cluster.tell(1, 2, 1, matched(5));
        let ProgressState::Replicate(inflights) = progress(&cluster, 2).state().clone() else { panic!() };
        assert!(inflights.is_empty(), "the last place is freed too");
    }

    #[test]
    fn a_window_is_full_by_bytes_too() {
        let mut cluster = settled_leader(|config| config.max_inflight_bytes = ByteCount(5));
        for command in ["1@2", "1@3", "1@4"] {
            cluster.propose(1, command);
        }
        assert_eq!(sent_to_2(&mut cluster).len(), 2, "6 bytes: the last message overshoots");
        cluster.tell(1, 2, 1, matched(2));
        cluster.propose(1, "1@5");
        assert_eq!(progress(&cluster, 2).next(), LogIndex(5));
    }

    /// With a full window, an empty message finds out what the follower has, because its
    /// acknowledgements may be lost.
    #[test]
    fn an_empty_append_is_sent_even_if_the_window_is_full() {
        let mut cluster = settled_leader(|config| config.max_inflight_messages = 1);
        cluster.propose(1, "1@2");
        cluster.propose(1, "1@3");
        cluster.in_flight.clear();
        let question = envelope(1, 2, 1, append(at(1, 2), &[], 1));
        assert_eq!(cluster.tell(1, 2, 1, heartbeat_reply(None)), [question]);
        assert!(progress(&cluster, 2).is_paused());
        let sent = cluster.tell(1, 2, 1, matched(2));
        assert!(sent.contains(&envelope(1, 2, 1, append(at(1, 2), &[1], 2))), "{sent:?}");
    }

    #[test]
    fn an_append_respects_the_size_limit_but_has_at_least_one_entry() {
        for (limit, first) in [(0, 1), (2, 1), (3, 1), (6, 2), (8, 2), (9, 3), (100, 3)] {
            let mut cluster = new_leader(|config| config.max_message_bytes = ByteCount(limit));
            for command in ["1@2", "1@3", "1@4"] {
                cluster.propose(1, command);
            }
            cluster.tell(1, 3, 1, matched(1)); // commits the first entry, so that only entries are sent below
            let sent = cluster.tell(1, 2, 1, matched(1));
            let with_entries = sent.iter().filter_map(|envelope| match &envelope.message {
                Message::AppendEntries { entries, .. } if !entries.is_empty() => Some(entries.len()),
                _ => None,
            });
            let lengths: Vec<_> = with_entries.collect();
            assert_eq!(lengths[0], first, "limit {limit}");
            assert_eq!(lengths.iter().sum::<usize>(), 3, "limit {limit}: all are sent");
        }
    }

    /// A follower that cannot receive entries does not delay the others.
    #[test]
    fn a_paused_follower_does_not_delay_the_others() {
        let mut cluster = new_leader(|_| ());
        cluster.tell(1, 3, 1, matched(1));
        cluster.propose(1, "1@2");
        assert!(progress(&cluster, 2).is_paused());
        assert_eq!(cluster.in_flight, [envelope(1, 3, 1, append(at(1, 1), &[1], 1))]);
    }
}

mod losses {
    use super::*;

    #[test]
    fn a_lost_probe_is_sent_again_when_the_follower_answers_a_heartbeat() {
        let mut cluster = new_leader(|_| ());
        let sent = cluster.tell(1, 2, 1, heartbeat_reply(None));
        assert_eq!(sent.len(), 1);
        assert_eq!(sent[0].message.kind(), "AppendEntries");
        assert!(progress(&cluster, 2).is_paused());
    }

    /// A follower lacks nothing, but refuses. The leader sends it empty messages until it says that
    /// its log matches.
    #[test]
    fn a_probe_goes_on_until_it_is_answered_even_with_nothing_to_send() {
        let mut cluster = settled_leader(|_| ());
        let probe = envelope(1, 2, 1, append(at(1, 1), &[], 1));
        for answer in [mismatched(9, at(0, 0)), heartbeat_reply(None)] {
            assert_eq!(cluster.tell(1, 2, 1, answer), std::slice::from_ref(&probe));
            assert!(is_probing(&cluster, 2));
        }
        cluster.tell(1, 2, 1, matched(1));
        assert!(!is_probing(&cluster, 2));
    }

    #[test]
    fn an_up_to_date_follower_is_sent_no_appends() {
        let mut cluster = settled_leader(|_| ());
        assert_eq!(cluster.tell(1, 2, 1, heartbeat_reply(None)), []);
    }

    /// If a message in between is lost, the next one is refused, and everything after the gap is
    /// sent again.
    #[test]
    fn lost_entries_are_sent_again() {
        let mut cluster = Cluster::plain(3);
        cluster.elect(1);
        cluster.propose(1, "a");
        cluster.take(1, 2, "AppendEntries");
        cluster.propose(1, "b");
        cluster.settle();
        assert_eq!(cluster.log(2), [1, 1, 1]);
        assert!(!is_probing(&cluster, 2));
    }

    /// The driver may report the loss at once. Otherwise the answer to a heartbeat reveals it
    /// later.
    #[test]
    fn an_unreachable_follower_is_probed_from_its_match_index() {
        let mut cluster = settled_leader(|_| ());
        cluster.propose(1, "1@2");
        cluster.in_flight.clear();
        assert_eq!(progress(&cluster, 2).next(), LogIndex(3));
        cluster.act(1, |raft| raft.report_unreachable(node(2))).expect("it follows");
        assert!(is_probing(&cluster, 2) && progress(&cluster, 2).next() == LogIndex(2));
        let report = |cluster: &mut Cluster, id: u64, peer| {
            cluster.act(id, |raft| raft.report_unreachable(node(peer)))
        };
        for stranger in [1, 9] {
            let no_member = ReportError::NoMember { peer: node(stranger) };
            assert_eq!(report(&mut cluster, 1, stranger), Err(no_member));
        }
        cluster.settle();
        let not_leader = ReportError::NotLeader { leader: cluster.raft(2).leader() };
        assert_eq!(report(&mut cluster, 2, 3), Err(not_leader));
    }

    #[test]
    fn lost_acknowledgements_are_asked_for_with_the_heartbeats() {
        let mut cluster = Cluster::configured(2, |config| {
            plain(config);
            config.max_inflight_messages = 1;
        });
        cluster.elect(1);
        cluster.propose(1, "a");
        cluster.deliver_to(2);
        cluster.take(2, 1, "AppendEntriesReply");
        cluster.propose(1, "b");
        assert_eq!(cluster.in_flight, []);
        cluster.tick(1, 2);
        cluster.settle();
        assert_eq!(cluster.commit(1), 3);
        assert_eq!(cluster.commit(2), 3);
    }
}

mod refusals {
    use super::*;

    #[test]
    fn a_rejection_starts_a_probe_after_the_match_index() {
        let mut cluster = settled_leader(|_| ());
        for command in ["1@2", "1@3"] {
            cluster.propose(1, command);
        }
        cluster.in_flight.clear();
        let probe = envelope(1, 2, 1, append(at(1, 1), &[1, 1], 1));
        assert_eq!(cluster.tell(1, 2, 1, mismatched(2, at(1, 1))), [probe]);
        assert!(is_probing(&cluster, 2));
        cluster.tell(1, 2, 1, matched(3));
        assert!(!is_probing(&cluster, 2));
    }

    #[test]
    fn a_refusal_is_answered_even_if_the_window_was_full() {
        let mut cluster = settled_leader(|config| config.max_inflight_messages = 1);
        cluster.propose(1, "1@2");
        cluster.in_flight.clear();
        assert!(progress(&cluster, 2).is_paused());
        let probe = envelope(1, 2, 1, append(at(1, 1), &[1], 1));
        assert_eq!(cluster.tell(1, 2, 1, mismatched(2, at(1, 1))), [probe]);
    }

    /// What was acknowledged cannot be refused. Such a refusal is outdated.
    #[test]
    fn a_rejection_of_acknowledged_entries_is_stale() {
        let mut cluster = settled_leader(|_| ());
        cluster.propose(1, "a");
        cluster.tell(1, 2, 1, matched(2));
        let before = progress(&cluster, 2);
        for probed in [0, 1, 2] {
            assert_eq!(cluster.tell(1, 2, 1, mismatched(probed, at(0, 0))), []);
        }
        assert_eq!(progress(&cluster, 2), Progress::clone(&before));
    }

    #[test]
    fn a_probe_ignores_rejections_of_other_appends() {
        let mut cluster = Cluster::with_logs(1, &[&[1, 1, 1], &[], &[]], plain);
        cluster.campaign(1);
        cluster.tell(1, 3, 2, vote(true));
        for other in [0, 1, 2, 4] {
            assert_eq!(cluster.tell(1, 2, 2, mismatched(other, at(0, 0))), []);
            assert_eq!(progress(&cluster, 2).next(), LogIndex(4));
        }
        assert_eq!(cluster.tell(1, 2, 2, mismatched(3, at(1, 1))).len(), 1);
        assert_eq!(progress(&cluster, 2).next(), LogIndex(2));
        assert_eq!(cluster.tell(1, 2, 2, mismatched(3, at(1, 1))), [], "repeated");
    }

    /// A follower cannot lose what it has acknowledged, whatever it says.
    #[test]
    fn a_probe_never_goes_below_the_match_index() {
        let mut cluster = settled_leader(|_| ());
        cluster.propose(1, "a");
        cluster.tell(1, 2, 1, mismatched(2, at(0, 0)));
        cluster.tell(1, 2, 1, mismatched(1, at(0, 0)));
        assert_eq!(progress(&cluster, 2).matched(), LogIndex(1));
        assert_eq!(progress(&cluster, 2).next(), LogIndex(2));
    }

    /// A hint says what may match, not what does match.
    #[test]
    fn a_rejection_hint_does_not_advance_the_match_index() {
        let mut cluster = Cluster::with_logs(1, &[&[1, 1, 1], &[], &[]], plain);
        cluster.campaign(1);
        cluster.tell(1, 3, 2, vote(true));
        cluster.tell(1, 2, 2, mismatched(3, at(1, 2)));
        assert_eq!(progress(&cluster, 2).matched(), LogIndex(0));
    }

    /// A hint after the probe, or beyond the log, does not move the next probe forward.
    #[test]
    fn a_rejection_never_moves_a_probe_forward() {
        let mut cluster = Cluster::with_logs(1, &[&[1, 1, 1], &[], &[]], plain);
        cluster.campaign(1);
        cluster.tell(1, 3, 2, vote(true));
        cluster.tell(1, 2, 2, mismatched(3, at(1, 9)));
        assert_eq!(progress(&cluster, 2).next(), LogIndex(3));
    }
}

mod acknowledgements {
    use super::*;

    #[test]
    fn the_match_index_never_decreases() {
        let mut cluster = settled_leader(|_| ());
        cluster.propose(1, "a");
        cluster.propose(1, "b");
        cluster.tell(1, 2, 1, matched(3));
        cluster.tell(1, 2, 1, matched(2));
        assert_eq!(progress(&cluster, 2).matched(), LogIndex(3));
        assert_eq!(progress(&cluster, 2).next(), LogIndex(4));
    }

    /// It may answer an empty message. It says that the follower is reachable, and that its log
    /// matches so far.
    #[test]
    fn an_acknowledgement_of_the_match_index_ends_a_probe() {
        let mut cluster = settled_leader(|_| ());
        cluster.propose(1, "1@2");
        cluster.tell(1, 2, 1, mismatched(2, at(1, 1)));
        assert!(is_probing(&cluster, 2) && progress(&cluster, 2).is_paused());
        let stream = envelope(1, 2, 1, append(at(1, 1), &[1], 1));
        assert_eq!(cluster.tell(1, 2, 1, matched(1)), [stream]);
        assert!(!is_probing(&cluster, 2));
    }

    /// An acknowledgement of an old probe may be higher than what was sent since.
    #[test]
    fn an_acknowledgement_advances_the_next_index() {
        let mut cluster = settled_leader(|_| ());
        cluster.propose(1, "a");
        cluster.propose(1, "b");
        cluster.tell(1, 2, 1, mismatched(3, at(1, 1)));
        cluster.tell(1, 2, 1, matched(3));
        assert_eq!(progress(&cluster, 2).next(), LogIndex(4));
    }
}

mod commits {
    use super::*;

    #[test]
    fn a_new_commit_index_is_sent_immediately() {
        let mut cluster = settled_leader(|_| ());
        cluster.propose(1, "a");
        cluster.in_flight.clear();
        let news = |to| envelope(1, to, 1, append(at(1, 2), &[], 2));
        assert_eq!(cluster.tell(1, 2, 1, matched(2)), [news(2), news(3)]);
    }

    #[test]
    fn a_paused_follower_gets_the_commit_index_after_its_next_reply() {
        let mut cluster = new_leader(|_| ());
        cluster.tell(1, 3, 1, matched(1));
        assert_eq!(cluster.commit(1), 1);
        assert_eq!(cluster.tell(1, 2, 1, matched(1)), [envelope(1, 2, 1, append(at(1, 1), &[], 1))]);
        assert_eq!(cluster.tell(1, 2, 1, matched(1)), [], "it has been told");
    }

    /// After what it has acknowledged, a follower's log may hold any entries.
    #[test]
    fn a_heartbeat_commits_only_what_is_acknowledged() {
        let mut cluster = settled_leader(|_| ());
        cluster.propose(1, "a");
        cluster.tell(1, 2, 1, matched(2));
        cluster.in_flight.clear();
        cluster.tick(1, 2);
        let expected = [envelope(1, 2, 1, heartbeat(2, None)), envelope(1, 3, 1, heartbeat(1, None))];
        assert_eq!(cluster.in_flight, expected);
    }

    #[test]
    fn a_heartbeat_moves_the_commit_index() {
        let mut cluster = Cluster::with_logs(1, &[&[1, 1], &[], &[]], plain);
        cluster.tell(1, 2, 1, heartbeat(1, None));
        assert_eq!(cluster.commit(1), 1);
    }
}
