//! Why a test failed: what happened, where, and what to do next.

use std::{
    collections::BTreeMap,
    env, fmt, fs,
    ops::Range,
    path::{Path, PathBuf},
};

use wavetank_sim::{
    checking::{checks::Violation, names},
    cluster::event::Fingerprint,
    limits::debugger::BreakError,
    random::{
        run::{Report, Verdict},
        swarm::{RunOptions, Unrunnable},
    },
};

use super::{
    directions::{DirectionError, SHRINK, shrink_effort},
    place::{self, Place},
};
use crate::{
    files::{
        io,
        mistake::Mistake,
        page::{self, Drawing},
    },
    minimize::{Account, Found},
    report,
    search::Unsearched,
};

/// Why a test failed.
#[derive(thiserror::Error)]
pub enum Failure {
    /// A run failed, or was inconclusive.
    #[error("{0}")]
    Run(Box<FailedRun>),
    /// A scenario beside the test violates an invariant.
    #[error("{0}")]
    Scenario(Box<BrokenScenario>),
    /// A scenario beside the test cannot be read, or can no longer be played.
    #[error(
        "{0}\nPerhaps the code has changed since it was written down. If it shows nothing any more, remove the file."
    )]
    Mistake(Box<Mistake>),
    /// A script that the test plays cannot be read, or one of its steps cannot be taken.
    #[error("{0}")]
    Script(Box<Mistake>),
    /// A scenario beside the test was inconclusive.
    #[error("{}: {reason}\nThis proves nothing, so it does not pass. If such runs are acceptable, allow them with `allow_inconclusive`.", path.display())]
    Unjudged {
        /// The scenario's file.
        path: PathBuf,
        /// Why the run was inconclusive.
        reason: String,
    },
    /// A scope cannot be searched.
    #[error("{} cannot be searched: {reason}", path.display())]
    Unsearched {
        /// The file.
        path: PathBuf,
        /// Why it cannot be searched.
        reason: Unsearched,
    },
    /// The folder with the test's scenarios cannot be read.
    #[error("the scenarios in {} cannot be read: {reason}", folder.display())]
    Folder {
        /// The folder.
        folder: PathBuf,
        /// Why the folder cannot be read.
        reason: String,
    },
    /// The environment names a scenario that is not there.
    #[error(
        "there is no scenario {}; a path that does not begin with `/` counts from the test's package, {}",
        path.display(),
        folder.display()
    )]
    NoScenario {
        /// The file.
        path: PathBuf,
        /// Where the test runs.
        folder: PathBuf,
    },
    /// The environment asks for a subcommand of `wavetank`, and it failed.
    #[error("`{words}` has shown a failure, or could not be done: see its output above")]
    Command {
        /// What was asked.
        words: String,
    },
    /// The environment asks for a subcommand of `wavetank`, but the feature `cli` is off.
    #[error("`{words}` is for the `wavetank` command. A test has it if `wavetank` has the feature `cli`.")]
    NoCommand {
        /// What was asked.
        words: String,
    },
    /// The same seed gave two different runs.
    #[error(
        "seed {seed} is not the same run twice: it had the fingerprint {first}, and then {second}.\n\
         Something in the program is decided outside the simulator, so no failure of it could be run again. The usual \
         reasons: the order of a HashMap or HashSet, the time of day, a random number of the program's own, a static, \
         a thread. Use a BTreeMap, count ticks, and let the simulator supply election timeouts.\n\
         With the feature `cli` of `wavetank`, WAVETANK='replay {seed} --check-determinism' before `cargo test` shows the first event that \
         differs."
    )]
    NotRepeatable {
        /// The seed.
        seed: u64,
        /// The fingerprint of the first run.
        first: Fingerprint,
        /// The fingerprint of the second run.
        second: Fingerprint,
    },
    /// A check was never exercised, or a fault never took effect, in any run.
    #[error("{}", idle(checks, faults, *runs))]
    Idle {
        /// Checks that were never exercised.
        checks: Vec<String>,
        /// Faults that never took effect.
        faults: Vec<String>,
        /// How many runs there were.
        runs: u64,
    },
    /// Every single run was inconclusive.
    #[error(
        "all {runs} runs were inconclusive: no run reached a verdict.\n\
         Narrow `allow_inconclusive`, or replay a seed to see why."
    )]
    NothingJudged {
        /// How many runs.
        runs: u64,
    },
    /// There is nothing to run.
    #[error("there are no seeds to run in {seeds:?}; expected at least one, as in `seeds(0..200)`")]
    NoSeeds {
        /// The seeds.
        seeds: Range<u64>,
    },
    /// A configuration is invalid, or the fault model allows an invalid one.
    #[error("there can be no such run: {0}")]
    Unrunnable(#[from] Unrunnable),
    /// The environment asks for something that cannot be understood.
    #[error("{0}")]
    Directions(#[from] DirectionError),
    /// The run ended before the event at which the environment asks to stop in a debugger.
    #[error("{0}")]
    Break(#[from] BreakError),
}

impl fmt::Debug for Failure {
    /// The report, so that `unwrap` and `?` in a test print it.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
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
        "Run more seeds, leave the fault out of the fault model, give the program an auditor if checks of \
         durability are idle,\nor say that it may be so: `allow_idle(\"{name}\")`."
    )
}

/// The usual reason why a check is idle.
fn idle_reason(check: &str) -> Option<&'static str> {
    Some(match check {
        names::CONFIGURATION_SAFETY => {
            "no members changed. If the Raft has neither PreVote nor CheckQuorum, its adapter declares \
             `RemovedServer::SwitchedOff` in its `semantics`"
        }
        names::PRE_VOTE_QUORUM => "no server campaigned after a pre-vote",
        names::SNAPSHOT_DURABILITY => "no snapshot was taken",
        _ => return None,
    })
}

