//! Everything that can be done to a cluster, as data.
//!
//! The fault injector, scenarios and recorded runs change a cluster only by an [`Action`], which
//! [`Cluster::apply`](crate::cluster::Cluster::apply) carries out. Events from the event queue are
//! recorded as actions too, so a list of actions describes a whole run.
//!
//! To add an action, add a variant. The compiler then names each place that has to know it: how it is
//! validated, carried out, recorded and traced, and which step of a script it is. So none of these matches
//! has an arm for all other actions.
//!
//! A fault that lasts has to end when all faults are healed. For the network, [`Action::MendAll`] and
//! [`Action::SetNetwork`] do that. For a server, see `run/recovery.rs`.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use wavetank_process::{
    ClientId, Control, LastingFault,
    raft_core::{LogIndex, NodeId, Term},
};

use crate::environment::{
    client::ClientOptions,
    disk::{CrashReport, DiskFault, DiskOptions, Fates},
    network::{Endpoint, MessageId, NetworkOptions},
    time::Span,
};

pub use crate::language::WrongStart;

#[doc(hidden)]
pub use crate::compat::action::*;

/// Something that is done to a cluster from outside.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Action {
    /// Delivers a message now, even if it is due later.
    Deliver(MessageId),
    /// Delivers an old message between servers: the last one on this link that is in flight and was
    /// sent in `event` or earlier. While a [recording](crate::cluster::Entry) is played, a message
    /// stays in flight after it has arrived.
    DeliverOld {
        /// The sender.
        from: NodeId,
        /// The receiver.
        to: NodeId,
        /// The latest event that may have sent the message.
        event: u64,
    },
    /// Delivers a message between servers once more, even if it has arrived or was lost. This needs
    /// [kept messages](crate::cluster::Keep::messages).
    Redeliver(MessageId),
    /// Lets a server's disk answer a request.
    Answer {
        /// The server.
        server: NodeId,
        /// The request.
        request: DiskRequestId,
    },
    /// Fires the timer that a server's process has set.
    Wake(NodeId),

    /// Starts a server, for the first time or again. It recovers from its disk.
    Start(NodeId),
    /// Installs another version of the implementation on a server that is down.
    ChangeVersion {
        /// The server.
        server: NodeId,
        /// The version, from 1.
        version: u64,
    },
    /// Ends a server's process. Every completed write stays in the page cache.
    Crash(NodeId),
    /// Stops a server in an orderly way: its process finishes its operations on files, and closes
    /// them. Then it ends. Writes of a log that does not block are dropped, as in a crash.
    Stop(NodeId),
    /// Cuts the power of a server. Each unsynced sector is kept, lost or torn.
    LosePower {
        /// The server.
        server: NodeId,
        /// What becomes of the unsynced sectors; `None` to choose at random for each.
        fate: Option<Fates>,
    },
    /// Loses a member permanently. It must be down or halted, and can never be started again. A
    /// second member cannot be lost before the first is removed. The other members must be a
    /// quorum.
    Abandon(NodeId),
    /// Notes that a voter has a lasting fault from now on, so that [demands](Demand) concern only the
    /// others. They must be a quorum without all such servers.
    KeepFault {
        /// The server.
        server: NodeId,
        /// The fault.
        fault: LastingFault,
    },
    /// Copies a server's disk, as a process that started now would find it. Only the latest copy of
    /// each disk is kept.
    BackUp(NodeId),
    /// Makes an operator's mistake with a server that is down. The mistake takes effect when the
    /// server starts.
    Mistake {
        /// The server.
        server: NodeId,
        /// The mistake.
        mistake: WrongStart,
    },
    /// Corrects an operator's mistake: a server that is down gets its own disk and founding members
    /// back. This is impossible once the server has taken part in the cluster after the mistake.
    Correct(NodeId),
    /// Pauses a server's process. It gets no input, and its timers do not fire.
    Pause(NodeId),
    /// Holds the next thread of a server's process that comes to a place, until the process is resumed. Its
    /// other threads go on.
    Preempt {
        /// The server.
        server: NodeId,
        /// The implementation's name of a lock or a send in its code.
        place: String,
    },
    /// Resumes a paused process, and ends its preemptions. Inputs that have arrived in the meantime reach the
    /// process now.
    Resume(NodeId),
    /// Gives a server's process an order of its operator.
    Order {
        /// The server.
        server: NodeId,
        /// The order.
        control: Control,
    },
    /// Moves a server's clock forward, and changes its rate.
    Skew {
        /// The server.
        server: NodeId,
        /// How far the clock jumps ahead.
        forward: Span,
        /// How many parts per million the clock gains from now on, or loses if negative.
        ppm: i64,
    },
    /// Changes how a server's disk behaves.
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
    /// Mends a server's disk: it has free space, and no operation fails any more. Damaged data
    /// stays damaged.
    MendDisk(NodeId),
    /// Lets a server's disk carry out only this many more requests, until the server restarts.
    Stall {
        /// The server.
        server: NodeId,
        /// The number of requests.
        after: u64,
    },
    /// Makes a server's state machine busy, from when it next has entries to apply. Only a cluster
    /// with a limit for that has [busy state machines](wavetank_process::Tuning::max_busy_ticks).
    Busy {
        /// The server.
        server: NodeId,
        /// For how many ticks: from 1 up to the limit.
        ticks: u64,
    },

    /// Cuts the link from one server to another, also for messages that are in flight.
    Cut {
        /// The sender on this link.
        from: NodeId,
        /// The receiver on this link.
        to: NodeId,
    },
    /// Mends the link from one server to another.
    Mend {
        /// The sender on this link.
        from: NodeId,
        /// The receiver on this link.
        to: NodeId,
    },
    /// Heals the network: mends every link.
    MendAll,
    /// Changes how the network behaves.
    SetNetwork(NetworkOptions),
    /// Drops a message.
    Drop(MessageId),
    /// Duplicates a message between servers. The copy is due at the same moment.
    Duplicate(MessageId),
    /// Holds a message back until it is released.
    Hold(MessageId),
    /// Releases a message that is held. If it was due in the meantime, it arrives now.
    Release(MessageId),
    /// Delays a message.
    Delay {
        /// The message.
        message: MessageId,
        /// How much later the message arrives.
        by: Span,
    },

    /// Delivers all messages, and those sent in response, until only held messages are left. Disks
    /// answer at once, clocks stand still, and a message that cannot arrive is lost.
    Settle,
    /// Like [`Settle`](Self::Settle), but only for messages among these servers and all clients.
    /// Messages from and to other servers wait, and while time stands still, their disks as well.
    SettleAmong(Vec<NodeId>),

    /// Adds a client, which begins at once.
    AddClient(ClientOptions),
    /// Stops all clients from beginning new operations.
    StopClients,
    /// Makes a client send a command to a server. The client stops waiting for its previous
    /// operation.
    Ask {
        /// The client.
        client: ClientId,
        /// The command, encoded as in a request.
        command: Bytes,
        /// The server.
        to: NodeId,
    },
    /// Makes a client send its open request once more.
    Retry {
        /// The client.
        client: ClientId,
        /// The server.
        to: NodeId,
    },
    /// Makes a client stop waiting for an answer.
    GiveUp(ClientId),

    /// Checks liveness: if the cluster does not meet this demand, the run fails.
    Claim(Demand),
}

