//! Describes the actions in a scenario in terms that apply to any Raft library.

use std::collections::BTreeMap;

use wavetank_process::{
    MessageKind, Observation,
    raft_core::{ConfChange, EntryId, LogIndex, MemberChange, NodeId, Term},
};
use wavetank_sim::{
    checking::members::Members,
    cluster::{action::Action, event::Loss},
};

/// Something that is done to a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Act {
    /// An order, a fault or a restart. An election that a timer starts is an order, too.
    Do(Action),
    /// A server gets a client's command, and appends it or forwards it to the leader.
    Propose(NodeId, String),
    /// A server gets a client's read, and has it confirmed.
    Read(NodeId),
    /// A server gets a client's request, and its Raft does nothing about it.
    Ignore(NodeId, String),
    /// The message with this number arrives.
    Deliver(usize),
    /// The message with this number is lost.
    Lose(usize, Loss),
    /// Messages arrive until none is under way.
    Settle,
    /// The heartbeat timer of a leader fires.
    Beat(NodeId),
    /// For an election timeout, a server has not heard from its leader.
    Miss(NodeId),
    /// Links are cut, each from one server to another.
    Cut(Vec<(NodeId, NodeId)>),
    /// A leader that does not hear from a quorum steps down.
    StepDown(NodeId),
    /// A server discards its entries up to this index.
    Compact(NodeId, LogIndex),
    /// A clock jumps or changes its speed. A test has no clocks, and fires each timer by an act of its own.
    Skew,
    /// All faults are healed, and time passes.
    Recover,
    /// What only sentences can say.
    Other,
}

/// An act, and what is known about it.
#[derive(Clone, Debug)]
pub(super) struct Done {
    pub(super) act: Act,
    /// The number of its event.
    pub(super) event: u64,
    /// The step of the scenario that it comes from. Steps count from 1, and 0 is the beginning.
    pub(super) step: usize,
    /// The act, or the content of its message, as a trace shows it. It is only ever shown.
    pub(super) words: String,
    /// The servers that lead from then on, and their terms.
    pub(super) leaders: Vec<(NodeId, Term)>,
    /// What the servers show after the act.
    pub(super) shown: BTreeMap<NodeId, Observation>,
}

/// A message between servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SentMessage {
    pub(super) from: NodeId,
    pub(super) to: NodeId,
    pub(super) kind: MessageKind,
    /// The event in which it was sent.
    pub(super) sent: u64,
    /// The event in which it arrived or was lost, if it has.
    pub(super) ended: Option<u64>,
}

impl SentMessage {
    /// Whether it is under way when this event is over.
    pub(super) fn waits_after(&self, event: u64) -> bool {
        self.sent <= event && self.ended.is_none_or(|ended| event < ended)
    }

    /// Whether it belongs to the sending of a snapshot.
    pub(super) fn is_snapshot(&self) -> bool {
        self.kind == MessageKind::InstallSnapshot
    }
}

/// A server at the end of a step. If it is down, this is what it was last.
#[derive(Clone, Debug)]
pub(super) struct State {
    pub(super) shown: Observation,
    pub(super) is_up: bool,
    /// The members that it has applied.
    pub(super) members: Members,
    /// `None` if its disk cannot be read.
    pub(super) log: Option<Log>,
}

/// The servers that are members, as far as any has applied. A library may or may not go on sending to one that
/// it removes, so a test expects nothing of the log of such a server.
pub(super) fn of_members(
    states: &BTreeMap<NodeId, State>,
) -> impl Iterator<Item = (&NodeId, &State)> + Clone {
    let latest = states.values().max_by_key(|state| state.shown.commit);
    states.iter().filter(move |(server, _)| latest.is_some_and(|latest| latest.members.contains(**server)))
}

/// The log of a server.
#[derive(Clone, Debug)]
pub(super) struct Log {
    /// The entry before the first one.
    pub(super) base: EntryId,
    /// The last entry of each term. Every step has a copy of each log, so all entries would take quadratic space.
    pub(super) ends_of_terms: Vec<EntryId>,
    /// The membership changes among the entries.
    pub(super) changes: BTreeMap<LogIndex, ConfChange>,
}

impl Log {
    pub(super) fn entries(&self) -> impl Iterator<Item = EntryId> {
        let previous_ends = [&self.base].into_iter().chain(&self.ends_of_terms);
        previous_ends.zip(&self.ends_of_terms).flat_map(|(previous, end)| {
            (previous.index.0 + 1..=end.index.0)
                .map(|index| EntryId { term: end.term, index: LogIndex(index) })
        })
    }
}

/// The kind that an implementation [describes](wavetank_process::Description::kind) with this name.
/// The libraries have no chunks, so a chunk counts as its snapshot. Kinds that only the tested
/// implementation has are all alike.
pub(super) fn kind_of(name: &str) -> MessageKind {
    match MessageKind::of(name) {
        MessageKind::SnapshotChunk => MessageKind::InstallSnapshot,
        MessageKind::SnapshotChunkReply => MessageKind::SnapshotChunkReply,
        kind if Names::of(kind).is_some() => kind,
        _ => MessageKind::Other,
    }
}

/// The names of a kind in `raft.proto` of etcd's raft, and in `eraftpb.proto` of TiKV's.
#[derive(Clone, Copy, Debug)]
pub(super) struct Names {
    pub(super) in_etcd: &'static str,
    pub(super) in_raft_rs: &'static str,
}

impl Names {
    /// `None` for a kind that the libraries do not have.
    pub(super) fn of(kind: MessageKind) -> Option<Self> {
        let (in_etcd, in_raft_rs) = match kind {
            MessageKind::RequestPreVote => ("MsgPreVote", "MsgRequestPreVote"),
            MessageKind::RequestPreVoteReply => ("MsgPreVoteResp", "MsgRequestPreVoteResponse"),
            MessageKind::RequestVote => ("MsgVote", "MsgRequestVote"),
            MessageKind::RequestVoteReply => ("MsgVoteResp", "MsgRequestVoteResponse"),
            MessageKind::AppendEntries => ("MsgApp", "MsgAppend"),
            MessageKind::AppendEntriesReply => ("MsgAppResp", "MsgAppendResponse"),
            MessageKind::Heartbeat => ("MsgHeartbeat", "MsgHeartbeat"),
            MessageKind::HeartbeatReply => ("MsgHeartbeatResp", "MsgHeartbeatResponse"),
            MessageKind::TimeoutNow => ("MsgTimeoutNow", "MsgTimeoutNow"),
            MessageKind::InstallSnapshot => ("MsgSnap", "MsgSnapshot"),
            MessageKind::Propose => ("MsgProp", "MsgPropose"),
            MessageKind::ReadIndex => ("MsgReadIndex", "MsgReadIndex"),
            MessageKind::ReadIndexReply => ("MsgReadIndexResp", "MsgReadIndexResp"),
            MessageKind::TransferLeader => ("MsgTransferLeader", "MsgTransferLeader"),
            _ => return None,
        };
        Some(Self { in_etcd, in_raft_rs })
    }
}

/// A membership change as the tests of both libraries write it: `v1 l2 r3 u4`.
pub(super) fn short_change(change: &ConfChange) -> String {
    let changes = change.changes.iter().map(|change| match change {
        MemberChange::AddVoter(server) => format!("v{}", server.number()),
        MemberChange::AddLearner(server) => format!("l{}", server.number()),
        MemberChange::Remove(server) => format!("r{}", server.number()),
        MemberChange::Update(server) => format!("u{}", server.number()),
    });
    changes.collect::<Vec<_>>().join(" ")
}
