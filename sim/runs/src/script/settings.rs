//! The cluster settings of a script, and their comparison with the defaults.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use wavetank_process::{LastingFault, RaftOptions, SnapshotOptions, Tuning};

use wavetank_engine::{
    cluster::ClusterOptions,
    environment::{
        client::ClientOptions,
        disk::{DiskOptions, FileSystem, Guarantees},
        network::NetworkOptions,
        time::Span,
    },
    language::Server,
};

/// The cluster of a scenario. Every setting has a default.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[serde(rename = "Cluster")]
pub struct ScenarioCluster {
    /// The initial number of voters, starting at n1. A cluster has at most 9 servers.
    pub voters: u64,
    /// The initial number of learners.
    pub learners: u64,
    /// The number of spare servers that can be added later.
    pub spares: u64,
    /// The number of clients, at most 9.
    pub clients: u64,
    /// Whether an election begins with a pre-vote.
    pub pre_vote: bool,
    /// Whether a leader steps down when it does not hear from a quorum.
    pub check_quorum: bool,
    /// The minimum election timeout, in ticks.
    pub election_timeout_ticks: u64,
    /// The time between two heartbeats, in ticks.
    pub heartbeat_ticks: u64,
    /// The maximum payload of one `AppendEntries`, in bytes. A message may always have one entry.
    /// Entries without a command count as 0 bytes, so `tuning` has a limit on their number.
    pub max_message_bytes: u64,
    /// The maximum number of unanswered `AppendEntries` per follower.
    pub max_inflight_messages: usize,
    /// Controls when servers take snapshots and how they send them.
    pub snapshots: SnapshotOptions,
    /// Advanced settings that few scenarios need.
    pub tuning: Tuning,
    /// The behaviour of the servers' file systems.
    pub file_system: FileSystem,
    /// Enables worst-case disks. With `as_documented`, a power loss may leave nearly any state that
    /// the man pages allow. With `ext4`, it only leaves states that ext4 can produce.
    pub strict_disks: Option<Guarantees>,
    /// A fault on a minority of the servers that `recover` does not heal.
    pub lasting_fault: Option<LastingFault>,
    /// Whether a leader is told when a message from it is lost because the receiver is down, in steps
    /// that let time pass. `recover` then also restarts the leader.
    pub reports_unreachable: bool,
    /// Whether `recover` ends with a removed server that rejoins with an empty disk. The implementation
    /// must [allow that](wavetank_process::Setup::allows_empty_rejoin).
    pub rejoins_empty: bool,
    /// The faults that `recover` must not inject, such as `["crash"]` or `["all"]`. Listing `"reorder"` keeps
    /// messages in order in all steps.
    pub without: Vec<String>,
    /// The rules that do not end this run, such as `["answer-current"]`. Use this to see what a
    /// broken rule does to clients.
    pub allow: Vec<String>,
    /// Stops time, so that a scenario can express any run: disks respond and timers fire only in the
    /// steps `complete`, `wake`, `settle` and `settle_among`. The value lists the initial random
    /// [choices](super::Step::Choose), such as `[]`.
    pub by_hand: Option<Vec<u64>>,
    /// The seed for election timeouts, a Raft's random numbers and the order of goroutines. With 0,
    /// these depend only on each server's id.
    pub timer_seed: u64,
    /// The length of a tick.
    pub tick: Span,
    /// How long a message takes to arrive, in steps that let time pass.
    pub latency: Span,
    /// The bytes per second that a link between servers carries. A message then takes longer the larger it is, and
    /// waits for earlier ones. Snapshots have a queue of their own, and count with the `pretended_bytes` in `snapshots`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bandwidth: Option<u64>,
    /// How long a client waits for an answer before it times out.
    pub client_timeout: Span,
    /// Adds random latency, message loss and clock drift, as in a random run.
    pub environment: Environment,
    /// The values of the implementation's own settings, as in `{"sync": "always"}`. Each defaults to its
    /// first value.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub settings: BTreeMap<String, String>,
}

/// The network, disks and clocks of a scenario that varies at random. The shrunk runs of services keep
/// the settings that their failure needs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Environment {
    /// The seed for all random choices up to `recover`. Without it, each choice is the mildest.
    pub seed: Option<u64>,
    /// How much longer than `latency` a message takes on average.
    pub latency_spread: Span,
    /// The number of messages per thousand that take 10 to 50 times longer.
    pub tail_permille: u64,
    /// The number of messages per thousand that are lost.
    pub loss_permille: u64,
    /// How long a disk takes for a request. For a service, 0 means 1 ms.
    pub disk_latency: Span,
    /// The drift of each server's clock, in parts per million.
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
    /// The server that a service loses at the end of its recovery phase, such as `leader`. If no majority would
    /// remain without that server, another one is lost, or none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub final_loss: Option<Server>,
}

impl Default for ScenarioCluster {
    fn default() -> Self {
        Self { clients: 1, ..Self::of(&ClusterOptions::default()) }
    }
}

