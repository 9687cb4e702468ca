//! Runs many seeds in parallel on all cores. Each seed runs on a single thread, and the result does
//! not depend on the number of threads.

mod earlier;
mod branches;
mod figures;
mod outcome;

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::{Bound, ControlFlow, Not, RangeBounds},
    sync::Arc,
};

use rayon::prelude::*;
use serde::{Deserialize, Serialize};
use wavetank_engine::{
    checking::{
        checks::{CheckCounters, RuleWarning},
        invariants,
    },
    cluster::{Keep, event::Fingerprint, implementation::Implementation},
    limits::cutoff::Cutoff,
};
use wavetank_process::{counter::Counter, service_branches};
use wavetank_runs::random::{
    fault_injector::{FaultCounters, FaultKind},
    run::{self, Inconclusive, Report, Verdict},
    totals::{self, merge},
};

use crate::signature::{KeyFor, Signature};
pub use branches::Branches;
pub use figures::Figures;
pub use outcome::Outcome;
use outcome::{from_text, to_text};

/// After the first failure, this many more seeds are run, plus the number of seeds that it took to
/// find the failure.
const MORE_SEEDS: u64 = 32;

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn is_zero(number: &u64) -> bool {
    *number == 0
}

/// Summaries of earlier versions have no hash of all runs.
fn is_unknown(hash: &Fingerprint) -> bool {
    *hash == Fingerprint::default()
}

/// A summary of many runs. When a summary is loaded from a file, missing counters default to zero
/// and unknown counters are ignored.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Summary {
    /// The seed of the first run.
    pub first_seed: u64,
    /// The fingerprint of the first run.
    #[serde(serialize_with = "to_text", deserialize_with = "from_text")]
    pub first_hash: Fingerprint,
    /// The sum of the fingerprints of all runs. If two explorations have the same sum, they
    /// executed the same runs.
    #[serde(serialize_with = "to_text", deserialize_with = "from_text", skip_serializing_if = "is_unknown")]
    pub hash: Fingerprint,
    /// The number of runs that passed.
    pub passed: u64,
    /// The failed runs, ordered by seed.
    pub failed: Vec<Outcome>,
    /// For each failed run that continued because its failure was known: its later outcomes, in order. They only count
    /// once the failure before them is set aside, since a merge may have other known failures.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub continued: BTreeMap<u64, Vec<Outcome>>,
    /// The seeds of the runs that have failed before their first successful operation.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub failed_unserved: BTreeSet<u64>,
    /// The number of runs that ended with a known failure. These are not in `failed`.
    #[serde(skip_serializing_if = "is_zero")]
    pub known: u64,
    /// The inconclusive runs, ordered by seed.
    pub inconclusive: Vec<Outcome>,
    /// The seeds of the runs in which the linearizability checker has used up its budget.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub over_budget: BTreeSet<u64>,
    /// Whether a Raft's server has reported the state of its state machine in any run.
    #[serde(skip_serializing_if = "Not::not")]
    pub has_reported_state: bool,
    /// Whether that state has changed in any run.
    #[serde(skip_serializing_if = "Not::not")]
    pub has_state_changed: bool,
    /// The total number of events in all runs.
    pub events: u64,
    /// The total duration of all runs, in nanoseconds of virtual time.
    pub virtual_nanoseconds: u128,
    /// The number of times each fault was planned, was injected, and took effect.
    pub faults: BTreeMap<String, FaultCounters>,
    /// The number of times each check ran, and the number of times it could have failed.
    pub checks: BTreeMap<String, CheckCounters>,
    /// The number of times the implementation broke each [rule](crate::invariants) that it is
    /// allowed to break.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub allowed: BTreeMap<String, u64>,
    /// The runs that produced a warning, keyed by rule. A run produces a warning if it breaks a
    /// rule that [only warns](crate::invariants::Level::Warns).
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub warnings: BTreeMap<String, Warned>,
    /// The number of membership changes that took effect.
    #[serde(skip_serializing_if = "is_zero")]
    pub changes: u64,
    /// The number of those in runs in which no server has reported its members.
    #[serde(skip_serializing_if = "is_zero")]
    pub unreported_changes: u64,
    /// The number of those in runs that have added no member to a Raft.
    #[serde(skip_serializing_if = "is_zero")]
    pub changes_without_addition: u64,
    /// The number of those in runs that have removed no member from a Raft.
    #[serde(skip_serializing_if = "is_zero")]
    pub changes_without_removal: u64,
    /// The number of snapshots that have brought a server entries which it lacked.
    #[serde(skip_serializing_if = "is_zero")]
    pub installed_snapshots: u64,
    /// The number of times each coverage point was reached, and the sums of the runs' counters.
    #[serde(flatten, with = "branches::of_all_runs")]
    pub branches: Branches,
    /// How often each kind of input has reached a Raft in each state.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub inputs: BTreeMap<String, u64>,
    /// The lowest seed in which each fault took effect, each check was exercised, and each coverage point or
    /// input occurred.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub first_seeds: BTreeMap<String, u64>,
    /// The places at which a service has changed files, and whether it has crashed at each.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub crash_places: BTreeMap<String, bool>,
    /// The passing runs in which a service has logged each kind of warning or error.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub logged_problems: BTreeMap<String, Warned>,
    /// The passing runs in which an operation of a service has ended with each kind of error.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub client_errors: BTreeMap<String, Warned>,
    /// The parts of a service's `branches` and `checks` that come from passing runs.
    #[serde(flatten, with = "branches::of_passed_runs", skip_serializing_if = "Branches::is_empty")]
    pub passed_branches: Branches,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub passed_checks: BTreeMap<String, CheckCounters>,
    /// Activity counters for each run.
    pub richness: Vec<Richness>,
    /// The activity counters that [`condense`](Self::condense) has taken from `richness`. They are not saved.
    #[serde(skip)]
    pub condensed: Figures,
}

