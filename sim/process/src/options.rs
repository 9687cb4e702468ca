//! Raft settings: the options that a run passes to an implementation, and the implementation's
//! requirements for every run.

use std::collections::BTreeSet;

use crate::settings::Settings;

/// The settings common to all implementations. All durations are in ticks.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(default)]
pub struct RaftOptions {
    /// The base election timeout T. Each timeout is chosen at random from `T..2T`.
    pub election_timeout_ticks: u64,
    /// The interval between a leader's heartbeats.
    pub heartbeat_ticks: u64,
    /// Whether a server checks that it could win an election before starting one (PreVote).
    pub pre_vote: bool,
    /// Whether a leader steps down when it stops receiving replies from a quorum.
    pub check_quorum: bool,
    /// The maximum payload size of an `AppendEntries` message, in bytes. A single entry may exceed
    /// this limit.
    pub max_message_bytes: u64,
    /// The maximum number of unacknowledged `AppendEntries` messages per follower.
    pub max_inflight_messages: usize,
    /// Settings for taking and sending snapshots.
    pub snapshots: SnapshotOptions,
    /// Advanced settings that rarely need to be changed.
    pub tuning: Tuning,
    /// This run's value of each [setting that the implementation has declared](crate::Declaration::setting).
    #[serde(skip)]
    pub settings: Settings,
}

/// One of the [`RaftOptions`] that a correct Raft may ignore. See [`Declaration::options`](crate::Declaration::options).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum RaftOption {
    /// With [`RaftOptions::pre_vote`], a server holds a pre-vote before it enters a new term.
    PreVote,
    /// With [`RaftOptions::check_quorum`], a leader that hears no quorum steps down.
    CheckQuorum,
    /// With a low [`RaftOptions::max_message_bytes`], a leader sends many entries in several messages.
    MaxMessageBytes,
}

/// Advanced settings that rarely need to be changed. An implementation ignores any that it does not
/// support.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Tuning {
    /// The maximum number of in-flight payload bytes per follower. Must be at least 1. The last
    /// message may exceed the limit.
    pub max_inflight_bytes: Option<u64>,
    /// The maximum number of entries in an `AppendEntries` message. Must be at least 1. Unlike a limit in
    /// bytes, this also counts entries without a command.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_message_entries: Option<u64>,
    /// The maximum total size, in bytes, of the entries applied in one batch. Must be at least 1. A
    /// single entry may exceed the limit.
    pub max_applying_bytes: Option<u64>,
    /// The maximum total payload size, in bytes, of the commands that a leader has accepted but not
    /// yet applied. If no commands are pending, the leader accepts a command of any size.
    pub max_uncommitted_bytes: Option<u64>,
    /// The number of ticks by which a leader's lease is shorter than the election timeout. If
    /// `None`, leases are disabled and the leader contacts a quorum before serving a read.
    pub lease_margin_ticks: Option<u64>,
    /// Whether a follower forwards requests to its leader instead of refusing them.
    pub forward_requests: bool,
    /// Whether committed entries are applied before they are durable on this server.
    pub apply_before_durable: bool,
    /// Whether a leader that has been removed from the cluster remains leader until its process is
    /// stopped.
    pub removed_leader_stays: bool,
    /// Whether an invalid membership change is replaced by a no-op entry instead of being refused.
    pub replace_unfit_changes: bool,
    /// The number of snapshot bytes to serialize per step. Must be at least 1. The replica handles
    /// other inputs between steps. If `None`, 1 MiB is used.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub snapshot_step_bytes: Option<u64>,
    /// The log size that triggers a new snapshot, as a multiple of the size of the latest snapshot.
    /// If `None`, the factor is 4. A smaller value saves memory and disk space, while a larger one
    /// reduces writes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub log_per_snapshot: Option<u64>,
    /// The maximum number of consecutive ticks for which the state machine can be busy. Must be at
    /// least 1. While it is busy, the replica keeps running and committed entries are queued, as in
    /// a server that applies them in the background. This is meant for simulations, and only
    /// affects implementations that [allow it](crate::Adapter::APPLIES_LATER). If `None`, the state
    /// machine is never busy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_busy_ticks: Option<u64>,
    /// Whether a replica also takes a snapshot just before it applies the first entry of a new term.
    /// That snapshot ends below the commit index, where the logs of other servers may conflict with
    /// it. Like `max_busy_ticks`, this is meant for simulations, and only affects implementations
    /// that [allow it](crate::Adapter::APPLIES_LATER).
    pub snapshots_at_term_end: bool,
    /// Has no effect. Old saved runs have this setting, so it is read and ignored.
    #[serde(skip_serializing, deserialize_with = "ignore_flag")]
    pub trusts_second_sync: (),
}

