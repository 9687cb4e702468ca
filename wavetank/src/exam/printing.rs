//! The results of the exam for people: a row for each question, and the steps of each bug.

use std::fmt;

use serde::Serialize;
use wavetank_sim::{checking::names, cluster::implementation::Implementation};

use super::grading::{Answer, Failures, Grade, Open};
#[cfg(feature = "cli")]
use crate::files::page::{self, Drawing, Row};
use crate::{
    determinism,
    minimize::Account,
    report::{self, Line, Tone},
};

/// The answers of an exam.
pub(crate) struct Table<'a> {
    answers: &'a [Answer],
    implementation: &'a dyn Implementation,
    /// Gives the command that asks the question of this name alone.
    ask_again: &'a dyn Fn(&str) -> String,
    failures: Failures<'a>,
}

impl<'a> Table<'a> {
    pub(crate) fn of(
        answers: &'a [Answer],
        implementation: &'a dyn Implementation,
        ask_again: &'a dyn Fn(&str) -> String,
    ) -> Self {
        Self { answers, implementation, ask_again, failures: Failures::of(answers) }
    }

    /// The result of a question, in a word or two.
    pub(crate) fn result(&self, answer: &Answer) -> &'static str {
        match &answer.grade {
            Grade::Passed => "passed",
            Grade::Failed(_) if self.failures.has_own_bug(answer) => "FAILED",
            Grade::Failed(_) => "stopped",
            Grade::Open(open, _) => open.words(),
        }
    }

    /// The page with all questions.
    #[cfg(feature = "cli")]
    pub(crate) fn page(&self) -> String {
        let rows = self.answers.iter().map(|answer| Row {
            chapter: answer.question.chapter,
            result: self.result(answer),
            drawing: Drawing {
                name: answer.question.rule().to_owned(),
                verdict: answer.verdict(),
                members: answer.question.scenario.founding_members(),
                trace: &answer.trace,
                scenario: Some(&answer.question.scenario),
                command: (self.ask_again)(answer.question.name()),
            },
        });
        page::with_table(&format!("Exam of {}", self.implementation.name()), &rows.collect::<Vec<_>>())
    }

    /// Everything but the [counts](Self::counts).
    pub(crate) fn lines(&self) -> Vec<Line> {
        let mut lines = vec![Line::plain(format!("exam of {}", self.implementation.name()))];
        let is_over = self.answers.iter().any(Answer::ends_exam);
        for chapter in self.answers.chunk_by(|one, next| one.question.chapter == next.question.chapter) {
            let name = chapter[0].question.chapter;
            if is_over && !chapter[0].question.is_basic() {
                break;
            }
            lines.push(Line::EMPTY);
            match unsupported(chapter) {
                Some(why) => lines.push(Line::new(Tone::Open, name, format!(": not supported ({why})"))),
                None => {
                    lines.push(Line::strong(name));
                    lines.extend(chapter.iter().map(|answer| self.row(answer)));
                }
            }
        }
        for (kind, alike) in &self.failures.0 {
            // The cause of that is among the remarks, and its steps show nothing.
            if kind.check() != names::DETERMINISM {
                lines.extend(self.explanation(alike));
            }
        }
        lines.push(Line::EMPTY);
        lines.extend(self.remarks());
        lines
    }

    fn row(&self, answer: &Answer) -> Line {
        let (tone, why) = match &answer.grade {
            Grade::Passed => (Tone::Passed, String::new()),
            Grade::Failed(violation) if self.failures.has_own_bug(answer) => {
                (Tone::Failed, format!(" ({})", violation.message.lines().next().unwrap_or_default()))
            }
            Grade::Failed(violation) => (Tone::Failed, format!(" (by another bug: {})", violation.check)),
            // The reason is the same for many questions, and is printed once.
            Grade::Open(Open::Endless | Open::NotAsked, _) => (Tone::Open, String::new()),
            Grade::Open(Open::NotReached | Open::NotSupported, why) => (Tone::Open, format!(" ({why})")),
        };
        Line::new(tone, format!("  {:<15}", self.result(answer)), format!("{}{why}", answer.question.rule()))
    }

    /// Explains one of the questions that have failed in the same way: the violation, the steps that
    /// lead to it, and where else the bug was seen.
    fn explanation(&self, alike: &[&Answer]) -> Vec<Line> {
        // One bug may break several rules. Then the shortest run shows it best.
        let shortest = alike.iter().min_by_key(|answer| (!self.failures.has_own_bug(answer), answer.events));
        let Some(answer) = shortest else { return Vec::new() };
        let Some(violation) = answer.violation() else { return Vec::new() };
        let question = &answer.question;
        let fitting = alike.iter().filter(|answer| self.failures.has_own_bug(answer)).count();
        let title = match (fitting, alike.len()) {
            (0, 1) => "by another bug, which has stopped 1 question".to_owned(),
            (0, stopped) => format!("by another bug, which has stopped {stopped} questions"),
            _ => question.rule().to_owned(),
        };
        let mut lines = vec![Line::EMPTY, Line::new(Tone::Failed, "FAILED", format!("  {title}"))];
        let account = Account::of(violation.clone(), answer.trace.clone(), answer.events);
        let settings =
            question.scenario.cluster().settings_without(&self.implementation.declared().untold_settings);
        lines.extend(report::steps(&account, settings, report::MAX_LINES));
        // If several questions fit, it is not known whose bug this is.
        if fitting == 1 {
            lines.extend(
                question.scenario.seen().iter().map(|seen| Line::plain(format!("the same bug in {seen}"))),
            );
        }
        lines.push(Line::plain(format!("to ask again: {}", (self.ask_again)(question.name()))));
        lines
    }

    /// What is said once for many questions.
    fn remarks(&self) -> Vec<Line> {
        let mut lines = Vec::new();
        let reason = |open| self.answers.iter().find_map(|answer| answer.reason(open));
        if let Some(why) = reason(Open::Endless) {
            let remark = format!(": its servers answer each other without end: {why}");
            lines.push(Line::new(Tone::Open, Open::Endless.words(), remark));
            lines.push(Line::hint("repeat a message only after a while"));
        }
        if let Some(why) = reason(Open::NotAsked) {
            lines.push(Line::new(Tone::Open, Open::NotAsked.words(), format!(": {why}")));
        }
        if let Some(answer) = self.answers.iter().find(|answer| answer.is_unrepeatable) {
            let remark = format!(": {} is not the same run twice", answer.question.name());
            lines.push(Line::new(Tone::Failed, "not deterministic", remark));
            lines.extend(determinism::CAUSES.lines().map(Line::plain));
        }
        if self.failures.0.values().any(|alike| 1 < alike.len()) {
            lines.push(Line::hint("other questions failed in the same ways. --html shows the steps of each"));
        }
        lines
    }

    pub(crate) fn counts(&self) -> Counts {
        let open = |open| self.answers.iter().filter(|answer| answer.reason(open).is_some()).count();
        Counts {
            passed: self.answers.iter().filter(|answer| answer.grade == Grade::Passed).count(),
            failed: self.failures.0.values().map(Vec::len).sum(),
            not_reached: open(Open::NotReached),
            not_supported: open(Open::NotSupported),
            endless: open(Open::Endless),
            not_asked: open(Open::NotAsked),
        }
    }
}

/// How many questions have each result.
#[derive(Clone, Copy, Debug, Serialize)]
pub(crate) struct Counts {
    passed: usize,
    failed: usize,
    not_reached: usize,
    not_supported: usize,
    endless: usize,
    not_asked: usize,
}

impl fmt::Display for Counts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { passed, failed, not_reached, not_supported, endless, not_asked } = *self;
        write!(
            f,
            "{passed} passed, {failed} failed, {not_reached} not reached, {not_supported} not supported"
        )?;
        for (count, open) in [(endless, Open::Endless), (not_asked, Open::NotAsked)] {
            if 0 < count {
                write!(f, ", {count} {}", open.words())?;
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
