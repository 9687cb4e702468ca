//! Known failures: violations that a user has reviewed and accepted, so that only new ones fail CI.
//!
//! A file lists the [signature](Signature) of each known failure (`file.rs`). A [`Gate`]
//! holds that file while one command or test runs. It decides which violations are known, counts them
//! for the summary, and updates the file if the user accepts the results (`accept.rs`).
//!
//! A known failure is not shrunk, explained or counted as a failure. If its rule could be allowed, a random run goes
//! on after it (`continued.rs`). Two rules keep the others from hiding everything else (`conclusion.rs`): the runs must
//! get as far as a successful operation, and no failure may become far more frequent (`rate.rs`).
//!
//! What a signature excuses depends on where the violation occurs:
//!
//! - In a random run, the signature is enough.
//! - In a question of the exam, the entry must also list the question, and its case if it has several. A case
//!   that passed before therefore cannot hide behind the signature of another bug, or behind the failure of another test.
//! - In a scenario, the entry must list the scenario (`scenario_name.rs`). If it lists none, the scenario may be one of
//!   its saved runs, or may show another bug. The result is then inconclusive.
//!
//! So is a stall whose diagnosis no entry has, if an entry from before the diagnoses matches its kind.
//!
//! Listing the questions would break every file when an update of wavetank adds or edits a
//! question. So the file records a fingerprint of the questions. If the fingerprint is out of date,
//! a question with a known signature that is not listed makes the exam inconclusive, and does not fail it.
//!
//! The file also lists the features and questions that were tested (`tested.rs`). Losing one makes the exam inconclusive.
//! And it lists the accepted warnings, so that a new one stands out (`warnings.rs`).

mod rate;
mod needs;
mod unique;
mod comments;
mod scenario_name;
mod tested;
mod warnings;
mod file;
mod seen;
mod accept;
mod conclusion;
mod continued;

use std::{
    collections::BTreeMap,
    env, mem,
    path::Path,
    sync::{LazyLock, Mutex, MutexGuard, PoisonError},
};

use wavetank_sim::{
    checking::checks::{FailureCause, Violation},
    random::{
        explore::{Outcome, Summary},
        run::Verdict,
        swarm::FaultModel,
    },
    signature::{KeyFor, Signature},
};

use crate::{files::mistake::Mistake, report};
#[cfg(feature = "cli")]
pub(crate) use conclusion::KnownFailure;
pub(crate) use conclusion::{Conclusion, Objection};
pub(crate) use continued::WholeRun;
use file::KnownFile;
pub use file::rewrite_known_failures;
use needs::RunWithout;
pub(crate) use rate::fingerprint;
pub(crate) use scenario_name::ScenarioName;
use seen::Seen;
pub(crate) use tested::{Difference, TestedList};

/// The environment variable that makes a test update its file of known failures.
const ACCEPT: &str = "WAVETANK_ACCEPT";

/// The name of the list of what the subcommand `exam` has tested.
const COMMAND: &str = "wavetank exam";

/// Which failures an update of the file accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "cli", derive(clap::ValueEnum))]
pub(crate) enum Accept {
    /// Every failure
    All,
    /// Only those whose signature is in the file. The others still fail, and so does a lost feature or question
    Known,
}

impl Accept {
    /// Returns what the environment tells a test to accept.
    pub(crate) fn from_environment() -> Option<Self> {
        let is_known = env::var(ACCEPT).is_ok_and(|value| value == "known");
        if is_known { Some(Self::Known) } else { is_enabled(ACCEPT).then_some(Self::All) }
    }
}