/// The runs that produced the same warning.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Warned {
    /// The number of runs.
    pub runs: u64,
    /// The seeds of the first few runs.
    pub seeds: Vec<u64>,
    /// For a rule: the event at which the first of these runs has broken it, and what happened.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub first: Option<(u64, String)>,
}

impl Warned {
    /// How many seeds are kept: enough to find a short run among them.
    const SEEDS: usize = 6;

    fn append(&mut self, later: Self) {
        if self.runs == 0 {
            self.first = later.first;
        }
        self.runs += later.runs;
        self.seeds.extend(later.seeds);
        self.seeds.truncate(Self::SEEDS);
    }
}

/// Counters that measure the amount of activity in a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Richness {
    /// The number of events.
    pub events: u64,
    /// The number of elections won.
    pub elections: u64,
    /// The number of client operations that received a response.
    pub acknowledged: u64,
    /// The number of crashes that lost data.
    pub lossy_crashes: u64,
    /// The number of acknowledged writes. Only the runs of a service count this and the next figure.
    #[serde(skip_serializing_if = "is_zero")]
    pub writes: u64,
    /// The number of snapshots taken.
    #[serde(skip_serializing_if = "is_zero")]
    pub snapshots: u64,
}

impl Summary {
    /// Returns the total number of runs.
    pub fn runs(&self) -> u64 {
        self.passed + self.known + (self.failed.len() + self.inconclusive.len()) as u64
    }

    /// Returns the median of each activity counter across all runs.
    pub fn median(&self) -> Option<Richness> {
        self.figures().median()
    }

    /// Returns the activity counters of all runs.
    pub fn figures(&self) -> Figures {
        let mut figures = self.condensed.clone();
        self.richness.iter().for_each(|run| figures.add(*run));
        figures
    }

    /// Forgets which run had which activity counters, so that the summary does not grow with each run.
    pub fn condense(&mut self) {
        self.richness.drain(..).for_each(|run| self.condensed.add(run));
    }

    /// Returns the faults that were planned but never took effect, and therefore tested nothing.
    pub fn idle_faults(&self) -> Vec<&str> {
        let idle = self.faults.iter().filter(|(_, counters)| 0 < counters.armed && counters.effective == 0);
        // A power loss that finds everything synced has tested just that.
        let idle =
            idle.filter(|(name, counters)| *name != FaultKind::PowerLoss.name() || counters.fired == 0);
        idle.map(|(name, _)| name.as_str()).collect()
    }

