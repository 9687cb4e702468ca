//! What an exploration or an exam has found, and what it has not tested.
//!
//! The HTML report, the Markdown summary and the end of the terminal's output all show one [`FindingsText`]. It adds
//! failures and tables to the [`Overview`] that a test prints too. Its texts are plain, and each form escapes them.
//! Its size does not depend on the number of seeds.

mod markdown;
mod terminal;
mod report_files;

use std::collections::BTreeSet;

pub(super) use markdown::escaped;
pub(super) use report_files::ReportFiles;
use serde::Serialize;
use serde_json::value::RawValue;
use wavetank_sim::{
    checking::checks::{FailureCause, Violation},
    cluster::event::{Event, What},
    failure::story::Stall,
    signature::{KeyFor, Signature},
};

use super::{implementations, render::count};
use crate::{
    files::page::{self, Drawing},
    known::{Conclusion, KnownFailure},
    report::{self, Line, Tone},
    search::overview::{Item, Overview},
    service_report,
    warning::Warning,
};

/// Further new failures are only counted.
pub(super) const MAX_FAILURES: usize = 50;

/// The size of all traces of failures together. A shrunk one has about 30 KB.
const MAX_TRACE_BYTES: usize = 4 << 20;

/// Further seeds of one failure are only counted.
const MAX_SEEDS: usize = 50;

/// A longer script is only shown in the report of its failure.
const MAX_STEPS: usize = 15;

/// The same for further lines of a violation.
const MAX_EVIDENCE: usize = 5;

#[derive(Default, Serialize)]
pub(super) struct FindingsText {
    pub(super) title: String,
    #[serde(flatten)]
    pub(super) overview: Overview,
    /// What kind of runs these were. Empty if there were none.
    pub(super) scope: Vec<String>,
    /// The most likely cause comes first.
    pub(super) failures: Vec<Failure>,
    pub(super) unlisted_failures: usize,
    pub(super) known: Vec<KnownFailure>,
    /// Inconclusive runs, broken rules and remarks on known failures. The terminal has them before the failures.
    pub(super) notices: Vec<Item>,
    /// The rules among these notices.
    #[serde(skip)]
    pub(super) warned_rules: BTreeSet<String>,
    pub(super) tested: Vec<Section>,
}

/// The runs that fail in one way.
#[derive(Default, Serialize)]
pub(super) struct Failure {
    pub(super) name: String,
    /// What happened, in a sentence or two.
    pub(super) cause: String,
    /// The next lines of the violation.
    pub(super) evidence: Vec<String>,
    #[serde(skip)]
    pub(super) kind: Option<Signature>,
    pub(super) signature: String,
    pub(super) invariant: Option<String>,
    /// Such as `17 seeds`.
    pub(super) count: String,
    /// The questions that fail in this way, as positions in the table of the HTML report.
    pub(super) questions: Vec<usize>,
    pub(super) seeds: Seeds,
    pub(super) needs: Vec<String>,
    /// The cluster in which the steps fail.
    pub(super) settings: Option<String>,
    pub(super) steps: Vec<String>,
    pub(super) report: Vec<Line>,
    pub(super) command: String,
    /// The command for the run before it was shrunk. It needs no file.
    pub(super) seed_command: Option<String>,
    pub(super) trace: Option<Box<RawValue>>,
}

/// The seeds that fail in one way.
#[derive(Default, Serialize)]
pub(super) struct Seeds {
    /// The lowest ones. They are text, since JavaScript would round a large number.
    listed: Vec<String>,
    unlisted: usize,
}

/// One aspect of what was tested: a table, lines of text, or both.
#[derive(Default, Serialize)]
pub(super) struct Section {
    pub(super) heading: String,
    /// What the short forms show instead.
    pub(super) brief: Option<String>,
    pub(super) columns: &'static [&'static str],
    pub(super) rows: Vec<Counted>,
    pub(super) lines: Vec<String>,
}

/// A fault, a check or an operation. Its last count is 0 if it has tested nothing.
#[derive(Serialize)]
pub(super) struct Counted {
    pub(super) name: String,
    pub(super) counts: Vec<u64>,
    pub(super) meaning: Option<&'static str>,
    /// The first seed that adds to the last count. It is text, since JavaScript would round a large number.
    pub(super) seed: Option<String>,
}

impl FromIterator<u64> for Seeds {
    fn from_iter<I: IntoIterator<Item = u64>>(seeds: I) -> Self {
        let seeds = BTreeSet::from_iter(seeds);
        let listed = Vec::from_iter(seeds.iter().take(MAX_SEEDS).map(u64::to_string));
        Self { unlisted: seeds.len() - listed.len(), listed }
    }
}

impl Section {
    pub(super) fn of_lines(heading: String, lines: Vec<String>) -> Self {
        Self { heading, lines, ..Self::default() }
    }
}

