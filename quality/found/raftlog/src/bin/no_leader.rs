//! A server of raftlog 0.6.0 votes only for a log that is both as long and as new as its own (Raft paper, §5.4.1:
//! the term of the last entry decides, then the length). So a majority may never elect a leader.
use raftlog::message::{MessageHeader, RequestVoteCall};
use raftlog_faults::{Server, tail};

fn main() {
    let mut a = Server::start(&[1, 1]);
    a.hear("b", |header| {
        let header = MessageHeader { term: 5.into(), ..header };
        RequestVoteCall { header, log_tail: tail(3, 1) }
    });
    println!("a has two entries of term 1. b has one of term 3, and campaigns in term 5:");
    println!("  {:?}", a.node.local_node());
}
