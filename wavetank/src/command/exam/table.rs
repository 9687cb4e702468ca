//! The results of the exam for people: a row for each question, and the steps of each mistake.

use std::{collections::BTreeMap, time::Duration};

use super::answer::{Answer, Grade, Open};
use crate::{
    checks::Violation,
    command::{
        determinism,
        explore::groups,
        output::Output,
        render,
        style::{FAILED, HEADING, OPEN, PASSED},
    },
    page::{self, Row},
    report,
    scenario::Account,
};

/// Checks that notice the same mistakes. Which of them fires first depends on the design of a Raft, and
/// on what it declares.
const RELATED_CHECKS: [&[&str]; 4] = [
    &["FreshAnswers", "Linearizability"],
    &["CatchUp", "StepDown", "Liveness"],
    &["ElectionQuorum", "ElectionSafety", "Votes"],
    &["CommitDurability", "CommitTerm", "LeaderCompleteness", "LogMatching", "StateMachineSafety"],
];

/// The answers of an exam.
pub(super) struct Table<'a> {
    answers: &'a [Answer],
    implementation: &'a str,
    /// The questions that have failed in the same way.
    failures: BTreeMap<Way<'a>, Vec<&'a Answer>>,
}

/// How a question fails: its check and, for a crash, which one it is.
type Way<'a> = (&'a str, String);

fn way(violation: &Violation) -> Way<'_> {
    if violation.check == "Panic" { groups::kind(violation) } else { (&violation.check, String::new()) }
}

fn are_related(one: &str, other: &str) -> bool {
    RELATED_CHECKS.iter().any(|checks| checks.contains(&one) && checks.contains(&other))
}

impl<'a> Table<'a> {
    pub(super) fn of(answers: &'a [Answer], implementation: &'a str) -> Self {
        let mut failures = BTreeMap::<_, Vec<_>>::new();
        for answer in answers {
            if let Some(violation) = answer.violation() {
                failures.entry(way(violation)).or_default().push(answer);
            }
        }
        Self { answers, implementation, failures }
    }

    /// Whether a question has failed by the mistake that it asks for.
    fn has_own_mistake(&self, answer: &Answer) -> bool {
        let Some(violation) = answer.violation() else { return false };
        let check = &*violation.check;
        let alike = &self.failures[&way(violation)];
        if answer.question.breaks() == Some(check) {
            // The same crash in several questions is not the one that a single question expects.
            return check != "Panic" || alike.len() == 1;
        }
        // A related check counts, unless another question explains the failure better.
        let is_related = |breaks: &str| breaks != check && are_related(breaks, check);
        alike.iter().all(|other| other.question.breaks().is_some_and(is_related))
    }

