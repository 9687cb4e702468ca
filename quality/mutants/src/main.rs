//! Mutation testing for the checks. Injects known Raft bugs, and shows which check detects each
//! one.
//!
//! A check that never fires may be broken. Each file in `bugs/` describes a bug from a real
//! implementation, and names the check that must detect it. This command applies all of the bugs to
//! a scratch copy of the workspace, each behind a switch, and builds that copy. It then enables one
//! bug at a time and searches for it as `wavetank explore` does, starting at seed 0 and without any
//! hints. The same seeds must pass when no bug is enabled.
//!
//! [`others`] contains mutants of other Raft implementations, which `wavetank exam` must detect.
//!
//! Exit codes: 0 if all results match the bug files, 1 if any do not, and 2 for a usage error.

#![expect(clippy::disallowed_types, reason = "the table shows how long each bug took")]

mod scratch;
mod patch;
mod bug;
mod subject;
mod exploration;
mod others;
mod measure;
mod report;
mod shrinking;
mod pairs;
mod exam;

use std::{process::ExitCode, time::Instant};

use clap::Parser;

use bug::{Bug, Expected};
use exploration::Broken;
use others::Mutant;
use report::{Examined, Report, Row};
use scratch::{Scratch, sources, workspace};
use shrinking::Goal;

/// Test the checks against known bugs from Raft implementations
///
/// Applies all bugs in quality/mutants/bugs to a scratch copy of the workspace, and builds it once.
/// Each bug is then enabled in turn, and seeds are run from 0 upwards until a check fails. Each row
/// of the table shows that check, the number of seeds, events and seconds needed, and how often the
/// bug was triggered. A row is marked FAILED if no check detects the bug, or if the first check to
/// detect it is not listed in the bug's file. The row for the unmodified core is marked FAILED if
/// any check fails.
#[derive(Debug, Parser)]
#[command(
    name = "mutants",
    after_help = "\
Examples:
  cargo run --release -p mutants                                   test the unmodified core, then every bug
  cargo run --release -p mutants -- --only quorum-off-by-one       test one bug; repeat the option for more
  cargo run --release -p mutants -- --only correct --seeds 10000   test only the unmodified core
  cargo run --release -p mutants -- --shrink                       measure shrunk size and shrinking time
  cargo run --release -p mutants -- --shrink --tokio --seeds 40    shrink with the core on tokio
  cargo run --release -p mutants -- --shrink --others --seeds 40   shrink the JavaScript and Python mutants
  cargo run --release -p mutants -- --pairs --seeds 30             check that shrinking keeps one of two bugs
  cargo run --release -p mutants -- --exam                         check that each question detects its bug
  cargo run --release -p mutants -- --others                       run the exam on mutants of other Rafts
  cargo run --release -p mutants -- --automatic                    run the exam on generated Python mutants
  cargo run --release -p mutants -- --near-misses                  audit the questions with near misses
  cargo run --release -p mutants -- --lay-out                      only write the copy, for a compile check

To add a bug, create quality/mutants/bugs/NAME.patch with the following contents:
  - two or three sentences that describe the bug
  - a `Found by: CHECK` line and a `Source: PAPER AND SECTION` line
  - optionally, a `Scope: NAME` line for `--scopes`
  - a unified diff in `diff -u` format, with paths relative to the workspace root
The patched code calls `mistakes::made(\"NAME\")` to check whether the bug is enabled. These calls
are counted, so evaluate this condition last, and only where the bug changes the behaviour. Braces
must be balanced within each change, because all bugs are applied to the same copy.

To see the report that a user would get for a bug, build `wavetank` once with
`--only correct --seeds 1`, and then run:
MISTAKE=NAME target/mutants/build/mutants/wavetank explore

