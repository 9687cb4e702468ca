//! Renders what the random runs of a search have found, for `explore`, `merge` and `exam`.

pub(super) mod failures;
mod untested;
pub(super) mod code;
mod reach;
mod tested;
pub(super) mod summary;

use std::path::Path;

use failures::Reported;
use wavetank_service::coverage::Coverage;
use wavetank_sim::{
    cluster::implementation::Implementation,
    random::{explore::Summary, run::Verdict},
};

use super::{
    build::Stamp, exit::Exit, findings::FindingsText, implementations, invocation, mistake::Mistake,
    output::Output, render::Object,
};
use crate::{
    evidence::messages,
    exam::Counts,
    minimize::{self, Effort},
    search::{
        Findings,
        overview::{self, Overview, Wording},
        seeds::Runs,
    },
    tested::Tested,
};

/// What the questions of an exam have found, for the summary of its random runs.
#[derive(Clone, Copy)]
pub(super) struct Questions {
    pub(super) counts: Counts,
}

impl Questions {
    /// Adds the counts to a summary, and the verdict of the whole exam.
    pub(super) fn add_to(self, summary: Object, found: &Findings) -> Object {
        summary.with("verdict", found.outcome().name()).with("questions", self.counts)
    }
}

/// The findings of a search that has had random runs, and how they are shown.
pub(super) struct Exploration<'a> {
    pub(super) implementation: &'a str,
    /// The implementation that has made the runs. `merge` may replay their failures on another.
    pub(super) explored: &'a str,
    /// `None` if `merge` adds up results whose implementation cannot be started.
    pub(super) tested: Option<&'a Tested>,
    pub(super) found: &'a Findings,
    pub(super) runs: &'a Runs,
    pub(super) summary: &'a Summary,
    pub(super) code: &'a Coverage,
    pub(super) stamp: Stamp,
    /// The first seed of the second half of the runs.
    pub(super) middle_seed: u64,
    /// About how many seeds `--seeds` needs for each run in these results. Other shards run the rest.
    pub(super) seeds_per_run: u64,
    /// Whether all counters are shown.
    pub(super) is_verbose: bool,
    /// Whether the findings are written to files, which explain every failure.
    pub(super) has_report_files: bool,
    /// The questions before the runs, if they are a part of an exam.
    pub(super) questions: Option<Questions>,
}

impl<'a> Exploration<'a> {
    pub(super) fn of(
        implementation: &'a str,
        tested: Option<&'a Tested>,
        found: &'a Findings,
        code: &'a Coverage,
        stamp: Stamp,
    ) -> Self {
        let runs = found.runs.as_ref().expect("the search had seeds or stored runs");
        let summary = &runs.summary;
        Self {
            implementation,
            explored: implementation,
            tested,
            found,
            runs,
            summary,
            code,
            stamp,
            middle_seed: summary.first_seed.saturating_add(summary.runs().div_ceil(2)),
            seeds_per_run: 1,
            is_verbose: false,
            has_report_files: false,
            questions: None,
        }
    }

    /// The overview, with the commands and the figures that only the command has.
    fn overview(&self) -> Overview {
        let is_limited_by_seeds = self.runs.wanted.is_some() && self.runs.left_by_time_limit() == 0;
        let more_runs = match is_limited_by_seeds {
            true => overview::more_seeds(self.summary.runs().saturating_mul(self.seeds_per_run)),
            false => "try a longer --until".to_owned(),
        };
        let flag = implementations::flag(self.implementation);
        let replay = &|seed| format!("{} replay {seed} {flag}", invocation::command());
        let wording = Wording { implementation: self.explored, program: self.program(), more_runs, replay };
        let mut overview = Overview::of(self.found, self.runs, wording);
        overview.figures.extend(wavetank_service::advice_on_cost());
        overview.figures.push(self.stamp.line());
        overview
    }

    /// Saves the shrunk failures in a folder. `effort` is what they were shrunk with.
    pub(super) fn save(&self, folder: &Path, effort: Effort) -> Vec<Reported<'a>> {
        let saved =
            |tested| self.found.groups.iter().map(move |group| Reported::save(group, tested, folder, effort));
        self.tested.into_iter().flat_map(saved).collect()
    }

    /// Saves the failures, prints the results, and returns the outcome.
    pub(super) fn print(
        &self,
        folder: &Path,
        effort: Effort,
        json: bool,
        output: &mut Output,
    ) -> (Exit, FindingsText) {
        let Findings { known, evidence, warnings, unaccepted, .. } = self.found;
        let failures = self.save(folder, effort);
        let mut findings = summary::findings(self, &failures);
        findings.add_warnings(warnings);
        findings.add_known(known, self.implementation);
        if json {
            summary::print_json(self, &findings.overview, &failures, output);
        } else {
            // An exam prints these after the random runs.
            if self.questions.is_none() {
                output.report(&[messages::warning(evidence, self.implementation), known.lines()].concat());
            }
            summary::print(self, &findings, &failures, output);
        }
        output.flush();
        let unwritten = failures.into_iter().filter_map(|failure| failure.unwritten);
        let unwritten =
            unwritten.chain(unaccepted.clone().filter(|_| self.questions.is_none()).map(Mistake::Known));
        (output.written(self.found.outcome_of_runs().into(), unwritten.map(Err)), findings)
    }

    fn program(&self) -> Option<&'a dyn Implementation> {
        self.tested.map(|tested| &*tested.program)
    }

    fn is_of_binary(&self) -> bool {
        self.program().is_some_and(minimize::is_binary)
    }
}

/// The first line of a verdict. `replay` shows the rest.
pub(super) fn first_line(verdict: &Verdict) -> String {
    verdict.to_string().lines().next().unwrap_or_default().to_owned()
}
