//! Tests your Raft in the simulator, from `cargo test`.
//!
//! A [`Harness`] is a test of a few lines. It runs your implementation through a few hundred
//! simulated runs, on all cores. Each run has its own cluster, network and faults. If a run
//! violates an invariant of Raft, the test panics with a report that explains the failure and how
//! to repeat it:
//!
//! ```
//! # use wavetank_raft_core::RaftCore as MyRaft;
//! use wavetank::harness::Harness;
//!
//! // In a test of yours: #[test] fn my_raft_keeps_its_promises() {
//! Harness::adapter::<MyRaft>().seeds(0..40).run();
//! ```
//!
//! [`play`](Harness::play) plays a script instead, [`replay`](Harness::replay) one seed, and
//! [`cluster`](Harness::cluster) lets the test take each step itself.
//!
//! # What is tested
//!
//! | you have | you write | you call |
//! |---|---|---|
//! | a Raft library | an [`Adapter`], from 150 lines | [`Harness::adapter`] |
//! | a Raft library that writes its log itself | an [`Adapter`], and `use wavetank_fs as fs` instead of `use std::fs` | [`Harness::with_own_log`] |
//! | a log store | a [`Storage`], about 40 lines, and the same `use` | [`Harness::storage`] |
//! | a database | a [`Database`], about 60 lines, and the same `use` | [`Harness::database`] |
//! | a Raft library and a state machine | an [`Adapter`], a [`StateMachine`], and the [`Workload`] of its clients | [`Harness::state_machine`] |
//! | a log store that does not block | a [`LogStore`](wavetank_process::LogStore) | [`Harness::implementation`] with [`implementation::custom_replica`] |
//! | a whole server | a [`Process`](wavetank_process::Process) and a [`Server`] | [`Harness::server`] |
//! | an async Raft on tokio | a `wavetank_tokio::Application` | [`Harness::server`] with `wavetank_tokio::Tokio` |
//! | an application on openraft | a `wavetank_openraft::Application` | [`Harness::server`] with `wavetank_openraft::Openraft` |
//!
//! The durability checks need to read what is on a disk. If the simulator does not know the format,
//! it opens a copy of the disk with the log store under test, and `explore` says so. The checks
//! then miss bugs in how the store reads its own files. To find these as well, write an
//! [`Auditor`](crate::audit::Auditor) for the format.
//!
//! # When it fails
//!
//! The message names the violated invariant and shows the shortest failing run that was found. It
//! ends with the command that plays this run again, with its whole trace:
//!
//! ```text
//! WAVETANK_SCENARIO=FILE cargo test -p my-raft my_raft_keeps_its_promises -- --exact --nocapture
//! ```
//!
//! Before it reports a failure, the test shrinks the run: it removes events that the failure does not
//! need. That takes the same work on every computer. `WAVETANK_SHRINK=60` allows a minute instead, and
//! `WAVETANK_SHRINK=0` turns it off. The result is written beside the test's source as a
//! [`scenario`](crate::scenario), in `scenarios/NAME_OF_THE_TEST`. Keep the file there: the test plays its scenarios
//! first, and fails at once if one of them still violates an invariant. The whole trace is written
//! to the build directory.
//!
//! Environment variables change what a test does, without a change to its source:
//!
//! | variable | what the test does |
//! |---|---|
//! | `WAVETANK_SEED=16` | runs one seed and prints its trace |
//! | `WAVETANK_SEEDS=10000` | runs 10000 seeds instead of the number in its source, for example overnight |
//! | `WAVETANK_SCENARIO=FILE` | plays one scenario and prints its trace |
//! | `WAVETANK_BREAK=812` | stops in a debugger just before event 812 of that seed or scenario; it waits until a debugger is attached |
//! | `WAVETANK='explain 16'` | runs a subcommand of `wavetank` on your implementation; needs the feature `cli` |
//!
//! With [`Harness::command`], a program of your own has the same subcommands.
//!
//! # What your implementation logs
//!
//! Every trace shows your implementation's log lines, below the event that caused them. The short
//! report of a failure includes only warnings and errors. Logging costs nothing while seeds are
//! explored, and does not change a run.
//!
//! - With `log` and `tracing` there is nothing to do. If a test installs its own logger for `log`,
//!   that logger gets the lines instead. Install it with `try_init`: `init` panics if a trace has
//!   already installed the simulator's logger, because a process can have only one.
//! - With `slog`, give your implementation the root logger
//!   `slog::Logger::root(wavetank::logging::SlogDrain, slog::o!())`; this needs the feature `slog`.
//!
//! # When it passes
//!
//! A test passes only if its runs were really checked. It also fails in these cases:
//!
//! - A run is *inconclusive*: it reached a limit, or its messages could not be described.
//!   [`allow_inconclusive`](Harness::allow_inconclusive) permits this for a given reason.
//! - A check was never *exercised*: nothing happened that it could have rejected. Or an enabled
//!   fault never took effect. [`allow_idle`](Harness::allow_idle) permits this for a given check or
//!   fault. If the implementation lacks what the check or the fault needs, such as snapshots, the test
//!   finds that out itself, and says so in one line.
//! - The same seed gives two different runs. Then the implementation depends on something that the
//!   simulator does not control, such as the time of day.
//!
//! A test that passes prints a *warning* if a run breaks a rule that only some designs must keep, such
//! as a read that no majority has confirmed. [`enforce`](Harness::enforce) makes that a failure, and
//! [`allow_deviation`](Harness::allow_deviation) allows it. A test also warns if the messages never have
//! a kind or a promise that checks need.
//!
//! # Which faults
//!
//! By default, every run has a cluster of random size, with random settings and faults.
//! [`Harness::faults`] takes a [`FaultModel`], which can limit or exclude each setting and fault:
//!
//! ```
//! # use wavetank_raft_core::RaftCore as MyRaft;
//! use wavetank::{
//!     harness::Harness,
//!     swarm::{Amount, FaultModel},
//! };
//!
//! // Clusters of three that lose messages and are partitioned once, without any other fault.
//! let model = FaultModel {
//!     voters: Amount::exactly(3),
//!     loss_permille: Amount::exactly(20),
//!     partitions: Amount::exactly(1),
//!     ..FaultModel::without_faults()
//! };
//! // No server fails and the members stay the same, so these two checks have nothing to check.
//! let harness = Harness::adapter::<MyRaft>().seeds(0..16).faults(model);
//! harness.allow_idle("Recovery").allow_idle("ConfigurationSafety").run();
//! ```
//!
//! # A check of your own
//!
//! A [`Check`] is called for every event of every server, and may look at the whole cluster:
//!
//! ```
//! # use wavetank_raft_core::RaftCore as MyRaft;
//! use wavetank::{
//!     checks::{Check, Fact, Finding, ObservedServer},
//!     harness::Harness,
//! };
//!
//! /// A follower never takes itself for the leader.
//! struct FollowsAnother;
//!
//! impl Check for FollowsAnother {
//!     fn name(&self) -> &'static str {
//!         "FollowsAnother"
//!     }
//!
//!     fn check(&mut self, fact: &Fact<'_>, position: usize, cluster: &[ObservedServer]) -> Finding {
//!         let Fact::Observed { now, .. } = fact else { return Finding::Unconcerned };
//!         let id = cluster[position].id;
//!         match now.leader {
//!             Some(leader) if leader != id => Finding::Holds,
//!             Some(_) if now.role == wavetank::process::Role::Follower => {
//!                 Finding::violated(format!("{id} follows itself in {}", now.term))
//!             }
//!             _ => Finding::Trivial,
//!         }
//!     }
//! }
//!
//! Harness::adapter::<MyRaft>().seeds(0..24).check(|| FollowsAnother).run();
//! ```
//!
//! With the feature `proptest`, `wavetank::strategies` generates scripts for [`Harness::play`] and
//! configurations for [`Harness::run_one`].
//!
//! Two examples go further: `wavetank/examples/own_check.rs` has a check that finds a violation.
//! `wavetank/examples/own_state_machine.rs` has a state machine with a workload for its clients.

