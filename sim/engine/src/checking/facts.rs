//! Everything that the checks learn of a run.
//!
//! The cluster tells the [`Checker`](super::checker::Checker) each of these facts about one server. The checker
//! updates the [`ObservedServer`](super::checks::ObservedServer), and derives the public
//! [`Fact`](super::checks::Fact)s that a [`Check`](super::checks::Check) receives.
//!
//! A follower that acknowledges entries causes this sequence, of which the last three end each input:
//!
//! ```text
//! Arrived, Receives, Handles, Writes, ... Synced, Persisted, Handles, Sends, Departed,
//! StateChanged (if it has), EventEnded, StepFinished
//! ```

use std::sync::Arc;

use bytes::Bytes;
use wavetank_process::{
    Declaration, Description, FollowerProgress, Input, LocalTime, MessageKind, Observation, OperatorMistake,
    Outcome, RequestId,
    disk::FileName,
    raft_core::{LogIndex, LogSlice, NodeId, Term},
};

use super::{
    audit::Images,
    checks::{Inspector, SharedAuditor},
    servers::ObservedServers,
};
use crate::environment::{client::Recorder, network::MessageId, time::Time};

/// Something that has just happened on a server, or to it.
pub(crate) enum InternalFact<'a> {
    // The life of its processes.
    /// A version of the implementation is installed: at first, and at each upgrade.
    Installed(Installation<'a>),
    /// An operator error affects its next start. `is_allowed`: the implementation tolerates that error.
    Mistaken {
        kind: OperatorMistake,
        is_allowed: bool,
    },
    /// The operator has undone all errors.
    Corrected,
    Started,
    /// The process has stopped itself.
    Halted,
    SwitchedOff,
    /// The server is switched off, and its disk has been read again.
    Crashed,

    // Inputs.
    /// A client sends it a request, for the first time if that `is_new`.
    Requested {
        id: RequestId,
        bytes: &'a Bytes,
        is_new: bool,
    },
    /// A message reaches the server, which may be down or paused.
    Arrived {
        from: NodeId,
        id: MessageId,
        is_up: bool,
    },
    /// The process is about to handle a message that has a description.
    Receives(&'a Receipt<'a>),
    /// The process is about to handle an input of any kind.
    Handles {
        input: &'a Input,
        clock: LocalTime,
    },
    /// It has accepted a request for a leadership transfer in this term, although it does not lead.
    RelaysTransfer(Term),

    // Outputs.
    /// The process refuses the message that it is handling.
    RefusesMessage,
    /// It sends a message, which may lack a description. `is_inferred`: that was guessed from its state.
    Sends {
        to: NodeId,
        message: Option<&'a Description>,
        is_inferred: bool,
    },
    /// It answers or refuses a client's request.
    Replies {
        id: RequestId,
        outcome: &'a Outcome,
    },
    /// The network has taken a message in this `event` of the recording. `to` is `None` if the receiver is a
    /// client, and `id` is `None` if the message was dropped immediately.
    Departed {
        to: Option<NodeId>,
        id: Option<MessageId>,
        event: u64,
    },
    /// A client has accepted its response.
    ResponseAccepted {
        id: RequestId,
        response: Bytes,
    },

    // Its disk.
    /// The process writes to a file that the auditor reads.
    Writes(&'a FileWrite<'a>),
    /// Blocking code has changed any of these files.
    ChangedFiles(&'a dyn Images),
    /// It would leave these files if it were killed before its next file operation.
    MayBeKilled {
        files: &'a dyn Images,
        next_operation: &'a dyn Fn() -> String,
    },
    /// A sync has ended, and these files would survive a power loss.
    Synced(&'a dyn Images),
    /// Follows `Synced` if more of the log has become durable.
    Persisted,
    /// The disk must be read from the beginning, since no process runs and the files may have changed.
    DiskReset {
        cached: &'a dyn Images,
        durable: &'a dyn Images,
    },

    // Its state.
    /// The process is blocked, and has already reached this commit index.
    CommitsWhileBlocked(LogIndex),
    /// It shows a state that is recorded, but not checked: a service's status, or the state behind a violation.
    UncheckedState(&'a Observation),
    /// Its state or its log has changed in this event. `EventEnded` follows once the trace has the change.
    StateChanged(&'a Observation),
    /// Its state after an event.
    EventEnded(&'a Sighting<'a>),
    /// It has carried out everything that an input has caused.
    StepFinished(&'a Rest<'a>),
}

/// See [`InternalFact::Installed`].
pub(crate) struct Installation<'a> {
    pub(crate) declared: &'a Arc<Declaration>,
    /// The rules that this run may break, in addition to the declared deviations.
    pub(crate) allowed: &'a [String],
    /// The auditors of its written and of its durable log.
    pub(crate) written: Option<SharedAuditor>,
    pub(crate) durable: Option<SharedAuditor>,
}

/// See [`InternalFact::Receives`].
pub(crate) struct Receipt<'a> {
    pub(crate) from: NodeId,
    pub(crate) message: &'a Description,
    /// The kind of `message`, which takes time to look up.
    pub(crate) kind: MessageKind,
    /// The receiver's clock.
    pub(crate) clock: LocalTime,
    /// Whether disk requests are in flight. A process that blocks handles the message only later.
    pub(crate) waits_for_disk: bool,
    /// Whether the message is a reply to a leader that no longer waits for it.
    pub(crate) is_discarded: bool,
}

/// See [`InternalFact::Writes`].
pub(crate) struct FileWrite<'a> {
    pub(crate) file: &'a FileName,
    pub(crate) offset: u64,
    pub(crate) bytes: &'a [u8],
    /// The files with this write.
    pub(crate) files: &'a dyn Images,
}

/// See [`InternalFact::EventEnded`].
pub(crate) struct Sighting<'a> {
    /// `None` if this is the first state of the process.
    pub(crate) before: Option<&'a Observation>,
    pub(crate) now: &'a Observation,
    /// Whether [`InternalFact::StateChanged`] has come before.
    pub(crate) has_changed: bool,
    /// The log of a new process, if it shows that.
    pub(crate) recovered_log: Option<&'a LogSlice>,
}

/// See [`InternalFact::StepFinished`].
pub(crate) struct Rest<'a> {
    /// The server's clock. It is ahead of the time of the input if the process has blocked.
    pub(crate) clock: LocalTime,
    /// When the process wants to run again.
    pub(crate) deadline: Option<LocalTime>,
    /// Whether the process waits for nothing but new inputs, and has no fault.
    pub(crate) is_idle: bool,
    /// Whether one of its threads is held, or has just been.
    pub(crate) may_be_late: bool,
    /// What a leader reports about its followers, in the order of their IDs.
    pub(crate) followers: &'a [FollowerProgress],
}

/// What comes with every fact.
pub(crate) struct Context<'a> {
    pub(crate) servers: &'a mut ObservedServers,
    /// The server's process, if the fact comes from there.
    pub(crate) process: Option<&'a dyn Inspector>,
    /// The clients' history.
    pub(crate) recorder: &'a dyn Recorder,
    pub(crate) now: Time,
    /// The number of the event, as reports show it.
    pub(crate) event: u64,
}
