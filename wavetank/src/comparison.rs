//! Compares two builds of a Raft over a whole [search](crate::search).
//!
//! Many changes break no rule, so no check can judge them: a retry is slower, or a message is not sent. Whole runs
//! cannot be compared either, since they have nothing in common after their first difference. So the old build drives
//! each run, and every process has a [shadow] of the new build, which gets the same inputs. If a run shows any
//! difference, the new build also runs it alone, for its verdict.
//!
//! Invariant: the results do not depend on the order in which runs end, and their size does not depend on the number
//! of runs.

pub(crate) mod run_name;
pub(crate) mod change;
mod declarations;
mod fields;
mod reaction;
mod effects;
mod example;
mod clock;
mod record;
mod shadow;
pub(crate) mod results;
pub(crate) mod text;

use std::{
    collections::BTreeMap,
    ops::RangeInclusive,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use wavetank_sim::{
    cluster::implementation::{Capability, Implementation},
    failure::shrink::Progress,
    limits::cutoff::Cutoff,
    random::{
        explore::Outcome,
        run::{Report, Verdict},
    },
};

use crate::{
    costs::{Costs, workloads},
    evidence::features,
    exam::{Answer, catalogue::Question},
    known::Gate,
    minimize::Effort,
    search::{
        Observer, Search,
        groups::Shrinking,
        seeds::{Enough, Runs, Seeds},
    },
    tested::Tested,
};
use record::Record;
use results::{Amount, Results, Unrepeatable};
use run_name::RunName;
#[cfg(feature = "cli")]
pub(crate) use shadow::LOG_TARGET;

/// The most runs that are repeated to see whether the builds are deterministic.
const REPEATED_RUNS: usize = 3;

/// Two builds with the same settings.
pub(crate) struct Builds {
    pub(crate) old: Tested,
    pub(crate) new: Tested,
}

/// Is told how much has been compared, and how many kinds of changes were found. It is called on any thread.
pub(crate) type ShowProgress<'a> = &'a (dyn Fn(&Amount, usize) + Sync);

impl Builds {
    fn programs(&self) -> [&Arc<dyn Implementation>; 2] {
        [&self.old.program, &self.new.program]
    }

    /// Returns the reason if these builds cannot be compared.
    pub(crate) fn obstacle(&self) -> Option<String> {
        let obstacle = |program: &dyn Implementation| {
            let name = program.name();
            if !program.offers(Capability::VisibleMessages) {
                return Some(format!("{name} is a service, and only Raft libraries show their messages"));
            }
            program.version(1).map(|_| format!("{name} is an upgrade, and not a single build"))
        };
        obstacle(&*self.old.program).or_else(|| obstacle(&*self.new.program))
    }

    /// Compares the builds in these questions and seeds.
    pub(crate) fn compare(
        &self,
        questions: &[Question],
        seeds: Option<RangeInclusive<u64>>,
        interrupt: &Cutoff,
        progress: ShowProgress<'_>,
    ) -> Results {
        let seeds = seeds.map(|range| Seeds {
            name: "diff".to_owned(),
            range,
            until: None,
            enough: Enough::Never,
            prefers_short_terms: false,
            may_double: false,
            // Nondeterminism shows as a difference, so only the runs that have one need to be repeated.
            samples_determinism: false,
        });
        let wanted_seeds = seeds.as_ref().map_or(0, Seeds::count);
        let search = Search {
            tested: &self.old,
            gate: &Gate::default(),
            questions,
            seeds,
            shrinking: Shrinking { effort: Effort::For(Duration::ZERO), ..Shrinking::default() },
            interrupt: interrupt.clone(),
        };
        let declarations = declarations::differing(self.programs().map(|program| program.declaration()));
        let mut comparer = Comparer {
            builds: self,
            cases: RunName::of_cases(questions),
            results: Mutex::new(Results::new(declarations)),
            interrupt,
            progress,
        };
        let found = search.run(None, &mut comparer);

        let mut results = comparer.results.into_inner().unwrap_or_else(PoisonError::into_inner);
        // The exam repeats some of its runs, all of which are the old build's.
        let in_exam = found.asked.answers.iter().find(|answer| answer.is_unrepeatable).map(|answer| {
            let first_case = || RunName::Question { name: answer.question.name().to_owned(), case: 1 };
            let run = comparer.cases.get(&answer.question.title()).cloned().unwrap_or_else(first_case);
            Unrepeatable { build: "old", run }
        });
        results.unrepeatable =
            in_exam.or_else(|| interrupt.apply(|| self.find_unrepeatable(&results)).flatten());
        results.unused_values = features::about_values(&found.evidence).map(str::to_owned).collect();
        results.lacks_questions = found.asked.is_hopeless;
        results.is_cut_off = interrupt.is_due() || results.amount.seeds < wanted_seeds;
        results
    }

    /// Adds the figures that differ between the [profiles](crate::costs) of the builds.
    pub(crate) fn compare_costs(&self, results: &mut Results, interrupt: &Cutoff) {
        // The profiles would be meaningless, or would hang too.
        if results.unrepeatable.is_some() || results.is_cut_off || results.lacks_questions {
            return;
        }
        let workloads = workloads::named(&[]);
        let measure = || [&self.old, &self.new].map(|build| Costs::measure(build, &workloads, None));
        match interrupt.apply(measure) {
            Some([old, new]) => {
                results.costs = Some(old.changes_to(&new));
                results.unmeasured = old.undecided_with(&new).into_iter().map(str::to_owned).collect();
            }
            None => results.is_cut_off = true,
        }
    }

    /// Finds a build that differs from itself in one of the runs that the report would show.
    fn find_unrepeatable(&self, results: &Results) -> Option<Unrepeatable> {
        let runs = results.suspect_runs(REPEATED_RUNS);
        for (build, tested) in [("old", &self.old), ("new", &self.new)] {
            let firsts = Vec::from_iter(runs.iter().map(|run| run.play(tested, false)));
            // What a program draws when it starts differs only in another process.
            if !runs.is_empty() {
                wavetank_built_in::end_programs();
            }
            for (run, first) in runs.iter().zip(firsts) {
                // A shadow also notices what is not in the hash, such as a timer that never fires.
                let (again, record) =
                    shadow::beside([&tested.program; 2], run, None, || run.play(tested, false));
                let is_disturbed = record.is_disturbed([&first.verdict, &again.verdict]);
                if !is_disturbed && (again.hash != first.hash || !record.changes.is_empty()) {
                    return Some(Unrepeatable { build, run: run.clone() });
                }
            }
        }
        None
    }

    /// Plays a run on the old build with a trace. The server that gets this input continues with the new
    /// build. Also returns what differs at that input.
    #[cfg(feature = "cli")]
    pub(crate) fn switched_at(
        &self,
        run: &RunName,
        input: u64,
    ) -> (run_name::Played, Option<change::Example>) {
        let play = || run.play(&self.old, true);
        let (played, record) = shadow::beside(self.programs(), run, Some(input), play);
        (played, record.switch.and_then(|switch| switch.example))
    }
}

/// Gives each run of a search its shadows, and collects what they find.
struct Comparer<'a> {
    builds: &'a Builds,
    /// The name of each case of a question, by its title.
    cases: BTreeMap<String, RunName>,
    results: Mutex<Results>,
    interrupt: &'a Cutoff,
    progress: ShowProgress<'a>,
}

