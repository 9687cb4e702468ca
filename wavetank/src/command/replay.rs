//! `wavetank replay`: replays a run and reports on it in detail.

use std::{path::PathBuf, time::Duration};

use crate::{
    evidence::{Evidence, Topic},
    files::{
        generated,
        page::{self, Drawing},
    },
    minimize::{Effort, ShrunkFailure},
    report, run_summary, service_report,
    warning::Warning,
};
use clap::Args;
use linearizability::OutcomeCounts;
use wavetank_process::service::{Function, Settings};
use wavetank_sim::{
    checking::checks::Violation,
    cluster::{Keep, Tally, with_digests},
    limits::debugger::{self, Breakpoint},
    random::run::{Inconclusive, Report, Verdict},
};

use super::{
    determinism::{self, Record, Repeated},
    diagnosis::Diagnosis,
    dump::{self, DumpOptions},
    duration::parse_limit,
    exit::{Exit, exit_codes},
    files::{self, OutputKind},
    implementations,
    interrupt::Interrupt,
    mistake::Mistake,
    output::Output,
    render::{self, Object, number},
    shrink,
    style::OPEN,
    target::{GivenRun, Target},
    trace::TracePrinter,
};

/// Replay a run from a seed or a file
///
/// Prints the verdict. If a check failed, also prints the violated invariant and a shrunk run that
/// fails the same way. Shrinking can take half a minute, and is skipped with `--trace` or `--dump`.
#[derive(Debug, Args)]
#[command(after_help = concat!(
    "Examples:\n",
    "  wavetank replay 17                       Print the verdict for seed 17\n",
    "  wavetank replay 17 --trace | less        Print every event\n",
    "  wavetank replay 17 --html run.html       Write an HTML trace\n",
    "  wavetank replay 17 --save run.ron        Save the inputs of the run, to replay them exactly\n",
    "  wavetank replay run.ron                  Replay a saved run (exits with 3 if it diverges)\n",
    "  wavetank replay found/bug.ron            Replay a scenario\n",
    "  wavetank replay 17 ./db --dump dump      Write the disks, logs and traffic of a service\n",
    "  wavetank replay 17 --check-determinism   Check that the run is deterministic\n",
    "\n",
    exit_codes!()
))]
pub(super) struct Arguments {
    #[command(flatten)]
    given: GivenRun,
    /// Print the full trace
    #[arg(long)]
    trace: bool,
    /// Print JSON lines: the trace (with --trace), then the verdict
    #[arg(long)]
    json: bool,
    /// Run three times, once in a separate process, and compare the runs event by event
    #[arg(long)]
    check_determinism: bool,
    /// Exit when stdin is closed (used by the subprocess of --check-determinism)
    #[arg(long, hide = true)]
    end_with_input: bool,
    /// Add a digest to each message in the trace (used by the same subprocess)
    #[arg(long, hide = true)]
    digests: bool,
    /// Time limit for shrinking, or 0 to skip shrinking [default: continue while shrinking makes
    /// progress]
    #[arg(long, visible_alias = "until", value_name = "TIME", value_parser = parse_limit)]
    shrink: Option<Duration>,
    /// Write an HTML trace of the run, overwriting any existing HTML file
    #[arg(long, value_name = "FILE", value_parser = files::written_file(OutputKind::Page))]
    html: Option<PathBuf>,
    /// Save the run to this file, overwriting one that wavetank has written and nobody has edited
    #[arg(long, value_name = "FILE", value_parser = files::written_file(OutputKind::Run))]
    save: Option<PathBuf>,
    /// Write the client history for `wavetank check`, overwriting one that this option has written
    #[arg(long, value_name = "FILE", value_parser = files::written_file(OutputKind::History))]
    history: Option<PathBuf>,
    #[command(flatten)]
    dump: DumpOptions,
}