    /// Returns the checks that were never exercised, meaning that nothing happened that they could
    /// have rejected.
    pub fn idle_checks(&self) -> Vec<&str> {
        let idle = self.checks.iter().filter(|(_, counters)| counters.non_trivial == 0);
        idle.map(|(name, _)| name.as_str()).collect()
    }

    /// Returns `true` if a run has failed, and enough additional seeds have been run to look for a
    /// shorter run that fails in the same way.
    pub fn has_seen_enough(&self) -> bool {
        self.enough().is_some_and(|enough| enough <= self.runs())
    }

    /// How many runs are enough, if there was a failure.
    fn enough(&self) -> Option<u64> {
        self.failed.first().map(|first| 2 * (first.seed - self.first_seed) + MORE_SEEDS)
    }

    /// Returns the number of runs that are considered when choosing one to report. Any additional
    /// runs are ignored, because their number depends on the number of threads.
    pub fn looked_at(&self) -> u64 {
        self.enough().unwrap_or(u64::MAX).min(self.runs())
    }

    fn failures_looked_at(&self) -> impl Iterator<Item = &Outcome> {
        let looked_at = self.looked_at();
        self.failed.iter().filter(move |outcome| outcome.seed - self.first_seed < looked_at)
    }

    /// Returns the runs that failed in the same way as the first failure. The shortest run comes
    /// first, since short runs are the easiest to understand.
    pub fn shortest_failures(&self) -> Vec<&Outcome> {
        self.failures_by_kind().into_iter().next().unwrap_or_default()
    }

    /// Returns such a list for each signature, in the order of their first failures.
    pub fn failures_by_kind(&self) -> Vec<Vec<&Outcome>> {
        let mut by_signature = BTreeMap::<_, Vec<_>>::new();
        for outcome in self.failures_looked_at() {
            let signature = outcome.verdict.violation().map(|it| Signature::of(it, KeyFor::Comparing));
            by_signature.entry(signature).or_default().push(outcome);
        }
        let mut kinds = Vec::from_iter(by_signature.into_values());
        kinds.sort_by_key(|alike| alike[0].seed);
        for alike in &mut kinds {
            alike.sort_by_key(|outcome| (outcome.events, outcome.seed));
        }
        kinds
    }

    /// Returns the number of failed runs for each check.
    pub fn kinds(&self) -> BTreeMap<String, u64> {
        let mut kinds = BTreeMap::new();
        for check in self.failures_looked_at().filter_map(Outcome::check) {
            *kinds.entry(check.to_owned()).or_default() += 1;
        }
        kinds
    }

    /// Returns the first failing seed for each check.
    pub fn first_failures(&self) -> BTreeMap<String, u64> {
        let mut first = BTreeMap::new();
        for outcome in self.failures_looked_at() {
            if let Some(check) = outcome.check() {
                first.entry(check.to_owned()).or_insert(outcome.seed);
            }
        }
        first
    }

    /// Verifies that every run passed, every check was exercised, and every planned fault took
    /// effect. Checks that [depend on the design](invariants::depends_on_design) do not have to be
    /// exercised. This method is intended for tests.
    ///
    /// # Errors
    /// Returns an error if a run did not pass, giving the seed and verdict of the first such run.
    /// Also returns an error that lists any checks that were never exercised or faults that never
    /// took effect.
    pub fn verify(&self) -> Result<(), String> {
        if let Some(Outcome { seed, verdict, .. }) = self.failed.iter().chain(&self.inconclusive).next() {
            let more = self.failed.len() + self.inconclusive.len() - 1;
            return Err(format!(
                "seed {seed} (and {more} more): {verdict}\nTo see the trace, run the seed with `Keep::trace` \
                 set to true."
            ));
        }
        let runs = self.runs();
        let idle = |names: &[&str], what: &str| match names {
            [] => Ok(()),
            names => Err(format!("in {runs} runs, {what}: {}; run more seeds", names.join(", "))),
        };
        let mut checks = self.idle_checks();
        checks.retain(|check| !invariants::depends_on_design(check));
        idle(&checks, "these checks were never exercised")?;
        idle(&self.idle_faults(), "these faults were planned but never took effect")
    }

