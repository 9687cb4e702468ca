//! Warnings about runs that pass, but break a rule that is only enforced with a
//! [declaration](invariants::declaration).
//!
//! A warning from a random run is explained in the same way as a failure: the seed is rerun with
//! the rule enforced, and the resulting failure is shrunk.
//!
//! A [blind spot](blind_spot) is a warning about the implementation's messages rather than about a
//! particular run.

pub(crate) mod blind_spot;

use std::{collections::BTreeMap, sync::Arc};

use serde::Serialize;
use wavetank_process::DeclarationSyntax;
use wavetank_sim::{
    checking::{checks::Violation, invariants},
    cluster::{
        ClusterOptions, Keep, Subject,
        event::What,
        implementation::{self, Implementation},
    },
    limits::cutoff::Cutoff,
    random::{
        explore::{Summary, Warned},
        run::{self, Report},
        trial,
    },
};

use crate::{
    minimize::{self, Effort, Limit, ShrunkFailure},
    report::{self, Line, Tone},
    tested::Tested,
};

/// A rule that runs have broken.
#[derive(Clone, Debug, Default, Serialize)]
pub(crate) struct Warning {
    rule: String,
    /// How many runs have broken it.
    runs: u64,
    /// The run that is explained, if it is one of several seeds.
    #[serde(skip_serializing_if = "Option::is_none")]
    seed: Option<u64>,
    /// The first question of the exam that has broken it.
    #[serde(skip_serializing_if = "Option::is_none")]
    question: Option<String>,
    /// The seed or the file that names the run, if a command has played several.
    #[serde(skip)]
    run: Option<String>,
    /// Whether that question has failed, which it did for another reason.
    #[serde(skip)]
    has_failed: bool,
    /// What happened in that run. The text of the rule, if the run was not repeated.
    message: String,
    /// The steps that lead to it, if the run was shrunk to a scenario.
    steps: Vec<String>,
    /// The line of the implementation or of its test that makes the warning a failure.
    to_fail: String,
    /// The line that allows it.
    to_allow: String,
    /// Whether the reader is able to follow that advice.
    #[serde(skip)]
    can_declare: bool,
    /// The field of `Semantics` that demands this rule and related ones, if there is one.
    declaration: Option<&'static str>,
    #[serde(skip)]
    implementation: String,
    /// The report that a failure would have.
    #[serde(skip)]
    report: Vec<Line>,
}

