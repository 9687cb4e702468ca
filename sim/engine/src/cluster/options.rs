//! Configuration for a simulated cluster.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use wavetank_process::{LastingFault, RaftOptions, raft_core::NodeId};

use crate::{
    checking::{members::Members, names},
    environment::{client::ClientOptions, disk::DiskOptions, network::NetworkOptions, time::Span},
    language::Server,
};

/// Stands for every kind of fault, among those that are turned off.
pub const ALL_FAULTS: &str = "all";

/// Configuration for a simulated cluster. Changing any value causes the same seed to produce a
/// different run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
// A saved run may spell out the name of this type, and has this one for it.
#[serde(rename = "TankOptions")]
pub struct ClusterOptions {
    /// The initial number of voters, which are numbered from n1.
    pub voters: u64,
    /// The initial number of learners, which are numbered after the voters.
    pub learners: u64,
    /// The number of spare servers. These run from the start, but are not members until a
    /// membership change adds them.
    pub spares: u64,
    /// The Raft settings used by every server.
    pub raft: RaftOptions,
    /// The duration of a tick, measured by the server's local clock.
    pub tick: Span,
    /// The clock drift of each server in parts per million. A negative value makes the clock run
    /// slow. Servers that are not listed have no drift.
    pub drift_ppm: Vec<i64>,
    /// Whether some TCP segments of a service arrive in two parts.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub short_reads: bool,
    /// Whether the keys that wavetank chooses for a service begin with `wt`, so that the service's own
    /// operations do not meet them.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub prefixed_keys: bool,
    /// Whether the recovery phase of a service restarts all members before its final reads.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub final_restart: bool,
    /// The server that a service loses at the end of its recovery phase. The others must continue to serve.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub final_loss: Option<Server>,
    /// The values of the implementation's own settings, as in `{"sync": "always"}`. A missing one has its first value.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub settings: BTreeMap<String, String>,
    /// The network options.
    pub network: NetworkOptions,
    /// The disk options.
    pub disk: DiskOptions,
    /// The clients.
    pub clients: Vec<ClientOptions>,
    /// A persistent fault that affects a minority of the servers at the end of the recovery phase.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lasting_fault: Option<LastingFault>,
    /// Whether a leader is told when a message from it is lost because the receiver is down.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub reports_unreachable: bool,
    /// Whether the recovery phase ends with a removed server that rejoins with an empty disk.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub rejoins_empty: bool,
    /// The faults that the simulator never injects by itself, even in the recovery phase, by their
    /// names in reports.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub without: Vec<String>,
    /// The [rules](crate::invariants) that the servers may break in this run.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub allow: Vec<String>,
}

impl Default for ClusterOptions {
    /// Returns options for three servers with a 10 ms tick, no network faults and no clients.
    fn default() -> Self {
        Self {
            voters: 3,
            learners: 0,
            spares: 0,
            raft: RaftOptions::default(),
            tick: Span::from_millis(10),
            drift_ppm: Vec::new(),
            short_reads: false,
            prefixed_keys: false,
            final_restart: false,
            final_loss: None,
            settings: BTreeMap::new(),
            network: NetworkOptions::default(),
            disk: DiskOptions::default(),
            clients: Vec::new(),
            lasting_fault: None,
            reports_unreachable: false,
            rejoins_empty: false,
            without: Vec::new(),
            allow: Vec::new(),
        }
    }
}

impl ClusterOptions {
    /// Returns the time between two heartbeats of a leader.
    pub fn heartbeat_interval(&self) -> Span {
        self.tick * self.raft.heartbeat_ticks
    }

    /// Returns an upper bound for randomized election timeouts. Every timeout is at least one tick
    /// shorter.
    pub fn longest_election_timeout(&self) -> Span {
        self.tick * (2 * self.raft.election_timeout_ticks)
    }

    /// The same cluster with ticks of which this many make an election timeout. Timeouts and heartbeats
    /// take as long as before.
    pub(super) fn with_election_ticks(mut self, ticks: u64) -> Self {
        let before = self.raft.election_timeout_ticks;
        self.tick = self.tick * before / ticks;
        self.raft.election_timeout_ticks = ticks;
        self.raft.heartbeat_ticks = (self.raft.heartbeat_ticks * ticks / before).max(1);
        self
    }

    /// Returns `true` if a violation of this check is only meaningful when all clocks advance
    /// together, because leaders may serve lease-based reads. If some clocks run ahead of the
    /// others, even a correct implementation can return a wrong response.
    pub fn needs_equal_clocks(&self, check: &str) -> bool {
        self.raft.tuning.lease_margin_ticks.is_some() && names::is_about_answers(check)
    }

    /// Returns `true` if the fault with this name is turned off.
    pub fn is_without(&self, fault: &str) -> bool {
        self.without.iter().any(|name| name == fault || name == ALL_FAULTS)
    }

    /// Returns the total number of servers.
    pub fn servers(&self) -> u64 {
        self.voters.saturating_add(self.learners).saturating_add(self.spares)
    }

    /// Returns the initial membership of the cluster.
    pub fn founding_members(&self) -> Members {
        Members::founding(self.voter_ids(), self.learner_ids())
    }

    /// The voters when the cluster begins.
    pub(super) fn voter_ids(&self) -> impl Iterator<Item = NodeId> + use<> {
        (1..=self.voters).filter_map(NodeId::new)
    }

    /// The learners when the cluster begins.
    pub(super) fn learner_ids(&self) -> impl Iterator<Item = NodeId> + use<> {
        (self.voters + 1..=self.voters + self.learners).filter_map(NodeId::new)
    }
}