    /// Merges a summary of later seeds into this one.
    pub fn append(&mut self, mut later: Self) {
        if self.runs() == 0 {
            (self.first_seed, self.first_hash) = (later.first_seed, later.first_hash);
        }
        self.hash = Fingerprint(self.hash.0.wrapping_add(later.hash.0));
        self.passed += later.passed;
        self.known += later.known;
        self.failed.append(&mut later.failed);
        self.continued.extend(later.continued);
        self.inconclusive.append(&mut later.inconclusive);
        self.over_budget.extend(later.over_budget);
        self.has_reported_state |= later.has_reported_state;
        self.has_state_changed |= later.has_state_changed;
        self.failed_unserved.extend(later.failed_unserved);
        self.events += later.events;
        self.virtual_nanoseconds += later.virtual_nanoseconds;
        self.changes += later.changes;
        self.installed_snapshots += later.installed_snapshots;
        self.unreported_changes += later.unreported_changes;
        self.changes_without_addition += later.changes_without_addition;
        self.changes_without_removal += later.changes_without_removal;
        merge(&mut self.client_errors, later.client_errors, Warned::append);
        self.passed_branches.append(later.passed_branches);
        totals::add_checks(&mut self.passed_checks, later.passed_checks);
        totals::add_faults(&mut self.faults, later.faults);
        totals::add_checks(&mut self.checks, later.checks);
        totals::add_counts(&mut self.allowed, later.allowed);
        merge(&mut self.warnings, later.warnings, Warned::append);
        merge(&mut self.crash_places, later.crash_places, |any, has_crashed| *any |= has_crashed);
        merge(&mut self.logged_problems, later.logged_problems, Warned::append);
        self.branches.append(later.branches);
        totals::add_counts(&mut self.inputs, later.inputs);
        totals::keep_first_seeds(&mut self.first_seeds, later.first_seeds);
        self.richness.append(&mut later.richness);
        self.condensed.append(later.condensed);
    }

    /// Returns the outcomes that end a run without a pass or a known failure.
    pub fn last_outcomes_mut(&mut self) -> impl Iterator<Item = &mut Outcome> {
        let continued = self.continued.values_mut().filter_map(|outcomes| outcomes.last_mut());
        self.failed.iter_mut().chain(&mut self.inconclusive).chain(continued)
    }

    /// Returns the runs that a problem of this computer has ended.
    pub fn ended_by_host(&self) -> impl Iterator<Item = &Outcome> {
        let outcomes = self.inconclusive.iter().chain(self.continued.values().flatten());
        outcomes.filter(|outcome| outcome.verdict.is_ended_by_host())
    }

    /// Replaces a run that [the host has ended](Self::ended_by_host) by `again`, the summary of its seed alone.
    /// The hash is then that of an undisturbed search. Counters keep what happened in the first attempt.
    pub fn repeat(&mut self, again: Self) {
        let seed = again.first_seed;
        let Some(ended) = self.ended_by_host().find(|outcome| outcome.seed == seed).cloned() else { return };
        self.hash = Fingerprint(self.hash.0.wrapping_sub(ended.hash.0));
        self.events = self.events.saturating_sub(ended.events);
        self.failed.retain(|outcome| outcome.seed != seed);
        self.inconclusive.retain(|outcome| outcome.seed != seed);
        self.continued.remove(&seed);
        self.failed_unserved.remove(&seed);
        if seed == self.first_seed {
            self.first_hash = again.first_hash;
        }
        self.append(again);
        self.failed.sort_by_key(|outcome| outcome.seed);
        self.inconclusive.sort_by_key(|outcome| outcome.seed);
    }

    /// Adds a single run to the summary.
    pub fn add(&mut self, seed: u64, report: Report) {
        self.add_continued(seed, Vec::new(), report);
    }