Exit codes: 0 if all results match the bug files, 1 if any result is FAILED, 2 for a usage error"
)]
struct Arguments {
    /// Test only this bug, or `correct` for the unmodified core. Can be repeated
    #[arg(long, value_name = "NAME")]
    only: Vec<String>,
    /// Test only one shard of the bugs. For example, 2/3 selects every third bug, starting with the
    /// second
    #[arg(long, value_name = "K/N", default_value = "1/1", value_parser = Shard::parse)]
    shard: Shard,
    /// Maximum number of seeds to run
    #[arg(long, value_name = "N", default_value_t = 4_000, value_parser = clap::value_parser!(u64).range(1..))]
    seeds: u64,
    /// Seed to start from
    #[arg(long, value_name = "N", default_value_t = 0)]
    first_seed: u64,
    /// Number of failing seeds to find. The table shows the total runs and events needed to find
    /// them
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..))]
    finds: u64,
    /// Write the scratch copy with all bugs applied and print its path, without building or running
    /// it
    #[arg(long)]
    lay_out: bool,
    /// Model-check the scope named in each bug's file instead of running seeds
    #[arg(long, conflicts_with = "lay_out")]
    scopes: bool,
    /// Shrink the first failing run of each bug and print the number of remaining steps, instead of
    /// the usual table
    #[arg(long, conflicts_with_all = ["lay_out", "scopes"])]
    shrink: bool,
    /// Stop shrinking once a failure is down to 15 steps
    #[arg(long, requires = "shrink")]
    quick: bool,
    /// Shrink failures with raft-core running as a tokio task. Snapshots, reads and operator
    /// requests are not supported in this mode, so many bugs have no effect
    #[arg(long, requires = "shrink", conflicts_with = "others")]
    tokio: bool,
    /// Check that each `wavetank exam` question detects its bug, instead of running seeds. If a bug
    /// selected with --only has no question, draft one from its shrunk run
    #[arg(long, conflicts_with_all = ["lay_out", "scopes", "shrink"])]
    exam: bool,
    /// Check that `wavetank exam` detects the mutants in quality/mutants/others, instead of testing
    /// the raft-core bugs. With --shrink, shrink the failures of the mutants that run as
    /// subprocesses
    #[arg(long, conflicts_with_all = ["lay_out", "scopes", "exam"])]
    others: bool,
    /// Check that `wavetank exam` detects generated mutations of each comparison, condition and
    /// statement in the Python Raft
    #[arg(long, conflicts_with_all = ["lay_out", "scopes", "shrink", "exam", "others"])]
    automatic: bool,
    /// Check that the questions of `wavetank exam`, without random runs, detect generated near misses
    /// in the JavaScript Rafts' conditions on terms and indexes
    #[arg(long, conflicts_with_all = ["lay_out", "scopes", "shrink", "exam", "others", "automatic", "pairs"])]
    near_misses: bool,
    /// Give a JavaScript Raft each pair of bugs in quality/mutants/pairs.txt, and check that a shrunk
    /// scenario fails because of the same bug as its seed
    #[arg(long, conflicts_with_all = ["lay_out", "scopes", "shrink", "exam", "others", "automatic", "only"])]
    pairs: bool,
}

/// One of several equal shares of the bugs.
#[derive(Clone, Copy, Debug)]
struct Shard {
    /// Which one, from 1.
    number: usize,
    count: usize,
}

impl Shard {
    fn parse(text: &str) -> Result<Self, String> {
        let shard = text.split_once('/').and_then(|(number, count)| {
            Some(Self { number: number.parse().ok()?, count: count.parse().ok()? })
        });
        let shard = shard.filter(|shard| (1..=shard.count).contains(&shard.number));
        shard.ok_or_else(|| "expected a shard number and count, such as 2/3".to_owned())
    }

    fn of<T>(self, all: impl IntoIterator<Item = T>) -> Vec<T> {
        all.into_iter().skip(self.number - 1).step_by(self.count).collect()
    }
}

/// The name for the sources without a bug.
const CORRECT: &str = "correct";

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    match examine(&arguments) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::from(1),
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::from(2)
        }
    }
}

