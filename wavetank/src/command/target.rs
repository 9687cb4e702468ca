//! Resolves the run that a subcommand operates on: a seed, a saved run or a scenario.

use std::{io::Write as _, path::Path, sync::Arc};

use crate::{
    evidence::Evidence,
    files::{
        io::MAX_RUN_BYTES,
        mistake::Place,
        saved::SavedRun,
        scenario::{self, Scenario},
    },
    play,
    tested::{Tested, diagnosed},
    warning::Warning,
};
use clap::Args;
use linearizability::printable::{printable, revealed};
use wavetank_sim::{
    checking::{checks::FailureCause, invariants::Warnings},
    cluster::{Entry, Journal, Keep, Subject, implementation::Implementation},
    failure::explain::Origin,
    limits::cutoff::Cutoff,
    random::{
        run::{self, Report, Verdict},
        swarm::RunOptions,
    },
};

use super::{
    binaries, files,
    implementations::{self, Implementations, Unstarted},
    input::{self, Named},
    invocation,
    mistake::Mistake,
    ron_file::RonFile,
    shell::quoted,
};

/// Begins the comment with the seed of a service's saved run. It is stored in users' files, so it must not change.
const SEED_COMMENT: &str = "// recorded from seed ";

/// Selects the run to operate on.
#[derive(Debug, Args)]
pub(super) struct GivenRun {
    /// A seed (17 or 0x11), a saved run or a scenario. If a file name looks like a seed, write it
    /// as ./17
    #[arg(value_name = "SEED|FILE", allow_negative_numbers = true)]
    pub(super) target: String,
    #[command(flatten)]
    pub(super) implementation: Named,
}

impl GivenRun {
    /// Finds the run.
    ///
    /// # Errors
    /// When there is no such run.
    pub(super) fn find(&self) -> Result<Target, Mistake> {
        if let Some(service) = self.implementation.service_beside(&self.target) {
            return Err(Mistake::with_advice(
                format!("refusing to start {service}: a pattern such as * may have named it"),
                "if you trust this service file, put --implementation before it",
            ));
        }
        Target::find(&self.target, self.implementation.given()).map(Target::first_case_to_show)
    }

    /// The command that applies a subcommand to the same run.
    pub(super) fn command(&self, subcommand: &str) -> String {
        let Self { target, implementation } = self;
        let flag = |name: &str| format!(" {}", implementations::flag(name));
        let flag = implementation.given().map_or_else(implementations::option_flags, flag);
        format!("{} {subcommand} {}{flag}", invocation::command(), quoted(target))
    }
}

/// A run that can be repeated.
#[derive(Clone)]
pub(super) struct Target {
    /// The seed or the file that names the run.
    pub(super) name: String,
    pub(super) options: RunOptions,
    pub(super) programs: Vec<Arc<dyn Implementation>>,
    source: Source,
    /// The seed from which a saved run was recorded, if its file names it.
    saved_seed: Option<u64>,
    /// The first of the programs, with the settings of all.
    pub(super) tested: Tested,
}

#[derive(Clone)]
enum Source {
    Seed(u64),
    File(Box<SavedRun>),
    Scenario(Box<Scenario>),
}

impl Target {
    /// Finds the run.
    ///
    /// # Errors
    /// When there is no such run.
    pub(super) fn find(text: &str, implementation: Option<&str>) -> Result<Self, Mistake> {
        let Some(seed) = input::seed(text) else {
            return Self::in_text(text, &read(text)?, implementation, RonFile::SavedRun);
        };
        let implementation = implementation.map_or_else(implementations::usual, str::to_owned);
        Ok(Self::of_seed(&implementations::tested(&implementation)?, seed))
    }

    pub(super) fn of_seed(tested: &Tested, seed: u64) -> Self {
        Self {
            name: format!("seed {seed}"),
            options: tested.options(seed),
            programs: vec![Arc::clone(&tested.program)],
            source: Source::Seed(seed),
            saved_seed: None,
            tested: tested.clone(),
        }
    }

