//! Turns a failing seed into a [`Failure`]: reruns it with tracing enabled, shrinks the run, and
//! writes the results to files.

use std::{
    cell::RefCell,
    path::{Path, PathBuf},
    time::Duration,
};

use wavetank_sim::{
    checking::{checks::Violation, names},
    cluster::{Entry, Keep, event::Fingerprint},
    failure::shrink::Progress,
    limits::{cutoff::Cutoff, stopwatch::Stopwatch},
    random::{
        explore::{self, Summary},
        run::Report,
        swarm::RunOptions,
    },
    script::Script,
    signature::Signature,
};

use super::{
    BrokenScenario, FailedRun, Failure, Harness, MinimalScenario, Origin, Place, WrittenFile, directions,
    place,
};
use crate::{
    determinism,
    files::scenario::Scenario,
    minimize::{ACCOUNT_LINES, Account, Effort, FailingRun, Limit, ShrunkFailure, minimize},
};

/// The time between two lines of progress.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

thread_local! {
    /// The last result of [`Harness::shrink_once`] in this test. A test that proptest repeats has a new
    /// harness each time.
    static SHRUNK: RefCell<Option<ShrunkFailure>> = const { RefCell::new(None) };
}

impl Harness {
    /// Runs the seed of a failed or inconclusive run again, to get its trace.
    pub(super) fn rerun_with_trace(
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
            return self.not_repeatable(seed, outcome.hash, report.hash);
        }
        let origin = Origin::Explored {
            kinds: summary.kinds(),
            first: summary.first_failures(),
            runs: summary.looked_at(),
        };
        self.failure(options, seed, report, origin, place, kept)
    }

    /// Runs a seed twice, and fails if the runs differ: then no failure could be repeated.
    pub(super) fn assert_repeatable(&self, seed: u64) -> Result<(), Failure> {
        let options = self.options(seed);
        let hash = || self.report(&options, seed, Keep::default()).hash;
        let (first, second) = rayon::join(hash, hash);
        if first == second { Ok(()) } else { Err(self.not_repeatable(seed, first, second)) }
    }

    /// Returns the failure for a seed that gave these two different runs, and prints how they differ.
    fn not_repeatable(&self, seed: u64, first: Fingerprint, second: Fingerprint) -> Failure {
        let evidence = determinism::evidence(|| {
            let report = self.report(&self.options(seed), seed, Keep { trace: true, ..Keep::default() });
            Some((report.verdict, report.trace))
        });
        // The variant is released and cannot get another field. Test runners show this above the panic.
        eprintln!("seed {seed} of {} is not deterministic.{evidence}", self.program.name());
        Failure::NotRepeatable { seed, first, second }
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
        let effort = directions::shrink_effort().unwrap_or_default();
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
        // What wavetank refuses is no bug to explain.
        let bug = failed.violation().filter(|violation| violation.check != names::UNSUPPORTED);
        if let Some(violation) = bug.filter(|_| !effort.is_none()) {
            failed.short = self.minimal_scenario(&failed, violation, kept, effort);
        }
        Failure::Run(Box::new(failed.written_to(self.directory.as_deref())))
    }

    /// Shrinks a failing run with this effort, and writes the result to a file as a scenario.
    fn minimal_scenario(
        &self,
        failed: &FailedRun,
        violation: &Violation,
        kept: Option<&Path>,
        effort: Effort,
    ) -> Option<MinimalScenario> {
        let FailedRun { options, seed, place, .. } = failed;
        let kept = kept.filter(|_| self.directory.is_none());
        let shrink = || {
            let name = self.program.name();
            let check = &violation.check;
            let how_long = match effort {
                Effort::Usual => String::new(),
                Effort::For(time) => format!(" for up to {} seconds", time.as_secs()),
            };
            eprintln!("seed {seed} of {name} violates {check}; shrinking it{how_long}");
            let limit = effort.limit(&Cutoff::NEVER);
            let keep = Keep { recording: true, ..Keep::default() };
            let whole = limit.cutoff.apply(|| self.report(options, *seed, keep))?;
            self.shrink(options, violation, &whole.recording, None, &limit)
        };
        let is_generated = failed.origin == Origin::Given;
        let ShrunkFailure { found, account, .. } =
            if is_generated { self.shrink_once(violation, shrink)? } else { shrink()? };
        // A long scenario does not belong among the sources.
        let kept = kept.filter(|_| !found.is_long());
        let file = found.scenario.as_ref().map_or(WrittenFile::None, |scenario| {
            let name = match kept {
                Some(_) => format!("{}-{seed}.ron", violation.check.to_lowercase()),
                None => place.file_name(*seed) + ".ron",
            };
            let folder =
                self.directory.as_deref().or(kept).map_or_else(place::usual_directory, Path::to_owned);
            WrittenFile::write_scenario(&folder.join(name), scenario.source())
        });
        Some(MinimalScenario { found, account, file })
    }

    /// The result of `shrink`, or its last result if that is the same failure. While proptest shrinks
    /// a case, it fails hundreds of times, and each failure would take seconds.
    pub(super) fn shrink_once(
        &self,
        violation: &Violation,
        shrink: impl FnOnce() -> Option<ShrunkFailure>,
    ) -> Option<ShrunkFailure> {
        // The same thread may have tested another implementation before.
        let is_still_shown = |shrunk_failure: &ShrunkFailure| {
            let again = shrunk_failure.found.describe(self.subject(), ACCOUNT_LINES);
            again.is_some_and(|again| Signature::of(&again.violation) == Signature::of(violation))
        };
        let shrunk = SHRUNK.take().filter(is_still_shown).or_else(shrink);
        SHRUNK.set(shrunk.clone());
        shrunk
    }

    /// Shrinks a run of this test.
    pub(super) fn shrink(
        &self,
        options: &RunOptions,
        violation: &Violation,
        recording: &[Entry],
        script: Option<&Script>,
        limit: &Limit,
    ) -> Option<ShrunkFailure> {
        let run = FailingRun { options, subject: &|| self.subject(), violation, recording, script };
        let stopwatch = Stopwatch::start();
        let mut next_line = PROGRESS_INTERVAL;
        let show = &mut |Progress { runs, left, .. }: Progress<'_>| {
            if next_line <= stopwatch.elapsed() {
                next_line += PROGRESS_INTERVAL;
                let name = self.program.name();
                self.announce(&format!(
                    "{name} violates {}; shrunk to {left} steps after {runs} runs",
                    violation.check
                ));
            }
        };
        let shrunk_failure = minimize(&run, limit, show)?;
        shrunk_failure.origin_note().iter().for_each(|line| eprintln!("{line}"));
        shrunk_failure.other_failures().iter().for_each(|line| eprintln!("{line}"));
        Some(shrunk_failure)
    }

    /// The failure of a scenario, which is stored at `path`.
    pub(super) fn broken_scenario(
        &self,
        scenario: &Scenario,
        path: PathBuf,
        account: Account,
        place: &Place,
    ) -> Failure {
        let program = self.program.name().to_owned();
        let broken = BrokenScenario { program, path, account, place: place.clone() };
        broken.write_page(scenario);
        Failure::Scenario(Box::new(broken))
    }
}
