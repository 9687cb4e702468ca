//! `wavetank merge`: merges explorations from several machines into one summary.

use std::{mem, path::PathBuf, time::Duration};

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
    evidence::{Evidence, JobVerdict, Lack, Reason, Topic, Weight},
    minimize::Effort,
    search::{Findings, Search, groups::Shrinking},
};

/// Merge the output folders of several explorations
///
/// Each folder must come from `explore --output`, and their seeds must not overlap. The summary is
/// the same as if all the seeds had been run in a single exploration. Scenarios that the folders
/// already have are not shrunk again. Results without a failure are inconclusive if an exploration
/// has not finished, if a shard is missing, or if they come from different builds.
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
        Err(unavailable) => (None, Findings::of_stored(runs, without, gate).ok_or(unavailable)?),
    };
    record_stored_objections(&merged, &mut found.evidence);
    // A failure holds for its build, whatever the other folders show.
    let weight = if found.outcome() == JobVerdict::Failed { Weight::Warning } else { Weight::Doubt };
    record_folders(implementation, &merged, weight, &mut found.evidence);
    let shards = merged.shards();
    let stamp = Stamp::of(merged.builds.iter().map(|(build, _)| build));
    let exploration = Exploration {
        explored: &merged.tasks[0].implementation,
        seeds_per_run: shards.first().map_or(1, |(_, of)| of.div_ceil(shards.len() as u64)),
        is_verbose: arguments.verbose,
        has_report_files,
        middle_seed: merged.middle_seed(),
        ..Exploration::of(implementation, tested.as_ref(), &found, &merged.code, stamp)
    };
    let profiled = coverage.write(&merged.code);
    let (exit, findings) = exploration.print(FOLDER.as_ref(), shrinking.effort, *json, output);
    Ok(output.written(exit, [profiled, options.report_files.write(&findings, &[])]))
}

/// The program that starts here may be another build than the one that the explorations have judged.
fn record_stored_objections(merged: &Merged, evidence: &mut Evidence) {
    for status in &merged.statuses {
        let doubts = status.doubts.iter().map(|text| (Topic::Run, Lack::doubt(text)));
        let failures =
            status.refused_features.iter().map(|text| (Topic::Feature, Lack::new(Weight::Failure, text)));
        for (topic, lack) in doubts.chain(failures) {
            if evidence.missing().all(|missing| missing.lack.to_string() != lack.text) {
                evidence.lacks(topic, "stored", Reason::Other, lack);
            }
        }
    }
}

/// Records the shards and the builds of the folders. `weight` is that of a lack which prevents a pass.
fn record_folders(implementation: &str, merged: &Merged, weight: Weight, evidence: &mut Evidence) {
    for (number, of) in merged.shards() {
        evidence.saw(Topic::Shard, format!("{number}/{of}"), 1);
    }
    let mut lack =
        |topic, weight, text| evidence.lacks(topic, "merged", Reason::Other, Lack::new(weight, text));
    for text in merged.missing_results() {
        lack(Topic::Shard, weight, text);
    }
    if let Some(text) = merged.mixed_builds() {
        lack(Topic::Build, weight, text);
    }
    if let Some(text) = merged.different_hosts() {
        lack(Topic::Build, Weight::Warning, text);
    }
    let explored = &merged.tasks[0].implementation;
    if implementation != explored {
        let text =
            format!("these results are those of {explored}. {implementation} has only replayed the failures");
        lack(Topic::Build, Weight::Warning, text);
    }
    if merged.has_early_failures {
        let text =
            "an earlier version saved these failures, so they match only broad entries of known failures";
        lack(Topic::Build, Weight::Warning, text.to_owned());
    }
}
