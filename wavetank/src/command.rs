//! The command-line interface. Each subcommand lives in its own file, together with its arguments.
//!
//! A subcommand returns either an outcome or an error. `main` converts both to an exit code.
//!
//! These modules hold the rules for the command's environment:
//!
//! - `files/io.rs` limits the size of reads and makes writes atomic. `files/output.rs` decides which files may be
//!   overwritten.
//! - `programs.rs` decides which executables an input file may launch. `go_module.rs` runs Go
//!   builds.
//! - `output.rs` writes to the terminal and escapes control characters. Results go to stdout and
//!   everything else goes to stderr.
//! - `interrupt.rs` handles signals.
//! - `wavetank/src/exit.rs` defines the exit codes. The most severe outcome wins.
//!
//! The table in `wavetank/tests/command/surroundings.rs` lists how each subcommand handles unusable
//! files, closed output streams and signals.

mod invocation;
mod style;
mod format;
mod ron_file;
mod mistake;
mod output;
mod render;
mod trace;
mod programs;
mod go_module;
mod lab;
mod duration;
mod binaries;
mod rules;
mod implementations;
mod usage;
mod files;
mod input;
mod progress;
mod interrupt;
mod memory;
mod determinism;
mod target;
mod dump;
mod diagnosis;
mod shrink;
mod build;
mod journal;
mod known;
mod findings;
mod stored;
mod search;
mod exploration;
mod explore;
mod exam;
mod merge;
mod replay;
mod explain;
mod run;
mod export;
mod model_check;
mod costs;
mod diff;
mod check;
mod new;
mod go;
mod completions;

use std::{ffi::OsString, process::ExitCode};

use clap::{Parser, Subcommand, value_parser};

use crate::{
    exit::{self, Exit},
    shell,
};
pub(crate) use implementations::Implementations;
use mistake::Mistake;
use output::Output;
use render::Object;

/// Deterministic simulation testing for Raft: run whole clusters with injected faults, check
/// invariants after every event, and replay any run from its seed
#[derive(Debug, Parser)]
#[command(
    name = "wavetank",
    version,
    help_template = usage::help_template::<Subcommands>(&EVERYDAY),
    after_help = concat!(
        "Examples:\n",
        "  wavetank exam ./my-raft              Test your implementation for known Raft bugs\n",
        "  wavetank explore                     Run 1,000 random simulations of raft-core\n",
        "  wavetank explore ./my-service        Test a service that `wavetank go build` has built\n",
        "  wavetank explore my-db/service.ron   Test an unchanged server binary (see `wavetank new`)\n",
        "  wavetank replay 17 --trace           Replay seed 17 and print every event\n",
        "  wavetank shrink 17                   Shrink the failure of seed 17 to a short scenario\n",
        "  wavetank explain 17                  Find the event that made that failure likely\n",
        "  wavetank run scenarios               Run all scenarios in a folder\n",
        "  wavetank export bug.ron              Export a scenario for a bug report\n",
        "  wavetank model-check scope.ron       Check every possible run within a small scope\n",
        "  wavetank diff bug.ron --with raft-core\n                                       Show where raft-core behaves differently\n",
        "  wavetank check history.jsonl         Check whether a recorded history is linearizable\n",
        "\n",
        exit::exit_codes!()
    )
)]
struct Arguments {
    #[command(subcommand)]
    subcommand: Subcommands,
    /// Number of threads to use [default: one per core]
    #[arg(long, global = true, display_order = 100, value_name = "N", value_parser = value_parser!(u64).range(1..=MAX_THREADS))]
    threads: Option<u64>,
    /// Kinds of faults to leave out of random runs (e.g. power_loss,pause), or all
    #[arg(long, global = true, display_order = 99, value_name = "FAULTS", value_delimiter = ',', value_parser = input::parse_fault)]
    without: Vec<String>,
    #[command(flatten)]
    rules: rules::RuleFlags,
}

/// The subcommands that `--help` lists first, in this order.
const EVERYDAY: [&str; 5] = ["exam", "explore", "replay", "shrink", "run"];

/// The most threads that can be requested.
const MAX_THREADS: u64 = 1_024;

#[derive(Debug, Subcommand)]
enum Subcommands {
    /// Test a Raft implementation for known bugs
    Exam(exam::Arguments),
    /// Run random simulations in parallel and summarize the results
    Explore(explore::Arguments),
    /// Merge the output folders of several explorations
    Merge(merge::Arguments),
    /// Replay a run from a seed or a file
    Replay(replay::Arguments),
    /// Shrink a failing run to a short scenario
    Shrink(shrink::Arguments),
    /// Find the event that made a failure likely, and how many seeds to run after a fix
    Explain(explain::Arguments),
    /// Run scenarios
    Run(run::Arguments),
    /// Export scenarios for a bug report or as tests for another project
    Export(export::Arguments),
    /// Check every possible run within a small scope
    ModelCheck(model_check::Arguments),
    /// Measure the time, messages and disk operations that a Raft needs
    Costs(costs::Arguments),
    /// Show how two builds or two runs differ
    Diff(diff::Arguments),
    /// Check whether recorded histories are linearizable
    Check(check::Arguments),
    /// Create a starter Raft in Rust, Python or JavaScript, or the files for testing a server binary
    New(new::Arguments),
    /// Build a Raft implementation written in Go
    Go(go::Arguments),
    /// Generate shell completions
    Completions(completions::Arguments),
}

