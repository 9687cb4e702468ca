//! Derives the configuration of a run from its seed.
//!
//! Each run has its own cluster size, limits, network and faults. About half of the features are
//! disabled in each run, because some bugs are masked when everything is enabled. Every value is
//! chosen at its own [site](wavetank_engine::choices::Site), so adding a feature does not change the values
//! chosen for the others.

mod validate;
#[cfg(feature = "services")]
mod black_box;

use std::fmt;

use serde::{Deserialize, Serialize};
use wavetank_process::{LastingFault, RaftOptions, Settings, SnapshotOptions, Tuning};
use xxhash_rust::xxh3::xxh3_64;

use crate::{
    random::{
        fault_injector::Budget,
        model::{ChosenAmounts, DRIFT, FaultKind, READERS, THINK, UnlistedKind, choose_share},
    },
    script::{ScenarioCluster, unusual_settings},
};
use wavetank_engine::{
    cluster::{ClusterOptions, implementation::Implementation},
    environment::{
        choices::{Choices, Site, labels},
        client::ClientOptions,
        disk::{DiskOptions, FailedSyncs, FileSystem},
        network::{NetworkOptions, Priorities},
        time::Span,
    },
};

pub use crate::random::model::{Amount, FaultModel, RateKind};
pub use validate::{MAX_SPAN, Unrunnable, Validate};

/// The full configuration of a run. Together with the random choices, it determines the run.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RunOptions {
    /// The names of the implementations, which are assigned to the servers in round-robin order.
    pub programs: Vec<String>,
    /// The cluster and its environment.
    #[serde(alias = "tank")]
    pub cluster: ClusterOptions,
    /// The faults that are injected at specific points in time.
    pub faults: Budget,
}

impl fmt::Debug for RunOptions {
    /// `{:?}` shows every field. `{:#?}`, which proptest uses to print a failing case, shows only
    /// the main settings that differ from their defaults, because the full output would take 200
    /// lines.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { programs, cluster, faults } = self;
        if !f.alternate() {
            let mut fields = f.debug_struct("RunOptions");
            return fields
                .field("programs", programs)
                .field("cluster", cluster)
                .field("faults", faults)
                .finish();
        }
        let parts = [
            ("cluster", ScenarioCluster::of(cluster).settings()),
            ("network", unusual_settings(&cluster.network)),
            ("disk", unusual_settings(&cluster.disk)),
            ("faults", unusual_settings(faults)),
        ];
        write!(f, "RunOptions {{")?;
        let mut separator = " ";
        for (name, settings) in parts {
            if let Some(settings) = settings {
                write!(f, "{separator}{name}: {settings},")?;
                separator = "\n    ";
            }
        }
        write!(f, " .. }}")
    }
}

impl RunOptions {
    /// Chooses a run configuration for the given implementation from the default fault model.
    pub fn choose(program: &dyn Implementation, choices: &mut Choices) -> Self {
        Self::choose_from(&FaultModel::default(), program, choices)
    }

    /// Chooses a run configuration for the given implementation from `model`.
    ///
    /// # Panics
    /// Panics if the model is not [valid](FaultModel::validate).
    pub fn choose_from(model: &FaultModel, program: &dyn Implementation, choices: &mut Choices) -> Self {
        #[cfg(feature = "services")]
        if let Some(service) = program.declaration().service {
            return black_box::choose(model, service, program, choices);
        }
        let chosen = model.choose(&mut |address, amount| amount.choose(address, choices));
        Self::supported(chosen, model, program, choices)
    }

