//! Combines a run's fault counters from the injector, the network, the disks and the clocks.

use std::collections::BTreeMap;

use super::{FaultCounters, FaultInjector, FaultKind};
use crate::{
    cluster::Cluster,
    environment::{disk::DiskCounters, order::inserted},
    random::model::unlisted::{LOST_SNAPSHOT, REORDER, REVERTED_WRITE},
};

impl FaultInjector {
    /// Returns the counters for all faults, including network, disk and clock faults. The counts
    /// are only complete once the run has ended.
    pub fn counters(&self, cluster: &Cluster) -> BTreeMap<String, FaultCounters> {
        let mut counters: BTreeMap<String, FaultCounters> =
            inserted(self.counters.iter().map(|(name, counters)| ((*name).to_owned(), *counters)));
        if let Some(change) = counters.get_mut(FaultKind::Change.name()) {
            change.effective += cluster.tally().changes;
        }
        let options = &cluster.options().network;
        let network = cluster.network().counters();
        let noticed = cluster.noticed();
        let spread = options.latency_min < options.latency_mean && !cluster.network().is_ordered();
        let mut rate = |name: &str, on: bool, struck: u64, effective: u64| {
            let counter = counters.entry(name.to_owned()).or_default();
            counter.add(FaultCounters { armed: u64::from(on), fired: struck, effective });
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
            counters.entry(name.to_owned()).or_default().add(FaultCounters::of_effects(struck));
        }
        if cluster.service().is_some() {
            use wavetank_process::service_branches::{
                BIT_FLIPPED, DISK_LOST, FILE_TRUNCATED, FINAL_RESTART, SHORT_READ,
            };

            let seen = |name| cluster.branches().get(name).copied().unwrap_or(0);
            for name in [SHORT_READ, FINAL_RESTART] {
                counters.insert(name.to_owned(), FaultCounters::of_effects(seen(name)));
            }
            let noticed = seen(BIT_FLIPPED) + seen(FILE_TRUNCATED) + seen(DISK_LOST);
            counters.entry("rotten_disk".to_owned()).and_modify(|damage| damage.effective = noticed);
        }
        if cluster.options().is_without(FaultKind::Stop.name()) {
            // The only stops were those of an upgrade, which has its own counter.
            counters.remove(FaultKind::Stop.name());
        }
        // Reports list this fault even if no snapshot has arrived.
        counters.entry(LOST_SNAPSHOT.to_owned()).or_default();
        counters
    }
}
