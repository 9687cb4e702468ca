//! Lets a Raft in Rust answer what wavetank asks. `docs/protocol.md` describes the lines. It also
//! tells users to copy this file.

use std::{collections::BTreeMap, io};

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// A server, with the library that it uses.
pub trait Server {
    /// Where the design of the library differs from etcd's.
    fn semantics() -> Value {
        json!({"writes": "before_next_input"})
    }

    /// Whether `start` passes [`Start::limits`] to the library.
    const HAS_LIMITS: bool = false;

    fn start(start: Start) -> Self;
    fn pass_time(&mut self, ticks: u64);
    fn receive(&mut self, from: u64, message: &Value);
    /// Appends a command. Returns whether this server leads, and so has done it.
    fn propose(&mut self, command: &str) -> bool;
    /// Starts an election, unless this server leads.
    fn campaign(&mut self);
    /// The connection to another server was lost, and works again. Some libraries send nothing twice otherwise.
    fn reconnect(&mut self, _peer: u64) {}
    /// Returns what the library shows, and the messages since the last call.
    fn state(&mut self) -> State;
}

/// What a server remembers when it starts, and its settings.
#[derive(Debug, Deserialize)]
pub struct Start {
    pub id: u64,
    pub voters: Vec<u64>,
    pub seed: u64,
    pub election_ticks: u64,
    pub heartbeat_ticks: u64,
    pub term: u64,
    pub vote: Option<u64>,
    pub commit: u64,
    pub log: Vec<Entry>,
    /// Missing in the start from which wavetank reads the declarations.
    #[serde(default)]
    pub limits: Limits,
}

/// The limits that wavetank has chosen for this run.
#[derive(Debug, Default, Deserialize)]
pub struct Limits {
    /// For the entries in one message.
    pub message_entries: usize,
    /// For the commands in one message. A single entry may exceed this.
    pub message_bytes: usize,
}

impl Start {
    /// The other voters.
    pub fn peers(&self) -> impl Iterator<Item = u64> {
        self.voters.iter().copied().filter(|voter| *voter != self.id)
    }
}

/// An entry of the log. One without a command only begins a term.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    pub term: u64,
    pub command: Option<String>,
}

/// The present state of a server.
#[derive(Debug)]
pub struct State {
    pub role: &'static str,
    pub term: u64,
    pub vote: Option<u64>,
    pub leader: Option<u64>,
    pub commit: u64,
    pub log: Vec<Entry>,
    /// The messages, each with its receiver.
    pub sent: Vec<(u64, Value)>,
}

/// A server, and what is known of it.
struct Running<S> {
    server: S,
    /// Its log, as of the last answer.
    log: Vec<Entry>,
    election_ticks: u64,
    /// For how many ticks nothing has come from each other server.
    silent: BTreeMap<u64, u64>,
}

impl<S: Server> Running<S> {
    fn start(start: Start) -> Self {
        let silent = start.peers().map(|peer| (peer, 0)).collect();
        let (log, election_ticks) = (start.log.clone(), start.election_ticks);
        Self { server: S::start(start), log, election_ticks, silent }
    }

    /// A connection that is silent for an election timeout is taken for broken, and replaced.
    fn pass_time(&mut self, ticks: u64) {
        self.server.pass_time(ticks);
        for (peer, silent) in &mut self.silent {
            *silent += ticks;
            if self.election_ticks <= *silent {
                *silent = 0;
                self.server.reconnect(*peer);
            }
        }
    }

    /// Tells the server what has happened. Returns whether it has done what it was asked.
    fn handle(&mut self, event: &Value) -> bool {
        if let Some(ticks) = event["ticks"].as_u64() {
            self.pass_time(ticks);
        } else if let Some(from) = event["receive"]["from"].as_u64() {
            self.silent.insert(from, 0);
            self.server.receive(from, &event["receive"]["message"]);
        } else if let Some(command) = event["propose"].as_str() {
            return self.server.propose(command);
        } else if event.get("campaign").is_some() {
            self.server.campaign();
        }
        event.get("transfer").is_none()
    }

    fn answer(&mut self, is_done: bool) -> Value {
        let State { role, term, vote, leader, commit, log, sent } = self.server.state();
        let send = sent.iter().map(|(to, message)| json!({"to": to, "message": message}));
        let mut answer = json!({
            "role": role, "term": term, "vote": vote, "leader": leader, "commit": commit,
            "send": send.collect::<Value>(), "semantics": S::semantics(),
        });
        if S::HAS_LIMITS {
            answer["supports"] = json!(["limits"]);
        }
        if !is_done {
            answer["refuse"] = "the library cannot do this".into();
        }
        if log != self.log {
            answer["log"] = json!({"after": 0, "entries": log});
            self.log = log;
        }
        answer
    }
}

/// Answers each line on standard input with one on standard output.
///
/// # Panics
/// When the library fails, or when a line is not as expected.
pub fn serve<S: Server>() {
    let mut servers = BTreeMap::new();
    for line in io::stdin().lines() {
        let event = serde_json::from_str::<Value>(&line.expect("a line")).expect("an object");
        let number = event["server"].as_u64().expect("a number");
        if event.get("stop").is_some() {
            servers.remove(&number);
            continue;
        }
        if let Some(start) = event.get("start") {
            servers.insert(number, Running::<S>::start(Start::deserialize(start).expect("a start")));
        }
        let server = servers.get_mut(&number).expect("it has started");
        let is_done = server.handle(&event);
        println!("{}", server.answer(is_done));
    }
}
