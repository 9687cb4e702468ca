//! Reports why a test did not pass, and how to investigate the failure.

use std::{
    env, fmt, fs, io,
    path::{Path, PathBuf},
    process::Command,
};

use serde::Serialize;
use serde_json::{Value, json};
use wavetank_fs::disk::TOP;

use crate::{damage::Damage, items::Expected, place::Place, plan::Fault, report::Report, story::story};

/// The variable that names the one seed to run.
pub(crate) const SEED: &str = "WAVETANK_SEED";

/// The variable that names a folder of an earlier failure, to open it again.
pub(crate) const FOLDER: &str = "WAVETANK_FOLDER";

/// The number of lines of a report. The whole story is in a file.
const SHOWN_LINES: usize = 40;

/// Where a store is kept as it was found, and beside it what it should hold.
const STORE: &str = "store";
const EXPECTED: &str = "expected.json";
const STORY: &str = "story.txt";

/// The file with the number of the test in its function, if that has several.
const NUMBER: &str = "number";

const HOW_TO_GET_FUSE: &str = "On Linux, install the package fuse3. A container also needs \
    --device /dev/fuse --cap-add SYS_ADMIN --security-opt apparmor=unconfined. \
    Where that is not possible, give the test the attribute `ignore`.";

/// The reason why a test did not pass.
#[derive(Debug)]
pub enum Failure {
    /// The store lost data or can no longer be opened.
    Damaged(Box<Damaged>),
    /// A store saved by an earlier failure was reopened and is still damaged. Contains a
    /// description of the damage.
    StillDamaged(String),
    /// FUSE is unavailable, so nothing was tested.
    NotTested(io::Error),
    /// No data was lost, but one of the requested faults never took effect.
    Idle {
        /// The fault that never took effect.
        fault: Fault,
        /// A summary of what was tested.
        report: Report,
    },
    /// The test cannot run with the current setup. Contains the reason.
    Unusable(String),
}

/// A report on a store that did not survive a power loss.
#[derive(Clone, Debug, Serialize)]
pub struct Damaged {
    /// The name of the test or executable.
    #[serde(rename = "implementation")]
    pub name: String,
    /// A one-line summary of the problem.
    pub problem: String,
    /// A detailed description of the problem.
    pub details: String,
    /// The seed that reproduces the failure.
    pub seed: u64,
    /// The steps that led to the failure: the store's operations, the power loss, and the data that
    /// survived.
    pub steps: Vec<String>,
    /// The folder that contains the damaged store and the full list of steps.
    pub folder: PathBuf,
    /// The command that reopens the saved store.
    pub open_again: String,
    /// The command that reruns this seed.
    pub run_again: String,
}

impl std::error::Error for Failure {}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Damaged(damaged) => damaged.fmt(f),
            Self::NotTested(error) => write!(
                f,
                "power loss was NOT TESTED, because a FUSE file system could not be mounted: {}\n\
                 {HOW_TO_GET_FUSE}",
                error.to_string().trim()
            ),
            Self::Idle { fault, report } => write!(
                f,
                "no acknowledged data was lost in {} power losses, but {fault:?} never took effect in {} \
                 seeds.\nIf this fault does not apply to your store, remove `.fault(Fault::{fault:?})`.",
                report.power_losses, report.seeds
            ),
            Self::StillDamaged(details) => {
                write!(f, "the store is damaged:\n  {}", details.replace('\n', "\n  "))
            }
            Self::Unusable(reason) => write!(f, "power loss was not tested: {reason}"),
        }
    }
}

