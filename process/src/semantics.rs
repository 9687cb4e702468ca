//! How correct implementations of Raft differ.
//!
//! The checks apply the rules of an implementation's own design. The default is the design of
//! etcd's library, and an adapter declares where its implementation differs. The checks also test
//! the declaration. For example, they report an implementation that declares one configuration for
//! counting votes, and uses another.
//!
//! These designs need no declaration:
//!
//! - The commit index is not written to the disk. Hand out `LogIndex(0)` with each write.
//! - A server replaces its vote by the leader of the term, once it knows the leader.
//! - A leader sends entries before they are durable on its own disk, and counts itself only when
//!   they are durable there.
//! - A candidate writes its term first, and its vote afterwards. A lone voter records no vote.
//! - A server on an empty disk begins in term 1.
//! - A new leader appends no entry of its own, and waits for the next command.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use serde::{Deserialize, Serialize};

/// Where the design of an implementation differs from etcd's. The default is etcd's.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Semantics {
    /// When a membership change takes effect on a server.
    pub configuration: InForce,
    /// When writes have to be durable.
    pub writes: Writes,
    /// What the acknowledgement of entries tells the leader.
    pub acknowledgement: Acknowledgement,
    /// What the connections between servers guarantee.
    pub links: Links,
    /// What happens to a server that was removed.
    pub removed_server: RemovedServer,
    /// Whether a removed leader keeps leading until its operator restarts it. Random runs
    /// restart it.
    pub removed_leader_stays: bool,
    /// Whether all of the following holds, as in etcd. If this is declared, the simulator verifies
    /// it:
    ///
    /// - A leader checks once in every election timeout whether a quorum has replied since the last
    ///   check. If not, it steps down. Within its own term, it steps down for no other reason, except
    ///   that its own disk lags behind those of a quorum.
    /// - A follower campaigns only if it has not heard from its leader for an election timeout.
    /// - A leader ignores replies to its messages of earlier terms.
    /// - A new leader begins with an entry of its own.
    pub steps_down_as_etcd: bool,
    /// Whether a server answers a client only when two things hold: it has applied everything that
    /// was committed before the request, and it has heard from a majority since the request. With
    /// [`lease_margin_ticks`](crate::Tuning::lease_margin_ticks), a lease of at most an election
    /// timeout is enough. If this is declared, the simulator verifies it. So the simulator finds a
    /// read that relies on old replies even if the client got the right value.
    pub confirms_answers: bool,
    /// Whether the server answers or refuses every request as long as nothing fails. Some servers
    /// drop requests, and rely on retries. If this is declared, random runs end with clients that
    /// do not retry.
    pub answers_every_request: bool,
    // Of the second release. It makes no difference.
    #[doc(hidden)]
    pub ids_are_names: bool,
    /// The rules that the implementation breaks on purpose, each with the reason why this does no
    /// harm. `docs/checks.md` lists the rules.
    pub deviations: BTreeMap<String, String>,
    /// The operator errors that a server notices when it starts. It then refuses to serve, and random
    /// runs inject these errors. After any other one, a Raft guarantees nothing, so only scenarios
    /// inject those.
    pub notices: BTreeSet<OperatorMistake>,
}

impl Semantics {
    /// The deviations of an implementation that declares `steps_down_as_etcd` only by
    /// [`Adapter::GIVES_UP_AS_ETCD`](crate::Adapter::GIVES_UP_AS_ETCD). This constant is older than
    /// the rules for deviations.
    #[doc(hidden)]
    pub fn of_constants(steps_down_as_etcd: bool) -> BTreeMap<String, String> {
        let rules = ["deaf-leader-steps-down", "heard-leader-followed", "old-reply-ignored"].map(|rule| {
            let why = "`GIVES_UP_AS_ETCD` does not include this rule, `Semantics::steps_down_as_etcd` does";
            (rule.to_owned(), why.to_owned())
        });
        rules.into_iter().filter(|_| steps_down_as_etcd).collect()
    }
}

/// A mistake that an operator can make when a server starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OperatorMistake {
    /// The disk is empty, although the cluster already knows the server.
    EmptyDisk,
    /// The disk is an older copy of the server's own disk.
    OldDisk,
    /// The disk belongs to another server.
    OtherDisk,
    /// The server is given wrong founding members.
    OtherFounders,
}

