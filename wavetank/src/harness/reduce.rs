//! From a failing seed to its [`Failure`]: the run is repeated with its trace, shrunk, and written to
//! files.

use std::{cell::RefCell, path::Path, time::Duration};

use super::{
    FailedRun, Failure, Harness, MinimalScenario, Origin, Place, SHOWN_LINES, WrittenFile, directions, place,
};
use crate::{
    checks::Violation,
    cluster::cutoff::Cutoff,
    explore::{self, Summary},
    run::{Entry, Keep, Report},
    scenario::{Account, Found, Search},
    stopwatch::Stopwatch,
    swarm::RunOptions,
};

thread_local! {
    /// The last result of [`Harness::shrink_once`] in this test. A test that proptest repeats has a new
    /// harness each time.
    static SHRUNK: RefCell<Option<(Found, Account)>> = const { RefCell::new(None) };
}

impl Harness {
    /// Runs the seed of a failed or inconclusive run again, to get its trace.
    pub(super) fn tell(
        &self,
        outcome: &explore::Outcome,
        summary: &Summary,
        place: Place,
        kept: Option<&Path>,
    ) -> Failure {
        let seed = outcome.seed;
        let options = self.options(seed);
        let report = self.report(&options, seed, Keep { trace: true, ..Keep::default() });
        if report.hash != outcome.hash {
            return Failure::NotRepeatable { seed, first: outcome.hash, second: report.hash };
        }
        let origin = Origin::Explored {
            kinds: summary.kinds(),
            first: summary.first_failures(),
            runs: summary.looked_at(),
        };
        self.failure(options, seed, report, origin, place, kept)
    }

    /// The failure for a run with its trace. The run is shrunk, and written to files.
    pub(super) fn failure(
        &self,
        options: RunOptions,
        seed: u64,
        report: Report,
        origin: Origin,
        place: Place,
        kept: Option<&Path>,
    ) -> Failure {
        let time = directions::shrink_time().unwrap_or_default();
        let mut failed = FailedRun {
            program: self.program.name().to_owned(),
            seed,
            options,
            report,
            origin,
            place,
            short: None,
            trace_file: WrittenFile::None,
            page_file: WrittenFile::None,
        };
        if let Some(violation) = failed.violation().filter(|_| !time.is_zero()) {
            failed.short = self.shorten(&failed, violation, kept, time);
        }
        Failure::Run(Box::new(failed.written_to(self.directory.as_deref())))
    }

    /// Shrinks a failing run within this time, and writes the result to a file as a scenario.
    fn shorten(
        &self,
        failed: &FailedRun,
        violation: &Violation,
        kept: Option<&Path>,
        time: Duration,
    ) -> Option<MinimalScenario> {
        let FailedRun { options, seed, place, .. } = failed;
        let kept = kept.filter(|_| self.directory.is_none());
        let shrink = || {
            let (name, check, seconds) = (self.program.name(), &violation.check, time.as_secs());
            eprintln!("seed {seed} of {name} violates {check}; shrinking it, for {seconds} seconds at most");
            let stopwatch = Stopwatch::start();
            let keep = Keep { recording: true, ..Keep::default() };
            let whole = Cutoff::after(time).apply(|| self.report(options, *seed, keep))?.recording;
            self.shrink(options, violation, &whole, time.saturating_sub(stopwatch.elapsed()))
        };
        let is_generated = failed.origin == Origin::Given;
        let (found, account) = if is_generated { self.shrink_once(violation, shrink)? } else { shrink()? };
        let file = found.scenario.as_ref().map_or(WrittenFile::None, |scenario| {
            let name = match kept {
                Some(_) => format!("{}-{seed}.ron", violation.check.to_lowercase()),
                None => place.file_name(*seed) + ".ron",
            };
            let folder =
                self.directory.as_deref().or(kept).map_or_else(place::usual_directory, Path::to_owned);
            WrittenFile::write(folder.join(name), scenario.source())
        });
        Some(MinimalScenario { found, account, file })
    }

    /// The result of `shrink`, or its last result if that fails for the same cause. While proptest shrinks
    /// a case, it fails hundreds of times, and each failure would take seconds.
    pub(super) fn shrink_once(
        &self,
        violation: &Violation,
        shrink: impl FnOnce() -> Option<(Found, Account)>,
    ) -> Option<(Found, Account)> {
        // The same thread may have tested another implementation before.
        let is_still_shown = |(found, _): &(Found, Account)| {
            let again = found.describe(self.subject(), SHOWN_LINES);
            again.is_some_and(|again| cause(&again.violation) == cause(violation))
        };
        let shrunk = SHRUNK.take().filter(is_still_shown).or_else(shrink);
        SHRUNK.set(shrunk.clone());
        shrunk
    }

    /// Shrinks a run that violates this check within this time, and describes the result.
    pub(super) fn shrink(
        &self,
        options: &RunOptions,
        violation: &Violation,
        recording: &[Entry],
        time: Duration,
    ) -> Option<(Found, Account)> {
        let end = Cutoff::after(time);
        // The last tenth of the time is for finding out which faults the failure needs.
        let cutoff = &Cutoff::after(time / 10 * 9);
        let subject = &|| self.subject();
        let search =
            Search { options, subject, violation, recording, runs: u64::MAX, cutoff, lines: SHOWN_LINES };
        let (found, mut account) = search.run(|_| ())?;
        found.add_needs(&mut account, subject, &end);
        Some((found, account))
    }
}

/// What tells the violations of two bugs apart: the check, the rule, and the place of a panic.
fn cause(violation: &Violation) -> (&str, Option<&str>, Option<&str>) {
    let place = violation.message.rsplit_once(" panicked at ").and_then(|(_, place)| place.lines().next());
    (&violation.check, violation.about.rule.as_deref(), place)
}
