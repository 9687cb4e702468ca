//! §6.4: reads without an entry in the log.

use super::*;
use raft_core::{ReadError, ReadId, ReadLoss, ReadState};

const fn confirmed(read: u64, index: u64) -> ReadState {
    ReadState::Confirmed { id: ReadId(read), index: LogIndex(index) }
}

fn read(cluster: &mut Cluster) {
    cluster.act(1, Raft::read_index).expect("it leads");
}

/// The leader may have been deposed without noticing. A majority must confirm that it still leads.
#[test]
fn a_read_waits_until_a_quorum_confirms_the_leadership() {
    let mut cluster = Cluster::new(5);
    cluster.elect(1);
    read(&mut cluster);
    assert_eq!(cluster.in_flight.len(), 4, "{:?}", cluster.in_flight);
    assert_eq!(cluster.in_flight[0], envelope(1, 2, 1, heartbeat(1, Some(1))));
    assert_eq!(cluster.take_reads(1), []);
    cluster.tell(1, 2, 1, heartbeat_reply(Some(1)));
    cluster.tell(1, 2, 1, heartbeat_reply(Some(1)));
    assert_eq!(cluster.take_reads(1), [], "two of five");
    cluster.tell(1, 3, 1, heartbeat_reply(Some(1)));
    assert_eq!(cluster.take_reads(1), [confirmed(1, 1)]);
}

/// The client can have seen only what was committed when it requested the read.
#[test]
fn the_read_index_is_the_commit_index_at_the_time_of_the_request() {
    let mut cluster = Cluster::new(3);
    cluster.elect(1);
    read(&mut cluster);
    cluster.propose(1, "x");
    cluster.tell(1, 2, 1, matched(2));
    assert_eq!(cluster.commit(1), 2);
    cluster.tell(1, 2, 1, heartbeat_reply(Some(1)));
    assert_eq!(cluster.take_reads(1), [confirmed(1, 1)]);
}

#[test]
fn a_heartbeat_round_confirms_only_earlier_reads() {
    let mut cluster = Cluster::new(3);
    cluster.elect(1);
    for _ in 0..3 {
        read(&mut cluster);
    }
    cluster.tell(1, 2, 1, heartbeat_reply(Some(2)));
    assert_eq!(cluster.take_reads(1), [confirmed(1, 1), confirmed(2, 1)]);
    cluster.tell(1, 2, 1, heartbeat_reply(Some(3)));
    assert_eq!(cluster.take_reads(1), [confirmed(3, 1)]);
}

#[test]
fn a_reordered_reply_does_not_undo_a_confirmation() {
    let mut cluster = Cluster::new(5);
    cluster.elect(1);
    read(&mut cluster);
    read(&mut cluster);
    cluster.tell(1, 2, 1, heartbeat_reply(Some(2)));
    cluster.tell(1, 2, 1, heartbeat_reply(Some(1)));
    cluster.tell(1, 3, 1, heartbeat_reply(Some(2)));
    assert_eq!(cluster.take_reads(1), [confirmed(1, 1), confirmed(2, 1)]);
}

/// An answer to a heartbeat that was sent before the request says nothing about the time after it.
#[test]
fn the_answer_to_an_earlier_heartbeat_confirms_nothing() {
    let mut cluster = Cluster::new(3);
    cluster.elect(1);
    cluster.tick(1, 2);
    read(&mut cluster);
    cluster.tell(1, 2, 1, heartbeat_reply(None));
    assert_eq!(cluster.take_reads(1), []);
    read(&mut cluster);
    cluster.tell(1, 2, 1, heartbeat_reply(Some(1)));
    assert_eq!(cluster.take_reads(1), [confirmed(1, 1)]);
}

/// Until then, its commit index may be lower than what earlier leaders have committed.
#[test]
fn a_new_leader_answers_only_after_its_first_commit() {
    let mut cluster = Cluster::with_logs(1, &[&[1], &[1], &[1]], |_| ());
    cluster.campaign(1);
    cluster.tell(1, 2, 2, pre_vote(true));
    cluster.tell(1, 2, 2, vote(true));
    cluster.in_flight.clear();
    read(&mut cluster);
    assert_eq!(cluster.in_flight, []);
    cluster.tell(1, 2, 2, heartbeat_reply(None));
    assert_eq!(cluster.take_reads(1), []);
    cluster.tell(1, 2, 2, matched(2));
    assert_eq!(cluster.take_reads(1), [], "now it may ask");
    cluster.tell(1, 3, 2, heartbeat_reply(Some(1)));
    assert_eq!(cluster.take_reads(1), [confirmed(1, 2)]);
}

#[test]
fn a_lost_round_is_repeated_with_the_heartbeats() {
    let mut cluster = Cluster::new(3);
    cluster.elect(1);
    read(&mut cluster);
    cluster.in_flight.clear();
    cluster.tick(1, 2);
    cluster.settle();
    assert_eq!(cluster.take_reads(1), [confirmed(1, 1)]);
}

#[test]
fn reads_are_lost_with_the_leadership() {
    let mut cluster = Cluster::new(3);
    cluster.elect(1);
    read(&mut cluster);
    read(&mut cluster);
    cluster.tell(1, 2, 2, stale_term());
    let lost = [1, 2].map(|read| ReadState::Lost { id: ReadId(read), reason: ReadLoss::SteppedDown });
    assert_eq!(cluster.take_reads(1), lost);
}

/// Every leader counts positions from the beginning. The term tells them apart.
#[test]
fn the_answer_to_an_earlier_leadership_confirms_nothing() {
    let mut cluster = Cluster::plain(3);
    cluster.elect(1);
    read(&mut cluster);
    cluster.in_flight.clear();
    cluster.elect(2);
    cluster.elect(1);
    cluster.take_reads(1);
    read(&mut cluster);
    cluster.tell(1, 2, 1, heartbeat_reply(Some(1)));
    assert_eq!(cluster.take_reads(1), []);
    cluster.tell(1, 2, 3, heartbeat_reply(Some(1)));
    assert_eq!(cluster.take_reads(1), [confirmed(2, 3)]);
}

#[test]
fn a_single_voter_confirms_reads_by_itself() {
    let mut cluster = Cluster::new(1);
    cluster.elect(1);
    read(&mut cluster);
    assert_eq!(cluster.take_reads(1), [confirmed(1, 1)]);
}

#[test]
fn a_follower_refuses_a_read_with_a_leader_hint() {
    let mut cluster = Cluster::new(3);
    let read = |raft: &mut Raft| raft.read_index();
    assert_eq!(cluster.act(2, read), Err(ReadError::NotLeader { leader: None }));
    cluster.elect(1);
    assert_eq!(cluster.act(2, read), Err(ReadError::NotLeader { leader: Some(node(1)) }));
}
