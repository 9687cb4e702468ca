//! The warnings that a user has accepted.
//!
//! A report has one warning for each rule, however many runs break it, and a green job's log is rarely read in full. So
//! the file lists each rule with the place where it was broken, and the summary points out the ones that are not listed.
//!
//! Invariant: a warning changes no verdict, whether it is listed or not.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use serde::Deserialize;

use super::Source;

/// A rule that only warns, and where it was broken. Without a question or a scenario, that is in random runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ListedWarning {
    pub(super) rule: String,
    #[serde(default)]
    pub(super) question: Option<String>,
    #[serde(default)]
    case: Option<String>,
    #[serde(default)]
    scenario: Option<String>,
    /// The Rust test that has accepted it. `None` stands for the command.
    #[serde(default)]
    test: Option<String>,
}

impl ListedWarning {
    fn new(rule: &str, source: Source<'_>, test: Option<String>) -> Self {
        let of_random_runs = Self { rule: rule.to_owned(), test, ..Self::default() };
        match source {
            Source::Question(name, case) => {
                Self { question: Some(name.to_owned()), case: case.map(str::to_owned), ..of_random_runs }
            }
            Source::Scenario(scenario) => Self { scenario: Some(scenario.path.clone()), ..of_random_runs },
            Source::Property(_) | Source::Seed(_) => of_random_runs,
        }
    }

    fn location(&self) -> Location {
        let Self { question, case, scenario, .. } = self.clone();
        Location { question, case, scenario }
    }

    /// Returns the item as the file has it.
    pub(super) fn to_text(&self) -> String {
        let places = [
            ("question", &self.question),
            ("case", &self.case),
            ("scenario", &self.scenario),
            ("test", &self.test),
        ];
        let places =
            places.iter().filter_map(|(name, value)| Some(format!(", {name}: {:?}", value.as_ref()?)));
        format!("(rule: {:?}{}),", self.rule, String::from_iter(places))
    }
}

/// The fields of a [`ListedWarning`] that say where it occurs.
#[derive(Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Location {
    question: Option<String>,
    case: Option<String>,
    scenario: Option<String>,
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.question, &self.case, &self.scenario) {
            (Some(name), Some(case), _) => write!(f, "question {name} ({case})"),
            (Some(name), None, _) => write!(f, "question {name}"),
            (None, _, Some(name)) => write!(f, "scenario {name}"),
            (None, _, None) => f.write_str("random runs"),
        }
    }
}

/// The warnings in a file, each with the comments on it.
pub(super) type WarningList = BTreeMap<ListedWarning, Vec<String>>;

/// The warnings of one command or test.
#[derive(Debug, Default)]
pub(super) struct SeenWarnings {
    /// `None` for the command.
    pub(super) test: Option<String>,
    occurred: BTreeSet<ListedWarning>,
    /// The questions, cases and scenarios that have run.
    played: BTreeSet<Location>,
}

impl SeenWarnings {
    pub(super) fn note<'r>(&mut self, source: Source<'_>, rules: impl IntoIterator<Item = &'r str>) {
        self.occurred
            .extend(rules.into_iter().map(|rule| ListedWarning::new(rule, source, self.test.clone())));
        // Seeds without a warning do not prove that a rare one is gone.
        if matches!(source, Source::Question(..) | Source::Scenario(_)) {
            self.played.insert(ListedWarning::new("", source, None).location());
        }
    }

    /// Returns the places of the warnings that are not in this list, by their rules.
    pub(super) fn missing_from(&self, list: &WarningList) -> BTreeMap<&str, Vec<Location>> {
        let mut by_rule = BTreeMap::<_, Vec<_>>::new();
        for warning in self.occurred.iter().filter(|warning| !list.contains_key(warning)) {
            by_rule.entry(warning.rule.as_str()).or_default().push(warning.location());
        }
        by_rule
    }

    /// Returns `true` if the question or scenario of a warning has run without it, in the test that has accepted it.
    pub(super) fn shows_fix(&self, warning: &ListedWarning) -> bool {
        warning.test == self.test
            && self.played.contains(&warning.location())
            && !self.occurred.contains(warning)
    }

    pub(super) fn add_to(&self, list: &mut WarningList) {
        for warning in &self.occurred {
            list.entry(warning.clone()).or_default();
        }
    }
}
