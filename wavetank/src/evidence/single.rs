//! Records the jobs that are no searches, which consist of single runs.

mod idle;

use wavetank_sim::{
    cluster::{event::Event, implementation::Capability, trial::ReportedState},
    random::{
        run::{Inconclusive, Verdict},
        trial::Feature,
    },
};

use super::{Evidence, JobVerdict, Lack, Reason, Topic, Weight, features, state};
use crate::{
    files::scenario::{Scenario, folder::LeftOut},
    tested::Tested,
};

impl Evidence {
    /// The record of a job that is this one run.
    pub(crate) fn of_run(name: &str, verdict: &Verdict, steps: u64) -> Self {
        let mut evidence = Self::default();
        evidence.claim(Topic::Run);
        match verdict {
            Verdict::Inconclusive(doubt) => evidence.doubts(Topic::Run, name, doubt.clone()),
            Verdict::Pass if steps == 0 => {
                evidence.lacks(
                    Topic::Run,
                    name,
                    Reason::Other,
                    Lack::listed(format!("{name}: it has no steps")),
                );
            }
            Verdict::Pass | Verdict::Fail(_) => evidence.saw(Topic::Run, name, steps),
        }
        evidence
    }

    /// The [doubts](Self::doubt) about a scenario or a scope that makes a request which the implementation always
    /// ignores, or a write that changes no state.
    pub(crate) fn of_requests(scenario: &Scenario, tested: &Tested, verdict: &Verdict) -> Self {
        let mut evidence = Self::default();
        let profile = tested.profile_with(&scenario.cluster().settings);
        for feature in Feature::REQUESTED {
            if *verdict == Verdict::Pass
                && features::is_requested_in(scenario, feature)
                && profile.ignores(feature)
            {
                features::doubt_ignored(
                    feature,
                    &profile.scope(|it| it.ignores(feature)),
                    tested,
                    &mut evidence,
                );
            }
        }
        let writes_in_vain = || {
            let is_unchanged = |state| matches!(state, ReportedState::Constant | ReportedState::Missing);
            features::is_requested_in(scenario, Feature::Writes)
                && tested.program.offers(Capability::VisibleState)
                && profile.reported_state().is_some_and(is_unchanged)
        };
        if *verdict == Verdict::Pass && writes_in_vain() {
            state::doubt_by_trial(tested, &mut evidence);
        }
        evidence
    }

    /// The doubt about a scenario that was played with this trace, if the Raft has done nothing.
    pub(crate) fn of_trace(scenario: &Scenario, tested: &Tested, verdict: &Verdict, trace: &[Event]) -> Self {
        let mut evidence = Self::default();
        if *verdict == Verdict::Pass
            && let Some(doubt) = idle::idle_raft(scenario, tested, trace)
        {
            evidence.doubts(Topic::Run, scenario.path(), doubt);
        }
        evidence
    }

    /// The record of the values of settings with which a scope was not searched.
    pub(crate) fn of_other_values(scope: &Scenario, tested: &Tested) -> Self {
        let mut evidence = Self::default();
        features::list_other_values(scope.path(), &scope.cluster().settings, tested, &mut evidence);
        evidence
    }

    /// Returns a verdict, unless it is a pass and this record has a doubt. The evidence for a pass is left to the record
    /// of the whole job.
    pub(crate) fn doubt(&self, verdict: Verdict) -> Verdict {
        let has_doubt = self.missing().any(|missing| Weight::Doubt <= missing.lack.weight);
        if has_doubt { self.confirm(verdict) } else { verdict }
    }

    /// Returns the verdict of the job's only run, unless that is a pass without evidence.
    pub(crate) fn confirm(&self, verdict: Verdict) -> Verdict {
        if verdict != Verdict::Pass || self.verdict(false) == JobVerdict::Passed {
            return verdict;
        }
        let reasons = Vec::from_iter(self.objection(false).into_iter().chain(self.untested_lines()));
        let kind = self.missing().find_map(|missing| match missing.reason {
            Reason::Allowable(kind) if missing.is_objection() => Some(kind),
            _ => None,
        });
        Verdict::Inconclusive(kind.unwrap_or(Inconclusive::ImpossibleScenario).because(reasons.join("\n")))
    }

    /// Records something that looks like input, but is not run.
    pub(crate) fn leave_out(&mut self, LeftOut { path, reason }: &LeftOut) {
        let name = path.display().to_string();
        self.lacks(Topic::File, &name, Reason::Other, Lack::listed(format!("{name}: {reason}")));
    }

    /// A line for each lack that is only listed.
    pub(crate) fn untested_lines(&self) -> Vec<String> {
        self.untested().iter().map(|alike| format!("not tested: {}", alike.text(""))).collect()
    }
}
