//! Formats the exam results as a table, with one row per chapter or per question.

use std::fmt;

use serde::Serialize;
use wavetank_sim::cluster::implementation::Implementation;

use super::{
    blame::{self, Failure},
    grading::{Answer, Grade, Open},
};
#[cfg(feature = "cli")]
use crate::files::page::{Drawing, Row};
use crate::report::{self, Line, Tone};

/// How much an exam prints.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Detail {
    /// A row for each chapter.
    Chapters,
    /// A row for each question, for a few that were asked by name.
    Questions,
    /// A row for each question, all warnings in full, and a report for each kind of failure.
    Verbose,
}

/// The answers of an exam.
pub(crate) struct Table<'a> {
    pub(super) answers: &'a [Answer],
    /// The most likely cause comes first.
    pub(super) failures: Vec<Failure<'a>>,
    pub(super) detail: Detail,
    implementation: &'a dyn Implementation,
    /// Gives the command for the same exam with these options.
    pub(super) ask_again: &'a dyn Fn(&str) -> String,
}

/// The result of a question that has failed by the bug that it asks for, and by another one.
const FAILED: &str = "FAILED";
pub(super) const STOPPED: &str = "stopped";

/// Explanations of the results that are easy to misread.
pub(super) const STOPPED_MEANING: &str = "another rule was broken, so the test shows nothing about its own";
pub(super) const NOT_REACHED_MEANING: &str = "the test's precondition was not met; this is not a failure";

/// The result of a question whose failure is in the file of known failures.
const KNOWN: &str = "known";

/// A line of the table: a result, and what has it.
pub(crate) fn row(tone: Tone, result: &str, subject: &str) -> Line {
    Line::new(tone, format!("  {result:<15}"), subject)
}

impl<'a> Table<'a> {
    pub(crate) fn of(
        answers: &'a [Answer],
        implementation: &'a dyn Implementation,
        detail: Detail,
        ask_again: &'a dyn Fn(&str) -> String,
    ) -> Self {
        Self { answers, failures: blame::failures(answers), detail, implementation, ask_again }
    }

