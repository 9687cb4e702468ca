//! `wavetank explore`: runs random simulations in parallel and summarizes the results.

use std::{ops::RangeInclusive, path::PathBuf, time::Duration};

use clap::Args;

use super::{
    build::{Build, PendingBuild, RunningBuild, Stamp},
    duration::parse_duration,
    exit::{Exit, exit_codes},
    exploration::{Exploration, code::CoverageFile},
    files::FOLDER,
    findings::ReportFiles,
    implementations,
    input::{Named, Seeds, parse_seed, parse_seeds, parse_shard},
    interrupt::Interrupt,
    invocation,
    mistake::Mistake,
    output::Output,
    search::{self, SearchOptions, Shown, Watch, Watched},
    stored::{Stored, writer::ExplorationJournal},
};
use crate::search::Search;

/// Run random simulations in parallel and summarize the results
///
/// Each seed determines one run, including the cluster size, settings and network conditions. The
/// run injects faults such as crashes, partitions and pauses, then heals them all and expects the
/// cluster to recover. Invariants are checked after every event. A seed always produces the same
/// run, regardless of the number of threads.
#[derive(Debug, Args)]
#[command(after_help = concat!(
    "Examples:\n",
    "  wavetank explore                                    Run 1,000 seeds on raft-core\n",
    "  wavetank explore --seeds 100000 --first-seed 1000   Run the next 100,000 seeds\n",
    "  wavetank explore --implementation ./my-raft --json  Test your own Raft and print JSON lines\n",
    "  wavetank explore --until 8h --output night          Run overnight; rerun to resume\n",
    "\n",
    "Similar failures are grouped, and one shrunk scenario per group is written to found/.\n",
    "Scenarios longer than 50 steps are written to target/wavetank/ instead.\n",
    "Press Ctrl-C to stop and print a summary. Press it again to exit without a summary.\n",
    "\n",
    exit_codes!()
))]
pub(super) struct Arguments {
    /// Number of seeds to run, or a range such as 0..20 [default: 1000, or unlimited with --until]
    #[arg(long, value_name = "N", value_parser = parse_seeds, allow_negative_numbers = true)]
    seeds: Option<Seeds>,
    /// First seed to run; later runs use consecutive seeds [default: 0]
    #[arg(long, value_name = "SEED", value_parser = parse_seed, allow_negative_numbers = true)]
    first_seed: Option<u64>,
    /// Not supported: use `replay` to run a single seed
    #[arg(long, hide = true, value_parser = no_single_seed)]
    seed: Option<String>,
    #[command(flatten)]
    implementation: Named,
    /// Time limit, including time spent before resuming (e.g. 90s, 30m, 1h30m). Failures are shrunk
    /// afterwards
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    until: Option<Duration>,
    /// Split the seeds into equal shards and run only one of them (e.g. 3/16)
    #[arg(long, value_name = "NUMBER/OF", value_parser = parse_shard)]
    shard: Option<(u64, u64)>,
    /// Save results and a report (index.html) to this folder. Rerun the same command to resume
    #[arg(long, value_name = "FOLDER")]
    output: Option<PathBuf>,
    #[command(flatten)]
    options: SearchOptions,
    #[command(flatten)]
    coverage: CoverageFile,
    /// Show everything that was and was not tested, and the steps of warnings
    #[arg(long, short, conflicts_with = "json")]
    verbose: bool,
    /// Print JSON lines: one for each run that does not pass (as soon as it ends), one per group of
    /// failures, and a final summary
    #[arg(long)]
    json: bool,
}

impl Arguments {
    /// The number of seeds, unless only time limits it.
    fn wanted(&self) -> Option<u64> {
        self.seeds.map(|seeds| seeds.count).or(self.until.is_none().then_some(SEEDS))
    }

    /// The seeds of this shard.
    fn seed_range(&self) -> Result<RangeInclusive<u64>, Mistake> {
        let first = match (self.seeds.and_then(|seeds| seeds.first), self.first_seed) {
            (Some(_), Some(_)) => {
                return Err(Mistake::with_advice(
                    "the range in --seeds has a first seed already",
                    "remove --first-seed",
                ));
            }
            (of_range, given) => of_range.or(given).unwrap_or(0),
        };
        let count = self.wanted().unwrap_or((u64::MAX - first).max(1));
        first.checked_add(count - 1).ok_or_else(|| {
            let problem =
                format!("cannot run {count} seeds starting at {first}: the highest seed is {}", u64::MAX);
            Mistake::with_advice(problem, "use a lower value for --seeds or --first-seed")
        })?;
        let (number, of) = self.shard.unwrap_or((1, 1));
        let before = |shards: u64| (u128::from(count) * u128::from(shards) / u128::from(of)) as u64;
        if count < of {
            return Err(Mistake::new(format!("cannot split {count} seeds into {of} shards")));
        }
        Ok(first + before(number - 1)..=first + (before(number) - 1))
    }
}

