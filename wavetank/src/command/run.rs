//! `wavetank run`: runs scenarios and saved runs.

mod case;
mod ignored;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

use crate::{
    evidence::{Evidence, Topic, features},
    files::{
        page::{self, Drawing, Row},
        scenario::{self, Scenario, folder},
    },
    known::{Gate, ScenarioName, Source},
    play::{self, Outcome},
    service_report,
    warning::Warning,
};
use clap::Args;
use wavetank_sim::{
    checking::checks::FailureCause,
    cluster::event::{Event, What},
    random::run::{Report, Verdict},
};

use super::{
    dump,
    exit::{Exit, exit_codes},
    files::{self, OutputKind},
    implementations,
    input::{Seeds, files_and_implementation, implementation_parser, parse_seed, parse_seeds, seed},
    invocation,
    known::KnownOptions,
    lab, memory,
    mistake::Mistake,
    output::Output,
    render::{self, Object, count, number},
    replay,
    shell::quoted,
    style::OPEN,
    target::Target,
    trace::TracePrinter,
};
use case::Case;

/// Run scenarios
///
/// A scenario is a file that describes, step by step, what happens in a cluster and what to expect.
/// No other faults are injected. If you pass a folder, every .ron file in it is run, but no subfolder. Each variant of
/// a scenario is run too. A step that is impossible or has no effect is reported as an error in the file.
#[derive(Debug, Args)]
#[command(after_help = concat!(
    "Examples:\n",
    "  wavetank run found                                    Run all scenarios in a folder\n",
    "  wavetank run found/bug.ron --trace                    Run one scenario and print every event\n",
    "  wavetank run found/bug.ron --seeds 100                Run it with 100 different timings\n",
    "  wavetank run found --html found.html                  Write an HTML report of all scenarios\n",
    "  wavetank run found --implementation ./my-raft         Run them on a different implementation\n",
    "\n",
    exit_codes!()
))]
pub(super) struct Arguments {
    /// Scenarios, saved runs, or folders that contain them
    #[arg(value_name = "FILE", required = true)]
    paths: Vec<PathBuf>,
    /// Implementation to run [default: the one named in the file, or raft-core]
    #[arg(long, value_name = "NAME", value_parser = implementation_parser())]
    implementation: Option<String>,
    /// Seed for the timers and the goroutine order in scenarios [default: the one in the file, or 0]
    #[arg(long, value_name = "SEED")]
    timer_seed: Option<u64>,
    /// Run each scenario with N seeds (or a range: 5..20) for its timers and latencies, and
    /// report the first that fails
    #[arg(long, value_name = "N", value_parser = parse_seeds, conflicts_with_all = ["seed", "timer_seed", "trace"])]
    seeds: Option<Seeds>,
    /// Run each scenario with one of the seeds of --seeds. Seed 0 is the scenario as written
    #[arg(long, value_name = "SEED", value_parser = parse_seed, conflicts_with = "timer_seed")]
    seed: Option<u64>,
    /// Print the trace of each run
    #[arg(long)]
    trace: bool,
    /// Write an HTML report of the runs, overwriting any existing HTML file
    #[arg(long, value_name = "FILE", value_parser = files::written_file(OutputKind::Page))]
    html: Option<PathBuf>,
    #[command(flatten)]
    known: KnownOptions,
    /// Print JSON lines: the trace (with --trace) and verdict of each scenario, then a summary
    #[arg(long)]
    json: bool,
}

/// The number of scenarios for each verdict.
#[derive(Debug, Default)]
struct Counts {
    scenarios: u64,
    passed: u64,
    failed: u64,
    /// Scenarios that ended with a known failure. They do not count as `failed`.
    known: u64,
    inconclusive: u64,
    /// Files with a mistake.
    mistaken: u64,
}

