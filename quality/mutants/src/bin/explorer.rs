//! The part of `mutants` that is built in the scratch copy. It enables one of the bugs compiled
//! into that copy and runs random simulations against it.
//!
//! - `explorer BUG SEEDS FIRST FINDS` runs up to `SEEDS` seeds starting at `FIRST`, and stops after
//!   `FINDS` failures. It prints one line of JSON with the number of seeds run and the first
//!   violation found.
//! - `explorer shrink BUG FIRST END ENOUGH` shrinks the first failing run among these seeds, until the
//!   default budget is exhausted or only `ENOUGH` steps remain. It then replays the result with the
//!   bug disabled.
//! - `explorer shrink-on-tokio BUG FIRST END ENOUGH` does the same with the core running as a tokio
//!   task.
//! - `explorer shrink-program MUTANT CORRECT FIRST END ENOUGH` does the same for an external
//!   implementation, given the command lines of the mutant and the correct version.
//! - `explorer shrink-pair BOTH FIRST SECOND SEEDS` shrinks a run of an external implementation with
//!   two bugs, and replays the result with only the bug that caused the run to fail.

#[path = "../database.rs"]
mod database;
#[cfg(feature = "tokio")]
#[path = "../../../../adapters/tokio/tests/correct_raft/raft.rs"]
mod on_tokio;

use std::{env, ops::ControlFlow, process::ExitCode, slice, sync::Arc};

use database::SavedKv;
use serde_json::{Value, json};
use wavetank::{
    checks::Violation,
    implementation::Implementation,
    internal::{Found, minimize_as_usual},
};
use wavetank_sim::{
    choices::{Choices, Random},
    cluster::Entry,
    explore::{Outcome, Summary, explore_implementation},
    implementation,
    run::{Keep, Subject, Verdict, run_seed_of},
    shrink::{self, FailingRun},
    signature::{KeyFor, Signature},
    stopwatch::Stopwatch,
    swarm::RunOptions,
};

/// Turns a bug on. Returns the implementation that has it: a database if the bug is in one, and
/// otherwise the core.
fn with_bug(bug: &str) -> Arc<dyn Implementation> {
    mistakes::choose(bug);
    match bug.starts_with("database-") {
        true => wavetank_built_in::database::<SavedKv>(),
        false => wavetank_built_in::reference(),
    }
}

/// Turns a bug on, and returns the core as a task of tokio. It cannot be copied, and takes no orders.
#[cfg(feature = "tokio")]
fn on_tokio_with_bug(bug: &str) -> Arc<dyn Implementation> {
    struct Plain;
    impl on_tokio::Design for Plain {}
    mistakes::choose(bug);
    implementation::server::<wavetank_tokio::Tokio<on_tokio::Server<Plain>>>()
}

fn main() -> ExitCode {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let result = match arguments[..] {
        ["shrink", bug, first, end, enough] => shrink(&with_bug(bug), &with_bug(bug), [first, end], enough),
        #[cfg(feature = "tokio")]
        ["shrink-on-tokio", bug, first, end, enough] => {
            shrink(&on_tokio_with_bug(bug), &on_tokio_with_bug(bug), [first, end], enough)
        }
        ["shrink-program", mutant, correct, first, end, enough] => shrink(
            &wavetank_built_in::piped(mutant),
            &wavetank_built_in::piped(correct),
            [first, end],
            enough,
        ),
        ["shrink-pair", both, first, second, seeds] => shrink_pair(
            &wavetank_built_in::piped(both),
            &[first, second].map(wavetank_built_in::piped),
            seeds,
        ),
        [bug, seeds, first, finds] => explore(bug, seeds, first, finds),
        _ => Err("usage: see the header of quality/mutants/src/bin/explorer.rs".to_owned()),
    };
    match result {
        Ok(result) => {
            println!("{result}");
            ExitCode::SUCCESS
        }
        Err(error) => {
            eprintln!("{error}");
            ExitCode::from(2)
        }
    }
}

fn number(text: &str) -> Result<u64, String> {
    text.parse().map_err(|error| format!("{text}: {error}"))
}

fn explore(bug: &str, seeds: &str, first: &str, finds: &str) -> Result<Value, String> {
    let seeds = number(seeds)?;
    let first = number(first)?;
    let finds = number(finds)?;
    let enough = |summary: &Summary| match (summary.failed.len() as u64) < finds {
        true => ControlFlow::Continue(()),
        false => ControlFlow::Break(()),
    };
    let summary = explore_implementation(&with_bug(bug), first..first + seeds, enough);
    Ok(result(&summary, finds as usize, mistakes::count()))
}

