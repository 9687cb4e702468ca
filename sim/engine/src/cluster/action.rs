//! The operations that can be performed on a cluster, represented as data.
//!
//! The fault injector, scenarios and recordings only modify a cluster by passing an [`Action`] to
//! [`Cluster::apply`](crate::cluster::Cluster::apply). Events from the event queue are also
//! recorded as actions, so a list of actions describes an entire run.
//!
//! To add an action, add a variant. The compiler will then point out the code that must validate,
//! execute, record and trace it, and map it to a scenario step. For this reason, none of those
//! matches has a wildcard arm.
//!
//! A persistent fault must be cleared when all faults are healed. For network faults,
//! [`Action::MendAll`] and [`Action::SetNetwork`] do this. For server faults, see
//! `Turn::heal` in the fault injector.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use wavetank_process::{
    ClientId, Control, LastingFault, Refusal,
    raft_core::{LogIndex, NodeId, Term},
};

use crate::environment::{
    client::ClientOptions,
    disk::{CrashReport, DiskFault, DiskOptions, Fates, FileDamage},
    network::{Endpoint, MessageId, NetworkOptions},
    time::Span,
};

pub use crate::language::WrongStart;

/// An external operation on a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Action {
    /// Delivers a message immediately, even if it is not due yet.
    Deliver(MessageId),
    /// Delivers an old message between servers. This selects the latest in-flight message on the
    /// link that was sent in or before `event`. During [replay](crate::cluster::Entry), messages
    /// remain in flight after they have been delivered.
    DeliverOld {
        /// The sender.
        from: NodeId,
        /// The receiver.
        to: NodeId,
        /// The latest event in which the message may have been sent.
        event: u64,
    },
    /// Delivers a message between servers again, even if it was already delivered or lost. Requires
    /// that [messages are kept](crate::cluster::Keep::messages).
    Redeliver(MessageId),
    /// Completes a pending request to a server's disk.
    Answer {
        /// The server.
        server: NodeId,
        /// The request.
        request: DiskRequestId,
    },
    /// Fires the timer set by a server's process.
    Wake(NodeId),

    /// Starts or restarts a server, which then recovers its state from disk.
    Start(NodeId),
    /// Installs a different version of the implementation on a server that is down.
    ChangeVersion {
        /// The server.
        server: NodeId,
        /// The version number, starting at 1.
        version: u64,
    },
    /// Kills a server's process. Completed writes remain in the page cache.
    Crash(NodeId),
    /// Shuts down a server gracefully. The process finishes its file operations, closes its files
    /// and exits. Pending writes of a non-blocking log are dropped, as in a crash.
    Stop(NodeId),
    /// Cuts power to a server. Each unsynced sector is kept, lost or torn.
    LosePower {
        /// The server.
        server: NodeId,
        /// The outcome for the unsynced sectors, or `None` to choose randomly for each sector.
        fate: Option<Fates>,
    },
    /// Marks a member as permanently lost, so that it can never be restarted. The member must be
    /// down or halted, and the remaining members must form a quorum. A second member cannot be lost
    /// until the first has been removed.
    Abandon(NodeId),
    /// Marks a voter as having a persistent fault, so that [liveness requirements](Demand) only
    /// apply to the other servers. The servers without such a fault must form a quorum.
    KeepFault {
        /// The server.
        server: NodeId,
        /// The fault.
        fault: LastingFault,
    },
    /// Backs up a server's disk as a newly started process would see it. Only the latest backup of
    /// each disk is kept.
    BackUp(NodeId),
    /// Injects an operator error into a server that is down. The error takes effect when the server
    /// starts.
    Mistake {
        /// The server.
        server: NodeId,
        /// The operator error.
        mistake: WrongStart,
    },
    /// Replaces the disk of a removed server that is down with an empty one. This is an operator error,
    /// unless the implementation [allows it](wavetank_process::Setup::allows_empty_rejoin).
    Wipe(NodeId),
    /// Reverts an operator error by restoring the original disk and initial membership of a server
    /// that is down. This fails if the server has participated in the cluster since the error.
    Correct(NodeId),
    /// Pauses a server's process. While paused, it receives no input and its timers do not fire.
    Pause(NodeId),
    /// Suspends the next thread of a server's process that reaches `place`, until the process is
    /// resumed. Other threads keep running.
    Preempt {
        /// The server.
        server: NodeId,
        /// The name that the implementation gives to a lock or send operation in its code.
        place: String,
    },
    /// Resumes a paused process and any preempted threads. Inputs that arrived in the meantime are
    /// delivered immediately.
    Resume(NodeId),
    /// Sends an operator request to a server's process.
    Order {
        /// The server.
        server: NodeId,
        /// The request.
        control: Control,
    },
    /// Moves a server's clock forward and changes its rate.
    Skew {
        /// The server.
        server: NodeId,
        /// The amount by which the clock jumps forward.
        forward: Span,
        /// The new clock drift in parts per million. A negative value makes the clock run slow.
        ppm: i64,
    },
    /// Changes the options of a server's disk.
    SetDisk {
        /// The server.
        server: NodeId,
        /// The new options.
        options: DiskOptions,
    },
    /// Injects a fault into a server's disk.
    BreakDisk {
        /// The server.
        server: NodeId,
        /// The fault.
        fault: DiskFault,
    },
    /// Repairs a server's disk, so that it has free space and operations no longer fail. Corrupted
    /// data is not restored.
    MendDisk(NodeId),
    /// Makes a server's disk hang after the given number of requests, until the server restarts.
    Stall {
        /// The server.
        server: NodeId,
        /// The number of requests to complete before hanging.
        after: u64,
    },
    /// Makes a server's state machine busy the next time it has entries to apply. The cluster must
    /// be configured with a limit for [busy state
    /// machines](wavetank_process::Tuning::max_busy_ticks).
    Busy {
        /// The server.
        server: NodeId,
        /// The duration in ticks, from 1 to the configured limit.
        ticks: u64,
    },

    /// Cuts the link from one server to another. This also affects messages that are already in
    /// flight.
    Cut {
        /// The sender on this link.
        from: NodeId,
        /// The receiver on this link.
        to: NodeId,
    },
    /// Restores the link from one server to another.
    Mend {
        /// The sender on this link.
        from: NodeId,
        /// The receiver on this link.
        to: NodeId,
    },
    /// Heals the network by restoring all links.
    MendAll,
    /// Changes the network options.
    SetNetwork(NetworkOptions),
    /// Drops a message.
    Drop(MessageId),
    /// Duplicates a message between servers. The copy is due at the same time as the original.
    Duplicate(MessageId),
    /// Holds a message back until it is released.
    Hold(MessageId),
    /// Releases a held message. If the message is overdue, it is delivered immediately.
    Release(MessageId),
    /// Delays a message.
    Delay {
        /// The message.
        message: MessageId,
        /// The additional delay.
        by: Span,
    },

    /// Delivers all messages, including any sent in response, until only held messages remain. Disk
    /// requests complete immediately, clocks do not advance, and undeliverable messages are
    /// dropped.
    Settle,
    /// Like [`Settle`](Self::Settle), but only delivers messages among the given servers and all
    /// clients. Messages to or from other servers stay in flight. While time is stopped, the disk
    /// requests of other servers also stay pending.
    SettleAmong(Vec<NodeId>),

    /// Adds a client, which starts immediately.
    AddClient(ClientOptions),
    /// Prevents all clients from starting new operations.
    StopClients,
    /// Makes a client send a command to a server. The client stops waiting for its previous
    /// operation.
    Ask {
        /// The client.
        client: ClientId,
        /// The command, in the same encoding as in a request.
        command: Bytes,
        /// The server.
        to: NodeId,
    },
    /// Makes a client resend its pending request.
    Retry {
        /// The client.
        client: ClientId,
        /// The server.
        to: NodeId,
    },
    /// Makes a client stop waiting for a response.
    GiveUp(ClientId),

    /// Checks liveness. The run fails if the cluster does not meet the given requirement.
    Claim(Demand),

    /// Sends SIGTERM to the process of a service. Its server halts when the process exits.
    Terminate(NodeId),
    /// Damages the disk of a service's server that is down. Only a minority can be damaged in one run.
    Damage {
        /// The server.
        server: NodeId,
        /// The damage.
        damage: FileDamage,
    },
}

