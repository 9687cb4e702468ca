//! Builds the scratch copy and runs random simulations against it.

use std::{
    fmt::Display,
    ops::Range,
    process::{Command, Stdio},
};

use serde::{Deserialize, de::DeserializeOwned};

use crate::scratch::Scratch;

/// The result of exploring the sources with one of their bugs.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub(crate) struct Explored {
    /// How many seeds were run, up to and including the last that failed.
    pub(crate) seeds: u64,
    /// The inconclusive ones among them, and why.
    pub(crate) inconclusive: Vec<String>,
    /// How many events their runs had in total.
    pub(crate) events: u64,
    /// How often the bug made a difference, in later seeds as well.
    pub(crate) made: u64,
    /// The first violation, if there is one.
    pub(crate) found: Option<Found>,
}

/// The first violation.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub(crate) struct Found {
    /// The check that found it.
    pub(crate) check: String,
    /// The seed of the run.
    pub(crate) seed: u64,
    /// The message of the check.
    pub(crate) message: String,
}

/// A Raft with a bug, whose failure is shrunk.
#[derive(Clone, Debug)]
pub(crate) enum Broken {
    /// `raft-core`, with the bug of this name.
    Core(String),
    /// The same as a task of tokio.
    OnTokio(String),
    /// The command lines of a program with the bug, and without it.
    Program { mutant: String, correct: String },
}

/// The result of shrinking the run of a seed.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Shrunk {
    /// The seed of the run.
    pub(crate) seed: u64,
    /// The check that it violates.
    pub(crate) check: String,
    /// How many actions the run had.
    pub(crate) actions: u64,
    /// The number of steps that are left. `None` if the run does not fail again when it is played from
    /// the list of its actions.
    pub(crate) steps: Option<u64>,
    /// How many runs the shrinking took.
    pub(crate) runs: u64,
    /// How long it took.
    pub(crate) seconds: f64,
    /// The scenario, if there is one. Otherwise the steps are actions.
    pub(crate) scenario: Option<String>,
    /// The violation, if the result also fails without the bug.
    pub(crate) accusation: Option<String>,
}

/// The result of shrinking a run of a program with two bugs.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct ShrunkPair {
    /// The seed of the run.
    pub(crate) seed: u64,
    /// The check that it violates.
    pub(crate) check: String,
    /// Which of the two bugs makes it fail: 0 or 1.
    pub(crate) cause: usize,
    /// The number of steps that are left.
    pub(crate) steps: Option<u64>,
    /// Whether the result fails with that bug alone.
    pub(crate) is_kept: bool,
}

/// Builds the explorer and the commands from the copy.
///
/// # Errors
/// When the copy does not compile.
pub(crate) fn build(scratch: &Scratch) -> Result<(), String> {
    let mut cargo = scratch.cargo_build();
    // Always the same programs and features, so that one build serves all measurements.
    cargo.args(["--quiet", "--profile", "mutants", "--features", "mutants/tiny,mutants/tokio"]);
    cargo.args(["--package", "mutants", "--bin", "explorer", "--bin", "tiny"]);
    cargo.args(["--package", "wavetank", "--bin", "wavetank"]);
    let output = cargo.output();
    let output = output.map_err(|error| format!("build failed: {error}"))?;
    if output.status.success() {
        return Ok(());
    }
    let errors = String::from_utf8_lossy(&output.stderr);
    let from = errors.find("error").unwrap_or(0);
    Err(format!("build failed: {}", errors[from..].trim()))
}

/// Explores the last build with one of its bugs: at most so many seeds from `first` on, until `finds` of
/// them have failed.
///
/// # Errors
/// When the explorer ends without a result.
pub(crate) fn explore(
    scratch: &Scratch,
    bug: &str,
    seeds: u64,
    first: u64,
    finds: u64,
) -> Result<Explored, String> {
    let numbers = [seeds, first, finds].map(|number| number.to_string());
    read(scratch.program("explorer").arg(bug).args(numbers))
}

/// Shrinks the first run that fails among these seeds, until `enough` steps are left. `None` if none fails.
///
/// # Errors
/// When the explorer ends without a result.
pub(crate) fn shrink(
    scratch: &Scratch,
    broken: &Broken,
    seeds: &Range<u64>,
    enough: u64,
) -> Result<Option<Shrunk>, String> {
    let mut explorer = scratch.program("explorer");
    match broken {
        Broken::Core(bug) => explorer.args(["shrink", bug]),
        Broken::OnTokio(bug) => explorer.args(["shrink-on-tokio", bug]),
        Broken::Program { mutant, correct } => explorer.args(["shrink-program", mutant, correct]),
    };
    let numbers = [seeds.start, seeds.end, enough].map(|number| number.to_string());
    read(explorer.current_dir(&scratch.programs).args(numbers))
}

/// Shrinks the first run that fails because of only one of two bugs. `programs` are the command lines
/// with both bugs, with the first and with the second. `None` if there is no such run among these seeds.
///
/// # Errors
/// When the explorer ends without a result.
pub(crate) fn shrink_pair(
    scratch: &Scratch,
    programs: &[String; 3],
    seeds: u64,
) -> Result<Option<ShrunkPair>, String> {
    let mut explorer = scratch.program("explorer");
    read(explorer.current_dir(&scratch.programs).arg("shrink-pair").args(programs).arg(seeds.to_string()))
}

fn does_not_run(reason: impl Display) -> String {
    format!("failed to run: {reason}")
}

/// Runs the explorer, and reads what it prints.
fn read<T: DeserializeOwned>(explorer: &mut Command) -> Result<T, String> {
    let output = explorer.stderr(Stdio::null()).output();
    let output = output.map_err(does_not_run)?;
    if !output.status.success() {
        return Err(does_not_run(output.status));
    }
    serde_json::from_slice(&output.stdout).map_err(does_not_run)
}

/// Searches a scope with one of the bugs. Returns whether a violation was found.
///
/// # Errors
/// When the search ends without a result.
pub(crate) fn search(scratch: &Scratch, bug: &str, scope: &str) -> Result<bool, String> {
    let mut wavetank = scratch.program("wavetank");
    wavetank.current_dir(&scratch.copy).env("MISTAKE", bug).stdout(Stdio::null()).stderr(Stdio::null());
    let status = wavetank.args(["model-check", "--json", &format!("scenarios/scopes/{scope}.ron")]).status();
    let status = status.map_err(does_not_run)?;
    match status.code() {
        Some(0) => Ok(false),
        Some(1) => Ok(true),
        _ => Err(does_not_run(status)),
    }
}