    /// Adds a run that continued after known failures. `outcomes` are those failures, and then the outcome of the
    /// report. If there was no such failure, they may be empty.
    pub fn add_continued(&mut self, seed: u64, outcomes: Vec<Outcome>, report: Report) {
        let mut run = Self::of(seed, report);
        if let [first, later @ ..] = &outcomes[..]
            && !later.is_empty()
        {
            // This is the run that the seed gives by itself.
            run.first_hash = first.hash;
            (run.passed, run.inconclusive, run.failed) = (0, Vec::new(), vec![first.clone()]);
            run.continued.insert(seed, later.to_vec());
        }
        self.note_first_seeds(seed, &run);
        self.append(run);
    }

    /// Notes the seed for everything that its run has reached, unless a lower seed has reached it too.
    fn note_first_seeds(&mut self, seed: u64, run: &Self) {
        let counts = [&run.branches.points, &run.inputs];
        totals::note_reached(&mut self.first_seeds, seed, &run.faults, &run.checks, counts);
        for counter in run.branches.counters.keys() {
            totals::keep_first_seed(&mut self.first_seeds, &counter.to_string(), seed);
        }
    }

    /// The summary of a single run, without its first seeds.
    fn of(seed: u64, report: Report) -> Self {
        let Report { verdict, hash, events, tally, .. } = report;
        let count = |name| report.branches.get(name).copied().unwrap_or(0);
        let richness = Richness {
            events,
            elections: tally.elections,
            acknowledged: report.operations.completed,
            lossy_crashes: tally.lossy_crashes,
            writes: service_branches::WRITES_SUCCEEDED.into_iter().map(count).sum(),
            snapshots: count(service_branches::SNAPSHOT_TAKEN),
        };
        let warning = |text: &str| (text.to_owned(), Warned { runs: 1, seeds: vec![seed], first: None });
        let of_rule = |RuleWarning { rule, event, message }: &RuleWarning| {
            let first = Some((*event, message.clone()));
            ((*rule).to_owned(), Warned { runs: 1, seeds: vec![seed], first })
        };
        let is_over_budget = verdict.inconclusive() == Some(Inconclusive::CheckerBudget);
        let mut summary = Self {
            first_seed: seed,
            first_hash: hash,
            hash,
            events,
            virtual_nanoseconds: u128::from(report.virtual_time.0),
            faults: report.faults,
            checks: report.checks,
            allowed: report.allowed,
            warnings: tally.warnings.all().iter().map(of_rule).collect(),
            changes: tally.changes,
            unreported_changes: if tally.has_reported_members { 0 } else { tally.changes },
            changes_without_addition: if tally.has_added_member { 0 } else { tally.changes },
            changes_without_removal: if tally.has_removed_member { 0 } else { tally.changes },
            installed_snapshots: tally.installed_snapshots + count(service_branches::SNAPSHOT_RESTORED),
            over_budget: is_over_budget.then_some(seed).into_iter().collect(),
            has_reported_state: tally.first_state.is_some(),
            has_state_changed: tally.has_state_changed,
            richness: vec![richness],
            ..Self::default()
        };
        for (point, count) in report.branches {
            totals::set(&mut summary.branches.points, point, count);
        }
        for (counter, count) in report.counters {
            match counter {
                Counter::CrashPlace(hash) => _ = summary.crash_places.insert(format!("{hash:x}"), 0 < count),
                Counter::LoggedProblem(line) => {
                    summary.logged_problems.extend((verdict == Verdict::Pass).then(|| warning(&line)));
                }
                Counter::ClientError(error) => {
                    summary.client_errors.extend((verdict == Verdict::Pass).then(|| warning(&error)));
                }
                Counter::Input(input) => totals::set(&mut summary.inputs, &input, count),
                counter => _ = summary.branches.counters.insert(counter, count),
            }
        }
        // Every report of a service has this counter.
        if verdict == Verdict::Pass && summary.branches.points.contains_key(service_branches::PUT_SUCCEEDED) {
            summary.passed_branches = summary.branches.clone();
            summary.passed_checks = summary.checks.clone();
        }
        let outcome = Outcome { seed, verdict, hash, events, after: Vec::new() };
        match &outcome.verdict {
            Verdict::Pass => summary.passed = 1,
            Verdict::Fail(_) => {
                summary.failed.push(outcome);
                summary.failed_unserved.extend((!tally.has_served).then_some(seed));
            }
            Verdict::Inconclusive(_) => summary.inconclusive.push(outcome),
        }
        summary
    }
}