/// Identifies a disk request by the event in which it was issued and its position among the
/// requests of that event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename = "DiskAsked")]
pub struct DiskRequestId {
    /// The event in which the request was issued.
    pub event: u64,
    /// The number of requests that the server issued earlier in the same event.
    pub nth: u32,
}

/// A liveness requirement that a cluster must meet some time after all faults have been healed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Demand {
    /// Every client has received a response, and there is a leader.
    Answers,
    /// Every member is up and has applied the leader's entire log, and the cluster is not about to
    /// leave a joint configuration automatically.
    Agreement,
    /// Like [`Agreement`](Self::Agreement), but also requires that the configuration is not joint
    /// and that no member is permanently lost.
    Settlement,
    /// The most recently added client has received all its responses, and the members are in
    /// [agreement](Self::Agreement), except for one that is shut down.
    Service,
    /// This server has been added or removed, and the members are in [agreement](Self::Agreement).
    Membership {
        /// The server.
        server: NodeId,
        /// Whether the server must be a member (`true`) or must not be one (`false`).
        belongs: bool,
    },
    /// All members have applied the log up to this index. Clients may continue to write.
    Applied(LogIndex),
    /// The given server is the leader.
    Leadership(NodeId),
    /// There is a leader.
    Leader,
    /// At most the given number of leaders have been elected since the start of the run.
    Rest {
        /// The number of elections.
        elections: u64,
    },
    /// The leader of this term has either been deposed, or has answered or rejected each request
    /// that the most recently added clients sent without retrying.
    Replies(Term),
    /// The service's own check accepts the history. A Raft has no such check.
    History,
}

