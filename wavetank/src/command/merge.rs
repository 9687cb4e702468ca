//! `wavetank merge`: merges explorations from several machines into one summary.

use std::{collections::BTreeSet, path::PathBuf, time::Duration};

use clap::Args;

use super::{
    build::{Build, Stamp},
    duration::parse_limit,
    exit::{Exit, exit_codes},
    exploration::{Exploration, code::CoverageFile},
    files::FOLDER,
    implementations::{self, Unstarted},
    input::implementation_parser,
    interrupt::Interrupt,
    journal::problem,
    mistake::Mistake,
    output::Output,
    search::{SearchOptions, Shown, Watch},
    stored::{self, Stretch},
};
use crate::{
    minimize::Effort,
    search::{Findings, Search, groups::Shrinking},
};

/// Merge the output folders of several explorations
///
/// Each folder must come from `explore --output`, and their seeds must not overlap. The summary is
/// the same as if all the seeds had been run in a single exploration. Scenarios that the folders
/// already have are not shrunk again.
#[derive(Debug, Args)]
#[command(after_help = concat!(
    "Examples:\n",
    "  wavetank explore --seeds 100000 --shard 1/2 --output one    Run half on one machine\n",
    "  wavetank explore --seeds 100000 --shard 2/2 --output two    Run the rest on another\n",
    "  wavetank merge one two                                      Summarize both halves\n",
    "  wavetank merge one two --html night.html                    Also write an HTML report\n",
    "\n",
    exit_codes!()
))]
pub(super) struct Arguments {
    /// Output folders to merge
    #[arg(value_name = "FOLDER", required = true)]
    folders: Vec<PathBuf>,
    /// Implementation used to replay and shrink failures [default: the one recorded in the folders]
    #[arg(long, value_name = "NAME", value_parser = implementation_parser())]
    implementation: Option<String>,
    #[command(flatten)]
    options: SearchOptions,
    #[command(flatten)]
    coverage: CoverageFile,
    /// Alias for --shrink
    #[arg(long, value_name = "TIME", value_parser = parse_limit, conflicts_with = "shrink")]
    until: Option<Duration>,
    /// Show everything that was and was not tested, and the steps of warnings
    #[arg(long, short, conflicts_with = "json")]
    verbose: bool,
    /// Print JSON lines: one per group of failures, and a final summary
    #[arg(long)]
    json: bool,
}

/// Combines explorations, and prints the results.
///
/// # Errors
/// When a folder cannot be read, or the explorations do not belong together.
pub(super) fn merge(arguments: &Arguments, output: &mut Output) -> Result<Exit, Mistake> {
    let Arguments { options, coverage, json, .. } = arguments;
    let gate = &options.open_gate(&coverage.coverage)?;
    let mut stretches = Vec::new();
    // The number of seeds that were requested; `None` if only time limited an exploration.
    let mut wanted = Some(0);
    for folder in &arguments.folders {
        let kept = stored::read(folder)?;
        let Stretch { seeds: (first, last), is_timed, .. } =
            kept.first().ok_or_else(|| problem(folder, "nothing has been explored yet"))?;
        wanted = wanted.filter(|_| !is_timed).map(|wanted| wanted + (last - first + 1));
        stretches.extend(kept.into_iter().map(|stretch| (folder, stretch)));
    }
    stretches.sort_by_key(|(_, stretch)| stretch.summary.first_seed);
    let shards = stretches.iter().filter_map(|(_, stretch)| stretch.shard).collect::<BTreeSet<_>>();
    let seeds_per_run = shards.first().map_or(1, |(_, of)| of.div_ceil(shards.len() as u64));
    let Stretch { implementation: explored, without, search, .. } = &stretches[0].1;
    // Disable the same faults, so that the failing seeds reproduce their runs.
    implementations::turn_off(without);
    if stretches.iter().all(|(_, stretch)| stretch.search == *search) {
        gate.note_search(search);
    }
    let mut next = 0;
    for (folder, stretch) in &stretches {
        if stretch.implementation != *explored {
            return Err(problem(folder, "these results are for a different implementation"));
        }
        if stretch.without != implementations::turned_off() {
            return Err(problem(
                folder,
                "these results are for other faults: merge only folders with the same --without",
            ));
        }
        if stretch.summary.first_seed < next {
            return Err(problem(folder, "the seeds in this folder overlap with another folder"));
        }
        next = stretch.end();
    }
    if arguments.implementation.is_none() {
        let admitted = implementations::known().admit(&arguments.folders[0], explored);
        admitted.map_err(|Unstarted { problem, advice }| Mistake::with_advice(problem, advice))?;
    }
    let implementation = &arguments.implementation.as_ref().unwrap_or(explored).clone();
    let builds = builds(&stretches);
    let caveats = caveats(implementation, &builds, &shards, &stretches);
    let middle_seed = middle_seed(&stretches);
    let (mut runs, code) = stored::add_up(stretches.into_iter().map(|(_, stretch)| stretch));
    runs.is_interrupted = wanted.is_some_and(|wanted| runs.summary.runs() < wanted);

    let has_report_files = options.report_files.are_wanted();
    let shown = if *json { Shown::Json } else { Shown::Text };
    let usual = options.shrinking(has_report_files, shown);
    let shrinking = Shrinking {
        effort: arguments.until.map_or(usual.effort, Effort::For),
        earlier: &arguments.folders,
        ..usual
    };
    let (tested, found) = match implementations::tested(implementation) {
        Ok(tested) => {
            let interrupt = Interrupt::watch()?.cutoff(None);
            let search = Search { tested: &tested, gate, questions: &[], seeds: None, shrinking, interrupt };
            let found = Watch::new(shown).run(search, Some(runs), output).found;
            (Some(tested), found)
        }
        // Only new failures need the implementation.
        Err(unavailable) => (None, Findings::of_stored(runs, gate).ok_or(unavailable)?),
    };
    let exploration = Exploration {
        wanted,
        seeds_per_run,
        is_verbose: arguments.verbose,
        has_report_files,
        middle_seed,
        caveats,
        ..Exploration::of(
            implementation,
            tested.as_ref(),
            &found,
            &code,
            Stamp::of(builds.iter().map(|(build, _)| build)),
        )
    };
    let profiled = coverage.write(&code);
    let (exit, findings) = exploration.print(FOLDER.as_ref(), shrinking.effort, *json, output);
    Ok(output.written(exit, [profiled, options.report_files.write(&findings, &[])]))
}

