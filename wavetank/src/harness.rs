//! Tests your Raft implementation in the simulator, from `cargo test`.
//!
//! A [`Harness`] test takes only a few lines. It puts your implementation through a few hundred
//! simulated runs, using all cores. Each run has its own cluster, network and faults. If a run
//! violates a Raft invariant, the test panics with a report that explains the failure and how to
//! reproduce it:
//!
//! ```
//! # use wavetank_raft_core::RaftCore as MyRaft;
//! use wavetank::Harness;
//!
//! // In your test: #[test] fn my_raft_keeps_its_promises() {
//! Harness::adapter::<MyRaft>().seeds(0..40).run();
//! ```
//!
//! Use [`play`](Harness::play) to run a script instead, [`replay`](Harness::replay) to run a single
//! seed, or [`cluster`](Harness::cluster) to drive a cluster step by step from the test.
//!
//! # Choosing a constructor
//!
//! | you have | you write | you call |
//! |---|---|---|
//! | a Raft library without I/O | a [`Raft`], 60 lines or more | [`Harness::raft`] |
//! | the same, with its message encoding, snapshot transfers and apply loop | an [`Adapter`], 150 lines or more | [`Harness::adapter`] |
//! | a Raft library that manages its own log | an [`Adapter`], and `use wavetank_fs as fs` instead of `use std::fs` | [`Harness::with_own_log`] |
//! | a log store | a [`Storage`], about 40 lines, and the same import | [`Harness::storage`] |
//! | a database | a [`Database`], about 60 lines, and the same import | [`Harness::database`] |
//! | a Raft library and a state machine | an [`Adapter`], a [`StateMachine`], and a client [`Workload`] | [`Harness::state_machine`] |
//! | a non-blocking log store | a [`LogStore`](wavetank_process::LogStore) | [`Harness::implementation`] with [`implementation::custom_replica`] |
//! | a complete server | a [`Process`](wavetank_process::Process) and a [`Server`] | [`Harness::server`] |
//! | an async Raft on tokio | a `wavetank_tokio::Application` | [`Harness::server`] with `wavetank_tokio::Tokio` |
//! | an application on openraft, or on another Raft on tokio | its [`Commands`](crate::Commands), and a few lines for its state machine | [`Harness::application`] |
//!
//! The durability checks need to read the contents of each disk. If the simulator does not support
//! the on-disk format, it opens a copy of the disk with the log store under test, and `explore`
//! prints a note about this. In that case, the checks miss bugs in the code that the store uses to
//! read its own files. To catch those bugs too, write an [`Auditor`](crate::sim::audit::Auditor) for the
//! format.
//!
//! # When a test fails
//!
//! The panic message names the violated invariant and shows the shrunk run. It ends with a command
//! that replays the run and prints its full trace:
//!
//! ```text
//! WAVETANK_SCENARIO=FILE cargo test -p my-raft my_raft_keeps_its_promises -- --exact --nocapture
//! ```
//!
//! Before reporting a failure, the test shrinks the run by removing events that are not needed to
//! trigger it. By default, shrinking does the same amount of work on every machine. Set
//! `WAVETANK_SHRINK=60` to shrink for up to a minute instead, or `WAVETANK_SHRINK=0` to disable
//! shrinking. The result is saved as a [`scenario`](crate::scenario) in
//! `scenarios/NAME_OF_THE_TEST`, next to the test's source file. Keep the file as a regression
//! test: the test runs its saved scenarios first, and fails immediately if any of them still
//! violates an invariant. The full trace is written to the build directory.
//!
//! The following environment variables change the behavior of a test without editing its source. Those
//! about seeds apply to [`run`](Harness::run), and the others to every method that runs something:
//!
//! | variable | effect |
//! |---|---|
//! | `WAVETANK_SEED=16` | runs one seed and prints its trace |
//! | `WAVETANK_SEEDS=10000` | runs 10000 seeds instead of the number set in the source, for example in a nightly job |
//! | `WAVETANK_FIRST_SEED=5000` | starts at this seed, so that a nightly job can run new seeds every day |
//! | `WAVETANK_SCENARIO=FILE` | runs one scenario and prints its trace |
//! | `WAVETANK_ACCEPT=1` | updates the file of [known failures](Harness::known_failures) instead of failing |
//! | `WAVETANK_REQUIRE_RATES=1` | fails instead of warning that a known failure has no rate |
//! | `WAVETANK_LOGS=all` | keeps all log output in traces, instead of 100 lines for each event and 1 MiB for each process |
//! | `WAVETANK_BREAK=812` | waits for a debugger to attach, and breaks just before event 812 of the selected seed or scenario |
//! | `WAVETANK='explain 16'` | runs a `wavetank` subcommand on your implementation; requires the `cli` feature |
//!
//! Use [`Harness::command`] to provide the same subcommands in your own executable.
//!
//! # Logging
//!
//! Traces include your implementation's log output, with each line placed below the event that
//! caused it. The short failure report includes only warnings and errors. Logging has no overhead
//! while seeds are being explored, and does not affect the run.
//!
//! - `log` and `tracing` work without any setup. If a test installs its own `log` logger, the
//!   output goes to that logger instead. Install it with `try_init`: a process can have only one
//!   logger, so `init` panics if the simulator has already installed its own to record a trace.
//! - To use `slog`, enable the `slog` feature and pass
//!   `slog::Logger::root(wavetank::process::logging::SlogDrain, slog::o!())` to your implementation as its
//!   root logger.
//!
//! # When a test passes
//!
//! A test passes only if its runs were actually checked. Even without a violation, it fails in the
//! following cases:
//!
//! - A run is *inconclusive*, because it hit a limit or its messages could not be described. Use
//!   [`allow_inconclusive`](Harness::allow_inconclusive) to accept runs that are inconclusive for a
//!   specific reason.
//! - A check was never *exercised*, meaning that nothing happened that it could have rejected, or
//!   an enabled fault never took effect. Use [`allow_idle`](Harness::allow_idle) to accept this for
//!   a specific check or fault. If the check or fault requires a feature that the implementation
//!   lacks, such as snapshots, the test detects this automatically and prints a one-line note. It
//!   does the same if no link was busy enough for the fault `full_queue`.
//! - [Known failures](Harness::known_failures) end every run, or nine in ten before their first successful
//!   operation, or one of them has become far more frequent.
//! - The implementation declares a feature, but always refuses it.
//! - A seed from a sample that is run twice produces two different runs. This means that the implementation depends on
//!   something outside the simulator's control, such as the system clock.
//!
//! A passing test prints a *warning* if a run breaks a rule that some correct designs break, for
//! example by committing an entry only at the next heartbeat. Use
//! [`enforce`](Harness::enforce) to turn the warning into a failure, or
//! [`allow_deviation`](Harness::allow_deviation) to allow the behavior. A test also prints a
//! warning if a message kind or promise that the checks rely on never appears.
//!
//! # Choosing faults
//!
//! By default, each run uses a random cluster size, random settings and random faults. To restrict
//! or disable individual settings and faults, pass a [`FaultModel`] to [`Harness::faults`]:
//!
//! ```
//! # use wavetank_raft_core::RaftCore as MyRaft;
//! use wavetank::{Amount, FaultModel, Harness};
//!
//! // Three-server clusters with message loss, one partition, and no other faults.
//! let model = FaultModel {
//!     voters: Amount::exactly(3),
//!     loss_permille: Amount::exactly(20),
//!     partitions: Amount::exactly(1),
//!     ..FaultModel::without_faults()
//! };
//! // There are no crashes or membership changes, so these two checks are never exercised.
//! let harness = Harness::adapter::<MyRaft>().seeds(0..16).faults(model);
//! harness.allow_idle("Recovery").allow_idle("ConfigurationSafety").run();
//! ```
//!
//! # Custom checks
//!
//! A [`Check`] is called for every event on every server, and can inspect the whole cluster:
//!
//! ```
//! # use wavetank_raft_core::RaftCore as MyRaft;
//! use wavetank::{
//!     Check, Harness,
//!     checks::{Fact, Finding, ObservedServer},
//! };
//!
//! /// Checks that a follower never considers itself the leader.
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
//! With the `proptest` feature, `wavetank::strategies` generates scripts for [`Harness::play`] and
//! configurations for [`Harness::run_one`].
//!
//! For more complete examples, see `wavetank/examples/own_check.rs`, which defines a check that
//! finds a violation, and `wavetank/examples/own_state_machine.rs`, which defines a state machine
//! and a client workload.

