//! A single table of everything that varies between runs: cluster settings, the environment and
//! faults.
//!
//! The following types are generated from the table:
//!
//! - [`FaultModel`]: the range of values that a run may use for each parameter.
//! - `ChosenAmounts`: the values chosen for a single run.
//! - [`FaultKind`] and [`Budget`]: the faults that are injected at a specific point in time.
//!
//! # Adding a fault or a setting
//!
//! Add a row to the table:
//!
//! - A fault that strikes at some moment, such as a crash, goes at the end of `faults`. After `by`,
//!   name its function or value in a module of the fault injector, and then any fields of its `Spec`
//!   that differ from the defaults. `fault_injector/fault.rs` describes both.
//! - A rate-based fault, such as message loss, goes under `rates`, and a setting goes under
//!   `settings`. `RunOptions::of` copies both into a run's configuration, and `swarm/validate.rs`
//!   defines their limits. A rate also needs a counter in `Counters::into_report`, and its name
//!   must be added to `wavetank/tests/common/richness.rs`.
//!
//! `ClusterOptions::disk` applies to all servers. To change one server's disk temporarily, use
//! `Action::SetDisk`. After `needs`, list the capabilities without which the fault does not apply.
//! They are defined in `cluster/implementation/capability.rs`.
//!
//! After such a change, each seed produces a different run. Record the new runs with
//! `.ci/update_seeds`.

use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};
use wavetank_process::LastingFault;

use wavetank_engine::{
    cluster::implementation::{Capability, Implementation},
    environment::{
        choices::{Choices, Site, labels},
        network::REORDER,
    },
};

/// Specifies how the value of a parameter is chosen for each run. For a boolean parameter, 1 means
/// on and 0 means off.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Amount {
    /// A value from this range in every run.
    Within(RangeInclusive<u64>),
    /// Zero in half of the runs, and a value from this range in the rest.
    Sometimes(RangeInclusive<u64>),
    /// One of these values. A value that is listed twice is chosen twice as often.
    OneOf(Vec<u64>),
}

/// An amount is chosen at a [site](Site::subject) with two parts: the address of the amount, and a
/// second part. The second part is this constant if a single choice decides the amount.
const WHOLE: u64 = 0;
/// For [`Amount::Sometimes`], the choice at [`WHOLE`] decides whether there is any, and the choice
/// at this part decides how much.
const PART: u64 = 1;
/// The second part for the share of the first server or client. The next numbers are for the other
/// servers or clients.
const FIRST_SHARE: u64 = 2;

/// The site of a choice that belongs to the configuration of a run.
const fn site(address: u64, part: u64) -> Site {
    Site { label: labels::SWARM, subject: [address, part] }
}

/// Chooses the share of one server or client, for amounts that differ between them.
pub(crate) fn choose_share(
    address: u64,
    place: u64,
    range: RangeInclusive<u64>,
    choices: &mut Choices,
) -> u64 {
    choices.range(site(address, FIRST_SHARE + place), *range.start(), *range.end())
}

impl Amount {
    /// Zero, or off, in every run.
    pub const NONE: Self = Self::exactly(0);
    /// On in every run.
    pub const ON: Self = Self::exactly(1);

    /// Returns an amount that has the same value in every run.
    pub const fn exactly(amount: u64) -> Self {
        Self::Within(amount..=amount)
    }

    /// The least and the most that can be chosen; `None` if there is nothing to choose from.
    pub(crate) fn bounds(&self) -> Option<(u64, u64)> {
        match self {
            Self::Within(range) | Self::Sometimes(range) if range.is_empty() => None,
            Self::Within(range) => Some((*range.start(), *range.end())),
            Self::Sometimes(range) => Some((0, *range.end())),
            Self::OneOf(amounts) => Some((*amounts.iter().min()?, *amounts.iter().max()?)),
        }
    }

    /// Chooses the amount for one run.
    ///
    /// # Panics
    /// When there is nothing to choose from.
    pub(crate) fn choose(&self, address: u64, choices: &mut Choices) -> u64 {
        match self {
            Self::Within(range) => choices.range(site(address, WHOLE), *range.start(), *range.end()),
            Self::Sometimes(range) if choices.chance(site(address, WHOLE), 1, 2) => {
                choices.range(site(address, PART), *range.start(), *range.end())
            }
            Self::Sometimes(_) => 0,
            Self::OneOf(amounts) => *choices.pick(site(address, WHOLE), amounts),
        }
    }
}

