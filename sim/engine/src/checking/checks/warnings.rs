//! What a run has shown of the rules that only warn.

use std::sync::Arc;

/// The first time that a run has broken a rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RuleWarning {
    /// The name of the rule.
    pub rule: &'static str,
    /// The event after which it was broken.
    pub event: u64,
    /// What happened, in the words that a violation would have.
    pub message: String,
}

/// The rules that a run has broken with a warning, in that order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Warnings(
    // The counters of a run are copied often, and most runs have no warning.
    Option<Arc<[RuleWarning]>>,
);

impl Warnings {
    /// Returns the first warning of each rule.
    pub fn all(&self) -> &[RuleWarning] {
        self.0.as_deref().unwrap_or_default()
    }

    /// Returns the names of the broken rules.
    pub fn rules(&self) -> impl Iterator<Item = &'static str> {
        self.all().iter().map(|warning| warning.rule)
    }

    pub(crate) fn has(&self, rule: &str) -> bool {
        self.rules().any(|broken| broken == rule)
    }

    pub(crate) fn push(&mut self, warning: RuleWarning) {
        self.0 = Some(self.all().iter().cloned().chain([warning]).collect());
    }
}