/// Runs the `wavetank` command with the built-in implementations and returns its exit code.
pub fn main() -> ExitCode {
    wavetank_loader::take_over_if_asked();
    invocation::detect_built_in();
    crate::report::address_user_of_command();
    let words = std::env::args_os().collect::<Vec<_>>();
    let json = words.iter().any(|word| word == "--json");
    let arguments = usage::read(&words).unwrap_or_else(|error| {
        if error.use_stderr() && json {
            let mut output = Output::stdout();
            output.json(&usage_mistake(&error));
            output.flush();
        }
        error.exit()
    });
    let exit = answer(&arguments, json);
    if wavetank_pipe::is_any_running() {
        // The threads of the pool never end, so their programs would be killed without notice.
        rayon::in_place_scope(|threads| {
            threads.spawn_broadcast(|_, _| wavetank_built_in::end_programs());
            wavetank_built_in::end_programs();
        });
    }
    exit
}

/// Returns the names of all subcommands.
pub fn subcommands() -> Vec<String> {
    let command = <Arguments as clap::CommandFactory>::command();
    command.get_subcommands().map(|subcommand| subcommand.get_name().to_owned()).collect()
}

/// The whole command, for an implementation of your own.
/// [`Harness::command`](crate::harness::Harness::command) calls this.
pub(crate) fn main_for(implementations: Implementations) -> ExitCode {
    invocation::detect_custom();
    implementations::set(implementations);
    main()
}

/// Runs the command with these arguments. Returns whether it succeeded.
pub(crate) fn run_words(implementations: Implementations, words: &str) -> bool {
    implementations::set(implementations);
    let Some(words) = shlex::split(&format!("wavetank {words}")) else {
        Mistake::with_advice("a quotation mark in WAVETANK is not closed", "quote its words as in a shell")
            .report();
        return false;
    };
    let words = words.into_iter().map(OsString::from).collect::<Vec<_>>();
    let json = words.iter().any(|word| word == "--json");
    match usage::read(&words) {
        Ok(arguments) => answer(&arguments, json) == ExitCode::SUCCESS,
        Err(error) => error.print().is_ok() && !error.use_stderr(),
    }
}

/// A mistake as a line of JSON.
fn mistake_line(mistake: &str) -> Object {
    Object::default().with("verdict", "mistake").with("mistake", mistake)
}

/// A mistake in the arguments, without the usage that clap adds for people.
fn usage_mistake(error: &clap::Error) -> Object {
    let text = error.to_string();
    let problem = text.lines().map(str::trim).take_while(|line| !line.is_empty()).collect::<Vec<_>>();
    mistake_line(problem.join(" ").trim_start_matches("error: "))
}

/// Runs a subcommand. With `json`, it writes its results as JSON.
fn answer(Arguments { subcommand, threads, without, rules }: &Arguments, json: bool) -> ExitCode {
    implementations::turn_off(without);
    implementations::set_rules(rules);
    let mut output = Output::stdout();
    let result = limit_threads(*threads).and_then(|()| do_as_asked(subcommand, json, &mut output));
    let exit = result.unwrap_or_else(|mistake| {
        if json {
            output.json(&mistake_line(&mistake.in_a_line()));
        }
        output.mistake(&mistake)
    });
    output.finish(exit).into()
}

/// Sets the number of threads, if it was given.
fn limit_threads(threads: Option<u64>) -> Result<(), Mistake> {
    let Some(threads) = threads.and_then(|threads| usize::try_from(threads).ok()) else { return Ok(()) };
    let started = rayon::ThreadPoolBuilder::new().num_threads(threads).build_global();
    started.map_err(|error| {
        Mistake::with_advice(format!("cannot start threads: {error}"), "try a lower value for --threads")
    })
}

fn do_as_asked(subcommand: &Subcommands, json: bool, output: &mut Output) -> Result<Exit, Mistake> {
    if implementations::known().is_program {
        if let Subcommands::Check(_) = subcommand {
            memory::end_when_refused()?;
        }
        // The memory of explorations is not watched here: the simulator watches their runs, and all
        // results have been printed by the time failures are shrunk.
        if !matches!(subcommand, Subcommands::Exam(_) | Subcommands::Explore(_) | Subcommands::Merge(_)) {
            memory::watch(json);
        }
    }
    match subcommand {
        Subcommands::Exam(arguments) => exam::exam(arguments, output),
        Subcommands::Explore(arguments) => explore::explore(arguments, output),
        Subcommands::Merge(arguments) => merge::merge(arguments, output),
        Subcommands::Replay(arguments) => replay::replay(arguments, output),
        Subcommands::Shrink(arguments) => shrink::shrink(arguments, output),
        Subcommands::Explain(arguments) => explain::explain(arguments, output),
        Subcommands::Run(arguments) => run::run(arguments, output),
        Subcommands::Export(arguments) => export::export(arguments, output),
        Subcommands::ModelCheck(arguments) => model_check::model_check(arguments, output),
        Subcommands::Costs(arguments) => costs::costs(arguments, output),
        Subcommands::Diff(arguments) => diff::diff(arguments, output),
        Subcommands::Check(arguments) => check::check(arguments, output),
        Subcommands::New(arguments) => new::new(arguments, output),
        Subcommands::Go(arguments) => go::go(arguments),
        Subcommands::Completions(arguments) => Ok(completions::completions(arguments, output)),
    }
}
