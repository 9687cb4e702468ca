//! A single randomized run, consisting of a fault phase followed by a recovery phase.
//!
//! Safety is checked after every event, and the client history is checked after every response. All
//! faults are healed at the start of the recovery phase, and the cluster must then complete a
//! sequence of recovery steps. Each step has a time limit, usually 60 times the longest election
//! timeout ([`RECOVERY_LIMIT`]).

mod overload;
mod optional_steps;
mod requests;
mod recovery;
mod doubt;
mod lasting;
mod rejoin;
#[cfg(feature = "services")]
mod black_box;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt, slice,
    sync::Arc,
};

use linearizability::{OutcomeCounts, UnknownReason};
use serde::{Deserialize, Serialize};
use wavetank_process::{
    counter::Counter,
    lack::Weight,
    raft_core::{LogIndex, NodeId},
};

use crate::{
    random::{
        fault_injector::{Budget, FaultCounters, FaultInjector, FaultKind},
        swarm::RunOptions,
    },
    script::Player,
};
use wavetank_engine::{
    checking::{
        checks::{About, Anomaly, CheckCounters, FailureCause, ObservedServer, Violation},
        members::listed,
        names,
    },
    cluster::{
        Cluster, ClusterOptions, Journal, Tally,
        action::{Action, Demand},
        event::{Event, Fingerprint},
        implementation::Implementation,
    },
    environment::{
        choices::{Choices, Random},
        client::Explanation,
        order::inserted,
        time::{Span, Time},
    },
};

pub use doubt::{Doubt, Inconclusive};
use lasting::KeptFault;
pub use optional_steps::OptionalStep;
use recovery::RecoveryProgress;
pub use recovery::{CLIENTS_REPLACED, STEPS_UNTIL_CLIENTS_ARE_SERVED, WAIT_EXPIRED};
use wavetank_engine::limits::watchdog::WatchedRun;
pub use wavetank_engine::{
    cluster::{Entry, Keep, Subject},
    limits::watchdog::is_any_under_way,
};

/// The result of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[expect(clippy::large_enum_variant, reason = "users match on it, and a run has only one")]
pub enum Verdict {
    /// No check found a violation.
    Pass,
    /// A check or the linearizability checker found a violation.
    Fail(Violation),
    /// The run ended without a verdict for the given reason, so it proves nothing.
    Inconclusive(Doubt),
}

impl Verdict {
    /// Returns the verdict of a run that this violation has ended. It fails only if the implementation is to blame.
    pub fn of_violation(violation: Violation) -> Self {
        match violation.cause {
            FailureCause::Host => Self::Inconclusive(Inconclusive::EndedByHost.because(violation.message)),
            FailureCause::OverBudget => {
                Self::Inconclusive(Inconclusive::WorkBudget.because(violation.message))
            }
            _ => Self::Fail(violation),
        }
    }

    /// Returns `true` if a problem of this computer has ended the run. Another attempt may give another run.
    pub fn is_ended_by_host(&self) -> bool {
        self.inconclusive() == Some(Inconclusive::EndedByHost)
    }

    /// Returns the violation, if the run failed.
    pub fn violation(&self) -> Option<&Violation> {
        if let Self::Fail(violation) = self { Some(violation) } else { None }
    }

    /// Returns the reason, if the run was inconclusive.
    pub fn inconclusive(&self) -> Option<Inconclusive> {
        if let Self::Inconclusive(doubt) = self { Some(doubt.reason) } else { None }
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Pass => f.write_str("pass"),
            Self::Fail(violation) => write!(f, "{violation}"),
            Self::Inconclusive(reason) => write!(f, "inconclusive: {reason}"),
        }
    }
}

/// The results and statistics of a finished run.
#[derive(Clone, Debug)]
pub struct Report {
    /// The result of the run.
    pub verdict: Verdict,
    /// A fingerprint of all events in the run.
    pub hash: Fingerprint,
    /// The number of events in the run.
    pub events: u64,
    /// The duration of the run in virtual time.
    pub virtual_time: Span,
    /// Counters for elections, membership changes and similar events.
    pub tally: Tally,
    /// The number of client operations with each outcome.
    pub operations: OutcomeCounts,
    /// The number of times each fault was planned, was injected and took effect.
    pub faults: BTreeMap<String, FaultCounters>,
    /// The number of times each check ran, and the number of times it could have failed.
    pub checks: BTreeMap<String, CheckCounters>,
    /// The number of times the implementation broke each [rule](wavetank_engine::invariants) that it is
    /// allowed to break.
    pub allowed: BTreeMap<String, u64>,
    /// The number of times the processes reached each [rare branch](wavetank_process::branches).
    pub branches: BTreeMap<&'static str, u64>,
    /// The counters that carry data, such as a service's warnings.
    pub counters: BTreeMap<Counter, u64>,
    /// All events in the run, if a trace was recorded.
    pub trace: Vec<Event>,
    /// The client history in a format that `wavetank check` can read, if a trace was recorded and
    /// the workload supports exporting it.
    pub history: Option<String>,
    /// The actions applied to the cluster, if they were recorded. Use [`play`] to replay them.
    pub recording: Vec<Entry>,
}

