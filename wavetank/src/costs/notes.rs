//! What the meter notes between the steps of a run, because the cluster does not keep it.

use std::{collections::BTreeMap, ops::Range};

use wavetank_process::{Role, raft_core::NodeId};
use wavetank_sim::{cluster::Cluster, environment::time::Time};

#[derive(Default)]
pub(super) struct Notes {
    /// The state before the first measured step.
    pub(super) start: Mark,
    pub(super) latest: Mark,
    /// The steps that have waited for a server to catch up.
    pub(super) waits: BTreeMap<NodeId, Wait>,
    /// The positions of the messages that were sent during each step which delivers messages without their latency.
    pub(super) shortcuts: Vec<Range<usize>>,
}

/// The state of a cluster between two steps.
#[derive(Clone, Default)]
pub(super) struct Mark {
    pub(super) time: Time,
    /// How many messages have been sent.
    pub(super) messages: usize,
    pub(super) disk_operations: u64,
    /// The highest term so far.
    pub(super) term: u64,
    /// The highest term that a server leads now.
    pub(super) led_term: Option<u64>,
    /// These are kept while a server is down.
    servers: BTreeMap<NodeId, ServerMark>,
}

#[derive(Clone, Copy, Default)]
pub(super) struct ServerMark {
    /// Its highest commit index so far.
    pub(super) commit: u64,
    /// The last index of its log.
    pub(super) last: u64,
    pub(super) terms_entered: u64,
}

impl Mark {
    pub(super) fn advance(&mut self, cluster: &Cluster) {
        self.time = cluster.now();
        self.messages = cluster.messages().len();
        self.disk_operations = cluster.disk_requests();
        self.led_term = None;
        for observed in cluster.servers() {
            let server = self.servers.entry(observed.id).or_default();
            server.terms_entered = observed.terms_entered;
            let Some(shown) = cluster.shown(observed.id) else { continue };
            server.commit = server.commit.max(shown.commit.0);
            server.last = shown.last.index.0;
            self.term = self.term.max(shown.term.0);
            self.led_term = self.led_term.max((shown.role == Role::Leader).then_some(shown.term.0));
        }
    }

    pub(super) fn server(&self, id: NodeId) -> ServerMark {
        self.servers.get(&id).copied().unwrap_or_default()
    }

    /// The highest commit index of any server so far.
    pub(super) fn commit(&self) -> u64 {
        self.servers.values().map(|server| server.commit).max().unwrap_or(0)
    }
}

/// A step that has waited for a server to catch up.
#[derive(Clone, Copy)]
pub(super) struct Wait {
    pub(super) began: Time,
    /// `None` if the step has timed out.
    pub(super) ended: Option<Time>,
}
