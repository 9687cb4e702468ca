//! What a test says when it fails: what happened, where, and what to do next.

mod first_failure;
mod known;
#[cfg(feature = "cli")]
mod search;
mod single;
mod warnings;

use std::{
    env, fs,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use wavetank::{
    Amount, FaultModel,
    harness::{Failure, Harness, Inconclusive, WrittenFile},
    implementation::{Audit, Implementation},
    process::{
        Boot, Context, Description, Input, LocalTime, Observation, Process, Promise,
        raft_core::{Configuration, LogSlice},
    },
};
use wavetank_sim::{run::Verdict, time::Span};

use crate::child::{assert_says, run_test};

/// What is wrong with a program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Wrong {
    Nothing,
    /// It panics when it has handled this many inputs.
    Panics {
        after: u64,
    },
    /// It loses messages by a count that all its processes, of all runs, share.
    CountsAmbiently,
    /// It cannot say what its messages are.
    SpeaksDarkly,
    /// Nobody can read its disk.
    HasNoAuditor,
    /// Its acknowledgements do not say what they promise.
    HidesAcknowledgements,
    /// All its messages have the same name.
    HidesKinds,
    /// Its votes do not name their candidate, which is correct.
    NamesNoCandidate,
    /// Its digest is always 0.
    HasNoDigest,
    /// The method of this name panics.
    PanicsIn(&'static str),
    /// No message reaches it.
    #[cfg(feature = "proptest")]
    IsDeaf,
}

struct Faulty {
    sound: Arc<dyn Implementation>,
    wrong: Wrong,
}

impl Implementation for Faulty {
    fn name(&self) -> &str {
        "faulty"
    }

    fn boot(&self, boot: Boot, tick: Span) -> Box<dyn Process> {
        Box::new(FaultyProcess { sound: self.sound.boot(boot, tick), wrong: self.wrong, handled: 0 })
    }

    fn describe(&self, bytes: &[u8]) -> Option<Description> {
        let described = self.sound.describe(bytes)?;
        match (self.wrong, described.promise) {
            (Wrong::SpeaksDarkly, _) => None,
            (Wrong::HidesAcknowledgements, Promise::Holds { .. }) => {
                Some(Description { promise: Promise::None, ..described })
            }
            (Wrong::PanicsIn("describe"), Promise::Holds { .. }) => panic!("no describe"),
            (Wrong::NamesNoCandidate, Promise::Vote { .. }) if described.kind == "RequestVote" => {
                Some(Description { promise: Promise::VOTE_FOR_SENDER, ..described })
            }
            (Wrong::NamesNoCandidate, Promise::Vote { .. }) => {
                Some(Description { promise: Promise::VOTE_FOR_RECEIVER, ..described })
            }
            (Wrong::HidesKinds, _) => Some(Description { kind: "Rpc", ..described }),
            _ => Some(described),
        }
    }

    fn render(&self, bytes: &[u8]) -> String {
        assert!(self.wrong != Wrong::PanicsIn("render"), "no render");
        self.sound.render(bytes)
    }

    fn audit(&self) -> Audit {
        if self.wrong == Wrong::HasNoAuditor { Audit::No } else { self.sound.audit() }
    }
}

struct FaultyProcess {
    sound: Box<dyn Process>,
    wrong: Wrong,
    handled: u64,
}

static MESSAGES: AtomicU64 = AtomicU64::new(0);

impl Process for FaultyProcess {
    fn handle(&mut self, input: Input, context: &mut Context<'_>) {
        self.handled += 1;
        match self.wrong {
            Wrong::Panics { after } => assert!(self.handled < after, "{after} inputs are too many"),
            // Only a failing run is rendered.
            Wrong::PanicsIn("render") => assert!(!matches!(input, Input::Message { .. }), "a message"),
            Wrong::CountsAmbiently => {
                let lost = MESSAGES.fetch_add(1, Ordering::Relaxed).is_multiple_of(7);
                if lost && matches!(input, Input::Message { .. }) {
                    return;
                }
            }
            #[cfg(feature = "proptest")]
            Wrong::IsDeaf if matches!(input, Input::Message { .. }) => return,
            _ => (),
        }
        self.sound.handle(input, context);
    }

    fn deadline(&self) -> Option<LocalTime> {
        self.sound.deadline()
    }

    fn observe(&self) -> Option<Observation> {
        assert!(self.wrong != Wrong::PanicsIn("observe") || self.handled < 60, "no observe");
        let shown = self.sound.observe()?;
        Some(if self.wrong == Wrong::HasNoDigest {
            Observation { machine_digest: 0, ..shown }
        } else {
            shown
        })
    }

    fn log(&self) -> Option<LogSlice> {
        self.sound.log()
    }

    fn configuration(&self) -> Option<Configuration> {
        self.sound.configuration()
    }
}

/// Short histories of three servers.
fn harness(wrong: Wrong) -> Harness {
    let model = FaultModel {
        voters: Amount::exactly(3),
        loss_permille: Amount::exactly(10),
        storm_events: Amount::Within(1_500..=2_000),
        power_losses: Amount::Within(1..=2),
        partitions: Amount::exactly(1),
        changes: Amount::exactly(3),
        ..FaultModel::without_faults()
    };
    let harness = Harness::implementation(Arc::new(Faulty { sound: wavetank_built_in::reference(), wrong }));
    harness.quiet().faults(model).seeds(3..15)
}

fn failure(harness: &Harness) -> String {
    harness.try_run().expect_err("it must fail").to_string()
}

/// One history, in which a process panics.
fn panicking() -> Harness {
    harness(Wrong::Panics { after: 60 }).seeds(3..4)
}

#[test]
fn a_sound_program_passes_and_every_seed_is_counted() {
    let summary = harness(Wrong::Nothing).run();
    assert_eq!((summary.passed, summary.runs()), (12, 12));
}

/// Also the test that is run again by [`one_seed_is_replayed_with_its_trace`].
#[test]
fn a_violation_says_what_where_and_what_next() {
    let text = failure(&panicking());
    let name = "a_violation_says_what_where_and_what_next";
    assert_says(
        &text,
        &[
            "seed 3 of faulty violates Panic\n",
            "60 inputs are too many",
            "\ninvariant: regardless of the input, a process never panics",
            "\nsteps to reproduce",
            "\ntest           wavetank/tests/api/harness.rs:",
            "\nfull trace     ",
            "\nHTML trace     ",
            "\nscenario       ",
            "\nto reproduce   WAVETANK_SCENARIO=",
            if cfg!(feature = "cli") { " --features cli" } else { " --no-default-features" },
            " cargo test -p wavetank ",
            &format!(" --test api harness::{name} -- --exact --nocapture"),
        ],
    );
    assert!(text.lines().all(|line| line.chars().count() <= 300), "{text}");
    assert!(text.lines().count() <= 30, "{text}");
}

#[test]
fn an_unshrunk_report_shows_the_last_events() {
    let (_, told) = this_test_again("run_panics_with_the_report", "WAVETANK_SHRINK", "0");
    assert_says(
        &told,
        &[
            "\nafter event ",
            "3 servers",
            "injected faults: partition 1, reorder 18",
            "to reproduce   WAVETANK_SEED=3",
        ],
    );
    let events = told.lines().skip_while(|line| *line != "most recent related events:").skip(1);
    let events = events.take_while(|line| line.starts_with("  ")).collect::<Vec<_>>();
    // The run has 155 events. Only a selection is shown, which ends with the cause.
    assert!((10..50).contains(&events.len()), "{told}");
    assert!(events.last().is_some_and(|line| line.contains("60 inputs are too many")), "{told}");
}

#[test]
#[should_panic(
    expected = "faulty violates Panic in tests/api/scenarios/harness-a_scenario_beside_the_test_is_played_first/panic.ron"
)]
fn a_scenario_beside_the_test_is_played_first() {
    // None of the seeds would come so far.
    harness(Wrong::Panics { after: 15 }).seeds(4..4).run();
}