fn ignore_flag<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<(), D::Error> {
    <bool as serde::Deserialize>::deserialize(deserializer).map(drop)
}

/// Controls when a [`Replica`](crate::Replica) takes snapshots, how many entries it retains after
/// taking one, and how it sends them.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct SnapshotOptions {
    /// The number of applied entries after which a snapshot is taken. If `None`, the entry count
    /// never triggers a snapshot.
    pub snapshot_every_entries: Option<u64>,
    /// The number of applied log bytes after which a snapshot is taken. The threshold is higher if
    /// the latest snapshot [is large](Tuning::log_per_snapshot). If `None`, the log size never
    /// triggers a snapshot.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub snapshot_every_bytes: Option<u64>,
    /// The number of entries to retain in the log even though a snapshot covers them, so that
    /// slightly lagging followers can catch up.
    pub keep_entries_behind_snapshot: u64,
    /// The maximum number of snapshot bytes per message. Must be at least 1.
    pub snapshot_chunk_bytes: u64,
    /// The size that every snapshot is pretended to have, so that its transfer takes time on a link with a
    /// bandwidth. `snapshot_chunk_bytes` then refers to this size. This is meant for simulations.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pretended_bytes: Option<u64>,
}

impl Default for SnapshotOptions {
    /// Returns options with snapshots disabled.
    fn default() -> Self {
        Self {
            snapshot_every_entries: None,
            snapshot_every_bytes: None,
            keep_entries_behind_snapshot: 0,
            snapshot_chunk_bytes: 1 << 16,
            pretended_bytes: None,
        }
    }
}

impl Default for RaftOptions {
    fn default() -> Self {
        Self {
            election_timeout_ticks: 10,
            heartbeat_ticks: 2,
            pre_vote: true,
            check_quorum: true,
            max_message_bytes: 1 << 20,
            max_inflight_messages: 64,
            snapshots: SnapshotOptions::default(),
            tuning: Tuning::default(),
            settings: Settings::new(),
        }
    }
}

/// An implementation's requirements for the clusters it runs in. By default, there are none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Setup {
    /// The implementation's minimum election timeout in ticks, if it is fixed. The simulator then
    /// scales the tick length so that this number of ticks equals the run's election timeout.
    pub election_ticks: Option<u64>,
    /// The supported numbers of initial voters. An empty set allows any number.
    pub cluster_sizes: BTreeSet<u64>,
    /// Whether the initial members start in term 1, with an entry from that term already in their
    /// logs. Some libraries store the initial configuration in this entry. The checks see it as an
    /// entry without a command.
    pub founding_entry: bool,
    /// Whether the implementation supports membership changes but not learners. If so, clusters
    /// never start with learners.
    pub lacks_learners: bool,
    /// Whether the implementation does not persist its state yet, so that a crash would make a
    /// server forget its promises. If so, servers are never restarted.
    pub lacks_persistence: bool,
    /// Whether a removed server must never rejoin under the same id. If so, random runs never add
    /// it back, and scenario steps that try to do so are refused.
    pub never_reuses_ids: bool,
    /// Whether a removed server may rejoin under the same id with an empty disk, even if replies
    /// from before its removal are still in flight. If so, some random runs end with that.
    pub allows_empty_rejoin: bool,
    /// Specifies how many voters a leader needs to commit an entry or to confirm a read.
    pub commit_quorum: CommitQuorum,
    /// Multiplies the time that a cluster has to recover after its faults, by at most 1,000.
    pub recovery_factor: Option<u64>,
}

/// Specifies how many voters a leader needs to commit an entry or to confirm a read. Elections always
/// need a majority.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum CommitQuorum {
    /// More than half of the voters.
    #[default]
    Majority,
    /// At least half of the voters: two of four, but still three of five. This is safe because such a
    /// set overlaps with every majority.
    Half,
}

impl Setup {
    /// Returns `true` if a cluster can start with the given number of voters.
    pub fn allows(&self, voters: u64) -> bool {
        self.cluster_sizes.is_empty() || self.cluster_sizes.contains(&voters)
    }

    /// Returns the supported number of voters that is closest to `voters`.
    pub fn nearest_size(&self, voters: u64) -> u64 {
        self.cluster_sizes.iter().copied().min_by_key(|size| size.abs_diff(voters)).unwrap_or(voters)
    }
}
