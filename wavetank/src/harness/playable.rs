//! Conversions from the types that a test can pass as a script.

use std::path::{Path, PathBuf};

use wavetank_sim::script::{ScenarioCluster, Script, Step};

use crate::{
    files::{
        mistake::Mistake,
        scenario::{self, Scenario},
    },
    play::Skipping,
};

/// A script accepted by [`Harness::play`](super::Harness::play). It can be created from any of the
/// following:
///
/// | value | interpreted as |
/// |---|---|
/// | a `Path`, or a string that ends with `.ron` | the path to a [scenario](crate::scenario) file, relative to the test's package |
/// | a string that starts with `Scenario` | the contents of a scenario file |
/// | any other string | steps in scenario syntax, such as `"elect(server: n1), settle"`, for three voters and one client |
/// | a `Vec` or an array of [`Step`]s | steps for three voters and one client |
/// | a [`Script`] or a [`Scenario`] | steps together with their cluster settings |
#[derive(Clone, Debug)]
pub struct Playable {
    pub(super) scenario: Result<Scenario, Mistake>,
    pub(crate) skipping: Skipping,
}

impl Playable {
    pub(super) fn of(scenario: Result<Scenario, Mistake>) -> Self {
        Self { scenario, skipping: Skipping::Never }
    }
}

impl From<&str> for Playable {
    fn from(text: &str) -> Self {
        let is_path =
            !text.contains('\n') && Path::new(text).extension().is_some_and(|ending| ending == "ron");
        if is_path { Path::new(text).into() } else { Self::of(Scenario::of_text(text)) }
    }
}

impl From<&String> for Playable {
    fn from(text: &String) -> Self {
        text.as_str().into()
    }
}

impl From<String> for Playable {
    fn from(text: String) -> Self {
        text.as_str().into()
    }
}

impl From<&Path> for Playable {
    fn from(path: &Path) -> Self {
        Self::of(scenario::load_script(path))
    }
}

impl From<&PathBuf> for Playable {
    fn from(path: &PathBuf) -> Self {
        path.as_path().into()
    }
}

impl From<PathBuf> for Playable {
    fn from(path: PathBuf) -> Self {
        path.as_path().into()
    }
}

impl From<Scenario> for Playable {
    fn from(scenario: Scenario) -> Self {
        Self::of(Ok(scenario))
    }
}

impl From<Script> for Playable {
    fn from(script: Script) -> Self {
        Self::of(Scenario::of_script(&script))
    }
}

impl From<Vec<Step>> for Playable {
    fn from(steps: Vec<Step>) -> Self {
        Script { steps, cluster: ScenarioCluster::default() }.into()
    }
}

impl<const N: usize> From<[Step; N]> for Playable {
    fn from(steps: [Step; N]) -> Self {
        Vec::from(steps).into()
    }
}
