//! Describes the ways in which correct Raft implementations can differ.
//!
//! The checks hold each implementation to the rules of its own design. They assume the design of
//! etcd's library unless the adapter declares a difference. The declaration itself is also checked.
//! For example, it is a violation to declare that votes are counted with one configuration but use
//! a different one.
//!
//! The following design choices do not need to be declared:
//!
//! - The commit index is not persisted. In this case, pass `LogIndex(0)` with each write.
//! - Once a server knows the leader of the term, it overwrites its vote with that leader.
//! - A leader sends entries before they are durable on its own disk, but does not count itself
//!   towards the quorum until they are.
//! - A candidate persists its term before its vote. A sole voter does not record a vote.
//! - A server with an empty disk starts in term 1.
//! - A new leader does not append a no-op entry, and waits for the next command instead.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use serde::{Deserialize, Serialize};

/// The ways in which an implementation's design differs from etcd's. The default value describes
/// etcd.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Semantics {
    /// Specifies when a membership change takes effect on a server.
    pub configuration: InForce,
    /// Specifies when writes must be durable.
    pub writes: Writes,
    /// Specifies what a follower reports to the leader when it acknowledges entries.
    pub acknowledgement: Acknowledgement,
    /// The delivery guarantees of the connections between servers.
    pub links: Links,
    /// Specifies what happens to a server after it is removed from the cluster.
    pub removed_server: RemovedServer,
    /// Whether a leader that has been removed or demoted remains leader until an operator
    /// restarts it. If so, random runs perform this restart.
    pub removed_leader_stays: bool,
    /// Whether the implementation follows all of these rules, as etcd does. If declared, the
    /// simulator verifies them:
    ///
    /// - Once per election timeout, a leader checks whether a quorum has replied since the previous
    ///   check, and steps down if not. It may also step down if its disk lags behind the disks of a
    ///   quorum, but for no other reason within its term.
    /// - A follower starts an election only if it has not heard from its leader for an election
    ///   timeout.
    /// - A leader ignores replies to messages that it sent in earlier terms.
    /// - A new leader starts its term by appending an entry.
    pub steps_down_as_etcd: bool,
    /// Whether a server does two things before it replies to a client: it applies every entry
    /// committed before the request, and it hears from a majority after the request has
    /// arrived. With
    /// [`lease_margin_ticks`](crate::Tuning::lease_margin_ticks), a lease of at most one election
    /// timeout can replace the majority. Declaring this reveals unsafe reads even if they return
    /// the correct value.
    pub confirms_answers: bool,
    /// Whether the server answers or refuses every request when there are no faults. Some servers
    /// instead drop requests and rely on the client to retry. If declared, random runs end with a
    /// phase in which clients do not retry.
    pub answers_every_request: bool,
    /// The rules that the implementation deliberately breaks, each with an explanation of why this
    /// is safe. The rules are listed in `docs/checks.md`.
    pub deviations: BTreeMap<String, String>,
    /// The operator errors that a server detects at startup, causing it to refuse to serve. Random
    /// runs inject these errors. They inject no others, because Raft guarantees nothing after an
    /// undetected error.
    pub notices: BTreeSet<OperatorMistake>,
}

/// An error that an operator can make when starting a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OperatorMistake {
    /// The server starts with an empty disk even though it is already known to the cluster.
    EmptyDisk,
    /// The server starts with an older copy of its own disk.
    OldDisk,
    /// The server starts with a different server's disk.
    OtherDisk,
    /// The server starts with the wrong list of initial members.
    OtherFounders,
}

/// A fault that persists on a minority of servers while the rest must still elect a leader, serve
/// clients and process membership changes. An adapter declares which of these faults its
/// implementation [tolerates](crate::Adapter::endures). The faulty servers are not required to make
/// progress, except with `Load`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum LastingFault {
    /// The disk stops responding to requests, while the process and its network links keep working.
    /// Declare this only if a leader with such a disk keeps serving or is replaced, which Raft
    /// itself does not guarantee.
    HangingDisk,
    /// Every disk request takes longer than an election timeout.
    SlowDisk,
    /// The server receives no messages from other servers. If it is the leader, it steps down
    /// (dissertation, §6.2), and the other servers ignore its later election attempts (§4.2.3).
    Deaf,
    /// None of the server's messages reach the other servers.
    Mute,
    /// The server's links are repeatedly cut and restored. With PreVote, this does not disrupt the
    /// leader of the remaining servers (dissertation, §9.6).
    BadLink,
    /// The process is paused repeatedly.
    Pauses,
    /// The state machine always delays applying entries for as long as
    /// [`max_busy_ticks`](crate::Tuning::max_busy_ticks) allows.
    BusyStateMachine,
    /// The server comes back after some downtime while clients write continuously. It must catch up
    /// despite the load (paper, §5.3 and §7).
    Load,
    /// Some links between servers stay cut in both directions, including one of the leader's. The
    /// cluster must serve clients if some server reaches a majority that would vote for it.
    CutLinks,
}

