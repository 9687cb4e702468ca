//! Formats the exam output that follows the table: warnings, one line per failure, one detailed
//! failure report, the verdict, and a suggested command. The most important information is printed
//! last, where it is most visible in a terminal.
//!
//! Invariant: except in verbose mode, the whole exam output, including the table, takes at most
//! [`MAX_LINES`] lines, or [`MAX_LINES_OF_A_PASS`] if the exam passes. Space is allocated to the
//! detailed report first, and the lists use what remains.

use wavetank_sim::checking::{checks::Violation, names};

use super::{
    blame::{Failure, grouped},
    grading::{Candidate, ExamOutcome, Open},
    table::{Detail, Table, row},
};
use crate::{
    determinism,
    minimize::Account,
    report::{self, Line, Tone},
    warning::{Warning, blind_spot::BlindSpots},
};

const MAX_LINES: usize = 70;
const MAX_LINES_OF_A_PASS: usize = 20;

/// The most lines of the report of a failure. With its title and the verdict, it fits on a screen of 50.
pub(crate) const REPORT_LINES: usize = 40;

/// A failure in full.
pub(crate) struct Explanation {
    pub(crate) title: String,
    pub(crate) report: Vec<Line>,
    /// What to run next, and why.
    pub(crate) command: String,
}

impl Explanation {
    /// The title and the report, after an empty line.
    fn lines(&self) -> Vec<Line> {
        let title = Line::new(Tone::Failed, "FAILED", format!("  {}", self.title));
        [vec![Line::EMPTY], report::fitting(&title), self.report.clone()].concat()
    }
}

/// What the random runs after the questions have found.
pub(crate) struct RandomRuns {
    pub(crate) outcome: ExamOutcome,
    /// Their line in the table.
    pub(crate) row: Line,
    /// How many have failed, for the verdict.
    pub(crate) failed: Option<String>,
    /// A row for each kind of run that has not passed, and is not explained.
    pub(crate) others: Vec<Line>,
    /// What a pass rests on, such as rules that the implementation may break.
    pub(crate) remarks: Vec<Line>,
    /// Their most likely cause, unless a question has failed.
    pub(crate) explanation: Option<Explanation>,
}

/// All that an exam has found.
pub(crate) struct Ending<'a> {
    pub(crate) table: &'a Table<'a>,
    pub(crate) candidate: &'a Candidate<'a, 'a>,
    pub(crate) warnings: &'a [Warning],
    pub(crate) blind_spots: &'a BlindSpots,
    pub(crate) runs: Option<&'a RandomRuns>,
}