/// Where a violation occurred.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Source<'a> {
    /// A question, and the name of its case if it has several.
    Question(&'a str, Option<&'a str>),
    Scenario(&'a ScenarioName),
    /// A generated case of the property test with this name.
    Property(&'a str),
    Seed(u64),
}

/// The questions of the exam in this version of wavetank.
#[derive(Debug)]
pub(crate) struct Questions {
    /// The name of each question, and a fingerprint that changes with any edit of it.
    pub(crate) fingerprints: BTreeMap<&'static str, String>,
    /// Changes if a question is added or removed, or its steps change. It is lazy, because it parses all questions.
    pub(crate) fingerprint: LazyLock<String>,
}

impl Questions {
    fn has(&self, name: &str) -> bool {
        self.fingerprints.contains_key(name)
    }
}

/// Decides which violations are known. The default has no file, and knows none.
#[derive(Debug, Default)]
pub(crate) struct Gate {
    file: Option<KnownFile>,
    /// If this is set, the file is updated at the end.
    accept: Option<Accept>,
    seen: Mutex<Seen>,
}

impl Gate {
    /// Opens a file of known failures. If all failures are to be accepted, the file need not exist.
    ///
    /// # Errors
    /// Returns an error if the file cannot be read or is invalid.
    pub(crate) fn open(path: &Path, accept: Option<Accept>, questions: Questions) -> Result<Self, Mistake> {
        let file = KnownFile::load(path, accept == Some(Accept::All), questions)?;
        let seen = Seen { examiner: COMMAND.to_owned(), ..Seen::default() };
        Ok(Self { file: Some(file), accept, seen: Mutex::new(seen) })
    }

    /// Gives a test its own warnings and list of what was tested, since tests of different Rafts may share a file.
    pub(crate) fn of_test(self, name: String) -> Self {
        self.seen().warnings.test = Some(name.clone());
        self.seen().examiner = name;
        self
    }

    /// Returns how the file lists the case with this name, of the scenario at this path.
    pub(crate) fn scenario_name(&self, path: &Path, name: &str) -> ScenarioName {
        ScenarioName::new(name, path, self.file.as_ref().map_or(path, |file| &file.path))
    }

    /// Returns `true` if the file is updated at the end.
    pub(crate) fn accepts(&self) -> bool {
        self.accept.is_some()
    }

    /// Returns `true` if this violation does not count as a failure.
    pub(crate) fn excuses(&self, violation: &Violation, source: Source<'_>) -> bool {
        let Some(file) = &self.file else { return false };
        // These two violations are never excused, because they make all other results unreliable.
        if violation.cause == FailureCause::Nondeterminism || violation.cause.is_limitation() {
            return false;
        }
        let is_listed = || file.entries.iter().any(|entry| file.matches(entry, violation, source));
        match (self.accept, source) {
            (Some(Accept::All), _) => {
                accept::is_acceptable(&Signature::of(violation, KeyFor::Storing)) || is_listed()
            }
            (Some(Accept::Known), _) => file.entries.iter().any(|entry| entry.may_list(violation, source)),
            (None, Source::Question(name, _)) if file.only_others_fail(name, &self.seen().examiner) => false,
            (None, _) => is_listed(),
        }
    }

    /// Returns `true` if this question is known to fail, in whichever way.
    pub(crate) fn lists_question(&self, name: &str) -> bool {
        self.file.iter().flat_map(|file| &file.entries).any(|entry| entry.questions.contains(name))
    }

    /// Like [`excuses`](Self::excuses), and counts the violation for the summary if it is known.
    pub(crate) fn admits(&self, violation: &Violation, source: Source<'_>) -> bool {
        if !self.excuses(violation, source) {
            if self.accept == Some(Accept::Known) {
                self.seen().unaccepted.insert(Signature::of(violation, KeyFor::Storing));
            }
            return false;
        }
        let mut seen = self.seen();
        self.note_doubts(violation, source, &mut seen);
        let occurrences = seen.failures.entry(Signature::of(violation, KeyFor::Storing)).or_default();
        let entries = self.file.iter().flat_map(|file| &file.entries).map(|entry| &entry.signature);
        occurrences.matched_by.extend(entries.filter(|entry| entry.matches(violation)).cloned());
        if occurrences.example.is_empty() {
            report::first_finding(violation).clone_into(&mut occurrences.example);
        }
        match source {
            Source::Question(name, case) => {
                occurrences.questions.insert(name.to_owned());
                occurrences.cases.extend(case.map(|case| (name.to_owned(), case.to_owned())));
            }
            // Only an expectation needs its test's name, since unrelated tests have the same ones.
            Source::Property(_) if !matches!(violation.cause, FailureCause::Step(_)) => (),
            Source::Property(test) => _ = occurrences.scenarios.insert(ScenarioName::of_property(test)),
            Source::Scenario(scenario) => _ = occurrences.scenarios.insert(scenario.clone()),
            Source::Seed(seed) => {
                occurrences.seeds += 1;
                occurrences.first_seed.get_or_insert(seed);
                occurrences.first_seeds.push(seed);
                occurrences.first_seeds.truncate(needs::TRIED_SEEDS);
            }
        }
        true
    }

    /// Records a violation that entries match, if none of them shows that it was accepted for this failure.
    fn note_doubts(&self, violation: &Violation, source: Source<'_>, seen: &mut Seen) {
        let Some(file) = &self.file else { return };
        let matching =
            Vec::from_iter(file.entries.iter().filter(|entry| file.matches(entry, violation, source)));
        if !matching.iter().any(|entry| entry.has_diagnosis_of(violation)) {
            seen.unlisted_stalls.insert(Signature::of(violation, KeyFor::Storing));
        }
        let Source::Scenario(scenario) = source else { return };
        if !matching.iter().any(|entry| scenario.is_in(&entry.scenarios)) {
            seen.unlisted_scenarios.insert(scenario.clone());
        } else if !matching.iter().any(|entry| entry.scenarios.contains(&scenario.path)) {
            seen.listed_without_folder.insert(scenario.clone());
        }
    }

    /// Records that a question, one of its cases or a scenario has run, and has broken these rules that only warn.
    pub(crate) fn note_warnings<'r>(&self, source: Source<'_>, rules: impl IntoIterator<Item = &'r str>) {
        let mut seen = self.seen();
        seen.warnings.note(source, rules);
        if let Source::Scenario(scenario) = source {
            seen.played_scenarios.insert(scenario.clone());
        }
    }

    /// Records that a question, one of its cases or a scenario has passed.
    pub(crate) fn note_clean(&self, source: Source<'_>) {
        match source {
            Source::Question(name, None) => _ = self.seen().clean_questions.insert(name.to_owned()),
            Source::Question(name, Some(case)) => {
                self.seen().clean_cases.insert((name.to_owned(), case.to_owned()));
            }
            Source::Scenario(scenario) => _ = self.seen().clean_scenarios.insert(scenario.clone()),
            Source::Property(_) | Source::Seed(_) => (),
        }
    }

    /// Records that a question or one of its cases was asked, but not reached.
    pub(crate) fn note_unreached(&self, name: &str, case: Option<&str>) {
        match case {
            None => self.seen().unreached_questions.insert(name.to_owned()),
            Some(case) => self.seen().unreached_cases.insert((name.to_owned(), case.to_owned())),
        };
    }

    /// Returns what the exam has to test. `None` if there is no list, and the exam does not create one.
    pub(crate) fn tested_list(&self) -> Option<TestedList> {
        let file = self.file.as_ref()?;
        match file.tested.get(&self.seen().examiner) {
            Some(list) => Some(list.comparable(&file.questions)),
            None => self.accepts().then(TestedList::default),
        }
    }

    /// Records how the exam differs from its [list](Self::tested_list).
    pub(crate) fn note_difference(&self, difference: Difference) {
        let seen = &mut *self.seen();
        seen.difference = Some(difference);
        seen.refuses_losses = self.accept != Some(Accept::All);
    }

    pub(crate) fn note_interrupted_comparison(&self) {
        self.seen().is_comparison_interrupted = true;
    }

    /// Records that a question has run, whatever its result.
    pub(crate) fn note_question(&self) {
        self.seen().has_question = true;
    }

    /// Records that every question of the exam has run.
    pub(crate) fn note_whole_exam(&self) {
        self.seen().has_whole_exam = true;
    }

    /// Counts the known failures of these runs, and removes them from `failed`. A run that has ended with one counts
    /// as `known`, and a run that went on by its later outcome. Call this once for each run.
    pub(crate) fn set_aside(&self, summary: &mut Summary) {
        self.seen().runs += summary.runs();
        // Explorations of earlier versions also have the rules of other designs, which no run has described.
        let warned = summary.warnings.iter().filter(|(_, warned)| warned.first.is_some());
        self.note_warnings(Source::Seed(summary.first_seed), warned.map(|(rule, _)| rule.as_str()));
        for first in mem::take(&mut summary.failed) {
            let seed = first.seed;
            let outcomes = Vec::from_iter(
                [first].into_iter().chain(summary.continued.remove(&seed).unwrap_or_default()),
            );
            let is_known = |outcome: &Outcome| {
                outcome
                    .verdict
                    .violation()
                    .is_some_and(|violation| self.admits(violation, Source::Seed(seed)))
            };
            let known = outcomes.iter().take_while(|outcome| is_known(outcome)).count();
            let mut seen = self.seen();
            seen.continued += u64::from(0 < known && 1 < outcomes.len());
            let Some(outcome) = outcomes.get(known).cloned() else {
                summary.known += 1;
                seen.note_end(&outcomes[known - 1], summary.failed_unserved.contains(&seed));
                continue;
            };
            match &outcome.verdict {
                Verdict::Pass => summary.passed += 1,
                Verdict::Inconclusive(_) => summary.inconclusive.push(outcome),
                Verdict::Fail(violation) => {
                    seen.new_failures.insert(Signature::of(violation, KeyFor::Storing));
                    summary.failed.push(outcome);
                }
            }
        }
        summary.inconclusive.sort_by_key(|outcome| outcome.seed);
        self.seen().inconclusive += summary.inconclusive.len() as u64;
    }

    /// Updates the file if the results are accepted. Returns the summary.
    ///
    /// # Errors
    /// Returns an error if the file cannot be written.
    pub(crate) fn finish(&self) -> Result<Conclusion, Mistake> {
        let Some(file) = &self.file else { return Ok(Conclusion::default()) };
        let seen = self.seen();
        // Accepting these failures would give a gate that tests nothing.
        let updates = self.accepts() && !seen.has_tested_nothing();
        let update = updates.then(|| accept::update(file, &seen)).transpose()?;
        Ok(Conclusion::of(file, &seen, update, self.accepts()))
    }

    /// Returns why the runs so far do not pass, even if all their failures are known.
    pub(crate) fn objection(&self) -> Option<Objection> {
        Objection::of(self.file.as_ref()?, &self.seen(), self.accepts())
    }

    pub(crate) fn has_file(&self) -> bool {
        self.file.is_some()
    }

    /// Records the [`fingerprint`] of the search whose runs follow.
    pub(crate) fn note_search(&self, fingerprint: &str) {
        fingerprint.clone_into(&mut self.seen().search);
    }

    /// If the results are accepted, finds out which faults the frequent failures need. `announce` is called
    /// before each search.
    pub(crate) fn find_needs(&self, summary: &Summary, run: RunWithout<'_>, announce: &dyn Fn(&str)) {
        let seen = &mut *self.seen();
        if !self.accepts() || seen.has_tested_nothing() {
            return;
        }
        // Try the faults in reverse order. Disabling an early one in the list also disables later
        // ones that build on it, such as short terms.
        let names = FaultModel::FAULT_NAMES.iter().rev().map(|(name, _)| (*name).to_owned());
        let injected =
            names.filter(|name| summary.faults.get(name).is_some_and(|it| 0 < it.fired)).collect::<Vec<_>>();
        for (signature, occurrences) in &seen.failures {
            // Without its known failures, a run would not get as far as a later one.
            if signature.after.is_empty() && needs::is_frequent(occurrences.ended, seen.runs) {
                announce(&format!(
                    "looking for the fault that a frequent failure needs: {}",
                    signature.check
                ));
                let Some(faults) = needs::find(signature, &occurrences.first_seeds, &injected, run) else {
                    return;
                };
                if faults.is_empty() {
                    announce("the failure still occurs when any one kind of fault is disabled");
                }
                seen.needs.insert(signature.clone(), faults);
            }
        }
    }

    fn seen(&self) -> MutexGuard<'_, Seen> {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns `true` if this environment variable says yes. Any other value, such as `false`, must not accept failures.
fn is_enabled(variable: &str) -> bool {
    env::var(variable)
        .is_ok_and(|value| ["1", "true", "yes", "on"].iter().any(|yes| value.eq_ignore_ascii_case(yes)))
}