mod directions;
mod place;
mod failure;
mod reduce;
mod coverage;
mod skipped;
mod run;
mod playable;
mod single;
mod cluster;
mod exhaustive;
mod subcommands;
mod exam;

use std::{
    collections::BTreeSet,
    env,
    io::{self, Write as _},
    ops::{ControlFlow, Range},
    path::{Path, PathBuf},
    slice,
    sync::{Arc, OnceLock},
};

use wavetank_process::{Adapter, Database, Server, StateMachine, Storage, WalStore};
use wavetank_sim::{
    checking::{
        checks::{Check, MakeCheck},
        names,
    },
    cluster::{
        Keep, Subject,
        event::Event,
        implementation::{self, Audit, Implementation, Upgrade},
    },
    environment::{
        choices::{Choices, Random},
        client::{KvWorkload, MakeRecorder, Workload, recorder},
    },
    limits::{cutoff::Cutoff, debugger::Breakpoint, stopwatch::Stopwatch},
    random::{
        explore::{self, Summary},
        run::{Report, Verdict},
        swarm::{Amount, FaultModel, RunOptions},
    },
};

use crate::{
    files::scenario,
    minimize::Account,
    play::{self, Outcome},
    report,
    warning::{Tested, Warning, blind_spot::BlindSpots},
};

