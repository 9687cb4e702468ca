//! Running histories of a broken program until a check finds it.

use std::{
    collections::BTreeMap,
    fmt::Debug,
    ops::{ControlFlow, Range},
    slice,
    sync::Arc,
};

use rayon::{ThreadPoolBuilder, prelude::*};

use wavetank::{FaultModel, checks::Check, client::Workload, implementation::Implementation, internal};
use wavetank_sim::{
    checks,
    choices::{Choices, Random},
    client::recorder,
    cluster::Cluster,
    fault_injector::FaultInjector,
    run::{self, Keep, Report, Subject, Verdict},
    swarm::RunOptions,
};

/// The whole history of a program that a seed stands for, judged by all checks.
pub(crate) fn run(program: &Arc<dyn Implementation>, seed: u64) -> Report {
    run::run_seed_of(program, seed, Keep::default())
}

/// The same, judged by all checks but one.
pub(crate) fn run_without(check: &str, program: &Arc<dyn Implementation>, seed: u64) -> Report {
    let mut subject = Subject::new(slice::from_ref(program));
    subject.checks.retain(|built_in| built_in.name() != check);
    run::run(&options(program, seed), subject, seed, Keep::default())
}

/// The whole history of a program whose configuration is drawn from this model.
pub(crate) fn run_from(model: &FaultModel, program: &Arc<dyn Implementation>, seed: u64) -> Report {
    let options = RunOptions::choose_from(model, &**program, &mut Choices::new(Random::new(seed)));
    run::run(&options, Subject::new(slice::from_ref(program)), seed, Keep::default())
}

/// The history of the core that a seed stands for, its clients' history judged by the specification of this workload.
pub(crate) fn run_judged_by<W: Workload + Default>(seed: u64) -> Report {
    let programs = wavetank_built_in::find(&["raft-core".to_owned()]).expect("it is built in");
    let subject =
        Subject { programs: &programs, recorder: recorder(W::default()), checks: checks::built_in() };
    run::run(&options(&programs[0], seed), subject, seed, Keep::default())
}

fn options(program: &Arc<dyn Implementation>, seed: u64) -> RunOptions {
    RunOptions::choose(&**program, &mut Choices::new(Random::new(seed)))
}

/// Asserts that in one of the seeds this check is the first of all to fire, and fires again when the run is played from the
/// list of what was done.
pub(crate) fn first(program: &Arc<dyn Implementation>, check: &str, seeds: Range<u64>) {
    let seed = first_unlisted(program, check, seeds);
    let report = run::run_seed_of(program, seed, Keep { recording: true, ..Keep::default() });
    let subject = Subject::new(slice::from_ref(program));
    let again = run::play(&options(program, seed), subject, &report.recording, Keep::default());
    assert_eq!((again.verdict, again.hash), (report.verdict, report.hash), "seed {seed}");
}

/// The same for what no list can show. Returns the seed.
pub(crate) fn first_unlisted(program: &Arc<dyn Implementation>, check: &str, seeds: Range<u64>) -> u64 {
    hunt(check, seeds, |seed| match run(program, seed).verdict {
        Verdict::Pass => "(pass)".to_owned(),
        Verdict::Fail(violation) => violation.check,
        Verdict::Inconclusive(_) => "(inconclusive)".to_owned(),
    })
}

/// Asserts that this check fires under the faults of one of the seeds when no other check watches
/// the inner state.
pub(crate) fn alone(program: &Arc<dyn Implementation>, check: &str, seeds: Range<u64>) {
    hunt(check, seeds, |seed| {
        let only = checks::built_in().into_iter().filter(|built_in| built_in.name() == check).collect();
        let cluster = run_with_faults(program, only, Keep::default(), seed);
        cluster.violation().map_or("(none)".to_owned(), |violation| violation.check.clone())
    });
}

/// Runs a seed until its faults are over, with these checks.
pub(crate) fn run_with_faults(
    program: &Arc<dyn Implementation>,
    checks: Vec<Box<dyn Check>>,
    keep: Keep,
    seed: u64,
) -> Cluster {
    let options = options(program, seed);
    let choices = || Choices::new(Random::new(seed));
    let mut cluster = Cluster::new(options.cluster, slice::from_ref(program), checks, choices(), keep);
    let mut injector = FaultInjector::plan(&options.faults, &cluster, choices());
    while cluster.events() < options.faults.events && injector.step(&mut cluster) {}
    cluster
}

