//! What the supervisor of a server and its running service tell each other. It is the same for every kind of service.

use std::{collections::BTreeMap, iter};

use wavetank_process::{
    lack::Lack,
    preemption::{Hold, Preempted},
    raft_core::NodeId,
    service::{Arguments, Ending, Finding, Objection},
};
use xxhash_rust::xxh3::xxh3_128;

use crate::{
    parts::{lossy, push_part, take_part},
    start::Start,
};

/// What a service gets. It answers each input with events, of which the last is [`ServiceEvent::Idle`].
#[derive(Clone, Copy)]
pub(crate) enum ServiceInput<'i> {
    Start(&'i Start<'i>),
    /// Time has passed, or something has happened in the kernel.
    Wake,
    /// The syncs of a system call have ended. The service has chosen the ticket.
    Synced {
        ticket: u64,
        result: u64,
    },
    /// Calls one of the user's functions, which should return within `timeout` nanoseconds.
    Call {
        number: u64,
        arguments: &'i Arguments,
        timeout: u64,
    },
    Change(Change, NodeId),
    /// Preempts the next thread at this place, or at one of this class.
    Hold(&'i Hold),
    /// Resumes all preempted threads.
    Resume,
    /// Sends SIGTERM.
    Terminate,
}

/// A membership change.
#[derive(Clone, Copy)]
pub(crate) enum Change {
    Add,
    Remove,
}

pub(crate) enum ServiceEvent {
    /// All threads are blocked. The timer is the time at which the first one wakes.
    Idle {
        timer: Option<u64>,
        /// Whether a thread could continue, but has to let the other servers run first.
        is_midway: bool,
    },
    /// A set-up command has succeeded, and the next program begins.
    NextProgram,
    /// The call with this number has recorded this JSON.
    Recorded(u64, String),
    Found(u64, Finding),
    Finished(u64, Ending),
    Changed(Change, NodeId),
    Status(Sample),
    /// Threads have reached these places for the first time, and these threads are now held.
    Holds {
        places: Vec<String>,
        preempted: Vec<Preempted>,
    },
    /// The bytes of one write to a log. They may begin or end within a line.
    Printed(Source, Vec<u8>),
    /// A whole message, which may have several lines.
    Log(Source, String),
    /// See [`Notice::Stack`](wavetank_process::service::Notice::Stack).
    Stack(u64),
    /// Lines of JSON from the Antithesis SDK.
    Assertions(String),
    /// Lines of JSON with the [facts](wavetank_process::service::GroupFact) of its Raft.
    Facts(String),
    /// The simulation has refused this, and the service has continued.
    Gap(wavetank_process::counter::Gap),
    /// See [`Clue::SetUpCommand`](wavetank_process::service::Clue::SetUpCommand).
    SetUpCommand(Option<String>),
    /// See [`Clue::MissingFile`](wavetank_process::service::Clue::MissingFile).
    MissingFile(String),
    /// See [`Notice::Lack`](wavetank_process::service::Notice::Lack).
    Lack(Lack),
    /// An assertion of the client has failed with this error, outside any call.
    FailedAssertion {
        op: &'static str,
        error: String,
    },
    /// The service cannot continue. The text begins with a verb, such as "uses".
    Unsupported(String),

    /// Outside a run: what a Go service has registered, as JSON.
    Declaration(Vec<u8>),
    /// Outside a run: how an init function has used a file or socket.
    UseInInit(String),
    /// Outside a run: the result of the user's check.
    Verdict(Option<Objection>),
}

/// Where a log message comes from.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Source {
    Server,
    /// The real standard error of a Go service, to which `println` writes. It is read at the end of each input.
    Println,
    /// A binary's client.
    Client,
    /// The trace of a binary's system calls.
    Loader,
    /// A request or membership change has failed.
    Request,
    /// The status could not be read.
    Status,
    /// One of the user's functions has panicked after SIGTERM.
    Shutdown,
}

/// One reading of a server's status.
pub(crate) struct Sample {
    pub(crate) is_leader: bool,
    pub(crate) applied: u64,
    pub(crate) state: Option<State>,
}

/// Alternating names and values, as length-prefixed [parts](crate::parts). Most states are only hashed, and never decoded.
#[derive(Default)]
pub(crate) struct State(pub(crate) Vec<u8>);

impl State {
    pub(crate) fn push(&mut self, name: &str, value: &str) {
        push_part(&mut self.0, name.as_bytes());
        push_part(&mut self.0, value.as_bytes());
    }

    pub(crate) fn digest(&self) -> u128 {
        xxh3_128(&self.0)
    }

    pub(crate) fn entries(&self) -> BTreeMap<String, String> {
        let mut parts = &self.0[..];
        let mut text = || Some(lossy(take_part(&mut parts)?));
        iter::from_fn(|| Some((text()?, text()?))).collect()
    }
}

impl ServiceEvent {
    /// The user's check has returned this error, which is empty if it accepts the history.
    pub(crate) fn verdict(error: String) -> Self {
        Self::Verdict((!error.is_empty()).then_some(Objection::Violated(error)))
    }
}
