//! Runs the exam's questions against an implementation and grades the results.

use std::collections::{BTreeMap, BTreeSet};

use rayon::prelude::*;
use wavetank_process::RemovedServer;
use wavetank_sim::{
    checking::{
        checks::{FailureCause, Violation},
        invariants::Warnings,
        names,
    },
    cluster::{
        event::{Event, Fingerprint},
        implementation::Implementation,
    },
    limits::cutoff::Cutoff,
    random::{
        run::{Inconclusive, Verdict},
        swarm::{Amount, FaultModel},
        trial::Feature,
    },
    script::{ScenarioCluster, Step},
    signature::{KeyFor, Signature},
};

use super::{
    catalogue::{self, Question},
    promotions,
};
use crate::{
    determinism::Divergence,
    evidence::{Evidence, Lack, Reason, Topic, Weight, features, messages},
    files::{mistake::Cause, scenario::Scenario},
    hangs::{Hangs, MAX_HANGS},
    known::{Gate, Source},
    play::{self, QuestionRun},
    tested::Tested,
    warning::Warning,
};

/// Whether two violations probably have one cause.
pub(super) fn is_same_failure(one: &Violation, other: &Violation) -> bool {
    Signature::of(one, KeyFor::Comparing) == Signature::of(other, KeyFor::Comparing)
}

/// The result of a question.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Grade {
    Passed,
    Failed(Violation),
    /// The question failed in a way that the user has accepted.
    Known(Violation),
    /// The question neither passed nor failed. The string has the details.
    Open(Open, String),
}

/// The reason why a question neither passed nor failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Open {
    /// The run did not meet the question's preconditions.
    NotReached,
    /// The implementation refused what the question asks for.
    NotSupported,
    /// The question was stopped because the servers kept exchanging messages.
    Endless,
    /// The exam ended early, or a problem of this computer has ended the run.
    NotAsked,
}

impl Open {
    pub(super) fn words(self) -> &'static str {
        match self {
            Self::NotReached => "not reached",
            Self::NotSupported => "not supported",
            Self::Endless => "endless",
            Self::NotAsked => "not asked",
        }
    }
}

/// A question, and how the implementation did.
#[derive(Clone, Debug)]
pub(crate) struct Answer {
    pub(crate) question: Question,
    pub(super) grade: Grade,
    pub(crate) trace: Vec<Event>,
    pub(super) events: u64,
    pub(crate) hash: Fingerprint,
    /// Whether the run came to the decisive steps of the question.
    pub(crate) was_decisive: bool,
    /// Whether its step `recover` came so far that clients were served again.
    pub(super) has_recovered: bool,
    /// Whether the question was asked twice, and the two runs differed.
    pub(crate) is_unrepeatable: bool,
    /// How they differed, if the first run had no violation to report.
    pub(super) divergence: Option<Divergence>,
    /// Whether the file of known failures lists the question, with any signature.
    pub(super) is_listed: bool,
    pub(super) has_hung: bool,
    is_ended_by_host: bool,
    /// Whether an election was lost, although a correct Raft can win it.
    is_unsteered: bool,
    warnings: Warnings,
    deviations: Vec<String>,
    /// The answers to the other cases of a question with variants.
    others: Vec<Self>,
}

impl Answer {
    /// Returns the answer that matters most among those to the cases of a question, with the others in it.
    fn of_cases(mut cases: Vec<Self>) -> Self {
        let rank = |answer: &Self| match answer.grade {
            Grade::Failed(_) if answer.was_decisive => 0,
            Grade::Failed(_) => 1,
            Grade::Open(Open::Endless | Open::NotAsked, _) => 2,
            Grade::Known(_) => 3,
            _ if answer.warnings != Warnings::default() && answer.grade == Grade::Passed => 4,
            Grade::Passed => 5,
            Grade::Open(Open::NotReached | Open::NotSupported, _) => 6,
        };
        let first = (0..cases.len()).min_by_key(|place| rank(&cases[*place])).unwrap_or_default();
        let answer = cases.remove(first);
        Self { others: cases, ..answer }
    }

