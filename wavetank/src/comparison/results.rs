//! What a comparison has found in all its runs, and what follows from that.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use serde::Serialize;
use wavetank_sim::random::run::Verdict;

use super::{
    change::{Area, Change, Occurrences},
    record::Record,
    run_name::RunName,
};
use crate::{
    costs::changes::CostChange,
    evidence::{Evidence, JobVerdict, Lack, Reason, Topic},
    figures::count,
};

/// A comparison of less than this share of its runs, or of their inputs, is inconclusive.
const LEAST_COMPARED_PERCENT: u64 = 10;

const CUT_OFF: &str = "The comparison ended early, because it was interrupted or a build hung.";

const LACKS_QUESTIONS: &str = "Some questions were not asked, or prove nothing: a build hangs, or the old one fails \
                               the exam's first questions. Run the exam on each build to see why.";

/// How much has been compared.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub(crate) struct Amount {
    /// The cases of questions in which a server has got an input.
    pub(crate) cases: u64,
    pub(crate) seeds: u64,
    /// The inputs of all servers in these runs.
    pub(crate) inputs: u64,
    /// Those that both builds have got in the same state.
    pub(crate) compared_inputs: u64,
    /// The runs that have ended early, because both builds violate the same check.
    pub(crate) failing_in_both: u64,
    /// The runs that a problem of this computer has ended. Nothing in them is compared.
    pub(crate) ended_by_host: u64,
}

/// The check that each build violates in a run. New failures come first in the order.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct VerdictChange {
    pub(crate) old: Option<String>,
    pub(crate) new: Option<String>,
}

/// The runs with one such change.
#[derive(Debug)]
pub(crate) struct ChangedRuns {
    pub(crate) count: u64,
    /// The run that fails soonest, and the event at which it does.
    pub(crate) run: RunName,
    event: u64,
    /// Its violation: that of the new build, if that has one.
    pub(crate) finding: String,
}

/// A build that differs from itself.
#[derive(Debug)]
pub(crate) struct Unrepeatable {
    /// `old` or `new`.
    pub(crate) build: &'static str,
    pub(crate) run: RunName,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Conclusion {
    Same,
    Changed,
    Inconclusive,
}

#[derive(Debug, Default)]
pub(crate) struct Results {
    pub(crate) amount: Amount,
    /// The runs that have not ended early in both builds.
    whole_cases: u64,
    whole_seeds: u64,
    verdicts: BTreeMap<VerdictChange, ChangedRuns>,
    changes: BTreeMap<Change, Occurrences>,
    /// The lowest seed with a change.
    first_seed: Option<u64>,
    /// What only the old build declares, and what only the new build does. `None` if they declare the same.
    pub(crate) declarations: Option<[Vec<String>; 2]>,
    /// The figures that have changed. `None` if the costs were not compared.
    pub(crate) costs: Option<Vec<CostChange>>,
    /// The workloads of the profile that neither build completes.
    pub(super) unmeasured: Vec<String>,
    /// Describes the values of settings that the questions and the seeds have left out.
    pub(super) unused_values: Vec<String>,
    pub(crate) unrepeatable: Option<Unrepeatable>,
    /// Whether the exam has ended early.
    pub(crate) lacks_questions: bool,
    /// Whether a signal or hangs have ended the search.
    pub(crate) is_cut_off: bool,
}

impl Results {
    pub(super) fn new(declarations: Option<[Vec<String>; 2]>) -> Self {
        Self { declarations, ..Self::default() }
    }

