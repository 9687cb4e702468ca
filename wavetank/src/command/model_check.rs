//! `wavetank model-check`: checks every possible run within a small scope.

mod kept;

use std::{
    collections::BTreeMap,
    io::Write as _,
    ops::ControlFlow,
    path::{Path, PathBuf},
    time::Duration,
};

use clap::Args;
use kept::SearchJournal;
use linearizability::printable::printable;
use wavetank_sim::{
    exhaustive::{Ending, Searched},
    limits::{memory::MemoryLimit, stopwatch::Stopwatch},
    random::run::Verdict,
};

use super::{
    duration::parse_duration,
    exit::{Exit, exit_codes},
    files::{self, FOLDER},
    implementations,
    input::{files_and_implementation, implementation_parser},
    interrupt::Interrupt,
    mistake::Mistake,
    output::Output,
    progress::Progress,
    render::{self, Object, count, number},
    ron_file::RonFile,
    run::scenario_files,
    shrink::{self, ShrinkTime},
    style::{FAILED, OPEN, PASSED},
    target::Target,
};
use crate::{
    evidence::Evidence,
    files::{
        generated,
        io::MAX_RUN_BYTES,
        saved::SavedRun,
        scenario::folder::{self, LeftOut},
    },
    manual,
    model_check::{self, Unsearched},
};

/// Check every possible run within a small scope
///
/// A scope is a scenario with a `may` section, which lists what can happen after the script ends,
/// and how many times. Messages can be lost or delivered in any order. The model checker visits
/// every reachable state once and applies the same checks as in a random run.
#[derive(Debug, Args)]
#[command(after_help = concat!(
    "Examples:\n",
    "  wavetank model-check elections.ron                     Check every run within this scope\n",
    "  wavetank model-check scopes                            Check all scopes in a folder\n",
    "  wavetank model-check elections.ron --until 10m         Stop after ten minutes\n",
    "  wavetank model-check elections.ron --output night      Save progress; rerun to resume\n",
    "\n",
    "Press Ctrl-C to stop the search and print the results so far.\n",
    "\n",
    exit_codes!()
))]
pub(super) struct Arguments {
    /// Files that define a scope, or folders of such files. A scope is a scenario with a section such as
    /// `may: (campaign: 2)`
    #[arg(value_name = "FILE", required = true)]
    paths: Vec<PathBuf>,
    /// Implementation to run [default: the one named in the file, or raft-core]
    #[arg(long, value_name = "NAME", value_parser = implementation_parser())]
    implementation: Option<String>,
    /// Time limit per scope, including time spent before resuming (e.g. 90s, 30m, 1h30m)
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    until: Option<Duration>,
    #[command(flatten)]
    shrink_time: ShrinkTime,
    /// Save progress to this folder. Rerun the same command to resume an interrupted search
    #[arg(long, value_name = "FOLDER")]
    output: Option<PathBuf>,
    /// Print the result as one line of JSON
    #[arg(long)]
    json: bool,
}

/// Searches every scope, and prints the results. After a mistake in one of several, the others are
/// still searched.
///
/// # Errors
/// When a folder cannot be read or has no scenario, and when the only file cannot be searched.
pub(super) fn model_check(arguments: &Arguments, output: &mut Output) -> Result<Exit, Mistake> {
    let (paths, implementation) =
        files_and_implementation(&arguments.paths, arguments.implementation.as_deref());
    let mut evidence = Evidence::default();
    let files = scenario_files(paths, &mut evidence)?;
    let find = |file: &PathBuf| {
        let text = files::read_text(file, MAX_RUN_BYTES)?;
        let path = file.display().to_string();
        // A damaged scope must not count as a file without one.
        if RonFile::of(&text).is_none() && !folder::is_scenario(file) {
            return Err(Mistake::NoScope { path });
        }
        Target::in_text(&path, &text, implementation, RonFile::Scenario)
    };
    // While files are read, a signal ends the command at once.
    let targets = Vec::from_iter(files.iter().map(find));
    let interrupt = Interrupt::watch()?;
    let is_alone = targets.len() == 1;
    let (mut has_failed, mut without_scope) = (false, Vec::new());
    let mut errors = None;
    for (file, target) in files.iter().zip(targets) {
        let searched = target.and_then(|target| {
            // Each search has a folder of its own.
            let folder = arguments.output.as_ref();
            let folder =
                folder.map(|folder| if is_alone { folder.clone() } else { folder.join(target.short_name()) });
            search(arguments, target, folder.as_deref(), &interrupt, output)
        });
        let mistakes = match searched {
            Ok(ScopeResult { verdict, steps, other_values, unwritten }) => {
                has_failed |= verdict.violation().is_some();
                evidence.append(Evidence::of_run(&file.display().to_string(), &verdict, steps));
                evidence.append(other_values);
                unwritten
            }
            // Folders may also have scenarios that only one run follows.
            Err(Mistake::NoScope { path }) if !is_alone => {
                without_scope.push(path);
                Vec::new()
            }
            Err(mistake) if !is_alone => vec![mistake],
            Err(mistake) => return Err(mistake),
        };
        errors = errors.max(mistakes.iter().map(|mistake| output.mistake(mistake)).max());
        output.flush();
    }
    if without_scope.len() == files.len() {
        let paths = Vec::from_iter(paths.iter().map(|path| path.display().to_string()));
        return Err(Mistake::NoScope { path: paths.join(", ") });
    }
    for path in without_scope {
        evidence.leave_out(&LeftOut { path: path.into(), reason: "it has no `may` section" });
    }
    for line in evidence.untested_lines() {
        // Each line of JSON is the result of a scope.
        if arguments.json {
            _ = writeln!(anstream::stderr(), "{}", printable(&line));
        } else {
            output.line(line);
        }
    }
    let exit = Exit::from(evidence.verdict(has_failed));
    Ok(errors.map_or(exit, |errors| exit.max(errors)))
}

