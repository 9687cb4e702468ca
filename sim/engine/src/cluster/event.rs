//! The events of a run, represented as data. Text traces, JSON traces and the explanations of
//! violations are all generated from these events.
//!
//! Every run has a fingerprint, even if its events are not kept. The fingerprint is a 128-bit hash
//! of all inputs to processes and clients, and of the resulting states. Two runs with the same
//! fingerprint are identical.

mod actions;

use std::{fmt, sync::Arc};

use linearizability::printable::printable;
use serde::{Serialize, Serializer};
use wavetank_process::{
    MessageKind, Observation, Promise, RequestId, Role, logging,
    raft_core::{EntryId, LogIndex, NodeId, Term},
    service::GroupFact,
};
use xxhash_rust::xxh3::xxh3_128;

use crate::{
    checking::{
        checks::About,
        members::{Members, listed},
    },
    cluster::{
        action::{Action, Effect},
        backdrop::{Annotation, Backdrop},
    },
    environment::{network::Endpoint, time::Time},
    language::Step,
};

/// The prefix of the note appended to a trace line when the server's clock is skewed. In JSON
/// traces, this note is the only place where the local time appears.
pub const OWN_CLOCK: &str = " (by its own clock at ";

/// The [operations](What::File) that have failed. For blocking code, `wavetank_fs` gives the last two names.
pub(crate) const FAILED_READ: &str = "failed_read";
pub(crate) const FAILED_WRITE: &str = "failed_write";
pub(crate) const FAILED_SYNC: &str = "failed_sync";
const FAILED_WRITE_BACK: &str = "failed_write_back";

/// The [operation](What::File) for the beginning of a sync that runs in the background.
pub(crate) const BEGIN_SYNC: &str = "begin_sync";

/// The [operation](What::File) for something that a power loss has destroyed.
pub const UNDONE: &str = "undone";

/// The same for the effect of an [`Action::Damage`].
pub const DAMAGED: &str = "damaged";

/// The operations that end a background sync, as `wavetank_fs` names them.
pub(crate) const SYNC_ENDS: [&str; 3] = ["sync", "sync_folder", FAILED_SYNC];

/// A single entry in a trace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Event {
    /// The event number. Trace entries that belong to the same event share this number.
    pub event: u64,
    /// The virtual time of the event.
    pub time: Time,
    /// The earlier event that caused this one, if any. For a message delivery, this is the event in
    /// which the message was sent.
    pub cause: Option<u64>,
    /// The details of the event.
    pub what: What,
}

