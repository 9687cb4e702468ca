//! Replica settings.
//!
//! # Two presets
//!
//! [`Config::new`] returns the recommended settings for a new cluster. [`Config::etcd`] sets no
//! limits, and behaves like etcd's Raft library with only the required options set. The presets
//! differ as follows:
//!
//! | setting | [`new`](Config::new) | [`etcd`](Config::etcd) | why |
//! |---|---|---|---|
//! | `pre_vote` | on | off | a server that rejoins after a partition should not depose a healthy leader |
//! | `check_quorum` | on | off | a leader that cannot reach a quorum should step down, and voters should not help depose a leader they are still hearing from |
//! | `refuse_stale_candidates` | on | off | a candidate with a stale term learns the current term (Figure 2); otherwise a removed server that keeps campaigning may always stay ahead of that candidate's term |
//! | `tell_commit_in_elections` | on | off | otherwise no server can win an election when the only servers that know a membership change is committed have been removed or have shorter logs (etcd issue 12359) |
//! | `heartbeat_interval` | 2 ticks | 1 tick | five heartbeats per election timeout are enough, which allows finer-grained ticks |
//! | `max_message_bytes` | 1 MiB | unlimited | one large message should not block all others on the same connection |
//! | `max_applying_bytes` | 64 MiB | unlimited | a replica that is catching up should not have to apply the whole log in one batch |
//! | `max_uncommitted_bytes` | 256 MiB | unlimited | a leader without a quorum would otherwise run out of memory |
//! | `forward_proposals` | off | on | a client should learn whether its proposal was appended, but a forwarded proposal may be lost or appended twice |
//! | `forward_requests` | off | on | as with proposals, the caller immediately gets an error that identifies the leader |
//! | `apply_before_durable` | off | on | a persistent state machine must not get ahead of its own log |
//! | `persist_commit_of_changes` | on | off | a restarted server must remember that a membership change was committed, because every other server that knows this may have been removed |
//! | `retry_automatic_leave` | on | off | the cluster must leave a joint configuration even if the first attempt failed during a leadership transfer |
//! | `conf_change_validation` | [`Refuse`](ConfChangeValidation::Refuse) | [`Replace`](ConfChangeValidation::Replace) | a client should be told when its proposed change had no effect |
//! | `step_down_on_removal` | on | off | otherwise the remaining servers would have to depose a leader that is no longer a voter |
//! | `hand_over_slow_disk` | on | off | a leader with a stalled disk keeps replicating and committing entries, but never replies to clients |
//!
//! If you use etcd-style leases ([`ReadMode::EtcdLease`]), see [`ReadMode::Lease`] for the
//! additional guarantees that it provides.
//!
//! Both presets differ from etcd in the following ways:
//!
//! - External input never causes a panic.
//! - Lost read requests are reported to the driver.
//! - During a transfer, the leader repeats `TimeoutNow` whenever the target answers a heartbeat.
//! - A leader must commit the first entry of its term before it serves a read, even if it is the
//!   only voter. This is because it may have committed entries beyond its recovered commit index
//!   before it restarted.
//! - A replica that was restored from a snapshot sends that same snapshot to its followers.
//! - A message waits for storage only if it depends on state that is not durable yet. This can also
//!   apply to a candidate's vote request.

use crate::id::{ByteCount, NodeId, Ticks};