/// What the search of a scope has printed.
struct ScopeResult {
    verdict: Verdict,
    steps: u64,
    /// The values of the implementation's settings that the search has left out.
    other_values: Evidence,
    /// The errors of the files that could not be written.
    unwritten: Vec<Mistake>,
}

/// A violation that is found at the end of the time limit is still shrunk for this long.
const MIN_SHRINK_TIME: Duration = Duration::from_millis(500);

/// Searches one scope, and prints the result.
fn search(
    arguments: &Arguments,
    target: Target,
    folder: Option<&Path>,
    interrupt: &Interrupt,
    output: &mut Output,
) -> Result<ScopeResult, Mistake> {
    let (searched, wall, kept) = match visit(arguments, &target, folder, interrupt)? {
        Ok(found) => found,
        Err(verdict) => {
            if arguments.json {
                output.json(&Object::default().with_verdict(&verdict));
            } else {
                output.lines(format_args!(
                    "the run ended during the script, before the search could start: {verdict}"
                ));
                let command = implementations::to_play("run", &target.name, &target.implementation());
                output.line(format_args!("to see what happens: {command}"));
            }
            return Ok(ScopeResult {
                verdict: *verdict,
                steps: 0,
                other_values: Evidence::default(),
                unwritten: Vec::new(),
            });
        }
    };
    let (name, implementation, steps) = (target.name.clone(), target.implementation(), searched.steps);
    let verdict =
        Evidence::of_run(&name, &searched.verdict(), steps).confirm(target.confirmed(searched.verdict()));
    let scope = target.scenario().filter(|_| verdict.violation().is_none());
    let other_values =
        scope.map(|scope| Evidence::of_other_values(scope, &target.tested)).unwrap_or_default();
    let settings = target.programs[0].declaration().settings_with(&target.options.cluster.settings);
    if !arguments.json {
        print(&format!("{name} on {implementation}"), &searched, &verdict, wall, output);
        if let Ending::Unfinished(_) = searched.ending {
            output.line(match (folder, arguments.until) {
                (None, _) => "use --output FOLDER to make the search resumable",
                (Some(_), None) => "to resume, rerun the same command",
                (Some(_), Some(_)) => "to resume, rerun the same command with a longer --until",
            });
        }
    }
    let mut written = None;
    let mut original = Ok(None);
    let mut ended_early = false;
    if let Ending::Violation { violation, recording } = &searched.ending {
        let path = shrink::usual_path(folder.unwrap_or(Path::new(FOLDER)), &violation.check, &target);
        let target = target.with_recording(recording.clone());
        let effort = shrink::effort(arguments.shrink_time.shrink);
        let left = arguments.until.map(|until| until.saturating_sub(wall).max(MIN_SHRINK_TIME));
        let cutoff = interrupt.cutoff(effort.time().or(left));
        let limit = effort.limit(&cutoff);
        if let Some(whole) = target.record(&cutoff)?
            && let Some(shrunk_failure) = shrink::with_progress(&target, &whole, &limit)
        {
            written = Some(shrink::write(&path, &shrunk_failure.found));
            if !arguments.json {
                let run = path.display().to_string();
                let longer = shrink::longer_command(&run, &target.implementation(), effort);
                let replay = implementations::to_play("run", &run, &target.implementation());
                shrink::print(&shrunk_failure, &longer, &replay, output);
            }
            original = shrink::save_original(&path, &shrunk_failure, &target, &whole);
            ended_early = shrunk_failure.found.ended_early;
        } else {
            // There is no time for a scenario, but the way to the violation must not be lost.
            let saved = SavedRun { hash: None, options: target.options.clone(), done: recording.clone() };
            let text = generated::stamped(&saved.to_text());
            written =
                Some(files::write(files::OutputKind::Run, &path, &text).map(|()| path.display().to_string()));
            ended_early = cutoff.is_due();
        }
    }
    let scenario = written.as_ref().and_then(|written| written.as_ref().ok());
    let original_file = original.as_ref().ok().and_then(Option::as_ref);
    if arguments.json {
        let line = Object::default()
            .with("file", name)
            .with_verdict(&verdict)
            .with("implementation", implementation)
            .with("settings", settings)
            .with("states", searched.states)
            .with("steps", searched.steps)
            .with("depth", searched.depth)
            .with("kinds", searched.kinds.into_iter().collect::<BTreeMap<_, _>>())
            .with("checks", searched.checks)
            .with("scenario", scenario)
            .with_any("original", original_file)
            .with("shrinking_ended_early", ended_early)
            .with("wall_seconds", render::seconds(wall));
        output.json(&line);
    } else if let Some(path) = scenario {
        output.line("");
        if let Some(file) = original_file {
            output.line(format_args!("the original run is saved as {file}"));
        }
        output.line(format_args!("to reproduce: {}", implementations::to_play("run", path, &implementation)));
    }
    let files = [written.transpose().map(drop), original.map(drop), kept];
    Ok(ScopeResult {
        verdict,
        steps,
        other_values,
        unwritten: files.into_iter().filter_map(Result::err).collect(),
    })
}

