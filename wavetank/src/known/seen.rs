//! What one command or test has observed of its known failures.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use wavetank_sim::{
    random::explore::Outcome,
    signature::{KeyFor, Signature},
};

use super::{
    file::{Case, Entry},
    rate::Rate,
    scenario_name::ScenarioName,
    tested::Difference,
    warnings::SeenWarnings,
};

/// The minimum number of runs for concluding that nothing was tested. Fewer runs may all end early
/// by chance, or because the user has chosen failing seeds.
const LEAST_RUNS: u64 = 10;

/// If known failures end this share of the runs before an operation has succeeded, nothing was tested.
const UNSERVED_PERCENT: u64 = 90;

#[derive(Debug, Default)]
pub(super) struct Seen {
    pub(super) failures: BTreeMap<Signature, Occurrences>,
    /// The faults that the frequent failures need, if that was examined.
    pub(super) needs: BTreeMap<Signature, Vec<String>>,
    /// The questions that passed.
    pub(super) clean_questions: BTreeSet<String>,
    pub(super) clean_cases: BTreeSet<Case>,
    pub(super) clean_scenarios: BTreeSet<ScenarioName>,
    pub(super) played_scenarios: BTreeSet<ScenarioName>,
    /// The questions that were asked, and not reached or not supported.
    pub(super) unreached_questions: BTreeSet<String>,
    pub(super) unreached_cases: BTreeSet<Case>,
    /// Whether a question has run, whatever its result.
    pub(super) has_question: bool,
    /// Whether all questions of the exam have run.
    pub(super) has_whole_exam: bool,
    /// The command or test that asks the questions. Each has its own list of what was tested.
    pub(super) examiner: String,
    /// How the exam differs from that list, if they were compared.
    pub(super) difference: Option<Difference>,
    /// Whether an update of the file leaves the losses in that list, so that they still prevent a pass.
    pub(super) refuses_losses: bool,
    pub(super) is_comparison_interrupted: bool,
    /// The scenarios that have failed with the signature of an entry that lists no scenario.
    pub(super) unlisted_scenarios: BTreeSet<ScenarioName>,
    /// The scenarios with a known failure whose entries list only their names.
    pub(super) listed_without_folder: BTreeSet<ScenarioName>,
    /// The stalls that only entries without their diagnosis have matched.
    pub(super) unlisted_stalls: BTreeSet<Signature>,
    pub(super) warnings: SeenWarnings,
    /// The new failures that an update has left out.
    pub(super) unaccepted: BTreeSet<Signature>,
    pub(super) runs: u64,
    pub(super) inconclusive: u64,
    /// The number of runs that went on after a known failure.
    pub(super) continued: u64,
    /// The failures of random runs that no entry covers.
    pub(super) new_failures: BTreeSet<Signature>,
    /// The number of runs that a known failure has ended before their first successful operation.
    pub(super) unserved: u64,
    /// The fingerprint of the search. It is empty for results that were saved without one.
    pub(super) search: String,
}

/// Where one known failure has occurred.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Occurrences {
    pub(super) questions: BTreeSet<String>,
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) cases: BTreeSet<Case>,
    pub(super) scenarios: BTreeSet<ScenarioName>,
    pub(super) seeds: u64,
    /// How many of those runs it has ended.
    #[serde(skip)]
    pub(super) ended: u64,
    #[serde(flatten, serialize_with = "crate::exact_seed::first_seed")]
    pub(super) first_seed: Option<u64>,
    #[serde(skip)]
    pub(super) first_seeds: Vec<u64>,
    /// The first line of one violation's message.
    #[serde(skip)]
    pub(super) example: String,
    /// The entries that have matched one of these violations. For an outdated entry, the signature does not show that.
    #[serde(skip)]
    pub(super) matched_by: BTreeSet<Signature>,
}

/// One of the failures that an entry has matched.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Absorbed {
    pub(super) signature: Signature,
    pub(super) example: String,
    pub(super) seeds: u64,
}