/// Executes the run for a seed, using the given implementation.
pub fn run_seed_of(program: &Arc<dyn Implementation>, seed: u64, keep: Keep) -> Report {
    let options = RunOptions::choose(&**program, &mut Choices::new(Random::new(seed)));
    run(&options, Subject::new(slice::from_ref(program)), seed, keep)
}

/// Executes a run with the given configuration. The seed determines all remaining choices.
pub fn run(options: &RunOptions, subject: Subject<'_>, seed: u64, keep: Keep) -> Report {
    run_with_journal(options, subject, seed, keep.into())
}

pub fn run_with_journal(options: &RunOptions, subject: Subject<'_>, seed: u64, journal: Journal) -> Report {
    let create = || Run::with_journal(options.clone(), subject, seed, journal);
    watch(seed, create, || true).expect("nothing ends it early")
}

/// Like [`run`], but calls `goes_on` periodically and returns `None` as soon as it returns `false`.
pub fn run_while(
    options: &RunOptions,
    subject: Subject<'_>,
    seed: u64,
    keep: Keep,
    goes_on: impl Fn() -> bool,
) -> Option<Report> {
    watch(seed, || Run::new(options.clone(), subject, seed, keep), goes_on)
}

/// Executes a run under the watchdog, which also covers the start of its servers.
fn watch(seed: u64, create: impl FnOnce() -> Run, goes_on: impl Fn() -> bool) -> Option<Report> {
    let watched = WatchedRun::new(seed);
    let mut run = create();
    while run.step() {
        let events = run.cluster.events();
        watched.reached(events);
        if events.is_multiple_of(1_024) && !goes_on() {
            return None;
        }
    }
    drop(watched);
    let inputs = Vec::from_iter(run.cluster.inputs());
    let mut report = run.report();
    report.counters.extend(inputs);
    Some(report)
}

/// Replays a [recorded](Report::recording) run with the same configuration, so that every process
/// receives the same inputs. If the last action stops the clients, it marks the end of the fault
/// phase, and the usual recovery phase follows.
pub fn play(options: &RunOptions, subject: Subject<'_>, recording: &[Entry], keep: Keep) -> Report {
    play_on(Player::for_recording(&options.cluster, subject, keep), options, recording, RECOVERY_LIMIT)
}

/// Like [`play`], but uses the given player and recovery time limit.
pub fn play_on(mut player: Player, options: &RunOptions, recording: &[Entry], limit: u64) -> Report {
    let lost = match player.repeat(recording) {
        Ok(lost) => lost,
        Err(endless) => {
            return end(
                player.into_cluster(),
                Verdict::Inconclusive(Inconclusive::EventLimit.because(endless.to_string())),
            );
        }
    };
    let mut report = conclude(player, options.clone(), limit);
    report.verdict = unless_undescribed(report.verdict, &report.tally);
    if 0 < lost && report.verdict == Verdict::Pass {
        let all = recording.len();
        let reason = format!("{lost} of the {all} recorded actions can no longer be replayed");
        report.verdict = Verdict::Inconclusive(Inconclusive::ReplayDiverged.because(reason));
    }
    report
}

/// Returns the report for a scenario or recording that has been played. If it ended the fault
/// phase, a recovery phase is run first, using `limit` instead of [`RECOVERY_LIMIT`].
pub fn conclude(player: Player, options: RunOptions, limit: u64) -> Report {
    let (seed, cluster) = (player.recovery(), player.into_cluster());
    let verdict = match (cluster.violation(), seed) {
        (Some(violation), _) => Verdict::Fail(violation.clone()),
        (None, Some(seed)) => return unless_doubted(Run::recovering(cluster, options, limit, seed).finish()),
        (None, None) => check_history(&cluster),
    };
    unless_doubted(end(cluster, verdict))
}

