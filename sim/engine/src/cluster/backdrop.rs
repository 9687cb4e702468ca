//! Information about a cluster that reports need but that events do not contain. It is stored in
//! the first event of a trace, so that a report can be generated from the trace alone.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddrV4,
    sync::Arc,
};

use litemap::LiteMap;
use serde::Serialize;
use wavetank_process::{
    Bytes, ClientId, Observation, Vocabulary, logging,
    raft_core::{EntryId, LogIndex, NodeId},
    service::{Clue, Dial, Ending, Notice, STARTED, Thread},
};

use super::{ClusterOptions, event::Event};
use crate::{
    checking::{audit::DurableState, members::Members},
    environment::time::{Span, Time},
};

/// See the [module documentation](self).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Backdrop {
    /// The number of servers.
    pub servers: u64,
    /// The minimum election timeout.
    pub election_timeout: Span,
    /// The settings of the run.
    pub options: Arc<ClusterOptions>,
    /// Whether the servers show nothing but their answers, files and log lines.
    pub is_black_box: bool,
    /// The vocabulary of the first implementation.
    pub vocabulary: Vocabulary,
    /// Whether that implementation is an external program.
    pub is_program: bool,
    /// The command in each entry that a leader has appended, if its implementation can describe it.
    pub commands: BTreeMap<EntryId, Bytes>,
    /// Why servers have refused the requests of clients, by the event and the [target](logging::refusal_target).
    pub(super) refusals: BTreeMap<(u64, String), String>,
    /// The calls of a service, each by the target of the log lines that show its recorded values.
    pub calls: BTreeMap<String, wavetank_process::RequestId>,
    /// What the user has to know about a service, although it fails no check.
    pub warnings: BTreeSet<String>,
    /// What each server of a service has shown of its configuration.
    pub clues: BTreeMap<NodeId, Clues>,
    /// Where the servers of a service wait, if it has stalled.
    pub stacks: LiteMap<NodeId, Stacks>,
    /// In the order of their events.
    pub annotations: Vec<Annotation>,
    /// Names the time limit that the cluster has missed, and how to raise it. It is not part of the violation,
    /// because a recording has the same violation without waiting.
    pub time_limit: Option<String>,
    /// The final state of the run. `None` if the run is still in progress or its last events were
    /// scheduled manually.
    pub end: Option<End>,
}

/// What the HTML trace needs to know about an event, but other traces show only as text or not at all.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Annotation {
    /// The trace may have no entry with this number.
    pub(super) event: u64,
    pub(super) time_ns: u64,
    #[serde(flatten)]
    pub(super) detail: Detail,
}

/// The HTML trace mixes these with events, so no name may be that of a kind of event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub(super) enum Detail {
    /// A server of a service has reported a new status.
    Status { server: NodeId, is_leader: bool, applied: LogIndex },
    /// A log has dropped its entries up to `base`, but still ends with the same entry.
    Compacted { server: NodeId, base: EntryId },
    /// The summary of the run counts this event as an election.
    Elected { server: NodeId },
    /// The same for a membership change.
    MembershipChanged { server: NodeId },
    /// The change of a clock in this event is a fault. Other changes only let time pass, or heal a clock.
    ClockSkewed,
    /// A process is gone, and that is the run's violation.
    Ended { server: NodeId },
    /// A client has got a refusal, or the response that completes its operation.
    Answered { client: ClientId, refused: bool },
    /// A client begins an operation while the outcome of its last one is unknown.
    Superseded { client: ClientId },
    /// The clients are stopped. The first time, this begins the recovery phase.
    ClientsStopped,
}

/// The threads of one server, each with the time for which it has waited.
pub type Stacks = Vec<(Thread, Span)>;

/// What may explain why one server of a service does not serve.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Clues {
    /// Includes those that have been closed since.
    pub listeners: BTreeSet<SocketAddrV4>,
    pub dials: BTreeSet<Dial>,
    /// The set-up command that is still running.
    pub set_up_command: Option<String>,
    /// The errors of its calls and its status, in their order.
    pub errors: Vec<String>,
    /// The files in `/proc` and `/sys` that it has not found, in their order.
    pub missing_files: Vec<String>,
    pub has_refused: bool,
    /// Whether a call has failed after the first refusal. Earlier ones may have found the server still starting.
    pub has_failed_since_refusal: bool,
    pub has_served: bool,
    /// Whether the server has served a request since it last started.
    pub serves: bool,
    /// The index in its last status.
    pub applied: Option<LogIndex>,
    /// The number of its last call, if that is `Started`. No request is served meanwhile.
    started: Option<u64>,
}