/// Plays scenarios. After a mistake in one of them, the others are still played.
///
/// # Errors
/// When a folder cannot be read or has no scenario.
pub(super) fn run(arguments: &Arguments, output: &mut Output) -> Result<Exit, Mistake> {
    let (paths, implementation) =
        files_and_implementation(&arguments.paths, arguments.implementation.as_deref());
    refuse_seed(paths, implementation)?;
    // An unknown name is a mistake of the command, and not of each file.
    implementations::known().find(implementation.map(str::to_owned).as_slice())?;
    let gate = arguments.known.open()?;
    let mut counts = Counts::default();
    let mut evidence = Evidence::default();
    let mut all = Vec::new();
    let mut played_by = BTreeSet::new();
    let mut warnings = BTreeMap::new();
    let mut tried = BTreeMap::new();
    let files = scenario_files(paths, &mut evidence)?;
    files::assert_kept(&files, &[&arguments.html])?;
    for case in files.iter().flat_map(|path| Case::all_in(path, implementation)) {
        let mut printer = TracePrinter::new(arguments.trace, arguments.json);
        let mut played = play_seeds(arguments, &gate, |seed| {
            let played = PlayedFile::of(&case, arguments.timer_seed, seed, &mut printer, output);
            played.add_warnings(&mut warnings);
            played
        });
        if let (Some(target), Ok(verdict)) = (&mut played.target, &mut played.outcome.verdict) {
            // Each file loads its implementation again, and a profile belongs to one of these copies.
            let first = tried.entry(target.implementation()).or_insert_with(|| target.tested.clone());
            target.tested.clone_from(first);
            *verdict = target.confirmed(verdict.clone());
            if let Some(scenario) = target.scenario() {
                let evidence = Evidence::of_trace(scenario, &target.tested, verdict, &played.outcome.trace);
                *verdict = evidence.doubt(verdict.clone());
            }
        }
        // A scenario that has tested nothing does not show that its bug is fixed.
        if played.has_passed() {
            gate.note_clean(Source::Scenario(&played.name_in(&gate)));
        }
        played_by.extend(played.target.as_ref().map(Target::implementation));
        counts.add(&played);
        if let (Some(target), Ok(verdict)) = (&played.target, &played.outcome.verdict) {
            evidence.append(target.evidence(verdict));
            if let Some(scenario) = target.scenario().filter(|_| played.has_passed()) {
                features::list_other_values_of(scenario, &target.tested, &mut evidence);
            }
        }
        if !played.has_passed() {
            memory::note(counts.exit(&evidence));
        }
        played.print(arguments, &printer, output);
        output.flush();
        all.extend(arguments.html.is_some().then_some(played));
    }
    let played_by = played_by.into_iter().collect::<Vec<_>>().join(", ");
    let known = gate.finish().map_err(Mistake::Known)?;
    known.record_in(&mut evidence);
    let exit = counts.exit(&evidence);
    // Otherwise the line of a scenario says why.
    let objection = evidence.objection(false).filter(|_| counts.passed + counts.known == counts.scenarios);
    if arguments.json {
        let left_out = evidence.missing().filter(|missing| missing.topic == Topic::File);
        let left_out = Vec::from_iter(left_out.map(|missing| missing.name));
        let line = counts.to_json().with_list("left_out", &left_out).with_any("objection", objection);
        let unused_values = Vec::from_iter(BTreeSet::from_iter(features::about_values(&evidence)));
        output.json(&line.with_list("unused_values", &unused_values).with_known(&known));
    } else {
        output.report(&known.lines());
        render::warnings(output, &warnings.into_values().collect::<Vec<_>>());
        evidence.untested_lines().iter().for_each(|line| output.line(line));
        counts.print(&played_by, exit, arguments, output);
        if let Some(objection) = objection {
            output.styled_lines(OPEN, format_args!("inconclusive: {objection}"));
        }
    }
    let drawn = arguments.html.as_ref().map(|path| draw(path, &all, &played_by));
    Ok(output.written(exit, drawn))
}