/// The settings of a replica. All replicas in a cluster should use the same timing settings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// The id of this replica.
    pub id: NodeId,
    /// The base election timeout, T. A follower waits between T and 2T - 1 ticks to hear from a
    /// leader. T should be long enough to tolerate a few lost heartbeats.
    pub election_timeout: Ticks,
    /// The interval between the leader's heartbeats. Must be at least one tick.
    pub heartbeat_interval: Ticks,
    /// Enables pre-vote: a server checks that it could win an election before starting one. This
    /// prevents a partitioned server from deposing a healthy leader when it rejoins (§9.6).
    pub pre_vote: bool,
    /// When true, a leader steps down if it has not heard from a quorum for an election timeout.
    /// Voters also refuse to elect a new leader while they are hearing from the current one (§6.2,
    /// §4.2.3).
    pub check_quorum: bool,
    /// When true, a vote request with a stale term is rejected, as in Figure 2. Otherwise it is
    /// ignored. A pre-vote request with a stale term is always rejected.
    pub refuse_stale_candidates: bool,
    /// When true, election messages carry the last entry that the sender knows to be committed. The
    /// receiver treats that entry as committed if its own log contains it. This helps a server with
    /// an outdated configuration, which might otherwise need votes from servers that no longer
    /// exist, or that reject it because their logs are longer.
    pub tell_commit_in_elections: bool,
    /// The maximum payload size of one `AppendEntries` message, in bytes. A single entry is always
    /// allowed, regardless of its size.
    pub max_message_bytes: ByteCount,
    /// The maximum number of unacknowledged, non-empty `AppendEntries` messages per follower. Must
    /// be at least 1.
    pub max_inflight_messages: usize,
    /// The maximum number of unacknowledged payload bytes per follower. The last message sent may
    /// exceed this limit. Must be at least 1.
    pub max_inflight_bytes: ByteCount,
    /// The maximum [encoded size](crate::Entry::encoded_size) of the committed entries that the
    /// driver has received but not yet reported as applied. A single entry is always allowed,
    /// regardless of its size. Must be at least 1.
    pub max_applying_bytes: ByteCount,
    /// The maximum number of payload bytes that a leader may have appended but not yet applied.
    /// Proposals that would exceed this limit are rejected. If no entries are pending, one proposal
    /// of any size is accepted. Empty proposals are always accepted.
    pub max_uncommitted_bytes: ByteCount,
    /// When true, a follower forwards proposals to the leader instead of rejecting them. The
    /// proposer is never told whether a forwarded proposal was appended, and the network may
    /// duplicate it.
    pub forward_proposals: bool,
    /// When true, a follower forwards reads and leadership transfer requests to the leader instead
    /// of rejecting them.
    pub forward_requests: bool,
    /// Specifies how a leader confirms its leadership before serving a read.
    pub read_mode: ReadMode,
    /// When true, committed entries may be applied before they are durable on this replica. The
    /// entries are already stored on a quorum, but after a crash this replica's log may be missing
    /// entries that it had applied. A persistent state machine would then be ahead of its log.
    pub apply_before_durable: bool,
    /// When true, the commit index is persisted whenever it advances past a membership change, even
    /// if there is nothing else to write. The change is applied only once that write is durable (or
    /// immediately, with [`apply_before_durable`](Self::apply_before_durable)). Without this
    /// setting, a restarted server may count votes using a configuration whose voters no longer
    /// exist.
    pub persist_commit_of_changes: bool,
    /// When true, the leader retries the automatic exit from a joint configuration after every
    /// election timeout. Otherwise it only tries when it applies an entry. An attempt fails if a
    /// leadership transfer is in progress.
    pub retry_automatic_leave: bool,
    /// Specifies how a leader handles a proposed membership change that is invalid.
    pub conf_change_validation: ConfChangeValidation,
    /// When true, a leader steps down as soon as it applies a change that removes it from the
    /// voters. Otherwise the remaining servers have to depose it (§4.2.2).
    pub step_down_on_removal: bool,
    /// When true, a leader gives up leadership if its disk stalls, or falls an election timeout
    /// behind the disks of a quorum. It transfers leadership to another voter, or steps down if the
    /// transfer fails. Without this setting, the leader would keep replicating and committing
    /// entries, but its clients would have to wait for those entries to reach its own disk. With
    /// [`apply_before_durable`](Self::apply_before_durable), clients do not wait for the leader's
    /// disk, so the leader keeps its role.
    pub hand_over_slow_disk: bool,
    /// Whether to record events for [`Raft::take_events`](crate::Raft::take_events).
    pub record_events: bool,
    /// When true, the log maintains a running hash.
    /// [`Raft::state_digest`](crate::Raft::state_digest) then covers compacted entries as well, and
    /// does not need to read the whole log.
    pub keep_digests: bool,
}