/// How many lines below the report of a whole run say what to do next.
const NEXT_LINES: usize = 6;

/// A run that failed or was inconclusive, with everything that is known about it.
#[derive(Debug)]
pub struct FailedRun {
    /// The implementation's name.
    pub program: String,
    /// The run's seed.
    pub seed: u64,
    /// The run's configuration.
    pub options: RunOptions,
    /// How the run ended, with its whole trace.
    pub report: Report,
    /// Where the configuration and the seed come from.
    pub origin: Origin,
    /// The test.
    pub place: Place,
    /// The minimal scenario, if one was found.
    pub short: Option<MinimalScenario>,
    /// The file with the trace.
    pub trace_file: WrittenFile,
    /// The HTML page that shows the run.
    pub page_file: WrittenFile,
}

/// A shrunk run.
#[derive(Debug)]
pub struct MinimalScenario {
    /// The shortest run that was found, and the scenario for it.
    pub found: Found,
    /// What happens in this run.
    pub account: Account,
    /// The file with the scenario.
    pub file: WrittenFile,
}

/// A scenario from an earlier failure that still fails, or fails again.
#[derive(Debug)]
pub struct BrokenScenario {
    /// The implementation's name.
    pub program: String,
    /// The scenario's file.
    pub path: PathBuf,
    /// What happens in this scenario.
    pub account: Account,
    /// The test.
    pub place: Place,
}

impl fmt::Display for BrokenScenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { program, path, account, place } = self;
        let path = from_here(path);
        writeln!(f, "{program} violates {} in {}", account.violation.check, path.display())?;
        write_lines(f, &report::steps(account, None, report::MAX_LINES))?;
        // proptest puts a full stop after the message, which must not become part of the command.
        writeln!(f, "\nrun it again   {}", place.scenario_command(path))
    }
}

fn write_lines(f: &mut fmt::Formatter<'_>, lines: &[report::Line]) -> fmt::Result {
    lines.iter().try_for_each(|line| writeln!(f, "{line}"))
}

/// Where the configuration and the seed of a run come from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Origin {
    /// An exploration found it; the seed determines the configuration and the choices.
    Explored {
        /// How many runs the exploration had.
        runs: u64,
        /// How many of them failed, by check.
        kinds: BTreeMap<String, u64>,
        /// The first seed in which each check found a violation.
        first: BTreeMap<String, u64>,
    },
    /// The environment or a command named the seed, which determines the configuration and the
    /// choices.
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
        /// The path to which it should have been written.
        path: PathBuf,
        /// Why the file could not be written.
        reason: String,
    },
}

impl WrittenFile {
    pub(super) fn write(path: PathBuf, text: &str) -> Self {
        let folder = path.parent().map_or(Ok(()), fs::create_dir_all);
        match folder.and_then(|()| io::write(&path, text)) {
            Ok(()) => Self::Written(path),
            Err(error) => Self::Failed { path, reason: error.to_string() },
        }
    }

