//! What plain `cargo run` starts: random runs of the reference Raft, with all checks.
//!
//! It is `wavetank explore` without options, so that a first build leaves out the rest of the command.
//! The variables of a test, such as `WAVETANK_SEED`, take precedence over its arguments.

use std::{env, process::ExitCode};

use wavetank::{
    Harness,
    internal::{self, Exit},
};

const DEFAULT_SEEDS: u64 = 200;

fn main() -> ExitCode {
    let arguments = Vec::from_iter(env::args_os().skip(1).map(|word| word.to_string_lossy().into_owned()));
    let exit = match seeds_in(&arguments) {
        Ok(seeds) => internal::explore(Harness::named("raft-core").seeds(0..seeds), "cargo run"),
        Err(error) => {
            eprintln!(
                "error: {error}\n\
                 Plain `cargo run` takes only `explore --seeds N`, and tests the reference Raft.\n\
                 For the whole command, put `-p wavetank` after `cargo run`."
            );
            Exit::BadInput
        }
    };
    exit.into()
}

/// Returns the number of seeds, or an error that names the first wrong argument.
fn seeds_in(arguments: &[String]) -> Result<u64, String> {
    match Vec::from_iter(arguments.iter().map(String::as_str))[..] {
        [] | ["explore"] => Ok(DEFAULT_SEEDS),
        ["explore", "--seeds"] => Err("`--seeds` needs a number".to_owned()),
        ["explore", "--seeds", word] => {
            let seeds = word.parse().ok().filter(|seeds| 0 < *seeds);
            seeds.ok_or_else(|| format!("`--seeds` is `{word}`; expected a positive number"))
        }
        ["explore", "--seeds", _, word, ..] | ["explore", word, ..] | [word, ..] => {
            Err(format!("unexpected argument `{word}`"))
        }
    }
}
