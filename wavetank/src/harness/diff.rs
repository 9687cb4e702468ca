//! Compares two versions of a Raft from a test.

use std::sync::{Mutex, PoisonError};

use linearizability::printable::printable;
use wavetank_sim::limits::cutoff::Cutoff;

use super::{
    Failure, Harness, Place,
    directions::{self, Directions},
    notes::Pace,
    passed,
};
use crate::{
    comparison::{
        Builds,
        results::{Amount, Conclusion},
        text::Summary,
    },
    exam::catalogue,
};

impl Harness {
    /// Shows how the behaviour of the implementation in `new` differs from that of this harness's, like
    /// `wavetank diff --with`.
    ///
    /// Both versions get the same inputs, in the exam and in this harness's seeds. The clients, checks and faults
    /// are also taken from this harness, as are its allowed deviations, enforced rules and recovery factor. Its known
    /// failures are ignored. The report ends with the [costs](Self::costs) that have changed by more than a quarter.
    ///
    /// # Panics
    /// Panics if anything differs, or if the comparison is inconclusive. The message is the report.
    #[track_caller]
    pub fn diff(&self, new: &Self) {
        if let Some(report) = passed(self.compare(new, &Place::here())) {
            self.print_result(&report);
        }
    }

    /// Like [`diff`](Self::diff), but returns the failure instead of panicking, and prints no result.
    ///
    /// # Errors
    /// Returns [`Failure::Diff`] if anything differs or the comparison is inconclusive, and another error if the test
    /// is misconfigured.
    #[track_caller]
    pub fn try_diff(&self, new: &Self) -> Result<(), Failure> {
        self.compare(new, &Place::here()).map(drop)
    }

    /// Returns the report if nothing differs, or `None` if a subcommand was run instead.
    fn compare(&self, new: &Self, place: &Place) -> Result<Option<String>, Failure> {
        let mut old = self.clone();
        old.tested.model = (new.adapt)(old.tested.model);
        old.tested.model.validate()?;
        let new = self.passed_on(new, |_| true);
        let count = match Directions::from_environment()? {
            Directions::Command(words) => {
                return old.run_subcommand_with(Some(new), words, place).map(|_| None);
            }
            Directions::Seeds(count) => Some(count),
            Directions::AsWritten | Directions::Seed(_) | Directions::Scenario(_) => None,
        };
        let seeds = directions::seeds(&self.seeds, count)?;
        if seeds.is_empty() {
            return Err(Failure::NoSeeds { seeds });
        }
        let old = old.supported();
        let builds = Builds { new: old.with(new), old };
        if let Some(obstacle) = builds.obstacle() {
            return Err(Failure::Diff { report: format!("cannot compare: {obstacle}"), changes: Vec::new() });
        }

        let pace = Mutex::new(Pace::of(self));
        let progress = |Amount { cases, seeds, .. }: &Amount, _| {
            let mut pace = pace.lock().unwrap_or_else(PoisonError::into_inner);
            pace.show(format_args!(": compared {cases} cases of the exam and {seeds} seeds"));
        };
        let questions = catalogue::questions(&[]);
        let range = Some(seeds.start..=seeds.end - 1);
        let results = self.on_threads(|| {
            let mut results = builds.compare(&questions, range, &Cutoff::current(), &progress);
            builds.compare_costs(&mut results, &Cutoff::current());
            results
        });

        let range = format!("{}..{}", seeds.start, seeds.end);
        let summary = Summary::of(&results, &|example| {
            place.subcommand(&format!("diff --show {example} --html diff.html"))
        });
        let for_more = format!("run {}", place.subcommand(&format!("diff --seeds {range} --verbose")));
        let lines =
            summary.lines(false, &for_more).into_iter().map(|line| printable(&line.to_string()).to_string());
        let mut report = Vec::from_iter(lines).join("\n");
        if results.conclusion() == Conclusion::Same {
            return Ok(Some(report));
        }
        if !cfg!(feature = "cli") && !summary.groups.is_empty() {
            report += "\nThe commands above require the `cli` feature.";
        }
        let changes =
            summary.groups.into_iter().map(|group| group.words).chain(summary.costs.unwrap_or_default());
        Err(Failure::Diff { report, changes: changes.collect() })
    }
}
