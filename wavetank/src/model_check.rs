//! Model checks a scope by running its script and then trying every run that its `may` section
//! allows.

use std::ops::ControlFlow;

use wavetank_sim::{
    cluster::{Keep, Subject},
    exhaustive::{self, Begun, Searched, Unrecognised},
    limits::cutoff::Cutoff,
    random::run::Verdict,
};

use crate::{
    files::{mistake::Mistake, scenario::Scenario},
    play::set_up,
};

/// The reason a scenario could not be model checked.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Unsearched {
    /// The file has no `may` section.
    #[error("the scenario has no `may` section, such as `may: (campaign: 2)`")]
    NoScope,
    /// A step in the script could not be executed.
    #[error("{0}")]
    Mistake(Box<Mistake>),
    /// The run ended during the script, before the search could start.
    #[error("the script failed before the search started: {0}")]
    Failed(Box<Verdict>),
    /// A component of the cluster does not report its state.
    #[error(transparent)]
    Unrecognised(#[from] Unrecognised),
}

/// Runs a scenario's script, and then tries [every run](wavetank_sim::exhaustive) that its `may`
/// section allows. `go_on` is called periodically with the results so far, and can stop the search.
///
/// # Errors
/// Returns an error if the search cannot be started.
pub fn search<'a>(
    scenario: &Scenario,
    subject: impl Fn() -> Subject<'a> + Sync,
    go_on: impl FnMut(&Searched) -> ControlFlow<String>,
) -> Result<Searched, Unsearched> {
    continue_search(Begun::default(), scenario, subject, go_on)
}

/// Resumes a [`search`] from its [saved progress](Begun).
///
/// # Errors
/// Returns an error in the same cases as [`search`].
pub fn continue_search<'a>(
    begun: Begun,
    scenario: &Scenario,
    subject: impl Fn() -> Subject<'a> + Sync,
    go_on: impl FnMut(&Searched) -> ControlFlow<String>,
) -> Result<Searched, Unsearched> {
    let scope = scenario.scope().ok_or(Unsearched::NoScope)?;
    // The search needs the same beginning each time, so the script is never cut off.
    let begin = |keep| Cutoff::NEVER.enter(|| set_up(scenario, subject(), keep));
    // The script goes the same way each time, so it can fail only now.
    begin(Keep::default())
        .map_err(|mistake| Unsearched::Mistake(Box::new(mistake)))?
        .map_err(|verdict| Unsearched::Failed(Box::new(verdict)))?;
    let make = |keep| match begin(keep) {
        Ok(Ok(cluster)) => cluster,
        Ok(Err(_)) | Err(_) => unreachable!("this script already ran successfully"),
    };
    Ok(exhaustive::continue_search(begun, make, scope, go_on)?)
}