    /// The result of a question, in a word or two.
    pub(crate) fn result(&self, answer: &Answer) -> &'static str {
        match &answer.grade {
            Grade::Passed => "passed",
            Grade::Failed(_) if self.has_own_bug(answer) => FAILED,
            Grade::Failed(_) => STOPPED,
            Grade::Known(_) => KNOWN,
            Grade::Open(open, _) => open.words(),
        }
    }

    fn has_own_bug(&self, answer: &Answer) -> bool {
        self.failure(answer).is_some_and(|failure| failure.is_own)
    }

    fn failure(&self, answer: &Answer) -> Option<&Failure<'a>> {
        self.failures.iter().find(|failure| std::ptr::eq(failure.answer, answer))
    }

    /// All questions, for the HTML report.
    #[cfg(feature = "cli")]
    pub(crate) fn rows(&self) -> Vec<Row<'_>> {
        let rows = self.answers.iter().map(|answer| Row {
            chapter: answer.question.chapter,
            id: Some(answer.question.name()),
            result: self.result(answer),
            meaning: match &answer.grade {
                Grade::Failed(_) if !self.has_own_bug(answer) => Some(STOPPED_MEANING),
                Grade::Open(Open::NotReached, _) => Some(NOT_REACHED_MEANING),
                _ => None,
            },
            reason: answer.explained_reason(),
            drawing: Drawing {
                name: answer.subject(),
                verdict: answer.verdict(),
                members: answer.question.scenario.founding_members(),
                trace: &answer.trace,
                scenario: Some(&answer.question.scenario),
                command: (self.ask_again)(&format!("--only {}", answer.question.name())),
            },
        });
        rows.collect()
    }

    /// The questions that have failed in the same way. The most likely cause is the first of the first kind.
    #[cfg(feature = "cli")]
    pub(crate) fn kinds(&self) -> Vec<Vec<&Answer>> {
        blame::grouped(self.failures.iter().map(|failure| (failure.violation, failure.answer)))
    }

    /// The heading and the rows.
    pub(crate) fn lines(&self) -> Vec<Line> {
        let mut lines =
            vec![Line::plain(report::in_one_line(&format!("exam of {}", self.implementation.name())))];
        let is_over = self.answers.iter().any(Answer::ends_exam);
        for chapter in self.answers.chunk_by(|one, next| one.question.chapter == next.question.chapter) {
            let name = chapter[0].question.chapter;
            let is_unasked = chapter.iter().all(|answer| answer.reason(Open::NotAsked).is_some());
            if is_over && is_unasked && !chapter[0].question.is_basic() {
                continue;
            }
            let rows = chapter.iter().map(|answer| self.question_row(answer));
            match (self.detail, unsupported(chapter)) {
                (Detail::Chapters, _) => lines.extend(report::fitting(&self.chapter_row(chapter))),
                (Detail::Questions, _) => lines.extend(rows.flat_map(|row| report::fitting(&row))),
                (Detail::Verbose, Some(why)) => {
                    lines.extend([
                        Line::EMPTY,
                        Line::new(Tone::Open, name, format!(": not supported ({why})")),
                    ]);
                }
                (Detail::Verbose, None) => {
                    lines.extend([Line::EMPTY, Line::strong(name)].into_iter().chain(rows));
                }
            }
        }
        lines
    }

    /// The result that matters most in a chapter, and how many questions have each.
    fn chapter_row(&self, chapter: &[Answer]) -> Line {
        let by_weight = [
            (Tone::Failed, FAILED),
            (Tone::Failed, STOPPED),
            (Tone::Open, Open::Endless.words()),
            (Tone::Open, Open::NotAsked.words()),
            (Tone::Open, KNOWN),
            (Tone::Passed, "passed"),
            (Tone::Open, Open::NotSupported.words()),
            (Tone::Open, Open::NotReached.words()),
        ];
        let count = |result: &str| chapter.iter().filter(|answer| self.result(answer) == result).count();
        let mut results = by_weight.into_iter().filter(|(_, result)| 0 < count(result)).collect::<Vec<_>>();
        if self.answers.iter().any(Answer::ends_exam) {
            // What such a Raft was not asked, it cannot do yet.
            results.sort_by_key(|(_, result)| *result == Open::NotAsked.words());
        }
        let counts = results.iter().map(|(_, result)| format!("{} {}", count(result), result.to_lowercase()));
        let (tone, result) = results[0];
        let name = chapter[0].question.chapter;
        row(tone, result, &format!("{name}: {}", counts.collect::<Vec<_>>().join(", ")))
    }

    fn question_row(&self, answer: &Answer) -> Line {
        let (tone, why) = match &answer.grade {
            Grade::Passed => {
                let deviations =
                    answer.deviations().into_iter().map(|rule| format!("{rule} was broken, as declared"));
                (
                    Tone::Passed,
                    deviations.chain(answer.untested_cases()).map(|it| format!(" ({it})")).collect(),
                )
            }
            Grade::Failed(violation) if self.has_own_bug(answer) => {
                (Tone::Failed, format!(" ({})", report::first_finding(violation)))
            }
            Grade::Failed(violation) => {
                (Tone::Failed, format!(" (ended by a violation of {})", violation.check))
            }
            Grade::Known(violation) => (Tone::Open, format!(" ({})", violation.check)),
            // The reason is the same for many questions, and is printed once.
            Grade::Open(Open::Endless | Open::NotAsked, _) => (Tone::Open, String::new()),
            Grade::Open(Open::NotReached | Open::NotSupported, why) => (Tone::Open, format!(" ({why})")),
        };
        let name = answer.question.name();
        let lacks_name = self.detail == Detail::Verbose && answer.violation().is_some();
        let option = if lacks_name { format!(" --only {name}") } else { String::new() };
        row(tone, self.result(answer), &format!("{}{why}{option}", answer.subject()))
    }

    pub(crate) fn counts(&self) -> Counts {
        let open = |open| self.answers.iter().filter(|answer| answer.reason(open).is_some()).count();
        Counts {
            passed: self.answers.iter().filter(|answer| answer.grade == Grade::Passed).count(),
            failed: self.failures.len(),
            known: self.answers.iter().filter(|answer| answer.is_known()).count(),
            not_reached: open(Open::NotReached),
            not_supported: open(Open::NotSupported),
            endless: open(Open::Endless),
            not_asked: open(Open::NotAsked),
        }
    }
}

/// How many questions have each result.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub(crate) struct Counts {
    passed: usize,
    failed: usize,
    known: usize,
    not_reached: usize,
    not_supported: usize,
    endless: usize,
    not_asked: usize,
}

impl fmt::Display for Counts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { passed, failed, known, not_reached, not_supported, endless, not_asked } = *self;
        write!(
            f,
            "{passed} passed, {failed} failed, {not_reached} not reached, {not_supported} not supported"
        )?;
        for (count, result) in
            [(known, KNOWN), (endless, Open::Endless.words()), (not_asked, Open::NotAsked.words())]
        {
            if 0 < count {
                write!(f, ", {count} {result}")?;
            }
        }
        Ok(())
    }
}

/// Why none of the questions of a whole chapter is supported, if that is so.
fn unsupported(chapter: &[Answer]) -> Option<&str> {
    let is_unsupported = |answer: &Answer| answer.reason(Open::NotSupported).is_some();
    chapter[0].reason(Open::NotSupported).filter(|_| 1 < chapter.len() && chapter.iter().all(is_unsupported))
}
