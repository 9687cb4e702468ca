//! Finds the features and questions that an exam no longer tests, although it did when it was accepted.
//!
//! Invariant: chance causes no loss.
//!
//! - Some questions are reached only with lucky timers, and any edit of a Raft may change its timers. So a
//!   question is recorded only if several timer seeds all reach it, and lost only if many all miss it.
//! - Whether a run hangs depends on the host. A question with a hang is neither gained nor lost.
//! - Nor is a question that was not asked, or that the user's fault model leaves out.

use rayon::prelude::*;
use wavetank_sim::{
    limits::cutoff::Cutoff,
    random::{
        swarm::{Amount, FaultModel},
        trial::Feature,
    },
};

use super::{
    catalogue::{self, Question},
    grading::{Answer, Grade, Open, UnderTest, left_out, why_elections_fail},
};
use crate::{
    hangs,
    known::{Difference, TestedList},
};

/// How many timer seeds must all reach a question for it to be recorded, and how many must all miss it for it
/// to be lost. Whatever share of the seeds reaches it, both happen with a probability below 1 in 20,000.
const SEEDS_FOR_GAIN: u64 = 4;
const SEEDS_FOR_LOSS: u64 = 16;

/// The features that are recorded, with their names in the file. The trials of the others depend on random
/// timeouts or requests.
const FEATURES: [(Feature, &str); 9] = [
    (Feature::MembershipChanges, "membership-changes"),
    (Feature::LeadershipTransfers, "leadership-transfers"),
    (Feature::Campaigns, "campaigns"),
    (Feature::PreVotes, "pre-votes"),
    (Feature::Snapshots, "snapshots"),
    (Feature::Leases, "leases"),
    (Feature::CheckQuorum, "check-quorum"),
    (Feature::SmallBatches, "message-size-limit"),
    (Feature::ReadsWithoutLog, "reads-without-log"),
];

/// An exam, and the list that it is compared with.
struct Comparison<'a> {
    under_test: &'a UnderTest<'a>,
    /// The features whose requests have no effect.
    ignored: &'a [Feature],
    list: TestedList,
    /// The faults that the implementation would get if the user had turned none off.
    usual_model: FaultModel,
}

impl UnderTest<'_> {
    /// Tells the gate which questions were not reached, and what has been gained or lost.
    pub(super) fn report_losses(&self, answers: &[Answer], ignored: &[Feature], end: &Cutoff) {
        let Some(list) = self.gate.tested_list() else { return };
        // Such an exam does not pass anyway, and says nothing about single questions.
        let is_broken = |answer: &Answer| answer.is_unrepeatable || answer.reason(Open::NotAsked).is_some();
        if answers.iter().flat_map(Answer::cases).any(is_broken) || why_elections_fail(answers).is_some() {
            return;
        }
        let is_whole = answers.len() == catalogue::names().len();
        let difference = end.apply(|| {
            let comparison = Comparison { under_test: self, ignored, list, usual_model: self.usual_model() };
            answers.iter().for_each(|answer| comparison.report_unreached(answer));
            comparison.difference(answers, if is_whole { &FEATURES } else { &[] }, end)
        });
        match difference {
            Some(difference) => self.gate.note_difference(difference),
            None => self.gate.note_interrupted_comparison(),
        }
    }

    fn usual_model(&self) -> FaultModel {
        let mut model = FaultModel::default();
        // `Harness` itself turns the changes off for a Raft that refuses them.
        if self.tested.model.changes == Amount::NONE && self.tested.lacks(Feature::MembershipChanges) {
            model.changes = Amount::NONE;
        }
        model
    }
}