/// What an action acts on.
enum Target {
    /// A server's process or disk.
    Server(NodeId),
    /// Only the times at which a server acts.
    Timing(NodeId),
    /// The link from one server to another.
    Link(NodeId, NodeId),
    /// The whole network, or a message in flight.
    Network,
    /// The clients, or the cluster as a whole.
    Cluster,
}

impl Action {
    /// Returns the servers that this action affects.
    pub fn servers(&self) -> Vec<NodeId> {
        match self.target() {
            Target::Server(server) | Target::Timing(server) => vec![server],
            Target::Link(from, to) => vec![from, to],
            Target::Network | Target::Cluster => Vec::new(),
        }
    }

    /// Whether a recording has this action. It needs no faults of the network or of timing, because the
    /// recorded inputs and clocks show their effects.
    pub(super) fn is_recorded(&self) -> bool {
        matches!(self.target(), Target::Server(_) | Target::Cluster)
    }

    fn target(&self) -> Target {
        match *self {
            Self::Deliver(message) | Self::Redeliver(message) => {
                message.to.server().map_or(Target::Cluster, Target::Server)
            }
            Self::DeliverOld { to: server, .. }
            | Self::Answer { server, .. }
            | Self::Wake(server)
            | Self::Start(server)
            | Self::ChangeVersion { server, .. }
            | Self::Crash(server)
            | Self::Stop(server)
            | Self::Terminate(server)
            | Self::Damage { server, .. }
            | Self::LosePower { server, .. }
            | Self::Abandon(server)
            | Self::BackUp(server)
            | Self::Mistake { server, .. }
            | Self::Wipe(server)
            | Self::Correct(server)
            | Self::Pause(server)
            | Self::Preempt { server, .. }
            | Self::Resume(server)
            | Self::Order { server, .. }
            | Self::SetDisk { server, .. }
            | Self::BreakDisk { server, .. }
            | Self::MendDisk(server)
            | Self::Busy { server, .. } => Target::Server(server),
            Self::KeepFault { server, .. } | Self::Skew { server, .. } | Self::Stall { server, .. } => {
                Target::Timing(server)
            }
            Self::Cut { from, to } | Self::Mend { from, to } => Target::Link(from, to),
            Self::MendAll
            | Self::SetNetwork(_)
            | Self::Drop(_)
            | Self::Duplicate(_)
            | Self::Hold(_)
            | Self::Release(_)
            | Self::Delay { .. } => Target::Network,
            Self::Settle
            | Self::SettleAmong(_)
            | Self::AddClient(_)
            | Self::StopClients
            | Self::Ask { .. }
            | Self::Retry { .. }
            | Self::GiveUp(_)
            | Self::Claim(_) => Target::Cluster,
        }
    }
}

