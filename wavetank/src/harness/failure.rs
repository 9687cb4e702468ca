//! Test failures. Each one reports what happened, where it happened, and what to do next.

use std::{
    collections::{BTreeMap, BTreeSet},
    env, fmt, fs,
    ops::Range,
    path::{Path, PathBuf},
};

use wavetank_sim::{
    checking::{
        checks::{FailureCause, Violation},
        names,
    },
    cluster::event::Fingerprint,
    limits::debugger::BreakError,
    random::{
        run::{Doubt, Report, Verdict},
        swarm::{RunOptions, Unrunnable},
    },
};

use super::{
    details::{Case, ShrinkNotes},
    directions::{DirectionError, SHRINK, shrink_effort},
    place::{self, Place},
};
use crate::{
    determinism::{self, Divergence},
    exit::Exit,
    files::{
        generated,
        mistake::Mistake,
        output::OutputKind,
        page::{self, Drawing},
        scenario::Scenario,
    },
    minimize::{Account, Found},
    model_check::Unsearched,
    report,
    search::seeds::Unrepeatable,
};

/// The reason a test failed.
#[derive(thiserror::Error)]
pub enum Failure {
    /// A run failed or was inconclusive.
    #[error("{0}")]
    Run(Box<FailedRun>),
    /// One of the test's saved scenarios violates an invariant.
    #[error("{0}")]
    Scenario(Box<BrokenScenario>),
    /// One of the test's saved scenarios can no longer be run.
    #[error(
        "{}\nThe code may have changed since this scenario was saved. If the scenario is no longer useful, \
         delete the file.",
        case.added_to(mistake)
    )]
    Mistake {
        /// The error, and its place in the file.
        mistake: Box<Mistake>,
        /// The case of the scenario that has the error.
        case: Case,
    },
    /// A script or a scenario could not be read, or a script passed to the test has a step that could not be
    /// executed.
    #[error("{}", case.added_to(mistake))]
    Script {
        /// The error, and its place in the script.
        mistake: Box<Mistake>,
        /// The case of the script that has the error.
        case: Case,
    },
    /// One of the test's saved scenarios was inconclusive.
    #[error("{}: inconclusive: {doubt}{}\n{}", path.display(), case.as_line(), report::how_to_allow(doubt.reason))]
    Unjudged {
        /// The path to the scenario file.
        path: PathBuf,
        /// The reason the run was inconclusive.
        doubt: Doubt,
        /// The case of the scenario that was inconclusive.
        case: Case,
    },
    /// A scope could not be model checked.
    #[error("cannot model-check {}: {reason}", path.display())]
    Unsearched {
        /// The path to the scope file.
        path: PathBuf,
        /// The reason model checking could not start.
        reason: Unsearched,
    },
    /// The test's scenario directory could not be read.
    #[error("cannot read the scenarios in {}: {reason}", folder.display())]
    Folder {
        /// The path to the directory.
        folder: PathBuf,
        /// The reason the directory could not be read.
        reason: String,
    },
    /// The scenario specified by `WAVETANK_SCENARIO` does not exist.
    #[error(
        "scenario {} not found; relative paths are resolved from the test's package directory, {}",
        path.display(),
        folder.display()
    )]
    NoScenario {
        /// The path that was specified.
        path: PathBuf,
        /// The test's working directory.
        folder: PathBuf,
    },
    /// A `wavetank` subcommand requested through the environment failed.
    #[error("`{words}` found a failure or could not be completed; see the output above")]
    Command {
        /// The subcommand and its arguments.
        words: String,
    },
    /// A `wavetank` subcommand was requested through the environment, but the `cli` feature is
    /// disabled.
    #[error("`{words}` is a `wavetank` subcommand. To run it from a test, enable wavetank's `cli` feature.")]
    NoCommand {
        /// The subcommand and its arguments.
        words: String,
    },
    /// Two versions [behave differently](super::Harness::diff), or their comparison was inconclusive.
    #[error("{report}")]
    Diff {
        /// The whole report.
        report: String,
        /// A sentence for each change, in the order of the report. It is empty if the comparison was inconclusive.
        changes: Vec<String>,
    },
    /// A [profile of costs](super::Harness::costs) has failed, or was inconclusive.
    #[error("{report}")]
    Costs {
        /// The table, and why the profile does not pass.
        report: String,
        /// Whether a workload has violated a check, or a figure has broken an enforced rule.
        has_failed: bool,
    },
    /// The same seed produced two different runs.
    #[error(
        "seed {seed} is not deterministic: two runs produced the fingerprints {first} and {second}.\n\
         The implementation depends on something outside the simulator, so its failures cannot be \
         reproduced. Common causes are HashMap or HashSet iteration order, the system clock, a separate \
         random number generator, statics, and threads. Use a BTreeMap, count ticks, and let the simulator \
         supply election timeouts.{}",
        determinism::findings(difference.as_deref(), violation.as_deref())
    )]
    NotRepeatable {
        /// The seed.
        seed: u64,
        /// The fingerprint of the first run.
        first: Fingerprint,
        /// The fingerprint of the second run.
        second: Fingerprint,
        /// The first event in which two runs of the seed differ, unless the further runs were equal.
        difference: Option<String>,
        /// A violation that one of the runs had.
        violation: Option<Box<Violation>>,
    },
    /// A check was not exercised in any run, or a fault did not take effect in any run.
    #[error("{}", idle(checks, faults, *runs))]
    Idle {
        /// Checks that were never exercised.
        checks: Vec<String>,
        /// Faults that never took effect.
        faults: Vec<String>,
        /// The number of runs.
        runs: u64,
    },
    /// All runs were inconclusive.
    #[error(
        "all {runs} runs were inconclusive, so nothing was verified.\n\
         Remove a call of `allow_inconclusive`, or replay a seed to see the reason."
    )]
    NothingJudged {
        /// The number of runs.
        runs: u64,
    },
    /// The seed range is empty.
    #[error("the seed range {seeds:?} is empty; expected at least one seed, as in `seeds(0..200)`")]
    NoSeeds {
        /// The empty range.
        seeds: Range<u64>,
    },
    /// A configuration is invalid, or the fault model allows an invalid one.
    #[error("invalid run configuration: {0}")]
    Unrunnable(#[from] Unrunnable),
    /// An environment variable has an invalid value.
    #[error("{0}")]
    Directions(#[from] DirectionError),
    /// The run ended before reaching the breakpoint set by `WAVETANK_BREAK`.
    #[error("{0}")]
    Break(#[from] BreakError),
    /// The file of [known failures](super::Harness::known_failures) is invalid, or cannot be written.
    #[error("{0}")]
    KnownFailures(Box<Mistake>),
    /// Nothing has failed, but the runs have not tested the essentials. For example, known failures ended all of
    /// them.
    #[error("inconclusive: {reason}{}", how_to_allow(doubts))]
    NothingTested {
        /// What happened, and what to do next.
        reason: String,
        /// The parts of that reason which a test can [allow](super::Harness::allow_inconclusive).
        doubts: Vec<Doubt>,
    },
    /// No run has a new failure, but a known one has become far more frequent, or the implementation always
    /// refuses a feature that it declares.
    #[error("{reason}")]
    Objection {
        /// What happened, and what to do next.
        reason: String,
    },
}

impl Failure {
    /// An error that does not come from a change of the implementation.
    pub(super) fn of_script(mistake: Mistake) -> Self {
        Self::Script { mistake: Box::new(mistake), case: Case::default() }
    }

    /// The error of a saved scenario that is valid, but does not fit the implementation.
    pub(super) fn of_saved_scenario(mistake: Mistake) -> Self {
        Self::Mistake { mistake: Box::new(mistake), case: Case::default() }
    }

    pub(super) fn unjudged(path: impl Into<PathBuf>, doubt: Doubt) -> Self {
        Self::Unjudged { path: path.into(), doubt, case: Case::default() }
    }

    pub(super) fn not_repeatable(
        Unrepeatable { seed, hashes: [first, second], divergence }: Unrepeatable,
    ) -> Self {
        let Divergence { difference, violation } = divergence;
        Self::NotRepeatable { seed, first, second, difference, violation: violation.map(Box::new) }
    }

    /// The outcome that the command would have.
    pub(super) fn exit(&self) -> Exit {
        match self {
            Self::Run(run) if run.report.verdict.violation().is_none() => Exit::Inconclusive,
            Self::Run(_) | Self::Scenario(_) | Self::NotRepeatable { .. } | Self::Objection { .. } => {
                Exit::Violation
            }
            // The subcommand may have found a violation, which must not be hidden.
            Self::Command { .. } => Exit::Violation,
            Self::Diff { changes, .. } if changes.is_empty() => Exit::Inconclusive,
            Self::Costs { has_failed: false, .. } => Exit::Inconclusive,
            Self::Diff { .. } | Self::Costs { .. } => Exit::Violation,
            Self::Unjudged { .. }
            | Self::Idle { .. }
            | Self::NothingJudged { .. }
            | Self::NothingTested { .. } => Exit::Inconclusive,
            Self::Mistake { .. }
            | Self::Script { .. }
            | Self::Unsearched { .. }
            | Self::Folder { .. }
            | Self::NoScenario { .. }
            | Self::NoCommand { .. }
            | Self::NoSeeds { .. }
            | Self::Unrunnable(_)
            | Self::Directions(_)
            | Self::Break(_)
            | Self::KnownFailures(_) => Exit::BadInput,
        }
    }

    /// Says in which case a scenario has this failure. Other failures do not depend on the case.
    pub(super) fn in_case(mut self, describe: impl FnOnce(&mut Case)) -> Self {
        match &mut self {
            Self::Scenario(broken) => describe(&mut broken.case),
            Self::Mistake { case, .. } | Self::Script { case, .. } | Self::Unjudged { case, .. } => {
                describe(case);
            }
            _ => (),
        }
        self
    }
}

impl fmt::Debug for Failure {
    /// Formats the full report, so that `unwrap` and `?` print it in a test.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// The advice for each kind of doubt, after a line break.
fn how_to_allow(doubts: &[Doubt]) -> String {
    let reasons = BTreeSet::from_iter(doubts.iter().map(|doubt| doubt.reason));
    reasons.into_iter().flat_map(|reason| ["\n".to_owned(), report::how_to_allow(reason)]).collect()
}

fn idle(checks: &[String], faults: &[String], runs: u64) -> String {
    let mut text = format!("all {runs} runs passed, but not everything was tested:\n");
    if !checks.is_empty() {
        text += &format!("  these checks were never exercised: {}\n", checks.join(", "));
    }
    for (check, reason) in checks.iter().filter_map(|check| Some((check, idle_reason(check)?))) {
        text += &format!("    {check}: {reason}\n");
    }
    if !faults.is_empty() {
        text += &format!("  these faults never took effect: {}\n", faults.join(", "));
    }
    let name = checks.iter().chain(faults).next().map_or("", String::as_str);
    text + &format!(
        "Run more seeds, or remove the fault from the fault model. Checks of durability need to read the \
         log, so implement `log` if your Raft writes its own files.\nIf this is expected, use `allow_idle(\"{name}\")`."
    )
}

/// The usual reason why a check is idle.
fn idle_reason(check: &str) -> Option<&'static str> {
    Some(match check {
        names::CONFIGURATION_SAFETY => {
            "no membership change occurred. If the implementation has neither PreVote nor CheckQuorum, \
             declare `RemovedServer::SwitchedOff` in the adapter's `semantics`"
        }
        names::PRE_VOTE_QUORUM => "no server campaigned after a pre-vote",
        names::SNAPSHOT_DURABILITY => "no snapshot was taken",
        _ => return None,
    })
}

/// The details of a failed or inconclusive run.
#[derive(Debug)]
pub struct FailedRun {
    /// The implementation's name.
    pub program: String,
    /// The run's seed.
    pub seed: u64,
    /// The run's configuration.
    pub options: RunOptions,
    /// The result of the run, including its full trace.
    pub report: Report,
    /// The source of the configuration and the seed.
    pub origin: Origin,
    /// The location and name of the test.
    pub place: Place,
    /// The shrunk scenario, if shrinking produced one.
    pub short: Option<MinimalScenario>,
    /// The lines of a warning about what the adapter hides from the checks. That may be why the run fails.
    pub blind_spots: Vec<String>,
    /// The text trace file.
    pub trace_file: WrittenFile,
    /// The HTML trace file.
    pub page_file: WrittenFile,
}

/// A shrunk run.
#[derive(Debug)]
pub struct MinimalScenario {
    /// The shrunk run and the scenario that reproduces it.
    pub found: Found,
    /// A description of what happens in the shrunk run.
    pub account: Account,
    /// The scenario file.
    pub file: WrittenFile,
    /// What else shrinking has found.
    pub notes: ShrinkNotes,
}

/// A scenario saved from an earlier failure that still fails, or has started failing again.
#[derive(Debug)]
pub struct BrokenScenario {
    /// The implementation's name.
    pub program: String,
    /// The path to the scenario file.
    pub path: PathBuf,
    /// A description of what happens in the scenario.
    pub account: Account,
    /// The case of the scenario that fails.
    pub case: Case,
    /// What else shrinking has found, if the scenario is a shrunk one.
    pub notes: ShrinkNotes,
    /// The location and name of the test.
    pub place: Place,
}

impl BrokenScenario {
    fn command(&self) -> String {
        self.place.scenario_command(from_here(&self.path))
    }

    fn page_path(&self) -> PathBuf {
        place::usual_directory().join(self.place.script_file_name()).with_extension("html")
    }

    /// Writes the HTML trace. If that fails, the report links to none, and not to an earlier one.
    pub(super) fn write_page(&self, scenario: &Scenario) {
        let drawing = Drawing {
            name: scenario.name().to_owned(),
            verdict: Verdict::Fail(self.account.violation.clone()),
            members: scenario.founding_members(),
            trace: &self.account.trace,
            scenario: Some(scenario),
            command: self.command(),
        };
        let title = format!("{} on {}", scenario.name(), self.program);
        if OutputKind::Page.may_replace(&self.page_path()) && !self.page_path().is_symlink() {
            _ = fs::remove_file(self.page_path());
        }
        WrittenFile::write(OutputKind::Page, self.page_path(), &page::page(&title, &[drawing]));
    }
}

impl fmt::Display for BrokenScenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { program, path, account, case, notes, .. } = self;
        let check = &account.violation.check;
        writeln!(f, "{program} violates {check} in {}{}", from_here(path).display(), case.as_line())?;
        write_lines(f, &report::steps(account, None))?;
        write!(f, "{notes}")?;
        writeln!(f)?;
        if self.page_path().is_file() {
            WrittenFile::Written(self.page_path()).tell(f, "HTML trace")?;
        }
        // proptest puts a full stop after the message, which must not become part of the command.
        writeln!(f, "to reproduce   {}", self.command())
    }
}

