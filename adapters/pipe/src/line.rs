//! What the simulator asks a program, and what the program answers: one line each.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
    num::NonZeroU64,
    rc::Rc,
    slice,
};

use bytes::Bytes;
use raft_core::{ConfChange, Entry, LogIndex, NodeId, Payload, Term};
use serde::{Deserialize, Serialize};
use serde_json::{Value, value::RawValue};
use wavetank_process::{
    Description, LastingFault, Promise, RaftOptions, Role, Semantics,
    message::{self, Recent},
};

use crate::members::{Change, Snapshot};

/// Something that happens to a server.
#[derive(Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Question<'a> {
    /// The server's process has started.
    Start(Start<'a>),
    /// This many ticks have passed.
    Ticks(u64),
    /// A message has arrived.
    #[serde(skip_serializing)]
    Receive { from: NodeId, message: &'a [u8] },
    /// A client asks for this command.
    Propose(&'a str),
    /// The log, as it is now, is durable up to this index.
    Durable(u64),
    /// The program's own state machine has to apply the entries up to this index, which are committed and
    /// durable.
    Apply(u64),
    /// An operator asks for an election.
    Campaign(bool),
    /// An operator asks the leader to hand its leadership to this server.
    Transfer(NodeId),
    /// An operator asks for a membership change.
    Change(Change),
    /// A client wants to read. The number stands for its request.
    Read(u64),
    /// An operator knows that the leader is dead, and asks the server to forget it.
    ForgetLeader(bool),
    /// This server could not be reached.
    Unreachable(NodeId),
    /// There is a new snapshot, which may be sent to followers.
    Snapshot(Snapshot),
    /// The snapshot covers the entries up to this index, so the program may remove them.
    Compact(u64),
    /// A snapshot has arrived at this server.
    Sent(NodeId),
    /// A snapshot will not arrive at this server.
    Lost(NodeId),
    /// The server has stopped. This has no answer.
    Stop(bool),
}

/// What a server knows when it starts.
#[derive(Debug, Serialize)]
pub(crate) struct Start<'a> {
    pub(crate) id: NodeId,
    pub(crate) voters: &'a [NodeId],
    pub(crate) learners: &'a [NodeId],
    pub(crate) seed: u64,
    pub(crate) election_ticks: u64,
    pub(crate) heartbeat_ticks: u64,
    pub(crate) term: u64,
    pub(crate) vote: Option<NodeId>,
    pub(crate) commit: u64,
    /// The snapshot after which the log begins.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) snapshot: Option<Snapshot>,
    pub(crate) log: Vec<Logged>,
    /// What the program has [stored](Answer::store).
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) store: BTreeMap<&'a str, &'a RawValue>,
    /// Only for a program that has asked for [them](Extra::Limits).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) limits: Option<Limits>,
    /// How often the server has started before, for a program that has [asked](Extra::Incarnation).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) incarnation: Option<u64>,
}

/// The settings that differ from run to run, beside the timeouts.
#[derive(Debug, Serialize)]
pub(crate) struct Limits {
    message_entries: u64,
    message_bytes: u64,
    inflight_messages: usize,
    pre_vote: bool,
    check_quorum: bool,
}

/// About as many bytes as a command of the key-value store has.
const ENTRY_BYTES: u64 = 32;

impl From<&RaftOptions> for Limits {
    fn from(options: &RaftOptions) -> Self {
        Self {
            message_entries: (options.max_message_bytes / ENTRY_BYTES).max(1),
            message_bytes: options.max_message_bytes,
            inflight_messages: options.max_inflight_messages,
            pre_vote: options.pre_vote,
            check_quorum: options.check_quorum,
        }
    }
}

impl<'a> Start<'a> {
    /// The first start of a server that is the only member of its cluster.
    pub(crate) fn alone(id: &'a NodeId) -> Self {
        Self {
            id: *id,
            voters: slice::from_ref(id),
            learners: &[],
            seed: 0,
            election_ticks: 10,
            heartbeat_ticks: 1,
            term: 0,
            vote: None,
            commit: 0,
            snapshot: None,
            log: Vec::new(),
            store: BTreeMap::new(),
            limits: None,
            incarnation: None,
        }
    }
}

/// An entry of the log.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Logged {
    term: u64,
    /// `None` for a membership change, and for the no-op that begins a term.
    command: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    change: Option<Change>,
}

