//! Mutants of other Rafts than `raft-core`: bugs from trackers and guides in `others/`, and the automatic
//! changes of `automatic.py`.
//!
//! A bug of a program is put into a copy of that program alone. Those of `tiny-raft` are compiled into
//! the scratch copy, each behind a switch.

use std::{collections::BTreeMap, fs, path::Path, process::Command};

use serde::Deserialize;

use crate::{
    bug::Bug,
    exploration::Broken,
    patch::{self, Patch},
    scratch::{Scratch, Sources, at, workspace},
    subject::Subject,
};

pub(crate) const JAVASCRIPT: &str = "examples/js-raft/raft.js";
pub(crate) const JOINT: &str = "quality/rafts/joint-raft.js";
pub(crate) const PYTHON: &str = "examples/python-raft/raft.py";
pub(crate) const TINY: &str = "examples/tiny-raft/src/lib.rs";

/// Where a mutant comes from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    /// Its file was not read until questions and random runs were complete.
    SetAside,
    /// It was known while they were written.
    Known,
    /// No person has chosen it. If the change does no harm, this says why.
    Automatic { harmless: Option<String> },
}

/// Another Raft, with one bug.
#[derive(Clone, Debug)]
pub(crate) struct Mutant {
    pub(crate) name: String,
    /// The source that is changed.
    pub(crate) file: &'static str,
    pub(crate) origin: Origin,
    /// The question that states the rule which it breaks, if there is one that finds it.
    pub(crate) question: Option<String>,
    change: Change,
}

#[derive(Clone, Debug)]
enum Change {
    /// The whole program.
    Program(String),
    /// What is compiled into the scratch copy.
    Switched(Bug),
}

impl Mutant {
    fn read(name: String, text: &str, sources: &Sources) -> Result<Self, String> {
        let patch = Patch::parse(text);
        let field = |key| patch.field(key).ok_or_else(|| format!("lacks `{key}`"));
        ["Area:", "Rule:", "Source:"].into_iter().try_for_each(|key| field(key).map(drop))?;
        let origin = if field("Set aside:")? == "yes" { Origin::SetAside } else { Origin::Known };
        let edits = patch::edits(&patch.diff, sources)?;
        let is_changed = |file: &&str| edits.iter().all(|(changed, _)| changed == file);
        let file =
            [JAVASCRIPT, JOINT, PYTHON, TINY].into_iter().find(is_changed).filter(|_| !edits.is_empty());
        let file = file.ok_or("has to change one of the four Rafts, and nothing else")?;
        let change = match file {
            TINY => Change::Switched(Bug::of_other_raft(&name, &patch)),
            _ => Change::Program(patch::edited(&String::from_utf8_lossy(&sources[file]), &edits)?),
        };
        Ok(Self { name, file, origin, question: patch.field("Question:").map(str::to_owned), change })
    }

    /// The program in this file, without a bug.
    pub(crate) fn unchanged(file: &'static str, sources: &Sources) -> Self {
        let change = Change::Program(String::from_utf8_lossy(&sources[file]).into_owned());
        Self { name: file.to_owned(), file, origin: Origin::Known, question: None, change }
    }

    /// What has to be compiled for it, if anything.
    pub(crate) fn switched(&self) -> Option<&Bug> {
        if let Change::Switched(bug) = &self.change { Some(bug) } else { None }
    }

    /// Makes it ready for the exam.
    ///
    /// # Errors
    /// When its program cannot be written.
    pub(crate) fn subject(&self, scratch: &Scratch) -> Result<Subject, String> {
        let Change::Program(source) = &self.change else { return Ok(Subject::Tiny(self.name.clone())) };
        let file = Path::new(self.file).file_name().unwrap_or_default();
        let path = scratch.programs.join(file);
        fs::write(&path, source).map_err(at(&path))?;
        Ok(Subject::Program(self.interpreter(), file.into()))
    }

    /// Its program and the correct one, written to files of their own. `None` if it is no program.
    ///
    /// # Errors
    /// When they cannot be written.
    pub(crate) fn with_correct(&self, scratch: &Scratch) -> Result<Option<Broken>, String> {
        let Change::Program(source) = &self.change else { return Ok(None) };
        let ending = Path::new(self.file).extension().unwrap_or_default().display();
        let mutant = format!("./{}.{ending}", self.name);
        let path = scratch.programs.join(&mutant);
        fs::write(&path, source).map_err(at(&path))?;
        let correct = format!("./correct.{ending}");
        let path = scratch.programs.join(&correct);
        fs::copy(scratch.copy.join(self.file), &path).map_err(at(&path))?;
        let command = |file: &str| format!("{} {file}", self.interpreter());
        Ok(Some(Broken::Program { mutant: command(&mutant), correct: command(&correct) }))
    }

    fn interpreter(&self) -> &'static str {
        if self.file == PYTHON { "python3" } else { "node" }
    }
}

/// The mutants in `others/`.
///
/// # Errors
/// When a file is incomplete, or does not fit its Raft.
pub(crate) fn chosen(sources: &Sources) -> Result<Vec<Mutant>, String> {
    let files = patch::read_all(&workspace().join("quality/mutants/others"))?;
    let read = |(name, text): (String, String)| {
        Mutant::read(name.clone(), &text, sources).map_err(|error| format!("{name} {error}"))
    };
    files.into_iter().map(read).collect()
}

/// A line that `automatic.py` prints.
#[derive(Deserialize)]
struct Automatic {
    name: String,
    source: String,
}

/// The automatic changes of the Raft in Python.
///
/// # Errors
/// When Python cannot be run, or `harmless.json` names a change that does not exist.
pub(crate) fn automatic() -> Result<Vec<Mutant>, String> {
    let path = workspace().join("quality/mutants/harmless.json");
    let reasons = fs::read_to_string(&path).map_err(at(&path))?;
    let mut reasons: BTreeMap<String, String> =
        serde_json::from_str(&reasons).map_err(|error| format!("{}: {error}", path.display()))?;
    let mut python = Command::new("python3");
    let output = python.current_dir(workspace()).args(["quality/mutants/automatic.py", PYTHON]).output();
    let output = output.map_err(|error| format!("python3 does not run: {error}"))?;
    if !output.status.success() {
        return Err(format!("automatic.py fails: {}", String::from_utf8_lossy(&output.stderr)));
    }
    let mut mutants = Vec::new();
    for line in serde_json::Deserializer::from_slice(&output.stdout).into_iter() {
        let Automatic { name, source } =
            line.map_err(|error| format!("automatic.py prints no JSON: {error}"))?;
        let origin = Origin::Automatic { harmless: reasons.remove(&name) };
        mutants.push(Mutant { name, file: PYTHON, origin, question: None, change: Change::Program(source) });
    }
    match reasons.into_keys().next() {
        Some(name) => Err(format!("{} names a change that does not exist: {name}", path.display())),
        None => Ok(mutants),
    }
}
