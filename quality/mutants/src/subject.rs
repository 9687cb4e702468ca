//! Runs `wavetank exam` on a Raft implementation, the same way its author would.

use std::{
    io::{BufRead as _, BufReader},
    path::PathBuf,
    process::{Command, Stdio},
};

use serde::Deserialize;

use crate::scratch::Scratch;

/// A Raft with a bug, or without.
#[derive(Clone, Debug)]
pub(crate) enum Subject {
    /// `raft-core`, with the bug of this name.
    Core(String),
    /// `tiny-raft`, with the bug of this name.
    Tiny(String),
    /// The program in this file, which is run by this interpreter.
    Program(&'static str, PathBuf),
}

/// A line that the exam prints with `--json`.
#[derive(Clone, Debug, Deserialize)]
struct Line {
    question: Option<String>,
    /// Only the summary has this.
    questions: Option<serde::de::IgnoredAny>,
    result: Option<String>,
    decisive: Option<bool>,
    seed: Option<u64>,
    violation: Option<Violation>,
}

#[derive(Clone, Debug, Deserialize)]
struct Violation {
    check: String,
}

/// A question that has failed.
#[derive(Clone, Debug)]
pub(crate) struct Failed {
    pub(crate) question: String,
    pub(crate) check: String,
    /// Whether the exam blames the rule of the question, and not another bug.
    pub(crate) is_blamed: bool,
    /// Whether the question came to its decisive steps.
    pub(crate) is_decisive: bool,
}

impl Subject {
    /// The questions that fail, among those of these names or else among all. `None` if the program
    /// crashes at its first start, and so gets no question.
    ///
    /// # Errors
    /// When the exam cannot be run.
    pub(crate) fn failed_questions(
        &self,
        only: &[&str],
        scratch: &Scratch,
    ) -> Result<Option<Vec<Failed>>, String> {
        let mut exam = self.exam(scratch);
        exam.args(["--json", "--until", "0"]).args(only.iter().flat_map(|question| ["--only", question]));
        let output = exam.output().map_err(|error| format!("failed to run the exam: {error}"))?;
        let mut failed = Vec::new();
        for text in String::from_utf8_lossy(&output.stdout).lines() {
            let line = read(text)?;
            if line.questions.is_some() {
                break;
            }
            let Some(question) = line.question else { return Ok(None) };
            let is_blamed = line.result.as_deref() == Some("FAILED");
            let is_decisive = line.decisive == Some(true);
            let is_endless = line.result.as_deref() == Some("endless");
            let check = line.violation.map(|violation| violation.check);
            let check = check.or_else(|| is_endless.then(|| "an endless exchange".to_owned()));
            failed.extend(check.map(|check| Failed { question, check, is_blamed, is_decisive }));
        }
        Ok(Some(failed))
    }

    /// The check that fails first in the random runs of an exam with its defaults.
    ///
    /// # Errors
    /// When the exam cannot be run.
    pub(crate) fn failed_run(&self, scratch: &Scratch) -> Result<Option<String>, String> {
        let unusable = |error| format!("failed to run the exam: {error}");
        let mut exam = self.exam(scratch).arg("--json").stdout(Stdio::piped()).spawn().map_err(unusable)?;
        let mut found = None;
        for text in BufReader::new(exam.stdout.take().expect("it was asked for")).lines() {
            let line = read(&text.map_err(unusable)?)?;
            found = line.seed.and(line.violation);
            if found.is_some() {
                break;
            }
        }
        // It would go on until its time is over, and then shrink. Its programs end with their input.
        _ = exam.kill();
        exam.wait().map_err(unusable)?;
        Ok(found.map(|violation| violation.check))
    }

    fn exam(&self, scratch: &Scratch) -> Command {
        let mut command = scratch.program(if let Self::Tiny(_) = self { "tiny" } else { "wavetank" });
        command.current_dir(&scratch.programs).stderr(Stdio::null()).arg("exam");
        match self {
            Self::Core(bug) | Self::Tiny(bug) => command.env("MISTAKE", bug),
            Self::Program(interpreter, file) => command.arg(format!("{interpreter} ./{}", file.display())),
        };
        command
    }
}

fn read(text: &str) -> Result<Line, String> {
    serde_json::from_str(text).map_err(|error| format!("failed to parse exam output {text}: {error}"))
}
