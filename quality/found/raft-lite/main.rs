//! Shows two bugs of `raft-lite` 0.2.7 with the library alone. Needs `raft-lite = "=0.2.7"`,
//! `serde_json = "1"`, and `tokio` with the feature `full`. Works on Linux.
//!
//! The program plays the leader, and sends entries to servers of the library on this computer.

use std::{
    env, fs,
    io::{Read, Write},
    net::{TcpListener, TcpStream},
    os::unix,
    path::Path,
    thread::sleep,
    time::Duration,
};

use raft_lite::{
    config::{RaftConfig, RaftParams},
    raft::Raft,
};
use serde_json::{Value, json};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender};

const LEADER: &str = "127.0.0.1:17009";

type Server = (UnboundedSender<Vec<u8>>, UnboundedReceiver<Vec<u8>>);

/// Starts a server that never campaigns.
fn start(address: &str, folder: &Path) -> Server {
    let params = RaftParams { election_timeout: 3_600_000, replicate_timeout: 3_600_000 };
    let peers = vec![address.to_owned(), LEADER.to_owned()];
    Raft::new(RaftConfig::new(peers, address.to_owned(), params, Some(folder.to_owned()))).run()
}

/// The leader of a term puts an entry behind the first `after` entries, which are all of term 1.
/// Returns how many entries the server has acknowledged.
fn append(address: &str, leader: &TcpListener, term: u64, after: u64) -> Value {
    let mut server = loop {
        match TcpStream::connect(address) {
            Ok(stream) => break stream,
            Err(_) => sleep(Duration::from_millis(10)),
        }
    };
    let entry = json!({"term": term, "payload": b"a command of thirty characters"});
    let request = json!({
        "leader_id": 1, "term": term, "prefix_len": after, "prefix_term": after.min(1), "leader_commit": after,
        "suffix": [entry],
    });
    let id = [0_u8; 16];
    let trace = json!({"trace_id": id, "span_id": 0, "sampling_decision": "Unsampled"});
    let context = json!({"deadline": {"secs": 10, "nanos": 0}, "trace_context": trace});
    let call = json!({"context": context, "id": 1, "message": {"LogRequest": {"args": request}}});
    let call = json!({"Request": call}).to_string();
    server.write_all(&(call.len() as u32).to_be_bytes()).unwrap();
    server.write_all(call.as_bytes()).unwrap();

    let (mut answer, _) = leader.accept().unwrap();
    let mut length = [0; 4];
    answer.read_exact(&mut length).unwrap();
    let mut call = vec![0; u32::from_be_bytes(length) as usize];
    answer.read_exact(&mut call).unwrap();
    let call: Value = serde_json::from_slice(&call).unwrap();
    call["Request"]["message"]["LogResponse"]["args"]["ack"].clone()
}

/// A server acknowledges entries before it has written them, even if it cannot write them at all.
fn acknowledged_but_not_written(leader: &TcpListener, folder: &Path) {
    fs::create_dir_all(folder).unwrap();
    // This disk is full.
    unix::fs::symlink("/dev/full", folder.join("raft_log")).unwrap();
    let address = "127.0.0.1:17001";
    let _server = start(address, folder);
    assert_eq!(append(address, leader, 1, 0), 1, "if there is no answer, the bug is fixed");
    println!("a server acknowledges an entry that its disk does not have");
}

/// A server that replaces an entry destroys those before it in its file. It never starts again.
async fn no_restart(leader: &TcpListener, folder: &Path) {
    let address = "127.0.0.1:17002";
    let _server = start(address, folder);
    assert_eq!(append(address, leader, 1, 0), 1);
    assert_eq!(append(address, leader, 1, 1), 2);
    assert_eq!(append(address, leader, 2, 1), 2, "the leader of term 2 replaces the second entry");
    sleep(Duration::from_secs(1));
    // The same folder, as after a crash.
    let (_propose, mut applied) = start("127.0.0.1:17003", folder);
    assert_eq!(applied.recv().await, None, "if the server runs, the bug is fixed");
    println!("a server that has replaced an entry does not start again");
}

#[tokio::main]
async fn main() {
    let leader = TcpListener::bind(LEADER).unwrap();
    let folder = env::temp_dir().join("raft-lite-faults");
    _ = fs::remove_dir_all(&folder);
    acknowledged_but_not_written(&leader, &folder.join("1"));
    no_restart(&leader, &folder.join("2")).await;
}