    /// Adds a run, with the verdicts of the old and the new build.
    pub(super) fn add(&mut self, record: Record, verdicts: [&Verdict; 2]) {
        let run = &record.run;
        match run {
            RunName::Question { .. } => self.amount.cases += u64::from(0 < record.inputs),
            RunName::Seed(_) => self.amount.seeds += 1,
        }
        self.amount.inputs += record.inputs;
        if record.is_disturbed(verdicts) {
            self.amount.ended_by_host += 1;
            return;
        }
        if 0 < record.inputs && verdicts.iter().any(|verdict| verdict.violation().is_none()) {
            *match run {
                RunName::Question { .. } => &mut self.whole_cases,
                RunName::Seed(_) => &mut self.whole_seeds,
            } += 1;
        }
        self.amount.compared_inputs += record.compared_inputs;
        if let RunName::Seed(seed) = *run
            && !record.changes.is_empty()
        {
            self.first_seed = Some(self.first_seed.map_or(seed, |first| first.min(seed)));
        }
        for (change, occurrences) in record.changes {
            match self.changes.get_mut(&change) {
                Some(earlier) => earlier.merge(occurrences),
                None => _ = self.changes.insert(change, occurrences),
            }
        }
        self.add_verdicts(run, verdicts);
    }

    fn add_verdicts(&mut self, run: &RunName, verdicts: [&Verdict; 2]) {
        let violations = verdicts.map(Verdict::violation);
        let Some(violation) = violations[1].or(violations[0]) else { return };
        let [old, new] = violations.map(|violation| violation.map(|violation| violation.check.clone()));
        if old == new {
            self.amount.failing_in_both += 1;
            return;
        }
        let finding = violation.finding().lines().next().unwrap_or_default().to_owned();
        let this = ChangedRuns { count: 1, run: run.clone(), event: violation.event, finding };
        let change = VerdictChange { old, new };
        let Some(earlier) = self.verdicts.get_mut(&change) else {
            self.verdicts.insert(change, this);
            return;
        };
        earlier.count += 1;
        if (this.event, &this.run) < (earlier.event, &earlier.run) {
            *earlier = ChangedRuns { count: earlier.count, ..this };
        }
    }

    /// The runs whose verdict has changed. New failures come first.
    pub(crate) fn verdicts(&self) -> Vec<(&VerdictChange, &ChangedRuns)> {
        let mut all = Vec::from_iter(&self.verdicts);
        all.sort_by_key(|(change, runs)| (change.old.is_some(), Reverse(runs.count)));
        all
    }

    /// The changes apart from timers. Those that are most often the first of their process come first, but each
    /// effect comes once before any comes again. Otherwise one effect of many inputs would fill the screen.
    pub(crate) fn changes(&self) -> Vec<(&Change, &Occurrences)> {
        self.sorted(false)
    }

    /// The changes of timers, in the same order.
    pub(crate) fn timers(&self) -> Vec<(&Change, &Occurrences)> {
        self.sorted(true)
    }

    fn sorted<'a>(&'a self, are_timers: bool) -> Vec<(&'a Change, &'a Occurrences)> {
        let chosen =
            self.changes.iter().filter(|(change, _)| (change.effect.area == Area::Timer) == are_timers);
        let mut all = Vec::from_iter(chosen);
        all.sort_by_key(|(_, seen)| Reverse((seen.first_count, seen.count)));
        let mut effects = BTreeSet::new();
        let rank = |change: (&'a Change, &'a Occurrences)| {
            let is_repeated = !effects.insert(&change.0.effect);
            ((change.1.first_count == 0, is_repeated), change)
        };
        let mut ranked = Vec::from_iter(all.into_iter().map(rank));
        ranked.sort_by_key(|(rank, _)| *rank);
        ranked.into_iter().map(|(_, change)| change).collect()
    }

    /// The number of groups in a report. All timers are one, and so are all costs.
    pub(crate) fn kinds(&self) -> usize {
        let timers = self.changes.keys().filter(|change| change.effect.area == Area::Timer).count();
        let declarations = usize::from(self.declarations.is_some());
        let costs = usize::from(self.costs.as_ref().is_some_and(|changes| !changes.is_empty()));
        self.verdicts.len() + declarations + costs + self.changes.len() - timers + timers.min(1)
    }