#[test]
fn the_scenario_of_a_failure_fails_until_the_bug_is_gone() {
    let Err(Failure::Run(failed)) = panicking().try_run() else { panic!("it must fail") };
    let Some(WrittenFile::Written(path)) = failed.short.as_ref().map(|short| &short.file) else {
        panic!("{failed}")
    };
    let path = path.to_str().expect("it has a plain name");
    let (passed, told) = this_test_again("run_panics_with_the_report", "WAVETANK_SCENARIO", path);
    assert!(passed, "this test expects a panic: {told}");
    assert_says(&told, &["\n# ", "faulty violates Panic in ", "60 inputs are too many"]);
    let (passed, told) =
        this_test_again("a_program_with_nothing_wrong_plays_scenarios", "WAVETANK_SCENARIO", path);
    assert!(passed, "{told}");
    assert_says(&told, &[&format!("scenario {path} on faulty: passed")]);
}

#[test]
fn a_syntax_error_in_a_scenario_is_not_blamed_on_the_code() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("broken.ron");
    fs::write(&path, "(steps: [settle").unwrap();
    let test = "a_program_with_nothing_wrong_plays_scenarios";
    let (passed, told) = this_test_again(test, "WAVETANK_SCENARIO", path.to_str().unwrap());
    assert!(!passed, "{told}");
    assert_says(&told, &["broken.ron"]);
    assert!(!told.contains("The code may have changed"), "{told}");
}