/// The immediate result of an action.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Effect {
    /// The action succeeded and has no further result.
    Done,
    /// A server crashed. The report describes the effect on its disk.
    Crashed(CrashReport),
    /// A process resumed.
    Resumed {
        /// The number of inputs and threads that were waiting for the process to resume.
        waited: u64,
    },
    /// The process rejected the operator request for the given reason.
    Refused(Refusal),
}

/// The reason why an action could not be performed. A failed action leaves the cluster unchanged,
/// with two exceptions: a message may be lost, and [`NeverSettles`](Self::NeverSettles) is only
/// returned after many deliveries.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "each says in its message what it means")]
pub enum Impossible {
    #[error("the run has already ended with a violation")]
    Over,
    #[error("{0} does not exist")]
    NoSuch(Endpoint),
    #[error("the server is running")]
    Running,
    #[error("the server is permanently lost")]
    Abandoned,
    #[error(
        "the server cannot be abandoned: it is not a member, another member is permanently lost, or the \
         remaining members do not form a quorum"
    )]
    Needed,
    #[error("a member is permanently lost, and the remaining members would lack a quorum after this change")]
    LeavesNoQuorum,
    #[error("version {0} of the implementation is not available for this server")]
    NoSuchVersion(u64),
    #[error("the server is not running")]
    NotRunning,
    #[error("the server is already down")]
    DownAlready,
    #[error("the server's disk has not been backed up")]
    NoBackup,
    #[error("this operator error would have no effect")]
    NoMistake,
    #[error("the server has no operator error to correct")]
    NoMistakeMade,
    #[error("the server has participated since the operator error, so its original disk is out of date")]
    HasTakenPart,
    #[error("the server is not paused")]
    NotPaused,
    #[error("the server's clock already runs at this rate")]
    ClockRunsSo,
    #[error("the clock would stop, or would run more than twice as fast as virtual time")]
    NoSuchClock,
    #[error("the server's disk already has this fault")]
    FaultInForce,
    #[error(
        "no later write proves that this data was durable, so corrupting it would look like a torn write"
    )]
    Unproven,
    #[error("state machines can only be made busy if `max_busy_ticks` is set in `tuning`")]
    NeverBusy,
    #[error("a state machine in this cluster can only be busy for 1 to {most} ticks")]
    #[expect(missing_docs, reason = "the message says it")]
    BusyFor { most: u64 },
    #[error("the server's disk is not full and has no pending failures")]
    DiskWell,
    #[error("the disk request does not exist or has already completed")]
    NotAsked,
    #[error("an earlier disk request for the same file has not completed yet")]
    NotItsTurn,
    #[error("the link does not exist or is already cut")]
    NoLinkToCut,
    #[error("no links are cut")]
    AllWhole,
    #[error("the message is no longer available")]
    Gone,
    #[error("the message is being held")]
    Held,
    #[error("the message is not being held")]
    NotHeld,
    #[error("the message was lost because its link is cut")]
    LinkCut,
    #[error("the message was lost because its receiver is down")]
    ReceiverDown,
    #[error(
        "client messages cannot be duplicated, because a copy of a rejected request could still take effect"
    )]
    OfClient,
    #[error("messages are still in flight after {0} deliveries")]
    NeverSettles(u64),
    #[error("the client has no pending request")]
    NothingOpen,
    #[error("invalid command: {0}")]
    NoCommand(String),
    #[error("the server cannot restart because its implementation does not persist state yet")]
    SavesNothing,
    #[error("the server is still starting or, unlike a Raft written in Go, has no preemptible threads")]
    NotPreemptible,
    #[error("the request was not refused, and the clients of this workload never retry after a timeout")]
    NoRetries,
    #[error("a server of a service only runs after a `change` has added it, and until it is removed")]
    NoMember,
    #[error("only a service that was built with this version of wavetank gets signals")]
    NoSignals,
    #[error("the process has already got SIGTERM")]
    Terminating,
    #[error(
        "only a minority of a service's members can be damaged or lost, counted over the whole run. If it \
         keeps its data in memory, each server that has been stopped counts too"
    )]
    NoMinority,
    #[error("the server has no such file, or it is empty")]
    NoSuchFile,
}

/// The result of an action, or the reason why it could not be performed.
pub type Applied = Result<Effect, Impossible>;

/// `Ok` if something could be done, and otherwise this error.
pub(crate) fn possible(done: bool, otherwise: Impossible) -> Result<(), Impossible> {
    if done { Ok(()) } else { Err(otherwise) }
}
