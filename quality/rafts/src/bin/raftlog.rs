//! `raftlog` 0.6.0.

use futures::{Async, Stream as _};
use prometrics::metrics::MetricBuilder;
use raftlog::{
    Io, ReplicatedLog,
    election::{Ballot, Role},
    log::{LogEntry, LogIndex, LogPosition, LogPrefix, LogSuffix},
    message::{
        AppendEntriesCall, AppendEntriesReply, Message, MessageHeader, RequestVoteCall, RequestVoteReply,
        SequenceNumber,
    },
    node::NodeId,
};
use raftlog_faults::Link;
use rafts::{Entry, Server, Start, State, serve};
use rand_chacha::{
    ChaCha8Rng,
    rand_core::{RngCore as _, SeedableRng as _},
};
use serde_json::{Value, json};

// Names of servers are their numbers.

fn name(id: u64) -> NodeId {
    NodeId::new(id.to_string())
}

fn number(id: &NodeId) -> u64 {
    id.as_str().parse().expect("a number")
}

fn entry_to(entry: &LogEntry) -> Entry {
    let command = match entry {
        LogEntry::Command { command, .. } => Some(String::from_utf8_lossy(command).into_owned()),
        _ => None,
    };
    Entry { term: entry.term().as_u64(), command }
}

fn entry_from(Entry { term, command }: Entry) -> LogEntry {
    let term = term.into();
    command.map_or(LogEntry::Noop { term }, |command| LogEntry::Command { term, command: command.into() })
}

fn to_json(message: &Message) -> Value {
    let MessageHeader { sender, destination, seq_no, term } = message.header();
    let position = |position: &LogPosition| json!([position.prev_term.as_u64(), position.index.as_u64()]);
    let mut fields = match message {
        Message::RequestVoteCall(call) => {
            json!({"type": "RequestVote", "votes_for": number(sender), "tail": position(&call.log_tail)})
        }
        Message::RequestVoteReply(reply) => {
            json!({"type": "RequestVoteReply", "votes_for": reply.voted.then(|| number(destination))})
        }
        Message::AppendEntriesCall(AppendEntriesCall { committed_log_tail, suffix, .. }) => json!({
            "type": "AppendEntries", "commit": committed_log_tail.as_u64(), "head": position(&suffix.head),
            "entries": suffix.entries.iter().map(entry_to).collect::<Vec<_>>(),
        }),
        Message::AppendEntriesReply(AppendEntriesReply { log_tail, busy, .. }) => json!({
            "type": "AppendEntriesReply", "busy": busy, "tail": position(log_tail),
            "holds": (!busy).then_some(log_tail.index.as_u64()),
        }),
        Message::InstallSnapshotCast(_) => unreachable!("there are no snapshots"),
    };
    fields["sequence"] = seq_no.as_u64().into();
    fields["term"] = term.as_u64().into();
    fields
}

fn from_json(from: u64, to: &NodeId, fields: &Value) -> Message {
    let read = |value: &Value| value.as_u64().expect("a number");
    let position = |name: &str| LogPosition {
        prev_term: read(&fields[name][0]).into(),
        index: read(&fields[name][1]).into(),
    };
    let header = MessageHeader {
        sender: name(from),
        destination: to.clone(),
        seq_no: SequenceNumber::new(read(&fields["sequence"])),
        term: read(&fields["term"]).into(),
    };
    match fields["type"].as_str() {
        Some("RequestVote") => RequestVoteCall { header, log_tail: position("tail") }.into(),
        Some("RequestVoteReply") => RequestVoteReply { header, voted: fields["votes_for"].is_u64() }.into(),
        Some("AppendEntries") => {
            let entries = serde_json::from_value::<Vec<Entry>>(fields["entries"].clone()).expect("entries");
            let entries = entries.into_iter().map(entry_from).collect();
            let suffix = LogSuffix { head: position("head"), entries };
            AppendEntriesCall { header, committed_log_tail: read(&fields["commit"]).into(), suffix }.into()
        }
        _ => AppendEntriesReply { header, log_tail: position("tail"), busy: fields["busy"] == true }.into(),
    }
}

/// A [`Link`] that loads only a few entries at a time, which the library allows if it gives an end. This is
/// the only way to limit the size of the messages with which a follower catches up.
struct Limited {
    link: Link,
    entries: usize,
}

impl Io for Limited {
    type SaveBallot = <Link as Io>::SaveBallot;
    type LoadBallot = <Link as Io>::LoadBallot;
    type SaveLog = <Link as Io>::SaveLog;
    type LoadLog = <Link as Io>::LoadLog;
    type Timeout = <Link as Io>::Timeout;