/// A single run does not pass if it has left a doubt. A search reports the doubts of all its runs together.
fn unless_doubted(mut report: Report) -> Report {
    let doubt = report.counters.keys().filter_map(Counter::lack).find(|lack| Weight::Doubt <= lack.weight);
    if let (Verdict::Pass, Some(doubt)) = (&report.verdict, doubt) {
        report.verdict = Verdict::Inconclusive(Inconclusive::UncheckedService.because(doubt.to_string()));
    }
    report
}

/// Like [`conclude`], but stops the recovery phase after at most `most_steps` steps.
pub fn conclude_early(player: Player, limit: u64, most_steps: usize) -> Concluded {
    let seed = player.recovery();
    let cluster = player.into_cluster();
    let Some(seed) = seed.filter(|_| cluster.violation().is_none()) else {
        return Concluded { violation: cluster.violation().cloned(), events: cluster.events(), steps: 0 };
    };
    let options = scripted(Vec::new(), cluster.options().clone());
    let mut run = Run::recovering(cluster, options, limit, seed);
    while run.recovery.begun_steps <= most_steps && run.step() {}
    let events = run.cluster.events();
    let steps = run.recovery.begun_steps;
    let violation = run.report().verdict.violation().cloned();
    Concluded { violation, events, steps }
}

/// The progress that a scenario made before it stopped.
#[derive(Debug)]
pub struct Concluded {
    pub violation: Option<Violation>,
    pub events: u64,
    /// The number of recovery steps that were started.
    pub steps: usize,
}

/// Ends a run with the given verdict, skipping the recovery phase, and returns its report.
pub fn end(cluster: Cluster, verdict: Verdict) -> Report {
    report(verdict, false, cluster, BTreeMap::new())
}

/// Returns the configuration for a run that is driven by a scenario. The simulated operator only
/// makes membership changes and leadership transfers during the recovery phase.
pub fn scripted(programs: Vec<String>, cluster: ClusterOptions) -> RunOptions {
    let once = |kind: FaultKind| u64::from(!cluster.is_without(kind.name()));
    let faults = Budget {
        events: RECOVERY_EVENTS,
        changes: once(FaultKind::Change),
        transfers: once(FaultKind::Transfer),
        ..Budget::default()
    };
    RunOptions { programs, cluster, faults }
}

/// Heals all faults and checks that the cluster recovers, using `limit` instead of
/// [`RECOVERY_LIMIT`].
pub fn recover(cluster: Cluster, limit: u64) -> Report {
    recover_with(cluster, limit, true, true)
}

/// Like [`recover`], but `changes` enables membership changes and `transfers` enables leadership
/// transfers.
pub fn recover_with(cluster: Cluster, limit: u64, changes: bool, transfers: bool) -> Report {
    let options = recovery_options(cluster.options(), changes, transfers);
    Run::recovering(cluster, options, limit, 0).finish()
}

/// Like [`scripted`], but with explicit flags. If `changes` is set, recovery waits for any
/// membership change in progress to complete.
pub fn recovery_options(cluster: &ClusterOptions, changes: bool, transfers: bool) -> RunOptions {
    let mut options = scripted(Vec::new(), cluster.clone());
    options.faults.changes *= u64::from(changes);
    options.faults.transfers *= u64::from(transfers);
    options
}

/// What scenarios use in place of a planned number of events. Their limit is [`EVENT_LIMIT`] times
/// this number.
const RECOVERY_EVENTS: u64 = 640;

/// The most events of a run, as a multiple of the events that are planned for its phase with
/// faults. A run that has more is inconclusive.
const EVENT_LIMIT: u64 = 125;

/// The time limit for most recovery steps, in multiples of the longest election timeout. For
/// comparison, a server that restarted under load caught up within 1.1 timeouts in 1,000 runs of
/// `raft-core` and 600 runs of TiKV's `raft`.
pub const RECOVERY_LIMIT: u64 = 60;

/// A shorter recovery limit that saves time. A failure only counts if it also occurs with
/// [`RECOVERY_LIMIT`].
pub const SHORT_RECOVERY_LIMIT: u64 = 12;

/// A run that is executed step by step.
#[derive(Debug)]
pub struct Run {
    options: RunOptions,
    cluster: Cluster,
    injector: FaultInjector,
    /// The time limit for most steps of the recovery phase, in the unit of [`RECOVERY_LIMIT`].
    limit: u64,
    /// By how much the implementation has raised the limits. It is included in `limit`.
    factor: u64,
    stage: Stage,
    recovery: RecoveryProgress,
    /// The fault that a minority of the servers keeps, once it has begun.
    lasting: Option<KeptFault>,
}

