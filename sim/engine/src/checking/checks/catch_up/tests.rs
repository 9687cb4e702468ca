//! Tests the three rules through the facts that the check receives.

use wavetank_process::{
    Description, Observation, Promise, Role,
    raft_core::{EntryId, LogIndex, MemberChange, NodeId, Term},
};

use super::{laggards::MAX_HEARTBEATS, *};
use crate::{
    checking::{
        checks::testing::{acknowledgement, change, cluster, compacted, node, observation, reconfigured},
        rules,
    },
    environment::time::Span,
};

fn message(kind: &'static str) -> Description {
    Description { kind, term: Term(1), promise: Promise::None }
}

/// A cluster in which n1 leads with a log to index 5, and n2 has a log to index `last`.
fn lagging(last: u64) -> Vec<ObservedServer> {
    let mut cluster = cluster(3);
    let shown = |role, last| Observation {
        last: EntryId::new(1, last),
        applied: LogIndex(1),
        ..observation(role, 1)
    };
    cluster[0].observation = Some(shown(Role::Leader, 5));
    cluster[1].observation = Some(shown(Role::Follower, last));
    cluster
}

/// n1 sends n2 a message of this kind, and n2 sends this many replies.
fn exchange(check: &mut CatchUp, cluster: &[ObservedServer], kind: &'static str, replies: u64) -> Finding {
    let sent = Fact::Sent { to: node(2), message: &message(kind) };
    assert!(!matches!(check.check(&sent, 0, cluster), Finding::Violated(_)), "{kind}");
    let reply = Fact::Received { from: node(2), message: &message("HeartbeatReply") };
    (0..replies).map(|_| check.check(&reply, 0, cluster)).last().unwrap_or(Finding::Unconcerned)
}

/// n1 sends n2 a message of this kind and then `count` heartbeats, and n2 replies to each.
fn heartbeats_after(
    check: &mut CatchUp,
    cluster: &mut [ObservedServer],
    kind: &'static str,
    count: u64,
) -> Finding {
    let first = exchange(check, cluster, kind, 1);
    let timeouts = cluster[0].election_timeout * MAX_TIMEOUTS;
    cluster[0].clock = cluster[0].clock.after(timeouts.0);
    (0..count).map(|_| exchange(check, cluster, "Heartbeat", 1)).last().unwrap_or(first)
}

#[test]
fn a_member_that_lags_and_is_sent_only_heartbeats_is_a_violation() {
    let (mut check, mut cluster) = (CatchUp::default(), lagging(3));
    let finding = heartbeats_after(&mut check, &mut cluster, "AppendEntries", MAX_HEARTBEATS - 1);
    assert_eq!(finding, Finding::Holds);
    let expected = "n2 is responding, but leader n1 only sends it heartbeats, although its log ends at \
                    index 3 and the leader's ends at 5";
    assert_eq!(
        exchange(&mut check, &cluster, "Heartbeat", 1),
        Finding::violated(expected).at([LogIndex(3)]).breaks(rules::LAGGARD_SERVED)
    );
}

#[test]
fn a_slow_disk_may_take_a_while_for_a_snapshot() {
    let (mut check, mut cluster) = (CatchUp::default(), lagging(3));
    for _ in 0..2 * MAX_HEARTBEATS {
        assert_eq!(exchange(&mut check, &cluster, "Heartbeat", 1), Finding::Holds);
    }
    let timeouts = cluster[0].election_timeout * MAX_TIMEOUTS;
    cluster[0].clock = cluster[0].clock.after(timeouts.0 - 1);
    assert_eq!(exchange(&mut check, &cluster, "Heartbeat", 1), Finding::Holds);
    cluster[0].clock = cluster[0].clock.after(1);
    assert_ne!(exchange(&mut check, &cluster, "Heartbeat", 1), Finding::Holds);
}

#[test]
fn an_append_or_a_snapshot_chunk_resets_the_heartbeat_count() {
    let (mut check, mut cluster) = (CatchUp::default(), lagging(3));
    for kind in ["AppendEntries", "SnapshotChunk", "AppendEntries"] {
        let finding = heartbeats_after(&mut check, &mut cluster, kind, MAX_HEARTBEATS - 1);
        assert_eq!(finding, Finding::Holds, "{kind}");
    }
}

#[test]
fn a_heartbeat_counts_once_if_it_has_any_replies() {
    let (mut check, cluster) = (CatchUp::default(), lagging(3));
    assert_eq!(exchange(&mut check, &cluster, "Heartbeat", 2 * MAX_HEARTBEATS), Finding::Holds);
    for _ in 0..2 * MAX_HEARTBEATS {
        exchange(&mut check, &cluster, "Heartbeat", 0);
    }
    assert_eq!(exchange(&mut check, &cluster, "Heartbeat", 1), Finding::Holds);
}

/// The finding when n1, which leads t1, receives a reply of `term`, handles `inputs` other
/// inputs, and then sends entries to n2.
fn reacts(term: u64, is_timer_due: bool, inputs: u64) -> Finding {
    let (mut check, mut cluster) = (CatchUp::default(), lagging(5));
    let reply = Description { term: Term(term), ..message("AppendEntriesReply") };
    cluster[0].deadline = is_timer_due.then_some(cluster[0].clock);
    check.check(&Fact::Received { from: node(2), message: &reply }, 0, &cluster);
    cluster[0].inputs += inputs;
    check.check(&Fact::Sent { to: node(2), message: &message("AppendEntries") }, 0, &cluster)
}

