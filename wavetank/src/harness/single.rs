//! Tests that consist of a single run: a scenario, a seed, or a configuration supplied by the test.
//!
//! These runs use all the settings of the [`Harness`]. A single run cannot exercise every check, so
//! unexercised checks and faults do not fail the test.

use std::{
    cell::RefCell,
    collections::BTreeSet,
    ops::Range,
    path::{Path, PathBuf},
};

use linearizability::printable::printable;
use wavetank_sim::{
    checking::{checks::Violation, invariants::Warnings},
    cluster::{Keep, event::Event},
    random::{
        run::{Inconclusive, Report, Verdict},
        swarm::RunOptions,
    },
};

use super::{
    Failure, Harness, Origin, Place, Playable, Run, ShrinkNotes, WrittenFile,
    directions::{self, Directions},
    passed, skipped,
};
use crate::{
    evidence::{Evidence, features},
    files::{
        mistake::plainly,
        scenario::{self, Scenario, folder},
    },
    known::Source,
    minimize::Account,
    play::{Skipping, play_to_report},
    tested::Tested,
    warning::Warning,
};

/// The subject of the note that a property test has met a known failure.
const KNOWN_FAILURE: &str = "known failure";

/// The subject of the note that runs have no membership changes, because the implementation fails its trials.
const FAILED_TRIAL: &str = "failed trial";

/// The subject of the note that scenarios run with one value of each setting.
const OTHER_VALUES: &str = "other values";

