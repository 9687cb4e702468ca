//! Validates run configurations. All externally supplied configurations are checked here first,
//! whether they come from saved runs, scenarios, fault models or the harness.
//!
//! A run with a valid configuration always terminates, and any violation it finds is the fault of
//! the implementation rather than the configuration.

use std::fmt::Display;

use wavetank_process::RaftOptions;

use super::{FaultModel, RunOptions, promises_progress};
use crate::random::model::ChosenAmounts;
use wavetank_engine::{
    checking::invariants,
    cluster::{ALL_FAULTS, ClusterOptions, action::Action},
    environment::{choices::Choices, client::ClientOptions, network::NetworkOptions, time::Span},
};

/// The error returned for an invalid option.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{option}` {problem}")]
pub struct Unrunnable {
    /// The dot-separated path of the option.
    pub option: String,
    /// A description of the problem and of the expected value.
    pub problem: String,
}

impl Unrunnable {
    /// Creates an error for the given option.
    pub fn new(option: &str, problem: impl Into<String>) -> Self {
        Self { option: option.to_owned(), problem: problem.into() }
    }

    /// Returns the name of the option without its path.
    pub fn name(&self) -> &str {
        self.option.rsplit('.').next().unwrap_or(&self.option)
    }
}

/// The most servers in a cluster, and the most clients of a cluster.
const MAX_SERVERS: u64 = 100;
/// The most clients for each key. The linearizability checker has to order concurrent operations on
/// a key. With more clients, this could take too long.
const MAX_CLIENTS_PER_KEY: u64 = 10;
/// The most events in the phase with faults. A phase of this length takes a minute.
const MAX_EVENTS: u64 = 1 << 20;
/// The most faults of one kind. After every event, the injector looks at each fault that waits for
/// its moment.
const MAX_FAULTS: u64 = 1_000;
/// The upper limit for message latencies, client timeouts and pauses, and clock jumps.
pub const MAX_SPAN: Span = Span::from_secs(3_600);
/// The shortest and the longest tick.
const MIN_TICK: Span = Span::from_millis(1);
const MAX_TICK: Span = Span::from_secs(10);
/// The longest election timeout in ticks.
const MAX_TIMEOUT_TICKS: u64 = 10_000;
/// The shortest election timeout. It has to be much longer than the latency of a message (§3.9),
/// which is a millisecond in the recovery phase.
const MIN_ELECTION_TIMEOUT: Span = Span::from_millis(10);
/// By how many parts per million a clock may be fast or slow.
const MAX_DRIFT: i64 = 500_000;

impl RunOptions {
    /// Checks that this configuration can be run. Implementation names are not checked.
    ///
    /// # Errors
    /// Returns an error if an option is invalid.
    pub fn validate(&self) -> Result<(), Unrunnable> {
        let Self { programs: _, cluster, faults } = self;
        cluster.validate()?;
        let timeout = cluster.tick * cluster.raft.election_timeout_ticks;
        expect("cluster.raft.election_timeout_ticks", MIN_ELECTION_TIMEOUT <= timeout, || {
            format!("results in a timeout of {timeout}; expected {MIN_ELECTION_TIMEOUT} or more")
        })?;
        // Disk requests that are under way when the recovery phase begins must end within it.
        let longest = cluster.longest_election_timeout();
        let disk = &cluster.disk;
        for (option, latency) in
            [("cluster.disk.latency_min", disk.latency_min), ("cluster.disk.latency_mean", disk.latency_mean)]
        {
            expect(option, latency <= longest, || {
                format!("is {latency}; expected no more than the longest election timeout, {longest}")
            })?;
        }
        let clients = cluster.clients.len() as u64;
        let keys = cluster.clients.iter().map(|client| client.keys).min().unwrap_or(1);
        expect("cluster.clients", clients <= keys.saturating_mul(MAX_CLIENTS_PER_KEY), || {
            let keys = if keys == 1 { "1 key".to_owned() } else { format!("{keys} keys") };
            format!("has {clients} clients sharing {keys}; expected at most {MAX_CLIENTS_PER_KEY} per key")
        })?;
        within("faults.events", faults.events, 1, MAX_EVENTS)?;
        let mut counts = faults.counts().into_iter();
        counts.try_for_each(|(_, name, count)| within(&format!("faults.{name}"), count, 0, MAX_FAULTS))
    }
}