    /// Builds a configuration from the chosen amounts, omitting anything the implementation does
    /// not support.
    pub fn supported(
        mut chosen: ChosenAmounts,
        model: &FaultModel,
        program: &dyn Implementation,
        choices: &mut Choices,
    ) -> Self {
        let setup = &program.declaration().setup;
        chosen.voters = setup.nearest_size(chosen.voters);
        if setup.lacks_learners {
            chosen.learners = 0;
        }
        chosen.keep_offered(program);
        // The fault `returns` hands leaderships over and holds messages.
        if [&model.transfers, &model.holds].iter().any(|amount| amount.bounds() == Some((0, 0))) {
            chosen.returns = 0;
        }
        if model.holds.bounds() == Some((0, 0)) {
            (chosen.repeated_reads, chosen.late_rejections, chosen.empty_rejoins) = (0, 0, 0);
        }
        if model.crashes.bounds() == Some((0, 0)) {
            (chosen.unreachable_reports, chosen.empty_rejoins) = (0, 0);
        }
        if !model.allows_short_terms() {
            chosen.short_terms = 0;
        }
        if let Some(fault) = lasting_fault(&chosen) {
            let needs_restart = fault == LastingFault::Load;
            if !program.declaration().endures.contains(&fault) || needs_restart && setup.lacks_persistence {
                chosen.lasting_fault = 0;
            }
        }
        remove_turned_off(&mut chosen, model);
        let mut options = Self::of(&chosen, program.name(), choices);
        options.cluster.without.clone_from(&model.turned_off);
        options.cluster.settings = choose_settings(program, choices);
        options
    }

    /// Builds a configuration from the chosen amounts. Per-server and per-client values are chosen
    /// here.
    pub fn of(chosen: &ChosenAmounts, program: &str, choices: &mut Choices) -> Self {
        let chosen = &if chosen.short_terms == 0 { chosen.clone() } else { without_timing(chosen) };
        let (learners, spares) = if chosen.changes == 0 { (0, 0) } else { (chosen.learners, chosen.spares) };
        let servers = chosen.voters + learners + spares;
        Self {
            programs: vec![program.to_owned()],
            cluster: ClusterOptions {
                voters: chosen.voters,
                learners,
                spares,
                raft: raft(chosen),
                tick: Span::from_millis(10),
                short_reads: 0 < chosen.short_reads,
                prefixed_keys: false,
                final_restart: 0 < chosen.final_restart,
                final_loss: None,
                settings: Settings::new(),
                drift_ppm: (0..servers).map(|server| drift(chosen, server, choices)).collect(),
                network: network(chosen),
                disk: DiskOptions {
                    latency_min: Span::ZERO,
                    latency_mean: Span::from_micros(chosen.disk_latency_micros),
                    lose: true,
                    tear: chosen.torn_sectors != 0,
                    reorder: chosen.reordered_requests != 0,
                    strict: None,
                    file_system: file_system(chosen),
                },
                clients: (0..chosen.clients).map(|place| client(chosen, place, choices)).collect(),
                lasting_fault: lasting_fault(chosen),
                reports_unreachable: 0 < chosen.unreachable_reports,
                rejoins_empty: 0 < chosen.empty_rejoins && 0 < chosen.changes,
                without: Vec::new(),
                allow: Vec::new(),
            },
            faults: chosen.budget(),
        }
    }
}

impl FaultModel {
    /// Returns `true` if some runs consist of short terms.
    pub fn has_short_terms(&self) -> bool {
        self.allows_short_terms() && self.short_terms.bounds() != Some((0, 0))
    }

    /// Returns `true` if the model enables the faults that short terms rely on (partitions, pauses,
    /// delayed messages and clock drift), and does not require every run to have a feature that
    /// short terms omit.
    pub fn allows_short_terms(&self) -> bool {
        let needed = [&self.partitions, &self.pauses, &self.holds, &self.drift_ppm];
        let left_out = [
            &self.reordered_requests,
            &self.drift_ppm,
            &self.tail_permille,
            &self.loss_permille,
            &self.link_capacity,
            &self.spared_messages,
            &self.priorities,
            &self.lasting_fault,
        ];
        let is_always = |amount: &Amount| amount.bounds().is_some_and(|(least, _)| 0 < least);
        // The usual disks always take some time.
        let latency = &self.disk_latency_micros;
        let has_own_latency = is_always(latency) && *latency != Self::default().disk_latency_micros;
        let has_needed = needed.iter().all(|amount| amount.bounds() != Some((0, 0)));
        has_needed && !has_own_latency && !left_out.into_iter().any(is_always)
    }
}

/// Chooses a value for each of the implementation's own settings that has several.
fn choose_settings(program: &dyn Implementation, choices: &mut Choices) -> Settings {
    let choose = |(name, values): (&String, &Vec<String>)| {
        // A new setting leaves the choices for the others unchanged.
        let site = Site::of(labels::SETTING, xxh3_64(name.as_bytes()) >> u32::BITS);
        (name.clone(), choices.pick(site, values).clone())
    };
    program.declaration().settings.iter().filter(|(_, values)| 1 < values.len()).map(choose).collect()
}