thread_local! {
    /// The rules for which this test has had its warning, and the variables that it has obeyed, each with the name of
    /// the implementation. A test that proptest repeats has a new harness each time.
    static DONE: RefCell<BTreeSet<(String, &'static str)>> = const { RefCell::new(BTreeSet::new()) };
}

impl Harness {
    /// Runs a script with all checks enabled, and returns the completed run. The script can be a
    /// file, a string or a list of steps; see [`Playable`]. It does not have to contain any
    /// expectations. If it has `variants`, they must pass too, and the returned run is the one without them.
    ///
    /// ```
    /// # use wavetank_raft_core::RaftCore as MyRaft;
    /// # use wavetank::Harness;
    /// let run = Harness::adapter::<MyRaft>().play("elect(server: n1), settle, expect(leader(n1))");
    /// assert!(run.messages().contains("n1 → n2  RequestVote"));
    /// ```
    ///
    /// If the test's [fault model](Self::faults) excludes the default value of a setting such as
    /// `pre_vote`, the cluster uses the closest value that the model allows. If a server does not
    /// support campaigning on request, time is advanced for that server alone until it starts an
    /// election.
    ///
    /// # Panics
    /// Panics if [`try_play`](Self::try_play) would return an error, using that error as the
    /// message.
    #[track_caller]
    pub fn play(&self, script: impl Into<Playable>) -> Run {
        passed(self.play_at(script.into(), Place::here()))
    }

    /// Like [`play`](Self::play), but returns the failure instead of panicking.
    ///
    /// # Errors
    /// Returns an error if a check or an expectation fails, the run is inconclusive, or the script
    /// is invalid.
    #[track_caller]
    pub fn try_play(&self, script: impl Into<Playable>) -> Result<Run, Failure> {
        self.expecting_failure().play_at(script.into(), Place::here())
    }

    fn play_at(&self, script: Playable, place: Place) -> Result<Run, Failure> {
        self.obey_variables(&place)?;
        self.play_script(script, &place, false)
    }

    /// Runs a script once for each seed, with different timers and latencies. Seed 0 is the script as
    /// written.
    ///
    /// # Panics
    /// Panics if [`try_play_seeds`](Self::try_play_seeds) would return an error or panic.
    #[track_caller]
    pub fn play_seeds(&self, script: impl Into<Playable>, seeds: Range<u64>) {
        passed(self.try_play_seeds(script, seeds));
    }

    /// Like [`play_seeds`](Self::play_seeds), but returns the failure instead of panicking.
    ///
    /// # Errors
    /// Returns the error of [`try_play`](Self::try_play) for the first seed that has one, and names
    /// that seed.
    ///
    /// # Panics
    /// Panics if `seeds` is empty.
    #[track_caller]
    pub fn try_play_seeds(&self, script: impl Into<Playable>, seeds: Range<u64>) -> Result<(), Failure> {
        assert!(!seeds.is_empty(), "the range of seeds {seeds:?} is empty");
        let place = Place::here();
        self.obey_variables(&place)?;
        let Playable { scenario, skipping } = script.into();
        let scenario = scenario.map_err(Failure::of_script)?;
        for seed in seeds {
            let varied = Playable { scenario: scenario.with_seed(seed), skipping };
            let played = self.play_script(varied, &place, false);
            played.map_err(|failure| failure.in_case(|case| case.seed = Some(seed)))?;
        }
        Ok(())
    }

    /// Runs every scenario file in a directory, sorted by file name, and names the subfolders that it leaves out.
    /// To also compare the traces with snapshots, use [`assert_golden_traces!`](crate::assert_golden_traces).
    ///
    /// # Panics
    /// Panics if the directory contains no scenarios, or if [`play`](Self::play) panics for any of
    /// them.
    #[track_caller]
    pub fn play_folder(&self, folder: impl AsRef<Path>) -> Vec<Run> {
        let folder = folder.as_ref();
        let paths = passed(self.scenarios_in(folder));
        if paths.is_empty() {
            let reason = "the directory contains no .ron files".to_owned();
            return passed(Err(Failure::Folder { folder: folder.to_owned(), reason }));
        }
        let mut evidence = Evidence::default();
        let mut runs = Vec::new();
        for path in paths {
            runs.push(self.play(&path));
            // Each has had its verdict. But a folder of scopes alone has no step to play.
            let scenario = passed(scenario::load_script(&path).map_err(Failure::of_script));
            let steps = scenario.script.len() + scenario.then.len();
            evidence.append(Evidence::of_run(scenario.path(), &Verdict::Pass, steps as u64));
        }
        match evidence.confirm(Verdict::Pass) {
            Verdict::Inconclusive(doubt) => passed(Err(Failure::unjudged(folder, doubt))),
            Verdict::Pass | Verdict::Fail(_) => runs,
        }
    }

    /// Returns the scenario files in a folder, and names whatever else in it looks like one.
    pub(super) fn scenarios_in(&self, folder: &Path) -> Result<Vec<PathBuf>, Failure> {
        let unread = |error| Failure::Folder { folder: folder.to_owned(), reason: plainly(&error) };
        let mut evidence = Evidence::default();
        folder::left_out_of(folder).map_err(unread)?.iter().for_each(|left_out| evidence.leave_out(left_out));
        evidence.untested_lines().iter().for_each(|line| self.announce(&printable(line)));
        scenario::files_in(folder).map_err(unread)
    }

    /// Runs a single seed with all checks enabled, and returns the completed run. The same seed may
    /// produce a different run after wavetank or the implementation changes, whereas a scenario
    /// keeps its meaning.
    ///
    /// # Panics
    /// Panics if [`try_replay`](Self::try_replay) would return an error, using that error as the
    /// message.
    #[track_caller]
    pub fn replay(&self, seed: u64) -> Run {
        passed(self.replay_at(seed, Place::here()))
    }

    /// Like [`replay`](Self::replay), but returns the failure instead of panicking.
    ///
    /// # Errors
    /// Returns an error if the run fails or is inconclusive, or if the fault model is invalid.
    #[track_caller]
    pub fn try_replay(&self, seed: u64) -> Result<Run, Failure> {
        self.expecting_failure().replay_at(seed, Place::here())
    }

    fn replay_at(&self, seed: u64, place: Place) -> Result<Run, Failure> {
        self.obey_variables(&place)?;
        let is_shown = matches!(Directions::from_environment()?, Directions::Seed(named) if named == seed);
        let (report, _) = self.run_seed(seed, place, None, is_shown)?;
        Ok(Run::of_seed(seed, report.trace))
    }

    /// Fails if the run of a seed has passed without evidence, unless the test allows that.
    pub(super) fn confirm_seed(&self, report: &Report, tested: &Tested) -> Result<(), Failure> {
        let evidence = Evidence::of_seed("the seed", report, &report.verdict, tested);
        match evidence.confirm(report.verdict.clone()) {
            Verdict::Inconclusive(doubt) if !self.allows(&doubt) => {
                Err(Failure::NothingTested { reason: doubt.message.clone(), doubts: vec![doubt] })
            }
            _ => Ok(()),
        }
    }

    /// Runs a configuration that you supply, for example one generated by a proptest strategy.
    /// `seed` determines the random choices made during the run. Membership changes are disabled if
    /// the implementation does not support them, and learners become spares if it cannot start with them.
    ///
    /// # Errors
    /// Returns an error if the run fails, is inconclusive, or cannot be started.
    #[track_caller]
    pub fn run_one(&self, options: &RunOptions, seed: u64) -> Result<Report, Failure> {
        let place = Place::here();
        options.validate()?;
        self.obey_variables(&place)?;
        let mut options = options.clone();
        let profile = self.tested.profile_with(&options.cluster.settings);
        if 0 < options.faults.changes && self.tested.has_fixed_members(&profile) {
            self.announce_untested_once(FAILED_TRIAL, |record| {
                features::list_failed_trial(&self.tested, record);
            });
            options.faults.changes = 0;
            options.cluster.learners = 0;
            options.cluster.spares = 0;
            options.cluster.drift_ppm.truncate(options.cluster.voters as usize);
        }
        if self.tested.program.declaration().setup.lacks_learners {
            options.cluster.spares += std::mem::take(&mut options.cluster.learners);
        }
        let report = self.tested.run_with(&options, seed, Keep::default());
        if self.is_accepted_among_many(&report.verdict) {
            self.warn_briefly(&report.tally.warnings);
            return Ok(report);
        }
        if let Some(violation) = report.verdict.violation()
            && self.is_known(violation, &place)?
        {
            return Ok(report);
        }
        let traced = self.tested.run_with(&options, seed, Keep { trace: true, ..Keep::default() });
        let failed = self.failed_run(options, seed, traced, Origin::Given, place);
        Err(self.expecting_failure().shrunk_failure(failed, None))
    }

    /// Whether a violation in a case of a property test is a known failure, or has just been accepted as one.
    fn is_known(&self, violation: &Violation, place: &Place) -> Result<bool, Failure> {
        let gate = self.open_gate(place)?;
        let test = place.test.as_deref().unwrap_or_default();
        let is_known = gate.admits(violation, Source::Property(test));
        if is_known && gate.accepts() {
            gate.finish().map_err(|mistake| Failure::KnownFailures(Box::new(mistake)))?;
        }
        if is_known && self.is_first_time(KNOWN_FAILURE) {
            self.announce(&format!(
                "{}: a known failure of {} has ended a case",
                self.tested.name(),
                violation.check
            ));
        }
        Ok(is_known)
    }

    /// Runs the scenario or the subcommand that the environment names. The report of a failure ends with such a command.
    /// Returns `true` if there was one.
    pub(super) fn obey_variables(&self, place: &Place) -> Result<bool, Failure> {
        self.tested.model.validate()?;
        directions::shrink_effort()?;
        match Directions::from_environment()? {
            Directions::Scenario(path) => self.play_script(path.into(), place, true).map(|_| true),
            // proptest comes here for each of its cases.
            Directions::Command(words) if self.is_first_time(directions::COMMAND) => {
                self.run_subcommand(words, place).map(|_| true)
            }
            directions => Ok(matches!(directions, Directions::Command(_))),
        }
    }

    /// Returns `true` once in a test for this implementation and this subject.
    fn is_first_time(&self, subject: &'static str) -> bool {
        DONE.with_borrow_mut(|done| done.insert((self.tested.name().to_owned(), subject)))
    }

    /// The implementation with the faults that it supports.
    pub(crate) fn supported(&self) -> Tested {
        self.tested.supported()
    }

    /// Prints what `record` lists as not tested, once in a test for each subject.
    fn announce_untested_once(&self, subject: &'static str, record: impl FnOnce(&mut Evidence)) {
        let mut evidence = Evidence::default();
        record(&mut evidence);
        let lines = evidence.untested_lines();
        if !lines.is_empty() && self.is_first_time(subject) {
            lines.iter().for_each(|line| self.announce(&printable(line)));
        }
    }

    /// A scenario with the settings of this test.
    pub(super) fn fitted(&self, scenario: Scenario) -> Scenario {
        scenario.fitted_to(&self.tested.model, self.tested.has_strict_disks)
    }

    pub(super) fn play_script(
        &self,
        script: Playable,
        place: &Place,
        is_shown: bool,
    ) -> Result<Run, Failure> {
        let Playable { scenario, skipping } = script;
        let scenario = scenario.map_err(Failure::of_script)?;
        play_cases(scenario, |case| self.play_case(case, skipping, place, is_shown))
    }

    fn play_case(
        &self,
        case: Scenario,
        skipping: Skipping,
        place: &Place,
        is_shown: bool,
    ) -> Result<Run, Failure> {
        let scenario = self.fitted(case);
        let keep = Keep { trace: true, ..Keep::default() };
        let (report, skipped) = play_to_report(&scenario, self.tested.subject(), keep.into(), skipping)
            .map_err(Failure::of_script)?;
        if is_shown {
            super::print_trace(&report.trace);
        }
        let verdict = match skipping {
            Skipping::Never => self.confirmed_by_trace(&scenario, report.verdict, &report.trace),
            // A generated script relies on none of its steps.
            Skipping::Impossible => report.verdict,
        };
        match verdict {
            Verdict::Fail(violation)
                if skipping == Skipping::Impossible && self.is_known(&violation, place)? =>
            {
                Ok(Run::of_scenario(&scenario, report.trace))
            }
            Verdict::Fail(violation) => {
                skipped::stop_counting(self.tested.name());
                let account = Account::of(violation, report.trace, report.events);
                Err(self.broken(&scenario, skipping, account, place))
            }
            Verdict::Inconclusive(doubt) if !self.allows(&doubt) => {
                Err(Failure::unjudged(scenario.path(), doubt))
            }
            Verdict::Pass | Verdict::Inconclusive(_) => {
                self.warn_briefly(&report.tally.warnings);
                self.announce_untested_once(OTHER_VALUES, |record| {
                    features::list_other_values_of(&scenario, &self.tested, record);
                });
                if skipping == Skipping::Impossible
                    && let Some(warning) = skipped::count(self.tested.name(), &scenario, &skipped)
                {
                    self.announce(&warning);
                }
                Ok(Run::of_scenario(&scenario, report.trace))
            }
        }
    }

    /// Returns the verdict of a scenario, unless it is a pass that rests on an ignored request.
    pub(super) fn confirmed(&self, scenario: &Scenario, verdict: Verdict) -> Verdict {
        let mut evidence = Evidence::of_requests(scenario, &self.tested, &verdict);
        evidence.reweigh(|missing| self.weight_of(missing, None));
        evidence.doubt(verdict)
    }

    /// The same for a scenario that was played with this trace, in which the Raft must also have done something.
    pub(super) fn confirmed_by_trace(
        &self,
        scenario: &Scenario,
        verdict: Verdict,
        trace: &[Event],
    ) -> Verdict {
        let verdict = self.confirmed(scenario, verdict);
        if self.inconclusive.contains(&Inconclusive::IdleRaft) {
            return verdict;
        }
        Evidence::of_trace(scenario, &self.tested, &verdict, trace).doubt(verdict)
    }

    /// The failure of a scenario. One without a file gets a file, and a generated one is shrunk first.
    fn broken(&self, scenario: &Scenario, skipping: Skipping, account: Account, place: &Place) -> Failure {
        let (runnable, account, notes) = match skipping {
            Skipping::Never => (None, account, ShrinkNotes::default()),
            Skipping::Impossible => match self.shrink_generated(scenario, &account.violation) {
                Some((short, account, notes)) => (Some(short), account, notes),
                None => (scenario.skipping(&account.violation.check), account, ShrinkNotes::default()),
            },
        };
        let runnable = runnable.as_ref().unwrap_or(scenario);
        let mut path = Path::new(scenario.path()).to_owned();
        if !scenario.has_file() {
            let file = self.folder().join(place.script_file_name());
            if let WrittenFile::Written(written) = WrittenFile::write_scenario(&file, runnable.source()) {
                path = written;
            }
        }
        self.broken_scenario(runnable, path, account, notes, place)
    }

    /// A shrunk scenario for a generated script, with its account.
    fn shrink_generated(
        &self,
        scenario: &Scenario,
        violation: &Violation,
    ) -> Option<(Scenario, Account, ShrinkNotes)> {
        let shrunk = self.shrink_once(violation, || {
            let play = |keep: Keep| {
                let played =
                    play_to_report(scenario, self.tested.subject(), keep.into(), Skipping::Impossible);
                played.ok().map(|(report, _)| report)
            };
            let options = scenario.run_options(vec![self.tested.name().to_owned()]);
            self.shrink(&options, play, None, Some(&scenario.whole_script()))
        })?;
        let notes = ShrinkNotes::of(&shrunk);
        Some((shrunk.found.scenario?, shrunk.account, notes))
    }

    /// Prints the warnings of a run that is not shrunk, each only once in a test.
    pub(super) fn warn_briefly(&self, warnings: &Warnings) {
        let new = warnings.all().iter().filter(|warning| self.is_first_time(warning.rule));
        for warning in Warning::of_run(new, &*self.tested.program) {
            self.announce_lines(&warning.lines());
        }
    }
}

/// Plays a scenario and then each of its variants, up to the first failure. Returns the result of the scenario itself.
pub(super) fn play_cases<T>(
    scenario: Scenario,
    play: impl Fn(Scenario) -> Result<T, Failure>,
) -> Result<T, Failure> {
    let (first, variants) = scenario.into_cases();
    let result = play(first)?;
    for variant in variants {
        let name = variant.variant.clone();
        play(variant).map_err(|failure| failure.in_case(|case| case.variant = name))?;
    }
    Ok(result)
}