/// Explores the selected bugs. Returns whether all results are as expected.
fn examine(arguments: &Arguments) -> Result<bool, String> {
    let bugs = bug::read_all(&workspace().join("quality/mutants/bugs"))?;
    let sources = sources(&workspace())?;
    let chosen = others::chosen(&sources)?;
    let switched = bugs.iter().chain(chosen.iter().filter_map(Mutant::switched)).cloned().collect::<Vec<_>>();
    let mutants = match arguments {
        Arguments { automatic: true, .. } => others::AUTOMATIC.mutants()?,
        Arguments { near_misses: true, .. } => others::NEAR_MISSES.mutants()?,
        _ => chosen.clone(),
    };
    let measures = arguments.others || arguments.automatic || arguments.near_misses;
    let is_selected = |name: &String| arguments.only.is_empty() || arguments.only.contains(name);
    let mutants = mutants.iter().filter(|mutant| is_selected(&mutant.name)).collect::<Vec<_>>();
    let is_mutant =
        |name: &&String| (measures || arguments.exam) && mutants.iter().any(|mutant| mutant.name == **name);
    refuse_unknown(&bugs, arguments.only.iter().filter(|name| !is_mutant(name)))?;
    let selected = arguments.shard.of(bugs.iter().filter(|bug| is_selected(&bug.name)));
    let mutants = arguments.shard.of(mutants);
    let scratch = Scratch::lay_out(&bug::put_in(&sources, &switched)?)?;
    if arguments.lay_out {
        println!("{}", scratch.copy.display());
        return Ok(true);
    }
    exploration::build(&scratch)?;
    if arguments.pairs {
        return pairs::shrink(&arguments.shard.of(pairs::listed(&chosen)?), &scratch, arguments.seeds);
    }
    if arguments.shrink {
        let broken =
            if arguments.others { programs(&mutants, &scratch)? } else { cores(&selected, arguments) };
        let goal = match arguments {
            Arguments { others: true, .. } => Goal::PROGRAMS,
            Arguments { tokio: true, .. } => Goal::TOKIO,
            _ => Goal::CORE,
        };
        let seeds = arguments.first_seed..arguments.first_seed.saturating_add(arguments.seeds);
        return shrinking::shrink(&broken, &scratch, &seeds, arguments.quick, goal);
    }
    if measures {
        return measure::measure(&mutants, &scratch);
    }
    if arguments.scopes {
        return search(&selected, &scratch);
    }
    if arguments.exam {
        let as_expected = exam::examine(&selected, &mutants, &scratch)?;
        if !arguments.only.is_empty() {
            exam::write_drafts(&selected, &scratch, arguments.seeds)?;
        }
        return Ok(as_expected);
    }
    let mut report = Report::new(&bugs);
    if arguments.only.is_empty() || arguments.only.iter().any(|name| name == CORRECT) {
        report.add(row(None, &scratch, arguments));
    }
    for bug in selected {
        report.add(row(Some(bug), &scratch, arguments));
    }
    Ok(report.finish())
}

/// The core with each of these bugs that random runs find, and the name of the bug.
fn cores<'b>(bugs: &[&'b Bug], arguments: &Arguments) -> Vec<(&'b str, Broken)> {
    let core = if arguments.tokio { Broken::OnTokio } else { Broken::Core };
    let found = bugs.iter().filter(|bug| bug.is_found());
    found.map(|bug| (&*bug.name, core(bug.name.clone()))).collect()
}

/// Those of these mutants that are programs from the examples, each with its name.
fn programs<'m>(mutants: &[&'m Mutant], scratch: &Scratch) -> Result<Vec<(&'m str, Broken)>, String> {
    let mut programs = Vec::new();
    // A joint configuration alone takes many steps, so the limit for a short scenario does not fit there.
    for mutant in mutants.iter().filter(|mutant| mutant.file != others::JOINT) {
        if let Some(program) = mutant.with_correct(scratch)? {
            programs.push((&*mutant.name, program));
        }
    }
    Ok(programs)
}

/// Searches the scopes that the files of these bugs name, also without the bug. Returns whether each
/// search finds its bug, and nothing else.
fn search(bugs: &[&Bug], scratch: &Scratch) -> Result<bool, String> {
    let mut as_expected = true;
    for (bug, scope) in bugs.iter().filter_map(|bug| Some((bug, bug.scope.as_ref()?))) {
        let searching = Instant::now();
        let is_found = exploration::search(scratch, &bug.name, scope)?;
        let seconds = searching.elapsed().as_secs_f64();
        let is_clean = !exploration::search(scratch, CORRECT, scope)?;
        let verdict = if is_found && is_clean { "found" } else { "FAILED" };
        println!("{verdict}: {} in {scope}, {seconds:.1} s", bug.name);
        as_expected &= is_found && is_clean;
    }
    Ok(as_expected)
}

