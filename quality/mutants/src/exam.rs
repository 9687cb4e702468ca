//! Keeps the questions of `wavetank exam`. Each is made from a bug, has its name, and must find it.

use std::fs;

use crate::{
    CORRECT,
    bug::Bug,
    exploration,
    scratch::{Scratch, at, workspace},
};

/// Plays the question of each bug, with the bug and without. For bugs that `are_named` and have no
/// question, a draft is written first. Returns whether each question finds its bug and nothing else.
///
/// # Errors
/// When a question cannot be played or written.
pub(crate) fn examine(bugs: &[&Bug], are_named: bool, scratch: &Scratch, seeds: u64) -> Result<bool, String> {
    let mut as_expected = true;
    for bug in bugs {
        let path = workspace().join("wavetank/exam").join(format!("{}.ron", bug.name));
        if !path.exists() {
            let Some(draft) = are_named.then(|| draft(bug, scratch, seeds)).transpose()?.flatten() else {
                continue;
            };
            fs::write(&path, draft).map_err(at(&path))?;
            println!(
                "write in {} which rule this is and where the bug was seen, use no single messages, and list",
                path.display()
            );
            println!("the question in wavetank/src/exam/catalogue.rs");
        }
        let [found, correct] = [&*bug.name, CORRECT].map(|bug| exploration::play(scratch, bug, &path));
        let (found, correct) = (found?.filter(|check| check != "Expectation"), correct?);
        let text = fs::read_to_string(&path).map_err(at(&path))?;
        let found = found.filter(|check| text.contains(&format!("breaks: {check},")));
        let verdict = match (&found, &correct) {
            (Some(check), None) => format!("found by {check}"),
            (None, None) => {
                "FAILED: it does not find its bug, or not with the check that `breaks` names".to_owned()
            }
            (_, Some(check)) => format!("FAILED: without the bug it violates {check}"),
        };
        println!("{}: {verdict}", bug.name);
        as_expected &= found.is_some() && correct.is_none();
    }
    Ok(as_expected)
}

/// The shortest run of a bug that was found, as a scenario.
fn draft(bug: &Bug, scratch: &Scratch, seeds: u64) -> Result<Option<String>, String> {
    match exploration::explore(scratch, &bug.name, seeds, 0, 1)?.found {
        Some(found) => Ok(exploration::shrink(scratch, &bug.name, found.seed)?.scenario),
        None => Ok(None),
    }
}
