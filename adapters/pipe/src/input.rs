//! The inputs that the simulator sends to a program. Each event on a server is sent as one line.

use std::slice;

use raft_types::NodeId;
use serde::{Serialize, Serializer};
use serde_json::value::RawValue;
use wavetank_process::RaftOptions;

use crate::{
    entry::JsonEntry,
    members::{JsonChange, JsonSnapshot},
};

/// Something that happens to a server.
#[derive(Debug, Serialize)]
#[serde(rename_all = "snake_case")]
#[expect(clippy::large_enum_variant, reason = "an input is written at once, and never stored")]
pub(crate) enum ProgramInput<'a> {
    /// The server's process has started.
    Start(StartInput<'a>),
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
    /// The simulator's state machine has applied the entries up to this index.
    Applied(u64),
    /// An operator asks for an election.
    Campaign(bool),
    /// An operator asks the leader to hand its leadership to this server.
    Transfer(NodeId),
    /// An operator asks for a membership change.
    Change(JsonChange),
    /// A client wants to read. The number stands for its request.
    Read(u64),
    /// An operator knows that the leader is dead, and asks the server to forget it.
    ForgetLeader(bool),
    /// This server could not be reached.
    Unreachable(NodeId),
    /// There is a new snapshot, which may be sent to followers.
    Snapshot(JsonSnapshot),
    /// The snapshot covers the entries up to this index, so the program may remove them.
    Compact(u64),
    /// A snapshot has arrived at this server.
    Sent(NodeId),
    /// A snapshot will not arrive at this server.
    Lost(NodeId),
    /// An operator asks a program that takes its own snapshots for one.
    TakeSnapshot(bool),
    /// The next thread that comes to this place is to be held.
    Preempt(&'a str),
    /// All threads go on, and no more are held.
    Resume(bool),
    /// The cluster has stalled, and its report is to show where the threads wait.
    Threads(bool),
    /// The server has stopped. This has no answer.
    Stop(bool),
}

/// What a server knows when it starts.
#[derive(Debug, Serialize)]
pub(crate) struct StartInput<'a> {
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
    pub(crate) snapshot: Option<JsonSnapshot>,
    pub(crate) log: Vec<JsonEntry>,
    /// What the program has stored, by name.
    #[serde(skip_serializing_if = "Vec::is_empty", serialize_with = "as_object")]
    pub(crate) store: Vec<(&'a str, &'a RawValue)>,
    /// Only for a program that has asked for them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) limits: Option<JsonLimits>,
    /// How often the server has started before, for a program that has asked.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) incarnation: Option<u64>,
}

fn as_object<S: Serializer>(fields: &[(&str, &RawValue)], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_map(fields.iter().copied())
}

/// The settings that differ from run to run, beside the timeouts.
#[derive(Debug, Serialize)]
pub(crate) struct JsonLimits {
    message_entries: u64,
    message_bytes: u64,
    inflight_messages: usize,
    pre_vote: bool,
    check_quorum: bool,
    /// For a program that takes snapshots by itself: after how many entries, and how many it keeps behind one.
    #[serde(skip_serializing_if = "Option::is_none")]
    snapshot_entries: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    kept_entries: Option<u64>,
}

/// About as many bytes as a command of the key-value store has.
const ENTRY_BYTES: u64 = 32;

impl From<&RaftOptions> for JsonLimits {
    fn from(options: &RaftOptions) -> Self {
        let snapshot_entries = options.snapshots.snapshot_every_entries;
        let most_entries = options.tuning.max_message_entries.unwrap_or(u64::MAX);
        Self {
            snapshot_entries,
            kept_entries: snapshot_entries.map(|_| options.snapshots.keep_entries_behind_snapshot),
            message_entries: (options.max_message_bytes / ENTRY_BYTES).min(most_entries).max(1),
            message_bytes: options.max_message_bytes,
            inflight_messages: options.max_inflight_messages,
            pre_vote: options.pre_vote,
            check_quorum: options.check_quorum,
        }
    }
}

impl<'a> StartInput<'a> {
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
            store: Vec::new(),
            limits: None,
            incarnation: None,
        }
    }
}

impl ProgramInput<'_> {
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