    pub(crate) fn has_unreadable_messages(&self) -> bool {
        self.changes.keys().any(|change| change.effect.area == Area::Format)
    }

    /// Up to `most` runs in which nondeterminism would explain the main results.
    pub(super) fn suspect_runs(&self, most: usize) -> Vec<RunName> {
        let example_of = |changes: Vec<(&Change, &Occurrences)>| Some(changes.first()?.1.example.run.clone());
        let candidates = [
            self.first_seed.map(RunName::Seed),
            example_of(self.changes()),
            self.verdicts().first().map(|(_, runs)| runs.run.clone()),
            example_of(self.timers()),
        ];
        let mut runs = Vec::from_iter(candidates.into_iter().flatten().take(most));
        runs.sort();
        runs.dedup();
        runs
    }

    /// What has been compared, and what has not.
    pub(crate) fn evidence(&self) -> Evidence {
        let Amount { cases, seeds, inputs, compared_inputs, ended_by_host, .. } = self.amount;
        let mut evidence = Evidence::default();
        evidence.claim(Topic::Input);
        evidence.saw(Topic::Input, "compared", compared_inputs);
        evidence.saw(Topic::Question, "compared", self.whole_cases);
        evidence.saw(Topic::Run, "compared", self.whole_seeds);
        if !self.unmeasured.is_empty() {
            let workloads = self.unmeasured.join(", ");
            let why = format!(
                "The costs of these workloads were not compared, since neither build completes them: {workloads}."
            );
            evidence.lacks(Topic::Run, "workloads", Reason::NotReached, Lack::listed(why));
        }
        for values in &self.unused_values {
            evidence.lacks(
                Topic::Feature,
                "settings",
                Reason::NotReached,
                Lack::listed(format!("Not compared: {values}.")),
            );
        }
        let mut doubt =
            |topic, name: &str, why: &str| evidence.lacks(topic, name, Reason::Other, Lack::doubt(why));
        if let Some(Unrepeatable { build, .. }) = self.unrepeatable {
            doubt(Topic::Build, build, "A build is not deterministic.");
        }
        if self.is_cut_off {
            doubt(Topic::Run, "remaining", CUT_OFF);
        }
        if self.lacks_questions {
            doubt(Topic::Question, "remaining", LACKS_QUESTIONS);
        }
        if 0 < ended_by_host {
            let runs = count(ended_by_host, "run");
            let why = format!(
                "In {runs}, a build was killed from outside or met another problem of this computer. Check its free \
                 memory and its limits, and compare again."
            );
            doubt(Topic::Run, "ended by the host", &why);
            // That explains any lack below.
            return evidence;
        }
        let is_little = |part: u64, all: u64| 100 * part < LEAST_COMPARED_PERCENT * all;
        for (topic, name, whole, all) in [
            (Topic::Question, "cases of the exam", self.whole_cases, cases),
            (Topic::Run, "seeds", self.whole_seeds, seeds),
        ] {
            if is_little(whole, all) {
                let why = format!(
                    "Both builds fail in all or nearly all {name}. Fix that first, or compare other runs."
                );
                doubt(topic, name, &why);
            }
        }
        if is_little(compared_inputs, inputs) && self.kinds() == 0 {
            let why =
                "The builds could be compared at hardly any input. Compare a smaller change, or single runs.";
            doubt(Topic::Input, "remaining", why);
        }
        evidence
    }

    pub(crate) fn verdict(&self) -> JobVerdict {
        // A build that differs from itself differs from any other.
        self.evidence().verdict(0 < self.kinds() && self.unrepeatable.is_none())
    }

    pub(crate) fn conclusion(&self) -> Conclusion {
        match self.verdict() {
            JobVerdict::Passed => Conclusion::Same,
            JobVerdict::Failed => Conclusion::Changed,
            JobVerdict::Inconclusive => Conclusion::Inconclusive,
        }
    }
}
