//! The features and questions that an accepted exam has tested.
//!
//! A question that is not reached fails nothing. So without this list, a gate would stay green when a
//! Raft loses a feature. `exam/losses.rs` compares an exam with the list, and returns the [`Difference`].
//!
//! Invariant: an update of wavetank never causes a loss. A question counts only while it has its recorded
//! fingerprint, and a list only while it has the current [`GRADING`].

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write as _,
};

use serde::Deserialize;

use super::{Questions, unique};
use crate::report;

/// Raise this number if a change of the steps, the grading or the trials may leave an unchanged Raft with
/// fewer features or reached questions. Lists with another number are ignored until they are accepted again.
const GRADING: u64 = 2;

/// The most lost questions that a message names.
const NAMED_QUESTIONS: usize = 5;

/// What one command or test has tested when its results were accepted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct TestedList {
    grading: u64,
    #[serde(default)]
    pub(crate) features: BTreeSet<String>,
    /// The name and the fingerprint of each question.
    #[serde(default, deserialize_with = "unique::map")]
    pub(crate) questions: BTreeMap<String, String>,
    /// The questions with a known failure, which tell apart the Rafts that share the file's entries. `None` until a
    /// whole exam has recorded them.
    #[serde(default)]
    pub(super) failing: Option<BTreeSet<String>>,
    #[serde(skip)]
    pub(super) comments: Vec<String>,
}

/// How an exam differs from its list. What it has not asked or cannot decide is neither gained nor lost.
/// Unless the exam is accepted, the gains may be incomplete.
#[derive(Debug, Default)]
pub(crate) struct Difference {
    pub(crate) gained_features: BTreeSet<String>,
    pub(crate) gained_questions: BTreeSet<String>,
    pub(crate) lost_features: BTreeSet<String>,
    /// The name of each question, and its result now.
    pub(crate) lost_questions: BTreeMap<String, String>,
}

impl TestedList {
    /// Returns the part of the list that this version of wavetank can compare with.
    pub(super) fn comparable(&self, current: &Questions) -> Self {
        if self.grading != GRADING {
            let Self { failing, comments, .. } = self.clone();
            return Self { grading: GRADING, failing, comments, ..Self::default() };
        }
        let mut list = self.clone();
        list.questions.retain(|name, recorded| current.fingerprints.get(name.as_str()) == Some(recorded));
        list
    }

    pub(super) fn remove_losses(&mut self, difference: &Difference) {
        self.features.retain(|name| !difference.lost_features.contains(name));
        self.questions.retain(|name, _| !difference.lost_questions.contains_key(name));
    }

    /// Adds what an exam has gained, and removes what this version cannot compare with.
    pub(super) fn add_gains(&mut self, difference: &Difference, current: &Questions) {
        *self = self.comparable(current);
        self.features.extend(difference.gained_features.iter().cloned());
        for name in &difference.gained_questions {
            self.questions.insert(name.clone(), current.fingerprints[name.as_str()].clone());
        }
    }

    /// Returns the fields as the file has them. With one item on each line, a diff shows exactly what was lost.
    pub(super) fn lines(&self) -> Vec<String> {
        let mut lines = vec![format!("grading: {},", self.grading), "features: [".to_owned()];
        lines.extend(self.features.iter().map(|name| format!("    {name:?},")));
        lines.extend(["],", "questions: {"].map(str::to_owned));
        lines.extend(
            self.questions.iter().map(|(name, fingerprint)| format!("    {name:?}: {fingerprint:?},")),
        );
        lines.push("},".to_owned());
        if let Some(failing) = &self.failing {
            lines.push("failing: [".to_owned());
            lines.extend(failing.iter().map(|name| format!("    {name:?},")));
            lines.push("],".to_owned());
        }
        lines
    }
}

impl Difference {
    /// Describes what is no longer tested, if there is anything.
    pub(super) fn losses(&self) -> Option<String> {
        let features = self.lost_features.iter().map(|name| format!("the feature {name}"));
        let losses = Vec::from_iter(features.chain(self.question_losses()));
        (!losses.is_empty()).then(|| losses.join(" and "))
    }

    /// Describes one thing that is tested and not in the list, if there is any.
    pub(super) fn first_gain(&self) -> Option<String> {
        let feature = self.gained_features.first().map(|name| format!("the feature {name}"));
        feature.or_else(|| self.gained_questions.first().map(|name| format!("the question {name}")))
    }

    fn question_losses(&self) -> Option<String> {
        let (first, result) = self.lost_questions.first_key_value()?;
        let count = report::counted(self.lost_questions.len() as u64, "question");
        let mut text = format!("{count}: {first} ({result})");
        for name in self.lost_questions.keys().take(NAMED_QUESTIONS).skip(1) {
            _ = write!(text, ", {name}");
        }
        if let more @ 1.. = self.lost_questions.len().saturating_sub(NAMED_QUESTIONS) {
            _ = write!(text, " and {more} more");
        }
        Some(text)
    }
}
