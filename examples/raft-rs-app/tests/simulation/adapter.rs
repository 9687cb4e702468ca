//! Runs the application in the simulator.

use std::path::Path;

use bytes::Bytes;
use protobuf::Message as _;
use raft::{
    Config, GetEntriesContext, StateRole, Storage,
    eraftpb::{Entry, Message, MessageType},
};
use raft_rs_app::{Action, Server};
use wavetank::{
    Adapter,
    process::{
        Boot, Committed, Description, Observation, Outputs, Promise, Recovered, Refusal, Role,
        raft_core::{self, EntryId, LogIndex, LogSlice, NodeId, Term},
    },
};

/// A server of the application, as an [`Adapter`].
pub struct App {
    server: Server,
    /// The election timeout. The crate draws its own from a generator that cannot be seeded, so
    /// each of them is replaced before it takes effect.
    timeout: usize,
    /// The term and role for which the timeout was supplied.
    timed: Option<(u64, StateRole)>,
}

fn node(id: u64) -> NodeId {
    NodeId::new(id).expect("servers are numbered from 1")
}

fn command(entry: &Entry) -> Option<Bytes> {
    (!entry.data.is_empty()).then(|| entry.data.clone())
}

impl Adapter for App {
    const NAME: &'static str = "raft-rs-app";

    fn start(boot: &Boot, _: Recovered) -> Result<Self, String> {
        let voters = boot.voters.iter().map(|voter| voter.number()).collect();
        let config = Config {
            id: boot.id.number(),
            election_tick: boot.options.election_timeout_ticks as usize,
            heartbeat_tick: boot.options.heartbeat_ticks as usize,
            check_quorum: boot.options.check_quorum,
            max_size_per_msg: boot.options.max_message_bytes,
            max_inflight_msgs: boot.options.max_inflight_messages,
            ..Config::default()
        };
        let server = Server::open(&config, voters, Path::new("raft")).map_err(|e| e.to_string())?;
        Ok(Self { server, timeout: config.election_tick, timed: None })
    }

    fn advance(&mut self, ticks: u64) {
        for _ in 0..ticks {
            self.server.node.raft.set_randomized_election_timeout(self.timeout);
            self.server.node.tick();
        }
    }

    fn wants_election_timeout(&self) -> bool {
        self.timed != Some((self.server.node.raft.term, self.server.node.raft.state))
    }

    fn set_election_timeout(&mut self, ticks: u64) {
        self.timeout = ticks as usize;
        self.timed = Some((self.server.node.raft.term, self.server.node.raft.state));
    }

    fn step(&mut self, _from: NodeId, bytes: &[u8]) -> Result<(), String> {
        let message = Message::parse_from_bytes(bytes).map_err(|error| error.to_string())?;
        self.server.node.step(message).map_err(|error| error.to_string())
    }

    fn propose(&mut self, command: Bytes) -> Result<(), Refusal> {
        if self.server.node.raft.state != StateRole::Leader {
            return Err(Refusal::NotLeader { leader: NodeId::new(self.server.node.raft.leader_id) });
        }
        let proposed = self.server.node.propose(vec![], command.to_vec());
        proposed.map_err(|error| Refusal::Other(error.to_string()))
    }

    fn campaign(&mut self) -> Result<(), Refusal> {
        self.server.node.campaign().map_err(|error| Refusal::Other(error.to_string()))
    }

    fn drain(&mut self, outputs: &mut Outputs) {
        let done = self.server.run(|action| match action {
            Action::Send(message) => {
                let bytes = message.write_to_bytes().expect("every required field is set");
                outputs.send(node(message.to), bytes.into());
            }
            Action::Apply(entry) => {
                let id = EntryId::new(entry.term, entry.index);
                outputs.committed.push(Committed { id, command: command(&entry) });
            }
        });
        done.expect("the disk is sound");
    }

    /// The application writes its log itself, and need not be told.
    fn persisted(&mut self) {}

    fn observe(&self) -> Observation {
        let raft = &self.server.node.raft;
        Observation {
            role: match raft.state {
                StateRole::Follower => Role::Follower,
                StateRole::PreCandidate => Role::PreCandidate,
                StateRole::Candidate => Role::Candidate,
                StateRole::Leader => Role::Leader,
            },
            term: Term(raft.term),
            vote: NodeId::new(raft.vote),
            leader: NodeId::new(raft.leader_id),
            last: EntryId::new(raft.raft_log.last_term(), raft.raft_log.last_index()),
            commit: LogIndex(raft.raft_log.committed),
            ..Observation::default()
        }
    }

    fn log(&self) -> Option<LogSlice> {
        let store = &self.server.node.raft.raft_log.store;
        let end = store.last_index().ok()? + 1;
        let all = (1 < end).then(|| store.entries(1, end, None, GetEntriesContext::empty(false)));
        let entries = all.transpose().ok()?.unwrap_or_default();
        let entry =
            |entry: &Entry| raft_core::Entry { term: Term(entry.term), payload: command(entry).into() };
        LogSlice::new(EntryId::ORIGIN, entries.iter().map(entry).collect()).ok()
    }

    fn describe(bytes: &[u8]) -> Option<Description> {
        let message = Message::parse_from_bytes(bytes).ok()?;
        let vote = |candidate: u64| Promise::Vote { candidate: node(candidate) };
        let (kind, promise) = match message.msg_type {
            // A candidate that asks for votes has voted for itself.
            MessageType::MsgRequestVote => ("RequestVote", vote(message.from)),
            MessageType::MsgRequestVoteResponse if !message.reject => ("RequestVoteReply", vote(message.to)),
            MessageType::MsgRequestVoteResponse => ("RequestVoteReply", Promise::None),
            MessageType::MsgAppend => ("AppendEntries", Promise::None),
            MessageType::MsgAppendResponse if !message.reject => {
                ("AppendEntriesReply", Promise::Holds { index: LogIndex(message.index) })
            }
            MessageType::MsgAppendResponse => ("AppendEntriesReply", Promise::None),
            MessageType::MsgHeartbeat => ("Heartbeat", Promise::None),
            MessageType::MsgHeartbeatResponse => ("HeartbeatReply", Promise::None),
            _ => return None,
        };
        Some(Description { kind, term: Term(message.term), promise })
    }
}