fn write_lines(f: &mut fmt::Formatter<'_>, lines: &[report::Line]) -> fmt::Result {
    lines.iter().try_for_each(|line| writeln!(f, "{line}"))
}

/// The source of a run's configuration and seed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Origin {
    /// The run was found by exploring seeds. The seed determines the configuration and all random
    /// choices.
    Explored {
        /// The number of runs in the exploration.
        runs: u64,
        /// The number of failed runs for each check.
        kinds: BTreeMap<String, u64>,
        /// The first failing seed for each check.
        first: BTreeMap<String, u64>,
    },
    /// The seed was specified by an environment variable or a command. It determines the
    /// configuration and all random choices.
    Replayed,
    /// The caller supplied the configuration and the seed.
    Given,
}

/// The result of writing a file.
#[derive(Debug)]
pub enum WrittenFile {
    /// No file was written.
    None,
    /// The file was written to this path.
    Written(PathBuf),
    /// The file could not be written.
    Failed {
        /// The intended path of the file.
        path: PathBuf,
        /// The reason the write failed.
        reason: String,
    },
}

impl WrittenFile {
    pub(super) fn write(kind: OutputKind, path: PathBuf, text: &str) -> Self {
        let folder = path.parent().map_or(Ok(()), fs::create_dir_all);
        match folder.and_then(|()| kind.write(&path, text)) {
            Ok(()) => Self::Written(path),
            Err(error) => Self::Failed { path, reason: error.to_string() },
        }
    }