    /// The answers to all cases of the question, beginning with the one that decides its result.
    pub(crate) fn cases(&self) -> impl Iterator<Item = &Self> {
        [self].into_iter().chain(&self.others)
    }

    /// The answer to a question that was not played.
    fn unplayed(question: &Question, open: Open, why: &str) -> Self {
        Self::graded(question, Grade::Open(open, why.to_owned()))
    }

    /// An answer of which only the grade is known.
    fn graded(question: &Question, grade: Grade) -> Self {
        Self {
            question: question.clone(),
            grade,
            trace: Vec::new(),
            events: 0,
            hash: Fingerprint::default(),
            was_decisive: false,
            has_recovered: false,
            is_unrepeatable: false,
            divergence: None,
            is_listed: false,
            has_hung: false,
            is_ended_by_host: false,
            is_unsteered: false,
            warnings: Warnings::default(),
            deviations: Vec::new(),
            others: Vec::new(),
        }
    }

    pub(crate) fn violation(&self) -> Option<&Violation> {
        if let Grade::Failed(violation) = &self.grade { Some(violation) } else { None }
    }

    /// The details, if the question is open for this reason.
    pub(super) fn reason(&self, wanted: Open) -> Option<&str> {
        match &self.grade {
            Grade::Open(open, why) if *open == wanted => Some(why),
            _ => None,
        }
    }

    pub(crate) fn verdict(&self) -> Verdict {
        match &self.grade {
            Grade::Passed => Verdict::Pass,
            Grade::Failed(violation) | Grade::Known(violation) => Verdict::Fail(violation.clone()),
            Grade::Open(_, why) if self.is_ended_by_host => {
                Verdict::Inconclusive(Inconclusive::EndedByHost.because(why))
            }
            Grade::Open(open, why) => Verdict::Inconclusive(
                Inconclusive::ImpossibleScenario.because(format!("{}: {why}", open.words())),
            ),
        }
    }

    /// Returns `true` if the implementation does not work at all, so that further questions are
    /// pointless. A violated invariant does not end the exam, because a later question may identify
    /// the broken rule.
    pub(crate) fn ends_exam(&self) -> bool {
        let is_fatal = match &self.grade {
            Grade::Failed(violation) => {
                matches!(
                    violation.cause,
                    FailureCause::Step(_) | FailureCause::Crash(_) | FailureCause::OwnCheck { .. }
                ) || violation.check == names::PROGRESS
            }
            Grade::Open(open, _) => *open == Open::Endless,
            Grade::Passed | Grade::Known(_) => false,
        };
        is_fatal && self.question.is_basic()
    }

    /// The rule of the question, with the variant if that has failed.
    pub(crate) fn subject(&self) -> String {
        match self.grade {
            Grade::Failed(_) | Grade::Known(_) => self.question.case_of_rule(),
            Grade::Passed | Grade::Open(..) => self.question.rule().to_owned(),
        }
    }

    /// The result in a word or two and its reason, if the question neither passed nor failed.
    pub(crate) fn open_result(&self) -> Option<(&'static str, &str)> {
        let Grade::Open(open, why) = &self.grade else { return None };
        Some((open.words(), why))
    }

    /// The other cases, if the question has a result. Otherwise the question itself counts as untested.
    pub(crate) fn other_cases(&self) -> &[Self] {
        if self.open_result().is_some() { &[] } else { &self.others }
    }

    /// Describes the other cases that have no result, if the question has one.
    pub(crate) fn untested_cases(&self) -> Vec<String> {
        let untested = |case: &Self| {
            let (result, why) = case.open_result()?;
            Some(format!("{}: {result}: {why}", case.question.case_name()))
        };
        self.other_cases().iter().filter_map(untested).collect()
    }

    /// The rules that its cases have broken as the implementation has declared. A pass says nothing about those.
    pub(crate) fn deviations(&self) -> Vec<&str> {
        let rules = self.cases().flat_map(|case| &case.deviations).map(String::as_str);
        Vec::from_iter(BTreeSet::from_iter(rules))
    }