impl Ending<'_> {
    pub(crate) fn outcome(&self) -> ExamOutcome {
        ExamOutcome::of(self.table.answers).max(self.runs.map_or(ExamOutcome::Passed, |runs| runs.outcome))
    }

    /// The lines after those of the table.
    pub(crate) fn lines(&self) -> Vec<Line> {
        let mut last_row = self.runs.map(|runs| report::fitting(&runs.row)).unwrap_or_default();
        last_row.extend(self.legend());
        let last_screen = self.last_screen();
        let lists = match self.table.detail {
            Detail::Verbose => self.everything_else(),
            Detail::Chapters | Detail::Questions => {
                let most =
                    if self.outcome() == ExamOutcome::Passed { MAX_LINES_OF_A_PASS } else { MAX_LINES };
                // Questions that were asked by name have their rows, however many they are.
                let table = if self.table.detail == Detail::Chapters { self.table.lines().len() } else { 0 };
                self.lists(most.saturating_sub(table + last_row.len() + last_screen.len()))
            }
        };
        [last_row, lists, last_screen].concat()
    }

    /// Explains the result in the table that may look like a failure.
    fn legend(&self) -> Option<Line> {
        let is_needed = self.table.answers.iter().any(|answer| answer.reason(Open::NotReached).is_some());
        let meaning = "the test's precondition was not met; this is not a failure";
        is_needed.then(|| Line::plain(format!("({}: {meaning})", Open::NotReached.words())))
    }

    /// The most likely cause, the verdict, and the next command.
    fn last_screen(&self) -> Vec<Line> {
        let remarks = self.remarks();
        let room = REPORT_LINES.saturating_sub(remarks.len());
        let of_question = self.cause().map(|cause| self.explanation(cause, room));
        let explanation = of_question.as_ref().or(self.runs.and_then(|runs| runs.explanation.as_ref()));
        let mut lines = explanation.map(Explanation::lines).unwrap_or_default();
        if self.outcome() != ExamOutcome::Passed {
            lines.push(Line::EMPTY);
        }
        lines.extend(remarks);
        lines.extend(report::fitting(&self.verdict()));
        lines.extend(explanation.iter().flat_map(|explanation| report::command(&explanation.command)));
        lines
    }

    /// The failed question that is explained in full.
    fn cause(&self) -> Option<&Failure<'_>> {
        self.table.failures.iter().find(|failure| has_steps(failure.violation))
    }

    fn explanation(&self, failure: &Failure<'_>, room: usize) -> Explanation {
        let Failure { answer, violation, .. } = *failure;
        let breaks_its_rule = failure.breaks_its_rule();
        let question = &answer.question;
        let title = match breaks_its_rule {
            // Without these words, the rule reads like what has happened.
            true => format!("{}: broken rule: {}", question.name(), question.rule()),
            // The rule of the question would mislead.
            false => format!("{} in question {}", violation.check, question.name()),
        };
        // If several questions fit, it is not known whose bug this is.
        let is_only =
            breaks_its_rule && self.table.failures.iter().filter(|failure| failure.is_own).count() == 1;
        let seen = question.scenario.seen().iter().filter(|_| is_only);
        let seen = seen.take(if self.table.detail == Detail::Verbose { usize::MAX } else { 1 });
        let seen = seen.flat_map(|seen| report::paragraph(&format!("a similar bug was found in {seen}")));
        let seen = seen.collect::<Vec<_>>();

        let account = Account::of(violation.clone(), answer.trace.clone(), answer.events);
        let settings = self.candidate.settings_read_in(answer);
        let report = report::steps(&account, settings, room.saturating_sub(seen.len()));
        let command = (self.table.ask_again)(&format!("--only {} --trace", question.name()));
        Explanation {
            title,
            report: [report, seen].concat(),
            command: format!("to see the full trace: {command}"),
        }
    }

    /// What is said once for many questions.
    fn remarks(&self) -> Vec<Line> {
        let answers = self.table.answers;
        let mut lines = Vec::new();
        let reason = |open| answers.iter().find_map(|answer| answer.reason(open));
        if let Some(why) = reason(Open::Endless) {
            let remark = format!(": the servers exchange messages in a loop: {}", report::shortened(why));
            lines.push(Line::new(Tone::Open, Open::Endless.words(), remark));
            lines.push(Line::hint("wait before resending a message"));
        }
        if let Some(why) = reason(Open::NotAsked) {
            lines.push(Line::new(Tone::Open, Open::NotAsked.words(), format!(": {why}")));
        }
        if let Some(answer) = answers.iter().find(|answer| answer.is_unrepeatable) {
            let remark = format!(": running {} twice gave different results", answer.question.name());
            lines.push(Line::new(Tone::Failed, "not deterministic", remark));
            lines.extend(determinism::CAUSES.lines().map(Line::plain));
        }
        lines.iter().flat_map(report::fitting).collect()
    }

    fn verdict(&self) -> Line {
        let (tone, word) = self.outcome().words();
        let questions = match self.table.answers.len() {
            1 => "1 question".to_owned(),
            count => format!("{count} questions"),
        };
        let runs = self.runs.and_then(|runs| runs.failed.as_ref());
        // Failed runs come first, or the verdict would seem to say that nothing has failed.
        let runs = runs.map(|failed| format!("{failed}; ")).unwrap_or_default();
        Line::new(tone, word, format!(": {runs}{questions}: {}", self.table.counts()))
    }

    /// All warnings in full, and one question of each other kind of failure.
    fn everything_else(&self) -> Vec<Line> {
        let mut lines = vec![Line::EMPTY];
        lines.extend(self.whole_warnings());
        let failures = self.table.failures.iter().filter(|failure| has_steps(failure.violation));
        let kinds = grouped(failures.map(|failure| (failure.violation, failure)));
        for alike in kinds.iter().skip(1).rev() {
            let explanation = self.explanation(alike[0], REPORT_LINES);
            lines.extend(explanation.lines());
            lines.extend(report::command(&explanation.command));
        }
        lines
    }

    /// The warnings and the other failures, in at most this many lines.
    fn lists(&self, room: usize) -> Vec<Line> {
        let others = self.other_failures();
        if others.is_empty() {
            return self.warnings_within(room);
        }
        let heading = [Line::EMPTY, Line::plain("other failures, which may have the same cause:")];
        let room = room.saturating_sub(heading.len());
        // A blind spot may be the reason for all failures, so warnings get up to half of the room.
        let warnings = self.warnings_within(room.saturating_sub(others.len()).max(room / 2));
        let left_out = |count| Line::plain(format!("  and {count} more (use --verbose to list them)"));
        let others = first_of(others.iter().map(report::fitting).collect(), room - warnings.len(), left_out);
        [warnings, heading.to_vec(), others].concat()
    }

    /// A row for each question that has failed by its own bug, and one for all that one bug has stopped.
    fn other_failures(&self) -> Vec<Line> {
        let is_explained =
            |failure: &Failure<'_>| self.cause().is_some_and(|cause| std::ptr::eq(cause, failure));
        let others = self.table.failures.iter().filter(|failure| !is_explained(failure));
        // Questions that were asked by name have their rows in the table.
        let others = others.filter(|_| self.table.detail == Detail::Chapters);
        let (own, stopped): (Vec<&Failure<'_>>, Vec<_>) = others.partition(|failure| failure.is_own);

        let mut rows = Vec::new();
        for alike in grouped(stopped.into_iter().map(|failure| (failure.violation, failure))) {
            let name = alike[0].answer.question.name();
            let questions = match alike.len() - 1 {
                0 => name.to_owned(),
                others => format!("{name} and {others} more"),
            };
            rows.push(row(Tone::Failed, "stopped", &format!("{questions} ({})", alike[0].violation.check)));
        }
        // The rows that stand for many come first, so that they are not left out.
        rows.extend(self.runs.iter().flat_map(|runs| runs.others.clone()));
        for Failure { answer, violation, .. } in own {
            rows.push(row(
                Tone::Failed,
                "FAILED",
                &format!("{} ({})", answer.question.name(), violation.check),
            ));
        }
        rows
    }

    fn whole_warnings(&self) -> Vec<Line> {
        let mut lines = self.blind_spots.lines();
        lines.extend(self.warnings.iter().flat_map(Warning::lines));
        lines
    }

    /// The warnings in full if they have room, and otherwise a sentence of each.
    fn warnings_within(&self, room: usize) -> Vec<Line> {
        let remarks = self.runs.map_or(&[][..], |runs| &runs.remarks);
        let whole = [&self.whole_warnings(), remarks].concat();
        let whole = whole.iter().flat_map(report::fitting).collect::<Vec<_>>();
        if whole.len() <= room {
            return whole;
        }
        let mut brief = self.blind_spots.brief();
        brief.extend(self.warnings.iter().map(Warning::brief));
        brief.extend_from_slice(remarks);
        let left_out = |count| Line::plain(format!("and {count} more"));
        let mut lines =
            first_of(brief.iter().map(report::fitting).collect(), room.saturating_sub(1), left_out);
        if 0 < room {
            lines.push(Line::hint("use --verbose for details on these warnings"));
        }
        lines
    }
}

/// The steps of a run that is not the same twice show nothing. A remark gives the causes instead.
fn has_steps(violation: &Violation) -> bool {
    violation.check != names::DETERMINISM
}

/// As many of these items as have room, and a line that counts the others.
fn first_of(mut items: Vec<Vec<Line>>, room: usize, left_out: impl Fn(usize) -> Line) -> Vec<Line> {
    let length = |items: &[Vec<Line>]| items.iter().map(Vec::len).sum::<usize>();
    if length(&items) <= room {
        return items.concat();
    }
    if room == 0 {
        return Vec::new();
    }
    let all = items.len();
    while room <= length(&items) {
        items.pop();
    }
    items.push(vec![left_out(all - items.len())]);
    items.concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_never_takes_more_than_its_room() {
        let items = [1, 2, 1].map(|lines| vec![Line::plain("item"); lines]).to_vec();
        let listed = |room| {
            let lines = first_of(items.clone(), room, |count| Line::plain(format!("{count} more")));
            lines.iter().map(Line::to_string).collect::<Vec<_>>().join(", ")
        };
        let expected = ["", "3 more", "item, 2 more", "item, 2 more", "item, item, item, item"];
        assert_eq!([0, 1, 2, 3, 4].map(listed), expected);
    }
}
