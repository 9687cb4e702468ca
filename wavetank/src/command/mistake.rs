//! Errors reported by the command. Each one describes what went wrong, where, and what to do next.

use std::{
    io::{self, Write as _},
    path::Path,
};

use linearizability::printable::printable;
use wavetank_built_in::UnknownImplementation;
use wavetank_sim::{limits::debugger::BreakError, random::swarm::Unrunnable};

use crate::{
    files::mistake::{self, plainly},
    manual,
};

use super::{
    ron_file::RonFile,
    style::{ERROR, HINT, write_styled},
};

/// Why a command could not do what it was asked.
#[derive(Debug, thiserror::Error)]
pub(super) enum Mistake {
    /// An exhaustive search needs to know what may happen.
    #[error("{path} has no `may` section")]
    NoScope { path: String },
    /// A scenario has a mistake, which includes its place.
    #[error("{0}")]
    Scenario(mistake::Mistake),
    /// A file of known failures cannot be read or written. The error includes its place.
    #[error("{0}")]
    Known(mistake::Mistake),
    /// A service file is invalid. The error includes its place.
    #[error("{0}")]
    Service(mistake::Mistake),
    /// A file is not a saved run, or one that cannot run. The mistake includes its place.
    #[error("{0}")]
    Saved(mistake::Mistake),
    /// A saved run has a configuration that cannot run.
    #[error(transparent)]
    Unrunnable(#[from] Unrunnable),
    /// The run ended before the event at which to stop in a debugger.
    #[error(transparent)]
    Break(#[from] BreakError),
    /// There is no such implementation.
    #[error(transparent)]
    UnknownImplementation(#[from] UnknownImplementation),
    /// Any other mistake, and what to do next, unless the problem says so.
    #[error("{problem}")]
    Other { problem: String, advice: Option<String> },
}

/// Where files of runs come from.
fn how_to_save() -> String {
    format!("create a saved run with `{} replay SEED --save FILE`", super::invocation::command())
}

impl Mistake {
    /// A mistake that says by itself what to do next.
    pub(super) fn new(problem: impl Into<String>) -> Self {
        Self::Other { problem: problem.into(), advice: None }
    }

    /// A mistake, and what to do next.
    pub(super) fn with_advice(problem: impl Into<String>, advice: impl Into<String>) -> Self {
        Self::Other { problem: problem.into(), advice: Some(advice.into()) }
    }

    /// A file cannot be read.
    pub(super) fn unreadable(path: &Path, source: &io::Error) -> Self {
        Self::new(format!("cannot read {}: {}", path.display(), plainly(source)))
    }

    /// A file cannot be written.
    pub(super) fn unwritable(path: &Path, source: &io::Error) -> Self {
        Self::new(format!("cannot write {}: {}", path.display(), plainly(source)))
    }

    /// The operating system does not report signals.
    pub(super) fn without_signals(source: &io::Error) -> Self {
        Self::new(format!("cannot install signal handlers: {}", plainly(source)))
    }

    /// The mistake with its place, if it is in a file.
    fn in_file(&self) -> Option<&mistake::Mistake> {
        match self {
            Self::Scenario(mistake)
            | Self::Saved(mistake)
            | Self::Known(mistake)
            | Self::Service(mistake) => Some(mistake),
            _ => None,
        }
    }

    /// What happened and where, on one line, for the JSON output.
    pub(super) fn in_a_line(&self) -> String {
        match self.in_file() {
            Some(mistake) if !mistake.source().is_empty() => {
                let place = format!("{}:{}:{}", mistake.path(), mistake.line(), mistake.column());
                let expected = mistake.expected();
                let expected = if expected.is_empty() { String::new() } else { format!(": {expected}") };
                format!("{place}: {}{expected}", mistake.problem())
            }
            Some(mistake) => mistake.problem().to_owned(),
            None => self.to_string().lines().map(str::trim).collect::<Vec<_>>().join(" "),
        }
    }

    /// What to do next, unless the mistake itself says so.
    fn advice(&self) -> Option<String> {
        match self {
            Self::NoScope { .. } => {
                let scope = "a scope is a scenario with a section such as `may: (campaign: 2, put: 1)`";
                Some(format!("{scope}; see {}", manual::page("exhaustive.md")))
            }
            Self::Scenario(mistake) => {
                let is_foreign =
                    !mistake.source().is_empty() && RonFile::of(mistake.source()) != Some(RonFile::Scenario);
                let example = r#"`Scenario(story: "…", script: [elect(server: n1), recover])`"#;
                is_foreign
                    .then(|| format!("this does not look like a scenario, which has the form {example}"))
            }
            Self::Saved(_) | Self::Unrunnable(_) => Some(how_to_save()),
            Self::Service(_) | Self::Known(_) | Self::Break(_) | Self::UnknownImplementation(_) => None,
            Self::Other { advice, .. } => advice.clone(),
        }
    }

    /// Prints the mistake on standard error. If that is closed, there is nowhere to report it.
    pub(super) fn report(&self) {
        let mut stderr = anstream::stderr().lock();
        let _ = match self.in_file() {
            // These mistakes have their own heading, and escape control characters themselves.
            Some(mistake) => writeln!(stderr, "{}", mistake.render(true)),
            None => {
                let words = self.to_string();
                let mut lines = words.lines();
                let first = lines.next().unwrap_or_default();
                write_styled(&mut stderr, ERROR, "error", format_args!(": {first}"))
                    .and_then(|()| lines.try_for_each(|line| writeln!(stderr, "{}", printable(line))))
            }
        };
        if let Some(advice) = self.advice() {
            let _ = write_styled(&mut stderr, HINT, "hint", format_args!(": {advice}"));
        }
    }
}