/// Repeats a run, and prints the result.
///
/// # Errors
/// When there is no such run, or its file cannot be used.
pub(super) fn replay(arguments: &Arguments, output: &mut Output) -> Result<Exit, Mistake> {
    if arguments.end_with_input {
        determinism::end_with_input();
    }
    files::assert_kept(&[&arguments.given.target], &[&arguments.html, &arguments.save, &arguments.history])?;
    let target = arguments.given.find()?;
    let breakpoint = Breakpoint::from_environment()?;
    if arguments.save.is_some() {
        target.assert_listable()?;
    }
    let stop = dump::input_of(&breakpoint, &target)?;
    let dumped_at = arguments.dump.write(&target)?;
    let mut printer = TracePrinter::new(arguments.trace, arguments.json);
    let keep = Keep { trace: true, recording: true, ..Keep::default() };
    let report = printer.stream(output, keep, |journal| {
        let play = || debugger::with_stop_of(stop, || target.play(journal));
        if arguments.digests { with_digests(play) } else { play() }
    })?;
    printer.finish(&report.trace, output);
    breakpoint.assert_reached(report.events)?;
    let repeated =
        arguments.check_determinism.then(|| check_determinism(arguments, &target, &report)).transpose()?;
    let (difference, deterministic) = match repeated {
        Some(Repeated::Different(violation)) => (Some(*violation), Some(false)),
        Some(Repeated::Same) => (None, Some(true)),
        Some(Repeated::Disturbed) | None => (None, None),
    };
    let save = |path: &PathBuf| {
        files::write(OutputKind::Run, path, &generated::stamped(&target.saved_text(&report)))
    };
    let saved = arguments.save.as_ref().map(save);
    let history = report.history.as_deref().unwrap_or_default();
    let written = arguments.history.as_ref().map(|path| files::write(OutputKind::History, path, history));
    let mut verdict = target.confirmed(verdict_of(&target, &report, difference.as_ref()));
    if let Some(scenario) = target.scenario() {
        verdict = Evidence::of_trace(scenario, &target.tested, &verdict, &report.trace).doubt(verdict);
    }
    let mut evidence = target.evidence_of(&report, &verdict);
    if arguments.check_determinism && deterministic.is_none() {
        let why = "a problem of this computer has ended a repetition of the run. Run the command again";
        evidence.doubts(Topic::Run, "the repetition", Inconclusive::EndedByHost.because(why));
    }
    let exit = evidence.verdict(verdict.violation().is_some()).into();
    let verdict = evidence.confirm(verdict);
    // Before signals are watched, since its trials have no cutoff.
    let warnings = target.warnings(&report.tally.warnings);
    let diagnosed_seed = target.seed().filter(|_| difference.is_none());
    let diagnosis = diagnosed_seed.and_then(|seed| Diagnosis::of(&target.tested, seed, &report));
    match &diagnosis {
        Some(diagnosis) if arguments.json => diagnosis.print_aside(),
        Some(diagnosis) => diagnosis.print(output),
        None => (),
    }
    let is_diagnosed = diagnosis.is_some();
    let prints_shrunk_run =
        !(arguments.json || arguments.trace || is_diagnosed || dumped_at.is_some() || stop.is_some());
    let short = match &verdict {
        Verdict::Fail(violation)
            if difference.is_none() && (arguments.html.is_some() || prints_shrunk_run) =>
        {
            let interrupt = Interrupt::watch()?.cutoff(None);
            let limit = shrink::effort(arguments.shrink).limit(&interrupt).with_replay(
                &*target.tested.program,
                violation,
                &interrupt,
            );
            shrink::with_progress(&target, &report, &limit)
        }
        _ => None,
    };
    let drawn = arguments
        .html
        .as_ref()
        .map(|path| files::write(OutputKind::Page, path, &draw(arguments, &target, &report, short.as_ref())));
    let replayed = Replayed {
        arguments,
        warnings,
        short,
        is_diagnosed,
        dumped_at,
        is_saved: matches!(saved, Some(Ok(()))),
        is_drawn: matches!(drawn, Some(Ok(()))),
        verdict,
        deterministic,
        target,
        report,
    };
    if arguments.json {
        replayed.print_json(output);
    } else {
        replayed.print(output);
    }
    Ok(output.written(exit, [saved, written, drawn].into_iter().flatten()))
}

/// Repeats the run here and, if this process is the command itself, once in another process.
/// Compares each with the first run.
fn check_determinism(arguments: &Arguments, target: &Target, report: &Report) -> Result<Repeated, Mistake> {
    let play = || Ok::<_, Mistake>(Record::from(&target.play(Keep { trace: true, ..Keep::default() })?));
    let elsewhere = |has_digests| {
        determinism::replay_elsewhere(
            &arguments.given.target,
            arguments.given.implementation.given(),
            has_digests,
        )
    };
    let first = Record::from(report);
    let again = play()?;
    if first != again || report.verdict.is_ended_by_host() {
        let with_data = || with_digests(|| Ok([play()?, play()?]));
        return determinism::locate([first, again], with_data, "in the same process");
    }
    if !implementations::known().is_program {
        return Ok(Repeated::Same);
    }
    let with_data = || Ok([with_digests(play)?, elsewhere(true)?]);
    determinism::locate([first, elsewhere(false)?], with_data, "in another process")
}

