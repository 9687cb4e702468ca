//! `wavetank diff` without a run: [compares](crate::comparison) two builds over a whole search.

mod markdown;
mod show;

use std::{
    path::PathBuf,
    sync::{Mutex, PoisonError},
};

use clap::{Args, builder::PossibleValuesParser};
use wavetank_sim::limits::stopwatch::Stopwatch;

use crate::{
    command::{
        exit::Exit,
        files::{self, OutputKind},
        implementations,
        input::{Seeds, parse_seeds},
        interrupt::Interrupt,
        invocation,
        mistake::Mistake,
        output::Output,
        progress::Progress,
        render::{Object, count},
        shell::quoted,
    },
    comparison::{
        Builds,
        change::{Change, Occurrences},
        results::{Amount, ChangedRuns, Conclusion, Results, VerdictChange},
        text::{ShowCommand, Summary},
    },
    exam::catalogue,
};
use show::Shown;

/// The default number of seeds.
const SEEDS: u64 = 100;

#[derive(Debug, Args)]
#[command(next_help_heading = "Options without RUN")]
pub(super) struct Options {
    /// Number of seeds to compare after the exam, or a range such as 0..20 [default: 100]
    #[arg(long, value_name = "N", value_parser = parse_seeds, allow_negative_numbers = true, conflicts_with = "first")]
    seeds: Option<Seeds>,
    /// Compare only these questions of the exam, and no seeds unless --seeds is given
    #[arg(
        long,
        value_name = "QUESTION",
        value_delimiter = ',',
        value_parser = PossibleValuesParser::new(catalogue::names()),
        hide_possible_values = true,
        conflicts_with = "first"
    )]
    only: Vec<String>,
    /// Compare only seeds
    #[arg(long, conflicts_with_all = ["first", "only"])]
    no_exam: bool,
    /// Compare the costs even with --only or --no-exam
    #[arg(long, conflicts_with = "first")]
    costs: bool,
    /// Show every change with its example
    #[arg(long, short, conflicts_with_all = ["first", "json"])]
    verbose: bool,
    /// Write a short summary in Markdown, for a CI job's summary
    #[arg(long, value_name = "FILE", value_parser = files::written_file(OutputKind::Summary), conflicts_with = "first")]
    markdown: Option<PathBuf>,
    /// Draw one example of a report. The report prints this command for each example
    #[arg(
        long,
        value_name = "EXAMPLE",
        value_parser = Shown::parse,
        requires = "html",
        conflicts_with_all = ["first", "seeds", "only", "no_exam", "costs", "verbose", "markdown", "json"]
    )]
    show: Option<Shown>,
}

/// Compares the old build, `--implementation`, with the new build, `--with`.
///
/// # Errors
/// When a build is missing, or cannot be compared.
pub(super) fn diff(arguments: &super::Arguments, output: &mut Output) -> Result<Exit, Mistake> {
    let Options { seeds, only, no_exam, costs, verbose, markdown, show } = &arguments.builds;
    if show.is_none() && arguments.html.is_some() {
        return Err(Mistake::with_advice(
            "--html draws a single run or example",
            "compare the builds without it. The report has a command for each example",
        ));
    }
    let builds = &find(arguments)?;
    if let Some((shown, path)) = show.as_ref().zip(arguments.html.as_ref()) {
        return shown.draw(builds, path, output);
    }
    let questions = if *no_exam { Vec::new() } else { catalogue::questions(only) };
    let seeds = seeds.or(only.is_empty().then_some(Seeds { first: None, count: SEEDS }));
    let range = seeds.map(|Seeds { first, count }| {
        let first = first.unwrap_or(0);
        first..=first + (count - 1)
    });
    let interrupt = Interrupt::watch()?;
    let bar = Mutex::new(Bar::new(seeds.map_or(0, |seeds| seeds.count)));
    let progress =
        |amount: &Amount, kinds| bar.lock().unwrap_or_else(PoisonError::into_inner).show(amount, kinds);
    let cutoff = &interrupt.cutoff(None);
    let mut results = builds.compare(&questions, range, cutoff, &progress);
    drop(bar);
    if *costs || (only.is_empty() && !no_exam) {
        builds.compare_costs(&mut results, cutoff);
    }

    let flags = flags(arguments, builds);
    let command =
        &|example: &str| format!("{} diff{flags} --show {example} --html diff.html", invocation::command());
    let summary = Summary::of(&results, command);
    let names = [builds.old.name(), builds.new.name()];
    if arguments.json {
        output.json(&json(names, &results, &summary, command));
    } else {
        output.report(&summary.lines(*verbose, "add --verbose"));
    }
    let write = |path: &PathBuf| files::write(OutputKind::Summary, path, &markdown::of(names, &summary));
    Ok(output.written(results.verdict().into(), markdown.as_ref().map(write)))
}

