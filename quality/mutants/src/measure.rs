//! Measures which mutants of other Raft implementations `wavetank exam` detects.

use crate::{
    others::{Mutant, Origin},
    scratch::Scratch,
};

/// How the exam finds a mutant.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Found {
    /// The program crashes before the first question.
    AtItsStart,
    /// This question fails, and states the rule that the mutant breaks.
    ByItsRule(String),
    /// This question fails, and perhaps others.
    ByQuestion(String),
    /// This check fails in the random runs.
    ByRun(String),
    Missed,
}

impl Found {
    fn of(mutant: &Mutant, scratch: &Scratch) -> Result<Self, String> {
        let subject = mutant.subject(scratch)?;
        // Its own question is asked first, which saves the time of all others.
        if let Some(own) = &mutant.question {
            let failed = subject.failed_questions(&[own], scratch)?.unwrap_or_default();
            if failed.iter().any(|failed| failed.is_blamed) {
                return Ok(Self::ByItsRule(own.clone()));
            }
        }
        let Some(failed) = subject.failed_questions(&[], scratch)? else { return Ok(Self::AtItsStart) };
        if let Some(first) = failed.iter().find(|failed| failed.is_blamed).or(failed.first()) {
            return Ok(Self::ByQuestion(first.question.clone()));
        }
        if matches!(mutant.origin, Origin::Generated { by, .. } if !by.has_random_runs) {
            return Ok(Self::Missed);
        }
        Ok(subject.failed_run(scratch)?.map_or(Self::Missed, Self::ByRun))
    }

    fn words(&self, origin: &Origin) -> String {
        match (self, origin) {
            (Self::AtItsStart, _) => "a crash at startup".to_owned(),
            (Self::ByItsRule(question), _) => format!("the question for its rule, `{question}`"),
            (Self::ByQuestion(question), _) => format!("a question, `{question}`"),
            (Self::ByRun(check), _) => format!("random runs, `{check}`"),
            (Self::Missed, Origin::Generated { harmless: Some(why), .. }) => {
                format!("missed, but harmless: {why}")
            }
            (Self::Missed, _) => "missed".to_owned(),
        }
    }
}

type Row<'m> = (&'m Mutant, Found);

/// Takes each mutant through the exam, and prints how it is found. Returns whether each is found
/// as its file says.
///
/// # Errors
/// When the exam cannot be run.
pub(crate) fn measure(mutants: &[&Mutant], scratch: &Scratch) -> Result<bool, String> {
    let mut rows = Vec::new();
    let mut as_expected = true;
    for &mutant in mutants {
        let found = Found::of(mutant, scratch).map_err(|error| format!("{}: {error}", mutant.name))?;
        let is_expected = match (&mutant.origin, &found) {
            // A harmless mutant is a correct Raft, so detecting it is a false alarm.
            (Origin::Generated { harmless: Some(_), .. }, found) => *found == Found::Missed,
            (_, Found::Missed) => false,
            (_, Found::ByItsRule(_)) => true,
            _ => mutant.question.is_none(),
        };
        println!(
            "{}{}: {}",
            if is_expected { "" } else { "FAILED " },
            mutant.name,
            found.words(&mutant.origin)
        );
        if !is_expected && let Origin::Generated { by, harmless: Some(why) } = &mutant.origin {
            println!("  Fix this false alarm, or remove the mutant from {}, which says: {why}", by.reasons);
        }
        if !is_expected && mutant.question.is_some() {
            println!("  This disagrees with the `Question:` line of its file");
        }
        as_expected &= is_expected;
        rows.push((mutant, found));
    }
    println!("{}", sum(&rows));
    rows.retain(|(mutant, _)| mutant.origin == Origin::SetAside);
    if !rows.is_empty() {
        println!("Of these, set aside: {}", sum(&rows));
    }
    Ok(as_expected)
}

fn sum(rows: &[Row<'_>]) -> String {
    let count = |is: fn(&Found) -> bool| rows.iter().filter(|(_, found)| is(found)).count();
    let counts = [
        ("by a crash at startup", count(|found| *found == Found::AtItsStart)),
        ("by the question for their rule", count(|found| matches!(found, Found::ByItsRule(_)))),
        ("by a question", count(|found| matches!(found, Found::ByQuestion(_)))),
        ("by random runs", count(|found| matches!(found, Found::ByRun(_)))),
        ("missed", count(|found| *found == Found::Missed)),
    ];
    let counts = counts.iter().filter(|(_, count)| 0 < *count).map(|(how, count)| format!("{count} {how}"));
    format!("{} mutants: {}.", rows.len(), counts.collect::<Vec<_>>().join(", "))
}