/// Runs the given seeds in batches on any implementation. `progress` is called with the current
/// summary after each batch, and can return `Break` to stop early.
pub fn explore_implementation(
    program: &Arc<dyn Implementation>,
    seeds: impl RangeBounds<u64>,
    progress: impl FnMut(&Summary) -> ControlFlow<()>,
) -> Summary {
    explore_runs(|seed| run::run_seed_of(program, seed, Keep::default()), seeds, progress)
}

/// Calls `run` for each of the given seeds. `run` must always return the same report for the same
/// seed. If it returns `None` or is interrupted by the [current cutoff](Cutoff::current), the
/// exploration stops, and the summary covers only the earlier seeds.
pub fn explore_runs<R: Into<Option<Report>>>(
    run: impl Fn(u64) -> R + Sync,
    seeds: impl RangeBounds<u64>,
    progress: impl FnMut(&Summary) -> ControlFlow<()>,
) -> Summary {
    let Some((first, last)) = first_and_last(&seeds) else { return Summary::default() };
    explore_listed(run, first..=last, 8 * rayon::current_num_threads(), progress)
}

/// Like [`explore_runs`], but takes a batch size and an ascending sequence of seeds that may have
/// gaps.
pub fn explore_listed<R: Into<Option<Report>>>(
    run: impl Fn(u64) -> R + Sync,
    seeds: impl Iterator<Item = u64>,
    batch: usize,
    mut progress: impl FnMut(&Summary) -> ControlFlow<()>,
) -> Summary {
    let mut seeds = seeds.peekable();
    let mut summary = Summary { first_seed: seeds.peek().copied().unwrap_or(0), ..Summary::default() };
    let cutoff = Cutoff::current();
    let run = |seed: &u64| cutoff.apply(|| run(*seed).into()).flatten();
    while seeds.peek().is_some() {
        let next = seeds.by_ref().take(batch.max(1)).collect::<Vec<_>>();
        // Collected in the order of the seeds, so that the result does not depend on which run
        // ended first.
        let reports = next.par_iter().map(run).collect::<Vec<_>>();
        let is_whole = reports.iter().all(Option::is_some);
        for (seed, report) in next.into_iter().zip(reports.into_iter().map_while(|report| report)) {
            summary.add(seed, report);
        }
        if progress(&summary).is_break() || !is_whole {
            break;
        }
    }
    summary
}

/// The first and the last of these seeds, if there are any.
fn first_and_last(seeds: &impl RangeBounds<u64>) -> Option<(u64, u64)> {
    let first = match seeds.start_bound() {
        Bound::Included(first) => *first,
        Bound::Excluded(before) => before.checked_add(1)?,
        Bound::Unbounded => 0,
    };
    let last = match seeds.end_bound() {
        Bound::Included(last) => *last,
        Bound::Excluded(end) => end.checked_sub(1)?,
        Bound::Unbounded => u64::MAX,
    };
    (first <= last).then_some((first, last))
}

#[cfg(test)]
mod tests {
    use wavetank_process::lack::Lack;

    use super::*;

    #[test]
    fn seeds_are_counted_from_the_first_to_the_last() {
        assert_eq!(first_and_last(&(3..5)), Some((3, 4)));
        assert_eq!(first_and_last(&(u64::MAX..=u64::MAX)), Some((u64::MAX, u64::MAX)));
        assert_eq!((first_and_last(&(3..3)), first_and_last(&(0..0))), (None, None));
        assert_eq!((first_and_last(&..), first_and_last(&(7..))), (Some((0, u64::MAX)), Some((7, u64::MAX))));
    }