fn push_new(texts: &mut Vec<String>, text: &String) {
    const MAX_TEXTS: usize = 1_000;
    if texts.len() < MAX_TEXTS && !texts.contains(text) {
        texts.push(text.clone());
    }
}

impl Clues {
    pub(super) fn add(&mut self, notice: &Notice) {
        match notice {
            Notice::Clue(Clue::Listens(address)) => _ = self.listeners.insert(*address),
            Notice::Clue(Clue::Dials(dial)) => _ = self.dials.insert(*dial),
            Notice::Clue(Clue::SetUpCommand(command)) => self.set_up_command.clone_from(command),
            Notice::Clue(Clue::MissingFile(path)) => push_new(&mut self.missing_files, path),
            Notice::Clue(Clue::StatusError(error)) => push_new(&mut self.errors, error),
            Notice::Finished(_, Ending::Unknown(error)) => {
                push_new(&mut self.errors, error);
                self.has_failed_since_refusal |= self.has_refused;
            }
            Notice::Began(number, call) => {
                self.started = (call.name == STARTED && call.is_of_operator()).then_some(*number);
            }
            Notice::Finished(number, Ending::Succeeded(_)) if self.started == Some(*number) => (),
            Notice::Finished(_, Ending::Refused) => self.has_refused = true,
            Notice::Finished(_, Ending::Succeeded(_)) => {
                self.has_served = true;
                self.serves = true;
            }
            _ => (),
        }
    }
}

/// The state of a cluster after the last event of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct End {
    /// The final virtual time, which may be much later than the last event in the trace.
    pub time: Time,
    /// The time at which the next event would have been due.
    pub next_event: Option<Time>,
    /// The servers that are running and have no faults.
    pub healthy: Vec<HealthyServer>,
    /// The clients whose last response was a rejection.
    pub refused: Vec<ClientId>,
}

/// A server that is expected to make progress.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct HealthyServer {
    /// The server.
    pub id: NodeId,
    /// The state reported by the server's process.
    pub state: Observation,
    /// The configuration in effect on the server.
    pub members: Members,
    /// The durable state of the server, or `None` if there is no auditor.
    pub durable: Option<DurableState>,
}

impl Backdrop {
    /// Returns the reason that a server has given, if this event shows its refusal of a client's request.
    pub fn reason_for_refusal(&self, event: &Event) -> Option<&str> {
        let receiver = event.what.message()?.to;
        self.refusals.get(&(event.cause?, logging::refusal_target(receiver))).map(String::as_str)
    }

    /// Describes how server names map to the implementation's IDs, if it uses its own numbering.
    pub fn server_numbers(&self) -> Option<String> {
        let numbered =
            |id: u64| format!("n{id} is {}{}", if id == 1 { "server " } else { "" }, id % self.servers);
        let all = (1..=self.servers).map(numbered).collect::<Vec<_>>();
        self.vocabulary.last_server_is_zero.then(|| all.join(", "))
    }

    /// Gives the implementation's own numbers for these log indexes, if it counts from 0. Without
    /// any index, it describes the first one.
    pub fn index_numbers(&self, indexes: &BTreeSet<LogIndex>) -> Option<String> {
        let indexes = if indexes.is_empty() { &BTreeSet::from([LogIndex(1)]) } else { indexes };
        let numbered =
            |index: &LogIndex| format!("index {index} is your index {}", counted_from_zero(*index));
        let all = indexes.iter().map(numbered).collect::<Vec<_>>();
        self.vocabulary.first_index_is_zero.then(|| all.join(", "))
    }
}

/// The number of an index in a log that begins at 0. It is -1 before the first entry.
pub(super) fn counted_from_zero(index: LogIndex) -> i128 {
    i128::from(index.0) - 1
}
