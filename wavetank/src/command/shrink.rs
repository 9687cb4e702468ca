//! `wavetank shrink`: shrinks a failing run to a short scenario.

use std::{
    io::{self, Write as _},
    path::{Path, PathBuf},
    time::Duration,
};

use crate::{
    early_report,
    files::{
        generated,
        page::{self, Drawing},
        saved::SavedRun,
        scenario::{self, Scenario},
    },
    minimize::{self, Effort, Found, Limit, ShrunkFailure},
    play, report, service_report,
};
use clap::Args;
use linearizability::printable::printable;
use wavetank_sim::{
    checking::checks::{FailureCause, Violation},
    failure::shrink::{self, Work},
    limits::{cutoff::Cutoff, stopwatch::Stopwatch},
    random::run::{Report, Verdict},
    script::Script,
    signature::Signature,
};

use super::{
    binaries, dump,
    duration::{parse_duration, parse_limit},
    exit::{Exit, exit_codes},
    files::{self, FOLDER, OutputKind},
    implementations,
    input::parse_count,
    interrupt::Interrupt,
    invocation,
    mistake::Mistake,
    output::Output,
    progress::Progress,
    render::{self, Object, count},
    shell::quoted,
    style::FAILED,
    target::{GivenRun, Target},
};

/// Shrink a failing run to a short scenario
///
/// Searches for a shorter run that fails the same way and saves it as a scenario: a few readable
/// steps that you can keep as a test. The search continues as long as it makes progress, or until
/// the limit set by `--runs` or `--until`. The result is the same on every machine, unless a time
/// limit or Ctrl-C stops the search.
#[derive(Debug, Args)]
#[command(after_help = concat!(
    "Examples:\n",
    "  wavetank shrink 17                        Shrink seed 17 and save the scenario in found/\n",
    "  wavetank shrink 17 --save two_votes.ron   Save it to this file, for use with `wavetank run`\n",
    "  wavetank shrink 17 --html short.html      Also write an HTML trace\n",
    "  wavetank shrink run.ron                   Shrink a saved run or a scenario\n",
    "\n",
    "After five seconds, the best result so far is shown. Press Ctrl-C to stop and keep it.\n",
    "\n",
    exit_codes!()
))]
pub(super) struct Arguments {
    #[command(flatten)]
    given: GivenRun,
    /// Approximate maximum number of runs to try
    #[arg(long, value_name = "N", value_parser = parse_count, allow_negative_numbers = true)]
    runs: Option<u64>,
    /// Stop after this much time (e.g. 30s, 5m) and keep the best scenario so far
    // `explore` calls this limit `--shrink`.
    #[arg(long, visible_alias = "shrink", value_name = "TIME", value_parser = parse_duration)]
    until: Option<Duration>,
    /// Print the result as one line of JSON
    #[arg(long)]
    json: bool,
    /// Save the scenario to this file, overwriting an existing scenario or saved run [default:
    /// found/CHECK-SEED.ron]
    #[arg(long, value_name = "FILE", value_parser = files::written_file(OutputKind::Run))]
    save: Option<PathBuf>,
    /// Write an HTML trace of the scenario, overwriting any existing HTML file
    #[arg(long, value_name = "FILE", value_parser = files::written_file(OutputKind::Page))]
    html: Option<PathBuf>,
}

/// The time limit for shrinking failures.
#[derive(Clone, Copy, Debug, Default, Args)]
pub(super) struct ShrinkTime {
    /// Total time limit for shrinking failures, or 0 to skip shrinking [default: continue while
    /// shrinking makes progress]
    #[arg(long, value_name = "TIME", value_parser = parse_limit)]
    pub(super) shrink: Option<Duration>,
}

/// The effort for the time that an option gives. In a test, the default is that of the test.
pub(super) fn effort(time: Option<Duration>) -> Effort {
    time.map_or(implementations::known().effort, Effort::For)
}