impl Comparison<'_> {
    fn report_unreached(&self, answer: &Answer) {
        if !answer.is_listed {
            return;
        }
        // An entry must not lose its question because of unlucky timers.
        let is_unreached = |case: &&Answer| {
            let is_open = matches!(case.grade, Grade::Open(Open::NotReached | Open::NotSupported, _));
            is_open && !self.is_turned_off(&case.question) && self.is_always(&[case], false, SEEDS_FOR_LOSS)
        };
        let gate = self.under_test.gate;
        let name = answer.question.name();
        let unreached = Vec::from_iter(answer.cases().filter(is_unreached));
        for case in &unreached {
            gate.note_unreached(name, Some(case.question.case_name()));
        }
        if unreached.len() == answer.cases().count() {
            gate.note_unreached(name, None);
        }
    }

    fn difference(&self, answers: &[Answer], features: &[(Feature, &str)], end: &Cutoff) -> Difference {
        let holds = |condition: &dyn Fn() -> bool| end.apply(condition) == Some(true);
        let lost_features =
            features.par_iter().filter(|(feature, name)| holds(&|| self.loses_feature(*feature, name)));
        let gained_features =
            features.par_iter().filter(|(feature, name)| holds(&|| self.gains_feature(*feature, name)));
        let lost = answers.par_iter().filter(|answer| holds(&|| self.loses_question(answer)));

        let is_gained = |answer: &&Answer| holds(&|| self.gains_question(answer));
        // Each gain costs several runs, and one is enough to show that the list is incomplete.
        let gained = match self.under_test.gate.accepts() {
            true => answers.par_iter().filter(is_gained).collect(),
            false => Vec::from_iter(answers.iter().find(is_gained)),
        };
        let name_of = |answer: &Answer| answer.question.name().to_owned();
        Difference {
            gained_features: gained_features.map(|(_, name)| (*name).to_owned()).collect(),
            gained_questions: gained.into_iter().map(name_of).collect(),
            lost_features: lost_features.map(|(_, name)| (*name).to_owned()).collect(),
            lost_questions: lost.map(|answer| (name_of(answer), why_untested(answer))).collect(),
        }
    }

    fn is_missing(&self, feature: Feature) -> bool {
        self.ignored.contains(&feature) || self.under_test.tested.lacks(feature)
    }

    fn loses_feature(&self, feature: Feature, name: &str) -> bool {
        self.list.features.contains(name) && self.is_missing(feature)
    }

    fn gains_feature(&self, feature: Feature, name: &str) -> bool {
        !self.list.features.contains(name)
            && !self.is_missing(feature)
            && self.under_test.tested.has(feature) == Some(true)
    }

    fn loses_question(&self, answer: &Answer) -> bool {
        // A new failure has its own report, which says more.
        let has_failed =
            |case: &Answer| matches!(case.grade, Grade::Failed(_) | Grade::Open(Open::Endless, _));
        let is_explained =
            |case: &Answer| case.has_hung || has_failed(case) || self.is_turned_off(&case.question);
        self.list.questions.contains_key(answer.question.name())
            && !answer.cases().any(|case| tests_its_rule(case) || is_explained(case))
            && self.is_always(&Vec::from_iter(answer.cases()), false, SEEDS_FOR_LOSS)
    }

    fn gains_question(&self, answer: &Answer) -> bool {
        !self.list.questions.contains_key(answer.question.name())
            && !answer.cases().any(|case| case.has_hung)
            && answer.cases().any(tests_its_rule)
            && self.is_always(&Vec::from_iter(answer.cases()), true, SEEDS_FOR_GAIN)
    }

    /// Whether each of the first timer seeds gives these cases of a question this result, as the exam's own seed has.
    fn is_always(&self, cases: &[&Answer], is_tested: bool, seeds: u64) -> bool {
        let own_seed = cases[0].question.scenario.cluster().timer_seed;
        let mut other_seeds = (0..seeds).filter(|seed| *seed != own_seed);
        other_seeds.all(|seed| self.is_tested_with(cases, seed) == Some(is_tested))
    }

    /// Asks a question again with other timers. `None` if a run hangs, is cut off, or is ended by the host.
    fn is_tested_with(&self, cases: &[&Answer], timer_seed: u64) -> Option<bool> {
        for case in cases {
            let mut question = case.question.clone();
            question.scenario.cluster_mut().timer_seed = timer_seed;
            let ask = || Cutoff::current().apply(|| self.under_test.answer_once(&question));
            let (Some(mut again), false) = hangs::noticed(ask) else { return None };
            again.reason(Open::NotAsked).is_none().then_some(())?;
            again.discount(self.ignored);
            if tests_its_rule(&again) {
                return Some(true);
            }
        }
        Some(false)
    }

    /// Whether only the user's fault model leaves out this case.
    fn is_turned_off(&self, case: &Question) -> bool {
        let tested = self.under_test.tested;
        let is_left_out = |model| left_out(case, model, &*tested.program).is_some();
        is_left_out(&tested.model) && !is_left_out(&self.usual_model)
    }
}

/// A failure before the decisive steps shows nothing about the question's own rule.
fn tests_its_rule(case: &Answer) -> bool {
    match case.grade {
        Grade::Passed => true,
        Grade::Failed(_) | Grade::Known(_) => case.was_decisive,
        Grade::Open(..) => false,
    }
}

fn why_untested(answer: &Answer) -> String {
    match answer.open_result() {
        Some((result, why)) => format!("{result}: {why}"),
        None => "a known failure stops it".to_owned(),
    }
}
