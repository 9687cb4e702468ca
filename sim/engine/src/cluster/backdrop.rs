//! What reports have to know of a cluster, and what its events do not show. It is the first event of a
//! trace, so that a trace is all that a report needs.

use wavetank_process::{ClientId, Observation, Vocabulary, raft_core::NodeId};

use crate::{
    checking::{audit::DurableState, members::Members},
    environment::time::{Span, Time},
};

/// See the [module's page](self).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Backdrop {
    /// How many servers there are.
    pub servers: u64,
    /// The shortest election timeout.
    pub election_timeout: Span,
    /// That of the first implementation.
    pub vocabulary: Vocabulary,
    /// How the run has ended. `None` while it goes on, and if its last events were scheduled manually.
    pub end: Option<End>,
}

/// A cluster after the last event of its run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct End {
    /// The virtual time. The last event of the trace may be long before it.
    pub time: Time,
    /// When the next event would have been due.
    pub next_event: Option<Time>,
    /// The servers that run, and have no fault.
    pub healthy: Vec<HealthyServer>,
    /// The clients whose last answer was a refusal.
    pub refused: Vec<ClientId>,
}

/// A server of which progress can be expected.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct HealthyServer {
    /// The server.
    pub id: NodeId,
    /// What its process shows.
    pub state: Observation,
    /// The configuration that is in force on it.
    pub members: Members,
    /// What is on its disk; `None` without an auditor.
    pub durable: Option<DurableState>,
}

impl Backdrop {
    /// Which server is which, if the implementation numbers them in its own way.
    pub fn server_numbers(&self) -> Option<String> {
        let numbered =
            |id: u64| format!("n{id} is {}{}", if id == 1 { "server " } else { "" }, id % self.servers);
        let all = (1..=self.servers).map(numbered).collect::<Vec<_>>();
        self.vocabulary.last_server_is_zero.then(|| all.join(", "))
    }
}