/// What is shown while a run is shrunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Shown {
    Progress,
    /// Also the fewest steps so far, from time to time.
    Previews,
}

/// The time before the fewest steps so far are shown, and before fewer ones are.
const PREVIEW_INTERVAL: Duration = Duration::from_secs(5);

/// How long after the cutoff an earlier scenario may still be played.
const TIME_FOR_EARLIER: Duration = Duration::from_millis(300);

/// A preview has fewer steps than this.
const PREVIEW_STEPS: usize = 40;

/// Shrinks a run, and prints the result.
///
/// # Errors
/// When there is nothing to run, or the file cannot be used.
pub(super) fn shrink(arguments: &Arguments, output: &mut Output) -> Result<Exit, Mistake> {
    files::assert_kept(&[&arguments.given.target], &[&arguments.html, &arguments.save])?;
    let target = arguments.given.find()?;
    let title = target.title();
    let interrupt = Interrupt::watch()?;
    let cutoff = interrupt.cutoff(arguments.until);
    let limit = match (arguments.runs, arguments.until) {
        (None, None) => effort(None).limit(&cutoff),
        (runs, until) => Limit::until(Work::Runs(runs.unwrap_or(u64::MAX)), &cutoff).due_in(until),
    };
    let given = target.scenario().map(Scenario::whole_script);
    let listed = match cutoff.apply(|| target.listed()).transpose()?.transpose() {
        Ok(listed) => listed,
        Err(verdict) => {
            render::no_failure("shrink", &title, &verdict, &[], arguments.json, output);
            return Ok(Exit::Inconclusive);
        }
    };
    let whole = listed.as_ref().map_or(Ok(None), |target| target.record(&cutoff))?;
    let Some((target, whole)) = listed.zip(whole) else {
        return Ok(render::cut_off("shrink", &title, interrupt.reason(), arguments.json, output));
    };
    let Verdict::Fail(violation) = &whole.verdict else {
        let warnings = cutoff.enter(|| target.warnings(&whole.tally.warnings));
        let evidence = target.evidence_of(&whole, &whole.verdict);
        let verdict = evidence.confirm(whole.verdict.clone());
        render::no_failure("shrink", &target.title(), &verdict, &warnings, arguments.json, output);
        return Ok(evidence.verdict(false).into());
    };
    let limit = limit.with_replay(&*target.tested.program, violation, &interrupt.cutoff(None));
    let shown = if arguments.json { Shown::Progress } else { Shown::Previews };
    let Some(shrunk_failure) = from_script(&target, &whole, given.as_ref(), &limit, shown) else {
        let ended = cutoff.is_due().then(|| interrupt.reason());
        print_unshrunk(arguments, &target, &whole, violation, ended, output);
        return Ok(Exit::Violation);
    };
    let ShrunkFailure { found, account, .. } = &shrunk_failure;
    let path =
        arguments.save.clone().unwrap_or_else(|| usual_path(Path::new(FOLDER), &violation.check, &target));
    let shorter = match arguments.save {
        None => steps_of_shorter(&path, &target, found, violation, &cutoff),
        Some(_) => None,
    };
    let written = if shorter.is_none() { write(&path, found) } else { Ok(path.display().to_string()) };
    // A device such as standard output has no place beside it.
    let is_new_file = shorter.is_none() && written.is_ok() && path.is_file();
    let original =
        if is_new_file { save_original(&path, &shrunk_failure, &target, &whole) } else { Ok(None) };
    let original_file = original.as_ref().ok().cloned().flatten();
    let drawn = arguments.html.as_ref().map_or(Ok(()), |path| {
        let drawing = Drawing::of_found(found, account, arguments.given.command("shrink"));
        files::write(OutputKind::Page, path, &page::page(&target.title(), &[drawing]))
    });
    let verdict = Verdict::Fail(account.violation.clone());
    if arguments.json {
        let line = Object::default()
            .with_verdict(&verdict)
            .with("implementation", target.implementation())
            // There is no file if no scenario was found, or if it could not be written.
            .with("scenario", found.scenario.as_ref().and(written.as_ref().ok()))
            .with("steps", found.steps())
            // An earlier scenario in that file is kept if it is shorter.
            .with("steps_of_kept_scenario", shorter)
            .with("rebuilt", shrunk_failure.is_rebuilt)
            .with_any("original", original_file)
            .with("events_before", whole.events)
            .with("events_after", account.events)
            .with("runs", found.runs)
            .with("ended_early", found.ended_early)
            .with_list(
                "other_failures",
                &shrunk_failure.others.iter().map(|other| &other.violation).collect::<Vec<_>>(),
            );
        output.json(&line);
    } else {
        let run = written.as_ref().unwrap_or(&arguments.given.target);
        let has_scenario = found.scenario.is_some() && written.is_ok();
        let subcommand = if has_scenario { "run" } else { "replay" };
        print(
            &shrunk_failure,
            &longer_command(run, &target.implementation(), Effort::of(arguments.until)),
            &implementations::to_play(subcommand, run, &target.implementation()),
            output,
        );
        print_file(&shrunk_failure, &target, &whole, written.as_ref().ok(), output);
        original_file
            .iter()
            .for_each(|file| output.line(format_args!("the original run is saved as {file}")));
        if let Some(steps) = shorter {
            let steps = count(steps as u64, "step");
            output.line(format_args!(
                "kept the existing scenario in that file, which fails the same way in {steps}"
            ));
        }
        if let Some(path) = arguments.html.as_ref().filter(|_| drawn.is_ok()) {
            output.line(format_args!("HTML trace: {}", path.display()));
        }
    }
    Ok(output.written(Exit::Violation, [written.map(drop), original.map(drop), drawn]))
}

