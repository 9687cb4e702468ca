//! Crosses every job with every correct design that this project has. Each cell must pass.
//!
//! A subprocess gets a job through the command, and a Raft in Rust through `Harness`.

use std::{
    collections::BTreeSet,
    fmt, fs,
    panic::{AssertUnwindSafe, catch_unwind},
    path::Path,
    process::Command,
};

use planted::whole::{self, Design, Variant};
use wavetank::{Harness, internal};

use super::{
    needs, nothing_tested,
    sandbox::{Sandbox, told},
};

const PYTHON: &str = "examples/python-raft/raft.py";
const SIMPLE: &str = "examples/js-raft/raft.js";
const JOINT: &str = "quality/rafts/joint-raft.js";
const SWITCHES: &str = "quality/rafts/designs.js";

/// A correct Raft.
#[derive(Clone, Copy, PartialEq)]
enum Column {
    Reference,
    Rust(Design),
    Python,
    /// A source, with switches of `designs.js`.
    JavaScript(&'static str, &'static str),
}

impl fmt::Display for Column {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Reference => f.write_str("the reference Raft"),
            Self::Rust(design) => write!(f, "the design {design:?}"),
            Self::Python => f.write_str(PYTHON),
            Self::JavaScript(source, switches) => write!(f, "{source} [{switches}]"),
        }
    }
}

/// Some switches change only a Raft that has pre-votes.
const SUBPROCESSES: [Column; 14] = [
    Column::Python,
    Column::JavaScript(SIMPLE, ""),
    Column::JavaScript(SIMPLE, "learners-first"),
    Column::JavaScript(SIMPLE, "pre-votes"),
    Column::JavaScript(SIMPLE, "pre-votes own-names"),
    Column::JavaScript(SIMPLE, "pre-votes no-role"),
    Column::JavaScript(SIMPLE, "no-campaign"),
    Column::JavaScript(SIMPLE, "no-leader"),
    Column::JavaScript(SIMPLE, "single-ticks"),
    Column::JavaScript(SIMPLE, "pull"),
    Column::JavaScript(SIMPLE, "synchronous"),
    Column::JavaScript(JOINT, ""),
    Column::JavaScript(JOINT, "learners-first"),
    Column::JavaScript(JOINT, "synchronous"),
];

/// For the slow jobs, switches that change different parts of a Raft share a column.
const COMBINED_SUBPROCESSES: [Column; 4] = [
    Column::Python,
    Column::JavaScript(SIMPLE, "pre-votes own-names no-role no-campaign no-leader"),
    Column::JavaScript(SIMPLE, "pull single-ticks learners-first"),
    Column::JavaScript(JOINT, "synchronous learners-first"),
];

fn in_rust() -> Vec<Column> {
    [Column::Reference].into_iter().chain(Design::ALL.map(Column::Rust)).collect()
}

/// A job, in the forms that it has.
struct Row {
    subcommand: &'static str,
    /// The arguments of each call. `RAFT` and `TWIN` stand for two copies of the subprocess.
    calls: &'static [&'static str],
    method: Option<Method>,
    /// Whether it takes seconds with a subprocess.
    is_slow: bool,
}

