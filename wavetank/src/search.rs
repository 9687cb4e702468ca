//! The search for bugs: asks questions, runs seeds, applies known failures, shrinks, and decides what was tested.
//!
//! `Harness`, `explore`, `exam` and `merge` all call [`Search::run`], so they agree on what they find. They differ in
//! their limits, and in the forms in which they show the [`Findings`] and their [`overview`].
//!
//! The search itself writes no file other than that of the known failures. An [`Observer`] shows its progress.

#![cfg_attr(
    not(feature = "cli"),
    expect(dead_code, reason = "only the command uses some limits and findings")
)]

mod earlier;
pub(crate) mod groups;
pub(crate) mod seeds;
mod verdict;
pub(crate) mod overview;

use std::{ops::ControlFlow, time::Duration};

use wavetank_sim::{
    checking::checks::FailureCause,
    cluster::Keep,
    failure::shrink::Progress,
    limits::{cutoff::Cutoff, stopwatch::Stopwatch},
    random::{
        explore::{Outcome, Summary},
        run::Report,
        trial::Feature,
    },
};

use crate::{
    evidence::{self, Evidence, features, messages},
    exam::{
        Answer, ExamLimits, UnderTest,
        catalogue::{self, Question},
    },
    files::mistake::Mistake,
    hangs::Hangs,
    known::{Conclusion, Gate},
    minimize::Effort,
    tested::Tested,
    warning::{self, Warning},
};
use groups::{Group, Shrinking, TIME_WITHOUT_SHRINKING};
use seeds::{Enough, Runs, Seeds};

/// How long after a time limit or a signal trials may continue. Without them, less is listed as not tested.
const TIME_FOR_TRIALS: Duration = Duration::from_secs(1);

pub(crate) struct Search<'a> {
    pub(crate) tested: &'a Tested,
    pub(crate) gate: &'a Gate,
    pub(crate) questions: &'a [Question],
    /// The seeds to run after the questions.
    pub(crate) seeds: Option<Seeds>,
    pub(crate) shrinking: Shrinking<'a>,
    /// Ends all work. What was found until then is still returned.
    pub(crate) interrupt: Cutoff,
}

/// Is told what a search finds while it runs. The methods with `&self` are called on any thread.
pub(crate) trait Observer: Sync {
    /// Makes the first run of a question's case. `None` if it is cut off.
    fn run_question(&self, _case: &Question, run: &dyn Fn() -> Option<Answer>) -> Option<Answer> {
        run()
    }

    fn question_ended(&self, _question: &Question) {}

    /// Returns `Break` if the seeds are not wanted after these answers.
    fn questions_ended(&mut self, _asked: &Asked) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    /// Makes the first run of a seed. `None` if it is cut off.
    fn run_seed(&self, _seed: u64, run: &dyn Fn() -> Option<Report>) -> Option<Report> {
        run()
    }

    /// Gets consecutive seeds and their time, before known failures are set aside. `Break` ends the runs.
    fn store(&mut self, _batch: &Summary, _wall: Duration) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    /// Gets all runs so far, after each batch.
    fn seeds_ended(&mut self, runs: &Runs);

    /// No more seeds are run. What follows can take minutes.
    fn all_seeds_ended(&mut self) {}

    /// Returns `true` if as many seeds again are to be run, since what these runs lack may be bad luck.
    fn wants_more_seeds(&self, _summary: &Summary, _evidence: &Evidence) -> bool {
        false
    }

    /// Gets the failures before they are shrunk, which can take minutes.
    fn grouped(&mut self, _groups: &mut [Group], _summary: &Summary) {}

    /// Gets those of them that are shrunk next, in that order.
    fn about_to_shrink(&mut self, _groups: &[&Group]) {}