    fn tell(&self, f: &mut fmt::Formatter<'_>, what: &str) -> fmt::Result {
        match self {
            Self::None => Ok(()),
            Self::Written(path) => writeln!(f, "{what:<14} {}", from_here(path).display()),
            Self::Failed { path, reason } => {
                writeln!(f, "{what:<14} could not be written to {}: {reason}", path.display())
            }
        }
    }
}

impl FailedRun {
    /// The violation, unless the run was inconclusive.
    pub fn violation(&self) -> Option<&Violation> {
        match &self.report.verdict {
            Verdict::Fail(violation) => Some(violation),
            Verdict::Pass | Verdict::Inconclusive(_) => None,
        }
    }

    /// The command that repeats the run and shows its trace.
    pub fn replay_command(&self) -> String {
        match self.origin {
            Origin::Explored { .. } | Origin::Replayed => self.place.replay_command(self.seed),
            Origin::Given => format!("call `run_one` with the same configuration and the seed {}", self.seed),
        }
    }

    /// Writes the whole trace and the HTML page to this directory, or to the usual one. If this
    /// fails, the error is added to the report and does not replace it: the test's own failure
    /// matters more.
    pub(super) fn written_to(self, directory: Option<&Path>) -> Self {
        let directory = directory.map_or_else(place::usual_directory, Path::to_owned);
        let file = |ending| directory.join(self.place.file_name(self.seed) + ending);
        let trace_file = WrittenFile::write(file(".trace"), &self.trace_text());
        let page_file = WrittenFile::write(file(".html"), &self.page());
        Self { trace_file, page_file, ..self }
    }

    /// The run as a page, which opens with the shrunk run if there is one.
    fn page(&self) -> String {
        let short = self.short.as_ref().map(|MinimalScenario { found, account, file }| {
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
            Verdict::Fail(violation) if violation.check == names::UNSUPPORTED => {
                format!("wavetank refuses to run seed {seed} of {program}")
            }
            Verdict::Fail(violation) => format!("seed {seed} of {program} violates {}", violation.check),
            Verdict::Inconclusive(_) => format!("seed {seed} of {program} could not be judged"),
        }
    }

    /// The command that shrinks the run for longer.
    fn longer_command(&self) -> String {
        let seconds = shrink_effort().unwrap_or_default().longer().as_secs();
        format!("{SHRINK}={seconds} {}", self.replay_command())
    }

    fn write_next(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let line = self.place.line;
        writeln!(f, "\nthe test       {}:{}", line.file(), line.line())?;
        if let Origin::Explored { runs, kinds, first } = &self.origin
            && !kinds.is_empty()
        {
            let kinds = kinds.iter().map(|(check, seeds)| match first.get(check) {
                Some(first) if kinds.len() > 1 => format!("{check} in {seeds} (as in seed {first})"),
                _ => format!("{check} in {seeds}"),
            });
            writeln!(f, "what failed    {} of {runs} seeds", kinds.collect::<Vec<_>>().join(", "))?;
        }
        self.trace_file.tell(f, "whole trace")?;
        self.page_file.tell(f, "as a page")?;
        let command = self.replay_command();
        let Some(MinimalScenario { file, found, .. }) = &self.short else {
            return write!(f, "run it again   {command}");
        };
        file.tell(f, "the scenario")?;
        if found.ended_early && !found.is_long() {
            writeln!(f, "ended early    to look longer for fewer steps: {}", self.longer_command())?;
        }
        match file {
            WrittenFile::Written(path) => {
                // proptest puts a full stop after the message.
                let end = if self.origin == Origin::Given { "\n" } else { "" };
                write!(f, "run it again   {}{end}", self.place.scenario_command(from_here(path)))
            }
            WrittenFile::Failed { .. } | WrittenFile::None => write!(f, "run it again   {command}"),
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
                let other_lines = notice.len().max(usize::from(found.ended_early));
                report::steps(account, found.settings(), report::MAX_LINES - other_lines)
            }
            None => report::whole(&self.options, &self.report, report::MAX_LINES - NEXT_LINES),
        };
        write_lines(f, &report)?;
        self.write_next(f)
    }
}

/// The path relative to the current directory, if it is inside.
fn from_here(path: &Path) -> &Path {
    let here = env::current_dir().ok();
    here.and_then(|here| path.strip_prefix(here).ok()).unwrap_or(path)
}
