//! One table of everything that differs from run to run: the settings of a cluster, its
//! environment, and its faults.
//!
//! These types are made from the table:
//!
//! - [`FaultModel`]: how much of everything a run may have.
//! - `ChosenAmounts`: how much of everything one run has.
//! - [`FaultKind`] and [`Budget`]: the faults that strike at a certain moment.
//!
//! # To add a fault or a setting
//!
//! Add a line to the table. The compiler then reports errors until the rest is done:
//!
//! - A fault at a moment, such as a crash, is a line under `faults`. In `strike` of
//!   `fault_injector.rs`, say which actions begin and end the fault, and what proves that it took
//!   effect. If no [action](crate::action) has this effect yet, add an action, and the effect
//!   itself in `sim/engine/src/environment/`. The compiler asks whether a recording has the action, and which
//!   [step](crate::script) of a script it is.
//! - A fault with a rate, such as message loss, is a line under `rates`, and a setting is a line
//!   under `settings`. `RunOptions::of` puts both into a run's configuration, and
//!   `swarm/validate.rs` has their limits. A rate also needs a counter in
//!   `FaultInjector::counters`, and its name in `wavetank/tests/seeds/random.rs`.
//!
//! `ClusterOptions::disk` is the same for all servers. To change the disk of one server for a while,
//! use `Action::SetDisk`. If some implementations cannot have a fault, `RunOptions::choose_from` in
//! `swarm.rs` leaves it out.
//!
//! Each seed then gives another run than before. `UPDATE_GOLDEN=1 cargo test --test seeds golden`
//! records the new runs.

use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};
use wavetank_process::LastingFault;

use crate::environment::choices::{Choices, Site, labels};

/// How much of something there is in a run. A switch is 1 for on and 0 for off.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Amount {
    /// In every run, an amount in this range.
    Within(RangeInclusive<u64>),
    /// In half of the runs none, and in the others an amount in this range.
    Sometimes(RangeInclusive<u64>),
    /// One of these amounts. An amount that is listed twice is chosen twice as often.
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
    /// None, in any run.
    pub const NONE: Self = Self::exactly(0);
    /// Off in every run.
    pub const OFF: Self = Self::exactly(0);
    /// On in every run.
    pub const ON: Self = Self::exactly(1);

    /// The same amount in every run.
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