    /// Writes a scenario, under a different name if the user has edited the file at `path`.
    pub(super) fn write_scenario(path: &Path, source: &str) -> Self {
        Self::write(OutputKind::Run, generated::free_path(path), &generated::stamped(source))
    }

    /// The line that names the file under this label. It is empty if there is no file.
    pub(super) fn line(&self, what: &str) -> String {
        match self {
            Self::None => String::new(),
            Self::Written(path) => format!("{what:<14} {}\n", for_shell(path).display()),
            Self::Failed { path, reason } => {
                format!("{what:<14} could not be written to {}: {reason}\n", path.display())
            }
        }
    }

    fn tell(&self, f: &mut fmt::Formatter<'_>, what: &str) -> fmt::Result {
        f.write_str(&self.line(what))
    }
}

impl FailedRun {
    /// Returns the violation, or `None` if the run was inconclusive.
    pub fn violation(&self) -> Option<&Violation> {
        match &self.report.verdict {
            Verdict::Fail(violation) => Some(violation),
            Verdict::Pass | Verdict::Inconclusive(_) => None,
        }
    }

    /// Returns the command that replays the run and prints its trace.
    pub fn replay_command(&self) -> String {
        match self.origin {
            Origin::Explored { .. } | Origin::Replayed => self.place.replay_command(self.seed),
            Origin::Given => format!("call `run_one` with the same configuration and seed {}", self.seed),
        }
    }

