//! The cluster in which a script is played, and how its settings differ from the defaults.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use wavetank_process::{LastingFault, RaftOptions, SnapshotOptions, Tuning};

use crate::{
    cluster::ClusterOptions,
    environment::{
        client::ClientOptions,
        disk::{DiskOptions, FileSystem, Guarantees},
        network::NetworkOptions,
        time::Span,
    },
};

/// The cluster of a scenario. Every setting has a default.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[serde(rename = "Cluster")]
pub struct ScenarioCluster {
    /// The number of voters at the beginning, from n1 on. A cluster has at most 9 servers.
    pub voters: u64,
    /// The number of learners at the beginning.
    pub learners: u64,
    /// The number of further servers, which can be added later.
    pub spares: u64,
    /// The number of clients, at most 9.
    pub clients: u64,
    /// Whether an election begins with a pre-vote.
    pub pre_vote: bool,
    /// Whether a leader steps down when it does not hear from a quorum.
    pub check_quorum: bool,
    /// The base T of the election timeout, in ticks.
    pub election_timeout_ticks: u64,
    /// The time between two heartbeats, in ticks.
    pub heartbeat_ticks: u64,
    /// The most payload bytes in one `AppendEntries`; with 0 each message carries one entry.
    pub max_message_bytes: u64,
    /// The most unanswered `AppendEntries` to one follower.
    pub max_inflight_messages: usize,
    /// When servers take snapshots, and how snapshots are sent.
    pub snapshots: SnapshotOptions,
    /// Further settings, which few scenarios need.
    pub tuning: Tuning,
    /// How the file systems of the servers behave.
    pub file_system: FileSystem,
    /// What a power loss may leave: `as_documented` for all that the manual pages allow, or `ext4`. Without
    /// it, disks are milder.
    pub strict_disks: Option<Guarantees>,
    /// The fault that a minority of the servers has when `recover` has healed all others, and keeps to
    /// the end.
    pub lasting_fault: Option<LastingFault>,
    /// Manual scheduling. With this setting, time stands still: disks answer and timers fire only in the steps
    /// `complete`, `wake`, `settle` and `settle_among`. So every run can be written down. The numbers
    /// are the random [choices](super::Step::Choose) at the start.
    pub by_hand: Option<Vec<u64>>,
    /// The length of a tick.
    pub tick: Span,
    /// How long a message takes to arrive, in steps that let time pass.
    pub latency: Span,
    /// How long a client waits for an answer before it times out.
    pub client_timeout: Span,
}

impl Default for ScenarioCluster {
    fn default() -> Self {
        Self { clients: 1, ..Self::of(&ClusterOptions::default()) }
    }
}

impl ScenarioCluster {
    /// The cluster of a run.
    pub fn of(cluster: &ClusterOptions) -> Self {
        let mut raft = cluster.raft.clone();
        // Only old saved runs need this.
        raft.tuning.trusts_second_sync = false;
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
            by_hand: None,
            tick: cluster.tick,
            latency: NetworkOptions::default().latency_mean,
            client_timeout: Span::from_secs(2),
        }
    }

    /// The number of servers.
    pub fn servers(&self) -> u64 {
        self.voters.saturating_add(self.learners).saturating_add(self.spares)
    }

    /// The simulator's options for this cluster. Its clients start no operations of their own.
    pub fn cluster_options(&self) -> ClusterOptions {
        let client =
            ClientOptions { operations: 0, timeout: self.client_timeout, ..ClientOptions::default() };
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
            },
            network: NetworkOptions {
                latency_min: self.latency,
                latency_mean: self.latency,
                ..NetworkOptions::default()
            },
            disk: DiskOptions {
                strict: self.strict_disks,
                file_system: self.file_system,
                reorder: self.by_hand.is_some(),
                ..DiskOptions::default()
            },
            clients: (0..self.clients).map(|_| client.clone()).collect(),
            lasting_fault: self.lasting_fault,
            ..ClusterOptions::default()
        }
    }
}

/// Settings that differ from the defaults.
impl ScenarioCluster {
    /// These settings as text; `None` if there are none.
    pub fn settings(&self) -> Option<String> {
        unusual_settings(self)
    }

    /// The same for a report: without the settings that an implementation
    /// [is not told](wavetank_process::Declaration::untold_settings).
    pub fn settings_without(&self, untold: &[&str]) -> Option<String> {
        let usual = Self::default().as_value();
        let mut told = self.as_value();
        for name in untold {
            told[name] = usual[name].clone();
        }
        differences(&told, &usual)
    }

    /// All settings as JSON.
    #[doc(hidden)] // Internal.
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
