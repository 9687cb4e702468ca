//! Why a test has not passed, and what to do next.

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

/// It is also in `docs/power-loss.md`.
const HOW_TO_GET_FUSE: &str = "On Linux, install the package fuse3. A container also needs \
    --device /dev/fuse --cap-add SYS_ADMIN --security-opt apparmor=unconfined.";

/// Why a test has not passed.
#[derive(Debug)]
pub enum Failure {
    /// The store has lost something, or does not open any more.
    Damaged(Box<Damaged>),
    /// A store that an earlier failure has kept was opened again, and this is still wrong.
    StillDamaged(String),
    /// There is no FUSE here, so nothing was tested.
    NotTested(io::Error),
    /// Nothing was lost, but one of the faults that were asked for never had an effect.
    Idle {
        /// The fault.
        fault: Fault,
        /// What was tested.
        report: Report,
    },
    /// The test cannot work like this.
    Unusable(String),
}

/// A store that did not survive a power loss.
#[derive(Clone, Debug, Serialize)]
pub struct Damaged {
    /// What was tested.
    #[serde(rename = "implementation")]
    pub name: String,
    /// What is wrong, in one line.
    pub problem: String,
    /// What exactly is wrong.
    pub details: String,
    /// The seed that shows it.
    pub seed: u64,
    /// What the store did, when it lost its power, and what survived.
    pub steps: Vec<String>,
    /// A folder with the store as it was found, and the whole story.
    pub folder: PathBuf,
    /// The command that opens this folder again.
    pub open_again: String,
    /// The command that runs the seed again.
    pub run_again: String,
}

impl std::error::Error for Failure {}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Damaged(damaged) => damaged.fmt(f),
            Self::NotTested(error) => write!(
                f,
                "power loss was NOT TESTED, because no file system can be mounted with FUSE here: {}\n\
                 {HOW_TO_GET_FUSE}",
                error.to_string().trim()
            ),
            Self::Idle { fault, report } => write!(
                f,
                "{} power losses took nothing that was acknowledged, but {fault:?} never had an effect in {} \
                 seeds.\nIf this store cannot suffer it, remove `.fault(Fault::{fault:?})`.",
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
        writeln!(f, "\nthe store as it was found: {}", self.folder.join(STORE).display())?;
        writeln!(f, "to open it again, for example in a debugger:\n  {}", self.open_again)?;
        write!(
            f,
            "to see whether a change has helped, with the same features and variables as before:\n  {}",
            self.run_again
        )
    }
}

/// Without files and processes, nothing can be tested.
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
            steps.push(format!("(it could not be kept in {}: {error})", folder.display()));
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
    if copied.success() { Ok(Some(expected)) } else { Err(io::Error::other("it cannot be copied")) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fault_without_effect_does_not_hide_what_was_tested() {
        let report = Report { power_losses: 300, seeds: 50, ..Report::default() };
        let told = Failure::Idle { fault: Fault::FullDisk, report }.to_string();
        assert!(told.starts_with("300 power losses took nothing"), "{told}");
        assert!(told.contains("remove `.fault(Fault::FullDisk)`"), "{told}");
    }
}
