//! A shrunk run stays within the fault model of its run, and a correct Raft does not fail in it.

use std::sync::Arc;

use wavetank_engine::{
    checking::{
        checks::{Check, Fact, Finding, ObservedServer},
        invariants, names,
    },
    cluster::{
        Keep,
        implementation::{self, Audit, Implementation},
    },
    environment::{
        choices::{Choices, Random},
        time::Span,
    },
};
use wavetank_process::{Boot, Description, Process};
use wavetank_runs::script::Server;

use super::{
    best::Best,
    oracle::{Attempt, played},
    outline::Outline,
    sketch::Model,
    *,
};

fn script(steps: &[&str]) -> Script {
    let steps = steps.iter().map(|step| step.parse().unwrap_or_else(|error| panic!("{step}: {error}")));
    Script { cluster: ScenarioCluster::default(), steps: steps.collect() }
}

fn core() -> Arc<dyn Implementation> {
    wavetank_built_in::reference()
}

fn options_of(script: &Script) -> RunOptions {
    run::scripted(Vec::new(), script.cluster.cluster_options())
}

/// The clocks of the followers run ahead, so they elect a leader within the lease of n1. Then n1 answers a
/// read. The first two requests are needless.
const CLOCKS_BREAK_A_LEASE: [&str; 16] = [
    "elect(server: n1)",
    "settle",
    r#"put(to: n1, key: "y", value: "1")"#,
    "settle",
    r#"get(to: n1, key: "y")"#,
    r#"run_for("30ms")"#,
    "partition([[n1]])",
    r#"skew(server: n3, forward: "200ms")"#,
    "drop()",
    r#"skew(server: n2, forward: "200ms")"#,
    "settle",
    r#"put(to: n2, key: "x", value: "2")"#,
    "settle",
    r#"run_for("1ms")"#,
    r#"get(to: n1, key: "x")"#,
    "settle",
];

/// Shrinks the run of a script that fails only because of its clocks.
#[track_caller]
fn assert_stays_whole(program: Arc<dyn Implementation>, script: &Script, check: &str) {
    let programs = [program];
    let subject = || Subject::new(&programs);
    let player = played(script, subject(), Keep { recording: true, ..Keep::default() });
    let options = options_of(script);
    let recording = run::conclude(player, options.clone(), run::RECOVERY_LIMIT).recording;
    let go_on = &mut |_: Progress<'_>| ControlFlow::Continue(());
    let reduced = reduce(&options, &subject, check, &recording, 200, go_on).expect("the recording fails");
    assert_eq!(reduced.script, None, "with equal clocks, the lease is correct");
    assert_eq!(reduced.shrunk.done.len(), recording.len(), "without an input, a clock may lag");
}

#[test]
fn a_run_with_leases_is_not_reduced_to_one_with_wrong_clocks() {
    let mut script = script(&CLOCKS_BREAK_A_LEASE);
    script.cluster.tuning.lease_margin_ticks = Some(1);
    assert_stays_whole(core(), &script, names::FRESH_ANSWERS);
}

/// Shrinks a user's scenario, and returns the script that remains.
fn shrunk_scenario<'a>(script: &Script, subject: &(dyn Fn() -> Subject<'a> + Sync)) -> Script {
    let player = played(script, subject(), Keep { recording: true, ..Keep::default() });
    let options = &options_of(script);
    let report = run::conclude(player, options.clone(), run::RECOVERY_LIMIT);
    let run::Verdict::Fail(violation) = &report.verdict else { panic!("{}", report.verdict) };
    let reference = &wavetank_built_in::reference();
    let run = FailingRun {
        reference,
        options,
        subject,
        violation,
        recording: &report.recording,
        script: Some(script),
    };
    let searched = reduce_run(&run, Work::Runs(300), &mut |_| ControlFlow::Continue(()));
    searched.expect("it fails again").reduced.script.expect("a scenario shrinks to a script")
}

#[test]
fn a_scenario_that_breaks_a_lease_on_purpose_shrinks() {
    let mut given = script(&CLOCKS_BREAK_A_LEASE);
    given.cluster.tuning.lease_margin_ticks = Some(1);
    let programs = [core()];
    let shrunk = shrunk_scenario(&given, &|| Subject::new(&programs));
    assert!(shrunk.steps.len() <= 10, "{shrunk:?}");
    let skews = Vec::from_iter(shrunk.steps.iter().filter(|step| matches!(step, Step::Skew { .. })));
    assert!(!skews.is_empty() && skews.iter().all(|skew| given.steps.contains(skew)), "{shrunk:?}");
}