/// The verdict of a replay. This is the verdict of the run, unless the run differs from the saved
/// one, or is not the same every time. A violation is always reported.
pub(super) fn verdict_of(target: &Target, report: &Report, difference: Option<&Violation>) -> Verdict {
    if let Some(difference) = difference {
        return Verdict::Fail(difference.clone());
    }
    match (&report.verdict, target.missed_hash(report)) {
        (Verdict::Fail(_), _) | (_, None) => report.verdict.clone(),
        (verdict, _) if verdict.is_ended_by_host() => verdict.clone(),
        (verdict, Some(expected)) => {
            Verdict::Inconclusive(Inconclusive::ReplayDiverged.because(format!(
                "{}. The replay's own result was: {verdict}",
                another_run(expected, report)
            )))
        }
    }
}

/// The HTML page with the run. If the run fails, the page opens with the shrunk run.
fn draw(arguments: &Arguments, target: &Target, report: &Report, short: Option<&ShrunkFailure>) -> String {
    let given = &arguments.given;
    let whole = Drawing::of_run(&target.options, report, given.command("replay"));
    let short = short.map(|ShrunkFailure { found, account, .. }| {
        Drawing::of_found(found, account, given.command("shrink"))
    });
    page::page(&target.title(), &short.into_iter().chain([whole]).collect::<Vec<_>>())
}

/// The message for a saved run whose replay was a different run.
fn another_run(expected: &str, report: &Report) -> String {
    format!(
        "the replay diverged from the recording, so its result does not apply to the saved run. The replay's \
         hash is {}, but the file expects {expected}. Either the file or the code has changed",
        report.hash
    )
}

/// A repeated run and its verdict.
struct Replayed<'a> {
    arguments: &'a Arguments,
    target: Target,
    report: Report,
    verdict: Verdict,
    warnings: Vec<Warning>,
    /// The shrunk run, if the run fails and there is no other explanation.
    short: Option<ShrunkFailure>,
    /// Whether a diagnosis has already explained the failure.
    is_diagnosed: bool,
    /// Whether the run was the same every time, if this was checked.
    deterministic: Option<bool>,
    /// Whether the run was saved to a file.
    is_saved: bool,
    /// Whether the HTML page was written.
    is_drawn: bool,
    /// The event after which a dump was written.
    dumped_at: Option<u64>,
}