/// What a run waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// Faults are injected, up to the last of the planned events.
    Faults,
    /// The cluster must meet this demand in time.
    Demand { demand: Demand, until: Time },
    /// The leader has accepted a request. The checks should soon see an entry after `last` in its log.
    Append { last: LogIndex, until: Time },
    /// Time passes. Then this demand must be met, if there is one.
    Rest { demand: Option<Demand>, until: Time },
    /// The run has ended.
    Over,
    /// The run has ended without a recovery phase.
    OverEarly,
    /// The cluster does not recover. This is no violation, because an operator has made a mistake
    /// when starting this server.
    Unrecovered { server: NodeId },
    /// The cluster still commits, but has not worked off this many entries by the deadline.
    Overloaded { backlog: u64 },
}

impl Run {
    /// Creates a run with the given configuration, without executing any events.
    pub fn new(options: RunOptions, subject: Subject<'_>, seed: u64, keep: Keep) -> Self {
        Self::with_journal(options, subject, seed, keep.into())
    }

    fn with_journal(options: RunOptions, subject: Subject<'_>, seed: u64, journal: Journal) -> Self {
        // The cluster and the fault injector make their choices from the same seed. Neither
        // influences the other: a choice depends only on the seed, on what it is about (such as the
        // latency of a message between n1 and n2), and on how many choices about the same thing came
        // before.
        let [choices, faults] = [(); 2].map(|()| Choices::new(Random::new(seed)));
        let mut cluster =
            Cluster::switched_off(options.cluster.clone(), subject, choices, journal).started(&[]);
        if options.faults.preemptions == 0 {
            cluster.stop_preempting();
        }
        let injector = FaultInjector::plan(&options.faults, &cluster, faults);
        Self::of(options, cluster, injector, RECOVERY_LIMIT)
    }

    fn of(options: RunOptions, cluster: Cluster, injector: FaultInjector, limit: u64) -> Self {
        let plan = match cluster.service() {
            #[cfg(feature = "services")]
            Some(_) => black_box::PLAN,
            _ => recovery::PLAN,
        };
        let recovery = RecoveryProgress::before(plan);
        let factor = cluster.recovery_factor();
        Self {
            options,
            cluster,
            injector,
            limit: limit.saturating_mul(factor),
            factor,
            stage: Stage::Faults,
            recovery,
            lasting: None,
        }
    }

    /// Creates a run that continues after `done`, the first part of a recording. Messages that are
    /// only delivered in the remaining part, `left`, are still in flight.
    pub fn going_on(options: RunOptions, subject: Subject<'_>, (done, left): (&[Entry], &[Entry])) -> Self {
        let mut player = Player::for_recording(&options.cluster, subject.brief(), Keep::default());
        // Entries that can no longer be carried out are skipped, as in `play`.
        _ = player.repeat(done);
        let mut cluster = player.into_cluster();
        let arrivals = left.iter().filter_map(|entry| match &entry.action {
            Action::Deliver(message) => Some(*message),
            _ => None,
        });
        let recovery = done.iter().find_map(Entry::recovery_seed);
        cluster.resume_time(&inserted(arrivals), recovery.unwrap_or_default());
        // This fails if a violation has ended the run.
        _ = cluster.apply(Action::SetNetwork(options.cluster.network.clone()));
        let mut run = Self::without_faults(cluster, options, RECOVERY_LIMIT);
        if recovery.is_some() {
            run.begin_recovery();
        }
        run
    }

    /// Derives all subsequent choices, including fault injection, from the given seed.
    pub fn reseed(&mut self, seed: u64) {
        self.cluster.reseed(seed);
        self.injector.plan_anew(&self.options.faults, &self.cluster, Choices::new(Random::new(seed)));
    }

    /// A run that begins its recovery phase, in which all choices come from this seed. The cluster
    /// comes from a recording or a scenario.
    pub(crate) fn recovering(mut cluster: Cluster, options: RunOptions, limit: u64, seed: u64) -> Self {
        cluster.resume_time(&BTreeSet::new(), seed);
        let mut run = Self::without_faults(cluster, options, limit);
        run.begin_recovery();
        run
    }

