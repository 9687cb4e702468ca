//! A failing run is explained by the event that made its failure likely, however late a check notices.

use std::{
    ops::ControlFlow,
    slice,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use rayon::ThreadPoolBuilder;
use wavetank::{
    Amount, FaultModel,
    implementation::{Audit, Implementation},
    process::{
        Boot, Context, Description, Input, LocalTime, Observation, Process,
        raft_core::{Configuration, LogSlice, NodeId},
    },
};
use wavetank_sim::{
    action::Action,
    choices::{Choices, Random},
    cluster::cutoff::Cutoff,
    event::What,
    explain::{Explained, Origin, explain},
    run::{self, Keep, Subject, Verdict},
    shrink::{self, Reduced},
    swarm::RunOptions,
    time::Span,
};

/// The server that does not survive its restart.
const DOOMED: u64 = 4;

/// After so many inputs it panics.
const INPUTS_LEFT: u64 = 100;

/// The core, but for one server: once it has been down, it is lost, and fails much later.
struct Scarred(Arc<dyn Implementation>);

impl Implementation for Scarred {
    fn name(&self) -> &str {
        "scarred"
    }

    fn boot(&self, boot: Boot, tick: Span) -> Box<dyn Process> {
        let is_lost = Some(boot.id) == NodeId::new(DOOMED) && 0 < boot.incarnation;
        Box::new(ScarredProcess {
            process: self.0.boot(boot, tick),
            inputs_left: is_lost.then_some(INPUTS_LEFT),
        })
    }

    fn describe(&self, bytes: &[u8]) -> Option<Description> {
        self.0.describe(bytes)
    }

    fn render(&self, bytes: &[u8]) -> String {
        self.0.render(bytes)
    }

    fn audit(&self) -> Audit {
        self.0.audit()
    }
}

struct ScarredProcess {
    process: Box<dyn Process>,
    inputs_left: Option<u64>,
}

impl Process for ScarredProcess {
    fn handle(&mut self, input: Input, context: &mut Context<'_>) {
        if let Some(left) = &mut self.inputs_left {
            *left = left.checked_sub(1).expect("it was lost long ago");
        }
        self.process.handle(input, context);
    }

    fn deadline(&self) -> Option<LocalTime> {
        self.process.deadline()
    }

    fn observe(&self) -> Option<Observation> {
        self.process.observe()
    }

    fn log(&self) -> Option<LogSlice> {
        self.process.log()
    }

    fn configuration(&self) -> Option<Configuration> {
        self.process.configuration()
    }
}

fn scarred() -> Arc<dyn Implementation> {
    Arc::new(Scarred(wavetank_built_in::reference()))
}

/// Short runs in which one server loses power.
fn options(seed: u64) -> RunOptions {
    let model = FaultModel {
        voters: Amount::exactly(5),
        storm_events: Amount::exactly(500),
        power_losses: Amount::exactly(1),
        ..FaultModel::without_faults()
    };
    RunOptions::choose_from(&model, &*scarred(), &mut Choices::new(Random::new(seed)))
}

/// The first seed whose run fails, and what was done in it.
fn failing_run(program: &Arc<dyn Implementation>) -> (u64, Vec<run::Entry>) {
    let keep = Keep { recording: true, ..Keep::default() };
    let failing = (0..100).find_map(|seed| {
        let report = run::run(&options(seed), Subject::new(slice::from_ref(program)), seed, keep);
        matches!(report.verdict, Verdict::Fail(_)).then_some((seed, report.recording))
    });
    failing.expect("the server is down in one of these runs")
}

fn explained(
    program: &Arc<dyn Implementation>,
    seed: u64,
    origin: Origin<'_>,
    runs: u64,
) -> Option<Explained> {
    let subject = || Subject::new(slice::from_ref(program));
    explain(&options(seed), subject, origin, runs, |_| ControlFlow::Continue(()))
}

/// The number of runs that suffices to find the event that did the damage.
const ENOUGH: u64 = 600;

#[track_caller]
fn assert_lost_with_power(explained: &Explained) {
    assert_eq!(explained.violation.check, "Panic");
    let largest = explained.jumps().max_by_key(|jump| jump.after.percent() - jump.before.percent());
    let jump = largest.expect("the share rises somewhere");
    let loses_power = |what: &What| matches!(what, What::Done { action: Action::LosePower { server, .. }, .. } if server.number() == DOOMED);
    assert!(jump.events.iter().any(|event| loses_power(&event.what)), "{jump:?}");
    assert!(jump.after.kept + INPUTS_LEFT <= explained.violation.event, "{jump:?}");
}

#[test]
#[ignore = "needs many runs"]
fn the_failure_rate_jumps_at_the_decisive_event() {
    let program = scarred();
    let (seed, done) = failing_run(&program);
    assert_lost_with_power(&explained(&program, seed, Origin::Seed(seed), ENOUGH).expect("it fails"));
    assert_lost_with_power(
        &explained(&program, seed, Origin::List(&done), ENOUGH).expect("it fails from its list, too"),
    );
}

#[test]
#[ignore = "needs many runs"]
fn an_explanation_does_not_depend_on_the_number_of_threads() {
    let program = scarred();
    let (seed, _) = failing_run(&program);
    let points = [1, 2].map(|threads| {
        let pool = ThreadPoolBuilder::new().num_threads(threads).build().expect("threads can be had");
        pool.install(|| explained(&program, seed, Origin::Seed(seed), 300)).expect("it fails").points
    });
    assert_eq!(points[0], points[1]);
}

#[test]
fn a_passing_run_is_not_explained() {
    let sound = wavetank_built_in::reference();
    assert!(explained(&sound, 0, Origin::Seed(0), 1).is_none());
}

/// A cutoff that is due when it has been asked this often.
fn cutoff_after(looks: u64) -> Cutoff {
    let count = AtomicU64::new(0);
    Cutoff::when(move || looks <= count.fetch_add(1, Ordering::Relaxed))
}

#[test]
fn nothing_is_concluded_from_a_run_that_is_cut_off() {
    let program = scarred();
    let subject = || Subject::new(slice::from_ref(&program));
    let (seed, recording) = failing_run(&program);
    let options = options(seed);
    let explained = || explain(&options, subject, Origin::Seed(seed), 51, |_| ControlFlow::Continue(()));
    let whole = explained().expect("it fails");
    let (mut scripts, mut explanations) = (0, 0);
    for looks in (0..15).map(|power| 1 << power) {
        if let Some(part) = cutoff_after(looks).enter(explained) {
            assert_eq!(part.violation, whole.violation);
            assert!(part.points.iter().all(|point| whole.points.contains(point)), "{looks}");
            explanations += 1;
        }
        let go_on = &mut |_: shrink::Progress<'_>| ControlFlow::Continue(());
        let reduce = || shrink::reduce(&options, &subject, "Panic", &recording, u64::MAX, go_on);
        if let Some(Reduced { script: Some(script), ended_early, .. }) = cutoff_after(looks).enter(reduce) {
            assert!(ended_early && shrink::violates(&script, subject(), "Panic"), "{looks}");
            scripts += 1;
        }
    }
    assert!((1..15).contains(&scripts) && (1..15).contains(&explanations), "{scripts}, {explanations}");
}