impl Replayed<'_> {
    fn virtual_time(&self) -> Duration {
        Duration::from_nanos(self.report.virtual_time.as_nanos())
    }

    fn settings(&self) -> Option<Settings> {
        let declared = self.target.programs[0].declaration();
        Some(declared.settings_with(&self.target.options.cluster.settings))
            .filter(|settings| !settings.is_empty())
    }

    fn print_json(&self, output: &mut Output) {
        let line = Object::default()
            .with_verdict(&self.verdict)
            .with("hash", self.report.hash.to_string())
            // The hash of the saved run, if the replay was a different run.
            .with_any("expected_hash", self.target.missed_hash(&self.report))
            .with("events", self.report.events)
            .with("virtual_seconds", render::seconds(self.virtual_time()))
            .with("implementation", self.target.implementation())
            .with_seed(self.target.seed())
            .with_any("deterministic", self.deterministic)
            .with_any("settings", self.settings())
            .with_any("dumped_at", self.dumped_at)
            .with("warnings", &self.warnings)
            .with("operations", self.report.operations);
        output.json(&line);
    }

    fn print(&self, output: &mut Output) {
        if self.arguments.trace {
            output.line("");
        }
        if self.verdict == Verdict::Pass {
            self.print_facts(output);
            self.print_verdict(output);
        } else {
            self.print_verdict(output);
            self.print_facts(output);
            self.print_hints(output);
        }
    }

    /// What has happened to the cluster, as far as the simulator can tell.
    fn seen(&self) -> String {
        let Tally { elections, changes, lossy_crashes, refused_messages, .. } = self.report.tally;
        let mut seen = Vec::new();
        if self.target.programs[0].declaration().service.is_none_or(|service| service.has(Function::Status)) {
            seen.push(render::count(elections, "election"));
        }
        seen.push(render::count(changes, "membership change"));
        seen.push(format!("crashes with data loss: {}", number(lossy_crashes)));
        if 0 < refused_messages {
            seen.push(format!("peer messages rejected: {}", number(refused_messages)));
        }
        seen.join(", ")
    }

    fn print_facts(&self, output: &mut Output) {
        let Report { hash, events, operations, trace, .. } = &self.report;
        let OutcomeCounts { open, completed, failed, abandoned } = *operations;
        let [answered, failed, abandoned, open] = [completed, failed, abandoned, open].map(number);
        if self.arguments.trace {
            output.line(format_args!(
                "cluster       {}",
                run_summary::cluster(&self.target.options.cluster, trace)
            ));
        }
        output.line(format_args!("events        {}", number(*events)));
        output.line(format_args!("virtual time  {}", render::duration(self.virtual_time())));
        output.line(format_args!(
            "operations    {answered} answered, {failed} failed, {abandoned} abandoned, {open} open (after all retries)"
        ));
        output.line(format_args!("seen          {}", self.seen()));
        output.line(format_args!("hash          {hash}"));
        if let Some(settings) = self.settings() {
            let pairs = Vec::from_iter(settings.iter().map(|(name, value)| format!("{name}={value}")));
            output.line(format_args!("settings      {}", pairs.join(", ")));
        }
        if let Some(path) = self.arguments.save.as_ref().filter(|_| self.is_saved) {
            output.line(format_args!("saved to      {}", path.display()));
        }
        if let Some(path) = self.arguments.html.as_ref().filter(|_| self.is_drawn) {
            output.line(format_args!("HTML trace    {}", path.display()));
        }
        if let Some((folder, event)) = self.arguments.dump.folder.as_ref().zip(self.dumped_at) {
            output.line(format_args!("dump          {}, after event {event}", folder.display()));
        }
        if self.deterministic == Some(true) {
            let runs = match implementations::known().is_program {
                true => "three runs, including one in a separate process,",
                false => "two runs",
            };
            output.line(format_args!("deterministic: {runs} produced identical events"));
        }
        render::warnings(output, &self.warnings);
    }

    fn print_verdict(&self, output: &mut Output) {
        let (style, word) = render::word(&self.verdict);
        let headline = self
            .verdict
            .violation()
            .and_then(|violation| service_report::headline(violation, &self.report.trace));
        let headline = headline.map(|words| format!(": {words}")).unwrap_or_default();
        output.styled(style, word, format_args!(": {}{headline}", self.target.title()));
        match &self.verdict {
            Verdict::Pass => (),
            Verdict::Fail(violation) => {
                self.print_violation(violation, output);
                if let Some(expected) = self.target.missed_hash(&self.report) {
                    output.styled(OPEN, "note", format_args!(": {}", another_run(expected, &self.report)));
                }
            }
            Verdict::Inconclusive(reason) => output.styled_lines(OPEN, &reason.message),
        }
    }

    fn print_hints(&self, output: &mut Output) {
        if self.short.is_some() {
            output
                .hint(format_args!("to save this as a scenario: {}", self.arguments.given.command("shrink")));
        }
        if let Some(folder) = &self.arguments.dump.folder {
            output.hint(format_args!(
                "the disks, logs, stacks and traffic are in the folder {}",
                folder.display()
            ));
        } else if let Some(hint) = dump::hint_if_service(
            &self.report.trace,
            &self.arguments.given.target,
            &self.target.implementation(),
        ) {
            output.hint(hint);
        }
        if !self.arguments.trace {
            let command = self.arguments.given.command("replay");
            output.hint(format_args!("to see the full trace: {command} --trace"));
        }
    }

    fn print_violation(&self, violation: &Violation, output: &mut Output) {
        match &self.short {
            Some(shrunk_failure) => {
                output.report(&report::stall(violation, &self.report.trace));
                output.lines(violation);
                output.line("");
                output.line("a shrunk run that fails the same way:");
                let run = &self.arguments.given.target;
                let longer = shrink::longer_command(
                    run,
                    &self.target.implementation(),
                    Effort::of(self.arguments.shrink),
                );
                let replay = self.arguments.given.command("replay") + " --trace";
                shrink::print(shrunk_failure, &longer, &replay, output);
                output.line("");
            }
            None if self.is_diagnosed => {
                output.line(violation.to_string().lines().next().unwrap_or_default());
            }
            None => {
                output.report(&report::stall(violation, &self.report.trace));
                output.lines(violation);
                output.lines(report::time_limit(&self.report.trace).unwrap_or_default());
                output.report(&report::waits(violation, &self.report.trace));
            }
        }
    }
}