impl Config {
    /// Returns the default settings: an election timeout of 10 to 19 ticks and a heartbeat every 2
    /// ticks. Every option that improves safety or avoids unnecessary elections is enabled.
    pub const fn new(id: NodeId) -> Self {
        Self {
            id,
            election_timeout: Ticks(10),
            heartbeat_interval: Ticks(2),
            pre_vote: true,
            check_quorum: true,
            refuse_stale_candidates: true,
            tell_commit_in_elections: true,
            max_message_bytes: ByteCount(1 << 20),
            max_inflight_messages: 256,
            max_inflight_bytes: ByteCount::UNLIMITED,
            max_applying_bytes: ByteCount(64 << 20),
            max_uncommitted_bytes: ByteCount(256 << 20),
            forward_proposals: false,
            forward_requests: false,
            read_mode: ReadMode::Quorum,
            apply_before_durable: false,
            persist_commit_of_changes: true,
            retry_automatic_leave: true,
            conf_change_validation: ConfChangeValidation::Refuse,
            step_down_on_removal: true,
            hand_over_slow_disk: true,
            record_events: false,
            keep_digests: false,
        }
    }

    /// Returns settings that match etcd's Raft library with only the required options set. See [the
    /// table](self#two-presets) for details.
    pub const fn etcd(id: NodeId) -> Self {
        Self {
            heartbeat_interval: Ticks(1),
            pre_vote: false,
            check_quorum: false,
            refuse_stale_candidates: false,
            tell_commit_in_elections: false,
            max_message_bytes: ByteCount::UNLIMITED,
            max_applying_bytes: ByteCount::UNLIMITED,
            max_uncommitted_bytes: ByteCount::UNLIMITED,
            forward_proposals: true,
            forward_requests: true,
            apply_before_durable: true,
            persist_commit_of_changes: false,
            retry_automatic_leave: false,
            conf_change_validation: ConfChangeValidation::Replace,
            step_down_on_removal: false,
            hand_over_slow_disk: false,
            ..Self::new(id)
        }
    }

    /// Whether voters must refuse to vote for other servers while the leader may hold a lease.
    pub(crate) fn keeps_lease(&self) -> bool {
        matches!(self.read_mode, ReadMode::Lease { .. })
    }

    /// Checks that the settings are valid.
    ///
    /// # Errors
    /// The first setting that is invalid.
    pub(crate) fn validate(&self) -> Result<(), ConfigError> {
        if self.heartbeat_interval < Ticks(1) {
            return Err(ConfigError::NoHeartbeat);
        }
        if self.election_timeout <= self.heartbeat_interval || Ticks(u64::MAX >> 2) < self.election_timeout {
            return Err(ConfigError::ElectionTimeout {
                election_timeout: self.election_timeout,
                heartbeat_interval: self.heartbeat_interval,
            });
        }
        if self.max_inflight_messages == 0 || self.max_inflight_bytes == ByteCount(0) {
            return Err(ConfigError::NothingInflight);
        }
        if self.max_applying_bytes == ByteCount(0) {
            return Err(ConfigError::NothingApplying);
        }
        self.validate_lease()
    }

    fn validate_lease(&self) -> Result<(), ConfigError> {
        let margin = match self.read_mode {
            ReadMode::Quorum => return Ok(()),
            ReadMode::EtcdLease => Ticks(0),
            ReadMode::Lease { margin } => margin,
        };
        if !self.check_quorum {
            return Err(ConfigError::LeaseWithoutCheckQuorum);
        }
        // Rounding takes two ticks, as in `Raft::holds_lease`.
        if self.election_timeout.0 <= margin.0.saturating_add(1) {
            return Err(ConfigError::LeaseMargin { margin, election_timeout: self.election_timeout });
        }
        Ok(())
    }
}

