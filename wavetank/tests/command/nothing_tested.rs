//! Crosses every subcommand, and `Harness`, with every way of testing nothing. No cell may pass.
//!
//! One column has a healthy Raft. Its cells must pass, or the others could fail for any reason.

use std::{
    collections::BTreeSet,
    env, fmt, fs,
    os::unix::fs::symlink,
    panic::{AssertUnwindSafe, catch_unwind},
    process::Command,
};

use planted::black_box::{self, Bug};
use wavetank::{Failure, FaultModel, Harness, harness::Inconclusive, implementation::piped, internal};
use wavetank_sim::{invariants, trial::Feature};

use super::{
    examples::Edit,
    sandbox::{READS, Sandbox, told},
};

/// A way of testing nothing.
#[derive(Clone, Copy, Debug)]
enum Column {
    /// The program runs this statement at each input of a run, instead of answering.
    Broken(&'static str),
    Ignores(&'static Request),
    /// One part of the input is a link to nothing. The others are fine.
    UnreadablePart,
    EmptyInput,
}

impl fmt::Display for Column {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Broken(statement) => write!(f, "a program that does `{statement}`"),
            Self::Ignores(request) => write!(f, "a Raft that ignores each {}", request.name),
            Self::UnreadablePart => f.write_str("an unreadable part of the input"),
            Self::EmptyInput => f.write_str("an empty input"),
        }
    }
}

/// A kind of request, which a Raft accepts and then ignores.
#[derive(Debug)]
struct Request {
    name: &'static str,
    edit: Edit<'static>,
    /// Steps that make the request after n1's election, and a question that relies on it.
    steps: &'static str,
    question: &'static str,
}

const START: &str = "        if \"start\" in event:\n";

const REQUESTS: [Request; 6] = [
    Request {
        name: "compaction",
        edit: (
            START,
            "        if \"start\" in event:\n            self.answer.update(own_snapshots=True, supports=['take_snapshot'])\n",
        ),
        steps: r#"put(key: "x", value: "1"), settle, snapshot(n1)"#,
        question: "compacted-log-has-nothing-to-send",
    },
    Request {
        name: "membership change",
        edit: (
            START,
            "        if \"start\" in event:\n            self.answer.update(own_snapshots=True, members_change=True)\n",
        ),
        steps: "change(remove: [n3])",
        question: "demoted-leader-leads-on",
    },
    Request {
        name: "transfer",
        edit: ("self.answer[\"refuse\"] = \"not implemented\"", "pass"),
        steps: "transfer(to: n2)",
        question: "transfer-to-a-lagging-server",
    },
    Request {
        name: "read",
        edit: (START, "        if \"start\" in event:\n            self.answer['supports'] = ['read']\n"),
        steps: r#"get(key: "x")"#,
        question: "follower-answers-a-read",
    },
    Request {
        name: "proposal",
        edit: ("self.propose(event[\"propose\"])", "pass"),
        steps: r#"put(key: "x", value: "1")"#,
        question: "no-write",
    },
    Request {
        name: "campaign",
        edit: ("in event:\n            self.campaign()", "in event:\n            pass"),
        steps: "campaign(n2)",
        question: "refusal-counted-as-a-vote",
    },
];

const SHRINK: &str = "WAVETANK_SHRINK";

/// With this statement, the program handles its input normally.
const HEALTHY: &str = "pass";

const KILLED: &str = "import os; os.kill(os.getpid(), 9)";

fn columns() -> Vec<Column> {
    let broken =
        [KILLED, "print('garbage', flush=True); continue", "sys.exit(1)", HEALTHY].map(Column::Broken);
    let ignoring = REQUESTS.iter().map(Column::Ignores);
    broken.into_iter().chain(ignoring).chain([Column::UnreadablePart, Column::EmptyInput]).collect()
}

