//! Decides what follows from the figures of a profile: warnings, failures and its verdict.

use std::collections::BTreeMap;

use wavetank_sim::checking::rules::{Consequence, Level, Stance};

use super::{
    Costs,
    figure::Value,
    measurement::{Gap, Measurement, in_a_line},
    reading::Lag,
};
use crate::{
    evidence::{Evidence, JobVerdict, Lack, Reason, Topic},
    figures::count,
    report::{self, Line, Tone},
    tested::Tested,
    warning::Warning,
};

/// The most characters in a line of a violation.
const MAX_MESSAGE: usize = 400;

impl Costs {
    /// Applies the rules that the implementation allows and enforces.
    pub(super) fn judged(workloads: Vec<Measurement>, other_settings: Evidence, tested: &Tested) -> Self {
        let declared = tested.program.declaration();
        let mut warned = BTreeMap::<&str, Vec<String>>::new();
        let mut enforced = Vec::new();
        let mut unchecked = Vec::new();
        let stance = |rule| Stance::of(rule, &declared.semantics, &declared.enforces);
        for Measurement { workload, figures, warnings, .. } in &workloads {
            for warning in warnings {
                warned.entry(warning.rule).or_default().push(format!("{workload}: {}", warning.message));
            }
            for figure in figures {
                if let Some(rule) = figure.unchecked.filter(|rule| stance(rule).is_demanded()) {
                    let (name, rule) = (&figure.name, rule.name);
                    unchecked.push(format!(
                        "{workload}: the rule {rule} is enforced, but {name} was not observed"
                    ));
                }
                let Some((rule, remark)) = figure.breaks.zip(figure.remark()) else { continue };
                let finding = format!("{workload}: {}: {}, {remark}", figure.name, figure.value);
                // No such rule depends on a feature.
                match stance(rule).consequence(|_| None) {
                    Consequence::Warning => warned.entry(rule.name).or_default().push(finding),
                    Consequence::Failure if rule.level == Level::Fails => {
                        enforced.push(format!("{finding}, which breaks the rule {}", rule.name));
                    }
                    Consequence::Failure => {
                        enforced.push(format!("{finding}, and the rule {} is enforced", rule.name));
                    }
                    Consequence::Allowed(_) | Consequence::Inapplicable => (),
                }
            }
        }
        let warning =
            |(rule, findings): (&&str, &Vec<String>)| Warning::of_costs(rule, findings, &*tested.program);
        let warnings = warned.iter().filter_map(warning).collect();
        Self {
            workloads,
            warnings,
            enforced,
            unchecked,
            implementation: tested.name().to_owned(),
            other_settings,
        }
    }

    fn evidence(&self) -> Evidence {
        let mut evidence = self.other_settings.clone();
        evidence.claim(Topic::Run);
        for Measurement { workload, figures, gap, not_reached, .. } in &self.workloads {
            let observed = figures.iter().filter(|figure| !matches!(figure.value, Value::Unseen(_)));
            evidence.saw(Topic::Run, workload, observed.count() as u64);
            let because = |why: &str| format!("{workload}: {why}");
            let (reason, lack) = match (gap, not_reached) {
                (Some(Gap::Unsupported(why)), _) => (Reason::Refused, Lack::listed(because(why))),
                (Some(Gap::Undecided(why)), _) => (Reason::NotReached, Lack::doubt(because(why))),
                (Some(Gap::Impossible(mistake)), _) => {
                    (Reason::NotReached, Lack::doubt(because(&in_a_line(mistake))))
                }
                (None, Some(why)) => (Reason::NotReached, Lack::listed(because(why))),
                (Some(Gap::Failed { .. }), _) | (None, None) => continue,
            };
            evidence.lacks(Topic::Run, workload, reason, lack);
        }
        for why in &self.unchecked {
            evidence.lacks(Topic::Run, why, Reason::NotReached, Lack::doubt(why.clone()));
        }
        evidence
    }

    fn has_failed(&self) -> bool {
        !self.enforced.is_empty()
            || self.workloads.iter().any(|it| matches!(it.gap, Some(Gap::Failed { .. })))
    }

    pub(crate) fn verdict(&self) -> JobVerdict {
        self.evidence().verdict(self.has_failed())
    }

    /// The warnings, the workloads whose preconditions were not met, and the settings that were left out.
    pub(crate) fn warning_lines(&self) -> Vec<Line> {
        let not_reached =
            |it: &Measurement| Some(format!("not reached: {}: {}", it.workload, it.not_reached.as_ref()?));
        let untested =
            self.workloads.iter().filter_map(not_reached).chain(self.other_settings.untested_lines());
        let untested = untested.flat_map(|text| report::paragraph(&text));
        self.warnings.iter().flat_map(Warning::lines).chain(untested).collect()
    }

    /// Says why the profile does not pass. `to_trace` gives the command that prints a workload's trace.
    pub(crate) fn objection_lines(&self, to_trace: &dyn Fn(&str) -> String) -> Vec<Line> {
        let failed = |text: &str| report::fitting(&Line::new(Tone::Failed, "FAILED", format!(": {text}")));
        let mut lines = Vec::new();
        for Measurement { workload, gap, .. } in &self.workloads {
            if let Some(Gap::Failed { check, message }) = gap {
                lines.extend(failed(&format!("{workload} violates {check}")));
                lines.extend(report::message_lines(message, MAX_MESSAGE));
            }
        }
        lines.extend(self.enforced.iter().flat_map(|finding| failed(finding)));
        let objection = self.evidence().objection(self.has_failed());
        lines.extend(objection.iter().flat_map(|text| text.lines()).flat_map(report::paragraph));
        let is_open = |it: &&Measurement| {
            let is_stuck = it.figures.iter().any(|figure| figure.value == Value::Behind(Lag::Stuck));
            it.gap.as_ref().is_some_and(Gap::prevents_pass) || (is_stuck && self.has_failed())
        };
        if let Some(first) = self.workloads.iter().find(is_open) {
            lines.push(Line::hint(&format!("to see every event, run {}", to_trace(&first.workload))));
        }
        lines
    }

    /// The last line of a report.
    pub(crate) fn verdict_line(&self) -> Line {
        let (tone, word) = self.verdict().words();
        let evidence = self.evidence();
        let figures = count(evidence.seen(Topic::Run).map(|(_, figures)| figures).sum(), "figure");
        let measured = evidence.seen(Topic::Run).count();
        let workloads = count(self.workloads.len() as u64, "workload");
        let warnings = count(self.warnings.len() as u64, "warning");
        Line::new(
            tone,
            word,
            format!(": {figures} in {measured} of {workloads}, {warnings}, on {}", self.implementation),
        )
    }
}
