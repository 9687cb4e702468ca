//! If the log of a follower of raftlog 0.6.0 is as long as a snapshot that it installs, but ends with another entry,
//! it goes on to report that entry. So its leader sends the snapshot again and again, and nothing else.
use raftlog_faults::Server;

fn main() {
    let mut a = Server::start(&[1; 5]);
    println!(
        "a has five entries of term 1, and the leader a snapshot of five others. Its answers to heartbeats:"
    );
    for _ in 0..3 {
        a.hear_heartbeat();
        println!("  {:?}", a.sent());
        a.hear_snapshot();
    }
}