/// The details of an event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum What {
    /// The run started. This is only used by reports, and is omitted from text and JSON traces.
    Opened {
        #[serde(skip)]
        backdrop: Arc<Backdrop>,
    },
    /// A scenario comment that describes the following steps.
    Remark {
        /// The text of the remark.
        #[serde(skip)]
        words: String,
    },
    /// The heading for a scenario step.
    Step {
        /// The step. JSON has its name.
        #[serde(serialize_with = "name_of_step")]
        step: Arc<Step>,
        /// The step as written in the scenario file.
        #[serde(skip)]
        words: String,
    },
    /// A message arrived.
    Message(Message),
    /// A message was lost.
    Lost {
        /// The message.
        #[serde(flatten)]
        message: Message,
        /// The reason.
        reason: Loss,
    },
    /// The role, term, vote, leader or commit index of a process changed.
    State {
        /// The server.
        server: NodeId,
        /// The previous state, if the process was running.
        #[serde(skip)]
        before: Option<Observation>,
        /// The new state.
        #[serde(flatten)]
        now: Observation,
        /// The server's local time, if it differs from virtual time.
        #[serde(skip)]
        clock: Option<Time>,
    },
    /// The membership changed as a result of entries that a server applied.
    Members {
        /// The server.
        server: NodeId,
        /// The members.
        #[serde(serialize_with = "members_in_json")]
        members: Arc<Members>,
    },
    /// A process reached a coverage point.
    Reached {
        /// The server.
        server: NodeId,
        /// The name of the coverage point.
        branch: &'static str,
    },
    /// A process logged a line.
    Logged {
        /// The server.
        server: NodeId,
        /// The line.
        #[serde(flatten)]
        line: logging::Line,
    },
    /// More of a server's state became durable.
    Durable {
        /// The server.
        server: NodeId,
        /// The durable term.
        term: Term,
        /// The durable vote.
        vote: Option<NodeId>,
        /// The entry immediately before the first entry in the durable log.
        base: EntryId,
        /// The last entry of the durable log.
        last: EntryId,
    },
    /// A server's log changed.
    Entries {
        /// The server.
        server: NodeId,
        /// Whether this is the log that would survive a power loss, rather than the in-memory log.
        durable: bool,
        /// The entry immediately before the first entry in the log.
        base: EntryId,
        /// The index of the last unchanged entry.
        kept: LogIndex,
        /// The entries after the index `kept`.
        entries: Vec<EntryWords>,
        /// Whether the server created these entries as leader. All other entries arrive in a
        /// message, and the trace shows them as part of that message.
        #[serde(skip)]
        is_own: bool,
    },
    /// Blocking code performed a file operation, or a disk request of any kind failed.
    File {
        /// The server.
        server: NodeId,
        /// The operation.
        operation: &'static str,
        /// The file or directory.
        file: String,
        /// A description of the operation.
        #[serde(skip)]
        words: String,
    },
    /// An action was applied to the cluster: a fault was injected or healed, or an operator made a
    /// request.
    Done {
        /// The action.
        action: Action,
        /// The immediate result of the action.
        effect: Effect,
    },
    /// A process rejected a message or an operator request.
    Refused {
        /// The server.
        server: NodeId,
        /// The sender of the message, or `None` for an operator request.
        from: Option<NodeId>,
        /// The reason given by the process.
        reason: String,
    },
    /// A thread was suspended until its process is resumed.
    Preempted {
        /// The server.
        server: NodeId,
        /// The name of the preemption point, as given in the action.
        place: String,
        /// The source location of the preemption point.
        before: String,
    },
    /// A process halted.
    Halted {
        /// The server.
        server: NodeId,
        /// The reason given by the process.
        reason: String,
    },
    /// A service reported a fact about one of its Raft groups.
    Reported {
        /// The server.
        server: NodeId,
        /// The group and the fact.
        reported: Box<GroupFact>,
        /// A description of both.
        #[serde(skip)]
        words: String,
    },
    /// A client stopped waiting for an operation.
    GaveUp {
        /// The client.
        client: Endpoint,
        /// Whether every attempt was rejected, which guarantees that the operation had no effect.
        refused: bool,
    },
    /// A rule that only warns was broken for the first time in the run.
    Warning {
        /// The rule.
        rule: &'static str,
        /// What happened.
        message: String,
    },
    /// A check found a violation.
    Violation {
        /// The check.
        check: String,
        /// A description of the violation.
        message: String,
    },
}

/// A log entry as shown in a trace.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct EntryWords {
    /// The term of the leader that created the entry.
    pub term: Term,
    /// A description of the entry's contents. Empty if the trace already showed them when the entry
    /// was appended in memory.
    #[serde(skip_serializing_if = "String::is_empty", serialize_with = "without_quotes")]
    pub words: String,
    /// The client's request that the entry holds. It is only given together with `words`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub request: Option<RequestId>,
}

fn name_of_step<S: Serializer>(step: &Arc<Step>, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(step.name())
}

/// JSON shows commands without their quotes, as it has since the first version.
fn without_quotes<S: Serializer>(words: &str, serializer: S) -> Result<S::Ok, S::Error> {
    let unquoted = words.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
    serializer.serialize_str(unquoted.unwrap_or(words))
}

/// A message between servers, or between a client and a server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Message {
    /// The sender.
    pub from: Endpoint,
    /// The receiver.
    pub to: Endpoint,
    /// The message type. This is the name used in the Raft paper, `Request` or `Reply` for client
    /// messages, or `?` if the sender's implementation does not provide one.
    pub message: &'static str,
    /// The term that the message carries.
    pub term: Option<Term>,
    /// The vote or the acknowledgement that the message carries.
    #[serde(skip)]
    pub promise: Promise,
    /// A description of the message's contents.
    #[serde(skip)]
    pub words: String,
}