    /// A run without planned faults.
    fn without_faults(cluster: Cluster, options: RunOptions, limit: u64) -> Self {
        let injector = FaultInjector::without_faults(&options.faults, &cluster);
        Self::of(options, cluster, injector, limit)
    }

    /// Returns the cluster.
    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// Executes the next event. Returns `false` when the run is over.
    pub fn step(&mut self) -> bool {
        if self.cluster.violation().is_some() || self.event_limit() < self.cluster.events() {
            return false;
        }
        if self.turn_lasting_fault() {
            return true;
        }
        match self.stage {
            Stage::Faults => {
                let lasts = self.injector.has_short_terms()
                    || self.injector.progress(&self.cluster) < self.options.faults.events
                    || self.injector.delays_recovery(&mut self.cluster);
                let goes_on = lasts && self.injector.step(&mut self.cluster);
                if !goes_on && !self.injector.recovers() {
                    self.stage = Stage::OverEarly;
                } else if !goes_on && self.cluster.violation().is_none() {
                    self.begin_recovery();
                }
            }
            Stage::Demand { demand, until } => (self.recovery.plan.wait)(self, demand, until),
            Stage::Append { last, until } => self.wait_for_entry(last, until),
            Stage::Rest { until, .. } if self.is_due(until) => _ = self.cluster.step(),
            Stage::Rest { demand, .. } => {
                demand.into_iter().for_each(|demand| self.check_demand(demand));
                self.begin_next_step();
            }
            Stage::Over | Stage::OverEarly | Stage::Unrecovered { .. } | Stage::Overloaded { .. } => {
                return false;
            }
        }
        true
    }

    /// Runs all remaining events.
    fn finish(mut self) -> Report {
        while self.step() {}
        self.report()
    }

    /// Whether the next event happens by this time.
    fn is_due(&self, until: Time) -> bool {
        self.cluster.next_event().is_some_and(|next| next <= until)
    }

    /// After this many events, a run ends without a verdict.
    fn event_limit(&self) -> u64 {
        self.options
            .faults
            .events
            .saturating_mul(EVENT_LIMIT)
            .max(self.recovery.plan.least_events)
            .saturating_mul(self.factor)
    }

    /// Why it is no violation if the cluster has not recovered.
    fn excuse(&self) -> Option<Doubt> {
        if let Some(lost) = self.cluster.lost_quorum() {
            let lost = listed(&lost);
            return Some(Inconclusive::NoQuorum.because(format!(
                "there is no quorum without {lost} (permanently lost, or halted by a disk failure)"
            )));
        }
        match self.stage {
            Stage::Unrecovered { server } => Some(Inconclusive::OperatorMistake.because(format!(
                "the cluster did not recover, but {server} was started with the wrong disk or the wrong \
                 initial members, so Raft's guarantees do not apply"
            ))),
            Stage::Overloaded { backlog } => Some(Inconclusive::Overloaded.because(format!(
                "the leader commits more slowly than its clients retry, so {backlog} entries are still \
                 uncommitted. Let it replicate more often, or send more entries in a message"
            ))),
            _ => None,
        }
    }

    /// Returns the report for the run so far.
    pub fn report(self) -> Report {
        let limit = self.event_limit();
        let verdict = match (self.cluster.violation(), self.excuse()) {
            (Some(violation), _) => Verdict::Fail(violation.clone()),
            // The answers that clients have received are checked nevertheless.
            (None, Some(excuse)) => match verdict_of(&self.cluster) {
                failed @ Verdict::Fail(_) => failed,
                Verdict::Pass | Verdict::Inconclusive(_) => Verdict::Inconclusive(excuse),
            },
            (None, None) if limit < self.cluster.events() => {
                Verdict::Inconclusive(Inconclusive::EventLimit.because(format!(
                    "the run exceeded the limit of {limit} events{}",
                    self.cluster.endless_exchange()
                )))
            }
            (None, None) => verdict_of(&self.cluster),
        };
        let is_checked = match &verdict {
            Verdict::Fail(violation) => matches!(violation.cause, FailureCause::Stall(_)),
            Verdict::Pass | Verdict::Inconclusive(_) => self.stage == Stage::Over,
        };
        let mut faults = self.injector.counters(&self.cluster);
        faults.extend(self.lasting.iter().filter_map(|lasting| lasting.counter(&self.cluster)));
        let mut report = report(verdict, is_checked, self.cluster, faults);
        report.tally.has_recovered = STEPS_UNTIL_CLIENTS_ARE_SERVED < self.recovery.begun_steps;
        report
    }
}