mod directions;
mod place;
mod notes;
mod details;
mod failure;
mod reduce;
pub(crate) mod exploration;
mod skipped;
mod compact;
mod run;
mod playable;
mod single;
mod cluster;
mod exhaustive;
mod subcommands;
mod exam;
mod costs;
mod diff;
mod amendment;
mod application;

use std::{
    collections::BTreeSet,
    env,
    num::NonZeroUsize,
    ops::Range,
    path::{Path, PathBuf},
    sync::Arc,
};

use wavetank_process::{
    Adapter, Database, Server, StateMachine, Storage, WalStore,
    raft::{Raft, RaftAdapter},
};
use wavetank_sim::{
    checking::{checks::Check, names},
    cluster::{
        Keep,
        event::Event,
        implementation::{self, Audit, Implementation, Upgrade},
    },
    environment::client::{KvWorkload, Workload},
    limits::{cutoff::Cutoff, debugger::Breakpoint},
    random::{
        run::{Report, Verdict},
        swarm::{Amount, FaultModel},
    },
};

use crate::{
    exam::catalogue,
    files::scenario,
    known::{Accept, Gate, Source},
    play::{self, Outcome},
    report,
    tested::Tested,
    warning,
};

use amendment::Amendment;
pub use cluster::TestCluster;
pub use details::{Case, ShrinkNotes};
pub use directions::DirectionError;
use directions::Directions;
pub use failure::{BrokenScenario, FailedRun, Failure, MinimalScenario, Origin, WrittenFile};
pub use place::Place;
pub use playable::Playable;
pub use run::Run;
#[doc(inline)]
pub use wavetank_sim::{
    exhaustive::{Ending, Searched},
    limits::debugger::BreakError,
    random::{
        explore::Summary,
        run::{Doubt, Inconclusive},
        swarm::Unrunnable,
    },
};

