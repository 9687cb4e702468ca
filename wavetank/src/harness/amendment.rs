//! The settings of a harness that change what its implementation declares.

use std::sync::Arc;

use wavetank_sim::cluster::implementation::{self, Implementation};

use super::Harness;

#[derive(Clone)]
pub(super) enum Amendment {
    Deviation { rule: String, reason: String },
    Enforced(String),
    RecoveryFactor(u64),
    Setting { name: String, values: Vec<String> },
}

impl Amendment {
    /// Whether these amendments give the same setting values of their own.
    fn is_replaced_in(&self, others: &[Self]) -> bool {
        let Self::Setting { name, .. } = self else { return false };
        others.iter().any(|other| matches!(other, Self::Setting { name: other, .. } if other == name))
    }

    /// # Panics
    /// Panics if it names a rule that does not exist.
    fn apply(&self, program: Arc<dyn Implementation>) -> Arc<dyn Implementation> {
        let amended = match self {
            Self::Deviation { rule, reason } => implementation::deviating(program, rule, reason),
            Self::Enforced(rule) => implementation::enforcing(program, rule),
            Self::RecoveryFactor(factor) => Ok(implementation::with_recovery_factor(program, *factor)),
            Self::Setting { name, values } => Ok(implementation::with_setting(program, name, values.clone())),
        };
        amended.unwrap_or_else(|unknown| panic!("{unknown}"))
    }
}

impl Harness {
    /// Replaces the values of a [setting](wavetank_process::Declaration::setting) that the implementation has
    /// declared. With a single value, such as `[true]`, all runs and questions of this test use that.
    ///
    /// # Panics
    /// Panics if there is no such setting, or no value.
    #[track_caller]
    pub fn setting(self, name: &str, values: impl IntoIterator<Item = impl std::fmt::Display>) -> Self {
        let mut declared = self.tested.program.declaration().clone();
        // A misspelt name would silently test the default.
        assert!(
            declared.settings.contains_key(name),
            "{} has no setting {name:?}. Its settings are {:?}. Add one with `Declaration::setting`",
            self.tested.name(),
            Vec::from_iter(declared.settings.keys()),
        );
        declared.setting(name, values);
        self.amended(Amendment::Setting { name: name.to_owned(), values: declared.settings[name].clone() })
    }

    /// Returns the implementation of another version, with those amendments of this harness that are `wanted`.
    pub(super) fn passed_on(&self, new: &Self, wanted: fn(&Amendment) -> bool) -> Arc<dyn Implementation> {
        let passed = self.amendments.iter().filter(|it| wanted(it) && !it.is_replaced_in(&new.amendments));
        passed.fold(Arc::clone(&new.tested.program), |program, amendment| amendment.apply(program))
    }

    pub(super) fn amended(mut self, amendment: Amendment) -> Self {
        self.tested.program = amendment.apply(self.tested.program);
        self.amendments.push(amendment);
        self
    }
}