impl Seen {
    /// Notes that a known failure has ended its run.
    pub(super) fn note_end(&mut self, outcome: &Outcome, is_unserved: bool) {
        self.unserved += u64::from(is_unserved);
        if let Some(violation) = outcome.verdict.violation() {
            self.failures.entry(Signature::of(violation, KeyFor::Storing)).or_default().ended += 1;
        }
    }

    /// Returns the failures that an entry with this signature applies to.
    pub(super) fn covered_by(&self, signature: &Signature) -> Vec<(&Signature, &Occurrences)> {
        self.failures.iter().filter(|(failure, _)| self.applies(signature, failure)).collect()
    }

    /// Returns `true` if an entry with this signature applies to a failure that has occurred.
    pub(super) fn applies(&self, entry: &Signature, failure: &Signature) -> bool {
        entry.covers(failure) || self.failures.get(failure).is_some_and(|it| it.matched_by.contains(entry))
    }

    /// Returns `true` if an entry has matched failures that the current version describes differently.
    pub(super) fn shows_outdated(&self, entry: &Entry) -> bool {
        self.covered_by(&entry.signature).iter().any(|(failure, _)| entry.signature.is_outdated(failure))
    }

    /// Sums the occurrences of all failures that this signature covers.
    pub(super) fn occurrences(&self, signature: &Signature) -> Occurrences {
        let mut sum = Occurrences::default();
        for (_, part) in self.covered_by(signature) {
            sum.questions.extend(part.questions.iter().cloned());
            sum.cases.extend(part.cases.iter().cloned());
            sum.scenarios.extend(part.scenarios.iter().cloned());
            sum.seeds += part.seeds;
            sum.ended += part.ended;
            sum.first_seed = sum.first_seed.into_iter().chain(part.first_seed).min();
        }
        sum
    }

    /// Returns the distinct failures that an entry has absorbed, each with the message of one occurrence.
    pub(super) fn absorbed_by(&self, entry: &Signature) -> Vec<Absorbed> {
        let absorbed = |(signature, occurrences): (&Signature, &Occurrences)| Absorbed {
            signature: signature.clone(),
            example: occurrences.example.clone(),
            seeds: occurrences.seeds,
        };
        self.covered_by(entry).into_iter().map(absorbed).collect()
    }

    pub(super) fn rate(&self, signature: &Signature) -> Rate {
        Rate { hits: self.occurrences(signature).seeds, runs: self.runs, search: self.search.clone() }
    }

    /// Whether the runs can be used to estimate a rate. A single seed cannot, since it is usually
    /// chosen because it fails.
    pub(super) fn has_sample(&self) -> bool {
        1 < self.runs
    }

    pub(super) fn can_record_rates(&self) -> bool {
        self.has_sample() && !self.search.is_empty()
    }

    pub(super) fn has_tested_nothing(&self) -> bool {
        let judged = self.runs - self.inconclusive;
        LEAST_RUNS <= self.runs && 0 < judged && UNSERVED_PERCENT * judged <= 100 * self.unserved
    }

    /// Returns `true` if an entry's failure has occurred here, or in the runs of a recorded rate.
    pub(super) fn has_hits(&self, entry: &Entry) -> bool {
        entry.rates.iter().any(|rate| 0 < rate.hits) || !self.covered_by(&entry.signature).is_empty()
    }

    /// Returns `true` if the scenario that an entry lists in this way has passed.
    pub(super) fn is_clean_scenario(&self, item: &str) -> bool {
        self.clean_scenarios.iter().any(|scenario| scenario.is_named_by(item))
    }

    /// Returns `true` if this question has passed, or was not reached. A fix may also make a question unreachable. If
    /// that stayed listed, it would excuse the bug's return.
    pub(super) fn has_stopped_failing(&self, question: &str) -> bool {
        self.clean_questions.contains(question) || self.unreached_questions.contains(question)
    }

    /// Returns `true` if all questions and scenarios of an entry have run, and its failure has not
    /// occurred. Passing seeds prove nothing, since a failure may be rare.
    pub(super) fn shows_fix(&self, entry: &Entry) -> bool {
        entry.has_tests()
            && entry.questions.is_subset(&self.clean_questions)
            && entry.scenarios.iter().all(|item| self.is_clean_scenario(item))
            && self.covered_by(&entry.signature).is_empty()
    }
}
