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

/// What has become of a feature or a question, compared with the list.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Shift {
    Gained,
    Lost,
}

/// An exam, and the list that it is compared with.
struct Comparison<'a> {
    under_test: &'a UnderTest<'a>,
    /// The features whose requests have no effect.
    ignored: &'a [Feature],
    list: TestedList,
    /// Whether this exam adds to the list.
    records: bool,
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
            let records = is_whole && self.gate.accepts();
            let comparison =
                Comparison { under_test: self, ignored, list, records, usual_model: self.usual_model() };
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
        let mut difference = Difference::default();
        let shifts =
            features.par_iter().map(|(feature, name)| end.apply(|| self.of_feature(*feature, name))?);
        for (shift, (_, name)) in shifts.collect::<Vec<_>>().into_iter().zip(features) {
            match shift {
                Some(Shift::Gained) => _ = difference.gained_features.insert((*name).to_owned()),
                Some(Shift::Lost) => _ = difference.lost_features.insert((*name).to_owned()),
                None => (),
            }
        }
        let shifts = answers.par_iter().map(|answer| end.apply(|| self.of_question(answer))?);
        for (shift, answer) in shifts.collect::<Vec<_>>().into_iter().zip(answers) {
            let name = answer.question.name().to_owned();
            match shift {
                Some(Shift::Gained) => _ = difference.gained_questions.insert(name),
                Some(Shift::Lost) => _ = difference.lost_questions.insert(name, why_untested(answer)),
                None => (),
            }
        }
        difference
    }

    fn of_feature(&self, feature: Feature, name: &str) -> Option<Shift> {
        let tested = self.under_test.tested;
        let is_missing = || self.ignored.contains(&feature) || tested.lacks(feature);
        if self.list.features.contains(name) {
            return is_missing().then_some(Shift::Lost);
        }
        let is_gained = self.records && !is_missing() && tested.has(feature) == Some(true);
        is_gained.then_some(Shift::Gained)
    }

    fn of_question(&self, answer: &Answer) -> Option<Shift> {
        if answer.cases().any(|case| case.has_hung) {
            return None;
        }
        let cases = Vec::from_iter(answer.cases());
        let is_listed = self.list.questions.contains_key(answer.question.name());
        if answer.cases().any(tests_its_rule) {
            let is_gained = self.records && !is_listed && self.is_always(&cases, true, SEEDS_FOR_GAIN);
            return is_gained.then_some(Shift::Gained);
        }
        // A new failure has its own report, which says more.
        let has_failed =
            |case: &Answer| matches!(case.grade, Grade::Failed(_) | Grade::Open(Open::Endless, _));
        let is_explained = answer.cases().any(|case| has_failed(case) || self.is_turned_off(&case.question));
        let is_lost = is_listed && !is_explained && self.is_always(&cases, false, SEEDS_FOR_LOSS);
        is_lost.then_some(Shift::Lost)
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
