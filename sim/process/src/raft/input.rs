//! What a Raft gets from wavetank, and where it puts its outputs.

use std::fmt::Display;

use super::{
    members::{Change, Members},
    settings::Settings,
    state::{Content, Entry, Snapshot},
};

/// What a server gets at its first start, and after each crash.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Start {
    /// The server's id. Ids start at 1.
    pub id: u64,
    /// The members before the first entry of `log`: those of the snapshot, or else the founders. If they do
    /// not include this server, it waits to be added.
    pub members: Members,
    /// The stored term, or 0.
    pub term: u64,
    /// The stored vote.
    pub vote: Option<u64>,
    /// The latest durable snapshot. One from [`Input::Compact`] becomes durable a moment after it is accepted,
    /// so a crash may bring back the one before, with a longer log.
    pub snapshot: Option<Snapshot<'static>>,
    /// The stored entries after the snapshot, or from index 1.
    pub log: Vec<Entry<'static>>,
    /// The commit index at the last write. A Raft that does not store its commit index ignores it.
    pub commit: u64,
    /// The shortest election timeout, in ticks. The longest must be below twice that.
    pub election_ticks: u64,
    /// The interval between heartbeats, in ticks.
    pub heartbeat_ticks: u64,
    /// The seed for the Raft's own random numbers.
    pub seed: u64,
    /// How many times this server has started before.
    pub incarnation: u64,
    /// Whether to hold pre-votes, for a Raft that has this option.
    pub pre_vote: bool,
    /// Whether a leader without a quorum steps down, for a Raft that has this option.
    pub check_quorum: bool,
    /// A limit on the commands in one message, for a Raft that has this option. One entry may exceed it.
    pub max_message_bytes: u64,
    /// The Raft's own settings.
    pub settings: Settings,
}

impl Start {
    /// Returns the members after the entries up to `index`.
    pub fn members_at(&self, index: u64) -> Members {
        let first = self.snapshot.as_ref().map_or(1, |snapshot| snapshot.index + 1);
        let entries = (first..=index).zip(&self.log);
        entries.fold(self.members.clone(), |members, (_, entry)| match &entry.content {
            Content::Members(next) => next.clone(),
            Content::Change(change) => members.after(*change),
            Content::Noop | Content::Command(_) => members,
        })
    }
}

/// An input of [`Raft::handle`](super::Raft::handle).
///
/// A Raft needs `Message`, `Propose`, and either `Tick` or both timeouts. It refuses the inputs for
/// features that it lacks.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Input<M> {
    /// One tick has passed. If a Raft refuses this, wavetank runs its two timers instead.
    Tick,
    /// Start an election. An operator may ask for this, even of a leader, and so may the election timer that wavetank runs.
    ElectionTimeout,
    /// A leader is to send its heartbeats. Only a Raft that refuses `Tick` gets this.
    HeartbeatTimeout,
    /// A message has arrived.
    Message {
        /// The sender.
        from: u64,
        /// The message.
        message: M,
    },
    /// Append this command. Refuse it only if it will never be appended.
    Propose(Vec<u8>),
    /// Find an index for the read with this id, and pass it to [`Context::serve_read`]. A client that
    /// repeats a read uses the same id. A read that is refused comes back as a `Propose`.
    Read(u64),
    /// Transfer the leadership to this server.
    Transfer(u64),
    /// Change one member. If this is refused, the same request comes as a `ChangeTo`.
    Change(Change),
    /// Change to these members, with or without a joint configuration. Several voters may differ, and
    /// another change may still be in progress.
    ChangeTo(Members),
    /// Replace the log up to the commit index by a snapshot. Refuse this if the Raft cannot compact
    /// its log at that index.
    Compact {
        /// The snapshot.
        snapshot: Snapshot<'static>,
        /// The members at its index.
        members: Members,
    },
    /// The writes before the call of [`Context::when_durable`] with this id are durable.
    Durable(u64),
}

/// A message that a Raft has given to its [`Context`].
#[derive(Clone, Debug)]
pub(super) struct Sent<M> {
    pub(super) to: u64,
    pub(super) message: M,
    pub(super) waits_for_writes: bool,
}

/// Collects the outputs of one input.
#[derive(Clone, Debug)]
pub struct Context<M> {
    pub(super) messages: Vec<Sent<M>>,
    /// The ids of the calls of `when_durable`.
    pub(super) notices: Vec<u64>,
    /// Why the present request is refused.
    pub(super) refusal: Option<String>,
    /// The id of each read that has ended, and its index if it is served.
    pub(super) reads: Vec<(u64, Option<u64>)>,
    /// It is drawn in advance, since a Raft has no access to the choices of its run.
    pub(super) next_election_timeout: u64,
    pub(super) has_used_timeout: bool,
    pub(super) has_reset_timer: bool,
}

impl<M> Context<M> {
    pub(super) fn new(election_ticks: u64) -> Self {
        Self {
            messages: Vec::new(),
            notices: Vec::new(),
            refusal: None,
            reads: Vec::new(),
            next_election_timeout: election_ticks,
            has_used_timeout: true,
            has_reset_timer: false,
        }
    }

    /// Sends a message, once all that the Raft has stored up to the end of this input is durable.
    pub fn send(&mut self, to: u64, message: M) {
        self.messages.push(Sent { to, message, waits_for_writes: true });
    }

    /// Sends a message without waiting for the disk. What its label promises must already be durable.
    /// This needs [`Raft::ASYNCHRONOUS_WRITES`](super::Raft::ASYNCHRONOUS_WRITES).
    pub fn send_now(&mut self, to: u64, message: M) {
        self.messages.push(Sent { to, message, waits_for_writes: false });
    }

    /// Asks for an [`Input::Durable`] with this id, once all that the Raft has stored up to the end of this input
    /// is durable. These inputs arrive in the order of the calls. They do not wait for an [`Input::Compact`].
    /// This needs [`Raft::ASYNCHRONOUS_WRITES`](super::Raft::ASYNCHRONOUS_WRITES).
    pub fn when_durable(&mut self, id: u64) {
        self.notices.push(id);
    }

    /// Notes why the Raft refuses the present request, for reports and traces. Returns `false`, so that
    /// `handle` can end with `return context.refuse(error)`.
    pub fn refuse(&mut self, reason: impl Display) -> bool {
        self.refusal = Some(reason.to_string());
        false
    }

    /// Answers a [read](Input::Read) as soon as the entries up to `index` are applied.
    pub fn serve_read(&mut self, id: u64, index: u64) {
        self.reads.push((id, Some(index)));
    }

    /// Refuses a [read](Input::Read) that was accepted earlier. Its client tries again.
    pub fn refuse_read(&mut self, id: u64) {
        self.reads.push((id, None));
    }

    /// Returns a random election timeout in ticks, for a Raft that counts ticks but draws no numbers.
    pub fn election_timeout(&mut self) -> u64 {
        self.has_used_timeout = true;
        self.next_election_timeout
    }

    /// Restarts the election timer that wavetank runs for a Raft that refuses [`Input::Tick`].
    pub fn reset_election_timer(&mut self) {
        self.has_reset_timer = true;
    }
}