/// The server's state after what has happened, and what it wants done.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Answer<'a> {
    pub(crate) role: Role,
    pub(crate) term: u64,
    pub(crate) vote: Option<NodeId>,
    pub(crate) leader: Option<NodeId>,
    pub(crate) commit: u64,
    pub(crate) log: Option<NewEntries>,
    #[serde(default, borrow)]
    pub(crate) send: Vec<Send<'a>>,
    /// The snapshot that came with a message, and that replaces the log.
    pub(crate) install: Option<Snapshot>,
    /// Answers to reads.
    #[serde(default)]
    pub(crate) reads: Vec<Read>,
    pub(crate) refuse: Option<String>,
    /// Commands that were proposed earlier, and will not be appended.
    #[serde(default)]
    pub(crate) refused: Vec<String>,
    /// Values of the program's own that are written with the rest of this answer. `None` removes one.
    #[serde(default, borrow)]
    pub(crate) store: BTreeMap<String, Option<&'a RawValue>>,
    /// The [coverage points](Self::moments) that the server has come to.
    #[serde(default)]
    pub(crate) reached: Vec<String>,
    pub(crate) ticks: Option<u64>,
    /// What the program's own state machine contains.
    #[serde(borrow)]
    pub(crate) applied: Option<Applied<'a>>,
    /// In the answer to a start: whether the program supports changes of members and snapshots.
    #[serde(default)]
    pub(crate) members_change: bool,
    /// In the answer to a start: what else the program understands.
    #[serde(default)]
    pub(crate) supports: BTreeSet<Extra>,
    /// In the answer to a start: where the program's design differs from etcd's.
    pub(crate) semantics: Option<Semantics>,
    /// In the answer to a start: which faults of a minority the program endures.
    #[serde(default)]
    pub(crate) endures: BTreeSet<LastingFault>,
    /// In the answer to a start: the rules whose warnings fail a run.
    #[serde(default)]
    pub(crate) enforces: BTreeSet<String>,
    /// In the answer to a start: the names of the program's coverage points.
    #[serde(default)]
    pub(crate) moments: Vec<String>,
    /// In the answer to a start: the fields of a [`Setup`](wavetank_process::Setup).
    pub(crate) election_ticks: Option<u64>,
    #[serde(default)]
    pub(crate) cluster_sizes: BTreeSet<u64>,
    #[serde(default)]
    pub(crate) founding_entry: bool,
    #[serde(default)]
    pub(crate) lacks_learners: bool,
    /// In the answer to a start: whether the program takes snapshots by itself, and gets none.
    #[serde(default)]
    pub(crate) own_snapshots: bool,
    /// In the answer to a start: after how many starts another process of the program takes over.
    pub(crate) servers_per_process: Option<NonZeroU64>,
}

/// A kind of question that a program is asked only if it says that it understands this kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Extra {
    /// [`Question::Apply`]: the program has a state machine of its own, which survives a crash.
    Apply,
    /// [`Question::Read`]. Without it, reads go through the log.
    Read,
    /// Changes that update a member.
    Update,
    /// [`Question::ForgetLeader`].
    ForgetLeader,
    /// [`Question::Unreachable`].
    Unreachable,
    /// Snapshots, for a program whose members never change.
    Snapshots,
    /// [`Start::limits`].
    Limits,
    /// [`Start::incarnation`].
    Incarnation,
}

/// The state of a program's own state machine.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Applied<'a> {
    /// The last entry that the state contains.
    pub(crate) index: u64,
    /// Anything that is the same for the same state.
    #[serde(borrow)]
    pub(crate) state: &'a RawValue,
}

/// The answer to a read.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Read {
    /// The number of the read.
    pub(crate) read: u64,
    /// The index that has to be applied before the read is served. `None` if it never will be.
    pub(crate) index: Option<u64>,
}

/// Entries that replace everything after an index.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewEntries {
    pub(crate) after: u64,
    pub(crate) entries: Vec<Logged>,
}

/// A message to another server.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Send<'a> {
    pub(crate) to: NodeId,
    /// Whether the message leaves before the present writes are durable.
    #[serde(default)]
    pub(crate) early: bool,
    #[serde(borrow)]
    pub(crate) message: &'a RawValue,
}

/// A message, and what the simulator has read in it.
#[derive(Debug)]
pub(crate) struct Message {
    pub(crate) bytes: Bytes,
    pub(crate) description: Description,
    /// The last entry that is covered by the snapshot which must be sent with the message.
    pub(crate) snapshot: Option<u64>,
}

/// The fields of a message that the simulator reads. All others are the program's own.
#[derive(Debug, Deserialize)]
struct Head<'a> {
    #[serde(rename = "type", borrow)]
    kind: Cow<'a, str>,
    term: u64,
    /// The candidate that gets the sender's vote in that term.
    votes_for: Option<NodeId>,
    /// The last index up to which the sender holds the receiver's log.
    holds: Option<u64>,
    /// See [`Message::snapshot`].
    snapshot: Option<u64>,
}

impl<'a> Answer<'a> {
    pub(crate) fn read(line: &'a str) -> Result<Self, String> {
        serde_json::from_str(line).map_err(|error| error.to_string())
    }
}