    /// The content of a file that replays this report.
    pub(super) fn saved_text(&self, report: &Report) -> String {
        let mut text = SavedRun::of(self.options.clone(), report).to_text();
        // A service is shrunk from the times of its faults and requests, which a recording does not have.
        if self.programs[0].declaration().service.is_some()
            && let Some(seed) = self.seed_of(report)
        {
            text += &format!("{SEED_COMMENT}{seed}\n");
        }
        binaries::with_hashes(text, &self.options.programs)
    }

    /// The seed that has produced this report, directly or by way of a saved run that still has its hash.
    pub(super) fn seed_of(&self, report: &Report) -> Option<u64> {
        self.seed().or(self.saved_seed.filter(|_| self.missed_hash(report).is_none()))
    }

    /// The run in the text of a file. If it begins like neither kind of file with a run, it is read as
    /// one of the `usual` kind.
    ///
    /// # Errors
    /// When the text contains no run, or its implementation cannot be run.
    pub(super) fn in_text(
        path: &str,
        text: &str,
        implementation: Option<&str>,
        usual: RonFile,
    ) -> Result<Self, Mistake> {
        let kind = RonFile::of(text)
            .filter(|kind| matches!(kind, RonFile::Scenario | RonFile::SavedRun))
            .unwrap_or(usual);
        let known = implementations::known();
        let (options, source) = if kind == RonFile::Scenario {
            let scenario = scenario::parse(path, text).map_err(Mistake::Scenario)?;
            let named = implementation.or_else(|| named_by(&scenario, &known));
            let options =
                scenario.run_options(vec![named.map_or_else(implementations::usual, str::to_owned)]);
            (options, Source::Scenario(Box::new(scenario)))
        } else {
            let mut saved = SavedRun::parse(path, text).map_err(Mistake::Saved)?;
            if let Some(implementation) = implementation
                && saved.options.programs != [implementation]
            {
                // With another implementation it is another run, so the saved fingerprint does not
                // apply.
                saved.options.programs = vec![implementation.to_owned()];
                saved.hash = None;
            }
            (saved.options.clone(), Source::File(Box::new(saved)))
        };
        let in_file = |name: &str, problem: String, advice: &str| {
            let place = Place::find(text, Place::whole(text), name);
            let mistake = crate::files::mistake::Mistake::new(path, text, place, revealed(&problem), advice);
            if kind == RonFile::Scenario { Mistake::Scenario(mistake) } else { Mistake::Saved(mistake) }
        };
        for name in options.programs.iter().filter(|_| implementation.is_none()) {
            let admitted = known.admit(Path::new(path), name);
            admitted.map_err(|Unstarted { problem, advice }| in_file(name, problem, &advice))?;
        }
        let programs = known.find(&options.programs).map_err(|mistake| {
            let name = &options.programs[0];
            if implementation.is_some() || !text.contains(name) {
                return mistake;
            }
            let advice = "select a different implementation with --implementation. If a Rust test has saved this \
                          file, run that test with WAVETANK_SCENARIO set to the file's absolute path";
            in_file(name, mistake.in_a_line(), advice)
        })?;
        binaries::note_changed_files(path, text, &options.programs);
        let saved_seed = text.lines().find_map(|line| input::seed(line.trim().strip_prefix(SEED_COMMENT)?));
        let tested = known.usual.with(Arc::clone(&programs[0]));
        Ok(Self { name: path.to_owned(), options, programs, source, saved_seed, tested })
    }

    /// The run itself, and one for each variant of a scenario.
    pub(super) fn into_cases(self) -> (Self, Vec<Self>) {
        let Source::Scenario(scenario) = self.source else { return (self, Vec::new()) };
        let (first, variants) = scenario.into_cases();
        let first = Self { source: Source::Scenario(Box::new(first)), ..self };
        let target = |variant: Scenario| Self {
            name: first.name.clone(),
            options: variant.run_options(first.options.programs.clone()),
            programs: first.programs.clone(),
            source: Source::Scenario(Box::new(variant)),
            saved_seed: None,
            tested: first.tested.clone(),
        };
        let variants = variants.into_iter().map(target).collect();
        (first, variants)
    }

