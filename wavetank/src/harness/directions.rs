//! Environment variables that change how a test is run.

use std::{env, ops::Range, path::PathBuf, time::Duration};

use crate::minimize::Effort;

/// The variable that names the one seed to run.
pub(super) const SEED: &str = "WAVETANK_SEED";
/// The variable that says how many seeds to run.
const SEEDS: &str = "WAVETANK_SEEDS";
/// The variable that names the first of those seeds.
const FIRST_SEED: &str = "WAVETANK_FIRST_SEED";

/// The variable that names the one scenario to play.
pub(super) const SCENARIO: &str = "WAVETANK_SCENARIO";

/// The variable that asks for a subcommand of `wavetank`.
pub(super) const COMMAND: &str = "WAVETANK";

/// The variable that limits the seconds for shrinking a failing run.
pub(super) const SHRINK: &str = "WAVETANK_SHRINK";

/// How much a failing run is shrunk.
pub(super) fn shrink_effort() -> Result<Effort, DirectionError> {
    Ok(Effort::of(number_in(SHRINK)?.map(Duration::from_secs)))
}

/// The seeds to run instead of those that are `written` in the test.
pub(super) fn seeds(written: &Range<u64>, count: Option<u64>) -> Result<Range<u64>, DirectionError> {
    let first = number_in(FIRST_SEED)?;
    // The error for an empty range quotes it.
    if first.is_none() && count.is_none() {
        return Ok(written.clone());
    }
    let first = first.unwrap_or(written.start);
    let count = count.unwrap_or(written.end.saturating_sub(written.start));
    Ok(first..first.saturating_add(count))
}

fn number_in(variable: &'static str) -> Result<Option<u64>, DirectionError> {
    env::var_os(variable).map(|value| number(variable, value.to_string_lossy().into_owned())).transpose()
}

/// How a test is run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Directions {
    /// As the test's source says.
    AsWritten,
    /// This seed alone, with its trace.
    Seed(u64),
    /// This number of seeds.
    Seeds(u64),
    /// The `wavetank` command, with these arguments.
    Command(String),
    /// This scenario alone, with its trace.
    Scenario(PathBuf),
}

/// An error indicating that an environment variable has an invalid value.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the environment variable {variable} is {value:?}; expected an integer, such as {variable}=16")]
pub struct DirectionError {
    /// The variable's name.
    pub variable: &'static str,
    /// The variable's value.
    pub value: String,
}

impl Directions {
    pub(super) fn from_environment() -> Result<Self, DirectionError> {
        if let Some(words) = env::var_os(COMMAND) {
            return Ok(Self::Command(words.to_string_lossy().into_owned()));
        }
        if let Some(path) = env::var_os(SCENARIO) {
            return Ok(Self::Scenario(path.into()));
        }
        let text = |variable: &str| env::var_os(variable).map(|value| value.to_string_lossy().into_owned());
        Self::read(text(SEED), text(SEEDS))
    }

    /// If both variables are set, the single seed counts, because it is the narrower request.
    fn read(seed: Option<String>, seeds: Option<String>) -> Result<Self, DirectionError> {
        match (seed, seeds) {
            (Some(value), _) => number(SEED, value).map(Self::Seed),
            (None, Some(value)) => number(SEEDS, value).map(Self::Seeds),
            (None, None) => Ok(Self::AsWritten),
        }
    }
}

fn number(variable: &'static str, value: String) -> Result<u64, DirectionError> {
    value.trim().parse().map_err(|_| DirectionError { variable, value })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_followed_and_anything_else_is_refused_by_name() {
        let read = |seed: Option<&str>, seeds: Option<&str>| {
            Directions::read(seed.map(str::to_owned), seeds.map(str::to_owned))
        };
        assert_eq!(read(None, None), Ok(Directions::AsWritten));
        assert_eq!(read(Some("16"), None), Ok(Directions::Seed(16)));
        assert_eq!(read(None, Some(" 9 ")), Ok(Directions::Seeds(9)));
        assert_eq!(read(Some("16"), Some("9")), Ok(Directions::Seed(16)));
        let told = read(Some("0x10"), None).unwrap_err().to_string();
        let expected = "the environment variable WAVETANK_SEED is \"0x10\"; expected an integer, such as WAVETANK_SEED=16";
        assert_eq!(told, expected);
        assert_eq!(read(None, Some("")).unwrap_err().variable, "WAVETANK_SEEDS");
    }
}