/// Removes the turned-off faults that have no amount of their own, and those that build on a turned-off fault.
fn remove_turned_off(chosen: &mut ChosenAmounts, model: &FaultModel) {
    let is_off = |fault: &str| model.turned_off.iter().any(|name| name == fault);
    if is_off(UnlistedKind::Reorder.name()) {
        chosen.duplicate_permille = 0;
        chosen.repeated_reads = 0;
        chosen.late_rejections = 0;
    }
    if is_off(UnlistedKind::Reorder.name()) || is_off(FaultKind::Partition.name()) {
        chosen.returns = 0;
    }
    if is_off(UnlistedKind::RevertedWrite.name()) && file_system(chosen).failed_syncs == FailedSyncs::Reverted
    {
        chosen.failed_syncs = 0;
    }
    if let Some(fault) = lasting_fault(chosen)
        && (is_off(fault.name()) || basis_of(fault).is_some_and(|kind| is_off(kind.name())))
    {
        chosen.lasting_fault = 0;
    }
}

/// The ordinary fault that a lasting one prolongs or repeats.
fn basis_of(fault: LastingFault) -> Option<FaultKind> {
    match fault {
        LastingFault::HangingDisk | LastingFault::SlowDisk => Some(FaultKind::SlowDisk),
        LastingFault::Deaf | LastingFault::Mute => Some(FaultKind::OneWayCut),
        LastingFault::BadLink | LastingFault::CutLinks => Some(FaultKind::Partition),
        LastingFault::Pauses => Some(FaultKind::Pause),
        LastingFault::Load => Some(FaultKind::Crash),
        _ => None,
    }
}

/// The amounts for a run of short terms. Its choices decide what arrives when, and its clocks jump.
fn without_timing(chosen: &ChosenAmounts) -> ChosenAmounts {
    ChosenAmounts {
        disk_latency_micros: 0,
        reordered_requests: 0,
        drift_ppm: 0,
        tail_permille: 0,
        loss_permille: 0,
        link_capacity: 0,
        spared_messages: 0,
        priorities: 0,
        lasting_fault: 0,
        ..chosen.clone()
    }
}

fn raft(chosen: &ChosenAmounts) -> RaftOptions {
    RaftOptions {
        election_timeout_ticks: chosen.election_timeout_ticks,
        heartbeat_ticks: chosen.heartbeat_ticks,
        pre_vote: chosen.pre_vote != 0,
        check_quorum: chosen.check_quorum != 0,
        max_message_bytes: chosen.max_message_bytes,
        max_inflight_messages: chosen.max_inflight_messages as usize,
        snapshots: SnapshotOptions {
            snapshot_every_entries: unless_zero(chosen.snapshot_every_entries),
            snapshot_every_bytes: unless_zero(chosen.snapshot_every_bytes),
            keep_entries_behind_snapshot: chosen.keep_entries_behind_snapshot,
            snapshot_chunk_bytes: chosen.snapshot_chunk_bytes,
            pretended_bytes: None,
        },
        tuning: Tuning {
            max_inflight_bytes: unless_zero(chosen.max_inflight_bytes),
            max_applying_bytes: unless_zero(chosen.max_applying_bytes),
            max_uncommitted_bytes: unless_zero(chosen.max_uncommitted_bytes),
            lease_margin_ticks: lease_margin(chosen),
            forward_requests: chosen.forward_requests != 0,
            apply_before_durable: chosen.apply_before_durable != 0,
            removed_leader_stays: chosen.removed_leader_stays != 0,
            replace_unfit_changes: chosen.replace_unfit_changes != 0,
            max_message_entries: None,
            snapshot_step_bytes: None,
            log_per_snapshot: None,
            max_busy_ticks: (chosen.busy_state_machines != 0).then_some(2 * chosen.election_timeout_ticks),
            snapshots_at_term_end: 0 < chosen.snapshots_at_term_end
                && chosen.keep_entries_behind_snapshot <= 1
                && 0 < chosen.snapshot_every_entries + chosen.snapshot_every_bytes,
            ..Tuning::default()
        },
        settings: Settings::new(),
    }
}

