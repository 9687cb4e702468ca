//! A leader of raftlog 0.6.0 believes a follower that reports the length of a log with another entry at its end.
//! So it commits an entry that only its own disk holds, and never sends the follower what it lacks.
use raftlog_faults::{Server, tail};

fn main() {
    let mut a = Server::start(&[1]);
    a.lead();
    a.node.propose_command(b"X".to_vec()).unwrap();
    println!("a leads term 2, and has two entries of this term. b has two entries of term 1, and says so:");
    a.hear_tail("b", tail(1, 2));
    println!("They have the first entry in common, and a learns this:");
    a.hear_tail("b", tail(1, 1));
    println!("What a sends then is lost. b answers the next heartbeat as before:");
    a.hear_tail("b", tail(1, 2));
    println!("From now on, a sends b only what follows this entry:");
    a.hear_tail("b", tail(1, 1));
    println!("  {:?}", a.sent());
}