/// Refuses a name that is none of these bugs.
fn refuse_unknown<'n>(bugs: &[Bug], mut names: impl Iterator<Item = &'n String>) -> Result<(), String> {
    let Some(name) = names.find(|name| *name != CORRECT && bugs.iter().all(|bug| bug.name != **name)) else {
        return Ok(());
    };
    let known = bugs.iter().map(|bug| &*bug.name).collect::<Vec<_>>().join(", ");
    Err(format!("unknown bug {name:?}; available bugs: {CORRECT}, {known}"))
}

/// Explores a bug, or the correct sources, for one row of the table.
fn row(bug: Option<&Bug>, scratch: &Scratch, arguments: &Arguments) -> Row {
    let exploring = Instant::now();
    let name = bug.map_or(CORRECT, |bug| &bug.name);
    let outcome = match bug.map(|bug| &bug.expected) {
        Some(Expected::Impossible(_)) => Examined::Impossible,
        _ => {
            match exploration::explore(scratch, name, arguments.seeds, arguments.first_seed, arguments.finds)
            {
                Ok(explored) => Examined::Explored(explored),
                Err(error) => Examined::Broken(error),
            }
        }
    };
    Row { bug: bug.cloned(), outcome, exploration: exploring.elapsed() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bugs() -> Vec<Bug> {
        bug::read_all(&workspace().join("quality/mutants/bugs")).expect("they can be read")
    }

    /// When the sources change, the bugs may have to change with them.
    #[test]
    fn all_bugs_fit_into_the_sources_together() {
        let bugs = bugs();
        assert!(40 <= bugs.len(), "{} bugs", bugs.len());
        let sources = sources(&workspace()).expect("the workspace can be read");
        bug::put_in(&sources, &bugs).unwrap_or_else(|error| panic!("{error}"));
    }

    #[test]
    fn every_question_has_a_bug_that_it_must_find() {
        let sources = sources(&workspace()).expect("the workspace can be read");
        let mutants = others::chosen(&sources).unwrap_or_else(|error| panic!("{error}"));
        let named = mutants.into_iter().filter_map(|mutant| mutant.question).collect::<Vec<_>>();
        for question in &named {
            assert!(exam::path(question).exists(), "there is no question {question}");
        }
        let bugs = bugs();
        for (question, _) in patch::read_all(&workspace().join("wavetank/exam")).expect("they can be read") {
            assert!(named.contains(&question) || bugs.iter().any(|bug| bug.name == question), "{question}");
        }
    }

    #[test]
    fn every_bug_asks_for_its_own_switch() {
        for bug in bugs() {
            let asks = bug.switches();
            let impossible = matches!(bug.expected, Expected::Impossible(_));
            assert!(asks.iter().all(|name| *name == bug.name), "{}: {asks:?}", bug.name);
            assert_eq!(asks.is_empty(), impossible, "{}", bug.name);
        }
    }

    #[test]
    fn shards_have_each_bug_once() {
        let shards = ["1/3", "2/3", "3/3"].map(|shard| Shard::parse(shard).unwrap().of(0..5));
        assert_eq!(shards, [vec![0, 3], vec![1, 4], vec![2]]);
        for wrong in ["0/3", "4/3", "1/0", "3"] {
            assert!(Shard::parse(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_bug_that_does_not_exist_is_refused_with_those_that_do() {
        let bugs = bugs();
        let only = |name: &str| refuse_unknown(&bugs, [name.to_owned()].iter());
        assert_eq!((only("quorum-off-by-one"), only(CORRECT)), (Ok(()), Ok(())));
        let refused = only("quorum-of-by-one").expect_err("it does not exist");
        assert!(refused.contains("quorum-off-by-one"), "{refused}");
    }
}