/// Makes the types of the table below.
macro_rules! table {
    (
        settings { $($(#[$about:meta])+ $setting:ident[$address:expr] = $usual:expr;)+ }
        rates { $($(#[$rate_about:meta])+ $rate:ident[$rate_address:expr] = $rate_usual:expr;)+ }
        faults { $($(#[$fault_about:meta])+ $fault:ident[$fault_address:expr] = $fault_usual:expr, $kind:ident $name:literal;)+ }
    ) => {
        /// How much of everything a run may have. The configuration of each run is chosen from
        /// this.
        ///
        /// The default covers a wide range: clusters of one to seven voters, limits from tiny to
        /// none, and every fault. To fix an amount, or to leave a fault out:
        ///
        /// ```
        /// # use wavetank_engine as wavetank;
        /// use wavetank::swarm::{Amount, FaultModel};
        ///
        /// let model = FaultModel {
        ///     voters: Amount::OneOf(vec![3, 5]),
        ///     pre_vote: Amount::OFF,
        ///     loss_permille: Amount::Sometimes(1..=50),
        ///     transfers: Amount::NONE,
        ///     ..FaultModel::default()
        /// };
        /// assert_eq!(model.validate(), Ok(()));
        /// ```
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub struct FaultModel {
            $($(#[$about])+ pub $setting: Amount,)+
            $($(#[$rate_about])+ pub $rate: Amount,)+
            $(#[doc = "How often in a run:"] $(#[$fault_about])+ pub $fault: Amount,)+
        }

        impl Default for FaultModel {
            fn default() -> Self {
                use Amount::{OneOf, Sometimes, Within};
                Self {
                    $($setting: $usual,)+
                    $($rate: $rate_usual,)+
                    $($fault: $fault_usual,)+
                }
            }
        }

        impl FaultModel {
            /// The same clusters without any fault: no message is lost, no server fails or is
            /// busy, and all clocks agree. Start from this to test chosen faults only.
            pub fn without_faults() -> Self {
                Self {
                    $($rate: Amount::NONE,)+
                    $($fault: Amount::NONE,)+
                    busy_state_machines: Amount::OFF,
                    ..Self::default()
                }
            }

            /// Every amount, with its name.
            #[doc(hidden)]
            pub fn amounts(&self) -> Vec<(&'static str, &Amount)> {
                vec![
                    $((stringify!($setting), &self.$setting),)+
                    $((stringify!($rate), &self.$rate),)+
                    $((stringify!($fault), &self.$fault),)+
                ]
            }

            /// Calls `choose` for each amount, with the address of the amount, in the order of
            /// [`amounts`](Self::amounts).
            #[doc(hidden)]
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
        #[doc(hidden)]
        pub struct ChosenAmounts {
            $(pub $setting: u64,)+
            $(pub $rate: u64,)+
            $(pub $fault: u64,)+
        }

        impl ChosenAmounts {
            /// The faults among these amounts.
            pub(crate) fn budget(&self) -> Budget {
                Budget { events: self.storm_events, $($fault: self.$fault,)+ }
            }
        }

        /// A kind of fault that strikes at a certain moment.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum FaultKind {
            $($(#[$fault_about])+ $kind,)+
        }

        impl FaultKind {
            /// All kinds.
            pub const ALL: &[Self] = &[$(Self::$kind),+];

            /// The name in reports.
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$kind => $name,)+
                }
            }
        }

        /// How many faults of each kind a run has, and over how many events they are spread.
        #[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(default, deny_unknown_fields)]
        pub struct Budget {
            /// How many events the phase with faults lasts.
            pub events: u64,
            $(#[doc = "How often:"] $(#[$fault_about])+ pub $fault: u64,)+
        }

        impl Budget {
            /// How many faults of each kind there are, each with the name of its field.
            pub fn counts(&self) -> Vec<(FaultKind, &'static str, u64)> {
                vec![$((FaultKind::$kind, stringify!($fault), self.$fault)),+]
            }
        }
    };
}

/// The address of `drift_ppm`. Each server has its own share of this amount.
pub(crate) const DRIFT: u64 = 8;
/// The address of the pauses between a client's operations. They are chosen for each client.
pub(crate) const THINK: u64 = 20;
/// The address of the choice whether a client only reads. This choice is made for each client.
pub(crate) const READERS: u64 = 52;

// Each line has a name in the `FaultModel`, the address at which the amount is chosen (the first
// part of its site's subject), and the usual amount. Which run a seed gives depends on the
// addresses, so an address is never used for something else. The next free address is 66. The run
// also depends on the order of the faults, so add a new fault at the end.
table! {
    settings {
        /// The number of voters when the cluster begins.
        voters[1] = OneOf(vec![3, 5, 3, 4, 5, 3, 2, 6, 7, 1]);
        /// The number of spare servers that can be added, in runs in which the members change.
        spares[34] = OneOf(vec![0, 2, 1, 3]);
        /// The number of learners when the cluster begins, in runs in which the members change.
        learners[35] = OneOf(vec![0, 0, 1, 2]);
        /// The base of the election timeout.
        election_timeout_ticks[2] = OneOf(vec![10, 12, 15, 20, 50]);
        /// The time between two heartbeats, shorter than any election timeout.
        heartbeat_ticks[3] = Within(1..=3);
        /// Whether candidates ask for pre-votes first.
        pre_vote[4] = OneOf(vec![1, 0, 1]);
        /// Whether a leader steps down when it does not hear from a quorum.
        check_quorum[5] = OneOf(vec![1, 0]);
        /// The most payload bytes in one `AppendEntries`.
        max_message_bytes[6] = OneOf(vec![1 << 20, 0, 64, 512]);
        /// The most unanswered `AppendEntries` to one follower.
        max_inflight_messages[7] = OneOf(vec![64, 1, 2, 8]);
        /// The most unanswered payload bytes to one follower. 0 is no limit, here and in the next
        /// two settings.
        max_inflight_bytes[36] = OneOf(vec![0, 0, 1, 100]);
        /// The most bytes of entries that are applied at once.
        max_applying_bytes[37] = OneOf(vec![0, 0, 1, 100]);
        /// The most payload bytes that a leader accepts before they are applied.
        max_uncommitted_bytes[38] = OneOf(vec![0, 0, 100, 1_000]);
        /// Whether leaders answer reads by a lease, in runs in which they check their quorum.
        leases[39] = OneOf(vec![0, 1]);
        /// Whether followers pass requests on to their leader.
        forward_requests[40] = OneOf(vec![0, 1]);
        /// Whether entries are applied before they are durable.
        apply_before_durable[41] = OneOf(vec![0, 1]);
        /// Whether a leader that was removed leads on until the operator restarts it.
        removed_leader_stays[42] = OneOf(vec![0, 0, 0, 1]);
        /// Whether a membership change that does not fit becomes a no-op entry instead of being
        /// refused.
        replace_unfit_changes[43] = OneOf(vec![0, 1]);
        /// Whether state machines are busy at times, for up to two election timeouts, while committed
        /// entries wait.
        busy_state_machines[60] = OneOf(vec![0, 0, 0, 1]);
        /// After how many applied entries a replica takes a snapshot; 0 for never.
        snapshot_every_entries[30] = OneOf(vec![5, 0, 2, 15]);
        /// After how many bytes of applied entries a replica also takes a snapshot; 0 for no limit.
        snapshot_every_bytes[54] = OneOf(vec![0, 0, 0, 200, 2_000]);
        /// How many entries before the snapshot stay in the log.
        keep_entries_behind_snapshot[31] = OneOf(vec![0, 1, 5, 20]);
        /// The most bytes of a snapshot in one message.
        snapshot_chunk_bytes[32] = OneOf(vec![1 << 16, 16, 64, 256]);
        /// The shortest latency of a message, in microseconds.
        latency_min_micros[9] = Within(100..=3_000);
        /// By how much the average latency exceeds the shortest.
        latency_spread_micros[10] = Within(100..=15_000);
        /// The average time that a disk takes for a request, in microseconds.
        disk_latency_micros[15] = OneOf(vec![200, 1_000, 5_000, 20_000]);
        /// How many clients there are.
        clients[17] = OneOf(vec![2, 3, 4, 5, 3, 8]);
        /// How many keys the clients share.
        keys[18] = Within(1..=5);
        /// How many different values the clients write; 0 for a new value each time.
        values[28] = OneOf(vec![0, 0, 0, 4]);
        /// How many of a hundred operations are reads, at most 75.
        read_percent[19] = Within(10..=70);
        /// How long a client waits for an answer before it retries, in milliseconds.
        retry_millis[49] = OneOf(vec![150, 30, 150, 500]);
        /// How many events the phase with faults lasts, before all faults are healed.
        storm_events[21] = Within(1_500..=3_500);
    }
    rates {
        /// By how many parts per million a clock may be fast or slow.
        drift_ppm[DRIFT] = Sometimes(1..=50_000);
        /// How many of a thousand messages take much longer than usual.
        tail_permille[11] = Sometimes(1..=10);
        /// How many of a thousand messages are lost.
        loss_permille[12] = Sometimes(1..=100);
        /// How many of a thousand messages arrive twice.
        duplicate_permille[13] = Sometimes(1..=200);
        /// How many messages fit on a link at a time, in addition to the four that always fit; 0
        /// for no limit.
        link_capacity[14] = Sometimes(1..=30);
        /// Whether a power loss may tear a sector.
        torn_sectors[16] = OneOf(vec![0, 1]);
        /// Whether a disk may reorder requests to the same file.
        reordered_requests[47] = OneOf(vec![0, 1]);
        /// What happens to data after its sync has failed: 0 if the next sync writes it, 1 if it
        /// counts as written, and 2 if the old data comes back.
        failed_syncs[55] = OneOf(vec![0, 1, 2]);
        /// Whether a power loss keeps or loses unsynced data in blocks of 4 KiB.
        large_blocks[56] = OneOf(vec![0, 1]);
        /// Whether a full disk also refuses to overwrite data that a file already has. In scenarios,
        /// this setting is named `copies_on_write`.
        copied_writes[57] = OneOf(vec![0, 1]);
        /// Whether messages still arrive if their link is cut while they are in flight.
        spared_messages[48] = OneOf(vec![0, 0, 0, 1]);
        /// Whether messages have [priorities](crate::network::Priorities): 1 for each link, 2 for each
        /// message.
        priorities[63] = OneOf(vec![0, 0, 0, 1, 0, 0, 0, 0, 0, 2, 0, 0]);
        /// Which fault a minority of the servers has at the end of a run: its place in
        /// [`LastingFault::ALL`], counted from 1, and 0 for none. Only for implementations that
        /// [tolerate](wavetank_process::Adapter::endures) this fault.
        lasting_fault[62] = Sometimes(1..=LastingFault::ALL.len() as u64);
    }
    faults {
        /// A process is killed. What it has written stays in the page cache.
        crashes[22] = Sometimes(1..=4), Crash "crash";
        /// A server loses power, and loses all data that was not synced. In some runs, one of these
        /// faults strikes a follower before a snapshot that it has received is durable. Reports also
        /// count that as `lost_snapshot`.
        power_losses[23] = Within(2..=6), PowerLoss "power_loss";
        /// The network splits into parts.
        partitions[24] = Within(0..=5), Partition "partition";
        /// The other servers receive the messages of one server, but this server does not receive
        /// theirs, or the reverse.
        one_way_cuts[25] = Sometimes(1..=3), OneWayCut "one_way_cut";
        /// A process is paused for a while.
        pauses[26] = Sometimes(1..=3), Pause "pause";
        /// A leader is told to transfer its leadership.
        transfers[27] = Sometimes(1..=3), Transfer "transfer";
        /// Messages of one kind are held back until there is a new leader.
        holds[29] = Sometimes(1..=6), Hold "hold";
        /// An operator asks for a membership change: servers are added, removed, promoted and
        /// demoted, one by one and jointly. Unless removed servers are switched off, this needs
        /// PreVote or CheckQuorum, or they may disturb the cluster for ever. It is left out for an
        /// implementation that has no membership changes.
        changes[33] = OneOf(vec![8, 0, 4, 16]), Change "change";
        /// A disk fails once, at a read, a write or a sync, or when the operating system writes
        /// data back by itself. The server halts, and restarts after a while. For blocking code
        /// only syncs fail.
        failing_disks[44] = Sometimes(1..=3), FailingDisk "failing_disk";
        /// A disk is full for a while. Never for blocking code.
        full_disks[45] = Sometimes(1..=2), FullDisk "full_disk";
        /// A disk is much slower than the others for a while.
        slow_disks[46] = Sometimes(1..=2), SlowDisk "slow_disk";
        /// A quiet period: all faults are healed, and no fault strikes until the cluster has
        /// recovered. If it does not recover, the run goes to its recovery phase.
        lulls[50] = OneOf(vec![0, 1, 2, 4]), Lull "lull";
        /// One server is lost permanently before the recovery phase, if the others are a quorum.
        /// The lost server may be a leader that has just replaced another leader, which then
        /// returns. Only in runs in which the members do not change.
        lost_servers[51] = Sometimes(1..=1), LostServer "lost_server";
        /// Durable data on a disk is corrupted: a bit flips, or a sector is lost. The server
        /// restarts. If its log and its current snapshot are intact, it continues. Otherwise it halts
        /// permanently, and another server replaces it. If members do not change, this fault
        /// happens only in runs that may lose a server. This fault needs a log that can tell
        /// corruption from a torn tail, and never happens to blocking code.
        rotten_disks[53] = Sometimes(1..=2), RottenDisk "rotten_disk";
        /// An operator starts a server with a wrong disk, or with other founding members. Only for
        /// implementations that [notice](wavetank_process::Semantics::notices) such errors.
        mistakes[58] = Sometimes(1..=3), Mistake "mistake";
        /// A leader transfers its leadership or is cut off, and leads again. Only then do the answers to its first
        /// messages arrive. Needs an implementation with leadership transfers.
        returns[59] = Sometimes(1..=2), Return "return";
        /// An operator stops a server, which closes its files, and restarts it. Only for state machines
        /// that [keep their state on disk](wavetank_process::Database).
        stops[61] = Sometimes(1..=3), Stop "stop";
        /// Unless this is 0, the run consists of this many short terms, in which no time passes: a
        /// few servers elect a leader, which takes a few steps and is cut off. The other faults then
        /// only say what may happen, and one such run in 12 has a recovery phase. `storm_events`,
        /// latencies, message loss and lasting faults do not apply.
        ///
        /// Short terms cut servers off, pause them, delay messages and move clocks. So they are off if
        /// `partitions`, `pauses`, `holds` or `drift_ppm` is `NONE`. They are also off if every run must
        /// have something that they leave out, such as message loss, drift, a lasting fault, or a disk
        /// latency of your own.
        short_terms[64] = OneOf(vec![0, 0, 0, 4, 0, 0, 0, 8, 0, 0, 0, 16]), ShortTerm "short_term";
        /// At how many locks or sends each server holds the next goroutine for a while, again and again. Its
        /// other goroutines go on. Only for a Raft in Go.
        preemptions[65] = Sometimes(1..=6), Preemption "preemption";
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
        assert_eq!(addresses.last(), Some(&65), "a new address: say above which one is free next");
    }
}