/// The first violation, and how many runs there were until the last one that was looked for.
fn result(summary: &Summary, finds: usize, made: u64) -> Value {
    let first = summary.failed.first();
    let last = summary.failed.get(finds - 1);
    let seeds = last.map_or(summary.runs(), |outcome| outcome.seed + 1 - summary.first_seed);
    let events = summary.richness.iter().zip(0..seeds).map(|(run, _)| run.events).sum::<u64>();
    let inconclusive =
        summary.inconclusive.iter().filter(|outcome| outcome.seed - summary.first_seed < seeds);
    let inconclusive = inconclusive.map(|outcome| format!("seed {}: {}", outcome.seed, outcome.verdict));
    json!({
        "seeds": seeds,
        "inconclusive": inconclusive.collect::<Vec<_>>(),
        "events": events,
        "made": made,
        "found": first.and_then(found),
    })
}

fn found(first: &Outcome) -> Option<Value> {
    let Verdict::Fail(violation) = &first.verdict else { return None };
    let message = violation.message.lines().next().unwrap_or_default();
    Some(json!({
        "check": violation.check,
        "seed": first.seed,
        "message": message,
    }))
}

/// A random run that fails.
struct Failure {
    seed: u64,
    violation: Violation,
    recording: Vec<Entry>,
}

impl Failure {
    fn of(mutant: &Arc<dyn Implementation>, seed: u64) -> Option<Self> {
        let report = run_seed_of(mutant, seed, Keep { recording: true, ..Keep::default() });
        let Verdict::Fail(violation) = report.verdict else { return None };
        Some(Self { seed, violation, recording: report.recording })
    }

    /// Shrinks the run with the default budget, or until `enough` steps are left.
    fn shrunk(&self, mutant: &Arc<dyn Implementation>, enough: usize) -> Option<Found> {
        let reference = &wavetank_built_in::reference();
        let run = FailingRun {
            reference,
            options: &RunOptions::choose(&**mutant, &mut Choices::new(Random::new(self.seed))),
            subject: &|| Subject::new(slice::from_ref(mutant)),
            violation: &self.violation,
            recording: &self.recording,
            script: None,
        };
        minimize_as_usual(&run, enough)
    }
}

/// Shrinks the first run that fails; `null` if none does. A run without a scenario counts its actions as
/// steps. `correct` is the same implementation without the bug, once the switches are off.
fn shrink(
    mutant: &Arc<dyn Implementation>,
    correct: &Arc<dyn Implementation>,
    [first, end]: [&str; 2],
    enough: &str,
) -> Result<Value, String> {
    let seeds = (number(first)?..number(end)?).collect::<Vec<_>>();
    let enough = number(enough)? as usize;
    let Some((_, failure)) = shrink::first(&seeds, |seed| Failure::of(mutant, *seed)) else {
        return Ok(Value::Null);
    };
    let stopwatch = Stopwatch::start();
    let found = failure.shrunk(mutant, enough);
    let seconds = stopwatch.elapsed().as_secs_f64();

    mistakes::mend();
    let without_bug = || Subject::new(slice::from_ref(correct));
    let accusation = found.as_ref().and_then(|found| violation_of(found, without_bug));
    Ok(json!({
        "seed": failure.seed,
        "check": failure.violation.check,
        "accusation": accusation,
        "actions": failure.recording.len(),
        "steps": found.as_ref().map(Found::steps),
        "runs": found.as_ref().map_or(1, |found| found.runs),
        "seconds": seconds,
        "scenario": found.as_ref().and_then(|found| found.scenario.as_ref()).map(|scenario| scenario.source()),
    }))
}

/// Shrinks the first run of `both` that fails because of only one of its two bugs; `null` if none does.
/// Such a seed fails in the same way with that bug `alone`, and passes with the other.
fn shrink_pair(
    both: &Arc<dyn Implementation>,
    alone: &[Arc<dyn Implementation>; 2],
    seeds: &str,
) -> Result<Value, String> {
    let seeds = (0..number(seeds)?).collect::<Vec<_>>();
    let with_one_cause = |seed: &u64| {
        let failure = Failure::of(both, *seed)?;
        let (cause, same) = match alone.each_ref().map(|mutant| Failure::of(mutant, *seed)) {
            [Some(same), None] => (0, same),
            [None, Some(same)] => (1, same),
            _ => return None,
        };
        (Signature::of(&same.violation, KeyFor::Comparing)
            == Signature::of(&failure.violation, KeyFor::Comparing))
        .then_some((cause, failure))
    };
    let Some((_, (cause, failure))) = shrink::first(&seeds, with_one_cause) else { return Ok(Value::Null) };
    let found = failure.shrunk(both, 0);
    let with_cause = || Subject::new(slice::from_ref(&alone[cause]));
    Ok(json!({
        "seed": failure.seed,
        "check": failure.violation.check,
        "cause": cause,
        "steps": found.as_ref().map(Found::steps),
        "is_kept": found.is_some_and(|found| violation_of(&found, with_cause).is_some()),
    }))
}

/// What a shrunk run violates now. Steps that only the bug has made possible are skipped.
fn violation_of<'a>(found: &Found, subject: impl Fn() -> Subject<'a>) -> Option<String> {
    let scenario = found.scenario.as_ref().map(|scenario| scenario.possible_for(subject()));
    let account = Found { scenario, ..found.clone() }.describe(subject(), 1)?;
    Some(account.violation.to_string())
}
