//! Turns a failed run into a [`Failure`]: shrinks it if no search has done that, and writes the results to files.

use std::{
    cell::RefCell,
    path::{Path, PathBuf},
};

use wavetank_sim::{
    checking::checks::{FailureCause, Violation},
    cluster::Keep,
    failure::shrink::Progress,
    limits::cutoff::Cutoff,
    random::{
        run::{self, Report},
        swarm::RunOptions,
    },
    script::Script,
    signature::Signature,
};

use super::{
    BrokenScenario, Case, FailedRun, Failure, Harness, MinimalScenario, Origin, Place, ShrinkNotes,
    WrittenFile, directions, notes::Pace, place,
};
use crate::{
    early_report,
    files::{generated, scenario::Scenario},
    minimize::{self, ACCOUNT_LINES, Account, ShrunkFailure},
};

thread_local! {
    /// The last result of [`Harness::shrink_once`] in this test. A test that proptest repeats has a new
    /// harness each time.
    static SHRUNK: RefCell<Option<ShrunkFailure>> = const { RefCell::new(None) };
}

impl Harness {
    /// A run with its trace, which has no files yet.
    pub(super) fn failed_run(
        &self,
        options: RunOptions,
        seed: u64,
        report: Report,
        origin: Origin,
        place: Place,
    ) -> FailedRun {
        let program = self.tested.name().to_owned();
        let [trace_file, page_file] = [WrittenFile::None, WrittenFile::None];
        FailedRun {
            program,
            seed,
            options,
            report,
            origin,
            place,
            short: None,
            blind_spots: Vec::new(),
            trace_file,
            page_file,
        }
    }

    /// Shrinks a run, and writes it to files.
    pub(super) fn shrunk_failure(&self, failed: FailedRun, kept: Option<&Path>) -> Failure {
        let FailedRun { options, seed, .. } = &failed;
        let recorded = |keep| Some(run::run(options, self.tested.subject(), *seed, keep));
        let shrink = || self.shrink(options, recorded, Some(*seed), None);
        // What wavetank refuses is no bug to explain.
        let shrunk = failed
            .violation()
            .filter(|violation| violation.cause != FailureCause::Unsupported)
            .and_then(|violation| {
                if failed.origin == Origin::Given { self.shrink_once(violation, shrink) } else { shrink() }
            });
        self.saved(failed, shrunk, kept)
    }

    /// Writes a run to files, and what it was shrunk to as a scenario.
    pub(super) fn saved(
        &self,
        mut failed: FailedRun,
        shrunk: Option<ShrunkFailure>,
        kept: Option<&Path>,
    ) -> Failure {
        if let Some(shrunk) = shrunk {
            let notes = ShrinkNotes::of(&shrunk);
            let ShrunkFailure { found, account, .. } = shrunk;
            // A long scenario does not belong among the sources.
            let kept = kept.filter(|_| self.directory.is_none() && !found.is_long());
            let path = match kept {
                Some(folder) => folder.join(generated::stem(&account.violation.check, failed.seed) + ".ron"),
                None => self.folder().join(failed.place.file_name(failed.seed) + ".ron"),
            };
            let write = |scenario: &Scenario| WrittenFile::write_scenario(&path, scenario.source());
            let file = found.scenario.as_ref().map_or(WrittenFile::None, write);
            failed.short = Some(MinimalScenario { found, account, file, notes });
        }
        Failure::Run(Box::new(failed.written_to(&self.folder())))
    }

    /// Where files about failures go.
    pub(super) fn folder(&self) -> PathBuf {
        self.directory.clone().unwrap_or_else(place::usual_directory)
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
            let again = shrunk_failure.found.describe(self.tested.subject(), ACCOUNT_LINES);
            again.is_some_and(|again| Signature::is_shared(&again.violation, violation))
        };
        let shrunk = SHRUNK.take().filter(is_still_shown).or_else(shrink);
        SHRUNK.set(shrunk.clone());
        shrunk
    }

    /// Shrinks the run that `play` makes with these options, unless the user has turned that off.
    pub(super) fn shrink(
        &self,
        options: &RunOptions,
        play: impl FnOnce(Keep) -> Option<Report>,
        seed: Option<u64>,
        script: Option<&Script>,
    ) -> Option<ShrunkFailure> {
        let limit = directions::shrink_effort().ok()?.limit(&Cutoff::current());
        let whole = limit.cutoff.apply(|| play(Keep { recording: true, ..Keep::default() }))??;
        let violation = whole.verdict.violation()?;
        let can_shrink = !minimize::is_wrong_from_the_start(&whole, self.tested.subject().programs);
        if can_shrink && !self.expects_failure {
            let name = self.tested.name();
            let run =
                seed.map_or_else(|| format!("a run of {name}"), |seed| format!("seed {seed} of {name}"));
            self.announce_lines(&early_report::lines(&run, violation));
        }
        let mut pace = Pace::of(self);
        let show = &mut |progress: Progress<'_>| pace.show_shrinking(&violation.check, progress);
        self.on_threads(|| {
            minimize::of_report(&whole, options, &|| self.tested.subject(), seed, script, &limit, show)
        })
    }

    /// The failure of a scenario, which is stored at `path`.
    pub(super) fn broken_scenario(
        &self,
        scenario: &Scenario,
        path: PathBuf,
        account: Account,
        notes: ShrinkNotes,
        place: &Place,
    ) -> Failure {
        let program = self.tested.name().to_owned();
        let broken =
            BrokenScenario { program, path, account, case: Case::default(), notes, place: place.clone() };
        broken.write_page(scenario);
        Failure::Scenario(Box::new(broken))
    }
}