    pub(crate) fn is_known(&self) -> bool {
        matches!(self.grade, Grade::Known(_))
    }

    /// Reports its warnings to the gate, and marks a failure that the gate knows.
    fn pass_through(&mut self, gate: &Gate, has_variants: bool) {
        let case = has_variants.then(|| self.question.case_name());
        let source = Source::Question(self.question.name(), case);
        self.is_listed = gate.lists_question(self.question.name());
        if 0 < self.events {
            gate.note_warnings(source, self.warnings.all().iter().map(|warning| warning.rule));
        }
        // A gate that accepted these could not test anything else.
        let is_acceptable = !self.is_unrepeatable && !self.ends_exam();
        match &self.grade {
            Grade::Failed(violation) if is_acceptable && gate.admits(violation, source) => {
                self.grade = Grade::Known(violation.clone());
            }
            // Such a question makes the exam inconclusive, so it has to be acceptable like a failure.
            Grade::Open(Open::Endless, why) if is_acceptable => {
                let violation = Violation::new(names::LIVELOCK, self.events, why.clone());
                if gate.admits(&violation, source) {
                    self.grade = Grade::Known(violation);
                }
            }
            Grade::Passed if has_variants => gate.note_clean(source),
            Grade::Passed | Grade::Failed(_) | Grade::Known(_) | Grade::Open(..) => (),
        }
    }

    /// Records what these questions have tested.
    pub(crate) fn evidence(answers: &[Self]) -> Evidence {
        let mut evidence = Evidence::default();
        evidence.claim(Topic::Question);
        for answer in answers {
            let (reason, lack) = match &answer.grade {
                Grade::Passed | Grade::Known(_) | Grade::Failed(_) => {
                    evidence.saw(Topic::Question, answer.question.name(), 1);
                    continue;
                }
                Grade::Open(Open::Endless | Open::NotAsked, why) => (Reason::Undecided, Lack::doubt(why)),
                // The table of the questions lists these.
                Grade::Open(Open::NotReached, why) => (Reason::NotReached, Lack::new(Weight::Explained, why)),
                Grade::Open(Open::NotSupported, why) => (Reason::Refused, Lack::new(Weight::Explained, why)),
            };
            evidence.lacks(Topic::Question, answer.question.name(), reason, lack);
        }
        if let Some(why) = why_elections_fail(answers) {
            evidence.lacks(Topic::Question, "elections", Reason::Undecided, Lack::doubt(why));
        }
        evidence
    }

    /// Takes back a pass that rests on a request which the implementation ignores.
    pub(super) fn discount(&mut self, ignored: &[Feature]) {
        let used =
            ignored.iter().find(|feature| features::is_requested_in(&self.question.scenario, **feature));
        if let (Grade::Passed, Some(feature)) = (&self.grade, used) {
            self.grade = Grade::Open(Open::NotReached, format!("its requests for {feature} have no effect"));
        }
    }

    /// A warning for each rule that these questions have broken, which lists their cases.
    pub(crate) fn warnings(answers: &[Self], program: &dyn Implementation) -> Vec<Warning> {
        let mut by_rule = BTreeMap::<_, Vec<_>>::new();
        for case in answers.iter().flat_map(Self::cases) {
            for warning in case.warnings.all() {
                by_rule.entry(warning.rule).or_default().push((case, warning));
            }
        }
        let of_rule = |broken: Vec<(&Self, _)>| {
            let (first, warning) = broken[0];
            let cases = Vec::from_iter(broken.iter().map(|(case, _)| case.question.title()));
            let has_failed = matches!(first.verdict(), Verdict::Fail(_));
            Some(
                Warning::of_run([warning], program)
                    .pop()?
                    .in_cases(first.question.name(), cases)
                    .with_failure(has_failed),
            )
        };
        by_rule.into_values().filter_map(of_rule).collect()
    }
}