impl Message {
    /// Returns the kind that corresponds to the message's type name.
    pub fn known_kind(&self) -> MessageKind {
        MessageKind::of(self.message)
    }
}

/// The reason why a message was lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Loss {
    /// The network randomly dropped the message.
    Lost,
    /// The link was cut when the message was sent.
    Cut,
    /// The link was cut when the message was due.
    CutUnderWay,
    /// The link's queue was full.
    QueueFull,
    /// The receiver was down.
    ReceiverDown,
    /// An action dropped the message.
    Dropped,
}

/// Members in the form that JSON has had since the first version:
/// `n2 n3 n4 with n1 n2 n3, learning n5`.
fn members_in_json<S: Serializer>(members: &Arc<Members>, serializer: S) -> Result<S::Ok, S::Error> {
    let Members { incoming, outgoing, learners, learners_next, leaves_by_itself } = &**members;
    let rest = [(" with ", outgoing), (", learning ", learners), (", to learn ", learners_next)];
    let rest = rest.into_iter().filter(|(_, servers)| !servers.is_empty());
    let rest = rest.map(|(what, servers)| format!("{what}{}", listed(servers))).collect::<String>();
    let end = if members.is_joint() && !leaves_by_itself { ", until told" } else { "" };
    serializer.collect_str(&format_args!("{}{rest}{end}", listed(incoming)))
}

impl Serialize for Event {
    /// A JSON object: the fields of what happened, and `text`, the same in words.
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        #[derive(Serialize)]
        struct Fields<'a> {
            event: u64,
            time_ns: u64,
            #[serde(skip_serializing_if = "Option::is_none")]
            cause: Option<u64>,
            #[serde(flatten)]
            what: &'a What,
            text: String,
        }
        let Self { event, time, cause, what } = self;
        Fields { event: *event, time_ns: time.0, cause: *cause, what, text: what.to_string() }
            .serialize(serializer)
    }
}

impl Event {
    /// Returns what the HTML trace shows in addition to these events.
    pub fn annotations(trace: &[Self]) -> Option<&[Annotation]> {
        Self::backdrop(trace).map(|backdrop| &*backdrop.annotations)
    }

    /// Returns the cluster information that reports need, or `None` if the trace was not produced
    /// by a run.
    pub fn backdrop(trace: &[Self]) -> Option<&Backdrop> {
        match &trace.first()?.what {
            What::Opened { backdrop } => Some(backdrop),
            _ => None,
        }
    }

    /// Formats the event as a line in a text trace. The line starts with the event number, which
    /// can be used to stop in a [debugger](crate::limits::debugger).
    pub fn numbered(&self) -> String {
        match self.what {
            What::Remark { .. } | What::Step { .. } => printable(&self.to_string()).into_owned(),
            // The message of a violation has several lines.
            What::Violation { .. } => format!("{:>6} {self}", self.event),
            _ => format!("{:>6} {}", self.event, printable(&self.to_string())),
        }
    }
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.what {
            What::Remark { words } => write!(f, "## {words}"),
            What::Step { words, .. } => write!(f, "# {words}"),
            what => write!(f, "{:>13}  {what}", self.time.to_string()),
        }
    }
}

