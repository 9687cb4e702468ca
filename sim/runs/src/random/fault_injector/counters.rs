//! Per-run fault counters.

use std::collections::BTreeMap;

use litemap::LiteMap;
use serde::{Deserialize, Serialize};

use super::{FaultKind, Spec};
use crate::random::model::{RateKind, UnlistedKind};
use wavetank_engine::{
    cluster::{Cluster, REJOINED_EMPTY, UNREACHABLE_REPORTED},
    environment::{disk::DiskCounters, order::inserted},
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

/// A fault that has a counter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Counted {
    Planned(FaultKind),
    Rate(RateKind),
    Unlisted(UnlistedKind),
}

impl Counted {
    fn name(self) -> &'static str {
        match self {
            Self::Planned(kind) => kind.name(),
            Self::Rate(kind) => kind.name(),
            Self::Unlisted(kind) => kind.name(),
        }
    }
}

impl From<FaultKind> for Counted {
    fn from(kind: FaultKind) -> Self {
        Self::Planned(kind)
    }
}

impl From<RateKind> for Counted {
    fn from(kind: RateKind) -> Self {
        Self::Rate(kind)
    }
}

impl From<UnlistedKind> for Counted {
    fn from(kind: UnlistedKind) -> Self {
        Self::Unlisted(kind)
    }
}

/// The counters of a run.
#[derive(Clone, Debug, Default)]
pub(super) struct Counters(LiteMap<Counted, FaultCounters>);

impl Counters {
    pub(super) fn of(&mut self, fault: impl Into<Counted>) -> &mut FaultCounters {
        self.0.entry(fault.into()).or_default()
    }

    pub(super) fn arm(&mut self, spec: &Spec, count: u64) {
        if spec.armed == Armed::Always || spec.armed == Armed::IfBudgeted && 0 < count {
            self.of(spec.kind).armed = count;
        }
    }

    /// Counts the effect of a fault that counts as planned only when it takes effect.
    pub(super) fn count_optional(&mut self, fault: impl Into<Counted>) {
        self.of(fault).add(FaultCounters { armed: 1, fired: 0, effective: 1 });
    }

    pub(super) fn count_upgrade(&mut self) {
        self.of(UnlistedKind::Upgrade).add(FaultCounters { armed: 0, fired: 1, effective: 1 });
    }

    /// Adds what the network, the disks and the clocks have counted.
    pub(super) fn into_report(mut self, cluster: &Cluster) -> BTreeMap<String, FaultCounters> {
        self.of(FaultKind::Change).effective += cluster.tally().changes;
        let options = &cluster.options().network;
        let network = cluster.network().counters();
        let noticed = cluster.noticed();
        let spread = options.latency_min < options.latency_mean && !cluster.network().is_ordered();
        let mut rate = |fault: Counted, on: bool, struck: u64, effective: u64| {
            self.of(fault).add(FaultCounters { armed: u64::from(on), fired: struck, effective });
        };
        rate(RateKind::Loss.into(), 0 < options.loss_permille, network.lost, noticed.lost);
        rate(
            RateKind::Duplicate.into(),
            0 < options.duplicate_permille,
            network.duplicated,
            noticed.duplicated,
        );
        rate(UnlistedKind::Reorder.into(), spread, network.reordered, noticed.reordered);
        let spared = network.spared_by_cut;
        rate(RateKind::SparedMessage.into(), options.cuts_spare_messages, spared, noticed.spared_by_cut);
        rate(RateKind::Priority.into(), options.priorities.is_some(), network.slowed, noticed.slowed);
        rate(RateKind::FullQueue.into(), options.capacity.is_some(), network.queue_full, noticed.queue_full);
        rate(RateKind::TornSector.into(), cluster.options().disk.tear, 0, 0);
        let disks =
            (0..cluster.servers().len()).map(|place| cluster.disk_counters(place)).collect::<Vec<_>>();
        let overtaking = disks.iter().map(|disk| disk.overtaking).sum();
        rate(RateKind::ReorderedRequest.into(), cluster.options().disk.reorder, overtaking, overtaking);
        let drifting = cluster.options().drift_ppm.iter().filter(|drift| **drift != 0).count() as u64;
        rate(RateKind::ClockDrift.into(), 0 < drifting, drifting, cluster.clocks_apart());
        // These settings have an effect only together with another fault: a failing disk, a full
        // disk or a loss of power. So they do not count as planned by themselves.
        let count = |count: fn(&DiskCounters) -> u64| disks.iter().map(count).sum();
        for (fault, struck) in [
            (RateKind::ForgottenWrite.into(), count(|disk| disk.forgotten)),
            (Counted::Unlisted(UnlistedKind::RevertedWrite), count(|disk| disk.reverted)),
            (RateKind::CopiedWrite.into(), count(|disk| disk.copies_failed)),
            (RateKind::LargeBlock.into(), 0),
        ] {
            self.of(fault).add(FaultCounters::of_effects(struck));
        }
        for (fault, point) in
            [(RateKind::UnreachableReport, UNREACHABLE_REPORTED), (RateKind::EmptyRejoin, REJOINED_EMPTY)]
        {
            if let Some(times) = cluster.branches().get(point) {
                self.of(fault).add(FaultCounters::of_effects(*times));
            }
        }
        if cluster.options().is_without(FaultKind::Stop.name()) {
            // The only stops were those of an upgrade, which has its own counter.
            self.0.remove(&FaultKind::Stop.into());
        }
        // Reports list this fault even if no snapshot has arrived.
        self.of(UnlistedKind::LostSnapshot);
        inserted(self.0.iter().map(|(fault, counters)| (fault.name().to_owned(), *counters)))
    }
}