    #[test]
    fn an_exploration_ends_before_the_first_seed_that_was_not_run_to_its_end() {
        let run = |seed| {
            (seed != 5).then(|| run::run_seed_of(&wavetank_built_in::reference(), seed, Keep::default()))
        };
        let summary = explore_runs(run, 3..9, |_| ControlFlow::Continue(()));
        assert_eq!((summary.first_seed, summary.runs()), (3, 2));
    }

    #[test]
    fn the_hash_of_an_exploration_depends_on_its_runs_and_not_on_their_order() {
        let hash = |seeds: [u64; 2]| {
            let mut summary = Summary::default();
            for seed in seeds {
                summary.add(seed, run::run_seed_of(&wavetank_built_in::reference(), seed, Keep::default()));
            }
            summary.hash
        };
        assert_eq!(hash([1, 2]), hash([2, 1]));
        assert_ne!(hash([1, 2]), hash([1, 3]));
    }

    #[test]
    fn a_coverage_point_is_no_counter_whatever_its_name() {
        let mut report = run::run_seed_of(&wavetank_built_in::reference(), 1, Keep::default());
        report.branches.insert("input: too long", 2);
        let summary = Summary::of(1, report);
        assert_eq!(summary.branches.count("input: too long"), 2);
        assert_eq!(summary.inputs.get("too long"), None);
    }

    fn stored_and_read(summary: &Summary) -> Summary {
        serde_json::from_str(&serde_json::to_string(summary).unwrap()).unwrap()
    }

    #[test]
    fn stored_counters_do_not_depend_on_their_texts() {
        let branches = Branches {
            points: [("tried: a point".to_owned(), 1)].into(),
            counters: [(Counter::Lack(Lack::listed("a: b").with_detail("c")), 2)].into(),
        };
        let summary = Summary { branches: branches.clone(), passed_branches: branches, ..Summary::default() };
        let read = stored_and_read(&summary);
        assert_eq!((read.branches, read.passed_branches), (summary.branches, summary.passed_branches));
    }

    #[test]
    fn counters_of_other_versions_are_read() {
        let read = |json| serde_json::from_str::<Summary>(json).unwrap().branches;
        let earlier = read(r#"{"branches": {"tried: a": 2, "b": 3}}"#);
        assert_eq!(earlier.counters, [(Counter::Tried("a".to_owned()), 2)].into());
        assert_eq!(earlier.points, [("b".to_owned(), 3)].into());
        let later = read(r#"{"branches": {"new: a": 2}, "counters": [[{"new": "a"}, 2]]}"#);
        assert_eq!((later.count("new: a"), later.counters.len()), (2, 0));
    }

    #[test]
    fn a_stored_doubt_keeps_its_reason() {
        let verdict = Verdict::Inconclusive(Inconclusive::EventLimit.because("it never ends"));
        let outcome = Outcome { seed: 3, verdict, hash: Fingerprint(7), events: 9, after: Vec::new() };
        let summary = Summary { inconclusive: vec![outcome], ..Summary::default() };
        assert_eq!(stored_and_read(&summary).inconclusive[0].verdict, summary.inconclusive[0].verdict);
    }

    #[test]
    fn unexercised_faults_and_checks_fail_verification() {
        let struck = FaultCounters { armed: 1, fired: 1, effective: 1 };
        let decided = CheckCounters { evaluations: 1, non_trivial: 1 };
        let mut summary = Summary { passed: 1, ..Summary::default() };
        summary.faults.insert("crash".to_owned(), struck);
        summary.checks.insert("Votes".to_owned(), decided);
        assert_eq!(summary.verify(), Ok(()));
        summary.faults.insert("pause".to_owned(), FaultCounters { effective: 0, ..struck });
        assert!(summary.verify().unwrap_err().contains("pause"), "{:?}", summary.verify());
        summary.faults.insert("pause".to_owned(), FaultCounters::default());
        assert_eq!(summary.verify(), Ok(()), "what was not armed cannot have mattered");
        summary.checks.insert("Recovery".to_owned(), CheckCounters { non_trivial: 0, ..decided });
        assert!(summary.verify().unwrap_err().contains("Recovery"), "{:?}", summary.verify());
    }
}