#[test]
fn clocks_that_a_correct_lease_tolerates_get_no_exception() {
    let mut given =
        script(&["elect(server: n1)", "skew(server: n1, ppm: -10)", r#"get(key: "x")"#, "settle"]);
    given.cluster.tuning.lease_margin_ticks = Some(1);
    let programs = [core()];
    let subject = || Subject::new(&programs);
    let options = options_of(&given);
    let oracle = Oracle::new(&options, &subject, names::FRESH_ANSWERS, run::RECOVERY_LIMIT);
    assert!(oracle.with_exception(&given).is_none());
}

/// The core with other options than the settings say.
struct Retuned(Arc<dyn Implementation>, fn(&mut Boot));

impl Implementation for Retuned {
    fn name(&self) -> &str {
        "retuned"
    }

    fn boot(&self, mut boot: Boot, tick: Span) -> Box<dyn Process> {
        self.1(&mut boot);
        self.0.boot(boot, tick)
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

#[test]
fn a_lease_without_a_setting_is_respected_too() {
    let own_lease = Retuned(core(), |boot| boot.options.tuning.lease_margin_ticks = Some(1));
    // Otherwise the run would end before a client sees the stale read.
    let program =
        ["answer-current", "answer-recent"].iter().fold(Arc::new(own_lease) as _, |program, rule| {
            implementation::deviating(program, rule, "for this test").unwrap()
        });
    assert_stays_whole(program, &script(&CLOCKS_BREAK_A_LEASE), names::LINEARIZABILITY);
}

#[test]
fn a_sketch_shows_a_lease_that_is_only_a_little_too_long() {
    // The lease of n1 lasts longer than the other servers wait for it.
    let programs: [Arc<dyn Implementation>; 1] = [Arc::new(Retuned(core(), |boot| {
        if Server::from(boot.id) == Server::Number(1) {
            boot.options.election_timeout_ticks += boot.options.election_timeout_ticks / 2;
        }
    }))];
    let subject = || Subject::new(&programs);
    let mut script = script(&[r#"get(to: n1, key: "x")"#]);
    script.cluster.tuning.lease_margin_ticks = Some(0);
    let options = options_of(&script);
    let oracle = Oracle::new(&options, &subject, names::FRESH_ANSWERS, run::RECOVERY_LIMIT);
    let model = Model::of(&script, oracle.means(&script), None);
    let failing = (0..200).filter(|number| model.attempt(*number, &oracle).failing.is_some()).count();
    assert!(5 < failing, "only {failing} sketches fail");
}

#[test]
fn servers_are_renumbered_in_conditions_too_and_roles_stay() {
    let before = script(&["campaign(n3)", r#"get(to: leader, key: "x")"#, "expect(follows(n1, n3))"]);
    let after = script(&["campaign(n1)", r#"get(to: leader, key: "x")"#, "expect(follows(n2, n1))"]);
    assert_eq!(renumber::servers(before), after);
}

/// Objects to every crash.
struct NoCrash;

impl Check for NoCrash {
    fn name(&self) -> &'static str {
        "NoCrash"
    }

    fn check(&mut self, fact: &Fact<'_>, _position: usize, _cluster: &[ObservedServer]) -> Finding {
        if matches!(fact, Fact::Crashed) { Finding::violated("a crash") } else { Finding::Unconcerned }
    }
}

#[test]
fn sketches_have_the_faults_of_their_model_and_no_others() {
    let programs = [core()];
    let subject = || Subject { checks: vec![Box::new(NoCrash)], ..Subject::new(&programs) };
    let failing_sketches = |steps: &[&str]| {
        let script = script(steps);
        let options = options_of(&script);
        let oracle = Oracle::new(&options, &subject, "NoCrash", run::RECOVERY_LIMIT);
        let model =
            Model::of(&script, settings::Means { takes_campaign: false, ..oracle.means(&script) }, None);
        (0..40).filter_map(|number| model.attempt(number, &oracle).failing).collect::<Vec<_>>()
    };
    let request = r#"put(to: n1, key: "x", value: "1")"#;
    assert!(failing_sketches(&[request, "snapshot(n1)"]).is_empty());
    let with_crash = failing_sketches(&[request, "crash(n1)"]);
    assert!(!with_crash.is_empty());
    let mut steps = with_crash.iter().flat_map(|failing| &failing.script.steps);
    assert!(steps.all(|step| !matches!(step, Step::Campaign(_))), "this Raft was said to take none");
}

#[test]
fn an_election_that_is_lost_stays_in_a_script() {
    let programs = [core()];
    let subject = || Subject { checks: vec![Box::new(NoCrash)], ..Subject::new(&programs) };
    let tried = script(&[
        "partition([[n1]])",
        "elect(server: n1)",
        "elect(server: n4)",
        "elect(server: n3, even_if_refused: true)",
        "crash(n2)",
    ]);
    let options = options_of(&tried);
    let failing = Oracle::new(&options, &subject, "NoCrash", run::RECOVERY_LIMIT).attempt(&tried).failing;
    let taken = script(&[
        "partition([[n1]])",
        "elect(server: n1, even_if_refused: true)",
        "elect(server: n3)",
        "crash(n2)",
    ]);
    assert_eq!(failing.map(|failing| failing.script), Some(taken));
}

#[test]
fn the_result_of_an_interrupted_search_is_still_renumbered() {
    let programs = [core()];
    let subject = || Subject { checks: vec![Box::new(NoCrash)], ..Subject::new(&programs) };
    let result = script(&["crash(n3)"]);
    let options = options_of(&result);
    let oracle = Oracle::new(&options, &subject, "NoCrash", run::RECOVERY_LIMIT);
    let renumbered = Cutoff::when(|| true).enter(|| with_low_numbers(result.clone(), &oracle));
    assert_eq!(renumbered.steps, script(&["crash(n1)"]).steps);
}

#[test]
fn a_setting_or_a_message_shows_that_a_raft_takes_snapshots() {
    let mut told = script(&["deliver(kind: AppendEntries)"]);
    assert!(!settings::has_snapshots(&told));
    told.cluster.snapshots.snapshot_every_bytes = Some(100);
    assert!(settings::has_snapshots(&told));
    assert!(settings::has_snapshots(&script(&[r#"deliver(kind: "InstallSnapshot")"#])));
}

/// Each kind of step that sketches borrow.
const ALL_KINDS: [&str; 18] = [
    r#"put(to: n1, key: "x", value: "1")"#,
    r#"get(to: n1, key: "x")"#,
    "crash(n1)",
    "stop(n1)",
    "lose_power(n1, lost)",
    "busy(n1, 3)",
    "fail(n1, sync)",
    "fill(n1)",
    "redeliver(to: n1)",
    "abandon(n1)",
    "transfer(from: n1, to: n2)",
    "forget_leader(n1)",
    "change(to: n1, add: [n4])",
    "change(to: n1, learn: [n2])",
    "change(to: n1, remove: [n3])",
    "change(to: n1, add: [n4], remove: [n1, n2])",
    "snapshot(n1)",
    "compact(n1)",
];

/// The fewest events that a sketch plays on average. An election and one write take about this many.
const LEAST_EVENTS: u64 = 40;

/// Sketches know nothing of the budgets and the fault model of a run, so their own rules have to suffice.
#[test]
fn no_sketch_fails_on_a_correct_raft() {
    let programs = [core()];
    let subject = || Subject::new(&programs);
    let usual = ScenarioCluster { spares: 1, ..ScenarioCluster::default() };
    let mut tuned = usual.clone();
    tuned.tuning.lease_margin_ticks = Some(1);
    tuned.snapshots.snapshot_every_entries = Some(2);
    let cases = invariants::checks().flat_map(|check| [(check, &usual), (check, &tuned)]);
    for (place, (check, cluster)) in (0..).zip(cases) {
        let mut script = Script { cluster: cluster.clone(), ..script(&ALL_KINDS) };
        script.steps.extend((check == names::LIVENESS).then_some(Step::Recover));
        let options = options_of(&script);
        let oracle = Oracle::new(&options, &subject, check, run::RECOVERY_LIMIT);
        let model = Model::of(&script, oracle.means(&script), None);
        // A sketch is most likely to be unfair to the checks that depend on time.
        let needs_time = names::is_about_inaction(check) || names::is_about_answers(check);
        let count = if needs_time || check == names::STEP_DOWN { 120 } else { 20 };
        let mut events = 0;
        for number in place * 1_000..place * 1_000 + count {
            let attempt = model.attempt(number, &oracle);
            assert_eq!(attempt.failing.map(|failing| failing.script), None, "{check}, sketch {number}");
            // Every attempt is charged for starting its servers, even if it plays nothing.
            events += attempt.events.saturating_sub(oracle::EVENTS_TO_START);
        }
        assert!(count * LEAST_EVENTS < events, "{count} sketches for {check} played only {events} events");
    }
}

/// The exact script of a random run, up to its recovery phase.
fn exact_script(seed: u64, oracle: &Oracle<'_, '_>) -> Script {
    let keep = Keep { recording: true, ..Keep::default() };
    let mut recording = run::run(oracle.options, (oracle.subject)(), seed, keep).recording;
    recording.truncate(oracle::end_of_faults(&recording).map_or(recording.len(), |end| end + 1));
    oracle.script_of(oracle.options, &recording).expect("there is time")
}

/// A retelling has the faults of its run in other states of the cluster.
#[test]
fn no_retelling_fails_on_a_correct_raft() {
    let programs = [core()];
    let subject = || Subject::new(&programs);
    let checks = [names::LIVENESS, names::CATCH_UP, names::STEP_DOWN, names::FRESH_ANSWERS];
    let mut events = 0;
    for (seed, check) in (0..12).zip(checks.into_iter().cycle()) {
        let options = RunOptions::choose(&*programs[0], &mut Choices::new(Random::new(seed)));
        let oracle = Oracle::new(&options, &subject, check, run::RECOVERY_LIMIT);
        let mut script = exact_script(seed, &oracle);
        script.steps.retain(|step| check == names::LIVENESS || *step != Step::Recover);
        let outline = Outline::of(&script, &oracle);
        let model = Model::of(&script, oracle.means(&script), outline.as_ref());
        for number in 1..25 {
            let attempt = model.attempt(number, &oracle);
            let failing =
                attempt.failing.or(attempt.other).map(|failing| (failing.violation, failing.script));
            assert_eq!(failing, None, "seed {seed}, {check}, sketch {number}");
            events += attempt.events;
        }
    }
    assert!(20_000 < events, "the retellings have only {events} events");
}

#[test]
fn the_default_budget_is_extended_while_shrinking_progresses() {
    let runs_with = |most_events, steps_after: fn(u64) -> usize| {
        let go_on = &mut |_: Progress<'_>| ControlFlow::Continue(());
        let mut budget = Budget::new(Work::Events(most_events), go_on);
        let in_vain = |(): &()| Attempt { events: 10_000, ..Attempt::default() };
        let best = |runs| Progress { left: steps_after(runs), ..Progress::default() };
        while budget.try_scripts(best(budget.runs()), &[()], in_vain).is_continue() {}
        (budget.runs(), budget.has_ended_early())
    };
    let (stuck, has_ended_early) = runs_with(u64::MAX, |_| 10);
    assert!(!has_ended_early);
    assert_eq!(runs_with(u64::MAX, |runs| if runs < 3 { 11 } else { 10 }), (3 + stuck, false));
    assert!(stuck < runs_with(u64::MAX, |_| 20).0, "a long script is worth more");
    assert_eq!(runs_with(50_000, |_| 1_000), (5, true));
}

#[test]
fn a_long_script_uses_up_the_default_budget_sooner() {
    let runs_with = |steps_after: fn(u64) -> usize| {
        let go_on = &mut |_: Progress<'_>| ControlFlow::Continue(());
        let mut budget = Budget::new(Work::Events(1_000_000), go_on);
        let in_vain = |(): &()| Attempt { events: 10_000, ..Attempt::default() };
        let best = |runs| Progress { left: steps_after(runs), ..Progress::default() };
        while budget.try_scripts(best(budget.runs()), &[()], in_vain).is_continue() {}
        assert!(budget.has_ended_early());
        budget.runs()
    };
    assert_eq!(runs_with(|_| 5_000), 100);
    assert_eq!(runs_with(|_| 25_000), 4);
    // A script that has become short gets the rest at the usual price.
    assert_eq!(runs_with(|runs| if runs < 2 { 25_000 } else { 1_000 }), 2 + 50);
}

#[test]
fn a_cluster_that_only_recovers_late_never_becomes_the_best_script() {
    let programs = [core()];
    let subject = || Subject::new(&programs);
    let longer = script(&["settle", "recover"]);
    let options = options_of(&longer);
    let oracle = Oracle::new(&options, &subject, names::LIVENESS, run::RECOVERY_LIMIT);
    let without_time =
        |script: &Script| oracle.quick(0, usize::MAX).attempt(script).failing.expect("it is late");
    let mut best = Best::new(without_time(&longer), oracle);
    let go_on = &mut |_: Progress<'_>| ControlFlow::Continue(());
    assert!(
        best.offer(&without_time(&script(&["recover"])), &mut Budget::new(Work::Runs(1), go_on)).is_err()
    );
    assert_eq!(best.proven().script, longer);
}

#[test]
fn a_restarted_search_gets_time_to_catch_up() {
    const LONG_TIME: u64 = 1_000_000;
    // A time limit is a budget of runs. It has to restart too, or more time could give a longer result.
    for work in [Work::Events(u64::MAX), Work::Runs(u64::MAX)] {
        let go_on = &mut |_: Progress<'_>| ControlFlow::Continue(());
        let mut budget = Budget::new(work, go_on);
        assert!(!budget.is_out_of_patience(17));
        budget.count_events(LONG_TIME);
        assert!(budget.is_out_of_patience(17));

        budget.extend_patience();
        budget.count_events(LONG_TIME - 1);
        assert!(!budget.is_out_of_patience(17));
        budget.count_events(1);
        assert!(budget.is_out_of_patience(17));

        budget.extend_patience();
        assert!(!budget.is_out_of_patience(16));
        budget.count_events(LONG_TIME);
        assert!(budget.is_out_of_patience(16), "a gain ends the extension");
    }
}
