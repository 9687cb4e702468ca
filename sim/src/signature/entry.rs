//! Matches the entries of known failures.
//!
//! An entry is a [stored](KeyFor::Storing) signature that a person may have broadened, by omitting a field that narrows
//! it or by writing `"*"`.

use std::collections::BTreeSet;

use wavetank_engine::checking::checks::Violation;

use super::{KeyFor, Signature, earlier};

/// In an entry, this value matches any value.
pub(super) const ANY: &str = "*";

impl Signature {
    /// Returns `true` if an entry with this signature, of any version, applies to this violation.
    pub fn matches(&self, violation: &Violation) -> bool {
        self.covers(&Self::of(violation, KeyFor::Storing)) || earlier::matches(self, violation)
    }

    /// Returns `true` if an entry with this signature applies to all violations with the signature `seen`.
    /// That is unknown for an [outdated](Self::is_outdated) entry, which only [matches](Self::matches) violations.
    pub fn covers(&self, seen: &Self) -> bool {
        let has_context = self.context.as_ref().is_none_or(|context| {
            let mut wanted = BTreeSet::from_iter(context.iter().map(String::as_str));
            let found = BTreeSet::from_iter(seen.context.iter().flatten().map(String::as_str));
            if wanted.remove(ANY) { wanted.is_subset(&found) } else { wanted == found }
        });
        let mut narrowing = self.narrowing().into_iter().zip(seen.narrowing());
        !self.is_outdated(seen)
            && self.resembles(seen)
            && has_context
            && narrowing.all(|(own, seen)| allows(own, seen))
    }

    /// Returns `true` if this entry differs from `seen` at most in the fields that narrow a signature.
    pub fn resembles(&self, seen: &Self) -> bool {
        let has_place = self.at.as_deref() == Some(ANY) || self.at == seen.at;
        let is_of_same_kind = (&self.check, &self.rule, &self.kind) == (&seen.check, &seen.rule, &seen.kind);
        let has_causes = self.after.iter().all(|rule| seen.after.contains(rule));
        is_of_same_kind
            && self.diagnosis == seen.diagnosis
            && has_causes
            && has_place
            && earlier::current_message(self, seen) == seen.message
    }

    /// Returns `true` if this signature lacks a field that would narrow it to `seen`. A `"*"` is deliberate, and does
    /// not count.
    pub fn omits_fields_of(&self, seen: &Self) -> bool {
        let mut narrowing = self.narrowing().into_iter().zip(seen.narrowing());
        let lacks_context = self.context.is_none() && seen.context.as_ref().is_some_and(|it| !it.is_empty());
        lacks_context || narrowing.any(|(own, seen)| own.is_none() && seen.is_some())
    }

    fn narrowing(&self) -> [&Option<String>; 3] {
        [&self.caller, &self.symptom, &self.error]
    }
}

/// Whether a narrowing field of an entry allows the value that was seen.
pub(super) fn allows(own: &Option<String>, seen: &Option<String>) -> bool {
    own.as_deref().is_none_or(|own| own == ANY) || own == seen
}
