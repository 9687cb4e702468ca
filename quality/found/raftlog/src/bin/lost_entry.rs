//! A leader of raftlog 0.6.0 commits entries of earlier terms by counting replicas. The next leader may lack them, and
//! replaces them (Raft paper, §5.4.2, Figure 8).
use raftlog_faults::{Server, tail};

fn main() {
    let mut a = Server::start(&[1, 1]);
    a.link.0.borrow_mut().slow = true;
    a.lead();
    println!(
        "a leads term 2, and its first entry of this term is being written when its next heartbeat is due."
    );
    a.link.0.borrow_mut().fire = true;
    a.poll();
    println!("b answers that it has the two entries of term 1:");
    a.hear_tail("b", tail(1, 2));
}
