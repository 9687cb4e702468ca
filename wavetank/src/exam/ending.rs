//! Formats the exam output that follows the table: warnings, one line per failure, one detailed
//! failure report, the verdict, and a suggested command. The most important information is printed
//! last, where it is most visible in a terminal.

use std::collections::BTreeMap;

use wavetank_sim::{
    checking::checks::{FailureCause, Violation},
    failure::story::Stall,
};

use super::{
    blame::{Failure, grouped},
    grading::{Answer, Open, UnderTest, why_elections_fail},
    table::{Detail, NOT_REACHED_MEANING, STOPPED, STOPPED_MEANING, Table, row},
};
use crate::{
    determinism,
    evidence::{Evidence, JobVerdict, Reason, Topic, messages},
    known::Conclusion,
    minimize::Account,
    report::{self, Line, Tone},
    warning::Warning,
};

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
    /// Their line in the table.
    pub(crate) row: Line,
    /// What they have simulated, if they have passed.
    pub(crate) simulated: Vec<Line>,
    /// How many have failed, for the verdict.
    pub(crate) failed: Option<String>,
    /// A row for each kind of run that has not passed, and is not explained.
    pub(crate) others: Vec<Line>,
    /// What a pass rests on, such as rules that the implementation may break.
    pub(crate) remarks: Vec<Line>,
    /// Their most likely cause, unless a question has failed.
    pub(crate) explanation: Option<Explanation>,
}

/// What the search has concluded from the questions and the random runs together.
pub(crate) struct Overall<'a> {
    pub(crate) outcome: JobVerdict,
    /// Why the exam has not passed, if no question or run shows that.
    pub(crate) objection: Option<String>,
    pub(crate) breaks_declaration: bool,
    pub(crate) evidence: &'a Evidence,
    pub(crate) known: &'a Conclusion,
}

impl Overall<'_> {
    /// The features that no question could test, although the questions pass.
    pub(crate) fn untested(&self) -> impl Iterator<Item = String> {
        let features =
            self.evidence.untested().into_iter().filter(|alike| alike.first.topic == Topic::Feature);
        // A small Raft lacks many features, so they share one line.
        let (lacking, others): (Vec<_>, Vec<_>) =
            features.partition(|alike| alike.first.reason == Reason::Refused);
        let names = Vec::from_iter(lacking.iter().flat_map(|alike| alike.names.clone())).join(", ");
        let lacking = (!names.is_empty()).then(|| format!("what the implementation lacks: {names}"));
        lacking.into_iter().chain(others.into_iter().map(|alike| alike.first.lack.text.clone()))
    }
}

/// All that an exam has found.
pub(crate) struct Ending<'a> {
    pub(crate) table: &'a Table<'a>,
    pub(crate) under_test: &'a UnderTest<'a>,
    pub(crate) warnings: &'a [Warning],
    pub(crate) overall: &'a Overall<'a>,
    pub(crate) runs: Option<&'a RandomRuns>,
    /// The file to which the explained question was written, if any.
    pub(crate) scenario_file: Option<String>,
}

