//! Scales the configuration of a random run to a service.

use wavetank_process::{RaftOptions, Service, Setup, SnapshotOptions};

use crate::{
    cluster::ClusterOptions,
    environment::time::Span,
    random::model::{Amount, FaultModel},
};

/// The clients of the built-in model suit an election timeout of this length, and are slowed to match.
const USUAL_TIMEOUT: Span = Span::from_millis(100);

/// A client stops waiting for an operation after this many election timeouts.
const CLIENT_TIMEOUTS: u64 = 2;

/// Replaces the default amounts of a model with those that suit a service.
pub(super) fn model(given: &FaultModel, service: Service, setup: &Setup) -> FaultModel {
    let default = FaultModel::default();
    let unless_set = |amount: fn(&FaultModel) -> &Amount, suitable| {
        if amount(given) == amount(&default) { suitable } else { amount(given).clone() }
    };
    let sizes = Vec::from_iter(setup.cluster_sizes.iter().copied());
    let sizes = if sizes.is_empty() { vec![3, 3, 3, 5, 3, 3, 3, 1] } else { sizes };
    FaultModel {
        voters: unless_set(|model| &model.voters, Amount::OneOf(sizes)),
        spares: Amount::exactly(1),
        changes: unless_set(|model| &model.changes, Amount::OneOf(vec![0, 2, 0, 1])),
        clients: unless_set(|model| &model.clients, Amount::Within(2..=4)),
        // An entry takes several TCP segments and file operations.
        storm_events: unless_set(|model| &model.storm_events, Amount::Within(3_000..=7_000)),
        // A process keeps its memory maps and file sizes, which data that reverts would contradict.
        failed_syncs: Amount::Within(
            0..=u64::from(service.has_failing_syncs && given.failed_syncs != Amount::NONE),
        ),
        ..given.clone()
    }
}

/// Removes the settings that do not reach a service, and slows the clients to its election timeout.
pub(super) fn adapt(cluster: &mut ClusterOptions, service: Service) {
    // These are the only settings that reach a service.
    let SnapshotOptions { snapshot_every_entries, keep_entries_behind_snapshot, .. } = cluster.raft.snapshots;
    let snapshots = SnapshotOptions {
        snapshot_every_entries,
        keep_entries_behind_snapshot,
        ..SnapshotOptions::default()
    };
    cluster.raft = RaftOptions { snapshots, ..RaftOptions::default() };
    // If disks drew their latencies, leaving out one request would change those of all later ones.
    cluster.disk.latency_min = cluster.disk.latency_mean;

    let election_timeout = Span::from_nanos(service.election_timeout);
    cluster.tick = election_timeout / cluster.raft.election_timeout_ticks;
    for client in &mut cluster.clients {
        client.think_mean =
            (election_timeout / (USUAL_TIMEOUT.0 / client.think_mean.0)).max(client.think_min);
        client.retry_after = election_timeout;
        client.timeout = election_timeout * CLIENT_TIMEOUTS;
        client.attempts = u64::MAX;
        // A refusal names no leader.
        client.tries_every_server = true;
    }
}