    fn shrinking(&mut self, outcome: &Outcome, progress: Progress<'_>);

    fn shrunk(&mut self, _group: &Group) {}

    fn note(&self, text: &str);
}

/// What the questions have found.
#[derive(Default)]
pub(crate) struct Asked {
    pub(crate) answers: Vec<Answer>,
    pub(crate) warnings: Vec<Warning>,
    /// Whether the implementation is too broken for random runs to show anything else.
    pub(crate) is_hopeless: bool,
    /// The features that the questions use, and whose requests the implementation accepts and ignores.
    ignored: Vec<Feature>,
}

impl Asked {
    pub(crate) fn has_failed(&self) -> bool {
        self.answers.iter().any(|answer| answer.violation().is_some())
    }
}

/// All that a search has found.
#[derive(Default)]
pub(crate) struct Findings {
    pub(crate) asked: Asked,
    /// `None` if no seeds were wanted. Its summary has no known failures in `failed`.
    pub(crate) runs: Option<Runs>,
    /// The new failures of the runs. The most likely cause comes first.
    pub(crate) groups: Vec<Group>,
    /// The warnings of the runs.
    pub(crate) warnings: Vec<Warning>,
    /// What was and was not tested.
    pub(crate) evidence: Evidence,
    pub(crate) known: Conclusion,
    /// Why the file of known failures could not be updated.
    pub(crate) unaccepted: Option<Mistake>,
}

impl Search<'_> {
    /// Runs the search. `stored` are runs that an earlier process has made, which the seeds continue.
    pub(crate) fn run(&self, stored: Option<Runs>, observer: &mut dyn Observer) -> Findings {
        let mut found = Findings::default();
        let mut has_runs = self.seeds.is_some() || stored.is_some();
        if !self.questions.is_empty() {
            self.ask(&mut found, observer);
            has_runs &= observer.questions_ended(&found.asked).is_continue();
        }
        if has_runs {
            let runs = self.run_seeds(stored.unwrap_or_default(), observer);
            self.examine(&runs.summary, &mut found, observer);
            self.record_work(&runs.summary, &mut found.evidence);
            found.runs = Some(runs);
        }
        self.try_features(&mut found);
        let proves_nothing = |runs: &Runs| {
            runs.unrepeatable.is_some() || runs.summary.inconclusive.len() as u64 == runs.summary.runs()
        };
        // Such a test fails, and leaves its known failures alone.
        if self.is_of_test() && found.runs.as_ref().is_some_and(proves_nothing) {
            found.record_end();
            return found;
        }
        found.concluded(self.gate)
    }

    /// Whether this is the search of a test, which ends at a failure.
    fn is_of_test(&self) -> bool {
        self.seeds.as_ref().is_some_and(|seeds| seeds.enough == Enough::Failure)
    }

    fn ask(&self, found: &mut Findings, observer: &dyn Observer) {
        let under_test = UnderTest { tested: self.tested, gate: self.gate };
        let progress = &|question: &Question| observer.question_ended(question);
        let first_run = &|case: &Question, run: &dyn Fn() -> Option<Answer>| observer.run_question(case, run);
        let cutoff = self.interrupt.clone();
        let limits = ExamLimits { cutoff, hangs: Hangs::default(), progress, first_run };
        let (answers, ignored) = under_test.answer(self.questions, &limits);
        let warnings = Answer::warnings(&answers, &*self.tested.program);
        found.evidence = Answer::evidence(&answers);
        found.evidence.append(limits.end().apply(|| under_test.messages(&answers)).unwrap_or_default());
        features::list_other_values("the questions", &Default::default(), self.tested, &mut found.evidence);
        let is_hopeless = limits.hangs.are_too_many()
            || answers.iter().any(|answer| answer.is_unrepeatable || answer.ends_exam());
        if !is_hopeless && self.questions.len() == catalogue::names().len() {
            limits.end().enter(|| {
                features::list_refused(self.tested, &mut found.evidence);
                features::list_absent(self.tested, &mut found.evidence);
            });
        }
        found.asked = Asked { answers, warnings, is_hopeless, ignored };
    }

