//! Shows six bugs of `raft-consensus` 0.4.0 with the library alone. Needs `raft-consensus = "=0.4.0"`.
//!
//! Each bug shows in a single server, which gets what the others would send.

use std::{
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{Arc, Mutex},
};

use raft_consensus::{
    ClientId, Entry, Log, LogIndex, ServerId, StateMachine, Term,
    consensus::HandledConsensus,
    handler::CollectHandler,
    message::{
        AppendEntriesRequest, AppendEntriesResponse, ClientRequest, ConsensusTimeout, PeerMessage,
        RequestVoteRequest, RequestVoteResponse,
    },
    persistent_log::MemLog,
};

/// The commands that a server has applied.
#[derive(Clone, Debug, Default)]
struct Applied(Arc<Mutex<Vec<String>>>);

impl StateMachine for Applied {
    fn apply(&mut self, command: &[u8]) -> Vec<u8> {
        self.0.lock().unwrap().push(String::from_utf8_lossy(command).into_owned());
        Vec::new()
    }
    fn query(&self, _: &[u8]) -> Vec<u8> {
        Vec::new()
    }
    fn snapshot(&self) -> Vec<u8> {
        Vec::new()
    }
    fn restore_snapshot(&mut self, _: Vec<u8>) {}
}

struct Server {
    raft: HandledConsensus<MemLog, Applied, CollectHandler>,
    applied: Applied,
}

impl Server {
    /// Starts server 1 again. In term 1, it has voted for itself and appended these commands.
    fn restart(peers: &[u64], commands: &[&str]) -> Self {
        let mut log = MemLog::new();
        log.set_current_term(Term(1)).unwrap();
        log.set_voted_for(ServerId(1)).unwrap();
        let entries = commands.iter().map(|command| (Term(1), command.as_bytes()));
        log.append_entries(LogIndex(1), entries).unwrap();
        let (peers, applied) = (peers.iter().copied().map(ServerId).collect(), Applied::default());
        let handler = CollectHandler::new();
        let raft = HandledConsensus::new(ServerId(1), peers, log, applied.clone(), handler).unwrap();
        Self { raft, applied }
    }

    /// Delivers a message of server 2. Returns the answer, if there is one.
    fn hear(&mut self, message: impl Into<PeerMessage>) -> Option<PeerMessage> {
        self.raft.handler.clear();
        self.raft.apply_peer_message(ServerId(2), message.into()).unwrap();
        self.raft.handler.peer_messages.remove(&ServerId(2))?.pop()
    }

    /// Makes the server the leader of term 2.
    fn lead(&mut self) {
        self.raft.apply_timeout(ConsensusTimeout::Election).unwrap();
        self.hear(RequestVoteResponse::Granted(Term(2)));
    }
}

/// What the leader of term 2 sends.
fn append(prev: (u64, u64), leader_commit: u64, commands: &[&str]) -> AppendEntriesRequest {
    AppendEntriesRequest {
        term: Term(2),
        prev_log_index: LogIndex(prev.0),
        prev_log_term: Term(prev.1),
        leader_commit: LogIndex(leader_commit),
        entries: commands.iter().map(|command| Entry::new(Term(2), command.as_bytes().to_vec())).collect(),
    }
}

fn main() {
    std::panic::set_hook(Box::new(|_| ()));

    // The next leader may lack the entry, and replaces it (paper, §5.4.2 and Figure 8).
    let mut server = Server::restart(&[2, 3], &["A"]);
    server.lead();
    server.hear(AppendEntriesResponse::Success(Term(2), LogIndex(1)));
    let applied = server.applied.0.lock().unwrap();
    println!("a leader of term 2 has nothing of this term, and applies {applied:?} of term 1");

    // The leader takes the index for one up to which both logs are the same (paper, Figure 2: matchIndex). So it
    // commits its own entry there, which no other server has.
    let mut server = Server::restart(&[2, 3], &["A"]);
    let answer = server.hear(append((0, 0), 0, &[]));
    println!("a follower with an entry of term 1 answers to a heartbeat after index 0: {answer:?}");

    // The term of the last entry decides, and only then the length (paper, §5.4.1).
    let mut server = Server::restart(&[2, 3], &["A", "B"]);
    let (last_log_index, last_log_term) = (LogIndex(1), Term(2));
    let answer = server.hear(RequestVoteRequest { term: Term(3), last_log_index, last_log_term });
    println!("a server with two entries of term 1 answers to a candidate with one of term 2: {answer:?}");

    // A follower learns that an entry is committed only when it gets another one.
    let mut server = Server::restart(&[2, 3], &[]);
    server.hear(append((0, 0), 0, &["A"]));
    for _ in 0..1000 {
        server.hear(append((1, 2), 1, &[]));
    }
    let applied = server.applied.0.lock().unwrap();
    println!("after 1000 heartbeats that commit its entry, a follower has applied {applied:?}");

    // It has voted for itself before.
    let mut server = Server::restart(&[], &[]);
    let election = catch_unwind(AssertUnwindSafe(|| server.lead()));
    println!("a lone voter panics at its first election after a restart: {}", election.is_err());

    let mut server = Server::restart(&[2, 3], &[]);
    server.lead();
    let client = ClientId::from_bytes(&[0; 16]).unwrap();
    server.raft.apply_client_message(client, ClientRequest::Proposal(Vec::new())).unwrap();
    let success = AppendEntriesResponse::Success(Term(2), LogIndex(1));
    let commit = catch_unwind(AssertUnwindSafe(|| server.hear(success)));
    println!("a leader panics when it commits an empty command: {}", commit.is_err());
}