/// Validation for the engine's types, which can come from a file.
pub trait Validate {
    /// # Errors
    /// Returns an error if an option is invalid.
    fn validate(&self) -> Result<(), Unrunnable>;
}

impl Validate for ClusterOptions {
    /// Checks that a cluster can be created with these options.
    fn validate(&self) -> Result<(), Unrunnable> {
        let Self {
            voters,
            learners,
            spares,
            raft,
            tick,
            drift_ppm,
            short_reads: _,
            prefixed_keys: _,
            final_restart: _,
            final_loss: _,
            settings: _,
            network,
            disk,
            clients,
            lasting_fault,
            reports_unreachable: _,
            rejoins_empty: _,
            without,
            allow,
        } = self;
        within("cluster.voters", *voters, 1, MAX_SERVERS)?;
        within("cluster.learners", *learners, 0, MAX_SERVERS - voters)?;
        within("cluster.spares", *spares, 0, MAX_SERVERS - voters - learners)?;
        validate_raft(raft)?;
        within("cluster.tick", *tick, MIN_TICK, MAX_TICK)?;
        drift_ppm.iter().try_for_each(|ppm| within("cluster.drift_ppm", *ppm, -MAX_DRIFT, MAX_DRIFT))?;
        validate_network(network)?;
        within("cluster.disk.latency_min", disk.latency_min, Span::ZERO, MAX_SPAN)?;
        within("cluster.clients", clients.len() as u64, 0, MAX_SERVERS)?;
        clients.iter().try_for_each(validate_client)?;
        for name in without {
            let names = FaultModel::reported_names();
            expect("cluster.without", name == ALL_FAULTS || names.contains(&name.as_str()), || {
                format!("contains {name:?}; expected one of these faults: {}", names.join(", "))
            })?;
        }
        for rule in allow {
            invariants::find(rule)
                .map_err(|unknown| Unrunnable::new("cluster.allow", format!("has an {unknown}")))?;
        }
        expect(
            "cluster.lasting_fault",
            lasting_fault.is_none_or(|fault| promises_progress(fault, raft)),
            || {
                "requires `pre_vote` and `check_quorum`, or `max_busy_ticks` for a busy state machine"
                    .to_owned()
            },
        )
    }
}

fn validate_raft(raft: &RaftOptions) -> Result<(), Unrunnable> {
    let RaftOptions { election_timeout_ticks, heartbeat_ticks, snapshots, tuning, .. } = raft;
    within("cluster.raft.election_timeout_ticks", *election_timeout_ticks, 2, MAX_TIMEOUT_TICKS)?;
    not_zero("cluster.raft.heartbeat_ticks", *heartbeat_ticks)?;
    expect("cluster.raft.heartbeat_ticks", heartbeat_ticks < election_timeout_ticks, || {
        format!("is {heartbeat_ticks}; expected less than the election timeout, {election_timeout_ticks}")
    })?;
    not_zero("cluster.raft.max_inflight_messages", raft.max_inflight_messages as u64)?;
    not_zero("cluster.raft.snapshots.snapshot_every_entries", snapshots.snapshot_every_entries.unwrap_or(1))?;
    not_zero("cluster.raft.snapshots.snapshot_every_bytes", snapshots.snapshot_every_bytes.unwrap_or(1))?;
    not_zero("cluster.raft.snapshots.snapshot_chunk_bytes", snapshots.snapshot_chunk_bytes)?;
    not_zero("cluster.raft.snapshots.pretended_bytes", snapshots.pretended_bytes.unwrap_or(1))?;
    not_zero("cluster.raft.tuning.max_message_entries", tuning.max_message_entries.unwrap_or(1))?;
    not_zero("cluster.raft.tuning.snapshot_step_bytes", tuning.snapshot_step_bytes.unwrap_or(1))?;
    not_zero("cluster.raft.tuning.max_inflight_bytes", tuning.max_inflight_bytes.unwrap_or(1))?;
    not_zero("cluster.raft.tuning.max_applying_bytes", tuning.max_applying_bytes.unwrap_or(1))?;
    let busy = tuning.max_busy_ticks.unwrap_or(1);
    within("cluster.raft.tuning.max_busy_ticks", busy, 1, 2 * election_timeout_ticks)?;
    let Some(margin) = tuning.lease_margin_ticks else { return Ok(()) };
    let lease = "cluster.raft.tuning.lease_margin_ticks";
    expect(lease, raft.check_quorum, || {
        "enables leases, which require `check_quorum` to be enabled".to_owned()
    })?;
    within(lease, margin, 0, election_timeout_ticks - 2)
}

