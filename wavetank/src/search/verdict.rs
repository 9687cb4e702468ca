//! Decides whether a search has passed. `Harness` and every subcommand take their verdict from here.
//!
//! A search without failures can still fail to pass, because it has not tested the essentials.

use wavetank_sim::{
    checking::names,
    random::{
        explore::Summary,
        fault_injector::FaultKind,
        run::{Doubt, Inconclusive},
        trial::Feature,
    },
};

use super::{
    Findings, Search, gaps,
    seeds::{Enough, Runs},
};
use crate::{
    exam::{Overall, SearchOutcome, catalogue},
    known::Objection,
};

/// If the time limit ends a search before it has done this share of its work, it is inconclusive.
const LEAST_WORK_PERCENT: u64 = 50;

/// A Raft may refuse or lose many membership changes in a run with faults, but not this many in a row.
const MANY_CHANGES: u64 = 50;

/// In at most this share of an application's runs, the check of the replies may use up its budget. A correct
/// application has a few such runs with any affordable budget, because the search is exponential.
const MOST_UNCHECKED_PERCENT: u64 = 10;

impl Search<'_> {
    /// Describes each feature that the implementation declares, and refuses in a cluster without faults.
    pub(super) fn refused_features(&self, found: &Findings) -> Vec<String> {
        // A few questions that were asked by name are not about the other features, and a failure says more.
        let is_whole = found.runs.is_some() || self.questions.len() == catalogue::names().len();
        if !is_whole || found.outcome() == SearchOutcome::Failed || found.asked.is_hopeless {
            return Vec::new();
        }
        let declared = self.tested.program.declaration();
        let claims = [
            (Feature::MembershipChanges, declared.claims_changes()),
            (Feature::Snapshots, declared.claims_snapshots),
        ];
        let is_refused = |feature| self.interrupt.apply(|| self.tested.has(feature)) == Some(Some(false));
        let refused = claims.into_iter().filter(|(feature, is_claimed)| *is_claimed && is_refused(*feature));
        let describe = |(feature, _)| {
            format!(
                "{} declares {feature}, but its leader refuses every request for one in a cluster without \
                 faults. Fix the refusal, or remove the declaration",
                self.tested.name()
            )
        };
        refused.map(describe).collect()
    }

    /// Returns the reasons why these runs would be inconclusive even without a failure.
    pub(super) fn doubts(&self, summary: &Summary) -> Vec<Doubt> {
        let mut doubts = Vec::from_iter(nothing_verified(summary));
        doubts.extend(self.work_undone(summary));
        doubts.extend(self.changes_without_effect(summary));
        if self.tested.is_application {
            doubts.extend(constant_state(summary));
            doubts.extend(unchecked_replies(summary));
        }
        // Without a passing run, everything would be in doubt.
        let evidence = summary.evidence(&*self.tested.program).filter(|_| 0 < summary.passed);
        let messages = evidence.into_iter().flat_map(|evidence| evidence.doubts);
        doubts.extend(messages.map(|message| Inconclusive::UncheckedService.because(message)));
        doubts
    }

    /// A trial misses a Raft that accepts each change at first, and refuses or drops it later.
    fn changes_without_effect(&self, summary: &Summary) -> Option<Doubt> {
        let requested = summary.faults.get(FaultKind::Change.name())?.fired;
        let is_untested = summary.changes == 0 && MANY_CHANGES <= requested;
        (is_untested && self.tested.program.declaration().claims_changes()).then(|| {
            Inconclusive::IneffectiveChanges.because(format!(
                "{} declares membership changes, but none of the {requested} requested ones took effect. Check \
                 that it appends them to its log, or remove the declaration",
                self.tested.name()
            ))
        })
    }

    fn work_undone(&self, summary: &Summary) -> Option<Doubt> {
        let Enough::Events(wanted) = self.seeds.as_ref()?.enough else { return None };
        // Failures and signals end a search early too, and have their own reports.
        let has_timed_out = summary.failed.is_empty() && !self.interrupt.is_due();
        too_little_work(summary.events, wanted).filter(|_| has_timed_out)
    }
}

fn too_little_work(done: u64, wanted: u64) -> Option<Doubt> {
    let percent = 100 * done / wanted;
    (percent < LEAST_WORK_PERCENT).then(|| {
        Inconclusive::Interrupted.because(format!(
            "the random runs timed out when {percent}% complete. Choose their time with --until"
        ))
    })
}