pub use crate::{costs::Costs, minimize::Account, model_check::Unsearched};

/// The number of seeds that a test runs by default.
const SEEDS: u64 = 200;

/// A simulation test for an implementation. See the [module documentation](self) for details.
#[must_use = "a harness does nothing unless you run it"]
#[derive(Clone)]
pub struct Harness {
    tested: Tested,
    /// Other implementations that accept the same client operations.
    #[cfg_attr(not(feature = "cli"), expect(dead_code, reason = "the command has names for them"))]
    others: Vec<Arc<dyn Implementation>>,
    /// Those that the tested program has got, so that a comparison can give them to the new build too.
    amendments: Vec<Amendment>,
    /// Limits a fault model to what the implementation supports.
    adapt: fn(FaultModel) -> FaultModel,
    seeds: Range<u64>,
    /// The accepted reasons for inconclusive runs and searches.
    inconclusive: Vec<Inconclusive>,
    /// Whether the linearizability checker may use up its budget in one of many random runs.
    may_exceed_budget: bool,
    /// Checks that need not be exercised, and faults that need not take effect.
    idle: BTreeSet<String>,
    /// Where files about failed runs are written, if not to the usual places.
    directory: Option<PathBuf>,
    /// The file of known failures.
    known_failures: Option<PathBuf>,
    /// The most threads that the test uses. `None` for one on each core.
    threads: Option<NonZeroUsize>,
    is_quiet: bool,
    /// Whether a failure is returned to the caller, which may not want it printed.
    expects_failure: bool,
    /// Whether idle checks and faults are only listed, as in `wavetank explore`.
    allows_all_idle: bool,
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

/// The result of a test that must pass.
#[track_caller]
fn passed<T>(result: Result<T, Failure>) -> T {
    match result {
        Ok(passed) => passed,
        Err(failure) => panic!("{failure}"),
    }
}

/// Prints a trace with the numbers of its events.
fn print_trace(trace: &[Event]) {
    for event in trace.iter().filter(|event| event.what.has_line()) {
        println!("{}", report::inert(&event.numbered()));
    }
}

impl std::fmt::Debug for Harness {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Harness")
            .field("program", &self.tested.name())
            .field("seeds", &self.seeds)
            .field("model", &self.tested.model)
            .finish_non_exhaustive()
    }
}