impl Validate for Action {
    /// Checks the options contained in this action.
    fn validate(&self) -> Result<(), Unrunnable> {
        match self {
            Self::AddClient(client) => validate_client(client),
            Self::SetNetwork(network) => validate_network(network),
            Self::Skew { forward, .. } => within("skew.forward", *forward, Span::ZERO, MAX_SPAN),
            Self::Delay { by, .. } => within("delay.by", *by, Span::ZERO, MAX_SPAN),
            Self::SetDisk { options, .. } => {
                within("disk.latency_min", options.latency_min, Span::ZERO, MAX_SPAN)?;
                within("disk.latency_mean", options.latency_mean, Span::ZERO, MAX_SPAN)
            }
            Self::Deliver(..)
            | Self::DeliverOld { .. }
            | Self::Redeliver(..)
            | Self::Answer { .. }
            | Self::Wake(..)
            | Self::Start(..)
            | Self::ChangeVersion { .. }
            | Self::Crash(..)
            | Self::Stop(..)
            | Self::Terminate(..)
            | Self::Damage { .. }
            | Self::LosePower { .. }
            | Self::Abandon(..)
            | Self::KeepFault { .. }
            | Self::BackUp(..)
            | Self::Mistake { .. }
            | Self::Correct(..)
            | Self::Wipe(..)
            | Self::Pause(..)
            | Self::Preempt { .. }
            | Self::Resume(..)
            | Self::Order { .. }
            | Self::BreakDisk { .. }
            | Self::MendDisk(..)
            | Self::Stall { .. }
            | Self::Busy { .. }
            | Self::Cut { .. }
            | Self::Mend { .. }
            | Self::MendAll
            | Self::Drop(..)
            | Self::Duplicate(..)
            | Self::Hold(..)
            | Self::Release(..)
            | Self::Settle
            | Self::SettleAmong(..)
            | Self::StopClients
            | Self::Ask { .. }
            | Self::Retry { .. }
            | Self::GiveUp(..)
            | Self::Claim(..) => Ok(()),
        }
    }
}

fn validate_network(network: &NetworkOptions) -> Result<(), Unrunnable> {
    within("cluster.network.latency_min", network.latency_min, Span::ZERO, MAX_SPAN)?;
    within("cluster.network.latency_mean", network.latency_mean, Span::ZERO, MAX_SPAN)?;
    within("cluster.network.tail_permille", network.tail_permille, 0, 1_000)?;
    within("cluster.network.loss_permille", network.loss_permille, 0, 1_000)?;
    within("cluster.network.duplicate_permille", network.duplicate_permille, 0, 1_000)?;
    not_zero("cluster.network.bandwidth", network.bandwidth.unwrap_or(1))?;
    not_zero("cluster.network.capacity", network.capacity.unwrap_or(1))
}