pub use cluster::TestCluster;
pub use directions::DirectionError;
use directions::Directions;
pub use failure::{BrokenScenario, FailedRun, Failure, MinimalScenario, Origin, WrittenFile};
pub use place::Place;
pub use playable::Playable;
pub use run::Run;
pub use wavetank_sim::limits::debugger::BreakError;

#[doc(hidden)]
pub use crate::compat::harness::*;

/// Seconds between two progress messages of a test.
const PROGRESS_SECONDS: u64 = 10;

/// The number of seeds that a test runs by default.
const SEEDS: u64 = 200;

/// A test of an implementation. See the [module's page](self).
#[must_use = "a harness tests nothing until it is run"]
#[derive(Clone)]
pub struct Harness {
    pub(crate) program: Arc<dyn Implementation>,
    /// Other implementations that accept the same client operations.
    #[cfg_attr(not(feature = "cli"), expect(dead_code, reason = "the command has names for them"))]
    others: Vec<Arc<dyn Implementation>>,
    recorder: MakeRecorder,
    model: FaultModel,
    /// Limits a fault model to what the implementation supports.
    adapt: fn(FaultModel) -> FaultModel,
    /// Whether the implementation refuses every membership change, once a trial has shown it.
    has_fixed_members: OnceLock<bool>,
    pub(crate) has_strict_disks: bool,
    seeds: Range<u64>,
    checks: Vec<MakeCheck>,
    /// Accepted reasons for inconclusive runs; a part of the reason is enough.
    inconclusive: Vec<String>,
    /// Checks that need not be exercised, and faults that need not take effect.
    idle: BTreeSet<String>,
    /// Where files about failed runs are written, if not to the usual places.
    directory: Option<PathBuf>,
}

/// For implementations that block on their disk: keeps disk latencies at 3 ms or below, unless the
/// model sets its own.
fn for_blocking(model: FaultModel) -> FaultModel {
    let is_usual = model.disk_latency_micros == FaultModel::default().disk_latency_micros;
    let latency = if is_usual { Amount::OneOf(vec![200, 1_000, 3_000]) } else { model.disk_latency_micros };
    FaultModel { disk_latency_micros: latency, ..model }
}

/// For implementations that block on their disk and have no snapshots.
fn for_blocking_without_snapshots(model: FaultModel) -> FaultModel {
    FaultModel {
        snapshot_every_entries: Amount::NONE,
        snapshot_every_bytes: Amount::NONE,
        ..for_blocking(model)
    }
}

/// Prints a line that is seen even if the test passes. Test runners capture `println!` and `eprintln!`,
/// but not direct writes to standard error.
fn announce(line: &str) {
    _ = writeln!(io::stderr(), "{line}");
}

