//! A question of the exam, and how an implementation did.

use std::sync::Arc;

use crate::{
    checks::Violation,
    command::{
        implementations::{self, Implementations},
        render::Object,
    },
    event::{Event, Fingerprint},
    implementation::Implementation,
    invariants::Warnings,
    mistake::Cause,
    page::Drawing,
    run::Verdict,
    scenario::{self, Outcome, Scenario, Step},
    swarm::{Amount, FaultModel},
    warning::Warning,
};

/// The result of a question.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Grade {
    Passed,
    Failed(Violation),
    /// The question says nothing about the implementation. The text has the details.
    Open(Open, String),
}

/// Why a question says nothing about the implementation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Open {
    /// The implementation took another course than the question needs.
    NotReached,
    /// The implementation refused what the question asks for.
    NotSupported,
    /// The servers send messages without end, so the question was stopped.
    Endless,
    /// The exam ended early.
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
pub(super) struct Answer {
    pub(super) chapter: &'static str,
    pub(super) question: Scenario,
    pub(super) grade: Grade,
    pub(super) trace: Vec<Event>,
    pub(super) events: u64,
    pub(super) hash: Fingerprint,
    /// Whether the question was asked twice, and the two runs differed.
    pub(super) is_unrepeatable: bool,
    pub(super) warnings: Warnings,
}

impl Answer {
    /// The answer to a question that was not played.
    pub(super) fn unplayed(chapter: &'static str, question: &Scenario, open: Open, why: &str) -> Self {
        Self {
            chapter,
            question: question.clone(),
            grade: Grade::Open(open, why.to_owned()),
            trace: Vec::new(),
            events: 0,
            hash: Fingerprint::default(),
            is_unrepeatable: false,
            warnings: Warnings::default(),
        }
    }

    /// Asks a question.
    pub(super) fn to(
        chapter: &'static str,
        question: &Scenario,
        known: &Implementations,
        programs: &[Arc<dyn Implementation>],
    ) -> Self {
        if let Some(why) = left_out(question, &known.model, programs[0].members_change()) {
            return Self::unplayed(chapter, question, Open::NotSupported, why);
        }
        let (Outcome { verdict, trace, events, hash, .. }, warnings) =
            scenario::examine_with_warnings(question, known.subject(programs));
        let grade = match verdict {
            Ok(Verdict::Pass) => Grade::Passed,
            Ok(Verdict::Fail(violation)) => Grade::Failed(violation),
            Ok(Verdict::Inconclusive(why)) => Grade::Open(Open::NotReached, why),
            Err(mistake) => {
                let open = match mistake.cause {
                    Cause::Endless => Open::Endless,
                    Cause::Refusal => Open::NotSupported,
                    Cause::File => Open::NotReached,
                };
                Grade::Open(open, mistake.expected().to_owned())
            }
        };
        Self {
            chapter,
            question: question.clone(),
            grade,
            trace,
            events,
            hash,
            is_unrepeatable: false,
            warnings,
        }
    }

    /// What a correct Raft does.
    pub(super) fn rule(&self) -> &str {
        self.question.story().trim_end_matches('.')
    }

    pub(super) fn violation(&self) -> Option<&Violation> {
        if let Grade::Failed(violation) = &self.grade { Some(violation) } else { None }
    }

    /// The details, if the question is open for this reason.
    pub(super) fn reason(&self, wanted: Open) -> Option<&str> {
        match &self.grade {
            Grade::Open(open, why) if *open == wanted => Some(why),
            _ => None,
        }
    }

    fn verdict(&self) -> Verdict {
        match &self.grade {
            Grade::Passed => Verdict::Pass,
            Grade::Failed(violation) => Verdict::Fail(violation.clone()),
            Grade::Open(open, why) => Verdict::Inconclusive(format!("{}: {why}", open.words())),
        }
    }

    pub(super) fn breaks(&self, rule: &str) -> bool {
        self.warnings.rules().any(|broken| broken == rule)
    }

    /// The line of JSON, with those of these warnings that are about this question.
    pub(super) fn line(&self, warnings: &[Warning]) -> Object {
        let own = warnings.iter().filter(|warning| self.breaks(warning.rule()));
        let own =
            own.map(|warning| warning.clone().in_questions(&[self.question.name()])).collect::<Vec<_>>();
        Object::default()
            .with("question", self.question.name())
            .with("chapter", self.chapter)
            .with("rule", self.rule())
            .with("seen", self.question.seen())
            .with_verdict(&self.verdict())
            .with_any("deterministic", self.is_unrepeatable.then_some(false))
            .with_any("warnings", Some(own).filter(|own| !own.is_empty()))
    }

    /// The command that asks this question alone.
    pub(super) fn command(&self, implementation: &str) -> String {
        let command = implementations::command();
        let question = self.question.name();
        format!("{command} exam {} --only {question}", implementations::quoted(implementation))
    }

    pub(super) fn draw(&self, implementation: &str) -> Drawing<'_> {
        Drawing {
            name: self.rule().to_owned(),
            verdict: self.verdict(),
            members: self.question.founding_members(),
            trace: &self.trace,
            scenario: Some(&self.question),
            command: self.command(implementation),
        }
    }
}

/// Why a question is left out: the implementation has declared that it cannot do this, or the test's
/// fault model says so.
fn left_out(question: &Scenario, model: &FaultModel, members_change: bool) -> Option<&'static str> {
    let asks = |is: fn(&Step) -> bool| question.steps().any(is);
    let FaultModel { changes, snapshot_every_entries, snapshot_every_bytes, .. } = model;
    if asks(|step| matches!(step, Step::Change(_))) {
        if !members_change {
            return Some("its members never change");
        }
        if *changes == Amount::NONE {
            return Some("the test's fault model has no changes of members");
        }
    }
    let takes_none =
        [snapshot_every_entries, snapshot_every_bytes].iter().all(|every| **every == Amount::NONE);
    let is_asked = asks(|step| matches!(step, Step::Snapshot(_)));
    (takes_none && is_asked).then_some("the test's fault model has no snapshots")
}
