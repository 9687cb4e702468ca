//! When a follower of raftlog 0.6.0 removes entries that its leader does not have, it does not tell its `Io`. If it
//! then gets a snapshot and is restarted, these entries follow the snapshot on its disk, and it never starts again.
use raftlog_faults::Server;

fn main() {
    let mut a = Server::start(&[1; 8]);
    println!("a has eight entries of term 1. The leader has six others, and a snapshot of the first five:");
    a.hear_heartbeat();
    a.hear_snapshot();
    println!("  {:?} on the disk of a, which is restarted:", a.link.0.borrow().log);
    Server::restart(a.link);
}