pub(super) fn nothing_verified(summary: &Summary) -> Option<Doubt> {
    (summary.passed == 0 && 0 < summary.known).then(|| {
        Inconclusive::NoRunPassed.because("no run passed: each ended early, so these runs verify nothing. Run more seeds, or leave out the fault \
         that the known failure needs")
    })
}

fn constant_state(summary: &Summary) -> Option<Doubt> {
    // This check counts as exercised even if all the states that it has compared are one constant.
    let has_compared =
        summary.checks.get(names::STATE_MACHINE_SAFETY).is_some_and(|check| 0 < check.non_trivial);
    (has_compared && !summary.has_state_changed).then(|| {
        Inconclusive::ConstantState.because("the application's `state` never changed, so replicas that differ are not noticed. Return the data itself \
         from `state`, not a lock around it, and generate commands that change it")
    })
}

fn unchecked_replies(summary: &Summary) -> Option<Doubt> {
    let unchecked = summary.over_budget.len() as u64;
    let runs = summary.runs();
    (MOST_UNCHECKED_PERCENT * runs < 100 * unchecked).then(|| {
        Inconclusive::UncheckedReplies.because(format!(
            "in {unchecked} of {runs} runs, the check of the replies used up its budget and skipped the rest. Spread \
             the commands over more keys, or generate fewer different commands"
        ))
    })
}

impl Findings {
    /// The verdict of the whole search.
    pub(crate) fn outcome(&self) -> SearchOutcome {
        let answers = &self.asked.answers;
        let of_questions =
            if answers.is_empty() { SearchOutcome::Passed } else { SearchOutcome::of(answers) };
        of_questions.max(self.outcome_of_runs())
    }

    /// What the report of an exam needs beside its answers.
    pub(crate) fn overall(&self) -> Overall<'_> {
        let batches =
            gaps::by_reason(&self.gaps).into_iter().find(|alike| alike.first.name == gaps::PARTIAL_BATCH);
        Overall {
            outcome: self.outcome(),
            objection: self.objection().map(|(_, reason)| reason),
            refuses_feature: !self.refused_features.is_empty(),
            untested: batches.map(|alike| alike.text("")),
            blind_spots: &self.blind_spots,
            known: &self.known,
        }
    }

    /// The verdict without the results of the questions.
    pub(crate) fn outcome_of_runs(&self) -> SearchOutcome {
        let outcome = |runs: &Runs| runs.outcome(self.accepts_inconclusive_runs);
        let of_runs = self.runs.as_ref().map_or(SearchOutcome::Passed, outcome);
        self.objection().map_or(of_runs, |(outcome, _)| outcome.max(of_runs))
    }

    /// Why the search does not pass even if no question and no run has failed, and the verdict that follows.
    pub(crate) fn objection(&self) -> Option<(SearchOutcome, String)> {
        let has_failed = self.runs.as_ref().is_some_and(|runs| !runs.summary.failed.is_empty());
        if !self.refused_features.is_empty() {
            return Some((SearchOutcome::Failed, self.refused_features.join("\n")));
        }
        match &self.known.objection {
            Some(Objection::TooFrequent(reason)) => Some((SearchOutcome::Failed, reason.clone())),
            Some(Objection::Inconclusive(reason)) => Some((SearchOutcome::Inconclusive, reason.clone())),
            // Failures end runs early, so what these have not tested is no news.
            None if has_failed || self.doubts.is_empty() => None,
            None => {
                let messages = Vec::from_iter(self.doubts.iter().map(|doubt| doubt.message.as_str()));
                Some((SearchOutcome::Inconclusive, messages.join("\n")))
            }
        }
    }
}

impl Runs {
    fn outcome(&self, accepts_inconclusive_runs: bool) -> SearchOutcome {
        let Summary { failed, inconclusive, passed, known, .. } = &self.summary;
        let has_open_runs = !inconclusive.is_empty() && !accepts_inconclusive_runs;
        if !failed.is_empty() {
            SearchOutcome::Failed
        } else if has_open_runs || self.is_interrupted || passed + known == 0 {
            SearchOutcome::Inconclusive
        } else {
            SearchOutcome::Passed
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_limit_that_leaves_most_work_undone_makes_passing_runs_inconclusive() {
        let outcome = |events| {
            let runs =
                Runs { summary: Summary { passed: 8, events, ..Summary::default() }, ..Runs::default() };
            let doubts = Vec::from_iter(too_little_work(events, 1_000));
            Findings { runs: Some(runs), doubts, ..Findings::default() }.outcome()
        };
        assert_eq!(outcome(499), SearchOutcome::Inconclusive);
        assert_eq!(outcome(500), SearchOutcome::Passed);
    }
}