/// The name of a method of `Harness`, and a test that panics unless it passes.
type Method = (&'static str, fn(Harness, &Path));

const fn quick(subcommand: &'static str, calls: &'static [&'static str], method: Option<Method>) -> Row {
    Row { subcommand, calls, method, is_slow: false }
}

const fn slow(subcommand: &'static str, calls: &'static [&'static str], method: Option<Method>) -> Row {
    Row { subcommand, calls, method, is_slow: true }
}

const SCENARIO: &str = "scenarios/write.ron";
const SCOPE: &str = "scope.ron";

const ROWS: &[Row] = &[
    slow("exam", &["exam RAFT --until=0"], Some(("exam", |harness, _| harness.exam()))),
    slow(
        "explore",
        &["explore RAFT --seeds=4 --shrink=0 --output=night"],
        Some(("run", |harness, _| drop(harness.seeds(0..30).run()))),
    ),
    // The row above has stored these results.
    slow("merge", &["merge night --shrink=0 --implementation RAFT"], None),
    slow("costs", &["costs RAFT"], Some(("costs", |harness, _| drop(harness.costs())))),
    slow(
        "diff",
        &["diff --implementation RAFT --with TWIN --no-exam --seeds=1"],
        Some(("diff", |harness, _| harness.clone().seeds(0..1).diff(&harness))),
    ),
    slow(
        "replay",
        &["replay 0 --implementation RAFT"],
        Some(("replay", |harness, _| drop(harness.replay(0)))),
    ),
    slow("shrink", &["shrink scenarios/write.ron --implementation RAFT"], None),
    slow("explain", &["explain scenarios/write.ron --implementation RAFT"], None),
    slow("export", &["export scenarios --implementation RAFT"], None),
    slow(
        "check",
        &["replay scenarios/write.ron --implementation RAFT --history=h.jsonl", "check h.jsonl"],
        None,
    ),
    quick(
        "run",
        &["run scenarios --implementation RAFT"],
        Some(("play", |harness, folder| drop(harness.play(folder.join(SCENARIO))))),
    ),
    quick(
        "run",
        &[],
        Some(("play_folder", |harness, folder| drop(harness.play_folder(folder.join("scenarios"))))),
    ),
    // It cannot copy the state of a subprocess.
    quick(
        "model-check",
        &[],
        Some(("exhaustive", |harness, folder| drop(harness.exhaustive(folder.join(SCOPE))))),
    ),
    // These test nothing.
    quick("new", &[], None),
    quick("go", &[], None),
    quick("completions", &[], None),
];

fn source(path: &str) -> String {
    format!("'{}/../{path}'", env!("CARGO_MANIFEST_DIR"))
}

/// The files of a column.
struct Setup {
    sandbox: Sandbox,
    column: Column,
}

impl Setup {
    fn of(name: &str, column: Column) -> Self {
        let sandbox = Sandbox::new(name);
        fs::create_dir(sandbox.0.join("scenarios")).unwrap();
        let script = r#"elect(n1), put(key: "x", value: "1"), run_for("500ms"), get(key: "x"), run_for("500ms"),
                        expect(converged)"#;
        sandbox.write(SCENARIO, &format!("Scenario(story: \"A write.\", script: [{script}])"));
        // Some designs send the request and the vote only at a tick.
        let scope = "cluster: (voters: 2, pre_vote: false), may: (campaign: 1, wake: 2)";
        sandbox.write(SCOPE, &format!("Scenario(story: \"An election.\", {scope})"));
        Self { sandbox, column }
    }

    /// Says why a cell does not pass.
    fn objection(&self, row: &Row) -> Option<String> {
        let harness = match self.column {
            Column::Python => return self.objection_to_calls(row, &format!("python3 {}", source(PYTHON))),
            Column::JavaScript(raft, switches) => {
                return self.objection_to_calls(
                    row,
                    &format!("node {} {} {switches}", source(SWITCHES), source(raft)),
                );
            }
            Column::Reference => Harness::implementation(wavetank_built_in::reference()),
            Column::Rust(design) => Harness::implementation(whole::program(Variant { design, bug: None })),
        };
        let (_, test) = row.method?;
        let harness = harness.directory(self.sandbox.0.join("found")).quiet();
        let panic = catch_unwind(AssertUnwindSafe(|| test(harness, &self.sandbox.0))).err()?;
        Some(panic.downcast_ref::<String>().cloned().unwrap_or_else(|| "it panics".to_owned()))
    }

    fn objection_to_calls(&self, row: &Row, raft: &str) -> Option<String> {
        // `diff` refuses to compare a command line with itself.
        let twin = format!("env TWIN=1 {raft}");
        row.calls.iter().find_map(|call| {
            let words = call.split(' ').map(|word| match word {
                "RAFT" => raft,
                "TWIN" => &twin,
                word => word,
            });
            let told = self.sandbox.wavetank(&Vec::from_iter(words));
            (told.code != Some(0))
                .then(|| format!("exit code {:?}: {}{}", told.code, told.stdout, told.stderr))
        })
    }
}

fn check_cells(test: &str, columns: &[Column], are_slow: bool) {
    let mut wrong = Vec::new();
    for (number, column) in columns.iter().enumerate() {
        let setup = Setup::of(&format!("{test}-{number}"), *column);
        for row in ROWS.iter().filter(|row| row.is_slow == are_slow) {
            let objection = setup.objection(row);
            wrong.extend(objection.map(|what| format!("{} with {column}: {what}", row.subcommand)));
        }
    }
    assert!(wrong.is_empty(), "{} cells are wrong:\n\n{}", wrong.len(), wrong.join("\n\n"));
}

#[test]
fn every_job_has_a_row() {
    let subcommands = BTreeSet::from_iter(ROWS.iter().map(|row| row.subcommand));
    for subcommand in internal::subcommands() {
        assert!(subcommands.contains(&*subcommand), "add a row for `{subcommand}`");
    }
    // The other table names its rows for `Harness` after their methods.
    let methods = BTreeSet::from_iter(ROWS.iter().filter_map(|row| Some(row.method?.0)));
    let others = nothing_tested::row_names().filter_map(|name| name.strip_prefix("Harness::"));
    assert_eq!(methods, BTreeSet::from_iter(others), "both tables need a row for each method");
}

#[test]
#[ignore = "needs node"]
fn every_switch_has_a_column() {
    needs::program("node");
    let mut list = Command::new("node");
    list.current_dir(env!("CARGO_MANIFEST_DIR")).args([SWITCHES, SIMPLE].map(|path| format!("../{path}")));
    let all: BTreeSet<String> = serde_json::from_str(&told(list.arg("--list")).stdout).unwrap();
    for columns in [&SUBPROCESSES[..], &COMBINED_SUBPROCESSES] {
        let used = columns.iter().flat_map(|column| match column {
            Column::JavaScript(_, switches) => switches.split_whitespace(),
            _ => "".split_whitespace(),
        });
        assert_eq!(BTreeSet::from_iter(used.map(str::to_owned)), all);
    }
}

#[test]
fn quick_jobs_pass_each_design_in_rust() {
    check_cells("quick-in-rust", &in_rust(), false);
}

#[test]
#[ignore = "needs minutes"]
fn slow_jobs_pass_each_design_in_rust() {
    let mut columns = in_rust();
    columns.retain(|column| *column != Column::Rust(Design::Late));
    check_cells("slow-in-rust", &columns, true);
}

/// This design is steered in a way of its own.
#[test]
#[ignore = "needs many runs"]
fn slow_jobs_pass_the_design_with_batches() {
    check_cells("slow-with-batches", &[Column::Rust(Design::Late)], true);
}

#[test]
#[ignore = "needs python3 and node"]
fn quick_jobs_pass_each_subprocess() {
    needs::program("python3");
    needs::program("node");
    check_cells("quick-subprocess", &SUBPROCESSES, false);
}

#[test]
#[ignore = "needs python3 and node, and takes minutes"]
fn slow_jobs_pass_each_subprocess() {
    needs::program("python3");
    needs::program("node");
    check_cells("slow-subprocess", &COMBINED_SUBPROCESSES, true);
}