/// Prints why a run cannot be shrunk. A run that is played from its list of actions makes new random
/// choices in the recovery phase. So it may pass there although the original run fails.
/// `ended` says why the work was cut off, if it was.
fn print_unshrunk(
    arguments: &Arguments,
    target: &Target,
    whole: &Report,
    violation: &Violation,
    ended: Option<&str>,
    output: &mut Output,
) {
    if arguments.json {
        return output
            .json(&Object::default().with_verdict(&whole.verdict).with("ended_early", ended.is_some()));
    }
    output.styled_lines(FAILED, violation);
    if minimize::is_wrong_from_the_start(whole, &target.programs) {
        return output.line("nothing to shrink: the implementation fails before a leader is elected");
    }
    if let Some(reason) = ended {
        output.line(format_args!("shrinking stopped before it found a scenario: {reason}"));
        let effort = Effort::of(arguments.until);
        let longer = longer_command(&arguments.given.target, &target.implementation(), effort);
        return output.hint(format_args!("to allow more time: {longer}"));
    }
    let is_chance = matches!(violation.cause, FailureCause::Stall(_));
    output.report(&report::paragraph(match is_chance {
        true => {
            "this run cannot be shrunk: a shortened run makes new random choices in the recovery phase, and \
             then passes. The failure depends on random choices made after the last fault"
        }
        false => "this run cannot be shrunk: replaying its recorded actions does not reproduce the failure",
    }));
    let replay = arguments.given.command("replay");
    output.hint(format_args!("to see the full trace: {replay} --trace"));
    if !is_chance {
        output.line(
            "The implementation may read a clock or use unseeded randomness. To see where runs diverge:",
        );
        output.line(format_args!("  {replay} --check-determinism"));
    }
}