/// Plays a file with each seed, and returns the run to report: the first one with a new problem, or else
/// one with a known failure, or else the first.
fn play_seeds(
    arguments: &Arguments,
    gate: &Gate,
    mut play: impl FnMut(Option<u64>) -> PlayedFile,
) -> PlayedFile {
    let first = arguments.seeds.map(|seeds| seeds.first.unwrap_or(0));
    let mut reported = play(first.or(arguments.seed));
    reported.pass_through(gate);
    for offset in 1..arguments.seeds.map_or(1, |seeds| seeds.count) {
        // A saved run has its own timing.
        if reported.scenario().is_none() || !(reported.has_passed() || reported.is_known) {
            break;
        }
        let mut played = play(first.map(|first| first + offset));
        played.pass_through(gate);
        if !played.has_passed() {
            reported = played;
        }
    }
    reported
}

/// Refuses a seed that stands in the place of the files.
fn refuse_seed(paths: &[PathBuf], implementation: Option<&str>) -> Result<(), Mistake> {
    let [path] = paths else { return Ok(()) };
    let Some(seed) = path.to_str().and_then(seed).filter(|_| !path.exists()) else { return Ok(()) };
    let flag = implementation.map(|name| format!(" {}", implementations::flag(name))).unwrap_or_default();
    Err(Mistake::with_advice(
        format!("file {} does not exist, and `run` does not accept seeds", path.display()),
        format!("to run this seed: {} replay {seed}{flag}", invocation::command()),
    ))
}

/// Writes the page with all scenarios that could be played.
fn draw<'p>(path: &Path, all: &'p [PlayedFile], implementation: &str) -> Result<(), Mistake> {
    let drawings = all.iter().filter_map(PlayedFile::draw).collect::<Vec<_>>();
    let title = |runs: &str| format!("{runs}, run on {implementation}");
    let page = match &drawings[..] {
        [only] => page::page(&title(&only.name), &drawings),
        _ => {
            let title = title(&count(drawings.len() as u64, "scenario"));
            let row = |drawing: Drawing<'p>| Row {
                chapter: "scenarios",
                id: None,
                result: render::word(&drawing.verdict).1,
                meaning: None,
                reason: None,
                drawing,
            };
            page::with_table(&title, &drawings.into_iter().map(row).collect::<Vec<_>>())
        }
    };
    files::write_page("HTML trace", path, &page)
}

impl Counts {
    fn to_json(&self) -> Object {
        Object::default()
            .with("scenarios", self.scenarios)
            .with("passed", self.passed)
            .with("failed", self.failed)
            .with("known", self.known)
            .with("inconclusive", self.inconclusive)
            .with("mistaken", self.mistaken)
    }

    fn add(&mut self, played: &PlayedFile) {
        self.scenarios += 1;
        *match &played.outcome.verdict {
            _ if played.is_known => &mut self.known,
            Ok(Verdict::Pass) => &mut self.passed,
            Ok(Verdict::Fail(_)) => &mut self.failed,
            Ok(Verdict::Inconclusive(_)) => &mut self.inconclusive,
            Err(_) => &mut self.mistaken,
        } += 1;
    }

    fn exit(&self, evidence: &Evidence) -> Exit {
        let exit = Exit::from(evidence.verdict(0 < self.failed));
        if self.mistaken == 0 { exit } else { exit.max(Exit::BadInput) }
    }

    fn print(&self, played_by: &str, exit: Exit, arguments: &Arguments, output: &mut Output) {
        let played_by = if played_by.is_empty() { String::new() } else { format!(" on {played_by}") };
        let known = if self.known == 0 { String::new() } else { format!(", {} known", number(self.known)) };
        let scenarios = count(self.scenarios, "scenario");
        let [passed, failed, inconclusive, mistaken] =
            [self.passed, self.failed, self.inconclusive, self.mistaken].map(number);
        output.line(format_args!(
            "{scenarios}{played_by}: {passed} passed, {failed} failed, {inconclusive} inconclusive, {mistaken} with errors{known}"
        ));
        if exit == Exit::Violation && !arguments.trace && arguments.seeds.is_none() {
            output.hint("use --trace to see what happened");
        }
    }
}