impl fmt::Display for What {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Remark { words } | Self::Step { words, .. } => f.write_str(words),
            Self::Opened { .. } => f.write_str("the run begins"),
            Self::Message(Message { from, to, words, .. }) => write!(f, "{from} → {to}  {words}"),
            Self::Lost { message: Message { from, to, words, .. }, reason } => {
                write!(f, "{from} ↛ {to}  {words} ({})", reason.words(*to))
            }
            Self::State { server, before, now, clock } => {
                match before {
                    None => write!(f, "{server} {} {}, log to {}", now.term, now.role.name(), now.last),
                    Some(before) => write!(f, "{server} {} {}", now.term, changes(before, now).join(", ")),
                }?;
                clock.map_or(Ok(()), |clock| write!(f, "{OWN_CLOCK}{clock})"))
            }
            Self::Members { server, members } => {
                write!(f, "{server} members according to its log: {members}")
            }
            Self::Reached { server, branch } => write!(f, "{server} {}", branch.replace('_', " ")),
            Self::Logged { server, line } => write!(f, "{server} {line}"),
            Self::Durable { server, term, vote, base, last } => {
                write!(f, "{server} durable: {term}")?;
                vote.map_or(Ok(()), |vote| write!(f, ", vote {vote}"))?;
                let from = if *base == EntryId::ORIGIN { String::new() } else { format!(" from {base}") };
                write!(f, ", log{from} to {last}")
            }
            Self::Entries { server, kept, entries, is_own: true, .. } => {
                write!(f, "{server} appends")?;
                write_new(f, *kept, entries)
            }
            Self::Entries { server, durable, base, kept, entries, is_own: false } => {
                let log = if *durable { "durable log" } else { "log" };
                let comma = if entries.is_empty() { "" } else { "," };
                write!(f, "{server} {log} from {base}, as before up to {}{comma}", kept.0)?;
                write_new(f, *kept, entries)
            }
            Self::File { server, words, .. } | Self::Reported { server, words, .. } => {
                write!(f, "{server} {words}")
            }
            Self::Done { action, effect } => actions::write_done(f, action, effect),
            Self::Refused { server, from: Some(from), reason } => {
                write!(f, "{server} rejects a message from {from}: {reason}")
            }
            Self::Refused { server, from: None, reason } => write!(f, "{server} refuses: {reason}"),
            Self::Preempted { server, before, .. } => write!(f, "{server} is preempted before {before}"),
            Self::Halted { server, reason } => write!(f, "{server} halts: {reason}"),
            Self::GaveUp { client, refused: true } => {
                write!(f, "{client} gives up: every attempt was refused")
            }
            Self::GaveUp { client, refused: false } => {
                write!(f, "{client} gives up waiting: the outcome is unknown")
            }
            Self::Warning { rule, message } => write!(f, "warning, rule {rule}: {message}"),
            Self::Violation { check, message } => write!(f, "{check}: {message}"),
        }
    }
}

impl What {
    /// Returns `true` if this is a log line below the warning level. Short explanations omit such
    /// lines.
    pub fn is_chatter(&self) -> bool {
        matches!(self, Self::Logged { line, .. } if logging::Level::Warn < line.level)
    }

    /// Returns `true` if this is a failed file operation.
    pub fn is_disk_failure(&self) -> bool {
        matches!(
            self,
            Self::File { operation: FAILED_READ | FAILED_WRITE | FAILED_SYNC | FAILED_WRITE_BACK, .. }
        )
    }

    /// Returns the message that arrived or was lost.
    pub fn message(&self) -> Option<&Message> {
        match self {
            Self::Message(message) | Self::Lost { message, .. } => Some(message),
            _ => None,
        }
    }

    /// Returns `true` if this event has its own line in a text trace. Entries received in a message
    /// do not.
    pub fn has_line(&self) -> bool {
        !matches!(self, Self::Entries { is_own: false, .. }) && self.is_in_json()
    }

    /// Returns `true` if this event is included in JSON traces.
    pub fn is_in_json(&self) -> bool {
        !matches!(self, Self::Opened { .. })
    }

    /// Creates the heading of a step. `words` is the step as originally written.
    pub fn heading_of(step: &Step, words: String) -> Self {
        Self::Step { step: Arc::new(step.clone()), words }
    }

    /// Returns the step, if this event is the heading of one.
    pub fn step(&self) -> Option<&Step> {
        if let Self::Step { step, .. } = self { Some(step) } else { None }
    }

