//! Shows a bug of `nodedb-raft` 0.4.0 with the library alone. Needs `nodedb-raft = "=0.4.0"`.

use std::time::{Duration, Instant};

use nodedb_raft::{
    AppendEntriesRequest, RaftNode, RequestVoteRequest, node::config::RaftConfig, storage::MemStorage,
};

/// A candidate hears from the leader of its term. It forgets that it has voted for itself, and votes again.
fn main() {
    let config = RaftConfig {
        node_id: 1,
        group_id: 1,
        peers: vec![2, 3, 4, 5],
        learners: vec![],
        observers: vec![],
        starts_as_learner: false,
        starts_as_observer: false,
        election_timeout_min: Duration::from_secs(1),
        election_timeout_max: Duration::from_secs(2),
        heartbeat_interval: Duration::from_millis(100),
        log_compaction_threshold: None,
    };
    let mut server = RaftNode::new(config, MemStorage::new());
    server.election_deadline_override(Instant::now());
    server.tick();
    assert_eq!(server.current_term(), 1, "it asks the others for their votes");
    server.handle_append_entries(&AppendEntriesRequest {
        term: 1,
        leader_id: 2,
        prev_log_index: 0,
        prev_log_term: 0,
        entries: vec![],
        leader_commit: 0,
        group_id: 1,
    });
    let request =
        RequestVoteRequest { term: 1, candidate_id: 3, last_log_index: 0, last_log_term: 0, group_id: 1 };
    assert!(server.handle_request_vote(&request).vote_granted, "if it refuses, the bug is fixed");
    println!("a server votes twice in term 1");
}