    fn load_log(&mut self, start: LogIndex, end: Option<LogIndex>) -> Self::LoadLog {
        let limit = LogIndex::new(start.as_u64().saturating_add(self.entries as u64));
        self.link.load_log(start, end.map(|end| end.min(limit)))
    }
    fn save_log_suffix(&mut self, suffix: &LogSuffix) -> Self::SaveLog {
        let length = self.link.0.borrow().log.len() as u64;
        assert!(suffix.head.index.as_u64() <= length, "the library leaves a gap in its log");
        self.link.save_log_suffix(suffix)
    }
    fn save_log_prefix(&mut self, _: LogPrefix) -> Self::SaveLog {
        unreachable!("there are no snapshots")
    }
    fn try_recv_message(&mut self) -> raftlog::Result<Option<Message>> {
        self.link.try_recv_message()
    }
    fn send_message(&mut self, message: Message) {
        self.link.send_message(message);
    }
    fn save_ballot(&mut self, ballot: Ballot) -> Self::SaveBallot {
        self.link.save_ballot(ballot)
    }
    fn load_ballot(&mut self) -> Self::LoadBallot {
        self.link.load_ballot()
    }
    fn create_timeout(&mut self, role: Role) -> Self::Timeout {
        self.link.create_timeout(role)
    }
}

struct Raftlog {
    raft: ReplicatedLog<Limited>,
    /// The disk, the network and the timer that the library uses.
    world: Link,
    random: ChaCha8Rng,
    election_ticks: u64,
    heartbeat_ticks: u64,
    /// The ticks until the timer fires.
    due: u64,
    /// The last leader that this server has heard from, with its term.
    leader: Option<(u64, u64)>,
}

impl Raftlog {
    fn poll(&mut self) {
        while let Async::Ready(_) = self.raft.poll().expect("the library does not fail") {}
        match self.world.0.borrow_mut().timer.take() {
            Some(Role::Leader) => self.due = self.heartbeat_ticks,
            Some(_) => self.due = self.election_ticks + self.random.next_u64() % self.election_ticks,
            None => (),
        }
    }
}

impl Server for Raftlog {
    const HAS_LIMITS: bool = true;

    fn semantics() -> Value {
        json!({"writes": "before_next_input", "acknowledgement": "own_log"})
    }

    fn start(start: Start) -> Self {
        let world = Link::default();
        let vote = name(start.vote.unwrap_or(start.id));
        world.0.borrow_mut().ballot =
            (0 < start.term).then(|| Ballot { term: start.term.into(), voted_for: vote });
        world.0.borrow_mut().log = start.log.into_iter().map(entry_from).collect();
        let members = start.voters.into_iter().map(name).collect();
        let metrics = MetricBuilder::without_registry();
        let io = Limited { link: world.clone(), entries: start.limits.message_entries.max(1) };
        let mut server = Self {
            raft: ReplicatedLog::new(name(start.id), members, io, &metrics).expect("metrics"),
            world,
            random: ChaCha8Rng::seed_from_u64(start.seed),
            election_ticks: start.election_ticks,
            heartbeat_ticks: start.heartbeat_ticks,
            due: 0,
            leader: None,
        };
        server.poll();
        server
    }

    fn pass_time(&mut self, ticks: u64) {
        self.due = self.due.saturating_sub(ticks);
        self.world.0.borrow_mut().fire = self.due == 0;
        self.poll();
    }

    fn receive(&mut self, from: u64, message: &Value) {
        let message = from_json(from, &self.raft.local_node().id, message);
        if let Message::AppendEntriesCall(call) = &message {
            self.leader = self.leader.max(Some((call.header.term.as_u64(), from)));
        }
        self.world.0.borrow_mut().inbox.push_back(message);
        self.poll();
    }

    fn propose(&mut self, command: &str) -> bool {
        let leads = self.raft.propose_command(command.into()).is_ok();
        self.poll();
        leads
    }

    /// The library only lets followers campaign, so the timer fires instead.
    fn campaign(&mut self) {
        if self.raft.local_node().role != Role::Leader {
            self.pass_time(self.due);
        }
    }

    fn state(&mut self) -> State {
        let node = self.raft.local_node();
        let term = node.ballot.term.as_u64();
        let heard = self.leader.filter(|(of, _)| *of == term).map(|(_, leader)| leader);
        let world = &mut *self.world.0.borrow_mut();
        let sent = world.outbox.drain(..);
        State {
            role: match node.role {
                Role::Follower => "follower",
                Role::Candidate => "candidate",
                Role::Leader => "leader",
            },
            term,
            vote: (0 < term).then(|| number(&node.ballot.voted_for)),
            leader: if node.role == Role::Leader { Some(number(&node.id)) } else { heard },
            commit: self.raft.local_history().committed_tail().index.as_u64(),
            sent: sent.map(|message| (number(&message.header().destination), to_json(&message))).collect(),
            log: world.log.iter().map(entry_to).collect(),
        }
    }
}

fn main() {
    serve::<Raftlog>();
}