fn validate_client(client: &ClientOptions) -> Result<(), Unrunnable> {
    not_zero("cluster.clients.keys", client.keys)?;
    let percent =
        client.read_percent.saturating_add(client.cas_percent).saturating_add(client.append_percent);
    expect("cluster.clients.read_percent", percent <= 100, || {
        format!("adds up to {percent} with cas_percent and append_percent; expected at most 100")
    })?;
    not_zero("cluster.clients.values", client.values.unwrap_or(1))?;
    within("cluster.clients.timeout", client.timeout, Span(1), MAX_SPAN)?;
    within("cluster.clients.retry_after", client.retry_after, Span(1), MAX_SPAN)?;
    within("cluster.clients.think_min", client.think_min, Span::ZERO, client.think_mean)?;
    within("cluster.clients.think_mean", client.think_mean, Span::ZERO, MAX_SPAN)?;
    within("cluster.clients.interval", client.interval.unwrap_or(Span(1)), Span(1), MAX_SPAN)?;
    not_zero("cluster.clients.attempts", client.attempts)
}

/// An error about an option, unless its condition `holds`.
fn expect(option: &str, holds: bool, problem: impl FnOnce() -> String) -> Result<(), Unrunnable> {
    if holds { Ok(()) } else { Err(Unrunnable::new(option, problem())) }
}

fn within<T: PartialOrd + Display>(option: &str, value: T, least: T, most: T) -> Result<(), Unrunnable> {
    expect(option, least <= value && value <= most, || format!("is {value}; expected {least} to {most}"))
}

fn not_zero(option: &str, value: u64) -> Result<(), Unrunnable> {
    expect(option, value != 0, || "is 0; expected 1 or more".to_owned())
}

/// The largest amount in a fault model. Up to this amount, a configuration can be chosen and
/// checked.
const MAX_AMOUNT: u64 = 1 << 20;

