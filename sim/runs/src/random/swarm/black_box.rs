//! Scales the configuration of a random run to a service.

use wavetank_process::{RaftOptions, Service, SnapshotOptions, service::Function};

use super::RunOptions;
use crate::random::model::{Amount, FaultModel, LEAST_WITH_MINORITY};
use wavetank_engine::{
    cluster::{
        ClusterOptions,
        implementation::{Capability, Implementation},
    },
    environment::{
        choices::{Choices, Site, labels},
        client::ClientOptions,
        time::Span,
    },
    language::{MAX_NAMED, Server},
};

/// A client's pauses are stretched by the ratio of the service's election timeout to this one.
const USUAL_TIMEOUT: Span = Span::from_millis(50);

/// A client stops waiting for an operation after this many election timeouts.
const CLIENT_TIMEOUTS: u64 = 2;

/// How long faults are injected, in units of progress. A few runs are long enough for slow background work.
const LENGTHS: [u64; 3] = [3_000, 2_000, 3_500];
const LONG: u64 = 15_000;

/// With repeated changes, a run has this many spares, limited by the number of servers that
/// scenarios can name.
const SPARES: u64 = 3;

pub(super) fn choose(
    given: &FaultModel,
    service: &'static Service,
    program: &dyn Implementation,
    choices: &mut Choices,
) -> RunOptions {
    let model = model(given, service, program);
    let mut chosen = model.choose(&mut |address, amount| amount.choose(address, choices));
    chosen.keep_offered(program);
    chosen.spares = chosen.spares.min(MAX_NAMED.saturating_sub(chosen.voters).max(1));
    if chosen.voters < LEAST_WITH_MINORITY {
        chosen.rotten_disks = 0;
        chosen.full_disks = 0;
    }
    // A run with an upgrade is twice as long, so that both versions are exercised.
    if program.version(2).is_some() {
        chosen.storm_events = chosen.storm_events.saturating_mul(2);
    }
    // The damaged servers have to stay a minority.
    if 0 < chosen.rotten_disks + chosen.full_disks {
        chosen.changes = 0;
        chosen.lost_servers = 0;
    }
    // Hide the short terms from `supported`. It would treat them as for a Raft, where they replace
    // all other faults and stop the clocks.
    let short_terms = std::mem::take(&mut chosen.short_terms);
    let mut options = RunOptions::supported(chosen, &model, program, choices);
    let can_fail_over = LEAST_WITH_MINORITY <= options.cluster.voters;
    if can_fail_over && model.partitions.bounds() != Some((0, 0)) {
        options.faults.short_terms = short_terms;
    } else {
        options.faults.holds = 0;
    }
    // Before the recovery phase, only a status shows that the cluster has formed.
    if !can_fail_over || !service.has(Function::Status) {
        options.faults.lost_servers = 0;
    }
    let must_fail_over = program.offers(Capability::Failover) && model.lost_servers.bounds() != Some((0, 0));
    if can_fail_over && must_fail_over {
        options.cluster.final_loss = Some(choose_victim(options.cluster.voters, choices));
    }
    options.cluster.final_restart &= model.crashes.bounds() != Some((0, 0));
    // If one of its own operations wrote such a key, a read would return a value that no client has written.
    options.cluster.prefixed_keys = service.has(Function::Get) && !service.own_operations.is_empty();
    // The report of a service lists all of its settings.
    options.cluster.settings = service.settings_with(&options.cluster.settings);
    adapt(&mut options.cluster, service);
    options
}

/// Half of the runs lose the leader, since a cluster is most likely to depend on that.
fn choose_victim(voters: u64, choices: &mut Choices) -> Server {
    let number = 1 + choices.choose(Site::global(labels::FINAL_LOSS), 2 * voters);
    if number <= voters { Server::Number(number) } else { Server::Leader }
}

