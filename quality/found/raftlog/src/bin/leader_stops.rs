//! A network may duplicate and delay messages. If a leader of raftlog 0.6.0 gets an old reply "my log is empty"
//! again, it forgets what that follower holds. The next reply of another follower then stops the leader for good.
use raftlog_faults::{Server, tail};

fn main() {
    let mut a = Server::start(&[]);
    a.lead();
    let term = a.node.local_node().ballot.term.as_u64();
    a.node.propose_command(b"X".to_vec()).unwrap();
    println!("a leads. The log of b is empty, and then has both entries:");
    a.hear_tail("b", tail(0, 0));
    a.hear_tail("b", tail(term, 1));
    a.hear_tail("b", tail(term, 2));
    println!("The network delivers the first reply of b again, and then c has the first entry:");
    a.hear_tail("b", tail(0, 0));
    a.hear_tail("c", tail(term, 1));
}