fn announce_lines(lines: &[report::Line]) {
    if !lines.is_empty() {
        // In one write, since other tests print at the same time.
        announce(&lines.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"));
    }
}

fn announce_warning(warning: &Warning) {
    announce_lines(&warning.lines());
}

/// Prints a trace with the numbers of its events.
fn print_trace(trace: &[Event]) {
    for event in trace.iter().filter(|event| event.what.has_line()) {
        println!("{}", event.numbered());
    }
}

impl std::fmt::Debug for Harness {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Harness")
            .field("program", &self.program.name())
            .field("seeds", &self.seeds)
            .field("model", &self.model)
            .finish_non_exhaustive()
    }
}

impl Harness {
    /// Tests a Raft library, with the simulator's own log store and key-value store.
    pub fn adapter<A: Adapter>() -> Self {
        Self::implementation(implementation::replica::<A>())
    }

    /// Tests a log store that blocks, with a correct Raft and a key-value store.
    pub fn storage<S: Storage>() -> Self {
        Self::implementation(implementation::storage::<S>()).without_snapshots()
    }

    /// Tests a state machine that keeps its state on disk, such as a database, with a correct Raft.
    /// If it understands the commands of the [key-value store](crate::kv), the workload is
    /// [`KvWorkload::default`].
    pub fn database<D: Database>(workload: impl Workload) -> Self {
        Self { adapt: for_blocking, ..Self::new(implementation::database::<D>(), workload) }
            .faults(FaultModel::default())
    }

    /// Tests a Raft that writes its log itself, to [simulated files](wavetank_process::fs).
    pub fn with_own_log<A: Adapter>() -> Self {
        Self::implementation(implementation::with_own_log::<A>()).without_snapshots()
    }

    /// Tests a server with its own protocol and storage, which uses [simulated
    /// files](wavetank_process::fs).
    pub fn server<S: Server>() -> Self {
        Self { adapt: for_blocking, ..Self::implementation(implementation::server::<S>()) }
            .faults(FaultModel::default())
    }

    fn without_snapshots(mut self) -> Self {
        self.adapt = for_blocking_without_snapshots;
        self.faults(FaultModel::default()).allow_idle(names::SNAPSHOT_DURABILITY)
    }

    /// Tests any implementation whose clients use the operations of the [key-value
    /// store](crate::kv).
    pub fn implementation(program: Arc<dyn Implementation>) -> Self {
        Self { others: implementation::built_in(), ..Self::new(program, KvWorkload::default()) }
    }

    /// Tests a Raft library with your own state machine and the simulator's log store.
    pub fn state_machine<A: Adapter, S: StateMachine>(workload: impl Workload) -> Self {
        Self::new(implementation::custom_replica::<A, WalStore, S>(Audit::of_log), workload)
    }

    /// Tests any implementation, with clients whose operations it understands.
    pub fn new<W: Workload>(program: Arc<dyn Implementation>, workload: W) -> Self {
        Self {
            program,
            others: Vec::new(),
            recorder: Arc::new(move || recorder(workload.clone())),
            model: FaultModel::default(),
            adapt: |model| model,
            has_fixed_members: OnceLock::new(),
            has_strict_disks: false,
            seeds: 0..SEEDS,
            checks: Vec::new(),
            inconclusive: Vec::new(),
            idle: BTreeSet::new(),
            directory: None,
        }
    }

    /// Tests a rolling upgrade from the implementation of this harness to that of `new`. Servers
    /// begin with the old version; at each restart a server may change to the new one. Clients,
    /// checks, seeds and faults are those of this harness. Faults that the new version does not
    /// support are removed, so call [`faults`](Self::faults) before this method.
    pub fn upgraded_to(mut self, new: &Self, upgrade: Upgrade) -> Self {
        self.program = implementation::upgrade(self.program, Arc::clone(&new.program), upgrade);
        self.model = (new.adapt)(self.model);
        self.has_fixed_members = OnceLock::new();
        self
    }