/// The scenario files at these paths; for a folder, all scenarios in it, sorted by name. Records what
/// the folders leave out.
pub(super) fn scenario_files(paths: &[PathBuf], evidence: &mut Evidence) -> Result<Vec<PathBuf>, Mistake> {
    let mut files = Vec::new();
    let named = Vec::from_iter(paths.iter().filter_map(|path| path.canonicalize().ok()));
    for path in paths {
        if path.is_dir() {
            let unreadable = |source| Mistake::unreadable(path, &source);
            let found = scenario::files_in(path).map_err(unreadable)?;
            for left_out in folder::left_out_of(path).map_err(unreadable)? {
                if !left_out.path.canonicalize().is_ok_and(|path| named.contains(&path)) {
                    evidence.leave_out(&left_out);
                }
            }
            if found.is_empty() {
                let problem = format!("no scenarios found in {}: it contains no .ron files", path.display());
                let flag = implementations::flag(&path.to_string_lossy());
                let advice = lab::has_go_files(path).then(|| format!("to test a lab solution, use {flag}"));
                return Err(Mistake::Other { problem, advice });
            }
            files.extend(found);
        } else {
            files.push(path.clone());
        }
    }
    Ok(files)
}

/// A [`Case`] and its result.
struct PlayedFile {
    file: String,
    name: String,
    /// The run, if the file could be read.
    target: Option<Target>,
    outcome: Outcome,
    warnings: Vec<Warning>,
    /// Whether it ended with a known failure.
    is_known: bool,
    /// The seed for the timing of a scenario, if the command line asks for one.
    seed: Option<u64>,
    /// Warnings about the settings that do not reach the implementation.
    ignored: Vec<String>,
}

impl PlayedFile {
    /// Plays a case.
    fn of(
        case: &Case,
        timer_seed: Option<u64>,
        seed: Option<u64>,
        printer: &mut TracePrinter,
        output: &mut Output,
    ) -> Self {
        let Case { file, name, target } = case.clone();
        let played = target.and_then(|mut target| {
            if let Some(seed) = timer_seed {
                target.seed_timers(seed);
            }
            if let Some((scenario, seed)) = target.scenario_mut().zip(seed) {
                scenario.vary_timing(seed);
            }
            let (outcome, tally) = match target.scenario() {
                Some(scenario) => printer.stream(output, play::TRACE, |journal| {
                    play::play_with(scenario, target.subject(), journal, &mut play::as_written)
                }),
                None => {
                    let report = printer.stream(output, play::TRACE, |journal| target.play(journal));
                    let report = report.map_err(|mistake| case::in_file(&file, "", mistake))?;
                    let verdict = Ok(replay::verdict_of(&target, &report, None));
                    let Report { trace, events, hash, tally, .. } = report;
                    (Outcome { verdict, passed_over: Vec::new(), trace, events, hash }, tally)
                }
            };
            let warnings = target.warnings(&tally.warnings);
            Ok((Some(target), outcome, warnings))
        });
        let (target, outcome, warnings) =
            played.unwrap_or_else(|mistake| (None, Outcome::refused(mistake), Vec::new()));
        let seed = target.as_ref().and_then(Target::scenario).and(seed);
        Self { file, name, target, outcome, warnings, is_known: false, seed, ignored: Vec::new() }
    }

    fn has_passed(&self) -> bool {
        self.outcome.verdict == Ok(Verdict::Pass)
    }

    /// The command that prints the trace of this run.
    fn trace_command(&self, target: &Target) -> String {
        let flag = implementations::flag(&target.implementation());
        let seed = self.seed.map(|seed| format!(" --seed {seed}")).unwrap_or_default();
        format!("{} run {} {flag}{seed} --trace", invocation::command(), quoted(&self.file))
    }