impl FaultModel {
    /// Checks that every configuration that can be chosen from this model is valid.
    ///
    /// # Errors
    /// Returns an error that names the offending option if any configuration is invalid.
    pub fn validate(&self) -> Result<(), Unrunnable> {
        for (name, amount) in self.amounts() {
            match amount.bounds() {
                // The numbers 0 to 2 stand for the three possible effects of a failed sync.
                Some((_, most)) if name == "failed_syncs" => within(name, most, 0, 2)?,
                Some((_, most)) => within(name, most, 0, MAX_AMOUNT)?,
                None => return Err(Unrunnable::new(name, "is empty; expected at least one value")),
            }
        }
        // Each option has a lower and an upper limit, so it is enough to check the extremes. Where
        // the limit of one option depends on another, the worst combination is checked too: long
        // heartbeats and slow disks with a short election timeout, many clients with few keys, and
        // many reads where clients also append. Clients append if every value is new.
        let least = self.choose(&mut |_, amount| amount.bounds().map_or(0, |(least, _)| least));
        let most = self.choose(&mut |_, amount| amount.bounds().map_or(0, |(_, most)| most));
        // Short terms would set some amounts to 0. Their own number was checked above.
        let most = ChosenAmounts { short_terms: 0, ..most };
        let ChosenAmounts { election_timeout_ticks, keys, values, .. } = least;
        let worst = ChosenAmounts { election_timeout_ticks, keys, values, ..most.clone() };
        [least, most, worst]
            .iter()
            .try_for_each(|chosen| RunOptions::of(chosen, "", &mut Choices::quiet()).validate())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::{fault_injector::Budget, swarm::Amount};

    type Change = fn(&mut RunOptions);

    /// A valid run of three servers with this change.
    fn changed(change: Change) -> RunOptions {
        let cluster =
            ClusterOptions { clients: vec![ClientOptions::default(); 2], ..ClusterOptions::default() };
        let faults = Budget { events: 1_000, crashes: 1, partitions: 1, ..Budget::default() };
        let mut options = RunOptions { programs: vec!["raft-core".to_owned()], cluster, faults };
        change(&mut options);
        options
    }

    #[test]
    fn an_option_that_makes_no_sense_is_refused_by_name() {
        assert_eq!(changed(|_| ()).validate(), Ok(()));
        let cases: [(Change, &str); 34] = [
            (|run| run.cluster.voters = 0, "`cluster.voters` is 0; expected 1 to 100"),
            (|run| run.cluster.learners = 98, "`cluster.learners` is 98; expected 0 to 97"),
            (
                |run| run.cluster.spares = u64::MAX,
                "`cluster.spares` is 18446744073709551615; expected 0 to 97",
            ),
            (|run| run.cluster.tick = Span::ZERO, "`cluster.tick` is 0; expected 1ms to 10s"),
            (|run| run.cluster.tick = Span::from_secs(11), "`cluster.tick` is 11s"),
            (
                |run| run.cluster.drift_ppm = vec![0, -500_001],
                "`cluster.drift_ppm` is -500001; expected -500000 to 500000",
            ),
            (
                |run| run.cluster.raft.heartbeat_ticks = 0,
                "`cluster.raft.heartbeat_ticks` is 0; expected 1 or more",
            ),
            (
                |run| run.cluster.raft.heartbeat_ticks = 10,
                "`cluster.raft.heartbeat_ticks` is 10; expected less than the election timeout, 10",
            ),
            (
                |run| run.cluster.raft.election_timeout_ticks = 1 << 20,
                "`cluster.raft.election_timeout_ticks` is 1048576",
            ),
            (
                |run| (run.cluster.tick, run.cluster.raft.election_timeout_ticks) = (Span::from_millis(1), 9),
                "`cluster.raft.election_timeout_ticks` results in a timeout of 9ms; expected 10ms or more",
            ),
            (|run| run.cluster.raft.max_inflight_messages = 0, "`cluster.raft.max_inflight_messages` is 0"),
            (
                |run| run.cluster.raft.snapshots.snapshot_every_entries = Some(0),
                "`cluster.raft.snapshots.snapshot_every_entries` is 0",
            ),
            (
                |run| run.cluster.raft.snapshots.snapshot_chunk_bytes = 0,
                "`cluster.raft.snapshots.snapshot_chunk_bytes` is 0",
            ),
            (
                |run| run.cluster.raft.tuning.max_applying_bytes = Some(0),
                "`cluster.raft.tuning.max_applying_bytes` is 0",
            ),
            (
                |run| run.cluster.raft.tuning.lease_margin_ticks = Some(10),
                "`cluster.raft.tuning.lease_margin_ticks` is 10; expected 0 to 8",
            ),
            (
                |run| {
                    (run.cluster.raft.check_quorum, run.cluster.raft.tuning.lease_margin_ticks) =
                        (false, Some(1));
                },
                "`cluster.raft.tuning.lease_margin_ticks` enables leases, which require `check_quorum`",
            ),
            (
                |run| run.cluster.network.latency_mean = Span::MAX,
                "`cluster.network.latency_mean` is 18446744073.709551615s; expected 0 to 3600s",
            ),
            (
                |run| run.cluster.network.loss_permille = 1_001,
                "`cluster.network.loss_permille` is 1001; expected 0 to 1000",
            ),
            (|run| run.cluster.network.capacity = Some(0), "`cluster.network.capacity` is 0"),
            (
                |run| run.cluster.disk.latency_mean = Span::from_secs(1),
                "`cluster.disk.latency_mean` is 1s; expected no more than the longest election timeout, 200ms",
            ),
            (|run| run.cluster.clients = vec![ClientOptions::default(); 101], "`cluster.clients` is 101"),
            (
                |run| run.cluster.clients = vec![ClientOptions { keys: 2, ..ClientOptions::default() }; 21],
                "`cluster.clients` has 21 clients sharing 2 keys; expected at most 10 per key",
            ),
            (|run| run.cluster.clients[1].keys = 0, "`cluster.clients.keys` is 0"),
            (
                |run| run.cluster.clients[1].read_percent = 76,
                "`cluster.clients.read_percent` adds up to 101 with cas_percent and append_percent; expected at most 100",
            ),
            (
                |run| run.cluster.clients[1].cas_percent = u64::MAX,
                "`cluster.clients.read_percent` adds up to 18446744073709551615",
            ),
            (|run| run.cluster.clients[1].values = Some(0), "`cluster.clients.values` is 0"),
            (
                |run| run.cluster.clients[1].timeout = Span::ZERO,
                "`cluster.clients.timeout` is 0; expected 1ns to 3600s",
            ),
            (|run| run.cluster.clients[1].retry_after = Span::ZERO, "`cluster.clients.retry_after` is 0"),
            (
                |run| run.cluster.clients[1].think_min = Span::from_secs(1),
                "`cluster.clients.think_min` is 1s; expected 0 to 10ms",
            ),
            (|run| run.cluster.clients[1].attempts = 0, "`cluster.clients.attempts` is 0"),
            (
                |run| run.cluster.raft.tuning.max_busy_ticks = Some(21),
                "`cluster.raft.tuning.max_busy_ticks` is 21; expected 1 to 20",
            ),
            (|run| run.faults.events = 0, "`faults.events` is 0; expected 1 to 1048576"),
            (|run| run.faults.crashes = 65_536, "`faults.crashes` is 65536; expected 0 to 1000"),
            (|run| run.faults.changes = 1_001, "`faults.changes` is 1001"),
        ];
        for (change, expected) in cases {
            let told = changed(change).validate().expect_err(expected).to_string();
            assert!(told.starts_with(expected), "{told}");
        }
    }

    #[test]
    fn a_model_from_which_a_run_can_be_drawn_that_cannot_run_is_refused() {
        assert_eq!(FaultModel::default().validate(), Ok(()));
        assert_eq!(FaultModel::without_faults().validate(), Ok(()));
        let usual = FaultModel::default;
        let nothing = Amount::OneOf(vec![]);
        let backwards = |from, to| Amount::Within(from..=to);
        let models = [
            (FaultModel { voters: nothing, ..usual() }, "`voters` is empty; expected at least one value"),
            (FaultModel { keys: backwards(2, 1), ..usual() }, "`keys` is empty"),
            (
                FaultModel { clients: Amount::exactly(u64::MAX), ..usual() },
                "`clients` is 18446744073709551615",
            ),
            (FaultModel { clients: Amount::exactly(101), ..usual() }, "`cluster.clients` is 101"),
            (
                FaultModel { clients: Amount::exactly(11), ..usual() },
                "`cluster.clients` has 11 clients sharing 1 key;",
            ),
            (FaultModel { voters: Amount::OneOf(vec![3, 0]), ..usual() }, "`cluster.voters` is 0"),
            (
                FaultModel { spares: Amount::exactly(94), ..usual() },
                "`cluster.spares` is 94; expected 0 to 91",
            ),
            (
                FaultModel { heartbeat_ticks: Amount::Within(0..=3), ..usual() },
                "`cluster.raft.heartbeat_ticks` is 0",
            ),
            (
                FaultModel { heartbeat_ticks: Amount::Within(1..=10), ..usual() },
                "`cluster.raft.heartbeat_ticks` is 10; expected less than the election timeout, 10",
            ),
            (
                FaultModel { loss_permille: Amount::Sometimes(1..=1_001), ..usual() },
                "`cluster.network.loss_permille` is 1001",
            ),
            (FaultModel { drift_ppm: Amount::exactly(500_001), ..usual() }, "`cluster.drift_ppm` is -500001"),
            (
                FaultModel { read_percent: Amount::Within(0..=80), ..usual() },
                "`cluster.clients.read_percent` adds up to 105",
            ),
            (FaultModel { retry_millis: Amount::NONE, ..usual() }, "`cluster.clients.retry_after` is 0"),
            (FaultModel { crashes: Amount::exactly(1_001), ..usual() }, "`faults.crashes` is 1001"),
        ];
        for (model, expected) in models {
            let told = model.validate().expect_err(expected).to_string();
            assert!(told.starts_with(expected), "{told}");
        }
    }
}