    /// Writes the whole trace and the HTML page to this directory. If this
    /// fails, the error is added to the report and does not replace it: the test's own failure
    /// matters more.
    pub(super) fn written_to(self, directory: &Path) -> Self {
        let file = |ending| directory.join(self.place.file_name(self.seed) + ending);
        let trace_file = WrittenFile::write(OutputKind::Trace, file(".trace"), &self.trace_text());
        let page_file = WrittenFile::write(OutputKind::Page, file(".html"), &self.page());
        Self { trace_file, page_file, ..self }
    }

    /// The run as a page, which opens with the shrunk run if there is one.
    fn page(&self) -> String {
        let short = self.short.as_ref().map(|MinimalScenario { found, account, file, .. }| {
            let command = match file {
                WrittenFile::Written(path) => self.place.scenario_command(from_here(path)),
                WrittenFile::None | WrittenFile::Failed { .. } => self.replay_command(),
            };
            Drawing::of_found(found, account, command)
        });
        let whole = Drawing::of_run(&self.options, &self.report, self.replay_command());
        let title = format!("seed {} of {}", self.seed, self.program);
        page::page(&title, &short.into_iter().chain([whole]).collect::<Vec<_>>())
    }

    fn trace_text(&self) -> String {
        let [cluster, faults] = report::describe(&self.options, &self.report);
        let head = format!("# {}\n# {cluster}\n# {faults}\n# {}\n", self.headline(), self.replay_command());
        let told = self.report.trace.iter().filter(|event| event.what.has_line());
        told.fold(head, |text, event| text + &event.numbered() + "\n")
    }

