//! Completes the [record](Evidence) of a search, and reads its verdict from there.

use wavetank_sim::{
    cluster::profile::Scope,
    random::{explore::Summary, run::Inconclusive, trial::Feature},
};

use super::{
    Findings, Search,
    seeds::{Enough, Runs},
};
use crate::{
    evidence::{Evidence, JobVerdict, Lack, Reason, Topic, Weight, features, state},
    exam::{Answer, Overall, catalogue},
    figures::{count, duration},
};

/// If the time limit ends a search before it has done this share of its work, it is inconclusive.
const LEAST_WORK_PERCENT: u64 = 50;

impl Search<'_> {
    /// Records the features that the implementation declares or accepts, and that have no effect. No time limit ends
    /// these trials, since they decide the verdict.
    pub(super) fn try_features(&self, found: &mut Findings) {
        // A failure says more, and so do runs without a verdict.
        let has_result = |topic| found.evidence.seen(topic).next().is_some();
        let has_worked = has_result(Topic::Run) || has_result(Topic::Question);
        if found.has_failed() || found.asked.is_hopeless || !has_worked {
            return;
        }
        // A few questions that were asked by name are not about the other features.
        let is_whole = found.runs.is_some() || self.questions.len() == catalogue::names().len();
        let tried = self.interrupt.apply(|| {
            let mut tried =
                if is_whole { features::broken_declarations(self.tested) } else { Evidence::default() };
            self.doubt_ignored_requests(found, &mut tried);
            match found.runs.as_ref() {
                // Stored runs keep the verdict of their own exploration.
                Some(_) if self.seeds.is_none() => (),
                Some(runs) => {
                    features::claim_operations(
                        runs.summary.figures().total().acknowledged,
                        self.tested,
                        &mut tried,
                    );
                    state::record_runs(&runs.summary, self.tested, &mut tried);
                }
                None => {
                    state::doubt_by_trial(self.tested, &mut tried);
                    if is_whole {
                        doubt_basics(&found.asked.answers, &mut tried);
                    }
                }
            }
            tried
        });
        match tried {
            Some(tried) => found.evidence.append(tried),
            None if found.outcome() == JobVerdict::Passed => {
                let why = "the search was interrupted before it had tried the implementation's features";
                found.evidence.doubts(Topic::Feature, "all", Inconclusive::Interrupted.because(why));
            }
            None => (),
        }
    }

    fn doubt_ignored_requests(&self, found: &Findings, tried: &mut Evidence) {
        // Stored runs keep the doubts that their own exploration has stored.
        if self.questions.is_empty() && self.seeds.is_none() {
            return;
        }
        let is_open_in_runs = |feature: Feature| {
            let is_seen = found.evidence.seen(Topic::Feature).any(|(name, _)| name == feature.to_string());
            // Questions, and the effects in runs, only show that a request works with some values of the settings.
            let is_shown = (is_seen || !self.questions.is_empty()) && !self.tested.has_varying_settings();
            // A run fails if its clients get no answer.
            let is_checked = matches!(feature, Feature::ReadsWithoutLog | Feature::Writes);
            found.runs.is_some() && !is_shown && !is_checked
        };
        let is_wanted = |feature: &Feature| !features::is_turned_off(*feature, &self.tested.model);
        let mut ignored = Vec::new();
        for feature in Feature::REQUESTED.into_iter().filter(is_wanted) {
            if found.asked.ignored.contains(&feature) || is_open_in_runs(feature) {
                let scope = self.tested.profile().scope(|profile| profile.ignores(feature));
                features::doubt_ignored(feature, &scope, self.tested, tried);
                ignored.extend((scope != Scope::Never).then_some(feature));
            }
        }
        if let Some(runs) = found.runs.as_ref().filter(|_| !ignored.contains(&Feature::MembershipChanges)) {
            features::doubt_lost_changes(&runs.summary, self.tested, tried);
        }
    }

    /// Records that a time limit or a signal has cut off the trials that explain what was not tested.
    pub(super) fn record_cut_trials(&self, evidence: &mut Evidence) {
        let reason =
            if self.interrupt.is_due() { "was interrupted" } else { "was cut off: increase --shrink" };
        let text = format!("some warnings may be missing, because the search for them {reason}");
        evidence.lacks(Topic::Feature, "trials", Reason::Other, Lack::warning(text));
    }

    /// Records that the time limit has ended the runs before their amount of work.
    pub(super) fn record_work(&self, summary: &Summary, evidence: &mut Evidence) {
        let Some(Enough::Events(wanted)) = self.seeds.as_ref().map(|seeds| seeds.enough) else { return };
        // Failures and signals end a search early too, and have their own reports.
        if summary.failed.is_empty() && !self.interrupt.is_due() {
            record_share(summary.events, wanted, evidence);
        }
    }
}

