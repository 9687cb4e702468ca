//! §6.2: leaders that cannot reach a quorum.

use super::*;

/// A leader that cannot reach a majority can commit nothing. Its clients should turn to another
/// server.
#[test]
fn a_leader_that_hears_from_no_quorum_steps_down() {
    let mut cluster = Cluster::new(5);
    cluster.elect(1);
    cluster.tick(1, 10); // answers during its election count for the first period
    assert_eq!(cluster.raft(1).role(), RoleKind::Leader);
    cluster.tick(1, 9);
    cluster.tell(1, 2, 1, heartbeat_reply(None));
    cluster.tick(1, 1);
    assert_eq!(cluster.raft(1).role(), RoleKind::Follower, "two of five are no quorum");
    assert_eq!(cluster.raft(1).term(), Term(1));
    assert_eq!(cluster.raft(1).leader(), None);
}

#[test]
fn any_message_counts_towards_check_quorum() {
    for sign in [heartbeat_reply(None), matched(1), matched(0), mismatched(9, at(0, 0))] {
        let mut cluster = Cluster::new(3);
        cluster.elect(1);
        for _ in 0..5 {
            cluster.tick(1, 10);
            cluster.tell(1, 2, 1, sign.clone());
        }
        assert_eq!(cluster.raft(1).role(), RoleKind::Leader, "{sign:?}");
    }
}

#[test]
fn without_check_quorum_an_isolated_leader_does_not_step_down() {
    let mut cluster = Cluster::plain(3);
    cluster.elect(1);
    cluster.tick(1, 100);
    assert_eq!(cluster.raft(1).role(), RoleKind::Leader);
}