/// Replaces the default amounts of a model with those that suit a service.
fn model(given: &FaultModel, service: &'static Service, program: &dyn Implementation) -> FaultModel {
    let default = FaultModel::default();
    let unless_set = |amount: fn(&FaultModel) -> &Amount, suitable| {
        if amount(given) == amount(&default) { suitable } else { amount(given).clone() }
    };
    let mut sizes = Vec::from_iter(program.declaration().setup.cluster_sizes.iter().copied());
    if sizes.is_empty() {
        sizes = vec![3, 5, 1];
    }
    // Three servers show most bugs, at less than half the cost of five.
    if sizes.contains(&LEAST_WITH_MINORITY) {
        sizes.extend([LEAST_WITH_MINORITY; 5]);
    }
    let changes = if service.repeated_changes { vec![0, 4, 2, 6] } else { vec![0, 2, 0, 1] };
    // One of the stops begins the rolling upgrade.
    let stops = if program.version(2).is_some() { Amount::Within(4..=6) } else { Amount::Sometimes(1..=4) };
    FaultModel {
        stops: unless_set(|model| &model.stops, stops),
        rotten_disks: unless_set(|model| &model.rotten_disks, Amount::Within(0..=3)),
        voters: unless_set(|model| &model.voters, Amount::OneOf(sizes)),
        spares: Amount::exactly(if service.repeated_changes { SPARES } else { 1 }),
        changes: unless_set(|model| &model.changes, Amount::OneOf(changes)),
        clients: unless_set(|model| &model.clients, Amount::Within(2..=3)),
        read_percent: unless_set(|model| &model.read_percent, Amount::Within(10..=50)),
        // TCP turns a loss into a delay, so it mostly slows a run down.
        loss_permille: unless_set(|model| &model.loss_permille, Amount::OneOf(vec![0, 0, 5, 0, 0, 50])),
        storm_events: unless_set(
            |model| &model.storm_events,
            Amount::OneOf([&LENGTHS.repeat(6)[..], &[LONG]].concat()),
        ),
        // Each kind is missing from about half of the runs, since a bug that one fault shows easily hides all others.
        crashes: unless_set(|model| &model.crashes, Amount::OneOf(vec![0, 3, 0, 6, 0, 12, 24])),
        power_losses: unless_set(|model| &model.power_losses, Amount::Sometimes(2..=10)),
        partitions: unless_set(|model| &model.partitions, Amount::Sometimes(1..=3)),
        one_way_cuts: unless_set(|model| &model.one_way_cuts, Amount::OneOf(vec![0, 1, 0, 0, 2])),
        pauses: unless_set(|model| &model.pauses, Amount::Sometimes(2..=4)),
        holds: unless_set(|model| &model.holds, Amount::Sometimes(1..=2)),
        short_terms: unless_set(|model| &model.short_terms, Amount::OneOf(vec![0, 1, 0, 0])),
        preemptions: unless_set(|model| &model.preemptions, Amount::Sometimes(6..=18)),
        lulls: unless_set(|model| &model.lulls, Amount::OneOf(vec![0, 1, 0])),
        // Most losses wait for the end of the run, because the final checks cannot inspect a lost server.
        lost_servers: unless_set(|model| &model.lost_servers, Amount::OneOf(vec![0, 0, 1, 0, 0, 0])),
        // A failed sync never reverts data in these runs, since that would contradict the memory
        // maps and file sizes that the process keeps.
        failed_syncs: Amount::Within(
            0..=u64::from(service.failing_syncs && given.failed_syncs != Amount::NONE),
        ),
        ..given.clone()
    }
}

/// Removes the settings that do not reach a service, and slows the clients to its election timeout.
fn adapt(cluster: &mut ClusterOptions, service: &'static Service) {
    // These are the only settings that reach a service.
    let SnapshotOptions { snapshot_every_entries, keep_entries_behind_snapshot, .. } = cluster.raft.snapshots;
    let snapshots = SnapshotOptions {
        snapshot_every_entries,
        keep_entries_behind_snapshot,
        ..SnapshotOptions::default()
    };
    cluster.raft = RaftOptions { snapshots, ..RaftOptions::default() };
    // Use a constant disk latency. With random latencies, removing one request while shrinking
    // would change the latencies of all later ones.
    cluster.disk.latency_min = cluster.disk.latency_mean;

    let election_timeout = Span::from_nanos(service.election_timeout);
    cluster.tick = election_timeout / cluster.raft.election_timeout_ticks;
    for client in &mut cluster.clients {
        client.think_mean =
            (election_timeout / (USUAL_TIMEOUT.0 / client.think_mean.0)).max(client.think_min);
        client.retry_after = election_timeout;
        client.timeout = election_timeout * CLIENT_TIMEOUTS;
        client.attempts = u64::MAX;
        // A service's refusal has no leader hint.
        client.tries_every_server = true;
    }
    // Add an idle client, through which the fault injector sends its own requests.
    let idle = cluster.clients.last().map(|client| ClientOptions { operations: 0, ..client.clone() });
    cluster.clients.extend(idle);
}