impl Harness {
    /// Creates a test for a Raft library without I/O, using the simulator's log store and
    /// key-value store.
    pub fn raft<R: Raft>() -> Self {
        Self::adapter::<RaftAdapter<R>>()
    }

    /// Like [`raft`](Self::raft), through the larger trait [`Adapter`].
    pub fn adapter<A: Adapter>() -> Self {
        Self::implementation(implementation::replica::<A>())
    }

    /// Creates a test for a blocking log store, using a correct Raft and a key-value store.
    pub fn storage<S: Storage>() -> Self {
        Self::implementation(wavetank_built_in::storage::<S>()).without_snapshots()
    }

    /// Creates a test for an on-disk state machine, such as a database, using a correct Raft. If
    /// the state machine accepts the commands of the [key-value store](crate::kv), pass
    /// [`KvWorkload::default`] as the workload.
    pub fn database<D: Database>(workload: impl Workload) -> Self {
        Self { adapt: for_blocking, ..Self::new(wavetank_built_in::database::<D>(), workload) }
            .faults(FaultModel::default())
    }

    /// Creates a test for a Raft library that writes its own log to [simulated
    /// files](wavetank_process::fs).
    pub fn with_own_log<A: Adapter>() -> Self {
        Self::implementation(implementation::with_own_log::<A>()).without_snapshots()
    }

    /// Creates a test for a server that has its own protocol and storage, and uses [simulated
    /// files](wavetank_process::fs).
    pub fn server<S: Server>() -> Self {
        Self { adapt: for_blocking, ..Self::implementation(implementation::server::<S>()) }
            .faults(FaultModel::default())
    }

    fn without_snapshots(mut self) -> Self {
        self.adapt = for_blocking_without_snapshots;
        self.faults(FaultModel::default()).allow_idle(names::SNAPSHOT_DURABILITY)
    }

    /// Creates a test for any implementation that accepts the client operations of the [key-value
    /// store](crate::kv).
    pub fn implementation(program: Arc<dyn Implementation>) -> Self {
        Self { others: wavetank_built_in::built_in(), ..Self::new(program, KvWorkload::default()) }
    }

    /// Creates a test for a [built-in](crate::implementation::built_in) implementation such as `raft-core`, or for a Raft in
    /// another language by its command line.
    ///
    /// # Panics
    /// Panics if there is no such implementation.
    #[track_caller]
    pub fn named(name: &str) -> Self {
        match wavetank_built_in::find(&[name.to_owned()]) {
            Ok(mut found) => Self::implementation(found.remove(0)),
            Err(unknown) => panic!("{unknown}"),
        }
    }

    /// Creates a test for a Raft library, using your state machine and the simulator's log store.
    pub fn state_machine<A: Adapter, S: StateMachine>(workload: impl Workload) -> Self {
        Self::new(implementation::custom_replica::<A, WalStore, S>(Audit::of_log), workload)
    }

    /// Creates a test for any implementation. The workload must generate operations that the
    /// implementation accepts.
    pub fn new<W: Workload>(program: Arc<dyn Implementation>, workload: W) -> Self {
        Self {
            tested: Tested::new(program, workload),
            others: Vec::new(),
            amendments: Vec::new(),
            adapt: |model| model,
            seeds: 0..SEEDS,
            inconclusive: Vec::new(),
            may_exceed_budget: false,
            idle: BTreeSet::new(),
            directory: None,
            known_failures: None,
            threads: None,
            is_quiet: false,
            expects_failure: false,
            allows_all_idle: false,
        }
    }

