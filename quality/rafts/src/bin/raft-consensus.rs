//! `raft-consensus` 0.4.0.

use std::{
    cell::RefCell,
    collections::BTreeMap,
    io::{Read, Write},
    rc::Rc,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use raft_consensus::{
    ClientId, Consensus, ConsensusHandler, Log, LogIndex, ServerId, StateMachine, Term,
    error::Error as ConsensusError,
    message::{AppendEntriesResponse, ClientRequest, ConsensusTimeout, PeerMessage, RequestVoteResponse},
    persistent_log::{Error, MemLog},
    state::ConsensusState,
};
use rafts::{Entry, Server, Start, State, serve};
use rand_chacha::{
    ChaCha8Rng,
    rand_core::{RngCore as _, SeedableRng as _},
};
use serde_json::{Value, json};

/// The log, which the library does not show.
#[derive(Clone, Debug)]
struct SharedLog(Rc<RefCell<MemLog>>);

impl Log for SharedLog {
    type Error = Error;
    fn current_term(&self) -> Result<Term, Error> {
        self.0.borrow().current_term()
    }
    fn set_current_term(&mut self, term: Term) -> Result<(), Error> {
        self.0.borrow_mut().set_current_term(term)
    }
    fn inc_current_term(&mut self) -> Result<Term, Error> {
        self.0.borrow_mut().inc_current_term()
    }
    fn voted_for(&self) -> Result<Option<ServerId>, Error> {
        self.0.borrow().voted_for()
    }
    fn set_voted_for(&mut self, server: ServerId) -> Result<(), Error> {
        self.0.borrow_mut().set_voted_for(server)
    }
    fn latest_log_index(&self) -> Result<LogIndex, Error> {
        self.0.borrow().latest_log_index()
    }
    fn latest_log_term(&self) -> Result<Term, Error> {
        self.0.borrow().latest_log_term()
    }
    fn entry<W: Write>(&self, index: LogIndex, buffer: Option<W>) -> Result<Term, Error> {
        self.0.borrow().entry(index, buffer)
    }
    fn append_entries<R: Read, I: Iterator<Item = (Term, R)>>(
        &mut self,
        from: LogIndex,
        entries: I,
    ) -> Result<(), Error> {
        self.0.borrow_mut().append_entries(from, entries)
    }
}

/// Counts what is applied: the library does not show its commit index.
#[derive(Clone, Debug, Default)]
struct Applied(Arc<AtomicU64>);

impl StateMachine for Applied {
    fn apply(&mut self, _command: &[u8]) -> Vec<u8> {
        self.0.fetch_add(1, Ordering::Relaxed);
        Vec::new()
    }
    fn query(&self, _query: &[u8]) -> Vec<u8> {
        Vec::new()
    }
    fn snapshot(&self) -> Vec<u8> {
        Vec::new()
    }
    fn restore_snapshot(&mut self, _snapshot: Vec<u8>) {}
}

/// What the library wants done: messages and timers.
#[derive(Debug)]
struct Wishes {
    id: u64,
    log: SharedLog,
    now: u64,
    random: ChaCha8Rng,
    election_ticks: u64,
    heartbeat_ticks: u64,
    election: Option<u64>,
    heartbeats: BTreeMap<u64, u64>,
    sent: Vec<(u64, Value)>,
}

impl ConsensusHandler for Wishes {
    fn send_peer_message(&mut self, ServerId(to): ServerId, message: PeerMessage) {
        let (kind, votes_for, holds) = match &message {
            PeerMessage::RequestVoteRequest(_) => ("RequestVote", Some(self.id), None),
            PeerMessage::RequestVoteResponse(RequestVoteResponse::Granted(_)) => {
                ("RequestVoteReply", Some(to), None)
            }
            PeerMessage::RequestVoteResponse(_) => ("RequestVoteReply", None, None),
            PeerMessage::AppendEntriesRequest(_) => ("AppendEntries", None, None),
            // The leader takes this index for the last one that is the same in both logs.
            PeerMessage::AppendEntriesResponse(AppendEntriesResponse::Success(_, index)) => {
                ("AppendEntriesReply", None, Some(index.0))
            }
            PeerMessage::AppendEntriesResponse(_) => ("AppendEntriesReply", None, None),
        };
        let term = self.log.current_term().expect("it is in memory").0;
        let fields =
            json!({"type": kind, "term": term, "votes_for": votes_for, "holds": holds, "content": message});
        self.sent.push((to, fields));
    }

    fn send_client_response(&mut self, _: ClientId, _: raft_consensus::message::ClientResponse) {}

    fn set_timeout(&mut self, timeout: ConsensusTimeout) {
        match timeout {
            ConsensusTimeout::Election => {
                let more = self.random.next_u64() % self.election_ticks;
                self.election = Some(self.now + self.election_ticks + more);
            }
            ConsensusTimeout::Heartbeat(ServerId(peer)) => {
                self.heartbeats.insert(peer, self.now + self.heartbeat_ticks);
            }
        }
    }

    fn clear_timeout(&mut self, timeout: ConsensusTimeout) {
        match timeout {
            ConsensusTimeout::Election => self.election = None,
            ConsensusTimeout::Heartbeat(ServerId(peer)) => _ = self.heartbeats.remove(&peer),
        }
    }
}

/// Fails the run if the library reports a bug of its own, or has asked its log for something invalid. Other
/// errors mean that an input was not expected, which an application would log.
fn check(result: Result<(), ConsensusError>) {
    match result {
        Ok(()) => (),
        Err(ConsensusError::AnotherLeader(..)) => panic!("the library has found two leaders in one term"),
        Err(ConsensusError::PersistentLog(error)) => panic!("the log has refused a request: {error:?}"),
        Err(error) => eprintln!("{error}"),
    }
}

struct RaftConsensus {
    raft: Consensus<SharedLog, Applied>,
    wishes: Wishes,
    applied: Applied,
    /// The last leader that this server has heard from, with its term.
    leader: Option<(u64, u64)>,
}

impl RaftConsensus {
    fn term(&self) -> u64 {
        self.wishes.log.current_term().expect("it is in memory").0
    }
}

impl Server for RaftConsensus {
    fn semantics() -> Value {
        // Its vote was for itself, so it has not voted for the leader, whose voters keep their votes.
        let reason =
            "a candidate that follows the leader of its term forgets its vote, and no other server does";
        let deviations = json!({"vote-kept": reason, "vote-durable": reason});
        json!({"links": "ordered", "writes": "before_next_input", "deviations": deviations})
    }

    fn start(start: Start) -> Self {
        let mut log = SharedLog(Rc::new(RefCell::new(MemLog::new())));
        log.set_current_term(Term(start.term)).expect("it is in memory");
        if let Some(vote) = start.vote {
            log.set_voted_for(ServerId(vote)).expect("it is in memory");
        }
        let entries = start
            .log
            .iter()
            .map(|Entry { term, command }| (Term(*term), command.as_deref().unwrap_or_default().as_bytes()));
        log.append_entries(LogIndex(1), entries).expect("it is in memory");
        let applied = Applied::default();
        let peers = start.peers().map(ServerId).collect();
        let mut raft =
            Consensus::new(ServerId(start.id), peers, log.clone(), applied.clone()).expect("a log");
        let mut wishes = Wishes {
            id: start.id,
            log,
            now: 0,
            random: ChaCha8Rng::seed_from_u64(start.seed),
            election_ticks: start.election_ticks,
            heartbeat_ticks: start.heartbeat_ticks,
            election: None,
            heartbeats: BTreeMap::new(),
            sent: Vec::new(),
        };
        raft.init(&mut wishes);
        Self { raft, wishes, applied, leader: None }
    }

    fn pass_time(&mut self, ticks: u64) {
        self.wishes.now += ticks;
        let now = self.wishes.now;
        if self.wishes.election.is_some_and(|at| at <= now) {
            self.campaign();
        }
        let due = self.wishes.heartbeats.extract_if(.., |_, at| *at <= now).collect::<Vec<_>>();
        for (peer, _) in due {
            check(self.raft.apply_timeout(&mut self.wishes, ConsensusTimeout::Heartbeat(ServerId(peer))));
        }
    }

    fn receive(&mut self, from: u64, message: &Value) {
        let content = serde_json::from_value::<PeerMessage>(message["content"].clone()).expect("a message");
        if let PeerMessage::AppendEntriesRequest(request) = &content {
            self.leader = self.leader.max(Some((request.term.0, from)));
        }
        check(self.raft.apply_peer_message(&mut self.wishes, ServerId(from), content));
    }

    fn propose(&mut self, command: &str) -> bool {
        let leads = self.raft.get_state() == ConsensusState::Leader;
        let request = ClientRequest::Proposal(command.as_bytes().to_vec());
        let client = ClientId::from_bytes(&[0; 16]).expect("16 bytes");
        check(self.raft.apply_client_message(&mut self.wishes, client, request));
        leads
    }

    fn campaign(&mut self) {
        check(self.raft.apply_timeout(&mut self.wishes, ConsensusTimeout::Election));
    }

    fn reconnect(&mut self, peer: u64) {
        check(self.raft.peer_connected(&mut self.wishes, ServerId(peer)));
    }

    fn state(&mut self) -> State {
        let log = &self.wishes.log;
        let entry = |index| {
            let mut command = Vec::new();
            let Term(term) = log.entry(LogIndex(index), Some(&mut command)).expect("it is in memory");
            Entry { term, command: Some(String::from_utf8(command).expect("it was a text")) }
        };
        let LogIndex(last) = log.latest_log_index().expect("it is in memory");
        let role = self.raft.get_state();
        State {
            role: match role {
                ConsensusState::Follower => "follower",
                ConsensusState::Candidate => "candidate",
                ConsensusState::Leader => "leader",
            },
            term: self.term(),
            vote: log.voted_for().expect("it is in memory").map(|ServerId(vote)| vote),
            leader: match role {
                ConsensusState::Leader => Some(self.wishes.id),
                _ => self.leader.filter(|(term, _)| *term == self.term()).map(|(_, leader)| leader),
            },
            commit: self.applied.0.load(Ordering::Relaxed),
            log: (1..=last).map(entry).collect(),
            sent: std::mem::take(&mut self.wishes.sent),
        }
    }
}

fn main() {
    serve::<RaftConsensus>();
}