    /// The case for a subcommand that takes a single run: the first that does not pass, if there is one.
    fn first_case_to_show(self) -> Self {
        let (first, variants) = self.into_cases();
        let passes = |case: &Self| case.play(play::TRACE).is_ok_and(|report| report.verdict == Verdict::Pass);
        if variants.is_empty() || !passes(&first) {
            return first;
        }
        variants.into_iter().find(|variant| !passes(variant)).unwrap_or(first)
    }

    /// The record of what this run has tested, if it has this report and ends with this verdict.
    pub(super) fn evidence_of(&self, report: &Report, verdict: &Verdict) -> Evidence {
        match self.source {
            Source::Seed(_) => Evidence::of_seed(&self.name, report, verdict, &self.tested),
            Source::File(_) | Source::Scenario(_) => self.evidence(verdict),
        }
    }

    /// The same for a file, whose steps are its evidence.
    pub(super) fn evidence(&self, verdict: &Verdict) -> Evidence {
        let steps = match &self.source {
            Source::Seed(_) => 0,
            Source::File(saved) => saved.done.len(),
            Source::Scenario(scenario) => scenario.script.len() + scenario.then.len(),
        };
        Evidence::of_run(&self.name, verdict, steps as u64)
    }

    /// Returns a verdict of this run, unless it is a pass that rests on an ignored request.
    pub(super) fn confirmed(&self, verdict: Verdict) -> Verdict {
        match self.scenario() {
            Some(scenario) => Evidence::of_requests(scenario, &self.tested, &verdict).doubt(verdict),
            None => verdict,
        }
    }

    /// Replaces the timer seed of a scenario. A saved run has its own choices.
    pub(super) fn seed_timers(&mut self, seed: u64) {
        if let Source::Scenario(scenario) = &mut self.source {
            scenario.cluster_mut().timer_seed = seed;
        }
    }

    pub(super) fn play(&self, journal: impl Into<Journal>) -> Result<Report, Mistake> {
        let journal = journal.into();
        let subject = self.subject();
        Ok(match &self.source {
            Source::Seed(seed) => diagnosed(run::run_with_journal(&self.options, subject, *seed, journal)),
            Source::File(saved) => diagnosed(saved.replay_into(subject, journal)?),
            Source::Scenario(scenario) => {
                play::play_to_report(scenario, subject, journal, play::Skipping::Never)
                    .map_err(Mistake::Scenario)?
                    .0
            }
        })
    }

    /// The run with its recording; `None` if it is cut off.
    ///
    /// # Errors
    /// When the run cannot be played.
    pub(super) fn record(&self, cutoff: &Cutoff) -> Result<Option<Report>, Mistake> {
        cutoff.apply(|| self.play(Keep { recording: true, ..Keep::default() })).transpose()
    }

    /// The same run, with a scenario as the list of the actions that it leads to. If the host ends that run, returns
    /// its verdict instead.
    ///
    /// # Errors
    /// When a scenario has no such list.
    pub(super) fn listed(self) -> Result<Result<Self, Verdict>, Mistake> {
        if !matches!(self.source, Source::Scenario(_)) {
            return Ok(Ok(self));
        }
        self.assert_listable()?;
        let report = self.play(Keep { recording: true, ..Keep::default() })?;
        if report.verdict.is_ended_by_host() {
            // The recording would end early, and pass.
            return Ok(Err(report.verdict));
        }
        if matches!(&report.verdict, Verdict::Fail(violation) if matches!(violation.cause, FailureCause::Step(_)))
        {
            return Err(self.unlisted(
                "fails one of its own expectations, but only check violations can be shrunk or explained",
            ));
        }
        Ok(Ok(self.with_recording(report.recording)))
    }

    /// Whether the run can be saved as a list of actions.
    ///
    /// # Errors
    /// When the run cannot be saved in this form.
    pub(super) fn assert_listable(&self) -> Result<(), Mistake> {
        match &self.source {
            Source::Scenario(scenario) if scenario.has_past() => {
                Err(self.unlisted("uses `given`, so its run cannot be saved, shrunk or explained"))
            }
            _ => Ok(()),
        }
    }

