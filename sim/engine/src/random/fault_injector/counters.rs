//! Per-run fault counters.

use std::collections::BTreeMap;

use litemap::LiteMap;
use serde::{Deserialize, Serialize};

use super::{FaultKind, Spec};
use crate::{
    cluster::{Cluster, REJOINED_EMPTY, UNREACHABLE_REPORTED},
    environment::{disk::DiskCounters, order::inserted},
    random::model::unlisted::{LOST_SNAPSHOT, REORDER, REVERTED_WRITE, UPGRADE},
};

/// Counts how often a fault was planned, was injected, and took effect.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct FaultCounters {
    /// The number of times the fault was planned. For a rate-based fault, this is the number of
    /// runs with a nonzero rate.
    pub armed: u64,
    /// The number of times the fault was injected.
    pub fired: u64,
    /// The number of times the fault took effect.
    pub effective: u64,
}

impl FaultCounters {
    /// The counters of a fault that takes effect whenever it is injected.
    pub(super) fn of_effects(struck: u64) -> Self {
        Self { armed: u64::from(0 < struck), fired: struck, effective: struck }
    }

    /// Adds another run's counters.
    pub fn add(&mut self, other: Self) {
        let Self { armed, fired, effective } = other;
        self.armed += armed;
        self.fired += fired;
        self.effective += effective;
    }
}

/// When a fault counts as planned. An exploration warns of a planned fault that never takes effect.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Armed {
    /// As often as the budget says. Reports list the fault even if that is never.
    Always,
    /// The same, but reports omit the fault if the budget lacks it, as it does for most implementations.
    IfBudgeted,
    /// Only when it [takes effect](Counters::count_optional), which it cannot in some implementations.
    IfEffective,
}

/// The counters of a run, by their names in reports.
#[derive(Clone, Debug, Default)]
pub(super) struct Counters(LiteMap<&'static str, FaultCounters>);

impl Counters {
    pub(super) fn named(&mut self, name: &'static str) -> &mut FaultCounters {
        self.0.entry(name).or_default()
    }

    pub(super) fn of(&mut self, kind: FaultKind) -> &mut FaultCounters {
        self.named(kind.name())
    }

    pub(super) fn arm(&mut self, spec: &Spec, count: u64) {
        if spec.armed == Armed::Always || spec.armed == Armed::IfBudgeted && 0 < count {
            self.of(spec.kind).armed = count;
        }
    }

    /// Counts the effect of a fault that counts as planned only when it takes effect.
    pub(super) fn count_optional(&mut self, name: &'static str) {
        self.named(name).add(FaultCounters { armed: 1, fired: 0, effective: 1 });
    }

    pub(super) fn count_upgrade(&mut self) {
        self.named(UPGRADE).add(FaultCounters { armed: 0, fired: 1, effective: 1 });
    }

    /// Adds what the network, the disks and the clocks have counted.
    pub(super) fn into_report(mut self, cluster: &Cluster) -> BTreeMap<String, FaultCounters> {
        self.of(FaultKind::Change).effective += cluster.tally().changes;
        let options = &cluster.options().network;
        let network = cluster.network().counters();
        let noticed = cluster.noticed();
        let spread = options.latency_min < options.latency_mean && !cluster.network().is_ordered();
        let mut rate = |name, on: bool, struck: u64, effective: u64| {
            self.named(name).add(FaultCounters { armed: u64::from(on), fired: struck, effective });
        };
        rate("loss", 0 < options.loss_permille, network.lost, noticed.lost);
        rate("duplicate", 0 < options.duplicate_permille, network.duplicated, noticed.duplicated);
        rate(REORDER, spread, network.reordered, noticed.reordered);
        let spared = network.spared_by_cut;
        rate("spared_message", options.cuts_spare_messages, spared, noticed.spared_by_cut);
        rate("priority", options.priorities.is_some(), network.slowed, noticed.slowed);
        rate("full_queue", options.capacity.is_some(), network.queue_full, noticed.queue_full);
        rate("torn_sector", cluster.options().disk.tear, 0, 0);
        let disks =
            (0..cluster.servers().len()).map(|place| cluster.disk_counters(place)).collect::<Vec<_>>();
        let overtaking = disks.iter().map(|disk| disk.overtaking).sum();
        rate("reordered_request", cluster.options().disk.reorder, overtaking, overtaking);
        let drifting = cluster.options().drift_ppm.iter().filter(|drift| **drift != 0).count() as u64;
        rate("clock_drift", 0 < drifting, drifting, cluster.clocks_apart());
        // These settings have an effect only together with another fault: a failing disk, a full
        // disk or a loss of power. So they do not count as planned by themselves.
        let count = |count: fn(&DiskCounters) -> u64| disks.iter().map(count).sum();
        for (name, struck) in [
            ("forgotten_write", count(|disk| disk.forgotten)),
            (REVERTED_WRITE, count(|disk| disk.reverted)),
            ("copied_write", count(|disk| disk.copies_failed)),
            ("large_block", 0),
        ] {
            self.named(name).add(FaultCounters::of_effects(struck));
        }
        for (name, point) in [("unreachable_report", UNREACHABLE_REPORTED), ("empty_rejoin", REJOINED_EMPTY)]
        {
            if let Some(times) = cluster.branches().get(point) {
                self.named(name).add(FaultCounters::of_effects(*times));
            }
        }
        if cluster.options().is_without(FaultKind::Stop.name()) {
            // The only stops were those of an upgrade, which has its own counter.
            self.0.remove(FaultKind::Stop.name());
        }
        // Reports list this fault even if no snapshot has arrived.
        self.named(LOST_SNAPSHOT);
        inserted(self.0.iter().map(|(name, counters)| ((*name).to_owned(), *counters)))
    }
}