    fn name_in(&self, gate: &Gate) -> ScenarioName {
        gate.scenario_name(Path::new(&self.file), &self.name)
    }

    /// Reports the warnings and a failure to the gate, and notes whether the gate knows that. Only a failure that is
    /// not known may be put down to an ignored setting.
    fn pass_through(&mut self, gate: &Gate) {
        let name = self.name_in(gate);
        if self.outcome.verdict.is_ok() {
            gate.note_warnings(Source::Scenario(&name), self.warnings.iter().map(Warning::rule));
        }
        if let Ok(Verdict::Fail(violation)) = &self.outcome.verdict {
            self.is_known = gate.admits(violation, Source::Scenario(&name));
        }
        if let Some(target) = self.target.as_ref().filter(|_| !self.is_known) {
            self.ignored = ignored::account_for_settings(target, &mut self.outcome);
        }
    }

    /// Adds to the warnings of earlier files. Each implementation gets one for each rule.
    fn add_warnings(&self, all: &mut BTreeMap<(String, String), Warning>) {
        let Some(target) = &self.target else { return };
        for warning in &self.warnings {
            all.entry((target.implementation(), warning.rule().to_owned()))
                .and_modify(Warning::count_another_run)
                .or_insert_with(|| warning.clone().in_run(&self.file));
        }
    }

    fn scenario(&self) -> Option<&Scenario> {
        self.target.as_ref()?.scenario()
    }