impl Ending<'_> {
    /// The lines after those of the table. `origin` names the build.
    pub(crate) fn lines(&self, origin: Option<String>) -> Vec<Line> {
        let mut last_row = self.runs.map(|runs| report::fitting(&runs.row)).unwrap_or_default();
        last_row.extend(self.legend());
        if self.table.failures.iter().any(|failure| !failure.is_own) {
            last_row.push(Line::plain(format!("({STOPPED}: {STOPPED_MEANING})")));
        }
        last_row.extend(self.runs.iter().flat_map(|runs| runs.simulated.clone()));
        last_row.extend(origin.map(Line::plain));
        let last_screen = self.last_screen();
        let lists = match self.table.detail {
            Detail::Verbose => self.everything_else(),
            Detail::Chapters | Detail::Questions => self.lists(),
        };
        [last_row, self.overall.known.lines(), lists, last_screen].concat()
    }

    /// The table, and a report for every question that has failed by its own bug or in a new way.
    pub(crate) fn all_reports(&self) -> Vec<Line> {
        let mut lines =
            [self.table.lines(), vec![Line::EMPTY], self.whole_warnings(), self.remarks()].concat();
        let failures = self.table.failures.iter().filter(|failure| has_steps(failure.violation));
        for alike in grouped(failures.map(|failure| (failure.violation, failure))) {
            let further = alike[1..].iter().filter(|failure| failure.is_own);
            for failure in alike[..1].iter().chain(further) {
                lines.extend(self.explanation(failure).lines());
            }
        }
        lines.extend([Line::EMPTY, self.verdict()]);
        lines
    }

    /// Describes each declared deviation that questions have met.
    pub(crate) fn deviations(&self) -> Vec<String> {
        let mut questions = BTreeMap::<_, u64>::new();
        for rule in self.table.answers.iter().flat_map(Answer::deviations) {
            *questions.entry(rule).or_default() += 1;
        }
        let describe = |(rule, count)| {
            let questions = report::counted(count, "question");
            format!("the rule {rule}, a declared deviation that {questions} saw")
        };
        questions.into_iter().map(describe).collect()
    }

    /// Explains the result in the table that may look like a failure.
    fn legend(&self) -> Option<Line> {
        let is_needed = self.table.answers.iter().any(|answer| answer.reason(Open::NotReached).is_some());
        is_needed.then(|| Line::plain(format!("({}: {NOT_REACHED_MEANING})", Open::NotReached.words())))
    }

    /// The most likely cause, the verdict, and the next command.
    fn last_screen(&self) -> Vec<Line> {
        let remarks = self.remarks();
        let of_question = self.cause().map(|cause| self.explanation(cause));
        let explanation = of_question.as_ref().or(self.runs.and_then(|runs| runs.explanation.as_ref()));
        let mut lines = explanation.map(Explanation::lines).unwrap_or_default();
        lines.extend(
            self.scenario_file.iter().map(|file| Line::plain(format!("saved as a scenario: {file}"))),
        );
        if self.overall.outcome != JobVerdict::Passed {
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

    /// Returns the name of that question, and the question as a scenario if it can be one.
    #[cfg(feature = "cli")]
    pub(crate) fn cause_as_scenario(&self) -> Option<(&str, crate::files::scenario::Scenario)> {
        let answer = self.cause()?.answer;
        Some((answer.question.name(), self.under_test.as_scenario(answer)?))
    }

    fn explanation(&self, failure: &Failure<'_>) -> Explanation {
        let Failure { answer, violation, is_own } = *failure;
        let question = &answer.question;
        let stall = Stall::of(violation, &answer.trace);
        // Many bugs make a step wait in vain, so the story of its question may blame the wrong server.
        let has_own_story = is_own && !violation.is_inaction();
        let title = match (&stall, violation.rule()) {
            // The report begins with the rule.
            (Some(Stall { name, .. }), _) => format!("{name} (seen in question {})", question.title()),
            (None, Some(rule)) if !has_own_story => {
                let text = rule.text.trim_end_matches('.');
                format!("{}: broken rule: {text} (seen in question {})", rule.name, question.title())
            }
            // Without these words, the rule reads like what has happened.
            (None, _) if is_own => format!("{}: broken rule: {}", question.title(), question.rule()),
            (None, _) => format!("{} in question {}", violation.check, question.title()),
        };
        // If several questions fit, it is not known whose bug this is.
        let decisive = self.table.failures.iter().filter(|failure| failure.answer.was_decisive);
        let is_only =
            is_own && decisive.filter(|other| other.violation.check == violation.check).count() == 1;
        let seen = question.scenario.seen().iter().filter(|_| is_only);
        let seen = seen.take(if self.table.detail == Detail::Verbose { usize::MAX } else { 1 });
        let seen = seen.flat_map(|seen| report::paragraph(&format!("a similar bug was found in {seen}")));
        let seen = seen.collect::<Vec<_>>();

        let account = Account::of(violation.clone(), answer.trace.clone(), answer.events);
        let settings = self.under_test.settings_read_in(answer);
        let report = report::steps(&account, settings);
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
        if let Some(why) = why_elections_fail(answers).filter(|_| self.table.detail != Detail::Questions) {
            let remark = format!(": the exam cannot choose who wins an election: {why}");
            lines.push(Line::new(Tone::Open, Open::NotReached.words(), remark));
            lines.push(Line::hint(
                "support the request `campaign`, use the election timeout that wavetank passes, and report \
                 each server's role and leader",
            ));
        }
        if let Some(answer) = answers.iter().find(|answer| answer.is_unrepeatable) {
            let remark = format!(": running {} twice gave different results", answer.question.name());
            lines.push(Line::new(Tone::Failed, "not deterministic", remark));
            let details = match &answer.divergence {
                Some(divergence) => divergence.explanation(),
                None => determinism::CAUSES.to_owned(),
            };
            lines.extend(details.lines().map(Line::plain));
        }
        let objection = self.overall.objection.as_deref().unwrap_or_default();
        lines.iter().flat_map(report::fitting).chain(objection.lines().flat_map(report::paragraph)).collect()
    }

    pub(crate) fn verdict(&self) -> Line {
        let (tone, word) = self.overall.outcome.words();
        let questions = match self.table.answers.len() {
            1 => "1 question".to_owned(),
            count => format!("{count} questions"),
        };
        let refusal = self.overall.breaks_declaration.then_some("a declared feature is missing");
        let runs = refusal.or(self.runs.and_then(|runs| runs.failed.as_deref()));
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
            let explanation = self.explanation(alike[0]);
            lines.extend(explanation.lines());
            lines.extend(report::command(&explanation.command));
        }
        lines
    }

    /// The warnings, and a row for each failure that is not explained.
    fn lists(&self) -> Vec<Line> {
        let mut lines = self.whole_warnings();
        if self.table.detail == Detail::Chapters {
            lines.extend(self.deviations().into_iter().map(|rule| Line::plain(format!("allowed: {rule}"))));
        }
        lines.extend(self.overall.untested().map(|feature| Line::plain(format!("not tested: {feature}"))));
        lines.extend(self.runs.iter().flat_map(|runs| runs.remarks.clone()));
        let others = self.other_failures();
        if !others.is_empty() {
            lines.extend([Line::EMPTY, Line::plain("other failures, which may have the same cause:")]);
            lines.extend(others);
        }
        lines.iter().flat_map(report::fitting).collect()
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
            let Violation { check, cause, .. } = alike[0].violation;
            let rule = cause.rule().map(|rule| format!(", rule {rule}")).unwrap_or_default();
            rows.push(row(Tone::Failed, "stopped", &format!("{questions} ({check}{rule})")));
        }
        rows.extend(self.runs.iter().flat_map(|runs| runs.others.clone()));
        for Failure { answer, violation, .. } in own {
            rows.push(row(
                Tone::Failed,
                "FAILED",
                &format!("{} ({})", answer.question.title(), violation.check),
            ));
        }
        rows
    }

    fn whole_warnings(&self) -> Vec<Line> {
        let mut lines = messages::warning(self.overall.evidence, self.under_test.tested.name());
        lines.extend(self.warnings.iter().flat_map(Warning::lines));
        lines
    }
}

/// The steps of a run that is not the same twice show nothing. A remark gives the causes instead.
fn has_steps(violation: &Violation) -> bool {
    violation.cause != FailureCause::Nondeterminism
}