/// Identifies a request to a disk: by the event in which the server made the request, and by its
/// place among the requests of that event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename = "DiskAsked")]
pub struct DiskRequestId {
    /// The event in which the request was made.
    pub event: u64,
    /// How many requests the server had made before in the same event.
    pub nth: u32,
}

/// What a cluster must have achieved some time after all faults have been healed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Demand {
    /// Every client has its answer, and there is a leader.
    Answers,
    /// Every member is up and has applied the whole log of the leader, and no joint configuration
    /// is about to end by itself.
    Agreement,
    /// As in [`Agreement`](Self::Agreement). Also, there is no joint configuration, and no member
    /// is permanently lost.
    Settlement,
    /// The client that was added last has got all its answers, and the members are in
    /// [agreement](Self::Agreement), except one that is switched off.
    Service,
    /// This server has been added or removed, and the members are in [agreement](Self::Agreement).
    Membership {
        /// The server.
        server: NodeId,
        /// Whether the server must be a member now, or must not.
        belongs: bool,
    },
    /// All members have applied the log up to this index. Clients may go on writing.
    Applied(LogIndex),
    /// This server leads.
    Leadership(NodeId),
    /// There is a leader.
    Leader,
    /// No more than this many leaders have been elected since the run began.
    Rest {
        /// The number of elections.
        elections: u64,
    },
    /// The leader of this term has answered or refused the requests that the last clients have sent
    /// once, or it is deposed.
    Replies(Term),
}