/// Returns the first reason, if lost elections have ended more questions than have got a result. A Raft
/// that merely lacks features loses none.
pub(super) fn why_elections_fail(answers: &[Answer]) -> Option<&str> {
    let unsteered = answers.iter().filter(|answer| answer.is_unsteered);
    let reasons = Vec::from_iter(unsteered.filter_map(|answer| answer.reason(Open::NotReached)));
    let with_result = answers.iter().filter(|answer| !matches!(answer.grade, Grade::Open(..))).count();
    reasons.first().copied().filter(|_| with_result < reasons.len())
}

/// Reports an exam's progress and ends it early when necessary.
pub(crate) struct ExamLimits<'s> {
    /// Ends the exam early, as a signal does.
    pub(crate) cutoff: Cutoff,
    pub(crate) hangs: Hangs,
    /// Is called after each question.
    pub(crate) progress: &'s (dyn Fn(&Question) + Sync),
    pub(crate) first_run: &'s FirstRun<'s>,
}

/// Makes the first run of a case, by calling its second argument.
type FirstRun<'s> = dyn Fn(&Question, &dyn Fn() -> Option<Answer>) -> Option<Answer> + Sync + 's;

impl ExamLimits<'_> {
    /// Due when no more questions are asked.
    pub(crate) fn end(&self) -> Cutoff {
        self.cutoff.or(&self.hangs.cutoff())
    }

    fn why_ended(&self) -> String {
        if self.hangs.are_too_many() {
            return format!("the implementation hung in {MAX_HANGS} questions");
        }
        "the command was interrupted".to_owned()
    }
}

/// This many questions in which time passes are asked twice, to see whether the runs are the same. So is
/// every question that fails.
const REPEATED_QUESTIONS: usize = 5;

/// Why the exam ends after its first questions.
const NO_BASICS: &str = "every other question needs a leader and a write, so fix these first";

/// Why only questions about elections follow them.
const NO_WRITE: &str = "they need working writes, so implement those next";

const NO_HOST: &str = "a problem of this computer has ended each of the first questions";

const NO_CHANGES: &str = "it has no membership changes with its default settings";

const NO_FORM: &str = "its new voters would have to be learners from the start, which it does not support";

const HIDDEN_CAMPAIGNS: &str = "a server is reported as a follower during its pre-vote";

/// The implementation that takes the exam.
pub(crate) struct UnderTest<'a> {
    pub(crate) tested: &'a Tested,
    pub(crate) gate: &'a Gate,
}