impl ScenarioCluster {
    /// Creates the settings that correspond to a run's cluster options.
    pub fn of(cluster: &ClusterOptions) -> Self {
        let raft = cluster.raft.clone();
        Self {
            voters: cluster.voters,
            learners: cluster.learners,
            spares: cluster.spares,
            clients: cluster.clients.len() as u64,
            pre_vote: raft.pre_vote,
            check_quorum: raft.check_quorum,
            election_timeout_ticks: raft.election_timeout_ticks,
            heartbeat_ticks: raft.heartbeat_ticks,
            max_message_bytes: raft.max_message_bytes,
            max_inflight_messages: raft.max_inflight_messages,
            snapshots: raft.snapshots,
            tuning: raft.tuning,
            file_system: cluster.disk.file_system,
            strict_disks: cluster.disk.strict,
            lasting_fault: cluster.lasting_fault,
            reports_unreachable: cluster.reports_unreachable,
            rejoins_empty: cluster.rejoins_empty,
            without: cluster.without.clone(),
            allow: cluster.allow.clone(),
            by_hand: None,
            timer_seed: 0,
            tick: cluster.tick,
            latency: NetworkOptions::default().latency_mean,
            bandwidth: None,
            client_timeout: Span::from_secs(2),
            environment: Environment::default(),
            settings: cluster.settings.clone(),
        }
    }

    /// Returns the number of servers.
    pub fn servers(&self) -> u64 {
        self.voters.saturating_add(self.learners).saturating_add(self.spares)
    }

    /// Returns the simulator options for this cluster. Its clients do not start operations on their
    /// own.
    pub fn cluster_options(&self) -> ClusterOptions {
        let client =
            ClientOptions { operations: 0, timeout: self.client_timeout, ..ClientOptions::default() };
        let Environment { latency_spread, tail_permille, loss_permille, disk_latency, .. } = self.environment;
        ClusterOptions {
            voters: self.voters,
            learners: self.learners,
            spares: self.spares,
            tick: self.tick,
            raft: RaftOptions {
                election_timeout_ticks: self.election_timeout_ticks,
                heartbeat_ticks: self.heartbeat_ticks,
                pre_vote: self.pre_vote,
                check_quorum: self.check_quorum,
                max_message_bytes: self.max_message_bytes,
                max_inflight_messages: self.max_inflight_messages,
                snapshots: self.snapshots.clone(),
                tuning: self.tuning.clone(),
                ..RaftOptions::default()
            },
            network: NetworkOptions {
                latency_min: self.latency,
                latency_mean: Span(self.latency.0.saturating_add(latency_spread.0)),
                tail_permille,
                loss_permille,
                bandwidth: self.bandwidth,
                ..NetworkOptions::default()
            },
            disk: DiskOptions {
                latency_min: disk_latency,
                latency_mean: disk_latency,
                strict: self.strict_disks,
                file_system: self.file_system,
                reorder: self.by_hand.is_some(),
                ..DiskOptions::default()
            },
            clients: (0..self.clients).map(|_| client.clone()).collect(),
            lasting_fault: self.lasting_fault,
            reports_unreachable: self.reports_unreachable,
            rejoins_empty: self.rejoins_empty,
            without: self.without.clone(),
            allow: self.allow.clone(),
            drift_ppm: self.environment.drift_ppm.clone(),
            short_reads: self.environment.short_reads,
            prefixed_keys: self.environment.prefixed_keys,
            final_restart: self.environment.final_restart,
            final_loss: self.environment.final_loss,
            settings: self.settings.clone(),
        }
    }
}

/// Settings that differ from the defaults.
impl ScenarioCluster {
    /// Formats the settings that differ from the defaults. Returns `None` if there are none.
    pub fn settings(&self) -> Option<String> {
        unusual_settings(self)
    }

    /// Like [`settings`](Self::settings), but omits the settings that [do not
    /// reach](wavetank_process::Declaration::untold_settings) the implementation.
    pub fn settings_without(&self, untold: &[&str]) -> Option<String> {
        let usual = Self::default().as_value();
        let mut told = self.as_value();
        for name in untold {
            told[name] = usual[name].clone();
        }
        differences(&told, &usual)
    }

    /// Returns all settings as JSON.
    pub fn as_value(&self) -> Value {
        serde_json::to_value(self).expect("settings are names and plain values")
    }
}

/// The settings that differ from their defaults, as text; `None` if there are none.
pub(crate) fn unusual_settings<S: Default + Serialize>(settings: &S) -> Option<String> {
    let as_value = |settings| serde_json::to_value(settings).expect("settings are names and plain values");
    differences(&as_value(settings), &as_value(&S::default()))
}

/// The parts of a value that differ from another value, as text.
fn differences(value: &Value, usual: &Value) -> Option<String> {
    match (value, usual) {
        (same, usual) if same == usual => None,
        (Value::Object(fields), Value::Object(_)) => {
            let fields = fields.iter();
            let fields = fields
                .filter_map(|(name, value)| Some(format!("{name}: {}", differences(value, &usual[name])?)));
            Some(format!("({})", fields.collect::<Vec<_>>().join(", ")))
        }
        (Value::Null, _) => Some("None".to_owned()),
        // A duration is a text that begins with a digit. Any other text is the name of a variant.
        (Value::String(name), _) if name.starts_with(char::is_alphabetic) => Some(name.clone()),
        (plain, _) => Some(plain.to_string()),
    }
}