/// Asserts that a search gives the same on one thread as on all.
fn assert_same_alone<T: PartialEq + Debug + Send>(found: &T, find: impl Fn() -> T + Send) {
    let alone = ThreadPoolBuilder::new().num_threads(1).build().expect("a thread can be had");
    assert_eq!(alone.install(find), *found);
}

/// Asserts that the runs of this model that do not recover can be repeated, to be shrunk, even if that depends on chance.
pub(crate) fn shrinks_by_chance(model: &FaultModel, program: &Arc<dyn Implementation>, seeds: Range<u64>) {
    let options = |seed| RunOptions::choose_from(model, &**program, &mut Choices::new(Random::new(seed)));
    let subject = || Subject::new(slice::from_ref(program));
    let attempts = seeds.into_par_iter().filter_map(|seed| {
        let report = run::run(&options(seed), subject(), seed, Keep { recording: true, ..Keep::default() });
        let Verdict::Fail(violation) = report.verdict else { return None };
        let stop = |_| ControlFlow::Break(());
        let found = internal::find(&options(seed), subject, &violation.check, &report.recording, 1, stop);
        Some(found.unwrap_or_else(|| panic!("seed {seed} fails only once")).shrunk.runs)
    });
    let most = attempts.max();
    assert!(Some(32) < most, "{most:?} attempts at most: try other seeds, among them one that seldom fails");
}

/// Returns the first seed that violates `check`.
fn hunt(check: &str, seeds: Range<u64>, find: impl Fn(u64) -> String) -> u64 {
    let mut instead = BTreeMap::<String, u64>::new();
    for seed in seeds.clone() {
        let found = find(seed);
        if found == check {
            return seed;
        }
        *instead.entry(found).or_default() += 1;
    }
    panic!("{check} was not found in the seeds {seeds:?}. What was found instead, how often: {instead:?}");
}

/// Asserts that one of the first runs which this check finds comes down to a scenario of at most so many steps, and that it passes on
/// the correct core; and, if asked to, that it comes down to the same one on one thread. Not every run has a script.
/// With `CHECK/KIND`, only violations of that kind count.
pub(crate) fn comes_down(program: &Arc<dyn Implementation>, check: &str, most: usize, compare_threads: bool) {
    comes_down_in(0..20, program, check, most, compare_threads);
}

/// The same for other seeds.
pub(crate) fn comes_down_in(
    seeds: Range<u64>,
    program: &Arc<dyn Implementation>,
    check: &str,
    most: usize,
    compare_threads: bool,
) {
    let (check, kind) = check.split_once('/').map_or((check, None), |(check, kind)| (check, Some(kind)));
    let is_found = |seed: &u64| {
        let Verdict::Fail(violation) = run(program, *seed).verdict else { return false };
        violation.check == check && kind.is_none_or(|kind| violation.cause.kind() == Some(kind))
    };
    let subject = || Subject::new(slice::from_ref(program));
    let find = |seed| {
        let whole = run::run_seed_of(program, seed, Keep { recording: true, ..Keep::default() }).recording;
        let go_on = |_| ControlFlow::Continue(());
        internal::find(&options(program, seed), subject, check, &whole, 10_000, go_on)
            .expect("it fails")
            .scenario
    };
    let mut found = seeds.filter(is_found).take(3).filter_map(|seed| Some((seed, find(seed)?)));
    let (seed, found) = found.next().unwrap_or_else(|| panic!("no script violates {check}"));
    assert!(found.steps().count() <= most, "seed {seed} of {}:\n{}", program.name(), found.source());
    if compare_threads {
        assert_same_alone(&found.source().to_owned(), || find(seed).expect("as before").source().to_owned());
    }
    let core = wavetank_built_in::find(&["raft-core".to_owned()]).expect("it is built in");
    let bounded = found.possible_for(Subject::new(&core));
    let verdict = internal::play(&bounded, subject()).verdict.unwrap_or_else(|error| panic!("{error}"));
    assert!(verdict.violation().is_some_and(|violation| violation.check == check), "{verdict}");
    wavetank::Harness::implementation(Arc::clone(&core[0])).play(bounded.source());
}