fn no_single_seed(text: &str) -> Result<String, String> {
    let seed = if parse_seed(text).is_ok() { text } else { "SEED" };
    let command = invocation::command();
    Err(format!(
        "to run only one seed, use `{command} replay {seed}`; to start from it, use `--first-seed {seed}`; to \
         run several, use `--seeds N`"
    ))
}

/// The default number of seeds.
const SEEDS: u64 = 1_000;

/// Explores, and prints the results.
///
/// # Errors
/// When the seeds or the implementation are not available, or the output folder cannot
/// be used.
pub(super) fn explore(arguments: &Arguments, output: &mut Output) -> Result<Exit, Mistake> {
    let Arguments { options, coverage, output: folder, until, json, .. } = arguments;
    let range = arguments.seed_range()?;
    let gate = &options.open_gate(&coverage.coverage)?;
    let name = &arguments.implementation.or_usual();
    let pending = folder.as_ref().map(|_| PendingBuild::of(name)).transpose()?;
    // While a program starts, a signal ends the command immediately.
    let tested = &implementations::tested(name).map_err(|mistake| match &pending {
        Some(pending) => pending.explain(mistake),
        None => mistake,
    })?;
    coverage.check(wavetank_service::GoService::builds_with_counters())?;
    let interrupt = &Interrupt::watch()?;
    let seeds = search::seeds(tested, range, *until);
    let wanted = arguments.wanted().map(|_| seeds.count());
    let programs = [tested.name().to_owned()];
    let (build, journal, Stored { mut runs, code, .. }) = match folder.as_ref().zip(pending) {
        Some((folder, pending)) => {
            let running = RunningBuild::of(&programs, pending)?;
            let build = running.build.clone();
            let cutoff = &interrupt.cutoff(*until);
            let (journal, stored) =
                ExplorationJournal::open(folder, tested, running, &seeds, arguments.shard, cutoff)?;
            (build, Some(journal), stored)
        }
        None => (Build::of(&programs)?, None, Stored::default()),
    };
    runs.wanted = wanted;
    let is_resumed = (1..seeds.count()).contains(&runs.summary.runs());
    let is_time_spent = is_resumed && until.is_some_and(|until| until <= runs.wall);

    let has_report_files = folder.is_some() || options.report_files.are_wanted();
    let shown = if *json { Shown::Json } else { Shown::Text };
    let shrinking = options.shrinking(has_report_files, shown);
    let search = Search {
        tested,
        gate,
        questions: &[],
        seeds: Some(seeds),
        shrinking,
        interrupt: interrupt.cutoff(None),
    };
    // JSON, reports and known failures all need the results of every seed.
    let stops_at_diagnosis = !(*json || has_report_files || gate.has_file());
    let for_scenarios = folder.as_deref().unwrap_or(FOLDER.as_ref());
    let watch = Watch { folder: for_scenarios, journal, code, stops_at_diagnosis, ..Watch::new(shown) };
    let Watched { found, code, stored, diagnosis } = watch.run(search, Some(runs), output);
    let profiled = coverage.write(&code);

    if let Some(diagnosis) = diagnosis {
        diagnosis.print(output);
        let (command, flag) = (invocation::command(), implementations::flag(tested.name()));
        // The user may have given this option already.
        let without = if implementations::are_all_faults_off() { "" } else { " --without all" };
        output.hint(format_args!(
            "to see the full trace: {command} replay {} {flag}{without} --trace",
            diagnosis.seed
        ));
        output.hint(super::dump::hint(&diagnosis.seed.to_string(), tested.name()) + without);
        output.hint(
            "the remaining seeds were skipped. To run them and shrink their failures, add --output FOLDER",
        );
        return Ok(output.written(Exit::Violation, [profiled]));
    }
    let exploration = Exploration {
        seeds_per_run: arguments.shard.map_or(1, |(_, of)| of),
        is_verbose: arguments.verbose,
        has_report_files,
        ..Exploration::of(tested.name(), Some(tested), &found, &code, Stamp::of([&build]))
    };
    let (exit, findings) = exploration.print(for_scenarios, shrinking.effort, *json, output);
    if is_time_spent && !json {
        output.hint(
            "no new seeds were run, because the time limit was already reached. Increase --until to continue",
        );
    }
    let files = [Some(options.report_files.clone()), folder.as_deref().map(ReportFiles::in_folder)];
    let reported = files.iter().flatten().map(|files| files.write(&findings, &[]));
    Ok(output.written(exit, [stored, profiled].into_iter().chain(reported)))
}