/// Returns the different builds that have written these blocks, each with its first folder.
fn builds<'f>(stretches: &[(&'f PathBuf, Stretch)]) -> Vec<(Build, &'f PathBuf)> {
    let mut builds = Vec::<(Build, _)>::new();
    for (folder, stretch) in stretches {
        let build = stretch.build();
        if !builds.iter_mut().any(|(known, _)| known.add(&build)) {
            builds.push((build, *folder));
        }
    }
    builds
}

/// The seeds of different shards may lie far apart.
fn middle_seed(stretches: &[(&PathBuf, Stretch)]) -> u64 {
    let runs = stretches.iter().map(|(_, stretch)| stretch.summary.runs()).sum::<u64>();
    let mut seeds = stretches.iter().flat_map(|(_, stretch)| stretch.summary.first_seed..stretch.end());
    seeds.nth(runs.div_ceil(2) as usize).unwrap_or(u64::MAX)
}

/// Warns if shards are missing, or if the results come from several builds, another implementation or an earlier
/// version of wavetank.
fn caveats(
    implementation: &str,
    builds: &[(Build, &PathBuf)],
    shards: &BTreeSet<(u64, u64)>,
    stretches: &[(&PathBuf, Stretch)],
) -> Vec<String> {
    let mut caveats = Vec::new();
    if 1 < builds.len() {
        let named = builds.iter().map(|(build, folder)| {
            let other_file = builds[0].0.differing_file(build).map(|path| format!(" with another {path}"));
            format!("{}{} in {}", build.name(), other_file.unwrap_or_default(), folder.display())
        });
        caveats.push(format!(
            "these results add up different builds, so none has passed all seeds: {}",
            Vec::from_iter(named).join(", ")
        ));
    }
    let explored = &stretches[0].1.implementation;
    if implementation != explored {
        caveats.push(format!(
            "these results are those of {explored}. {implementation} has only replayed the failures"
        ));
    }
    let missing = shards
        .first()
        .and_then(|&(_, of)| (1..=of).map(|number| (number, of)).find(|shard| !shards.contains(shard)));
    if let Some((number, of)) = missing {
        caveats.push(format!(
            "the folders have only {} of {of} shards: the first missing one is {number}/{of}",
            shards.len()
        ));
    }
    if stretches.iter().any(|(_, stretch)| stretch.search.is_empty() && !stretch.summary.failed.is_empty()) {
        caveats.push(
            "an earlier version saved these failures, so they match only broad entries of known failures"
                .to_owned(),
        );
    }
    caveats
}
