//! What a violation is about, as data. Reports, signatures and the shrinker read this instead of its message.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use wavetank_process::{
    ClientId, LastOutput, RequestId,
    raft_core::{LogIndex, NodeId, Term},
};

/// The servers, terms and indexes involved in a violation or an event.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct About {
    /// The servers.
    pub servers: BTreeSet<NodeId>,
    /// The terms.
    pub terms: BTreeSet<Term>,
    /// The log indexes.
    pub indexes: BTreeSet<LogIndex>,
    /// The client whose latest request is involved.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub client: Option<ClientId>,
    /// What else tells this violation from similar ones, such as the templates of the lines before a crash.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub context: Option<Box<[String]>>,
    /// What a crashed program has printed last. Entries of earlier versions are matched against it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_output: Option<Box<LastOutput>>,
    /// The interval in which a server has not done what it had to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub overdue: Option<Box<Overdue>>,
    /// The clients' operations that the message names. The HTML trace marks the entries that hold them.
    #[serde(skip)]
    pub operations: Box<[RequestId]>,
    /// The message for a run that had no faults, if the usual one speaks of them.
    #[serde(skip)]
    pub message_without_faults: Option<Box<str>>,
    /// The calls that the check of a service has named.
    #[serde(skip)]
    pub calls: Box<[RequestId]>,
    /// A description of each server's state at the time of the violation. Servers in the same state
    /// share a line.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub state: Vec<String>,
    /// The [rule](crate::invariants) that was broken, if it is one that implementations may
    /// deliberately break.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rule: Option<String>,
    /// The rules that this run [may break](crate::cluster::ClusterOptions::allow). The violation may be a mere
    /// consequence of that.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub after: Vec<String>,
    /// What to change in the adapter, if that is the likely cause. Reports then do not offer to allow the rule.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remedy: Option<Box<str>>,
    /// The violated part of the invariant, if the invariant has several parts and this one is not a
    /// rule.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub clause: Option<Box<str>>,
    /// An identifier for the failure mode, if the check distinguishes several,
    /// such as `no-leader`. Unlike the messages, these identifiers stay the same in later versions,
    /// because files of known failures store them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kind: Option<Box<str>>,
    /// Where a stuck cluster is stuck. It comes from the trace, so it is added after the run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub diagnosis: Option<Box<Diagnosed>>,
    /// The allowed rule that a server has broken with the response at which a history became wrong.
    #[serde(skip)]
    pub allowed_response: Option<Box<str>>,
    /// A finer distinction within `kind`, such as a cluster with a single voter. Shrinking preserves
    /// it. It may differ between two failures caused by the same bug, and between versions of wavetank.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub detail: Option<Box<str>>,
    /// The circumstances of a violation whose `kind` covers many bugs, such as `after-restart`. Files of known
    /// failures store this too, but shrinking may change it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub symptom: Option<Box<str>>,
    /// An error that the implementation has returned, and that tells this violation from others of its kind.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<Box<str>>,
    /// The implementation's own explanation, if it exited, halted or rejected a message as impossible.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<Box<str>>,
    /// The message or client response that violated the invariant. It is never delivered, so it
    /// does not appear in the trace.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sent: Option<String>,
    /// The panic that caused the violation, if its source location is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub panic: Option<Box<Panicked>>,
    /// Whether the evidence rules out the correct designs for whose sake the rule only warns.
    #[serde(skip)]
    pub is_certain: bool,
    /// Whether an external implementation detected the violation itself and exited. If so, `clause`
    /// contains the entire invariant.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_self_reported: bool,
}

/// See [`About::diagnosis`]. Both texts are empty if the trace was examined without a result.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Diagnosed {
    /// Files of known failures store this.
    pub name: String,
    /// What the servers do, as a sentence.
    pub seen: String,
}

/// See [`About::overdue`]. The interval ends with the violation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Overdue {
    pub(crate) server: NodeId,
    pub(crate) since_event: u64,
}

/// A panic, or a crash of an implementation written in another language.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Panicked {
    /// The panic message.
    pub message: String,
    /// The source location of the panic.
    pub place: String,
    /// The function that panicked, if it is known and `place` does not name it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub function: Option<String>,
    /// The name of the function that called the one that panicked, if it is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub caller: Option<String>,
    /// The line that names the error, without the stack and the text that wavetank adds to `message`.
    #[serde(default)]
    pub error: String,
    /// The same line. A subprocess's line is cut at 2,000 characters here, and at 200 in `error`.
    #[serde(default)]
    pub whole_error: String,
    /// Whether the implementation is written in another language.
    pub is_program: bool,
}

impl About {
    /// Adds these servers.
    #[must_use]
    pub fn servers(mut self, servers: impl IntoIterator<Item = NodeId>) -> Self {
        self.servers.extend(servers);
        self
    }

    /// Adds these terms.
    #[must_use]
    pub fn terms(mut self, terms: impl IntoIterator<Item = Term>) -> Self {
        self.terms.extend(terms);
        self
    }

    /// Adds these log indexes.
    #[must_use]
    pub fn indexes(mut self, indexes: impl IntoIterator<Item = LogIndex>) -> Self {
        self.indexes.extend(indexes);
        self
    }
}