/// The number of steps of the scenario in this file, if it is shorter than the one found and still
/// fails in the same way.
fn steps_of_shorter(
    path: &Path,
    target: &Target,
    found: &Found,
    violation: &Violation,
    cutoff: &Cutoff,
) -> Option<usize> {
    let present = scenario::load(path).ok()?;
    let steps = present.whole_script().steps.len();
    if found.steps() <= steps {
        return None;
    }
    let still_fails = || {
        let verdict = play::play(&present, target.subject()).verdict;
        matches!(verdict, Ok(Verdict::Fail(again)) if Signature::is_shared(&again, violation))
    };
    // Without time to play it, the shorter scenario is kept.
    cutoff.delayed(TIME_FOR_EARLIER).apply(still_fails).unwrap_or(true).then_some(steps)
}

/// Returns the default path for the scenario of a run. It is never the path of a file that a user has edited.
pub(super) fn usual_path(folder: &Path, check: &str, target: &Target) -> PathBuf {
    let name = format!("{}.ron", generated::stem(check, target.short_name()));
    files::free_scenario_path(&folder.join(name), &target.options.programs)
}

/// Writes the scenario to a file, or the list of actions if there is no scenario. Returns the path as
/// text.
///
/// # Errors
/// When the file cannot be written.
pub(super) fn write(path: &Path, found: &Found) -> Result<String, Mistake> {
    let text = match &found.scenario {
        Some(scenario) => scenario.source().to_owned(),
        None => {
            let shrink::Shrunk { options, done, .. } = found.shrunk.clone();
            SavedRun { hash: None, options, done }.to_text()
        }
    };
    let text = binaries::with_hashes(text, &found.shrunk.options.programs);
    files::write(OutputKind::Run, path, &generated::stamped(&text))?;
    Ok(path.display().to_string())
}

/// If the shrunk steps are a new run, saves the original run beside their file, and returns its path.
///
/// # Errors
/// Returns an error if the file cannot be written.
pub(super) fn save_original(
    scenario: &Path,
    shrunk_failure: &ShrunkFailure,
    target: &Target,
    whole: &Report,
) -> Result<Option<String>, Mistake> {
    if !shrunk_failure.is_rebuilt {
        return Ok(None);
    }
    // With the extension `.ron`, `run FOLDER` would replay it, and report that it diverges after a fix.
    let path = generated::free_path(&scenario.with_extension("original"));
    files::write(OutputKind::Run, &path, &generated::stamped(&target.saved_text(whole)))?;
    Ok(Some(path.display().to_string()))
}

/// Shrinks a failing run within a limit. Returns `None` if the run does not fail when it is played
/// from its list of actions, if nothing can be left out, or if it is cut off before it has a result.
pub(super) fn with_progress(target: &Target, whole: &Report, limit: &Limit) -> Option<ShrunkFailure> {
    from_script(target, whole, target.scenario().map(Scenario::whole_script).as_ref(), limit, Shown::Progress)
}

/// The same for a run that this script has led to.
fn from_script(
    target: &Target,
    whole: &Report,
    script: Option<&Script>,
    limit: &Limit,
    shown: Shown,
) -> Option<ShrunkFailure> {
    let violation = whole.verdict.violation()?;
    if !limit.cutoff.is_due() && !minimize::is_wrong_from_the_start(whole, &target.programs) {
        announce(&target.name, violation);
    }
    let stopwatch = Stopwatch::start();
    let mut progress = match limit.work {
        Work::Runs(most) if most < u64::MAX => Progress::up_to(most, "runs"),
        Work::Runs(_) | Work::Events(_) => Progress::without_end("runs"),
    };
    let mut previewed_steps = PREVIEW_STEPS;
    let mut next_preview = PREVIEW_INTERVAL;
    let show = &mut |shrink::Progress { runs, left, script, .. }: shrink::Progress<'_>| {
        let elapsed = stopwatch.elapsed();
        progress.update(runs, &so_far(left), elapsed);
        let is_due = shown == Shown::Previews && left < previewed_steps && next_preview <= elapsed;
        if let Some(script) = script
            && is_due
            && script.has_names()
        {
            previewed_steps = left;
            next_preview = elapsed + PREVIEW_INTERVAL;
            // If standard error is closed, the preview is dropped.
            progress.aside(|| _ = io::stderr().write_all(preview(script).as_bytes()));
        }
    };
    minimize::of_report(
        whole,
        &target.options,
        &|| target.subject(),
        target.seed_of(whole),
        script,
        limit,
        show,
    )
}