    fn run_seeds(&self, mut runs: Runs, observer: &mut dyn Observer) -> Runs {
        self.gate.set_aside(&mut runs.summary);
        if self.seeds.is_some() {
            // First of all, since an observer expects that the runs it has seen stay as they are.
            Seeds::repeat_ended(self, &mut runs, observer);
        }
        observer.seeds_ended(&runs);
        let Some(seeds) = &self.seeds else { return runs };
        if self.gate.has_file() {
            self.gate.note_search(&seeds.fingerprint(self.tested));
        }
        seeds.run(self, &mut runs, observer);
        let is_clean = runs.summary.failed.is_empty() && self.gate.objection().is_none();
        let has_judged = 0 < runs.summary.passed + runs.summary.known;
        if is_clean
            && has_judged
            && seeds.may_double
            && observer.wants_more_seeds(&runs.summary, &self.evidence_of(&runs.summary))
        {
            seeds.doubled().run(self, &mut runs, observer);
        }
        observer.all_seeds_ended();
        let run_without = |faults: &[String], seed| {
            self.interrupt.apply(|| self.tested.without(faults).run(seed, Keep::default()).verdict)
        };
        self.gate.find_needs(&runs.summary, &run_without, &|text| observer.note(text));
        runs
    }

    fn evidence_of(&self, summary: &Summary) -> Evidence {
        evidence::runs::of(summary, self.tested, &messages::of(self.tested))
    }

    /// Explains the failures and warnings of the runs, and finds out what they have not tested.
    fn examine(&self, summary: &Summary, found: &mut Findings, observer: &mut dyn Observer) {
        let Shrinking { effort, is_of_all, has_warnings, .. } = self.shrinking;
        let stopwatch = Stopwatch::start();
        // A failed question shows its bug more directly than a run does.
        found.groups = self.groups(summary, found.asked.has_failed(), observer);

        // Failures matter more, so warnings get the time that is left. Without shrinking, there are still trials.
        let left = effort.after(stopwatch.elapsed());
        let for_trials = if effort.is_none() { Some(TIME_WITHOUT_SHRINKING) } else { left.time() };
        // The trials decide whether a test without failures passes, so time must not.
        let for_trials = for_trials.filter(|_| !self.is_of_test() || !found.groups.is_empty());
        let trials = self.cutoff(for_trials).delayed(TIME_FOR_TRIALS);
        // An implementation that has only crashed or hung is not tried.
        let is_no_crash = |outcome: &Outcome| !matches!(outcome.cause(), Some(FailureCause::Crash(_)));
        let has_worked = 0 < summary.passed + summary.known || summary.failed.iter().any(is_no_crash);
        if has_worked && self.questions.is_empty() {
            found.evidence.append(trials.apply(|| messages::of(self.tested)).unwrap_or_default());
            trials.enter(|| features::list_absent(self.tested, &mut found.evidence));
        }
        let for_runs = if has_worked { trials.clone() } else { Cutoff::after(Duration::ZERO) };
        let of_runs = for_runs.enter(|| evidence::runs::of(summary, self.tested, &found.evidence));
        found.evidence.append(of_runs);
        if has_worked && trials.is_due() {
            self.record_cut_trials(&mut found.evidence);
        }

        let has_steps = has_warnings && (is_of_all || found.groups.is_empty());
        let left = if has_steps { left } else { Effort::For(Duration::ZERO) };
        found.warnings = warning::explain(summary, self.tested, left, &self.cutoff(left.time()));
    }

    /// Due at an interrupt, or when this time has passed from now on.
    fn cutoff(&self, time: Option<Duration>) -> Cutoff {
        time.map_or_else(|| self.interrupt.clone(), |time| self.interrupt.or(&Cutoff::after(time)))
    }
}

impl Findings {
    /// What stored runs show by themselves, if their implementation cannot be started here. `None` if they have new failures.
    pub(crate) fn of_stored(mut runs: Runs, turned_off: &[String], gate: &Gate) -> Option<Self> {
        gate.set_aside(&mut runs.summary);
        let evidence = evidence::runs::counted(&runs.summary, turned_off);
        let has_failed = !runs.summary.failed.is_empty();
        (!has_failed).then(|| Self { runs: Some(runs), evidence, ..Self::default() }.concluded(gate))
    }

    /// Updates the file of known failures, if the results are accepted.
    fn concluded(mut self, gate: &Gate) -> Self {
        match gate.finish() {
            Ok(known) => self.known = known,
            Err(mistake) => self.unaccepted = Some(mistake),
        }
        self.record_end();
        self
    }
}
