//! Finds the values of an implementation's own settings for which an answer holds.

use std::{collections::BTreeSet, fmt};

use wavetank_process::{SettingValues, Settings};

use super::Profile;

/// If the settings have more combinations than this, each value is only tried with the defaults of the others.
const MOST_COMBINATIONS: usize = 16;

/// The values of the settings for which an answer holds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Scope {
    /// It holds for none.
    Never,
    /// It holds if the settings have all the values of one of these items.
    With(Vec<Settings>),
    /// It holds for all. An implementation without settings has only this scope, and `Never`.
    Always,
}

impl Profile {
    /// Asks a question of the profiles with other values of the settings, too.
    pub fn scope(&self, holds: impl Fn(&Self) -> bool) -> Scope {
        let tried = combinations(&self.program.declaration().settings).into_iter();
        Scope::of(&Vec::from_iter(tried.map(|settings| (holds(&self.with_settings(&settings)), settings))))
    }

    /// Whether a [scope](Self::scope) rests on all combinations of the values.
    pub fn tries_every_combination(&self) -> bool {
        count_combinations(&self.program.declaration().settings) <= MOST_COMBINATIONS
    }
}

impl Scope {
    fn of(answers: &[(bool, Settings)]) -> Self {
        let holding =
            Vec::from_iter(answers.iter().filter(|(holds, _)| *holds).map(|(_, settings)| settings));
        if holding.is_empty() {
            return Self::Never;
        }
        if holding.len() == answers.len() {
            return Self::Always;
        }
        let is_enough = |(name, value): &(&String, &String)| {
            answers.iter().all(|(holds, settings)| *holds || settings[*name] != **value)
        };
        let cause = |settings: &Settings| match settings.iter().find(is_enough) {
            Some((name, value)) => Settings::from([(name.clone(), value.clone())]),
            None => settings.clone(),
        };
        Self::With(Vec::from_iter(BTreeSet::from_iter(holding.into_iter().map(cause))))
    }
}

impl fmt::Display for Scope {
    /// Writes what follows the subject of an answer, such as ` with leases=true`. That is nothing unless the answer
    /// depends on the settings.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self::With(causes) = self else { return Ok(()) };
        write!(f, " with {}", Vec::from_iter(causes.iter().map(describe)).join(" or "))
    }
}

/// Returns the values of settings as text, such as `chunk=16 and leases=true`.
pub fn describe(settings: &Settings) -> String {
    Vec::from_iter(settings.iter().map(|(name, value)| format!("{name}={value}"))).join(" and ")
}

/// The combinations that are tried. Each has a value for every setting that has several.
fn combinations(declared: &SettingValues) -> Vec<Settings> {
    // A value may be listed several times, to make it more likely.
    let distinct = declared.iter().map(|(name, values)| (name, BTreeSet::from_iter(values)));
    let varying = Vec::from_iter(distinct.filter(|(_, values)| 1 < values.len()));
    let count = count_combinations(declared);

    let defaults = varying.iter().map(|(name, _)| ((*name).clone(), declared[*name][0].clone()));
    let mut all = vec![Settings::from_iter(defaults)];
    for (name, values) in varying {
        let bases = if count <= MOST_COMBINATIONS { all.clone() } else { all[..1].to_vec() };
        for base in bases {
            for value in values.iter().filter(|value| ***value != base[name]) {
                let mut settings = base.clone();
                settings.insert(name.clone(), (*value).clone());
                all.push(settings);
            }
        }
    }
    all
}

fn count_combinations(declared: &SettingValues) -> usize {
    declared.values().map(|values| BTreeSet::from_iter(values).len()).fold(1, usize::saturating_mul)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether the setting with this name has the value 1.
    type IsOn<'a> = &'a dyn Fn(&str) -> bool;

    /// The scope of a condition on settings with these names, whose values are 0 and 1.
    fn scope(names: &str, holds: fn(IsOn<'_>) -> bool) -> Scope {
        let values = Vec::from(["0", "1", "1"].map(str::to_owned));
        let declared = names.split_whitespace().map(|name| (name.to_owned(), values.clone())).collect();
        let answer = |settings: Settings| (holds(&|name| settings[name] == "1"), settings);
        Scope::of(&Vec::from_iter(combinations(&declared).into_iter().map(answer)))
    }

    #[test]
    fn a_scope_names_only_the_values_that_matter() {
        assert_eq!(scope("", |_| true), Scope::Always);
        assert_eq!(scope("a b", |_| true), Scope::Always);
        assert_eq!(scope("a b", |_| false), Scope::Never);
        assert_eq!(scope("a b", |is_on| is_on("b")).to_string(), " with b=1");
        assert_eq!(scope("a b", |is_on| !is_on("b")).to_string(), " with b=0");
        assert_eq!(scope("a b", |is_on| is_on("a") || is_on("b")).to_string(), " with a=1 or b=1");
        assert_eq!(scope("a b", |is_on| is_on("a") && is_on("b")).to_string(), " with a=1 and b=1");
    }

    #[test]
    fn among_many_settings_each_value_is_still_tried() {
        assert_eq!(scope("a b c d e f", |is_on| is_on("f")).to_string(), " with f=1");
    }
}
