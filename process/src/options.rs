//! The settings of a Raft: those that a run gives it, and those that it demands of every run.

use std::collections::BTreeSet;

/// The settings that implementations share. All times are in ticks.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(default)]
pub struct RaftOptions {
    /// The base T of the election timeout: each timeout is a random number from `T..2T`.
    pub election_timeout_ticks: u64,
    /// The time between two heartbeats of a leader.
    pub heartbeat_ticks: u64,
    /// Whether a server asks the others whether it could win, before it starts an election.
    pub pre_vote: bool,
    /// Whether a leader steps down when no quorum replies to it.
    pub check_quorum: bool,
    /// The most payload bytes in one `AppendEntries`. A single entry may be larger.
    pub max_message_bytes: u64,
    /// The most unanswered `AppendEntries` to one follower.
    pub max_inflight_messages: usize,
    /// When snapshots are taken, and how they are sent.
    pub snapshots: SnapshotOptions,
    /// Settings that few clusters change.
    pub tuning: Tuning,
}

/// Settings that few clusters change. An implementation ignores the settings that it does not
/// support.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Tuning {
    /// The most payload bytes in flight to one follower, at least 1. The last message may exceed
    /// the limit.
    pub max_inflight_bytes: Option<u64>,
    /// The most bytes of entries that are applied at once, at least 1. A single entry may be
    /// larger.
    pub max_applying_bytes: Option<u64>,
    /// The most payload bytes of commands that a leader accepts before they are applied. If
    /// all accepted commands are applied, a leader accepts a command of any size.
    pub max_uncommitted_bytes: Option<u64>,
    /// By how many ticks a leader's lease is shorter than an election timeout. `None`: there is no
    /// lease, and a leader asks a quorum before it serves a read.
    pub lease_margin_ticks: Option<u64>,
    /// Whether a follower passes requests on to its leader instead of refusing them.
    pub forward_requests: bool,
    /// Whether committed entries are applied before they are durable on this server.
    pub apply_before_durable: bool,
    /// Whether a removed leader keeps leading until its process is ended.
    pub removed_leader_stays: bool,
    /// Whether an invalid membership change is replaced by a no-op entry instead of being refused.
    pub replace_unfit_changes: bool,
    /// How many bytes of a snapshot are made in one step, at least 1. The replica handles other
    /// inputs between two steps. `None`: 1 MiB.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub snapshot_step_bytes: Option<u64>,
    /// The length of the log at which a new snapshot is taken, as a multiple of the latest
    /// snapshot's length. `None`: four times. A smaller number saves memory and disk space, a
    /// larger one saves writes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub log_per_snapshot: Option<u64>,
    /// The most ticks for which the state machine is busy at a time, at least 1. Meanwhile the
    /// replica goes on, and committed entries wait, as in a server that applies them in the
    /// background. For simulations, and only for implementations that [allow
    /// it](crate::Adapter::APPLIES_LATER). `None`: the state machine is never busy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_busy_ticks: Option<u64>,
    /// Leave this off: it exists so that old saved runs, which lack the field, replay unchanged. With
    /// it, the built-in log only syncs its file when it is opened, and does not write the unsynced data
    /// again. That can lose data after a failed sync.
    #[serde(default = "saved_before")]
    pub trusts_second_sync: bool,
}

/// The value of [`Tuning::trusts_second_sync`] for files that do not have it.
fn saved_before() -> bool {
    true
}

/// When a [`Replica`](crate::Replica) takes snapshots, how many entries it keeps although a
/// snapshot covers them, and how it sends snapshots.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct SnapshotOptions {
    /// A snapshot is taken after this many applied entries. `None`: no number of entries causes a
    /// snapshot.
    pub snapshot_every_entries: Option<u64>,
    /// A snapshot is also taken after this many applied bytes of the log, or later if the latest
    /// snapshot [is long](Tuning::log_per_snapshot). `None`: no number of bytes causes a snapshot.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub snapshot_every_bytes: Option<u64>,
    /// How many entries stay in the log although a snapshot covers them, for followers that lag a
    /// little.
    pub keep_entries_behind_snapshot: u64,
    /// The most bytes of a snapshot in one message; at least 1.
    pub snapshot_chunk_bytes: u64,
}

impl Default for SnapshotOptions {
    /// No snapshots are taken.
    fn default() -> Self {
        Self {
            snapshot_every_entries: None,
            snapshot_every_bytes: None,
            keep_entries_behind_snapshot: 0,
            snapshot_chunk_bytes: 1 << 16,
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
        }
    }
}

/// What an implementation demands of the clusters in which it runs. By default it takes any.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Setup {
    /// Its shortest election timeout in ticks, if that is fixed. The simulator then changes the length
    /// of a tick, so that this many take as long as the election timeout of the run.
    pub election_ticks: Option<u64>,
    /// The numbers of voters with which a cluster can begin; empty if any number will do.
    pub cluster_sizes: BTreeSet<u64>,
    /// Whether the founding members begin in term 1, with an entry of that term in their logs. Some
    /// libraries keep the members there. The checks see an entry without a command.
    pub founding_entry: bool,
    /// Whether its members can change, but are all voters. Then no cluster begins with learners.
    pub lacks_learners: bool,
    /// Whether it saves nothing yet, so that a server would forget its promises in a crash. Then no
    /// server restarts.
    pub lacks_persistence: bool,
}

impl Setup {
    /// Whether a cluster can begin with this many voters.
    pub fn allows(&self, voters: u64) -> bool {
        self.cluster_sizes.is_empty() || self.cluster_sizes.contains(&voters)
    }

    /// The allowed number of voters that is nearest to this one.
    pub fn nearest_size(&self, voters: u64) -> u64 {
        self.cluster_sizes.iter().copied().min_by_key(|size| size.abs_diff(voters)).unwrap_or(voters)
    }
}