    /// Tests a rolling upgrade from this harness's implementation to the one in `new`.
    ///
    /// Servers start on the old version, and may switch to the new version whenever they restart.
    /// The clients, checks, seeds and faults are taken from this harness. This method removes any
    /// faults that the new version does not support, so call [`faults`](Self::faults) before
    /// calling it.
    pub fn upgraded_to(mut self, new: &Self, upgrade: Upgrade) -> Self {
        let new_version = self.passed_on(new, |amendment| matches!(amendment, Amendment::Setting { .. }));
        self.tested.program = implementation::upgrade(self.tested.program, new_version, upgrade);
        self.tested.model = (new.adapt)(self.tested.model);
        self
    }

    /// Sets the range of seeds to run. By default, 200 seeds are run.
    pub fn seeds(mut self, seeds: Range<u64>) -> Self {
        self.seeds = seeds;
        self
    }

    /// Limits the threads that run seeds, questions, shrinking and model checking. By default, all tests of a
    /// binary share one thread for each core. The results do not depend on this.
    ///
    /// # Panics
    /// Panics if `threads` is 0.
    #[track_caller]
    pub fn threads(mut self, threads: usize) -> Self {
        self.threads = Some(NonZeroUsize::new(threads).expect("a test needs at least one thread"));
        self
    }

    /// Does work that may use several threads.
    fn on_threads<T: Send>(&self, work: impl FnOnce() -> T + Send) -> T {
        let Some(threads) = self.threads else { return work() };
        let pool = rayon::ThreadPoolBuilder::new().num_threads(threads.get()).build();
        let cutoff = Cutoff::current();
        pool.expect("the threads of a test").install(|| cutoff.enter(work))
    }

    /// Sets the fault model, which is used to choose the cluster, network and faults for each run.
    pub fn faults(mut self, model: FaultModel) -> Self {
        self.tested.model = (self.adapt)(model);
        self
    }

    /// Allows a power loss to leave a disk in nearly any state that the man pages permit.
    pub fn strict_disks(mut self) -> Self {
        self.tested.has_strict_disks = true;
        self
    }