#[test]
fn a_test_does_what_the_command_can() {
    let test = "a_program_with_nothing_wrong_plays_scenarios";
    let (passed, told) = this_test_again(test, "WAVETANK", "explore --seeds 12 --first-seed 3");
    assert!(passed, "{told}");
    assert_says(&told, &["passed: 12 seeds of faulty: 12 passed"]);
    let (passed, told) = this_test_again("run_panics_with_the_report", "WAVETANK", "replay 3");
    assert!(!passed, "{told}");
    assert_says(&told, &["60 inputs are too many", "steps to reproduce", "`replay 3` found a failure"]);
}

#[test]
fn shrinking_ends_with_a_line_that_says_where_the_scenario_is() {
    let path = env::temp_dir().join(format!("wavetank-harness-{}.ron", std::process::id()));
    let words = format!("shrink 3 --json --save {}", path.display());
    let (_, told) = this_test_again("run_panics_with_the_report", "WAVETANK", &words);
    let line = told.lines().find(|line| line.starts_with('{')).expect("a line of JSON");
    let line: serde_json::Value = serde_json::from_str(line).expect("it is one");
    assert_eq!(line["scenario"], path.to_str().expect("a plain name"));
    assert_eq!(line["violation"]["check"], "Panic");
    let number = |name: &str| line[name].as_u64().unwrap_or_else(|| panic!("no {name} in {line}"));
    assert!(number("steps") < 12 && number("events_after") < number("events_before"), "{line}");
    assert!(0 < number("runs"), "{line}");
    let text = fs::read_to_string(&path).expect("it was written");
    assert_says(&text, &["breaks: Panic", "script: ["]);
    fs::remove_file(path).expect("it can go");
}

#[test]
fn a_program_with_nothing_wrong_plays_scenarios() {
    harness(Wrong::Nothing).run();
}

#[test]
fn the_file_holds_the_whole_trace() {
    let Err(Failure::Run(failed)) = panicking().try_run() else { panic!("it must fail") };
    let WrittenFile::Written(path) = &failed.trace_file else { panic!("{:?}", failed.trace_file) };
    let text = fs::read_to_string(path).expect("it was written");
    let lines = failed.report.trace.iter().filter(|event| event.what.has_line());
    let lines = lines.map(|line| line.to_string().lines().count()).sum::<usize>();
    assert_eq!(text.lines().count(), 5 + lines);
    assert_says(&text, &["violates Panic", "3 servers", "WAVETANK_SEED=3", "60 inputs are too many"]);
    let WrittenFile::Written(path) = &failed.page_file else { panic!("{:?}", failed.page_file) };
    let page = fs::read_to_string(path).expect("it was written");
    assert_says(&page, &["<title>seed 3 of faulty</title>", "shrunk scenario", "full run"]);
}

#[test]
#[should_panic(expected = " violates Panic")]
fn run_panics_where_nothing_can_be_written() {
    panicking().directory(env::current_exe().expect("this is running")).run();
}

#[test]
fn a_file_that_cannot_be_written_hides_nothing() {
    // However long it takes to make the failure short.
    let (_, told) = this_test_again("run_panics_where_nothing_can_be_written", "WAVETANK_SHRINK", "600");
    assert_says(
        &told,
        &[
            "violates Panic",
            "full trace     could not be written to ",
            "HTML trace     could not be written to ",
            "scenario       could not be written to ",
            "WAVETANK_SEED=3",
        ],
    );
}

#[test]
#[should_panic(expected = " violates Panic")]
fn run_panics_with_the_report() {
    panicking().directory(Path::new(env!("CARGO_TARGET_TMPDIR")).join("harness")).run();
}

