//! Bounded model checking from a test.

use std::{ops::ControlFlow, path::Path};

use wavetank_sim::{
    cluster::Keep,
    exhaustive::{Ending, Searched},
    limits::cutoff::Cutoff,
    limits::{memory::MemoryLimit, stopwatch::Stopwatch},
    random::run::{self, Verdict},
};

use super::{Failure, Harness, PROGRESS_SECONDS, Place, WrittenFile, directions, passed, place};
use crate::{
    files::scenario::{self, Scenario},
    minimize::{Account, Found, ShrunkFailure},
    search::{self, Unsearched},
};

impl Harness {
    /// Model checks a [scope](crate::scenario), which is a scenario with a `may` section that lists
    /// what can happen after the script. Every possible run is tried, so if the test passes, no run
    /// within the scope violates a check. The path is relative to the test's package.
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
        passed(self.search(scope.as_ref(), Place::here()))
    }

    /// Like [`exhaustive`](Self::exhaustive), but returns the failure instead of panicking.
    ///
    /// # Errors
    /// Returns an error if a run violates a check, or if the file cannot be model checked.
    #[track_caller]
    pub fn try_exhaustive(&self, scope: impl AsRef<Path>) -> Result<Searched, Failure> {
        self.search(scope.as_ref(), Place::here())
    }

    fn search(&self, path: &Path, place: Place) -> Result<Searched, Failure> {
        let unsearched = |reason| Failure::Unsearched { path: path.to_owned(), reason };
        let scenario =
            scenario::load(path).map_err(|mistake| unsearched(Unsearched::Mistake(Box::new(mistake))))?;
        let stopwatch = Stopwatch::start();
        let name = self.program.name();
        let memory = MemoryLimit::find();
        let mut told = 0;
        let searched = search::search(
            &scenario,
            || self.subject(),
            |searched| {
                let periods = stopwatch.elapsed().as_secs() / PROGRESS_SECONDS;
                if told < periods {
                    told = periods;
                    let Searched { states, depth, .. } = searched;
                    self.announce(&format!("{name}: {states} states, up to {depth} steps deep"));
                }
                memory.excess().map_or(ControlFlow::Continue(()), ControlFlow::Break)
            },
        );
        let searched = searched.map_err(unsearched)?;
        match searched.verdict() {
            Verdict::Fail(_) => Err(self.found(&scenario, searched, place)),
            verdict if self.is_accepted(&verdict, false) => Ok(searched),
            unjudged => Err(Failure::Unjudged { path: path.to_owned(), reason: unjudged.to_string() }),
        }
    }

    /// Turns the shortest way to a violation into a scenario.
    fn found(&self, scope: &Scenario, searched: Searched, place: Place) -> Failure {
        let Ending::Violation { violation, recording } = searched.ending else {
            unreachable!("only called when the search found a violation")
        };
        let options = scope.run_options(vec![self.program.name().to_owned()]);
        let limit = directions::shrink_effort().unwrap_or_default().limit(&Cutoff::NEVER);
        let short = self.shrink(&options, &violation, &recording, None, &limit);
        let mut path = Path::new(scope.path()).to_owned();
        if let Some(ShrunkFailure { found: Found { scenario: Some(scenario), .. }, account, .. }) = &short {
            let folder = self.directory.clone().unwrap_or_else(place::usual_directory);
            let name = format!("{}-{}.ron", place.plain_name(), account.violation.check.to_lowercase());
            if let WrittenFile::Written(written) = WrittenFile::write(folder.join(name), scenario.source()) {
                path = written;
            }
        }
        let whole = || {
            let keep = Keep { trace: true, ..Keep::default() };
            let report = run::play(&options, self.subject(), &recording, keep);
            Account::of(violation, report.trace, report.events)
        };
        let (scenario, account) =
            short.map_or_else(|| (None, whole()), |short| (short.found.scenario, short.account));
        self.broken_scenario(scenario.as_ref().unwrap_or(scope), path, account, &place)
    }
}