    /// Returns the servers, terms and indexes involved in this event.
    pub fn about(&self) -> About {
        match self {
            Self::Message(message) | Self::Lost { message, .. } => {
                let ends = [message.from, message.to].into_iter().filter_map(Endpoint::server);
                About::default().servers(ends).terms(message.term)
            }
            Self::State { server, now, .. } => {
                About::default().servers([*server]).terms([now.term]).indexes([now.commit, now.last.index])
            }
            Self::Durable { server, term, last, .. } => {
                About::default().servers([*server]).terms([*term]).indexes([last.index])
            }
            Self::Members { server, .. }
            | Self::Entries { server, .. }
            | Self::File { server, .. }
            | Self::Reached { server, .. }
            | Self::Logged { server, .. }
            | Self::Refused { server, .. }
            | Self::Preempted { server, .. }
            | Self::Reported { server, .. }
            | Self::Halted { server, .. } => About::default().servers([*server]),
            Self::Done { action, .. } => About::default().servers(action.servers()),
            Self::Opened { .. }
            | Self::Remark { .. }
            | Self::Step { .. }
            | Self::GaveUp { .. }
            | Self::Warning { .. }
            | Self::Violation { .. } => About::default(),
        }
    }
}

impl Loss {
    fn words(self, receiver: Endpoint) -> String {
        match self {
            Self::Lost => "lost".to_owned(),
            Self::Cut => "the link is cut".to_owned(),
            Self::CutUnderWay => "the link was cut in transit".to_owned(),
            Self::QueueFull => "the queue is full".to_owned(),
            Self::ReceiverDown => format!("{receiver} is down"),
            Self::Dropped => "dropped".to_owned(),
        }
    }
}

/// The parts of a change of state that a trace shows.
pub(crate) fn changes(before: &Observation, now: &Observation) -> Vec<String> {
    let mut parts = Vec::new();
    if before.role != now.role || (now.role == Role::Candidate && before.term != now.term) {
        parts.push(format!("{} → {}", before.role.name(), now.role.name()));
    } else if before.term != now.term {
        parts.push(now.role.name().to_owned());
    }
    if (before.term, before.vote) != (now.term, now.vote)
        && let Some(vote) = now.vote
    {
        parts.push(format!("votes {vote}"));
    }
    if before.term == now.term
        && now.vote.is_none()
        && let Some(vote) = before.vote
    {
        parts.push(format!("forgets its vote for {vote}"));
    }
    if before.leader != now.leader
        && now.role == Role::Follower
        && let Some(leader) = now.leader
    {
        parts.push(format!("follows {leader}"));
    }
    if before.commit != now.commit {
        parts.push(format!("commits {}", now.commit));
    }
    // Committed entries are usually applied at once.
    if before.commit != now.commit && now.applied < now.commit {
        parts.push(format!("has applied {}", now.applied));
    } else if before.applied != now.applied && before.commit == now.commit {
        parts.push(format!("applies {}", now.applied));
    }
    parts
}

/// Writes the entries after an index.
fn write_new(f: &mut fmt::Formatter<'_>, kept: LogIndex, entries: &[EntryWords]) -> fmt::Result {
    for (index, EntryWords { term, words, .. }) in (kept.0 + 1..).zip(entries) {
        let comma = if index == kept.0 + 1 { "" } else { "," };
        write!(f, "{comma} {}", EntryId { term: *term, index: LogIndex(index) })?;
        if !words.is_empty() {
            write!(f, " {words}")?;
        }
    }
    Ok(())
}

/// A hash of everything that has happened in a run so far.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Fingerprint(pub u128);

impl Fingerprint {
    /// Adds something that has happened, as numbers.
    pub(crate) fn absorb<const WORDS: usize>(&mut self, words: [u64; WORDS]) {
        let mut bytes = [[0; 8]; 10];
        let bytes = &mut bytes[..2 + WORDS];
        let (before, after) = bytes.split_at_mut(2);
        before.as_flattened_mut().copy_from_slice(&self.0.to_le_bytes());
        for (place, word) in after.iter_mut().zip(words) {
            *place = word.to_le_bytes();
        }
        self.0 = xxh3_128(bytes.as_flattened());
    }
}

impl fmt::Display for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}