impl Comparer<'_> {
    fn results(&self) -> MutexGuard<'_, Results> {
        self.results.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds a run of the old build. `play` makes the same run on another build. Returns `None` if that is cut off.
    fn add(&self, record: Record, old: &Verdict, play: &dyn Fn(&Tested) -> Verdict) -> Option<()> {
        // Then the new build would have the very same run.
        let is_repetition =
            record.is_identical && old.violation().is_none() && self.results().declarations.is_none();
        let new = match is_repetition || record.is_disturbed([old; 2]) {
            true => old.clone(),
            false => self.interrupt.apply(|| play(&self.builds.new))?,
        };
        let mut results = self.results();
        results.add(record, [old, &new]);
        (self.progress)(&results.amount, results.kinds());
        Some(())
    }
}

impl Observer for Comparer<'_> {
    fn run_question(&self, case: &Question, run: &dyn Fn() -> Option<Answer>) -> Option<Answer> {
        let name = &self.cases[&case.title()];
        let (answer, record) = shadow::beside(self.builds.programs(), name, None, run);
        let answer = answer?;
        self.add(record, &answer.verdict(), &|new| run_name::ask(case, new).verdict)?;
        Some(answer)
    }

    fn run_seed(&self, seed: u64, run: &dyn Fn() -> Option<Report>) -> Option<Report> {
        let name = &RunName::Seed(seed);
        let (report, record) = shadow::beside(self.builds.programs(), name, None, run);
        let report = report?;
        self.add(record, &report.verdict, &|new| name.play(new, false).verdict)?;
        // The search would repeat and keep every run that does not pass.
        Some(Report { verdict: Verdict::Pass, ..report })
    }

    fn seeds_ended(&mut self, _runs: &Runs) {}

    fn shrinking(&mut self, _outcome: &Outcome, _progress: Progress<'_>) {}

    fn note(&self, _text: &str) {}
}