    /// The run, for the HTML page; `None` if the file has a mistake.
    fn draw(&self) -> Option<Drawing<'_>> {
        let (target, verdict) = (self.target.as_ref()?, self.outcome.verdict.clone().ok()?);
        Some(Drawing {
            name: self.name.replace('_', " "),
            verdict,
            members: target.options.cluster.founding_members(),
            trace: &self.outcome.trace,
            scenario: self.scenario(),
            command: self.trace_command(target),
        })
    }

    /// The trace, without the message of a violation that the verdict will print.
    fn trace_before_verdict(&self) -> Vec<Event> {
        let mut trace = self.outcome.trace.clone();
        let Ok(Verdict::Fail(violation)) = &self.outcome.verdict else { return trace };
        for event in &mut trace {
            if let What::Violation { message, .. } = &mut event.what
                && *message == violation.message
                && !self.is_known
            {
                "violated, see below".clone_into(message);
            }
        }
        trace
    }

    fn print(&self, arguments: &Arguments, printer: &TracePrinter, output: &mut Output) {
        let Outcome { verdict, passed_over, trace, .. } = &self.outcome;
        match (arguments.trace, arguments.json) {
            (false, _) => (),
            (true, true) => printer.finish(trace, output),
            (true, false) => printer.finish(&self.trace_before_verdict(), output),
        }
        if let Err(mistake) = verdict {
            output.mistake(&Mistake::Scenario(mistake.clone()));
        }
        if arguments.json {
            self.print_json(output);
            return;
        }
        let Ok(verdict) = verdict else { return self.print_notes(arguments, output) };
        let (style, word) = if self.is_known { (OPEN, "known") } else { render::word(verdict) };
        let why = match verdict {
            Verdict::Fail(violation) if self.is_known => format!(": {}", violation.check),
            Verdict::Pass if passed_over.is_empty() && self.scenario().is_some_and(Scenario::is_scope) => {
                let command = invocation::command();
                format!(
                    " (script only); to check every run, use `{command} model-check {}`",
                    quoted(&self.file)
                )
            }
            // Another implementation may still break it, such as the one in which this was found.
            Verdict::Pass if passed_over.is_empty() => {
                match self.target.as_ref().zip(self.scenario().and_then(Scenario::breaks)) {
                    Some((target, check)) => {
                        format!(": {} does not violate {check}", target.implementation())
                    }
                    None => String::new(),
                }
            }
            Verdict::Pass => {
                format!(
                    ", skipping steps that had nothing left to do or waited in vain: {}",
                    passed_over.join(", ")
                )
            }
            Verdict::Fail(violation) if matches!(violation.cause, FailureCause::Step(_)) => {
                format!(": {}", violation.message)
            }
            Verdict::Fail(violation) => match service_report::headline(violation, trace) {
                Some(headline) => format!(": {headline}\n{violation}"),
                None => format!(": {violation}"),
            },
            Verdict::Inconclusive(reason) => format!(": {reason}"),
        };
        // The cause of a stall comes before its consequence.
        let stall = verdict
            .violation()
            .filter(|_| !self.is_known)
            .and_then(|it| Some((it, it.cause.diagnosis().name()?)));
        let why = stall.map_or(why, |(violation, name)| format!(": {name}\n{violation}"));
        let mut why = why.lines();
        output.styled(style, word, format_args!("  {}{}", self.name, why.next().unwrap_or_default()));
        stall.iter().for_each(|(violation, _)| output.report(&crate::report::stall(violation, trace)));
        why.chain(crate::report::time_limit(trace).filter(|_| !self.is_known))
            .for_each(|line| output.line(line));
        if let Verdict::Fail(violation) = verdict
            && !self.is_known
        {
            if let Some(translation) = crate::report::in_their_code(violation, trace) {
                output.line(translation);
            }
            output.report(&crate::report::waits(violation, trace));
            if let Some(target) = &self.target
                && let Some(hint) = dump::hint_if_service(trace, &self.file, &target.implementation())
            {
                output.line(hint);
            }
        }
        self.print_notes(arguments, output);
    }

    /// Prints what follows the verdict or the error.
    fn print_notes(&self, arguments: &Arguments, output: &mut Output) {
        if let (Some(seeds), Some(seed), Some(target)) = (arguments.seeds, self.seed, &self.target) {
            match self.has_passed() {
                true => output.line(format_args!("  with {}", count(seeds.count, "seed"))),
                false => output
                    .line(format_args!("  with seed {seed}. To reproduce: {}", self.trace_command(target))),
            }
        }
        if let Some(allowed) = self.target.as_ref().map(|target| &target.options.cluster.allow)
            && !allowed.is_empty()
        {
            output.line(format_args!("  this file turns off these rules: {}", allowed.join(", ")));
        }
        for caveat in self.caveats() {
            output.styled(OPEN, "warning", format_args!(": {caveat}"));
        }
        if arguments.trace && self.outcome.verdict.is_ok() {
            output.line("");
        }
    }

    /// Returns the warnings about settings, and those about a service that are not part of a violation's report.
    fn caveats(&self) -> Vec<&String> {
        Event::backdrop(&self.outcome.trace)
            .filter(|_| self.has_passed())
            .iter()
            .flat_map(|it| &it.warnings)
            .chain(&self.ignored)
            .collect()
    }

    fn print_json(&self, output: &mut Output) {
        let Outcome { verdict, passed_over, events, hash, .. } = &self.outcome;
        let line = Object::default().with("file", &self.file).with("name", &self.name);
        let line = line.with_any("variant", self.scenario().and_then(|scenario| scenario.variant.as_ref()));
        let line = match verdict {
            Ok(verdict) => line.with_verdict(verdict),
            Err(mistake) => {
                let mistake = Object::default()
                    .with("line", mistake.line())
                    .with("column", mistake.column())
                    .with("text", mistake.text())
                    .with("problem", mistake.problem())
                    .with("expected", mistake.expected());
                line.with("verdict", "mistake").with("mistake", mistake)
            }
        };
        // What could not be read was not played.
        let (hash, events) = self.target.as_ref().map(|_| (hash.to_string(), events)).unzip();
        let line = line.with_any("hash", hash).with_any("events", events);
        let line = line.with_any("known", self.is_known.then_some(true)).with_seed(self.seed);
        let line = line.with_list("coverage_warnings", &self.caveats());
        output.json(&line.with_list("passed_over", passed_over).with_list("warnings", &self.warnings));
    }
}
