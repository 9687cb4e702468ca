//! Verifies that the questions (test cases) of `wavetank exam` detect bugs. Each question must
//! catch the `raft-core` bug of the same name, as well as any mutant of another Raft implementation
//! whose file lists that question.

use std::{fs, path::PathBuf};

use crate::{
    bug::Bug,
    exploration::{self, Broken},
    others::Mutant,
    scratch::{Scratch, at, workspace},
    subject::Subject,
};

/// The file of a question.
pub(crate) fn path(question: &str) -> PathBuf {
    workspace().join("wavetank/exam").join(format!("{question}.ron"))
}

/// Asks each of these bugs and mutants its question, if it has one. Returns whether all of these fail.
///
/// # Errors
/// When the exam cannot be run.
pub(crate) fn examine(bugs: &[&Bug], mutants: &[&Mutant], scratch: &Scratch) -> Result<bool, String> {
    let mut as_expected = true;
    for Bug { name, .. } in bugs.iter().filter(|bug| path(&bug.name).exists()) {
        as_expected &= fails(name, &Subject::Core(name.clone()), name, scratch)?;
    }
    for mutant in mutants {
        if let Some(question) = &mutant.question {
            as_expected &= fails(&mutant.name, &mutant.subject(scratch)?, question, scratch)?;
        }
    }
    Ok(as_expected)
}

/// Whether a Raft with the bug of this name fails a question at its decisive steps.
fn fails(name: &str, subject: &Subject, question: &str, scratch: &Scratch) -> Result<bool, String> {
    let failed = subject
        .failed_questions(&[question], scratch)?
        .ok_or_else(|| format!("{name} failed to start"))?
        .pop();
    match &failed {
        Some(failed) if failed.is_decisive => println!("{name}: found by {}", failed.check),
        Some(failed) => {
            println!("{name}: FAILED: {} fired during the setup of {question}", failed.check);
        }
        None => println!("{name}: FAILED: {question} did not detect the bug"),
    }
    Ok(failed.is_some_and(|failed| failed.is_decisive))
}

/// For each of these bugs that has no question, writes a draft of one from its shortest run.
///
/// # Errors
/// When a bug cannot be explored, or a file cannot be written.
pub(crate) fn write_drafts(bugs: &[&Bug], scratch: &Scratch, seeds: u64) -> Result<(), String> {
    for bug in bugs.iter().filter(|bug| !path(&bug.name).exists()) {
        let shrunk = exploration::shrink(scratch, &Broken::Core(bug.name.clone()), &(0..seeds), 0)?;
        let Some(draft) = shrunk.and_then(|shrunk| shrunk.scenario) else { continue };
        let path = path(&bug.name);
        fs::write(&path, draft).map_err(at(&path))?;
        println!("wrote draft {}; see wavetank/src/exam/catalogue.rs for how to complete it", path.display());
    }
    Ok(())
}
