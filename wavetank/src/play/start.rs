//! Starts the cluster of a scenario, if the implementation can run in it.

use wavetank_sim::{
    cluster::{Journal, Subject},
    script::Player,
};

use crate::files::{
    mistake::{Cause, Mistake, Place},
    scenario::{Scenario, given},
};

/// A player at the beginning of a scenario.
///
/// # Errors
/// When the implementation cannot begin with what is `given`.
pub(crate) fn player(
    scenario: &Scenario,
    subject: Subject<'_>,
    journal: impl Into<Journal>,
) -> Result<Player, Mistake> {
    check_cluster(scenario, &subject)?;
    let files = given::files(scenario, subject.programs)?;
    Ok(Player::with_journal(scenario.cluster(), &files, subject, journal.into()))
}

/// Returns an error if the implementation cannot start in the cluster of a scenario.
pub(crate) fn check_cluster(scenario: &Scenario, subject: &Subject<'_>) -> Result<(), Mistake> {
    let lacks_learners = subject.programs.iter().any(|program| program.declaration().setup.lacks_learners);
    if lacks_learners && 0 < scenario.cluster().learners {
        let place = Place::find(scenario.source(), Place::whole(scenario.source()), "learners");
        let advice = "make them `spares`, and add them with `change`";
        let mut mistake = scenario.mistake(place, "the implementation cannot start with learners", advice);
        mistake.cause = Cause::Refusal;
        return Err(mistake);
    }
    check_settings(scenario, subject)
}

/// A misspelt setting would silently test the default.
fn check_settings(scenario: &Scenario, subject: &Subject<'_>) -> Result<(), Mistake> {
    let declared = &subject.programs[0].declaration().settings;
    for (name, value) in &scenario.cluster().settings {
        let (problem, known) = match declared.get(name) {
            Some(values) if values.contains(value) => continue,
            Some(values) => (format!("the setting {name:?} has no value {value:?}"), values.clone()),
            None => {
                (format!("the implementation has no setting {name:?}"), declared.keys().cloned().collect())
            }
        };
        let advice =
            if known.is_empty() { "remove it".to_owned() } else { format!("expected one of {known:?}") };
        let place = Place::find(scenario.source(), Place::whole(scenario.source()), &format!("{name:?}"));
        return Err(scenario.mistake(place, problem, advice));
    }
    Ok(())
}