fn find(super::Arguments { implementation, with, .. }: &super::Arguments) -> Result<Builds, Mistake> {
    let known = implementations::known();
    let new = match (with, known.new_build) {
        (Some(name), _) => implementations::tested(name)?.program,
        (None, Some(program)) => known.rules.apply(program).map_err(Mistake::new)?,
        (None, None) => {
            let command = invocation::command();
            return Err(Mistake::with_advice(
                "nothing to compare",
                format!(
                    "name two builds, as in `{command} diff --implementation ./old --with ./new`, or a run"
                ),
            ));
        }
    };
    let old = implementations::tested(&implementation.clone().unwrap_or_else(implementations::usual))?;
    let builds = Builds { new: old.with(new), old };
    match builds.obstacle() {
        Some(obstacle) => {
            Err(Mistake::with_advice(obstacle, "compare a single run instead: pass its seed or its file"))
        }
        None => Ok(builds),
    }
}

/// The arguments that select the same builds and runs again, each after a space.
fn flags(arguments: &super::Arguments, builds: &Builds) -> String {
    let with = arguments.with.as_ref().map(|name| format!(" --with {}", quoted(name))).unwrap_or_default();
    format!(" {}{with}", implementations::flag(builds.old.name()))
}

/// The progress of the seeds. The questions come first, and their number is not known in advance.
struct Bar {
    seeds: u64,
    progress: Progress,
    stopwatch: Stopwatch,
}

impl Bar {
    fn new(seeds: u64) -> Self {
        Self { seeds, progress: Progress::without_end("cases of the exam"), stopwatch: Stopwatch::start() }
    }

    fn show(&mut self, amount: &Amount, kinds: usize) {
        if amount.seeds == 1 {
            self.progress = Progress::new(self.seeds, "seeds");
            self.stopwatch = Stopwatch::start();
        }
        let done = if amount.seeds == 0 { amount.cases } else { amount.seeds };
        self.progress.update(done, &count(kinds as u64, "change"), self.stopwatch.elapsed());
    }
}

fn json(names: [&str; 2], results: &Results, summary: &Summary, command: ShowCommand<'_>) -> Object {
    let conclusion = results.conclusion();
    let line = Object::default()
        .with("same", conclusion == Conclusion::Same)
        .with("conclusion", conclusion)
        .with("builds", names)
        .with("compared", results.amount)
        .with("notes", &summary.notes);
    if let Some(unrepeatable) = &results.unrepeatable {
        return line.with("not_deterministic", unrepeatable.build);
    }
    let of_verdicts = |(change, runs): (&VerdictChange, &ChangedRuns)| {
        Object::default()
            .with("text", change.words())
            .with("old", &change.old)
            .with("new", &change.new)
            .with("count", runs.count)
            .with("run", runs.run.to_string())
            .with("message", &runs.finding)
            .with("command", command(&runs.run.as_argument()))
    };
    let of_change = |(change, Occurrences { count, first_count, example }): (&Change, &Occurrences)| {
        let shown = Object::default()
            .with("run", example.run.to_string())
            .with("server", example.server)
            .with("situation", &example.situation)
            .with("old", &example.sides[0])
            .with("new", &example.sides[1]);
        Object::default()
            .with("text", change.to_string())
            .with("area", change.effect.area)
            .with("role", change.role)
            .with("input", change.input)
            .with("effect", &change.effect.words)
            .with("count", count)
            .with("first_count", first_count)
            .with("example", shown)
            .with("command", command(&example.as_argument()))
    };
    line.with("verdicts", Vec::from_iter(results.verdicts().into_iter().map(of_verdicts)))
        .with("declarations", &results.declarations)
        .with("changes", Vec::from_iter(results.changes().into_iter().map(of_change)))
        .with("timers", Vec::from_iter(results.timers().into_iter().map(of_change)))
        .with_any("costs", results.costs.as_ref())
}