/// A fault of a minority of the servers that stays while the others have to go on: elect a leader, serve
/// clients and change members. An adapter declares which of these faults its implementation
/// [endures](crate::Adapter::endures). Nothing is demanded of the faulty servers, except under `Load`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum LastingFault {
    /// The disk answers no request any more. The process and its links work. A follower on such a disk
    /// delays no other server (paper, §2). Declare this only if a leader on such a disk goes on without it,
    /// or is replaced: Raft itself does not promise that.
    HangingDisk,
    /// Each request to the disk takes longer than an election timeout.
    SlowDisk,
    /// The server gets no message of another server. A leader steps down (dissertation, §6.2), and later
    /// its elections are ignored (§4.2.3).
    Deaf,
    /// No other server gets a message of the server.
    Mute,
    /// The links of the server are cut and mended again and again. With PreVote, this does not disturb the
    /// leader of the others (dissertation, §9.6).
    BadLink,
    /// The process is paused again and again.
    Pauses,
    /// The state machine applies entries late, each time by as much as
    /// [`max_busy_ticks`](crate::Tuning::max_busy_ticks) allows.
    BusyStateMachine,
    /// The server was off for a while and is well again, but clients write all the time. It must catch up
    /// nevertheless (paper, §5.3 and §7).
    Load,
}

impl LastingFault {
    /// All of them. Seeds choose one by its place, so new ones come last.
    pub const ALL: &[Self] = &[
        Self::HangingDisk,
        Self::SlowDisk,
        Self::Deaf,
        Self::Mute,
        Self::BadLink,
        Self::Pauses,
        Self::BusyStateMachine,
        Self::Load,
    ];

    /// The name in reports, and what is wrong with a server that has this fault.
    const fn words(self) -> (&'static str, &'static str) {
        match self {
            Self::HangingDisk => ("lasting_hanging_disk", "has a disk that hangs"),
            Self::SlowDisk => ("lasting_slow_disk", "has a slow disk"),
            Self::Deaf => ("lasting_deaf", "hears no other server"),
            Self::Mute => ("lasting_mute", "is heard by no other server"),
            Self::BadLink => ("lasting_bad_link", "is cut off again and again"),
            Self::Pauses => ("lasting_pauses", "is paused again and again"),
            Self::BusyStateMachine => ("lasting_busy_state_machine", "has a busy state machine"),
            Self::Load => ("lasting_load", "was off while clients wrote"),
        }
    }

    /// The name in reports.
    pub const fn name(self) -> &'static str {
        self.words().0
    }
}

impl fmt::Display for LastingFault {
    /// What is wrong with a server that has this fault.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.words().1)
    }
}

/// When a membership change takes effect on a server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum InForce {
    /// When the server applies the change, as in etcd.
    #[default]
    WhenApplied,
    /// As soon as the change is in the server's log, committed or not, as in the Raft paper (§6).
    /// If the change is removed from the log, the configuration before it is in force again.
    ///
    /// A leader may count by the old configuration until the change is durable on its own disk, and
    /// send the change only then. Declare the deviation `committed-by-new-members` as well in this
    /// case.
    WhenAppended,
}

/// When writes have to be durable.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Writes {
    /// At any later time. The implementation is told when a write is durable. It decides itself
    /// what has to wait for the write.
    #[default]
    Asynchronous,
    /// Before the next input. Everything that the implementation hands out together with a write
    /// waits for it as well: messages, committed entries and answers to reads.
    /// [`Adapter::persisted`](crate::Adapter::persisted) may then be empty.
    BeforeNextInput,
}

/// What the acknowledgement of entries tells the leader: [`Promise::Holds`](crate::Promise::Holds).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Acknowledgement {
    /// Up to which index the sender's log equals the leader's.
    #[default]
    LeadersLog,
    /// The index and term of the last entry in the sender's own log. The leader checks whether its
    /// own log holds that entry.
    OwnLog,
}

/// What the connections between servers guarantee.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Links {
    /// Nothing: a message may be lost or late, arrive twice, or overtake another one.
    #[default]
    Unordered,
    /// Messages arrive in the order of sending, and each at most once, as over TCP. They may still
    /// be lost. When a server ends, everything is lost that is in flight from or to it.
    Ordered,
}

/// What happens to a server that was removed from the cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RemovedServer {
    /// The server keeps running. PreVote or CheckQuorum protects the other servers from its
    /// elections. In a cluster with neither, random runs do not change members.
    #[default]
    KeepsRunning,
    /// The operator switches the server off as soon as it is removed. For implementations with
    /// neither PreVote nor CheckQuorum.
    SwitchedOff,
}