impl fmt::Display for Damaged {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}: {}\n\n  {}\n", self.name, self.problem, self.details.replace('\n', "\n  "))?;
        writeln!(f, "steps to reproduce, seed {}:", self.seed)?;
        let hidden = self.steps.len().saturating_sub(SHOWN_LINES);
        if 0 < hidden {
            writeln!(f, "  … {hidden} earlier lines are in {}", self.folder.join(STORY).display())?;
        }
        for step in &self.steps[hidden..] {
            writeln!(f, "  {step}")?;
        }
        writeln!(f, "\nthe damaged store was saved to: {}", self.folder.join(STORE).display())?;
        writeln!(f, "to reopen it, for example in a debugger:\n  {}", self.open_again)?;
        write!(
            f,
            "to check a fix, run this with the same features and environment variables as before:\n  {}",
            self.run_again
        )
    }
}

/// An I/O error means that the test cannot create the files or processes it needs.
impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        Self::Unusable(error.to_string())
    }
}

impl Failure {
    /// As other reports of wavetank.
    pub(crate) fn json(&self) -> Value {
        match self {
            Self::Damaged(damaged) => {
                let mut told = json!(damaged);
                told["verdict"] = "fail".into();
                told
            }
            Self::NotTested(error) => {
                json!({ "verdict": "inconclusive", "reason": error.to_string().trim() })
            }
            Self::Idle { .. } => json!({ "verdict": "inconclusive", "reason": self.to_string() }),
            Self::StillDamaged(details) => json!({ "verdict": "fail", "details": details }),
            Self::Unusable(reason) => json!({ "verdict": "mistake", "mistake": reason }),
        }
    }
}

impl Damaged {
    /// `variables` are those on which the store depends.
    pub(crate) fn new(seed: u64, damage: &Damage, place: &Place, variables: &[&'static str]) -> Self {
        let (problem, details) = damage.problem.describe();
        let mut steps: Vec<_> =
            damage.processes.iter().flat_map(|(recording, end)| story(recording, end)).collect();
        steps.push("open the store".to_owned());
        steps.extend(details.lines().map(|line| format!("    → {line}")));
        let folder = place.folder();
        let save = || -> io::Result<()> {
            if folder.exists() {
                fs::remove_dir_all(&folder)?;
            }
            damage.disk.save(TOP, &folder.join(STORE))?;
            fs::write(folder.join(EXPECTED), serde_json::to_string_pretty(&damage.expected)?)?;
            fs::write(folder.join(NUMBER), place.number.to_string())?;
            fs::write(folder.join(STORY), steps.join("\n") + "\n")
        };
        if let Err(error) = save() {
            steps.push(format!("(could not save the store to {}: {error})", folder.display()));
        }
        let variables = variables.iter().filter_map(|name| Some((*name, env::var(name).ok()?)));
        let variables: Vec<_> = variables.collect();
        let command = |name, value| place.command(&[&[(name, value)], &variables[..]].concat());
        Self {
            name: place.name(),
            problem: format!("after a power loss, {problem}"),
            details,
            seed,
            steps,
            open_again: command(FOLDER, folder.display().to_string()),
            run_again: command(SEED, seed.to_string()),
            folder,
        }
    }
}

/// A store that was kept by an earlier failure: a copy of it to open, and what it should hold.
/// `None` if it was kept by another test in the same function.
pub(crate) fn kept(folder: &Path, copy: &Path, place: &Place) -> io::Result<Option<Expected>> {
    if fs::read_to_string(folder.join(NUMBER))?.trim() != place.number.to_string() {
        return Ok(None);
    }
    let expected = serde_json::from_str(&fs::read_to_string(folder.join(EXPECTED))?)?;
    let copied = Command::new("cp").arg("-R").arg(folder.join(STORE)).arg(copy).status()?;
    if copied.success() { Ok(Some(expected)) } else { Err(io::Error::other("could not copy the store")) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fault_without_effect_does_not_hide_what_was_tested() {
        let report = Report { power_losses: 300, seeds: 50, ..Report::default() };
        let told = Failure::Idle { fault: Fault::FullDisk, report }.to_string();
        assert!(told.starts_with("no acknowledged data was lost in 300 power losses"), "{told}");
        assert!(told.contains("remove `.fault(Fault::FullDisk)`"), "{told}");
    }
}
