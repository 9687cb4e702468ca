//! Bounded model checking from a test.

use std::{ops::ControlFlow, path::Path};

use wavetank_sim::{
    cluster::Keep,
    exhaustive::{Ending, Searched},
    limits::memory::MemoryLimit,
    random::run::{self, Verdict},
};

use super::{Failure, Harness, Place, ShrinkNotes, WrittenFile, notes::Pace, passed};
use crate::{
    evidence::Evidence,
    files::scenario::{self, Scenario},
    minimize::{Account, Found, ShrunkFailure},
    model_check::{self, Unsearched},
};

impl Harness {
    /// Model checks a [scope](crate::scenario), which is a scenario with a `may` section that lists
    /// what can happen after the script. Every possible run is tried, so if the test passes, no run
    /// within the scope violates a check. The path is relative to the test's package.
    ///
    /// The search uses one value of each [setting](Self::setting), and a pass prints the values that it has left out.
    ///
    /// ```
    /// # use wavetank_raft_core::RaftCore as MyRaft;
    /// # use wavetank::Harness;
    /// # let path = std::env::temp_dir().join(format!("wavetank-{}.ron", std::process::id()));
    /// # std::fs::write(&path, r#"Scenario(story: "One election", cluster: (pre_vote: false), may: (campaign: 1))"#)?;
    /// Harness::adapter::<MyRaft>().exhaustive(path);
    /// # Ok::<(), std::io::Error>(())
    /// ```
    ///
    /// # Panics
    /// Panics if a run violates a check, or if the file cannot be model checked. The panic message
    /// is the failure that [`try_exhaustive`](Self::try_exhaustive) would return.
    #[track_caller]
    pub fn exhaustive(&self, scope: impl AsRef<Path>) -> Searched {
        passed(self.model_check(scope.as_ref(), Place::here()))
    }

    /// Like [`exhaustive`](Self::exhaustive), but returns the failure instead of panicking.
    ///
    /// # Errors
    /// Returns an error if a run violates a check, or if the file cannot be model checked.
    #[track_caller]
    pub fn try_exhaustive(&self, scope: impl AsRef<Path>) -> Result<Searched, Failure> {
        self.expecting_failure().model_check(scope.as_ref(), Place::here())
    }

    fn model_check(&self, path: &Path, place: Place) -> Result<Searched, Failure> {
        let unsearched = |reason| Failure::Unsearched { path: path.to_owned(), reason };
        self.obey_variables(&place)?;
        let mut scenario =
            scenario::load(path).map_err(|mistake| unsearched(Unsearched::Mistake(Box::new(mistake))))?;
        if self.tested.has_strict_disks {
            scenario.cluster_mut().strict_disks.get_or_insert_default();
        }
        let memory = MemoryLimit::find();
        let mut pace = Pace::of(self);
        let show = |Searched { states, depth, .. }: &Searched| {
            pace.show(format_args!(": {states} states, up to {depth} steps deep"));
            memory.excess().map_or(ControlFlow::Continue(()), ControlFlow::Break)
        };
        let searched = self.on_threads(|| model_check::search(&scenario, || self.tested.subject(), show));
        let searched = searched.map_err(unsearched)?;
        let evidence = Evidence::of_run(scenario.path(), &searched.verdict(), searched.steps);
        match self.confirmed(&scenario, evidence.confirm(searched.verdict())) {
            Verdict::Fail(_) => Err(self.found(&scenario, searched, place)),
            Verdict::Inconclusive(doubt) if !self.allows(&doubt) => Err(Failure::unjudged(path, doubt)),
            Verdict::Pass | Verdict::Inconclusive(_) => {
                let untested = Evidence::of_other_values(&scenario, &self.tested).untested_lines();
                untested.iter().for_each(|line| self.announce(line));
                Ok(searched)
            }
        }
    }

    /// Turns the shortest way to a violation into a scenario.
    fn found(&self, scope: &Scenario, searched: Searched, place: Place) -> Failure {
        let Ending::Violation { violation, recording } = searched.ending else {
            unreachable!("only called when the search found a violation")
        };
        let options = scope.run_options(vec![self.tested.name().to_owned()]);
        let play = |keep| run::play(&options, self.tested.subject(), &recording, keep);
        let short = self.shrink(&options, |keep| Some(play(keep)), None, None);
        let notes = short.as_ref().map(ShrinkNotes::of).unwrap_or_default();
        let mut path = Path::new(scope.path()).to_owned();
        if let Some(ShrunkFailure { found: Found { scenario: Some(scenario), .. }, account, .. }) = &short {
            let name = format!("{}-{}.ron", place.plain_name(), account.violation.check.to_lowercase());
            if let WrittenFile::Written(written) =
                WrittenFile::write_scenario(&self.folder().join(name), scenario.source())
            {
                path = written;
            }
        }
        let whole = || {
            let report = play(Keep { trace: true, ..Keep::default() });
            Account::of(*violation, report.trace, report.events)
        };
        let (scenario, account) =
            short.map_or_else(|| (None, whole()), |short| (short.found.scenario, short.account));
        self.broken_scenario(scenario.as_ref().unwrap_or(scope), path, account, notes, &place)
    }
}