    /// Sets which seeds to run; the default is 200 seeds.
    pub fn seeds(mut self, seeds: Range<u64>) -> Self {
        self.seeds = seeds;
        self
    }

    /// Sets the model from which clusters, networks and faults are chosen.
    pub fn faults(mut self, model: FaultModel) -> Self {
        self.model = (self.adapt)(model);
        self
    }

    /// Lets a loss of power leave all that the manual pages allow, as [`crate::disk::DiskOptions::strict`].
    pub fn strict_disks(mut self) -> Self {
        self.has_strict_disks = true;
        self
    }

    /// Adds a check, which is called after the built-in ones. `make` is called for each run.
    pub fn check<C: Check + 'static>(mut self, make: impl Fn() -> C + Send + Sync + 'static) -> Self {
        self.checks.push(Arc::new(move || Box::new(make())));
        self
    }

    /// Accepts inconclusive runs whose reason contains these words. At least one run must still
    /// pass.
    pub fn allow_inconclusive(mut self, words: &str) -> Self {
        self.inconclusive.push(words.to_owned());
        self
    }

    /// Accepts that the check of this name is never exercised, or that the fault of this name never
    /// takes effect.
    pub fn allow_idle(mut self, name: &str) -> Self {
        self.idle.insert(name.to_owned());
        self
    }

    /// Allows the implementation to break one [rule](crate::invariants) on purpose. The report
    /// gives the reason, and how often the rule was broken. The check still reports everything else
    /// that it looks for.
    ///
    /// # Panics
    /// When there is no such rule.
    pub fn allow_deviation(mut self, rule: &str, reason: &str) -> Self {
        self.program = implementation::deviating(self.program, rule, reason)
            .unwrap_or_else(|unknown| panic!("{unknown}"));
        self
    }

    /// Makes a run fail if it breaks this [rule](crate::invariants), instead of giving a warning.
    ///
    /// # Panics
    /// When there is no such rule.
    pub fn enforce(mut self, rule: &str) -> Self {
        self.program =
            implementation::enforcing(self.program, rule).unwrap_or_else(|unknown| panic!("{unknown}"));
        self
    }

    /// Sets the folder for the traces, pages and scenarios of failed runs. By default, scenarios
    /// are written beside the test, and the other files to the build directory.
    pub fn directory(mut self, directory: impl Into<PathBuf>) -> Self {
        self.directory = Some(directory.into());
        self
    }

    /// Runs the seeds and returns a summary.
    ///
    /// # Panics
    /// When the test fails; the message is that of [`try_run`](Self::try_run)'s failure.
    #[track_caller]
    pub fn run(&self) -> Summary {
        let place = Place::here();
        let kept = place.scenarios();
        match self.test(place, kept.as_deref()) {
            Ok(summary) => summary,
            Err(failure) => panic!("{failure}"),
        }
    }

    /// Like [`run`](Self::run), but returns the failure, for tests that expect one. This method
    /// neither plays nor writes the scenarios beside the test.
    ///
    /// # Errors
    /// When a run fails or is inconclusive, when a check or a fault is idle, when the same seed
    /// gives two different runs, or when the test cannot be run as it is written. The failure says
    /// what to do next.
    #[track_caller]
    pub fn try_run(&self) -> Result<Summary, Failure> {
        self.test(Place::here(), None)
    }

    /// Plays the test's scenarios and then runs its seeds, or does what the environment variables
    /// ask for instead.
    fn test(&self, place: Place, kept: Option<&Path>) -> Result<Summary, Failure> {
        self.model.validate()?;
        directions::shrink_effort()?;
        match Directions::from_environment()? {
            Directions::Command(words) => self.run_subcommand(words, &place),
            Directions::Scenario(path) if !path.exists() => {
                Err(Failure::NoScenario { path, folder: env::current_dir().unwrap_or_default() })
            }
            Directions::Scenario(path) => {
                self.play_as_written(&path, &place, true).map(|()| Summary::default())
            }
            Directions::Seed(seed) => self.run_seed(seed, place, kept, true).map(|(_, summary)| summary),
            Directions::Seeds(count) => {
                let end = self.seeds.start.saturating_add(count);
                self.explore(self.seeds.start..end, place, kept)
            }
            Directions::AsWritten => {
                self.play_kept(&place, kept)?;
                self.explore(self.seeds.clone(), place, kept)
            }
        }
    }

    /// Plays the scenarios beside the test.
    fn play_kept(&self, place: &Place, kept: Option<&Path>) -> Result<(), Failure> {
        let Some(folder) = kept.filter(|folder| folder.is_dir()) else { return Ok(()) };
        let paths = scenario::files_in(folder)
            .map_err(|error| Failure::Folder { folder: folder.to_owned(), reason: error.to_string() })?;
        paths.iter().try_for_each(|path| self.play_as_written(path, place, false))
    }

    /// Plays a scenario with exactly its own settings. It passes if no check finds anything.
    fn play_as_written(&self, path: &Path, place: &Place, shows_trace: bool) -> Result<(), Failure> {
        let mistaken = |mistake| Failure::Mistake(Box::new(mistake));
        let scenario = scenario::load(path).map_err(mistaken)?;
        let breakpoint = shows_trace.then(Breakpoint::from_environment).transpose()?;
        let (Outcome { verdict, trace, events, .. }, warnings) = play::play_warned(&scenario, self.subject());
        if shows_trace {
            print_trace(&trace);
        }
        let verdict = verdict.map_err(mistaken)?;
        breakpoint.map_or(Ok(()), |breakpoint| breakpoint.assert_reached(events))?;
        let violation = match verdict {
            Verdict::Fail(violation) => violation,
            accepted if self.is_accepted(&accepted) => {
                self.warn_briefly(warnings, &scenario.cluster().cluster_options());
                return Ok(());
            }
            unjudged => {
                return Err(Failure::Unjudged { path: path.to_owned(), reason: unjudged.to_string() });
            }
        };
        let account = Account::of(violation, trace, events);
        Err(self.broken_scenario(path.to_owned(), account, place))
    }

    fn explore(&self, seeds: Range<u64>, place: Place, kept: Option<&Path>) -> Result<Summary, Failure> {
        if seeds.is_empty() {
            return Err(Failure::NoSeeds { seeds });
        }
        self.assert_repeatable(seeds.start)?;
        // Before the runs, since a blind spot may be why they fail.
        let blind_spots = BlindSpots::of(self.subject(), &self.options(seeds.start).tank);
        announce_lines(&blind_spots.lines());
        let mut summary = self.explore_once(seeds.clone(), place.clone(), kept)?;
        if summary.passed == 0 {
            return Err(Failure::NothingJudged { runs: summary.runs() });
        }
        // Something rare may need more runs.
        if !self.coverage(&summary, &blind_spots).is_enough() {
            let more = seeds.end..seeds.end.saturating_add(seeds.end - seeds.start);
            summary.append(self.explore_once(more, place, kept)?);
        }
        self.warn(&mut summary);
        self.check_coverage(&summary, &blind_spots)?;
        let Summary { passed, events, changes, allowed, .. } = &summary;
        println!(
            "{}: {passed} seeds passed, {events} events, {changes} membership changes",
            self.program.name()
        );
        for (rule, reason) in self.program.declared().semantics.deviations {
            let times = allowed.get(&rule).copied().unwrap_or(0);
            println!("rule {rule} broken {times} times, which is allowed: {reason}");
        }
        Ok(summary)
    }

    /// Runs these seeds, and fails if one of them does.
    fn explore_once(&self, seeds: Range<u64>, place: Place, kept: Option<&Path>) -> Result<Summary, Failure> {
        let stopwatch = Stopwatch::start();
        let all = seeds.end - seeds.start;
        let mut told = 0;
        let summary = explore::explore_runs(
            |seed| self.report(&self.options(seed), seed, Keep::default()),
            seeds,
            // Inconclusive runs do not end the exploration.
            |summary| {
                let periods = stopwatch.elapsed().as_secs() / PROGRESS_SECONDS;
                if told < periods {
                    told = periods;
                    let name = self.program.name();
                    let runs = summary.runs();
                    let failed = summary.failed.len();
                    announce(&format!("{name}: {runs} of {all} seeds have run, {failed} failed"));
                }
                if summary.has_seen_enough() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
            },
        );
        match self.problem(&summary) {
            Some(outcome) => Err(self.rerun_with_trace(outcome, &summary, place, kept)),
            None => Ok(summary),
        }
    }

    /// The run to report: among the runs that fail like the first failure, the shortest. If none
    /// failed, it is the first inconclusive run that is not allowed.
    fn problem<'s>(&self, summary: &'s Summary) -> Option<&'s explore::Outcome> {
        let unjudged = || summary.inconclusive.iter().find(|outcome| !self.is_accepted(&outcome.verdict));
        summary.shortest_failures().first().copied().or_else(unjudged)
    }

    fn is_accepted(&self, verdict: &Verdict) -> bool {
        match verdict {
            Verdict::Pass => true,
            Verdict::Fail(_) => false,
            Verdict::Inconclusive(reason) => self.inconclusive.iter().any(|words| reason.contains(words)),
        }
    }

    /// Runs one seed with its trace, which `is_shown` prints.
    fn run_seed(
        &self,
        seed: u64,
        place: Place,
        kept: Option<&Path>,
        is_shown: bool,
    ) -> Result<(Report, Summary), Failure> {
        let options = self.options(seed);
        let breakpoint = is_shown.then(Breakpoint::from_environment).transpose()?;
        let report = self.report(&options, seed, Keep { trace: true, ..Keep::default() });
        if let Some(breakpoint) = breakpoint {
            breakpoint.assert_reached(report.events)?;
            println!("seed {seed}: {}", report::describe(&options, &report).join("; "));
            print_trace(&report.trace);
        }
        if !self.is_accepted(&report.verdict) {
            return Err(self.failure(options, seed, report, Origin::Replayed, place, kept));
        }
        println!("seed {seed} of {}: {}, {} events", self.program.name(), report.verdict, report.events);
        let mut summary = Summary::default();
        summary.add(seed, report.clone());
        self.warn(&mut summary);
        Ok((report, summary))
    }

    /// Runs a seed twice, and fails if the runs differ: then no failure could be repeated.
    fn assert_repeatable(&self, seed: u64) -> Result<(), Failure> {
        let options = self.options(seed);
        let hash = || self.report(&options, seed, Keep::default()).hash;
        let (first, second) = rayon::join(hash, hash);
        if first == second { Ok(()) } else { Err(Failure::NotRepeatable { seed, first, second }) }
    }

    /// Prints the warnings of these runs. Those that do not apply to the implementation are removed.
    fn warn(&self, summary: &mut Summary) {
        let tested = Tested {
            program: &self.program,
            recorder: &self.recorder,
            checks: &self.checks,
            options: &|seed| self.options(seed),
        };
        tested.keep_warnings(summary);
        let effort = directions::shrink_effort().unwrap_or_default();
        tested.explain(summary, effort, &Cutoff::NEVER).iter().for_each(announce_warning);
    }

    /// The configuration that a seed stands for.
    fn options(&self, seed: u64) -> RunOptions {
        self.options_from(&self.supported_model(), seed)
    }

    fn options_from(&self, model: &FaultModel, seed: u64) -> RunOptions {
        let choices = &mut Choices::new(Random::new(seed));
        let mut options = RunOptions::choose_from(model, &*self.program, choices);
        options.tank.disk.strict = self.has_strict_disks.then(Default::default);
        options
    }

    fn report(&self, options: &RunOptions, seed: u64, keep: Keep) -> Report {
        wavetank_sim::random::run::run(options, self.subject(), seed, keep)
    }

    fn subject(&self) -> Subject<'_> {
        Subject::of(slice::from_ref(&self.program), &self.recorder, &self.checks)
    }
}