/// Returns the name of the violated check, with the failure mode if the check has several.
pub(super) fn name_of(violation @ Violation { check, cause, .. }: &Violation) -> String {
    let way = cause.rule().or(cause.diagnosis().name()).or(cause.kind()).or(cause.symptom());
    way.map_or_else(|| check.clone(), |way| report::in_one_line(&format!("{check} ({way})")))
        + &report::after_known(violation)
}

impl Failure {
    pub(super) fn of(violation: &Violation, drawing: Option<Drawing<'_>>) -> Self {
        let name = name_of(violation);
        let trace = drawing.as_ref().map_or(&[][..], |drawing| drawing.trace);
        let finding = report::cut(report::first_finding(violation), report::MAX_SENTENCE);
        let step = |event: &Event| match &event.what {
            What::Step { words, .. } => Some(report::shortened(words)),
            _ => None,
        };
        let steps = Vec::from_iter(trace.iter().filter_map(step));
        // The first line is the cause, unless a diagnosis has taken its place.
        let evidence =
            violation.finding().lines().skip(usize::from(violation.cause.diagnosis().name().is_none()));
        Self {
            cause: match service_report::headline(violation, trace) {
                // The finding of this check says the same as its headline.
                Some(headline) if !matches!(violation.cause, FailureCause::Answer(_)) => {
                    format!("{}: {finding}", report::shortened(&headline))
                }
                _ => finding,
            },
            evidence: evidence.take(MAX_EVIDENCE).map(report::shortened).collect(),
            kind: Some(Signature::of(violation, KeyFor::Comparing)),
            signature: signature_of(violation),
            invariant: Stall::of(violation, trace)
                .map(|it| format!("{}.", it.rule))
                .or_else(|| report::invariant(violation, trace)),
            settings: drawing.as_ref().and_then(page::settings),
            steps: if steps.len() <= MAX_STEPS { steps } else { Vec::new() },
            trace: drawing.map(|drawing| page::drawn(&Drawing { name: name.clone(), ..drawing })),
            name,
            ..Self::default()
        }
    }
}

/// What a file of known failures would record for this violation.
pub(super) fn signature_of(violation: &Violation) -> String {
    report::cut(&Signature::of(violation, KeyFor::Storing).to_string(), report::MAX_SENTENCE)
}

impl FindingsText {
    /// Appends a failure, and its trace if there is room for it.
    pub(super) fn add_failure(&mut self, mut failure: Failure) {
        if MAX_FAILURES <= self.failures.len() {
            self.unlisted_failures += 1;
            return;
        }
        let traces = self.failures.iter().chain([&failure]).filter_map(|failure| failure.trace.as_ref());
        if MAX_TRACE_BYTES < traces.map(|trace| trace.get().len()).sum() {
            failure.trace = None;
        }
        self.failures.push(failure);
    }

    pub(super) fn add_known(&mut self, known: &Conclusion, implementation: &str) {
        let replay = |seed, after: &[String]| implementations::to_replay(seed, after, implementation);
        self.known.extend(known.entries.iter().map(|entry| entry.summary(replay)));
        self.notices.extend(known.remarks.iter().cloned().map(Item::from));
        self.notices.splice(..0, known.warnings.iter().cloned().map(Item::from));
    }

    pub(super) fn add_warnings(&mut self, warnings: &[Warning]) {
        for warning in warnings {
            if self.warned_rules.insert(warning.rule().to_owned()) {
                let details = warning.lines().iter().skip(1).map(Line::to_string).collect();
                self.notices.push(Item { details, ..warning.in_a_sentence().into() });
            }
        }
    }

    /// How many distinct failures there are.
    fn headline(&self) -> String {
        let new = self.failures.len() + self.unlisted_failures;
        let known = self.known.iter().filter(|known| known.has_occurred).count();
        match new + known {
            0 if self.overview.verdict.tone != Tone::Passed => "no failures, but no pass either".to_owned(),
            0 => "no failures".to_owned(),
            all => format!("{}: {new} new, {known} known", count(all as u64, "distinct failure")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_and_traces_beyond_the_limits_are_left_out() {
        let trace = serde_json::value::to_raw_value(&"x".repeat(MAX_TRACE_BYTES / 3)).ok();
        let mut findings = FindingsText::default();
        for _ in 0..60 {
            findings.add_failure(Failure { trace: trace.clone(), ..Failure::default() });
        }
        assert_eq!(findings.failures.len(), MAX_FAILURES);
        assert_eq!(findings.failures.iter().filter(|failure| failure.trace.is_some()).count(), 2);
        assert_eq!(findings.headline(), "60 distinct failures: 60 new, 0 known");
    }

    #[test]
    fn only_the_lowest_seeds_are_listed() {
        let Seeds { listed, unlisted } = (0..60).rev().collect();
        assert_eq!((&*listed[0], listed.len(), unlisted), ("0", MAX_SEEDS, 10));
    }
}