    /// The result of a question, in a word or two.
    fn result(&self, answer: &Answer) -> &'static str {
        match &answer.grade {
            Grade::Passed => "passed",
            Grade::Failed(_) if self.has_own_mistake(answer) => "FAILED",
            Grade::Failed(_) => "stopped",
            Grade::Open(open, _) => open.words(),
        }
    }

    /// The page with all questions.
    pub(super) fn page(&self) -> String {
        let rows = self.answers.iter().map(|answer| Row {
            chapter: answer.chapter,
            result: self.result(answer),
            drawing: answer.draw(self.implementation),
        });
        page::with_table(&format!("Exam of {}", self.implementation), &rows.collect::<Vec<_>>())
    }

    pub(super) fn print(&self, elapsed: Duration, output: &mut Output) {
        output.line(format_args!("exam of {}", self.implementation));
        for chapter in self.answers.chunk_by(|one, next| one.chapter == next.chapter) {
            output.line("");
            output.styled(HEADING, chapter[0].chapter, "");
            chapter.iter().for_each(|answer| self.print_row(answer, output));
        }
        // Its cause is printed below, and its steps show nothing.
        let failures = self.failures.iter().filter(|((check, _), _)| *check != determinism::CHECK);
        failures.for_each(|(_, alike)| self.explain(alike, output));
        output.line("");
        self.print_remarks(output);
        self.print_counts(elapsed, output);
    }

    fn print_row(&self, answer: &Answer, output: &mut Output) {
        let (style, why) = match &answer.grade {
            Grade::Passed => (PASSED, String::new()),
            Grade::Failed(violation) if self.has_own_mistake(answer) => {
                (FAILED, format!(" ({})", violation.message.lines().next().unwrap_or_default()))
            }
            Grade::Failed(violation) => (FAILED, format!(" (by another mistake: {})", violation.check)),
            // The reason is the same for many questions, and is printed once.
            Grade::Open(Open::Endless | Open::NotAsked, _) => (OPEN, String::new()),
            Grade::Open(_, why) => (OPEN, format!(" ({why})")),
        };
        let result = self.result(answer);
        output.styled(style, format_args!("  {result:<15}"), format_args!("{}{why}", answer.rule()));
    }

    /// Explains one of the questions that have failed in the same way: the violation, the steps that
    /// lead to it, and where else the mistake was seen.
    fn explain(&self, alike: &[&Answer], output: &mut Output) {
        // One mistake may break several rules. Then the shortest run shows it best.
        let shortest = alike.iter().min_by_key(|answer| (!self.has_own_mistake(answer), answer.events));
        let Some((answer, violation)) = shortest.and_then(|answer| Some((answer, answer.violation()?)))
        else {
            return;
        };
        let fitting = alike.iter().filter(|answer| self.has_own_mistake(answer)).count();
        let title = match fitting {
            0 => format!(
                "by another mistake, which has stopped {}",
                render::count(alike.len() as u64, "question")
            ),
            _ => answer.rule().to_owned(),
        };
        output.line("");
        output.styled(FAILED, "FAILED", format_args!("  {title}"));
        let account = Account::of(violation.clone(), answer.trace.clone(), answer.events, report::MAX_LINES);
        let lines = report::steps(&account, answer.question.settings(), report::MAX_LINES);
        lines.iter().for_each(|line| output.line(line));
        if fitting == 1 {
            for seen in answer.question.seen() {
                output.line(format_args!("the same mistake in {seen}"));
            }
        }
        output.line(format_args!("to ask again: {}", answer.command(self.implementation)));
    }

    fn print_remarks(&self, output: &mut Output) {
        let reason = |open| self.answers.iter().find_map(|answer| answer.reason(open));
        if let Some(why) = reason(Open::Endless) {
            let words = Open::Endless.words();
            output.styled(OPEN, words, format_args!(": its servers answer each other without end: {why}"));
            output.hint("repeat a message only after a while");
        }
        if let Some(why) = reason(Open::NotAsked) {
            output.styled(OPEN, Open::NotAsked.words(), format_args!(": {why}"));
        }
        if let Some(answer) = self.answers.iter().find(|answer| answer.is_unrepeatable) {
            let question = answer.question.name();
            output.styled(
                FAILED,
                "not deterministic",
                format_args!(": {question} is not the same run twice"),
            );
            output.lines(determinism::CAUSES);
        }
        if self.failures.values().any(|alike| 1 < alike.len()) {
            output.hint("other questions failed in the same ways. --html shows the steps of each");
        }
    }

    fn print_counts(&self, elapsed: Duration, output: &mut Output) {
        let passed = self.answers.iter().filter(|answer| answer.grade == Grade::Passed).count();
        let failed = self.failures.values().map(Vec::len).sum::<usize>();
        let mut counts = format!("{passed} passed, {failed} failed");
        for open in [Open::NotReached, Open::NotSupported, Open::Endless, Open::NotAsked] {
            let count = self.answers.iter().filter(|answer| answer.reason(open).is_some()).count();
            if 0 < count || matches!(open, Open::NotReached | Open::NotSupported) {
                counts += &format!(", {count} {}", open.words());
            }
        }
        output.line(format_args!("{counts}, in {}", render::duration(elapsed)));
    }
}
