//! Warnings about runs that pass, but break a rule that [some correct designs break](invariants::Level::Warns).
//!
//! A warning from a random run is explained in the same way as a failure: the seed is rerun with
//! the rule enforced, and the resulting failure is shrunk.
//!
//! A [blind spot](blind_spot) is a warning about the implementation's messages rather than about a
//! particular run.

use std::sync::Arc;

use serde::Serialize;
use wavetank_process::DeclarationSyntax;
use wavetank_sim::{
    checking::{
        checks::{RuleWarning, Violation},
        invariants,
    },
    cluster::{
        Keep,
        event::What,
        implementation::{self, Implementation},
    },
    limits::cutoff::Cutoff,
    random::{
        explore::{Summary, Warned},
        run::{self, Report},
        trial::Feature,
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
    #[serde(flatten, serialize_with = "crate::exact_seed::seed")]
    seed: Option<u64>,
    /// The first question of the exam that has broken it.
    #[serde(skip_serializing_if = "Option::is_none")]
    question: Option<String>,
    /// Each case of a question that has broken it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    cases: Vec<String>,
    /// The event at which the first of these runs has broken it. Explorations of earlier versions have none.
    #[serde(skip_serializing_if = "Option::is_none")]
    event: Option<u64>,
    /// The seed or the file that names the run, if a command has played several.
    #[serde(skip)]
    run: Option<String>,
    /// Whether that question has failed, which it did for another reason.
    #[serde(skip)]
    has_failed: bool,
    /// What happened at that event, or else the text of the rule.
    message: String,
    /// The steps that lead to it, if the run was shrunk to a scenario.
    steps: Vec<String>,
    /// The flag, or the line of the implementation or of its test, that makes the warning a failure.
    to_fail: String,
    /// The line that allows it.
    to_allow: String,
    /// Whether the reader is able to follow that advice.
    #[serde(skip)]
    can_declare: bool,
    /// Whether the implementation is a subprocess, which users run with the command.
    #[serde(skip)]
    is_of_program: bool,
    /// The field of `Semantics` with which a stricter form of this rule applies, if there is one.
    declaration: Option<&'static str>,
    #[serde(skip)]
    implementation: String,
    /// The report that a failure would have.
    #[serde(skip)]
    report: Vec<Line>,
}

impl Warning {
    /// The warnings of a single run, without steps.
    pub(crate) fn of_run<'w>(
        warnings: impl IntoIterator<Item = &'w RuleWarning>,
        implementation: &dyn Implementation,
    ) -> Vec<Self> {
        let described = |RuleWarning { rule, event, message }: &RuleWarning| {
            let mut warning = Self::of_rule(rule, implementation)?;
            warning.describe(*event, message);
            Some(warning)
        };
        warnings.into_iter().filter_map(described).collect()
    }

    /// The warning of a profile of costs, with a line for each finding that breaks the rule.
    pub(crate) fn of_costs(
        rule: &str,
        findings: &[String],
        implementation: &dyn Implementation,
    ) -> Option<Self> {
        Some(Self {
            run: Some("the profile".to_owned()),
            message: findings.join("; "),
            report: findings.iter().flat_map(|finding| report::indented(finding)).collect(),
            ..Self::of_rule(rule, implementation)?
        })
    }

    /// `None` for a rule that this version does not know, from the summary of a later one.
    fn of_rule(rule: &str, implementation: &dyn Implementation) -> Option<Self> {
        let text = invariants::find(rule).ok()?.text;
        let declared = implementation.declaration();
        let syntax = declared.vocabulary.declarations;
        let to_fail = match syntax {
            _ if !declared.is_program() && report::is_of_command() => format!("--enforce {rule}"),
            _ if !declared.is_program() => format!(r#"harness.enforce("{rule}")"#),
            DeclarationSyntax::Go => format!(r#"Enforces: []string{{"{rule}"}}"#),
            _ => format!(r#""enforces": ["{rule}"]"#),
        };
        let to_allow = report::to_allow(rule, declared.is_program(), syntax);
        Some(Self {
            rule: rule.to_owned(),
            runs: 1,
            message: text.to_owned(),
            to_fail,
            to_allow,
            can_declare: syntax != DeclarationSyntax::None,
            is_of_program: declared.is_program(),
            declaration: invariants::declaration(rule),
            implementation: implementation.name().to_owned(),
            ..Self::default()
        })
    }

    pub(crate) fn rule(&self) -> &str {
        &self.rule
    }

    /// The same warning about these cases of the exam. It must describe the first, which is one of this question.
    pub(crate) fn in_cases(self, question: &str, cases: Vec<String>) -> Self {
        Self { runs: cases.len() as u64, question: Some(question.to_owned()), cases, ..self }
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

    fn describe(&mut self, event: u64, message: &str) {
        self.event = Some(event);
        message.lines().next().unwrap_or_default().clone_into(&mut self.message);
        self.report = report::indented(&self.message);
    }

    fn add_steps(&mut self, mut shrunk_failure: ShrunkFailure) {
        for event in &shrunk_failure.account.trace {
            if let What::Step { words, .. } = &event.what {
                self.steps.push(words.clone());
            }
        }
        // The warning itself says how to allow the rule.
        shrunk_failure.account.violation.cause.set_rule(None);
        self.report = shrunk_failure.report();
    }

    /// The first run that has broken the rule.
    fn first_run(&self) -> String {
        match (self.seed, self.cases.first()) {
            (Some(seed), _) => format!("seed {seed}"),
            (None, Some(case)) => format!("question {case}"),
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
        let event = self.event.map(|event| format!(" at event {event}")).unwrap_or_default();
        format!("{run} of {} breaks the rule {}{event}{others}", self.implementation, self.rule)
    }

    /// What happened, what to do next, and an empty line.
    pub(crate) fn lines(&self) -> Vec<Line> {
        let headline = Line::new(Tone::Open, "warning", format!(": {}", self.headline()));
        let verdict = match self.has_failed {
            true => "The question failed by another check. This rule alone would not fail it",
            false => "Breaking this rule does not fail a run",
        };
        let mut lines = vec![headline];
        lines.extend_from_slice(&self.report);
        lines.extend(self.cases.iter().skip(1).flat_map(|case| report::indented(&format!("also in {case}"))));
        lines.extend(
            invariants::find(&self.rule)
                .iter()
                .flat_map(|rule| report::paragraph(&format!("rule: {}", rule.text))),
        );
        lines.extend(report::paragraph(&format!("{verdict}, because some correct Rafts break it.")));
        if self.can_declare {
            lines.push(Line::plain(format!("to make it a failure: {}", self.to_fail)));
            lines.push(Line::plain(format!("to allow it:          {}", self.to_allow)));
            if self.is_of_program {
                lines.push(Line::plain(
                    "or use the flags --enforce and --allow-deviation, with the rule's name",
                ));
            }
        }
        lines.push(Line::EMPTY);
        lines
    }
}

/// Explains the warnings of a summary. They share this effort, and end at the cutoff.
pub(crate) fn explain(summary: &Summary, tested: &Tested, effort: Effort, cutoff: &Cutoff) -> Vec<Warning> {
    let share = effort.share(summary.warnings.len());
    let warning = |(rule, warned): (&String, &Warned)| {
        let mut warning = Warning::of_rule(rule, &*tested.program)?;
        // Earlier versions have also stored the rules that are for another design.
        let has = |feature: Feature| tested.has(feature);
        if warned.first.is_none() && invariants::find(rule).ok()?.applies(has) != Some(true) {
            return None;
        }
        warning.runs = warned.runs;
        warning.seed = warned.seeds.first().copied();
        if let Some((event, message)) = &warned.first {
            warning.describe(*event, message);
        }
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
        // A known failure may come first.
        let is_meant =
            |violation: &&Violation| violation.rule().is_some_and(|rule| rule.name == warning.rule);
        let violation = whole.verdict.violation().filter(is_meant)?.clone();
        Some((*seed, whole, violation))
    };
    let soonest = seeds.iter().filter_map(failure).min_by_key(|(_, whole, _)| whole.events);
    let Some((seed, whole, violation)) = &soonest else { return };
    warning.seed = Some(*seed);
    warning.describe(violation.event, &violation.message);
    let options = &tested.options(*seed);
    if let Some(shrunk) = minimize::of_report(whole, options, subject, None, None, limit, &mut |_| ()) {
        warning.add_steps(shrunk);
    }
}