impl Action {
    /// The servers that this action acts on.
    pub fn servers(&self) -> Vec<NodeId> {
        match *self {
            Self::Cut { from, to } | Self::Mend { from, to } => vec![from, to],
            Self::Deliver(message) | Self::Redeliver(message) => Vec::from_iter(message.to.server()),
            Self::DeliverOld { to: server, .. }
            | Self::Answer { server, .. }
            | Self::Wake(server)
            | Self::Start(server)
            | Self::ChangeVersion { server, .. }
            | Self::Crash(server)
            | Self::Stop(server)
            | Self::LosePower { server, .. }
            | Self::Abandon(server)
            | Self::KeepFault { server, .. }
            | Self::BackUp(server)
            | Self::Mistake { server, .. }
            | Self::Correct(server)
            | Self::Pause(server)
            | Self::Preempt { server, .. }
            | Self::Resume(server)
            | Self::Order { server, .. }
            | Self::Skew { server, .. }
            | Self::SetDisk { server, .. }
            | Self::BreakDisk { server, .. }
            | Self::MendDisk(server)
            | Self::Stall { server, .. }
            | Self::Busy { server, .. } => vec![server],
            Self::MendAll
            | Self::SetNetwork(_)
            | Self::Drop(_)
            | Self::Duplicate(_)
            | Self::Hold(_)
            | Self::Release(_)
            | Self::Delay { .. }
            | Self::Settle
            | Self::SettleAmong(_)
            | Self::AddClient(_)
            | Self::StopClients
            | Self::Ask { .. }
            | Self::Retry { .. }
            | Self::GiveUp(_)
            | Self::Claim(_) => Vec::new(),
        }
    }

    /// Whether a recording has this action.
    pub(super) fn is_recorded(&self) -> bool {
        match self {
            Self::Deliver(_)
            | Self::DeliverOld { .. }
            | Self::Redeliver(_)
            | Self::Answer { .. }
            | Self::Wake(_)
            | Self::Start(_)
            | Self::ChangeVersion { .. }
            | Self::Crash(_)
            | Self::Stop(_)
            | Self::LosePower { .. }
            | Self::Abandon(_)
            | Self::BackUp(_)
            | Self::Mistake { .. }
            | Self::Correct(_)
            | Self::Pause(_)
            | Self::Preempt { .. }
            | Self::Resume(_)
            | Self::Order { .. }
            | Self::SetDisk { .. }
            | Self::BreakDisk { .. }
            | Self::MendDisk(_)
            | Self::Busy { .. }
            | Self::Settle
            | Self::SettleAmong(_)
            | Self::AddClient(_)
            | Self::StopClients
            | Self::Ask { .. }
            | Self::Retry { .. }
            | Self::GiveUp(_)
            | Self::Claim(_) => true,
            // Faults of the network, and what only delays a server. The recorded inputs and clocks show their
            // effects.
            Self::Cut { .. }
            | Self::Mend { .. }
            | Self::MendAll
            | Self::SetNetwork(_)
            | Self::Drop(_)
            | Self::Duplicate(_)
            | Self::Hold(_)
            | Self::Release(_)
            | Self::Delay { .. }
            | Self::KeepFault { .. }
            | Self::Skew { .. }
            | Self::Stall { .. } => false,
        }
    }
}