/// An exam without runs needs an election and a write. It has no questions for some sizes of clusters.
fn doubt_basics(answers: &[Answer], evidence: &mut Evidence) {
    let mut basics = answers.iter().filter(|answer| answer.question.is_basic());
    if let Some((_, why)) = basics.find_map(Answer::open_result) {
        let why = format!(
            "the questions about a first election and a first write were not both asked: {why}. Use random runs"
        );
        evidence.doubts(Topic::Question, "basics", Inconclusive::ImpossibleScenario.because(why));
    }
}

fn record_share(done: u64, wanted: u64, evidence: &mut Evidence) {
    let percent = 100 * done / wanted;
    if percent < LEAST_WORK_PERCENT {
        let why =
            format!("the random runs timed out when {percent}% complete. Choose their time with --until");
        evidence.doubts(Topic::Run, "remaining", Inconclusive::Interrupted.because(why));
    } else if percent < 100 {
        // Another computer would have made more runs.
        let text =
            format!("the random runs timed out when {percent}% complete: use --until 20m to allow more time");
        evidence.lacks(Topic::Run, "remaining", Reason::NotReached, Lack::warning(text));
    }
}

/// Records what may have changed unnoticed since the results that a resumed search has taken over.
fn record_unseen_inputs(runs: &Runs, evidence: &mut Evidence) {
    if runs.taken_over.as_ref().is_some_and(|taken| taken.has_unseen_inputs) {
        let text = "wavetank cannot see here which files the implementation reads apart from its code. If one has \
                    changed, use a new folder";
        evidence.lacks(Topic::Build, "inputs", Reason::Other, Lack::warning(text));
    }
}

/// Records the seeds that a signal or a time limit has left without a result.
fn record_remaining(runs: &Runs, evidence: &mut Evidence) {
    if runs.is_interrupted {
        evidence.lacks(Topic::Run, "remaining", Reason::Undecided, Lack::doubt("the search was interrupted"));
    }
    if let left @ 1.. = runs.left_by_time_limit() {
        let text =
            format!("{}: not run before the time limit, and therefore not tested", count(left, "seed"));
        evidence.lacks(Topic::Run, "remaining", Reason::NotReached, Lack::warning(text));
    }
    for &(seed, time) in &runs.unfinished {
        let time = duration(time);
        let text = format!(
            "seed {seed} was cut off after {time}, far longer than other seeds take, and may be stuck"
        );
        evidence.lacks(Topic::Run, "unfinished", Reason::CutOff(seed), Lack::warning(text));
    }
}

impl Findings {
    /// Records what the end of the search shows: the seeds without a result, and the objection of the known failures.
    pub(super) fn record_end(&mut self) {
        if let Some(runs) = &self.runs {
            record_remaining(runs, &mut self.evidence);
            record_unseen_inputs(runs, &mut self.evidence);
        }
        self.known.record_in(&mut self.evidence);
    }

    fn has_failed_run(&self) -> bool {
        self.runs.as_ref().is_some_and(|runs| !runs.summary.failed.is_empty())
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.has_failed_run() || self.asked.has_failed()
    }

    /// The verdict of the whole search.
    pub(crate) fn outcome(&self) -> JobVerdict {
        self.evidence.verdict(self.has_failed())
    }

    /// The verdict without the results of the questions.
    pub(crate) fn outcome_of_runs(&self) -> JobVerdict {
        self.evidence.without(Topic::Question).verdict(self.has_failed_run())
    }

    /// Why the search does not pass even if no question and no run has failed.
    pub(crate) fn objection(&self) -> Option<String> {
        self.evidence.objection(self.has_failed())
    }

    /// Whether the implementation lacks a feature that it declares.
    pub(crate) fn breaks_declaration(&self) -> bool {
        self.evidence.missing().any(|it| it.topic == Topic::Feature && it.lack.weight == Weight::Failure)
    }

    /// What the report of an exam needs beside its answers.
    pub(crate) fn overall(&self) -> Overall<'_> {
        Overall {
            outcome: self.outcome(),
            objection: self.objection(),
            breaks_declaration: self.breaks_declaration(),
            evidence: &self.evidence,
            known: &self.known,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_limit_that_leaves_most_work_undone_makes_passing_runs_inconclusive() {
        let outcome = |events| {
            let mut evidence = Evidence::default();
            evidence.claim(Topic::Run);
            evidence.saw(Topic::Run, "passed", 8);
            record_share(events, 1_000, &mut evidence);
            evidence.verdict(false)
        };
        assert_eq!(outcome(499), JobVerdict::Inconclusive);
        assert_eq!(outcome(500), JobVerdict::Passed);
    }
}