    /// Adds a custom check, which runs after the built-in checks. `make` is called to create a new
    /// instance for each run.
    pub fn check<C: Check + 'static>(mut self, make: impl Fn() -> C + Send + Sync + 'static) -> Self {
        self.tested.checks.push(Arc::new(move || Box::new(make())));
        self
    }

    /// Accepts inconclusive runs, and an inconclusive search, if they have this reason. The report of such a
    /// test names it. At least one run must still have a verdict.
    pub fn allow_inconclusive(mut self, reason: Inconclusive) -> Self {
        self.inconclusive.push(reason);
        self
    }

    /// Lets the test pass even if the named check is never exercised, or the named fault never
    /// takes effect.
    pub fn allow_idle(mut self, name: &str) -> Self {
        self.idle.insert(name.to_owned());
        self
    }

    /// Allows the implementation to deliberately break a rule. The report
    /// shows `reason` and the number of times the rule was broken. The check that covers the rule
    /// still reports all other violations.
    ///
    /// # Panics
    /// Panics if the rule does not exist.
    pub fn allow_deviation(self, rule: &str, reason: &str) -> Self {
        self.amended(Amendment::Deviation { rule: rule.to_owned(), reason: reason.to_owned() })
    }

    /// Treats breaking the given rule as a failure instead of a warning.
    ///
    /// # Panics
    /// Panics if the rule does not exist.
    pub fn enforce(self, rule: &str) -> Self {
        self.amended(Amendment::Enforced(rule.to_owned()))
    }

    /// Multiplies the time that a cluster has to recover after its faults. Use this if a correct but slow
    /// implementation violates `Liveness`.
    pub fn recovery_factor(self, factor: u64) -> Self {
        self.amended(Amendment::RecoveryFactor(factor))
    }

    /// Sets the output directory for the text traces, HTML traces and scenarios of failed runs. By
    /// default, scenarios are saved next to the test's source file, and all other files go to the
    /// build directory. The HTML trace of a failed script always goes there.
    pub fn directory(mut self, directory: impl Into<PathBuf>) -> Self {
        self.directory = Some(directory.into());
        self
    }

    /// Sets a file of known failures. [`run`](Self::run), [`try_run`](Self::try_run) and
    /// [`exam`](Self::exam) then fail only for violations that are not listed in it. So do property tests:
    /// [`run_one`](Self::run_one), and a script that a strategy has generated. A seed or a script that the test
    /// names itself, as in [`replay`](Self::replay), still reports every violation.
    ///
    /// To create or update the file, run the test with `WAVETANK_ACCEPT=1`. A relative path starts at the
    /// test's package directory. The file is also the default for `--known` in [`command`](Self::command).
    pub fn known_failures(mut self, path: impl Into<PathBuf>) -> Self {
        self.known_failures = Some(path.into());
        self
    }

    /// Runs the seeds and returns a summary.
    ///
    /// # Panics
    /// Panics if the test fails. The panic message is the failure that [`try_run`](Self::try_run)
    /// would return.
    #[track_caller]
    pub fn run(&self) -> Summary {
        let place = Place::here();
        let kept = place.scenarios();
        passed(self.test(place, kept.as_deref()))
    }

    /// Like [`run`](Self::run), but returns the failure instead of panicking. This is useful for
    /// tests that expect a failure. Unlike `run`, this method does not run or save scenarios next
    /// to the test's source file.
    ///
    /// # Errors
    /// Returns an error if a run fails or is inconclusive, a check is never exercised, a fault
    /// never takes effect, the same seed produces two different runs, or the test is misconfigured.
    /// The error has the whole report, which suggests what to do next. No part of it is printed.
    #[track_caller]
    pub fn try_run(&self) -> Result<Summary, Failure> {
        self.expecting_failure().test(Place::here(), None)
    }

    /// The same harness for a caller that gets the failure, and decides whether to print it.
    fn expecting_failure(&self) -> Self {
        Self { expects_failure: true, ..self.clone() }
    }

    /// Plays the test's scenarios and then runs its seeds, or does what the environment variables
    /// ask for instead.
    fn test(&self, place: Place, kept: Option<&Path>) -> Result<Summary, Failure> {
        self.tested.model.validate()?;
        directions::shrink_effort()?;
        match Directions::from_environment()? {
            Directions::Command(words) => self.run_subcommand(words, &place),
            Directions::Scenario(path) if !path.exists() => {
                Err(Failure::NoScenario { path, folder: env::current_dir().unwrap_or_default() })
            }
            Directions::Scenario(path) => {
                self.play_as_written(&path, &place, &Gate::default(), true)?;
                println!("scenario {} on {}: passed", path.display(), self.tested.name());
                Ok(Summary::default())
            }
            Directions::Seed(seed) => self.run_seed(seed, place, kept, true).map(|(_, summary)| summary),
            Directions::Seeds(count) => self.play_and_explore(Some(count), place, kept),
            Directions::AsWritten => self.play_and_explore(None, place, kept),
        }
    }

    fn play_and_explore(
        &self,
        count: Option<u64>,
        place: Place,
        kept: Option<&Path>,
    ) -> Result<Summary, Failure> {
        let seeds = directions::seeds(&self.seeds, count)?;
        let gate = &self.open_gate(&place)?;
        self.play_kept(&place, kept, gate)?;
        self.explore(seeds, place, kept, gate)
    }

    fn open_gate(&self, place: &Place) -> Result<Gate, Failure> {
        let Some(path) = &self.known_failures else { return Ok(Gate::default()) };
        let gate = Gate::open(path, Accept::from_environment(), catalogue::for_known_failures());
        let gate = gate.map_err(|mistake| Failure::KnownFailures(Box::new(mistake)))?;
        Ok(gate.of_test(place.name_in_known_failures(&self.tested)))
    }

    /// Plays the scenarios beside the test.
    fn play_kept(&self, place: &Place, kept: Option<&Path>, gate: &Gate) -> Result<(), Failure> {
        let Some(folder) = kept.filter(|folder| folder.symlink_metadata().is_ok()) else { return Ok(()) };
        let paths = self.scenarios_in(folder)?;
        paths.iter().try_for_each(|path| self.play_as_written(path, place, gate, false))
    }

    /// Plays a scenario with exactly its own settings. It passes if no check finds anything.
    fn play_as_written(
        &self,
        path: &Path,
        place: &Place,
        gate: &Gate,
        shows_trace: bool,
    ) -> Result<(), Failure> {
        let scenario = scenario::load(path).map_err(Failure::of_script)?;
        single::play_cases(scenario, |case| self.play_case_as_written(&case, path, place, gate, shows_trace))
    }

    fn play_case_as_written(
        &self,
        scenario: &scenario::Scenario,
        path: &Path,
        place: &Place,
        gate: &Gate,
        shows_trace: bool,
    ) -> Result<(), Failure> {
        let breakpoint = shows_trace.then(Breakpoint::from_environment).transpose()?;
        let (Outcome { verdict, trace, events, .. }, tally) =
            play::play_with(scenario, self.tested.subject(), play::TRACE.into(), &mut play::as_written);
        if shows_trace {
            print_trace(&trace);
        }
        let verdict = verdict.map_err(Failure::of_saved_scenario)?;
        breakpoint.map_or(Ok(()), |breakpoint| breakpoint.assert_reached(events))?;
        let name = gate.scenario_name(path, &scenario.name_of_case());
        gate.note_warnings(Source::Scenario(&name), tally.warnings.all().iter().map(|warning| warning.rule));
        let verdict = self.confirmed_by_trace(scenario, verdict, &trace);
        if verdict == Verdict::Pass {
            gate.note_clean(Source::Scenario(&name));
        }
        let violation = match verdict {
            Verdict::Fail(violation) if gate.admits(&violation, Source::Scenario(&name)) => return Ok(()),
            Verdict::Fail(violation) => violation,
            Verdict::Inconclusive(doubt) if !self.allows(&doubt) => {
                return Err(Failure::unjudged(path, doubt));
            }
            Verdict::Pass | Verdict::Inconclusive(_) => {
                self.warn_briefly(&tally.warnings);
                return Ok(());
            }
        };
        let account = Account::of(violation, trace, events);
        Err(self.broken_scenario(scenario, path.to_owned(), account, ShrinkNotes::default(), place))
    }

    /// Whether a test of many random runs accepts this one.
    fn is_accepted_among_many(&self, verdict: &Verdict) -> bool {
        let is_over_budget = verdict.inconclusive() == Some(Inconclusive::CheckerBudget);
        self.is_accepted(verdict) || is_over_budget && self.may_exceed_budget
    }

    fn is_accepted(&self, verdict: &Verdict) -> bool {
        match verdict {
            Verdict::Pass => true,
            Verdict::Fail(_) => false,
            Verdict::Inconclusive(doubt) => self.allows(doubt),
        }
    }

    fn allows(&self, doubt: &Doubt) -> bool {
        self.inconclusive.contains(&doubt.reason)
    }

    /// Runs one seed with its trace, which `is_shown` prints.
    fn run_seed(
        &self,
        seed: u64,
        place: Place,
        kept: Option<&Path>,
        is_shown: bool,
    ) -> Result<(Report, Summary), Failure> {
        let tested = &self.open_gate(&place)?.to_replay(&self.supported(), seed);
        let options = tested.options(seed);
        let breakpoint = is_shown.then(Breakpoint::from_environment).transpose()?;
        let report = tested.run(seed, Keep { trace: true, ..Keep::default() });
        if let Some(breakpoint) = breakpoint {
            breakpoint.assert_reached(report.events)?;
            println!("seed {seed}: {}", report::describe(&options, &report).join("; "));
            print_trace(&report.trace);
        }
        if !self.is_accepted(&report.verdict) {
            return Err(
                self.shrunk_failure(self.failed_run(options, seed, report, Origin::Replayed, place), kept)
            );
        }
        self.confirm_seed(&report, tested)?;
        println!("seed {seed} of {}: {}, {} events", self.tested.name(), report.verdict, report.events);
        let mut summary = Summary::default();
        summary.add(seed, report.clone());
        let warnings = warning::explain(&summary, tested, directions::shrink_effort()?, &Cutoff::NEVER);
        warnings.iter().for_each(|warning| self.announce_lines(&warning.lines()));
        Ok((report, summary))
    }
}
