//! Compares the states that the servers of a service report in their statuses.

use std::collections::BTreeSet;

use litemap::LiteMap;
use wavetank_process::raft_core::{LogIndex, NodeId};

use super::past::{Past, Pasts};
use crate::checking::{checks::CheckCounters, servers::ObservedServers};

#[derive(Clone, Default)]
pub(crate) struct ReportedStates {
    /// The first state that was reported for each applied index.
    first: LiteMap<LogIndex, ReportedState>,
    pasts: Pasts,
    counters: CheckCounters,
}

#[derive(Clone)]
struct ReportedState {
    digest: u128,
    server: NodeId,
    /// All servers that have reported it.
    agreeing: BTreeSet<NodeId>,
    /// What may have made this state wrong. It is empty once another server has reported the same state.
    past: Past,
}

/// The earlier state from which a reported one differs.
pub(crate) struct Disagreement {
    /// The server that has reported it first, and all that have.
    pub(crate) first: NodeId,
    pub(crate) agreeing: BTreeSet<NodeId>,
    /// What has happened to the two servers since their states were last known to be right.
    pub(crate) symptom: &'static str,
}

impl ReportedStates {
    pub(crate) fn counters(&self) -> CheckCounters {
        self.counters
    }

    pub(crate) fn is_known(&self, index: LogIndex, digest: u128) -> bool {
        self.first.get(&index).is_some_and(|first| first.digest == digest)
    }

    /// Whether this is another state than the oldest. To compare states that never change would prove nothing.
    pub(crate) fn is_changed(&self, digest: u128) -> bool {
        self.first.first().is_some_and(|(_, oldest)| oldest.digest != digest)
    }

    pub(crate) fn note_switch_off(&mut self, server: NodeId, has_lost_power: bool) {
        self.pasts.switched_off(server, has_lost_power);
    }

    pub(crate) fn note_restore(&mut self, server: NodeId) {
        self.pasts.restored(server);
    }

    /// A server reports its state at an applied index.
    pub(crate) fn check(
        &mut self,
        server: NodeId,
        index: LogIndex,
        digest: u128,
        servers: &ObservedServers,
    ) -> Option<Disagreement> {
        let is_changed = self.is_changed(digest);
        let past = self.pasts.of(server);
        let first = self.first.entry(index).or_insert(ReportedState {
            digest,
            server,
            agreeing: BTreeSet::new(),
            past,
        });
        self.counters.count(is_changed && first.server != server);
        if first.digest != digest {
            let symptom = first.past.or(past).name();
            return Some(Disagreement { first: first.server, agreeing: first.agreeing.clone(), symptom });
        }
        first.agreeing.insert(server);
        if first.server != server {
            first.past = Past::default();
            self.pasts.clear(server);
            if servers[first.server].observation.is_some_and(|now| now.machine_digest == digest) {
                self.pasts.clear(first.server);
            }
        }
        None
    }
}