impl UnderTest<'_> {
    /// Answers questions, on all threads. Also returns the features that they use, and that have no effect.
    pub(crate) fn answer(
        &self,
        questions: &[Question],
        limits: &ExamLimits<'_>,
    ) -> (Vec<Answer>, Vec<Feature>) {
        // Random numbers show in timeouts.
        let takes_time =
            |step: &Step| matches!(step, Step::RunFor(_) | Step::RunUntil { .. } | Step::Recover);
        let timed = questions.iter().filter(|question| question.steps().any(takes_time));
        let repeated = timed.take(REPEATED_QUESTIONS).map(Question::name).collect::<Vec<_>>();
        let answer = |question: &Question| {
            let mut cases = Vec::<Answer>::new();
            for case in question.cases() {
                // Only a few hangs are waited for, and one question must not use them up.
                if cases.iter().any(|answer| answer.has_hung) {
                    break;
                }
                let is_repeated = repeated.contains(&case.name()) && cases.is_empty();
                let answer = self.answer_surely(&case, is_repeated, limits);
                cases.push(
                    answer.unwrap_or_else(|| Answer::unplayed(&case, Open::NotAsked, &limits.why_ended())),
                );
            }
            let answer = Answer::of_cases(cases);
            if answer.reason(Open::NotAsked).is_none() {
                (limits.progress)(question);
            }
            answer
        };
        let (basic, others) = questions.split_at(questions.partition_point(Question::is_basic));
        let mut answers = Vec::new();
        for question in basic {
            if answers.iter().any(Answer::ends_exam) {
                break;
            }
            answers.push(answer(question));
        }
        if answers.iter().any(Answer::ends_exam) {
            let left = &questions[answers.len()..];
            // In the first week of a course, a Raft elects leaders and does nothing else.
            let is_begun = self.tested.program.declaration().setup.lacks_persistence;
            let only_elects = is_begun && answers[0].grade == Grade::Passed;
            let why = if only_elects { NO_WRITE } else { NO_BASICS };
            answers.extend(left.iter().map(|question| match only_elects && !question.needs_log() {
                true => answer(question),
                false => Answer::unplayed(question, Open::NotAsked, why),
            }));
        } else if 1 < answers.len() && answers.iter().all(|answer| answer.is_ended_by_host) {
            answers.extend(others.iter().map(|question| Answer::unplayed(question, Open::NotAsked, NO_HOST)));
        } else {
            answers.par_extend(others.par_iter().map(answer));
        }
        let ignored = limits.end().apply(|| self.ignored_features(&answers)).unwrap_or_default();
        let answers = questions.iter().zip(answers);
        let answers = answers.map(|(question, answer)| self.report_to_gate(question, answer, &ignored));
        let answers = Vec::from_iter(answers);
        let was_asked = |answer: &&Answer| answer.reason(Open::NotAsked).is_none();
        if answers.iter().filter(was_asked).count() == catalogue::names().len() {
            self.gate.note_whole_exam();
        }
        self.report_losses(&answers, &ignored, &limits.end());
        (answers, ignored)
    }

    /// Tries the features that these questions use. An implementation that has passed none is not tried.
    fn ignored_features(&self, answers: &[Answer]) -> Vec<Feature> {
        let cases = || answers.iter().flat_map(Answer::cases);
        let has_worked =
            cases().any(|case| case.grade == Grade::Passed) && !answers.iter().any(Answer::ends_exam);
        let is_used = |feature: &Feature| {
            has_worked && cases().any(|case| features::is_requested_in(&case.question.scenario, *feature))
        };
        Feature::REQUESTED
            .into_iter()
            .filter(is_used)
            .filter(|feature| self.tested.ignores(*feature))
            .collect()
    }

    /// Reports the result of a question to the gate. A known failure of one case does not hide the others.
    fn report_to_gate(&self, question: &Question, mut answer: Answer, ignored: &[Feature]) -> Answer {
        let others = std::mem::take(&mut answer.others);
        let mut cases = Vec::from_iter([answer].into_iter().chain(others));
        let has_variants = 1 < question.scenario.cases().len();
        for case in &mut cases {
            case.discount(ignored);
            case.pass_through(self.gate, has_variants);
        }
        let answer = Answer::of_cases(cases);
        if answer.reason(Open::NotAsked).is_none() {
            self.gate.note_question();
        }
        // Some designs never reach some of a question's cases, so one that passes is enough.
        if answer.grade == Grade::Passed {
            self.gate.note_clean(Source::Question(answer.question.name(), None));
        }
        answer
    }

    /// Returns a failed question as a scenario that `wavetank run` can repeat. Returns `None` if it does not
    /// fail in the same way there: the exam adapts some steps to the implementation, and `run` does not.
    #[cfg(feature = "cli")]
    pub(super) fn as_scenario(&self, answer: &Answer) -> Option<Scenario> {
        let mut script = answer.question.scenario.whole_script();
        self.failing_scenario(answer, &script).or_else(|| {
            // `run` tries as hard as the exam only for an election that has to be won.
            let last = script.steps.iter_mut().rfind(|step| matches!(step, Step::Elect { .. }));
            let Some(Step::Elect { even_if_refused: may_lose @ true, .. }) = last else { return None };
            *may_lose = false;
            self.failing_scenario(answer, &script)
        })
    }

    /// Returns these steps as a scenario, if they fail like this answer.
    #[cfg(feature = "cli")]
    fn failing_scenario(&self, answer: &Answer, script: &wavetank_sim::script::Script) -> Option<Scenario> {
        let violation = answer.violation().filter(|_| !answer.has_hung)?;
        let question = &answer.question;
        let subject = self.tested.subject();
        let name = Some(subject.programs[0].name());
        let scenario = crate::files::scenario::text::scenario(
            &question.case_of_rule(),
            name,
            &violation.check,
            script,
            question.scenario.script.len(),
        )?;
        let fails_alike = |scenario: &Scenario| {
            let verdict = Cutoff::current().apply(|| play::play(scenario, self.tested.subject()).verdict);
            matches!(verdict, Some(Ok(Verdict::Fail(again))) if is_same_failure(&again, violation))
        };
        if fails_alike(&scenario) {
            return Some(scenario);
        }
        // The exam skips a `drop` that finds no message, and `run` only does so under `then`.
        Cutoff::current().apply(|| scenario.possible_for(subject)).filter(fails_alike)
    }

    /// Answers a question, and once more if it fails or `is_repeated`. `None` if the exam has ended.
    fn answer_surely(
        &self,
        question: &Question,
        is_repeated: bool,
        limits: &ExamLimits<'_>,
    ) -> Option<Answer> {
        let end = limits.end();
        let play = || end.apply(|| self.answer_once(question));
        let first_run = || (limits.first_run)(question, &play);
        let (answer, has_hung) = limits.hangs.watch(|| format!("question {}", question.name()), first_run);
        let mut answer = answer?;
        answer.has_hung = has_hung;
        let fails = answer.violation().is_some();
        let mut other_violation = None;
        if !has_hung && !answer.is_ended_by_host && (fails || is_repeated) {
            if is_repeated {
                // What a program draws when it starts differs only in another process.
                wavetank_built_in::end_programs();
            }
            let other = play().filter(|again| again.hash != answer.hash && !again.is_ended_by_host);
            answer.is_unrepeatable = other.is_some();
            other_violation = other.and_then(|other| other.violation().cloned());
        }
        if answer.is_unrepeatable && !fails {
            let traced = || {
                wavetank_built_in::end_programs();
                play().map(|again| (again.verdict(), again.trace))
            };
            let divergence = Divergence::find(other_violation.as_ref(), traced);
            answer.grade = Grade::Failed(divergence.as_violation(question.name()));
            answer.divergence = Some(divergence);
        }
        Some(answer)
    }

    pub(crate) fn answer_once(&self, question: &Question) -> Answer {
        if let Some(why) = left_out(question, &self.tested.model, &*self.tested.program) {
            return Answer::unplayed(question, Open::NotSupported, &why);
        }
        let changes_members = question.steps().any(|step| matches!(step, Step::Change(_)));
        if changes_members && self.tested.turns_changes_off(&question.scenario.cluster().settings) {
            return Answer::unplayed(question, Open::NotSupported, NO_CHANGES);
        }
        let mut answer = None::<Answer>;
        for scenario in promotions::forms(&question.scenario, self.tested) {
            let is_open =
                |it: &Answer| matches!(it.grade, Grade::Open(Open::NotReached | Open::NotSupported, _));
            if answer.as_ref().is_none_or(is_open) {
                answer = Some(self.answer_as_written(&Question { scenario, chapter: question.chapter }));
            }
        }
        answer.unwrap_or_else(|| Answer::unplayed(question, Open::NotSupported, NO_FORM))
    }

    fn answer_as_written(&self, question: &Question) -> Answer {
        let subject = self.tested.subject();
        let QuestionRun { outcome, warnings, deviations, was_decisive, is_unsteered, has_recovered } =
            play::ask(&question.scenario, subject);
        let play::Outcome { verdict, trace, events, hash, .. } = outcome;
        let is_ended_by_host = verdict.as_ref().is_ok_and(Verdict::is_ended_by_host);
        let grade = match verdict {
            Ok(Verdict::Pass) => Grade::Passed,
            Ok(Verdict::Fail(violation)) => Grade::Failed(violation),
            Ok(Verdict::Inconclusive(why)) if is_ended_by_host => Grade::Open(Open::NotAsked, why.message),
            Ok(Verdict::Inconclusive(why)) => Grade::Open(Open::NotReached, why.message),
            Err(mistake) => {
                let open = match mistake.cause {
                    Cause::Endless => Open::Endless,
                    Cause::Refusal => Open::NotSupported,
                    Cause::File => Open::NotReached,
                };
                Grade::Open(open, mistake.expected().to_owned())
            }
        };
        let rests_on_expectations = match &grade {
            Grade::Failed(violation) => matches!(violation.cause, FailureCause::Step(_)),
            grade => *grade == Grade::Passed,
        };
        if rests_on_expectations && question.watches_campaigns() && self.hides_campaigns(question) {
            return Answer {
                trace,
                events,
                hash,
                ..Answer::unplayed(question, Open::NotReached, HIDDEN_CAMPAIGNS)
            };
        }
        Answer {
            trace,
            events,
            hash,
            was_decisive,
            has_recovered,
            is_ended_by_host,
            is_unsteered,
            warnings,
            deviations,
            ..Answer::graded(question, grade)
        }
    }

    /// Whether a server in the cluster of this question stays a follower during its pre-vote.
    fn hides_campaigns(&self, question: &Question) -> bool {
        let pre_votes = self.tested.profile().with_pre_vote(question.scenario.cluster().pre_vote).pre_votes();
        pre_votes.is_some_and(|pre_votes| !pre_votes.has_role)
    }

    /// The unusual settings of a question's cluster as text, without those that the implementation has not read.
    pub(super) fn settings_read_in(&self, answer: &Answer) -> Option<String> {
        let is_same = |plainer: &Scenario| {
            let hash = || play::ask(plainer, self.tested.subject()).outcome.hash;
            // Each hang would be waited for again.
            !answer.has_hung && Cutoff::current().apply(hash) == Some(answer.hash)
        };
        let scenario = &answer.question.scenario;
        let untold = self.tested.program.declaration().untold_settings.clone();
        scenario.cluster().settings_without(&play::options::unread_settings(scenario, untold, is_same))
    }

    /// Which messages the checks recognise. An implementation that has only crashed or hung is not tried.
    pub(crate) fn messages(&self, answers: &[Answer]) -> Evidence {
        let has_worked = |answer: &Answer| {
            answer.grade == Grade::Passed
                || answer.is_known()
                || answer
                    .violation()
                    .is_some_and(|violation| !matches!(violation.cause, FailureCause::Crash(_)))
        };
        if !answers.iter().any(has_worked) {
            return Evidence::default();
        }
        messages::of(self.tested)
    }
}

