//! Finds the settings of a scenario that an implementation ignores.
//!
//! The implementation's profile shows that for the switches. No trial covers the other settings, so the scenario is
//! played again without each that it has changed. Only the scenario's own steps and expectations are ever excused, and
//! never a violated check or an enforced rule.

use std::collections::BTreeSet;

use serde::Deserialize;
use wavetank_process::RaftOption;
use wavetank_sim::{
    checking::checks::FailureCause,
    cluster::{
        Subject,
        event::{Event, What},
    },
    random::run::{Inconclusive, Verdict},
    random::swarm::Validate as _,
    script::ScenarioCluster,
};

use crate::{
    command::target::Target,
    files::scenario::Scenario,
    play::{
        Outcome,
        options::{RAFT_SETTINGS, SWITCHES, Switch},
        play,
    },
};

/// Returns a warning for each setting that does not reach the implementation. Makes the outcome
/// inconclusive if an ignored setting explains why the script has stopped.
pub(super) fn account_for_settings(target: &Target, outcome: &mut Outcome) -> Vec<String> {
    // A generated scenario has the settings of its run, whether or not they matter.
    let Some(scenario) = target.scenario().filter(|scenario| scenario.breaks().is_none()) else {
        return Vec::new();
    };
    let program = target.implementation();
    let declared = target.programs[0].declaration();
    let core = [wavetank_built_in::reference()];
    let on_core = |scenario: &Scenario| play(scenario, Subject { programs: &core, ..target.subject() });
    let stop = failed_step(outcome);
    // An implementation may also have a bug that makes it ignore a setting, so the failure stays visible.
    let failure = match &outcome.verdict {
        Ok(verdict) => verdict.violation().map(|violation| violation.message.clone()).unwrap_or_default(),
        Err(mistake) => mistake.without_level(),
    };
    let mut warnings = Vec::new();
    let profile = target.tested.profile_with(&scenario.cluster().settings);
    let settings = changed_settings(scenario).into_iter().chain(switches(scenario, &declared.options));
    for Setting { group, name, switch, without } in settings {
        let is_needed = stop.is_some()
            && failed_step(&on_core(&without)) == stop
            && on_core(scenario).verdict == Ok(Verdict::Pass);
        let is_untold = group.is_some_and(|group| declared.untold_settings.contains(&group));
        if !is_needed && !is_untold {
            continue;
        }
        let is_ignored = match switch {
            Some((option, is_on)) => !is_needed || profile.disregards(option, is_on),
            None => {
                let again = play(&without, target.subject());
                happenings(&again).eq(happenings(outcome)) && failed_step(&again) == stop
            }
        };
        if !is_ignored {
            continue;
        }
        if is_needed {
            let reason = format!(
                "not supported: the scenario needs `{name}`, which has no effect on {program}\n{failure}"
            );
            outcome.verdict = Ok(Verdict::Inconclusive(Inconclusive::ImpossibleScenario.because(reason)));
        } else {
            warnings.push(format!("the scenario sets `{name}`, which is not passed to {program}"));
        }
    }
    warnings
}

/// The trace, without the entry that describes the run's settings.
fn happenings(outcome: &Outcome) -> impl Iterator<Item = &Event> {
    outcome.trace.iter().filter(|event| !matches!(event.what, What::Opened { .. }))
}

/// The number of the step that was impossible, or whose expectation failed.
fn failed_step(outcome: &Outcome) -> Option<usize> {
    let has_stopped = match &outcome.verdict {
        Ok(verdict) => verdict.violation().is_some_and(|violation| {
            matches!(violation.cause, FailureCause::Step(_)) && violation.cause.rule().is_none()
        }),
        Err(_) => true,
    };
    has_stopped.then(|| outcome.trace.iter().filter(|event| matches!(event.what, What::Step { .. })).count())
}

/// A Raft setting on which a scenario may rely.
struct Setting {
    /// The field of `cluster` that is this setting, or contains it, if the scenario has changed it.
    group: Option<&'static str>,
    name: String,
    /// If it is a switch: its option, and whether the scenario has it on.
    switch: Option<(RaftOption, bool)>,
    /// The scenario without it.
    without: Scenario,
}

/// A scenario may rely on a switch in either position. To lack one of the `declared` features is a bug.
fn switches(scenario: &Scenario, declared: &BTreeSet<RaftOption>) -> Vec<Setting> {
    let turn = |Switch { name, option, of }| {
        let mut without = scenario.clone();
        let switch = of(without.cluster_mut());
        let was_on = *switch;
        *switch = !was_on;
        // Leases need CheckQuorum. Without a valid run to compare with, a failure stands.
        without.cluster().cluster_options().validate().ok()?;
        (!was_on || !declared.contains(&option)).then(|| Setting {
            group: (!was_on).then_some(name),
            name: name.to_owned(),
            switch: Some((option, was_on)),
            without,
        })
    };
    SWITCHES.into_iter().filter_map(turn).collect()
}

/// The other settings that differ from their defaults.
fn changed_settings(scenario: &Scenario) -> Vec<Setting> {
    let own = scenario.cluster().as_value();
    let usual = ScenarioCluster::default().as_value();
    let setting = |group, name: &str, pointer: String| {
        let mut reset = own.clone();
        *reset.pointer_mut(&pointer)? = usual.pointer(&pointer).cloned().unwrap_or_default();
        let cluster = ScenarioCluster::deserialize(&reset).ok().filter(|_| reset != own)?;
        cluster.cluster_options().validate().ok()?;
        let mut without = scenario.clone();
        *without.cluster_mut() = cluster;
        Some(Setting { group: Some(group), name: name.to_owned(), switch: None, without })
    };
    let of_group = |(group, _): (&'static str, _)| match own[group].as_object() {
        Some(fields) => {
            fields.keys().filter_map(|name| setting(group, name, format!("/{group}/{name}"))).collect()
        }
        None => Vec::from_iter(setting(group, group, format!("/{group}"))),
    };
    let is_switch = |name| SWITCHES.iter().any(|switch| switch.name == name);
    RAFT_SETTINGS.into_iter().filter(|(name, _)| !is_switch(*name)).flat_map(of_group).collect()
}