/// The fault that a minority keeps, if Raft promises anything with these settings.
fn lasting_fault(chosen: &ChosenAmounts) -> Option<LastingFault> {
    chosen.lasting_fault().filter(|fault| promises_progress(*fault, &raft(chosen)))
}

/// Whether Raft promises progress with these settings while a minority has this fault. A server that comes
/// back in a later term deposes a working leader, unless there are PreVote and CheckQuorum (dissertation,
/// §9.6).
fn promises_progress(fault: LastingFault, raft: &RaftOptions) -> bool {
    match fault {
        LastingFault::HangingDisk | LastingFault::Load => true,
        LastingFault::BusyStateMachine => raft.tuning.max_busy_ticks.is_some(),
        _ => raft.pre_vote && raft.check_quorum,
    }
}

/// How many ticks before the end of an election timeout a lease has to end: a slow and a fast clock
/// may differ by this much by then. `None` if there are no leases.
fn lease_margin(chosen: &ChosenAmounts) -> Option<u64> {
    let timeout = chosen.election_timeout_ticks;
    let margin = (2 * chosen.drift_ppm * timeout).div_ceil(1_000_000);
    (chosen.leases != 0 && chosen.check_quorum != 0 && margin + 1 < timeout).then_some(margin)
}

fn file_system(chosen: &ChosenAmounts) -> FileSystem {
    FileSystem {
        failed_syncs: match chosen.failed_syncs {
            0 => FailedSyncs::Retried,
            1 => FailedSyncs::Forgotten,
            _ => FailedSyncs::Reverted,
        },
        large_blocks: chosen.large_blocks != 0,
        copies_on_write: chosen.copied_writes != 0,
    }
}

fn unless_zero(number: u64) -> Option<u64> {
    (number != 0).then_some(number)
}

/// By how many parts per million the clock of one server is fast, or slow if negative.
fn drift(chosen: &ChosenAmounts, server: u64, choices: &mut Choices) -> i64 {
    let most = chosen.drift_ppm;
    choose_share(DRIFT, server, 0..=2 * most, choices) as i64 - most as i64
}

/// At least this many messages fit on a link of limited capacity. With fewer, servers could not
/// communicate.
const MIN_CAPACITY: u64 = 4;

fn network(chosen: &ChosenAmounts) -> NetworkOptions {
    let latency_min = Span::from_micros(chosen.latency_min_micros);
    NetworkOptions {
        latency_min,
        latency_mean: latency_min + Span::from_micros(chosen.latency_spread_micros),
        tail_permille: chosen.tail_permille,
        loss_permille: chosen.loss_permille,
        duplicate_permille: chosen.duplicate_permille,
        capacity: unless_zero(chosen.link_capacity).map(|more| MIN_CAPACITY + more),
        cuts_spare_messages: chosen.spared_messages != 0,
        priorities: match chosen.priorities {
            0 => None,
            1 => Some(Priorities::OfLinks),
            _ => Some(Priorities::OfMessages),
        },
        bandwidth: None,
    }
}