/// What a row does with a column.
enum Cell {
    /// All but the last command only prepare it. `RAFT` and `TWIN` stand for two copies of the program.
    Commands(Vec<String>),
    /// It panics unless it passes.
    Test(fn(Harness, &Sandbox)),
    DoesNotApply(&'static str),
}

fn command(line: &str) -> Cell {
    Cell::Commands(line.split("; ").map(str::to_owned).collect())
}

/// The name of a row begins with its subcommand.
type Row = (&'static str, fn(Column) -> Cell);

const NO_VERDICT: Cell = Cell::DoesNotApply("it tests nothing, and prints no verdict");
const NO_FILES: Cell = Cell::DoesNotApply("its only input is the implementation");
const NO_SUBPROCESS: Cell =
    Cell::DoesNotApply("it refuses every subprocess. seeds/evidence.rs has a Raft in Rust");
const NO_FAILURE: Cell = Cell::DoesNotApply("it needs a failing run");
const ONE_RUN: Cell = Cell::DoesNotApply("one seed makes no claim about a feature, and its checks have run");
const SAME_BEHAVIOUR: Cell = Cell::DoesNotApply("two builds that ignore the same request do behave alike");

const NO_WORKLOAD: Cell =
    Cell::DoesNotApply("the workloads need this request at most to elect their first leader");

const MAY_WAIT: Cell =
    Cell::DoesNotApply("a scenario may leave a client waiting, unless it expects an answer");

fn is_of_client(request: &Request) -> bool {
    ["read", "proposal"].contains(&request.name)
}

/// Whether clients are still served, so that a run tests the rest of Raft.
fn serves(request: &Request) -> bool {
    request.name != "proposal"
}

/// The cell of a subcommand that takes one run.
fn of_one_run(subcommand: &str, column: Column) -> Cell {
    match column {
        Column::Ignores(request) if serves(request) => ONE_RUN,
        Column::Broken(_) | Column::Ignores(_) => command(&format!("{subcommand} 0 --implementation RAFT")),
        Column::UnreadablePart => command(&format!("{subcommand} scenarios/part.ron")),
        Column::EmptyInput => command(&format!("{subcommand} empty.ron")),
    }
}

/// The cell of a subcommand that takes a folder of scenarios.
fn of_scenarios(subcommand: &str, column: Column) -> Cell {
    match column {
        Column::Broken(_) | Column::Ignores(_) => {
            command(&format!("{subcommand} scenarios --implementation RAFT"))
        }
        Column::UnreadablePart => command(&format!("{subcommand} scenarios")),
        Column::EmptyInput => command(&format!("{subcommand} empty")),
    }
}

const EXPLORE: &str = "explore RAFT --seeds=3 --shrink=0";

const ROWS: &[Row] = &[
    ("exam", |column| match column {
        Column::Broken(_) => command("exam RAFT --until=0"),
        Column::Ignores(request) => command(&format!("exam RAFT --only={}", request.question)),
        Column::UnreadablePart => command("exam --only=no-write --known=scenarios/part.ron"),
        Column::EmptyInput => command("exam --only="),
    }),
    ("explore", |column| match column {
        Column::Broken(_) | Column::Ignores(_) => command(&format!("{EXPLORE} --output=night")),
        Column::UnreadablePart => command("explore --seeds=1 --known=scenarios/part.ron"),
        Column::EmptyInput => command("explore --seeds=5..5"),
    }),
    ("merge", |column| match column {
        // The row above has stored these results.
        Column::Broken(_) | Column::Ignores(_) => command("merge night --shrink=0"),
        Column::UnreadablePart => command("explore --seeds=2 --shard=1/2 --output=night; merge night shard"),
        Column::EmptyInput => command("merge empty"),
    }),
    ("replay", |column| of_one_run("replay --shrink=0", column)),
    ("replay, checking determinism", |column| of_one_run("replay --shrink=0 --check-determinism", column)),
    ("shrink", |column| match column {
        Column::Broken(HEALTHY) => NO_FAILURE,
        _ => of_one_run("shrink --runs=1", column),
    }),
    ("explain", |column| match column {
        Column::Broken(HEALTHY) => NO_FAILURE,
        _ => of_one_run("explain --runs=1 --seeds=1", column),
    }),
    ("run", |column| match column {
        Column::Ignores(request) if is_of_client(request) => MAY_WAIT,
        _ => of_scenarios("run", column),
    }),
    ("export", |column| match column {
        Column::Ignores(_) => {
            Cell::DoesNotApply("it writes down what the implementation does, whatever that is")
        }
        Column::Broken(how) if how != KILLED => {
            Cell::DoesNotApply("it writes down the crash, for a bug report")
        }
        _ => of_scenarios("export", column),
    }),
    ("model-check", |column| match column {
        Column::Broken(_) | Column::Ignores(_) => NO_SUBPROCESS,
        _ => of_scenarios("model-check", column),
    }),
    ("diff, of two builds", |column| match column {
        Column::Ignores(request) if serves(request) => SAME_BEHAVIOUR,
        Column::Broken(_) | Column::Ignores(_) => {
            command("diff --implementation RAFT --with TWIN --no-exam --seeds=1")
        }
        Column::UnreadablePart => command("diff --with ./scenarios/part.ron"),
        Column::EmptyInput => command("diff --with raft-core --no-exam --seeds=5..5"),
    }),
    ("diff, of one run on two builds", |column| match column {
        Column::Ignores(_) => SAME_BEHAVIOUR,
        Column::Broken(_) => command("diff scenarios/request.ron --implementation RAFT --with TWIN"),
        Column::UnreadablePart | Column::EmptyInput => of_one_run("diff --with RAFT", column),
    }),
    ("diff, of two traces", |column| match column {
        Column::Ignores(_) => SAME_BEHAVIOUR,
        Column::Broken(_) => command("replay 0 --implementation RAFT --json --trace; diff printed printed"),
        Column::UnreadablePart => command("diff 0 scenarios/part.ron"),
        Column::EmptyInput => command("replay 0 --json; diff printed printed"),
    }),
    ("check", |column| match column {
        Column::Ignores(request) if !is_of_client(request) => {
            Cell::DoesNotApply("a history has only reads and writes")
        }
        Column::Ignores(_) | Column::Broken(_) => {
            command("replay history.ron --implementation RAFT --shrink=0 --history=h.jsonl; check h.jsonl")
        }
        Column::UnreadablePart => command("replay 0 --history=h.jsonl; check h.jsonl scenarios/part.ron"),
        Column::EmptyInput => command("check empty.ron"),
    }),
    ("check, of writes alone", |column| match column {
        Column::EmptyInput => command("replay scenarios/request.ron --history=h.jsonl; check h.jsonl"),
        _ => Cell::DoesNotApply("the row above has these cases"),
    }),
    ("costs", |column| match column {
        Column::Broken(_) => command("costs RAFT --only=one-write"),
        Column::Ignores(request) => match request.name {
            "compaction" => command("costs RAFT --only=slow-snapshot"),
            "membership change" => command("costs RAFT --only=new-member"),
            "read" => command("costs RAFT --only=one-read"),
            "proposal" => command("costs RAFT --only=one-write"),
            _ => command("costs RAFT --scenario=scenarios/request.ron"),
        },
        Column::UnreadablePart => {
            command("costs --scenario=scenarios/request.ron --scenario=scenarios/part.ron")
        }
        Column::EmptyInput => command("costs --scenario=empty.ron"),
    }),
    ("new", |_| NO_VERDICT),
    ("go", |_| NO_VERDICT),
    ("completions", |_| NO_VERDICT),
    ("Harness::run", |column| match column {
        Column::Broken(_) | Column::Ignores(_) => Cell::Test(|harness, _| {
            // Three seeds leave some checks and faults idle. Those of a feature would also excuse its requests.
            let names = invariants::checks().chain(FaultModel::reported_names());
            let others = names.filter(|name| Feature::needed_by(name).is_none());
            others.fold(harness, Harness::allow_idle).seeds(0..3).run();
        }),
        Column::UnreadablePart => Cell::Test(|harness, sandbox| {
            harness.seeds(0..3).known_failures(sandbox.0.join("scenarios/part.ron")).run();
        }),
        Column::EmptyInput => Cell::Test(|harness, _| drop(harness.seeds(0..0).run())),
    }),
    ("Harness::exam", |column| match column {
        Column::Broken(_) | Column::Ignores(_) => Cell::Test(|harness, _| harness.exam()),
        Column::UnreadablePart => Cell::Test(|harness, sandbox| {
            harness.known_failures(sandbox.0.join("scenarios/part.ron")).exam();
        }),
        Column::EmptyInput => NO_FILES,
    }),
    ("Harness::replay", |column| match column {
        Column::Ignores(request) if serves(request) => ONE_RUN,
        Column::Broken(_) | Column::Ignores(_) => Cell::Test(|harness, _| drop(harness.replay(0))),
        Column::UnreadablePart | Column::EmptyInput => NO_FILES,
    }),
    ("Harness::play", |column| match column {
        Column::Broken(_) | Column::Ignores(_) => {
            Cell::Test(|harness, sandbox| drop(harness.play(sandbox.0.join("scenarios/request.ron"))))
        }
        Column::UnreadablePart => {
            Cell::Test(|harness, sandbox| drop(harness.play(sandbox.0.join("scenarios/part.ron"))))
        }
        Column::EmptyInput => Cell::Test(|harness, sandbox| drop(harness.play(sandbox.0.join("empty.ron")))),
    }),
    ("Harness::play_folder", |column| match column {
        Column::Ignores(request) if is_of_client(request) => MAY_WAIT,
        Column::EmptyInput => {
            Cell::Test(|harness, sandbox| drop(harness.play_folder(sandbox.0.join("empty"))))
        }
        _ => Cell::Test(|harness, sandbox| drop(harness.play_folder(sandbox.0.join("scenarios")))),
    }),
    ("Harness::exhaustive", |column| match column {
        Column::Broken(_) | Column::Ignores(_) => NO_SUBPROCESS,
        Column::UnreadablePart => {
            Cell::Test(|harness, sandbox| drop(harness.exhaustive(sandbox.0.join("scenarios/part.ron"))))
        }
        Column::EmptyInput => {
            Cell::Test(|harness, sandbox| drop(harness.exhaustive(sandbox.0.join("empty.ron"))))
        }
    }),
    ("Harness::costs", |column| match column {
        Column::Ignores(Request { name: "transfer" | "campaign", .. }) => NO_WORKLOAD,
        Column::Broken(_) | Column::Ignores(_) => Cell::Test(|harness, _| drop(harness.costs())),
        Column::UnreadablePart => {
            Cell::Test(|harness, sandbox| drop(harness.costs_of(sandbox.0.join("scenarios/part.ron"))))
        }
        Column::EmptyInput => {
            Cell::Test(|harness, sandbox| drop(harness.costs_of(sandbox.0.join("empty.ron"))))
        }
    }),
    ("Harness::diff", |column| match column {
        Column::Ignores(request) if serves(request) => SAME_BEHAVIOUR,
        Column::Broken(_) | Column::Ignores(_) => {
            Cell::Test(|harness, _| harness.clone().seeds(0..1).diff(&harness))
        }
        Column::UnreadablePart => NO_FILES,
        Column::EmptyInput => Cell::Test(|harness, _| harness.clone().seeds(0..0).diff(&harness)),
    }),
];

/// The files of a column.
struct Setup {
    sandbox: Sandbox,
    column: Column,
}

impl Setup {
    fn of(name: &str, column: Column) -> Self {
        let sandbox = Sandbox::with_python(name);
        // The trial at the start has no other inputs than these two.
        let instead =
            |statement| format!("{READS}    if 'start' not in event and 'stop' not in event: {statement}\n");
        let (edit, steps) = match column {
            Column::Broken(statement) => (Some((READS, instead(statement))), REQUESTS[4].steps),
            Column::Ignores(Request { edit: (old, new), steps, .. }) => {
                (Some((*old, (*new).to_owned())), *steps)
            }
            Column::UnreadablePart | Column::EmptyInput => (None, REQUESTS[4].steps),
        };
        for name in ["raft.py", "twin.py"] {
            sandbox.raft(name, &Vec::from_iter(edit.iter().map(|(old, new)| (*old, new.as_str()))));
        }
        for folder in ["scenarios", "empty", "shard"] {
            fs::create_dir(sandbox.0.join(folder)).unwrap();
        }
        sandbox.write("empty.ron", "");
        // The expectation holds whether or not the request has had an effect.
        let script = format!("elect(n1), settle, {steps}, settle, expect(not(no_leader))");
        sandbox
            .write("scenarios/request.ron", &format!("Scenario(story: \"A request.\", script: [{script}])"));
        let write_and_read = r#"elect(n1), settle, put(key: "x", value: "1"), settle, get(key: "x"), settle"#;
        sandbox.write(
            "history.ron",
            &format!("Scenario(story: \"A read.\", script: [{write_and_read}, expect(not(no_leader))])"),
        );
        let scope = "Scenario(story: \"An election.\", cluster: (voters: 1), may: (campaign: 1))";
        sandbox.write("scenarios/scope.ron", scope);
        if let Column::UnreadablePart = column {
            for link in ["scenarios/part.ron", "shard/explored.jsonl"] {
                symlink("nothing", sandbox.0.join(link)).unwrap();
            }
        }
        Self { sandbox, column }
    }

    fn program(&self, name: &str) -> String {
        format!("python3 '{}'", self.sandbox.0.join(name).display())
    }

    /// Says what is wrong with a cell.
    fn objection(&self, cell: Cell) -> Option<String> {
        match cell {
            Cell::DoesNotApply(reason) => reason.is_empty().then(|| "it needs a reason".to_owned()),
            Cell::Commands(lines) => self.objection_to_commands(&lines),
            Cell::Test(test) => {
                let harness = match self.column {
                    Column::Broken(_) | Column::Ignores(_) => {
                        Harness::implementation(piped(&self.program("raft.py")))
                    }
                    Column::UnreadablePart | Column::EmptyInput => {
                        Harness::implementation(wavetank_built_in::reference())
                    }
                };
                let harness = harness.directory(self.sandbox.0.join("found")).quiet();
                let ended = catch_unwind(AssertUnwindSafe(|| test(harness, &self.sandbox)));
                let must_pass = matches!(self.column, Column::Broken(HEALTHY));
                (ended.is_ok() != must_pass)
                    .then(|| if must_pass { "it fails" } else { "it passes" }.to_owned())
            }
        }
    }

    fn objection_to_commands(&self, lines: &[String]) -> Option<String> {
        let [raft, twin] = ["raft.py", "twin.py"].map(|name| self.program(name));
        let run = |line: &String| {
            let words = line.split(' ').map(|word| match word {
                "RAFT" => &*raft,
                "TWIN" => &*twin,
                word => word,
            });
            let told = self.sandbox.wavetank(&Vec::from_iter(words));
            self.sandbox.write("printed", &told.stdout);
            told
        };
        let told = Vec::from_iter(lines.iter().map(run)).pop().unwrap();
        // A misspelt option would make any cell look right.
        let is_usage_error = told.stderr.contains("unexpected argument") || told.stderr.contains("Usage:");
        let is_right = match self.column {
            Column::Broken(HEALTHY) => told.code == Some(0),
            Column::Broken(KILLED) => matches!(told.code, Some(2 | 3)),
            _ => matches!(told.code, Some(1..=3)),
        };
        (is_usage_error || !is_right)
            .then(|| format!("exit code {:?}: {}{}", told.code, told.stdout, told.stderr))
    }
}

pub(crate) fn row_names() -> impl Iterator<Item = &'static str> {
    ROWS.iter().map(|(name, _)| *name)
}

#[test]
fn every_subcommand_has_a_row() {
    let rows = BTreeSet::from_iter(row_names().filter_map(|name| name.split(',').next()));
    for subcommand in internal::subcommands() {
        assert!(rows.contains(&*subcommand), "add a row for `{subcommand}`");
    }
}

/// Whether a cell takes seconds, because a search has to run with a Raft that works.
fn is_slow(row: &str, column: Column) -> bool {
    let searches = [
        "explore",
        "merge",
        "Harness::run",
        "Harness::exam",
        "Harness::costs",
        "Harness::diff",
        "diff, of two builds",
    ];
    matches!(column, Column::Ignores(_) | Column::Broken(HEALTHY)) && searches.contains(&row)
}

/// Checks the slow cells, or the others. `test` is the name of the caller.
fn check_cells(test: &str, are_slow: bool) {
    // Only this variable keeps a harness from shrinking its failures, which would take minutes.
    if env::var_os(SHRINK).is_none() {
        let mut this_test = Command::new(env::current_exe().unwrap());
        this_test.args(["--ignored", "--exact", &format!("nothing_tested::{test}")]);
        let told = told(this_test.env(SHRINK, "0"));
        assert!(told.code == Some(0) && told.stdout.contains("running 1 test"), "{}", told.stdout);
        return;
    }
    let mut wrong = Vec::new();
    for (number, column) in columns().into_iter().enumerate() {
        let setup = Setup::of(&format!("{test}-{number}"), column);
        for (row, cell) in ROWS.iter().filter(|(row, _)| is_slow(row, column) == are_slow) {
            wrong.extend(setup.objection(cell(column)).map(|what| format!("{row} with {column}: {what}")));
        }
    }
    assert!(wrong.is_empty(), "{} cells are wrong:\n\n{}", wrong.len(), wrong.join("\n\n"));
}

#[test]
#[ignore = "needs python3"]
fn nothing_passes_without_testing_something() {
    check_cells("nothing_passes_without_testing_something", false);
}

#[test]
#[ignore = "needs python3, and takes a minute"]
fn no_search_passes_with_ignored_requests() {
    check_cells("no_search_passes_with_ignored_requests", true);
}

/// A program that stays a follower in term 0, and refuses every command.
const IDLE: &str = r#"
import json, sys
for line in sys.stdin:
    event = json.loads(line)
    if "stop" not in event:
        refusal = {"refuse": "not the leader"} if "propose" in event else {}
        print(json.dumps({"role": "follower", "term": 0, "commit": 0, "ticks": 10, **refusal}), flush=True)
"#;

#[test]
#[ignore = "needs python3"]
fn no_scenario_passes_if_its_raft_does_nothing() {
    let sandbox = Sandbox::with_python("idle-scenarios");
    sandbox.write("idle.py", IDLE);
    let idle = format!("python3 '{}'", sandbox.0.join("idle.py").display());
    let refused = r#"put(to: n1, key: "x", value: "1"), settle, expect(refused(c1))"#;
    // The fields of each scenario, and whether it tests something in a Raft that works.
    for (fields, tests_something) in [
        ("script: [campaign(n1), settle, expect(not(leader(n2)))]".to_owned(), true),
        (format!("script: [{refused}]"), true),
        ("breaks: Recovery, script: [crash(n1), restart(n1)]".to_owned(), true),
        ("script: [settle, expect(no_leader)]".to_owned(), false),
    ] {
        sandbox.write("idle.ron", &format!(r#"Scenario(story: "Little happens.", {fields})"#));
        for (name, passes) in [(&*idle, false), ("raft-core", tests_something)] {
            for subcommand in ["run", "replay"] {
                let told = sandbox.wavetank(&[subcommand, "idle.ron", "--implementation", name]);
                let text = told.exited(if passes { 0 } else { 3 }).unwrapped();
                assert_eq!(text.contains("did nothing in this scenario"), !passes, "{fields}: {text}");
            }
            let program = if name == idle { piped(name) } else { wavetank_built_in::reference() };
            let harness = Harness::implementation(program).quiet();
            assert_eq!(harness.try_play(sandbox.0.join("idle.ron")).is_ok(), passes, "{name}: {fields}");
            harness.allow_inconclusive(Inconclusive::IdleRaft).play(sandbox.0.join("idle.ron"));
        }
    }
}

#[test]
#[ignore = "needs python3"]
fn no_scenario_passes_if_its_preemption_holds_nothing() {
    let sandbox = Sandbox::with_python("missed-preemption");
    let has_threads = format!("{START}            self.answer['supports'] = ['preempt']\n");
    sandbox.raft("raft.py", &[(START, &has_threads)]);
    let raft = format!("python3 '{}'", sandbox.0.join("raft.py").display());
    let steps = r#"elect(n1), preempt(n1, "Start#2"), put(key: "x", value: "1"), settle"#;
    sandbox.write("race.ron", &format!(r#"Scenario(story: "A race.", breaks: Panic, script: [{steps}])"#));
    for subcommand in ["run", "replay"] {
        let told = sandbox.wavetank(&[subcommand, "race.ron", "--implementation", &raft]).exited(3);
        assert!(told.unwrapped().contains(r#"no thread of n1 reached "Start#2""#), "{}", told.stdout);
    }
    let played = Harness::implementation(piped(&raft)).quiet().try_play(sandbox.0.join("race.ron"));
    assert!(played.is_err_and(|failure| failure.to_string().contains("held nothing")));
}

#[test]
#[ignore = "needs python3"]
fn a_preemption_in_a_class_of_places_counts_if_it_holds_a_thread() {
    let sandbox = Sandbox::with_python("preempted-class");
    let holds_thread = format!(
        "        if 'preempt' in event:
            self.answer['preempted'] = [{{'place': 'Start+7', 'before': 'the lock at raft.py:7'}}]
{START}            self.answer['supports'] = ['preempt']\n"
    );
    sandbox.raft("raft.py", &[(START, &holds_thread)]);
    let raft = format!("python3 '{}'", sandbox.0.join("raft.py").display());
    let steps = r#"elect(n1), preempt(n1, "?rare 17"), resume(n1), settle, expect(leader(n1))"#;
    for breaks in ["", "breaks: Panic,"] {
        sandbox.write("race.ron", &format!(r#"Scenario(story: "A race.", {breaks} script: [{steps}])"#));
        let told = sandbox.wavetank(&["run", "race.ron", "--implementation", &raft]).exited(0);
        assert!(!told.unwrapped().contains("skipping"), "{}", told.stdout);
    }
}

/// Returns the reasons why a search of these seeds is inconclusive in a test.
#[track_caller]
fn doubts_of(harness: Harness, seeds: u64) -> Vec<(Inconclusive, String)> {
    // So few seeds leave some checks and faults idle.
    let names = invariants::checks().chain(FaultModel::reported_names());
    let ended = names.fold(harness, Harness::allow_idle).seeds(0..seeds).quiet().try_run().map(drop);
    let Err(Failure::NothingTested { doubts, .. }) = ended else { panic!("{ended:?}") };
    doubts.into_iter().map(|doubt| (doubt.reason, doubt.message)).collect()
}

#[test]
fn no_search_passes_if_a_service_only_serves_after_its_faults() {
    let late = Harness::implementation(black_box::with(&[Bug::StartsSlowly(200)])).recovery_factor(6);
    let doubts = doubts_of(late, 2);
    let is_about_faults = |(_, why): &(_, String)| why.contains("no fault came after an acknowledged write");
    assert!(doubts.iter().any(is_about_faults), "{doubts:?}");
}

#[test]
#[ignore = "needs python3"]
fn no_search_passes_with_a_constant_state_in_a_program() {
    const WORDS: &str = "the `state` in `applied` never changed";
    let sandbox = Sandbox::with_python("constant-state");
    let program = |state: &str| {
        let applies = format!(
            r#"        if "apply" in event:
            self.answer["applied"] = {{"index": event["apply"], "state": {state}}}
{START}            self.answer.update(supports=["apply"], applied={{"index": 0, "state": 0}})
"#
        );
        sandbox.raft("raft.py", &[(START, &applies)]);
        format!("python3 '{}'", sandbox.0.join("raft.py").display())
    };
    let constant = program("{}");
    let explore = ["explore", &constant, "--seeds=2", "--output=night"];
    // The second of these resumes the first, and runs nothing new.
    for search in [&explore[..], &explore, &["merge", "night"]] {
        let told = sandbox.wavetank(search).exited(3);
        assert!(told.unwrapped().contains(WORDS), "{told:?}");
    }
    let doubts = doubts_of(Harness::implementation(piped(&constant)), 2);
    assert!(matches!(&doubts[..], [(Inconclusive::ConstantState, why)] if why.contains(WORDS)), "{doubts:?}");

    let changing = program(r#"self.log[event["apply"]]"#);
    sandbox.wavetank(&["explore", &changing, "--seeds=2"]).exited(0);
}

#[test]
fn no_search_passes_with_a_constant_digest_of_a_state_machine() {
    let doubts = doubts_of(Harness::implementation(planted::state_machines::with_constant_digest()), 2);
    assert!(matches!(&doubts[..], [(Inconclusive::ConstantState, _)]), "{doubts:?}");
}

#[test]
fn no_scenario_with_a_write_passes_with_a_constant_digest() {
    let harness = Harness::implementation(planted::state_machines::with_constant_digest());
    harness.play("elect(n1), settle");
    let failure = harness.try_play(r#"elect(n1), put(key: "x", value: "1"), settle"#).unwrap_err();
    assert!(failure.to_string().contains("Inconclusive::ConstantState"), "{failure}");
}
