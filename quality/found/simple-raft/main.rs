//! Shows three bugs of `simple-raft` 0.2.0 with the library alone. Needs `simple-raft = "=0.2.0"` and
//! `rand_chacha = "0.3"`.
//!
//! Each bug shows in a single server, which gets what the others would send.

use rand_chacha::{ChaCha8Rng, rand_core::SeedableRng};
use simple_raft::{
    log::{RaftLog, mem::RaftLogMemory},
    message::{AppendRequest, AppendResponse, LogEntry, LogIndex, RaftMessage, Rpc, TermId, VoteResponse},
    node::{RaftConfig, RaftNode},
};

type Node = RaftNode<RaftLogMemory, ChaCha8Rng, u64>;

const COMMAND: &[u8] = b"ten bytes!";

/// Server 1 of a cluster, whose log has room for four commands.
fn start(servers: u64) -> Node {
    let config = RaftConfig {
        election_timeout_ticks: 10,
        heartbeat_interval_ticks: 1,
        replication_chunk_size: usize::MAX,
    };
    let (log, random) = (RaftLogMemory::with_capacity(0, 4 * COMMAND.len()), ChaCha8Rng::seed_from_u64(1));
    RaftNode::new(1, (1..=servers).collect(), log, random, config)
}

/// Delivers a message of server 2, and applies what is committed. Returns what the server sends.
fn hear(node: &mut Node, term: u64, rpc: Rpc) -> Vec<String> {
    let sent = node.receive(RaftMessage { term: TermId { id: term }, rpc: Some(rpc) }, 2);
    let sent = sent.map(|sent| sent.message.to_string()).collect();
    node.take_committed().for_each(drop);
    sent
}

/// Makes the server the leader of the next term, with the vote of server 2.
fn lead(node: &mut Node) {
    let term = node.leader().1.id + 1;
    while node.leader().1.id < term {
        node.timer_tick().for_each(drop);
    }
    hear(node, term, Rpc::VoteResponse(VoteResponse { vote_granted: true }));
    assert!(node.is_leader());
}

/// The log discards what is applied, as `RaftLog` allows at any time. This one does it when it has no room.
fn discard(node: &mut Node) {
    let entry = LogEntry { term: TermId { id: 1 }, data: COMMAND.into() };
    assert!(node.log_mut().append(entry).is_err());
}

/// `handle_append_request` stops at the first entry that it cannot compare or replace, and acknowledges all of them.
/// So it also does this if `cancel_from` reports an error.
fn a_follower_acknowledges_what_it_lacks() {
    let append = |terms: [u64; 4]| {
        let entries = terms.map(|term| LogEntry { term: TermId { id: term }, data: COMMAND.into() });
        let leader_commit = LogIndex { id: 3 };
        Rpc::AppendRequest(AppendRequest { entries: entries.into(), leader_commit, ..Default::default() })
    };
    let mut node = start(3);
    hear(&mut node, 1, append([1, 1, 1, 1]));
    discard(&mut node); // The next message is under way meanwhile.
    let answer = hear(&mut node, 2, append([1, 1, 1, 2]));
    println!("a follower answers {answer:?}, and its last entry is of {}", node.log().last_term());
}

/// The leader goes back beyond the first entry that it still has, although the follower has that one too.
fn a_follower_is_never_served() {
    let mut node = start(2);
    lead(&mut node);
    for _ in 0..4 {
        node.append(COMMAND).unwrap_or_else(|_| panic!("there is room")).for_each(drop);
    }
    let has_four = |success| {
        let match_idx = LogIndex { id: if success { 4 } else { 0 } };
        Rpc::AppendResponse(AppendResponse { success, match_idx, last_log_idx: LogIndex { id: 4 } })
    };
    hear(&mut node, 1, has_four(true));
    discard(&mut node);
    // Server 2 campaigns in vain, and the leader is elected again.
    hear(&mut node, 2, Rpc::VoteRequest(Default::default()));
    lead(&mut node);
    hear(&mut node, 3, has_four(false));
    let sent = (0..1000).map(|_| node.timer_tick().count()).sum::<usize>();
    println!("a leader still has the entries from {} on", node.log().prev_index() + 1);
    println!("  a follower lacks those from 5 on, and gets {sent} messages in 1000 heartbeats");
}

/// `RaftLogMemory` never subtracts what it discards.
fn a_bounded_log_is_full_for_ever() {
    let mut node = start(1);
    while !node.is_leader() {
        node.timer_tick().for_each(drop);
    }
    let mut append = || {
        let is_done = node.append(COMMAND).map(|messages| messages.for_each(drop)).is_ok();
        node.take_committed().for_each(drop);
        is_done
    };
    let appended = (0..1000).filter(|_| append()).count();
    println!("a log with room for 4 commands takes {appended} of 1000, although each is applied at once");
}

fn main() {
    a_follower_acknowledges_what_it_lacks();
    a_follower_is_never_served();
    a_bounded_log_is_full_for_ever();
}
