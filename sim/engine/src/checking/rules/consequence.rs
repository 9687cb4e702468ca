//! Decides what follows from a broken rule.
//!
//! Only [`Stance::of`] reads which rules an implementation enforces or allows, so all checks agree on that.

use std::collections::BTreeSet;

use wavetank_process::Semantics;

use super::{Level, Rule};
use crate::checking::design::Feature;

/// What an implementation has declared about one rule.
#[derive(Clone, Copy, Debug)]
pub struct Stance {
    rule: &'static Rule,
    /// The declared deviation that allows it to break the rule: the rule itself, or its twin.
    pub deviation: Option<&'static Rule>,
    /// Whether it enforces the rule by its name.
    pub is_enforced: bool,
    /// Whether it declares a design for which the rule has a stricter form.
    pub has_stricter_form: bool,
}

/// What follows if an implementation breaks a rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Consequence {
    /// The run fails.
    Failure,
    /// The run continues, with a warning.
    Warning,
    /// The run continues, since the implementation declares this deviation.
    Allowed(&'static str),
    /// The rule is for another design.
    Inapplicable,
}

impl Stance {
    pub fn of(rule: &'static Rule, semantics: &Semantics, enforces: &BTreeSet<String>) -> Self {
        let mut deviations = [rule].into_iter().chain(rule.twin);
        Self {
            rule,
            deviation: deviations.find(|rule| semantics.deviations.contains_key(rule.name)),
            is_enforced: enforces.contains(rule.name),
            has_stricter_form: rule.field.is_some_and(|field| (field.is_set)(semantics)),
        }
    }

    /// Whether the implementation has asked for the rule, which then fails whatever its level and its feature.
    pub fn is_demanded(self) -> bool {
        self.deviation.is_none() && (self.is_enforced || self.has_stricter_form)
    }

    /// Returns what follows if the implementation breaks the rule. `has` tells its features, and is only called
    /// if the result depends on one.
    pub fn consequence(self, has: impl Fn(Feature) -> Option<bool>) -> Consequence {
        if let Some(deviation) = self.deviation {
            return Consequence::Allowed(deviation.name);
        }
        if self.is_demanded() {
            return Consequence::Failure;
        }
        match (self.rule.applies(has), self.rule.level) {
            (Some(false), _) => Consequence::Inapplicable,
            (Some(true), Level::Fails) => Consequence::Failure,
            // If the design is unknown, only the user can tell whether this is a bug.
            (Some(true), Level::Warns) | (None, _) => Consequence::Warning,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checking::rules::{self, RULES};

    /// What follows for an implementation without any feature that declares this deviation.
    fn deviating_from(deviation: &Rule, rule: &'static Rule) -> Consequence {
        let deviations = [(deviation.name.to_owned(), String::new())].into();
        let semantics = Semantics { deviations, ..Semantics::default() };
        Stance::of(rule, &semantics, &BTreeSet::new()).consequence(|_| Some(false))
    }

    #[test]
    fn a_rule_for_one_design_applies_if_a_trial_or_a_declaration_shows_that_design() {
        let of = |semantics: &Semantics, has_leases| {
            Stance::of(rules::ANSWER_CONFIRMED, semantics, &BTreeSet::new()).consequence(|_| has_leases)
        };
        let undeclared = Semantics::default();
        assert_eq!(of(&undeclared, Some(false)), Consequence::Failure);
        assert_eq!(of(&undeclared, Some(true)), Consequence::Inapplicable);
        assert_eq!(of(&undeclared, None), Consequence::Warning);
        let declared = Semantics { confirms_answers: true, ..Semantics::default() };
        assert_eq!(of(&declared, Some(true)), Consequence::Failure);
    }

    #[test]
    fn a_warning_becomes_a_failure_only_by_its_name() {
        let etcd = Semantics { steps_down_as_etcd: true, ..Semantics::default() };
        for rule in RULES.iter().filter(|rule| rule.level == Level::Warns) {
            let undeclared = Stance::of(rule, &etcd, &BTreeSet::new());
            assert_eq!(undeclared.consequence(|_| Some(true)), Consequence::Warning);
            let enforced = Stance::of(rule, &etcd, &BTreeSet::from([rule.name.to_owned()]));
            assert_eq!(enforced.consequence(|_| None), Consequence::Failure);
        }
    }

    #[test]
    fn a_deviation_allows_its_twin_and_no_stricter_rule() {
        let [wide, narrow] = [rules::COMMITTED_ON_MAJORITY, rules::COMMITTED_BY_NEW_MEMBERS];
        assert_eq!(deviating_from(wide, narrow), Consequence::Allowed(wide.name));
        assert_eq!(deviating_from(narrow, wide), Consequence::Failure);
        assert_eq!(deviating_from(rules::ANSWER_CONFIRMED, rules::ANSWER_RECENT), Consequence::Failure);
        assert_eq!(deviating_from(rules::ANSWER_PROMPT, rules::STABLE_LEADER_ANSWERS), Consequence::Failure);
        for rule in RULES.iter().filter(|rule| rule.level == Level::Fails) {
            assert!(rule.twin.is_none_or(|twin| twin.level == Level::Fails), "{}", rule.name);
        }
    }
}
