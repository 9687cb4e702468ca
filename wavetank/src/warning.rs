//! Warnings: runs that pass, but break a rule that needs a [declaration](invariants::declaration).
//!
//! A warning is explained as a failure is. Its seed runs again with the rule enforced, and that
//! failing run is shrunk.

use std::{ops::ControlFlow, slice, sync::Arc, time::Duration};

use serde::Serialize;
use wavetank_sim::trial;

use crate::{
    checks::{MakeCheck, Violation},
    client::MakeRecorder,
    event::What,
    explore::{Summary, Warned},
    implementation::{self, Implementation},
    invariants, report,
    run::{self, Keep, Report, Subject, Verdict},
    scenario::{self, Account, Found},
    stopwatch::Stopwatch,
    swarm::RunOptions,
};

/// What the runs of a summary have tested.
pub(crate) struct Tested<'a> {
    pub(crate) program: &'a Arc<dyn Implementation>,
    pub(crate) recorder: &'a MakeRecorder,
    pub(crate) checks: &'a [MakeCheck],
    /// The configuration that a seed stands for.
    pub(crate) options: &'a (dyn Fn(u64) -> RunOptions + Sync),
}

/// A rule that some runs have broken.
#[derive(Debug, Serialize)]
pub(crate) struct Warning {
    pub(crate) rule: String,
    /// How many runs have broken it.
    pub(crate) runs: u64,
    /// The run that is explained.
    pub(crate) seed: u64,
    /// What happened in that run. The text of the rule, if there was no time to repeat the run.
    message: String,
    /// The steps that lead to it, if the run was shrunk to a scenario.
    steps: Vec<String>,
    /// The line of the implementation or of its test that makes the warning a failure.
    to_fail: String,
    /// The line that allows it.
    to_allow: String,
    /// The field of `Semantics` that demands this rule and related ones.
    declaration: Option<&'static str>,
    /// The report that a failure would have.
    #[serde(skip)]
    report: Vec<String>,
}

/// The lines of a warning that are not its [report](Warning::report).
const OWN_LINES: usize = 4;

impl Tested<'_> {
    fn subject<'p>(&self, program: &'p Arc<dyn Implementation>) -> Subject<'p> {
        Subject::of(slice::from_ref(program), self.recorder, self.checks)
    }

    /// Removes the warnings about rules that do not apply to the design of the implementation.
    pub(crate) fn keep_warnings(&self, summary: &mut Summary) {
        let seed = summary.first_seed;
        let has =
            |feature: trial::Feature| feature.is_in(self.subject(self.program), &(self.options)(seed).tank);
        trial::keep_warnings(summary, has);
    }

    /// Explains the warnings of a summary, within this time for all of them.
    pub(crate) fn explain(&self, summary: &Summary, time: Duration) -> Vec<Warning> {
        let share = time / u32::try_from(summary.warnings.len().max(1)).unwrap_or(u32::MAX);
        summary.warnings.iter().filter_map(|(rule, warned)| self.warning(rule, warned, share)).collect()
    }

    /// `None` for a rule that this version does not know, from the summary of a later one.
    fn warning(&self, rule: &str, warned: &Warned, time: Duration) -> Option<Warning> {
        let stopwatch = Stopwatch::start();
        let has_time = || stopwatch.elapsed() < time;
        let text = invariants::find(rule).ok()?.text;
        let mut warning = Warning::unexplained(rule, text, warned, self.program.name())?;
        let strict = implementation::enforcing(Arc::clone(self.program), rule).ok()?;
        let failures = warned.seeds.iter().take_while(|_| has_time());
        let failures = failures.filter_map(|seed| self.failure(&strict, *seed, has_time));
        let Some((seed, whole, violation)) = failures.min_by_key(|(_, whole, _)| whole.events) else {
            return Some(warning);
        };
        warning.seed = seed;
        warning.describe(&violation);
        let go_on = |_| if has_time() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) };
        let options = (self.options)(seed);
        let subject = || self.subject(&strict);
        let found = scenario::find(&options, subject, &violation.check, &whole.recording, u64::MAX, go_on);
        if let Some(found) = found
            && let Some(account) = found.describe(subject(), report::MAX_LINES)
        {
            warning.add_steps(&found, account);
        }
        Some(warning)
    }

    /// The run of a seed, if it fails in time.
    fn failure(
        &self,
        strict: &Arc<dyn Implementation>,
        seed: u64,
        has_time: impl Fn() -> bool,
    ) -> Option<(u64, Report, Violation)> {
        let keep = Keep { recording: true, ..Keep::default() };
        let whole = run::run_while(&(self.options)(seed), self.subject(strict), seed, keep, has_time)?;
        let Verdict::Fail(violation) = whole.verdict.clone() else { return None };
        Some((seed, whole, violation))
    }
}

impl Warning {
    fn unexplained(rule: &str, text: &str, warned: &Warned, implementation: &str) -> Option<Self> {
        let reason = "why this does no harm";
        let [to_fail, to_allow] = if implementation::is_piped(implementation) {
            [
                format!(r#""semantics": {{"enforces": ["{rule}"]}}"#),
                format!(r#""semantics": {{"deviations": {{"{rule}": "{reason}"}}}}"#),
            ]
        } else {
            [
                format!(r#"harness.enforce("{rule}")"#),
                format!(r#"harness.allow_deviation("{rule}", "{reason}")"#),
            ]
        };
        Some(Self {
            rule: rule.to_owned(),
            runs: warned.runs,
            seed: *warned.seeds.first()?,
            message: text.to_owned(),
            steps: Vec::new(),
            to_fail,
            to_allow,
            declaration: invariants::declaration(rule),
            report: report::wrapped_behind("  ", text),
        })
    }

    fn describe(&mut self, violation: &Violation) {
        violation.message.lines().next().unwrap_or_default().clone_into(&mut self.message);
        self.report = report::wrapped_behind("  ", &self.message);
    }

    fn add_steps(&mut self, found: &Found, mut account: Account) {
        self.describe(&account.violation);
        for event in &account.trace {
            if let What::Step { words } = &event.what {
                self.steps.push(words.clone());
            }
        }
        // The warning itself says how to allow the rule.
        account.violation.about.rule = None;
        self.report = report::steps(&account, found.settings(), report::MAX_LINES - OWN_LINES);
    }

    /// Which runs of an implementation have broken which rule.
    pub(crate) fn headline(&self, implementation: &str) -> String {
        let others = match self.runs.saturating_sub(1) {
            0 => String::new(),
            1 => ", as does 1 other".to_owned(),
            others => format!(", as do {others} others"),
        };
        format!("seed {} of {implementation} breaks the rule {}{others}", self.seed, self.rule)
    }

    /// The lines below the headline: what happened, and what to do next.
    pub(crate) fn lines(&self) -> Vec<String> {
        let mut lines = self.report.clone();
        if let Some(declaration) = self.declaration {
            lines.push(format!("This fails no run, since the semantics do not declare `{declaration}`."));
        }
        lines.push(format!("to make it a failure: {}", self.to_fail));
        lines.push(format!("to allow it:          {}", self.to_allow));
        lines
    }
}