#[test]
fn a_leader_that_reacts_to_a_reply_of_an_earlier_term_is_a_violation() {
    assert!(matches!(reacts(0, false, 1), Finding::Violated(_)));
    assert_eq!(reacts(1, false, 1), Finding::Unconcerned, "of its own term");
    assert_eq!(reacts(0, true, 1), Finding::Unconcerned, "a heartbeat may be due");
    assert_eq!(reacts(0, false, 2), Finding::Unconcerned, "because of a later input");
}

#[test]
fn a_commit_on_a_reply_of_an_earlier_term_is_a_violation_whatever_is_declared() {
    for steps_down_as_etcd in [false, true] {
        let (mut check, mut cluster) = (CatchUp::default(), lagging(5));
        cluster[0].semantics.steps_down_as_etcd = steps_down_as_etcd;
        check.check(&Fact::Received { from: node(2), message: &acknowledgement(0, 5) }, 0, &cluster);
        cluster[0].inputs += 1;
        let at = |commit| Observation { commit: LogIndex(commit), ..observation(Role::Leader, 1) };
        let finding = check.check(&Fact::Observed { before: &at(1), now: &at(5) }, 0, &cluster);
        assert!(matches!(finding, Finding::Violated(_)), "{steps_down_as_etcd}");
    }
}

/// The last finding when n1 sends n2, which has applied `applied`, a chunk of a snapshot in each of 30
/// periods of this length. The log of n1 begins after 3.
fn chunks(applied: u64, period: Span) -> Finding {
    snapshots("SnapshotChunk", applied, period, None)
}

/// The same for messages of this kind. Each is answered, unless its receiver is the `deaf` server.
fn snapshots(kind: &'static str, applied: u64, period: Span, deaf: Option<NodeId>) -> Finding {
    let (mut check, mut cluster) = (CatchUp::default(), lagging(5));
    compacted(&mut cluster[0], EntryId::new(1, 3), true, &[1, 1]);
    cluster[1].observation.as_mut().expect("it follows").applied = LogIndex(applied);
    let chunk = message(kind);
    let reply = message("SnapshotChunkReply");
    let mut send = || {
        cluster[0].clock = cluster[0].clock.after(period.0);
        if deaf != Some(node(2)) {
            check.check(&Fact::Received { from: node(1), message: &chunk }, 1, &cluster);
            check.check(&Fact::Sent { to: node(1), message: &reply }, 1, &cluster);
        }
        if deaf.is_none() {
            check.check(&Fact::Received { from: node(2), message: &reply }, 0, &cluster);
        }
        check.check(&Fact::Sent { to: node(2), message: &chunk }, 0, &cluster)
    };
    (0..30).map(|_| send()).last().expect("there are some")
}

#[test]
fn endless_unneeded_snapshots_are_a_violation() {
    let timeout = cluster(1)[0].election_timeout;
    assert!(matches!(chunks(3, timeout), Finding::Violated(_)));
    assert_eq!(chunks(2, timeout), Finding::Unconcerned, "it is needed");
    assert_eq!(chunks(3, timeout / 2), Finding::Holds, "not for long");
    assert_eq!(chunks(3, timeout * 2), Finding::Holds, "each is a new one");
}

#[test]
fn a_leader_may_repeat_a_snapshot_while_it_or_its_replies_are_lost() {
    let timeout = cluster(1)[0].election_timeout;
    for deaf in [node(1), node(2)] {
        assert_eq!(snapshots("SnapshotChunk", 3, timeout, Some(deaf)), Finding::Holds, "{deaf}");
    }
}

#[test]
fn a_raft_that_sends_its_own_snapshots_without_end_gets_a_warning() {
    let timeout = cluster(1)[0].election_timeout;
    let is_certain = |kind| match snapshots(kind, 3, timeout, None) {
        Finding::Violated(details) => details.is_certain,
        other => panic!("{other:?}"),
    };
    assert_eq!(rules::SNAPSHOT_NEEDED.level, rules::Level::Warns);
    assert!(!is_certain("InstallSnapshot"));
    assert!(is_certain("SnapshotChunk"));
}

#[test]
fn any_snapshot_counts_as_needed_if_logs_are_unreadable() {
    let (mut check, mut cluster) = (CatchUp::default(), lagging(5));
    cluster[0].written = None;
    let sent = Fact::Sent { to: node(2), message: &message("SnapshotChunk") };
    assert_eq!(check.check(&sent, 0, &cluster), Finding::Unconcerned);
}

#[test]
fn up_to_date_servers_and_non_members_need_not_be_sent_entries() {
    let mut removed = lagging(3);
    reconfigured(&mut removed[0], &[(1, change(&[MemberChange::Remove(node(2))]))], 1);
    for mut cluster in [lagging(5), removed] {
        let mut check = CatchUp::default();
        let finding = heartbeats_after(&mut check, &mut cluster, "AppendEntries", 2 * MAX_HEARTBEATS);
        assert_eq!(finding, Finding::Unconcerned);
    }
}