impl Warning {
    /// The warnings for the rules that a single run has broken, without steps. `like` are its options.
    pub(crate) fn of_run<'a>(
        rules: impl Iterator<Item = &'static str>,
        subject: impl Fn() -> Subject<'a>,
        like: &ClusterOptions,
    ) -> Vec<Self> {
        let mut broken = rules.map(|rule| (rule.to_owned(), ())).collect::<BTreeMap<_, _>>();
        trial::keep_warnings(&mut broken, |feature| feature.is_in(subject(), like));
        broken.keys().filter_map(|rule| Self::of_rule(rule, &*subject().programs[0])).collect()
    }

    /// `None` for a rule that this version does not know, from the summary of a later one.
    fn of_rule(rule: &str, implementation: &dyn Implementation) -> Option<Self> {
        let text = invariants::find(rule).ok()?.text;
        let declared = implementation.declared();
        let syntax = declared.vocabulary.declarations;
        let to_fail = match syntax {
            _ if !declared.is_program => format!(r#"harness.enforce("{rule}")"#),
            DeclarationSyntax::Go => format!(r#"Enforces: []string{{"{rule}"}}"#),
            _ => format!(r#""enforces": ["{rule}"]"#),
        };
        let to_allow = report::to_allow(rule, declared.is_program, syntax);
        Some(Self {
            rule: rule.to_owned(),
            runs: 1,
            message: text.to_owned(),
            to_fail,
            to_allow,
            can_declare: syntax != DeclarationSyntax::None,
            declaration: invariants::declaration(rule),
            implementation: implementation.name().to_owned(),
            report: report::indented(&format!("Rule: {text}")),
            ..Self::default()
        })
    }

    pub(crate) fn rule(&self) -> &str {
        &self.rule
    }

    /// The same warning about these questions of the exam.
    pub(crate) fn in_questions(self, questions: &[&str]) -> Self {
        Self {
            runs: questions.len() as u64,
            question: questions.first().map(|first| (*first).to_owned()),
            ..self
        }
    }

    /// Notes whether the question that the warning names has failed.
    pub(crate) fn with_failure(self, has_failed: bool) -> Self {
        Self { has_failed, ..self }
    }

    /// The same warning about the run of this name.
    #[cfg(feature = "cli")]
    pub(crate) fn in_run(self, name: &str) -> Self {
        Self { run: Some(name.to_owned()), ..self }
    }

    #[cfg(feature = "cli")]
    pub(crate) fn count_another_run(&mut self) {
        self.runs += 1;
    }

    #[cfg(feature = "cli")]
    pub(crate) fn in_a_sentence(&self) -> String {
        format!("{}: {}", self.headline(), self.message)
    }

    /// The same warning without the steps that lead to it.
    #[cfg(feature = "cli")]
    pub(crate) fn briefly(&self) -> Self {
        let hint = if self.steps.is_empty() { "" } else { " (`--verbose` shows the steps)" };
        Self { report: report::indented(&format!("{}{hint}", self.message)), ..self.clone() }
    }

    fn describe(&mut self, violation: &Violation) {
        violation.message.lines().next().unwrap_or_default().clone_into(&mut self.message);
        self.report = report::indented(&self.message);
    }

    fn add_steps(&mut self, mut shrunk_failure: ShrunkFailure) {
        self.describe(&shrunk_failure.account.violation);
        for event in &shrunk_failure.account.trace {
            if let What::Step { words } = &event.what {
                self.steps.push(words.clone());
            }
        }
        // The warning itself says how to allow the rule.
        shrunk_failure.account.violation.about.rule = None;
        self.report = shrunk_failure.report();
    }

    /// The first run that has broken the rule.
    fn first_run(&self) -> String {
        match (self.seed, &self.question) {
            (Some(seed), _) => format!("seed {seed}"),
            (None, Some(question)) => format!("question {question}"),
            (None, None) => self.run.as_deref().unwrap_or("this run").to_owned(),
        }
    }

    /// Which runs have broken which rule.
    fn headline(&self) -> String {
        let run = self.first_run();
        let others = match self.runs.saturating_sub(1) {
            0 => String::new(),
            1 => " (1 other run does too)".to_owned(),
            others => format!(" ({others} other runs do too)"),
        };
        format!("{run} of {} breaks the rule {}{others}", self.implementation, self.rule)
    }

    /// What happened, what to do next, and an empty line.
    pub(crate) fn lines(&self) -> Vec<Line> {
        let headline = Line::new(Tone::Open, "warning", format!(": {}", self.headline()));
        let verdict = match self.has_failed {
            true => "The question failed by another check. This rule alone would not fail it",
            false => "Breaking this rule does not fail a run",
        };
        if !self.can_declare {
            let advice = report::paragraph(&format!("{verdict}, because some correct Rafts break it."));
            return [&[headline], &self.report[..], &advice, &[Line::EMPTY]].concat();
        }
        let reason = match self.declaration {
            Some(field) => format!("the semantics do not declare `{field}`"),
            None => "the rule is not enforced".to_owned(),
        };
        let verdict = report::paragraph(&format!("{verdict}, because {reason}."));
        let advice = [
            format!("to make it a failure: {}", self.to_fail),
            format!("to allow it:          {}", self.to_allow),
        ];
        [&[headline], &self.report[..], &verdict, &advice.map(Line::plain), &[Line::EMPTY]].concat()
    }
}

/// Removes the warnings about rules that do not apply to the design of the implementation.
pub(crate) fn keep_those_of_design(summary: &mut Summary, tested: &Tested) {
    let seed = summary.first_seed;
    trial::keep_warnings(&mut summary.warnings, |feature| {
        feature.is_in(tested.subject(), &tested.options(seed).tank)
    });
}

/// Explains the warnings of a summary. They share this effort, and end at the cutoff.
pub(crate) fn explain(summary: &Summary, tested: &Tested, effort: Effort, cutoff: &Cutoff) -> Vec<Warning> {
    let share = effort.share(summary.warnings.len());
    let warning = |(rule, warned): (&String, &Warned)| {
        let mut warning = Warning::of_rule(rule, &*tested.program)?;
        warning.runs = warned.runs;
        warning.seed = warned.seeds.first().copied();
        add_details(&mut warning, tested, &warned.seeds, &share.minor_limit(cutoff));
        Some(warning)
    };
    summary.warnings.iter().filter_map(warning).collect()
}

/// Repeats these seeds with the rule enforced, and shrinks the run that fails soonest.
fn add_details(warning: &mut Warning, tested: &Tested, seeds: &[u64], limit: &Limit) {
    let Ok(strict) = implementation::enforcing(Arc::clone(&tested.program), &warning.rule) else { return };
    let strict = tested.with(strict);
    let subject = &|| strict.subject();
    let failure = |seed: &u64| -> Option<(u64, Report, Violation)> {
        let keep = Keep { recording: true, ..Keep::default() };
        let whole = limit.cutoff.apply(|| run::run(&tested.options(*seed), subject(), *seed, keep))?;
        let violation = whole.verdict.violation()?.clone();
        Some((*seed, whole, violation))
    };
    let soonest = seeds.iter().filter_map(failure).min_by_key(|(_, whole, _)| whole.events);
    let Some((seed, whole, violation)) = &soonest else { return };
    warning.seed = Some(*seed);
    warning.describe(violation);
    let options = &tested.options(*seed);
    if let Some(shrunk) = minimize::of_report(whole, options, subject, None, None, limit, &mut |_| ()) {
        warning.add_steps(shrunk);
    }
}