impl LastingFault {
    /// All lasting faults. Seeds select a fault by its position, so new ones must be added at the
    /// end.
    #[doc(hidden)] // Internal.
    pub const ALL: &[Self] = &[
        Self::HangingDisk,
        Self::SlowDisk,
        Self::Deaf,
        Self::Mute,
        Self::BadLink,
        Self::Pauses,
        Self::BusyStateMachine,
        Self::Load,
        Self::CutLinks,
    ];

    /// The name in reports, and what is wrong with a server that has this fault.
    const fn words(self) -> (&'static str, &'static str) {
        match self {
            Self::HangingDisk => ("lasting_hanging_disk", "has an unresponsive disk"),
            Self::SlowDisk => ("lasting_slow_disk", "has a slow disk"),
            Self::Deaf => ("lasting_deaf", "cannot receive from other servers"),
            Self::Mute => ("lasting_mute", "cannot send to other servers"),
            Self::BadLink => ("lasting_bad_link", "is repeatedly disconnected"),
            Self::Pauses => ("lasting_pauses", "is repeatedly paused"),
            Self::BusyStateMachine => ("lasting_busy_state_machine", "has a busy state machine"),
            Self::Load => ("lasting_load", "was down while clients were writing"),
            Self::CutLinks => ("lasting_cut_links", "has links that stay cut"),
        }
    }

    /// Returns the name used in reports.
    pub const fn name(self) -> &'static str {
        self.words().0
    }
}

impl fmt::Display for LastingFault {
    /// Describes the condition of a server that has this fault.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.words().1)
    }
}

/// Specifies when a membership change takes effect on a server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum InForce {
    /// The change takes effect when the server applies it, as in etcd.
    #[default]
    WhenApplied,
    /// The change takes effect as soon as it is in the server's log, whether or not it is
    /// committed, as in the Raft paper (§6). If the entry is later removed from the log, the server
    /// reverts to the previous configuration.
    ///
    /// A leader may keep using the old configuration for quorums until the change is durable on its
    /// own disk, and only replicate the change after that. In this case, also declare the
    /// `committed-by-new-members` deviation.
    WhenAppended,
}

/// Specifies when writes must be durable.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Writes {
    /// A write may become durable at any later time. The implementation is notified when it does,
    /// and decides for itself which actions must wait for the write.
    #[default]
    Asynchronous,
    /// A write must be durable before the next input is handled. Any messages, committed entries
    /// and read results returned together with the write are also delayed until then. In this mode,
    /// [`Adapter::persisted`](crate::Adapter::persisted) can be left empty.
    BeforeNextInput,
}

/// Specifies what a follower reports to the leader when it acknowledges entries. See
/// [`Promise::Holds`](crate::Promise::Holds).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Acknowledgement {
    /// The acknowledgement contains the index up to which the sender's log matches the leader's.
    #[default]
    LeadersLog,
    /// The acknowledgement contains the index and term of the last entry in the sender's own log.
    /// The leader checks whether its log contains that entry.
    OwnLog,
}

/// The delivery guarantees of the connections between servers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Links {
    /// There are no guarantees. Messages may be lost, delayed, duplicated or reordered.
    #[default]
    Unordered,
    /// Messages arrive in the order they were sent and at most once, as with TCP. They may still be
    /// lost. When a server goes down, all in-flight messages to and from it are lost.
    Ordered,
}

/// Specifies what happens to a server after it is removed from the cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RemovedServer {
    /// The server keeps running, and PreVote or CheckQuorum prevents its elections from disrupting
    /// the others. If both are disabled, random runs make no membership changes.
    #[default]
    KeepsRunning,
    /// The operator shuts the server down as soon as it is removed. Use this for implementations
    /// that have neither PreVote nor CheckQuorum.
    SwitchedOff,
}