/// Specifies how a leader confirms its leadership before serving a read (§6.4).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ReadMode {
    /// The leader confirms its leadership with a quorum. This does not depend on clocks.
    #[default]
    Quorum,
    /// The leader serves reads immediately while it holds a lease, which is a promise from a quorum
    /// not to elect a different server. Without a lease, it confirms its leadership with a quorum.
    ///
    /// Leases work as follows:
    ///
    /// - After hearing from its leader, a voter grants no votes for one election timeout, even if
    ///   it learns of a higher term.
    /// - A voter also grants no votes for one election timeout after it starts, because it may have
    ///   heard from a leader just before restarting.
    /// - The lease starts at the time the leader *sent* the heartbeats that a quorum acknowledged.
    /// - Once the leader tells another server to take over, it holds no lease for the rest of its
    ///   term.
    ///
    /// Leases assume that ticks have the same length on all servers: two clocks may drift apart by
    /// at most `margin` over one election timeout. The driver must also [deliver ticks
    /// promptly](crate::Raft::advance).
    ///
    /// Leases can be enabled one server at a time, because replies from servers without leases do
    /// not count towards a lease. Before you restart a server with leases *disabled*, keep it down
    /// for one election timeout, because it will not remember the promises it made.
    Lease {
        /// The number of ticks by which the lease is shorter than the election timeout. Must be at
        /// most the election timeout minus 2.
        margin: Ticks,
    },
    /// The leader serves reads immediately for as long as it considers itself the leader, as in
    /// etcd. A deposed leader may therefore still serve reads: it only checks its quorum once per
    /// election timeout, and voters only withhold their votes while they know of a leader.
    EtcdLease,
}

/// Specifies how a leader handles a proposed membership change that is invalid for the current
/// configuration, or that arrives while another change may be in progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConfChangeValidation {
    /// The leader returns an error.
    Refuse,
    /// The leader appends an empty entry in place of the change, as etcd does.
    Replace,
    /// The leader appends the change without checking it. If the change is invalid when it is
    /// applied, it has no effect. This is unsafe unless a higher layer allows only one change at a
    /// time: after two changes, majorities of the first and last configurations may not overlap.
    Off,
}

/// The error returned when a [`Config`] is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ConfigError {
    /// The heartbeat interval is zero.
    #[error("heartbeat_interval must be at least 1 tick")]
    NoHeartbeat,
    /// The election timeout is so short that followers would time out between heartbeats, or it is
    /// unreasonably long.
    #[error(
        "election_timeout ({election_timeout}) must be longer than heartbeat_interval ({heartbeat_interval})"
    )]
    ElectionTimeout {
        /// The configured value.
        election_timeout: Ticks,
        /// The configured value.
        heartbeat_interval: Ticks,
    },
    /// An in-flight limit is zero, so entries could never be sent.
    #[error("max_inflight_messages and max_inflight_bytes must be at least 1")]
    NothingInflight,
    /// Leases are enabled without `check_quorum`, so voters could elect a new leader while a lease
    /// is still valid.
    #[error("leases require check_quorum, which stops voters from deposing an active leader")]
    LeaseWithoutCheckQuorum,
    /// The lease margin is so large that a lease would never be valid.
    #[error(
        "a lease margin of {margin} is too large: the election timeout ({election_timeout}) must be at least \
         2 ticks longer than the margin"
    )]
    LeaseMargin {
        /// The configured value.
        margin: Ticks,
        /// The configured value.
        election_timeout: Ticks,
    },
    /// `max_applying_bytes` is zero, so entries could never be applied.
    #[error("max_applying_bytes must be at least 1")]
    NothingApplying,
}
