//! `simple-raft` 0.2.0.

use prost::Message as _;
use rafts::{Entry, Server, Start, State, serve};
use rand_chacha::{ChaCha8Rng, rand_core::SeedableRng as _};
use serde_json::{Value, json};
use simple_raft::{
    log::{RaftLog as _, mem::RaftLogMemory},
    message::{
        AppendRequest, LogEntry, LogIndex, RaftMessage, RaftMessageDestination, Rpc, SendableRaftMessage,
        TermId, VoteRequest, VoteResponse,
    },
    node::{RaftConfig, RaftNode},
};

type Node = RaftNode<RaftLogMemory, ChaCha8Rng, u64>;

struct SimpleRaft {
    node: Node,
    /// The library does not show it, but its messages do.
    vote: Option<u64>,
    /// The term in which this server has restarted, if it had voted for itself. Its leader is unknown.
    restored: Option<u64>,
    /// The number of entries that `take_committed` has returned.
    taken: u64,
    sent: Vec<(u64, Value)>,
}

/// The library does not expect restarts. It cannot be given a term and a vote, but takes them from messages.
fn restore(node: &mut Node, start: &Start) {
    let Some(peer) = start.peers().next() else { return };
    let mut hear = |term: u64, from: u64, rpc: Rpc| {
        node.receive(RaftMessage { term: TermId { id: term }, rpc: Some(rpc) }, from).for_each(drop);
    };
    let (last_log_idx, last_log_term) = (LogIndex { id: u64::MAX }, TermId { id: u64::MAX });
    let refusal = || Rpc::VoteResponse(VoteResponse { vote_granted: false });
    match start.vote {
        None => hear(start.term, peer, refusal()),
        Some(vote) if vote != start.id => {
            hear(start.term, vote, Rpc::VoteRequest(VoteRequest { last_log_idx, last_log_term }));
        }
        Some(_) => {
            hear(start.term - 1, peer, refusal());
            node.state_mut().timeout();
            let unknown = AppendRequest { prev_log_idx: last_log_idx, ..AppendRequest::default() };
            let message =
                RaftMessage { term: TermId { id: start.term }, rpc: Some(Rpc::AppendRequest(unknown)) };
            node.receive(message, peer).for_each(drop);
        }
    }
}

impl SimpleRaft {
    fn term(&self) -> u64 {
        self.node.leader().1.id
    }

    /// Lets the library do something, and keeps its messages.
    fn run(&mut self, act: impl FnOnce(&mut Node) -> Vec<SendableRaftMessage<u64>>) {
        let before = self.term();
        let messages = act(&mut self.node);
        if before < self.term() {
            self.vote = self.node.is_leader().then_some(*self.node.node_id());
        }
        for SendableRaftMessage { message, dest } in messages {
            let receivers = match dest {
                RaftMessageDestination::Broadcast => self.node.peers().iter().copied().collect(),
                RaftMessageDestination::To(to) => vec![to],
            };
            for to in receivers {
                let message = self.to_json(&message, to);
                self.vote = message["votes_for"].as_u64().or(self.vote);
                self.sent.push((to, message));
            }
        }
    }

    /// The library promises to return each committed entry once, and in the order of the log.
    fn take_committed(&mut self) {
        for entry in self.node.take_committed().collect::<Vec<_>>() {
            self.taken += 1;
            let logged = self.node.log_mut().get(LogIndex { id: self.taken });
            assert_eq!(Some(entry), logged, "take_committed has returned the wrong entry");
        }
        let commit = self.node.last_committed_log_index().id;
        assert_eq!(self.taken, commit, "take_committed has not stopped at the commit index");
    }

    fn to_json(&self, message: &RaftMessage, to: u64) -> Value {
        let rpc = message.rpc.as_ref().expect("a content");
        let (kind, votes_for, holds) = match rpc {
            Rpc::VoteRequest(_) => ("RequestVote", Some(*self.node.node_id()), None),
            Rpc::VoteResponse(reply) => ("RequestVoteReply", reply.vote_granted.then_some(to), None),
            Rpc::AppendRequest(_) => ("AppendEntries", None, None),
            Rpc::AppendResponse(reply) => {
                ("AppendEntriesReply", None, reply.success.then_some(reply.match_idx.id))
            }
        };
        let mut bytes = Vec::new();
        message.encode(&mut bytes).expect("a vector has room");
        json!({
            "type": kind, "term": message.term.id, "votes_for": votes_for, "holds": holds,
            "text": rpc.to_string(), "bytes": bytes,
        })
    }
}

impl Server for SimpleRaft {
    const HAS_LIMITS: bool = true;

    fn start(start: Start) -> Self {
        let mut log = RaftLogMemory::new_unbounded();
        for Entry { term, command } in &start.log {
            let data = command.clone().unwrap_or_default().into();
            log.append(LogEntry { term: TermId { id: *term }, data }).expect("a vector has room");
        }
        let config = RaftConfig {
            election_timeout_ticks: start.election_ticks as u32,
            heartbeat_interval_ticks: start.heartbeat_ticks as u32,
            replication_chunk_size: start.limits.message_bytes,
        };
        let random = ChaCha8Rng::seed_from_u64(start.seed);
        let mut node = RaftNode::new(start.id, start.voters.iter().copied().collect(), log, random, config);
        restore(&mut node, &start);
        let restored = (start.vote == Some(start.id)).then_some(start.term);
        Self { node, vote: start.vote, restored, taken: 0, sent: Vec::new() }
    }

    fn pass_time(&mut self, ticks: u64) {
        (0..ticks).for_each(|_| self.run(|node| node.timer_tick().collect()));
    }

    fn receive(&mut self, from: u64, message: &Value) {
        let bytes = serde_json::from_value::<Vec<u8>>(message["bytes"].clone()).expect("bytes");
        let message = RaftMessage::decode(&bytes[..]).expect("a message");
        if matches!(message.rpc, Some(Rpc::AppendRequest(_))) && message.term.id == self.term() {
            self.restored = None;
        }
        self.run(|node| node.receive(message, from).collect());
    }

    fn propose(&mut self, command: &str) -> bool {
        let leads = self.node.is_leader();
        let data = command.to_owned();
        self.run(|node| node.append(data).map_or_else(|_| Vec::new(), Iterator::collect));
        leads
    }

    fn campaign(&mut self) {
        self.run(|node| node.state_mut().timeout().into_iter().collect());
    }

    /// The library expects that messages are repeated until they arrive, or else this.
    fn reconnect(&mut self, peer: u64) {
        self.run(|node| node.state_mut().reset_peer(peer).into_iter().collect());
    }

    fn state(&mut self) -> State {
        self.take_committed();
        let id = *self.node.node_id();
        let is_restored = self.restored == Some(self.term());
        let leader = self.node.leader().0.copied().filter(|_| !is_restored);
        let last = self.node.log().last_index().id;
        let entry = |index| self.node.log_mut().get(LogIndex { id: index }).expect("nothing is discarded");
        let command = |data: &[u8]| (!data.is_empty()).then(|| String::from_utf8_lossy(data).into_owned());
        let log = (1..=last).map(entry);
        State {
            log: log.map(|entry| Entry { term: entry.term.id, command: command(&entry.data) }).collect(),
            role: match leader {
                Some(leader) if leader == id => "leader",
                None if self.vote == Some(id) && !is_restored => "candidate",
                _ => "follower",
            },
            term: self.term(),
            vote: self.vote,
            leader,
            commit: self.node.last_committed_log_index().id,
            sent: std::mem::take(&mut self.sent),
        }
    }
}

fn main() {
    serve::<SimpleRaft>();
}
