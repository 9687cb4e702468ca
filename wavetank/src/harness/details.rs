//! Details that several kinds of [`Failure`](super::Failure) have.

use std::fmt;

use wavetank_sim::checking::checks::Violation;

use crate::{files::mistake::Mistake, minimize::ShrunkFailure, report};

/// One of the ways in which a test plays a scenario. The default is the scenario as written.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Case {
    /// The variant of the scenario.
    pub variant: Option<String>,
    /// The seed, if the test [plays several](super::Harness::play_seeds).
    pub seed: Option<u64>,
}

impl Case {
    /// `None` for the scenario as written.
    fn note(&self) -> Option<String> {
        let variant = self.variant.iter().map(|variant| format!("in the variant {variant:?}"));
        let seed = self.seed.iter().map(|seed| format!("with seed {seed}"));
        let parts = Vec::from_iter(variant.chain(seed));
        (!parts.is_empty()).then(|| format!("this happens {}", parts.join(" ")))
    }

    /// The note after a line break, or nothing.
    pub(super) fn as_line(&self) -> String {
        self.note().map(|note| format!("\n{note}")).unwrap_or_default()
    }

    /// The error as a report shows it, with the note in its label.
    pub(super) fn added_to(&self, mistake: &Mistake) -> Mistake {
        match self.note() {
            Some(note) => mistake.clone().with(&note),
            None => mistake.clone(),
        }
    }
}

/// What shrinking has found in addition to the shrunk run.
#[derive(Clone, Debug, Default)]
pub struct ShrinkNotes {
    /// Whether the steps are a newly built run that fails in the same way, and not a part of the original run.
    /// They may then have another cause.
    pub is_rebuilt: bool,
    /// The violations of shorter runs that failed in other ways.
    pub other_violations: Vec<Violation>,
}

impl ShrinkNotes {
    pub(super) fn of(shrunk: &ShrunkFailure) -> Self {
        let other_violations = shrunk.others.iter().map(|other| other.violation.clone()).collect();
        Self { is_rebuilt: shrunk.is_rebuilt, other_violations }
    }
}

impl fmt::Display for ShrinkNotes {
    /// Writes whole lines, or nothing.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_rebuilt {
            report::rebuilt_note().iter().try_for_each(|line| writeln!(f, "{line}"))?;
        }
        self.other_violations.iter().try_for_each(|other| writeln!(f, "{}", report::other_failure(other)))
    }
}