/// The verdict on a run in which no check has found a violation.
fn verdict_of(cluster: &Cluster) -> Verdict {
    unless_undescribed(check_history(cluster), &cluster.tally())
}

/// A run does not pass if the checks could not read all of its messages.
fn unless_undescribed(verdict: Verdict, tally: &Tally) -> Verdict {
    let undescribed = tally.undescribed_messages;
    match verdict {
        Verdict::Pass if 0 < undescribed => Verdict::Inconclusive(Inconclusive::UndescribedMessages.because(
            format!("{undescribed} messages could not be described, so their promises were not checked"),
        )),
        verdict => verdict,
    }
}

/// Checks the client history recorded so far and returns the verdict.
pub fn check_history(cluster: &Cluster) -> Verdict {
    let verdict = cluster.recorder().verdict();
    match verdict {
        linearizability::Verdict::Linearizable { .. } => Verdict::Pass,
        linearizability::Verdict::Violation(violation) => {
            let Explanation { message, operations } = cluster.recorder().explain(&violation);
            let symptom = cluster.recorder().anomaly().map(str::to_owned);
            Verdict::Fail(Violation {
                cause: FailureCause::Answer(Anomaly { symptom, ..Anomaly::default() }),
                about: About { operations, after: cluster.options().allow.clone(), ..About::default() },
                ..Violation::new(names::LINEARIZABILITY, cluster.journal().shown_events(), message)
            })
        }
        unknown @ linearizability::Verdict::Unknown {
            reason: UnknownReason::Contradiction { .. }, ..
        } => {
            let how = "to report this, export the history with `wavetank replay --history FILE`";
            Verdict::Inconclusive(
                Inconclusive::UndecidedHistory.because(format!("linearizability is {unknown}; {how}")),
            )
        }
        ref unknown @ linearizability::Verdict::Unknown { ref reason, .. } => {
            let is_over_budget = matches!(reason, UnknownReason::Nodes { .. } | UnknownReason::Bytes { .. });
            let reason =
                if is_over_budget { Inconclusive::CheckerBudget } else { Inconclusive::UndecidedHistory };
            Verdict::Inconclusive(reason.because(format!("linearizability is {unknown}")))
        }
    }
}

fn report(
    verdict: Verdict,
    is_checked_for_liveness: bool,
    mut cluster: Cluster,
    faults: BTreeMap<String, FaultCounters>,
) -> Report {
    let verdict = match verdict {
        Verdict::Fail(violation) => Verdict::of_violation(violation),
        verdict => verdict,
    };
    let mut checks = cluster.check_counters();
    let count = |asked: bool, could_fail: bool| CheckCounters {
        evaluations: u64::from(asked),
        non_trivial: u64::from(asked && could_fail),
    };
    let has_committed =
        |server: &ObservedServer| server.observation.is_some_and(|now| LogIndex(1) < now.commit);
    let has_served = cluster.recorder().has_served();
    let moved = has_served || cluster.servers().iter().any(has_committed);
    checks.insert(names::LIVENESS.to_owned(), count(is_checked_for_liveness, moved));
    checks.extend(cluster.moments().map(|(moment, is_reached)| (moment.to_owned(), count(true, is_reached))));
    let (evaluations, non_trivial) = cluster.recorder().judged();
    let linearizability = CheckCounters { evaluations, non_trivial };
    checks.insert(names::LINEARIZABILITY.to_owned(), linearizability);
    let tally = Tally { has_served, ..cluster.tally() };
    let mut branches = cluster.branches().clone();
    branches.extend(cluster.recorder().counters());
    let mut counters = cluster.counters().clone();
    #[cfg(feature = "services")]
    counters.extend(cluster.as_service().crashes_by_place());
    let trace = cluster.take_trace(verdict.violation());
    let history = if trace.is_empty() { None } else { cluster.recorder().write() };
    let mut report = Report {
        verdict,
        hash: cluster.fingerprint(),
        events: cluster.journal().shown_events(),
        virtual_time: cluster.now().since(Time::ZERO),
        tally,
        operations: cluster.recorder().outcomes(),
        faults,
        checks,
        allowed: cluster.allowed().clone(),
        branches,
        counters,
        trace,
        history,
        recording: cluster.take_recording(),
    };
    #[cfg(feature = "services")]
    if let Verdict::Fail(violation) = &mut report.verdict {
        cluster.examine(violation);
    }
    report
}
