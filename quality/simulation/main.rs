//! What plain `cargo run` starts: random runs of the reference Raft, with all checks.
//!
//! It is `wavetank explore` without options, so that a first build leaves out the rest of the command.
//! The variables of a test, such as `WAVETANK_SEED`, take precedence over its arguments.

use std::{env, path::Path, process::ExitCode};

use wavetank::{Failure, Harness, internal};

const DEFAULT_SEEDS: u64 = 200;

// The same exit codes as those of the command.
const FAILED: u8 = 1;
const INVALID_INPUT: u8 = 2;
const INCONCLUSIVE: u8 = 3;

fn main() -> ExitCode {
    let arguments = Vec::from_iter(env::args_os().skip(1).map(|word| word.to_string_lossy().into_owned()));
    let Some(seeds) = seeds_in(&arguments) else {
        eprintln!(
            "error: plain `cargo run` takes only `explore --seeds N`, and tests the reference Raft.\n\
             For the whole command, put `-p wavetank` after `cargo run`"
        );
        return ExitCode::from(INVALID_INPUT);
    };
    // A test writes to this folder too.
    let folder = Path::new(env!("CARGO_MANIFEST_DIR"))
        .ancestors()
        .nth(2)
        .expect("the workspace")
        .join("target/wavetank");
    let harness = Harness::named("raft-core").seeds(0..seeds).directory(folder);
    match internal::explore(harness, "cargo run") {
        Ok(summary) => {
            // Seeds print their own verdict.
            if summary.runs() == 0 {
                println!("passed");
            }
            ExitCode::SUCCESS
        }
        Err(failure) => {
            eprintln!("{failure}");
            ExitCode::from(exit_code(&failure))
        }
    }
}

fn exit_code(failure: &Failure) -> u8 {
    match failure {
        Failure::Run(run) if run.report.verdict.violation().is_none() => INCONCLUSIVE,
        Failure::Run(_)
        | Failure::Scenario(_)
        | Failure::NotRepeatable { .. }
        | Failure::Objection { .. } => FAILED,
        Failure::Unjudged { .. }
        | Failure::Idle { .. }
        | Failure::NothingJudged { .. }
        | Failure::NothingTested { .. } => INCONCLUSIVE,
        _ => INVALID_INPUT,
    }
}

fn seeds_in(arguments: &[String]) -> Option<u64> {
    match Vec::from_iter(arguments.iter().map(String::as_str))[..] {
        [] => Some(DEFAULT_SEEDS),
        ["explore", "--seeds", seeds] => seeds.parse().ok().filter(|seeds| 0 < *seeds),
        _ => None,
    }
}
