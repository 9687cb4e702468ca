//! Who and what is involved in a violation. Reports select their events by this.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use wavetank_process::{
    ClientId, RequestId,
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
    /// The interval in which a server has not done what it had to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub overdue: Option<Box<Overdue>>,
    /// The clients' operations that the message names. The HTML trace marks the entries that hold them.
    #[serde(skip)]
    pub operations: Box<[RequestId]>,
    /// The calls that the check of a service has named.
    #[serde(skip)]
    pub calls: Box<[RequestId]>,
    /// A description of each server's state at the time of the violation. Servers in the same state
    /// share a line.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub state: Vec<String>,
    /// The rules that this run [may break](crate::cluster::ClusterOptions::allow). The violation may be a mere
    /// consequence of that.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub after: Vec<String>,
    /// What to change in the adapter, if that is the likely cause. Reports then do not offer to allow the rule.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remedy: Option<Box<str>>,
    /// The message or client response that violated the invariant. It is never delivered, so it
    /// does not appear in the trace.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sent: Option<String>,
}

/// See [`About::overdue`]. The interval ends with the violation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Overdue {
    pub(crate) server: NodeId,
    pub(crate) since_event: u64,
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
