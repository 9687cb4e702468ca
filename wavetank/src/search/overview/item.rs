//! The items in the list of what was not tested.

use serde::Serialize;
use wavetank_sim::{checking::invariants, random::swarm::FaultModel};

use crate::evidence::{Evidence, untested::Alike};

/// A line, and the details that the short forms leave out.
#[derive(Default, Serialize)]
pub(crate) struct Item {
    pub(crate) text: String,
    pub(crate) details: Vec<String>,
    /// The most frequent reason comes first.
    pub(crate) reasons: Vec<OpenReason>,
    /// The faults that the line counts as injected without effect.
    #[serde(skip)]
    pub(crate) ineffective: Vec<String>,
}

/// The questions of an exam that have no result for the same reason.
#[derive(Serialize)]
pub(crate) struct OpenReason {
    pub(crate) text: String,
    pub(crate) questions: Vec<OpenQuestion>,
}

/// A question, or one of its variants, that neither passed nor failed.
#[derive(Serialize)]
pub(crate) struct OpenQuestion {
    /// The position of the question in the table of the HTML report.
    pub(crate) place: usize,
    /// The name of the variant, if it is not the one that the table shows.
    pub(crate) variant: Option<String>,
}

impl From<String> for Item {
    fn from(text: String) -> Self {
        Self { text, ..Self::default() }
    }
}

impl Item {
    /// All that a record lists as not tested. `advice` follows the checks and faults that are only idle.
    pub(crate) fn all_untested(evidence: &Evidence, advice: &str) -> Vec<Self> {
        evidence.untested().iter().map(|alike| Self::of(alike, advice)).collect()
    }

    fn of(alike: &Alike<'_>, advice: &str) -> Self {
        let meaning = |name: &&str| {
            let remark = if alike.ineffective.contains(name) { " (injected without effect)" } else { "" };
            Some(format!("{name}{remark}: {}", FaultModel::describe(name).or_else(|| invariants::of(name))?))
        };
        Self {
            text: alike.text(advice),
            details: alike.names.iter().filter_map(meaning).chain(alike.first.lack.detail.clone()).collect(),
            ineffective: alike.ineffective.iter().map(ToString::to_string).collect(),
            ..Self::default()
        }
    }
}