fn this_test_again(name: &str, variable: &str, value: &str) -> (bool, String) {
    this_test_with(name, &[(variable, value)])
}

fn this_test_with(name: &str, variables: &[(&str, &str)]) -> (bool, String) {
    run_test(&format!("harness::{name}"), variables)
}

#[test]
fn one_seed_is_replayed_with_its_trace() {
    let (passed, told) = this_test_again("run_panics_with_the_report", "WAVETANK_SEED", "3");
    assert!(passed, "{told}");
    assert_says(&told, &["seed 3: 3 servers", "RequestVote", "Panic: 60 inputs are too many (n"]);
    let (passed, told) =
        this_test_again("a_sound_program_passes_and_every_seed_is_counted", "WAVETANK_SEED", "9");
    assert!(!passed, "one seed is not twelve: {told}");
    assert_says(&told, &["seed 9: 3 servers", "AppendEntries", "seed 9 of faulty: pass"]);
}

#[test]
fn an_event_to_stop_before_must_be_one_of_the_run() {
    let test = "a_program_with_nothing_wrong_plays_scenarios";
    let told = |replayed: (&str, &str), event: &str| {
        let (passed, told) = this_test_with(test, &[replayed, ("WAVETANK_BREAK", event)]);
        assert!(!passed, "{told}");
        told
    };
    let scenario = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../scenarios/a_split_vote_is_resolved_by_the_next_election.ron"
    );
    for replayed in [("WAVETANK_SEED", "3"), ("WAVETANK_SCENARIO", scenario)] {
        assert_says(&told(replayed, "first"), &["WAVETANK_BREAK is \"first\"; expected an event number"]);
        assert_says(&told(replayed, "999999"), &["the run never reaches event 999999; its last event is "]);
    }
    // Of many runs none is meant.
    let (passed, told) = this_test_again(test, "WAVETANK_BREAK", "first");
    assert!(passed, "{told}");
}

#[test]
fn a_variable_changes_how_many_seeds_are_run() {
    let test = "a_sound_program_passes_and_every_seed_is_counted";
    let (passed, told) = this_test_again(test, "WAVETANK_SEEDS", "12");
    assert!(passed, "{told}");
    assert_says(&told, &["passed: 12 seeds of faulty"]);
    let (_, told) = this_test_again(test, "WAVETANK_SEEDS", "13");
    assert_says(&told, &["passed: 13 seeds of faulty"]);
    let (passed, told) = this_test_again(test, "WAVETANK_SEEDS", "many");
    assert!(!passed, "{told}");
    assert_says(&told, &["WAVETANK_SEEDS is \"many\"; expected an integer, such as WAVETANK_SEEDS=16"]);
}

#[test]
fn a_nightly_job_plays_the_saved_scenarios_and_new_seeds() {
    let (_, told) = this_test_again("a_scenario_beside_the_test_is_played_first", "WAVETANK_SEEDS", "0");
    assert_says(&told, &["violates Panic", "panic.ron"]);
    let variables = [("WAVETANK_FIRST_SEED", "20270101000000000"), ("WAVETANK_SHRINK", "0")];
    let (_, told) = this_test_with("run_panics_with_the_report", &variables);
    assert_says(&told, &["seed 20270101000000000 of faulty"]);
}

#[test]
fn nondeterminism_fails_with_an_explanation() {
    let text = failure(&harness(Wrong::CountsAmbiently));
    assert_says(&text, &["seed 3 is not deterministic", "HashMap", "the simulator supply election timeouts"]);
}

#[test]
fn inconclusive_runs_fail_unless_they_are_allowed() {
    let text = failure(&harness(Wrong::SpeaksDarkly));
    assert_says(
        &text,
        &[
            "seed 3 of faulty was inconclusive",
            "could not be described",
            "`allow_inconclusive(Inconclusive::UndescribedMessages)`",
        ],
    );
    let other = failure(&harness(Wrong::SpeaksDarkly).allow_inconclusive(Inconclusive::CheckerBudget));
    assert_says(&other, &["seed 3 of faulty was inconclusive"]);
    // Allowed for each, but not for all.
    let text = failure(&harness(Wrong::SpeaksDarkly).allow_inconclusive(Inconclusive::UndescribedMessages));
    assert_says(&text, &["all 12 runs were inconclusive"]);
}