fn offers_all(program: &dyn Implementation, needs: &[Capability]) -> bool {
    needs.iter().all(|need| program.offers(*need))
}

/// Makes the types of the table below.
macro_rules! table {
    (
        settings { $($(#[$about:meta])+ $setting:ident[$address:expr] = $usual:expr;)+ }
        rates { $($(#[doc = $rate_about:literal])+ $rate:ident[$rate_address:expr] = $rate_usual:expr,
            $rate_kind:ident $rate_name:literal, needs [$($rate_need:ident),*];)+ }
        faults { $($(#[doc = $fault_about:literal])+ $fault:ident[$fault_address:expr] = $fault_usual:expr,
            $kind:ident $name:literal, needs [$($fault_need:ident),*],
            by $behaviour:expr $(, $option:ident: $value:expr)*;)+ }
    ) => {
        /// The `Spec` of each fault. The fault injector expands this, so the names after `by` are its own.
        macro_rules! fault_specs {
            () => {{
                use {Armed::*, Phase::*, Precedence::*};
                [$(Spec { $($option: $value,)* ..Spec::new(FaultKind::$kind, $behaviour) }),+]
            }};
        }
        pub(super) use fault_specs;

        /// The range of settings and faults from which each run's configuration is chosen.
        ///
        /// The default model is broad: it covers clusters of one to seven voters, limits ranging
        /// from tiny to unlimited, and every kind of fault. To pin a value or disable a fault,
        /// override its field:
        ///
        /// ```
        /// # use wavetank_runs::random::swarm as wavetank;
        /// use wavetank::{Amount, FaultModel};
        ///
        /// let model = FaultModel {
        ///     voters: Amount::OneOf(vec![3, 5]),
        ///     pre_vote: Amount::NONE,
        ///     loss_permille: Amount::Sometimes(1..=50),
        ///     transfers: Amount::NONE,
        ///     ..FaultModel::default()
        /// };
        /// assert_eq!(model.validate(), Ok(()));
        /// ```
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub struct FaultModel {
            $($(#[$about])+ pub $setting: Amount,)+
            $($(#[doc = $rate_about])+ pub $rate: Amount,)+
            $(#[doc = "Occurrences of this fault per run:"] $(#[doc = $fault_about])+ pub $fault: Amount,)+
            /// The names that were passed to [`without`](Self::without).
            pub turned_off: Vec<String>,
        }

        impl Default for FaultModel {
            fn default() -> Self {
                use Amount::{OneOf, Sometimes, Within};
                Self {
                    $($setting: $usual,)+
                    $($rate: $rate_usual,)+
                    $($fault: $fault_usual,)+
                    turned_off: Vec::new(),
                }
            }
        }

        impl FaultModel {
            /// Returns the default model with all faults disabled: no messages are lost, no server
            /// fails or is busy, and clocks do not drift. Use it as a starting point to test only
            /// selected faults.
            pub fn without_faults() -> Self {
                Self {
                    $($rate: Amount::NONE,)+
                    $($fault: Amount::NONE,)+
                    busy_state_machines: Amount::NONE,
                    ..Self::default()
                }
            }

            /// The name of each fault in reports, and the name of its field.
            pub const FAULT_NAMES: &[(&str, &str)] =
                &[$(($name, stringify!($fault)),)+ $(($rate_name, stringify!($rate)),)+];

            /// The name of each fault in reports, and its documentation.
            const DOCUMENTED: &[(&str, &str)] =
                &[$(($name, concat!($($fault_about),+)),)+ $(($rate_name, concat!($($rate_about),+)),)+];

            /// Returns this model without the faults that have these names in reports.
            #[must_use]
            pub fn without(mut self, names: &[String]) -> Self {
                for name in names {
                    match name.as_str() {
                        $($name => self.$fault = Amount::NONE,)+
                        $($rate_name => self.$rate = Amount::NONE,)+
                        _ => (),
                    }
                }
                self.turned_off.extend_from_slice(names);
                self.turned_off.sort();
                self.turned_off.dedup();
                self
            }

            /// Returns the names in reports of the faults that this model never chooses, although the default does.
            pub fn absent_faults(&self) -> Vec<&'static str> {
                let usual = Self::default();
                let faults = [$(($name, &self.$fault, &usual.$fault),)+ $(($rate_name, &self.$rate, &usual.$rate),)+];
                let absent = faults.into_iter().filter(|(_, own, usual)| **own == Amount::NONE && own != usual);
                absent.map(|(name, ..)| name).collect()
            }

            /// Returns whether the implementation offers all that the fault with this name in reports needs. `None` if
            /// the name is not that of a fault which runs draw by itself, but of a variant or a class.
            pub fn is_offered(fault: &str, program: &dyn Implementation) -> Option<bool> {
                match fault {
                    // Each lasting fault is counted under its own name.
                    _ if fault == "lasting_fault" => None,
                    $($name => Some(FaultKind::$kind.applies_to(program)),)+
                    $($rate_name => Some(offers_all(program, &[$(Capability::$rate_need),*])),)+
                    _ => {
                        let lasting = LastingFault::ALL.iter().find(|lasting| lasting.name() == fault)?;
                        Some(program.declaration().endures.contains(lasting))
                    }
                }
            }

            /// Returns every amount along with its name.
            pub fn amounts(&self) -> Vec<(&'static str, &Amount)> {
                vec![
                    $((stringify!($setting), &self.$setting),)+
                    $((stringify!($rate), &self.$rate),)+
                    $((stringify!($fault), &self.$fault),)+
                ]
            }

            /// Calls `choose` with each amount and its address, in the same order as
            /// [`amounts`](Self::amounts).
            pub fn choose(&self, choose: &mut dyn FnMut(u64, &Amount) -> u64) -> ChosenAmounts {
                ChosenAmounts {
                    $($setting: choose($address, &self.$setting),)+
                    $($rate: choose($rate_address, &self.$rate),)+
                    $($fault: choose($fault_address, &self.$fault),)+
                }
            }
        }

        /// The amounts that were chosen for one run from a [`FaultModel`].
        #[derive(Clone, Debug)]
        pub struct ChosenAmounts {
            $(pub $setting: u64,)+
            $(pub $rate: u64,)+
            $(pub $fault: u64,)+
        }

        impl ChosenAmounts {
            /// Removes the faults that need a capability which the implementation does not offer.
            pub(crate) fn keep_offered(&mut self, program: &dyn Implementation) {
                $(if !offers_all(program, &[$(Capability::$rate_need),*]) {
                    self.$rate = 0;
                })+
                $(if !FaultKind::$kind.applies_to(program) {
                    self.$fault = 0;
                })+
            }

            /// Returns the lasting fault that these amounts select, if any.
            pub fn lasting_fault(&self) -> Option<LastingFault> {
                let place = self.lasting_fault.checked_sub(1)?;
                LastingFault::ALL.get(place as usize).copied()
            }

            /// The faults among these amounts.
            pub(crate) fn budget(&self) -> Budget {
                Budget { events: self.storm_events, $($fault: self.$fault,)+ }
            }
        }

        /// A kind of fault that is injected at a specific point in time.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum FaultKind {
            $($(#[doc = $fault_about])+ $kind,)+
        }

        impl FaultKind {
            /// All fault kinds.
            pub const ALL: &[Self] = &[$(Self::$kind),+];

            /// Returns `true` if the implementation offers everything that this fault needs.
            pub fn applies_to(self, program: &dyn Implementation) -> bool {
                match self {
                    $(Self::$kind => offers_all(program, &[$(Capability::$fault_need),*]),)+
                }
            }

            /// Returns the name used in reports.
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$kind => $name,)+
                }
            }
        }

        /// A kind of fault that has a rate or a setting, and no point in time.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum RateKind {
            $($(#[doc = $rate_about])+ $rate_kind,)+
        }

        impl RateKind {
            /// Returns the name used in reports.
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$rate_kind => $rate_name,)+
                }
            }
        }

        /// The number of faults of each kind in a run, and the number of events they are spread
        /// over.
        #[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(default, deny_unknown_fields)]
        pub struct Budget {
            /// The length of the fault phase, in events.
            pub events: u64,
            $(#[doc = "Occurrences of this fault:"] $(#[doc = $fault_about])+ pub $fault: u64,)+
        }

        impl Budget {
            /// Returns each fault kind along with its field name and count.
            pub fn counts(&self) -> Vec<(FaultKind, &'static str, u64)> {
                vec![$((FaultKind::$kind, stringify!($fault), self.$fault)),+]
            }
        }
    };
}

/// A kind of fault that reports count, but that has no line in the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum UnlistedKind {
    Reorder,
    RevertedWrite,
    Upgrade,
    /// A power loss while a server installs a snapshot. It takes effect if the snapshot is gone
    /// afterwards. Only then does it count as planned, since a few seeds may not have that.
    LostSnapshot,
    /// A request to campaign at the same moment. It takes effect when it reaches the server, since a
    /// refusal is the usual correct answer.
    EarlyCampaign,
    /// This takes effect, and counts as planned, if the leader returns.
    StalledTransfer,
    /// This takes effect, and counts as planned, if a request is still open when the change begins.
    WaitingRequest,
}

impl UnlistedKind {
    const ALL: [Self; 7] = [
        Self::Reorder,
        Self::RevertedWrite,
        Self::Upgrade,
        Self::LostSnapshot,
        Self::EarlyCampaign,
        Self::StalledTransfer,
        Self::WaitingRequest,
    ];

    /// The name in reports, and a description.
    const fn words(self) -> (&'static str, &'static str) {
        match self {
            Self::Reorder => (REORDER, "A message overtakes an earlier one"),
            Self::RevertedWrite => ("reverted_write", "A failed sync restores the old data"),
            Self::Upgrade => ("upgrade", "A server restarts with another version"),
            Self::LostSnapshot => {
                ("lost_snapshot", "A power loss destroys a snapshot that was just received")
            }
            Self::EarlyCampaign => {
                ("early_campaign", "A server is told to campaign while it installs a snapshot")
            }
            Self::StalledTransfer => {
                ("stalled_transfer", "A leadership transfer stalls until the leader is deposed")
            }
            Self::WaitingRequest => {
                ("waiting_request", "A voter is removed or demoted while requests wait at the leader")
            }
        }
    }

    pub(crate) const fn name(self) -> &'static str {
        self.words().0
    }
}

impl FaultModel {
    /// Returns every name that reports use for a fault.
    pub fn reported_names() -> Vec<&'static str> {
        let listed = Self::FAULT_NAMES.iter().map(|(name, _)| *name);
        let lasting = LastingFault::ALL.iter().map(|fault| fault.name());
        listed.chain(UnlistedKind::ALL.map(UnlistedKind::name)).chain(lasting).collect()
    }

    /// Describes the fault with this name in reports, by the first sentence of its documentation.
    pub fn describe(fault: &str) -> Option<&'static str> {
        let is_lasting = LastingFault::ALL.iter().any(|lasting| lasting.name() == fault);
        let fault = if is_lasting { "lasting_fault" } else { fault };
        let unlisted = UnlistedKind::ALL.map(UnlistedKind::words);
        let (_, text) = Self::DOCUMENTED.iter().chain(&unlisted).find(|(name, _)| *name == fault)?;
        text.trim().split('.').next()
    }
}

/// A cluster of at least this size works without one of its servers.
pub(crate) const LEAST_WITH_MINORITY: u64 = 3;

/// The address of `drift_ppm`. Each server has its own share of this amount.
pub(crate) const DRIFT: u64 = 8;
/// The address of the pauses between a client's operations. They are chosen for each client.
pub(crate) const THINK: u64 = 20;
/// The address of the choice whether a client only reads. This choice is made for each client.
pub(crate) const READERS: u64 = 52;

// Each line has a name in the `FaultModel`, the address at which the amount is chosen (the first
// part of its site's subject), and the usual amount. Which run a seed gives depends on the
// addresses, so an address is never used for something else. The next free address is 78. The run
// also depends on the order of the faults, so add a new fault at the end.
table! {
    settings {
        /// The initial number of voters.
        voters[1] = OneOf(vec![3, 5, 3, 4, 5, 3, 2, 6, 7, 1]);
        /// The number of spare servers that can be added to the cluster. Only used in runs with
        /// membership changes.
        spares[34] = OneOf(vec![0, 2, 1, 3]);
        /// The initial number of learners. Only used in runs with membership changes.
        learners[35] = OneOf(vec![0, 0, 1, 2]);
        /// The base election timeout, in ticks.
        election_timeout_ticks[2] = OneOf(vec![10, 12, 15, 20, 50]);
        /// The heartbeat interval, in ticks. It must be shorter than the election timeout.
        heartbeat_ticks[3] = Within(1..=3);
        /// Whether servers request pre-votes before starting an election.
        pre_vote[4] = OneOf(vec![1, 0, 1]);
        /// Whether a leader steps down when it does not hear from a quorum.
        check_quorum[5] = OneOf(vec![1, 0]);
        /// The maximum payload size of an `AppendEntries` message, in bytes.
        max_message_bytes[6] = OneOf(vec![1 << 20, 0, 64, 512]);
        /// The maximum number of unacknowledged `AppendEntries` messages per follower.
        max_inflight_messages[7] = OneOf(vec![64, 1, 2, 8]);
        /// The maximum number of unacknowledged payload bytes per follower, or 0 for no limit.
        max_inflight_bytes[36] = OneOf(vec![0, 0, 1, 100]);
        /// The maximum total size in bytes of the entries applied in one batch, or 0 for no limit.
        max_applying_bytes[37] = OneOf(vec![0, 0, 1, 100]);
        /// The maximum number of payload bytes that a leader has accepted but not yet applied, or 0
        /// for no limit.
        max_uncommitted_bytes[38] = OneOf(vec![0, 0, 100, 1_000]);
        /// Whether leaders serve lease-based reads. Only used in runs with CheckQuorum.
        leases[39] = OneOf(vec![0, 1]);
        /// Whether followers forward requests to their leader.
        forward_requests[40] = OneOf(vec![0, 1]);
        /// Whether entries are applied before they are durable.
        apply_before_durable[41] = OneOf(vec![0, 1]);
        /// Whether a leader that has been removed from the cluster remains leader until the
        /// operator restarts it.
        removed_leader_stays[42] = OneOf(vec![0, 0, 0, 1]);
        /// Whether an invalid membership change is replaced with a no-op entry instead of being
        /// refused.
        replace_unfit_changes[43] = OneOf(vec![0, 1]);
        /// Whether state machines occasionally stall for up to two election timeouts, leaving
        /// committed entries queued.
        busy_state_machines[60] = OneOf(vec![0, 0, 0, 1]);
        /// The number of applied entries after which a replica takes a snapshot, or 0 to disable
        /// this trigger.
        snapshot_every_entries[30] = OneOf(vec![5, 0, 2, 15]);
        /// The number of applied bytes after which a replica takes a snapshot, or 0 to disable this
        /// trigger.
        snapshot_every_bytes[54] = OneOf(vec![0, 0, 0, 200, 2_000]);
        /// Whether a replica also takes a snapshot at the end of each term, below its commit index.
        /// Only used in runs with snapshots that retain at most one entry.
        snapshots_at_term_end[71] = OneOf(vec![0, 1, 1, 1]);
        /// The number of entries to retain in the log even though a snapshot covers them.
        keep_entries_behind_snapshot[31] = OneOf(vec![0, 1, 5, 20]);
        /// The maximum number of snapshot bytes per message.
        snapshot_chunk_bytes[32] = OneOf(vec![1 << 16, 16, 64, 256]);
        /// The minimum message latency, in microseconds.
        latency_min_micros[9] = Within(100..=3_000);
        /// The difference between the average and the minimum message latency, in microseconds.
        latency_spread_micros[10] = Within(100..=15_000);
        /// The average latency of a disk request, in microseconds.
        disk_latency_micros[15] = OneOf(vec![200, 1_000, 5_000, 20_000]);
        /// The number of clients.
        clients[17] = OneOf(vec![2, 3, 4, 5, 3, 8]);
        /// The number of keys that the clients share.
        keys[18] = Within(1..=5);
        /// The number of distinct values that the clients write, or 0 to use a new value for every
        /// write.
        values[28] = OneOf(vec![0, 0, 0, 4]);
        /// The percentage of operations that are reads. Must be at most 75.
        read_percent[19] = Within(10..=70);
        /// The time that a client waits for a response before retrying, in milliseconds.
        retry_millis[49] = OneOf(vec![150, 30, 150, 500]);
        /// The length of the fault phase, in events. All faults are healed when it ends. For a
        /// service, writes, elections, restored snapshots and time count instead of events.
        storm_events[21] = Within(1_500..=3_500);
    }
    rates {
        /// Clocks drift. This is the maximum in either direction, in parts per million.
        drift_ppm[DRIFT] = Sometimes(1..=50_000), ClockDrift "clock_drift", needs [];
        /// A message takes much longer than usual to arrive. This is the number per thousand.
        tail_permille[11] = Sometimes(1..=10), SlowMessage "slow_message", needs [];
        /// A message is lost. This is the number per thousand.
        loss_permille[12] = Sometimes(1..=100), Loss "loss", needs [];
        /// A message is delivered twice. This is the number per thousand.
        duplicate_permille[13] = Sometimes(1..=200), Duplicate "duplicate", needs [Datagrams, UnorderedLinks];
        /// A congested link drops a message. It can carry this many at a time, plus four.
        /// 0 means no limit.
        link_capacity[14] = Sometimes(1..=30), FullQueue "full_queue", needs [Datagrams];
        /// A power loss tears a sector.
        torn_sectors[16] = OneOf(vec![0, 1]), TornSector "torn_sector", needs [AnyFileSystem];
        /// A disk reorders requests to the same file.
        reordered_requests[47] = OneOf(vec![0, 1]), ReorderedRequest "reordered_request", needs [DiskErrors, ConcurrentWrites];
        /// A failed sync drops its data. The data is `retried` (0), `forgotten` (1) or
        /// `reverted` (2), as in a scenario's `file_system`.
        failed_syncs[55] = OneOf(vec![0, 1, 2]), ForgottenWrite "forgotten_write", needs [];
        /// A power loss keeps or loses unsynced data in blocks of 4 KiB.
        large_blocks[56] = OneOf(vec![0, 1]), LargeBlock "large_block", needs [];
        /// Overwriting existing data in a file also fails when the disk is full. In
        /// scenarios, this setting is named `copies_on_write`.
        copied_writes[57] = OneOf(vec![0, 1]), CopiedWrite "copied_write", needs [AnyFileSystem];
        /// In-flight messages are still delivered after their link is cut.
        spared_messages[48] = OneOf(vec![0, 0, 0, 1]), SparedMessage "spared_message", needs [Datagrams];
        /// Some links or messages are much slower than others.
        /// Random [priorities](wavetank_engine::network::Priorities) multiply latencies by up to 64:
        /// never (0), per link (1) or per message (2).
        priorities[63] = OneOf(vec![0, 0, 0, 1, 0, 0, 0, 0, 0, 2, 0, 0]), Priority "priority", needs [Datagrams];
        /// Some TCP segments of a service arrive in two parts, so that a read returns
        /// partial data.
        short_reads[69] = OneOf(vec![0, 1]), ShortRead "short_read", needs [Signals];
        /// All members of a service are killed and restarted before the final reads, so
        /// that the data comes from disk. This needs `crashes`.
        final_restart[70] = OneOf(vec![0, 1, 0]), FinalRestart "final_restart", needs [Signals];
        /// A fault stays on a minority of the servers until the run ends.
        /// This selects a [`LastingFault`] by its position, counted from 1. 0
        /// selects none. The implementation must declare that it
        /// [tolerates](wavetank_process::Adapter::endures) the fault.
        lasting_fault[62] = Sometimes(1..=9), LastingFault "lasting_fault", needs [VisibleState];
        /// A leader is told that a server is unreachable whenever a message to it is lost because it
        /// is down. The recovery phase then also restarts the leader of an idle cluster, even if the
        /// implementation refuses such reports. This requires `crashes`, and an `Adapter` or a Raft in another language.
        unreachable_reports[72] = OneOf(vec![1, 0]), UnreachableReport "unreachable_report", needs [AllRequests, Restarts];
        /// A removed server rejoins with an empty disk, and the leader gets its replies from before the
        /// removal. This ends the recovery phase of a run with membership changes. The implementation
        /// must [allow it](wavetank_process::Setup::allows_empty_rejoin), so it is no operator error. This
        /// requires `crashes` and `holds`.
        empty_rejoins[73] = OneOf(vec![0, 0, 1, 0]), EmptyRejoin "empty_rejoin", needs [EmptyRejoins, MembershipChanges, Restarts];
    }
    faults {
        /// A process is killed. Any data it has written remains in the page cache.
        crashes[22] = Sometimes(1..=4), Crash "crash", needs [Restarts],
            by processes::crash, phases: [Any, Any, UnsyncedWrite, FreshLeader];
        /// A server loses power, along with its unsynced data. If a follower loses a snapshot that
        /// it has just received, reports also count a `lost_snapshot`.
        power_losses[23] = Within(2..=6), PowerLoss "power_loss", needs [Restarts],
            by snapshots::PowerLosses::default(), phases: [UnsyncedWrite, UnsyncedStart, UnsyncedStart, Any];
        /// The network is partitioned.
        partitions[24] = Within(0..=5), Partition "partition", needs [],
            by partition::split, phases: [Any, Any, Any, FreshLeader];
        /// A server's links are cut in one direction, so that it can send but not receive, or vice
        /// versa.
        one_way_cuts[25] = Sometimes(1..=3), OneWayCut "one_way_cut", needs [],
            by partition::cut_one_way;
        /// A process is paused for a while.
        pauses[26] = Sometimes(1..=3), Pause "pause", needs [],
            by processes::pause, phases: [Any, Any, Any, FreshLeader];
        /// A leader is asked to transfer its leadership. In a Raft with threads, the first transfer is
        /// stalled until the leader is deposed. Reports count that as `stalled_transfer`.
        transfers[27] = Sometimes(1..=3), Transfer "transfer", needs [Transfers],
            by transfers::Transfers::default(), precedence: First;
        /// Messages of one kind are held back until a new leader is elected. For a service, this
        /// fault requires `partitions`.
        holds[29] = Sometimes(1..=6), Hold "hold", needs [LateMessages],
            by held::Holds;
        /// An operator adds, removes, promotes or demotes servers, either one at a time or through
        /// joint consensus. Removed servers could disrupt the cluster, so they must be shut down,
        /// or the run must use PreVote or CheckQuorum.
        changes[33] = OneOf(vec![8, 0, 4, 16]), Change "change", needs [MembershipChanges, Restarts],
            by members::Changes(members::ask_leader), may_await_joint: false;
        /// A single disk operation fails: a read, a write, a sync, or a background write-back by
        /// the operating system. The server halts and is restarted after a while. For code that
        /// uses blocking I/O, only syncs fail.
        failing_disks[44] = Sometimes(1..=3), FailingDisk "failing_disk", needs [FailedSyncs, Restarts],
            by disks::fail;
        /// A disk is temporarily full. Code that uses blocking I/O does not get this fault, but a
        /// service can opt in.
        full_disks[45] = Sometimes(1..=2), FullDisk "full_disk", needs [FullDisks, Restarts],
            by disks::fill;
        /// One disk is temporarily much slower than the others. In a run with `partitions`, that may be
        /// the disk of a leader which is then cut off and replaced while it writes.
        slow_disks[46] = Sometimes(1..=2), SlowDisk "slow_disk", needs [],
            by disks::slow_down;
        /// A quiet period begins: all faults are healed, and no new ones are injected until the
        /// cluster has recovered. If it does not recover, the run enters its recovery phase.
        lulls[50] = OneOf(vec![0, 1, 2, 4]), Lull "lull", needs [],
            by quiet_period::begin, phases: [WholeCluster; 4], may_await_joint: false;
        /// One server is permanently lost before the recovery phase, provided that the others form
        /// a quorum. If the lost server is a newly elected leader, the previous leader comes back.
        /// This only occurs in runs without membership changes. A service loses a server at the end
        /// of the recovery phase instead, in most runs.
        lost_servers[51] = Sometimes(1..=1), LostServer "lost_server", needs [Failover, Restarts],
            by losses::LostServer::default(), phases: [End, End, EndAfterElection, EndAfterElection];
        /// Durable data is corrupted by a flipped bit or a lost sector, and the server restarts. If
        /// its log or current snapshot is damaged, the server halts permanently and is replaced.
        /// For a library, the run must therefore
        /// allow membership changes or a lost server. The log store must be
        /// able to tell corruption from a torn write, and must not use blocking I/O. A service only
        /// gets the kinds of damage that it declares.
        rotten_disks[53] = Sometimes(1..=2), RottenDisk "rotten_disk", needs [Corruption, Restarts],
            by disks::Corruption, may_await_joint: false;
        /// An operator starts a server with the wrong disk or the wrong initial members. This only
        /// applies to implementations that [detect](wavetank_process::Semantics::notices) such
        /// errors.
        mistakes[58] = Sometimes(1..=3), Mistake "mistake", needs [OperatorErrors, Restarts],
            by mistakes::OperatorErrors, armed: IfBudgeted;
        /// A leader transfers its leadership or is partitioned off, and later becomes leader again.
        /// The replies from its earlier term are held back until then. This requires an
        /// implementation that supports leadership transfers.
        returns[59] = Sometimes(1..=2), Return "return", needs [Transfers, VisibleMessages, UnorderedLinks],
            by returns::Return::Idle, armed: IfEffective;
        /// An operator shuts a server down cleanly, so that it closes its files, and then restarts
        /// it. This only applies to state machines that [keep their state on
        /// disk](wavetank_process::Database), and to services, which get SIGTERM.
        stops[61] = Sometimes(1..=3), Stop "stop", needs [Shutdowns, Restarts],
            by processes::stop, armed: IfBudgeted;
        /// Several leaders in a row are elected and soon cut off. If nonzero, the run consists of this
        /// many short terms. No time passes, so latencies, message loss, lasting faults and
        /// `storm_events` do not apply. For other faults, it only matters whether they are enabled.
        /// One in 12 such runs has a recovery phase.
        ///
        /// Short terms are built from `partitions`, `pauses`, `holds` and `drift_ppm`, so setting
        /// any of these to `NONE` disables them. They are also disabled if every run must have a
        /// feature that short terms lack, such as message loss, clock drift or a custom disk
        /// latency.
        ///
        /// For a service, each such fault cuts off two to four leaders in a row.
        short_terms[64] = OneOf(vec![0, 0, 0, 4, 0, 0, 0, 8, 0, 0, 0, 16]), ShortTerm "short_term", needs [VisibleLeader],
            by (), lasts_whole_run: true, armed: IfBudgeted;
        /// A thread is preempted while the others keep running. For a Raft in Go, the amount is the
        /// number of lock or send operations at which each server preempts goroutines. For a
        /// service, it is the number of preemptions.
        preemptions[65] = Sometimes(1..=6), Preemption "preemption", needs [Preemption],
            by preemptions::Preemptions::default(), lasts_whole_run: true, armed: IfEffective, precedence: Last;
        /// An operator sends a request to a server in any role, preferably to a candidate.
        /// Transfers, membership changes and snapshots are only requested if the run enables them.
        /// The implementation must be an `Adapter` or a Raft in another language, which get all operator
        /// requests. A follower that installs a
        /// snapshot may be asked to campaign, which reports count as `early_campaign`.
        stray_requests[66] = Sometimes(1..=6), StrayRequest "stray_request", needs [AllRequests],
            by requests::stray, phases: [Any, Any, Candidate, Candidate], armed: IfEffective;
        /// The answer to a read is lost, and the followers' remaining replies are held back. The
        /// leader receives them just after a second client has sent a read and the first has
        /// retried. This requires `holds` and unordered links.
        repeated_reads[67] = Sometimes(1..=2), RepeatedRead "repeated_read", needs [VisibleMessages, UnorderedLinks],
            by late_replies::RepeatedRead::default(), phases: [Leader; 4], may_await_joint: false, armed: IfEffective;
        /// A follower's rejection is held back until the leader has compacted the entry that it
        /// refers to. This requires `holds`, unordered links and an `Adapter` or a Raft in another language.
        late_rejections[68] = Sometimes(1..=2), LateRejection "late_rejection", needs [VisibleMessages, UnorderedLinks, AllRequests],
            by late_replies::LateRejection::default(), phases: [Leader; 4], may_await_joint: false, armed: IfEffective;
        /// Followers get several requests simultaneously, which they may forward to their leader. These are
        /// mostly reads, or a transfer if the run has `transfers`.
        forwarded_requests[74] = Sometimes(1..=4), ForwardedRequest "forwarded_request", needs [VisibleMessages],
            by waiting::ask_followers, phases: [Leader; 4], armed: IfEffective;
        /// A learner falls behind twice in a row, and needs a snapshot each time, while other members
        /// change. Without a learner, this happens to a follower. The run needs `partitions`,
        /// `changes` and snapshots.
        repeated_snapshots[75] = OneOf(vec![0, 1]), RepeatedSnapshot "repeated_snapshot", needs [MembershipChanges, AllRequests],
            by lagging::begin, phases: [Leader; 4], may_await_joint: false, armed: IfEffective;
        /// The other voters are removed or demoted one by one, while requests wait, until the leader
        /// is the only one. This requires `changes`.
        scale_downs[76] = OneOf(vec![0, 0, 1, 0, 0]), ScaleDown "scale_down", needs [MembershipChanges, VisibleState],
            by members::scale_down, phases: [Leader; 4], may_await_joint: false, armed: IfEffective;
        /// A follower begins a campaign just before it gets `TimeoutNow`, a part of a snapshot, or the
        /// index for a forwarded read. The implementation must be an `Adapter` or a Raft in another language.
        crossed_campaigns[77] = Sometimes(1..=2), CrossedCampaign "crossed_campaign", needs [AllRequests],
            by requests::cross_with_campaign, phases: [WholeCluster; 4], may_await_joint: false, armed: IfEffective;
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn no_two_settings_are_drawn_at_one_address() {
        let mut addresses = BTreeSet::from([THINK, READERS]);
        let _ = FaultModel::default().choose(&mut |address, _| {
            assert!(addresses.insert(address), "address {address} is taken");
            0
        });
        assert_eq!(addresses.last(), Some(&77), "a new address: say above which one is free next");
    }
}
