//! `wavetank merge`: merges explorations from several machines into one summary.

use std::{mem, path::PathBuf, time::Duration};
use wavetank_sim::random::run::Inconclusive;

use clap::Args;

use super::{
    build::Stamp,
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
    stored::{Task, merged::Merged},
};
use crate::{
    exam::SearchOutcome,
    minimize::Effort,
    search::{Findings, Search, groups::Shrinking},
};

/// Merge the output folders of several explorations
///
/// Each folder must come from `explore --output`, and their seeds must not overlap. The summary is
/// the same as if all the seeds had been run in a single exploration. Scenarios that the folders
/// already have are not shrunk again. Results without a failure are inconclusive if an exploration
/// has not finished, or if they come from different builds.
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
    let mut merged = Merged::read(&arguments.folders)?;
    let Task { implementation: explored, without, rules, search, .. } = &merged.tasks[0];
    // Use the same faults and rules, so that the failing seeds reproduce their runs.
    implementations::turn_off(without);
    implementations::set_rules(rules);
    if *without != implementations::turned_off() {
        return Err(problem(
            &arguments.folders[0],
            "these results are for other faults: leave out --without",
        ));
    }
    if *rules != implementations::rules() {
        let why = "these results are for other rules: leave out --allow-deviation and --enforce";
        return Err(problem(&arguments.folders[0], why));
    }
    if merged.tasks.iter().all(|task| task.search == *search) {
        gate.note_search(search);
    }
    if arguments.implementation.is_none() {
        let admitted = implementations::known().admit(&arguments.folders[0], explored);
        admitted.map_err(|Unstarted { problem, advice }| Mistake::with_advice(problem, advice))?;
    }
    let implementation = &arguments.implementation.as_ref().unwrap_or(explored).clone();
    let runs = mem::take(&mut merged.runs);

    let has_report_files = options.report_files.are_wanted();
    let shown = if *json { Shown::Json } else { Shown::Text };
    let usual = options.shrinking(has_report_files, shown);
    let shrinking = Shrinking {
        effort: arguments.until.map_or(usual.effort, Effort::For),
        earlier: &arguments.folders,
        ..usual
    };
    let (tested, mut found) = match implementations::tested(implementation) {
        Ok(tested) => {
            let interrupt = Interrupt::watch()?.cutoff(None);
            let search = Search { tested: &tested, gate, questions: &[], seeds: None, shrinking, interrupt };
            let found = Watch::new(shown).run(search, Some(runs), output).found;
            (Some(tested), found)
        }
        // Only new failures need the implementation.
        Err(unavailable) => (None, Findings::of_stored(runs, gate).ok_or(unavailable)?),
    };
    // The program that starts here may be another build than the one that the explorations have judged.
    for status in &merged.statuses {
        for message in &status.doubts {
            if found.doubts.iter().all(|doubt| doubt.message != *message) {
                found.doubts.push(Inconclusive::Stored.because(message));
            }
        }
        add_new(&mut found.refused_features, &status.refused_features);
    }
    let mut caveats = caveats(implementation, &merged);
    // A failure holds for its build, whatever the others do.
    if found.outcome() == SearchOutcome::Failed {
        caveats.extend(merged.obstacles());
    } else {
        let obstacles = merged.obstacles().into_iter();
        found.doubts.extend(obstacles.map(|message| Inconclusive::IncompleteResults.because(message)));
    }
    let shards = merged.shards();
    let stamp = Stamp::of(merged.builds.iter().map(|(build, _)| build));
    let mut exploration = Exploration {
        wanted: merged.wanted(),
        seeds_per_run: shards.first().map_or(1, |(_, of)| of.div_ceil(shards.len() as u64)),
        is_verbose: arguments.verbose,
        has_report_files,
        middle_seed: merged.middle_seed(),
        ..Exploration::of(implementation, tested.as_ref(), &found, &merged.code, stamp)
    };
    exploration.caveats.extend(caveats);
    let profiled = coverage.write(&merged.code);
    let (exit, findings) = exploration.print(FOLDER.as_ref(), shrinking.effort, *json, output);
    Ok(output.written(exit, [profiled, options.report_files.write(&findings, &[])]))
}

fn add_new(sentences: &mut Vec<String>, stored: &[String]) {
    for sentence in stored {
        if !sentences.contains(sentence) {
            sentences.push(sentence.clone());
        }
    }
}

/// Warns if shards are missing, or if the results come from another implementation or an earlier version of wavetank.
fn caveats(implementation: &str, merged: &Merged) -> Vec<String> {
    let mut caveats = Vec::new();
    let shards = merged.shards();
    let explored = &merged.tasks[0].implementation;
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
    if merged.has_early_failures {
        caveats.push(
            "an earlier version saved these failures, so they match only broad entries of known failures"
                .to_owned(),
        );
    }
    caveats
}