/// Prints a violation that is about to be shrunk. It goes with the progress, since the report repeats it.
pub(super) fn announce(run: &str, violation: &Violation) {
    for line in early_report::lines(run, violation) {
        // If standard error is closed, the line is dropped.
        _ = writeln!(anstream::stderr(), "{}", report::inert(&printable(&line.to_string())));
    }
}

/// What shrinking has achieved, for a line of progress. It has to fit a terminal of 80 columns.
pub(super) fn so_far(steps: usize) -> String {
    format!("shrunk to {}; Ctrl-C or --shrink TIME", count(steps as u64, "step"))
}

/// The fewest steps so far, while the search goes on.
fn preview(Script { cluster, steps }: &Script) -> String {
    let cluster =
        cluster.settings().map(|settings| format!(", with cluster settings {settings}")).unwrap_or_default();
    let heading = report::wrapped_behind("", &format!("best result so far{cluster}:"));
    let steps = steps.iter().map(|step| report::in_one_line(&format!("  {step}")));
    heading.into_iter().chain(steps).map(|line| line + "\n").collect()
}

/// The command that shrinks a seed or a file for longer than this effort has.
pub(super) fn longer_command(run: &str, implementation: &str, effort: Effort) -> String {
    let command = invocation::command();
    let flag = implementations::flag(implementation);
    format!("{command} shrink {} {flag} --until {}m", quoted(run), effort.longer().as_secs().div_ceil(60))
}

/// Prints the violation, and how it came about. `longer` is the command that goes on shrinking it, and
/// `replay` the one that shows it.
pub(super) fn print(shrunk_failure: &ShrunkFailure, longer: &str, replay: &str, output: &mut Output) {
    let violation = &shrunk_failure.account.violation;
    match service_report::headline(violation, &shrunk_failure.account.trace) {
        Some(headline) => output.styled(FAILED, headline, format_args!(" ({})", violation.check)),
        None => output.styled(FAILED, format_args!("{} is violated", violation.check), ""),
    }
    let before = shrunk_failure.found.notice_if_long(longer);
    let mut after = shrunk_failure.other_failures();
    if shrunk_failure.found.ended_early {
        after.push("shrinking stopped early: more time may produce a shorter scenario".to_owned());
        // The notice about a long run already has the command.
        if !shrunk_failure.found.is_long() {
            after.push(format!("  {longer}"));
        }
    }
    before.iter().for_each(|line| output.line(line));
    output.report(&report::with_early_command(shrunk_failure.report(), replay));
    after.iter().for_each(|line| output.line(line));
}

/// Prints what can be done with the file.
fn print_file(
    shrunk: &ShrunkFailure,
    target: &Target,
    whole: &Report,
    path: Option<&String>,
    output: &mut Output,
) {
    let ShrunkFailure { found, account, .. } = shrunk;
    let runs = count(found.runs, "run");
    let events = count(whole.events, "event");
    let steps = count(found.steps() as u64, "step");
    output.line("");
    output.line(format_args!("shrunk to {steps} in {runs}. The original run has {events}"));
    let Some(path) = path else { return };
    let command = |subcommand| implementations::to_play(subcommand, path, &target.implementation());
    if let Some(hint) = dump::hint_if_service(&account.trace, path, &target.implementation()) {
        output.line(hint);
    }
    match &found.scenario {
        Some(_) => output.line(format_args!("to reproduce: {}", command("run"))),
        None => output.line(format_args!(
            "this could not be expressed as a scenario, so it was written as a saved run. To reproduce: {}",
            command("replay")
        )),
    }
}