/// The immediate result of an action.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Effect {
    /// The action was carried out, and there is nothing more to report.
    Done,
    /// A server crashed. The report says what the crash did to the server's disk.
    Crashed(CrashReport),
    /// A process resumed, and this many inputs or threads had waited for that.
    Resumed {
        /// The number of inputs and threads.
        waited: u64,
    },
    /// The process refused the order, for this reason.
    Refused(String),
}

/// Why an action could not be done. Then nothing has changed, with two exceptions: a message may be
/// lost, and [`NeverSettles`](Self::NeverSettles) comes after many deliveries.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "each says in its message what it means")]
pub enum Impossible {
    #[error("a violation has ended the run")]
    Over,
    #[error("there is no {0}")]
    NoSuch(Endpoint),
    #[error("it is running")]
    Running,
    #[error("it is permanently lost")]
    Abandoned,
    #[error(
        "it cannot be abandoned: it is no member, another member is permanently lost, or the others are no quorum without it"
    )]
    Needed,
    #[error("a member is permanently lost, and after this change the others would be no quorum without it")]
    LeavesNoQuorum,
    #[error("there is no version {0} of its program for it to start with")]
    NoSuchVersion(u64),
    #[error("it is not running")]
    NotRunning,
    #[error("it is down already")]
    DownAlready,
    #[error("there is no copy of its disk")]
    NoBackup,
    #[error("nothing would be different")]
    NoMistake,
    #[error("it has had no operator error")]
    NoMistakeMade,
    #[error("it has taken part since the error, and its own disk lacks what it has promised")]
    HasTakenPart,
    #[error("it is not paused")]
    NotPaused,
    #[error("its clock runs so already")]
    ClockRunsSo,
    #[error("such a clock stands still, or is more than twice as fast as time")]
    NoSuchClock,
    #[error("its disk has this fault already")]
    FaultInForce,
    #[error(
        "nothing was written later that proves what stands there: damaged, it would pass for a torn tail"
    )]
    Unproven,
    #[error("no state machine is ever busy in this cluster, unless `tuning` has `max_busy_ticks`")]
    NeverBusy,
    #[error("a state machine of this cluster is busy for 1 to {most} ticks")]
    #[expect(missing_docs, reason = "the message says it")]
    BusyFor { most: u64 },
    #[error("its disk is not full, and nothing is to fail there")]
    DiskWell,
    #[error("its disk was not asked that, or has answered")]
    NotAsked,
    #[error("its disk has not answered what it was asked before about the same file")]
    NotItsTurn,
    #[error("there is no such link, or it is cut already")]
    NoLinkToCut,
    #[error("every link is whole")]
    AllWhole,
    #[error("it is gone")]
    Gone,
    #[error("it is held back")]
    Held,
    #[error("it is not held back")]
    NotHeld,
    #[error("it is lost, for its link is cut")]
    LinkCut,
    #[error("it is lost, for its receiver is down")]
    ReceiverDown,
    #[error("a client's connection repeats nothing: with two copies of a request no refusal would be final")]
    OfClient,
    #[error("after {0} deliveries there are still messages")]
    NeverSettles(u64),
    #[error("the client has no open request")]
    NothingOpen,
    #[error("this is no command: {0}")]
    NoCommand(String),
    #[error("it saves nothing yet, so it cannot restart")]
    SavesNothing,
    #[error("it is still starting, or has no threads that can be held, as a Raft in Go has")]
    NotPreemptible,
}

/// The result of an action, or why it could not be done.
pub type Applied = Result<Effect, Impossible>;

/// `Ok` if something could be done, and otherwise this error.
pub(crate) fn possible(done: bool, otherwise: Impossible) -> Result<(), Impossible> {
    if done { Ok(()) } else { Err(otherwise) }
}