thread_local! {
    static MESSAGES: Recent<Message> = Recent::default();
}

impl Message {
    /// Reads a message, unless it is one of the latest.
    ///
    /// # Errors
    /// When the simulator cannot read the message. The error says why.
    pub(crate) fn read(bytes: &[u8]) -> Result<Rc<Self>, String> {
        let read = |bytes: &[u8]| {
            let head = Head::read(bytes)?;
            let (description, snapshot) = (head.describe(), head.snapshot);
            Ok(Self { bytes: Bytes::copy_from_slice(bytes), description, snapshot })
        };
        MESSAGES.with(|messages| messages.read(bytes, read))
    }
}

impl<'a> Head<'a> {
    fn read(message: &'a [u8]) -> Result<Self, String> {
        let read = serde_json::from_slice(message);
        read.map_err(|error| {
            let reason = Self::wrong_number(message).unwrap_or_else(|| error.to_string());
            format!("it sends a message whose fields wavetank cannot read: {reason}")
        })
    }

    /// Names the first of these fields that is no number, since the error of the parser does not.
    fn wrong_number(message: &[u8]) -> Option<String> {
        let fields = serde_json::from_slice::<Value>(message).ok()?;
        ["term", "votes_for", "holds", "snapshot"].iter().find_map(|name| {
            let value = fields.get(name).filter(|value| !value.is_null() && !value.is_u64())?;
            Some(format!("`{name}` is {value}, and not a number from 0 on"))
        })
    }

    /// What the message says.
    fn describe(&self) -> Description {
        let promise = match (self.votes_for, self.holds) {
            (Some(candidate), _) => Promise::Vote { candidate },
            (None, Some(index)) => Promise::Holds { index: LogIndex(index) },
            (None, None) => Promise::None,
        };
        Description { kind: message::kind(&self.kind), term: Term(self.term), promise }
    }
}

impl Question<'_> {
    /// Appends the line that asks a server this: one object with the server and the question.
    pub(crate) fn write(&self, server: u64, line: &mut Vec<u8>) -> serde_json::Result<()> {
        line.extend_from_slice(b"{\"server\":");
        serde_json::to_writer(&mut *line, &server)?;
        if let Self::Receive { from, message } = self {
            line.extend_from_slice(b",\"receive\":{\"from\":");
            serde_json::to_writer(&mut *line, &from.number())?;
            // The message is JSON already.
            line.extend_from_slice(b",\"message\":");
            line.extend_from_slice(message);
            line.extend_from_slice(b"}}");
        } else {
            let question = line.len();
            serde_json::to_writer(&mut *line, self)?;
            // The question begins an object of its own, and is to continue this one.
            line[question] = b',';
        }
        line.push(b'\n');
        Ok(())
    }
}

impl From<&Entry> for Logged {
    fn from(Entry { term, payload }: &Entry) -> Self {
        let change = match payload {
            Payload::ConfChange(change) => Some((&**change).into()),
            Payload::Noop | Payload::Command(_) => None,
        };
        Self { term: term.0, command: payload.command().map(|command| to_text(command)), change }
    }
}

impl Logged {
    /// Converts this to an entry of the log.
    pub(crate) fn entry(self) -> Result<Entry, String> {
        if self.term == 0 {
            return Err("an entry has term 0, but the first term is 1".to_owned());
        }
        let command = |text: String| {
            let bytes = from_text(&text);
            bytes.ok_or_else(|| format!("it puts {text:?} into the log, which nobody has proposed"))
        };
        let payload = match (self.command, self.change) {
            (Some(_), Some(_)) => return Err("an entry has a command and a membership change".to_owned()),
            (None, Some(change)) => Payload::ConfChange(Box::new(ConfChange::try_from(change)?)),
            (text, None) => text.map(command).transpose()?.map(Bytes::from).into(),
        };
        Ok(Entry { term: Term(self.term), payload })
    }
}

/// Encodes a command as text: two hexadecimal digits for each byte.
pub(crate) fn to_text(command: &[u8]) -> String {
    let digits =
        |byte: &u8| [byte >> 4, byte & 15].map(|digit| char::from(b"0123456789abcdef"[usize::from(digit)]));
    command.iter().flat_map(digits).collect()
}

pub(crate) fn from_text(text: &str) -> Option<Vec<u8>> {
    let digit = |byte: u8| char::from(byte).to_digit(16);
    let byte = |pair: &[u8]| Some((digit(pair[0])? << 4 | digit(pair[1])?) as u8);
    text.len().is_multiple_of(2).then(|| text.as_bytes().chunks_exact(2).map(byte).collect())?
}

/// Shortens a text to this many characters.
pub(crate) fn shortened(text: &str, length: usize) -> String {
    match text.char_indices().nth(length) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}