/// What a search has found, how long it took, and whether it could be written to its folder.
type Visited = (Searched, Duration, Result<(), Mistake>);

/// Visits the states of a scope. If its script already ends the run, returns the verdict.
fn visit(
    arguments: &Arguments,
    target: &Target,
    folder: Option<&Path>,
    interrupt: &Interrupt,
) -> Result<Result<Visited, Box<Verdict>>, Mistake> {
    let no_scope = || Mistake::NoScope { path: target.name.clone() };
    let scenario = target.scenario().ok_or_else(no_scope)?;
    let opened = folder.map(|folder| SearchJournal::open(folder, target, scenario.source())).transpose()?;
    let (mut journal, so_far) = opened.unzip();
    let (begun, before) = so_far.unwrap_or_default();
    let (memory, stopwatch) = (MemoryLimit::find(), Stopwatch::start());
    let elapsed = || before + stopwatch.elapsed();
    let cutoff = interrupt.cutoff(arguments.until.map(|until| until.saturating_sub(before)));
    let (mut kept, mut progress) = (Ok(()), Progress::without_end("states"));
    let go_on = |searched: &Searched| {
        let elapsed = elapsed();
        kept = journal.as_mut().map_or(Ok(()), |journal| journal.write(searched, elapsed));
        let left = arguments.until.map(|until| until.saturating_sub(elapsed));
        let time = left.map(|left| format!(", {} left", render::duration(left))).unwrap_or_default();
        let depth = count(searched.depth, "step");
        progress.update(searched.states, &format!("up to {depth} deep{time}"), elapsed);
        let reasons = [
            (left.is_some_and(|left| left.is_zero()), "the time limit was reached"),
            (kept.is_err(), "progress could not be saved"),
            (interrupt.has_come(), "the search was interrupted"),
        ];
        let reason = reasons.into_iter().find(|(ends, _)| *ends).map(|(_, reason)| reason.to_owned());
        memory.excess().or(reason).map_or(ControlFlow::Continue(()), ControlFlow::Break)
    };
    match cutoff.enter(|| model_check::continue_search(begun, scenario, || target.subject(), go_on)) {
        Ok(searched) => Ok(Ok((searched, elapsed(), kept))),
        Err(Unsearched::Failed(verdict)) => Ok(Err(verdict)),
        Err(Unsearched::Mistake(mistake)) => Err(Mistake::Scenario(*mistake)),
        Err(Unsearched::Unrecognised(reason)) => {
            let problem = format!("cannot model-check {}: {reason}", target.implementation());
            let page = manual::page("exhaustive.md");
            Err(Mistake::with_advice(problem, format!("see {page} for the requirements")))
        }
        Err(_) => Err(no_scope()),
    }
}

fn print(title: &str, searched: &Searched, verdict: &Verdict, wall: Duration, output: &mut Output) {
    let Searched { states, steps, depth, kinds, checks, unrecognised, .. } = searched;
    let kinds = kinds.iter().map(|(name, times)| format!("{name} {}", number(*times))).collect::<Vec<_>>();
    output.line(format_args!("{} tried: {}", count(*steps, "step"), kinds.join(", ")));
    let idle = checks.iter().filter(|(_, exercised)| !**exercised).map(|(name, _)| *name).collect::<Vec<_>>();
    if !idle.is_empty() {
        output.line(format_args!("checks that were not exercised: {}", idle.join(", ")));
    }
    if let Some((times, reason)) = unrecognised {
        let states = count(*times, "state");
        output.line(format_args!(
            "{states} could not be identified and may have been visited more than once: {reason}"
        ));
    }
    let (states, wall) = (count(*states, "state"), render::duration(wall));
    let what = format!("{states} of {title}, up to {} deep, in {wall}", count(*depth, "step"));
    match verdict {
        Verdict::Pass => output.styled(PASSED, "every run in this scope passed", format_args!(": {what}")),
        Verdict::Inconclusive(reason) => {
            output.styled(OPEN, "inconclusive", format_args!(": {reason}"));
            output.line(what);
        }
        Verdict::Fail(violation) => {
            output.line(what);
            output.styled_lines(FAILED, violation);
        }
    }
}