fn client(chosen: &ChosenAmounts, place: u64, choices: &mut Choices) -> ClientOptions {
    let (usual, values) = (ClientOptions::default(), unless_zero(chosen.values));
    // A client that only reads stays with a server as long as the server answers.
    let only_reads = choose_share(READERS, place, 0..=3, choices) == 3;
    let retry_after = Span::from_millis(chosen.retry_millis);
    ClientOptions {
        keys: chosen.keys,
        read_percent: if only_reads { 100 } else { chosen.read_percent },
        cas_percent: if only_reads { 0 } else { 15 },
        append_percent: if only_reads || values.is_some() { 0 } else { 10 },
        values,
        think_mean: Span::from_millis(choose_share(THINK, place, 2..=30, choices)),
        retry_after,
        // The client retries until its timeout.
        attempts: usual.timeout.0.checked_div(retry_after.0).unwrap_or(0).max(1),
        operations: u64::MAX,
        ..usual
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use raft_core::{Config, NodeId};
    use wavetank_raft_core::RaftCore;

    use super::*;
    use wavetank_engine::{cluster::implementation, environment::choices::Random};

    fn draws(model: &FaultModel) -> Vec<RunOptions> {
        let core = implementation::replica::<RaftCore>();
        (0..60)
            .map(|seed| RunOptions::choose_from(model, &*core, &mut Choices::new(Random::new(seed))))
            .collect()
    }

    #[test]
    fn fixed_amounts_are_the_same_in_every_run() {
        let model = FaultModel {
            voters: Amount::exactly(5),
            pre_vote: Amount::NONE,
            crashes: Amount::exactly(3),
            loss_permille: Amount::Sometimes(7..=9),
            ..FaultModel::without_faults()
        };
        let runs = draws(&model);
        assert!(runs.iter().all(|run| run.cluster.voters == 5 && !run.cluster.raft.pre_vote));
        assert!(runs.iter().all(|run| run.faults.crashes == 3 && run.faults.partitions == 0));
        let losses = runs.iter().map(|run| run.cluster.network.loss_permille);
        assert_eq!(losses.collect::<BTreeSet<_>>(), [0, 7, 8, 9].into());
    }

    /// The name and the value of each field of a struct. The compiler complains if one is missing.
    macro_rules! settings {
        ($type:ident $value:expr, $($name:ident)+) => {{
            let $type { $($name),+ } = $value;
            [$((stringify!($name), format!("{:?}", $name))),+]
        }};
    }

    /// A setting that never changes is never tested. There are two kinds of exceptions. Some
    /// settings do not affect the core. Others must keep their value: otherwise a cluster might
    /// elect no leader, or stay in a joint configuration.
    #[test]
    fn every_setting_of_the_core_and_of_snapshots_is_drawn_but_those_that_must_stay() {
        let mut values = BTreeMap::<_, BTreeSet<_>>::new();
        for run in draws(&FaultModel::default()) {
            let config = wavetank_raft_core::config(NodeId::new(1).unwrap(), &run.cluster.raft);
            let core = settings!(
                Config config,
                id election_timeout heartbeat_interval pre_vote check_quorum refuse_stale_candidates
                tell_commit_in_elections max_message_bytes max_inflight_messages max_inflight_bytes
                max_applying_bytes max_uncommitted_bytes forward_proposals forward_requests read_mode
                apply_before_durable persist_commit_of_changes retry_automatic_leave conf_change_validation
                step_down_on_removal hand_over_slow_disk record_events keep_digests
            );
            let snapshots = settings!(
                SnapshotOptions run.cluster.raft.snapshots,
                snapshot_every_entries snapshot_every_bytes keep_entries_behind_snapshot snapshot_chunk_bytes
                pretended_bytes
            );
            for (name, value) in core.into_iter().chain(snapshots) {
                values.entry(name).or_default().insert(value);
            }
        }
        values.retain(|_, values| values.len() == 1);
        // A pretended size needs a bandwidth, which random runs do not have.
        let change_nothing = ["id", "keep_digests", "pretended_bytes", "record_events"];
        let must_be_on = [
            "hand_over_slow_disk",
            "persist_commit_of_changes",
            "refuse_stale_candidates",
            "retry_automatic_leave",
            "tell_commit_in_elections",
        ];
        let expected = change_nothing.into_iter().chain(must_be_on).collect::<BTreeSet<_>>();
        assert_eq!(values.into_keys().collect::<BTreeSet<_>>(), expected);
    }

    #[test]
    fn a_model_without_faults_has_none() {
        for run in draws(&FaultModel::without_faults()) {
            assert!(run.faults.counts().iter().all(|(_, _, count)| *count == 0));
            assert_eq!((run.cluster.spares, run.cluster.lasting_fault), (0, None));
            let NetworkOptions {
                tail_permille,
                loss_permille,
                duplicate_permille,
                capacity,
                cuts_spare_messages,
                ..
            } = run.cluster.network;
            assert!(!cuts_spare_messages);
            assert_eq!((tail_permille, loss_permille, duplicate_permille, capacity), (0, 0, 0, None));
            assert!(!run.cluster.disk.tear && !run.cluster.disk.reorder);
            assert_eq!(run.cluster.disk.file_system, FileSystem::default());
            assert!(run.cluster.drift_ppm.iter().all(|drift| *drift == 0));
        }
    }
}