#[test]
fn idle_checks_and_faults_fail_unless_they_are_allowed() {
    let text = failure(&harness(Wrong::HasNoAuditor));
    assert_says(&text, &["all 24 runs passed", "never exercised", "CommitDurability", "implement `log`"]);
    let model = FaultModel {
        transfers: Amount::exactly(1),
        voters: Amount::exactly(1),
        storm_events: few(),
        ..FaultModel::without_faults()
    };
    let one = |model: &FaultModel| harness(Wrong::Nothing).faults(model.clone()).seeds(0..2);
    let text = failure(&one(&model));
    assert_says(&text, &["never took effect: reorder, transfer", "`allow_idle("]);
    // Exactly what is named has to be allowed.
    let named = |text: &str, words: &str| -> Vec<String> {
        let list = text.split_once(words).and_then(|(_, rest)| rest.lines().next()).expect("some are idle");
        list.split(", ").map(str::to_owned).collect()
    };
    let idle = [named(&text, "never exercised: "), named(&text, "never took effect: ")].concat();
    idle.iter().fold(one(&model), |harness, name| harness.allow_idle(name)).run();
    let but_one = idle[1..].iter().fold(one(&model), |harness, name| harness.allow_idle(name));
    assert_says(&failure(&but_one), &[&format!("never exercised: {}\n", idle[0])]);
}

#[test]
fn a_link_that_never_fills_fails_no_test() {
    let model = FaultModel { storm_events: few(), ..FaultModel::without_faults() };
    let model = FaultModel { link_capacity: Amount::exactly(10_000), ..model };
    let harness = || harness(Wrong::Nothing).faults(model.clone()).seeds(0..2);
    let Err(Failure::Idle { checks, faults, .. }) = harness().try_run() else {
        panic!("some checks need faults")
    };
    assert!(!faults.contains(&"full_queue".to_owned()), "{faults:?}");
    let summary =
        checks.iter().chain(&faults).fold(harness(), |harness, name| harness.allow_idle(name)).run();
    assert!(summary.idle_faults().contains(&"full_queue"));
}

#[test]
fn a_misspelt_name_in_allow_idle_gets_a_warning() {
    let (passed, told) = this_test_with("a_test_allows_an_unknown_check_to_be_idle", &[]);
    assert!(passed, "{told}");
    assert_says(
        &told,
        &["warning: allow_idle(\"Recovry\") does not match any check or fault: did you mean `Recovery`?"],
    );
    assert!(!told.contains("allow_idle(\"transfer\")"), "{told}");
}

#[test]
fn a_test_allows_an_unknown_check_to_be_idle() {
    harness(Wrong::Nothing).allow_idle("Recovry").allow_idle("transfer").run();
}

fn few() -> Amount {
    Amount::Within(400..=500)
}

#[test]
fn an_invalid_test_configuration_is_refused() {
    assert_says(
        &failure(&harness(Wrong::Nothing).seeds(4..4)),
        &["the seed range 4..4 is empty", "seeds(0..200)"],
    );
    let model = FaultModel { heartbeat_ticks: Amount::Within(5..=30), ..FaultModel::default() };
    let text = failure(&harness(Wrong::Nothing).faults(model));
    assert_says(
        &text,
        &["invalid run configuration: `cluster.raft.heartbeat_ticks` is 30; expected less than"],
    );
}

#[test]
fn run_one_uses_and_reports_the_given_configuration() {
    let options = wavetank_sim::swarm::RunOptions::choose_from(
        &FaultModel { voters: Amount::exactly(3), storm_events: few(), ..FaultModel::without_faults() },
        &*wavetank_built_in::built_in()[0],
        &mut wavetank_sim::choices::Choices::quiet(),
    );
    let report = harness(Wrong::Nothing).run_one(&options, 5).expect("it passes");
    assert_eq!(report.verdict, Verdict::Pass);
    let text = panicking().run_one(&options, 5).expect_err("it must fail").to_string();
    assert_says(&text, &["violates Panic", "steps to reproduce", "scenario       ", "WAVETANK_SCENARIO="]);
    let mut impossible = options;
    impossible.cluster.raft.heartbeat_ticks = 0;
    let text = harness(Wrong::Nothing).run_one(&impossible, 5).expect_err("it cannot run").to_string();
    assert_says(&text, &["invalid run configuration: `cluster.raft.heartbeat_ticks` is 0"]);
}