    fn unlisted(&self, problem: &str) -> Mistake {
        let advice = format!("to see what happens, use `{} run FILE --trace`", invocation::command());
        Mistake::with_advice(format!("{} {problem}", self.name), advice)
    }

    /// The scenario, if the run comes from one.
    pub(super) fn scenario(&self) -> Option<&Scenario> {
        if let Source::Scenario(scenario) = &self.source { Some(scenario) } else { None }
    }

    /// The scenario, to play it with other settings.
    pub(super) fn scenario_mut(&mut self) -> Option<&mut Scenario> {
        if let Source::Scenario(scenario) = &mut self.source { Some(scenario) } else { None }
    }

    /// A run of the same cluster that consists of these actions.
    pub(super) fn with_recording(self, done: Vec<Entry>) -> Self {
        let saved = SavedRun { hash: None, options: self.options.clone(), done };
        Self { source: Source::File(Box::new(saved)), saved_seed: None, ..self }
    }

    /// Where the run comes from; `None` for a scenario that is not [listed](Self::listed).
    pub(super) fn origin(&self) -> Option<Origin<'_>> {
        match &self.source {
            Source::Seed(seed) => Some(Origin::Seed(*seed)),
            Source::File(saved) => Some(Origin::List(&saved.done)),
            Source::Scenario(_) => None,
        }
    }

    /// The implementations of the run, with all checks.
    pub(super) fn subject(&self) -> Subject<'_> {
        Subject::of(&self.programs, &self.tested.recorder, &self.tested.checks)
    }

    /// The warnings for the rules that this run has broken.
    pub(super) fn warnings(&self, broken: &Warnings) -> Vec<Warning> {
        Warning::of_run(broken.all(), &*self.programs[0])
    }

    pub(super) fn implementation(&self) -> String {
        self.options.programs.join(", ")
    }

    /// The run and its implementation: `seed 17 of raft-core`.
    pub(super) fn title(&self) -> String {
        // The path of a variant names it too.
        let name = self.scenario().map_or(&*self.name, Scenario::path);
        format!("{name} of {}", self.implementation())
    }

    /// A short name for use in file names.
    pub(super) fn short_name(&self) -> String {
        let file = Path::new(&self.name).file_stem().unwrap_or_default().to_string_lossy().into_owned();
        self.seed().map_or(file, |seed| seed.to_string())
    }

    pub(super) fn seed(&self) -> Option<u64> {
        match self.source {
            Source::Seed(seed) => Some(seed),
            Source::File(_) | Source::Scenario(_) => None,
        }
    }

    /// The hash of the saved run, if this replay gave another one.
    pub(super) fn missed_hash(&self, report: &Report) -> Option<&str> {
        match &self.source {
            Source::Seed(_) | Source::Scenario(_) => None,
            Source::File(saved) => saved.hash.as_deref().filter(|_| !saved.is(report)),
        }
    }
}

/// The implementation that a scenario names. Earlier versions wrote it into a comment and never read it
/// again, so their files are played even if it is not there.
pub(super) fn named_by<'s>(scenario: &'s Scenario, known: &Implementations) -> Option<&'s str> {
    let (name, path) = (scenario.implementation()?, scenario.path());
    if scenario.is_named_by_comment() && !known.can_play(Path::new(path), name) {
        let notice = format!("{path} was found with {name}, but will run on {}", implementations::usual());
        // If standard error is closed, the results still name the implementation.
        _ = writeln!(anstream::stderr(), "{}", printable(&notice));
        return None;
    }
    Some(name)
}

fn read(text: &str) -> Result<String, Mistake> {
    let path = Path::new(text);
    // `-` is standard input.
    if text != "-" && !path.exists() {
        return Err(Mistake::with_advice(
            format!("`{text}` is neither a seed nor an existing file"),
            format!(
                "expected a seed from 0 to 18446744073709551615, in decimal or hex (0x1F), a scenario file, \
             or a run saved with `{} replay SEED --save FILE`",
                invocation::command()
            ),
        ));
    }
    files::read_text(path, MAX_RUN_BYTES)
}