    fn headline(&self) -> String {
        let Self { program, seed, .. } = self;
        match &self.report.verdict {
            Verdict::Pass => format!("seed {seed} of {program} passed"),
            Verdict::Fail(violation) if violation.cause == FailureCause::Unsupported => {
                format!("wavetank refuses to run seed {seed} of {program}")
            }
            Verdict::Fail(violation) => format!("seed {seed} of {program} violates {}", violation.check),
            Verdict::Inconclusive(_) => format!("seed {seed} of {program} was inconclusive"),
        }
    }

    /// The command that shrinks the run for longer.
    fn longer_command(&self) -> String {
        let seconds = shrink_effort().unwrap_or_default().longer().as_secs();
        format!("{SHRINK}={seconds} {}", self.replay_command())
    }

    fn write_next(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let line = self.place.line;
        writeln!(f, "\ntest           {}:{}", line.file(), line.line())?;
        if let Origin::Explored { runs, kinds, first } = &self.origin
            && !kinds.is_empty()
        {
            let kinds = kinds.iter().map(|(check, seeds)| match first.get(check) {
                Some(first) if kinds.len() > 1 => format!("{check} in {seeds} (e.g. seed {first})"),
                _ => format!("{check} in {seeds}"),
            });
            writeln!(f, "failures       {} of {runs} seeds", kinds.collect::<Vec<_>>().join(", "))?;
        }
        self.trace_file.tell(f, "full trace")?;
        self.page_file.tell(f, "HTML trace")?;
        let command = self.replay_command();
        let Some(MinimalScenario { file, found, .. }) = &self.short else {
            return write!(f, "to reproduce   {command}");
        };
        file.tell(f, "scenario")?;
        if found.ended_early && !found.is_long() {
            writeln!(f, "shrink more    shrinking stopped early; run: {}", self.longer_command())?;
        }
        match file {
            WrittenFile::Written(path) => {
                // proptest puts a full stop after the message.
                let end = if self.origin == Origin::Given { "\n" } else { "" };
                write!(f, "to reproduce   {}{end}", self.place.scenario_command(from_here(path)))
            }
            WrittenFile::Failed { .. } | WrittenFile::None => write!(f, "to reproduce   {command}"),
        }
    }
}

