//! Decides whether two violations are the same failure.
//!
//! A [`Signature`] compares violations of one build: the shrinker, the groups of an exploration and the
//! exam use it. A [`StableSignature`] compares violations across builds, for files of known failures.
//! It leaves out whatever an unrelated edit changes, such as line numbers.
//!
//! Neither proves that two violations have the same cause. Two bugs can break the same invariant in the
//! same way.

mod stable;
mod earlier;

use wavetank_engine::checking::{checks::Violation, names};

pub use stable::StableSignature;

/// Identifies a violation independently of the servers, terms and indexes involved.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Signature {
    base: StableSignature,
    detail: Option<Box<str>>,
}

impl Signature {
    /// Returns the signature of a violation.
    pub fn of(violation: &Violation) -> Self {
        // A shorter run may reach the same bug in other circumstances, or from another caller. And only a run with a
        // trace has a diagnosis.
        let stable = StableSignature::without_diagnosis(violation);
        let stable = StableSignature {
            caller: None,
            symptom: None,
            error: None,
            context: None,
            after: Vec::new(),
            version: None,
            ..stable
        };
        // Within one build, the line identifies a crash better than its message does.
        let base = match &violation.about.panic {
            // The place of a hang comes from samples, so it may differ in a repetition of the same run.
            Some(_) if stable.kind.as_deref() == Some(names::HUNG) => StableSignature { at: None, ..stable },
            Some(panic) => StableSignature { at: Some(panic.place.clone()), message: None, ..stable },
            // The kind of a failed expectation is its step, which shrinking rewrites.
            None if violation.check == names::EXPECTATION => StableSignature { kind: None, ..stable },
            None => stable,
        };
        Self { base, detail: None }
    }

    /// Returns a signature that also includes the violation's detail. The shrinker uses it, because it
    /// must not turn one bug into another. Reports do not, because they would list one bug several times.
    pub(crate) fn detailed(violation: &Violation) -> Self {
        Self { detail: violation.about.detail.clone(), ..Self::of(violation) }
    }

    /// Whether two violations are the same failure. Two stalls that were both diagnosed also need the same diagnosis.
    pub fn is_shared(one: &Violation, other: &Violation) -> bool {
        let diagnosis = |violation: &Violation| violation.about.diagnosis.as_ref().map(|it| it.name.clone());
        let diagnoses = diagnosis(one).zip(diagnosis(other));
        Self::of(one) == Self::of(other) && diagnoses.is_none_or(|(one, other)| one == other)
    }

    /// Returns the name of the check that found the violation.
    pub fn check(&self) -> &str {
        &self.base.check
    }
}

impl StableSignature {
    /// Returns `true` if an entry with this signature, of any version, applies to this violation.
    pub fn matches(&self, violation: &Violation) -> bool {
        let seen = match self.diagnosis {
            Some(_) => Self::of(violation),
            None => Self::without_diagnosis(violation),
        };
        self.covers(&seen)
            || self.version.is_none()
                && self.after.is_empty()
                && self.diagnosis.is_none()
                && earlier::matches(self, violation, seen)
    }
}

#[cfg(test)]
mod tests;