/// Why a question is left out: the implementation has declared that it cannot do this, or the test's
/// fault model says so.
pub(super) fn left_out(
    question: &Question,
    model: &FaultModel,
    program: &dyn Implementation,
) -> Option<String> {
    let asks = |is: fn(&Step) -> bool| question.steps().any(is);
    let FaultModel { changes, snapshot_every_entries, snapshot_every_bytes, .. } = model;
    let ScenarioCluster { voters, learners, check_quorum, .. } = *question.scenario.cluster();
    let changes_members = asks(|step| matches!(step, Step::Change(_)));
    let takes_none =
        [snapshot_every_entries, snapshot_every_bytes].iter().all(|every| **every == Amount::NONE);
    let declared = program.declaration();
    let why = if changes_members && !declared.members_change {
        "it does not support membership changes"
    } else if changes_members && *changes == Amount::NONE {
        "the test's fault model has no membership changes"
    } else if takes_none && asks(|step| matches!(step, Step::Snapshot(_))) {
        "the test's fault model has no snapshots"
    } else if changes_members
        && check_quorum
        && declared.semantics.removed_server == RemovedServer::SwitchedOff
    {
        // Only a question about the protection from removed servers needs CheckQuorum.
        "it requires removed servers to be shut down"
    } else if 0 < learners && !declared.knows_learners() {
        "it does not support learners"
    } else if declared.setup.lacks_persistence && asks(|step| matches!(step, Step::Restart(_))) {
        "it does not persist its state yet, so servers cannot restart"
    } else if !declared.setup.allows(voters) {
        return Some(format!("its `cluster_sizes` do not include {voters}"));
    } else {
        return None;
    };
    Some(why.to_owned())
}