impl fmt::Display for FailedRun {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", self.headline())?;
        let report = match &self.short {
            Some(MinimalScenario { found, account, .. }) => {
                let notice = found.notice_if_long(&self.longer_command());
                notice.iter().try_for_each(|line| writeln!(f, "{line}"))?;
                report::steps(account, found.settings())
            }
            None => report::whole(&self.options, &self.report),
        };
        write_lines(f, &report::with_early_command(report, &self.replay_command()))?;
        if let Some(short) = &self.short {
            write!(f, "{}", short.notes)?;
        }
        self.blind_spots.iter().try_for_each(|line| writeln!(f, "{line}"))?;
        self.write_next(f)
    }
}

/// A path that the user can open. Cargo runs a test in its package's directory, but in a workspace the
/// user's shell may be in another one.
fn for_shell(path: &Path) -> PathBuf {
    let is_shell_here = env::var_os("PWD").map(PathBuf::from) == env::current_dir().ok();
    if is_shell_here {
        from_here(path).to_owned()
    } else {
        std::path::absolute(path).unwrap_or_else(|_| path.to_owned())
    }
}

/// The path relative to the current directory, if it is inside.
fn from_here(path: &Path) -> &Path {
    let here = env::current_dir().ok();
    here.and_then(|here| path.strip_prefix(here).ok()).unwrap_or(path)
}
